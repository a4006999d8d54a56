//! The timeline's data model, which is the input of the encoder.

use faultbench_checkers::statistics::outages::Outages;

use super::harness_events::{ClockReading, LeaderInterval};
use super::logs::LogPane;
use super::texts::{TextId, Texts};
use super::totals::Totals;
use super::tracks::Tracks;

/// A history as a timeline: one bar per call, arranged in rows (lanes), plus faults and findings.
#[derive(Debug, Default)]
pub struct Picture {
    pub clock: Clock,
    /// The times of the first and last client events.
    pub begin: i64,
    pub end: i64,
    /// Ordered from top to bottom and grouped by node.
    pub lanes: Vec<Lane>,
    /// Calls, in the order of their invocations.
    pub ops: Vec<Bar>,
    pub texts: Texts,
    pub faults: Vec<Fault>,
    pub phases: Vec<Band>,
    /// Intervals in which a node considered itself leader.
    pub leaders: Vec<LeaderInterval>,
    pub clocks: Vec<ClockReading>,
    /// `None` if the history has no times.
    pub tracks: Option<Tracks>,
    /// `None` unless the history is that of a bank.
    pub totals: Option<Totals>,
    /// Most important first.
    pub failures: Vec<Failure>,
    /// Positions in [`Picture::ops`] of notable calls to show in addition to the failures.
    pub telling: Vec<u32>,
    /// For each object, an order in which its calls may have taken effect.
    pub linearizations: Vec<Vec<Step>>,
    /// Total calls in the history; `ops` may hold fewer.
    pub calls: u64,
    pub logs: LogPane,
}

/// What the horizontal axis measures.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Clock {
    /// Nanoseconds since the start of the run.
    #[default]
    Nanoseconds,
    /// Operation indices, used if the history has no timestamps.
    Indices,
}

/// A timeline row. When a process ends, a later process can reuse its row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lane {
    /// `None` if no node is recorded, or if any process uses more than one node.
    pub node: Option<TextId>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    Ok,
    Fail,
    /// Unknown outcome.
    Info,
    /// Never completed, so the outcome is unknown.
    Open,
}

/// A call from its invocation to its completion.
#[derive(Debug, Clone)]
pub struct Bar {
    /// The number of calls invoked before this call.
    pub number: u32,
    /// Position in [`Picture::lanes`].
    pub lane: u32,
    pub process: i64,
    pub outcome: Outcome,
    pub begin: i64,
    /// `None` if the call never completed.
    pub end: Option<i64>,
    /// Index of the invocation.
    pub invoke: u64,
    /// Index of the completion.
    pub complete: Option<u64>,
    pub f: TextId,
    pub key: Option<TextId>,
    pub node: Option<TextId>,
    /// The invocation's value.
    pub value: Option<TextId>,
    /// The completion's value, if it differs from the invocation's value.
    pub result: Option<TextId>,
    pub error: Option<TextId>,
}

/// The interval of a fault or phase, drawn across all lanes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Band {
    /// Determines the colour, e.g. `partition`, `kill` or `load`.
    pub family: String,
    pub what: String,
    pub begin: i64,
    /// `None` if still active at the end of the history.
    pub end: Option<i64>,
}

impl Band {
    /// The band's description. The family is prepended unless the description already mentions it.
    pub fn name(&self) -> String {
        if self.what.contains(&self.family) {
            self.what.clone()
        } else {
            format!("{} {}", self.family, self.what)
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fault {
    /// The fault's number in the plan.
    pub number: u64,
    pub band: Band,
    /// The fault's observed effect, or the reason why no effect was observed. Empty if unknown.
    pub evidence: String,
    /// The longest outages during the fault, if the history has times.
    pub outages: Option<Outages>,
}

/// A finding and the bars of its operations.
#[derive(Debug, Clone, Default)]
pub struct Failure {
    pub anomaly: String,
    /// The finding in words.
    pub story: String,
    /// Positions in [`Picture::ops`], in the finding's order.
    pub ops: Vec<u32>,
    /// Positions of further operations with the same anomaly, which the finding only counts.
    pub alike: Vec<u32>,
    /// The offending operation, if the checker identified one.
    pub about: Option<u32>,
    /// Indices of the finding's operations that were not collected.
    pub beyond: Vec<u64>,
    /// The states that the object could have been in just before the offending operation.
    pub states: Vec<String>,
    /// A drawing of the finding, as SVG.
    pub diagram: Option<String>,
}

/// One step of a linearization: a call and the state that it produces.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Step {
    /// Position in [`Picture::ops`].
    pub op: u32,
    /// The resulting state, or empty if the checker reported none.
    pub state: String,
}
