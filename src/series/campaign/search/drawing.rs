//! Chooses the strategy whose turn it is, and asks it for a run.

use std::collections::BTreeSet;

use super::time::TimeLeft;
use super::{Attempt, FAILED_STARTS_MAX, Search};
use crate::seed::Seed;
use crate::series::campaign::classes::ClassId;
use crate::series::campaign::swarm::{Lessons, first_case};
use crate::series::campaign::{Answer, Strategy, cores};

/// Where the next run can come from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Queue {
    Swarm,
    /// The most revealing case of each class of faults.
    FirstCases,
    Singles,
    CrashPoints,
    CrashStates,
    Requests,
    /// What the judge needs has no share.
    Needs,
}

/// The shares of the time while all queues have runs left. The swarm begins, because its first run
/// may need the machine to itself.
const SHARES: [(Queue, Strategy, f64); 6] = [
    (Queue::Swarm, Strategy::Swarm, 0.36),
    (Queue::Requests, Strategy::Requests, 0.8),
    (Queue::FirstCases, Strategy::Swarm, 0.6),
    (Queue::Singles, Strategy::Single, 0.08),
    (Queue::CrashPoints, Strategy::CrashPoints, 0.56),
    (Queue::CrashStates, Strategy::CrashStates, 0.08),
];

/// The most sequences that are drawn for one run, to find one that avoids the known findings.
const DRAWS_MAX: u64 = 8;

/// The most tries of the first case of a class whose promise the user has named, and of another.
const NAMED_TRIES_MAX: u32 = 3;
const OTHER_TRIES_MAX: u32 = 2;

impl Search<'_> {
    /// The first case of a promised class, or else a run of the queue furthest behind its share.
    pub(super) fn draw(&mut self) -> Option<Attempt> {
        let mut order = Vec::from_iter(
            SHARES
                .iter()
                .filter(|it| self.of.strategies.contains(&it.1)),
        );
        let used = |(queue, strategy, share): &(Queue, Strategy, f64)| {
            let preference = self.of.campaign.preference(|it| it.strategy == *strategy);
            self.spent.get(queue).unwrap_or(&0.0) / (share * preference)
        };
        order.sort_by(|a, b| used(a).total_cmp(&used(b)));
        if self.of.campaign.crash_points.has_urgent() {
            order.sort_by_key(|(queue, ..)| *queue != Queue::Requests);
        }
        if self
            .first_cases
            .front()
            .is_some_and(|it| self.of.space.classes[*it].is_promised)
        {
            order.sort_by_key(|(queue, ..)| *queue != Queue::FirstCases);
        }
        order
            .into_iter()
            .find_map(|(queue, strategy, _)| match queue {
                Queue::Singles => self.single(),
                Queue::FirstCases => self.first_case(),
                Queue::Swarm => self.sequence(),
                Queue::CrashPoints | Queue::Requests => self.crashes(*strategy),
                Queue::CrashStates => self.states(),
                Queue::Needs => None,
            })
    }

    fn single(&mut self) -> Option<Attempt> {
        let campaign = &*self.of.campaign;
        let (seed, at) = self.singles.find(|(seed, at)| {
            let next = &campaign.combinations[*at];
            let is_open =
                next.case.seeds.has(*seed) && next.runs.iter().all(|run| run.seed != *seed);
            is_open && !campaign.is_settled(next) && !self.repeats.is_foregone(&next.case.spec)
        })?;
        Some(self.attempt(at, seed, None))
    }

    fn lessons(&self) -> Lessons {
        let sizes = self.failed_starts.iter();
        let failing = sizes.filter(|(_, failed)| **failed >= Some(FAILED_STARTS_MAX));
        let mut lessons = Lessons {
            sizes: BTreeSet::from_iter(failing.map(|(size, _)| *size)),
            ..self.of.campaign.lessons(self.of.space)
        };
        // A pass through the strategies must not skip anything, so it relies on overtime.
        if self.time_left() == TimeLeft::OneRun && self.of.passes.is_none() {
            let classes = &self.of.space.classes;
            let may_need_contrast =
                |it: &ClassId| !classes[*it].is_promised || lessons.broken.contains(it);
            for class in classes.ids().filter(may_need_contrast) {
                lessons.appeal[class.0] = 0.0;
            }
        }
        lessons
    }

    fn first_case(&mut self) -> Option<Attempt> {
        let lessons = self.lessons();
        let seed = self.next_seed();
        let classes = std::iter::from_fn(|| self.first_cases.pop_front());
        let mut classes = classes.filter(|it| lessons.appeal[it.0] > 0.0);
        let tries_before = |class| self.first_tries.get(&class).copied().unwrap_or_default();
        let (class, draft) = classes.find_map(|it| {
            Some((
                it,
                first_case(self.of.space, &lessons, it, tries_before(it), seed)?,
            ))
        })?;
        Some(Attempt {
            first_case_of: Some(class),
            ..self.add(&draft, None)
        })
    }

    /// The class would otherwise wait long for its next run.
    pub(super) fn retry_if_untested(&mut self, class: ClassId) {
        let row = &self.of.campaign.tolerance.0[class.0];
        let tries = self.first_tries.entry(class).or_default();
        *tries += 1;
        match self.of.campaign.named_promises.concat().contains(&class.0) {
            _ if row.answer != Answer::NotTested => {}
            true if *tries < NAMED_TRIES_MAX => self.first_cases.push_front(class),
            false if *tries < OTHER_TRIES_MAX => self.first_cases.push_back(class),
            _ => {}
        }
    }

    fn sequence(&mut self) -> Option<Attempt> {
        self.swarms_left = self.swarms_left.checked_sub(1)?;
        let lessons = self.lessons();
        let space = self.of.space;
        let seed = self.next_seed();
        self.swarm.prefer(self.of.campaign);
        let mut chosen = None;
        for draw in 0..DRAWS_MAX {
            let draft = self.swarm.draw(space, &lessons, seed + draw)?;
            if let Some(spec) = self.planned(&draft) {
                chosen = Some(draft);
                if !self.repeats.is_foregone(&spec) {
                    break;
                }
            }
        }
        let draft = chosen?;
        Some(self.add(&draft, None))
    }

    /// Such a run keeps one core busy. They leave half of the cores to the other strategies.
    fn states(&mut self) -> Option<Attempt> {
        let combinations = &self.of.campaign.combinations;
        let is_of_states = |it: &&Attempt| combinations[it.at].strategy == Strategy::CrashStates;
        let has_others = self.of.strategies.len() > 1;
        let at_once = if has_others { cores().div_ceil(2) } else { cores() + cores().div_ceil(2) };
        let was_last = combinations
            .last()
            .is_some_and(|it| it.strategy == Strategy::CrashStates);
        // With one job, the others would never get a turn.
        if self.running.iter().filter(is_of_states).count() >= at_once
            || has_others && was_last && self.running.is_empty() && self.of.passes.is_none()
        {
            return None;
        }
        let lessons = self.lessons();
        let seed = self.next_seed();
        let draft =
            self.of
                .campaign
                .crash_states
                .draw(self.of.space, &lessons, self.of.passes, seed)?;
        Some(self.add(&draft, None))
    }

    fn crashes(&mut self, strategy: Strategy) -> Option<Attempt> {
        let rng = &mut Seed(self.next_seed()).stream("campaign", 0);
        let mut lessons = self.lessons();
        if self.of.passes.is_some() {
            // A pass need not go on with what the store is known not to survive.
            let classes = &self.of.space.classes;
            let lost = lessons
                .broken
                .iter()
                .filter(|it| !classes[**it].is_promised);
            lost.for_each(|it| lessons.appeal[it.0] = 0.0);
        }
        // A shard cannot see whether the others still have untried points.
        let campaign = &*self.of.campaign;
        let may_repeat = campaign.shard.count() == 1
            || campaign.memory.has_tried_all_points
                && campaign.crash_points.untried(&campaign.tolerance) == 0;
        let points = &mut self.of.campaign.crash_points;
        if let Some(draft) = points.recording(self.of.space, strategy) {
            return Some(self.add(&draft, None));
        }
        let repeats = may_repeat
            && self
                .of
                .passes
                .is_none_or(|passes| points.crashes() < points.tried() * passes);
        let rounds = points.draw(self.of.space, strategy, &lessons.appeal, repeats, rng)?;
        Some(self.add(&rounds.written(), Some(rounds)))
    }
}
