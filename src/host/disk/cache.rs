//! Keeps the kernel's page cache in step with the disk.
//!
//! FUSE copies a write into the cache before it asks us, so a disk that may refuse writes has to
//! bypass the cache. It also reports a change in a memory map only when it writes the page back.

use std::collections::VecDeque;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::thread;

use fuser::{BackgroundSession, INodeNo, Notifier};
use parking_lot::Mutex;

use super::model::Inode;

/// How many of the latest reads into the cache may have raced with a write.
const FILLS_MAX: usize = 16;

pub struct Cache {
    pub mountpoint: PathBuf,
    session: Weak<Mutex<Option<BackgroundSession>>>,
    notifier: Mutex<Option<Notifier>>,
    is_bypassed: AtomicBool,
    fills: Mutex<VecDeque<Fill>>,
}

struct Fill {
    file: Inode,
    range: Range<u64>,
}

impl Cache {
    pub fn new(mountpoint: &Path, session: &Arc<Mutex<Option<BackgroundSession>>>) -> Cache {
        Cache {
            mountpoint: mountpoint.to_owned(),
            session: Arc::downgrade(session),
            notifier: Mutex::default(),
            is_bypassed: AtomicBool::new(false),
            fills: Mutex::default(),
        }
    }

    pub fn attach(&self, notifier: Notifier) {
        *self.notifier.lock() = Some(notifier);
    }

    pub fn detach(&self) {
        *self.notifier.lock() = None;
    }

    pub fn bypass(&self) {
        self.is_bypassed.store(true, Ordering::Relaxed);
    }

    pub fn is_bypassed(&self) -> bool {
        self.is_bypassed.load(Ordering::Relaxed)
    }

    /// Works on the mounted root, while no power cut can find the disk in use. `None` if the disk
    /// is not mounted. The thread that answers the kernel must not call this.
    ///
    /// `work` gets a thread without our descriptors. If we were killed while it waited for our own
    /// answer, it would otherwise keep `/dev/fuse` open, and wait for ever.
    pub fn with_root<T: Send>(
        &self,
        work: impl FnOnce(&File) -> io::Result<T> + Send,
    ) -> io::Result<Option<T>> {
        let Some(session) = self.session.upgrade() else {
            return Ok(None);
        };
        let session = session.lock();
        let apart = || {
            // SAFETY: This closes only the new thread's copies, and it uses no older descriptor.
            // Before Linux 5.9 the call fails, and changes nothing.
            unsafe {
                libc::syscall(
                    libc::SYS_close_range,
                    3,
                    u32::MAX,
                    libc::CLOSE_RANGE_UNSHARE,
                )
            };
            work(&File::open(&self.mountpoint)?)
        };
        let done = |_| thread::scope(|it| it.spawn(apart).join().expect("it does not panic"));
        session.as_ref().map(done).transpose()
    }

    pub fn note_fill(&self, file: Inode, range: Range<u64>) {
        let mut fills = self.fills.lock();
        fills.truncate(FILLS_MAX - 1);
        fills.push_front(Fill { file, range });
    }

    /// Whether a memory map may have read these bytes while a write was on its way around the
    /// cache. Some kernels would then keep the old ones.
    pub fn may_be_stale(&self, file: Inode, range: &Range<u64>) -> bool {
        let is_hit =
            |it: &Fill| it.file == file && it.range.start < range.end && range.start < it.range.end;
        self.fills.lock().iter().any(is_hit)
    }

    /// The thread that answers the kernel must not call this.
    pub fn invalidate(&self, file: Inode, range: &Range<u64>) {
        let notifier = self.notifier.lock().clone();
        let bytes = range.end - range.start;
        // This fails only if the kernel has forgotten the file, and so its pages.
        let _ =
            notifier.map(|it| it.inval_inode(INodeNo(file.0), range.start as i64, bytes as i64));
    }
}
