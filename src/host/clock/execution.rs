//! Installs the fake clock in a newly executed program, before the program's first instruction.
//!
//! While seccomp blocks the thread that called exec, we attach with ptrace. The exec then proceeds,
//! and the new program stops. We inject system calls that map the shim, map the clock page and
//! install the SIGSYS handler. Finally, we lead the program's vDSO to the shim and detach.
//! The program's own code is not modified.

use std::fs::{self, File, OpenOptions};
use std::io::{self, BufReader, Read, Seek, SeekFrom};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

use nix::errno::Errno;

use super::image::Image;
use super::page::PAGE_BYTES;
use super::remote::Remote;
use super::shim::{self, PAGE, SHIM};
use super::tracee::{Stop, Tracee};
use crate::host::listener::{Call, Listener};
use crate::host::refused::Refused;

const MEANING: &str = "cannot make a program use the node's fake clock";

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Executed {
    /// The program uses its node's clock.
    Clocked,
    /// The program is 32-bit, so it keeps the host's clock.
    Foreign,
    /// The exec failed or the process exited.
    Nothing,
}

/// Traces one exec, or several attempts if the tracee is searching `PATH`. Sets `has_begun` when an
/// exec completes; the whole process tree shares that flag. Call this function from a thread that
/// has no children and that exits after the call.
///
/// Fails if the clock cannot be installed. The exec is then denied, or the process is killed.
pub(super) fn follow(
    call: Call,
    listener: &Listener,
    image: &Image,
    has_begun: &AtomicBool,
) -> Result<Executed, Refused> {
    let mut tracee = match Tracee::seize(call.thread) {
        Ok(tracee) => tracee,
        // The tracer of an earlier, failed exec is still attached and will also trace this exec.
        Err(_) if is_followed(call.thread) => {
            let _ = listener.let_pass(call);
            return Ok(Executed::Nothing);
        }
        Err(errno) => {
            let is_gone = listener.refuse(call, Errno::EPERM).is_err();
            return if is_gone {
                Ok(Executed::Nothing)
            } else {
                Err(Refused::tracing("ptrace(PTRACE_SEIZE)", errno, MEANING))
            };
        }
    };
    // `let_pass` fails if the tracee has exited. Its id may have been reused, so we may be attached
    // to an unrelated thread. The kernel detaches that thread when our own thread exits.
    if listener.let_pass(call).is_err() || !has_executed(&mut tracee, has_begun)? {
        return Ok(Executed::Nothing);
    }
    match install_clock(&mut tracee, image) {
        Ok(executed) => Ok(tracee.release().map_or(Executed::Nothing, |()| executed)),
        // Something else killed the process.
        Err(_) if tracee.registers().is_err() => Ok(Executed::Nothing),
        Err(refused) => {
            // The process has our filter but no handler, so a trapped call would crash it.
            // SAFETY: kill(2) takes only integers. We trace the process, so its pid was not reused.
            unsafe { libc::kill(tracee.pid(), libc::SIGKILL) };
            Err(refused)
        }
    }
}

fn failed(call: &str, errno: Errno) -> Refused {
    Refused::new(call, errno, MEANING)
}

/// Whether one of our threads is tracing `thread`.
fn is_followed(thread: i32) -> bool {
    let status = fs::read_to_string(format!("/proc/{thread}/status")).unwrap_or_default();
    status
        .lines()
        .find_map(|line| line.strip_prefix("TracerPid:\t"))
        .is_some_and(|id| Path::new("/proc/self/task").join(id).exists())
}

/// Waits for the exec and returns whether it succeeded. On success, the thread is stopped just
/// before the new program starts.
///
/// A failed exec raises no ptrace event, so we interrupt the thread to force a stop. The exception
/// is the tree's root process before its first exec: another faultbench thread waits for the root
/// and would mistake the stop for an exit. If every exec fails, the root soon exits anyway.
fn has_executed(tracee: &mut Tracee, has_begun: &AtomicBool) -> Result<bool, Refused> {
    let mut follow = || {
        let mut executed = false;
        let can_interrupt = || has_begun.load(Ordering::Acquire);
        if can_interrupt() {
            // Interrupting can fail, because an exec changes the thread's id to the process id.
            let _ = tracee.interrupt();
        }
        loop {
            let signal = match tracee.wait()? {
                Stop::Interrupted => return Ok(executed),
                Stop::Executed => {
                    executed = true;
                    has_begun.store(true, Ordering::Release);
                    0
                }
                Stop::Signal(signal) => signal,
            };
            if can_interrupt() {
                tracee.interrupt()?;
            }
            tracee.resume(signal)?;
        }
    };
    match follow() {
        Err(Errno::ESRCH) => Ok(false),
        result => result.map_err(|errno| failed("ptrace", errno)),
    }
}

fn install_clock(tracee: &mut Tracee, image: &Image) -> Result<Executed, Refused> {
    let borrowed = Remote::borrow(tracee).map_err(|errno| failed("ptrace", errno))?;
    let Some(mut remote) = borrowed else {
        return Ok(Executed::Foreign);
    };
    let path = format!("/proc/{}/mem", remote.pid());
    let read = |error: io::Error| Refused::io(&path, &error, MEANING);
    let memory = OpenOptions::new().read(true).write(true).open(&path);
    let memory = memory.map_err(read)?;
    let vdso = find_vdso(&memory, remote.stack_pointer()).map_err(read)?;
    map(&mut remote, image, vdso, &memory)?;
    image
        .redirect(&remote, vdso)
        .map_err(|errno| failed("ptrace(PTRACE_POKEDATA) of the vDSO", errno))?;
    remote
        .give_back()
        .map_err(|errno| failed("ptrace", errno))?;
    Ok(Executed::Clocked)
}

/// Maps the shim and the clock page, and installs the SIGSYS handler.
fn map(remote: &mut Remote, image: &Image, vdso: u64, memory: &File) -> Result<(), Refused> {
    const FIXED: i32 = libc::MAP_FIXED_NOREPLACE;
    let length = image.length() as u64;
    let private = (libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | FIXED) as u64;
    let shared = (libc::MAP_SHARED | FIXED) as u64;
    let writable = (libc::PROT_READ | libc::PROT_WRITE) as u64;
    let executable = (libc::PROT_READ | libc::PROT_EXEC) as u64;
    let readable = libc::PROT_READ as u64;

    let by = image.syscall_in(vdso);
    let mut call = |by, name: &str, number, arguments| {
        let result = remote.call(by, number, arguments);
        result.map_err(|errno| failed(&format!("{name} in the program"), errno))
    };
    let anywhere = [SHIM, length, writable, private, u64::MAX, 0];
    call(by, "mmap", libc::SYS_mmap, anywhere)?;
    memory
        .write_all_at(&image.for_vdso(vdso), SHIM)
        .map_err(|error| Refused::io("write(/proc/PID/mem)", &error, MEANING))?;
    call(
        by,
        "mprotect",
        libc::SYS_mprotect,
        [SHIM, length, executable, 0, 0, 0],
    )?;
    // Not a real exec: our seccomp listener recognizes `PAGE` and returns the page's descriptor.
    let fd = call(by, "execve", libc::SYS_execve, [PAGE, 0, 0, 0, 0, 0])?;
    let page = [PAGE, PAGE_BYTES as u64, readable, shared, fd, 0];
    call(by, "mmap", libc::SYS_mmap, page)?;
    call(by, "close", libc::SYS_close, [fd, 0, 0, 0, 0, 0])?;
    // Make this call from the shim, because the filter traps it anywhere else.
    let by = image.syscall_in_shim();
    let handler = [libc::SIGSYS as u64, shim::sigaction(), 0, 8, 0, 0];
    call(by, "rt_sigaction", libc::SYS_rt_sigaction, handler)?;
    Ok(())
}

/// Returns the address of the vDSO from the auxiliary vector. The initial stack holds argc,
/// the arguments, 0, the environment, 0, and then type-value pairs.
pub(super) fn find_vdso(memory: &File, stack_pointer: u64) -> io::Result<u64> {
    let mut stack = BufReader::new(memory);
    stack.seek(SeekFrom::Start(stack_pointer))?;
    let mut next = || {
        let mut word = [0; 8];
        stack.read_exact(&mut word)?;
        Ok::<_, io::Error>(u64::from_le_bytes(word))
    };
    let arguments = next()?;
    for _ in 0..=arguments {
        next()?;
    }
    while next()? != 0 {}
    loop {
        let (kind, value) = (next()?, next()?);
        match kind {
            libc::AT_SYSINFO_EHDR => return Ok(value),
            libc::AT_NULL => {
                let none = "the program has no vDSO";
                return Err(io::Error::new(io::ErrorKind::NotFound, none));
            }
            _ => {}
        }
    }
}
