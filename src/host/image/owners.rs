//! The owners and modes of an image's files, where the cache cannot keep them: a plain user cannot
//! give files away, and must be able to read and delete the cache.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::{self, Permissions};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{PermissionsExt, lchown};
use std::path::{Path, PathBuf};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Owner {
    pub uid: u32,
    pub gid: u32,
    pub mode: u32,
}

/// By path relative to the image's root. Other files belong to root, and have their real mode.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Owners(pub(super) BTreeMap<PathBuf, Owner>);

impl Owners {
    pub fn of(&self, path: &Path) -> Option<Owner> {
        self.0.get(path).copied()
    }

    /// Restores the owners and modes in `copy`, which is a copy of the image's directory `below`.
    pub fn apply(&self, below: &Path, copy: &Path) -> io::Result<()> {
        for (path, owner) in self.0.range(below.to_owned()..) {
            let Ok(rest) = path.strip_prefix(below) else {
                break;
            };
            let file = copy.join(rest);
            let file: PathBuf = file.components().collect();
            let restored = lchown(&file, Some(owner.uid), Some(owner.gid)).and_then(|()| {
                if file.is_symlink() {
                    return Ok(());
                }
                fs::set_permissions(&file, Permissions::from_mode(owner.mode))
            });
            restored.map_err(|error| {
                let (path, Owner { uid, gid, .. }) = (path.display(), owner);
                io::Error::other(format!("cannot give /{path} to {uid}:{gid}: {error}"))
            })?;
        }
        Ok(())
    }

    /// Each record is `UID GID MODE PATH` and a NUL, because a path may contain any other byte.
    pub(super) fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        for (path, Owner { uid, gid, mode }) in &self.0 {
            bytes.extend(format!("{uid} {gid} {mode:o} ").bytes());
            bytes.extend(path.as_os_str().as_bytes());
            bytes.push(0);
        }
        bytes
    }

    pub(super) fn parse(bytes: &[u8]) -> io::Result<Owners> {
        let parse = |record: &[u8]| {
            let mut fields = record.strip_suffix(&[0])?.splitn(4, |byte| *byte == b' ');
            let mut number =
                |radix| u32::from_str_radix(str::from_utf8(fields.next()?).ok()?, radix).ok();
            let (uid, gid, mode) = (number(10)?, number(10)?, number(8)?);
            let path = PathBuf::from(OsStr::from_bytes(fields.next()?));
            Some((path, Owner { uid, gid, mode }))
        };
        let records = bytes.split_inclusive(|byte| *byte == 0).map(parse);
        let owners = records.collect::<Option<_>>().map(Owners);
        owners.ok_or_else(|| io::Error::other("its list of owners is not valid"))
    }
}
