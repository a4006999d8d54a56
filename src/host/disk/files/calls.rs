//! FUSE request handlers.

use std::ffi::OsStr;
use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, FileExt, OpenOptionsExt, PermissionsExt, symlink};
use std::path::Path;
use std::time::{Duration, SystemTime};

use fuser::{
    BsdFileFlags, Errno, FileAttr, FileHandle, Filesystem, FopenFlags, Generation, INodeNo,
    LockOwner, OpenAccMode, OpenFlags, Owner, RenameFlags, ReplyAttr, ReplyCreate, ReplyData,
    ReplyDirectory, ReplyEmpty, ReplyEntry, ReplyOpen, ReplyStatfs, ReplyWrite, Request, TimeOrNow,
    WriteFlags,
};
use nix::fcntl::{AT_FDCWD, FallocateFlags, fallocate};
use nix::sys::stat::{Mode, SFlag, UtimensatFlags, mknod, utimensat};
use nix::sys::statvfs::statvfs;
use nix::sys::time::TimeSpec;

use super::{FileOp, Files, attributes, open_for_writing, own};
use crate::faults::trigger::Operation;

/// How long the kernel may cache replies. Caching is safe because only we modify the files.
const TTL: Duration = Duration::from_secs(3600);

const GENERATION: Generation = Generation(0);

fn time(time: Option<TimeOrNow>) -> TimeSpec {
    match time {
        None => TimeSpec::UTIME_OMIT,
        Some(TimeOrNow::Now) => TimeSpec::UTIME_NOW,
        Some(TimeOrNow::SpecificTime(time)) => {
            let since = time.duration_since(SystemTime::UNIX_EPOCH);
            since.unwrap_or_default().into()
        }
    }
}

macro_rules! answer {
    ($reply:expr, $result:expr, |$value:pat_param| $ok:expr) => {
        match $result {
            Ok($value) => $ok,
            Err(error) => $reply.error(Errno::from(error)),
        }
    };
}

fn empty(reply: ReplyEmpty) -> impl FnOnce(io::Result<()>) {
    |done| answer!(reply, done, |()| reply.ok())
}

fn entry(reply: ReplyEntry) -> impl FnOnce(io::Result<FileAttr>) {
    |made| answer!(reply, made, |attr| reply.entry(&TTL, &attr, GENERATION))
}

impl Filesystem for Files {
    fn lookup(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEntry) {
        let found = self.child(parent, name).and_then(|path| self.entry(path));
        answer!(reply, found, |attr| reply.entry(&TTL, &attr, GENERATION));
    }

    fn forget(&self, _: &Request, ino: INodeNo, times: u64) {
        self.names().forget(ino, times);
    }

    fn getattr(&self, _: &Request, ino: INodeNo, handle: Option<FileHandle>, reply: ReplyAttr) {
        let attr = match handle {
            Some(handle) => self
                .file(handle)
                .and_then(|file| attributes(&file.metadata()?)),
            None => self.attributes(ino),
        };
        answer!(reply, attr, |attr| reply
            .attr(&TTL, &FileAttr { ino, ..attr }));
    }

    fn setattr(
        &self,
        _: &Request,
        ino: INodeNo,
        mode: Option<u32>,
        uid: Option<u32>,
        gid: Option<u32>,
        size: Option<u64>,
        atime: Option<TimeOrNow>,
        mtime: Option<TimeOrNow>,
        _: Option<SystemTime>,
        handle: Option<FileHandle>,
        _: Option<SystemTime>,
        _: Option<SystemTime>,
        _: Option<SystemTime>,
        _: Option<BsdFileFlags>,
        _: bool,
        reply: ReplyAttr,
    ) {
        let set = move |files: &Files| {
            if let Some(bytes) = size {
                files.resize(ino, handle, bytes)?;
            }
            let Ok(path) = files.path(ino) else {
                // The file was unlinked while open, so its mode and times do not matter.
                return files.attributes(ino);
            };
            if let Some(mode) = mode {
                fs::set_permissions(&path, fs::Permissions::from_mode(mode))?;
            }
            own(&path, uid, gid)?;
            if atime.is_some() || mtime.is_some() {
                let flags = UtimensatFlags::NoFollowSymlink;
                utimensat(AT_FDCWD, &path, &time(atime), &time(mtime), flags)?;
            }
            attributes(&fs::symlink_metadata(&path)?)
        };
        self.watched(
            Operation::Truncate,
            size.map(|_| self.path(ino)),
            set,
            move |set| {
                answer!(reply, set, |attr| reply
                    .attr(&TTL, &FileAttr { ino, ..attr }));
            },
        );
    }

    fn readlink(&self, _: &Request, ino: INodeNo, reply: ReplyData) {
        let target = self.path(ino).and_then(fs::read_link);
        answer!(reply, target, |target| reply
            .data(target.as_os_str().as_encoded_bytes()));
    }

    fn mknod(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        mode: u32,
        _: u32,
        device: u32,
        owner: Owner,
        reply: ReplyEntry,
    ) {
        let make = || {
            let path = self.change(FileOp::Name, parent, name)?;
            let kind = SFlag::from_bits_truncate(mode & libc::S_IFMT);
            mknod(&path, kind, Mode::from_bits_truncate(mode), device.into())?;
            self.made(path, owner)
        };
        answer!(reply, make(), |attr| reply.entry(&TTL, &attr, GENERATION));
    }

    fn mkdir(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        mode: u32,
        _: u32,
        owner: Owner,
        reply: ReplyEntry,
    ) {
        let (paths, name) = ([self.child(parent, name)], name.to_owned());
        let make = move |files: &Files| {
            let path = files.change(FileOp::Name, parent, &name)?;
            fs::DirBuilder::new().mode(mode).create(&path)?;
            files.made(path, owner)
        };
        self.watched(Operation::Create, paths, make, entry(reply));
    }

    fn unlink(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        let (paths, name) = ([self.child(parent, name)], name.to_owned());
        let remove = move |files: &Files| {
            let path = files.change(FileOp::Remove, parent, &name)?;
            files.unsynced().remove(&path)?;
            files.names().removed(&path);
            Ok(())
        };
        self.watched(Operation::Remove, paths, remove, empty(reply));
    }

    fn rmdir(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        let (paths, name) = ([self.child(parent, name)], name.to_owned());
        let remove = move |files: &Files| {
            let path = files.change(FileOp::Remove, parent, &name)?;
            files.unsynced().remove_dir(&path)
        };
        self.watched(Operation::Remove, paths, remove, empty(reply));
    }

    fn symlink(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        target: &Path,
        owner: Owner,
        reply: ReplyEntry,
    ) {
        let make = || {
            let path = self.change(FileOp::Name, parent, name)?;
            symlink(target, &path)?;
            self.made(path, owner)
        };
        answer!(reply, make(), |attr| reply.entry(&TTL, &attr, GENERATION));
    }

    fn rename(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        new_parent: INodeNo,
        new_name: &OsStr,
        flags: RenameFlags,
        _: Option<Owner>,
        reply: ReplyEmpty,
    ) {
        let paths = [self.child(parent, name), self.child(new_parent, new_name)];
        let (name, new_name) = (name.to_owned(), new_name.to_owned());
        let rename = move |files: &Files| {
            let from = files.change(FileOp::Name, parent, &name)?;
            let to = files.change(FileOp::Name, new_parent, &new_name)?;
            let exists = fs::symlink_metadata(&to).is_ok();
            if flags.contains(RenameFlags::RENAME_NOREPLACE) && exists {
                return Err(io::ErrorKind::AlreadyExists.into());
            }
            if !(flags - RenameFlags::RENAME_NOREPLACE).is_empty() {
                return Err(io::Error::from_raw_os_error(libc::EINVAL));
            }
            files.unsynced().rename(&from, &to)?;
            files.names().moved(&from, &to);
            Ok(())
        };
        self.watched(Operation::Rename, paths, rename, empty(reply));
    }

    fn link(
        &self,
        _: &Request,
        ino: INodeNo,
        new_parent: INodeNo,
        new_name: &OsStr,
        reply: ReplyEntry,
    ) {
        let (paths, new_name) = ([self.child(new_parent, new_name)], new_name.to_owned());
        let link = move |files: &Files| {
            let path = files.change(FileOp::Name, new_parent, &new_name)?;
            fs::hard_link(files.path(ino)?, &path)?;
            files.unsynced().made(&path);
            files.entry(path)
        };
        self.watched(Operation::Create, paths, link, entry(reply));
    }

    fn open(&self, _: &Request, ino: INodeNo, flags: OpenFlags, _: bool, reply: ReplyOpen) {
        let opened = self.path(ino).and_then(|path| match flags.acc_mode() {
            OpenAccMode::O_RDONLY => File::open(path),
            _ => open_for_writing(&path),
        });
        answer!(reply, opened, |file| {
            reply.opened(self.keep_open(file), FopenFlags::FOPEN_KEEP_CACHE)
        });
    }

    fn create(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        mode: u32,
        _: u32,
        _: i32,
        _: bool,
        owner: Owner,
        reply: ReplyCreate,
    ) {
        let (paths, name) = ([self.child(parent, name)], name.to_owned());
        let create = move |files: &Files| {
            let path = files.change(FileOp::Name, parent, &name)?;
            let mut options = OpenOptions::new();
            options.read(true).write(true).create_new(true).mode(mode);
            let file = options.open(&path)?;
            Ok((files.made(path, owner)?, file))
        };
        let files = self.clone();
        self.watched(Operation::Create, paths, create, move |created| {
            answer!(reply, created, |(attr, file)| {
                let handle = files.keep_open(file);
                reply.created(&TTL, &attr, GENERATION, handle, FopenFlags::empty())
            });
        });
    }

    fn read(
        &self,
        _: &Request,
        _: INodeNo,
        handle: FileHandle,
        offset: u64,
        size: u32,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyData,
    ) {
        let mut bytes = vec![0; size as usize];
        let read = self.file(handle).and_then(|file| {
            self.health.pass(FileOp::Read)?;
            let mut length = 0;
            while length < bytes.len() {
                match file.read_at(&mut bytes[length..], offset + length as u64)? {
                    0 => break,
                    more => length += more,
                }
            }
            Ok(length)
        });
        answer!(reply, read, |length| reply.data(&bytes[..length]));
    }

    fn write(
        &self,
        _: &Request,
        ino: INodeNo,
        handle: FileHandle,
        offset: u64,
        data: &[u8],
        flags: WriteFlags,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyWrite,
    ) {
        let (data, bytes) = (data.to_vec(), data.len() as u32);
        let write = move |files: &Files| {
            let file = files.file(handle)?;
            files.health.pass(FileOp::Write)?;
            files.unsynced().before_write(&file, offset, bytes.into())?;
            file.write_all_at(&data, offset)
        };
        // The node has made such a write through a memory map, and a kill cannot take it back.
        let is_written_back = flags.contains(WriteFlags::FUSE_WRITE_CACHE);
        let paths = (!is_written_back).then(|| self.path(ino));
        self.watched(Operation::Write, paths, write, move |written| {
            answer!(reply, written, |()| reply.written(bytes));
        });
    }

    fn fallocate(
        &self,
        _: &Request,
        ino: INodeNo,
        handle: FileHandle,
        offset: u64,
        length: u64,
        mode: i32,
        reply: ReplyEmpty,
    ) {
        let allocate = move |files: &Files| {
            let file = files.file(handle)?;
            files.health.pass(FileOp::Write)?;
            let flags = FallocateFlags::from_bits_retain(mode);
            let end = offset.saturating_add(length);
            if !flags.contains(FallocateFlags::FALLOC_FL_KEEP_SIZE) && end > file.metadata()?.len()
            {
                files.unsynced().before_resize(&file, end)?;
            }
            files.unsynced().before_write(&file, offset, length)?;
            Ok(fallocate(&*file, flags, offset as i64, length as i64)?)
        };
        self.watched(
            Operation::Truncate,
            [self.path(ino)],
            allocate,
            empty(reply),
        );
    }

    fn flush(&self, _: &Request, _: INodeNo, _: FileHandle, _: LockOwner, reply: ReplyEmpty) {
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
        let closed = self.close(handle);
        answer!(reply, closed, |()| reply.ok());
    }

    fn fsync(&self, _: &Request, ino: INodeNo, handle: FileHandle, _: bool, reply: ReplyEmpty) {
        let sync = move |files: &Files| files.synced(handle);
        self.watched(Operation::Sync, [self.path(ino)], sync, empty(reply));
    }

    fn fsyncdir(&self, _: &Request, ino: INodeNo, _: FileHandle, _: bool, reply: ReplyEmpty) {
        let sync = move |files: &Files| {
            let dir = files.path(ino)?;
            if files.health.pass(FileOp::Sync)? {
                files.unsynced().dir_synced(&dir);
            }
            Ok(())
        };
        self.watched(Operation::Sync, [self.path(ino)], sync, empty(reply));
    }

    fn readdir(
        &self,
        _: &Request,
        ino: INodeNo,
        _: FileHandle,
        offset: u64,
        mut reply: ReplyDirectory,
    ) {
        let listed = self.path(ino).and_then(fs::read_dir).and_then(|entries| {
            for (next, entry) in (1..).zip(entries).skip(offset as usize) {
                let entry = entry?;
                let attr = attributes(&entry.metadata()?)?;
                if reply.add(attr.ino, next, attr.kind, entry.file_name()) {
                    break;
                }
            }
            Ok(())
        });
        answer!(reply, listed, |()| reply.ok());
    }

    fn statfs(&self, _: &Request, _: INodeNo, reply: ReplyStatfs) {
        let root = self.path(INodeNo::ROOT);
        let of_host = root.and_then(|root| Ok(statvfs(&root)?));
        answer!(reply, of_host, |of| reply.statfs(
            of.blocks(),
            of.blocks_free(),
            of.blocks_available(),
            of.files(),
            of.files_free(),
            of.block_size() as u32,
            of.name_max() as u32,
            of.fragment_size() as u32,
        ));
    }
}
