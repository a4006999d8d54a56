//! Keeps the files on which a lone driver has started, and the requests that it then got.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::time::SystemTime;

use super::Cluster;
use crate::host::disk::Image;
use crate::topology::node::NodeId;
use crate::verdict::run_dir::{BEGAN, REQUESTS, STARTS, cannot_write};

/// The files of a start are kept only if those of all starts stay within this size.
const KEPT_BYTES_MAX: u64 = 128 << 20;

impl Cluster {
    /// Without this call, nothing is kept.
    pub(in crate::backend) fn keep_starts(&self) {
        let is_lone_driver = self.library().is_some() && self.members.len() == 1;
        self.keeps_starts.store(is_lone_driver, Ordering::Relaxed);
    }

    fn folder_of_start(&self, number: usize) -> PathBuf {
        self.node_dir(NodeId(0))
            .join(STARTS)
            .join(number.to_string())
    }

    /// Must be called before the driver starts.
    pub(super) fn keep_files_of_start(&self) {
        let Some(library) = self
            .library()
            .filter(|_| self.keeps_starts.load(Ordering::Relaxed))
        else {
            return;
        };
        // Reads through the virtual disk would meet its faults and triggers.
        let disk = self.disks.of(NodeId(0)).filter(|it| it.is_mounted());
        let data = disk.map_or_else(|| self.members[0].data(), |it| it.backing().to_owned());
        let folder = self.folder_of_start(library.starts() + 1);
        let keep = || {
            fs::create_dir_all(&folder)?;
            let now = humantime::format_rfc3339_nanos(SystemTime::now());
            fs::write(folder.join(BEGAN), format!("{now}\n"))?;
            if size(&data) + size(&self.node_dir(NodeId(0)).join(STARTS)) > KEPT_BYTES_MAX {
                return Err(io::Error::other(format!(
                    "the limit is {} MiB",
                    KEPT_BYTES_MAX >> 20
                )));
            }
            Image::read(&data)?.save(&folder.join("data"))
        };
        if let Err(error) = keep() {
            tracing::info!("the files in {} are not kept: {error}", folder.display());
        }
    }

    pub(in crate::backend) fn save_requests(&self) -> Result<(), String> {
        let library = self
            .library()
            .filter(|_| self.keeps_starts.load(Ordering::Relaxed));
        for (number, sent) in (1..).zip(library.map(|it| it.take_sent()).unwrap_or_default()) {
            let path = self.folder_of_start(number).join(REQUESTS);
            let written = File::create(&path).and_then(|file| sent.write(file));
            written.map_err(|error| cannot_write(&path, &error))?;
        }
        Ok(())
    }
}

/// The bytes that the files below a path take, without their holes.
fn size(path: &Path) -> u64 {
    match path.symlink_metadata() {
        Ok(it) if it.is_dir() => {
            let entries = fs::read_dir(path).into_iter().flatten().flatten();
            entries.map(|it| size(&it.path())).sum()
        }
        Ok(it) => it.blocks() * 512,
        Err(_) => 0,
    }
}
