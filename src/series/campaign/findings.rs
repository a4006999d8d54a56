//! Groups the failed runs of a campaign by their symptoms.

use std::collections::BTreeSet;

use serde::Serialize;

use super::Combination;
use crate::backend::cluster::log;
use crate::series::record::Record;
use crate::text::clip::escaped;
use crate::text::pattern;
use crate::verdict::results::Results;
use crate::verdict::{Cause, Exit};

/// The runs that show one symptom.
#[derive(Debug, Clone, Serialize)]
pub struct Finding {
    /// An anomaly, or how a node failed.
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
        for (n, (signature, text)) in symptoms(run, results).into_iter().enumerate() {
            let known = self.0.iter().position(|it| it.signature == signature);
            let at = known.unwrap_or(self.0.len());
            let runs = Vec::new();
            self.0
                .extend(known.is_none().then_some(Finding { signature, runs }));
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

/// The signature and the description of each thing that went wrong, the main one first.
pub fn symptoms(run: &Record, results: Option<&Results>) -> Vec<(String, String)> {
    let mut all: Vec<(String, String)> = Vec::new();
    let findings = results.iter().flat_map(|it| &it.report);
    let findings = Vec::from_iter(findings.flat_map(|report| &report.findings));
    for anomaly in run.anomalies.iter().filter(|_| run.exit() == Exit::Safety) {
        // Each assertion and each test command is a symptom of its own.
        let known = results.map_or(&[][..], |it| &it.explanations);
        let named = findings.iter().zip(known).filter_map(|(finding, it)| {
            let subject = finding.subject().filter(|_| finding.anomaly == anomaly)?;
            let signature = format!("{anomaly}: {}", escaped(subject));
            Some((signature, format!("{}: {}", it.title, it.text)))
        });
        let before = all.len();
        all.extend(named);
        if all.len() > before {
            continue;
        }
        let mut explanations = results.iter().flat_map(|it| &it.explanations);
        let explanation = explanations.find(|it| it.anomaly == *anomaly);
        let text = explanation.map_or(run.sentence.clone(), |it| {
            format!("{}: {}", it.title, it.text)
        });
        // These variants differ only in the edges that close a cycle.
        let name = anomaly
            .trim_end_matches("-process")
            .trim_end_matches("-realtime");
        if all.iter().all(|(known, _)| known != name) {
            all.push((name.to_owned(), text));
        }
    }
    let liveness = results.map(|it| &it.verdict.liveness);
    let problem = liveness.map_or(run.problems.first(), |it| it.problems.first());
    if let Some(problem) = problem.filter(|_| liveness.is_some() || all.is_empty()) {
        let cause = liveness.map_or(run.cause, |it| it.cause);
        all.push((failure(cause, problem), problem.clone()));
    }
    if all.is_empty() {
        all.push(("violation".to_owned(), run.sentence.clone()));
    }
    all
}

/// A failed node is known by the log line that says why. `problem` quotes such lines.
fn failure(cause: Option<Cause>, problem: &str) -> String {
    let quoted = log::unquoted(problem);
    let is_fatal = |line: &&&str| line.to_lowercase().contains("fatal");
    let line = quoted.iter().find(|line| log::is_failure(line));
    // After the cause, a program often logs that it is giving up, and that it exits.
    let is_error = |line: &&&str| !line.to_lowercase().contains("info");
    let cause_line = quoted.iter().rev().filter(is_error).take(3).last();
    let line = line.or(quoted.iter().rfind(is_fatal)).or(cause_line);
    match (cause, line) {
        (Some(Cause::Crashed), Some(line)) => format!("crash: {}", pattern::message(line)),
        (Some(Cause::SetupFailed), Some(line)) => format!("no start: {}", pattern::message(line)),
        (Some(Cause::Crashed), None) => "crash".to_owned(),
        (Some(Cause::Malformed), _) => "malformed reply".to_owned(),
        _ => "no recovery".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::series::campaign::Matrix;
    use crate::series::record::tests::record;

    fn grouped(runs: Vec<Record>) -> Vec<(String, usize)> {
        let raft = crate::targets::describe("raft").unwrap();
        let combinations = Matrix::of(&raft, &[]).combinations(&[], &[1]);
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
            problems: vec![format!(
                "{node} exited{}",
                log::quoted([why, "goroutine 7"].into_iter())
            )],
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
