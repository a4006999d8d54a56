//! Which calls are still made when the time of the load is up.
//!
//! A generated load simply ends then. A shrunk plan ends right after its last call, which may be
//! the one that shows the bug, so a slow store or a busy machine must not drop that call.

use std::time::Duration;

use tokio::time::Instant;

use super::queue::Tally;
use crate::plan::Setting;
use crate::plan::steps::End;

/// A derived plan with more calls than this, for whichever client is free, has a generated load.
const SHARED_CALLS_MAX: usize = 100;

/// The calls that a plan needs, however late they are.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NeededCalls {
    None,
    /// Those that the plan assigns to a client. The run that it comes from has made them.
    Assigned,
    All,
}

impl NeededCalls {
    /// `shared` is the number of calls without a client of their own, and `clients` share them.
    pub fn of(setting: &Setting, end: End, shared: usize, clients: usize) -> NeededCalls {
        // A test command may never end, and then its client makes no other call.
        let shared_max = if setting.suite.is_some() { clients } else { SHARED_CALLS_MAX };
        match end.calls {
            _ if setting.program.is_some() => NeededCalls::All,
            None => NeededCalls::None,
            Some(_) if shared <= shared_max => NeededCalls::All,
            Some(_) => NeededCalls::Assigned,
        }
    }
}

/// Decides for one client whether it goes on after the time limit.
pub(super) struct LateCalls {
    is_assigned: bool,
    patience: Duration,
    /// When a call of this client last had a known outcome.
    answered: Instant,
}

impl LateCalls {
    pub fn new(setting: &Setting, is_assigned: bool) -> LateCalls {
        LateCalls {
            is_assigned,
            patience: setting.recovery_deadline(),
            answered: Instant::now(),
        }
    }

    pub fn note_answer(&mut self) {
        self.answered = Instant::now();
    }

    /// Whether the next call begins, in a load whose time is up at `end`. The client gives up on a
    /// store that stays silent for the recovery deadline, and the run is then not covered.
    pub fn goes_on(&self, end: Instant, needed: NeededCalls, tally: &Tally) -> bool {
        let is_needed = match needed {
            NeededCalls::None => false,
            NeededCalls::Assigned => self.is_assigned,
            NeededCalls::All => true,
        };
        let until = if is_needed { end.max(self.answered) + self.patience } else { end };
        let goes_on = Instant::now() < until;
        tally.note_missed(is_needed && !goes_on);
        goes_on
    }
}
