//! A file system in memory that covers a directory for a while. It is mounted in the sandbox, so it
//! ends with the run, however that ends.

use std::io;
use std::path::{Path, PathBuf};

use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sys::statvfs::statvfs;

pub const SCRATCH_BYTES_MAX: u64 = 1 << 30;

pub struct Scratch(PathBuf);

impl Scratch {
    pub fn cover(dir: &Path) -> io::Result<Scratch> {
        let options = format!("size={SCRATCH_BYTES_MAX},mode=755");
        mount(
            Some("scratch"),
            dir,
            Some("tmpfs"),
            MsFlags::MS_NODEV,
            Some(options.as_str()),
        )?;
        Ok(Scratch(dir.to_owned()))
    }

    /// Whether a program may have been refused space.
    pub fn is_nearly_full(&self) -> bool {
        statvfs(&self.0).is_ok_and(|it| it.blocks_available() < it.blocks() / 8)
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        if let Err(error) = umount2(&self.0, MntFlags::MNT_DETACH) {
            tracing::warn!(
                "cannot unmount the scratch space on {}: {error}",
                self.0.display()
            );
        }
    }
}
