//! FUSE request handlers.

use std::ffi::OsStr;
use std::path::Path;
use std::sync::Arc;
use std::{fs, io};

use fuser::*;
use nix::fcntl::FallocateFlags;
use nix::sys::statvfs::statvfs;
use rustix::fs::{SeekFrom, XattrFlags, seek};

use super::replies::{self, answer};
use super::writes::Write;
use super::{Call, Files, Room};
use crate::faults::trigger::Operation;
use crate::host::disk::backing::{Backing, Kind, NewAttributes, NewInode, ROOT};
use crate::host::disk::health::{Effect, FileOp};
use crate::host::disk::model::{Change, Inode, Link};

/// The size of an access control list that says no more than a mode does. `cp -p` tries to set one,
/// and falls back to `chmod`.
const PLAIN_ACL_BYTES: usize = 28;
/// The type of the `ioctl` requests that ext4 answers, such as those of `chattr`.
const FILE_SYSTEM_IOCTL: u8 = b'f';

fn link(dir: INodeNo, name: &OsStr) -> Link {
    Link {
        dir: Inode(dir.0),
        name: name.to_owned(),
    }
}

fn new_inode(kind: Kind, mode: Mode, Owner { uid, gid, .. }: Owner) -> NewInode {
    NewInode {
        kind,
        mode: mode.bits().into(),
        uid,
        gid,
    }
}

fn is_acl(name: &OsStr) -> bool {
    name.as_encoded_bytes().starts_with(b"system.posix_acl_")
}

impl Filesystem for Files {
    fn init(&mut self, _: &Request, config: &mut KernelConfig) -> io::Result<()> {
        // With this, the parts of a large write could arrive out of order, and a short write to a
        // full disk would become an I/O error.
        config.remove_capabilities(InitFlags::FUSE_ASYNC_DIO);
        // Without this, the kernel asks for a file's capabilities before every write.
        let _ = config.add_capabilities(InitFlags::FUSE_HANDLE_KILLPRIV_V2);
        let mapping = config.add_capabilities(InitFlags::FUSE_DIRECT_IO_ALLOW_MMAP);
        self.maps_uncached_files = mapping.is_ok();
        Ok(())
    }

    fn lookup(&self, _: &Request, dir: INodeNo, name: &OsStr, reply: ReplyEntry) {
        replies::entry(reply)(
            self.shared
                .on_host("lookup", |host| host.look_up(&link(dir, name))),
        );
    }

    fn forget(&self, _: &Request, ino: INodeNo, lookups: u64) {
        self.shared.backing.lock().forget(Inode(ino.0), lookups);
    }

    fn getattr(&self, _: &Request, ino: INodeNo, _: Option<FileHandle>, reply: ReplyAttr) {
        replies::attributes(reply)(
            self.shared
                .on_host("stat", |host| host.attributes(Inode(ino.0))),
        );
    }

    fn setattr(
        &self,
        _: &Request,
        ino: INodeNo,
        changes: SetAttr,
        _: Option<FileHandle>,
        drops_privileges: bool,
        reply: ReplyAttr,
    ) {
        let (inode, size) = (Inode(ino.0), changes.size);
        let new = NewAttributes {
            mode: changes.mode.map(|mode| mode.bits().into()),
            uid: changes.uid,
            gid: changes.gid,
            accessed: changes.atime,
            modified: changes.mtime,
            drops_privileges,
        };
        let set = move |host: &mut Backing| {
            size.map_or(Ok(()), |size| host.resize(inode, size))?;
            host.set_attributes(inode, &new)?;
            host.attributes(inode)
        };
        if size.is_none() {
            return replies::attributes(reply)(self.shared.on_host("setattr", set));
        }
        let call = self.on_file(Operation::Truncate, FileOp::Resize, inode);
        self.watched(call, move |host, _| set(host), replies::attributes(reply));
    }

    fn readlink(&self, _: &Request, ino: INodeNo, reply: ReplyData) {
        let target = self
            .shared
            .on_host("readlink", |host| fs::read_link(host.path(Inode(ino.0))));
        answer!(reply, target, |it| reply
            .data(it.as_os_str().as_encoded_bytes()));
    }

    fn mknod(
        &self,
        _: &Request,
        dir: INodeNo,
        name: &OsStr,
        kind: FileType,
        mode: Mode,
        _: Mode,
        device: u32,
        owner: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyEntry,
    ) {
        let new = new_inode(Kind::Other { kind, device }, mode, owner);
        self.create_inode(link(dir, name), new, replies::entry(reply));
    }

    fn mkdir(
        &self,
        _: &Request,
        dir: INodeNo,
        name: &OsStr,
        mode: Mode,
        _: Mode,
        owner: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyEntry,
    ) {
        let new = new_inode(Kind::Directory, mode, owner);
        self.create_inode(link(dir, name), new, replies::entry(reply));
    }

    fn symlink(
        &self,
        _: &Request,
        dir: INodeNo,
        name: &OsStr,
        target: &Path,
        owner: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyEntry,
    ) {
        let new = new_inode(Kind::Symlink(target.to_owned()), Mode::empty(), owner);
        self.create_inode(link(dir, name), new, replies::entry(reply));
    }

    fn create(
        &self,
        _: &Request,
        dir: INodeNo,
        name: &OsStr,
        mode: Mode,
        _: Mode,
        _: OpenFlags,
        _: bool,
        owner: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyCreate,
    ) {
        let new = new_inode(Kind::REGULAR_FILE, mode, owner);
        let reply = replies::created(reply, Arc::clone(&self.shared), self.open_flags());
        self.create_inode(link(dir, name), new, reply);
    }

    fn tmpfile(
        &self,
        _: &Request,
        dir: INodeNo,
        mode: Mode,
        _: Mode,
        _: OpenFlags,
        _: bool,
        owner: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyCreate,
    ) {
        let new = new_inode(Kind::REGULAR_FILE, mode, owner);
        let create = move |host: &mut Backing, _| host.create_unnamed(Inode(dir.0), &new);
        let reply = replies::created(reply, Arc::clone(&self.shared), self.open_flags());
        let call = Call {
            room: Room::Some,
            ..self.on_names(Operation::Create, &[])
        };
        self.watched(call, create, reply);
    }

    fn link(&self, _: &Request, ino: INodeNo, dir: INodeNo, name: &OsStr, reply: ReplyEntry) {
        let at = link(dir, name);
        let call = self.on_names(Operation::Create, &[&at]);
        self.watched(
            call,
            move |host, _| host.link(Inode(ino.0), at),
            replies::entry(reply),
        );
    }

    fn unlink(&self, _: &Request, dir: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        self.remove_name(link(dir, name), replies::empty(reply));
    }

    fn rmdir(&self, _: &Request, dir: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        self.remove_name(link(dir, name), replies::empty(reply));
    }

    fn rename(
        &self,
        _: &Request,
        dir: INodeNo,
        name: &OsStr,
        new_dir: INodeNo,
        new_name: &OsStr,
        flags: RenameFlags,
        _: Option<Owner>,
        reply: ReplyEmpty,
    ) {
        if flags.contains(RenameFlags::RENAME_WHITEOUT) {
            self.shared.refuse("rename with RENAME_WHITEOUT");
            return reply.error(Errno::EINVAL);
        }
        let from = link(dir, name);
        let to = link(new_dir, new_name);
        let call = self.on_names(Operation::Rename, &[&from, &to]);
        let rename = move |host: &mut Backing, _| match flags.contains(RenameFlags::RENAME_EXCHANGE)
        {
            true => host.exchange(from, to),
            false => host.rename(from, to),
        };
        self.watched(call, rename, replies::empty(reply));
    }

    fn open(&self, _: &Request, ino: INodeNo, _: OpenFlags, _: bool, reply: ReplyOpen) {
        self.shared.backing.lock().open(Inode(ino.0));
        reply.opened(FileHandle(0), self.open_flags());
    }

    /// After this answer the kernel does not ask again.
    fn flush(&self, _: &Request, _: INodeNo, _: FileHandle, _: LockOwner, reply: ReplyEmpty) {
        reply.error(Errno::ENOSYS);
    }

    fn release(
        &self,
        _: &Request,
        ino: INodeNo,
        _: FileHandle,
        _: OpenFlags,
        _: Option<LockOwner>,
        _: bool,
        reply: ReplyEmpty,
    ) {
        self.shared.backing.lock().close(Inode(ino.0));
        self.plain_syncs.lock().forget(Inode(ino.0));
        reply.ok();
    }

    fn read(
        &self,
        _: &Request,
        ino: INodeNo,
        _: FileHandle,
        offset: u64,
        bytes: u32,
        flags: OpenFlags,
        owner: Option<LockOwner>,
        reply: ReplyData,
    ) {
        let (file, range) = (Inode(ino.0), offset..offset + u64::from(bytes));
        if let Err(error) = self.check_read(file, &range, flags.0) {
            return reply.error(error.into());
        }
        // Only a read that goes around the cache has an owner.
        if self.is_direct() && owner.is_none() {
            self.shared.cache.note_fill(file, range);
        }
        let path = self
            .watches_reads()
            .then(|| self.shared.path(file))
            .flatten();
        let call = Call {
            event: Operation::Read,
            op: FileOp::Read,
            paths: Vec::from_iter(path),
            room: Room::None,
        };
        let read = move |host: &mut Backing, _| host.read(file, offset, bytes as usize);
        self.watched(call, read, |read| {
            answer!(reply, read, |it| reply.data(&it))
        });
    }

    fn write(
        &self,
        request: &Request,
        ino: INodeNo,
        _: FileHandle,
        offset: u64,
        data: &[u8],
        flags: WriteFlags,
        open_flags: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyWrite,
    ) {
        let write = Write {
            file: Inode(ino.0),
            offset,
            data: data.to_vec(),
            flags,
            open_flags: open_flags.0,
            thread: request.pid(),
        };
        self.write_file(write, |it| answer!(reply, it, |bytes| reply.written(bytes)));
    }

    fn fallocate(
        &self,
        _: &Request,
        ino: INodeNo,
        _: FileHandle,
        offset: u64,
        bytes: u64,
        mode: fuser::FallocateFlags,
        reply: ReplyEmpty,
    ) {
        let file = Inode(ino.0);
        let flags = FallocateFlags::from_bits_retain(mode.bits());
        let allocate =
            move |host: &mut Backing, _| host.allocate(file, offset..offset + bytes, flags);
        let mut call = self.on_file(Operation::Truncate, FileOp::Resize, file);
        if !flags.contains(FallocateFlags::FALLOC_FL_PUNCH_HOLE) {
            call.room = Room::For {
                file,
                range: offset..offset + bytes,
            };
        }
        self.watched(call, allocate, replies::empty(reply));
    }

    fn lseek(
        &self,
        _: &Request,
        ino: INodeNo,
        _: FileHandle,
        offset: u64,
        whence: Whence,
        reply: ReplyLseek,
    ) {
        let from = if whence == Whence::Data { SeekFrom::Data } else { SeekFrom::Hole };
        let find = |host: &mut Backing| Ok(seek(host.descriptor(Inode(ino.0))?, from(offset))?);
        answer!(reply, self.shared.on_host("lseek", find), |it| reply
            .offset(it));
    }

    fn fsync(&self, by: &Request, ino: INodeNo, _: FileHandle, is_data: bool, reply: ReplyEmpty) {
        self.sync_for(by.pid(), Inode(ino.0), is_data, replies::empty(reply));
    }

    fn fsyncdir(&self, _: &Request, ino: INodeNo, _: FileHandle, _: bool, reply: ReplyEmpty) {
        let dir = Inode(ino.0);
        let sync = move |host: &mut Backing, effect| {
            if effect == Effect::Whole {
                host.record(Change::SyncDirectory(dir));
            }
            Ok(())
        };
        let call = self.on_file(Operation::Sync, FileOp::SyncDirectory, dir);
        self.after_mapped_pages(move |files| files.watched(call, sync, replies::empty(reply)));
    }

    fn opendir(&self, _: &Request, _: INodeNo, _: OpenFlags, reply: ReplyOpen) {
        let mut listings = self.listings.lock();
        listings.opened += 1;
        reply.opened(FileHandle(listings.opened), FopenFlags::empty());
    }

    fn readdir(
        &self,
        _: &Request,
        ino: INodeNo,
        handle: FileHandle,
        offset: u64,
        mut reply: ReplyDirectory,
    ) {
        let mut listings = self.listings.lock();
        let listing = listings.by_handle.entry(handle.0).or_default();
        if offset == 0 || listing.is_empty() {
            match self
                .shared
                .on_host("readdir", |host| host.list(Inode(ino.0)))
            {
                Ok(listed) => *listing = listed,
                Err(error) => return reply.error(error.into()),
            }
        }
        for (at, it) in listing.iter().enumerate().skip(offset as usize) {
            if reply.add(INodeNo(it.inode.0), at as u64 + 1, it.kind, &it.name) {
                break;
            }
        }
        reply.ok();
    }

    fn releasedir(
        &self,
        _: &Request,
        _: INodeNo,
        handle: FileHandle,
        _: OpenFlags,
        reply: ReplyEmpty,
    ) {
        self.listings.lock().by_handle.remove(&handle.0);
        reply.ok();
    }

    fn getxattr(&self, _: &Request, ino: INodeNo, name: &OsStr, room: u32, reply: ReplyXattr) {
        // A host without extended attributes refuses only those who set one.
        let value = self.shared.backing.lock().extended(Inode(ino.0), name);
        replies::extended(reply, room, value);
    }

    fn listxattr(&self, _: &Request, ino: INodeNo, room: u32, reply: ReplyXattr) {
        let names = self.shared.backing.lock().extended_names(Inode(ino.0));
        replies::extended(reply, room, names);
    }

    fn setxattr(
        &self,
        _: &Request,
        ino: INodeNo,
        name: &OsStr,
        value: &[u8],
        flags: fuser::XattrFlags,
        _: u32,
        _: bool,
        reply: ReplyEmpty,
    ) {
        if is_acl(name) {
            if value.len() > PLAIN_ACL_BYTES {
                self.shared.refuse("setxattr of an access control list");
            }
            return reply.error(Errno::EOPNOTSUPP);
        }
        let flags = XattrFlags::from_bits_retain(flags.bits().cast_unsigned());
        let set = |host: &mut Backing| host.set_extended(Inode(ino.0), name, Some(value), flags);
        replies::empty(reply)(self.shared.on_host("setxattr", set));
    }

    fn removexattr(&self, _: &Request, ino: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        let removed =
            self.shared
                .backing
                .lock()
                .set_extended(Inode(ino.0), name, None, XattrFlags::empty());
        replies::empty(reply)(removed);
    }

    fn ioctl(
        &self,
        _: &Request,
        _: INodeNo,
        _: FileHandle,
        _: IoctlFlags,
        request: u32,
        input: &[u8],
        _: u32,
        reply: ReplyIoctl,
    ) {
        // Programs read flags just in case, but may depend on those that they set.
        if request.to_le_bytes()[1] == FILE_SYSTEM_IOCTL && !input.is_empty() {
            self.shared.refuse(&format!("ioctl {request:#x}"));
        }
        reply.error(Errno::ENOTTY);
    }

    fn statfs(&self, _: &Request, _: INodeNo, reply: ReplyStatfs) {
        let of_host = self
            .shared
            .on_host("statfs", |host| Ok(statvfs(&host.path(ROOT))?));
        replies::space(reply, of_host);
    }
}
