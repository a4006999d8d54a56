//! Virtual disks. A FUSE file system on a node's data directory tracks unsynced changes, so that a
//! power cut can discard them.
//!
//! Every operation passes through to ordinary files in a backing directory. `files` implements the
//! file system, `unsynced` is the undo log, `health` injects disk faults, `tripwires` holds
//! operations for triggers, and `names` maps inodes to paths.

mod files;
mod health;
mod names;
mod tripwires;
mod unsynced;

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use fuser::{BackgroundSession, Config, MountOption, Session, SessionACL};
use nix::unistd::syncfs;
use parking_lot::{Mutex, MutexGuard};
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

use super::refused::Refused;
use crate::host::mark;
use files::Files;
pub use health::Health;
pub use tripwires::Tripwires;
pub use unsynced::Forgotten;
use unsynced::Unsynced;

const DEVICE: &str = "/dev/fuse";

/// A virtual disk mounted on a node's data directory.
pub struct Disk {
    mountpoint: PathBuf,
    /// The host directory that holds the files.
    backing: PathBuf,
    unsynced: Arc<Mutex<Unsynced>>,
    health: Arc<Health>,
    tripwires: Arc<Tripwires>,
    strict_names: bool,
    session: Mutex<Option<BackgroundSession>>,
}

impl Disk {
    /// Mounts a disk on the empty directory `mountpoint`. Files are stored in `backing`, which is
    /// created if needed. With `strict_names`, a directory entry survives a power cut only if its
    /// directory was synced. Fails if the host does not allow FUSE mounts.
    pub fn mount(mountpoint: &Path, backing: &Path, strict_names: bool) -> Result<Disk, Refused> {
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
        let kept = backing.join("files");
        let aside = backing.join("removed");
        for dir in [&kept, &aside] {
            fs::create_dir_all(dir).map_err(|error| Refused::io("mkdir", &error, meaning))?;
        }
        let disk = Disk {
            mountpoint: mountpoint.to_owned(),
            backing: kept,
            unsynced: Arc::new(Mutex::new(Unsynced::new(aside, strict_names))),
            health: Arc::default(),
            tripwires: Arc::default(),
            strict_names,
            session: Mutex::default(),
        };
        disk.attach().map_err(|error| Refused {
            way_round: format!("make {DEVICE} readable and writable for the user, or run as root"),
            ..Refused::io(&format!("mount({DEVICE})"), &error, meaning)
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
        let files = Files::new(
            &self.backing,
            Arc::clone(&self.unsynced),
            Arc::clone(&self.health),
            Arc::clone(&self.tripwires),
        );
        let session = Session::new(files, &self.mountpoint, &config)?.spawn()?;
        *self.session() = Some(session);
        Ok(())
    }

    /// The directory that holds the files. Changes made there cannot be undone by a power cut.
    pub fn backing(&self) -> &Path {
        &self.backing
    }

    pub fn health(&self) -> &Health {
        &self.health
    }

    pub fn tripwires(&self) -> &Arc<Tripwires> {
        &self.tripwires
    }

    pub fn has_strict_names(&self) -> bool {
        self.strict_names
    }

    fn session(&self) -> MutexGuard<'_, Option<BackgroundSession>> {
        self.session.lock()
    }

    /// Call this before starting the node, because an unmounted disk looks like an empty directory.
    pub fn is_mounted(&self) -> bool {
        self.session().is_some()
    }

    /// Makes the disk's entire contents durable.
    pub fn sync_all(&self) -> io::Result<()> {
        syncfs(&File::open(&self.mountpoint)?)?;
        let mut unsynced = self.unsynced.lock();
        unsynced.all_synced();
        Ok(())
    }

    /// Discards unsynced changes and remounts the disk. If a `tear` seed is given, a random subset
    /// of the changes survives. The node must be down.
    ///
    /// If the disk is still in use, the call fails and the disk stays mounted and unchanged. If the
    /// rollback fails, the disk stays unmounted, because its contents are inconsistent.
    pub fn cut_power(&self, tear: Option<u64>) -> io::Result<Forgotten> {
        // Unmounting flushes the page cache, but the flushed writes still count as unsynced.
        let session = self.session().take();
        let unmounted = session.map_or(Ok(()), BackgroundSession::umount_and_join);
        if let Err(error) = unmounted {
            self.attach()?;
            return Err(error);
        }
        let mut unsynced = self.unsynced.lock();
        let mut tear = tear.map(ChaCha8Rng::seed_from_u64);
        let forgotten = unsynced.forget(tear.as_mut())?;
        drop(unsynced);
        self.attach()?;
        Ok(forgotten)
    }
}
