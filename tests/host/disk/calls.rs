//! Random system calls on a few names, and a description of all that they can leave behind.

use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt, PermissionsExt, symlink};
use std::path::{Path, PathBuf};

use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;
use rustix::fs::{
    AtFlags, CWD, FallocateFlags, RenameFlags, XattrFlags, fallocate, lgetxattr, linkat,
    lremovexattr, lsetxattr, renameat_with,
};

const NAMES: [&str; 9] = ["a", "a", "b", "c", "d", "d/a", "d/e", "d/e/a", "c/b"];
const SLOTS: usize = 3;
const ATTRIBUTE: &str = "user.tag";

#[derive(Debug, Clone)]
pub enum Call {
    Open {
        slot: usize,
        name: &'static str,
        flags: i32,
    },
    Close {
        slot: usize,
    },
    Write {
        slot: usize,
        offset: Option<u64>,
        byte: u8,
        bytes: usize,
    },
    Read {
        slot: usize,
    },
    Resize {
        slot: usize,
        size: u64,
    },
    Allocate {
        slot: usize,
        flags: FallocateFlags,
        offset: u64,
        bytes: u64,
    },
    Sync {
        slot: usize,
    },
    /// Gives an open file a name.
    Name {
        slot: usize,
        name: &'static str,
    },
    SyncDirectory {
        name: &'static str,
    },
    MakeDirectory {
        name: &'static str,
    },
    RemoveDirectory {
        name: &'static str,
    },
    Remove {
        name: &'static str,
    },
    Link {
        from: &'static str,
        to: &'static str,
    },
    Symlink {
        name: &'static str,
    },
    Rename {
        from: &'static str,
        to: &'static str,
        flags: RenameFlags,
    },
    Mode {
        name: &'static str,
        mode: u32,
    },
    Tag {
        name: &'static str,
        value: Option<u8>,
    },
}

impl Call {
    /// Each write of a sequence has its own `byte`.
    pub fn draw(rng: &mut ChaCha8Rng, byte: u8) -> Call {
        use libc::{O_APPEND, O_CREAT, O_EXCL, O_TMPFILE, O_TRUNC};
        let slot = rng.random_range(0..SLOTS);
        let [name, to] = [(); 2].map(|()| *NAMES.choose(rng).unwrap());
        let [offset, bytes] =
            [(); 2].map(|()| 1 + rng.random_range(0..5000) / rng.random_range(1..20));
        let keep = FallocateFlags::KEEP_SIZE;
        match rng.random_range(0..36) {
            0..6 => {
                let flags = [
                    0,
                    O_CREAT,
                    O_CREAT | O_EXCL,
                    O_CREAT | O_TRUNC,
                    O_CREAT | O_APPEND,
                    O_TMPFILE,
                ];
                Call::Open {
                    slot,
                    name,
                    flags: *flags.choose(rng).unwrap(),
                }
            }
            6 => Call::Close { slot },
            7..15 => Call::Write {
                slot,
                offset: rng.random_bool(0.5).then_some(offset),
                byte,
                bytes: bytes as usize,
            },
            15 => Call::Read { slot },
            16 | 17 => Call::Resize { slot, size: offset },
            18 => {
                let flags = [
                    FallocateFlags::empty(),
                    keep,
                    keep | FallocateFlags::PUNCH_HOLE,
                ];
                Call::Allocate {
                    slot,
                    flags: *flags.choose(rng).unwrap(),
                    offset,
                    bytes,
                }
            }
            19 | 20 => Call::Sync { slot },
            21 => Call::Name { slot, name },
            22 => Call::SyncDirectory {
                name: [".", ".", "c", "d", "d/e"].choose(rng).unwrap(),
            },
            23..26 => Call::MakeDirectory {
                name: ["c", "d", "d/e"].choose(rng).unwrap(),
            },
            26 => Call::RemoveDirectory { name },
            27 => Call::Remove { name },
            28 => Call::Link { from: name, to },
            29 => Call::Symlink { name },
            30..34 => {
                let flags = [
                    RenameFlags::empty(),
                    RenameFlags::empty(),
                    RenameFlags::NOREPLACE,
                    RenameFlags::EXCHANGE,
                ];
                Call::Rename {
                    from: name,
                    to,
                    flags: *flags.choose(rng).unwrap(),
                }
            }
            34 => Call::Mode {
                name,
                mode: 0o700 | rng.random_range(0..0o100),
            },
            _ => Call::Tag {
                name,
                value: rng.random_bool(0.7).then_some(byte),
            },
        }
    }
}

/// A directory, and the files that are open in it.
pub struct Place {
    pub root: PathBuf,
    pub slots: [Option<File>; SLOTS],
}

impl Place {
    pub fn new(root: &Path) -> Place {
        Place {
            root: root.to_owned(),
            slots: Default::default(),
        }
    }

    /// Returns what was read, or the error number.
    pub fn make(&mut self, call: &Call) -> Result<Vec<u8>, Option<i32>> {
        let mut read = Vec::new();
        let made = self
            .on_names(call)
            .and_then(|()| self.on_files(call, &mut read));
        made.map(|()| read).map_err(|error| error.raw_os_error())
    }

    fn on_names(&self, call: &Call) -> io::Result<()> {
        let at = |name| self.root.join(name);
        match *call {
            Call::SyncDirectory { name } => {
                let mut options = OpenOptions::new();
                options
                    .read(true)
                    .custom_flags(libc::O_DIRECTORY)
                    .open(at(name))?
                    .sync_all()
            }
            Call::MakeDirectory { name } => fs::create_dir(at(name)),
            Call::RemoveDirectory { name } => fs::remove_dir(at(name)),
            Call::Remove { name } => fs::remove_file(at(name)),
            Call::Link { from, to } => fs::hard_link(at(from), at(to)),
            Call::Symlink { name } => symlink("no/where", at(name)),
            Call::Rename { from, to, flags } => {
                Ok(renameat_with(CWD, at(from), CWD, at(to), flags)?)
            }
            Call::Mode { name, mode } => {
                fs::set_permissions(at(name), Permissions::from_mode(mode))
            }
            Call::Tag {
                name,
                value: Some(value),
            } => Ok(lsetxattr(
                at(name),
                ATTRIBUTE,
                &[value],
                XattrFlags::empty(),
            )?),
            Call::Tag { name, value: None } => Ok(lremovexattr(at(name), ATTRIBUTE)?),
            _ => Ok(()),
        }
    }

    fn on_files(&mut self, call: &Call, read: &mut Vec<u8>) -> io::Result<()> {
        let open = |slot: usize| self.slots[slot].as_ref().ok_or(io::ErrorKind::NotFound);
        match *call {
            Call::Open { slot, name, flags } => {
                let name = if flags == libc::O_TMPFILE { "." } else { name };
                let mut options = OpenOptions::new();
                options.read(true).write(true).custom_flags(flags);
                self.slots[slot] = Some(options.open(self.root.join(name))?);
            }
            Call::Close { slot } => self.slots[slot] = None,
            Call::Write {
                slot,
                offset,
                byte,
                bytes,
            } => match offset {
                Some(offset) => open(slot)?.write_all_at(&vec![byte; bytes], offset)?,
                None => open(slot)?.write_all(&vec![byte; bytes])?,
            },
            Call::Read { slot } => {
                *read = contents(open(slot)?);
                read.push(open(slot)?.metadata()?.nlink() as u8);
            }
            Call::Resize { slot, size } => open(slot)?.set_len(size)?,
            Call::Allocate {
                slot,
                flags,
                offset,
                bytes,
            } => fallocate(open(slot)?, flags, offset, bytes)?,
            Call::Sync { slot } => open(slot)?.sync_all()?,
            Call::Name { slot, name } => {
                let from = format!(
                    "/proc/self/fd/{}",
                    std::os::fd::AsRawFd::as_raw_fd(open(slot)?)
                );
                linkat(
                    CWD,
                    from,
                    CWD,
                    self.root.join(name),
                    AtFlags::SYMLINK_FOLLOW,
                )?;
            }
            _ => {}
        }
        Ok(())
    }

    pub fn tree(&self) -> Tree {
        let mut tree = Tree::new();
        let mut dirs = vec![self.root.clone()];
        while let Some(dir) = dirs.pop() {
            for entry in fs::read_dir(dir).unwrap() {
                let path = entry.unwrap().path();
                let metadata = fs::symlink_metadata(&path).unwrap();
                let mut tag = [0];
                let node = Node {
                    mode: metadata.mode(),
                    links: if metadata.is_dir() { 0 } else { metadata.nlink() },
                    tag: lgetxattr(&path, ATTRIBUTE, &mut tag).ok().map(|_| tag[0]),
                    data: if metadata.is_file() { fs::read(&path).unwrap() } else { Vec::new() },
                    inode: metadata.ino(),
                };
                tree.insert(path.strip_prefix(&self.root).unwrap().to_owned(), node);
                dirs.extend(metadata.is_dir().then_some(path));
            }
        }
        tree
    }
}

pub fn contents(file: &File) -> Vec<u8> {
    let mut data = vec![0; file.metadata().unwrap().len() as usize];
    file.read_exact_at(&mut data, 0).unwrap();
    data
}

pub type Tree = BTreeMap<PathBuf, Node>;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Node {
    pub mode: u32,
    pub links: u64,
    pub tag: Option<u8>,
    pub data: Vec<u8>,
    pub inode: u64,
}
