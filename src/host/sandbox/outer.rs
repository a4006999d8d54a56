//! The outer process. It forwards signals to init and propagates init's exit status.

use std::fs::File;
use std::io::BufReader;
use std::os::fd::OwnedFd;

use nix::sys::signal::{Signal, kill};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::Pid;

use super::SandboxError;
use super::report::Report;
use super::signals::Signals;
use crate::host::mark::Mark;

/// The exit status if a signal kills the controller or init, leaving the run without a verdict.
const EXIT_KILLED: i32 = 255;

/// Returns only if the sandbox could not be created. Otherwise exits the process.
pub(super) fn run(
    init: Pid,
    mark: Option<&Mark>,
    report: OwnedFd,
    signals: &Signals,
) -> SandboxError {
    let mut reports = BufReader::new(File::from(report));
    match Report::receive(&mut reports) {
        Ok(Some(Report::Ready)) => {}
        Ok(Some(Report::Refused(refused))) => {
            wait(init);
            return refused.into();
        }
        other => {
            let status = match other {
                Err(error) => format!("{error}; {:?}", wait(init)),
                _ => format!("{:?}", wait(init)),
            };
            return SandboxError::InitDied { status };
        }
    }
    loop {
        match signals.wait() {
            Signal::SIGCHLD => {
                if let Some(status) = ended(init) {
                    // If init was killed, the run's processes are still alive.
                    mark.inspect(|mark| mark.kill_all());
                    std::process::exit(exit_code(status, &mut reports));
                }
            }
            // Init has not been reaped, so its pid cannot have been reused.
            signal => drop(kill(init, signal)),
        }
    }
}

fn wait(init: Pid) -> Option<WaitStatus> {
    waitpid(init, None).ok()
}

fn ended(init: Pid) -> Option<WaitStatus> {
    match waitpid(init, Some(WaitPidFlag::WNOHANG)) {
        Ok(status @ (WaitStatus::Exited(..) | WaitStatus::Signaled(..))) => Some(status),
        _ => None,
    }
}

fn exit_code(status: WaitStatus, reports: &mut BufReader<File>) -> i32 {
    if let Ok(Some(Report::ControllerKilled { signal })) = Report::receive(reports) {
        let name = Signal::try_from(signal).map_or("a signal", Signal::as_str);
        errln!("faultbench: the controller was killed by {name} ({signal})");
        return EXIT_KILLED;
    }
    match status {
        WaitStatus::Exited(_, code) => code,
        WaitStatus::Signaled(_, signal, _) => {
            errln!("faultbench: the sandbox's init was killed by {signal}");
            EXIT_KILLED
        }
        other => {
            errln!("faultbench: the sandbox's init exited with an unexpected status ({other:?})");
            EXIT_KILLED
        }
    }
}
