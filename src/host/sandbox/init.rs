//! PID 1 of the sandbox. It sets up mounts, starts the controller, reaps orphans, and exits when
//! the controller does.

use std::os::fd::{AsFd, OwnedFd};

use nix::mount::{MsFlags, mount};
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sched::{CloneFlags, unshare};
use nix::sys::prctl;
use nix::sys::signal::{Signal, kill};
use nix::unistd::{ForkResult, Pid, fork, setsid};

use super::report::Report;
use super::served::Served;
use super::signals::Signals;
use super::{Entered, adopt_orphans};
use crate::host::mark::Mark;
use crate::host::refused::Refused;

/// Runs init. This function returns only in the controller, which is init's child. The `alive` pipe
/// reaches EOF when the outer process exits. `mark` is set only for runs without namespaces.
pub(super) fn run(
    entered: Entered,
    mark: Option<Mark>,
    alive: &OwnedFd,
    report: OwnedFd,
    signals: &Signals,
) -> Entered {
    let ready = hear_of_outer_exit(alive).and_then(|()| match mark {
        None => set_up(),
        Some(_) => adopt_orphans(),
    });
    // Without namespaces, the run mounts nothing.
    let inherited = mark.is_none().then(Served::now);
    let clean_up = || {
        mark.iter().for_each(|it| it.kill_all());
        inherited.iter().for_each(Served::abort_later_ones);
    };
    let controller = ready.and_then(|()| {
        // SAFETY: init is single-threaded, so the child may run any code.
        unsafe { fork() }
            .map_err(|errno| Refused::new("fork", errno, "cannot start the controller"))
    });
    match controller {
        Ok(ForkResult::Child) => {
            signals.release();
            if let Some(mark) = &mark {
                begin_marked(mark);
            }
            entered
        }
        Ok(ForkResult::Parent { child }) => {
            Report::Ready.send(&report);
            supervise(child, &clean_up, alive, &report, signals)
        }
        Err(refused) => {
            Report::Refused(refused).send(&report);
            exit(1)
        }
    }
}

/// Asks for a signal when the outer process exits. It can be caught, since init must clean up.
fn hear_of_outer_exit(alive: &OwnedFd) -> Result<(), Refused> {
    let meaning = "cannot ensure that the run stops when faultbench exits";
    prctl::set_pdeathsig(Signal::SIGCHLD)
        .map_err(|errno| Refused::new("prctl(PR_SET_PDEATHSIG)", errno, meaning))?;
    // The outer process may already be dead. getppid(2) cannot tell us, because it always returns 0
    // in PID 1, so check the pipe.
    if at_end(alive) {
        exit(1);
    }
    let _ = prctl::set_name(c"faultbench-init");
    // Start a new session, so that terminal signals reach only the outer process, which forwards
    // them. The new session also exempts our terminal output from job control.
    setsid()
        .map_err(|errno| Refused::new("setsid", errno, "cannot create a session for the run"))?;
    Ok(())
}

/// Marks every process that the controller starts. The controller itself cannot be found by its
/// mark, which does not show in /proc. Instead, PDEATHSIG kills the controller when init exits.
fn begin_marked(mark: &Mark) {
    // This call fails only for an invalid signal.
    let _ = prctl::set_pdeathsig(Signal::SIGKILL);
    // SAFETY: the process is single-threaded, so nothing reads the environment concurrently.
    unsafe { std::env::set_var(mark.name, &mark.value) };
}

fn set_up() -> Result<(), Refused> {
    unshare(CloneFlags::CLONE_NEWNS).map_err(|errno| {
        Refused::namespaces(
            "unshare(CLONE_NEWNS)",
            errno,
            "cannot create a mount namespace for the run",
        )
    })?;
    let private = MsFlags::MS_REC | MsFlags::MS_PRIVATE;
    mount(None::<&str>, "/", None::<&str>, private, None::<&str>).map_err(|errno| {
        let meaning = "cannot hide the run's mounts from the host";
        Refused::namespaces("mount(/, MS_REC|MS_PRIVATE)", errno, meaning)
    })?;
    let flags = MsFlags::MS_NOSUID | MsFlags::MS_NODEV | MsFlags::MS_NOEXEC;
    mount(Some("proc"), "/proc", Some("proc"), flags, None::<&str>).map_err(|errno| {
        let meaning =
            "cannot mount a private /proc (containers that mask parts of /proc forbid this)";
        Refused::namespaces("mount(proc, /proc)", errno, meaning)
    })
}

fn at_end(pipe: &OwnedFd) -> bool {
    let mut fds = [PollFd::new(pipe.as_fd(), PollFlags::empty())];
    let hung_up = |fd: &PollFd| fd.revents().is_some_and(|r| r.contains(PollFlags::POLLHUP));
    poll(&mut fds, PollTimeout::ZERO).is_ok() && hung_up(&fds[0])
}

/// Forwards signals to the controller and reaps children. Exits when the controller does.
fn supervise(
    controller: Pid,
    clean_up: &dyn Fn(),
    alive: &OwnedFd,
    report: &OwnedFd,
    signals: &Signals,
) -> ! {
    loop {
        match signals.wait() {
            Signal::SIGCHLD => {
                let ended = reap(controller);
                if ended.is_none() && at_end(alive) {
                    let _ = kill(controller, Signal::SIGKILL);
                    clean_up();
                    exit(1);
                }
                if let Some(ended) = ended {
                    clean_up();
                    end(ended, report);
                }
            }
            // The controller has not been reaped, so its pid cannot have been reused.
            signal => drop(kill(controller, signal)),
        }
    }
}

/// Reaps exited children. If the controller has exited, returns its wait status. Calls libc
/// directly, because nix cannot represent an exit caused by a real-time signal.
fn reap(controller: Pid) -> Option<i32> {
    loop {
        let mut status = 0;
        // SAFETY: `status` is valid for the kernel to write to.
        match unsafe { libc::waitpid(-1, &raw mut status, libc::WNOHANG) } {
            pid if pid == controller.as_raw() => return Some(status),
            0 | -1 => return None,
            _ => {}
        }
    }
}

fn end(status: i32, report: &OwnedFd) -> ! {
    if libc::WIFEXITED(status) {
        exit(libc::WEXITSTATUS(status))
    }
    let signal = libc::WTERMSIG(status);
    Report::ControllerKilled { signal }.send(report);
    exit(1)
}

/// Exits without running the exit handlers inherited from the outer process.
fn exit(code: i32) -> ! {
    // SAFETY: _exit(2) has no preconditions.
    unsafe { libc::_exit(code) }
}
