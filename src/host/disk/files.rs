//! The FUSE file system. It takes each operation past the triggers and the active fault to the
//! backing directory. The kernel handles caching, locks and permissions.

mod calls;
mod replies;

use std::collections::HashMap;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use fuser::{FileAttr, FopenFlags};
use parking_lot::Mutex;

use super::backing::{Backing, Listed, NewInode};
use super::health::{Effect, FileOp, Health};
use super::model::{Change, Inode, Link};
use super::tripwires::{Release, Tripwires};
use crate::faults::disk_fault::Defects;
use crate::faults::trigger::{Operation, Side};

/// What outlasts the mounts of a disk.
pub struct Shared {
    pub backing: Mutex<Backing>,
    pub health: Health,
    pub tripwires: Arc<Tripwires>,
    pub defects: Mutex<Defects>,
    /// Whether reads are events for triggers.
    pub watches_reads: AtomicBool,
}

/// One mount.
pub struct Files {
    shared: Arc<Shared>,
    listings: Mutex<Listings>,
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
            Some(EACCES | EDQUOT | EIO | EMFILE | ENFILE | ENOMEM | ENOSPC | EROFS | ETXTBSY)
            | None => {
                let failed = &mut self.defects.lock().failed;
                failed.get_or_insert_with(|| format!("`{call}`: {error}"));
            }
            Some(_) => {}
        })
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
            listings: Mutex::default(),
            maps_uncached_files: false,
        }
    }

    fn on_file(&self, event: Operation, op: FileOp, file: Inode) -> Call {
        Call {
            event,
            op,
            paths: self.shared.path(file).into_iter().collect(),
        }
    }

    fn on_names(&self, event: Operation, links: &[&Link]) -> Call {
        let op = if event == Operation::Remove { FileOp::Remove } else { FileOp::Name };
        let paths = links.iter().filter_map(|link| self.shared.path_of(link));
        Call {
            event,
            op,
            paths: paths.collect(),
        }
    }

    /// Does an operation and replies. A trigger may hold it before or after the `work`, in which
    /// case this returns early and the rest happens on another thread.
    fn watched<T: Send + 'static>(
        &self,
        Call { event, op, paths }: Call,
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
                _ => shared.health.effect(op, release == Release::AfterHold),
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
        let call = self.on_names(Operation::Create, &[&at]);
        self.watched(call, move |host, _| host.create(at, &new), reply);
    }

    fn remove_name(&self, at: Link, reply: impl FnOnce(io::Result<()>) + Send + 'static) {
        let call = self.on_names(Operation::Remove, &[&at]);
        self.watched(call, move |host, _| host.remove(at), reply);
    }

    fn sync_file(&self, file: Inode, reply: impl FnOnce(io::Result<()>) + Send + 'static) {
        let sync = move |host: &mut Backing, effect| {
            host.record(match effect {
                Effect::Ignored => Change::IgnoredSync(file),
                Effect::Dropped => Change::FailedSync(file),
                Effect::Whole | Effect::Short => Change::Sync(file),
            });
            Ok(effect)
        };
        let reply = |synced: io::Result<Effect>| match synced {
            Ok(Effect::Dropped) => reply(Err(io::Error::from_raw_os_error(libc::EIO))),
            other => reply(other.map(drop)),
        };
        self.watched(
            self.on_file(Operation::Sync, FileOp::Sync, file),
            sync,
            reply,
        );
    }

    fn watches_reads(&self) -> bool {
        self.shared.watches_reads.load(Ordering::Relaxed)
    }

    /// A trigger cannot see a read that the kernel answers from its cache.
    fn open_flags(&self) -> FopenFlags {
        match self.watches_reads() {
            false => FopenFlags::FOPEN_KEEP_CACHE,
            true if self.maps_uncached_files => FopenFlags::FOPEN_DIRECT_IO,
            true => FopenFlags::empty(),
        }
    }
}
