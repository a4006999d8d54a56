//! Turns a run's plan and results into the facts that the judge reads.

use faultbench_checkers::check::report::{Report, Validity};
use faultbench_checkers::check::suite::HUNG;

use super::Record;
use super::conditions::{record_of, states_before};
use crate::faults::KILL;
use crate::faults::crash_states::Flaw;
use crate::faults::lookup;
use crate::faults::trigger::START_UP;
use crate::plan::schedule::PlannedFault;
use crate::runner::disks::Reaction;
use crate::runner::faults::FaultRecord;
use crate::series::judge::{Conditions, Facts, Failure, Fault, Lack, Minimum, Purpose, Reach, Run};
use crate::series::known::names_of;
use crate::series::unplanned::Unplanned;
use crate::verdict::results::Results;
use crate::verdict::{Cause, Exit, Symptom};

/// A correct store does not decline this many calls of a function, and accept none.
const DECLINED_MAX: u64 = 50;

/// Whether the run lacks a verdict for a reason that may be the store's: an assertion could not be
/// read, a test command has hung, updates were ignored or declined, or a failure is in doubt.
pub(super) fn is_suspect(results: &Results) -> bool {
    let verdict = &results.verdict;
    let statistics = results
        .statistics
        .as_ref()
        .filter(|_| verdict.exit() == Exit::Coverage);
    let is_deaf = statistics.is_some_and(|statistics| {
        let mut functions = statistics.overall.functions.iter();
        match verdict.cause() {
            Some(Cause::TooFewReads) => {
                statistics.distinct_reads <= 1
                    && functions.any(|it| it.f == "read" && it.ok >= DECLINED_MAX)
            }
            Some(Cause::FunctionNeverSucceeded | Cause::NothingTested) => {
                functions.any(|it| it.ok == 0 && it.availability.served >= DECLINED_MAX)
            }
            _ => false,
        }
    });
    let is_doubted = verdict.overload.is_some()
        && verdict.exit() != Exit::Safety
        && (!verdict.is_overloaded() || !results.anomalies().is_empty());
    let is_unread = |it: &Report| it.has_unread_assertions() || it.figures.contains_key(HUNG);
    is_deaf
        || is_doubted
        || matches!(
            verdict.cause(),
            Some(Cause::UpdatesDeclined | Cause::Unexplained)
        )
        || results.report.as_ref().is_some_and(is_unread)
}

/// Whether a run with a grammar has made all its calls and steps, and has compared its dumps.
fn was_compared(results: &Results) -> bool {
    let report = results.report.as_ref();
    let compared = report.and_then(|it| it.figures.get("compared_with_reference")?.as_u64());
    compared > Some(0)
        && results.why_incomplete().is_none()
        && results
            .verdict
            .coverage
            .cause
            .is_none_or(|it| it == Cause::NothingTested)
}

fn has_refused(results: &Results) -> bool {
    let refusals = [
        Reaction::RefusedToRun,
        Reaction::RefusedToServe,
        Reaction::RefusedEmptyDisk,
    ];
    refusals
        .iter()
        .any(|it| results.disk_reactions.contains(it))
}

/// Whether the store has served after its faults, or on some crash states, and was checked.
fn was_checked(results: &Results) -> bool {
    let verdict = &results.verdict;
    match &results.crash_states {
        Some(states) => states.tried > states.failed,
        None => {
            let has_recovered = results.times_ms.recovery.is_some();
            has_recovered && verdict.safety != Validity::Unknown && verdict.coverage.ok()
        }
    }
}

/// One for each failure with this symptom.
fn flaws_of(symptom: &Symptom, results: &Results) -> Vec<Option<Flaw>> {
    let states = results.failed_states.iter();
    let own = states.filter(|it| it.symptoms.iter().any(|it| it.has_same_cause(symptom)));
    let mut flaws = Vec::from_iter(own.map(|it| it.flaw.clone()));
    if flaws.is_empty() {
        // Older results name only the file that lacks a sync.
        let files = results
            .crash_states
            .as_ref()
            .and_then(|it| it.unsynced.clone());
        flaws.push(files.map(Flaw::Unsynced));
    }
    flaws
}

/// A state that fails although every write survives has had a kill, whatever the others have had.
fn blame_kills(failures: &mut [Failure], faults: &mut Vec<Fault>, planned: &[PlannedFault]) {
    let mut own = faults.iter().zip(planned);
    let cut =
        own.find(|(it, planned)| planned.fault.action.crash_states().is_some() && !it.is_kill());
    let Some(cut) = cut.map(|(it, _)| it.id) else {
        return;
    };
    let kill = Unplanned::StateKill;
    for failure in failures.iter_mut().filter(|it| it.flaw == Some(Flaw::Kill)) {
        failure.after.remove(&cut);
        failure.after.insert(kill.id());
    }
    let is_needed = failures.iter().any(|it| it.after.contains(&kill.id()));
    faults.extend(is_needed.then(|| kill.fault()));
}

fn word_of(planned: &PlannedFault) -> String {
    match planned.is_at_start_up() {
        true => START_UP.to_owned(),
        false => lookup::word(&*planned.fault.action),
    }
}

/// How often an observed fault has put acknowledged writes at risk.
fn tests(planned: &PlannedFault, fault: &Fault, record: &FaultRecord, results: &Results) -> u64 {
    if planned.fault.action.crash_states().is_some() {
        return results.crash_states.as_ref().map_or(0, |it| it.tried);
    }
    let harms_until = if fault.kills() { record.begin_ns } else { record.end_ns };
    u64::from(planned.is_at_start_up() || results.first_update_ns <= harms_until)
}

/// Without results, a fault may have been injected.
fn fault_of(planned: &PlannedFault, run: &Record, results: Option<&Results>) -> Fault {
    let topology = || results.map(|it| it.setting.topology()).unwrap_or_default();
    let effects = planned.fault.effects();
    let mut fault = Fault {
        id: planned.id,
        word: word_of(planned),
        names: names_of(planned),
        // Only a disk reports whether its node has exited. Any other node may well have.
        milder: if effects.is_disk_fault() { Vec::new() } else { effects.includes.to_vec() },
        aimed: planned
            .when
            .as_ref()
            .filter(|it| !it.optional)
            .map(|_| planned.in_words(&topology())),
        ..Fault::default()
    };
    if !fault.includes(&fault.word) {
        fault.names.push(fault.word.clone());
    }
    match results.and_then(|it| Some((it, record_of(planned, it)?))) {
        Some((results, record)) if record.was_injected() => {
            fault.before = states_before(planned, results);
            fault.reach = if record.observed() { Reach::Observed } else { Reach::Injected };
            fault.had_no_effect = record.had_no_effect();
            if !results.symptoms.is_empty() && results.was_only_a_kill(record) {
                fault.word = KILL.name.to_owned();
                fault.names = vec![fault.word.clone()];
                fault.milder.clear();
            }
            // The restart of a node that has stopped may be all that the failure needs.
            let stops = [Reaction::Exited, Reaction::NeededRestart];
            let has_stopped = stops.iter().any(|it| results.disk_reactions.contains(it));
            if !results.symptoms.is_empty() && effects.is_disk_fault() && has_stopped {
                fault.milder = effects.includes.to_vec();
                fault
                    .names
                    .extend(effects.includes.iter().map(|it| it.word().to_owned()));
            }
            if record.observed() {
                fault.tests = tests(planned, &fault, record, results);
            }
        }
        None if results.is_none() && run.faults_observed > 0 => fault.reach = Reach::Injected,
        _ => {}
    }

    fault
}

/// When the post-recovery check restarted a node, if that counts as a fault. A restart adds nothing
/// to a kill, but a kill of all nodes does.
fn restarted_ns(results: &Results, faults: &[Fault]) -> Option<i64> {
    let is_killed = faults
        .iter()
        .any(|it| it.reach > Reach::Skipped && it.kills());
    if is_killed && !results.restarts_by_killing_all() {
        None
    } else {
        results.restarted_ns
    }
}

/// The restart in the post-recovery check.
fn restart_of(results: &Results) -> Fault {
    if results.restarts_by_killing_all() {
        return Unplanned::SequelRestart.as_fault_of(&KILL);
    }
    let mut restart = Unplanned::SequelRestart.fault();
    restart
        .names
        .extend(results.restart_was_unclean.then(|| KILL.name.to_owned()));
    restart
}

impl Record {
    fn lack(&self, results: Option<&Results>) -> Option<Lack> {
        match (self.exit(), self.cause) {
            (Exit::Harness | Exit::Usage, _) => Some(Lack::Harness),
            _ if !self.harness.is_empty() => Some(Lack::Harness),
            _ if self.suspect => None,
            (Exit::Liveness, _) if !self.is_finding() => Some(Lack::Start),
            (Exit::Unknown | Exit::Safety, _) if results?.verdict.is_overloaded() => {
                Some(Lack::Overload)
            }
            (Exit::Unknown, _) | (Exit::Coverage, Some(Cause::NothingTested)) => {
                let is_whole = results?.faults.iter().all(FaultRecord::observed)
                    && self.ok_ops > 0
                    && (results?.setting.grammar().is_none() || was_compared(results?));
                let lack = match is_whole {
                    true if has_refused(results?) => Lack::Refusal,
                    true => Lack::Data,
                    false => Lack::Fault,
                };
                (results?.setting.origin.is_some() && self.anomalies.is_empty()).then_some(lack)
            }
            (Exit::Coverage, Some(Cause::FaultNotObserved | Cause::NoFailover)) => {
                Some(Lack::Fault)
            }
            (
                Exit::Coverage,
                Some(Cause::TooFewReads | Cause::FunctionNeverSucceeded | Cause::OneSideNotCalled),
            ) => Some(Lack::Calls),
            _ => None,
        }
    }

    /// The facts of a run with these faults in its plan.
    pub(crate) fn work_out(&self, planned: &[PlannedFault], results: Option<&Results>) -> Facts {
        let mut faults = Vec::from_iter(planned.iter().map(|it| fault_of(it, self, results)));
        let restarted_ns = results.and_then(|it| restarted_ns(it, &faults));
        faults.extend(restarted_ns.and(results).map(restart_of));
        let failure = |symptom: Option<Symptom>, flaw: Option<Flaw>| {
            let shown_ns = results
                .zip(symptom.as_ref())
                .and_then(|(it, symptom)| it.shown_ns(symptom));
            let is_later = |planned| {
                let begin_ns = results.and_then(|it| record_of(planned, it)?.begin_ns);
                begin_ns
                    .zip(shown_ns)
                    .is_some_and(|(begin, shown)| begin > shown)
            };
            let before = faults.iter().zip(planned);
            let before =
                before.filter(|(it, planned)| it.reach > Reach::Skipped && !is_later(planned));
            let restart = restarted_ns.filter(|ns| shown_ns.is_none_or(|shown| *ns <= shown));
            Failure {
                symptom,
                after: before
                    .map(|(it, _)| it.id)
                    .chain(restart.map(|_| Unplanned::SequelRestart.id()))
                    .collect(),
                flaw,
            }
        };
        // An older journal knows less of a run than its results do.
        let symptoms = results
            .map(|it| it.symptoms.clone())
            .filter(|it| !it.is_empty());
        let symptoms = symptoms.unwrap_or_else(|| self.symptoms());
        let lack = self.lack(results);
        let is_unsound =
            lack == Some(Lack::Harness) || self.suspect || results.is_some_and(is_suspect);
        let states = results.and_then(|it| it.crash_states.as_ref());
        let mut failures = Vec::new();
        for symptom in symptoms {
            let flaws = results.map_or(vec![None], |it| flaws_of(&symptom, it));
            failures.extend(
                flaws
                    .into_iter()
                    .map(|it| failure(Some(symptom.clone()), it)),
            );
        }
        failures.extend(is_unsound.then(|| failure(None, None)));
        blame_kills(&mut failures, &mut faults, planned);
        if self.cause == Some(Cause::HostFailed) {
            // No injected fault explains that.
            failures.iter_mut().for_each(|it| it.after.clear());
        }
        Facts {
            failures,
            lack,
            conditions: results
                .map(|it| Conditions::of_run(it, i64::MAX))
                .unwrap_or_default(),
            // Older results say that of every search.
            ended_early: states
                .is_some_and(|it| it.ended_early && (it.failed > 0 || !it.warnings.is_empty())),
            was_interrupted: results.is_some_and(|it| it.interrupted),
            ran_out_of_time: states.is_some_and(|it| it.ran_out_of_time),
            was_checked: results.is_some_and(|it| {
                it.symptoms.iter().any(Symptom::is_of_liveness) && was_checked(it)
            }),
            faults,
        }
    }

    /// An older gate journal has only the names of the faults, as if they were of one fault.
    fn guessed_facts(&self) -> Facts {
        let mut facts = self.work_out(&[], None);
        facts.faults.extend(self.faults.last().map(|word| Fault {
            word: word.clone(),
            names: self.faults.iter().cloned().collect(),
            reach: Reach::Injected,
            ..Fault::default()
        }));
        for failure in &mut facts.failures {
            failure.after.extend(facts.faults.iter().map(|it| it.id));
        }
        facts
    }

    /// What a retry of this run says about it.
    pub(crate) fn reason_to_retry(&self) -> String {
        format!("{}: {}", self.exit().word(), self.problem())
    }

    /// A failure gets a retry only if it has an excuse, and its run lacked a fault or was starved.
    pub(crate) fn is_retry_of(&self, earlier: &Record) -> bool {
        let reasons = self.retried.as_ref().map(|it| &it.reasons);
        let reason = reasons.and_then(|it| it.get(earlier.retries()));
        self.harness.is_empty()
            && self.started > earlier.started
            && reason == Some(&earlier.reason_to_retry())
    }

    /// Tells it from all other runs.
    pub(crate) fn key(&self) -> String {
        format!("{} {} {}", self.started, self.seed, self.case)
    }

    /// The run as the judge sees it. `purpose` is for any run but a contrast run.
    pub(crate) fn for_judge(&self, purpose: Purpose) -> Run {
        let service = self.service.as_ref();
        Run {
            key: self.key(),
            attempt: format!("{} {}", self.seed, self.case),
            tries_before: self.retries(),
            purpose: self.contrast.clone().map_or(purpose, Purpose::Contrast),
            exit: self.exit(),
            facts: self.facts.clone().unwrap_or_else(|| self.guessed_facts()),
            anomalies: self.anomalies.clone(),
            counts: Minimum {
                ok: self.ok_ops,
                faults: self.faults_observed,
                failovers: service.map_or(0, |it| it.failovers),
                served_under_faults: service.map_or(0, |it| it.served_under_faults),
            },
            choices: Vec::new(),
            has_one_node: false,
            bugs: Vec::new(),
            is_shrunk: false,
        }
    }
}
