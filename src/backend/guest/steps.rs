//! The file of a plan's [steps](crate::plan::steps), and how the guest follows it.
//!
//! Each line has a time in microseconds, a space, and the step as JSON. The guest reads a time,
//! sets a timer, and reads the rest only when the timer fires. Neither reading nor the value of a
//! pending timer has an effect on the guest, so a step has none before its time.

use std::io::{self, BufRead, BufReader};
use std::os::fd::AsFd;
use std::time::Duration;

use futures_util::future::BoxFuture;
use nix::sys::time::TimeSpec;
use nix::sys::timerfd::{ClockId, Expiration, TimerFd, TimerFlags, TimerSetTimeFlags};
use nix::time::{self, clock_gettime};
use tokio::net::unix::pipe::Receiver;

use crate::host::uml::calls;
use crate::plan::Plan;
use crate::plan::steps::Step;
use crate::runner::feed::Feed;

/// A time that no run reaches: about a hundred years.
pub const NEVER_US: u64 = 3_000_000_000_000_000;
/// Longer lines are read as well, but the buffer then grows at a moment that a fork may change.
const LINE_BYTES_USUAL: usize = 1 << 20;

/// The lines of the file, each with its time.
#[derive(Clone, Default)]
pub struct Script {
    lines: Vec<(u64, String)>,
}

impl Script {
    pub fn of(plan: &Plan) -> Script {
        let line = |(at_us, step): (u64, Step)| {
            let step = serde_json::to_string(&step).expect("steps are plain data");
            (at_us.min(NEVER_US), step)
        };
        let lines = plan.steps().into_iter().map(line).collect();
        Script { lines }
    }

    pub fn steps(&self) -> usize {
        self.lines.len()
    }

    /// The number of steps with which both begin.
    pub fn shared_with(&self, other: &Script) -> usize {
        let pairs = self.lines.iter().zip(&other.lines);
        pairs.take_while(|(one, other)| one == other).count()
    }

    pub fn beginning(&self, steps: usize) -> Script {
        let lines = self.lines[..steps].to_vec();
        Script { lines }
    }

    /// The time of the last of the first `steps` steps.
    pub fn time_after(&self, steps: usize) -> Duration {
        let last = self.lines[..steps].last();
        Duration::from_micros(last.map_or(0, |line| line.0))
    }

    /// The file for a guest that stops after these steps.
    pub fn text(&self) -> String {
        let line = |(at_us, step): &(u64, String)| format!("{at_us} {step}\n");
        self.lines.iter().map(line).collect()
    }

    /// The file for a guest that runs to its end.
    pub fn whole_text(&self) -> String {
        self.text() + &format!("{NEVER_US} ")
    }
}

/// The guest's side.
pub struct Following {
    file: BufReader<calls::Steps>,
    line: Vec<u8>,
    /// The timer, and the start of the load. They need the runner's runtime and its moment.
    timer: Option<(Receiver, TimerFd, TimeSpec)>,
    /// The time of the last step.
    now_us: u64,
}

impl Default for Following {
    fn default() -> Following {
        Following {
            file: BufReader::new(calls::Steps),
            line: Vec::with_capacity(LINE_BYTES_USUAL),
            timer: None,
            now_us: 0,
        }
    }
}

impl Following {
    fn read<T: serde::de::DeserializeOwned>(&mut self, until: u8) -> io::Result<T> {
        self.line.clear();
        self.file.read_until(until, &mut self.line)?;
        Ok(serde_json::from_slice(&self.line)?)
    }

    async fn step(&mut self) -> io::Result<Step> {
        if self.timer.is_none() {
            let timer = TimerFd::new(ClockId::CLOCK_MONOTONIC, TimerFlags::TFD_CLOEXEC)?;
            let fired = Receiver::from_owned_fd_unchecked(timer.as_fd().try_clone_to_owned()?)?;
            self.timer = Some((fired, timer, clock_gettime(time::ClockId::CLOCK_MONOTONIC)?));
        }
        let at_us = self.read(b' ')?;
        if let Some((fired, timer, start)) = self.timer.as_ref().filter(|_| at_us > self.now_us) {
            let due = Expiration::OneShot(*start + Duration::from_micros(at_us).into());
            timer.set(due, TimerSetTimeFlags::TFD_TIMER_ABSTIME)?;
            fired.readable().await?;
            // Setting the timer empties it, so it need not be read.
            let _ = fired.try_io(|| Err::<(), _>(io::ErrorKind::WouldBlock.into()));
        }
        self.now_us = at_us;
        let step = self.read(b'\n')?;
        if let Step::Reseed(seed) = step {
            calls::reseed(seed)?;
        }
        Ok(step)
    }
}

impl Feed for Following {
    fn next(&mut self) -> BoxFuture<'_, Step> {
        Box::pin(async { self.step().await.expect("the host writes valid steps") })
    }
}
