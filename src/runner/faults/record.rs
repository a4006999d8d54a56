//! What became of a fault.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::faults::effects::{Effects, Members};
use crate::faults::evidence::Evidence;
use crate::faults::loss::Discarded;
use crate::faults::node_states::NodeStates;
use crate::plan::Setting;
use crate::plan::schedule::PlannedFault;
use crate::runner::steps::{ProblemKind, StepOutcome};
use crate::text::names::Name;
use crate::topology::Topology;
use crate::topology::node::NodeId;

/// A shorter fault tests the recovery, and not a failover.
const FAILOVER_MS_MIN: u64 = 300;
/// A busy machine delays any fault by less.
const LATE_MS_MIN: u64 = 1000;

/// One fault as it happened.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct FaultRecord {
    pub id: u32,
    #[serde(deserialize_with = "crate::text::names::deserialize")]
    pub family: Name,
    /// The request that produced this fault, such as `kill` or `kill:leader`.
    #[serde(default)]
    pub kind: String,
    /// Description of the planned fault.
    pub plan: String,
    /// Description of the fault that was actually injected.
    pub what: String,
    /// Nanoseconds since the start of the run; `None` if never injected.
    pub begin_ns: Option<i64>,
    pub end_ns: Option<i64>,
    /// The nodes that the fault was aimed at.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<NodeId>,
    #[serde(default, skip_serializing_if = "NodeStates::is_empty")]
    pub(crate) before: NodeStates,
    /// Whether it was planned to end before any store could be expected to fail over.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) brief: bool,
    /// Whether it needs operations, and began so late that most of them were over.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) missed_the_load: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) silence: Option<Silence>,
    /// Nodes that were cut off from a majority. A partition lists only those that it cut off by
    /// itself, if there are any.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub minority_side: Vec<NodeId>,
    /// Nodes that the fault stopped.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stopped: Vec<NodeId>,
    /// What a power cut took from each node.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub discarded: Vec<Discarded>,
    /// Whether this is a power cut that is known to have taken nothing from any node.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) lost_nothing: bool,
    /// The trigger that the fault waited for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub when: Option<String>,
    /// Whether this is maintenance, which a store does in its normal course.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub maintenance: bool,
    pub evidence: Evidence,
}

/// The longest time without service in a fault, if it exceeds the target's `failover-time`.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Silence {
    /// The start of the fault, or the last response that served an operation.
    pub begin_ns: i64,
    /// Each connected node has failed an operation that began at this time or later.
    pub end_ns: i64,
    pub failover_ms: u64,
    /// No connected node served anything in the whole fault, which outlasted a failover.
    #[serde(default)]
    pub is_total: bool,
    /// Evidence that the machine was too busy for a failover.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub overload: Option<String>,
}

impl FaultRecord {
    /// The record of a fault that has not been injected.
    pub(in crate::runner) fn skipped(
        planned: &PlannedFault,
        topology: &Topology,
        reason: String,
    ) -> FaultRecord {
        FaultRecord {
            id: planned.id,
            family: planned.fault.family(),
            kind: match &planned.kind {
                Some(request) => request.to_string(),
                None => planned.fault.family().to_owned(),
            },
            plan: planned.in_words(topology),
            what: planned.in_words(topology),
            begin_ns: None,
            end_ns: None,
            nodes: Vec::new(),
            before: NodeStates::default(),
            brief: false,
            missed_the_load: false,
            silence: None,
            minority_side: Vec::new(),
            stopped: Vec::new(),
            discarded: Vec::new(),
            lost_nothing: false,
            when: planned.when.as_ref().map(|when| when.in_words(topology)),
            maintenance: false,
            evidence: Evidence::Skipped { reason },
        }
    }

    /// For a fault that was in place for this long, not counting its injection and its healing.
    pub(super) fn note_length(&mut self, planned: &PlannedFault, lasted_ns: i64) {
        // A fault that is fed to a run does not know its end, and a burst holds up the clock.
        let lasted_ms = lasted_ns.unsigned_abs() / 1_000_000;
        self.brief = planned.lasts_ms().max(lasted_ms / 2) < FAILOVER_MS_MIN;
    }

    pub(super) fn note_delay(&mut self, planned: &PlannedFault, late: Duration, setting: &Setting) {
        let in_load_ms = |late_ms: u64| {
            let end_ms = planned.end_ms.saturating_add(late_ms);
            (end_ms.min(setting.time_limit_ms)).saturating_sub(planned.start_ms + late_ms)
        };
        let (does, late_ms) = (self.effects(), late.as_millis() as u64);
        let acts_alone = does.restarts()
            || does.is_after_the_run()
            || does.members != Members::Unchanged
            || self.maintenance;
        self.missed_the_load =
            !acts_alone && late_ms >= LATE_MS_MIN && 2 * in_load_ms(late_ms) < in_load_ms(0);
    }

    /// A replay asks for `kill` where its faults have the kind `kill:n1`.
    pub(crate) fn is_of_kind(&self, kind: &str) -> bool {
        let rest = self.kind.strip_prefix(kind);
        rest.is_some_and(|it| it.is_empty() || it.starts_with(':'))
    }

    /// What was injected, with what its victims were, as in `kill the leader, n1`.
    pub(crate) fn in_words(&self, topology: &Topology) -> String {
        let is_on_some = self.nodes.len() < topology.size() && !self.effects().is_after_the_run();
        let victims = self.nodes.iter().filter(|_| is_on_some);
        let known = victims
            .filter_map(|it| Some((topology.name(*it), self.before.in_words(*it, topology)?)));
        match (&Vec::from_iter(known)[..], self.what.split_once(' ')) {
            ([], _) => self.what.clone(),
            ([(name, was)], Some((fault, rest))) if rest == name => {
                format!("{fault} {was}, {name}")
            }
            (all, _) => {
                let all = Vec::from_iter(all.iter().map(|(name, was)| format!("{name} was {was}")));
                format!("{} ({})", self.what, all.join("; "))
            }
        }
    }

    pub(crate) fn outcome(&self) -> StepOutcome {
        match &self.evidence {
            Evidence::Installed { .. } => StepOutcome::Done,
            Evidence::Skipped { reason } | Evidence::Indeterminate { reason } => {
                StepOutcome::Inconclusive {
                    reason: reason.clone(),
                }
            }
            Evidence::Unhealed { reason } => StepOutcome::failed(
                ProblemKind::NotHealed,
                format!("fault {} ({}) did not heal: {reason}", self.id, self.what),
            ),
        }
    }

    pub fn effects(&self) -> Effects {
        Effects::named(if self.plan.starts_with(self.family) { &self.plan } else { self.family })
    }

    pub fn was_injected(&self) -> bool {
        !matches!(self.evidence, Evidence::Skipped { .. })
    }

    pub fn observed(&self) -> bool {
        matches!(self.evidence, Evidence::Installed { .. })
    }

    /// Whether it was in place, and nothing shows that it has touched the store.
    pub(crate) fn had_no_effect(&self) -> bool {
        matches!(self.evidence, Evidence::Indeterminate { .. })
            && self.stopped.is_empty()
            && !self.effects().restarts()
            && !self.effects().is_after_the_run()
    }

    /// Whether this is maintenance that `other` cut short at one of the node's file operations.
    pub fn was_cut_short_by(&self, other: &FaultRecord) -> bool {
        let side = other.when.as_ref().and_then(|it| it.split(' ').nth(1));
        self.maintenance
            && other.observed()
            && matches!(side, Some("before" | "after"))
            && other.stopped.iter().any(|node| self.nodes.contains(node))
            && (self.begin_ns..=self.end_ns).contains(&other.begin_ns)
    }
}
