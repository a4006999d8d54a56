//! Groups the failed runs of a campaign by their symptoms, and blames each on a class of faults.

mod title;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde::Serialize;

use super::Combination;
use super::classes::ClassId;
use crate::series::known::Known;
use crate::series::record::Record;
use crate::verdict::Symptom;
use crate::verdict::results::Results;
use crate::verdict::run_dir::RunDir;
pub(super) use title::Struck;

/// How a finding compares with those of earlier campaigns.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Status {
    New,
    StillThere,
    Gone,
    NotReplayed,
}

/// The runs that show one symptom.
#[derive(Debug, Clone, Serialize)]
pub struct Finding {
    pub symptom: Symptom,
    /// The symptom in words.
    pub signature: String,
    /// The store's own error or the anomaly, with the faults of its best run.
    pub title: String,
    /// `None` if it is not promised, because such findings are not remembered.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub status: Option<Status>,
    /// The user's reason, if it is a known finding.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub known: Option<String>,
    /// Whether it showed under faults that the store promises to survive.
    #[serde(rename = "promised")]
    pub is_promised: bool,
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
    /// The time that the campaign had searched.
    pub found_after_s: f64,
    /// Whether this is the run's main symptom, which shrinking preserves.
    #[serde(skip)]
    pub is_main: bool,
    #[serde(skip)]
    faults: usize,
    /// The successful calls. There are none if the cluster failed as it started.
    #[serde(skip)]
    pub calls: u64,
    /// The class that it is blamed on.
    #[serde(skip)]
    pub(super) blamed: ClassId,
    /// It had only faults that the store promises to survive.
    #[serde(rename = "promised")]
    pub is_promised: bool,
    #[serde(skip)]
    pub(super) classes: BTreeSet<ClassId>,
    #[serde(skip)]
    is_alone: bool,
    #[serde(skip)]
    during: Option<String>,
    #[serde(skip)]
    pub(super) symptom: Symptom,
    #[serde(skip)]
    pub(super) record: Arc<Record>,
    #[serde(skip)]
    pub(super) replays: Option<usize>,
    #[serde(skip)]
    known: Option<String>,
    #[serde(skip)]
    struck: Vec<Struck>,
    /// The class of file whose missing sync has caused it.
    #[serde(skip)]
    unsynced: Option<String>,
}

#[derive(Debug, Default, Serialize)]
#[serde(transparent)]
pub struct Findings(pub Vec<Finding>);

impl Finding {
    /// Whether it fails the campaign.
    pub fn counts(&self) -> bool {
        self.is_promised && self.known.is_none()
    }

    /// The file that lacks a sync says more than the symptom, since a store has many ways to refuse
    /// it. A loss still differs from a refusal, because it is worse.
    fn takes(&self, sighting: &Sighting) -> bool {
        let own = self.runs.iter().find_map(|it| it.unsynced.as_ref());
        match own.zip(sighting.unsynced.as_ref()) {
            Some((own, other)) => {
                own == other && self.symptom.is_of_liveness() == sighting.symptom.is_of_liveness()
            }
            None => self.symptom.has_same_cause(&sighting.symptom),
        }
    }
}

impl Sighting {
    /// The file of its smallest plan, if it was shrunk.
    pub fn smallest(&self) -> Option<PathBuf> {
        let dir = self.dir.as_ref().filter(|_| self.is_main)?;
        Some(RunDir::open(Path::new(dir)).smallest()).filter(|it| it.exists())
    }

    /// The harshest class of its own faults.
    pub(super) fn harshest(&self) -> ClassId {
        self.classes.last().copied().unwrap_or(ClassId(0))
    }

    /// Whether the same went wrong in this run, with no other classes of fault than in `other`.
    fn explains(&self, other: &Sighting) -> bool {
        self.symptom.has_same_cause(&other.symptom)
            && (self.is_alone == other.is_alone || self.symptom.detail().is_some())
            && self.known == other.known
            && self.classes.is_subset(&other.classes)
    }
}

impl Findings {
    /// Adds a run with a finding. Returns whether it shows a symptom in a new activity.
    pub(super) fn add(
        &mut self,
        combination: &Combination,
        (run, results): (&Record, Option<&Results>),
        found_after_s: f64,
        known: &Known,
    ) -> bool {
        let mut all = Vec::from_iter(self.0.drain(..).flat_map(|it| it.runs));
        let mut is_new = false;
        for (n, symptom) in symptoms(run, results).into_iter().enumerate() {
            let mut earlier = all
                .iter()
                .filter(|it| it.known.is_none() && it.symptom.has_same_cause(&symptom));
            let known = known.find(&symptom, run).map(|it| it.why.clone());
            is_new |= known.is_none() && earlier.all(|it| it.during != combination.during);
            all.push(Sighting {
                text: describe(&symptom, run, results),
                circumstances: format!("{}, {}", combination.workload, combination.fault),
                command: run.command(),
                dir: run.dir.clone(),
                found_after_s,
                is_main: n == 0,
                known,
                record: Arc::new(run.clone()),
                replays: combination.replays,
                struck: combination.struck.clone(),
                faults: results.map_or(usize::MAX, |it| it.faults.len()),
                calls: run.ok_ops,
                blamed: ClassId(0),
                is_promised: combination.is_promised,
                classes: combination.classes.clone(),
                is_alone: combination.case.spec.nodes == Some(1),
                during: combination.during.clone(),
                unsynced: results.and_then(|it| it.crash_states.as_ref()?.unsynced.clone()),
                symptom,
            });
        }
        all.sort_by(|a, b| a.found_after_s.total_cmp(&b.found_after_s));
        self.group(&all);
        is_new
    }

    /// A run is blamed on the harshest class of the mildest run that explains it. The promised
    /// classes share one finding for each symptom, and each other class has its own.
    fn group(&mut self, all: &[Sighting]) {
        for sighting in all {
            let explaining = all.iter().filter(|it| it.explains(sighting));
            let mildest = explaining.min_by_key(|it| (!it.is_promised, it.harshest()));
            let mildest = mildest.unwrap_or(sighting);
            let blamed = mildest.harshest();
            let known = self.0.iter().position(|it| {
                it.takes(sighting)
                    && it.known == sighting.known
                    && it.is_promised == mildest.is_promised
                    && (it.is_promised || it.runs[0].blamed == blamed)
            });
            let at = known.unwrap_or(self.0.len());
            self.0.extend(known.is_none().then(|| Finding {
                signature: sighting.symptom.to_string(),
                symptom: sighting.symptom.clone(),
                title: String::new(),
                status: None,
                known: sighting.known.clone(),
                is_promised: mildest.is_promised,
                runs: Vec::new(),
            }));
            self.0[at].runs.push(Sighting {
                blamed,
                ..sighting.clone()
            });
        }
        for finding in &mut self.0 {
            (finding.runs).sort_by_cached_key(|it| {
                (
                    !it.is_promised,
                    !it.is_main,
                    it.smallest().is_none(),
                    it.unsynced.is_none(),
                    it.faults,
                    it.calls,
                )
            });
            finding.title = finding.runs[0].title();
        }
        self.0.sort_by_key(|it| {
            (
                !it.counts(),
                !it.is_promised,
                it.runs[0].calls == 0,
                it.symptom.harm(),
            )
        });
    }

    /// The class that this run is blamed on, if no other run with its symptom is.
    pub(super) fn first_blamed_by(&self, run: &Record) -> Option<ClassId> {
        let command = run.command();
        self.0.iter().find_map(|finding| {
            let own = finding
                .runs
                .iter()
                .find(|it| it.is_main && it.command == command)?;
            let alike = finding.runs.iter().filter(|it| it.blamed == own.blamed);
            (alike.count() == 1).then_some(own.blamed)
        })
    }

    /// Whether one of them breaks a promise, and is not known.
    pub fn has_promised(&self) -> bool {
        self.0.iter().any(Finding::counts)
    }

    /// The findings, without those that only ever came with an earlier or a main one.
    pub fn distinct(&self) -> Vec<&Finding> {
        let runs = |finding: &Finding| {
            BTreeSet::from_iter(finding.runs.iter().map(|it| it.command.clone()))
        };
        let is_implied = |finding: &Finding| {
            let mut main = self.0.iter().filter(|other| other.runs[0].is_main);
            !finding.runs[0].is_main
                && main
                    .any(|other| other.counts() == finding.counts() && runs(other) == runs(finding))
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
    let text = problem
        .cloned()
        .or_else(explained)
        .unwrap_or_else(|| run.sentence.clone());
    match results.and_then(|it| it.crash_states.as_ref()?.account.as_ref()) {
        Some(account) => format!("{text}\n{account}"),
        None => text,
    }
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
            findings.add(
                &combinations[0],
                (&Record { seed, ..run }, None),
                0.0,
                &Known::default(),
            );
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
    fn a_class_is_not_blamed_for_what_happens_without_it() {
        let mut combination = Space::of_built_in("raft").singles(&[1]).remove(0);
        let mut findings = Findings::default();
        let mut add = |classes: &[usize], is_promised| {
            combination.classes = classes.iter().map(|it| ClassId(*it)).collect();
            combination.is_promised = is_promised;
            findings.add(
                &combination,
                (&record(Exit::Safety, &["lost"]), None),
                0.0,
                &Known::default(),
            );
            let blamed = |it: &Finding| Vec::from_iter(it.runs.iter().map(|run| run.blamed.0));
            Vec::from_iter(findings.0.iter().map(blamed))
        };
        assert_eq!(add(&[2, 9], false), [[9]]);
        assert_eq!(add(&[8], false), [[9], [8]]);
        assert_eq!(add(&[2], true), [&[2, 2][..], &[8]]);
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
