//! Picks the fault to name first when a write was lost.

use std::cmp::Reverse;

use faultbench_checkers::check::report::Finding;

use super::{Context, FaultRecord, Operation, describe, restart};

const LOSSES: [&str; 3] = ["lost", "lost-write", "missing-payment"];

#[derive(Clone, Copy)]
pub(super) struct Loss<'a> {
    /// If the write was never acknowledged, this is the read that showed it.
    pub write: &'a Operation,
    read: &'a Operation,
    /// The last time at which the data was there, and what showed that.
    good_ns: i64,
    good: &'static str,
    missed_ns: i64,
}

impl<'a> Loss<'a> {
    pub fn of(finding: &Finding, operations: &'a [Operation]) -> Option<Loss<'a>> {
        let read = operations.iter().rfind(|op| op.wrong);
        let read = read.filter(|_| LOSSES.contains(&finding.anomaly))?;
        let mut others = operations.iter().filter(|op| !op.wrong);
        let write = others.clone().rfind(|op| op.is_acknowledged_write());
        let write = write.or(others.next())?;
        let seen_ns = finding.details["last_seen_ns"].as_i64();
        let known_ns = finding.details["known_ns"].as_i64().or(write.end_ns);
        Some(Loss {
            write,
            read,
            good_ns: seen_ns.max(known_ns)?,
            good: if seen_ns.is_some() { "the last good read" } else { "the write" },
            missed_ns: read.end_ns?,
        })
    }

    /// The calls whose faults matter. The acknowledgment may have come too early, so it counts as
    /// wrong here, and takes the last place, which is looked at first.
    pub fn suspects(self) -> Vec<Operation> {
        let write = Operation {
            wrong: true,
            ..self.write.clone()
        };
        vec![self.read.clone(), write]
    }
}

impl Context<'_> {
    /// For data that had outlasted all faults, names the restart in the sequel.
    pub(super) fn after_the_restart(&self, loss: Loss<'_>) -> Option<String> {
        let restarted = self
            .restarted_ns
            .filter(|it| (loss.good_ns..loss.missed_ns).contains(it))?;
        let mut windows = self.windows();
        windows.all(|it| it.begin < loss.good_ns).then(|| {
            format!(
                "Between {} and the first bad read, {}",
                loss.good,
                restart(restarted)
            )
        })
    }

    /// For data that was there and then was gone, names a fault that stopped a node in between. It
    /// prefers one that discarded data, and then one on the node that lacks the data. A write to an
    /// isolated node was in doubt from the start, and is left to the caller.
    pub(super) fn before_the_loss(&self, loss: Loss<'_>, named: &mut Vec<u64>) -> Option<String> {
        let was_isolated = self.isolation(loss.write).is_some();
        let rank = |it: &FaultRecord| {
            let has_discarded = !it.discarded.is_empty();
            let is_on_reader = self.contains(&it.stopped, loss.read.node.as_deref());
            (has_discarded || !it.stopped.is_empty() && !was_isolated).then_some(Reverse((
                has_discarded,
                is_on_reader,
                !it.lost_nothing,
            )))
        };
        let windows = self.windows();
        let between = windows.filter(|it| (loss.good_ns..=loss.missed_ns).contains(&it.begin));
        let ranked = between.filter_map(|it| Some((rank(self.record(it)?)?, it)));
        let (_, window) = ranked.min_by_key(|(rank, _)| *rank)?;
        named.push(window.fault);
        Some(format!(
            "Fault between {} and the first bad read: {}.",
            loss.good,
            describe(window)
        ))
    }

    /// Keeps the reader from looking for a missing sync.
    pub(super) fn harmless_cut(&self, named: &[u64]) -> Option<&'static str> {
        let mut faults = self.faults.iter();
        faults
            .any(|it| it.lost_nothing && named == [u64::from(it.id)])
            .then_some(" That power cut discarded nothing, so it did no more than a kill.")
    }
}
