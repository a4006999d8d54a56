//! Covers the outputs with files of a FUSE file system, which stores nothing.
//!
//! Go's SDK truncates its output and does not append, so its processes would overwrite each other
//! in a plain file. Here each `open` is a stream of its own, and a write returns once recorded.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, SystemTime};
use std::{fs, io};

use fuser::{
    BackgroundSession, Config, Errno, FileAttr, FileHandle, FileType, Filesystem, FopenFlags,
    Generation, INodeNo, LockOwner, MountOption, OpenFlags, ReplyAttr, ReplyData, ReplyDirectory,
    ReplyEmpty, ReplyEntry, ReplyOpen, ReplyWrite, Request, Session, SessionACL, SetAttr,
    WriteFlags,
};
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use parking_lot::Mutex;

use super::Output;
use crate::runner::sdk::Stream;

const TTL: Duration = Duration::from_secs(3600);
/// The inode of the first output. Each file's name is its inode.
const FIRST: u64 = 2;

pub(super) struct Served {
    session: Option<BackgroundSession>,
    dir: PathBuf,
    covered: Vec<PathBuf>,
}

struct Files {
    outputs: Arc<[Output]>,
    open: Mutex<BTreeMap<u64, Stream>>,
    handles: AtomicU64,
}

impl Served {
    pub(super) fn mount(outputs: &Arc<[Output]>, dir: &Path) -> io::Result<Served> {
        super::check_own_mounts()?;
        fs::create_dir(dir)?;
        let mut served = Served {
            session: None,
            dir: dir.to_owned(),
            covered: Vec::new(),
        };
        let mut config = Config::default();
        config.mount_options = vec![MountOption::FSName("faultbench".to_owned())];
        config.acl = SessionACL::All;
        let files = Files {
            outputs: Arc::clone(outputs),
            open: Mutex::default(),
            handles: AtomicU64::new(0),
        };
        served.session = Some(Session::new(files, dir, &config)?.spawn()?);
        for (inode, output) in (FIRST..).zip(outputs.iter()) {
            let (file, none) = (dir.join(inode.to_string()), None::<&str>);
            mount(Some(&file), &output.path, none, MsFlags::MS_BIND, none)?;
            served.covered.push(output.path.clone());
        }
        Ok(served)
    }
}

impl Drop for Served {
    /// Whatever fails here ends with the sandbox.
    fn drop(&mut self) {
        for path in &self.covered {
            let _ = umount2(path, MntFlags::MNT_DETACH);
        }
        drop(self.session.take());
        let _ = fs::remove_dir(&self.dir);
    }
}

fn attributes(ino: INodeNo) -> FileAttr {
    let (kind, perm) = match ino.0 < FIRST {
        true => (FileType::Directory, 0o755),
        false => (FileType::RegularFile, 0o666),
    };
    FileAttr {
        ino,
        size: 0,
        blocks: 0,
        atime: SystemTime::UNIX_EPOCH,
        mtime: SystemTime::UNIX_EPOCH,
        ctime: SystemTime::UNIX_EPOCH,
        crtime: SystemTime::UNIX_EPOCH,
        kind,
        perm,
        nlink: 1,
        uid: 0,
        gid: 0,
        rdev: 0,
        blksize: 4096,
        flags: 0,
    }
}

impl Files {
    fn output(&self, ino: INodeNo) -> Option<&Output> {
        self.outputs.get(ino.0.checked_sub(FIRST)? as usize)
    }
}

impl Filesystem for Files {
    fn lookup(&self, _: &Request, _: INodeNo, name: &OsStr, reply: ReplyEntry) {
        let ino = name.to_str().and_then(|name| name.parse().ok());
        match ino.map(INodeNo).filter(|ino| self.output(*ino).is_some()) {
            Some(ino) => reply.entry(&TTL, &attributes(ino), Generation(0)),
            None => reply.error(Errno::ENOENT),
        }
    }

    fn getattr(&self, _: &Request, ino: INodeNo, _: Option<FileHandle>, reply: ReplyAttr) {
        reply.attr(&TTL, &attributes(ino));
    }

    fn setattr(
        &self,
        _: &Request,
        ino: INodeNo,
        _: SetAttr,
        _: Option<FileHandle>,
        _: bool,
        reply: ReplyAttr,
    ) {
        reply.attr(&TTL, &attributes(ino));
    }

    fn open(&self, _: &Request, ino: INodeNo, _: OpenFlags, _: bool, reply: ReplyOpen) {
        let Some(output) = self.output(ino) else {
            return reply.error(Errno::ENOENT);
        };
        let handle = self.handles.fetch_add(1, Ordering::Relaxed);
        self.open.lock().insert(handle, (output.stream)());
        reply.opened(FileHandle(handle), FopenFlags::FOPEN_DIRECT_IO);
    }

    fn read(
        &self,
        _: &Request,
        _: INodeNo,
        _: FileHandle,
        _: u64,
        _: u32,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyData,
    ) {
        reply.data(&[]);
    }

    fn write(
        &self,
        _: &Request,
        _: INodeNo,
        handle: FileHandle,
        _: u64,
        data: &[u8],
        _: WriteFlags,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyWrite,
    ) {
        if let Some(stream) = self.open.lock().get_mut(&handle.0) {
            stream.push(data);
        }
        reply.written(data.len() as u32);
    }

    /// Unlike `release`, this comes before `close` returns.
    fn flush(&self, _: &Request, _: INodeNo, handle: FileHandle, _: LockOwner, reply: ReplyEmpty) {
        if let Some(stream) = self.open.lock().get_mut(&handle.0) {
            stream.flush();
        }
        reply.ok();
    }

    fn release(
        &self,
        _: &Request,
        _: INodeNo,
        handle: FileHandle,
        _: OpenFlags,
        _: Option<LockOwner>,
        _: bool,
        reply: ReplyEmpty,
    ) {
        if let Some(mut stream) = self.open.lock().remove(&handle.0) {
            stream.end_line();
        }
        reply.ok();
    }

    fn readdir(&self, _: &Request, _: INodeNo, _: FileHandle, _: u64, reply: ReplyDirectory) {
        reply.ok();
    }
}
