//! Time, step and memory limits for searches.
//!
//! This crate never reads the system clock; the caller supplies a clock function. A search that
//! reaches a limit returns [`Exhausted`]. The checker then reports `unknown` along with any
//! findings so far.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

/// Must be a power of two, so that the remainder can be computed with a bit mask.
const STEPS_PER_CLOCK_READ: u64 = 1 << 8;

/// Limits on one check. [`Budget::unlimited`] sets none.
#[derive(Clone, Copy)]
pub struct Budget<'a> {
    /// The time limit, which is compared with the value of `clock`.
    pub wall: Duration,
    /// The step limit for each search. A step visits one state or follows one edge.
    pub steps: u64,
    /// The combined memory limit for all searches. The history itself is not counted.
    pub bytes: u64,
    /// Returns the time spent so far.
    pub clock: &'a (dyn Fn() -> Duration + Sync),
    /// The caller's threads. Checkers never spawn threads.
    pub workers: &'a dyn Workers,
}

pub trait Workers: Sync {
    /// The number of threads, at least 1.
    fn count(&self) -> usize;

    /// Runs `job` once on every thread and waits for all of them. `job` is responsible for dividing
    /// the work among the threads.
    fn run(&self, job: &(dyn Fn() + Sync));

    /// Whether there is time left to shrink counterexamples. Once a checker has found a violation,
    /// it calls this method before each attempt to shrink.
    fn may_shrink(&self) -> bool {
        true
    }
}

impl dyn Workers + '_ {
    /// Calls `make` once for each number in `0..count`, on whichever thread is free.
    pub fn share(&self, count: usize, make: &(dyn Fn(usize) + Sync)) {
        if count < 2 {
            return (0..count).for_each(make);
        }
        let next = AtomicUsize::new(0);
        let take = || Some(next.fetch_add(1, Ordering::Relaxed)).filter(|at| *at < count);
        self.run(&|| std::iter::from_fn(take).for_each(make));
    }
}

/// Runs jobs on the calling thread and disables shrinking.
pub(crate) struct NoShrinking;

impl Workers for NoShrinking {
    fn count(&self) -> usize {
        1
    }

    fn run(&self, job: &(dyn Fn() + Sync)) {
        job();
    }

    fn may_shrink(&self) -> bool {
        false
    }
}

/// Runs all work on the calling thread.
#[derive(Debug, Clone, Copy)]
pub struct Alone;

impl Workers for Alone {
    fn count(&self) -> usize {
        1
    }

    fn run(&self, job: &(dyn Fn() + Sync)) {
        job();
    }
}

impl Budget<'static> {
    pub fn unlimited() -> Budget<'static> {
        Budget {
            wall: Duration::MAX,
            steps: u64::MAX,
            bytes: u64::MAX,
            clock: &|| Duration::ZERO,
            workers: &Alone,
        }
    }
}

impl<'a> Budget<'a> {
    pub fn meter(&self) -> Meter<'a> {
        Meter {
            budget: *self,
            steps: 0,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Exhausted {
    #[error("the time limit of {0:?} was reached")]
    Wall(Duration),
    #[error("the limit of {0} search steps was reached")]
    Steps(u64),
    #[error("the memory limit of {0} bytes was reached")]
    Bytes(u64),
}

/// Tracks one search's usage against its budget.
pub struct Meter<'a> {
    budget: Budget<'a>,
    steps: u64,
}

impl<'a> Meter<'a> {
    /// Counts a step. `bytes` is the search's current memory use.
    #[inline]
    pub fn step(&mut self, bytes: u64) -> Result<(), Exhausted> {
        self.steps += 1;
        if self.steps > self.budget.steps {
            return Err(Exhausted::Steps(self.budget.steps));
        }
        if bytes > self.budget.bytes {
            return Err(Exhausted::Bytes(self.budget.bytes));
        }
        if self.steps & (STEPS_PER_CLOCK_READ - 1) == 0 {
            return self.check_clock();
        }
        Ok(())
    }

    /// Checks the time limit immediately. Use this in loops with slow steps.
    pub fn check_clock(&self) -> Result<(), Exhausted> {
        if (self.budget.clock)() > self.budget.wall {
            return Err(Exhausted::Wall(self.budget.wall));
        }
        Ok(())
    }

    /// See [`Workers::may_shrink`].
    pub fn may_shrink(&self) -> bool {
        self.budget.workers.may_shrink()
    }

    /// Creates a meter for another search, with the same budget but at most `steps` steps.
    pub fn fresh(&self, steps: u64) -> Meter<'a> {
        self.smaller(steps, u64::MAX)
    }

    /// Like [`Meter::fresh`], but also limits memory to `bytes`.
    pub fn smaller(&self, steps: u64, bytes: u64) -> Meter<'a> {
        let mut budget = self.budget;
        budget.steps = budget.steps.min(steps);
        budget.bytes = budget.bytes.min(bytes);
        Meter { budget, steps: 0 }
    }

    pub fn steps(&self) -> u64 {
        self.steps
    }
}
