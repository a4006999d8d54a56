//! Starts, kills, pauses and resumes a node's process, verifying each signal's effect in /proc. The
//! process runs in the node's network namespace and in its own session.
//!
//! Each signal also goes to all descendants, even if they are in another session or process group.

mod resources;
pub(super) mod tree;
mod user;

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::OpenOptions;
use std::io;
use std::os::fd::{AsRawFd, BorrowedFd, OwnedFd, RawFd};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::sys::signal::Signal;

use super::clock::Clock;
use super::fabric::{Diversion, Diverted};
use super::listener::Installer;
use super::refused::Refused;
use tree::{Member, Tree};
pub use user::User;

/// How long to wait for a signal to take effect. A thread in uninterruptible sleep, such as during
/// disk I/O, handles signals only when it wakes.
const SIGNAL_EFFECT_MAX: Duration = Duration::from_secs(5);

const POLL_INTERVAL: Duration = Duration::from_micros(500);

/// A process to start. Its stdin is empty unless piped. It inherits the caller's environment, and
/// `env` adds or overrides variables.
#[derive(Debug, Clone)]
pub struct Spawn<'a> {
    pub program: PathBuf,
    pub args: Vec<OsString>,
    pub env: Vec<(OsString, OsString)>,
    /// Working directory; the caller's if `None`.
    pub cwd: Option<PathBuf>,
    /// Network namespace; the caller's if `None`.
    pub namespace: Option<BorrowedFd<'a>>,
    /// Files to append stdout and stderr to. Both may name the same file. `None` discards output.
    pub stdout: Option<PathBuf>,
    pub stderr: Option<PathBuf>,
    /// The wall clock of the process and its descendants; the host's if `None`.
    pub clock: Option<&'a Clock>,
    /// Redirects the process's connections on the loopback fabric.
    pub diversion: Option<Diversion>,
    /// The user that the process appears to run as; the current user if `None`.
    pub user: Option<User>,
}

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

impl<'a> Spawn<'a> {
    pub fn new(program: impl Into<PathBuf>) -> Spawn<'a> {
        Spawn {
            program: program.into(),
            args: Vec::new(),
            env: Vec::new(),
            cwd: None,
            namespace: None,
            stdout: None,
            stderr: None,
            clock: None,
            diversion: None,
            user: None,
        }
    }

    /// Starts the process and returns after its exec has succeeded.
    pub fn start(&self) -> Result<Process, ProcessError> {
        let mut command = Command::new(&self.program);
        command
            .stdin(Stdio::null())
            .stdout(log(self.stdout.as_deref())?);
        self.execute(command)
    }

    /// Like [`Spawn::start`], but also returns pipes for the process's stdin and stdout.
    pub fn start_piped(&self) -> Result<(Process, OwnedFd, OwnedFd), ProcessError> {
        let mut command = Command::new(&self.program);
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut process = self.execute(command)?;
        let input = process.child.stdin.take().expect("stdin is piped");
        let output = process.child.stdout.take().expect("stdout is piped");
        Ok((process, input.into(), output.into()))
    }

    fn execute(&self, mut command: Command) -> Result<Process, ProcessError> {
        command
            .args(&self.args)
            .envs(self.env.iter().map(|(name, value)| (name, value)))
            .stderr(log(self.stderr.as_deref())?);
        if let Some(cwd) = &self.cwd {
            command.current_dir(cwd);
        }
        let tree = Tree::new()?;
        let network = self.namespace.map(|fd| fd.as_raw_fd());
        if let Some(mark) = tree.mark() {
            command.env(mark.name, &mark.value);
        }
        let common = tree.namespace().map(|fd| fd.as_raw_fd());
        let watch = self.clock.map(|clock| clock.watch(self.diversion.clone()));
        let watch = watch.transpose()?;
        let diversion = self.diversion.as_ref().filter(|_| watch.is_none());
        let diverted = diversion.map(Diversion::begin).transpose()?;
        let by_watch = watch.as_ref().map(|watch| watch.installer());
        let installer = by_watch.or_else(|| diverted.as_ref().map(Diverted::installer));
        let user = self.user.clone();
        let prepare = move || {
            prepare(network, common)?;
            user.as_ref().map_or(Ok(()), User::enter)?;
            installer.as_ref().map_or(Ok(()), Installer::install)
        };
        // SAFETY: in a threaded process, only system calls are safe between fork and exec, and
        // `prepare` does nothing else. All descriptors stay open until the child has called exec.
        unsafe { command.pre_exec(prepare) };
        let started = command.spawn().map(|child| Process {
            child,
            tree,
            status: None,
        });
        if let Some(watch) = watch {
            let has_ended = |process: &Process| process.has_ended().unwrap_or(true);
            // Report a clock error first, because it explains why the exec failed.
            watch.first_program(|| started.as_ref().is_ok_and(has_ended))?;
        }
        if let Some(diverted) = diverted {
            diverted.answer_for()?;
        }
        started.map_err(|error| ProcessError::Start {
            program: self.program.clone(),
            error,
        })
    }
}

/// Checks that the host supports fake clocks by running `true` with `clock`.
pub fn try_clock(clock: &Clock) -> Result<(), ProcessError> {
    let program = Spawn {
        clock: Some(clock),
        ..Spawn::new("true")
    };
    program.start().map(drop)
}

fn log(path: Option<&Path>) -> Result<Stdio, ProcessError> {
    let Some(path) = path else {
        return Ok(Stdio::null());
    };
    let file = OpenOptions::new().create(true).append(true).open(path);
    file.map(Stdio::from).map_err(|error| ProcessError::Log {
        path: path.to_owned(),
        error,
    })
}

/// Runs in the child between fork and exec, so it may only make system calls.
fn prepare(network: Option<RawFd>, common: Option<RawFd>) -> io::Result<()> {
    // SAFETY: these calls do not access our memory. A bad descriptor only causes an error.
    unsafe {
        if let Some(fd) = network {
            Errno::result(libc::setns(fd, libc::CLONE_NEWNET))?;
        }
        if let Some(fd) = common {
            Errno::result(libc::setns(fd, libc::CLONE_NEWUTS))?;
        }
        Errno::result(libc::setsid())?;
        // Ignored signals stay ignored across exec, so restore the defaults.
        for signal in 1..=libc::SIGSYS {
            if signal != libc::SIGKILL && signal != libc::SIGSTOP {
                libc::signal(signal, libc::SIG_DFL);
            }
        }
        close_inherited()
    }
}

/// Sets close-on-exec on all descriptors except stdin, stdout and stderr. We cannot close them yet,
/// because the child needs one descriptor to report a failed exec to the parent.
unsafe fn close_inherited() -> io::Result<()> {
    let first = 3;
    // SAFETY: see `prepare`. An rlimit holds only integers, so zero is valid.
    unsafe {
        let flags = libc::CLOSE_RANGE_CLOEXEC as libc::c_int;
        if libc::close_range(first, libc::c_uint::MAX, flags) == 0 {
            return Ok(());
        }
        // Fallback for kernels before Linux 5.11.
        let mut limit: libc::rlimit = std::mem::zeroed();
        Errno::result(libc::getrlimit(libc::RLIMIT_NOFILE, &raw mut limit))?;
        for fd in first as libc::c_int..limit.rlim_cur.min(i32::MAX as u64) as libc::c_int {
            libc::fcntl(fd, libc::F_SETFD, libc::FD_CLOEXEC);
        }
    }
    Ok(())
}

/// A process and its descendants. Dropping this kills them all.
#[derive(Debug)]
pub struct Process {
    child: Child,
    tree: Tree,
    /// Set once the process has been reaped.
    status: Option<ExitStatus>,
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

impl Process {
    /// The process id, which is also the process group id and the session id.
    pub fn pid(&self) -> i32 {
        self.child.id() as i32
    }

    /// The command line from /proc, starting with the program.
    pub fn command(&self) -> Result<Vec<String>, ProcessError> {
        let path = format!("/proc/{}/cmdline", self.pid());
        let line = std::fs::read(path).map_err(|error| self.system(error))?;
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
            None => self.reap(start, &mut killed)?,
        };
        self.status = Some(status);
        Ok(Killed {
            status,
            ended_before,
            processes: killed.len(),
            took: start.elapsed(),
        })
    }

    /// Sends SIGTERM to the process and its descendants.
    pub fn ask_to_end(&self) -> Result<(), ProcessError> {
        self.signal(Signal::SIGTERM)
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
