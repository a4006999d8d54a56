//! Shrinks a failure of a workload with a grammar to a few operations on one key group.
//!
//! Groups are independent, so one run tries many candidates. The smallest that fails is adopted,
//! and only the last of these gets a run of its own. If it passes there, the groups were not
//! independent after all, and the search goes back and confirms each step.

mod candidates;
mod setup;
mod start;

use std::collections::{BTreeSet, HashSet};

use faultbench_checkers::check::shrink::least;
use faultbench_workloads::grammar::Group;

use crate::plan::Plan;
use candidates::{Candidate, smaller};
use setup::{Event, Setup, group_of};
pub(super) use start::Start;

/// The calls of the candidates in one run.
const CALLS_MAX: usize = 800;
/// The same with crash states, each of which dumps every group.
const RECORDED_CALLS_MAX: usize = 100;
/// Of the candidates that have failed in one run, so many get a run of their own.
const CONFIRMED_MAX: usize = 2;
/// A run is repeated this often without a candidate that has stopped it for another reason.
const REPEATS_MAX: usize = 3;

/// What a run of several groups has shown.
#[derive(Debug, Default)]
pub(super) struct Seen {
    pub has_symptom: bool,
    /// The groups in which the checker has found the symptom.
    pub failed: Vec<Group>,
    /// The group of the first call of unknown outcome. The calls after it were left out.
    pub unanswered: Option<Group>,
}

/// Runs a plan once, or returns `None` to stop the search. If the second argument is true, the plan
/// is the smallest so far in case it fails.
pub(super) type GroupTrial<'a> = &'a mut dyn FnMut(&Plan, bool) -> Option<Seen>;

struct Search<'a> {
    setup: Setup,
    trial: GroupTrial<'a>,
    /// The hashes of the plans that have passed.
    rejected: HashSet<String>,
    /// The hash of the smallest plan that has failed.
    smallest: String,
    /// A group that has failed among others is adopted without a run of its own.
    trusts_groups: bool,
    /// The times of the operations that are probably needed.
    likely: BTreeSet<i64>,
    /// Some candidate of this round has not had a clear answer.
    has_doubts: bool,
}

/// Returns whether nothing more can be removed, or `None` if no group fails by itself.
pub(super) fn shrink(start: &Start, trial: GroupTrial<'_>) -> Option<bool> {
    let mut search = Search {
        setup: start.setup.clone(),
        trial,
        rejected: HashSet::new(),
        smallest: String::new(),
        trusts_groups: false,
        likely: BTreeSet::new(),
        has_doubts: false,
    };
    let best = search.reproduce(start)?;
    Some(search.minimize(best, start).is_some() && !search.has_doubts)
}

/// Each step returns `None` once the trial stops the search.
impl Search<'_> {
    fn reproduce(&mut self, start: &Start) -> Option<Candidate> {
        let all = &start.setup.events;
        let [short, longer @ ..] = super::GAPS_MS;
        let guesses = start.guesses();
        let likely = guesses
            .iter()
            .chain([all])
            .map(|it| (it, short, &start.suspects));
        let slower = longer.map(|gap_ms| (all, gap_ms, &start.suspects));
        for (events, gap_ms, groups) in likely.chain([(all, short, &start.others)]).chain(slower) {
            self.setup.events.clone_from(events);
            self.setup.gap_ms = gap_ms;
            if let Some(found) = self.first_failing(groups)? {
                return Some(found);
            }
        }
        None
    }

    fn minimize(&mut self, mut best: Candidate, start: &Start) -> Option<()> {
        let first = self
            .setup
            .base
            .setting
            .grammar()
            .map_or(0, |it| it.first.len());
        let operations = best.iter().filter(|it| it.operation().is_some());
        let likely = operations
            .clone()
            .take(first)
            .chain(operations.rev().take(1));
        self.likely = likely.map(|it| it.at_ns).collect();
        // The events of a guess cost little, and are tried one by one at the end anyway.
        if !start.guesses().contains(&self.setup.events) {
            self.fewer_events(&best)?;
        }
        self.less_stress(&best, &start.stress)?;
        let mut confirmed = best.clone();
        self.trusts_groups = true;
        loop {
            self.has_doubts = false;
            if let Some(found) = self.first_failing(&smaller(&best, &self.likely, &start.names))? {
                best = found;
            } else if self.trusts_groups && !self.fails_alone(&best)? {
                self.trusts_groups = false;
                best.clone_from(&confirmed);
            } else if self.fewer_events(&best)? {
                confirmed.clone_from(&best);
            } else {
                break;
            }
        }
        let plan = self.setup.plan(&[best]);
        super::Search::of(&plan, &mut |plan: &Plan| self.fails(plan)).simpler_cluster()
    }

    /// Under stress, one candidate can set off a compaction that hides the failure of another.
    fn less_stress(&mut self, best: &Candidate, stress: &[String]) -> Option<()> {
        // Most failures need none of these options.
        for names in [stress].into_iter().chain(stress.chunks(1)) {
            let mut calmer = self.setup.clone();
            calmer
                .base
                .setting
                .options
                .retain(|name, _| !names.contains(name));
            if self.fails(&calmer.plan(std::slice::from_ref(best)))? {
                self.setup = calmer;
            }
        }
        Some(())
    }

    /// Returns whether any was removed.
    fn fewer_events(&mut self, best: &Candidate) -> Option<bool> {
        let mut kept = self.setup.events.clone();
        let before = kept.len();
        let mut suffices = |events: &[Event]| {
            self.setup.events = events.to_vec();
            self.fails_alone(best)
        };
        let mut faults = kept.clone();
        faults.retain(|it| !matches!(it, Event::Call(_)));
        if faults != kept && suffices(&faults)? {
            kept = faults;
        }
        least(&mut kept, &mut suffices)?;
        self.setup.events = kept;
        Some(self.setup.events.len() < before)
    }

    fn fails_alone(&mut self, candidate: &Candidate) -> Option<bool> {
        self.fails(&self.setup.plan(std::slice::from_ref(candidate)))
    }

    /// For a plan with one candidate.
    fn fails(&mut self, plan: &Plan) -> Option<bool> {
        let hash = plan.hash();
        if hash == self.smallest || self.rejected.contains(&hash) {
            return Some(hash == self.smallest);
        }
        let fails = (self.trial)(plan, true)?.has_symptom;
        if fails {
            self.smallest = hash;
        } else {
            self.rejected.insert(hash);
        }
        Some(fails)
    }

    fn first_failing(&mut self, mut all: &[Candidate]) -> Option<Option<Candidate>> {
        let is_recorded = self
            .setup
            .events
            .iter()
            .any(|it| matches!(it, Event::Untimed(_)));
        let calls_max = if is_recorded { RECORDED_CALLS_MAX } else { CALLS_MAX };
        while !all.is_empty() {
            let mut calls = 0;
            let fitting = all.iter().take_while(|it| {
                calls += it.len();
                calls <= calls_max
            });
            let (some, later) = all.split_at(fitting.count().max(1));
            if let Some(found) = self.in_one_run(some, REPEATS_MAX)? {
                return Some(Some(found));
            }
            all = later;
        }
        Some(None)
    }

    fn in_one_run(&mut self, all: &[Candidate], repeats: usize) -> Option<Option<Candidate>> {
        let plan = self.setup.plan(all);
        if let [only] = all {
            return Some(self.fails(&plan)?.then(|| only.clone()));
        } else if self.rejected.contains(&plan.hash()) {
            return Some(None);
        }
        let seen = (self.trial)(&plan, false)?;
        let unanswered = (0..all.len()).find(|at| seen.unanswered == Some(group_of(*at)));
        if !seen.has_symptom {
            if let Some(at) = unanswered.filter(|_| repeats > 0) {
                return self.in_one_run(&[&all[..at], &all[at + 1..]].concat(), repeats - 1);
            }
            self.has_doubts |= unanswered.is_some();
            self.rejected.insert(plan.hash());
            return Some(None);
        }
        let failed =
            Vec::from_iter((0..all.len()).filter(|at| seen.failed.contains(&group_of(*at))));
        if failed.len() > 1 {
            let times = |at: &usize| BTreeSet::from_iter(all[*at].iter().map(|it| it.at_ns));
            self.likely = failed
                .iter()
                .map(times)
                .reduce(|a, b| &a & &b)
                .unwrap_or_default();
        }
        if let (true, Some(first)) = (self.trusts_groups, failed.first()) {
            return Some(Some(all[*first].clone()));
        }
        let named = failed.iter().chain(&unanswered).take(CONFIRMED_MAX);
        // A failed restart names no group.
        let halves = all
            .chunks(all.len().div_ceil(2))
            .filter(|_| failed.is_empty());
        for some in named.map(|at| &all[*at..=*at]).chain(halves) {
            if let Some(found) = self.in_one_run(some, repeats)? {
                return Some(Some(found));
            }
        }
        self.has_doubts = true;
        Some(None)
    }
}

#[cfg(test)]
mod tests;
