//! Measures a plan as a gate would run it: how often it fails, and what happens in all its runs.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::time::{Duration, Instant};

use super::aims::Aiming;
use super::rate::{REPEATS_MIN, Rate};
use crate::backend::{self, RunError};
use crate::faults::crash_states::Flaw;
use crate::faults::trigger::{Event, FileEvent, Operation, Side};
use crate::plan::Plan;
use crate::plan::edit::vary;
use crate::series::judge::Conditions;
use crate::series::shrink::reliable::{Candidates, Variation};
use crate::series::shrink::reruns::{Reproduction, Reruns, StopReason};
use crate::series::shrink::trials::Seeding;
use crate::series::{Ending, Job, Keep, Series, again};
use crate::verdict::results::Results;
use crate::verdict::{Exit, Symptom};

/// A plan that fails in each of so many runs needs no more than the least number of seeds.
const RUNS_MIN: u32 = 7;
const RUNS: u32 = 20;
/// For a plan whose rate is still too uncertain for any number of seeds.
const RUNS_MAX: u32 = 60;
/// If a plan passes more than once in so many runs, a more reliable one is looked for.
const RUNS_PER_PASS: u32 = 4;
/// The number of unfinished files at which a crash is aimed on trial.
const INTERRUPTED_TRIED_MAX: usize = 2;

pub(crate) struct Measured {
    pub plan: Plan,
    pub rate: Rate,
    pub variations: Vec<Variation>,
    /// One run that has shown the symptom.
    pub example: Option<Results>,
    conditions: Vec<Conditions>,
    /// The files that a crash has left unfinished in each failing run.
    interrupted: Vec<String>,
    /// The faults that have had no effect in some run.
    unobserved: BTreeSet<u32>,
}

impl Rate {
    fn is_reliable(self) -> bool {
        self.shown > 0 && (self.runs - self.shown) * RUNS_PER_PASS <= self.runs
    }

    /// The number of runs to have in all, after these.
    fn runs_wanted(self) -> u32 {
        match self.repeats() {
            _ if self.runs < RUNS_MIN => RUNS_MIN,
            Some(..=REPEATS_MIN) => self.runs,
            None if self.shown > 0 && self.runs >= RUNS => RUNS_MAX,
            _ => RUNS,
        }
    }
}

impl Measured {
    pub fn of(plan: Plan) -> Measured {
        Measured {
            plan,
            rate: Rate::default(),
            variations: Vec::new(),
            example: None,
            conditions: Vec::new(),
            unobserved: BTreeSet::new(),
            interrupted: Vec::new(),
        }
    }

    /// Makes more runs, with the seeds that a gate would use. A run in virtual time repeats only as
    /// long as the store's code stays the same, so its own seed alone would prove too much.
    pub(super) fn measure(
        &mut self,
        series: &mut Series,
        (symptom, flaw): (&Symptom, Option<&Flaw>),
        until: Instant,
        goes_on: &dyn Fn(Rate) -> bool,
    ) -> Result<Ending, RunError> {
        let plan = self.plan.clone();
        loop {
            let seeds = self.rate.runs + 1..=self.rate.runs_wanted();
            let seeds = seeds.take_while(|it| *it == 1 || Instant::now() < until);
            let jobs = seeds.map(|seed| {
                let mut plan = plan.clone();
                plan.setting.seed = seed.into();
                Job::from(plan)
            });
            let before = self.rate.runs;
            let ending = series.each(jobs, Keep::Failures(0), |judged| {
                self.note(judged.results, symptom, flaw);
                Ok(if goes_on(self.rate) {
                    ControlFlow::Continue(())
                } else {
                    ControlFlow::Break(())
                })
            })?;
            if ending != Ending::Finished || self.rate.runs == before || !goes_on(self.rate) {
                return Ok(ending);
            }
        }
    }

    fn note(&mut self, run: Results, symptom: &Symptom, flaw: Option<&Flaw>) {
        let is_shown = run.symptoms.iter().any(|it| run.repeats(it, symptom, flaw));
        // Any other run may have ended before its first fault, and would leave the case no needs.
        if is_shown || run.verdict.exit() == Exit::Valid {
            let failed_ns = run.symptoms.iter().filter_map(|it| run.shown_ns(it)).min();
            self.conditions
                .push(Conditions::of_run(&run, failed_ns.unwrap_or(i64::MAX)));
        }
        let unobserved = run.faults.iter().filter(|it| !it.observed());
        self.unobserved.extend(unobserved.map(|it| it.id));
        self.rate.runs += 1;
        if is_shown {
            let changed = run.changed_files.iter().flatten();
            let is_common = |file| self.rate.shown == 0 || self.interrupted.contains(file);
            let own = changed.filter(|(file, it)| it.interrupted && is_common(*file));
            self.interrupted = own.map(|it| it.0.clone()).collect();
            self.rate.shown += 1;
            self.example = Some(run);
        }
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
        Conditions::common_to(self.conditions.iter().cloned())
    }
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

/// Finds the plan for a regression case.
pub(crate) struct Choosing<'a> {
    pub failed: &'a Results,
    pub symptom: &'a Symptom,
    pub reruns: Reruns<'a>,
    /// The time for each measurement, and for the search.
    pub within: Duration,
}

impl Choosing<'_> {
    /// The shrunk plan if that is reliable with any seed, or else the best that a search finds.
    /// `None` after an interrupt.
    pub fn best(
        &mut self,
        shrunk: Option<Plan>,
        whole: &Plan,
    ) -> Result<Option<Measured>, RunError> {
        let whole = for_gate(again::until_failure(whole, self.failed, self.symptom));
        let plain = shrunk.map_or(whole.clone(), for_gate);
        let mut best = Measured::of(self.watching(plain.clone()));
        let may_be_reliable = |it: Rate| it.runs - it.shown < 2 || it.is_reliable();
        self.measure(&mut best, may_be_reliable)?;
        if !best.rate.is_reliable() && !self.is_interrupted() {
            // A virtual disk changes the timing, so the plan also gets a run without one.
            let all = Candidates::new(vec![best.plan.clone(), plain], self.watching(whole));
            self.reruns.until = Instant::now() + self.within;
            let found = self.reruns.most_reliable(all, Seeding::Any);
            if let Some(found) = found.filter(|it| it.plan != best.plan) {
                let mut other = Measured::of(found.plan);
                other.variations = found.variations;
                self.measure(&mut other, |_| true)?;
                if other.rate.shown * (best.rate.runs + 1) > best.rate.shown * (other.rate.runs + 1)
                {
                    best = other;
                }
            }
            if best.rate.repeats().is_none()
                && (best.rate.shown > 0 || !self.reruns.failed.is_empty())
            {
                self.measure(&mut best, |_| true)?;
            }
        }
        if let Some(aimed) = self.with_trigger(&best)? {
            best = aimed;
        }
        best.allow_skips();
        Ok((!self.is_interrupted()).then_some(best))
    }

    /// A crash that comes in the middle of a compaction would miss it in a build of another speed.
    /// So it waits for the unfinished file to be renamed, if the plan then fails just as well.
    fn with_trigger(&mut self, timed: &Measured) -> Result<Option<Measured>, RunError> {
        for files in timed.interrupted.iter().take(INTERRUPTED_TRIED_MAX) {
            let event = Event::File(FileEvent {
                side: Side::Before,
                operation: Operation::Rename,
                pattern: files.clone(),
            });
            let Some(plan) = vary::with_last_crash_at(&timed.plan, event) else {
                break;
            };
            let mut aimed = Measured::of(plan);
            aimed.plan.setting.lists_changed_files = false;
            aimed.variations.clone_from(&timed.variations);
            self.measure(&mut aimed, |it| it.shown == it.runs)?;
            let always_fails = aimed.rate.shown == aimed.rate.runs
                && aimed.unobserved.is_subset(&timed.unobserved);
            if always_fails && aimed.rate.repeats().is_some() {
                return Ok(Some(aimed));
            }
        }
        Ok(None)
    }

    /// A plan whose trigger can be aimed again knows its files from that.
    fn watching(&self, plan: Plan) -> Plan {
        match Aiming::of(&plan, self.failed) {
            Some(_) => plan,
            None => watching_files(plan),
        }
    }

    fn measure(&mut self, it: &mut Measured, goes_on: fn(Rate) -> bool) -> Result<(), RunError> {
        let (watch, before) = (self.reruns.watch, it.rate.runs);
        let shows_and_goes_on = |rate: Rate| {
            let [shown, runs] = [rate.shown, rate.runs].map(|it| it as usize);
            watch.measuring(&Reproduction {
                shown,
                runs,
                ..Reproduction::default()
            });
            goes_on(rate)
        };
        let (failure, until) = (
            (self.symptom, self.failed.flaw()),
            Instant::now() + self.within,
        );
        let ending = it.measure(&mut self.reruns.series, failure, until, &shows_and_goes_on)?;
        self.reruns.ended = StopReason::of(Ok(ending));
        self.reruns.runs += (it.rate.runs - before) as usize;
        Ok(())
    }

    fn is_interrupted(&self) -> bool {
        self.reruns.ended == Some(StopReason::Interrupted)
    }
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
