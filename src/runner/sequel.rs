//! The sequel of a recovery: the store is used further, because a recovery can leave damage that
//! only an overwrite, a compaction or the next start brings out.
//!
//! The ending of a run takes these steps before its final restart, and so does each crash state's
//! session.

use faultbench_workloads::storage::StorageCall;
use faultbench_workloads::{Call, Driver, NUMBERS_PER_REVISION, Workload};

use crate::text::names::Name;

/// Each sequel of a history takes its values from a range of this many numbers.
const NUMBERS_PER_SEQUEL: u64 = 1_000 * NUMBERS_PER_REVISION;

#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Step {
    Call(Call),
    /// The first updates are over.
    Updated,
    Maintain(Name),
    /// The node is restarted, and everything is read.
    Restart,
}

pub(crate) struct Sequel<'a> {
    pub workload: &'a dyn Workload,
    /// A number that no call of the load has.
    pub planned: u64,
    /// The sequels that its history already has.
    pub earlier: u64,
    pub maintenance: &'a [Name],
    /// The store starts again before its maintenance. That shows what the recovery has left on the
    /// disk, and hides what it has left in memory.
    pub reopens_first: bool,
}

/// Whether the workload's final reads show its data.
pub(crate) fn suits(workload: &dyn Workload) -> bool {
    let shows_state = |it: &Call| it.is_read() && !it.is_stream() || *it == Call::Drain;
    let reads = workload.final_reads(1);
    workload.driver() == Driver::Client && !reads.is_empty() && reads.iter().all(shows_state)
}

impl Sequel<'_> {
    pub fn steps(&self) -> Vec<Step> {
        let first = (self.planned + (1 + self.earlier) * NUMBERS_PER_SEQUEL)
            .next_multiple_of(NUMBERS_PER_REVISION);
        let revision = |round| {
            let updates = self.workload.revision(first + round * NUMBERS_PER_REVISION);
            updates.into_iter().map(Step::Call)
        };
        let mut steps = Vec::from_iter(revision(0).chain([Step::Updated]));
        let is_library = self.workload.needs_library();
        if self.reopens_first && is_library {
            steps.extend([StorageCall::Reopen.into(), self.workload.probe()].map(Step::Call));
        } else if self.reopens_first && !self.maintenance.is_empty() {
            steps.push(Step::Restart);
        }
        steps.extend(revision(1));
        if is_library {
            steps.push(Step::Call(StorageCall::Maintain.into()));
        }
        steps.extend(self.maintenance.iter().copied().map(Step::Maintain));
        steps
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use faultbench_workloads::workload_named;

    use super::*;

    fn steps(workload: &str, earlier: u64, maintenance: &[Name]) -> Vec<Step> {
        let workload = &*(workload_named(workload).unwrap().build)();
        Sequel {
            workload,
            planned: 50,
            earlier,
            maintenance,
            reopens_first: true,
        }
        .steps()
    }

    #[test]
    fn maintenance_follows_a_restart_and_further_updates() {
        let mut outline = Vec::from_iter(steps("set", 0, &["compact"]).iter().map(|it| match it {
            Step::Call(_) | Step::Updated => "update",
            Step::Maintain(name) => name,
            Step::Restart => "restart",
        }));
        outline.dedup();
        assert_eq!(outline.join(" "), "update restart update compact");
    }

    #[test]
    fn an_engine_gets_new_values_and_loses_some_keys_for_good() {
        let mut last = BTreeMap::new();
        let mut values = Vec::new();
        for step in [0, 1].into_iter().flat_map(|it| steps("storage", it, &[])) {
            if let Step::Call(Call::Storage {
                call: StorageCall::Batch(writes),
            }) = step
            {
                last.extend(writes.iter().map(|it| (it.key, it.value)));
                values.extend(writes.iter().filter_map(|it| it.value));
            }
        }
        assert_eq!(last.len(), 32, "half of the keys stay as they were");
        assert!(last.values().filter(|it| it.is_none()).count() >= 16);
        assert!(
            values
                .iter()
                .all(|it| values.iter().filter(|other| *other == it).count() == 1)
        );
    }
}
