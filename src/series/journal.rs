//! The journal of a series: a line for each finished run, from which the series can be resumed.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Write};

use super::record::Record;

pub struct Journal(pub File);

impl Journal {
    pub fn write(&mut self, record: &Record) -> io::Result<()> {
        let mut line = serde_json::to_vec(record)?;
        line.push(b'\n');
        self.0.write_all(&line)
    }
}

/// What makes two runs the same: their case and seed, or the hash of a plan that no seed made.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct RunId {
    pub case: String,
    /// Arguments of `faultbench run`, except the seed.
    pub args: Vec<String>,
    pub plan: Option<String>,
    pub seed: u64,
}

impl RunId {
    pub fn of_seed(seed: u64) -> RunId {
        RunId {
            seed,
            ..RunId::default()
        }
    }

    fn of(record: &Record) -> RunId {
        RunId {
            case: record.case.clone(),
            args: record.args.clone(),
            plan: record.plan.clone(),
            seed: record.seed,
        }
    }

    /// Sorts the arguments, because faultbench versions order them differently.
    fn key(&self) -> RunId {
        let mut key = self.clone();
        key.args.sort_unstable();
        key
    }
}

/// Holds one record per run. If a run was repeated, prefers records with a failure of the store,
/// then those without a harness failure, and then the newest. A retry replaces its earlier try.
#[derive(Debug, Clone, Default)]
pub struct Records(BTreeMap<RunId, Record>);

impl Records {
    /// Adds a record unless a better one exists for the same run.
    pub fn add(&mut self, record: Record) {
        let id = RunId::of(&record);
        let rank = |record: &Record| {
            (
                !record.symptoms().is_empty() || record.suspect,
                record.harness.is_empty(),
                record.started.clone(),
                record.follow_ups.len(),
            )
        };
        let is_better = |known: &Record| {
            record.is_retry_of(known) || !known.is_retry_of(&record) && rank(known) <= rank(&record)
        };
        if self.find(&id).is_none_or(is_better) {
            self.0.insert(id.key(), record);
        }
    }

    #[cfg(can_run)]
    pub(super) fn has(&self, record: &Record) -> bool {
        self.find(&RunId::of(record)) == Some(record)
    }

    pub fn find(&self, id: &RunId) -> Option<&Record> {
        self.0.get(&id.key())
    }

    /// The records that differ from `id` only by a later seed, in seed order.
    pub fn from(&self, id: &RunId) -> impl Iterator<Item = &Record> + use<'_> {
        let mut last = id.key();
        last.seed = u64::MAX;
        self.0.range(id.key()..=last).map(|(_, record)| record)
    }
}
