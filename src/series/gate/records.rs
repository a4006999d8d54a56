//! Finds the records of a gate's cases.

use super::file::Case;
pub use crate::series::journal::Records;
use crate::series::journal::RunId;
use crate::series::record::Record;

impl Case {
    pub fn run_id(&self, seed: u64) -> RunId {
        RunId {
            case: self.name.clone(),
            args: self.args.clone(),
            plan: None,
            seed,
        }
    }
}

impl Records {
    /// The records that match a case's name, options and seeds, in seed order.
    pub fn of(&self, case: &Case) -> Vec<&Record> {
        if case.seeds.count().is_some() {
            return case
                .seeds
                .iter()
                .filter_map(|seed| self.get(case, seed))
                .collect();
        }
        let all = self.from(&case.run_id(0));
        all.filter(|run| case.seeds.has(run.seed)).collect()
    }

    pub fn get(&self, case: &Case, seed: u64) -> Option<&Record> {
        self.find(&case.run_id(seed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::series::gate::file;
    use crate::series::record::tests::record;
    use crate::verdict::Exit;

    #[test]
    fn newest_record_without_harness_failure_wins() {
        let mut case = file::parse("[[case]]\nseeds = '1-'")
            .unwrap()
            .cases
            .remove(0);
        let mut old = record(Exit::Valid, &[]);
        (old.case, old.args) = (case.name.clone(), case.args.clone());
        let mut new = Record {
            started: "2026-01-02T00:00:00Z".into(),
            ..old.clone()
        };
        new.sentence = "newer".into();
        let broken = Record {
            started: "2026-01-03T00:00:00Z".into(),
            harness: vec!["no disk".into()],
            ..old.clone()
        };
        for order in [
            [&old, &new, &broken],
            [&broken, &new, &old],
            [&new, &broken, &old],
        ] {
            let mut records = Records::default();
            order
                .into_iter()
                .for_each(|record| records.add(record.clone()));
            assert_eq!(records.of(&case), [&new]);
            case.seeds = "1-2".parse().unwrap();
            assert_eq!(records.of(&case), [&new]);
            assert_eq!(records.get(&case, 2), None);
            case.seeds = "1-".parse().unwrap();
        }
        let mut records = Records::default();
        records.add(old);
        case.args = vec!["--nodes=7".into()];
        assert!(records.of(&case).is_empty(), "it had other options");
    }
}
