//! Non-client events in a history, such as phase changes and faults.
//!
//! Two named processes write these events. The type is always `info`, and the value is a map:
//!
//! | process | `f` | value |
//! |---|---|---|
//! | `harness` | `phase` | `{:phase NAME}`: the phase that starts now, a [`Phase`] |
//! | `harness` | `leader` | `{:node NODE, :leads BOOL}`: whether a node claims to be leader |
//! | `harness` | `clock` | `{NODE NS, …}`: how far the nodes' wall clocks are ahead |
//! | `harness` | `assertion`, `notice` | what `check::assertions` reads |
//! | `harness` | `command-timed-out`, `command-skipped` | `{:command NAME}`: see `check::suite` |
//! | `harness` | `request-unmet` | `{:why TEXT :asked FAULT}`: `faultbench fault` has failed |
//! | `harness` | `event` | `{:node NODE, :name NAME, :details JSON}`: an event from an SDK |
//! | `harness` | `setup-complete` | `{:node NODE}`: a program says that the system is ready |
//! | `harness` | `quiet` | `{:node NODE, :seconds N}`: a program asks for time without faults |
//! | `nemesis` | the family: `kill`, `pause`, … | `{:fault ID, :event EVENT, :what TEXT}` |
//!
//! `ID` is the fault's position in the plan, starting at 1. `EVENT` is `begin` when the fault is
//! injected, `end` when it is healed, or `skipped` if injection failed. The interval from `begin`
//! to `end` is a [`FaultWindow`].
//!
//! A third process, `history`, records metadata about the file. Its `sessions-only` event means
//! that the order of operations is known only within each session. Its `same-client` events tie
//! processes to their [`Clients`].
//!
//! [`Timeline`] also supports Jepsen's convention, in which each nemesis operation is recorded as
//! two `info` events. A fault lasts from the completion of one operation to the completion of its
//! counterpart: `start` to `stop`, `start-partition` to `stop-partition`, `kill` to `start`, or
//! `pause` to `resume`.

mod clients;
mod timeline;

use super::{Op, OpType, Process};
pub use clients::Clients;
pub(crate) use clients::SameClient;
pub use timeline::Timeline;

/// The process that records metadata about the file.
pub(crate) const HISTORY: &str = "history";
const SESSIONS_ONLY: &str = "sessions-only";
/// The `f` of the event which says that an etcd report has a request for each compaction.
pub(crate) const RECORDS_COMPACTIONS: &str = "records-compactions";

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

/// The process that records phase changes.
pub const HARNESS: &str = "harness";
/// The `f` field of leadership events.
pub const LEADER: &str = "leader";
/// The `f` field of clock offset events.
pub const CLOCK: &str = "clock";
/// The process that records faults.
pub const NEMESIS: &str = "nemesis";

/// The faults that cannot hold a request back.
pub const LOCAL_FAULTS: [&str; 8] = [
    "kill",
    "restart",
    "power",
    "strict-power",
    "crash-states",
    "disk",
    "corrupt-file",
    "lose-disk",
];

/// The phases of a run, in order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Phase {
    /// The workload prepares the store. No faults are active.
    Setup,
    /// Clients send requests while faults are injected and healed.
    Load,
    /// All faults are healed.
    Heal,
    /// The cluster must serve requests again before a deadline.
    Recover,
    /// Clients read the final state.
    FinalReads,
    /// Clients make one more update of each kind.
    FinalUpdates,
}

impl Phase {
    pub const NAMES: [(Phase, &'static str); 6] = [
        (Phase::Setup, "setup"),
        (Phase::Load, "load"),
        (Phase::Heal, "heal"),
        (Phase::Recover, "recover"),
        (Phase::FinalReads, "final-reads"),
        (Phase::FinalUpdates, "final-updates"),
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
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct FaultWindow {
    /// The fault's 1-based number in its plan. Without a plan, faults are numbered by start time.
    pub fault: u64,
    /// The family: `partition`, `kill`, `pause`.
    pub family: String,
    pub what: String,
    /// Nanoseconds since the start of the run.
    pub begin: i64,
    /// `None` if the fault was still active at the end of the history.
    pub end: Option<i64>,
}

/// A node that became leader.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Leader {
    pub node: String,
    /// Nanoseconds since the start of the run.
    pub since: i64,
}
