//! Virtual disks. A FUSE file system on a node's data directory knows which changes are durable, so
//! that a power cut can discard the others.
//!
//! `files` answers the kernel, and `backing` keeps the files in a host directory. `model` decides
//! what a crash may leave. `health` injects disk faults, `tripwires` holds operations for triggers,
//! and `syncs` and `cache` make up for what FUSE does not deliver.
//! `trace` records the changes, and
//! `states` derives crash states from such a recording, each as an `image` in memory.

mod backing;
mod cache;
mod changes;
mod files;
mod health;
mod image;
mod model;
mod restore;
mod states;
mod syncs;
mod trace;
mod tripwires;

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use fuser::{BackgroundSession, Config, MountOption, Session, SessionACL};
use nix::unistd::syncfs;
use parking_lot::Mutex;

use super::refused::Refused;
pub use crate::compat::disk::*;
use crate::faults::disk_fault::{Defects, DiskFault};
use crate::faults::loss::{Loss, Losses};
use crate::host::{listener, mark, process};
use backing::Backing;
use cache::Cache;
use files::{Files, Shared};
pub use health::Health;
pub use image::Image;
use model::{Change, Model};
pub use model::{Rules, Shape};
pub(crate) use states::{Feature, Kind, Outline, PhaseStart, Place};
pub use states::{Recipe, State, States};
pub use syncs::Syncs;
pub use trace::{Conduct, Remedies, Trace};
pub use tripwires::Tripwires;

const DEVICE: &str = "/dev/fuse";
/// How `fuser` names the threads that answer the kernel.
const THREAD_PREFIX: &str = "fuser-";

/// How long the threads that serve the mounted disks have run, and have waited for a CPU.
pub(crate) fn scheduling() -> [Duration; 2] {
    process::own_scheduling(THREAD_PREFIX)
}

/// A virtual disk mounted on a node's data directory.
pub struct Disk {
    mountpoint: PathBuf,
    /// The host directory that holds the files.
    backing: PathBuf,
    parking: PathBuf,
    shared: Arc<Shared>,
    session: Arc<Mutex<Option<BackgroundSession>>>,
}

impl Disk {
    /// Mounts a disk on the empty directory `mountpoint`. Files are stored in `backing`, which is
    /// created if needed. With `strict_names`, a directory entry survives a power cut only if its
    /// directory was synced. Fails if the host does not allow FUSE mounts.
    pub fn mount(mountpoint: &Path, backing: &Path, strict_names: bool) -> Result<Disk, Refused> {
        let rules = Rules {
            is_strict: strict_names,
            is_first: false,
        };
        Disk::mount_with(mountpoint, backing, rules)
    }

    pub fn mount_with(mountpoint: &Path, backing: &Path, rules: Rules) -> Result<Disk, Refused> {
        let meaning = "cannot create a virtual disk for a node";
        if std::env::var_os(mark::RUN).is_some() {
            let refused = io::Error::from_raw_os_error(libc::EPERM);
            return Err(Refused {
                way_round: "run on a host that allows namespaces".to_owned(),
                ..Refused::io(
                    "mount",
                    &refused,
                    "without namespaces, the mount would be visible on the host",
                )
            });
        }
        let root = backing.join("files");
        let parking = backing.join("removed");
        let backing = Backing::new(&root, &parking, rules);
        let session = Arc::default();
        let shared = Shared {
            cache: Cache::new(mountpoint, &session),
            backing: Mutex::new(backing.map_err(|error| Refused::io("mkdir", &error, meaning))?),
            health: Health::default(),
            tripwires: Arc::default(),
            defects: Mutex::default(),
            watches_reads: AtomicBool::new(false),
        };
        let disk = Disk {
            mountpoint: mountpoint.to_owned(),
            backing: root,
            parking,
            shared: Arc::new(shared),
            session,
        };
        disk.attach().map_err(|error| {
            match File::options().read(true).write(true).open(DEVICE) {
                Err(closed) => Refused::device(DEVICE, &closed, meaning),
                Ok(_) => Refused::io(&format!("mount({DEVICE})"), &error, meaning),
            }
        })?;
        Ok(disk)
    }

    fn attach(&self) -> io::Result<()> {
        let mut config = Config::default();
        config.mount_options = vec![
            MountOption::FSName("faultbench".to_owned()),
            MountOption::DefaultPermissions,
        ];
        // Allow all users, because a node may run as another user.
        config.acl = SessionACL::All;
        let files = Files::new(Arc::clone(&self.shared));
        let session = Session::new(files, &self.mountpoint, &config)?;
        self.shared.cache.attach(session.notifier());
        let session = session.spawn()?;
        *self.session.lock() = Some(session);
        Ok(())
    }

    /// Unmounting flushes the page cache, but the flushed writes still count as unsynced.
    fn detach(&self) -> io::Result<()> {
        let session = self.session.lock().take();
        self.shared.cache.detach();
        session.map_or(Ok(()), BackgroundSession::umount_and_join)
    }

    /// The directory that holds the files. Changes made there cannot be undone by a power cut.
    pub fn backing(&self) -> &Path {
        &self.backing
    }

    pub fn health(&self) -> &Health {
        &self.shared.health
    }

    /// Sets or clears a fault. One that strikes once is for the operation that a trigger holds, if
    /// there is one.
    pub fn set_fault(&self, fault: Option<DiskFault>) {
        self.health().aim(fault, self.tripwires().holds_one_back());
    }

    pub fn tripwires(&self) -> &Arc<Tripwires> {
        &self.shared.tripwires
    }

    /// Lets triggers see the reads of files that are opened from now on. This makes reads slower.
    pub fn watch_reads(&self) {
        self.shared.watches_reads.store(true, Ordering::Relaxed);
        self.shared.cache.bypass();
    }

    /// Keeps refused writes out of the page cache, for files that are opened from now on. This
    /// makes reads slower.
    pub fn expect_refusals(&self) {
        self.shared.cache.bypass();
    }

    /// Records all changes from now on. The disk must be unused, and get no power cut.
    pub fn begin_trace(&self) -> io::Result<()> {
        self.shared.backing.lock().begin_trace()
    }

    pub fn take_trace(&self) -> Option<Trace> {
        self.shared.backing.lock().take_trace()
    }

    pub fn has_strict_names(&self) -> bool {
        self.shared.backing.lock().rules().is_strict
    }

    /// What a process needs so that its `sync` and `syncfs` reach this disk. `None` if the host
    /// does not let us intercept them.
    pub fn syncs(&self) -> Option<Syncs> {
        listener::is_available().then(|| Syncs {
            shared: Arc::clone(&self.shared),
        })
    }

    pub fn defects(&self) -> Defects {
        Defects {
            misses_syncs: !listener::is_available(),
            ..self.shared.defects.lock().clone()
        }
    }

    /// Whether any data was written since the last call.
    pub fn take_was_written(&self) -> bool {
        self.shared.backing.lock().take_was_written()
    }

    /// Call this before starting the node, because an unmounted disk looks like an empty directory.
    pub fn is_mounted(&self) -> bool {
        self.session.lock().is_some()
    }

    /// Makes the disk's entire contents durable.
    pub fn sync_all(&self) -> io::Result<()> {
        syncfs(&File::open(&self.mountpoint)?)?;
        self.shared.backing.lock().record(Change::SyncAll);
        Ok(())
    }

    /// Syncs each file that no process has open.
    pub fn sync_closed(&self) -> io::Result<()> {
        syncfs(&File::open(&self.mountpoint)?)?;
        self.shared.backing.lock().sync_closed();
        Ok(())
    }

    /// Discards unsynced changes and remounts the disk. If a `tear` seed is given, a random subset
    /// of the changes survives. The node must be down.
    ///
    /// If the disk is still in use, the call fails and the disk stays mounted and unchanged. If the
    /// rollback fails, the disk stays unmounted, because its contents are inconsistent.
    pub fn lose_power(&self, tear: Option<u64>) -> io::Result<Vec<Loss>> {
        Ok(self.cut(tear, self.has_strict_names())?.all)
    }

    /// Like [`Disk::lose_power`]. Only a disk with strict names can have a strict cut.
    pub(crate) fn cut(&self, tear: Option<u64>, is_strict: bool) -> io::Result<Losses> {
        if let Err(error) = self.detach() {
            self.attach()?;
            return Err(error);
        }
        let draw = |model: &Model| {
            let shape = tear.map_or(Shape::Nothing, |seed| Shape::of_tear(seed, model));
            shape.crash(model, tear.unwrap_or_default(), &[])
        };
        let crashed = self.shared.backing.lock().crash(is_strict, draw);
        let losses = crashed.and_then(|losses| self.attach().map(|()| losses));
        losses.inspect_err(|error| {
            self.shared.defects.lock().failed = Some(format!("a power cut: {error}"))
        })
    }

    /// Unmounts the disk for good, and leaves its files in the data directory. The node must be
    /// down.
    pub fn finish(&self) -> io::Result<()> {
        if !self.is_mounted() {
            return Ok(());
        }
        self.detach()?;
        self.shared.backing.lock().start_over()?;
        fs::rename(&self.backing, &self.mountpoint)?;
        fs::remove_dir(&self.parking)?;
        self.parking.parent().map_or(Ok(()), fs::remove_dir)
    }
}

#[cfg(test)]
mod tests;
