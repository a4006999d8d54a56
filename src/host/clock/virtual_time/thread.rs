//! A traced thread and its current timed wait.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::time::Duration;

use nix::errno::Errno;

use super::calls::Call;
use super::counter::Counter;
use crate::host::clock::tracee::Tracee;
use crate::host::process::tree::parse_state;

/// Sleeps up to this length are emulated by keeping the thread in its ptrace stop. This avoids a
/// second stop, but delays the thread's signals until the sleep ends.
const HELD_SLEEP_MAX: Duration = Duration::from_millis(20);

/// Sleeps up to this length count as yields: their only purpose is to let other threads run.
const YIELD_MAX: Duration = Duration::from_micros(25);

/// The kernel's internal results for interrupted calls, which only a tracer sees.
const RESTARTS: std::ops::RangeInclusive<i64> = -516..=-512;
/// This result makes the kernel restart a call, or return EINTR if a signal handler runs.
const RESTART_UNLESS_HANDLED: i64 = -514;

pub enum State {
    /// Running, or waiting for a CPU or a disk.
    Busy,
    Blocked,
    Exited,
}

pub struct Thread {
    pub tracee: Tracee,
    pub process: i32,
    stat: File,
    syscall: File,
    /// When the current wait times out; `None` once the thread has been woken.
    pub deadline: Option<Duration>,
    /// Whether the current wait is a sleep of at most [`YIELD_MAX`].
    pub is_yielding: bool,
    /// The call in progress (with its original timeout argument) and its deadline.
    waiting: Option<(Call, Duration)>,
    /// The deadline of an interrupted call that the kernel is about to restart.
    restarting: Option<Duration>,
}

impl Thread {
    pub fn new(id: i32) -> io::Result<Thread> {
        let open = |name| File::open(format!("/proc/{id}/task/{id}/{name}"));
        Ok(Thread {
            tracee: Tracee::among_others(id),
            process: status(id, "Tgid:", 10).map_or(id, |process| process as i32),
            stat: open("stat")?,
            syscall: open("syscall")?,
            is_yielding: false,
            deadline: None,
            waiting: None,
            restarting: None,
        })
    }

    /// Whether the thread is kept in a ptrace stop to emulate a sleep.
    fn is_held(&self) -> bool {
        self.deadline.is_some() && self.waiting.is_none()
    }

    pub fn state(&self) -> State {
        if self.is_held() {
            return State::Blocked;
        }
        // We need both /proc files. `stat` wrongly shows a thread as sleeping if it was preempted
        // in a call such as wait4(2). `syscall` avoids this error, because a read of that file
        // waits until the thread leaves the run queue.
        let mut start = [0; 40];
        let length = self.syscall.read_at(&mut start, 0).unwrap_or(0);
        if start[..length].starts_with(b"running") {
            return State::Busy;
        }
        // Conversely, `syscall` shows a woken thread as blocked until it joins a run queue.
        let length = self.stat.read_at(&mut start, 0).unwrap_or(0);
        match parse_state(&start[..length]) {
            Some('S') => State::Blocked,
            Some('Z') | None => State::Exited,
            Some(_) => State::Busy,
        }
    }

    /// Handles entry into an intercepted system call.
    pub fn enter(&mut self, call: Call, counter: &Counter) -> Result<(), Errno> {
        let Some(deadline) = self.restarting.take().or_else(|| call.deadline(counter)) else {
            if let Some(result) = call.read_clock(counter) {
                self.tracee.set_registers(&call.returning(result))?;
            }
            return self.tracee.resume(0);
        };
        self.deadline = Some(deadline);
        self.is_yielding = call.is_sleep() && deadline <= counter.now() + YIELD_MAX;
        if call.is_sleep() && deadline <= counter.now() + HELD_SLEEP_MAX {
            return self.tracee.set_registers(&call.time_out());
        }
        self.waiting = Some((call, deadline));
        self.tracee.set_registers(&call.without_timeout())?;
        self.tracee.finish_call()
    }

    /// Wakes the thread because its deadline has passed.
    pub fn end_wait(&mut self) {
        // These requests fail only if the thread was killed.
        let _ = if self.is_held() { self.tracee.resume(0) } else { self.tracee.interrupt() };
        self.deadline = None;
    }

    /// Handles the return from a wait. Sets the result as if we had not removed the call's timeout.
    pub fn leave(&mut self, now: Duration) -> Result<(), Errno> {
        self.deadline = None;
        if let Some((call, deadline)) = self.waiting.take() {
            let result = self.tracee.registers()?.rax as i64;
            call.store_remaining(deadline.saturating_sub(now));
            let registers = if result != -i64::from(libc::EINTR) && !RESTARTS.contains(&result) {
                call.returning(result)
            } else if deadline <= now {
                call.time_out()
            } else {
                self.restarting = Some(deadline);
                // The kernel restarts a call only while it processes the thread's signals.
                // Interrupt the thread again to force that step.
                self.tracee.interrupt()?;
                libc::user_regs_struct {
                    rax: RESTART_UNLESS_HANDLED as u64,
                    ..call.registers
                }
            };
            self.tracee.set_registers(&registers)?;
        }
        self.tracee.resume(0)
    }

    pub fn deliver(&mut self, signal: i32) -> Result<(), Errno> {
        let handled = || status(self.tracee.pid(), "SigCgt:", 16).unwrap_or(u64::MAX);
        self.restarting = self
            .restarting
            .filter(|_| handled() >> (signal - 1) & 1 == 0);
        self.tracee.resume(signal)
    }
}

/// A number from `proc_pid_status(5)`.
fn status(thread: i32, field: &str, radix: u32) -> Option<u64> {
    let status = fs::read(format!("/proc/{thread}/status")).ok()?;
    let status = String::from_utf8_lossy(&status);
    let value = status.lines().find_map(|line| line.strip_prefix(field))?;
    u64::from_str_radix(value.trim(), radix).ok()
}
