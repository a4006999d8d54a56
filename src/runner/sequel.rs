//! The sequel of a recovery: the store is used further, because a recovery can leave damage that
//! only an overwrite, a compaction or the next start brings out.
//!
//! [`Sequel::steps`] is all of it. `live` takes the steps in a run, and each crash state's session
//! takes the same.

pub(super) mod live;
pub(crate) mod maintenance;

use std::time::Duration;

use faultbench_workloads::storage::StorageCall;
use faultbench_workloads::{Call, Driver, NUMBERS_PER_REVISION, Workload};

use crate::plan::Setting;
use crate::text::names::Name;

/// See [`may_lag`].
pub(crate) const LAG_MAX: Duration = Duration::from_secs(1);

/// Each sequel of a history takes its values from a range of this many numbers.
const NUMBERS_PER_SEQUEL: u64 = 1_000 * NUMBERS_PER_REVISION;

#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Step {
    /// The store has started again, and its reads must show all that it has acknowledged.
    Recovered,
    Read(Call),
    Update(Call),
    /// The first updates are over.
    Updated,
    Maintain(Name),
    Restart,
}

pub(crate) struct Sequel<'a> {
    pub workload: &'a dyn Workload,
    /// The calls of the load.
    pub issued: u64,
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

/// Whether a server may answer reads before it has applied all that it has recovered.
pub(crate) fn may_lag(setting: &Setting) -> bool {
    let claims = setting.claims().unwrap_or_default();
    // The dumps of a grammar must always be up to date.
    setting.grammar().is_none() && !claims.iter().any(|it| it.keeps_real_time())
}

impl Sequel<'_> {
    /// Only the first reads.
    pub fn reads(&self) -> Vec<Step> {
        let reads = self.workload.all_reads(self.issued).into_iter();
        [Step::Recovered]
            .into_iter()
            .chain(reads.map(Step::Read))
            .collect()
    }

    pub fn steps(&self) -> Vec<Step> {
        let first = (self.planned + (1 + self.earlier) * NUMBERS_PER_SEQUEL)
            .next_multiple_of(NUMBERS_PER_REVISION);
        let revision = |round: u64| {
            let calls = self.workload.revision(first + round * NUMBERS_PER_REVISION);
            calls.into_iter().map(Step::Update)
        };
        let mut steps = self.reads();
        steps.extend(revision(0).chain([Step::Updated]));
        let is_library = self.workload.needs_library();
        if self.reopens_first && is_library {
            let reopen = Step::Update(StorageCall::Reopen.into());
            steps.extend([reopen, Step::Read(self.workload.probe())]);
        } else if self.reopens_first && !self.maintenance.is_empty() {
            steps.push(Step::Restart);
            steps.extend(self.reads());
        }
        steps.extend(revision(1));
        steps.extend(is_library.then_some(Step::Update(StorageCall::Maintain.into())));
        steps.extend(self.maintenance.iter().copied().map(Step::Maintain));
        steps.push(Step::Restart);
        steps.extend(self.reads());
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
            issued: 50,
            planned: 50,
            earlier,
            maintenance,
            reopens_first: true,
        }
        .steps()
    }

    #[test]
    fn maintenance_comes_between_two_starts_and_the_reads_come_last() {
        let mut outline = Vec::from_iter(steps("set", 0, &["compact"]).iter().map(|it| match it {
            Step::Read(_) => "read",
            Step::Update(_) => "update",
            Step::Maintain(name) => name,
            Step::Restart => "restart",
            Step::Recovered | Step::Updated => "",
        }));
        outline.retain(|it| !it.is_empty());
        outline.dedup();
        assert_eq!(
            outline.join(" "),
            "read update restart read update compact restart read"
        );
    }

    #[test]
    fn an_engine_gets_new_values_and_loses_some_keys_for_good() {
        let mut last = BTreeMap::new();
        let mut values = Vec::new();
        for step in [0, 1].into_iter().flat_map(|it| steps("storage", it, &[])) {
            if let Step::Update(Call::Storage {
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
