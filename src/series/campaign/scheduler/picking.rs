//! The rule for the next run. It is the first of these that exists:
//!
//! 1. A rerun that the judge needs. Replays of earlier findings keep to a share of the time.
//! 2. The first run of a promised class of faults, and the first of a workload.
//! 3. A run of the strategy that has had the least of its share of the time. Below the strategy,
//!    the `ledger` decides in the same way.
//!
//! Faults that are not promised wait until each promised class and crash point has had a try.
//!
//! Each choice within a strategy goes to the alternative that has had the least CPU time, so a
//! class hits a leader, a follower and each role before it hits any of them twice. A class that is
//! not promised is dropped if its runs lack a verdict or only repeat a finding, and so is a setting
//! that has caused a violation under a single fault.

use std::time::Duration;

use super::time::TimeLeft;
use super::{Attempt, Search};
use crate::seed::Seed;
use crate::series::campaign::cases::bursts;
use crate::series::campaign::cases::classes::{ClassId, known};
use crate::series::campaign::cases::crash_points::Scope;
use crate::series::campaign::cases::crash_states::{Lone, Tours};
use crate::series::campaign::cases::lessons::Lessons;
use crate::series::campaign::cases::sequences::{FIRST_CASE, Sequences};
use crate::series::campaign::cases::space::Draft;
use crate::series::campaign::ledger::{Choice, Offer};
use crate::series::campaign::{Answer, Combination, Strategy};
use crate::series::gate::file::Case;
use crate::series::judge::{Gap, Need};
use crate::series::unplanned::Unplanned;

/// The most sequences that are written for one run, to find one whose faults fit together.
const DRAWS_MAX: u64 = 8;
/// The most first cases of a class.
const FIRST_CASES_MAX: usize = 3;
/// Crash points that have had no try get so many times the time of another strategy.
const FIRST_TRIES_SHARES: usize = 12;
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

/// What the time is divided among.
#[derive(Clone, Copy)]
enum Part {
    Strategy(Strategy),
    Bursts { has_grammar: bool },
}

impl Search<'_> {
    /// Once the time is up, only a rerun without a fault can begin.
    pub(super) fn next_attempt(&mut self) -> Option<Attempt> {
        let left = self.time_left();
        let is_urgent = |need: &Need| {
            matches!(
                need,
                Need::Contrast {
                    is_optional: false,
                    ..
                }
            )
        };
        let urgent = self.needed(|need| is_urgent(need) && left > TimeLeft::None);
        let urgent = urgent.or_else(|| self.confirmation(self.is_time_up));
        if urgent.is_some() || self.is_time_up {
            return urgent;
        }
        let may_replay = self.has_time_to_replay();
        let attempt = self
            .needed(|need| may_replay || !matches!(need, Need::Replay { .. }))
            .or_else(|| self.due.pop_front())
            .or_else(|| self.pick())
            .or_else(|| self.needed(|_| true))?;
        self.is_time_up = left < TimeLeft::OneRun;
        if self.is_time_up { None } else { Some(attempt) }
    }

    fn pick(&mut self) -> Option<Attempt> {
        let mut lessons = self.lessons();
        let ledger = std::mem::take(&mut self.ledger);
        let root = ledger.choice();
        let mut attempt;
        if let Some(draft) = self.first_run(&root, &lessons) {
            attempt = Some(self.add(&draft));
        } else if self.has_first_tries_left(&root) {
            let (classes, closed) = (&self.of.space.classes, lessons.closed.clone());
            lessons
                .closed
                .extend(classes.ids().filter(|id| !classes[*id].is_promised));
            attempt = self.by_shares(&root, &lessons, true);
            lessons.closed = closed;
            // A recording in progress may yet show promised crash points.
            if attempt.is_none() && self.running.is_empty() {
                attempt = self.by_shares(&root, &lessons, false);
            }
        } else {
            attempt = self.by_shares(&root, &lessons, false);
        }
        self.ledger = ledger;
        attempt.map(|attempt| self.adjusted(attempt))
    }

    fn has(&self, strategy: Strategy) -> bool {
        self.of.strategies.contains(&strategy)
    }

    /// A kill and a partition come first, and then the grammars, which have the most to find. The
    /// other promised classes take up some of the other workloads.
    fn first_run(&self, root: &Choice<'_>, lessons: &Lessons) -> Option<Draft> {
        let (campaign, space) = (&*self.of.campaign, self.of.space);
        let is_required = |id: &ClassId| {
            let mut families = campaign.required.iter();
            families.any(|family| space.classes.of_family(family) == *id)
        };
        self.first_case(root, lessons, is_required)
            .or_else(|| {
                self.first_of_workload(root, lessons, |name| space.target.has_grammar(name))
            })
            .or_else(|| self.first_case(root, lessons, |id| space.classes[*id].is_promised))
            .or_else(|| self.first_of_workload(root, lessons, |_| true))
    }

    /// The first case of a wanted class that has no answer, and no run in progress.
    fn first_case(
        &self,
        root: &Choice<'_>,
        lessons: &Lessons,
        is_wanted: impl Fn(&ClassId) -> bool,
    ) -> Option<Draft> {
        let sequences = self.sequences(lessons, 0);
        let due = lessons.untested.iter().filter(|id| {
            is_wanted(id)
                && self.has(Strategy::Swarm)
                && self.of.campaign.shard.has(id.0)
                && !lessons.closed.contains(id)
        });
        due.copied().find_map(|id| {
            let choice = root.with(Strategy::Swarm);
            let choice = choice.with(&self.of.space.classes[id].title);
            if choice.is_running() || choice.runs_with(FIRST_CASE) >= FIRST_CASES_MAX {
                return None;
            }
            sequences.first_case(id, &choice)
        })
    }

    /// Bursts, or else a load without faults.
    fn first_of_workload(
        &self,
        root: &Choice<'_>,
        lessons: &Lessons,
        is_wanted: impl Fn(&str) -> bool,
    ) -> Option<Draft> {
        let (campaign, space) = (&*self.of.campaign, self.of.space);
        let mut workloads = space.matrix.workloads.iter().enumerate();
        let (_, workload) = workloads.find(|(at, workload)| {
            self.has(Strategy::Swarm)
                && campaign.shard.has(*at)
                && lessons.untried.contains(workload)
                && is_wanted(workload)
        })?;
        if bursts::suit(space, lessons, workload) {
            let choice = root.with(bursts::label(space.target.has_grammar(workload)));
            return Some(self.bursts_of(workload, lessons, &choice.with(workload)));
        }
        let load = space.classes.named(known::LOAD);
        let choice = root.with(Strategy::Swarm).with(&space.classes[load].title);
        self.sequences(lessons, 0)
            .calm_with(load, workload, &choice.with(workload))
    }

    fn has_first_tries_left(&self, root: &Choice<'_>) -> bool {
        let points = &self.of.campaign.crash_points;
        let mut strategies = self.of.strategies.iter().filter(|own| own.has_points());
        strategies.any(|own| points.has_first_tries_left(self.of.space, *own, &root.with(own)))
    }

    /// The strategies and the bursts have equal shares, unless crash points have `first_tries`
    /// left. The bursts of a grammar get as much as all the rest.
    fn by_shares(
        &mut self,
        root: &Choice<'_>,
        lessons: &Lessons,
        first_tries: bool,
    ) -> Option<Attempt> {
        let (mut offers, mut all_shares) = (Vec::new(), 1);
        for strategy in self.of.strategies {
            let shares = if first_tries && strategy.has_points() { FIRST_TRIES_SHARES } else { 1 };
            offers.push(Offer::new(strategy, Part::Strategy(*strategy)).with_shares(shares));
            all_shares += shares;
        }
        if self.has(Strategy::Swarm) {
            let offer =
                |has_grammar| Offer::new(bursts::label(has_grammar), Part::Bursts { has_grammar });
            offers.extend([offer(false), offer(true).with_shares(all_shares)]);
        }
        root.among(offers).into_iter().find_map(|picked| {
            let choice = &picked.choice;
            let draft = match picked.value {
                Part::Bursts { has_grammar } => self.bursts(has_grammar, lessons, choice),
                Part::Strategy(Strategy::Single) => return self.single(choice),
                Part::Strategy(Strategy::Swarm) => self.sequence(root, lessons, choice),
                Part::Strategy(Strategy::CrashStates) => self.states(lessons, choice),
                Part::Strategy(strategy) => self.crashes(strategy, lessons, choice),
            };
            Some(self.add(&draft?))
        })
    }

    /// Ends the run with a restart of all nodes, and goes around what has already failed.
    fn adjusted(&self, mut attempt: Attempt) -> Attempt {
        let campaign = &*self.of.campaign;
        let combination = &campaign.combinations[attempt.at];
        let mut spec = attempt.case.spec.clone();
        if combination.strategy != Strategy::Control {
            spec = campaign
                .weakened(&spec, &self.of.space.target)
                .unwrap_or(spec);
        }
        let seed = self.next_seed() + attempt.at as u64;
        spec.skipped_ops
            .extend(campaign.operations_to_skip(&combination.workload, seed));
        spec.final_restart |= self.ends_with_restart(combination);
        if spec != attempt.case.spec {
            attempt.case = Case::new(attempt.case.name, spec.spelled(), &[attempt.seed]);
        }
        attempt
    }

    /// A restart that fails most runs would hide what their own faults do. With a grammar, it
    /// spoils only some key groups.
    fn ends_with_restart(&self, next: &Combination) -> bool {
        let (campaign, space) = (&*self.of.campaign, self.of.space);
        let restart = Unplanned::SequelRestart.id();
        let facts = campaign.evidence.iter().map(|run| &run.facts);
        let restarted = facts.filter(|run| run.faults.iter().any(|fault| fault.id == restart));
        let failed = restarted.clone().filter(|run| {
            let mut failures = run.failures.iter();
            failures.any(|failure| failure.after.contains(&restart))
        });
        let fails_mostly = 2 * failed.count() > 1 + restarted.count();
        space.survives_restart_of_all()
            && ![Strategy::Control, Strategy::CrashStates].contains(&next.strategy)
            && !campaign.has_named_faults
            && (!fails_mostly || space.target.has_grammar(&next.workload))
    }

    fn lessons(&self) -> Lessons {
        let campaign = &*self.of.campaign;
        let classes = &self.of.space.classes;
        let row = |id: &ClassId| &campaign.tolerance.0[id.0];
        let has_failed =
            |id: &ClassId| [Answer::Fails, Answer::Hidden, Answer::Open].contains(&row(id).answer);
        let is_avoided =
            |id: &ClassId| has_failed(id) && self.ledger.is_wasteful(&classes[*id].title);
        let is_last_run = self.time_left() == TimeLeft::OneRun;
        let is_closed = |id: &ClassId| {
            let is_spare = match self.of.passes {
                // A pass need not go on with what the store is known not to survive.
                Some(_) => !row(id).is_promised && has_failed(id),
                // No time would be left for a contrast run.
                None if is_last_run => !row(id).is_promised || has_failed(id),
                None => !row(id).is_promised && is_avoided(id),
            };
            row(id).obstacle.is_some() || is_spare
        };
        let is_tried = |workload: &String| {
            let mut own = campaign.tests().filter(|own| own.workload == *workload);
            own.any(|own| !own.picked.is_empty() || !own.runs.is_empty())
        };
        let workloads = self.of.space.matrix.workloads.iter();
        Lessons {
            untried: workloads.filter(|name| !is_tried(name)).cloned().collect(),
            settings: campaign.settings_to_avoid(),
            closed: classes.ids().filter(is_closed).collect(),
            untested: self.untested(),
            broken: classes.ids().filter(has_failed).collect(),
            avoided: classes.ids().filter(is_avoided).collect(),
            absence: campaign
                .crash_points
                .phases
                .absence(self.has(Strategy::CrashPoints), campaign.runs()),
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
            let is_due = campaign.judgement.gaps.contains(&Gap::NeverInjected(fault));
            if all.contains(&class) || is_due && classes[class].is_drawn() {
                all.retain(|it| *it != class);
                all.insert(0, class);
            }
        }
        all
    }

    fn single(&mut self, choice: &Choice<'_>) -> Option<Attempt> {
        let campaign = &mut *self.of.campaign;
        let Single { at, seed } = self.singles.find(|single| {
            let next = &campaign.combinations[single.at];
            let mut unfinished = campaign.unfinished.iter();
            next.case.seeds.has(single.seed)
                && next.runs.iter().all(|run| run.seed != single.seed)
                && !campaign.is_settled(next)
                && !unfinished.any(|run| run.is(&next.case.name, single.seed))
        })?;
        let combination = &mut campaign.combinations[at];
        combination.picked.clone_from(&choice.path);
        combination.reason = choice.reason();
        Some(self.attempt(at, seed))
    }

    /// A pass has one run of each workload.
    fn bursts(&self, has_grammar: bool, lessons: &Lessons, choice: &Choice<'_>) -> Option<Draft> {
        let space = self.of.space;
        let suits = |name: &&String| {
            space.target.has_grammar(name) == has_grammar && bursts::suit(space, lessons, name)
        };
        let offers = space
            .matrix
            .workloads
            .iter()
            .filter(suits)
            .map(|name| Offer::new(name, name));
        let mut all = choice.among(offers).into_iter();
        let next = all.find(|own| {
            self.of
                .passes
                .is_none_or(|passes| own.choice.runs() < passes)
        })?;
        Some(self.bursts_of(next.value, lessons, &next.choice))
    }

    fn bursts_of(&self, workload: &str, lessons: &Lessons, choice: &Choice<'_>) -> Draft {
        let mut earlier = self.of.campaign.combinations.iter();
        let last = earlier.rfind(|own| own.picked == choice.path && !own.runs.is_empty());
        bursts::draft(self.of.space, lessons, workload, last, self.next_seed()).picked(choice)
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
            passes: self.of.passes,
        }
    }

    /// Whether more time would bring another run for the crash states of a cluster. Such a run may
    /// not fit although much time is left, and although all other runs would.
    pub(super) fn has_cluster_states_left(&self) -> bool {
        let lessons = self.lessons();
        let tours = Tours {
            rejoins_max: u32::MAX,
            ..self.tours(&lessons)
        };
        let states = self.ledger.choice().with(Strategy::CrashStates);
        self.has(Strategy::CrashStates) && tours.next(&states.with(CLUSTER)).is_some()
    }

    fn states(&self, lessons: &Lessons, choice: &Choice<'_>) -> Option<Draft> {
        let (campaign, space) = (&*self.of.campaign, self.of.space);
        let lone = Lone {
            space,
            lessons,
            passes: self.of.passes,
            seed: self.next_seed(),
            time: self.time_for_states(),
        };
        if !space.has_cluster_states {
            return campaign.crash_states.next(&lone, choice);
        }
        if !self.has(Strategy::CrashPoints)
            && let Some(draft) = campaign.crash_points.next_for_phases(space, choice)
        {
            return Some(draft);
        }
        let sizes = choice.among([Offer::new(CLUSTER, true), Offer::new(ALONE, false)]);
        sizes.into_iter().find_map(|size| match size.value {
            true => self.tours(lessons).next(&size.choice),
            false => campaign.crash_states.next(&lone, &size.choice),
        })
    }

    fn crashes(
        &mut self,
        strategy: Strategy,
        lessons: &Lessons,
        choice: &Choice<'_>,
    ) -> Option<Draft> {
        let rng = &mut Seed(self.next_seed()).stream("campaign", 0);
        let (campaign, space) = (&mut *self.of.campaign, self.of.space);
        let points = &mut campaign.crash_points;
        // A shard cannot see whether the others still have untried points.
        let has_tried_all = campaign.shard.count() == 1
            || campaign.memory.has_tried_all_points && points.untried(&campaign.tolerance) == 0;
        let is_in_pass = |passes| points.crashes() < points.tried() * passes;
        let scope = Scope {
            space,
            lessons,
            strategy,
            may_repeat: has_tried_all
                && self.of.passes.is_none_or(is_in_pass)
                && !points.has_first_tries_left(space, strategy, choice),
        };
        points.next(&scope, choice, rng)
    }
}
