//! The records of a gate's runs, collected from all workers.

use std::collections::{BTreeMap, HashMap};

use super::file::Case;
use super::record::Record;

/// Holds one record per run. If a run was repeated, prefers records without a harness failure, and
/// then the newest record.
#[derive(Debug, Default)]
pub struct Records(HashMap<String, BTreeMap<u64, Record>>);

impl Records {
    /// Adds a record unless a better one exists for the same run.
    pub fn add(&mut self, record: Record) {
        let of_case = self.0.entry(key(&record.case, &record.args)).or_default();
        let rank = |record: &Record| (record.harness.is_empty(), record.started.clone());
        let known = of_case.get(&record.seed);
        if known.is_none_or(|known| rank(known) <= rank(&record)) {
            of_case.insert(record.seed, record);
        }
    }

    /// The records that match a case's name, options and seeds, in seed order.
    pub fn of(&self, case: &Case) -> Vec<&Record> {
        let Some(all) = self.0.get(&key(&case.name, &case.args)) else {
            return Vec::new();
        };
        match case.seeds.count() {
            Some(_) => case
                .seeds
                .iter()
                .filter_map(|seed| all.get(&seed))
                .collect(),
            None => all
                .values()
                .filter(|run| case.seeds.has(run.seed))
                .collect(),
        }
    }

    pub fn get(&self, case: &Case, seed: u64) -> Option<&Record> {
        self.0.get(&key(&case.name, &case.args))?.get(&seed)
    }
}

/// Identifies a case by name and options. Sorts the options, because faultbench versions order them
/// differently.
fn key(case: &str, args: &[String]) -> String {
    let mut args: Vec<&str> = args.iter().map(String::as_str).collect();
    args.sort_unstable();
    format!("{case}\n{}", args.join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::series::gate::file;
    use crate::series::gate::record::tests::record;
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
