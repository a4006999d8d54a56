//! Measures a plan as a gate would run it: how often it fails, and what happens in all its runs.

use std::collections::BTreeSet;
use std::time::Instant;

use faultbench_checkers::dumps;

use super::aims::Aiming;
use crate::backend;
use crate::faults::trigger::{Event, FileEvent, Operation, Side};
use crate::plan::Plan;
use crate::series::Ran;
use crate::series::judge::Conditions;
use crate::series::record::admin_actions;
use crate::series::reruns::rate::{MEASURED_RUNS, REPEATS_MIN};
use crate::series::reruns::reliable::{Candidates, Variation};
use crate::series::reruns::runner::{Reproduction, Reruns, Seeding, StopReason};
use crate::series::reruns::{self, Aim, Change, Rate, again};
use crate::verdict::requests::Requests;
use crate::verdict::results::Results;
use crate::verdict::{Exit, Symptom};

/// A plan that fails in each of so many runs needs no more than the least number of seeds.
const RUNS_MIN: usize = 7;
/// The number of unfinished files at which a crash is aimed on trial.
const INTERRUPTED_TRIED_MAX: usize = 2;

pub(crate) struct Measured {
    pub plan: Plan,
    pub rate: Rate,
    pub variations: Vec<Variation>,
    /// One run that has shown the symptom.
    pub example: Option<Results>,
    /// The time of all its runs.
    pub seconds: f64,
    conditions: Vec<Conditions>,
    /// The files that a crash has left unfinished in each failing run.
    interrupted: Vec<String>,
    /// The faults that have had no effect in some run.
    unobserved: BTreeSet<u32>,
}

/// The further runs that it takes to know how many seeds a case needs.
pub(crate) fn runs_left(rate: Rate) -> usize {
    let wanted = match rate.repeats() {
        _ if rate.runs < RUNS_MIN => RUNS_MIN,
        Some(..=REPEATS_MIN) => rate.runs,
        // The rate is still too uncertain for any number of seeds.
        None if rate.shown > 0 && rate.runs >= MEASURED_RUNS => 3 * MEASURED_RUNS,
        _ => MEASURED_RUNS,
    };
    wanted.saturating_sub(rate.runs)
}

impl Measured {
    fn of(plan: Plan, variations: Vec<Variation>) -> Measured {
        Measured {
            plan,
            rate: Rate::default(),
            variations,
            example: None,
            seconds: 0.0,
            conditions: Vec::new(),
            unobserved: BTreeSet::new(),
            interrupted: Vec::new(),
        }
    }

    /// Adds runs with a gate's seeds, unless `is_hopeless` gives up on the plan.
    fn add_runs(&mut self, reruns: &mut Reruns<'_>, is_hopeless: fn(Rate) -> bool) {
        // More runs would hide why the last ones have ended.
        if let Some(StopReason::Interrupted | StopReason::Broken(_)) = reruns.ended {
            return;
        }
        let (plan, mut seen) = (self.plan.clone(), Reproduction::default());
        (seen.shown, seen.runs) = (self.rate.shown, self.rate.runs);
        let left = |rate| if is_hopeless(rate) { 0 } else { runs_left(rate) };
        let mut note = |ran: &Ran, is_shown| {
            self.seconds += ran.record.seconds;
            if let Some(run) = ran.fresh() {
                self.note(&run.results, is_shown);
            }
            is_shown
        };
        reruns.repeat((&plan, Seeding::Any), &mut seen, &left, &mut note);
        self.rate = seen.rate();
    }

    fn note(&mut self, run: &Results, is_shown: bool) {
        // Any other run may have ended before its first fault, and would leave the case no needs.
        if is_shown || run.verdict.exit() == Exit::Valid {
            let failed_ns = run.symptoms.iter().filter_map(|it| run.shown_ns(it)).min();
            self.conditions
                .push(Conditions::of_run(run, failed_ns.unwrap_or(i64::MAX)));
        }
        let unobserved = run.faults.iter().filter(|it| !it.observed());
        self.unobserved.extend(unobserved.map(|it| it.id));
        if is_shown {
            let changed = run.changed_files.iter().flatten();
            let is_common = |file| self.example.is_none() || self.interrupted.contains(file);
            let own = changed.filter(|(file, it)| it.interrupted && is_common(*file));
            self.interrupted = own.map(|it| it.0.clone()).collect();
            self.example = Some(run.clone());
        }
    }

    /// A crash that comes in the middle of a compaction would miss it in a build of another speed.
    /// So it waits for the unfinished file to be renamed, if the plan then fails just as well.
    fn with_trigger(&self, reruns: &mut Reruns<'_>) -> Option<Measured> {
        let last = self.plan.faults.last().filter(|it| it.when.is_none())?;
        for files in self.interrupted.iter().take(INTERRUPTED_TRIED_MAX) {
            let aim = Aim {
                fault: last.id,
                event: Event::File(FileEvent {
                    side: Side::Before,
                    operation: Operation::Rename,
                    pattern: files.clone(),
                }),
                nth: 1,
            };
            let mut plan = reruns::plan(self.plan.clone(), &[], Change::Aimed(&aim));
            if plan.faults == self.plan.faults {
                break;
            }
            plan.setting.lists_changed_files = false;
            let mut aimed = Measured::of(plan, self.variations.clone());
            aimed.add_runs(reruns, |rate| rate.passes() > 0);
            let always_fails = aimed.rate.is_reliable() && aimed.rate.passes() == 0;
            if always_fails && aimed.unobserved.is_subset(&self.unobserved) {
                return Some(aimed);
            }
        }
        None
    }

    /// The case's conditions name the faults that it cannot do without. At least one of its
    /// triggers stays required.
    fn allow_skips(&mut self) {
        self.plan.setting.mixed = !self.unobserved.is_empty();
        let faults = self.plan.faults.iter_mut();
        let (unsure, sure): (Vec<_>, Vec<_>) = faults
            .filter_map(|it| Some((it.id, it.when.as_mut()?)))
            .partition(|(id, _)| self.unobserved.contains(id));
        for (_, trigger) in unsure.into_iter().skip(sure.is_empty().into()) {
            trigger.optional = true;
        }
    }

    /// Only what has happened in every run, since a fixed store must not lack it by chance.
    pub fn needs(&self) -> Conditions {
        let mut needs = Conditions::common_to(self.conditions.iter().cloned());
        let used = self
            .example
            .as_ref()
            .map(requests_of_finding)
            .unwrap_or_default();
        needs.operations = &needs.operations & &used;
        needs
    }
}

/// The names of the operations behind a run's first finding, of the read that shows it, and of the
/// admin actions, any of which may have caused it.
fn requests_of_finding(run: &Results) -> BTreeSet<String> {
    let Some(finding) = run
        .report
        .as_ref()
        .and_then(|report| report.findings.first())
    else {
        return BTreeSet::new();
    };
    let operations = Requests::of_finding(finding).unwrap_or_default().operations;
    let read = finding
        .subject()
        .and_then(|subject| subject.split(dumps::BEFORE_FIELD).next());
    operations
        .into_iter()
        .chain(read.map(str::to_owned))
        .chain(admin_actions(run))
        .collect()
}

/// The plan as a case runs it.
fn for_gate(mut plan: Plan) -> Plan {
    crate::targets::secrets::hide(&mut plan.setting);
    // Each of the gate's seeds must give other timing.
    if let Some(seed) = plan
        .setting
        .virtual_time
        .as_mut()
        .and_then(|it| it.kernel_seed.take())
    {
        plan.setting.seed = seed;
    }
    plan
}

/// Finds the plan for a regression case: the shrunk one if that is reliable with any seed, or else
/// the best that a search finds. `whole` is the plan of the `failed` run.
pub(crate) fn choose(
    reruns: &mut Reruns<'_>,
    (failed, symptom): (&Results, &Symptom),
    shrunk: Option<Plan>,
    whole: &Plan,
) -> Measured {
    // A plan whose trigger can be aimed again knows its files from that.
    let watching = |plan: Plan| match Aiming::of(&plan, failed) {
        Some(_) => plan,
        None => watching_files(plan),
    };
    let whole = for_gate(again::until_failure(whole, failed, symptom));
    let plain = shrunk.map_or(whole.clone(), for_gate);
    let mut best = Measured::of(watching(plain.clone()), Vec::new());
    best.add_runs(reruns, Rate::is_unreliable);
    if !best.rate.is_reliable() && reruns.ended.is_none() {
        // A virtual disk changes the timing, so the plan also gets a run without one.
        let all = Candidates::new(vec![best.plan.clone(), plain], watching(whole));
        // Half of the time is left to measure what the search finds.
        let until = reruns.until;
        reruns.until -= until.saturating_duration_since(Instant::now()) / 2;
        let found = reruns.most_reliable(all, Seeding::Any);
        reruns.until = until;
        if let Some(found) = found.filter(|it| it.plan != best.plan) {
            let mut other = Measured::of(found.plan, found.variations);
            other.add_runs(reruns, |_| false);
            if other.rate.shown > 0 && other.rate.estimate(0) > best.rate.estimate(0) {
                best = other;
            }
        }
        if best.rate.shown > 0 || !reruns.failed.is_empty() {
            best.add_runs(reruns, |_| false);
        }
    }
    let mut best = best.with_trigger(reruns).unwrap_or(best);
    best.allow_skips();
    best
}

/// A deterministic plan stays as it is, because another disk would make it another run.
pub(super) fn watching_files(plan: Plan) -> Plan {
    let backend = backend::of(&plan.setting);
    if backend.has_events() && !backend.repeats() {
        plan.with_changed_files()
    } else {
        plan
    }
}
