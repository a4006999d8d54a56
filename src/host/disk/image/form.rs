//! What an inode has apart from its data.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::fs::{self, Permissions};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{MetadataExt, PermissionsExt, lchown};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use fuser::TimeOrNow;
use nix::fcntl::AT_FDCWD;
use nix::sys::stat::{UtimensatFlags, utimensat};
use nix::sys::time::TimeSpec;
use rustix::buffer::spare_capacity;
use rustix::fs::{XattrFlags, lgetxattr, llistxattr, lsetxattr};

use crate::host::disk::model::Attribute;

/// Linux's limit for the value of an extended attribute, and for the list of names.
pub const EXTENDED_BYTES_MAX: usize = 1 << 16;
/// The other extended attributes are the host's, such as the labels of SELinux.
const OWN_PREFIX: &[u8] = b"user.";

#[derive(Clone, Default, Hash)]
pub struct Form {
    /// With the type.
    pub(super) mode: u32,
    uid: u32,
    gid: u32,
    /// Of a symbolic link.
    pub(super) target: PathBuf,
    extended: BTreeMap<OsString, Vec<u8>>,
}

#[derive(Clone, Copy)]
pub struct Times {
    pub accessed: SystemTime,
    pub modified: SystemTime,
}

impl Form {
    pub fn read(path: &Path) -> io::Result<Form> {
        let metadata = fs::symlink_metadata(path)?;
        let mut names = Vec::with_capacity(EXTENDED_BYTES_MAX);
        // A file system without extended attributes has none to keep.
        let _ = llistxattr(path, spare_capacity(&mut names));
        let mut extended = BTreeMap::new();
        for name in names
            .split(|it| *it == 0)
            .filter(|it| it.starts_with(OWN_PREFIX))
        {
            let mut value = Vec::with_capacity(EXTENDED_BYTES_MAX);
            lgetxattr(path, name, spare_capacity(&mut value))?;
            extended.insert(
                OsStr::from_bytes(name).to_owned(),
                value.as_slice().to_vec(),
            );
        }
        Ok(Form {
            mode: metadata.mode(),
            uid: metadata.uid(),
            gid: metadata.gid(),
            target: if metadata.is_symlink() { fs::read_link(path)? } else { PathBuf::new() },
            extended,
        })
    }

    pub(super) fn save(&self, path: &Path) -> io::Result<()> {
        for (name, value) in &self.extended {
            lsetxattr(path, name, value, XattrFlags::empty()).map_err(|error| {
                io::Error::other(format!(
                    "cannot set the extended attribute {}, which a tmpfs has since Linux 6.6: {error}",
                    name.display()
                ))
            })?;
        }
        // The sandbox may have no id for the owner.
        let _ = lchown(path, Some(self.uid), Some(self.gid));
        match self.mode & libc::S_IFMT {
            libc::S_IFLNK => Ok(()),
            _ => fs::set_permissions(path, Permissions::from_mode(self.mode)),
        }
    }

    pub(super) fn reset(&mut self, old: &Attribute) {
        match old {
            Attribute::Access { mode, uid, gid } => {
                self.mode = self.mode & libc::S_IFMT | mode & !libc::S_IFMT;
                self.uid = *uid;
                self.gid = *gid;
            }
            Attribute::Modified(_) => {}
            Attribute::Extended { name, .. } if !name.as_bytes().starts_with(OWN_PREFIX) => {}
            Attribute::Extended { name, value: None } => drop(self.extended.remove(name)),
            Attribute::Extended {
                name,
                value: Some(value),
            } => {
                self.extended.insert(name.clone(), value.clone());
            }
        }
    }
}

impl Times {
    pub(super) fn read(path: &Path) -> io::Result<Times> {
        let metadata = fs::symlink_metadata(path)?;
        Ok(Times {
            accessed: metadata.accessed()?,
            modified: metadata.modified()?,
        })
    }

    pub(super) fn save(self, path: &Path) -> io::Result<()> {
        let exactly = |time| Some(TimeOrNow::SpecificTime(time));
        set_times(path, exactly(self.accessed), exactly(self.modified))
    }
}

pub fn set_times(
    path: &Path,
    accessed: Option<TimeOrNow>,
    modified: Option<TimeOrNow>,
) -> io::Result<()> {
    let flags = UtimensatFlags::NoFollowSymlink;
    Ok(utimensat(
        AT_FDCWD,
        path,
        &time(accessed),
        &time(modified),
        flags,
    )?)
}

fn time(time: Option<TimeOrNow>) -> TimeSpec {
    match time {
        None => TimeSpec::UTIME_OMIT,
        Some(TimeOrNow::Now) => TimeSpec::UTIME_NOW,
        Some(TimeOrNow::SpecificTime(time)) => match time.duration_since(SystemTime::UNIX_EPOCH) {
            Ok(since) => since.into(),
            Err(early) => {
                let until = early.duration();
                let borrowed = i64::from(until.subsec_nanos() > 0);
                let nanos = borrowed * 1_000_000_000 - i64::from(until.subsec_nanos());
                TimeSpec::new(-(until.as_secs() as i64) - borrowed, nanos)
            }
        },
    }
}
