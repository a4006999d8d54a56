//! Makes `sync(2)` and `syncfs(2)` work. The kernel tells a FUSE file system of neither, so we
//! intercept the calls.

use std::fmt;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::sync::Arc;

use nix::errno::Errno;
use nix::unistd::syncfs;

use super::files::Shared;
use super::health::{Effect, FileOp};
use super::model::Change;
use crate::host::listener::{Call, Interceptor, Listener};

/// Lets a process tree sync a whole disk.
#[derive(Clone)]
pub struct Syncs {
    pub(super) shared: Arc<Shared>,
}

impl fmt::Debug for Syncs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Syncs of {}", self.shared.cache.mountpoint.display())
    }
}

impl Syncs {
    fn sync(&self, call: Call) -> io::Result<()> {
        let is_meant = self
            .shared
            .cache
            .with_root(|root| Syncs::write_back(root, call))?;
        if is_meant == Some(true)
            && self.shared.health.effect(FileOp::SyncDirectory, false)? == Effect::Whole
        {
            self.shared.backing.lock().record(Change::SyncAll);
        }
        Ok(())
    }

    /// Returns false if the call is for another file system.
    fn write_back(root: &File, call: Call) -> io::Result<bool> {
        if libc::c_long::from(call.number) == libc::SYS_syncfs {
            let device = root.metadata()?.dev();
            let named = fs::metadata(format!(
                "/proc/{}/fd/{}",
                call.thread, call.arguments[0] as i32
            ));
            // If we may not look at the descriptor, too much is synced rather than too little.
            let is_elsewhere = |error: io::Error| error.kind() == io::ErrorKind::NotFound;
            if named.map_or_else(is_elsewhere, |it| it.dev() != device) {
                return Ok(false);
            }
        }
        // This sends us what was written through memory maps.
        syncfs(root)?;
        Ok(true)
    }
}

impl Interceptor for Syncs {
    fn calls(&self) -> &'static [libc::c_long] {
        &[libc::SYS_sync, libc::SYS_syncfs]
    }

    fn answer(&self, call: Call, listener: &Listener) {
        let is_syncfs = libc::c_long::from(call.number) == libc::SYS_syncfs;
        // Replying fails only if the caller is gone. `sync` has no way to report an error.
        let _ = match self.sync(call) {
            Err(error) if is_syncfs => listener.refuse(
                call,
                error.raw_os_error().map_or(Errno::EIO, Errno::from_raw),
            ),
            _ => listener.let_pass(call),
        };
    }
}
