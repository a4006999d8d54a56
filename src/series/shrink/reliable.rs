//! Looks for a plan that fails reliably, before any shrinking.
//!
//! Each plan gets one run, and more for as long as all its runs fail. If the failure is rare, the
//! plan that has failed most often is varied, and its variations get the same chance.

use std::collections::BTreeSet;

use serde::Serialize;

use super::odds::Odds;
use crate::plan::Plan;
use crate::plan::edit::vary;

const RUNS_MAX: usize = 240;
/// The search gives up after this many runs if none has failed.
const RUNS_IN_VAIN_MAX: usize = 60;
/// A variation is varied further only after this many runs.
const RUNS_BEFORE_VARYING: usize = 4;
/// A variation may last this long, or twice as long as the whole plan.
const LOAD_MS_MAX: u64 = 30_000;
/// The number of faults, from the last one back, that are tried without the others.
const FAULTS_ALONE_MAX: usize = 3;
const FACTOR: u32 = 4;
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

/// A plan for each of the last faults, with only those that overlap it.
pub(super) fn last_faults_alone(plan: &Plan) -> impl Iterator<Item = Plan> {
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
    pub shown: usize,
    pub runs: usize,
    running: usize,
    odds: Odds,
    is_varied: bool,
}

impl Candidate {
    pub fn is_reliable(&self) -> bool {
        self.odds.answer() == Some(true)
    }

    /// How often it probably fails, in thousandths, if `more` runs should pass.
    fn estimate(&self, more: usize) -> usize {
        (1000 * self.shown + 500) / (self.runs + more + 1)
    }

    /// With more runs at once, quick failures could get it accepted before slow passes have ended.
    fn has_room(&self) -> bool {
        self.running < self.odds.runs_left()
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
                shown: 0,
                runs: 0,
                running: 0,
                odds: Odds::default(),
                is_varied: false,
            });
        }
    }

    /// `None` if no run is worth starting now.
    pub fn start(&mut self) -> Option<usize> {
        let started: usize = self.all.iter().map(|it| it.runs + it.running).sum();
        let most = if self.best().is_some() { RUNS_MAX } else { RUNS_IN_VAIN_MAX };
        let at = (started < most).then(|| self.pick())??;
        self.all[at].running += 1;
        Some(at)
    }

    fn pick(&mut self) -> Option<usize> {
        let always_fails = |it: &Candidate| it.shown > 0 && it.shown == it.runs;
        if let Some(at) = self.all.iter().position(always_fails) {
            return self.all[at].has_room().then_some(at);
        }
        if let Some(untried) = self.all.iter().position(|it| it.runs + it.running == 0) {
            return Some(untried);
        }
        let best = self
            .best()
            .filter(|at| self.all[*at].runs >= RUNS_BEFORE_VARYING);
        let mut due = [self.whole].into_iter().chain(best);
        if let Some(at) = due.find(|at| self.all[*at].runs > 0 && !self.all[*at].is_varied) {
            self.vary(at);
            return self.pick();
        }
        let all = self.all.iter().enumerate().rev();
        let open = all.filter(|(at, it)| (*at >= self.whole || it.shown > 0) && it.has_room());
        Some(open.max_by_key(|(_, it)| it.estimate(it.running))?.0)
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
        candidate.runs += 1;
        candidate.shown += usize::from(is_shown);
        candidate.odds.note(is_shown);
        candidate.is_reliable()
    }

    /// `None` if no run has failed. One lucky run does not outweigh many.
    pub fn best(&self) -> Option<usize> {
        let failed = self.all.iter().enumerate().filter(|(_, it)| it.shown > 0);
        Some(
            failed
                .rev()
                .max_by_key(|(_, it)| (it.is_reliable(), it.estimate(2)))?
                .0,
        )
    }
}

#[cfg(all(test, can_run))]
mod tests;
