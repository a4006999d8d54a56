//! Owners, modes, times and extended attributes.

use std::ffi::OsStr;
use std::fs::{self, Metadata, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt, lchown};
use std::path::Path;

use fuser::{FileAttr, INodeNo, TimeOrNow};
use rustix::buffer::spare_capacity;
use rustix::fs::{XattrFlags, lgetxattr, llistxattr, lremovexattr, lsetxattr};

use super::Backing;
use crate::host::disk::image::{EXTENDED_BYTES_MAX, set_times};
use crate::host::disk::model::{Attribute, Change, Inode};

const PERMISSIONS: u32 = 0o7777;

#[derive(Default)]
pub struct NewAttributes {
    pub mode: Option<u32>,
    pub uid: Option<u32>,
    pub gid: Option<u32>,
    pub accessed: Option<TimeOrNow>,
    pub modified: Option<TimeOrNow>,
    /// Whether the set-user-ID and set-group-ID bits go, as after a write by a plain user.
    pub drops_privileges: bool,
}

impl Backing {
    pub fn attributes(&self, inode: Inode) -> io::Result<FileAttr> {
        let metadata = match self.descriptors.iter().find(|(open, _)| *open == inode) {
            Some((_, file)) => file.metadata()?,
            None => fs::symlink_metadata(self.path(inode))?,
        };
        self.describe(inode, &metadata)
    }

    pub(super) fn describe(&self, inode: Inode, metadata: &Metadata) -> io::Result<FileAttr> {
        let mut described = FileAttr::try_from(metadata)?;
        described.ino = INodeNo(inode.0);
        if self.known.get(&inode).is_some_and(|it| it.is_parked) {
            described.nlink = if metadata.is_dir() { 0 } else { described.nlink - 1 };
        }
        Ok(described)
    }

    pub fn set_attributes(&mut self, inode: Inode, new: &NewAttributes) -> io::Result<()> {
        let old = self.attributes(inode)?;
        let old_mode = u32::from(old.perm);
        // Without the group's execute bit, set-group-ID grants no privilege.
        let group = if old_mode & libc::S_IXGRP == 0 { 0 } else { libc::S_ISGID };
        let plain_mode = old_mode & !(libc::S_ISUID | group);
        let dropped = (new.drops_privileges && plain_mode != old_mode).then_some(plain_mode);
        let mode = new.mode.or(dropped);
        let has_owner = new.uid.is_some() || new.gid.is_some();
        if has_owner {
            lchown(self.path(inode), new.uid, new.gid)?;
        }
        if let Some(mode) = mode {
            fs::set_permissions(self.path(inode), Permissions::from_mode(mode))?;
        }
        if has_owner || mode.is_some() {
            let old = Attribute::Access {
                mode: old_mode,
                uid: old.uid,
                gid: old.gid,
            };
            self.record(Change::Attribute { inode, old });
        }
        if new.accessed.is_some() || new.modified.is_some() {
            set_times(&self.path(inode), new.accessed, new.modified)?;
            let is_given = matches!(new.modified, Some(TimeOrNow::SpecificTime(_)));
            let old = Attribute::Modified(old.mtime);
            self.record(match is_given && !self.rules().is_first {
                true => Change::Attribute { inode, old },
                false => Change::Touch(inode),
            });
        }
        Ok(())
    }

    pub fn drop_privileges(&mut self, file: Inode) -> io::Result<()> {
        self.set_attributes(
            file,
            &NewAttributes {
                drops_privileges: true,
                ..NewAttributes::default()
            },
        )
    }

    pub fn extended(&self, inode: Inode, name: &OsStr) -> io::Result<Vec<u8>> {
        let mut value = Vec::with_capacity(EXTENDED_BYTES_MAX);
        lgetxattr(self.path(inode), name, spare_capacity(&mut value))?;
        Ok(value.as_slice().to_vec())
    }

    pub fn extended_names(&self, inode: Inode) -> io::Result<Vec<u8>> {
        let mut names = Vec::with_capacity(EXTENDED_BYTES_MAX);
        llistxattr(self.path(inode), spare_capacity(&mut names))?;
        Ok(names)
    }

    /// Without a value, removes the attribute.
    pub fn set_extended(
        &mut self,
        inode: Inode,
        name: &OsStr,
        value: Option<&[u8]>,
        flags: XattrFlags,
    ) -> io::Result<()> {
        let old = Attribute::Extended {
            name: name.to_owned(),
            value: self.extended(inode, name).ok(),
        };
        set_extended(&self.path(inode), name, value, flags)?;
        self.record(Change::Attribute { inode, old });
        Ok(())
    }

    pub(super) fn restore_attribute(&self, inode: Inode, old: &Attribute) -> io::Result<()> {
        let path = self.path(inode);
        match old {
            Attribute::Access { mode, uid, gid } => set_access(&path, *mode, *uid, *gid),
            Attribute::Modified(time) => {
                set_times(&path, None, Some(TimeOrNow::SpecificTime(*time)))
            }
            Attribute::Extended { name, value } => {
                match set_extended(&path, name, value.as_deref(), XattrFlags::empty()) {
                    // A write removes a file's capabilities.
                    Err(error) if error.raw_os_error() == Some(libc::ENODATA) => Ok(()),
                    other => other,
                }
            }
        }
    }
}

fn set_extended(
    path: &Path,
    name: &OsStr,
    value: Option<&[u8]>,
    flags: XattrFlags,
) -> io::Result<()> {
    Ok(match value {
        Some(value) => lsetxattr(path, name, value, flags),
        None => lremovexattr(path, name),
    }?)
}

pub(super) fn set_access(path: &Path, mode: u32, uid: u32, gid: u32) -> io::Result<()> {
    let now = fs::symlink_metadata(path)?;
    let has_other_owner = now.uid() != uid || now.gid() != gid;
    if has_other_owner {
        lchown(path, Some(uid), Some(gid))?;
    }
    // A change of the owner clears some bits of the mode.
    if !now.is_symlink() && (has_other_owner || (now.mode() ^ mode) & PERMISSIONS != 0) {
        fs::set_permissions(path, Permissions::from_mode(mode & PERMISSIONS))?;
    }
    Ok(())
}
