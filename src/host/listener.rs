//! Intercepts system calls of a process tree with `seccomp_unotify(2)`. An inherited filter selects
//! the calls, which then block until we respond.
//!
//! Fake clocks and all [`Interceptors`] share a listener: the kernel allows only one per process.

mod interceptors;

use std::io::{self, IoSliceMut};
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, FromRawFd, OwnedFd, RawFd};

use libc::{seccomp_notif, seccomp_notif_addfd, seccomp_notif_resp, sock_filter};
use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::socket::{
    AddressFamily, ControlMessageOwned, MsgFlags, SockFlag, SockType, UnixAddr, recvmsg, socketpair,
};

use crate::host::refused::Refused;
pub(super) use interceptors::{Intercepted, Interceptor, Interceptors, check, is_available};

#[derive(Debug)]
pub(super) struct Listener(OwnedFd);

/// An intercepted system call that is waiting for our response.
#[derive(Debug, Clone, Copy)]
pub(super) struct Call {
    id: u64,
    /// The calling thread's id.
    pub thread: i32,
    pub number: i32,
    pub arguments: [u64; 6],
}

/// Installs the seccomp filter in the root of a process tree, between fork and exec.
pub(super) struct Installer {
    pub program: Vec<sock_filter>,
    /// The child's end of a [`channel`].
    pub parent: RawFd,
}

/// Creates the socket pair over which the child sends us its listener: `(our end, child's end)`.
pub(super) fn channel(meaning: &str) -> Result<(OwnedFd, OwnedFd), Refused> {
    let flags = SockFlag::SOCK_CLOEXEC;
    socketpair(AddressFamily::Unix, SockType::Stream, None, flags)
        .map_err(|errno| Refused::new("socketpair", errno, meaning))
}

impl Installer {
    /// Installs the filter on the calling thread and sends its listener to the parent. This is
    /// async-signal-safe.
    pub(super) fn install(&self) -> io::Result<()> {
        let listener = filter(&self.program);
        // SAFETY: all pointers stay valid until the call returns, and the control buffer has room
        // for a header and one descriptor.
        let sent = unsafe {
            let mut errno = listener.err().unwrap_or(Errno::UnknownErrno) as i32;
            let mut word = libc::iovec {
                iov_base: (&raw mut errno).cast(),
                iov_len: size_of_val(&errno),
            };
            let mut control = [0_u64; 8];
            let mut message: libc::msghdr = std::mem::zeroed();
            message.msg_iov = &raw mut word;
            message.msg_iovlen = 1;
            if let Ok(listener) = listener {
                let bytes = size_of_val(&listener) as libc::c_uint;
                message.msg_control = control.as_mut_ptr().cast();
                message.msg_controllen = libc::CMSG_SPACE(bytes) as _;
                let header = libc::CMSG_FIRSTHDR(&raw const message);
                (*header).cmsg_level = libc::SOL_SOCKET;
                (*header).cmsg_type = libc::SCM_RIGHTS;
                (*header).cmsg_len = libc::CMSG_LEN(bytes) as _;
                let place = libc::CMSG_DATA(header).cast::<RawFd>();
                place.write_unaligned(listener);
            }
            libc::sendmsg(self.parent, &raw const message, 0)
        };
        Errno::result(sent)?;
        listener?;
        Ok(())
    }
}

/// Puts a filter on the calling thread, and returns its listener.
fn filter(program: &[sock_filter]) -> Result<RawFd, Errno> {
    let program = libc::sock_fprog {
        len: program.len() as libc::c_ushort,
        filter: program.as_ptr().cast_mut(),
    };
    let listening = libc::SECCOMP_FILTER_FLAG_NEW_LISTENER;
    // Without SPEC_ALLOW, older kernels enable Spectre mitigations that slow the process down.
    let common = listening | libc::SECCOMP_FILTER_FLAG_SPEC_ALLOW;
    // SAFETY: the kernel copies the borrowed program. The other calls take only integers.
    unsafe {
        let seccomp = |flags: libc::c_ulong| {
            let mode = libc::SECCOMP_SET_MODE_FILTER;
            let result = libc::syscall(libc::SYS_seccomp, mode, flags, &raw const program);
            Errno::result(result).map(|number| number as i32)
        };
        // This flag (Linux 5.19+) stops signals from interrupting a call while we handle it.
        let any = || match seccomp(common | libc::SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV) {
            Err(Errno::EINVAL) => seccomp(common),
            result => result,
        };
        match any() {
            // An unprivileged process must set no_new_privs before it installs a filter.
            Err(Errno::EACCES) => {
                libc::prctl(libc::PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
                any()
            }
            result => result,
        }
    }
}

impl Listener {
    /// Receives the listener from the child; `None` if the child exited first. On failure, the
    /// error message includes `meaning`.
    pub(super) fn of_child(channel: OwnedFd, meaning: &str) -> Option<Result<Listener, Refused>> {
        let mut errno = [0; size_of::<i32>()];
        let mut control = nix::cmsg_space!(RawFd);
        let mut words = [IoSliceMut::new(&mut errno)];
        let flags = MsgFlags::MSG_CMSG_CLOEXEC;
        let received =
            recvmsg::<UnixAddr>(channel.as_raw_fd(), &mut words, Some(&mut control), flags).ok()?;
        let sent = received.bytes > 0;
        let rights = received.cmsgs().ok()?.find_map(|message| match message {
            ControlMessageOwned::ScmRights(fds) => fds.first().copied(),
            _ => None,
        });
        if let Some(fd) = rights {
            // SAFETY: `recvmsg` just created this descriptor, so we own it.
            return Some(Ok(Listener(unsafe { OwnedFd::from_raw_fd(fd) })));
        }
        let errno = Errno::from_raw(i32::from_ne_bytes(errno));
        sent.then(|| Err(Refused::listening(errno, meaning)))
    }

    /// Waits for the next call. Returns `None` once all processes in the tree have exited.
    pub(super) fn next(&self) -> Option<Call> {
        /// Leaves room for fields added by newer kernels.
        #[repr(C)]
        struct Padded {
            known: seccomp_notif,
            _more: [u64; 32],
        }
        loop {
            let mut fds = [PollFd::new(self.0.as_fd(), PollFlags::POLLIN)];
            match poll(&mut fds, PollTimeout::NONE) {
                Err(Errno::EINTR) => continue,
                Err(_) => return None,
                Ok(_) => {}
            }
            if !fds[0].revents()?.contains(PollFlags::POLLIN) {
                return None;
            }
            // SAFETY: zero is valid for this all-integer structure, and the ioctl requires it.
            let mut call: Padded = unsafe { std::mem::zeroed() };
            // The ioctl fails if the intercepted thread has died or was interrupted by a signal.
            if self
                .control(libc::SECCOMP_IOCTL_NOTIF_RECV, &mut call)
                .is_ok()
            {
                return Some(Call {
                    id: call.known.id,
                    thread: call.known.pid as i32,
                    number: call.known.data.nr,
                    arguments: call.known.data.args,
                });
            }
        }
    }

    /// Lets the kernel run the call.
    pub(super) fn let_pass(&self, call: Call) -> Result<(), Errno> {
        self.answer(call, 0, 0, libc::SECCOMP_USER_NOTIF_FLAG_CONTINUE as u32)
    }

    /// The call returns 0 without having run.
    pub(super) fn feign_success(&self, call: Call) -> Result<(), Errno> {
        self.answer(call, 0, 0, 0)
    }

    pub(super) fn refuse(&self, call: Call, errno: Errno) -> Result<(), Errno> {
        self.answer(call, 0, -(errno as i32), 0)
    }

    /// Whether the call is still pending. If not, its thread id may have been reused.
    pub(super) fn is_waiting(&self, call: Call) -> bool {
        let mut id = call.id;
        self.control(libc::SECCOMP_IOCTL_NOTIF_ID_VALID, &mut id)
            .is_ok()
    }

    /// Duplicates `fd` into the calling process. The intercepted call returns the new descriptor.
    pub(super) fn give(&self, call: Call, fd: BorrowedFd<'_>) -> Result<(), Errno> {
        let mut request = seccomp_notif_addfd {
            id: call.id,
            flags: 0,
            srcfd: fd.as_raw_fd() as u32,
            newfd: 0,
            newfd_flags: libc::O_CLOEXEC as u32,
        };
        let number = self.control(libc::SECCOMP_IOCTL_NOTIF_ADDFD, &mut request)?;
        self.answer(call, i64::from(number), 0, 0)
    }

    fn answer(&self, call: Call, val: i64, error: i32, flags: u32) -> Result<(), Errno> {
        let mut answer = seccomp_notif_resp {
            id: call.id,
            val,
            error,
            flags,
        };
        self.control(libc::SECCOMP_IOCTL_NOTIF_SEND, &mut answer)
            .map(drop)
    }

    fn control<T>(&self, request: libc::Ioctl, argument: &mut T) -> Result<i32, Errno> {
        // SAFETY: every caller passes the structure type that `request` expects.
        Errno::result(unsafe { libc::ioctl(self.0.as_raw_fd(), request, &raw mut *argument) })
    }
}
