//! Finishes a run: checks its history and writes the results to its directory.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::mem;
use std::path::Path;
use std::time::{Duration, Instant, SystemTime};

use faultbench_checkers::check::assertions::{Listed, Status};
use faultbench_checkers::check::report::{Report, Validity};
use faultbench_checkers::consistency::{Model, ModelSet};
use faultbench_checkers::formats::ReadError;
use faultbench_checkers::registry::{Judged, Words};
use faultbench_checkers::statistics::Statistics;
use serde::{Deserialize, Serialize};

use crate::host::machine;
use crate::plan::{Plan, Setting};
use crate::runner::RunFacts;
use crate::targets;
use crate::text::secret::stored;
use crate::verdict::analysis::{Analysis, AnalysisError, Examples, Limits, Request, analyse};
use crate::verdict::explanation::{Context, clients_choose_nodes};
use crate::verdict::known_bugs::KnownBugs;
use crate::verdict::logs::cluster::ClusterFile;
use crate::verdict::logs::failure::FailureOutput;
use crate::verdict::logs::unusual;
use crate::verdict::results::{RESULTS_VERSION, Results, Times};
use crate::verdict::run_dir::RunDir;
use crate::verdict::shown::{self, History};
use crate::verdict::{self, Symptom, Verdict, VerdictInputs, asked, clients, coverage, judge};
use crate::verdict::{failover, losses, sentence};

/// Everything recorded about a run except its history.
#[derive(Serialize, Deserialize)]
pub struct FinishedRun {
    pub facts: RunFacts,
    /// Unexpected node exits.
    pub crashes: Vec<String>,
    /// The output of the first process that crashed, or else of one that did not start.
    pub failure_output: FailureOutput,
    /// Harness errors.
    pub harness: Vec<String>,
    pub network: String,
    pub target_version: Option<String>,
    pub times: Times,
}

pub struct Recording {
    pub input: Box<dyn BufRead + Send>,
    /// The history's name in error messages.
    pub source: String,
}

impl Times {
    /// `ready` is the cluster's startup time, and `begun` is when this process started.
    pub fn of(facts: &RunFacts, ready: Option<Duration>, begun: Instant) -> Times {
        let until = |first: Instant| millis(first.saturating_duration_since(begun));
        Times {
            first_op: facts.first_op.map(until),
            ready: ready.map(millis),
            load: millis(facts.load),
            recovery: verdict::recovery_time(facts).map(millis),
            analysis: 0,
        }
    }
}

impl FinishedRun {
    /// Checks the history. A violation needs it `again`, from its beginning.
    pub fn judge(
        mut self,
        setting: Setting,
        started: SystemTime,
        (history, again): (Recording, &dyn Fn() -> Option<History>),
        limits: Limits,
    ) -> Results {
        let analysis = self.timed_analysis(&setting, history, limits);
        let (verdict, resemblances) = self.verdict(&setting, analysis.as_ref());
        let (report, statistics, mut warnings) = match analysis {
            Some(a) => (Some(a.report), Some(a.statistics), a.warnings),
            None => (None, None, Vec::new()),
        };
        warnings.extend(resemblances);
        warnings.extend(self.warnings(&setting, &verdict, statistics.as_ref()));
        let symptoms = self.symptoms(&verdict, report.as_ref());
        let failures = mem::take(&mut self.facts.failures);
        let first = |symptom: &Symptom| failures.shown.iter().find(|it| it.symptom == *symptom);
        let taken = self.facts.sequel.clone().unwrap_or_default();
        let mut results = Results {
            version: RESULTS_VERSION,
            faultbench: env!("CARGO_PKG_VERSION"),
            build: crate::text::version::BUILD,
            started: humantime::format_rfc3339_millis(started).to_string(),
            sentence: String::new(),
            shown: symptoms.iter().filter_map(first).cloned().collect(),
            symptoms,
            failed_states: failures.states,
            restarted_ns: self.facts.restarted_ns(),
            has_killed_all: taken.has_killed_all,
            restart_was_unclean: taken.was_unclean,
            cpu_ms: None,
            first_update_ns: self.facts.first_update_ns,
            setting,
            verdict,
            report,
            statistics,
            warnings,
            differences: Vec::new(),
            faults: self.facts.faults.clone(),
            file_operations: mem::take(&mut self.facts.file_operations),
            changed_files: mem::take(&mut self.facts.changed_files),
            requests: mem::take(&mut self.facts.requests),
            disk_reactions: self.facts.disks.kinds_of_reaction(),
            file_classes: mem::take(&mut self.facts.disks.kept),
            crash_states: self.facts.crash_states.clone(),
            interrupted: self.facts.steps.is_interrupted(),
            steps: Some(self.facts.steps.clone()),
            network: self.network,
            machine: machine::describe(),
            target_version: self.target_version,
            virtual_time: None,
            times_ms: self.times,
            dir: String::new(),
            explanations: Vec::new(),
            unusual_lines: Vec::new(),
            time_zero: None,
            addresses: BTreeMap::new(),
            messages: None,
        };
        let injections = &self.facts.injections;
        results.shown.extend(failover::shown(&results, injections));
        if limits.examples != Examples::Unseen {
            shown::date(&mut results, injections, limits, again);
            losses::count(&mut results, &self.facts, again);
        }
        results.sentence = sentence::of_run(&results, &self.facts) + &sentence::evidence(&results);
        results.warnings.extend(verdict::weaker::advice(&results));
        results
    }

    /// Also returns a warning for each known bug that a finding resembles.
    fn verdict(&self, setting: &Setting, analysis: Option<&Analysis>) -> (Verdict, Vec<String>) {
        let mut verdict = judge(&VerdictInputs {
            report: analysis.map(|a| &a.report),
            ok_ops: analysis.map_or(0, |a| a.ok_ops),
            facts: Some(&self.facts),
            statistics: analysis.map(|a| &a.statistics),
            setting: Some(setting),
            crashes: &self.crashes,
            harness: &self.harness,
        });
        let Some(known) = KnownBugs::of_run(setting, self.target_version.as_deref()) else {
            return (verdict, Vec::new());
        };
        known.amend(&mut verdict, &self.facts);
        let findings = analysis.map_or(&[][..], |a| &a.report.findings);
        (verdict, known.warnings(findings))
    }

    /// Adds its failures to the harness errors.
    fn timed_analysis(
        &mut self,
        setting: &Setting,
        history: Recording,
        limits: Limits,
    ) -> Option<Analysis> {
        let begun = Instant::now();
        let analysis = self.analyse(setting, history, limits);
        let unchecked = |error| format!("cannot check the recorded history: {error}");
        let analysis = analysis.map_err(|error| self.harness.push(unchecked(error)));
        let analysis = analysis.ok().flatten();
        let silent = |it: &Analysis| clients::never_answered(&self.facts, &it.statistics);
        self.harness.extend(analysis.iter().flat_map(silent));
        self.times.analysis = millis(begun.elapsed());
        analysis
    }

    fn symptoms(&self, verdict: &Verdict, report: Option<&Report>) -> Vec<Symptom> {
        let mut symptoms = Symptom::all_of(verdict, report, &self.failure_output);
        for further in &self.facts.failures.further_symptoms {
            // A run whose failure is in doubt has no symptoms.
            if !symptoms.is_empty() && !symptoms.iter().any(|it| it.has_same_cause(further)) {
                symptoms.push(further.clone());
            }
        }
        symptoms
    }

    fn warnings(
        &self,
        setting: &Setting,
        verdict: &Verdict,
        statistics: Option<&Statistics>,
    ) -> Vec<String> {
        let mut warnings = clients::warnings(setting, &self.facts);
        warnings.extend(self.facts.steps.stop_warning());
        let states = self.facts.crash_states.as_ref();
        warnings.extend(states.into_iter().flat_map(|it| it.warnings.clone()));
        if verdict.exit() != verdict::Exit::Safety {
            warnings.extend(asked::warnings(setting, &self.facts));
            let of_calls =
                statistics.filter(|_| setting.evidence().measures_service && states.is_none());
            warnings.extend(of_calls.and_then(coverage::unfelt));
        } else {
            warnings.extend(sentence::caveats(setting, &self.facts));
        }
        if verdict.exit() == verdict::Exit::Valid {
            warnings.extend(sentence::limits(setting));
        }
        if matches!(
            verdict.exit(),
            verdict::Exit::Safety | verdict::Exit::Liveness
        ) {
            warnings.extend(sentence::erased_majority(setting, &self.facts));
        }
        warnings
    }

    /// Returns `None` if the client was broken, or if the store did not start and failed no
    /// assertion on the way.
    fn analyse(
        &self,
        setting: &Setting,
        history: Recording,
        limits: Limits,
    ) -> Result<Option<Analysis>, String> {
        let request = Request::of_run(setting, limits)?;
        let Recording { input, source } = history;
        if self.facts.client_broken.is_some() {
            return Ok(None);
        }
        let analysis = analyse(input, &source, &request);
        if self.facts.first_op.is_none() {
            let has_failed = |it: &Listed| it.status == Status::Failed;
            let has_asserted = |it: &Analysis| it.report.assertions().iter().any(has_failed);
            return Ok(analysis.ok().filter(has_asserted));
        }
        analysis.map(Some).map_err(unreadable)
    }
}

/// The reader's advice names flags of `check`, which a run does not have.
fn unreadable(mut error: AnalysisError) -> String {
    if let AnalysisError::Read(ReadError::Malformed { advice, .. }) = &mut error {
        "if the disk is full, free some space or pass another --results-dir".clone_into(advice);
    }
    error.to_string()
}

/// Creates the run directory and saves the plan in it.
pub fn begin(store: &Path, plan: &Plan, started: SystemTime) -> Result<RunDir, String> {
    let dir = RunDir::create(store, &plan.setting, started).map_err(|error| {
        format!(
            "cannot create a run directory in {}: {error}",
            store.display()
        )
    })?;
    stored::keep(store, dir.path(), &plan.setting.given_text())?;
    plan.save(&dir.plan())?;
    Ok(dir)
}

/// Explains the findings, and writes the results to the run directory.
pub fn save(dir: &RunDir, results: &mut Results) -> Result<(), String> {
    save_for(Examples::Kept, dir, results)
}

/// Like [`save`]. Does not read the logs of a run that nobody will see.
pub(super) fn save_for(shown: Examples, dir: &RunDir, results: &mut Results) -> Result<(), String> {
    results.dir = dir.path().display().to_string();
    explain(dir, results);
    if let Ok(Some(cluster)) = ClusterFile::read(dir) {
        (results.time_zero, results.addresses) = (Some(cluster.time_zero), cluster.addresses);
    }
    if shown != Examples::Unseen {
        unusual::add(dir, results);
    }
    let written = results.write(&dir.results());
    written.map_err(|error| format!("cannot write {}: {error}", dir.results().display()))?;
    tracing::info!(exit = results.verdict.exit_code, "{}", results.sentence);
    Ok(())
}

/// The lease duration. `None` for a custom target, whose `lease` option may mean something else.
fn lease_s(setting: &Setting) -> Option<String> {
    let name = Some(&setting.target).filter(|name| targets::is_built_in(name))?;
    let default = targets::describe(name)
        .ok()?
        .options
        .remove("lease")?
        .default;
    Some(setting.options.get("lease").cloned().unwrap_or(default))
}

/// Adds nodes, faults and operations to the findings. Also records which weaker models still hold.
fn explain(dir: &RunDir, results: &mut Results) {
    let verdict_bytes = results.sentence.len() - sentence::evidence(results).len();
    let (Some(report), Some(statistics)) = (&mut results.report, &results.statistics) else {
        return;
    };
    let context = Context {
        words: &Words::default(),
        statistics,
        faults: &results.faults,
        topology: results.setting.topology(),
        restarted_ns: results.restarted_ns,
        clients_choose_nodes: !report.findings.is_empty() && clients_choose_nodes(&results.setting),
    };
    let history = dir
        .history_reader()
        .into_iter()
        .flatten()
        .map_while(Result::ok);
    results.explanations = context.explain(&report.findings, history);
    for (explanation, finding) in results.explanations.iter_mut().zip(&report.findings) {
        if finding.anomaly == "two-holders"
            && let Some(seconds) = lease_s(&results.setting)
        {
            let lease = format!(
                ". A holder keeps renewing its {seconds} s lease until it learns that the lease is \
                 lost"
            );
            explanation.text.insert_str(finding.summary.len(), &lease);
        }
    }
    if report.validity == Validity::Invalid
        && report.claims.len() <= 1
        && !report.failed_a_command()
        && report
            .findings
            .first()
            .is_none_or(|it| it.subject().is_none())
        && let Some(models) = models_that_hold(dir, &results.setting)
    {
        let names: Vec<&str> = models.strongest().into_iter().map(Model::name).collect();
        report.figure("strongest_standing", names);
    }
    results.sentence.truncate(verdict_bytes);
    results.sentence += &sentence::evidence(results);
}

/// Checks a register history against each model weaker than linearizability, and returns the models
/// that hold. Transaction checkers already include this information in their reports.
fn models_that_hold(dir: &RunDir, setting: &Setting) -> Option<ModelSet> {
    /// The time limit for these checks. Models that remain undecided are omitted from the report.
    const BUDGET: Duration = Duration::from_millis(500);
    let weaker = ModelSet::all()
        .iter()
        .filter(|model| *model > Model::Linearizable);
    let setting = Setting {
        consistency: weaker.map(|model| model.name().to_owned()).collect(),
        ..setting.clone()
    };
    let limits = Limits {
        wall: BUDGET,
        examples: Examples::Unseen,
        ..Limits::default()
    };
    let request = Request::of_run(&setting, limits).ok()?;
    request
        .asked
        .model
        .filter(|model| model.judged == Judged::Registers)?;
    let input = Box::new(BufReader::new(File::open(dir.history()).ok()?));
    let claims = analyse(input, "", &request).ok()?.report.claims;
    let valid = claims
        .iter()
        .filter(|claim| claim.validity == Validity::Valid);
    Some(
        valid
            .filter_map(|claim| Model::from_name(claim.model))
            .collect(),
    )
}

fn millis(duration: Duration) -> u64 {
    duration.as_millis() as u64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_history_that_breaks_off_points_to_the_disk() {
        let request = Request::of_run(&crate::plan::tests::setting(), Limits::default()).unwrap();
        let torn = br#"{"index":0,"type":"invoke","process":0,"f":"re"#;
        let problem = unreadable(
            analyse(Box::new(&torn[..]), "history", &request)
                .err()
                .unwrap(),
        );
        assert!(
            problem.contains("disk is full") && !problem.contains("--drop"),
            "{problem}"
        );
    }
}
