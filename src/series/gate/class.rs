//! Groups unexpected results that probably share a cause, so that each group is reported once.

use std::collections::BTreeSet;

use serde::Serialize;

use super::summary::RunOutcome;
use crate::verdict::Exit;

/// The maximum number of seeds to list for a [`Class`], in addition to the first seed.
const SEEDS_SHOWN: usize = 5;

/// Returns the key for grouping a run, or `None` if the run went as expected. For a violation, the
/// key is the first anomaly. For other problems, the key is the message without its digits.
pub fn kind(run: &RunOutcome) -> Option<String> {
    let surprise = run.surprise.as_ref()?;
    let anomaly = run.record.anomalies.first();
    let anomaly = anomaly.filter(|_| surprise.exit_code == Exit::Safety.code());
    let without_figures = || surprise.problem.replace(|c: char| c.is_ascii_digit(), "");
    Some(anomaly.cloned().unwrap_or_else(without_figures))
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
    use crate::series::gate::expect::Surprise;
    use crate::series::gate::record::tests::record;

    #[test]
    fn similar_results_are_grouped_under_the_smallest_seed() {
        let run = |seed, exit: Exit, anomalies: &[&str], problem: &str| {
            let mut record = record(exit, anomalies);
            record.seed = seed;
            let surprise = (exit != Exit::Valid).then(|| Surprise {
                exit_code: exit.code(),
                problem: problem.into(),
            });
            RunOutcome { record, surprise }
        };
        let runs = [
            run(9, Exit::Safety, &["lost"], "9 of 10 elements were lost"),
            run(2, Exit::Valid, &[], ""),
            run(3, Exit::Coverage, &[], "12 operations succeeded"),
            run(4, Exit::Safety, &["lost", "stale"], "an element was lost"),
            run(5, Exit::Safety, &["stale", "lost"], "one was stale"),
            run(6, Exit::Coverage, &[], "7 operations succeeded"),
        ];
        let classes = classes(&runs);
        let seeds: Vec<(u64, &[u64])> = classes
            .iter()
            .map(|class| (class.first.record.seed, &class.seeds[..]))
            .collect();
        let others = "seeds 9; since 2026-01-01T12:00:00.000Z with 1.2.3, faultbench 1.0.0";
        assert_eq!(classes[0].others().as_deref(), Some(others));
        assert_eq!(classes[2].others(), None);
        assert_eq!(seeds, [(4, &[9, 4][..]), (3, &[3, 6]), (5, &[5])]);
    }
}
