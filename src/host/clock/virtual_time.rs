//! Fast-forwarding for unmodified programs: their shared clock skips ahead while they are all idle.
//!
//! Three parts keep a program's timers consistent with this clock:
//!
//! - `counter` answers the vDSO's wall clock and monotonic reads from the shared clock.
//! - `calls` and `thread` remove the timeout from each blocking system call, and end the call when
//!   the shared clock reaches the deadline. They use seccomp and ptrace.
//! - `tree` reads /proc to find out whether every thread is blocked.
//!
//! No wait ends before its deadline, and the clock never goes back. If a busy thread were mistaken
//! for an idle one, the program would only see a scheduling delay. Unsupported timers, such as
//! `timerfd`, cause an error, and the caller must then run the program in real time. Reads of the
//! CPU's time stamp counter and of file timestamps are not detected.

mod calls;
mod counter;
mod install;
mod thread;
mod tree;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use nix::sys::resource::{Resource, getrlimit, setrlimit};
use nix::sys::signal::{SigSet, Signal};

use super::image::Image;
use super::tracee::{self, Tracee};
use crate::host::refused::Refused;
use counter::Counter;
use tree::Tree;

/// How long to wait for a ptrace event before polling /proc again.
const POLL_AFTER_MIN: Duration = Duration::from_micros(30);
const POLL_AFTER_MAX: Duration = Duration::from_millis(2);

/// If a tree stays busy, `run_until_idle` returns after this long.
const BUSY_SLICE: Duration = Duration::from_micros(500);

/// Runs process trees on one shared clock. A tree is identified by the pid of its root. Use a
/// timekeeper only on the thread that created it, because ptrace is per thread.
pub struct Timekeeper {
    counter: Counter,
    image: Image,
    trees: BTreeMap<i32, Tree>,
    /// Holds a new thread's ptrace stop if it arrives before the parent's fork or clone event.
    unclaimed: Vec<(i32, i32)>,
}

impl Timekeeper {
    /// Starts the clock at zero. Fails if the host does not support fast-forwarding.
    pub fn new() -> Result<Timekeeper, Refused> {
        let (counter, image) = (Counter::new()?, counter::image()?);
        // Try to raise the limit, because each traced thread needs file descriptors.
        if let Ok((_, hard)) = getrlimit(Resource::RLIMIT_NOFILE) {
            let _ = setrlimit(Resource::RLIMIT_NOFILE, hard, hard);
        }
        // Block SIGCHLD so that `wait_for_event` can receive it. If blocking fails,
        // `wait_for_event` merely waits until its timeout.
        let _ = SigSet::from(Signal::SIGCHLD).thread_block();
        Ok(Timekeeper {
            counter,
            image,
            trees: BTreeMap::new(),
            unclaimed: Vec::new(),
        })
    }

    /// Traces a single-threaded child. The clock applies from the child's next exec.
    pub fn adopt(&mut self, root: i32) -> Result<(), Refused> {
        let options = libc::PTRACE_O_TRACEEXEC
            | libc::PTRACE_O_TRACECLONE
            | libc::PTRACE_O_TRACEFORK
            | libc::PTRACE_O_TRACEVFORK
            | libc::PTRACE_O_TRACESECCOMP
            | libc::PTRACE_O_TRACESYSGOOD
            | libc::PTRACE_O_EXITKILL;
        let meaning = "cannot control a node's timers";
        let tree = Tree::new(root).map_err(|error| Refused::io("open(/proc)", &error, meaning))?;
        let attached = Tracee::among_others(root).attach(options);
        attached.map_err(|errno| Refused::tracing("ptrace(PTRACE_SEIZE)", errno, meaning))?;
        self.trees.insert(root, tree);
        Ok(())
    }

    /// Kills a tree. The caller must reap the root process after this call, not before.
    pub fn kill(&mut self, root: i32) {
        self.trees.remove(&root);
    }

    /// Stops every thread of a tree. Returns the numbers of processes and threads.
    pub fn pause(&mut self, root: i32) -> (usize, usize) {
        self.trees.get_mut(&root).map_or((0, 0), Tree::pause)
    }

    pub fn resume(&mut self, root: i32) {
        if let Some(tree) = self.trees.get_mut(&root) {
            tree.resume();
        }
    }

    /// Notes that the caller may have woken the tree, for example by writing to its pipe.
    pub fn note_input(&mut self, root: i32) {
        if let Some(tree) = self.trees.get_mut(&root) {
            tree.note_input();
        }
    }

    /// The time on the shared clock. Each read by a program advances the clock slightly.
    pub fn now(&self) -> Duration {
        self.counter.now()
    }

    /// Moves the clock forward to `time`, unless it is already past that time.
    pub fn advance_to(&mut self, time: Duration) {
        self.counter.advance_to(time);
    }

    /// The earliest deadline of any waiting thread.
    pub fn next_deadline(&self) -> Option<Duration> {
        self.trees.values().filter_map(Tree::next_deadline).min()
    }

    /// Wakes the threads whose deadlines have passed, and runs the programs until all threads are
    /// blocked. Returns false if a tree stays busy; the clock should then follow real time. Fails
    /// with the reason if a program cannot be fast-forwarded.
    pub fn run_until_idle(&mut self) -> Result<bool, String> {
        let begun = Instant::now();
        for tree in self.trees.values_mut() {
            tree.end_waits(self.counter.now());
        }
        let mut last_stop = begun;
        loop {
            let had_stops = self.collect_stops();
            if had_stops {
                last_stop = Instant::now();
            }
            for tree in self.trees.values_mut() {
                tree.handle_stops(&self.counter, &self.image)?;
            }
            if had_stops && begun.elapsed() < BUSY_SLICE {
                continue;
            }
            let mut is_idle = true;
            let will_be_idle = self.trees.values_mut().any(|tree| {
                if tree.is_idle() && !tree.end_prompt_yield(&self.counter) {
                    return false;
                }
                is_idle = false;
                !tree.stays_busy()
            });
            if is_idle && self.collect_stops() {
                continue;
            }
            if is_idle || !will_be_idle && begun.elapsed() >= BUSY_SLICE {
                return Ok(is_idle);
            }
            wait_for_event((last_stop.elapsed() / 2).clamp(POLL_AFTER_MIN, POLL_AFTER_MAX));
        }
    }

    /// Hands each ptrace stop to its tree. Returns whether there were any new stops.
    fn collect_stops(&mut self) -> bool {
        let before = self.unclaimed.len();
        while let Ok((id @ 1.., _, status)) = tracee::event(None, libc::WSTOPPED | libc::WNOHANG) {
            self.unclaimed.push((id, status));
        }
        let has_new = self.unclaimed.len() > before;
        let trees = &mut self.trees;
        self.unclaimed
            .retain(|stop| !trees.values_mut().any(|tree| tree.claim(*stop)));
        has_new
    }
}

impl Drop for Timekeeper {
    fn drop(&mut self) {
        let _ = SigSet::from(Signal::SIGCHLD).thread_unblock();
    }
}

fn wait_for_event(timeout: Duration) {
    let signals = SigSet::from(Signal::SIGCHLD);
    let timeout = nix::sys::time::TimeSpec::from(timeout);
    // SAFETY: both references are valid, and the call accepts a null pointer for its result.
    unsafe { libc::sigtimedwait(signals.as_ref(), std::ptr::null_mut(), timeout.as_ref()) };
}
