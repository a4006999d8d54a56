//! Judges a test's waits for the cluster. One that runs out is the store's failure, even if the
//! test goes on, unless a correct store could have been late too.

use std::ops::Range;

use super::faults::FaultRecord;
use super::steps::{ProblemKind, StepOutcome};
use crate::topology::Topology;
use crate::topology::node::NodeId;

pub(super) struct Waited {
    pub awaited: Awaited,
    pub span_ns: Range<i64>,
    /// The test has allowed less than the recovery deadline.
    pub is_short: bool,
    /// What the cluster did not do in time.
    pub late: Option<String>,
    pub overload: Option<String>,
}

pub(super) enum Awaited {
    Recovery,
    Leader { other_than: Option<NodeId> },
}

impl Waited {
    /// `faults` are all those of the run.
    pub fn outcome(&self, faults: &[FaultRecord], topology: &Topology) -> StepOutcome {
        match (&self.late, self.why_allowed(faults, topology)) {
            (None, _) => StepOutcome::Done,
            (Some(late), Some(why)) => StepOutcome::Inconclusive {
                reason: format!("{why}, and {late}"),
            },
            (Some(late), None) => StepOutcome::failed(
                ProblemKind::Unserved,
                format!("the test waited, but {late}"),
            ),
        }
    }

    fn why_allowed(&self, faults: &[FaultRecord], topology: &Topology) -> Option<String> {
        if self.is_short {
            return Some("it was shorter than --recovery-deadline".to_owned());
        }
        let Range { start, end } = self.span_ns;
        let is_active = |it: &&FaultRecord| {
            it.begin_ns.is_some_and(|it| it < end) && it.end_ns.is_none_or(|it| it > start)
        };
        let active = Vec::from_iter(faults.iter().filter(is_active));
        let of_fault = active
            .first()
            .map(|it| format!("fault {} was active", it.id));
        let Awaited::Leader { other_than } = self.awaited else {
            return of_fault;
        };
        // A majority must elect a leader while the other nodes are stopped or cut off.
        let is_outage = |it: &&FaultRecord| {
            it.begin_ns <= Some(start)
                && it.end_ns.is_none_or(|it| it >= end)
                && !(it.stopped.is_empty() && it.minority_side.is_empty())
        };
        let is_away = |node: &NodeId| {
            active
                .iter()
                .any(|it| it.stopped.contains(node) || it.minority_side.contains(node))
        };
        let away = Vec::from_iter(topology.nodes().filter(is_away));
        let has_majority = topology
            .groups()
            .iter()
            .all(|it| it.votes_of(&away) <= it.minority());
        if !has_majority || !active.iter().all(is_outage) {
            return of_fault;
        }
        let leader = other_than.filter(|it| !is_away(it))?;
        Some(format!(
            "no fault kept {} from leading",
            topology.name(leader)
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::verdict::tests::fault_between;

    /// Whether a wait from 10 to 20 fails, beside a fault that stops so many of three nodes.
    fn fails(awaited: Awaited, is_short: bool, fault: Range<i64>, stopped: usize) -> bool {
        let fault = FaultRecord {
            stopped: NodeId::all(stopped).collect(),
            ..fault_between(fault.start, fault.end)
        };
        let waited = Waited {
            awaited,
            span_ns: 10..20,
            is_short,
            late: Some("late".into()),
            overload: None,
        };
        !waited
            .outcome(&[fault], &Topology::of(3))
            .problems()
            .is_empty()
    }

    #[test]
    fn a_recovery_is_required_only_without_faults() {
        let all = [0..9, 21..30, 0..11, 19..30].map(|it| fails(Awaited::Recovery, false, it, 0));
        assert_eq!(all, [true, true, false, false]);
    }

    #[test]
    fn a_leader_is_required_only_of_an_undisturbed_majority() {
        for (other_than, is_short, fault, stopped, expected) in [
            (None, false, 0..9, 3, true),
            (Some(0), false, 0..30, 1, true),
            (Some(0), true, 0..30, 1, false),
            (Some(0), false, 0..11, 1, false),
            (Some(1), false, 0..30, 1, false),
            (None, false, 0..30, 2, false),
            (None, false, 0..30, 0, false),
        ] {
            let awaited = Awaited::Leader {
                other_than: other_than.map(NodeId),
            };
            let case = format!("{other_than:?} {fault:?} {stopped}");
            assert_eq!(fails(awaited, is_short, fault, stopped), expected, "{case}");
        }
    }
}
