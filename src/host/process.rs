//! Starts, kills, pauses and resumes a node's process, verifying each signal's effect in /proc. The
//! process runs in the node's network namespace and in its own session.
//!
//! Each signal also goes to all descendants, even if they are in another session or process group.

mod log_pipe;
mod resources;
mod spawn;
pub(super) mod tree;
pub(super) mod user;
mod written;

use std::collections::BTreeSet;
use std::io;
use std::path::PathBuf;
use std::process::{Child, ExitStatus};
use std::time::{Duration, Instant};

use faultbench_checkers::history::sorting::sort_few;
use nix::errno::Errno;
use nix::sys::signal::Signal;

use super::clock::Clock;
use super::container::init;
use super::refused::Refused;
use log_pipe::LogPipe;
pub(super) use resources::own_scheduling;
pub use spawn::{Spawn, try_clock};
use tree::{Member, Tree};
pub use user::User;
pub(crate) use user::{become_user, lacks_name};
pub(crate) use written::files_open_for_writing;

/// How long to wait for a signal to take effect. A thread in uninterruptible sleep, such as during
/// disk I/O, handles signals only when it wakes.
const SIGNAL_EFFECT_MAX: Duration = Duration::from_secs(5);

const POLL_INTERVAL: Duration = Duration::from_micros(500);

#[derive(Debug, thiserror::Error)]
pub enum ProcessError {
    #[error("cannot open the log file {}: {error}", path.display())]
    Log { path: PathBuf, error: io::Error },
    #[error("cannot start {}: {error}", program.display())]
    Start { program: PathBuf, error: io::Error },
    #[error(transparent)]
    Refused(#[from] Refused),
    #[error("process {pid} has already exited ({status})")]
    Ended { pid: i32, status: ExitStatus },
    #[error("process {pid} was sent {signal} {waited_ms} ms ago, with no effect: {seen}")]
    NoEffect {
        pid: i32,
        signal: &'static str,
        waited_ms: u128,
        seen: String,
    },
    #[error("cannot signal or wait for process {pid}: {error}")]
    System { pid: i32, error: io::Error },
}

/// A process and its descendants. Dropping this kills them all.
#[derive(Debug)]
pub struct Process {
    child: Child,
    tree: Tree,
    /// Set once the process has been reaped.
    status: Option<ExitStatus>,
    /// Set for a process in a container.
    stop_signal: Option<i32>,
    has_init: bool,
    /// Closing it would hang up on the process.
    terminal: Option<std::fs::File>,
    logs: Vec<LogPipe>,
}

/// Evidence of a kill.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Killed {
    /// The exit status: SIGKILL, unless the process had already exited.
    pub status: ExitStatus,
    /// The process had already exited.
    pub ended_before: bool,
    /// The number of processes killed, including descendants.
    pub processes: usize,
    /// Time from the signal until all processes were gone.
    pub took: Duration,
}

/// Evidence of a pause or resume, as seen in /proc.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Observed {
    /// The number of processes and threads that reached the new state.
    pub processes: usize,
    pub threads: usize,
    /// Time from the signal until all threads were in the new state.
    pub took: Duration,
}

/// How many processes use the fake clock, as evidence that it was installed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Clocked {
    pub clocked: usize,
    pub processes: usize,
}

/// The code with which a shell would report this end: a signal is 128 plus its number.
pub fn exit_code(status: ExitStatus) -> i32 {
    let of_signal = || 128 + std::os::unix::process::ExitStatusExt::signal(&status).unwrap_or(0);
    status.code().unwrap_or_else(of_signal)
}

impl Process {
    /// The process id, which is also the process group id and the session id.
    pub fn pid(&self) -> i32 {
        self.child.id() as i32
    }

    /// The ids of the process and its descendants that are alive, the process's own first.
    pub fn pids(&self) -> Result<Vec<i32>, ProcessError> {
        let mut pids = Vec::from_iter(self.scan()?.iter().map(|member| member.pid));
        sort_few(&mut pids, |pid| (*pid != self.pid(), *pid));
        Ok(pids)
    }

    /// The id of the program that was started, which may be the child of an init process.
    pub fn main_pid(&self) -> i32 {
        let child = self.has_init.then(|| self.pids().ok()?.get(1).copied());
        child.flatten().unwrap_or(self.pid())
    }

    /// The command line from /proc, starting with the program.
    pub fn command(&self) -> Result<Vec<String>, ProcessError> {
        const EXEC_MAX: Duration = Duration::from_secs(5);
        let path = format!("/proc/{}/cmdline", self.main_pid());
        let read = || std::fs::read(&path).map_err(|error| self.system(error));
        let start = Instant::now();
        let mut line = read()?;
        // A start returns in the middle of the exec, before the kernel has the arguments in place.
        while line.is_empty() && start.elapsed() < EXEC_MAX && !self.has_ended()? {
            std::thread::sleep(Duration::from_millis(1));
            line = read()?;
        }
        let words = line
            .split(|byte| *byte == 0)
            .filter(|word| !word.is_empty());
        Ok(words
            .map(|word| String::from_utf8_lossy(word).into_owned())
            .collect())
    }

    /// If the process has exited, kills its remaining descendants and returns its exit status.
    pub fn try_exit_status(&mut self) -> Result<Option<ExitStatus>, ProcessError> {
        if self.status.is_none() && self.has_ended()? {
            self.kill()?;
        }
        Ok(self.status)
    }

    /// Kills the process and its descendants with SIGKILL. Fails if any process remains after 5 s.
    pub fn kill(&mut self) -> Result<Killed, ProcessError> {
        let start = Instant::now();
        let mut killed = BTreeSet::new();
        let ended_before = self.has_ended()?;
        if !ended_before {
            // The root is our child, so we can kill it without relying on /proc.
            self.child.kill().map_err(|error| self.system(error))?;
            killed.insert(self.pid());
        }
        let status = match self.status {
            Some(status) => status,
            None if self.has_init => init::status_of_command(self.reap(start, &mut killed)?),
            None => self.reap(start, &mut killed)?,
        };
        self.status = Some(status);
        self.logs.drain(..).for_each(LogPipe::finish);
        Ok(Killed {
            status,
            ended_before,
            processes: killed.len(),
            took: start.elapsed(),
        })
    }

    /// Sends SIGTERM to the process and its descendants. In a container, sends the stop signal to
    /// the process alone, as Docker does.
    pub fn ask_to_end(&self) -> Result<(), ProcessError> {
        match self.stop_signal {
            None => self.signal(Signal::SIGTERM),
            Some(_) if self.status.is_some() => Ok(()),
            Some(signal) => {
                // SAFETY: kill(2) takes only integers. The process is unreaped, so its pid is ours.
                let sent = Errno::result(unsafe { libc::kill(self.pid(), signal) });
                sent.map(drop).map_err(|errno| self.system(errno.into()))
            }
        }
    }

    /// Sends a signal to the process and its descendants, without waiting for its effect.
    pub fn signal(&self, signal: Signal) -> Result<(), ProcessError> {
        for member in self.scan()? {
            let signalled = member.signal(signal);
            signalled.map_err(|error| self.system(error))?;
        }
        Ok(())
    }

    /// Sends SIGSTOP to the process and its descendants, and waits up to 5 s for every thread to
    /// stop. Fails if the process has exited.
    pub fn pause(&mut self) -> Result<Observed, ProcessError> {
        self.signal_and_observe(Signal::SIGSTOP, Member::is_stopped)
    }

    /// Sends SIGCONT and waits up to 5 s for all threads to resume. Fails if the process exited.
    pub fn resume(&mut self) -> Result<Observed, ProcessError> {
        self.signal_and_observe(Signal::SIGCONT, Member::is_resumed)
    }

    /// Repeatedly scans the tree and signals its processes. Returns once every process has reacted
    /// and a scan finds no new processes. No child escapes a pause: stopped processes cannot fork.
    fn signal_and_observe(
        &mut self,
        signal: Signal,
        shows: fn(&Member) -> bool,
    ) -> Result<Observed, ProcessError> {
        let start = Instant::now();
        let mut signalled = BTreeSet::new();
        loop {
            if let Some(status) = self.try_exit_status()? {
                return Err(ProcessError::Ended {
                    pid: self.pid(),
                    status,
                });
            }
            let members = self.scan()?;
            let mut done = !members.is_empty();
            for member in &members {
                if signalled.insert(member.pid) || !shows(member) {
                    member.signal(signal).map_err(|error| self.system(error))?;
                    done = false;
                }
            }
            if done {
                return Ok(Observed {
                    processes: members.len(),
                    threads: members.iter().map(|member| member.threads).sum(),
                    took: start.elapsed(),
                });
            }
            self.check_time(signal, start, &members)?;
        }
    }

    /// Whether the process has exited. Leaves the process unreaped, so its pid stays reserved.
    /// Calls libc directly, because nix cannot represent an exit caused by a real-time signal.
    pub fn has_ended(&self) -> Result<bool, ProcessError> {
        if self.status.is_some() {
            return Ok(true);
        }
        let flags = libc::WEXITED | libc::WNOHANG | libc::WNOWAIT;
        // SAFETY: a siginfo_t holds only integers and pointers, so zero is valid. waitid(2) fills
        // in the structure, or leaves it zeroed if the child is still running.
        let (result, ended) = unsafe {
            let mut info: libc::siginfo_t = std::mem::zeroed();
            let result = libc::waitid(libc::P_PID, self.child.id(), &raw mut info, flags);
            // While the fake clock is being installed, waitid can also return a ptrace stop.
            let ends = [libc::CLD_EXITED, libc::CLD_KILLED, libc::CLD_DUMPED];
            (result, ends.contains(&info.si_code))
        };
        Errno::result(result)
            .map(|_| ended)
            .map_err(|errno| self.system(errno.into()))
    }

    /// Kills descendants until a scan finds none, then reaps the process.
    fn reap(
        &mut self,
        start: Instant,
        killed: &mut BTreeSet<i32>,
    ) -> Result<ExitStatus, ProcessError> {
        loop {
            let members = self.scan()?;
            for member in &members {
                let signalled = member.signal(Signal::SIGKILL);
                signalled.map_err(|error| self.system(error))?;
                killed.insert(member.pid);
            }
            if members.is_empty() {
                let status = self.child.try_wait().map_err(|error| self.system(error))?;
                if let Some(status) = status {
                    return Ok(status);
                }
            }
            self.check_time(Signal::SIGKILL, start, &members)?;
        }
    }

    /// Counts the processes that have the clock's page mapped.
    pub fn clocked(&self, clock: &Clock) -> Result<Clocked, ProcessError> {
        let members = self.scan()?;
        let by_it = members.iter().filter(|member| clock.is_of(member.pid));
        Ok(Clocked {
            clocked: by_it.count(),
            processes: members.len(),
        })
    }

    fn scan(&self) -> Result<Vec<Member>, ProcessError> {
        self.tree
            .scan(self.pid())
            .map_err(|error| self.system(error))
    }

    /// Sleeps until the next scan. Once time is up, returns an error that lists the `seen` states.
    fn check_time(
        &self,
        signal: Signal,
        start: Instant,
        seen: &[Member],
    ) -> Result<(), ProcessError> {
        let waited = start.elapsed();
        if waited > SIGNAL_EFFECT_MAX {
            let seen: Vec<_> = seen.iter().map(Member::to_string).collect();
            return Err(ProcessError::NoEffect {
                pid: self.pid(),
                signal: signal.as_str(),
                waited_ms: waited.as_millis(),
                seen: seen.join(", "),
            });
        }
        std::thread::sleep(POLL_INTERVAL);
        Ok(())
    }

    fn system(&self, error: io::Error) -> ProcessError {
        ProcessError::System {
            pid: self.pid(),
            error,
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.kill();
    }
}
