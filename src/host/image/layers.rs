//! Applies an image's layers to one directory (OCI image specification, `layer.md`).
//!
//! Nothing is written outside that directory. Names with `..` are refused, and symbolic links are
//! followed as if the directory were the root.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::fs::{self, File, Permissions};
use std::io::{self, Read};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Component, Path, PathBuf};

use nix::sys::stat::Mode;
use sha2::{Digest, Sha256};
use tar::{Entry, EntryType};

use super::archive::{decompressed, limited_headers};
use super::owners::{Owner, Owners};
use super::{IMAGE_BYTES_MAX, IMAGE_FILES_MAX};
use crate::host::files::{resolve, set_modified};

const WHITEOUT: &[u8] = b".wh.";
const OPAQUE: &[u8] = b".wh..wh..opq";
const DIR_MODE: u32 = 0o755;

pub(super) struct Flattener {
    root: PathBuf,
    owners: Owners,
    /// Modification times. They are set last, because each new entry changes its directory's.
    dirs: BTreeMap<PathBuf, i64>,
    /// What the current layer has written. Its whiteouts hide only the files of earlier layers.
    written: BTreeSet<PathBuf>,
    pub(super) bytes_left: u64,
    pub(super) files_left: u64,
}

/// Hashes what is read, and fails once `left` bytes are used up.
struct Hashed<R> {
    inner: R,
    hasher: Sha256,
    left: u64,
}

impl<R: Read> Read for Hashed<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let length = self.inner.read(into)?;
        self.hasher.update(&into[..length]);
        self.left = self.left.checked_sub(length as u64).ok_or_else(too_large)?;
        Ok(length)
    }
}

fn too_large() -> io::Error {
    let limit = IMAGE_BYTES_MAX >> 30;
    io::Error::other(format!("the image is larger than the limit of {limit} GiB"))
}

impl Flattener {
    pub fn new(root: PathBuf) -> io::Result<Flattener> {
        fs::create_dir_all(&root)?;
        fs::set_permissions(&root, Permissions::from_mode(DIR_MODE))?;
        Ok(Flattener {
            root,
            owners: Owners::default(),
            dirs: BTreeMap::from([(PathBuf::new(), 0)]),
            written: BTreeSet::new(),
            bytes_left: IMAGE_BYTES_MAX,
            files_left: IMAGE_FILES_MAX,
        })
    }

    /// Applies a layer, which may be compressed. Fails unless its contents have this `digest`.
    pub fn apply(&mut self, packed: impl Read, digest: &str) -> io::Result<()> {
        self.written.clear();
        let mut layer = Hashed {
            inner: decompressed(packed)?,
            hasher: Sha256::new(),
            left: self.bytes_left,
        };
        limited_headers(&mut layer, |entry| {
            let name = entry.path()?.into_owned();
            let added = self.add(&name, entry);
            added.map_err(|error| io::Error::other(format!("{}: {error}", name.display())))
        })?;
        io::copy(&mut layer, &mut io::sink())?;
        self.bytes_left = self.bytes_left.min(layer.left);
        let found = format!("sha256:{}", hex::encode(layer.hasher.finalize()));
        if found != digest {
            return Err(io::Error::other(format!(
                "its digest is {found}, but the image expects {digest}; save the image again"
            )));
        }
        Ok(())
    }

    pub fn finish(self) -> io::Result<Owners> {
        for (dir, seconds) in &self.dirs {
            set_modified(&self.root.join(dir), *seconds, 0)?;
        }
        Ok(self.owners)
    }

    /// Where an entry goes, relative to the root. A link in the last place is not followed.
    fn place(&self, name: &Path) -> io::Result<PathBuf> {
        if name.components().any(|part| part == Component::ParentDir) {
            return Err(io::Error::other("the path leaves the image's root"));
        }
        match (name.parent(), name.file_name()) {
            (Some(parent), Some(last)) => Ok(resolve(&self.root, parent)?.join(last)),
            _ => Ok(PathBuf::new()),
        }
    }

    fn count_file(&mut self) -> io::Result<()> {
        let many = || io::Error::other(format!("the image has more than {IMAGE_FILES_MAX} files"));
        self.files_left = self.files_left.checked_sub(1).ok_or_else(many)?;
        Ok(())
    }

    fn add(&mut self, name: &Path, entry: &mut Entry<'_, impl Read>) -> io::Result<()> {
        self.count_file()?;
        let kind = entry.header().entry_type();
        if kind == EntryType::XGlobalHeader {
            return Ok(());
        }
        let path = self.place(name)?;
        let (Some(parent), Some(last)) = (path.parent(), path.file_name()) else {
            // The entry describes the root itself, which Docker does not change either.
            return Ok(());
        };
        self.make_dirs(parent)?;
        if last.as_bytes() == OPAQUE {
            return self.hide_contents(parent);
        }
        if let Some(hidden) = last.as_bytes().strip_prefix(WHITEOUT) {
            if matches!(hidden, b"" | b"." | b"..") {
                return Err(io::Error::other("the whiteout names no file"));
            }
            return self.hide(&parent.join(OsStr::from_bytes(hidden)));
        }
        let file = self.root.join(&path);
        let is_dir = kind.is_dir() || kind.is_file() && entry.path_bytes().ends_with(b"/");
        let stays = is_dir && self.dirs.contains_key(&path);
        if !stays {
            self.remove(&path)?;
        }
        self.written.insert(path.clone());
        let target = entry.link_name()?.unwrap_or_default().into_owned();
        match kind {
            _ if stays => {}
            _ if is_dir => fs::create_dir(&file)?,
            EntryType::Regular | EntryType::Continuous | EntryType::GNUSparse => {
                let left = self.bytes_left.checked_sub(entry.size());
                self.bytes_left = left.ok_or_else(too_large)?;
                io::copy(entry, &mut File::create_new(&file)?)?;
            }
            EntryType::Symlink => symlink(target, &file)?,
            EntryType::Link => return self.link(&target, path),
            EntryType::Fifo => nix::unistd::mkfifo(&file, Mode::S_IRWXU)?,
            // A container has its own /dev, and could not open devices elsewhere.
            EntryType::Char | EntryType::Block => return Ok(()),
            other => {
                let code = char::from(other.as_byte());
                return Err(io::Error::other(format!("unknown entry type {code:?}")));
            }
        }
        self.describe(path, entry.header(), is_dir)
    }

    fn link(&mut self, target: &Path, path: PathBuf) -> io::Result<()> {
        let linked = self.place(target).and_then(|original| {
            fs::hard_link(self.root.join(&original), self.root.join(&path))?;
            Ok(self.owners.of(&original))
        });
        let owner = linked
            .map_err(|error| io::Error::other(format!("link to {}: {error}", target.display())))?;
        self.owners.0.extend(owner.map(|owner| (path, owner)));
        Ok(())
    }

    /// Sets the mode and the time, and lists what the file cannot show.
    fn describe(&mut self, path: PathBuf, header: &tar::Header, is_dir: bool) -> io::Result<()> {
        // Some writers leave a field blank instead of writing 0.
        let id = |id: io::Result<u64>| u32::try_from(id.unwrap_or(0)).map_err(io::Error::other);
        let (uid, gid, mode) = (
            id(header.uid())?,
            id(header.gid())?,
            header.mode()? & 0o7777,
        );
        let seconds = i64::try_from(header.mtime().unwrap_or(0)).unwrap_or(0);
        let file = self.root.join(&path);
        let mut kept = mode;
        if !header.entry_type().is_symlink() {
            kept = if is_dir { mode | 0o700 } else { mode & 0o1777 | 0o400 };
            fs::set_permissions(&file, Permissions::from_mode(kept))?;
        }
        if is_dir {
            self.dirs.insert(path.clone(), seconds);
        } else {
            set_modified(&file, seconds, 0)?;
        }
        if (uid, gid, kept) == (0, 0, mode) {
            self.owners.0.remove(&path);
        } else {
            self.owners.0.insert(path, Owner { uid, gid, mode });
        }
        Ok(())
    }

    /// Creates the directories that a layer uses without listing them.
    fn make_dirs(&mut self, path: &Path) -> io::Result<()> {
        let mut dir = PathBuf::new();
        for part in path {
            dir.push(part);
            if !self.dirs.contains_key(&dir) {
                self.count_file()?;
                fs::create_dir(self.root.join(&dir))?;
                fs::set_permissions(self.root.join(&dir), Permissions::from_mode(DIR_MODE))?;
                self.dirs.insert(dir.clone(), 0);
            }
            self.written.insert(dir.clone());
        }
        Ok(())
    }

    /// Removes what earlier layers have put at `path`.
    fn hide(&mut self, path: &Path) -> io::Result<()> {
        match (self.written.contains(path), self.dirs.contains_key(path)) {
            (false, _) => self.remove(path),
            (true, true) => self.hide_contents(path),
            (true, false) => Ok(()),
        }
    }

    fn hide_contents(&mut self, dir: &Path) -> io::Result<()> {
        let entries = fs::read_dir(self.root.join(dir))?.collect::<io::Result<Vec<_>>>()?;
        (entries.iter()).try_for_each(|entry| self.hide(&dir.join(entry.file_name())))
    }

    fn remove(&mut self, path: &Path) -> io::Result<()> {
        let file = self.root.join(path);
        match fs::symlink_metadata(&file) {
            Ok(found) if found.is_dir() => fs::remove_dir_all(file)?,
            Ok(_) => fs::remove_file(file)?,
            Err(_) => return Ok(()),
        }
        forget(&mut self.owners.0, path);
        forget(&mut self.dirs, path);
        Ok(())
    }
}

/// Removes `path` and everything below it.
fn forget<T>(map: &mut BTreeMap<PathBuf, T>, path: &Path) {
    let from_here = map.range(path.to_owned()..).map(|(other, _)| other);
    let below = from_here.take_while(|other| other.starts_with(path));
    for other in below.cloned().collect::<Vec<_>>() {
        map.remove(&other);
    }
}
