//! The FUSE file system. It takes each operation past the triggers and the active fault to the
//! backing directory. The kernel handles caching, locks and permissions.

mod calls;
mod direct;
mod maps;
mod replies;
mod writes;

use std::collections::HashMap;
use std::io;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use fuser::{FileAttr, FopenFlags};
use parking_lot::Mutex;

use super::backing::{Backing, Listed, NewInode};
use super::cache::Cache;
use super::health::{Effect, FileOp, Health};
use super::model::{Inode, Link};
use super::tripwires::{Release, Tripwires};
use crate::faults::disk_fault::{Defects, DiskFault};
use crate::faults::trigger::{Operation, Side};

/// What outlasts the mounts of a disk.
pub struct Shared {
    pub backing: Mutex<Backing>,
    pub cache: Cache,
    pub health: Health,
    pub tripwires: Arc<Tripwires>,
    pub defects: Mutex<Defects>,
    /// Whether reads are events for triggers.
    pub watches_reads: AtomicBool,
}

/// One mount.
#[derive(Clone)]
pub struct Files {
    shared: Arc<Shared>,
    listings: Arc<Mutex<Listings>>,
    synchronous: Arc<Mutex<writes::Synchronous>>,
    plain_syncs: Arc<Mutex<maps::PlainSyncs>>,
    /// Whether the kernel can map a file whose reads go around its cache.
    maps_uncached_files: bool,
}

/// The entries of each open directory, as they were when the node began to list it. A position in
/// a listing therefore keeps its meaning while the directory changes.
#[derive(Default)]
struct Listings {
    by_handle: HashMap<u64, Vec<Listed>>,
    opened: u64,
}

/// An operation that faults and triggers can apply to.
struct Call {
    event: Operation,
    op: FileOp,
    /// The files that triggers know it by. With none, no trigger sees it.
    paths: Vec<PathBuf>,
    room: Room,
}

/// What an operation needs of a full disk.
enum Room {
    None,
    Some,
    /// Blocks for these bytes, unless the file has them.
    For {
        file: Inode,
        range: Range<u64>,
    },
}

impl Shared {
    /// Works on the backing directory, and notes the errors that are not the node's doing.
    fn on_host<T>(
        &self,
        call: &str,
        work: impl FnOnce(&mut Backing) -> io::Result<T>,
    ) -> io::Result<T> {
        use libc::{EACCES, EDQUOT, EIO, EMFILE, ENFILE, ENOMEM, ENOSPC, EROFS, ETXTBSY};
        let result = work(&mut self.backing.lock());
        result.inspect_err(|error| match error.raw_os_error() {
            Some(libc::EOPNOTSUPP) => self.refuse(call),
            errno @ (Some(
                EACCES | EDQUOT | EIO | EMFILE | ENFILE | ENOMEM | ENOSPC | EROFS | ETXTBSY,
            )
            | None) => {
                let (mut defects, text) = (self.defects.lock(), || format!("`{call}`: {error}"));
                defects.failed.get_or_insert_with(text);
                if matches!(errno, Some(EDQUOT | EMFILE | ENFILE | ENOMEM | ENOSPC)) {
                    defects.exhausted.get_or_insert_with(text);
                }
            }
            Some(_) => {}
        })
    }

    /// The effect of the disk's fault. A write to a full disk goes as far as it has blocks.
    fn effect(&self, op: FileOp, room: &Room, was_held: bool) -> io::Result<Effect> {
        if self.health.fault() != Some(DiskFault::Full) {
            return self.health.effect(op, was_held);
        }
        let mut host = self.backing.lock();
        let needs_room = match room {
            _ if host.rules().is_first => op.is_change(),
            Room::None => false,
            Room::Some => true,
            Room::For { file, range } => match host.fitting(*file, range) {
                bytes if bytes == range.end - range.start => false,
                bytes @ 1.. if op == FileOp::Write => return Ok(Effect::First(bytes)),
                _ => true,
            },
        };
        drop(host);
        self.health.effect_on(op, needs_room, was_held)
    }

    fn refuse(&self, call: &str) {
        self.defects
            .lock()
            .refused
            .get_or_insert_with(|| call.to_owned());
    }

    fn path(&self, inode: Inode) -> Option<PathBuf> {
        self.backing.lock().name(inode)
    }

    fn path_of(&self, link: &Link) -> Option<PathBuf> {
        Some(self.path(link.dir)?.join(&link.name))
    }
}

impl Files {
    pub fn new(shared: Arc<Shared>) -> Files {
        Files {
            shared,
            listings: Arc::default(),
            synchronous: Arc::default(),
            plain_syncs: Arc::default(),
            maps_uncached_files: false,
        }
    }

    fn on_file(&self, event: Operation, op: FileOp, file: Inode) -> Call {
        Call {
            event,
            op,
            paths: self.shared.path(file).into_iter().collect(),
            room: Room::None,
        }
    }

    fn on_names(&self, event: Operation, links: &[&Link]) -> Call {
        let op = if event == Operation::Remove { FileOp::Remove } else { FileOp::Name };
        let paths = links.iter().filter_map(|link| self.shared.path_of(link));
        Call {
            event,
            op,
            paths: paths.collect(),
            room: Room::None,
        }
    }

    /// Does an operation and replies. A trigger may hold it before or after the `work`, in which
    /// case this returns early and the rest happens on another thread.
    fn watched<T: Send + 'static>(
        &self,
        Call {
            event,
            op,
            paths,
            room,
        }: Call,
        work: impl FnOnce(&mut Backing, Effect) -> io::Result<T> + Send + 'static,
        reply: impl FnOnce(io::Result<T>) + Send + 'static,
    ) {
        let text = |path: PathBuf| match path.to_string_lossy() {
            root if root.is_empty() => ".".to_owned(),
            below => below.into_owned(),
        };
        let paths: Arc<[String]> = paths.into_iter().map(text).collect();
        let shared = Arc::clone(&self.shared);
        let later = Arc::clone(&paths);
        let rest = move |release| {
            let effect = match release {
                Release::Abandoned => Err(io::Error::from_raw_os_error(libc::EIO)),
                _ => shared.effect(op, &room, release == Release::AfterHold),
            };
            let done = effect.and_then(|it| shared.on_host(event.name(), |host| work(host, it)));
            match done {
                Err(error) => reply(Err(error)),
                // The kernel's caches must learn what was done, even if the node never does.
                done => shared
                    .tripwires
                    .pass((Side::After, event), &later, |_| reply(done)),
            }
        };
        self.shared
            .tripwires
            .pass((Side::Before, event), &paths, rest);
    }

    fn create_inode(
        &self,
        at: Link,
        new: NewInode,
        reply: impl FnOnce(io::Result<FileAttr>) + Send + 'static,
    ) {
        let call = Call {
            room: Room::Some,
            ..self.on_names(Operation::Create, &[&at])
        };
        self.watched(call, move |host, _| host.create(at, &new), reply);
    }

    fn remove_name(&self, at: Link, reply: impl FnOnce(io::Result<()>) + Send + 'static) {
        let call = self.on_names(Operation::Remove, &[&at]);
        self.watched(call, move |host, _| host.remove(at), reply);
    }

    fn watches_reads(&self) -> bool {
        self.shared.watches_reads.load(Ordering::Relaxed)
    }

    fn is_direct(&self) -> bool {
        self.shared.cache.is_bypassed() && self.maps_uncached_files
    }

    fn open_flags(&self) -> FopenFlags {
        match self.shared.cache.is_bypassed() {
            false => FopenFlags::FOPEN_KEEP_CACHE,
            true if self.maps_uncached_files => FopenFlags::FOPEN_DIRECT_IO,
            true => FopenFlags::empty(),
        }
    }
}
