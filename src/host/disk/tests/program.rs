//! Random programs of system calls.

use std::fmt;
use std::fs::{self, File, OpenOptions, Permissions};
use std::io;
use std::ops::Range;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{FileExt, OpenOptionsExt, PermissionsExt};
use std::path::Path;
use std::time::Instant;

use nix::fcntl::{FallocateFlags, fallocate};
use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;

pub const PAGE: u64 = 4096;
const NAMES: [&str; 4] = ["a", "b", "c", "sub/d"];
/// Below it, the program has its files.
pub const TOP: &str = "top";

#[derive(Debug, Clone)]
pub enum Call {
    /// Appends if it has no offset.
    Write {
        offset: Option<u64>,
        bytes: u64,
        flags: i32,
    },
    WriteMapped {
        offset: u64,
        bytes: u64,
    },
    /// `msync` of these pages, as far as the file has them.
    SyncMapped(Range<u64>),
    Resize(u64),
    Allocate(u64),
    Rename(&'static str),
    Link(&'static str),
    Remove,
    Chmod,
    Sync,
    SyncData,
    SyncDirectory,
    /// As the kernel does on its own.
    WriteBack {
        offset: u64,
        bytes: u64,
        flags: u32,
    },
    /// A sync outside the program's files, which stands for the journal's timer.
    Commit,
}

#[derive(Clone)]
pub struct Program {
    /// Of the files that are durable at the start.
    sizes: Vec<u64>,
    steps: Vec<Step>,
}

#[derive(Clone)]
struct Step {
    name: &'static str,
    call: Call,
    closes: bool,
}

pub struct Ran {
    /// Of the preparation, and of each call.
    pub ends: Vec<Instant>,
    _open: Vec<File>,
}

pub fn size(rng: &mut ChaCha8Rng) -> u64 {
    match rng.random_range(0..4) {
        0 => rng.random_range(1..200),
        1 => rng.random_range(1..3) * PAGE,
        _ => rng.random_range(1..3 * PAGE),
    }
}

fn offset(rng: &mut ChaCha8Rng) -> u64 {
    if rng.random_ratio(1, 3) { 0 } else { size(rng) }
}

impl Call {
    fn draw(rng: &mut ChaCha8Rng) -> Call {
        let other = *NAMES.choose(rng).unwrap();
        let flags = *[0, 0, 0, 0, 0, 0, libc::O_TRUNC, libc::O_DSYNC, libc::O_SYNC]
            .choose(rng)
            .unwrap();
        let bytes = size(rng);
        let offset = offset(rng);
        match rng.random_range(0..36) {
            0..6 => Call::Write {
                offset: None,
                bytes,
                flags,
            },
            6..11 => Call::Write {
                offset: Some(offset),
                bytes,
                flags,
            },
            11 => Call::Write {
                offset: Some(offset.next_multiple_of(PAGE)),
                bytes: PAGE,
                flags: libc::O_DIRECT,
            },
            12 => Call::WriteMapped { offset, bytes },
            13..15 => Call::Resize(offset),
            15 => Call::Allocate(offset + bytes),
            16..19 => Call::Rename(other),
            19 => Call::Link(other),
            20 => Call::Remove,
            21 => Call::Chmod,
            22..24 => Call::Sync,
            24..26 => Call::SyncData,
            26..28 => Call::SyncDirectory,
            28..33 => Call::WriteBack {
                offset,
                bytes: *[0, 0, PAGE].choose(rng).unwrap(),
                flags: *[libc::SYNC_FILE_RANGE_WRITE, 7].choose(rng).unwrap(),
            },
            _ => Call::Commit,
        }
    }

    /// Has `msync` in place of most other syncs.
    fn draw_mapped(rng: &mut ChaCha8Rng) -> Call {
        match Call::draw(rng) {
            Call::SyncData | Call::SyncDirectory | Call::WriteBack { .. } => {
                let first = rng.random_range(0..4);
                Call::SyncMapped(first..first + rng.random_range(1..3))
            }
            Call::Rename(_) | Call::Remove => Call::WriteMapped {
                offset: offset(rng),
                bytes: size(rng),
            },
            call => call,
        }
    }

    /// Returns the file if it was opened.
    pub fn make(&self, top: &Path, name: &str, byte: u8) -> io::Result<Option<File>> {
        let path = top.join(name);
        let open = |flags| {
            let creates = matches!(self, Call::Write { .. });
            OpenOptions::new()
                .read(true)
                .write(true)
                .create(creates)
                .custom_flags(flags)
                .open(&path)
        };
        let file = match self {
            Call::Write { flags, .. } => open(*flags)?,
            Call::Rename(to) => return fs::rename(&path, top.join(to)).map(|()| None),
            Call::Link(to) => return fs::hard_link(&path, top.join(to)).map(|()| None),
            Call::Remove => return fs::remove_file(&path).map(|()| None),
            Call::SyncDirectory => File::open(path.parent().unwrap())?,
            Call::Commit => return Ok(None),
            _ => open(0)?,
        };
        let size = file.metadata()?.len();
        match *self {
            Call::Write { offset, bytes, .. } => {
                let data = vec![byte; (bytes + PAGE) as usize];
                let aligned = &data[data.as_ptr().align_offset(PAGE as usize)..];
                file.write_all_at(&aligned[..bytes as usize], offset.unwrap_or(size))?;
            }
            Call::WriteMapped { offset, bytes } if offset < size => {
                with_map(&file, |map| {
                    map[offset as usize..size.min(offset + bytes) as usize].fill(byte)
                });
            }
            Call::SyncMapped(ref pages) if pages.start * PAGE < size => with_map(&file, |map| {
                let part =
                    &mut map[(pages.start * PAGE) as usize..size.min(pages.end * PAGE) as usize];
                // SAFETY: The call does not change the memory.
                let result =
                    unsafe { libc::msync(part.as_mut_ptr().cast(), part.len(), libc::MS_SYNC) };
                assert_eq!(result, 0);
            }),
            Call::Resize(size) => file.set_len(size)?,
            Call::Allocate(size) => fallocate(&file, FallocateFlags::empty(), 0, size as i64)?,
            Call::Chmod => {
                file.set_permissions(Permissions::from_mode(0o600 | u32::from(byte) & 0o77))?
            }
            Call::Sync | Call::SyncDirectory => file.sync_all()?,
            Call::SyncData => file.sync_data()?,
            // SAFETY: The call takes only numbers.
            Call::WriteBack {
                offset,
                bytes,
                flags,
            } => {
                _ = unsafe {
                    libc::sync_file_range(file.as_raw_fd(), offset as i64, bytes as i64, flags)
                }
            }
            _ => {}
        }
        Ok(Some(file))
    }
}

/// The file must not be empty.
pub fn with_map<T>(file: &File, work: impl FnOnce(&mut [u8]) -> T) -> T {
    let size = file.metadata().unwrap().len() as usize;
    let access = libc::PROT_READ | libc::PROT_WRITE;
    // SAFETY: Nothing else uses the file while it is mapped, and the slice ends with the map.
    unsafe {
        let map = libc::mmap(
            std::ptr::null_mut(),
            size,
            access,
            libc::MAP_SHARED,
            file.as_raw_fd(),
            0,
        );
        assert_ne!(map, libc::MAP_FAILED);
        let result = work(std::slice::from_raw_parts_mut(map.cast(), size));
        libc::munmap(map, size);
        result
    }
}

impl Program {
    pub fn draw(rng: &mut ChaCha8Rng) -> Program {
        Program::of(rng, Call::draw)
    }

    pub fn draw_mapped(rng: &mut ChaCha8Rng) -> Program {
        Program::of(rng, Call::draw_mapped)
    }

    fn of(rng: &mut ChaCha8Rng, draw: fn(&mut ChaCha8Rng) -> Call) -> Program {
        let sizes = (0..2).map(|_| size(rng)).collect();
        // Calls on one file have more to do with each other.
        let mut name = NAMES[0];
        let mut steps = Vec::new();
        for _ in 0..rng.random_range(8..26) {
            name = if rng.random_ratio(2, 5) { NAMES.choose(rng).unwrap() } else { name };
            let call = draw(rng);
            let next = if let Call::Rename(to) = call { to } else { name };
            steps.push(Step {
                name,
                call,
                closes: rng.random(),
            });
            name = next;
        }
        steps.push(Step {
            name,
            call: Call::Commit,
            closes: true,
        });
        Program { sizes, steps }
    }

    /// The same program, if each `msync` reached the end of its file. `None` if it has no `msync`.
    pub fn with_longer_syncs(&self) -> Option<Program> {
        let (mut program, mut is_changed) = (self.clone(), false);
        for step in &mut program.steps {
            if let Call::SyncMapped(pages) = &mut step.call {
                pages.end = u32::MAX.into();
                is_changed = true;
            }
        }
        is_changed.then_some(program)
    }

    pub fn prepare(&self, mount: &Path) {
        fs::create_dir_all(mount.join(TOP).join("sub")).unwrap();
        for (name, size) in NAMES.iter().zip(&self.sizes) {
            fs::write(mount.join(TOP).join(name), vec![b'_'; *size as usize]).unwrap();
        }
    }

    /// Appends to `outside` commit the journal.
    pub fn run(&self, mount: &Path, outside: Option<&File>) -> Ran {
        let mut ends = vec![Instant::now()];
        let mut open = Vec::new();
        for (byte, step) in (b'A'..).zip(&self.steps) {
            match step.call.make(&mount.join(TOP), step.name, byte) {
                Ok(file) => open.extend(file.filter(|_| !step.closes)),
                Err(error) => assert!(
                    matches!(error.raw_os_error(), Some(libc::ENOENT | libc::EEXIST)),
                    "{error}"
                ),
            }
            if let (Call::Commit, Some(outside)) = (&step.call, outside) {
                outside
                    .set_len(u64::from(byte))
                    .and_then(|()| outside.sync_all())
                    .unwrap();
            }
            ends.push(Instant::now());
        }
        Ran { ends, _open: open }
    }
}

impl fmt::Display for Program {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "   sizes {:?}", self.sizes)?;
        for (number, Step { name, call, closes }) in (1..).zip(&self.steps) {
            let end = if *closes { ", close" } else { "" };
            writeln!(
                f,
                "{number:2} {} {name}: {call:?}{end}",
                char::from(b'@' + number)
            )?;
        }
        Ok(())
    }
}
