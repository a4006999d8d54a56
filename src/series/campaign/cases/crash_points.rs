//! Strikes at each kind of file operation, of file and of request, without knowing the store.
//!
//! Recording runs take the nodes through their `phases`. Each class of file operation in a phase
//! gives points for a kill, power cuts and errors, and each class of file gives points for damage.
//! Each class of request gives points for the faults on requests. A later run repeats one phase in
//! `rounds`, and tries several points of one class of faults.
//!
//! More writes follow a crash. After a failed operation, the node loses power if the store promises
//! to survive that, and is killed otherwise. After damage, another node pauses, so that the damaged
//! one is needed. A node whose crash states are tested is not also crashed just after each
//! operation, because the states cover those moments. Shards divide the points among themselves,
//! and repeat one only once earlier campaigns have tried all.

mod phases;
mod point;
mod recording;
mod rounds;
mod timing;

use std::collections::BTreeSet;

use faultbench_checkers::history::sorting::sort_few;
use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;
use serde::Serialize;

use super::lessons::Lessons;
use super::matrix::FIRST_WORKLOADS;
use super::space::{Draft, Load, Space};
use crate::faults::trigger::{Event, LOAD};
use crate::plan::schedule::PlannedFault;
use crate::series::campaign::ledger::{Choice, Offer};
use crate::series::campaign::{Answer, Combination, Strategy, Tolerance, is_decided};
use crate::series::gate::shard::Shard;
use crate::series::record::{Record, record_of};
use crate::verdict::results::Results;
use phases::{ABSENCE, BUSY_ABSENCE, Phases};
pub use phases::{Phase, shown_name};
pub use point::CrashPoint;
use recording::Recording;
use rounds::Rounds;
pub(super) use rounds::{AWAY_MS, FIRST_ROUND_MS};
use timing::Timing;

const WITH_DELETES: &str = "rw-range";
/// The decision for a tour.
pub const RECORDING: &str = "recording";
const POINTS: &str = "points";

#[derive(Default, Serialize)]
#[serde(transparent)]
pub struct CrashPoints {
    pub all: Vec<CrashPoint>,
    #[serde(skip)]
    pub(crate) phases: Phases,
    #[serde(skip)]
    timing: Timing,
}

/// What the next run may be drawn from.
pub struct Scope<'a> {
    pub space: &'a Space,
    pub lessons: &'a Lessons,
    pub strategy: Strategy,
    /// Whether a point can get another fault.
    pub may_repeat: bool,
}

/// A run that has ended.
pub struct Ended<'a> {
    pub combination: &'a Combination,
    pub shard: Shard,
    pub run: &'a Record,
    pub results: &'a Results,
    pub faults: &'a [PlannedFault],
}

impl CrashPoints {
    /// The points of one strategy, for counting.
    #[must_use]
    pub fn of(&self, strategy: Strategy) -> CrashPoints {
        let all = self.all.iter().filter(|it| it.strategy() == strategy);
        CrashPoints {
            all: all.cloned().collect(),
            ..CrashPoints::default()
        }
    }

    pub fn tried(&self) -> usize {
        self.all.iter().filter(|point| point.crashes > 0).count()
    }

    /// The points whose operation did not happen again.
    pub fn unreached(&self) -> usize {
        let uncrashed = self.all.iter().filter(|point| point.crashes == 0);
        uncrashed.filter(|point| !point.is_untried()).count()
    }

    pub fn crashes(&self) -> usize {
        self.all.iter().map(|point| point.crashes as usize).sum()
    }

    /// The points that more runs would try, without those of faults that are known to be too much.
    pub fn untried(&self, tolerance: &Tolerance) -> usize {
        self.open(tolerance).count()
    }

    pub(crate) fn open(&self, tolerance: &Tolerance) -> impl Iterator<Item = &CrashPoint> {
        let is_open = |it: &&CrashPoint| {
            let row = &tolerance.0[it.class.0];
            it.is_untried()
                && (row.is_promised
                    || matches!(
                        row.answer,
                        Answer::Holds | Answer::BarelyTested | Answer::NotTested
                    ))
        };
        self.all.iter().filter(is_open)
    }

    pub(crate) fn lacks_promised(&self, tolerance: &Tolerance) -> bool {
        (self.all.iter()).any(|it| it.is_untried() && tolerance.0[it.class.0].is_promised)
    }

    /// The positions of the points that can be drawn, the most promising first. None is repeated
    /// while another has had no try, and none at which the store has failed.
    fn available(&self, scope: &Scope<'_>) -> Vec<usize> {
        let is_open = |at: &usize| {
            let point = &self.all[*at];
            point.strategy() == scope.strategy
                && !scope.lessons.closed.contains(&point.class)
                && (point.beside.is_none() || scope.lessons.absence.is_some())
        };
        let mut all = Vec::from_iter((0..self.all.len()).filter(is_open));
        let has_new = all.iter().any(|at| self.all[*at].is_new());
        all.retain(|at| {
            let point = &self.all[*at];
            let may_repeat = scope.may_repeat && point.crashes > 0 && point.failures == 0;
            if has_new { point.is_new() } else { may_repeat }
        });
        all.sort_by_cached_key(|at| self.all[*at].order());
        all
    }

    /// Whether a promised point has had no try, or a recording may yet show one. `choice` ends with
    /// the strategy.
    pub(crate) fn has_first_tries_left(
        &self,
        space: &Space,
        strategy: Strategy,
        choice: &Choice<'_>,
    ) -> bool {
        let touring = choice.with(RECORDING);
        let is_due = |point: &CrashPoint| {
            point.strategy() == strategy && point.is_new() && space.classes[point.class].is_promised
        };
        touring.runs() < phases::tours(space, strategy).len()
            || touring.is_running()
            || self.all.iter().any(is_due)
    }

    /// The tours, and then the search for the catch-up by snapshot.
    fn next_recording(
        &self,
        space: &Space,
        tours: Vec<Draft>,
        choice: &Choice<'_>,
    ) -> Option<Draft> {
        let (touring, searching) = (choice.with(RECORDING), choice.with(ABSENCE));
        if let Some(tour) = tours.into_iter().nth(touring.runs()) {
            return Some(tour.picked(&touring));
        }
        if searching.is_running() {
            return None;
        }
        Some(self.phases.next_absence(space)?.picked(&searching))
    }

    /// The recordings that a campaign without crash points needs.
    pub(crate) fn next_for_phases(&self, space: &Space, choice: &Choice<'_>) -> Option<Draft> {
        let mut tours = phases::tours(space, Strategy::CrashPoints);
        tours.truncate(1);
        self.next_recording(space, tours, choice)
    }

    /// The recordings come first. `choice` ends with the strategy.
    pub(crate) fn next(
        &mut self,
        scope: &Scope<'_>,
        choice: &Choice<'_>,
        rng: &mut ChaCha8Rng,
    ) -> Option<Draft> {
        let (space, busy) = (scope.space, choice.with(BUSY_ABSENCE));
        let tours = phases::tours(space, scope.strategy);
        let is_of_files = scope.strategy == Strategy::CrashPoints;
        if (is_of_files || choice.with(RECORDING).runs() < tours.len())
            && let Some(draft) = self.next_recording(space, tours, choice)
        {
            return Some(draft);
        }
        if is_of_files
            && busy.runs() == 0
            && let Some(draft) = self.phases.busy_absence(space)
        {
            return Some(draft.picked(&busy));
        }
        self.crashes_at(&self.available(scope), scope, choice.with(POINTS), rng)
    }

    /// Picks the class and the phase of a most promising point, and fills a run with their points.
    fn crashes_at(
        &mut self,
        points: &[usize],
        scope: &Scope<'_>,
        mut choice: Choice<'_>,
        rng: &mut ChaCha8Rng,
    ) -> Option<Draft> {
        let space = scope.space;
        let fewest = points.iter().map(|at| self.all[*at].tries()).min()?;
        let mut best = Vec::from_iter(points.iter().map(|at| &self.all[*at]));
        best.retain(|point| point.tries() == fewest);
        let classes = BTreeSet::from_iter(best.iter().map(|point| point.class));
        let class = choice.pick(classes.into_iter().map(|id| space.classes.offer(id)))?;
        best.retain(|point| point.class == class);
        let mut places = BTreeSet::new();
        best.retain(|point| places.insert(point.place()));
        let first = choice
            .pick(
                best.into_iter()
                    .map(|point| Offer::new(point.place(), point)),
            )?
            .clone();
        let mut points = points.to_vec();
        points.retain(|at| {
            let point = &self.all[*at];
            (point.class, point.place()) == (class, first.place())
                && is_tried_plain(space, point) == is_tried_plain(space, &first)
        });
        sort_few(&mut points, |at| self.all[*at].tries());
        let draft = self.draft(&first, scope, rng)?.picked(&choice);
        let rate = space.rate(draft.load, draft.nodes);
        let mut rounds = Rounds::new(space, &self.timing, self.phases.found(), &first, draft);
        for at in points.into_iter().take(rounds.room()) {
            rounds.crashes.push(self.all[at].crash(rate, rng));
            self.all[at].drawn += 1;
            if scope.strategy == Strategy::Requests && rounds.length_ms() > rounds::RUN_MS {
                break;
            }
        }
        Some(rounds.written())
    }

    /// A point is first tried as recorded, and later with other workloads, loads and settings.
    fn draft(&self, point: &CrashPoint, scope: &Scope<'_>, rng: &mut ChaCha8Rng) -> Option<Draft> {
        let space = scope.space;
        let nodes = sizes(space)
            .into_iter()
            .find(|it| (*it == 1) == point.alone)?;
        let absence = self.phases.found().filter(|_| point.needs_absence());
        // The absence was measured with the first workload.
        let first = absence.and(space.matrix.workloads.first());
        let first = first.filter(|it| {
            let work = space.target.maintenance.get(&point.during);
            work.is_none_or(|work| work.suits(it))
        });
        let own = point
            .workload
            .as_ref()
            .or(first)
            .map(|it| vec![it.as_str()]);
        let workloads = own.unwrap_or_else(|| workloads(space, &point.during));
        let workload = *if point.is_new() { workloads.first() } else { workloads.choose(rng) }?;
        let mut draft = Draft::new(scope.strategy, workload, nodes);
        if absence.is_some() || point.is_new() && !is_tried_plain(space, point) {
            draft.settings = space.full_stress(workload);
            // Under load, the next snapshot would cover up the harm before the kill shows it.
            if point.beside.is_some() && point.is_new() {
                draft.load = Load::Light;
            }
        } else if !point.is_new() {
            draft.settings = space.stress(workload, rng);
            // On an idle node, nothing covers up what the maintenance has left. A node that was
            // away has more to catch up on after a heavy load.
            let is_maintenance = space.target.maintenance.contains_key(&point.during);
            if scope.strategy == Strategy::CrashPoints && rng.random() {
                draft.load = if is_maintenance { Load::Idle } else { Load::Heavy };
            }
        }
        Some(draft.testing(point.class, space, scope.lessons))
    }

    /// Takes note of the file operations and the crashes of a run.
    pub(crate) fn learn(&mut self, space: &Space, ended: &Ended<'_>) {
        let Ended { run, results, .. } = *ended;
        self.timing.learn(results);
        if let Some(phase) = &ended.combination.during {
            self.learn_counts(results);
            return self.learn_crashes(phase, ended);
        }
        if ended.combination.fault == BUSY_ABSENCE {
            return;
        }
        let recording = Recording {
            shard: ended.shard,
            space,
            results,
            is_plain: ended.combination.setting.is_none(),
            is_of_absence: ended.combination.fault == ABSENCE,
        };
        if recording.is_of_absence {
            if !self.phases.learn_absence(run, results) {
                return;
            }
        } else if ended.combination.strategy == Strategy::CrashPoints {
            self.phases.learn_tour(space, results);
        }
        // A store may be unable to serve with this number of nodes.
        if run.ok_ops > 0 {
            recording.add_to(&mut self.all);
            self.mark_common();
        }
    }

    fn learn_counts(&mut self, results: &Results) {
        let alone = results.setting.nodes == 1;
        for seen in &results.file_operations {
            let is_seen = |point: &&mut CrashPoint| {
                let Event::File(event) = &point.event else {
                    return false;
                };
                (point.alone, &point.role, &point.during) == (alone, &seen.role, &seen.during)
                    && (event.operation, &event.pattern) == (seen.operation, &seen.files)
            };
            for point in self.all.iter_mut().filter(is_seen) {
                point.counts.insert(results.setting.rate_per_s, seen.count);
            }
        }
    }

    fn learn_crashes(&mut self, phase: &str, ended: &Ended<'_>) {
        let Ended { run, results, .. } = *ended;
        let topology = results.setting.topology();
        let mut hits = Vec::new();
        for planned in ended.faults {
            let is_point = |point: &CrashPoint| {
                point.alone == (results.setting.nodes == 1)
                    && point.phase() == phase
                    && (point.workload.as_ref()).is_none_or(|it| *it == ended.combination.workload)
                    && point.is_at(planned, &topology)
            };
            let at = self.all.iter().position(is_point);
            hits.extend(at.map(|at| (at, record_of(planned, results))));
        }
        let has_any_fired = hits
            .iter()
            .any(|(_, it)| it.is_some_and(|it| it.was_injected()));
        for (at, record) in hits {
            let point = &mut self.all[at];
            let is_damage = point.on_leader.is_some();
            let was_injected = record.is_some_and(|it| it.was_injected());
            let has_fired = if is_damage || point.fault.effects().is_request_fault() {
                record.is_some_and(|it| it.observed())
            } else {
                was_injected
            };
            // An earlier crash may have kept the node from getting here.
            let was_kept_away =
                has_any_fired && (is_damage || point.shares_rounds() || run.is_finding());
            if has_fired && is_decided(run) {
                point.crashes += 1;
                point.failures += u32::from(run.is_finding());
            } else if was_kept_away && !was_injected && is_decided(run) {
                point.drawn = point.drawn.saturating_sub(1);
            } else if point.crashes == 0 {
                point.misses += 1;
            }
            // A campaign that is resumed has not drawn its earlier runs.
            point.drawn = point.drawn.max(point.crashes + point.misses);
        }
    }

    fn mark_common(&mut self) {
        let key = |it: &CrashPoint| (it.alone, it.role.clone(), it.event.to_string());
        let of_load = self
            .all
            .iter()
            .filter(|it| it.during == LOAD && it.on_leader.is_none());
        let of_load = BTreeSet::from_iter(of_load.map(key));
        for point in self.all.iter_mut().filter(|it| it.during != LOAD) {
            point.is_common = point.after_rare.is_none() && of_load.contains(&key(point));
        }
    }
}

/// Whether the first try of a point has no stress settings. They can hide a bug, for example by
/// writing the same data again soon. The load and maintenance reach most points without them.
fn is_tried_plain(space: &Space, point: &CrashPoint) -> bool {
    let is_asked_for = point.during == LOAD || space.target.maintenance.contains_key(&point.during);
    is_asked_for && point.is_plain && point.is_new() && point.misses == 0 && point.beside.is_none()
}

/// One node and the smallest cluster with a minority, as far as the target has them.
pub(super) fn sizes(space: &Space) -> Vec<usize> {
    let all = space.sizes();
    let cluster = all.iter().copied().filter(|nodes| *nodes > 1);
    let cluster = cluster.min_by_key(|nodes| nodes.abs_diff(3));
    cluster
        .into_iter()
        .chain(all.contains(&1).then_some(1))
        .collect()
}

/// The workloads for a phase. The first is the best at finding lost writes.
pub(super) fn workloads<'a>(space: &'a Space, during: &str) -> Vec<&'a str> {
    let mut all = Vec::from_iter(space.matrix.workloads.iter().map(String::as_str));
    if let Some(maintenance) = space.target.maintenance.get(during) {
        all.retain(|workload| maintenance.suits(workload));
        // Only deletes leave it something to drop, and a crash something to bring back.
        if all.contains(&WITH_DELETES) {
            return vec![WITH_DELETES, all[0]];
        }
    }
    if all.iter().any(|it| FIRST_WORKLOADS.contains(it)) {
        all.retain(|it| FIRST_WORKLOADS.contains(it));
    }
    all
}
