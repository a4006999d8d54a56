//! Passes a command's stdin, stdout and stderr to another process of the same user.

use std::fs::{self, File, Permissions};
use std::io::{self, IoSlice, IoSliceMut};
use std::os::fd::{AsRawFd, BorrowedFd, FromRawFd, OwnedFd, RawFd};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::Path;

use nix::sys::socket::sockopt::PeerCredentials;
use nix::sys::socket::{
    ControlMessage, ControlMessageOwned, MsgFlags, getsockopt, recvmsg, sendmsg,
};
use nix::unistd::geteuid;

/// The most descriptors that Linux puts into one message. With room for all, none is leaked.
const DESCRIPTORS_MAX: usize = 253;

/// Creates a socket that only this user may open.
pub fn listen(path: &Path) -> io::Result<UnixListener> {
    let listener = by_short_path(path, |path| UnixListener::bind(path))?;
    fs::set_permissions(path, Permissions::from_mode(0o600))?;
    Ok(listener)
}

/// Fails with `PermissionDenied` if another user listens.
pub fn connect(path: &Path) -> io::Result<UnixStream> {
    let stream = by_short_path(path, |path| UnixStream::connect(path))?;
    check_peer(&stream).map(|()| stream)
}

/// The address of a socket has only 108 bytes, which the path of a run may exceed.
fn by_short_path<T>(path: &Path, open: impl Fn(&Path) -> io::Result<T>) -> io::Result<T> {
    let dir = File::open(path.parent().unwrap_or(Path::new(".")))?;
    let short = Path::new("/proc/self/fd").join(dir.as_raw_fd().to_string());
    open(&short.join(path.file_name().unwrap_or_default()))
}

fn check_peer(stream: &UnixStream) -> io::Result<()> {
    match getsockopt(stream, PeerCredentials)?.uid() == geteuid().as_raw() {
        true => Ok(()),
        false => Err(io::ErrorKind::PermissionDenied.into()),
    }
}

pub fn send(stream: &UnixStream, streams: [BorrowedFd<'_>; 3]) -> io::Result<()> {
    let streams = streams.map(|fd| fd.as_raw_fd());
    let (data, rights) = ([IoSlice::new(b"\n")], [ControlMessage::ScmRights(&streams)]);
    sendmsg::<()>(stream.as_raw_fd(), &data, &rights, MsgFlags::empty(), None)?;
    Ok(())
}

/// Fails with `PermissionDenied` if another user has connected.
pub fn receive(stream: &UnixStream) -> io::Result<[OwnedFd; 3]> {
    check_peer(stream)?;
    let (mut byte, mut space) = ([0], nix::cmsg_space!([RawFd; DESCRIPTORS_MAX]));
    let (mut data, flags) = ([IoSliceMut::new(&mut byte)], MsgFlags::MSG_CMSG_CLOEXEC);
    let message = recvmsg::<()>(stream.as_raw_fd(), &mut data, Some(&mut space), flags)?;
    let mut received = Vec::new();
    for part in message.cmsgs()? {
        if let ControlMessageOwned::ScmRights(fds) = part {
            // SAFETY: the kernel has just opened these descriptors, and nothing else owns them.
            received.extend(fds.iter().map(|fd| unsafe { OwnedFd::from_raw_fd(*fd) }));
        }
    }
    let wrong = |_| io::Error::other("expected stdin, stdout and stderr");
    received.try_into().map_err(wrong)
}
