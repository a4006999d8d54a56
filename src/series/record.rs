//! The journal record of one run. It does not say whether the result was expected, because
//! expectations may change before a gate is resumed.

mod conditions;
mod facts;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use faultbench_checkers::check::report::Report;
use serde::{Deserialize, Serialize};

use super::judge::{Contrast, Facts};
use super::service::Service;
use crate::text::shell::{command, quote};
use crate::verdict::glossary;
use crate::verdict::results::Results;
use crate::verdict::symptom::stored;
use crate::verdict::{Cause, Exit, Symptom};
pub(crate) use conditions::{admin_actions, record_of, states_before};
use facts::is_suspect;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Record {
    pub case: String,
    pub seed: u64,
    /// Arguments of `faultbench run`, except the seed.
    pub args: Vec<String>,
    /// The hash of a plan that no seed made.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan: Option<String>,
    pub exit_code: u8,
    pub sentence: String,
    /// The distinct anomalies found, most significant first.
    pub anomalies: Vec<String>,
    /// Empty in older journals, so read it through [`Record::symptoms`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub symptoms: Vec<Symptom>,
    /// Liveness and coverage problems.
    pub problems: Vec<String>,
    /// Failures of faultbench itself.
    pub harness: Vec<String>,
    /// The kind of the first problem; `None` if there is none or the record predates this field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<Cause>,
    pub ok_ops: u64,
    pub faults_observed: u64,
    pub seconds: f64,
    /// Start time, as RFC 3339 in UTC; empty in legacy journals.
    #[serde(default)]
    pub started: String,
    /// The version of faultbench.
    #[serde(default = "first_version")]
    pub faultbench: String,
    /// The run directory, if it was kept.
    pub dir: Option<String>,
    /// The version that the target reports, if any.
    #[serde(default)]
    pub version: Option<String>,
    /// Time of the first finding, in seconds since the start of the run.
    #[serde(default)]
    pub shows_at_s: Option<f64>,
    /// Only for set and queue workloads.
    #[serde(default)]
    pub elements: Option<Elements>,
    /// `None` if the run has no statistics or the record predates this field.
    #[serde(default)]
    pub service: Option<Service>,
    #[serde(default)]
    pub warnings: Vec<String>,
    /// The [names](super::known::names_of) of the faults that were injected.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub faults: BTreeSet<String>,
    /// The run lacks a verdict, but not by chance. No other run makes up for it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub suspect: bool,
    /// What the judge reads; `None` in older journals.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) facts: Option<Facts>,
    /// Set if it repeats a failed run without some faults.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) contrast: Option<Contrast>,
    /// What a gate's run has tested; empty in older journals.
    #[serde(default, skip_serializing_if = "Builds::is_empty")]
    pub(crate) builds: Builds,
    /// In a gate, its contrast runs and those with its trigger at other events.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) follow_ups: Vec<Record>,
    /// Set if this run took the place of the one that `args` make.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retried: Option<Retried>,
    /// What a campaign needs to go on from this run without its directory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub campaign: Option<serde_json::Value>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Retried {
    /// What was wrong with each earlier try.
    pub reasons: Vec<String>,
    /// The arguments of the last try. Empty if only its plan can repeat it.
    pub args: Vec<String>,
    /// The last try had a saved plan that was made longer.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) extended: bool,
}

/// Digests of stores and of saved plans, by their files.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Builds(pub BTreeMap<String, String>);

/// The digests that a record has of a build.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct DigestKinds {
    /// Of the whole files. This is left out if they have secrets.
    pub whole: bool,
    /// Of the files without their secrets. Earlier versions lack it.
    pub public: bool,
}

impl DigestKinds {
    /// Takes each record's shard and digests. A resumed shard may have records of two versions,
    /// whose builds it has compared itself.
    pub fn check_comparable<S: Ord>(
        records: impl Iterator<Item = (S, DigestKinds)>,
    ) -> Result<(), &'static str> {
        let mut shards = BTreeMap::<S, Vec<DigestKinds>>::new();
        for (shard, kinds) in records.filter(|(_, it)| it.whole || it.public) {
            shards.entry(shard).or_default().push(kinds);
        }
        let is_earlier = |all: &Vec<DigestKinds>| all.iter().all(|it| !it.public);
        let lacks_whole = |all: &Vec<DigestKinds>| {
            all.iter().all(|it| it.public) && all.iter().any(|it| !it.whole)
        };
        if shards.values().any(is_earlier) && shards.values().any(lacks_whole) {
            return Err(
                "cannot tell whether the shards have tested the same build, because its files have \
                 secrets and some shards are from an earlier faultbench; run those shards again",
            );
        }
        Ok(())
    }
}

impl Builds {
    /// Before the key of a build, this names the digest of its files without their secrets.
    pub const PUBLIC: &str = "files of ";

    pub fn kinds(&self) -> DigestKinds {
        DigestKinds {
            // The key of a build is a JSON array, and that of a plan is a path.
            whole: self.0.keys().any(|it| it.starts_with('[')),
            public: self.0.keys().any(|it| it.starts_with(Builds::PUBLIC)),
        }
    }

    fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether no file has two digests among these.
    pub fn agree<'a>(all: impl IntoIterator<Item = &'a Builds>) -> bool {
        let mut first = BTreeMap::new();
        let mut digests = all.into_iter().flat_map(|it| &it.0);
        digests.all(|(file, digest)| *first.entry(file).or_insert(digest) == digest)
    }
}

/// The only faultbench version that wrote journals without a version field.
fn first_version() -> String {
    "0.1.0".to_owned()
}

/// Element counts of a set or queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Elements {
    pub acknowledged: u64,
    /// Acknowledged elements that were lost.
    pub lost: u64,
}

impl Elements {
    fn of(report: &Report) -> Option<Elements> {
        let figure = |name: &str| report.figures.get(name)?.as_u64();
        Some(Elements {
            acknowledged: figure("adds_ok").or(figure("acknowledged"))?,
            lost: figure("lost")?,
        })
    }

    pub fn lost_percent(self) -> f64 {
        100.0 * self.lost as f64 / self.acknowledged.max(1) as f64
    }
}

impl Record {
    pub fn of(case: &str, args: &[String], results: &Results, took: Duration) -> Record {
        let anomalies = results.anomalies();
        debug_assert!(
            anomalies
                .iter()
                .all(|name| glossary::anomaly(name).is_some()),
            "one of {anomalies:?} is missing from the glossary, so no gate can name it in `expect`"
        );
        let times = results.report.iter().flat_map(|report| &report.findings);
        let first_shown = times.filter_map(|finding| finding.time).min();
        let functions = results.statistics.iter().flat_map(|s| &s.overall.functions);
        let verdict = &results.verdict;
        let parts = [&verdict.liveness, &verdict.coverage];
        let observed = results.faults.iter().filter(|fault| fault.observed());
        Record {
            case: case.to_owned(),
            seed: results.setting.seed,
            args: args.to_vec(),
            plan: None,
            exit_code: verdict.exit_code,
            sentence: results.sentence.clone(),
            anomalies,
            symptoms: results.symptoms.clone(),
            problems: parts
                .iter()
                .flat_map(|part| part.problems.clone())
                .collect(),
            harness: verdict.harness.problems.clone(),
            cause: verdict.cause(),
            ok_ops: functions.map(|function| function.ok).sum(),
            faults_observed: observed.count() as u64,
            seconds: took.as_secs_f64(),
            started: results.started.clone(),
            faultbench: results.faultbench.to_owned(),
            dir: Some(results.dir.clone()).filter(|dir| !dir.is_empty()),
            version: results.target_version.clone(),
            shows_at_s: first_shown.map(|nanoseconds| nanoseconds as f64 / 1e9),
            elements: results.report.as_ref().and_then(Elements::of),
            service: Service::of_run(results),
            warnings: results.warnings.clone(),
            faults: BTreeSet::new(),
            facts: None,
            contrast: None,
            builds: Builds::default(),
            follow_ups: Vec::new(),
            retried: None,
            campaign: None,
            suspect: is_suspect(results),
        }
    }

    /// The record of a run in which the harness failed before producing results.
    pub fn broken(
        case: &str,
        args: &[String],
        seed: u64,
        problem: String,
        took: Duration,
    ) -> Record {
        Record {
            case: case.to_owned(),
            seed,
            args: args.to_vec(),
            plan: None,
            exit_code: Exit::Harness.code(),
            sentence: problem.clone(),
            anomalies: Vec::new(),
            symptoms: Vec::new(),
            problems: Vec::new(),
            harness: vec![problem],
            cause: Some(Cause::Other),
            ok_ops: 0,
            faults_observed: 0,
            seconds: took.as_secs_f64(),
            started: humantime::format_rfc3339_millis(SystemTime::now() - took).to_string(),
            faultbench: env!("CARGO_PKG_VERSION").to_owned(),
            dir: None,
            version: None,
            shows_at_s: None,
            elements: None,
            service: None,
            warnings: Vec::new(),
            suspect: false,
            faults: BTreeSet::new(),
            facts: None,
            contrast: None,
            builds: Builds::default(),
            follow_ups: Vec::new(),
            retried: None,
            campaign: None,
        }
    }

    /// The run's verdict. An unknown exit code counts as a harness failure.
    pub fn exit(&self) -> Exit {
        Exit::from_code(self.exit_code).unwrap_or(Exit::Harness)
    }

    /// What the store did wrong, the main thing first.
    pub fn symptoms(&self) -> Vec<Symptom> {
        match self.exit() {
            _ if !self.symptoms.is_empty() => self.symptoms.clone(),
            Exit::Safety => stored::of_anomalies(&self.anomalies),
            Exit::Liveness => vec![stored::of_problem(&self.problem(), self.cause, None)],
            _ => Vec::new(),
        }
    }

    /// Whether the run had a safety violation, a crash, or another liveness failure that wrong
    /// settings cannot explain.
    pub fn is_finding(&self) -> bool {
        let has_begun = self.ok_ops > 0 || self.service.is_none() && self.faults_observed > 0;
        let is_the_stores = has_begun || self.cause == Some(Cause::Crashed);
        self.exit() == Exit::Safety || self.exit() == Exit::Liveness && is_the_stores
    }

    /// The run's directory within its store, which may have moved.
    pub fn place(&self) -> Option<PathBuf> {
        let dir = Path::new(self.dir.as_ref()?);
        Some(Path::new(dir.parent()?.file_name()?).join(dir.file_name()?))
    }

    /// The run's first problem. Falls back to the summary sentence if no problem was recorded.
    pub fn problem(&self) -> String {
        let all = self.harness.iter().chain(&self.problems);
        all.into_iter().next().unwrap_or(&self.sentence).clone()
    }

    /// How often it was tried again after bad luck. A follow-up that took its place is no retry.
    pub(crate) fn retries(&self) -> usize {
        let retried = self.retried.as_ref();
        retried.map_or(0, |it| {
            let is_follow_up = it.args.is_empty() && !it.extended;
            it.reasons.len().saturating_sub(is_follow_up.into())
        })
    }

    /// How a liveness failure showed. Only the first one has its log lines quoted.
    pub(crate) fn problem_with(&self, symptom: &Symptom) -> Option<String> {
        let first = self.symptoms.iter().find(|it| it.is_of_liveness());
        let problem = self
            .problems
            .first()
            .filter(|_| first.is_none_or(|it| it == symptom));
        let further = || format!("beside its first failure, the run showed `{symptom}`");
        symptom
            .is_of_liveness()
            .then(|| problem.cloned().unwrap_or_else(further))
    }

    pub fn command(&self) -> String {
        let last = self.retried.as_ref().map(|it| &it.args);
        if let Some(dir) = self
            .dir
            .as_ref()
            .filter(|_| last.is_some_and(Vec::is_empty) || self.contrast.is_some())
        {
            return format!("faultbench replay {}", quote(dir));
        }
        let args = last.filter(|it| !it.is_empty()).unwrap_or(&self.args);
        format!("{} --seed {}", command(args), self.seed)
    }
}

#[cfg(test)]
pub mod tests {
    use super::*;

    pub fn record(exit: Exit, anomalies: &[&str]) -> Record {
        Record {
            case: "raft bank".into(),
            seed: 1,
            args: vec!["--workload=bank".into(), "--nemesis=partition:n1>n2".into()],
            plan: None,
            exit_code: exit.code(),
            sentence: "example verdict".into(),
            anomalies: anomalies.iter().map(ToString::to_string).collect(),
            symptoms: Vec::new(),
            problems: Vec::new(),
            harness: Vec::new(),
            cause: None,
            ok_ops: 100,
            faults_observed: 2,
            seconds: 1.5,
            started: "2026-01-01T12:00:00.000Z".into(),
            faultbench: "1.0.0".into(),
            dir: Some("store/raft-bank/run".into()),
            version: Some("1.2.3".into()),
            shows_at_s: None,
            elements: None,
            service: None,
            warnings: Vec::new(),
            suspect: false,
            faults: BTreeSet::new(),
            facts: None,
            contrast: None,
            builds: Builds::default(),
            follow_ups: Vec::new(),
            retried: None,
            campaign: None,
        }
    }

    #[test]
    fn the_command_can_be_given_to_a_shell() {
        assert_eq!(
            record(Exit::Valid, &[]).command(),
            "faultbench run --workload=bank '--nemesis=partition:n1>n2' --seed 1"
        );
        assert_eq!(crate::text::shell::quote("it's"), r"'it'\''s'");
    }

    #[test]
    fn unknown_exit_code_is_a_harness_failure() {
        let mut odd = record(Exit::Valid, &[]);
        odd.exit_code = 77;
        assert_eq!(odd.exit(), Exit::Harness);
    }
}
