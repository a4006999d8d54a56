//! Looks for a plan that fails reliably, before any shrinking.
//!
//! Each plan gets one run, and more for as long as all its runs fail. If the failure is rare, the
//! plan that has failed most often is varied, and its variations get the same chance.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use faultbench_checkers::history::sorting::sort_few;
use serde::Serialize;

use super::Rate;
use super::stronger::FACTOR;
use crate::plan::edit::vary;
use crate::plan::schedule::PlannedFault;
use crate::plan::{Plan, edit};
use crate::series::record::record_of;
use crate::verdict::results::Results;

const RUNS_MAX: usize = 240;
/// The search gives up after this many runs if none has failed.
const RUNS_IN_VAIN_MAX: usize = 60;
/// A variation may last this long, or twice as long as the whole plan.
const LOAD_MS_MAX: u64 = 30_000;
/// The number of faults, from the last one back, that are tried without the others.
const FAULTS_ALONE_MAX: usize = 3;
const LATER_MS: u64 = 700;

/// How a plan was changed to fail more often.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Variation {
    RepeatedFaults,
    MoreCrashStates,
    MoreLoad,
    LongerFaults,
    ShorterFaults,
    OtherMoments,
    OtherVictims,
}

impl Variation {
    pub fn in_words(self) -> &'static str {
        match self {
            Variation::RepeatedFaults => "repeated faults",
            Variation::MoreCrashStates => "more crash states",
            Variation::MoreLoad => "more load",
            Variation::LongerFaults => "longer faults",
            Variation::ShorterFaults => "shorter faults",
            Variation::OtherMoments => "faults at other moments",
            Variation::OtherVictims => "faults on other nodes",
        }
    }
}

/// The parts of a failed run's plan that most likely fail by themselves.
pub(crate) fn parts(whole: &Plan, failed: Option<&Results>) -> Vec<Plan> {
    let mut parts = failed.map_or(Vec::new(), |it| with_fewer_triggers(whole, it));
    parts.extend(last_faults_alone(whole).filter(|it| it.faults.len() < whole.faults.len()));
    parts
}

/// A campaign arms many triggers in one run. These plans have none of them, or one of those that
/// fired last, each with the faults during which it was armed.
fn with_fewer_triggers(whole: &Plan, failed: &Results) -> Vec<Plan> {
    let mut fired = Vec::from_iter(
        whole
            .faults
            .iter()
            .filter(|it| it.when.is_some() && vary::is_timed(it)),
    );
    if fired.len() < 2 {
        return Vec::new();
    }
    sort_few(&mut fired, |it| {
        Reverse(record_of(it, failed).and_then(|it| it.begin_ns))
    });
    let part = |near: &PlannedFault, is_kept: bool| {
        let round = vary::around(whole, near)?;
        let mut faults = round.faults.clone();
        faults.retain(|it| it.when.is_none() || is_kept && it.id == near.id);
        Some(edit::with_faults(&round, &faults))
    };
    let single = fired.iter().take(FAULTS_ALONE_MAX).map(|it| part(it, true));
    let mut timed = whole.faults.clone();
    timed.retain(|it| it.when.is_none());
    [
        part(fired[0], false),
        Some(edit::with_faults(whole, &timed)),
    ]
    .into_iter()
    .chain(single)
    .flatten()
    .collect()
}

/// A plan for each of the last faults, with only those that overlap it.
fn last_faults_alone(plan: &Plan) -> impl Iterator<Item = Plan> {
    let timed = plan.faults.iter().rev().filter(|it| vary::is_timed(it));
    let mut seen = BTreeSet::new();
    let parts = timed.filter_map(|it| vary::around(plan, it));
    parts
        .filter(move |it| seen.insert(Vec::from_iter(it.faults.iter().map(|it| it.id))))
        .take(FAULTS_ALONE_MAX)
}

/// Those that keep closest to the cause of the failure come first.
fn variations(plan: &Plan) -> Vec<(Variation, Plan)> {
    use Variation::*;
    let loaded = |it: Plan| vary::with_new_load(it.clone()).or(Some(it));
    let often = |it: Plan| vary::repeated(&it, FACTOR.into());
    let mut all = vec![(
        MoreCrashStates,
        Some(vary::with_more_crash_states(plan, FACTOR)),
    )];
    all.extend(last_faults_alone(plan).map(|it| (RepeatedFaults, often(it))));
    let busier = vary::busier(plan.clone(), FACTOR);
    all.push((MoreLoad, busier.and_then(vary::with_new_load)));
    if plan.faults.iter().any(vary::is_timed) {
        all.extend([
            (RepeatedFaults, vary::repeated(plan, 2)),
            (LongerFaults, loaded(vary::stretched(plan, 2))),
            (ShorterFaults, Some(vary::with_brief_crashes(plan))),
            (OtherMoments, loaded(vary::later(plan, LATER_MS))),
        ]);
    }
    all.extend([1, -1].map(|by| (OtherMoments, Some(vary::at_other_events(plan, by)))));
    all.push((OtherVictims, Some(vary::with_other_victims(plan))));
    all.into_iter()
        .filter_map(|(how, it)| Some((how, it?)))
        .collect()
}

pub(crate) struct Candidate {
    pub plan: Plan,
    pub variations: Vec<Variation>,
    pub rate: Rate,
    running: usize,
    is_varied: bool,
}

impl Candidate {
    /// With more runs at once, quick failures could get it accepted before slow passes have ended.
    fn has_room(&self) -> bool {
        self.running < self.rate.failures_lacking()
    }
}

/// Names the plans to run by their positions. Their results may come in any order.
pub(crate) struct Candidates {
    pub all: Vec<Candidate>,
    /// The position of the whole plan. Those before it are dropped if their first run passes.
    whole: usize,
}

impl Candidates {
    pub fn new(guesses: Vec<Plan>, whole: Plan) -> Candidates {
        let mut candidates = Candidates {
            all: Vec::new(),
            whole: 0,
        };
        for guess in guesses.into_iter().filter(|it| *it != whole) {
            candidates.add(guess, Vec::new());
        }
        candidates.whole = candidates.all.len();
        candidates.add(whole, Vec::new());
        candidates
    }

    fn add(&mut self, plan: Plan, variations: Vec<Variation>) {
        if self.all.iter().all(|it| it.plan != plan) {
            self.all.push(Candidate {
                plan,
                variations,
                rate: Rate::default(),
                running: 0,
                is_varied: false,
            });
        }
    }

    /// `None` if no run is worth starting now.
    pub fn start(&mut self) -> Option<usize> {
        let started: usize = self.all.iter().map(|it| it.rate.runs + it.running).sum();
        let most = if self.best().is_some() { RUNS_MAX } else { RUNS_IN_VAIN_MAX };
        if started >= most {
            return None;
        }
        let at = self.pick()?;
        self.all[at].running += 1;
        Some(at)
    }

    fn pick(&mut self) -> Option<usize> {
        let always_fails = |it: &Candidate| it.rate.shown > 0 && it.rate.shown == it.rate.runs;
        if let Some(at) = self.all.iter().position(always_fails) {
            return self.all[at].has_room().then_some(at);
        }
        if let Some(untried) = self
            .all
            .iter()
            .position(|it| it.rate.runs + it.running == 0)
        {
            return Some(untried);
        }
        // A variation is varied further only after as many runs as a reliable one would need.
        let runs_min = Rate::default().runs_to_decide();
        let best = self.best().filter(|at| self.all[*at].rate.runs >= runs_min);
        let mut due = [self.whole].into_iter().chain(best);
        if let Some(at) = due.find(|at| self.all[*at].rate.runs > 0 && !self.all[*at].is_varied) {
            self.vary(at);
            return self.pick();
        }
        let all = self.all.iter().enumerate().rev();
        let open = all.filter(|(at, it)| (*at >= self.whole || it.rate.shown > 0) && it.has_room());
        Some(open.max_by_key(|(_, it)| it.rate.estimate(it.running))?.0)
    }

    fn vary(&mut self, at: usize) {
        let longest_ms = LOAD_MS_MAX.max(2 * self.all[self.whole].plan.setting.time_limit_ms);
        self.all[at].is_varied = true;
        for (how, plan) in variations(&self.all[at].plan) {
            let mut ways = self.all[at].variations.clone();
            // Each step multiplies the cost of a run.
            let is_costly = [Variation::MoreLoad, Variation::MoreCrashStates].contains(&how);
            if plan.setting.time_limit_ms <= longest_ms && !(is_costly && ways.contains(&how)) {
                ways.retain(|it| *it != how);
                ways.push(how);
                self.add(plan, ways);
            }
        }
    }

    /// Returns whether the plan is now known to be reliable, which ends the search.
    pub fn note(&mut self, at: usize, is_shown: bool) -> bool {
        let candidate = &mut self.all[at];
        candidate.running -= 1;
        candidate.rate.note(is_shown);
        candidate.rate.is_reliable()
    }

    /// `None` if no run has failed. One lucky run does not outweigh many.
    pub fn best(&self) -> Option<usize> {
        let failed = self
            .all
            .iter()
            .enumerate()
            .filter(|(_, it)| it.rate.shown > 0);
        Some(
            failed
                .rev()
                .max_by_key(|(_, it)| (it.rate.is_reliable(), it.rate.estimate(2)))?
                .0,
        )
    }
}

#[cfg(all(test, can_run))]
mod tests;
