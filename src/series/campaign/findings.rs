//! Groups the failed runs of a campaign by their symptoms.

use std::collections::BTreeSet;

use serde::Serialize;

use super::Combination;
use crate::series::record::Record;
use crate::verdict::Symptom;
use crate::verdict::results::Results;

/// The runs that show one symptom.
#[derive(Debug, Clone, Serialize)]
pub struct Finding {
    pub symptom: Symptom,
    /// The symptom in words.
    pub signature: String,
    /// The run that is easiest to understand comes first.
    pub runs: Vec<Sighting>,
}

#[derive(Debug, Clone, Serialize)]
pub struct Sighting {
    pub text: String,
    /// The workload and the faults.
    pub circumstances: String,
    pub command: String,
    pub dir: Option<String>,
    /// The time since the campaign began or was resumed.
    pub found_after_s: f64,
    /// Whether this is the run's main symptom, which shrinking preserves.
    #[serde(skip)]
    pub is_main: bool,
    #[serde(skip)]
    faults: usize,
    /// The successful calls. There are none if the cluster failed as it started.
    #[serde(skip)]
    pub calls: u64,
}

#[derive(Debug, Default, Serialize)]
#[serde(transparent)]
pub struct Findings(pub Vec<Finding>);

impl Findings {
    /// Adds a run with a finding. Returns whether it shows a symptom in new circumstances.
    pub(super) fn add(
        &mut self,
        combination: &Combination,
        (run, results): (&Record, Option<&Results>),
        found_after_s: f64,
    ) -> bool {
        let circumstances = format!("{}, {}", combination.workload, combination.fault);
        let mut is_new = false;
        for (n, symptom) in symptoms(run, results).into_iter().enumerate() {
            let text = describe(&symptom, run, results);
            let known = self.0.iter().position(|it| it.symptom == symptom);
            let at = known.unwrap_or(self.0.len());
            self.0.extend(known.is_none().then(|| Finding {
                signature: symptom.to_string(),
                symptom,
                runs: Vec::new(),
            }));
            let runs = &mut self.0[at].runs;
            is_new |= runs
                .iter()
                .all(|it| !it.circumstances.ends_with(&combination.fault));
            runs.push(Sighting {
                text,
                circumstances: circumstances.clone(),
                command: run.command(),
                dir: run.dir.clone(),
                found_after_s,
                is_main: n == 0,
                faults: results.map_or(usize::MAX, |it| it.faults.len()),
                calls: run.ok_ops,
            });
            runs.sort_by_key(|it| (!it.is_main, it.faults, it.calls));
        }
        is_new
    }

    /// The findings, without those that only ever came with an earlier or a main one.
    pub fn distinct(&self) -> Vec<&Finding> {
        let runs = |finding: &Finding| {
            BTreeSet::from_iter(finding.runs.iter().map(|it| it.command.clone()))
        };
        let is_implied = |finding: &Finding| {
            let mut main = self.0.iter().filter(|other| other.runs[0].is_main);
            !finding.runs[0].is_main && main.any(|other| runs(other) == runs(finding))
        };
        self.0
            .iter()
            .filter(|finding| !is_implied(finding))
            .collect()
    }
}

/// An older journal knows less of a run than its results do.
pub(crate) fn symptoms(run: &Record, results: Option<&Results>) -> Vec<Symptom> {
    results.map_or_else(|| run.symptoms(), |it| it.symptoms.clone())
}

/// How one of its symptoms showed in a run.
pub(crate) fn describe(symptom: &Symptom, run: &Record, results: Option<&Results>) -> String {
    let explained = || {
        let mut findings = results?.report.as_ref()?.findings.iter();
        let at = findings.position(|it| Symptom::of_finding(it) == *symptom)?;
        let explanation = results?.explanations.get(at)?;
        Some(format!("{}: {}", explanation.title, explanation.text))
    };
    let problem = run.problems.first().filter(|_| symptom.is_of_liveness());
    problem
        .cloned()
        .or_else(explained)
        .unwrap_or_else(|| run.sentence.clone())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::series::campaign::Space;
    use crate::series::record::tests::record;
    use crate::verdict::{Cause, Exit};

    fn grouped(runs: Vec<Record>) -> Vec<(String, usize)> {
        let combinations = Space::of_built_in("raft").singles(&[1]);
        let mut findings = Findings::default();
        for (seed, run) in (0..).zip(runs) {
            findings.add(&combinations[0], (&Record { seed, ..run }, None), 0.0);
        }
        let distinct = findings.distinct().into_iter();
        distinct
            .map(|it| (it.signature.clone(), it.runs.len()))
            .collect()
    }

    #[test]
    fn a_frequent_anomaly_does_not_hide_a_rare_one() {
        let runs = [
            &["lost", "stale"][..],
            &["lost", "stale", "G2-item-realtime", "G2-item"],
        ];
        assert_eq!(
            grouped(runs.map(|anomalies| record(Exit::Safety, anomalies)).into()),
            [("lost".to_owned(), 2), ("G2-item".to_owned(), 1)]
        );
    }

    #[test]
    fn crashes_are_told_apart_by_their_reason() {
        let crash = |node: &str, why: &str| Record {
            problems: vec![format!("{node} exited\n    | {why}\n    | goroutine 7")],
            cause: Some(Cause::Crashed),
            ..record(Exit::Liveness, &[])
        };
        let runs = vec![
            crash("n1", "panic: index 17 is missing"),
            crash("n2", "panic: closed"),
            crash("n3", "panic: index 9 is missing"),
        ];
        assert_eq!(
            grouped(runs),
            [
                ("crash: panic index is missing".to_owned(), 2),
                ("crash: panic closed".to_owned(), 1)
            ]
        );
    }
}
