//! The FUSE file system. It forwards each operation to the backing directory and records changes in
//! the undo log.
//!
//! The kernel handles caching and locks. Calls to `sync`, `syncfs` and `sync_file_range` never
//! reach a FUSE file system, so they do not make data durable.

mod calls;

use std::collections::HashMap;
use std::ffi::OsStr;
use std::fs::{self, File, Metadata, OpenOptions};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use fuser::{FileAttr, FileHandle, INodeNo, Owner};
use nix::fcntl::{AT_FDCWD, AtFlags};
use nix::unistd::{Gid, Uid, fchownat};
use parking_lot::{Mutex, MutexGuard};

use super::health::{FileOp, Health};
use super::names::Names;
use super::tripwires::Tripwires;
use super::unsynced::Unsynced;
use crate::faults::trigger::{Operation, Side};

/// A passthrough file system over a host directory.
#[derive(Clone)]
pub struct Files {
    root: Arc<Path>,
    names: Arc<Mutex<Names>>,
    open: Arc<Mutex<Open>>,
    unsynced: Arc<Mutex<Unsynced>>,
    health: Arc<Health>,
    tripwires: Arc<Tripwires>,
}

/// Open files by FUSE handle.
#[derive(Default)]
struct Open {
    files: HashMap<u64, Arc<File>>,
    opened: u64,
}

impl Files {
    pub fn new(
        root: &Path,
        unsynced: Arc<Mutex<Unsynced>>,
        health: Arc<Health>,
        tripwires: Arc<Tripwires>,
    ) -> Files {
        Files {
            root: root.into(),
            names: Arc::new(Mutex::new(Names::new(root))),
            open: Arc::default(),
            unsynced,
            health,
            tripwires,
        }
    }

    /// Does an operation and replies. A trigger may hold it before or after the `work`, in which
    /// case this returns early and the rest happens on another thread.
    fn watched<T: Send + 'static>(
        &self,
        operation: Operation,
        paths: impl IntoIterator<Item = io::Result<PathBuf>>,
        work: impl FnOnce(&Files) -> io::Result<T> + Send + 'static,
        reply: impl FnOnce(io::Result<T>) + Send + 'static,
    ) {
        let relative = |path: PathBuf| {
            let below = path.strip_prefix(&self.root).ok()?.to_string_lossy();
            Some(if below.is_empty() { ".".to_owned() } else { below.into_owned() })
        };
        let paths: Arc<[String]> = paths.into_iter().flatten().filter_map(relative).collect();
        let (files, later) = (self.clone(), Arc::clone(&paths));
        let rest = move |goes_on| {
            let failed = || Err(io::Error::from_raw_os_error(libc::EIO));
            match if goes_on { work(&files) } else { failed() } {
                Err(error) => reply(Err(error)),
                // The kernel's caches must learn what was done, even if the node never does.
                done => files
                    .tripwires
                    .pass((Side::After, operation), &later, |_| reply(done)),
            }
        };
        self.tripwires.pass((Side::Before, operation), &paths, rest);
    }

    fn names(&self) -> MutexGuard<'_, Names> {
        self.names.lock()
    }

    fn unsynced(&self) -> MutexGuard<'_, Unsynced> {
        self.unsynced.lock()
    }

    fn path(&self, ino: INodeNo) -> io::Result<PathBuf> {
        let path = self.names().path(ino);
        path.ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    /// Applies any disk fault, then returns the path of the entry to create, rename or remove.
    fn change(&self, ask: FileOp, parent: INodeNo, name: &OsStr) -> io::Result<PathBuf> {
        self.health.pass(ask)?;
        self.child(parent, name)
    }

    fn child(&self, parent: INodeNo, name: &OsStr) -> io::Result<PathBuf> {
        Ok(self.path(parent)?.join(name))
    }

    /// Returns a file's attributes and records that the kernel has looked up the file.
    fn entry(&self, path: PathBuf) -> io::Result<FileAttr> {
        let attr = attributes(&fs::symlink_metadata(&path)?)?;
        self.names().record_lookup(attr.ino, path);
        Ok(attr)
    }

    /// Records a newly created file or directory and sets its owner.
    fn made(&self, path: PathBuf, owner: Owner) -> io::Result<FileAttr> {
        self.unsynced().made(&path);
        own(&path, Some(owner.uid), Some(owner.gid))?;
        self.entry(path)
    }

    fn keep_open(&self, file: File) -> FileHandle {
        let mut open = self.open.lock();
        open.opened += 1;
        let handle = open.opened;
        open.files.insert(handle, Arc::new(file));
        FileHandle(handle)
    }

    fn close(&self, handle: FileHandle) -> io::Result<()> {
        let mut open = self.open.lock();
        let file = open.files.remove(&handle.0);
        drop(open);
        file.map_or(Ok(()), |file| self.unsynced().closed(&file))
    }

    fn file(&self, handle: FileHandle) -> io::Result<Arc<File>> {
        let open = self.open.lock();
        let file = open.files.get(&handle.0).cloned();
        file.ok_or_else(|| io::Error::from_raw_os_error(libc::EBADF))
    }

    /// Reads attributes by path, or through an open handle if the file was unlinked.
    fn attributes(&self, ino: INodeNo) -> io::Result<FileAttr> {
        if let Ok(path) = self.path(ino) {
            return attributes(&fs::symlink_metadata(path)?);
        }
        let open = self.open.lock();
        let mut metadata = open.files.values().filter_map(|file| file.metadata().ok());
        let found = metadata.find(|metadata| metadata.ino() == ino.0);
        attributes(&found.ok_or(io::ErrorKind::NotFound)?)
    }

    fn resize(&self, ino: INodeNo, handle: Option<FileHandle>, bytes: u64) -> io::Result<()> {
        let file = match handle {
            Some(handle) => self.file(handle)?,
            None => Arc::new(open_for_writing(&self.path(ino)?)?),
        };
        self.health.pass(FileOp::Write)?;
        self.unsynced().before_resize(&file, bytes)?;
        file.set_len(bytes)
    }

    fn synced(&self, handle: FileHandle) -> io::Result<()> {
        let ino = self.file(handle)?.metadata()?.ino();
        if self.health.pass(FileOp::Sync)? {
            self.unsynced().synced(ino);
        }
        Ok(())
    }
}

fn attributes(metadata: &Metadata) -> io::Result<FileAttr> {
    FileAttr::try_from(metadata)
}

/// Also requests read access, so that the undo log can save the data that a write overwrites.
fn open_for_writing(path: &Path) -> io::Result<File> {
    OpenOptions::new().read(true).write(true).open(path)
}

fn own(path: &Path, uid: Option<u32>, gid: Option<u32>) -> io::Result<()> {
    let there = fs::symlink_metadata(path)?;
    if uid.is_none_or(|uid| uid == there.uid()) && gid.is_none_or(|gid| gid == there.gid()) {
        return Ok(());
    }
    let (uid, gid) = (uid.map(Uid::from_raw), gid.map(Gid::from_raw));
    let flags = AtFlags::AT_SYMLINK_NOFOLLOW;
    Ok(fchownat(AT_FDCWD, path, uid, gid, flags)?)
}
