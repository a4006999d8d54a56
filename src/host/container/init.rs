//! The init process that a container may ask for, as with `docker run --init`.
//!
//! It is our child that never executes a program, so the image needs none. All of this runs after
//! a fork of a threaded process, and may only make system calls.

use std::io;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;

use nix::errno::Errno;
use nix::sys::resource::{Resource, getrlimit};
use nix::sys::signal::{SigSet, SigmaskHow};

/// Process 1 cannot die of its own signal, so it adds this to the signal of its command.
const SIGNALED: i32 = 128;

/// Returns in a new child. The caller runs `prepare`, and then serves that child until it ends.
pub(super) fn split(prepare: impl Fn() -> io::Result<()>) -> io::Result<()> {
    let before = SigSet::all().thread_swap_mask(SigmaskHow::SIG_SETMASK)?;
    let (prepared, preparing) = io::pipe()?;
    // SAFETY: without a new stack, this is a fork that runs none of libc's handlers.
    let child =
        Errno::result(unsafe { libc::syscall(libc::SYS_clone, libc::SIGCHLD, 0, 0, 0, 0) })?;
    if child != 0 {
        prepare()?;
        nix::sys::prctl::set_name(c"docker-init")?;
        close_inherited()?;
        serve(child as i32);
    }
    drop(preparing);
    // This returns when the init process has closed its descriptors.
    nix::unistd::read(&prepared, &mut [0])?;
    // SAFETY: these calls take only integers. The second fails if there is no terminal.
    unsafe {
        libc::setpgid(0, 0);
        libc::tcsetpgrp(libc::STDIN_FILENO, libc::getpid());
    }
    Ok(before.thread_set_mask()?)
}

/// No exec does it for us.
fn close_inherited() -> io::Result<()> {
    let (limit, _) = getrlimit(Resource::RLIMIT_NOFILE)?;
    // SAFETY: the process never uses these descriptors again. The loop is for Linux before 5.9.
    unsafe {
        if libc::close_range(3, libc::c_uint::MAX, 0) != 0 {
            for descriptor in 3..i32::try_from(limit).unwrap_or(i32::MAX) {
                libc::close(descriptor);
            }
        }
    }
    Ok(())
}

/// Passes signals on to the command, and reaps orphans.
fn serve(command: i32) -> ! {
    let mut status = 0;
    // SAFETY: the calls get integers, and pointers to values that outlive them.
    unsafe {
        loop {
            match libc::sigwaitinfo(SigSet::all().as_ref(), std::ptr::null_mut()) {
                // The end of a pause reaches each process. A late copy could undo the next pause.
                -1 | libc::SIGCHLD | libc::SIGCONT => {}
                signal => _ = libc::kill(command, signal),
            }
            while let ended @ 1.. = libc::waitpid(-1, &raw mut status, libc::WNOHANG) {
                if ended == command {
                    let code = ExitStatus::from_raw(status).code();
                    libc::_exit(code.unwrap_or(SIGNALED + libc::WTERMSIG(status)));
                }
            }
        }
    }
}

/// How the command has ended, given the end of its init process.
pub(in crate::host) fn status_of_command(init: ExitStatus) -> ExitStatus {
    let signal = init.code().map(|code| code - SIGNALED);
    let signal = signal.filter(|it| (1..=libc::SIGSYS).contains(it));
    signal.map_or(init, ExitStatus::from_raw)
}
