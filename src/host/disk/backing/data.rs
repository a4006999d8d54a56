//! Reads, writes and resizes files.

use std::fs::{File, OpenOptions};
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::sync::Arc;

use nix::fcntl::{FallocateFlags, fallocate};

use super::Backing;
use super::space::Space;
use crate::host::disk::model::{Change, Edit, Inode, REPLACED_BYTES_MAX};

/// The most host descriptors that a disk keeps open, however many files the node has open.
const DESCRIPTORS_MAX: usize = 16;

impl Backing {
    pub fn descriptor(&mut self, inode: Inode) -> io::Result<Arc<File>> {
        let at = self.descriptors.iter().position(|(open, _)| *open == inode);
        let file = match at.and_then(|at| self.descriptors.remove(at)) {
            Some((_, file)) => file,
            None => {
                self.descriptors.truncate(DESCRIPTORS_MAX - 1);
                Arc::new(
                    OpenOptions::new()
                        .read(true)
                        .write(true)
                        .open(self.path(inode))?,
                )
            }
        };
        self.descriptors.push_front((inode, Arc::clone(&file)));
        Ok(file)
    }

    pub fn open(&mut self, file: Inode) {
        self.known.entry(file).or_default().opens += 1;
    }

    pub fn close(&mut self, file: Inode) {
        if let Some(known) = self.known.get_mut(&file) {
            known.opens = known.opens.saturating_sub(1);
            self.record(Change::Close(file));
        }
    }

    pub fn read(&mut self, file: Inode, offset: u64, bytes: usize) -> io::Result<Vec<u8>> {
        let file = self.descriptor(file)?;
        let mut data = vec![0; bytes];
        let mut filled = 0;
        while filled < bytes {
            match file.read_at(&mut data[filled..], offset + filled as u64)? {
                0 => break,
                more => filled += more,
            }
        }
        data.truncate(filled);
        Ok(data)
    }

    pub fn write(&mut self, file: Inode, offset: u64, data: &[u8]) -> io::Result<()> {
        if data.is_empty() {
            return Ok(());
        }
        self.was_written = true;
        let range = offset..offset + data.len() as u64;
        self.edit(file, range, |host| host.write_all_at(data, offset))
    }

    /// How many bytes of this range, from the first on, need no new block.
    pub fn fitting(&mut self, file: Inode, range: &Range<u64>) -> u64 {
        let size = self.attributes(file).map_or(0, |it| it.size);
        self.with_space(file, |it| it.fitting(range, size))
    }

    fn with_space<T>(&mut self, file: Inode, work: impl FnOnce(&mut Space) -> T) -> T {
        let mut space = self.spaces.remove(&file).unwrap_or_default();
        let result = work(&mut space);
        self.spaces
            .extend((!space.is_plain()).then_some((file, space)));
        result
    }

    pub fn resize(&mut self, file: Inode, size: u64) -> io::Result<()> {
        self.edit(file, size..size, |host| host.set_len(size))
    }

    pub fn allocate(
        &mut self,
        file: Inode,
        range: Range<u64>,
        flags: FallocateFlags,
    ) -> io::Result<()> {
        let host = self.descriptor(file)?;
        let size = host.metadata()?.len();
        // The size changes in a step of its own.
        let in_place = flags | FallocateFlags::FALLOC_FL_KEEP_SIZE;
        let allocate = |host: &File| {
            let bytes = range.end - range.start;
            Ok(fallocate(host, in_place, range.start as i64, bytes as i64)?)
        };
        let zeroes = FallocateFlags::FALLOC_FL_PUNCH_HOLE | FallocateFlags::FALLOC_FL_ZERO_RANGE;
        if flags.intersects(zeroes) && range.start < size {
            self.edit(file, range.start..range.end.min(size), allocate)?;
        } else {
            allocate(&host)?;
        }
        match flags.contains(FallocateFlags::FALLOC_FL_PUNCH_HOLE) {
            true => self.with_space(file, |it| it.punch(&(range.start..range.end.min(size)))),
            false => self.with_space(file, |it| it.reserve(&range)),
        }
        if flags != in_place && range.end > size {
            self.resize(file, range.end)?;
        } else if flags != in_place {
            self.record(Change::Allocate {
                file,
                end: range.end,
            });
        }
        Ok(())
    }

    /// Makes a change, and tells the model what it replaced. See [`Edit::range`].
    fn edit(
        &mut self,
        file: Inode,
        range: Range<u64>,
        change: impl FnOnce(&File) -> io::Result<()>,
    ) -> io::Result<()> {
        let host = self.descriptor(file)?;
        let size_before = host.metadata()?.len();
        let end = if range.is_empty() { size_before } else { range.end.min(size_before) };
        let bytes = end.saturating_sub(range.start);
        let is_too_large = bytes > REPLACED_BYTES_MAX;
        let mut replaced = vec![0; if is_too_large { 0 } else { bytes as usize }];
        host.read_exact_at(&mut replaced, range.start)?;
        change(&host)?;
        let fresh = self.with_space(file, |space| {
            if !range.is_empty() {
                return space.write(&range, size_before);
            }
            space.resize(size_before, range.start);
            Vec::new()
        });
        self.record(Change::Data {
            file,
            edit: Edit {
                range,
                size_before,
                replaced: replaced.into(),
                fresh,
            },
        });
        if is_too_large {
            self.record(Change::WriteBack(file));
        }
        Ok(())
    }
}
