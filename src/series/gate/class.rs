//! Groups unexpected results that probably share a cause, so that each group is reported once.

use std::collections::BTreeSet;

use serde::Serialize;

use super::summary::RunOutcome;

/// The maximum number of seeds to list for a [`Class`], in addition to the first seed.
const SEEDS_SHOWN: usize = 5;

/// Returns the key for grouping a run, or `None` if the run went as expected.
pub fn kind(run: &RunOutcome) -> Option<String> {
    run.surprise.as_ref().map(|surprise| surprise.kind.clone())
}

/// A group of runs that belong to one case and have the same unexpected result.
#[derive(Debug, Serialize)]
pub struct Class<'a> {
    kind: String,
    /// The run with the smallest seed.
    pub first: &'a RunOutcome,
    /// The seeds of all runs in the class, in run order.
    pub seeds: Vec<u64>,
    /// Start time of the earliest run; empty if it was not recorded.
    pub since: &'a str,
    /// The versions of faultbench and the target in these runs.
    pub versions: BTreeSet<String>,
}

impl Class<'_> {
    /// Lists the class's other seeds, its first occurrence and the affected versions. Returns
    /// `None` if the class has only one run.
    pub fn others(&self) -> Option<String> {
        let first = self.first.record.seed;
        let mut others: Vec<u64> = self.seeds.clone();
        others.retain(|seed| *seed != first);
        others.sort_unstable();
        if others.is_empty() {
            return None;
        }
        let shown: Vec<String> = others
            .iter()
            .take(SEEDS_SHOWN)
            .map(u64::to_string)
            .collect();
        let more = match others.len() - shown.len() {
            0 => String::new(),
            more => format!(" and {more} more"),
        };
        let versions: Vec<&str> = self.versions.iter().map(String::as_str).collect();
        let since = match self.since {
            "" => String::new(),
            since => format!("since {since} "),
        };
        Some(format!(
            "seeds {}{more}; {since}with {}",
            shown.join(" "),
            versions.join(", ")
        ))
    }
}

/// Groups a case's unexpected results, in order of first occurrence.
pub fn classes(runs: &[RunOutcome]) -> Vec<Class<'_>> {
    let mut classes: Vec<Class> = Vec::new();
    for run in runs {
        let Some(kind) = kind(run) else { continue };
        let record = &run.record;
        let known = classes.iter().position(|class| class.kind == kind);
        let at = known.unwrap_or_else(|| {
            classes.push(Class {
                kind,
                first: run,
                seeds: Vec::new(),
                since: &record.started,
                versions: BTreeSet::new(),
            });
            classes.len() - 1
        });
        let class = &mut classes[at];
        if record.seed < class.first.record.seed {
            class.first = run;
        }
        class.seeds.push(record.seed);
        class.since = class.since.min(&record.started);
        class
            .versions
            .insert(format!("faultbench {}", record.faultbench));
        class.versions.extend(record.version.clone());
    }
    classes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::series::gate::file;
    use crate::series::record::Record;
    use crate::series::record::tests::record;
    use crate::verdict::{Cause, Exit};

    /// The outcomes of these runs in a case that expects them to be valid.
    fn outcomes(records: impl IntoIterator<Item = (u64, Record)>) -> Vec<RunOutcome> {
        let case = &file::parse("[[case]]").unwrap().cases[0];
        let outcome = |(seed, record)| RunOutcome::of(case, &Record { seed, ..record });
        records.into_iter().map(outcome).collect()
    }

    fn seeds(runs: &[RunOutcome]) -> Vec<Vec<u64>> {
        classes(runs).into_iter().map(|class| class.seeds).collect()
    }

    fn failed(exit: Exit, cause: Option<Cause>, ok_ops: u64, problem: &str) -> Record {
        Record {
            cause,
            ok_ops,
            problems: vec![problem.into()],
            ..record(exit, &[])
        }
    }

    #[test]
    fn violations_are_grouped_under_the_smallest_seed() {
        let runs = outcomes([
            (9, record(Exit::Safety, &["lost"])),
            (2, record(Exit::Valid, &[])),
            (4, record(Exit::Safety, &["lost", "stale"])),
            (5, record(Exit::Safety, &["stale", "lost"])),
        ]);
        assert_eq!(seeds(&runs), [vec![9, 4], vec![5]]);
        let classes = classes(&runs);
        assert_eq!(classes[0].first.record.seed, 4);
        let others = "seeds 9; since 2026-01-01T12:00:00.000Z with 1.2.3, faultbench 1.0.0";
        assert_eq!(classes[0].others().as_deref(), Some(others));
        assert_eq!(classes[1].others(), None);
    }

    #[test]
    fn problems_are_grouped_by_cause_whatever_their_wording() {
        let runs = outcomes([
            (1, failed(Exit::Liveness, Some(Cause::Crashed), 9, "a")),
            (2, failed(Exit::Liveness, Some(Cause::NotRecovered), 9, "a")),
            (3, failed(Exit::Liveness, Some(Cause::Crashed), 0, "b")),
        ]);
        assert_eq!(seeds(&runs), [vec![1, 3], vec![2]]);
    }

    #[test]
    fn older_records_are_grouped_by_verdict_and_service() {
        let runs = outcomes([
            (1, failed(Exit::Liveness, None, 9, "a")),
            (2, failed(Exit::Liveness, None, 0, "a")),
            (3, failed(Exit::Liveness, None, 7, "b")),
            (4, failed(Exit::Coverage, None, 7, "b")),
        ]);
        assert_eq!(seeds(&runs), [vec![1, 3], vec![2], vec![4]]);
    }
}
