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
    /// A read of what a sequel has written, which the workload's own reads leave out.
    ReadBack(Call),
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
    /// The updates that those have made.
    pub earlier_updates: Vec<Call>,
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

/// The reads that follow the first of these steps.
pub(crate) fn reads_after(steps: &[Step]) -> Vec<Call> {
    let reads = steps.iter().skip(1).map_while(|step| match step {
        Step::Read(read) | Step::ReadBack(read) => Some(read.clone()),
        _ => None,
    });
    reads.collect()
}

/// The reads of these updates that are not among the `others`, each once.
pub(crate) fn reads_back<'a>(
    updates: impl Iterator<Item = &'a Call>,
    others: &[Call],
) -> Vec<Call> {
    let mut reads = Vec::new();
    for read in updates.flat_map(Call::reads_back) {
        if !others.contains(&read) && !reads.contains(&read) {
            reads.push(read);
        }
    }
    reads
}

impl Sequel<'_> {
    /// Only the first reads.
    pub fn reads(&self) -> Vec<Step> {
        self.reading(self.workload.all_reads(self.issued), &[])
    }

    /// A recovery with these reads, which also reads back each update of the steps `before` it.
    pub fn reading(&self, reads: Vec<Call>, before: &[Step]) -> Vec<Step> {
        let updates = before.iter().filter_map(|step| match step {
            Step::Update(update) => Some(update),
            _ => None,
        });
        // A cluster makes only the final reads.
        let usual = self.workload.final_reads(self.issued);
        let back = reads_back(self.earlier_updates.iter().chain(updates), &usual);
        [Step::Recovered]
            .into_iter()
            .chain(reads.into_iter().map(Step::Read))
            .chain(back.into_iter().map(Step::ReadBack))
            .collect()
    }

    /// The updates of one of the two rounds of the sequel that has `earlier` ones before it.
    pub fn revision(&self, earlier: u64, round: u64) -> Vec<Call> {
        let first = (self.planned + (1 + earlier) * NUMBERS_PER_SEQUEL)
            .next_multiple_of(NUMBERS_PER_REVISION);
        self.workload.revision(first + round * NUMBERS_PER_REVISION)
    }

    pub fn steps(&self) -> Vec<Step> {
        let revision = |round| {
            self.revision(self.earlier, round)
                .into_iter()
                .map(Step::Update)
        };
        let restart = |steps: &mut Vec<Step>| {
            let reads = self.reading(self.workload.all_reads(self.issued), steps);
            steps.push(Step::Restart);
            steps.extend(reads);
        };
        let mut steps = self.reads();
        steps.extend(revision(0).chain([Step::Updated]));
        let is_library = self.workload.needs_library();
        if self.reopens_first && is_library {
            let reopen = Step::Update(StorageCall::Reopen.into());
            steps.extend([reopen, Step::Read(self.workload.probe())]);
        } else if self.reopens_first && !self.maintenance.is_empty() {
            restart(&mut steps);
        }
        steps.extend(revision(1));
        steps.extend(is_library.then_some(Step::Update(StorageCall::Maintain.into())));
        steps.extend(self.maintenance.iter().copied().map(Step::Maintain));
        restart(&mut steps);
        steps
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use faultbench_workloads::eventual::Eventual;
    use faultbench_workloads::{WORKLOADS, workload_named};

    use super::*;

    fn steps(workload: &str, earlier: u64, maintenance: &[Name]) -> Vec<Step> {
        let workload = &*(workload_named(workload).unwrap().build)();
        Sequel {
            workload,
            issued: 50,
            planned: 50,
            earlier,
            earlier_updates: Vec::new(),
            maintenance,
            reopens_first: true,
        }
        .steps()
    }

    /// Whether these reads show each key that `update` changes.
    fn shows(reads: &[Call], update: &Call) -> bool {
        use faultbench_workloads::Step::{Append, Read, Scan};
        let has = |wanted: &dyn Fn(&Call) -> bool| reads.iter().any(wanted);
        match update {
            Call::Add { .. } | Call::Broadcast { .. } => reads.contains(&Call::ReadSet),
            Call::Increment { .. } => reads.contains(&Call::ReadCounter),
            Call::Enqueue { .. } | Call::Dequeue | Call::Drain => reads.contains(&Call::Drain),
            Call::Transfer { from, to, .. } => has(
                &|read| matches!(read, Call::ReadAccounts { accounts } if accounts > from.max(to)),
            ),
            Call::Storage {
                call: StorageCall::Batch(writes),
            } => writes.iter().all(|write| {
                has(&|read| match read {
                    Call::Storage {
                        call: StorageCall::Scan { from, to },
                    } => (*from..*to).contains(&write.key),
                    _ => false,
                })
            }),
            Call::Storage { .. } => true,
            Call::Txn { ops } => ops.iter().filter(|step| !step.is_read()).all(|write| {
                let is_of_key = |step: &faultbench_workloads::Step| match *step {
                    Scan { from, to } => (from..to).contains(&write.key()),
                    _ => {
                        step.key() == write.key()
                            && matches!(step, Read { .. }) == matches!(write, Append { .. })
                    }
                };
                has(&|read| matches!(read, Call::Txn { ops } if ops.iter().any(is_of_key)))
            }),
            _ => update.key().is_some() && has(&|read| read.key() == update.key()),
        }
    }

    #[test]
    fn every_update_is_read_back_after_the_last_restart_in_every_workload() {
        let built_in = WORKLOADS.iter().map(|kind| (kind.name, (kind.build)()));
        let eventual = WORKLOADS.iter().filter_map(|kind| {
            let workload: Box<dyn Workload> = Box::new(Eventual::instead_of(kind.name)?);
            Some((kind.name, workload))
        });
        let mut checked = 0;
        for (name, workload) in built_in
            .chain(eventual)
            .filter(|(_, workload)| suits(&**workload))
        {
            for (reopens_first, issued) in [(false, 0), (false, 5_000), (true, 50)] {
                let mut sequel = Sequel {
                    workload: &*workload,
                    issued,
                    planned: issued,
                    earlier: 1,
                    earlier_updates: Vec::new(),
                    maintenance: &["compact"],
                    reopens_first,
                };
                sequel.earlier_updates = sequel.revision(0, 0);
                let steps = sequel.steps();
                let restart = steps
                    .iter()
                    .rposition(|step| *step == Step::Restart)
                    .unwrap();
                let alone = reads_after(&steps[restart + 1..]);
                let in_cluster = live::cluster_reads(&*workload, issued, &steps[restart + 1..]);
                let own = steps.iter().filter_map(|step| match step {
                    Step::Update(update) => Some(update),
                    _ => None,
                });
                for update in own.chain(&sequel.earlier_updates) {
                    assert!(shows(&alone, update), "{name}: {update:?}");
                    assert!(
                        shows(&in_cluster, update),
                        "{name}, in a cluster: {update:?}"
                    );
                    checked += 1;
                }
            }
        }
        assert!(checked > 1_000, "{checked}");
    }

    #[test]
    fn maintenance_comes_between_two_starts_and_the_reads_come_last() {
        let mut outline = Vec::from_iter(steps("set", 0, &["compact"]).iter().map(|it| match it {
            Step::Read(_) | Step::ReadBack(_) => "read",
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
