//! The expected result of a case as a policy for the judge, and its judgement in words.

use serde::{Deserialize, Serialize};

use crate::faults::trigger::Event;
pub use crate::series::judge::Minimum;
use crate::series::judge::{
    Conditions, Gap, Guard, Judgement, Policy, Purpose, Sighting, Standing, judge,
};
use crate::series::known::Known;
use crate::series::record::Record;
use crate::targets::version::parts;
use crate::verdict::symptom::Named;
use crate::verdict::{Exit, Symptom};

/// How often a run with bad luck is tried again.
const RETRIES_MAX: usize = 2;
/// The kind of result of a run that lacks what its case needs.
pub(super) const UNMET: &str = "needs";

/// The expected result of a case.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Expectation {
    /// The expected anomalies and liveness failures. If empty, all runs must be valid.
    pub anomalies: Vec<String>,
    /// Narrows some of them to particular assertions, test commands or reasons.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub symptoms: Vec<Symptom>,
    /// How many runs must show an expected anomaly.
    pub shown_min: u64,
    pub minimum: Minimum,
    /// The target version that fixed the anomalies. Runs of this or a later version must be valid.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fixed_in: Option<String>,
    /// The case is a plan that once failed. Its trigger is also aimed at other events.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub regression: bool,
    /// The symptom that the plan failed with, if the case says so.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) guards: Option<Named>,
    #[serde(default, skip_serializing_if = "Conditions::is_empty")]
    pub(crate) needs: Conditions,
    #[serde(flatten)]
    pub(crate) surroundings: Surroundings,
    #[serde(default, skip_serializing_if = "Known::is_empty")]
    pub known: Known,
}

/// The other events of the build in which a regression case's trigger found the bug.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Surroundings {
    /// They came far more often than the trigger's, and cannot take its place.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub routine: Vec<Event>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rare: Vec<Event>,
}

/// An unexpected result.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Surprise {
    /// The gate's exit code for this result.
    pub exit_code: u8,
    pub problem: String,
    /// Results of the same kind probably share a cause. It never depends on a message's wording.
    #[serde(skip)]
    pub kind: String,
}

impl Surprise {
    fn new(exit: Exit, kind: impl Into<String>, problem: impl Into<String>) -> Surprise {
        Surprise {
            exit_code: exit.code(),
            problem: problem.into(),
            kind: kind.into(),
        }
    }

    fn of_unmet(missing: &Conditions) -> Surprise {
        let problem = format!(
            "every run that showed the bug had {}, which this run lacked; change the plan or the \
             store's settings to bring that back, or take it out of the case's `needs` if the bug \
             can do without it",
            missing.in_words().unwrap_or_default()
        );
        Surprise::new(Exit::Coverage, UNMET, problem)
    }

    /// A run that failed for another reason than a violation.
    fn of_problem(exit: Exit, run: &Record, problem: String) -> Surprise {
        let cause = run.cause.and_then(|cause| serde_json::to_value(cause).ok());
        let cause = match cause.as_ref().and_then(|name| name.as_str()) {
            Some(name) => name,
            // Older journals have no cause, but show whether the store ever served.
            None if run.ok_ops == 0 => "never-served",
            None => "served",
        };
        Surprise::new(exit, format!("{}: {cause}", exit.word()), problem)
    }
}

/// Extends a kind of result, so that different symptoms are reported separately.
fn with_detail(kind: &str, symptom: &Symptom) -> String {
    let detail = symptom.detail();
    detail.map_or_else(|| kind.to_owned(), |detail| format!("{kind}: {detail}"))
}

/// The `expect` value for a case without anomalies.
pub const VALID: &str = "valid";

impl Expectation {
    pub fn text(&self) -> String {
        if self.anomalies.is_empty() {
            return VALID.to_owned();
        }
        self.named().text()
    }

    fn named(&self) -> Named {
        Named {
            names: self.anomalies.clone(),
            narrowed: self.symptoms.clone(),
        }
    }

    /// Judges a run with its follow-ups, which have the positions from 1.
    pub(crate) fn judge(&self, run: &Record) -> Judgement {
        let guard = self.guards.clone().map_or(Guard::Any, Guard::Only);
        let policy = Policy {
            known: &self.known.0,
            expected: if self.is_fixed(run.version.as_deref()) {
                Named::default()
            } else {
                self.named()
            },
            minimum: self.minimum,
            guard: self.regression.then_some(guard),
            conditions: self.needs.clone(),
            retries_max: RETRIES_MAX,
            ..Policy::default()
        };
        let mut runs = vec![run.for_judge(Purpose::Test)];
        runs.extend(run.follow_ups.iter().map(|it| it.for_judge(Purpose::Aim)));
        judge(&runs, &policy)
    }

    /// Whether the run has failed in one of the expected ways.
    pub fn is_shown_by(&self, run: &Record) -> bool {
        self.judge(run)
            .sightings
            .iter()
            .any(|it| it.standing == Standing::Expected)
    }

    /// Says why a valid run was not held to the files that the case needs.
    pub(super) fn caveat(&self, run: &Record) -> Option<String> {
        let has_passed = self.needs.files.is_some() && run.exit() == Exit::Valid;
        let had = &run.facts.as_ref().filter(|_| has_passed)?.conditions;
        if had.files.is_none() {
            let why = "the nodes had no virtual disks; see `faultbench doctor`";
            return Some(format!("`needs.files` was not checked, because {why}"));
        }
        let new = Vec::from_iter(self.needs.renamed_in(had)?);
        Some(format!(
            "some of `needs.files` are gone, and {new:?} were taken for their new names; if that \
             is right, put these into `needs`"
        ))
    }

    /// Whether the case needs no more seeds after this run.
    pub(super) fn ends_with(&self, run: &Record) -> bool {
        self.regression && matches!(self.judge(run).exit(), Exit::Safety | Exit::Liveness)
    }

    /// Whether this version of the target should no longer show the anomalies.
    pub fn is_fixed(&self, version: Option<&str>) -> bool {
        let versions = self.fixed_in.as_deref().zip(version);
        versions.is_some_and(|(fixed, version)| parts(version) >= parts(fixed))
    }

    /// What sets the exit code of the run, unless it passes.
    pub fn surprise(&self, run: &Record) -> Option<Surprise> {
        let judgement = self.judge(run);
        let exit = Some(judgement.exit()).filter(|it| *it != Exit::Valid)?;
        if let Some(worst) = judgement
            .sightings
            .iter()
            .filter(|it| it.exit() == exit)
            .min_by_key(|it| it.run)
        {
            let follow_up = worst.run.checked_sub(1).map(|at| &run.follow_ups[at]);
            return Some(self.of_failure(worst, follow_up.unwrap_or(run)));
        }
        Some(match judgement.gaps.iter().find(|it| it.exit() == exit) {
            Some(Gap::TooLittle(it)) => {
                let problem = format!(
                    "{} {}; the gate requires at least {}",
                    it.happened, it.what, it.least
                );
                Surprise::new(exit, format!("minimum.{}", it.field), problem)
            }
            Some(Gap::Preempted(fault)) => {
                let missed = fault
                    .as_ref()
                    .map(|it| format!("its fault `{it}` was never injected"));
                let missed = missed.as_deref().unwrap_or("no operation succeeded");
                Surprise::new(
                    exit,
                    "preempted",
                    format!("the run had a known finding, but {missed}"),
                )
            }
            Some(Gap::Unchecked) if run.facts.as_ref().is_some_and(|it| it.was_interrupted) => {
                let problem = "it was interrupted after a known failure; continue with --resume";
                Surprise::new(exit, "preempted", problem)
            }
            Some(Gap::Unchecked) => {
                let problem = "a known failure has kept the store from serving after the fault, so \
                               its data was never checked; to keep this case, name the failure \
                               in its `expect`";
                Surprise::new(exit, "preempted", problem)
            }
            Some(Gap::Unrepeated(at)) => {
                let problem = format!(
                    "the cause of `{}` is not confirmed: it looks like a known finding, but no \
                     rerun with the same faults has shown it again; examine this run",
                    judgement.findings[*at].symptom
                );
                Surprise::new(exit, "open", problem)
            }
            Some(Gap::Unconfirmed(at)) => {
                let advice = match judgement.confirmations.is_empty() {
                    true => "it is too rare for reruns to tell; examine this run",
                    false => "the reruns are not finished; continue with --resume",
                };
                let problem = format!(
                    "the cause of `{}` is not confirmed: it looks like a known finding, but {advice}",
                    judgement.findings[*at].symptom
                );
                Surprise::new(exit, "open", problem)
            }
            Some(Gap::Unaimed) => {
                let problem = "the trigger of this regression case no longer fires, and no other \
                               event can take its place; change it in the plan, or remove the case";
                Surprise::new(exit, "trigger", problem)
            }
            Some(Gap::Unmet(missing)) => Surprise::of_unmet(missing),
            _ => Surprise::of_problem(exit, run, run.problem()),
        })
    }

    fn of_failure(&self, sighting: &Sighting, run: &Record) -> Surprise {
        let exit = sighting.exit();
        let Some(symptom) = &sighting.failure.symptom else {
            return Surprise::of_problem(exit, run, run.problem());
        };
        if sighting.standing == Standing::Open {
            let problem = format!(
                "`{symptom}` needs a rerun: it may be a known finding, but no run without that \
                 finding's faults has a verdict; continue with --resume"
            );
            return Surprise::new(exit, "open", problem);
        }
        if let Some(problem) = run.problem_with(symptom) {
            let mut surprise = Surprise::of_problem(exit, run, problem);
            surprise.kind = with_detail(&surprise.kind, symptom);
            return surprise;
        }
        let mut variants = run
            .anomalies
            .iter()
            .filter(|it| !self.anomalies.contains(it));
        let variant = variants.find(|it| symptom.is_named(Symptom::anomaly(it, None).name()));
        let kind = with_detail(variant.map_or(symptom.name(), String::as_str), symptom);
        let problem = if !self.anomalies.is_empty() && !self.is_fixed(run.version.as_deref()) {
            format!("found {kind}, but expected only {}", self.text())
        } else if run.symptoms().first() == Some(symptom) {
            run.sentence.clone()
        } else {
            format!("found {kind}, beside this known finding: {}", run.sentence)
        };
        Surprise::new(exit, kind, problem)
    }

    /// Checks that an expected anomaly occurred in enough of a case's runs.
    pub fn missing(&self, runs: &[&Record]) -> Option<Surprise> {
        let is_fixed = |run: &&Record| self.is_fixed(run.version.as_deref());
        if self.anomalies.is_empty() || runs.iter().any(is_fixed) {
            return None;
        }
        let shown = runs.iter().filter(|run| self.is_shown_by(run)).count() as u64;
        (shown < self.shown_min).then(|| {
            let problem = format!(
                "expected {} in at least {} of {} runs, but found it in {shown}",
                self.text(),
                self.shown_min,
                runs.len()
            );
            Surprise::new(Exit::Coverage, "missing", problem)
        })
    }
}

#[cfg(test)]
mod tests {
    use faultbench_checkers::check::assertions;

    use super::*;
    use crate::series::record::tests::record;
    use crate::series::service::Service;

    fn expecting(anomalies: &[&str], shown_min: u64) -> Expectation {
        let entries = Vec::from_iter(anomalies.iter().map(ToString::to_string));
        let named = Named::parse(&entries).unwrap();
        Expectation {
            anomalies: named.names,
            symptoms: named.narrowed,
            shown_min,
            fixed_in: None,
            regression: false,
            guards: None,
            needs: Conditions::default(),
            surroundings: Surroundings::default(),
            known: Known::default(),
            minimum: Minimum {
                ok: 10,
                faults: 1,
                ..Minimum::default()
            },
        }
    }

    fn code(surprise: Option<Surprise>) -> Option<u8> {
        surprise.map(|surprise| surprise.exit_code)
    }

    #[test]
    fn a_fixed_version_must_be_valid() {
        let (valid, lost) = (record(Exit::Valid, &[]), record(Exit::Safety, &["lost"]));
        let mut expectation = expecting(&["lost"], 1);
        for (fixed_in, is_fixed) in [("1.2", true), ("1.10", false)] {
            expectation.fixed_in = Some(fixed_in.into());
            assert_eq!(expectation.missing(&[&valid]).is_none(), is_fixed);
            assert_eq!(expectation.surprise(&lost).is_some(), is_fixed);
        }
    }

    #[test]
    fn only_valid_runs_meet_the_default_expectation() {
        let expectation = expecting(&[], 1);
        assert_eq!(expectation.surprise(&record(Exit::Valid, &[])), None);
        for exit in [
            Exit::Safety,
            Exit::Unknown,
            Exit::Liveness,
            Exit::Coverage,
            Exit::Harness,
        ] {
            let surprise = expectation.surprise(&record(exit, &["lost"]));
            assert_eq!(code(surprise), Some(exit.code()));
        }
        assert_eq!(expectation.missing(&[]), None);
    }

    #[test]
    fn exactly_the_expected_anomaly_must_occur() {
        let expectation = expecting(&["lost", "stale"], 2);
        let (lost, other) = (
            record(Exit::Safety, &["lost"]),
            record(Exit::Safety, &["lost", "duplicated"]),
        );
        assert_eq!(expectation.surprise(&lost), None);
        assert_eq!(
            code(expectation.surprise(&other)),
            Some(Exit::Safety.code())
        );
        let fine = record(Exit::Valid, &[]);
        assert_eq!(expectation.surprise(&fine), None);
        assert_eq!(expectation.missing(&[&lost, &lost, &fine]), None);
        let missing = expectation.missing(&[&lost, &fine, &fine]);
        assert_eq!(code(missing), Some(Exit::Coverage.code()));
    }

    #[test]
    fn one_failed_assertion_does_not_stand_in_for_another() {
        let failing = |messages: &[&str]| {
            let symptom = |message: &&str| Symptom::anomaly(assertions::FAILED, Some(message));
            Record {
                symptoms: messages.iter().map(symptom).collect(),
                ..record(Exit::Safety, &[assertions::FAILED])
            }
        };
        let one = expecting(&["failed-assertion: log: sorted"], 1);
        assert_eq!(one.surprise(&failing(&["log: sorted"])), None);
        let both = failing(&["log: sorted", "one leader"]);
        assert_eq!(
            one.surprise(&both).unwrap().problem,
            "found failed-assertion: one leader, but expected only failed-assertion: log: sorted"
        );
        // An older journal does not say which one failed.
        assert!(one.surprise(&failing(&[])).is_some());
        let any = expecting(&["failed-assertion", "failed-assertion: other"], 1);
        assert_eq!(any.surprise(&both), None);
        assert_eq!(any.surprise(&failing(&[])), None);
        let problem = Named::parse(&["lost: 7".to_owned()]).unwrap_err();
        assert!(problem.ends_with("write \"lost\""), "{problem}");
    }

    #[test]
    fn one_liveness_failure_does_not_stand_in_for_another() {
        let run = Record {
            symptoms: vec![Symptom::NoRecovery],
            ..record(Exit::Liveness, &[])
        };
        for (name, is_expected) in [("not live", true), ("no recovery", true), ("crash", false)] {
            let expectation = expecting(&[name], 1);
            assert_eq!(expectation.surprise(&run).is_none(), is_expected);
            assert_eq!(expectation.missing(&[&run]).is_none(), is_expected);
            assert!(
                expectation
                    .surprise(&record(Exit::Safety, &["lost"]))
                    .is_some()
            );
        }
    }

    #[test]
    fn a_name_does_not_accept_another_variant_of_its_cycle() {
        let expectation = expecting(&["G1c-realtime"], 1);
        let surprise = |name| expectation.surprise(&record(Exit::Safety, &[name]));
        assert_eq!(surprise("G1c-realtime"), None);
        assert!(surprise("G1c").is_some());
    }

    #[test]
    fn harness_failure_overrides_an_expected_anomaly() {
        let mut broken = record(Exit::Safety, &["lost"]);
        broken.harness.push("disk full".into());
        let surprise = expecting(&["lost"], 1).surprise(&broken);
        assert_eq!(code(surprise), Some(Exit::Harness.code()));
    }

    #[test]
    fn runs_below_the_minimum_are_not_covered() {
        let expectation = expecting(&[], 1);
        let mut idle = record(Exit::Valid, &[]);
        idle.ok_ops = 9;
        assert_eq!(
            code(expectation.surprise(&idle)),
            Some(Exit::Coverage.code())
        );
        let mut calm = record(Exit::Valid, &[]);
        calm.faults_observed = 0;
        assert_eq!(
            code(expectation.surprise(&calm)),
            Some(Exit::Coverage.code())
        );
        let mut expectation = expectation;
        expectation.minimum.failovers = 1;
        let mut unmoved = record(Exit::Valid, &[]);
        let surprise = expectation
            .surprise(&unmoved)
            .expect("no failover occurred");
        assert!(surprise.problem.contains("failovers"), "{surprise:?}");
        unmoved.service = Some(Service {
            failovers: 1,
            ..Service::default()
        });
        assert_eq!(expectation.surprise(&unmoved), None);
    }
}
