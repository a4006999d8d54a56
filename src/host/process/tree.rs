//! Finds all descendants of a process, even if they changed session, group or parent.
//!
//! The root process starts in a new UTS namespace (`uts_namespaces(7)`), which its descendants
//! inherit. We scan /proc for that namespace. The scan misses only processes that switch to another
//! UTS namespace, such as containers. Without namespaces, we look for an inherited mark.

use std::fmt;
use std::fs::{self, File};
use std::io;
use std::os::fd::{AsRawFd, OwnedFd, RawFd};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use nix::errno::Errno;
use nix::sched::{CloneFlags, unshare};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::host::capabilities::Capabilities;
use crate::host::mark::{self, Limit, Mark};
use crate::host::refused::Refused;
use crate::host::shortage;

/// How long a scan waits for a process that is switching users.
const HIDDEN_MS_MAX: usize = 2000;

static SWITCHING: AtomicUsize = AtomicUsize::new(0);

/// Runs `start`, whose child switches users. For a moment, a scan cannot inspect that child.
pub(super) fn while_switching_users<T>(start: impl FnOnce() -> T) -> T {
    SWITCHING.fetch_add(1, Ordering::SeqCst);
    let started = start();
    SWITCHING.fetch_sub(1, Ordering::SeqCst);
    started
}

/// Identifies the processes of a tree.
#[derive(Debug)]
pub(super) enum Tree {
    /// `held` keeps the namespace open, so that its inode `number` is not reused for another tree.
    Namespace {
        held: OwnedFd,
        number: u64,
    },
    Marked(Mark),
}

/// What the root process takes on, between fork and exec, to belong to its tree.
pub(super) enum Entry {
    Namespace(RawFd),
    Limit(Limit),
}

/// A living process of a tree.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Member {
    pub pid: i32,
    pub threads: usize,
    /// Threads stopped by a signal.
    stopped: usize,
    /// Threads in uninterruptible sleep.
    waiting: usize,
    /// Threads that run, or wait for a CPU.
    runnable: usize,
}

impl Tree {
    /// A tree without processes.
    pub(super) fn new() -> Result<Tree, Refused> {
        // Use a temporary thread, because `unshare` moves the caller into the new namespace.
        let made = std::thread::scope(|scope| scope.spawn(make_namespace).join());
        made.expect("creating a namespace does not panic")
    }

    pub(super) fn entry(&self) -> Entry {
        match self {
            Tree::Namespace { held, .. } => Entry::Namespace(held.as_raw_fd()),
            Tree::Marked(mark) => Entry::Limit(mark.as_limit()),
        }
    }

    /// The mark to add to the root process's environment.
    pub(super) fn mark(&self) -> Option<&Mark> {
        match self {
            Tree::Namespace { .. } => None,
            Tree::Marked(mark) => Some(mark),
        }
    }

    /// Lists the tree's live processes. `first` is the root, which may have exited. The scan can
    /// miss a process that starts meanwhile. Fails if a process's namespace cannot be read.
    pub(super) fn scan(&self, first: i32) -> io::Result<Vec<Member>> {
        let mut members = Vec::new();
        for entry in fs::read_dir("/proc")? {
            let path = entry?.path();
            if let Some(pid) = number(&path)
                && self.has(&path, first)?
            {
                members.extend(Member::of(pid, &path));
            }
        }
        Ok(members)
    }

    fn has(&self, process: &Path, first: i32) -> io::Result<bool> {
        let is_in = |of: &Path| -> io::Result<bool> {
            match self {
                Tree::Namespace { number, .. } => {
                    Ok(fs::metadata(of.join("ns/uts"))?.ino() == *number)
                }
                Tree::Marked(mark) => Ok(mark::is_in_session(of, first)
                    || mark.as_limit().is_on(of)
                    || mark.is_on(of)),
            }
        };
        let is_denied = |error: &io::Error| error.kind() == io::ErrorKind::PermissionDenied;
        let mut waited_ms = 0;
        let found = loop {
            let may_be_hidden = SWITCHING.load(Ordering::SeqCst) > 0 && waited_ms < HIDDEN_MS_MAX;
            match is_in(process) {
                Err(error) if may_be_hidden && is_denied(&error) && is_alive(process) => {
                    std::thread::sleep(Duration::from_millis(1));
                }
                found => break found,
            }
            waited_ms += 1;
        };
        match found {
            // An exited main thread has no namespace, but other threads may still be running.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                Ok(threads(process).any(|thread| is_in(&thread).unwrap_or(false)))
            }
            // A permission error is harmless if the process has just exited.
            Err(_) if !is_alive(process) => Ok(false),
            Err(error) if is_denied(&error) => {
                let call = format!("inspecting {}", process.display());
                let meaning = "cannot track a process that has switched users or is not dumpable";
                let refused = Refused::tracing(&call, Errno::EACCES, meaning);
                if !Capabilities::may_trace_all() {
                    shortage::note(refused.clone());
                }
                Err(io::Error::new(error.kind(), refused))
            }
            Err(error) => {
                let problem = format!("cannot inspect {}: {error}", process.display());
                Err(io::Error::new(error.kind(), problem))
            }
            found => found,
        }
    }
}

fn make_namespace() -> Result<Tree, Refused> {
    let meaning = "cannot track a node's processes";
    // Without a PID namespace, /proc also lists unrelated processes. Even root cannot read some of
    // their namespaces, so identify the node's processes by a mark instead.
    let has_strangers = std::env::var_os(mark::RUN).is_some();
    if has_strangers || unshare(CloneFlags::CLONE_NEWUTS).is_err() {
        return Ok(Tree::Marked(Mark::new(mark::NODE)));
    }
    let path = "/proc/thread-self/ns/uts";
    let held = File::open(path).and_then(|file| Ok((file.metadata()?.ino(), file)));
    let (number, held) =
        held.map_err(|error| Refused::io(&format!("open({path})"), &error, meaning))?;
    Ok(Tree::Namespace {
        held: held.into(),
        number,
    })
}

impl Member {
    /// `None` if the process has no live threads.
    fn of(pid: i32, process: &Path) -> Option<Member> {
        let states = living_threads(process);
        let count = |wanted| states.iter().filter(|&&state| state == wanted).count();
        (!states.is_empty()).then(|| Member {
            pid,
            threads: states.len(),
            stopped: count('T'),
            waiting: count('D'),
            runnable: count('R'),
        })
    }

    pub(super) fn is_busy(&self) -> bool {
        self.runnable + self.waiting > 0
    }

    /// Whether SIGSTOP has taken effect. A thread blocked in the kernel counts as stopped, because
    /// it stops before it returns to user space. For example, a vfork(2) parent stays blocked while
    /// its child is stopped.
    pub(super) fn is_stopped(&self) -> bool {
        // The first thread to handle the signal stops all other threads. In a multi-threaded
        // process, the signal has therefore taken effect only if at least one thread is stopped.
        let taken = self.stopped > 0 || self.threads == 1;
        taken && self.stopped + self.waiting == self.threads
    }

    pub(super) fn is_resumed(&self) -> bool {
        self.stopped == 0
    }

    /// Sends a signal. Does nothing if the process has exited.
    pub(super) fn signal(&self, signal: Signal) -> io::Result<()> {
        match kill(Pid::from_raw(self.pid), signal) {
            Err(Errno::ESRCH) => Ok(()),
            result => Ok(result?),
        }
    }
}

impl fmt::Display for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Member {
            pid,
            threads,
            stopped,
            ..
        } = self;
        write!(f, "{stopped} of {threads} threads of {pid} are stopped")
    }
}

/// The /proc directories of a process's threads. Empty if the process is gone.
pub(super) fn threads(process: &Path) -> impl Iterator<Item = PathBuf> {
    let threads = fs::read_dir(process.join("task")).into_iter().flatten();
    threads.filter_map(|thread| Some(thread.ok()?.path()))
}

fn number(path: &Path) -> Option<i32> {
    path.file_name()?.to_str()?.parse().ok()
}

fn is_alive(process: &Path) -> bool {
    !living_threads(process).is_empty()
}

/// The states of a process's threads, excluding zombies.
fn living_threads(process: &Path) -> Vec<char> {
    let states = threads(process).filter_map(|thread| state(&thread));
    states.filter(|state| !matches!(state, 'Z' | 'X')).collect()
}

/// A thread's state from `proc_pid_stat(5)`; `None` if the thread is gone.
fn state(thread: &Path) -> Option<char> {
    parse_state(&fs::read(thread.join("stat")).ok()?)
}

/// Parses `pid (name) state …`. The name may contain any character, including parentheses.
pub(in crate::host) fn parse_state(stat: &[u8]) -> Option<char> {
    let end_of_name = stat.iter().rposition(|&byte| byte == b')')?;
    Some(char::from(*stat.get(end_of_name + 2)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_unusual_process_names() {
        assert_eq!(parse_state(b"7 (sh) S 1 7 7 0"), Some('S'));
        assert_eq!(parse_state(b"7 (a) R 9 (b) T 1 42 7"), Some('T'));
        assert_eq!(parse_state(b"7 (\xff\n) Z 1 8"), Some('Z'));
        assert_eq!(parse_state(b"7 (sh)"), None);
        assert_eq!(parse_state(b""), None);
    }

    #[test]
    fn a_process_is_stopped_once_no_thread_can_run() {
        let stopped = |threads, stopped, waiting| {
            let member = Member {
                pid: 1,
                threads,
                stopped,
                waiting,
                runnable: 0,
            };
            member.is_stopped()
        };
        assert!(stopped(2, 2, 0) && stopped(1, 0, 1) && stopped(3, 1, 2));
        assert!(!stopped(2, 1, 0) && !stopped(2, 0, 2) && !stopped(1, 0, 0));
    }
}
