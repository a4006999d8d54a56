//! Keeps the runs of a campaign within a limit on disk. Plans and results always stay.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use crate::host::space;
use crate::series::campaign::Campaign;
use crate::series::record::Record;
use crate::verdict::run_dir::RunDir;

/// Leaves room for the runs in progress and for shrinking.
const KEPT_BYTES_MAX: u64 = 400_000_000;

/// What a run has that can be removed, in the order in which it goes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Bulk {
    /// The nodes' data, which only the best run of each finding keeps.
    SpareData,
    /// The history, page and logs of a run without a finding.
    OfPassed,
    /// The same of a failed run that is not the best of its finding.
    OfRepeated,
    UnpromisedData,
    PromisedData,
}

struct Kept {
    bytes: u64,
    is_finding: bool,
    has_data: bool,
    has_history: bool,
}

/// By the run's directory.
#[derive(Default)]
pub struct Pruning(BTreeMap<String, Kept>);

impl Kept {
    /// `best_of` says whether the run is the best of a finding, and if that one is promised.
    fn next(&self, best_of: Option<bool>) -> Option<Bulk> {
        match best_of {
            Some(true) => self.has_data.then_some(Bulk::PromisedData),
            Some(false) => self.has_data.then_some(Bulk::UnpromisedData),
            None if self.has_data => Some(Bulk::SpareData),
            None if self.is_finding => self.has_history.then_some(Bulk::OfRepeated),
            None => self.has_history.then_some(Bulk::OfPassed),
        }
    }

    fn remove(&mut self, bulk: Bulk, dir: &RunDir) -> io::Result<()> {
        self.has_data = false;
        let removed = if [Bulk::OfPassed, Bulk::OfRepeated].contains(&bulk) {
            self.has_history = false;
            dir.remove_records()
        } else {
            dir.remove_data()
        };
        self.bytes = space::used_bytes(dir.path());
        removed.or_else(
            |error| if error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) },
        )
    }
}

impl Pruning {
    pub fn after(&mut self, run: &Record, campaign: &mut Campaign) {
        self.keep_within(KEPT_BYTES_MAX, run, campaign);
    }

    fn keep_within(&mut self, bytes_max: u64, run: &Record, campaign: &mut Campaign) {
        let Some(dir) = &run.dir else {
            return;
        };
        if run.is_finding() {
            space::free_unwritten(&RunDir::open(Path::new(dir)).nodes());
        }
        let kept = Kept {
            bytes: space::used_bytes(Path::new(dir)),
            is_finding: run.is_finding(),
            has_data: true,
            has_history: true,
        };
        self.0.insert(dir.clone(), kept);
        let best = campaign.findings.0.iter().rev();
        let best =
            BTreeMap::from_iter(best.filter_map(|it| Some((it.runs[0].dir.clone()?, it.counts()))));
        loop {
            let is_full = self.0.values().map(|it| it.bytes).sum::<u64>() > bytes_max;
            let all = self.0.iter_mut().filter_map(|(dir, kept)| {
                let bulk = kept.next(best.get(dir).copied())?;
                (is_full || bulk == Bulk::SpareData).then_some((bulk, dir, kept))
            });
            let first = all.min_by_key(|(bulk, _, kept)| (*bulk, u64::MAX - kept.bytes));
            let Some((bulk, dir, kept)) = first else {
                return;
            };
            if let Err(error) = kept.remove(bulk, &RunDir::open(Path::new(dir))) {
                campaign
                    .notes
                    .insert(format!("Cannot free space in {dir}: {error}"));
            } else if bulk == Bulk::PromisedData {
                let note =
                    "The nodes' data of some findings was too large to keep; see --keep-data.";
                campaign.notes.insert(note.to_owned());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use rand::Rng;

    use super::*;
    use crate::seed::Seed;
    use crate::series::campaign::tests::loss;
    use crate::series::campaign::tests::night::{Night, Process};
    use crate::series::record::tests::record;
    use crate::series::tests::model::Store;
    use crate::verdict::Exit;

    #[test]
    fn what_a_finding_needs_goes_last() {
        let files = ["history.jsonl", "nodes/n1/data/log"];
        let model = Store::new(vec![loss(&[])], 0.0, 1);
        let process = Process {
            runs_max: 1,
            ..Process::default()
        };
        let mut bytes = vec![0; 200_000];
        Seed(1).stream("test", 0).fill_bytes(&mut bytes);
        for (bytes_max, expected) in [
            (900_000, [2, 1, 1]),
            (700_000, [2, 1, 0]),
            (500_000, [2, 0, 0]),
            (1, [1, 0, 0]),
        ] {
            let store = tempfile::tempdir().unwrap();
            let dirs = ["best", "repeated", "passed"].map(|it| store.path().join(it));
            let mut campaign = Night::new(1, &[]).search(&model, process);
            campaign.findings.0[0].runs[0].dir = Some(dirs[0].display().to_string());
            campaign.notes.clear();
            let mut pruning = Pruning::default();
            for (dir, exit) in dirs.iter().zip([Exit::Safety, Exit::Safety, Exit::Valid]) {
                fs::create_dir_all(dir.join("nodes/n1/data")).unwrap();
                files
                    .iter()
                    .for_each(|it| fs::write(dir.join(it), &bytes).unwrap());
                let run = Record {
                    dir: Some(dir.display().to_string()),
                    ..record(exit, &["lost"])
                };
                pruning.keep_within(bytes_max, &run, &mut campaign);
            }
            let kept = dirs.map(|dir| files.iter().filter(|it| dir.join(it).exists()).count());
            assert_eq!(kept, expected, "within {bytes_max} bytes");
            assert_eq!(campaign.notes.len(), usize::from(bytes_max == 1));
        }
    }
}
