//! Events of a run that are not client operations: its phases and its faults.
//!
//! Two named processes write these events. The type is always `info`, and the value is a map:
//!
//! | process | `f` | value |
//! |---|---|---|
//! | `harness` | `phase` | `{:phase NAME}`: the phase that starts now, a [`Phase`] |
//! | `harness` | `leader` | `{:node NODE, :leads BOOL}`: whether a node claims to be leader |
//! | `harness` | `clock` | `{NODE NS, …}`: how far the nodes' wall clocks are ahead |
//! | `nemesis` | the family: `kill`, `pause`, … | `{:fault ID, :event EVENT, :what TEXT}` |
//!
//! `ID` numbers the faults of a plan from 1. `EVENT` is `begin` when the fault is injected, `end`
//! when it is healed, or `skipped` if injection failed. `begin` and `end` bound a [`FaultWindow`].
//!
//! A third process, `history`, describes the file itself. Its `sessions-only` event means that file
//! order is meaningful only within each session, as in formats without times.
//!
//! Jepsen's nemesis writes no such maps. It records both its invocation and its completion as
//! `info`. A fault starts when `start`, `start-partition`, `kill` or `pause` completes, and ends
//! when the matching `stop`, `stop-partition`, `start` or `resume` completes. [`Timeline`] reads
//! both conventions.

mod timeline;

use super::{Op, OpType, Process};
pub use timeline::Timeline;

/// The process that describes the file.
const HISTORY: &str = "history";
const SESSIONS_ONLY: &str = "sessions-only";

/// Creates the event that marks a history as having no times.
pub fn sessions_only() -> Op {
    Op {
        kind: OpType::Info,
        process: Process::Named(HISTORY.into()),
        f: SESSIONS_ONLY.into(),
        ..Op::default()
    }
}

pub(crate) fn says_sessions_only(op: &Op) -> bool {
    matches!(&op.process, Process::Named(name) if name == HISTORY) && op.f == SESSIONS_ONLY
}

/// The process that writes the phases.
pub const HARNESS: &str = "harness";
/// The function of leadership events.
pub const LEADER: &str = "leader";
/// The function of clock offset events.
pub const CLOCK: &str = "clock";
/// The process that writes the faults.
pub const NEMESIS: &str = "nemesis";

/// The phases of a run, in order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Phase {
    /// The workload prepares the store; no faults.
    Setup,
    /// Clients work while faults come and go.
    Load,
    /// All faults are healed.
    Heal,
    /// The cluster must serve requests again before a deadline.
    Recover,
    /// Clients read the final state.
    FinalReads,
}

impl Phase {
    pub const NAMES: [(Phase, &'static str); 5] = [
        (Phase::Setup, "setup"),
        (Phase::Load, "load"),
        (Phase::Heal, "heal"),
        (Phase::Recover, "recover"),
        (Phase::FinalReads, "final-reads"),
    ];

    pub fn name(self) -> &'static str {
        Self::NAMES[self as usize].1
    }

    pub fn from_name(name: &str) -> Option<Phase> {
        Self::NAMES
            .iter()
            .find(|(_, n)| *n == name)
            .map(|(phase, _)| *phase)
    }
}

/// The interval during which a fault was active.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct FaultWindow {
    /// The fault's 1-based number in its plan. Without a plan, faults are numbered by start time.
    pub fault: u64,
    /// The family: `partition`, `kill`, `pause`.
    pub family: String,
    /// A description of the fault.
    pub what: String,
    /// Nanoseconds since the start of the run.
    pub begin: i64,
    /// `None` if the history ends before the fault does.
    pub end: Option<i64>,
}

/// A node that became leader.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct Leader {
    pub node: String,
    /// Nanoseconds since the start of the run.
    pub since: i64,
}
