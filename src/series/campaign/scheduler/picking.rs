//! Picks the next case: a workload without a run, a promised class without an answer, or else what
//! the ledger's rule says.

use std::collections::BTreeSet;
use std::time::Duration;

use faultbench_checkers::history::sorting::sort_few;

use super::time::TimeLeft;
use super::{Attempt, Search};
use crate::seed::Seed;
use crate::series::campaign::cases::classes::ClassId;
use crate::series::campaign::cases::crash_points::{Drawn, Scope};
use crate::series::campaign::cases::crash_states::{Lone, Tours};
use crate::series::campaign::cases::lessons::{Lessons, Workloads};
use crate::series::campaign::cases::sequences::{FIRST_CASE, Sequences};
use crate::series::campaign::cases::space::Draft;
use crate::series::campaign::ledger::{Choice, Ledger, Offer};
use crate::series::campaign::{Answer, Strategy, cores};
use crate::series::gate::file::Case;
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
        let attempt = self.pick_from(&ledger, lessons);
        self.ledger = ledger;
        attempt.map(|it| self.around_findings(it))
    }

    /// Leaves out some of the operations that have failed, and what fails without any fault, in the
    /// options of the run.
    pub(super) fn around_findings(&self, mut attempt: Attempt) -> Attempt {
        let campaign = &*self.of.campaign;
        if campaign.combinations[attempt.at].strategy != Strategy::Control
            && let Some(spec) = campaign.weakened(&attempt.case.spec, &self.of.space.target)
        {
            attempt.case = Case::new(attempt.case.name, spec.spelled(), &[attempt.seed]);
        }
        let workload = &campaign.combinations[attempt.at].workload;
        let skipped = campaign.operations_to_skip(workload, self.next_seed() + attempt.at as u64);
        if !skipped.is_empty() {
            let mut spec = attempt.case.spec;
            spec.skipped_ops.extend(skipped);
            attempt.case = Case::new(attempt.case.name, spec.spelled(), &[attempt.seed]);
        }
        attempt
    }

    /// Each workload gets a run before any gets a second.
    fn pick_from(&mut self, ledger: &Ledger, mut lessons: Lessons) -> Option<Attempt> {
        let (root, space) = (ledger.choice(), self.of.space);
        let all = &self.of.campaign.combinations;
        let tests = root.only(|at| all[at].strategy != Strategy::Control);
        let is_untried = |name: &&String| tests.only(|at| all[at].workload == **name).runs() == 0;
        let untried =
            BTreeSet::from_iter(space.matrix.workloads.iter().filter(is_untried).cloned());
        if !untried.is_empty() && tests.runs() > 0 {
            lessons.workloads = Workloads::Untried(untried);
            let first = self.urgent(&root, &lessons);
            if let Some(attempt) = first.or_else(|| self.cheapest(&root, &root, &lessons)) {
                return Some(attempt);
            }
            lessons.workloads = Workloads::All;
        }
        self.urgent(&root, &lessons).or_else(|| {
            self.shares(&root)
                .into_iter()
                .find_map(|(workloads, share)| {
                    lessons.workloads = workloads;
                    self.cheapest(&root, &share, &lessons)
                })
        })
    }

    /// The workloads with a grammar get half of the time. The half that has had less comes first.
    fn shares<'a>(&self, root: &Choice<'a>) -> Vec<(Workloads, Choice<'a>)> {
        let space = self.of.space;
        let kinds = space
            .matrix
            .workloads
            .iter()
            .map(|it| space.target.has_grammar(it));
        if BTreeSet::from_iter(kinds).len() < 2 {
            return vec![(Workloads::All, root.clone())];
        }
        // Recordings choose their own workloads.
        let is_of_grammar = |at: usize| {
            let it = &self.of.campaign.combinations[at];
            space.target.has_grammar(&it.workload)
                && !it.strategy.has_points()
                && !it.picked.iter().any(|it| it == CLUSTER)
        };
        let mut both = vec![
            (Workloads::WithGrammar, root.only(is_of_grammar)),
            (
                Workloads::WithoutGrammar,
                root.only(|at| !is_of_grammar(at)),
            ),
        ];
        if both[0].1.seconds() > both[1].1.seconds() {
            both.reverse();
        }
        both
    }

    fn urgent(&mut self, root: &Choice<'_>, lessons: &Lessons) -> Option<Attempt> {
        let is_promised = |it: &ClassId| self.of.space.classes[*it].is_promised;
        let draft = self.first_case(root, lessons, is_promised).or_else(|| {
            let clusters = root.with(Strategy::CrashStates).with(CLUSTER);
            let is_wanted = self.of.strategies.contains(&Strategy::CrashStates)
                && lessons.workloads.may_record();
            is_wanted.then(|| self.tours(lessons).first_snapshot(&clusters))?
        })?;
        Some(self.add(&draft, None))
    }

    /// `share` has the runs of the workloads whose turn it is.
    fn cheapest(
        &mut self,
        root: &Choice<'_>,
        share: &Choice<'_>,
        lessons: &Lessons,
    ) -> Option<Attempt> {
        let strategies = share.among(self.of.strategies.iter().map(|it| Offer::new(it, *it)));
        strategies.into_iter().find_map(|it| {
            let draft = match it.value {
                Strategy::Single => return self.single(&lessons.workloads, &it.choice),
                Strategy::Swarm => self.sequence(root, lessons, &it.choice),
                Strategy::CrashStates => self.states(lessons, &it.choice),
                _ if !lessons.workloads.may_record() => None,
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
            workloads: Workloads::All,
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
            let is_due = campaign.judgement.gaps.contains(&Gap::NeverInjected(fault));
            if all.contains(&class) || is_due && classes[class].is_drawn() {
                all.retain(|it| *it != class);
                all.insert(0, class);
            }
        }
        all
    }

    fn single(&mut self, workloads: &Workloads, choice: &Choice<'_>) -> Option<Attempt> {
        let campaign = &mut *self.of.campaign;
        let is_open = |it: &Single| {
            let next = &campaign.combinations[it.at];
            next.case.seeds.has(it.seed)
                && next.runs.iter().all(|run| run.seed != it.seed)
                && !campaign.is_settled(next)
                && !campaign
                    .unfinished
                    .iter()
                    .any(|run| run.is(&next.case.name, it.seed))
        };
        let is_due = |it: &Single| {
            let next = &campaign.combinations[it.at];
            workloads.has(self.of.space, &next.workload)
                && !(workloads.are_untried() && next.strategy == Strategy::Control)
        };
        let earlier = self
            .passed_over
            .extract_if(.., |it| is_due(it))
            .find(is_open);
        let Single { at, seed } = earlier.or_else(|| {
            self.singles.find(|it| {
                self.passed_over.extend((!is_due(it)).then_some(*it));
                is_due(it) && is_open(it)
            })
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

    /// Whether more time would bring another run for the crash states of a cluster. Such a run may
    /// not fit although much time is left, and although all other runs would.
    pub(super) fn has_cluster_states_left(&self) -> bool {
        let lessons = self.lessons();
        let tours = Tours {
            rejoins_max: u32::MAX,
            ..self.tours(&lessons)
        };
        let states = self.ledger.choice().with(Strategy::CrashStates);
        self.of.strategies.contains(&Strategy::CrashStates)
            && tours.next(&states.with(CLUSTER)).is_some()
    }

    fn states(&self, lessons: &Lessons, choice: &Choice<'_>) -> Option<Draft> {
        if !self.has_room_for_states() {
            return None;
        } else if !self.of.space.has_cluster_states {
            return self.lone_states(lessons, choice);
        } else if !lessons.workloads.may_record() {
            return self.lone_states(lessons, &choice.with(ALONE));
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
