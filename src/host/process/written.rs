//! The files that a process has open for writing.

use std::fs;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::PathBuf;

/// The link of a descriptor in /proc has this permission if the descriptor can write.
const CAN_WRITE: u32 = 0o200;

/// Only regular files that still have a name. Empty if the process is gone.
pub(crate) fn files_open_for_writing(pid: i32) -> Vec<PathBuf> {
    let written = |descriptor: fs::DirEntry| {
        let link = descriptor.path();
        let (mode, file) = (
            descriptor.metadata().ok()?.permissions().mode(),
            link.metadata().ok()?,
        );
        if mode & CAN_WRITE == 0 || !file.is_file() || file.nlink() == 0 {
            return None;
        }
        fs::read_link(link).ok()
    };
    let descriptors = fs::read_dir(format!("/proc/{pid}/fd"))
        .into_iter()
        .flatten();
    descriptors.flatten().filter_map(written).collect()
}
