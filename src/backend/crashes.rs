//! Tells the crashes of a run that are failures of their own from the consequences of the first.

use std::time::Instant;

use crate::runner::RunFacts;
use crate::topology::node::NodeId;
use crate::verdict::Symptom;

/// A crash, and when faultbench learned of it.
pub(crate) struct Noticed {
    pub symptom: Symptom,
    pub at: Instant,
    pub node: NodeId,
    pub process: usize,
    /// It is a panic, a failed assertion or the like, and not an exit with an error.
    pub reports_a_bug: bool,
}

impl Noticed {
    /// On the history's clock; `None` if the nodes never became ready.
    pub fn at_ns(&self, facts: &RunFacts) -> Option<i64> {
        Some(self.at.saturating_duration_since(facts.zero?).as_nanos() as i64)
    }
}

/// A node may exit because it needs one that has crashed, but may not panic. A process may be
/// unable to start after its crash, so its next one counts only if the node has served again.
pub(super) fn further_symptoms(crashes: &[Noticed], facts: &RunFacts) -> Vec<Symptom> {
    let Some((first, later)) = crashes.split_first() else {
        return Vec::new();
    };
    let Some(first_ns) = first.at_ns(facts) else {
        return Vec::new();
    };
    let has_served = facts
        .last_served_ns
        .get(first.node.0)
        .is_some_and(|it| *it > Some(first_ns));
    let is_own = |it: &&Noticed| match it.node == first.node {
        true => has_served && it.process == first.process && it.at > first.at,
        false => it.reports_a_bug,
    };
    later
        .iter()
        .filter(is_own)
        .map(|it| it.symptom.clone())
        .collect()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_consequence_of_the_first_crash_is_no_symptom() {
        let zero = Instant::now();
        let crash = |ns, node, reports_a_bug| Noticed {
            symptom: Symptom::Crash { reason: None },
            at: zero + Duration::from_nanos(ns),
            node: NodeId(node),
            process: 0,
            reports_a_bug,
        };
        let counts = |second, served_ns| {
            let facts = RunFacts {
                zero: Some(zero),
                last_served_ns: vec![Some(served_ns)],
                ..RunFacts::default()
            };
            !further_symptoms(&[crash(10, 0, true), second], &facts).is_empty()
        };
        assert!(counts(crash(20, 0, false), 15));
        assert!(!counts(crash(20, 0, true), 5));
        assert!(counts(crash(20, 1, true), 5));
        assert!(!counts(crash(20, 1, false), 15));
    }
}
