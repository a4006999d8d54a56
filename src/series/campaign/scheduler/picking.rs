//! Picks the next case: a promised class without an answer, or else what the ledger's rule says.

use std::collections::BTreeSet;
use std::time::Duration;

use faultbench_checkers::history::sorting::sort_few;

use super::time::TimeLeft;
use super::{Attempt, Search};
use crate::seed::Seed;
use crate::series::campaign::cases::classes::ClassId;
use crate::series::campaign::cases::crash_points::{Drawn, Scope};
use crate::series::campaign::cases::crash_states::{Lone, Tours};
use crate::series::campaign::cases::lessons::Lessons;
use crate::series::campaign::cases::sequences::{FIRST_CASE, Sequences};
use crate::series::campaign::cases::space::Draft;
use crate::series::campaign::ledger::{Choice, Ledger, Offer};
use crate::series::campaign::{Answer, Strategy, cores};
use crate::series::judge::Gap;

/// The most sequences that are written for one run, to find one whose faults fit together.
const DRAWS_MAX: u64 = 8;
/// The most first cases of a class.
const FIRST_CASES_MAX: usize = 3;
/// The decisions for the crash states of a cluster, and of one node.
const CLUSTER: &str = "cluster";
const ALONE: &str = "alone";

/// A single fault with one of its seeds.
#[derive(Clone, Copy)]
pub struct Single {
    /// The position of its combination.
    pub at: usize,
    pub seed: u64,
}

impl<'s> Search<'s> {
    pub(super) fn pick(&mut self) -> Option<Attempt> {
        let lessons = self.lessons();
        let ledger = std::mem::take(&mut self.ledger);
        let attempt = self.pick_from(&ledger, &lessons);
        self.ledger = ledger;
        attempt
    }

    fn pick_from(&mut self, ledger: &Ledger, lessons: &Lessons) -> Option<Attempt> {
        let root = ledger.choice();
        let is_promised = |it: &ClassId| self.of.space.classes[*it].is_promised;
        if let Some(draft) = self.first_case(&root, lessons, is_promised) {
            return Some(self.add(&draft, None));
        }
        let clusters = root.with(Strategy::CrashStates).with(CLUSTER);
        if self.of.strategies.contains(&Strategy::CrashStates)
            && let Some(draft) = self.tours(lessons).first_snapshot(&clusters)
        {
            return Some(self.add(&draft, None));
        }
        let strategies = root.among(self.of.strategies.iter().map(|it| Offer::new(it, *it)));
        strategies.into_iter().find_map(|it| {
            let draft = match it.value {
                Strategy::Single => return self.single(&it.choice),
                Strategy::Swarm => self.sequence(&root, lessons, &it.choice),
                Strategy::CrashStates => self.states(lessons, &it.choice),
                strategy => {
                    let Drawn { draft, rounds } = self.crashes(strategy, lessons, &it.choice)?;
                    return Some(self.add(&draft, rounds));
                }
            };
            Some(self.add(&draft?, None))
        })
    }

    fn lessons(&self) -> Lessons {
        let campaign = &*self.of.campaign;
        let classes = &self.of.space.classes;
        let row = |id: &ClassId| &campaign.tolerance.0[id.0];
        let has_failed =
            |id: &ClassId| [Answer::Fails, Answer::Hidden, Answer::Open].contains(&row(id).answer);
        let is_last_run = self.time_left() == TimeLeft::OneRun;
        let is_closed = |id: &ClassId| {
            let is_spare = match self.of.passes {
                // A pass need not go on with what the store is known not to survive.
                Some(_) => !row(id).is_promised && has_failed(id),
                // No time would be left for a contrast run.
                None => is_last_run && (!row(id).is_promised || has_failed(id)),
            };
            row(id).obstacle.is_some() || is_spare
        };
        let broken = BTreeSet::from_iter(classes.ids().filter(has_failed));
        let is_wasteful = |id: &&ClassId| self.ledger.is_wasteful(&classes[**id].title);
        let measures = self.of.strategies.contains(&Strategy::CrashPoints);
        Lessons {
            settings: campaign.settings_to_avoid(),
            closed: classes.ids().filter(is_closed).collect(),
            untested: self.untested(),
            avoided: broken.iter().filter(is_wasteful).copied().collect(),
            broken,
            absence: campaign.crash_points.phases.absence(measures),
        }
    }

    /// The classes without an answer. Those of the required faults come first, and stay until that
    /// very fault has had its test.
    fn untested(&self) -> Vec<ClassId> {
        let campaign = &*self.of.campaign;
        let classes = &self.of.space.classes;
        let mut all = campaign.tolerance.untested(classes);
        for fault in campaign.required.iter().rev() {
            let class = classes.of_family(fault);
            if all.contains(&class) || campaign.judgement.gaps.contains(&Gap::NeverInjected(fault))
            {
                all.retain(|it| *it != class);
                all.insert(0, class);
            }
        }
        all
    }

    fn single(&mut self, choice: &Choice<'_>) -> Option<Attempt> {
        let campaign = &mut *self.of.campaign;
        let Single { at, seed } = self.singles.find(|it| {
            let next = &campaign.combinations[it.at];
            next.case.seeds.has(it.seed)
                && next.runs.iter().all(|run| run.seed != it.seed)
                && !campaign.is_settled(next)
                && !campaign
                    .unfinished
                    .iter()
                    .any(|run| run.is(&next.case.name, it.seed))
        })?;
        let combination = &mut campaign.combinations[at];
        combination.picked.clone_from(&choice.path);
        combination.reason = choice.reason();
        Some(self.attempt(at, seed, None))
    }

    /// The first case of a wanted class that has no answer, and no run in progress.
    fn first_case(
        &self,
        root: &Choice<'_>,
        lessons: &Lessons,
        is_wanted: impl Fn(&ClassId) -> bool,
    ) -> Option<Draft> {
        let sequences = self.sequences(lessons, 0);
        let due = lessons.untested.iter().filter(|it| {
            is_wanted(it)
                && self.of.strategies.contains(&Strategy::Swarm)
                && self.of.campaign.shard.has(it.0)
                && !lessons.closed.contains(it)
        });
        due.copied().find_map(|id| {
            let choice = root
                .with(Strategy::Swarm)
                .with(&self.of.space.classes[id].title);
            let is_due = !choice.is_running() && choice.runs_with(FIRST_CASE) < FIRST_CASES_MAX;
            is_due.then(|| sequences.first_case(id, &choice))?
        })
    }

    fn sequences<'a>(&'a self, lessons: &'a Lessons, draw: u64) -> Sequences<'a> {
        Sequences {
            space: self.of.space,
            lessons,
            seed: self.next_seed() + draw,
        }
    }

    /// A pass has a first case for each class, and as many other sequences as single faults.
    fn sequence(&self, root: &Choice<'_>, lessons: &Lessons, choice: &Choice<'_>) -> Option<Draft> {
        let campaign = &*self.of.campaign;
        let singles = campaign
            .combinations
            .iter()
            .filter(|it| !it.is_drawn())
            .count();
        let most = (self.of.passes).map(|it| (it * singles).div_ceil(campaign.shard.count()));
        if most.is_some_and(|most| choice.runs() - choice.runs_with(FIRST_CASE) >= most) {
            return self.first_case(root, lessons, |_| true);
        }
        let mut drafts = (0..DRAWS_MAX).filter_map(|it| self.sequences(lessons, it).next(choice));
        drafts.find(|it| self.fits(it))
    }

    /// A server's states take long, so a run gets only so many as fit well into the time left.
    fn time_for_states(&self) -> Duration {
        Duration::try_from_secs_f64(self.left_s() * 2.0 / 3.0).unwrap_or_default()
    }

    fn tours<'a>(&'a self, lessons: &'a Lessons) -> Tours<'a> {
        let campaign = &*self.of.campaign;
        Tours {
            space: self.of.space,
            lessons,
            absence: campaign.crash_points.phases.found(),
            rejoins_max: campaign.crash_states.rejoins_in(self.time_for_states()),
            rejoin_cpu_ms: campaign.crash_states.rejoin_cpu_ms(),
            passes: self.of.passes,
        }
    }

    fn states(&self, lessons: &Lessons, choice: &Choice<'_>) -> Option<Draft> {
        if !self.has_room_for_states() {
            return None;
        } else if !self.of.space.has_cluster_states {
            return self.lone_states(lessons, choice);
        }
        let points = &self.of.campaign.crash_points;
        if !self.of.strategies.contains(&Strategy::CrashPoints)
            && let Some(draft) = points.next_for_phases(self.of.space, choice)
        {
            return Some(draft);
        }
        let tours = self.tours(lessons);
        let mut sizes = choice.among([Offer::new(CLUSTER, true), Offer::new(ALONE, false)]);
        // A lone node is so much cheaper that it would get many runs before each phase has had one.
        if tours.has_untried(&choice.with(CLUSTER)) && choice.with(ALONE).runs() > 0 {
            sort_few(&mut sizes, |it| !it.value);
        }
        sizes.into_iter().find_map(|it| match it.value {
            true => tours.next(&it.choice),
            false => self.lone_states(lessons, &it.choice),
        })
    }

    /// Such runs are long, and each keeps one core busy. Those of a library never wait, so they
    /// leave half of the cores to the others.
    fn has_room_for_states(&self) -> bool {
        let strategy = |it: &Attempt| self.of.campaign.combinations[it.at].strategy;
        let running = (self.running.iter()).filter(|it| strategy(it) == Strategy::CrashStates);
        let own = if self.of.space.target.is_library() { cores().div_ceil(2) } else { cores() };
        running.count() < own + if self.of.strategies.len() > 1 { 0 } else { cores() }
    }

    fn lone_states(&self, lessons: &Lessons, choice: &Choice<'_>) -> Option<Draft> {
        let lone = Lone {
            space: self.of.space,
            lessons,
            passes: self.of.passes,
            seed: self.next_seed(),
            time: self.time_for_states(),
        };
        self.of.campaign.crash_states.next(&lone, choice)
    }

    fn scope<'a>(&self, strategy: Strategy, lessons: &'a Lessons) -> Scope<'a>
    where
        's: 'a,
    {
        let campaign = &*self.of.campaign;
        let points = &campaign.crash_points;
        // A shard cannot see whether the others still have untried points.
        let has_tried_all = campaign.shard.count() == 1
            || campaign.memory.has_tried_all_points && points.untried(&campaign.tolerance) == 0;
        let is_in_pass = |passes| points.crashes() < points.tried() * passes;
        Scope {
            space: self.of.space,
            lessons,
            strategy,
            may_repeat: has_tried_all && self.of.passes.is_none_or(is_in_pass),
        }
    }

    fn crashes(
        &mut self,
        strategy: Strategy,
        lessons: &Lessons,
        choice: &Choice<'_>,
    ) -> Option<Drawn> {
        let rng = &mut Seed(self.next_seed()).stream("campaign", 0);
        let scope = self.scope(strategy, lessons);
        self.of.campaign.crash_points.next(&scope, choice, rng)
    }
}
