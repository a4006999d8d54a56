//! Writes and syncs, including those that `O_SYNC` joins into one call.

use std::collections::HashMap;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::thread;
use std::time::Instant;

use fuser::WriteFlags;
use nix::sys::statvfs::fstatvfs;
use nix::unistd::syncfs;

use super::{Call, Files, Room, direct, maps};
use crate::faults::trigger::Operation;
use crate::host::disk::backing::Backing;
use crate::host::disk::health::{Effect, FileOp};
use crate::host::disk::model::{Change, Inode, Synced};

/// How often a flush waits for more mapped pages.
const FLUSH_ROUNDS_MAX: usize = 256;

/// The writes with `O_DSYNC` whose syncs the kernel has yet to send, by their files and threads.
/// Those syncs do not say which range they are for.
#[derive(Default)]
pub struct Synchronous(HashMap<Inode, HashMap<u32, Range<u64>>>);

pub struct Write {
    pub file: Inode,
    pub offset: u64,
    pub data: Vec<u8>,
    pub flags: WriteFlags,
    pub open_flags: i32,
    pub thread: u32,
}

impl Synchronous {
    fn note(&mut self, file: Inode, thread: u32, range: Range<u64>) {
        let own = self
            .0
            .entry(file)
            .or_default()
            .entry(thread)
            .or_insert(range.clone());
        *own = own.start.min(range.start)..own.end.max(range.end);
    }

    /// The sync of an asynchronous write comes from a thread of the kernel. It must not leave a
    /// range behind for a real sync.
    fn take(&mut self, file: Inode, thread: u32) -> Option<Range<u64>> {
        let range = self.0.get_mut(&file)?.remove(&thread);
        self.0
            .retain(|it, threads| *it != file || range.is_some() && !threads.is_empty());
        range.filter(|_| thread != 0)
    }
}

impl Files {
    pub(super) fn write_file(
        &self,
        write: Write,
        reply: impl FnOnce(io::Result<u32>) + Send + 'static,
    ) {
        let Write {
            file,
            offset,
            mut data,
            flags,
            open_flags,
            thread,
        } = write;
        let range = offset..offset + data.len() as u64;
        // The node has made such a write through a memory map, and a kill cannot take it back.
        let is_mapped = flags.contains(WriteFlags::FUSE_WRITE_CACHE);
        let unit = if is_mapped { 1 } else { self.unit(open_flags) };
        if let Err(error) = direct::check(&range, unit) {
            direct::explain_once(&range);
            return reply(Err(error));
        }
        let mut call = Call {
            room: Room::For {
                file,
                range: range.clone(),
            },
            ..self.on_file(Operation::Write, FileOp::Write, file)
        };
        if is_mapped {
            self.plain_syncs.lock().forget(file);
            call.paths.clear();
            call.op = FileOp::WriteBack;
        }
        let work = move |host: &mut Backing, effect| {
            let bytes = match effect {
                Effect::Short => data.len().div_ceil(2),
                Effect::First(bytes) => bytes as usize,
                _ => data.len(),
            };
            // The node must be able to write the rest.
            data.truncate(bytes.next_multiple_of(unit as usize));
            if flags.contains(WriteFlags::FUSE_WRITE_KILL_SUIDGID) {
                host.drop_privileges(file)?;
            }
            let write = if is_mapped { Backing::write_back } else { Backing::write };
            write(host, file, offset, &data).map(|()| data.len() as u32)
        };
        if is_mapped {
            return self.watched(call, work, reply);
        }
        let files = self.clone();
        let finish = move |written: io::Result<u32>| match written {
            Ok(bytes) if open_flags & libc::O_DSYNC != 0 => {
                let range = offset..offset + u64::from(bytes);
                if files.is_direct() {
                    let is_data = open_flags & libc::O_SYNC != libc::O_SYNC;
                    let reply = move |synced: io::Result<()>| reply(synced.map(|()| bytes));
                    files.sync_file(file, is_data, Some(range), reply);
                } else {
                    files.synchronous.lock().note(file, thread, range);
                    reply(written);
                }
            }
            _ => reply(written),
        };
        let files = self.clone();
        self.watched(call, work, move |written| {
            files.keep_cache_true(file, range, written, finish)
        });
    }

    /// Before Linux 6.6, a file that may be mapped cannot bypass the cache. A map then shows a
    /// refused write until just after the reply, since the writer holds the pages' locks.
    fn keep_cache_true(
        self,
        file: Inode,
        range: Range<u64>,
        written: io::Result<u32>,
        reply: impl FnOnce(io::Result<u32>) + Send + 'static,
    ) {
        let is_whole = written
            .as_ref()
            .is_ok_and(|it| u64::from(*it) == range.end - range.start);
        if self.is_direct() && self.shared.cache.may_be_stale(file, &range) {
            thread::spawn(move || {
                self.shared.cache.invalidate(file, &range);
                reply(written);
            });
            return;
        }
        reply(written);
        if !is_whole && !self.is_direct() {
            thread::spawn(move || self.shared.cache.invalidate(file, &range));
        }
    }

    /// A sync that the kernel has sent for this thread.
    pub(super) fn sync_for(
        &self,
        thread: u32,
        file: Inode,
        is_data: bool,
        reply: impl FnOnce(io::Result<()>) + Send + 'static,
    ) {
        let range = self.synchronous.lock().take(file, thread);
        if range.is_some() || !is_data || !self.plain_syncs.lock().count(file) {
            return self.sync_file(file, is_data, range, reply);
        }
        let files = self.clone();
        thread::spawn(move || {
            let range = maps::synced_range(thread, file);
            if range.is_some() {
                files.plain_syncs.lock().forget(file);
            }
            files.sync_file(file, is_data, range, reply);
        });
    }

    fn sync_file(
        &self,
        file: Inode,
        is_data: bool,
        range: Option<Range<u64>>,
        reply: impl FnOnce(io::Result<()>) + Send + 'static,
    ) {
        let sync = move |host: &mut Backing, effect| {
            match effect {
                Effect::Ignored => host.record(Change::IgnoredSync(file)),
                Effect::Dropped => host.record(Change::FailedSync(file)),
                _ => host.record(Change::Sync(Synced {
                    file,
                    is_data,
                    range,
                })),
            }
            Ok(effect)
        };
        let reply = |synced: io::Result<Effect>| match synced {
            Ok(Effect::Dropped) => reply(Err(io::Error::from_raw_os_error(libc::EIO))),
            other => reply(other.map(drop)),
        };
        let call = self.on_file(Operation::Sync, FileOp::Sync, file);
        self.after_mapped_pages(move |files| files.watched(call, sync, reply));
    }

    /// The kernel may write a mapped page back at any time, and so before a sync of another file.
    /// A power cut gets such pages when it unmounts the disk, but a recording has to ask for them.
    pub(super) fn after_mapped_pages(&self, sync: impl FnOnce(&Files) + Send + 'static) {
        let host = self.shared.backing.lock();
        if !host.is_tracing() || host.rules().is_first {
            drop(host);
            return sync(self);
        }
        let files = self.clone();
        thread::spawn(move || {
            // The node learns of an error from its own sync of that file.
            let _ = files.shared.cache.with_root(|root| files.flush_maps(root));
            sync(&files);
        });
    }

    /// `syncfs` may only queue the pages, and the kernel passes them on a few at a time. They have
    /// all arrived once another request has had none ahead of it.
    fn flush_maps(&self, root: &File) -> io::Result<()> {
        let began = Instant::now();
        syncfs(root)?;
        for _ in 0..FLUSH_ROUNDS_MAX {
            let asked = Instant::now();
            fstatvfs(root)?;
            let mut host = self.shared.backing.lock();
            if !host.has_written_back_since(asked) {
                host.note_flush(began);
                break;
            }
        }
        Ok(())
    }
}
