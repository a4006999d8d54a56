//! The threads of a traced process and its descendants, and whether all of them are idle.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};
use std::{fs, io};

use nix::sys::signal::{Signal, kill};
use nix::time::ClockId;
use nix::unistd::Pid;

use super::calls::Call;
use super::counter::Counter;
use super::install;
use super::thread::{State, Thread};
use crate::host::clock::image::Image;
use crate::host::clock::tracee;

/// After this much CPU time, we stop waiting for a tree to become idle. CPU time, unlike real time,
/// does not depend on the host's load.
const BUSY_CPU_MAX: Duration = Duration::from_millis(100);
/// The corresponding limit in real time, for a tree that is blocked on a disk or keeps forking.
const BUSY_REAL_MAX: Duration = Duration::from_secs(5);

/// The number of yields after each input or timer that do not wait for the next time step. A yield
/// is a sleep of a few microseconds. Go's runtime yields when it hands work to another thread.
const PROMPT_YIELDS: u32 = 2;
/// A program that keeps yielding is probably polling, so each further yield lasts this much longer
/// than the previous one.
const YIELD_DELAY_STEP: Duration = Duration::from_millis(3);
const YIELD_DELAY_MAX: Duration = Duration::from_millis(10);

const EXIT_WITHIN: Duration = Duration::from_secs(5);

/// The signal number that ptrace reports when a system call returns.
const CALL_RETURNS: i32 = libc::SIGTRAP | 0x80;

/// Dropping a tree kills its processes.
pub struct Tree {
    root: i32,
    threads: BTreeMap<i32, Thread>,
    /// The thread and wait status of each ptrace stop that has not been handled yet.
    stops: Vec<(i32, i32)>,
    /// Threads in which to install the clock when their exec returns.
    executing: BTreeSet<i32>,
    has_filter: bool,
    is_paused: bool,
    /// When the tree was woken; `None` while the tree is known to be idle.
    woken: Option<Instant>,
    cpu_time_when_idle: Duration,
    /// How often threads have yielded since the last input or timer.
    yields: u32,
}

impl Tree {
    pub fn new(root: i32) -> io::Result<Tree> {
        Ok(Tree {
            root,
            threads: [(root, Thread::new(root)?)].into(),
            stops: Vec::new(),
            executing: BTreeSet::new(),
            has_filter: false,
            is_paused: false,
            woken: Some(Instant::now()),
            cpu_time_when_idle: Duration::ZERO,
            yields: 0,
        })
    }

    fn wake(&mut self) {
        self.woken.get_or_insert_with(Instant::now);
    }

    pub fn note_input(&mut self) {
        self.yields = 0;
        self.wake();
    }

    /// Stops the threads, and returns the numbers of processes and threads. The resulting ptrace
    /// stops are not handled until the tree resumes.
    pub fn pause(&mut self) -> (usize, usize) {
        self.is_paused = true;
        let stopped = self
            .threads
            .values()
            .filter(|thread| thread.tracee.interrupt().is_ok());
        (self.processes().count(), stopped.count())
    }

    pub fn resume(&mut self) {
        self.is_paused = false;
        self.woken = Some(Instant::now());
    }

    pub fn next_deadline(&self) -> Option<Duration> {
        let delay =
            (YIELD_DELAY_STEP * self.yields.saturating_sub(PROMPT_YIELDS)).min(YIELD_DELAY_MAX);
        let of = |thread: &Thread| Some(thread.deadline? + delay * u32::from(thread.is_yielding));
        self.threads
            .values()
            .filter_map(of)
            .min()
            .filter(|_| !self.is_paused)
    }

    pub fn end_waits(&mut self, now: Duration) {
        let is_due = |deadline: Option<Duration>| deadline.is_some_and(|at| at <= now);
        if !is_due(self.next_deadline()) {
            return;
        }
        self.yields = self.yields.saturating_add(1);
        for thread in self
            .threads
            .values_mut()
            .filter(|thread| is_due(thread.deadline))
        {
            if !thread.is_yielding {
                self.yields = 0;
            }
            thread.end_wait();
        }
        self.wake();
    }

    /// Ends the earliest yield, unless the tree has already yielded [`PROMPT_YIELDS`] times.
    /// Returns whether a yield was ended.
    pub fn end_prompt_yield(&mut self, counter: &Counter) -> bool {
        if self.yields >= PROMPT_YIELDS || self.is_paused {
            return false;
        }
        let yielding = self
            .threads
            .values_mut()
            .filter(|thread| thread.is_yielding);
        let first = yielding
            .filter_map(|thread| Some((thread.deadline?, thread)))
            .min_by_key(|(deadline, _)| *deadline);
        let Some((deadline, thread)) = first else {
            return false;
        };
        counter.advance_to(deadline);
        thread.end_wait();
        self.yields += 1;
        self.wake();
        true
    }

    /// Queues a ptrace stop and returns true if the stopped thread belongs to this tree.
    pub fn claim(&mut self, stop: (i32, i32)) -> bool {
        let is_ours = self.threads.contains_key(&stop.0);
        if is_ours {
            self.stops.push(stop);
            self.wake();
        }
        is_ours
    }

    /// Fails with the reason if the tree cannot be fast-forwarded.
    pub fn handle_stops(&mut self, counter: &Counter, image: &Image) -> Result<(), String> {
        while !self.is_paused
            && let Some((id, status)) = self.stops.pop()
        {
            match self.handle(id, status, counter, image) {
                Err(error) if error.kind() == io::ErrorKind::Unsupported => {
                    return Err(error.to_string());
                }
                // Report the error only if the thread still exists. It may have been killed.
                Err(error) if tracee::Tracee::among_others(id).registers().is_ok() => {
                    return Err(format!("cannot fast-forward the program's clock: {error}"));
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn handle(&mut self, id: i32, status: i32, counter: &Counter, image: &Image) -> io::Result<()> {
        let Some(thread) = self.threads.get_mut(&id) else {
            return Ok(());
        };
        match (status >> 8, status & 0xff) {
            (libc::PTRACE_EVENT_SECCOMP, _) => {
                let call = Call {
                    thread: id,
                    registers: thread.tracee.registers()?,
                };
                if let Some(feature) = call.needs_real_time() {
                    let reason = format!("the program uses {feature}");
                    return Err(io::Error::new(io::ErrorKind::Unsupported, reason));
                }
                thread.enter(call, counter)?;
            }
            (libc::PTRACE_EVENT_CLONE | libc::PTRACE_EVENT_FORK | libc::PTRACE_EVENT_VFORK, _) => {
                let new = Thread::new(thread.tracee.new_thread()?)?;
                thread.tracee.resume(0)?;
                self.threads.insert(new.tracee.pid(), new);
            }
            (libc::PTRACE_EVENT_EXEC, _) => {
                *thread = Thread::new(id)?;
                self.executing.insert(id);
                thread.tracee.finish_call()?;
            }
            (0, CALL_RETURNS) if self.executing.remove(&id) => {
                install::clock(&mut thread.tracee, counter, image, !self.has_filter)?;
                self.has_filter = true;
                thread.tracee.resume(0)?;
            }
            (0, CALL_RETURNS) => thread.leave(counter.now())?,
            (0, signal) => thread.deliver(signal)?,
            _ => thread.tracee.resume(0)?,
        }
        Ok(())
    }

    /// Whether every thread is blocked. One thread can wake another while we scan them, so we trust
    /// the scan only if the tree used no CPU time during it.
    pub fn is_idle(&mut self) -> bool {
        if self.woken.is_none() || self.is_paused {
            return true;
        }
        let before = self.cpu_time();
        let active = self
            .threads
            .iter()
            .find_map(|(id, thread)| match thread.state() {
                State::Busy => Some((*id, State::Busy)),
                // Reaping a process wakes its parent, so the tree is not idle yet.
                State::Exited if *id != self.root && reap(*id) => Some((*id, State::Exited)),
                State::Exited | State::Blocked => None,
            });
        if let Some((id, State::Exited)) = active {
            self.threads.remove(&id);
        } else if active.is_none() && self.cpu_time() == before {
            (self.woken, self.cpu_time_when_idle) = (None, before);
        }
        self.woken.is_none()
    }

    /// Whether the tree has been busy for so long that it may be spinning on the clock.
    pub fn stays_busy(&self) -> bool {
        self.cpu_time() > self.cpu_time_when_idle + BUSY_CPU_MAX
            || self
                .woken
                .is_some_and(|woken| woken.elapsed() > BUSY_REAL_MAX)
    }

    fn processes(&self) -> impl Iterator<Item = Pid> {
        let leaders = self
            .threads
            .iter()
            .filter(|(id, thread)| **id == thread.process);
        leaders.map(|(id, _)| Pid::from_raw(*id))
    }

    fn cpu_time(&self) -> Duration {
        let of = |process| ClockId::pid_cpu_clock_id(process).ok()?.now().ok();
        self.processes().filter_map(of).map(Duration::from).sum()
    }
}

impl Drop for Tree {
    /// Kills and reaps the threads: a traced thread remains a zombie until its tracer reaps it.
    fn drop(&mut self) {
        let begun = Instant::now();
        for process in self.processes() {
            // The process has not been reaped, so its pid cannot have been reused.
            let _ = kill(process, Signal::SIGKILL);
        }
        for process in self.processes() {
            // List the threads from /proc, because ptrace may not have reported new threads yet.
            let threads = fs::read_dir(format!("/proc/{process}/task"))
                .into_iter()
                .flatten();
            let ids = threads.filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok());
            let mut left: Vec<i32> = ids.filter(|id| *id != self.root).collect();
            while !left.is_empty() && begun.elapsed() < EXIT_WITHIN {
                std::thread::sleep(Duration::from_micros(100));
                left.retain(|id| !reap(*id));
            }
        }
    }
}

/// Collects a thread's exit status. Returns whether the thread is gone.
fn reap(thread: i32) -> bool {
    let event = tracee::event(Some(thread), libc::WEXITED | libc::WNOHANG);
    !matches!(event, Ok((0, ..) | (_, libc::CLD_TRAPPED, _)))
}
