//! Starts a process in a node's namespaces, on the host's files or in a container.

use std::ffi::OsString;
use std::fs::{File, OpenOptions};
use std::io::{self, IsTerminal};
use std::os::fd::{AsRawFd, BorrowedFd, OwnedFd, RawFd};
use std::os::unix::process::CommandExt;
use std::panic::resume_unwind;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::thread;

use nix::errno::Errno;

use super::log_pipe::LogPipe;
use super::tree::{Entry, Tree, while_switching_users};
use super::user::User;
use super::{Process, ProcessError};
use crate::host::clock::Clock;
use crate::host::container::{self, Inside, Steps};
use crate::host::disk::Syncs;
use crate::host::fabric::Diversion;
use crate::host::listener::{Installer, Intercepted, Interceptors};
use crate::host::view::View;
use crate::host::{shortage, terminal};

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
    /// The virtual disk that the process's `sync` and `syncfs` reach.
    pub syncs: Option<Syncs>,
    /// The user that the process appears to run as; the current user if `None`.
    pub user: Option<User>,
    /// Its host name and its fixed paths, outside a container.
    pub view: View,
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
            syncs: None,
            user: None,
            view: View::default(),
        }
    }

    /// Starts the process and returns after its exec has succeeded.
    pub fn start(&self) -> Result<Process, ProcessError> {
        let stdout = log(self.stdout.as_deref())?;
        let streams = [Stdio::null(), stdout, log(self.stderr.as_deref())?];
        self.execute(streams, None, false)
    }

    /// Like [`Spawn::start`], but also returns pipes for the process's stdin and stdout.
    pub fn start_piped(&self) -> Result<(Process, OwnedFd, OwnedFd), ProcessError> {
        let streams = [Stdio::piped(), Stdio::piped(), log(self.stderr.as_deref())?];
        let mut process = self.execute(streams, None, false)?;
        let input = process.child.stdin.take().expect("stdin is piped");
        let output = process.child.stdout.take().expect("stdout is piped");
        Ok((process, input.into(), output.into()))
    }

    /// Like [`Spawn::start`], in a container if one is given. `program` is then looked up there,
    /// `env` is the whole environment, and `inside` replaces `cwd` and `user`.
    pub fn start_maybe_in(&self, inside: Option<&Inside>) -> Result<Process, ProcessError> {
        let Some(launch) = inside.map(|it| it.launch) else {
            return self.start();
        };
        let mut logs = Vec::new();
        let mut pipe_to = |path: &Option<PathBuf>| {
            let Some(path) = path.clone() else {
                return Ok(Stdio::null());
            };
            let opened = append(&path).and_then(LogPipe::to);
            let (pipe, input) = opened.map_err(|error| ProcessError::Log { path, error })?;
            logs.push(pipe);
            Ok::<_, ProcessError>(input.into())
        };
        let streams = [
            if launch.keeps_input { Stdio::piped() } else { Stdio::null() },
            pipe_to(&self.stdout)?,
            pipe_to(&self.stderr)?,
        ];
        let mut process = self.execute(streams, inside, launch.has_terminal)?;
        if let Some(terminal) = &process.terminal {
            let path = self.stdout.clone().unwrap_or_else(|| "/dev/null".into());
            let pipe = append(&path).and_then(|log| LogPipe::between(terminal.try_clone()?, log));
            logs.push(pipe.map_err(|error| ProcessError::Log { path, error })?);
        }
        process.logs = logs;
        Ok(process)
    }

    /// Like [`Spawn::start_maybe_in`], with this stdin, stdout and stderr. If stdin is a terminal
    /// that no session has, it becomes the controlling terminal.
    pub fn start_with(
        &self,
        streams: [OwnedFd; 3],
        inside: Option<&Inside>,
    ) -> Result<Process, ProcessError> {
        let has_terminal = streams[0].is_terminal();
        self.execute(streams.map(Stdio::from), inside, has_terminal)
    }

    fn execute(
        &self,
        streams: [Stdio; 3],
        inside: Option<&Inside>,
        has_terminal: bool,
    ) -> Result<Process, ProcessError> {
        let cannot_start = |error| self.cannot_start(error);
        let tree = Tree::new()?;
        if inside.is_some() && tree.mark().is_some() {
            let problem = io::Error::other("a container needs namespaces");
            return Err(cannot_start(problem));
        }
        let steps = inside.map(Inside::steps).transpose();
        let steps = steps.map_err(cannot_start)?;
        let network = self.namespace.map(|fd| fd.as_raw_fd());
        let entry = tree.entry();
        let interceptors = self.interceptors(inside);
        let watch = self.clock.map(|clock| clock.watch(interceptors.clone()));
        let watch = watch.transpose()?;
        let intercepted = if watch.is_none() { interceptors.begin()? } else { None };
        let by_watch = watch.as_ref().map(|watch| watch.installer());
        let installer = by_watch.or_else(|| intercepted.as_ref().map(Intercepted::installer));
        let user = self.user.clone().filter(|_| inside.is_none());
        let host_name = self.view.host_name.clone();
        let prepare = move || {
            prepare(network, &entry, has_terminal)?;
            set_host_name(host_name.as_deref(), &entry)?;
            steps.as_ref().map_or(Ok(()), Steps::while_privileged)?;
            user.as_ref().map_or(Ok(()), User::enter)?;
            installer.as_ref().map_or(Ok(()), Installer::install)?;
            steps.as_ref().map_or(Ok(()), Steps::become_user)
        };
        let mut terminal = None;
        let spawn = |mut command: Command| {
            let [stdin, stdout, stderr] = streams;
            command.stdin(stdin).stdout(stdout).stderr(stderr);
            if inside.is_some_and(|it| it.launch.has_terminal) {
                terminal = Some(terminal::attach(&mut command)?);
            }
            command.envs(self.env.iter().map(|(name, value)| (name, value)));
            command.envs(tree.mark().map(|mark| (mark.name, &mark.value)));
            // SAFETY: in a threaded process, only system calls are safe between fork and exec, and
            // `prepare` does nothing else. All descriptors stay open until the child's exec.
            unsafe { command.args(&self.args).pre_exec(prepare) }.spawn()
        };
        let started = match inside {
            None if self.view.paths.is_empty() => spawn(self.command()),
            None => on_own_thread(|| self.view.enter().and_then(|()| spawn(self.command()))),
            Some(inside) => self.spawn_in(inside, spawn),
        };
        let started = started.map(|child| Process {
            child,
            tree,
            status: None,
            stop_signal: inside.map(|inside| inside.stop_signal),
            has_init: inside.is_some_and(|it| it.launch.has_init),
            terminal,
            logs: Vec::new(),
        });
        if let Some(watch) = watch {
            let has_ended = |process: &Process| process.has_ended().unwrap_or(true);
            // Report a clock error first, because it explains why the exec failed.
            watch.first_program(|| started.as_ref().is_ok_and(has_ended))?;
        }
        let answered = intercepted.map_or(Ok(()), Intercepted::answer_for);
        answered.inspect_err(|refused| shortage::note(refused.clone()))?;
        started
            .inspect_err(shortage::note_failed_start)
            .map_err(cannot_start)
    }

    fn cannot_start(&self, error: io::Error) -> ProcessError {
        let program = self.program.clone();
        ProcessError::Start { program, error }
    }

    fn interceptors(&self, inside: Option<&Inside>) -> Interceptors {
        Interceptors::default()
            .with(self.diversion.clone())
            .with(self.syncs.clone())
            .with(inside.and_then(Inside::switches))
    }

    fn command(&self) -> Command {
        let mut command = Command::new(&self.program);
        if let Some(cwd) = &self.cwd {
            command.current_dir(cwd);
        }
        command
    }

    fn spawn_in(
        &self,
        inside: &Inside,
        spawn: impl FnOnce(Command) -> io::Result<Child> + Send,
    ) -> io::Result<Child> {
        let work = || {
            inside.enter(self.namespace)?;
            let path = self.env.iter().rev().find(|(name, _)| name == "PATH");
            let path = path.map(|(_, path)| path.as_os_str()).unwrap_or_default();
            let mut command = Command::new(container::find_program(&self.program, path)?);
            command.arg0(&self.program).env_clear();
            while_switching_users(|| spawn(command)).map_err(|error| match error.kind() {
                io::ErrorKind::NotFound => io::Error::other("the container lacks its interpreter"),
                _ => error,
            })
        };
        on_own_thread(work).map_err(|error| inside.way_in.cause_of(error))
    }
}

/// Calls `work` on a temporary thread, because a thread cannot leave a container or a view.
fn on_own_thread(work: impl FnOnce() -> io::Result<Child> + Send) -> io::Result<Child> {
    thread::scope(|scope| {
        let thread = thread::Builder::new().spawn_scoped(scope, work)?;
        thread.join().unwrap_or_else(|panic| resume_unwind(panic))
    })
}

/// Checks that the host supports fake clocks by running `true` with `clock`.
pub fn try_clock(clock: &Clock) -> Result<(), ProcessError> {
    let program = Spawn {
        clock: Some(clock),
        ..Spawn::new("true")
    };
    program.start().map(drop)
}

fn append(path: &Path) -> io::Result<File> {
    OpenOptions::new().create(true).append(true).open(path)
}

fn log(path: Option<&Path>) -> Result<Stdio, ProcessError> {
    let Some(path) = path else {
        return Ok(Stdio::null());
    };
    append(path)
        .map(Stdio::from)
        .map_err(|error| ProcessError::Log {
            path: path.to_owned(),
            error,
        })
}

/// Runs in the child between fork and exec, so it may only make system calls.
fn prepare(network: Option<RawFd>, tree: &Entry, has_terminal: bool) -> io::Result<()> {
    // SAFETY: these calls do not access our memory. A bad descriptor only causes an error.
    unsafe {
        if let Some(fd) = network {
            Errno::result(libc::setns(fd, libc::CLONE_NEWNET))?;
        }
        match tree {
            Entry::Namespace(fd) => {
                Errno::result(libc::setns(*fd, libc::CLONE_NEWUTS)).map(drop)?
            }
            Entry::Limit(limit) => limit.set(),
        }
        Errno::result(libc::setsid())?;
        if has_terminal {
            // This fails if the terminal belongs to another session. It then works as a plain file.
            libc::ioctl(libc::STDIN_FILENO, libc::TIOCSCTTY, 0);
        }
        // Ignored signals stay ignored across exec, so restore the defaults.
        for signal in 1..=libc::SIGSYS {
            if signal != libc::SIGKILL && signal != libc::SIGSTOP {
                libc::signal(signal, libc::SIG_DFL);
            }
        }
        close_inherited()
    }
}

/// Does nothing without a namespace, where it would rename the host.
fn set_host_name(name: Option<&str>, tree: &Entry) -> io::Result<()> {
    match (name, tree) {
        (Some(name), Entry::Namespace(_)) => Ok(nix::unistd::sethostname(name)?),
        _ => Ok(()),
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
