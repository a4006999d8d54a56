//! Turns results into FUSE replies.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use fuser::{
    Errno, FileAttr, FileHandle, FopenFlags, Generation, ReplyAttr, ReplyCreate, ReplyEmpty,
    ReplyEntry, ReplyStatfs, ReplyXattr,
};
use nix::sys::statvfs::Statvfs;

use super::Shared;
use crate::host::disk::model::Inode;

/// How long the kernel may cache replies. Caching is safe because only we modify the files.
const TTL: Duration = Duration::from_secs(3600);

/// An inode number is not used again while the kernel knows it.
const GENERATION: Generation = Generation(0);

macro_rules! answer {
    ($reply:expr, $result:expr, |$value:pat_param| $ok:expr) => {
        match $result {
            Ok($value) => $ok,
            Err(error) => $reply.error(fuser::Errno::from(error)),
        }
    };
}
pub(super) use answer;

pub fn empty(reply: ReplyEmpty) -> impl FnOnce(io::Result<()>) {
    |done| answer!(reply, done, |()| reply.ok())
}

pub fn entry(reply: ReplyEntry) -> impl FnOnce(io::Result<FileAttr>) {
    |found| answer!(reply, found, |it| reply.entry(&TTL, &it, GENERATION))
}

pub fn attributes(reply: ReplyAttr) -> impl FnOnce(io::Result<FileAttr>) {
    |found| answer!(reply, found, |it| reply.attr(&TTL, &it))
}

/// Also opens the new file.
pub fn created(
    reply: ReplyCreate,
    shared: Arc<Shared>,
    flags: FopenFlags,
) -> impl FnOnce(io::Result<FileAttr>) {
    move |made| {
        answer!(reply, made, |it| {
            shared.backing.lock().open(Inode(it.ino.0));
            reply.created(&TTL, &it, GENERATION, FileHandle(0), flags);
        })
    }
}

/// With no `room`, the caller asks for the size.
pub fn extended(reply: ReplyXattr, room: u32, value: io::Result<Vec<u8>>) {
    answer!(reply, value, |value| match value.len() as u32 {
        bytes if room == 0 => reply.size(bytes),
        bytes if bytes > room => reply.error(Errno::ERANGE),
        _ => reply.data(&value),
    });
}

pub fn space(reply: ReplyStatfs, of_host: io::Result<Statvfs>) {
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
