//! Tries the crash states of a run that has ended.
//!
//! `search` picks the states, and `trial` recovers the store on a `snapshot` of one. Its `story` is
//! the history up to the crash, followed by the calls after it. If a state fails, its story becomes
//! the run's history, so that the verdict, the page and shrinking treat it like any power cut.

mod account;
mod agenda;
mod found;
mod kept;
mod logs;
mod search;
mod session;
mod snapshot;
mod story;
mod trial;

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;

use faultbench_checkers::history::sorting::sort_few;

use super::cluster::Cluster;
use super::outcome::FinishedRun;
use crate::faults::crash_states::{CrashStates, FAMILY, Flaw, Variant};
use crate::faults::effects::{Data, Effects, Members};
use crate::faults::evidence::Evidence;
use crate::plan::Plan;
use crate::runner::faults::FaultRecord;
use crate::runner::steps::{ProblemKind, RunStep, StepOutcome};
use crate::runner::stop::Stop;
use crate::runner::{Malformed, Taken, sequel};
use crate::targets::description::Description;
use crate::verdict::analysis::Limits;
use crate::verdict::run_dir::{RunDir, cannot_write};
use found::Found;
use search::{Recorded, Search};
use snapshot::Traces;
use story::Story;
use trial::{Problem, Trials};

/// What the plan asks for.
pub fn asked(plan: &Plan) -> Option<CrashStates> {
    plan.faults
        .iter()
        .find_map(|it| it.fault.action.crash_states())
}

/// Fails if the plan asks for crash states, and cannot have them.
pub fn check(plan: &Plan, target: &Description) -> Result<(), String> {
    let Some(asked) = asked(plan) else {
        return Ok(());
    };
    let workload = plan.setting.workload().map_err(|error| error.to_string())?;
    let mut faults = plan.faults.iter().map(|it| &it.fault);
    let is_cluster = plan.setting.nodes > 1;
    // A recording knows only the changes that the nodes make, and those of a replaced member.
    let changes_files = |it: Effects| {
        it.restarts() && it.data != Data::Nothing && it.members != Members::Replaced
            || it.is_upgrade() && !is_cluster
    };
    let problem = if is_cluster && !target.role.is_empty() {
        "a single node, or a cluster without roles".to_owned()
    } else if is_cluster && asked.variant == Variant::Controls {
        "a single node for its controls, since peers make up for a lost sync; pass --nodes 1"
            .to_owned()
    } else if target.defines(FAMILY.name) {
        "its name, which the target file has taken; rename that fault or maintenance".to_owned()
    } else if target.has_containers() {
        "a node that is not a container".to_owned()
    } else if !sequel::suits(&*workload) {
        "a workload whose final reads show the data, such as `set`".to_owned()
    } else if let Some(other) = faults.find(|it| {
        changes_files(it.effects()) || it.action.crash_states().is_some_and(|it| it != asked)
    }) {
        format!("a run without `{}`", other.action)
    } else {
        return Ok(());
    };
    Err(format!("{} needs {problem}", FAMILY.name))
}

pub struct Recording {
    pub asked: CrashStates,
    /// It has stopped.
    pub cluster: Arc<Cluster>,
    pub plan: Plan,
    pub dir: RunDir,
    pub limits: Limits,
    /// See [`Options::search_until`](super::Options::search_until).
    pub until: Option<std::time::SystemTime>,
    /// See [`Options::replayed`](super::Options::replayed).
    pub replayed: Option<PathBuf>,
    /// The version that the target reports.
    pub version: Option<String>,
    pub stop: Stop,
}

impl Recording {
    /// Must run on a thread in the clients' network.
    pub async fn try_states(self, mut run: FinishedRun) -> Result<FinishedRun, String> {
        let facts = &run.facts;
        let is_sound = facts.has_recovered()
            && run.crashes.is_empty()
            && facts.client_broken.is_none()
            && facts.malformed.is_none()
            && facts.unprovoked.is_none()
            && !facts.steps.is_interrupted();
        let Some(zero) = facts.zero else {
            return Ok(run);
        };
        let ids = facts.faults.iter().map(|it| it.id + 1);
        let story = Story::of_run(
            self.dir.read_history()?,
            zero,
            ids.max().unwrap_or(0),
            &facts.faults,
            self.plan.setting.topology(),
        );
        let Some(traces) = Traces::take(&self.cluster, &facts.faults, &story) else {
            return Ok(run);
        };
        let sequel = facts.sequel.clone().unwrap_or_default();
        let trials = Trials::new(&self, &sequel, facts.calls_planned)?;
        let is_sound = is_sound && !trials.is_violated(&story)?;
        let Some(load) = story.load().filter(|_| is_sound) else {
            let reason = "the recorded run has itself failed, so no state was tried".to_owned();
            set_evidence(&mut run, &Evidence::Skipped { reason });
            return Ok(run);
        };
        let mut search = Search::new(&self, trials, run.facts.faults.clone());
        let recorded = Recorded::new(&traces, &story, load, &sequel);
        tokio::select! {
            biased;
            () = self.stop.requested() => {}
            done = search.carry_out(&recorded) => done?,
        }
        self.conclude(search, run)
    }

    /// Adds what the search has found to the run.
    fn conclude(&self, search: Search<'_>, mut run: FinishedRun) -> Result<FinishedRun, String> {
        let Search {
            mut tally,
            mut found,
            mut trials,
            ..
        } = search;
        trials.retire();
        let doubt = trials.doubt.take();
        tally.warnings.append(&mut trials.warnings);
        // The verdict is of the first failure, unless a violation follows it.
        sort_few(&mut found, |it| {
            !matches!(it.failure.problem, Problem::Violation)
        });
        tally.fails_without_loss = !found.is_empty() && found.iter().all(Found::needs_only_kills);
        if let Some(ending) = trials.stray_failure.take() {
            tally.fails_without_loss &= self.asked.variant == Variant::Kills;
            run.crashes = ending.crashes;
            run.failure_output = ending.failure_output;
        }
        // This uncovers the nodes' directories.
        drop(trials);
        tally.ended_early |= self.stop.is_requested();
        let doubt = doubt.filter(|_| found.is_empty());
        let evidence = doubt.map_or_else(|| tally.evidence(), Evidence::indeterminate);
        set_evidence(&mut run, &evidence);
        kept::save(self, &found)?;
        run.facts.failures.states = kept::in_results(self, &found);
        let mut found = found.into_iter();
        let main = found.next();
        if let Some(Flaw::Unsynced(files)) = main.as_ref().and_then(|it| it.account.flaw.as_ref()) {
            tally.unsynced = Some(files.clone());
        }
        tally.account = main.as_ref().map(|it| it.account.text.clone());
        for other in found {
            let symptoms = &other.failure.symptoms;
            let told = symptoms
                .first()
                .map(|it| format!(" Another state failed with `{it}`. {}", other.account.text));
            tally
                .account
                .iter_mut()
                .for_each(|it| it.extend(told.clone()));
            let further = &mut run.facts.failures.further_symptoms;
            further.extend_from_slice(symptoms);
        }
        run.facts.crash_states = Some(tally);
        let outcome = match (main, evidence) {
            (Some(found), _) => self.adopt(found, &mut run)?,
            (None, Evidence::Installed { .. }) => StepOutcome::Done,
            (None, _) => StepOutcome::Missing,
        };
        run.facts
            .steps
            .record(RunStep::CrashStates, outcome, &self.stop);
        Ok(run)
    }

    /// Makes the run end as it would have with this crash.
    fn adopt(&self, found: Found, run: &mut FinishedRun) -> Result<StepOutcome, String> {
        let Found {
            failure,
            snapshot,
            faults: earlier,
            ..
        } = found;
        snapshot.put_into(&self.cluster)?;
        let history = self.dir.history();
        let replaced = fs::rename(&history, self.dir.recording())
            .and_then(|()| fs::write(&history, failure.story.lines()));
        replaced.map_err(|error| cannot_write(&history, &error))?;
        failure.story.replace_logs(&self.cluster.node_dirs())?;
        let faults = &mut run.facts.faults;
        let own = faults.iter().find(|it| it.family == FAMILY.name).cloned();
        let crashes = &failure.story.crashes;
        let crash_ns = crashes.first().map(|it| it.at_ns);
        *faults = earlier;
        faults.retain(|it| it.family != FAMILY.name && it.was_injected() && it.begin_ns < crash_ns);
        faults.extend(crashes.iter().filter_map(|crash| {
            Some(FaultRecord {
                id: crash.id,
                what: crash.what.clone(),
                begin_ns: Some(crash.at_ns),
                end_ns: Some(crash.at_ns),
                nodes: vec![snapshot.victim],
                stopped: self.cluster.all().collect(),
                discarded: Vec::from_iter(crash.discarded.clone()),
                ..own.clone()?
            })
        }));
        // These tell of the time after the crash.
        run.facts.disks.reactions.clear();
        run.facts.recovery.clear();
        run.facts.injections.retain(|it| Some(it.end) < crash_ns);
        run.facts.sequel = failure.story.restarts_ns.first().map(|_| Taken {
            down_ns: failure.story.restarts_ns.clone(),
            ..Taken::default()
        });
        run.times.recovery = None;
        let mut problems = Vec::new();
        if let Some(after) = failure.facts {
            run.facts.recovery = after.recovery;
            let all = after.steps.problems();
            problems.extend(all.filter(|it| it.kind.is_missed_deadline()).cloned());
            run.facts.sequel = after.sequel;
            run.facts.overload = after.overload;
        }
        match failure.problem {
            Problem::Violation | Problem::NoRecovery(_) => {}
            Problem::Malformed(first) => run.facts.malformed = Some(Malformed { count: 1, first }),
            Problem::Crash(ending) => {
                run.crashes = ending.crashes;
                run.failure_output = ending.failure_output;
            }
            Problem::NoStart { why, output } => {
                problems.push(ProblemKind::NotStarted.with(why));
                run.failure_output = output;
            }
        }
        Ok(StepOutcome::of(problems))
    }
}

fn set_evidence(run: &mut FinishedRun, evidence: &Evidence) {
    let own = run
        .facts
        .faults
        .iter_mut()
        .filter(|it| it.family == FAMILY.name);
    own.for_each(|it| it.evidence = evidence.clone());
}
