//! Pairs completions with invocations in a single pass.
//!
//! A process has at most one pending call, and its next completion belongs to that call. A call
//! that ends in `info` or never completes may take effect at any time after its invocation. See
//! [`op`](crate::history::op) for the conventions.
//!
//! Calls are numbered from 0 in order of their first event. A checker can therefore store calls in
//! a vector, pushing on [`Paired::Invoked`] and updating on [`Paired::Completed`]. Pairing needs
//! only a constant amount of memory per process.

#[cfg(test)]
mod tests;

use thiserror::Error;

use crate::history::by_int::ByInt;
use crate::history::names::{NameId, Names};
use crate::history::op::OpError;
use crate::history::{Op, OpType, Process};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct CallId {
    /// The call's 0-based number, in order of starting.
    pub number: usize,
    pub process: i64,
}

/// The role of an event in its call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Paired {
    /// Opens a new call.
    Invoked(CallId),
    /// Completes a pending call with `ok`, `fail` or `info`.
    Completed(CallId),
    /// A completion whose invocation was not recorded.
    Alone(CallId),
    /// An event that is not part of a call, such as a nemesis event.
    Event,
}

impl Paired {
    pub fn call(self) -> Option<CallId> {
        match self {
            Paired::Invoked(call) | Paired::Completed(call) | Paired::Alone(call) => Some(call),
            Paired::Event => None,
        }
    }
}

/// An irregularity that does not prevent checking the history.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum HistoryWarning {
    #[error(
        "operation {index}: process {process} is reused after operation {info_index}, whose \
         outcome is unknown; that operation may still take effect at any time"
    )]
    ProcessReused {
        index: u64,
        process: i64,
        info_index: u64,
    },
    #[error("operation {index}: time goes back from {before} ns to {time} ns; using file order")]
    TimeBackwards { index: u64, before: i64, time: i64 },
    #[error("operation {index} is listed after operation {before}; using file order")]
    IndexBackwards { index: u64, before: u64 },
}

/// Counts all warnings and keeps the first few of each kind.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Warnings {
    pub processes_reused: u64,
    pub times_backwards: u64,
    pub indices_backwards: u64,
    /// The retained warnings, in history order.
    pub first: Vec<HistoryWarning>,
}

impl Warnings {
    pub const KEPT_MAX: u64 = 4;

    pub fn count(&self) -> u64 {
        self.processes_reused + self.times_backwards + self.indices_backwards
    }

    #[cold]
    #[inline(never)]
    fn add(&mut self, warning: HistoryWarning) {
        let count = match warning {
            HistoryWarning::ProcessReused { .. } => &mut self.processes_reused,
            HistoryWarning::TimeBackwards { .. } => &mut self.times_backwards,
            HistoryWarning::IndexBackwards { .. } => &mut self.indices_backwards,
        };
        *count += 1;
        if *count <= Self::KEPT_MAX {
            self.first.push(warning);
        }
    }
}

#[derive(Debug, Default)]
pub struct Pairing {
    calls: usize,
    processes: ByInt<State>,
    functions: Names,
    last_time: Option<i64>,
    last_index: Option<u64>,
    warnings: Warnings,
}

#[derive(Debug, Clone, Copy, Default)]
enum State {
    #[default]
    Idle,
    Open {
        number: usize,
        index: u64,
        f: NameId,
    },
    /// The process's last operation had an unknown outcome.
    Retired { info_index: u64 },
}

impl Pairing {
    /// Classifies the next event without [recording](Pairing::take) it. Fails if the event
    /// contradicts earlier events.
    #[inline(always)]
    pub fn place(&self, op: &Op) -> Result<Paired, OpError> {
        let Process::Client(process) = op.process else {
            return Ok(Paired::Event);
        };
        let is_invocation = op.kind == OpType::Invoke;
        let State::Open { number, index, f } = self.processes.get(process) else {
            let number = self.calls;
            let call = CallId { number, process };
            return Ok(if is_invocation { Paired::Invoked(call) } else { Paired::Alone(call) });
        };
        if is_invocation || !self.functions.is(f, &op.f) {
            return Err(out_of_turn(op, self.functions.name(f), index));
        }
        Ok(Paired::Completed(CallId { number, process }))
    }

    /// True only if an invocation of this function has been recorded.
    #[inline(always)]
    pub(crate) fn remembers(&self, f: &str) -> bool {
        self.functions.fixed_id(f).is_some()
    }

    /// Records an event classified by [`Pairing::place`].
    #[inline(always)]
    pub fn take(&mut self, op: &Op, paired: Paired) {
        self.take_unordered(op, paired);
        self.watch_order(op);
    }

    /// Like [`Pairing::take`], but does not check the order of times and indices.
    #[inline(always)]
    pub(crate) fn take_unordered(&mut self, op: &Op, paired: Paired) {
        if let Process::Client(process) = op.process {
            let state = match paired {
                Paired::Invoked(call) => State::Open {
                    number: call.number,
                    index: op.index,
                    f: self.functions.id(&op.f),
                },
                _ if op.kind == OpType::Info => State::Retired {
                    info_index: op.index,
                },
                _ => State::Idle,
            };
            let before = self.processes.replace(process, state);
            if let State::Retired { info_index } = before {
                self.warnings.add(HistoryWarning::ProcessReused {
                    index: op.index,
                    process,
                    info_index,
                });
            }
            self.calls += usize::from(!matches!(paired, Paired::Completed(_)));
        }
    }

    pub fn warnings(&self) -> &Warnings {
        &self.warnings
    }

    #[inline(always)]
    fn watch_order(&mut self, op: &Op) {
        if let Some(before) = self.last_index.replace(op.index)
            && before >= op.index
        {
            self.warnings.add(HistoryWarning::IndexBackwards {
                index: op.index,
                before,
            });
        }
        let Some(time) = op.time else {
            return;
        };
        if let Some(before) = self.last_time.replace(time)
            && before > time
        {
            self.warnings.add(HistoryWarning::TimeBackwards {
                index: op.index,
                before,
                time,
            });
        }
    }
}

/// The error for an event that does not complete the call of `invoked` in operation `index`.
#[cold]
#[inline(never)]
fn out_of_turn(op: &Op, invoked: &str, index: u64) -> OpError {
    let Op { process, f, .. } = op;
    if op.kind == OpType::Invoke {
        let problem =
            format!("process {process} invokes `{f}` while its operation {index} is still pending");
        let expected = "that operation to complete first; is its completion missing?";
        return OpError::new(op, problem, expected);
    }
    let expected = format!(
        "it to complete the `{invoked}` that it invoked in operation {index}; are operations \
         missing between the two?"
    );
    OpError::new(op, format!("process {process} completes `{f}`"), expected)
}

/// Passes each client event and its call to `take`. Stops at the first error.
#[cfg(test)]
pub(crate) fn each_call(
    ops: &[Op],
    mut take: impl FnMut(CallId, &Op) -> Result<(), OpError>,
) -> Result<(), OpError> {
    let mut pairing = Pairing::default();
    ops.iter().try_for_each(|op| {
        let paired = pairing.place(op)?;
        if let Some(call) = paired.call() {
            take(call, op)?;
        }
        pairing.take(op, paired);
        Ok(())
    })
}
