//! Identifies our processes on hosts without namespaces. The mark is an environment variable that
//! children inherit. A child may clear its environment, or overwrite it with its title, so a node's
//! processes also inherit a unique value of `RLIMIT_LOCKS`, which Linux has not enforced since 2.4.

use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::Path;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::sys::resource::{RLIM_INFINITY, Resource, getrlimit, setrlimit};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

/// The variables that mark the processes of a run and of a single node.
pub const RUN: &str = "FAULTBENCH_RUN";
pub const NODE: &str = "FAULTBENCH_NODE_PROCESS";

/// How long killed processes may take to exit.
const GONE_WITHIN: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(1);

/// An environment variable with a unique value.
#[derive(Debug, Clone)]
pub struct Mark {
    pub name: &'static str,
    pub value: String,
}

/// A mark in the form of a soft limit on file locks.
#[derive(Debug, Clone, Copy)]
pub struct Limit(u64);

impl Limit {
    /// Marks this process, unless its hard limit forbids that. This only makes system calls.
    pub fn set(self) {
        if let Ok((_, RLIM_INFINITY)) = getrlimit(Resource::RLIMIT_LOCKS) {
            let _ = setrlimit(Resource::RLIMIT_LOCKS, self.0, RLIM_INFINITY);
        }
    }

    /// Whether the process at this /proc path has the mark, whoever its user is.
    pub fn is_on(self, process: &Path) -> bool {
        let limits = fs::read_to_string(process.join("limits")).unwrap_or_default();
        let locks = limits
            .lines()
            .find_map(|it| it.strip_prefix("Max file locks"));
        locks.and_then(|it| it.split_whitespace().next()?.parse().ok()) == Some(self.0)
    }
}

fn is_living_child(process: &Path) -> bool {
    let lives = field(process, 0).is_some_and(|state| !matches!(&*state, "Z" | "X"));
    lives && field(process, 1) == Some(std::process::id().to_string())
}

/// Whether the process is in the session of `leader`. This check finds even a process that has lost
/// its marks.
pub fn is_in_session(process: &Path, leader: i32) -> bool {
    field(process, 3) == Some(leader.to_string())
}

/// Reads a `proc_pid_stat(5)` field: state (0), parent (1), process group (2) or session (3).
fn field(process: &Path, place: usize) -> Option<String> {
    let stat = fs::read(process.join("stat")).ok()?;
    let stat = String::from_utf8_lossy(&stat);
    // The process name before these fields may contain any character.
    let (_, fields) = stat.rsplit_once(')')?;
    fields
        .split_ascii_whitespace()
        .nth(place)
        .map(str::to_owned)
}

impl Mark {
    pub fn new(name: &'static str) -> Mark {
        static MADE: AtomicU32 = AtomicU32::new(0);
        let number = MADE.fetch_add(1, Ordering::Relaxed);
        let since = std::time::UNIX_EPOCH.elapsed().unwrap_or_default();
        Mark {
            name,
            value: format!("{}-{number}-{}", std::process::id(), since.as_nanos()),
        }
    }

    /// Whether the process at this /proc path has the mark. Returns false if the environment is
    /// unreadable, because the process then belongs to another user.
    pub fn is_on(&self, process: &Path) -> bool {
        let wanted = format!("{}={}", self.name, self.value);
        let environment = fs::read(process.join("environ")).unwrap_or_default();
        let mut words = environment.split(|byte| *byte == 0);
        words.any(|word| word == wanted.as_bytes())
    }

    /// The limit that stands for this mark. It is too high to mean anything else.
    pub fn as_limit(&self) -> Limit {
        let mut hasher = DefaultHasher::new();
        self.value.hash(&mut hasher);
        Limit(hasher.finish() >> 2 | 1 << 62)
    }

    /// Kills marked processes until none is left or the timeout expires. A child shows no mark
    /// until it calls exec, so this also kills all our children, including adopted orphans.
    pub fn kill_all(&self) {
        let start = Instant::now();
        while self.kill_once() && start.elapsed() < GONE_WITHIN {
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    /// Returns whether any process was found.
    fn kill_once(&self) -> bool {
        let mut any = false;
        for entry in fs::read_dir("/proc").into_iter().flatten().flatten() {
            let Ok(pid) = entry.file_name().to_string_lossy().parse() else {
                continue;
            };
            if self.is_on(&entry.path()) || is_living_child(&entry.path()) {
                any |= kill(Pid::from_raw(pid), Signal::SIGKILL) != Err(Errno::ESRCH);
            }
        }
        any
    }
}
