//! The system call that only the guest's kernel has; see `kernel/faultbench_calls.c`. It takes no
//! virtual time and lets no other thread run, so it has no effect on the history.

use std::io::{self, Read};
use std::net::Ipv4Addr;
use std::os::fd::{AsRawFd, BorrowedFd};

use nix::errno::Errno;
use nix::sys::utsname::uname;
use nix::unistd::Pid;

const NUMBER: libc::c_long = 0xfb00;
/// The end of the kernel's release name.
const RELEASE: &[u8] = b"-faultbench";
/// The longest message between the guest and the host.
pub const MESSAGE_BYTES_MAX: usize = 16_384;

#[derive(Clone, Copy)]
enum Request {
    ReadSteps,
    Send,
    Receive,
    Reseed,
    DumpCore,
    TraceFiles,
    AddPort,
    OpenShortcut,
    CloseShortcuts,
}

fn with_numbers(request: Request, [first, second]: [u64; 2]) -> io::Result<()> {
    // SAFETY: these requests take no pointer.
    let result = unsafe { libc::syscall(NUMBER, request as usize, first, second) };
    Ok(Errno::result(result).map(drop)?)
}

fn fill(request: Request, buffer: &mut [u8]) -> io::Result<usize> {
    let (start, length) = (buffer.as_mut_ptr(), buffer.len());
    // SAFETY: the kernel writes at most `length` bytes.
    let result = unsafe { libc::syscall(NUMBER, request as usize, start, length) };
    Ok(Errno::result(result)? as usize)
}

/// The file [`STEPS`](super::STEPS). Reading past its end stops the guest, so that it can be
/// [forked](super::Guest::fork).
pub struct Steps;

impl Read for Steps {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        fill(Request::ReadSteps, buffer)
    }
}

/// Sends a message of at most [`MESSAGE_BYTES_MAX`] bytes to the host.
pub fn send(message: &[u8]) -> io::Result<()> {
    let (start, length) = (message.as_ptr(), message.len());
    // SAFETY: the kernel reads at most `length` bytes.
    let result = unsafe { libc::syscall(NUMBER, Request::Send as usize, start, length) };
    Ok(Errno::result(result).map(drop)?)
}

/// Waits for a message from the host. The whole guest stands still until then.
pub fn receive(buffer: &mut [u8]) -> io::Result<usize> {
    fill(Request::Receive, buffer)
}

/// From now on, scheduling and random numbers follow from this seed.
pub fn reseed(seed: u64) -> io::Result<()> {
    with_numbers(Request::Reseed, [seed, 0])
}

/// Ends a process with a core dump, whatever its signal handlers and limits. The path in
/// `/proc/sys/kernel/core_pattern` is looked up in the caller's root directory.
pub fn dump_core(process: Pid) -> io::Result<()> {
    with_numbers(Request::DumpCore, [process.as_raw() as u64, 0])
}

/// Has the kernel write the file [`FILE_OPERATIONS`](super::records::FILE_OPERATIONS).
pub fn trace_files(is_wanted: bool) -> io::Result<()> {
    with_numbers(Request::TraceFiles, [is_wanted.into(), 0])
}

/// Lets packets on a link go from one TUN device to another, without passing the fabric's thread.
#[derive(Clone, Copy)]
pub struct Shortcuts(());

impl Shortcuts {
    /// `None` outside a guest.
    pub fn of_guest() -> Option<Shortcuts> {
        let is_guest = uname().is_ok_and(|it| it.release().as_encoded_bytes().ends_with(RELEASE));
        is_guest.then_some(Shortcuts(()))
    }

    /// Ports are numbered from 0, in the order in which they are added.
    pub fn add_port(self, tun: BorrowedFd<'_>, address: Ipv4Addr) -> io::Result<()> {
        let (fd, address) = (tun.as_raw_fd() as u64, address.to_bits().into());
        with_numbers(Request::AddPort, [fd, address])
    }

    /// Does nothing unless both ports were added.
    pub fn open(self, from: usize, to: usize) {
        let _ = with_numbers(Request::OpenShortcut, [from as u64, to as u64]);
    }

    pub fn close_all(self) {
        // This request cannot fail.
        let _ = with_numbers(Request::CloseShortcuts, [0, 0]);
    }
}
