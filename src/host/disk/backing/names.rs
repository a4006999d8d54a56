//! Looks up, lists, creates, removes and renames directory entries.

use std::ffi::OsString;
use std::fs::{self, Metadata};
use std::io;
use std::os::unix::fs::{DirEntryExt, MetadataExt, symlink};
use std::path::{Path, PathBuf};

use fuser::{FileAttr, FileType};
use rustix::fs::{CWD, Mode, RenameFlags, mknodat, renameat_with};

use super::attributes::set_access;
use super::{Backing, ROOT};
use crate::host::disk::model::{Change, Inode, Link, Relink};

pub struct NewInode {
    pub kind: Kind,
    /// With the node's umask applied.
    pub mode: u32,
    pub uid: u32,
    pub gid: u32,
}

pub enum Kind {
    Directory,
    Symlink(PathBuf),
    /// A regular file, a pipe, a socket or this device.
    Other {
        kind: FileType,
        device: u32,
    },
}

impl Kind {
    pub const REGULAR_FILE: Kind = Kind::Other {
        kind: FileType::RegularFile,
        device: 0,
    };
}

fn type_on_host(kind: FileType) -> rustix::fs::FileType {
    match kind {
        FileType::NamedPipe => rustix::fs::FileType::Fifo,
        FileType::CharDevice => rustix::fs::FileType::CharacterDevice,
        FileType::BlockDevice => rustix::fs::FileType::BlockDevice,
        FileType::Directory => rustix::fs::FileType::Directory,
        FileType::RegularFile => rustix::fs::FileType::RegularFile,
        FileType::Symlink => rustix::fs::FileType::Symlink,
        FileType::Socket => rustix::fs::FileType::Socket,
    }
}

pub struct Listed {
    pub inode: Inode,
    pub kind: FileType,
    pub name: OsString,
}

impl Backing {
    /// Counts as a reference of the kernel's, as do the calls that make a name.
    pub fn look_up(&mut self, at: &Link) -> io::Result<FileAttr> {
        let (inode, metadata) = self.find(at)?;
        self.known.entry(inode).or_default().lookups += 1;
        self.describe(inode, &metadata)
    }

    fn find(&mut self, at: &Link) -> io::Result<(Inode, Metadata)> {
        let metadata = fs::symlink_metadata(self.path_of(at))?;
        let inode = Inode(metadata.ino());
        let links = &mut self.known.entry(inode).or_default().links;
        if !links.contains(at) {
            links.push(at.clone());
        }
        Ok((inode, metadata))
    }

    pub fn list(&self, dir: Inode) -> io::Result<Vec<Listed>> {
        let link = self.known.get(&dir).and_then(|it| it.links.last());
        let dots = |inode, name: &str| Listed {
            inode,
            kind: FileType::Directory,
            name: name.into(),
        };
        let mut listed = vec![dots(dir, "."), dots(link.map_or(ROOT, |it| it.dir), "..")];
        for entry in fs::read_dir(self.path(dir))? {
            let entry = entry?;
            listed.push(Listed {
                inode: Inode(entry.ino()),
                kind: FileType::from_std(entry.file_type()?).unwrap_or(FileType::RegularFile),
                name: entry.file_name(),
            });
        }
        Ok(listed)
    }

    pub fn create(&mut self, at: Link, new: &NewInode) -> io::Result<FileAttr> {
        self.make(&self.path_of(&at), at.dir, new)?;
        let made = self.look_up(&at)?;
        self.spaces.remove(&Inode(made.ino.0));
        self.record(Change::Names(Relink::Create {
            inode: Inode(made.ino.0),
            at,
        }));
        Ok(made)
    }

    /// Creates a file without a name, for `O_TMPFILE`.
    pub fn create_unnamed(&mut self, dir: Inode, new: &NewInode) -> io::Result<FileAttr> {
        let path = self.parking.join("new");
        self.make(&path, dir, new)?;
        let inode = Inode(fs::symlink_metadata(&path)?.ino());
        fs::rename(path, self.parked(inode))?;
        let known = self.known.entry(inode).or_default();
        known.is_parked = true;
        known.lookups = 1;
        self.attributes(inode)
    }

    /// The host would give the inode our own owner and umask.
    fn make(&self, path: &Path, dir: Inode, new: &NewInode) -> io::Result<()> {
        let parent = fs::symlink_metadata(self.path(dir))?;
        let inherited = parent.mode() & libc::S_ISGID;
        let gid = if inherited == 0 { new.gid } else { parent.gid() };
        let mut mode = new.mode;
        match &new.kind {
            Kind::Directory => {
                fs::create_dir(path)?;
                mode |= inherited;
            }
            Kind::Symlink(target) => symlink(target, path)?,
            Kind::Other { kind, device } => {
                let kind = type_on_host(*kind);
                mknodat(CWD, path, kind, Mode::from_raw_mode(mode), (*device).into())?;
            }
        }
        set_access(path, mode, new.uid, gid)
    }

    pub fn link(&mut self, inode: Inode, at: Link) -> io::Result<FileAttr> {
        fs::hard_link(self.path(inode), self.path_of(&at))?;
        let linked = self.look_up(&at)?;
        self.record(Change::Names(Relink::Link { inode, at }));
        Ok(linked)
    }

    /// Removes a file or an empty directory.
    pub fn remove(&mut self, at: Link) -> io::Result<()> {
        let (inode, metadata) = self.find(&at)?;
        self.check_removable(inode, &metadata)?;
        self.detach(inode, &at)?;
        let removed_bytes = taken_bytes(&metadata);
        self.record(Change::Names(Relink::Remove {
            inode,
            at,
            removed_bytes,
        }));
        Ok(())
    }

    fn check_removable(&self, inode: Inode, metadata: &Metadata) -> io::Result<()> {
        if metadata.is_dir() && fs::read_dir(self.path(inode))?.next().is_some() {
            return Err(io::Error::from_raw_os_error(libc::ENOTEMPTY));
        }
        Ok(())
    }

    /// The kernel has checked the types of the files, and `RENAME_NOREPLACE`.
    pub fn rename(&mut self, from: Link, to: Link) -> io::Result<()> {
        let (inode, metadata) = self.find(&from)?;
        let replaced = match self.find(&to) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            found => Some(found?),
        };
        if let Some((replaced, metadata)) = &replaced {
            self.check_removable(*replaced, metadata)?;
            self.detach(*replaced, &to)?;
        }
        if let Err(error) = fs::rename(self.path_of(&from), self.path_of(&to)) {
            replaced.map_or(Ok(()), |(replaced, _)| self.attach(replaced, &to))?;
            return Err(error);
        }
        self.relabel(inode, Some(&from), Some(&to));
        self.record(Change::Names(Relink::Rename {
            inode,
            is_directory: metadata.is_dir(),
            from,
            to,
            removed_bytes: replaced.as_ref().map_or(0, |(_, it)| taken_bytes(it)),
            replaced: replaced.map(|(inode, _)| inode),
        }));
        Ok(())
    }

    pub fn exchange(&mut self, one: Link, other: Link) -> io::Result<()> {
        let inodes = [self.find(&one)?.0, self.find(&other)?.0];
        renameat_with(
            CWD,
            self.path_of(&one),
            CWD,
            self.path_of(&other),
            RenameFlags::EXCHANGE,
        )?;
        self.relabel(inodes[0], Some(&one), Some(&other));
        self.relabel(inodes[1], Some(&other), Some(&one));
        self.record(Change::Names(Relink::Exchange {
            inodes,
            links: [one, other],
        }));
        Ok(())
    }

    /// Takes a name from an inode, and parks the inode.
    pub(super) fn detach(&mut self, inode: Inode, at: &Link) -> io::Result<()> {
        if self.known.get(&inode).is_some_and(|it| it.is_parked) {
            fs::remove_file(self.path_of(at))?;
        } else {
            fs::rename(self.path_of(at), self.parked(inode))?;
        }
        self.relabel(inode, Some(at), None);
        self.known.entry(inode).or_default().is_parked = true;
        Ok(())
    }

    /// Gives a parked inode a name. A file stays parked, because it may need further names.
    pub(super) fn attach(&mut self, inode: Inode, at: &Link) -> io::Result<()> {
        let parked = self.parked(inode);
        if fs::symlink_metadata(&parked)?.is_dir() {
            fs::rename(parked, self.path_of(at))?;
            self.known.entry(inode).or_default().is_parked = false;
        } else {
            fs::hard_link(parked, self.path_of(at))?;
        }
        self.relabel(inode, None, Some(at));
        Ok(())
    }

    fn relabel(&mut self, inode: Inode, old: Option<&Link>, new: Option<&Link>) {
        let links = &mut self.known.entry(inode).or_default().links;
        links.retain(|link| Some(link) != old);
        links.extend(new.cloned());
    }
}

fn taken_bytes(metadata: &Metadata) -> u64 {
    metadata.blocks() * 512
}
