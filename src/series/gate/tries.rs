//! Makes the runs that the judge needs for one seed of a gate's case. They end up in one record.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::{Duration, Instant};

use super::aims::Aiming;
use crate::backend;
use crate::plan::Plan;

use crate::series::gate::file::Case;
use crate::series::judge::{Contrast, Gap, Lack, Need, Standing};
use crate::series::record::{Record, Retried};
use crate::series::reruns::stronger::Shortfall;
use crate::series::reruns::{self, Change};
use crate::series::source::Tries;
use crate::series::spec::RunSpec;
use crate::series::{Job, Ran};
use crate::verdict::run_dir::RunDir;
use crate::verdict::{Cause, Exit};

/// Each later run may need this many runs' time, with the reruns that it cannot do without.
const RUNS_PER_LATER_RUN: f64 = 3.0;

/// What a gate's time limit leaves for confirming the cause of a known finding.
#[derive(Debug, Clone, Copy)]
pub(super) struct TimeLeft {
    pub until: Instant,
    /// The runs that the gate has yet to begin.
    pub later_runs: usize,
}

impl TimeLeft {
    /// Leaves later runs the time that they would need if they were as long as this one. Since
    /// they may be longer, that is at least half of the rest.
    fn to_confirm(self, now: Instant, run_s: f64) -> Duration {
        let left_s = self.until.saturating_duration_since(now).as_secs_f64();
        let reserved_s = match self.later_runs {
            0 => 0.0,
            runs => (runs as f64 * RUNS_PER_LATER_RUN * run_s).max(left_s / 2.0),
        };
        Duration::try_from_secs_f64(left_s - reserved_s - run_s).unwrap_or_default()
    }
}

/// `earlier` is the journal's record of the run. It is continued if an excuse lacks evidence.
pub(super) fn followed_up(
    mut job: Job,
    case: Case,
    earlier: Option<&Record>,
    time: Option<TimeLeft>,
) -> Job {
    let is_open = |it: &&Record| {
        let judgement = case.expectation.judge(it);
        // A run on an overloaded machine needs another try once its failure no longer counts.
        let has_retry = (judgement.needs.iter()).any(|it| matches!(it, Need::Retry { .. }));
        let (exit, can_go_on) = (
            judgement.exit(),
            has_retry || !judgement.confirmations.is_empty(),
        );
        (exit == Exit::Coverage || exit == Exit::Unknown && can_go_on)
            && !judgement.sightings.is_empty()
    };
    job.continues = earlier.filter(is_open).cloned();
    job.follow_up = Some(Box::new(move |first, tries| {
        let now = Instant::now();
        let until = time.map(|it| now + it.to_confirm(now, first.record.seconds));
        let mut seed = Seed::new(&case, first, tries);
        while seed.next(until).and_then(|need| seed.meet(need)).is_some() {}
        seed.ran
    }));
    job
}

struct Seed<'a> {
    case: &'a Case,
    tries: &'a Tries<'a>,
    /// The run that stands for the seed, and its options.
    ran: Ran,
    spec: RunSpec,
    /// The plan of each of the record's follow-ups.
    plans: Vec<Plan>,
    met: BTreeSet<Need>,
}

impl<'a> Seed<'a> {
    fn new(case: &'a Case, mut ran: Ran, tries: &'a Tries<'a>) -> Seed<'a> {
        let record = &mut ran.record;
        let longer = record.retried.as_ref().filter(|it| !it.args.is_empty());
        let longer = longer.and_then(|it| RunSpec::parse(&it.args).ok());
        let spec = longer.unwrap_or_else(|| case.spec.clone());
        record.follow_ups.clear();
        if record.facts.is_none() {
            let plan = spec.outline(record.seed);
            record.facts = plan.ok().map(|it| record.work_out(&it.faults, None));
        }
        Seed {
            case,
            tries,
            ran,
            spec,
            plans: Vec::new(),
            met: BTreeSet::new(),
        }
    }

    /// `None` once a failure counts, since no run could change that. After `until`, only the runs
    /// that the verdict cannot do without are made.
    fn next(&mut self, until: Option<Instant>) -> Option<Need> {
        self.void_if_unfinished();
        let judgement = self.case.expectation.judge(&self.ran.record);
        let counts = judgement
            .sightings
            .iter()
            .any(|it| it.standing == Standing::Counts);
        let has_time = until.is_none_or(|it| Instant::now() < it);
        let confirmations = if has_time { judgement.confirmations } else { Vec::new() };
        let mut needs = judgement
            .needs
            .into_iter()
            .chain(confirmations)
            .filter(|_| !counts && !self.ran.is_interrupted());
        needs.find(|it| self.met.insert(it.clone()))
    }

    /// A case has asked for all its crash states, so fewer are no pass. `--resume` repeats the run.
    fn void_if_unfinished(&mut self) {
        if let Some(Ok(judged)) = &mut self.ran.judged
            && !self.ran.record.is_finding()
        {
            let mut states = judged.results.crash_states.iter();
            judged.results.interrupted |= states.any(|it| it.ran_out_of_time);
        }
    }

    /// Whether the store has served nothing, although a fault left it the time to fail over. That
    /// is no bad luck, and a second try would only hide it.
    fn has_missed_a_failover(&self) -> Option<bool> {
        let faults = self.ran.fresh()?.results.faults.iter();
        let outages = faults.filter(|it| !it.stopped.is_empty() || !it.minority_side.is_empty());
        let plan = &self.ran.fresh()?.plan;
        let lengths = outages.filter_map(|record| {
            let planned = plan.faults.iter().find(|it| it.id == record.id)?;
            Some(
                planned
                    .when
                    .as_ref()
                    .map_or(planned.end_ms - planned.start_ms, |it| it.for_ms),
            )
        });
        let enough_ms = self.spec.ample_fault_ms(&self.spec.description().ok()?);
        Some(self.ran.record.cause == Some(Cause::NoFailover) && lengths.max()? >= enough_ms)
    }

    /// Returns `None` if no further run is to be made.
    fn meet(&mut self, need: Need) -> Option<()> {
        match need {
            Need::Contrast { run, contrast, .. } => {
                let facts = self.ran.record.facts.clone().unwrap_or_default();
                let change = Change::Without(&contrast.without);
                let plan = reruns::plan(self.plan_of(run)?, &facts.faults, change);
                self.follow_with(plan, Some(contrast), |_| ())
            }
            Need::Aims { .. } => self.aim(),
            Need::Retry { .. } if self.has_missed_a_failover() == Some(true) => None,
            Need::Retry { lack, .. } => self.retry(lack),
            Need::Replay { .. } => None,
        }
    }

    fn plan_of(&self, run: usize) -> Option<Plan> {
        let record = &self.ran.record;
        match run.checked_sub(1) {
            // No options make the plan of a follow-up that has taken the record's place.
            None if record.retried.as_ref().is_some_and(|it| it.args.is_empty())
                && record.dir.is_some() =>
            {
                Plan::load(&RunDir::open(Path::new(record.dir.as_ref()?)).plan()).ok()
            }
            None => self.drawn(),
            Some(follow_up) => self.plans.get(follow_up).cloned(),
        }
    }

    fn drawn(&self) -> Option<Plan> {
        let plan = self.spec.plan(self.ran.record.seed).ok()?;
        Some(self.case.expectation.prepared(plan))
    }

    /// A saved plan grows only in a regression case.
    fn retry(&mut self, lack: Lack) -> Option<()> {
        let setting = &self.case.spec.outline(self.ran.record.seed).ok()?.setting;
        let record = &self.ran.record;
        let mut gaps = self.case.expectation.judge(record).gaps.into_iter();
        let missing = gaps.find_map(|it| if let Gap::Unmet(it) = it { Some(it) } else { None });
        let missing = missing.unwrap_or_default();
        let reason = match missing.in_words().filter(|_| !record.is_finding()) {
            Some(words) => format!("{}: it lacked {words}", Exit::Coverage.word()),
            None => record.reason_to_retry(),
        };
        let shortfall = Shortfall {
            missing,
            lack,
            tries_before: record.retries(),
        };
        let (spec, is_saved) = (&self.case.spec, self.case.spec.file.is_some());
        if !is_saved {
            self.spec = shortfall.options(spec, setting, spec.rate.is_some());
        }
        // The longer plan may exceed a limit.
        let drawn = self.drawn()?;
        let mut change = Change::None;
        if is_saved && (self.case.expectation.regression || !shortfall.missing.is_empty()) {
            let failover_ms = spec.failover_ms(&crate::targets::describe(&setting.target).ok()?);
            change = shortfall
                .change(&drawn, failover_ms)
                .map_or(change, Change::Stronger);
        }
        let plan = reruns::plan(drawn.clone(), &[], change);
        if is_saved && plan == drawn && backend::of(setting).repeats() {
            return None;
        }
        let extended = plan != drawn;
        let args = if extended { Vec::new() } else { self.spec.args() };
        let later = (self.tries.run)(Ok(plan));
        self.replace_by(later, reason, args, extended);
        Some(())
    }

    fn aim(&mut self) -> Option<()> {
        let results = self.ran.fresh()?.results.clone();
        let Some(aiming) = Aiming::of(&self.plan_of(0)?, &results) else {
            return Some(());
        };
        let recording = match aiming.recording() {
            Some(plan) => {
                self.follow_with(plan, None, |it| Some(it.fresh()?.results.clone()))??
            }
            None => results,
        };
        let seeds = self.case.seeds.count().filter(|_| !self.case.is_part);
        let plans = aiming.plans(
            &recording,
            seeds.unwrap_or(usize::MAX),
            &self.case.expectation.surroundings,
        );
        let mut plans = aiming.with_more_load().into_iter().chain(plans);
        plans.try_for_each(|plan| self.follow_with(plan, None, |_| ()))
    }

    /// Adds a run to the record. If its failure counts, it takes the record's place instead, so
    /// that its files are kept.
    fn follow_with<T>(
        &mut self,
        plan: Plan,
        contrast: Option<Contrast>,
        look: impl Fn(&Ran) -> T,
    ) -> Option<T> {
        let reason = match &contrast {
            Some(it) if it.without.is_empty() => {
                "it had a known finding, but its rerun fails in another way"
            }
            Some(_) => "it had a known finding, but also fails without that finding's faults",
            None => "it fails with its trigger aimed at other events",
        };
        let other = (self.tries.run)(Ok(plan.clone()));
        // A failure stays in the journal as open, but a pass must not without all its runs.
        if other.is_void() && self.ran.record.is_finding() {
            self.ran.record.follow_ups.clear();
            (self.tries.discard)(other);
            return None;
        }
        self.plans.push(plan);
        self.ran.record.follow_ups.push(Record {
            contrast,
            dir: None,
            ..other.record.clone()
        });
        let standing = self
            .case
            .expectation
            .judge(&self.ran.record)
            .standing_of(self.plans.len());
        if standing == Some(Standing::Counts) || other.is_void() {
            // The known finding has shown all the same.
            let mut known = Record {
                dir: None,
                ..self.ran.record.clone()
            };
            let mut earlier = std::mem::take(&mut known.follow_ups);
            earlier.push(known);
            earlier.retain(Record::is_finding);
            self.replace_by(other, reason.to_owned(), Vec::new(), false);
            self.ran.record.follow_ups = earlier;
            return None;
        }
        self.ran.record.seconds += other.record.seconds;
        let seen = look(&other);
        (self.tries.discard)(other);
        Some(seen)
    }

    fn replace_by(&mut self, later: Ran, reason: String, args: Vec<String>, extended: bool) {
        let mut earlier = std::mem::replace(&mut self.ran, later);
        let mut reasons = earlier
            .record
            .retried
            .take()
            .map_or(Vec::new(), |it| it.reasons);
        reasons.push(reason);
        self.ran.record.retried = Some(Retried {
            reasons,
            args,
            extended,
        });
        self.ran.record.seconds += earlier.record.seconds;
        self.plans.clear();
        self.met.clear();
        (self.tries.discard)(earlier);
    }
}

#[cfg(test)]
mod tests;
