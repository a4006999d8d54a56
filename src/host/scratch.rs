//! An empty directory that covers another for a while. It is mounted in the sandbox, so the mount
//! ends with the run, however that ends.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sys::statvfs::statvfs;

pub const SCRATCH_BYTES_MAX: u64 = 1 << 30;

pub struct Scratch {
    covered: PathBuf,
    /// `None` if its files are in memory.
    on_disk: Option<PathBuf>,
}

impl Scratch {
    /// Its files are in memory, where syncs cost nothing.
    pub fn cover(dir: &Path) -> io::Result<Scratch> {
        let options = format!("size={SCRATCH_BYTES_MAX},mode=755");
        mount(
            Some("scratch"),
            dir,
            Some("tmpfs"),
            MsFlags::MS_NODEV,
            Some(options.as_str()),
        )?;
        Ok(Scratch {
            covered: dir.to_owned(),
            on_disk: None,
        })
    }

    /// Its files are on the directory's own disk. To reserve space there costs next to nothing,
    /// while a tmpfs takes about a millisecond for each megabyte.
    pub(crate) fn cover_on_disk(dir: &Path) -> io::Result<Scratch> {
        let own = dir.join("scratch");
        fs::create_dir(&own)?;
        mount(
            Some(&own),
            dir,
            None::<&str>,
            MsFlags::MS_BIND,
            None::<&str>,
        )?;
        Ok(Scratch {
            covered: dir.to_owned(),
            on_disk: Some(own),
        })
    }

    /// Whether a program may have been refused space.
    pub fn is_nearly_full(&self) -> bool {
        statvfs(&self.covered).is_ok_and(|it| {
            (it.blocks_available()).saturating_mul(it.fragment_size()) < SCRATCH_BYTES_MAX / 8
        })
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        let uncovered = umount2(&self.covered, MntFlags::MNT_DETACH).map_err(io::Error::from);
        if let Err(error) =
            uncovered.and_then(|()| self.on_disk.iter().try_for_each(fs::remove_dir_all))
        {
            tracing::warn!(
                "cannot remove the scratch space on {}: {error}",
                self.covered.display()
            );
        }
    }
}
