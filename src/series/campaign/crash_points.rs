//! Strikes at each kind of file operation, of file and of request, without knowing the store.
//!
//! Recording runs take the nodes through every activity: start-up, load, recovery, catch-up and
//! maintenance. Each class of file operation in an activity gives points for a kill, power cuts and
//! errors, and each class of file gives points for damage. Each class of request gives points for
//! the faults on requests. A later run repeats one activity several times, and tries another point
//! of one class of faults in each round.

mod point;
mod recording;
mod rounds;
mod tours;

use std::collections::{BTreeMap, BTreeSet};

use rand::Rng;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;
use serde::Serialize;

use super::classes::ClassId;
use super::matrix::FIRST_WORKLOADS;
use super::space::{Draft, Load, Space, weight};
use super::{Answer, Combination, Strategy, Tolerance, is_decided};
use crate::faults::trigger::{Event, LOAD, Operation, START_UP};
use crate::faults::{REQUEST, corrupt_file};
use crate::plan::schedule::PlannedFault;
use crate::series::gate::shard::Shard;
use crate::series::record::Record;
use crate::verdict::results::Results;
use point::Activity;
pub use point::CrashPoint;
use recording::Recording;
use rounds::Timing;
pub use rounds::{Crash, Rounds};

/// An activity gets this many times its share while it has untried points that no other one has.
const URGENCY: u64 = 6;
/// A point is given up after this many runs in which its operation did not happen.
const MISSES_MAX: u32 = 2;
/// The highest count at which a repeated operation is picked. A later one may come too late.
const NTH_MAX: u32 = 16;
/// Every other try holds a request this much longer, so that it can outlast a clean-up.
const STRETCH: u64 = 5;
/// An event that a recording had this often will come again soon.
const COMMON_MIN: u32 = 8;
/// The time for other threads to act on an operation that has not happened. The first is for a
/// point's first crash.
const HOLDS_MS: [u64; 5] = [20, 0, 0, 5, 50];

#[derive(Default, Serialize)]
#[serde(transparent)]
pub struct CrashPoints {
    pub all: Vec<CrashPoint>,
    /// The recordings that have begun.
    #[serde(skip)]
    recordings: BTreeMap<Strategy, usize>,
    /// The recordings of requests that have ended.
    #[serde(skip)]
    recorded: usize,
    #[serde(skip)]
    timing: Timing,
    /// The planned time of the runs so far, times their [`weight`].
    #[serde(skip)]
    spent_ms: BTreeMap<Activity, u64>,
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
        let untried = self.all.iter().filter(|point| point.crashes == 0);
        untried.filter(|point| point.misses >= MISSES_MAX).count()
    }

    pub fn crashes(&self) -> usize {
        self.all.iter().map(|point| point.crashes as usize).sum()
    }

    /// How many times less another crash is worth than the first ones. It grows once the points
    /// have had two crashes each.
    pub(super) fn staleness(&self) -> f64 {
        (self.crashes() as f64 / (2 * self.all.len().max(1)) as f64).max(1.0)
    }

    /// The points that more runs would try, without those of faults that are known to be too much.
    pub fn untried(&self, tolerance: &Tolerance) -> usize {
        self.open(tolerance).count()
    }

    pub(super) fn open(&self, tolerance: &Tolerance) -> impl Iterator<Item = &CrashPoint> {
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

    pub(super) fn lacks_promised(&self, tolerance: &Tolerance) -> bool {
        (self.all.iter()).any(|it| it.is_untried() && tolerance.0[it.class.0].is_promised)
    }

    /// Gives less time to an activity that has again led to a known finding.
    pub(super) fn note_repeat(&mut self, combination: &Combination) {
        let alone = combination.case.spec.nodes == Some(1);
        for (activity, spent_ms) in &mut self.spent_ms {
            if combination.during.as_ref() == Some(&activity.during)
                && activity.alone == alone
                && combination.classes.contains(&activity.class)
            {
                *spent_ms = spent_ms.saturating_mul(2).min(u32::MAX.into());
            }
        }
    }

    pub(super) fn has_urgent(&self) -> bool {
        self.all.iter().any(CrashPoint::is_urgent)
    }

    /// The next recording run, while there is one.
    pub(super) fn recording(&mut self, space: &Space, strategy: Strategy) -> Option<Draft> {
        let has_urgent = self.has_urgent();
        let begun = self.recordings.entry(strategy).or_default();
        let mut all = tours::all(space, strategy);
        // The last recording of requests is long, and waits until the common ones have had a fault.
        if strategy == Strategy::Requests && (self.recorded < *begun || has_urgent) {
            all.pop();
        }
        all.into_iter().nth(*begun).inspect(|_| *begun += 1)
    }

    /// The next run with crashes. Without `repeats`, only of points that have had none. `appeal`
    /// has the share of each class.
    pub(super) fn draw(
        &mut self,
        space: &Space,
        strategy: Strategy,
        appeal: &[f64],
        repeats: bool,
        rng: &mut ChaCha8Rng,
    ) -> Option<Rounds> {
        let mut order = self.candidates(strategy, appeal, repeats)?;
        let spent = |at: &usize| {
            let point = &self.all[*at];
            let spent = self.spent_ms.get(&point.activity());
            let is_rare = point.activities == 1 && point.during != START_UP;
            let is_urgent = point.is_new() && point.is_telling && is_rare;
            spent.copied().unwrap_or_default() / if is_urgent { URGENCY } else { 1 }
        };
        let first = self.all[order.iter().copied().min_by_key(spent)?].clone();
        let nodes = sizes(space)
            .into_iter()
            .find(|nodes| (*nodes == 1) == first.alone)?;
        order.retain(|at| {
            let point = &self.all[*at];
            let has_setting =
                !point.is_new() || point.is_plain == first.is_plain || point.during != LOAD;
            point.activity() == first.activity() && has_setting
        });
        let workloads = first
            .workload
            .as_deref()
            .map_or_else(|| workloads(space, &first.during), |it| vec![it]);
        let workload = *if first.is_new() { workloads.first() } else { workloads.choose(rng) }?;
        let mut rounds = Rounds::new(space, &self.timing, &first, workload, nodes);
        // Stress can also hide a bug, for example by writing data sooner.
        rounds.draft.settings = match (first.is_new(), first.is_plain) {
            (true, true) if (first.during == LOAD) == (first.misses == 0) => Vec::new(),
            (true, _) => space.full_stress(workload),
            (false, _) => space.stress(workload, 0.8, rng),
        };
        rounds
            .draft
            .settings
            .extend(space.classes[first.class].setting.clone());
        if !first.is_new() && strategy == Strategy::CrashPoints {
            rounds.draft.load = load(space, &first.during, rng);
        }
        let rate = space.rate(rounds.draft.load, nodes);
        for at in order.into_iter().take(rounds.room()) {
            rounds.crashes.push(crash(&self.all[at], rate, rng));
            self.all[at].drawn += 1;
            if strategy == Strategy::Requests && rounds.length_ms() > rounds::RUN_MS {
                break;
            }
        }
        let spent = self.spent_ms.entry(first.activity()).or_default();
        // A start-up hardly varies, so repeating it is worth little. Catching up varies the most.
        let price = match rounds.is_start_up() && !first.is_new() {
            true => 4.0,
            false if rounds.is_catch_up() => weight(rate) / 3.0,
            false => weight(rate),
        };
        *spent += (rounds.cost_ms() as f64 * price) as u64;
        Some(rounds)
    }

    /// The points of the class whose turn it is, the most promising first.
    fn candidates(&self, strategy: Strategy, appeal: &[f64], repeats: bool) -> Option<Vec<usize>> {
        let mut order = self.order(repeats);
        order.retain(|at| self.all[*at].strategy() == strategy);
        let is_due = |at: &usize| self.all[*at].is_urgent();
        let has_share = |at: &usize| appeal[self.all[*at].class.0] > 0.0;
        if order.iter().any(|at| is_due(at) && has_share(at)) {
            order.retain(is_due);
        }
        let class = self.least_served(&order, appeal)?;
        order.retain(|at| self.all[*at].class == class);
        let new = order
            .iter()
            .map(|at| &self.all[*at])
            .filter(|it| it.is_new());
        let least_tried = new.map(|it| it.earlier).min().unwrap_or(u32::MAX);
        order.retain(|at| self.all[*at].earlier <= least_tried);
        Some(order)
    }

    /// The class among these points that is furthest behind its share.
    fn least_served(&self, points: &[usize], appeal: &[f64]) -> Option<ClassId> {
        let classes = BTreeSet::from_iter(points.iter().map(|at| self.all[*at].class));
        let served = |class: &ClassId| {
            let own = self.spent_ms.iter().filter(|(it, _)| it.class == *class);
            // The first run of a class waits for its share too, unless sequences cannot try it.
            let is_of_start = |it: &CrashPoint| it.class == *class && it.during == START_UP;
            let wait_ms = if self.all.iter().any(is_of_start) { 0 } else { rounds::RUN_MS / 2 };
            (wait_ms + own.map(|(_, ms)| ms).sum::<u64>()) as f64 / appeal[class.0]
        };
        let open = classes.into_iter().filter(|it| appeal[it.0] > 0.0);
        open.min_by(|a, b| served(a).total_cmp(&served(b)))
    }

    /// The points that can be drawn, the most promising first. New points come before repeats, and
    /// among them the rarest. A rename comes early, because it usually puts new data in force.
    fn order(&self, repeats: bool) -> Vec<usize> {
        let is_open = |point: &CrashPoint| point.is_new() || repeats && point.crashes > 0;
        let mut order = Vec::from_iter((0..self.all.len()).filter(|at| is_open(&self.all[*at])));
        order.sort_by_cached_key(|at| {
            let point = &self.all[*at];
            let wear = if point.is_new() { f64::from(point.misses) } else { 10.0 + point.wear() };
            let is_rename =
                matches!(&point.event, Event::File(it) if it.operation == Operation::Rename);
            (
                (100.0 * wear) as u64,
                !point.is_telling,
                point.activities,
                !is_rename,
                point.count(),
            )
        });
        order
    }

    /// Takes note of the file operations and the crashes of a run that `shard` has made.
    pub(super) fn learn(
        &mut self,
        space: &Space,
        shard: Shard,
        combination: &Combination,
        (run, results, faults): (&Record, &Results, &[PlannedFault]),
    ) {
        let alone = results.setting.nodes == 1;
        self.timing.learn(results);
        let Some(during) = &combination.during else {
            self.recorded += usize::from(combination.strategy == Strategy::Requests);
            // A store may be unable to serve with this number of nodes.
            if run.ok_ops == 0 {
                return;
            }
            let recording = Recording {
                shard,
                space,
                results,
                is_plain: combination.setting.is_none(),
            };
            recording.add_to(self);
            return self.count_activities();
        };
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
        let topology = results.setting.topology();
        for planned in faults {
            let is_point = |point: &&mut CrashPoint| {
                (point.alone, &point.during) == (alone, during)
                    && point
                        .workload
                        .as_ref()
                        .is_none_or(|it| *it == combination.workload)
                    && point.is_at(planned, &topology)
            };
            let Some(point) = self.all.iter_mut().find(is_point) else {
                continue;
            };
            let record = results.faults.iter().find(|it| it.id == planned.id);
            let is_damage = point.on_leader.is_some();
            let was_injected = record.is_some_and(|it| it.was_injected());
            let has_fired = if is_damage || point.fault.is_of(&REQUEST) {
                record.is_some_and(|it| it.observed())
            } else {
                was_injected
            };
            if has_fired && is_decided(run) {
                point.crashes += 1;
                point.failures += u32::from(run.is_finding());
            } else if run.is_finding() || is_damage && !was_injected && is_decided(run) {
                // An earlier crash may have kept the node from getting here.
                point.drawn = point.drawn.saturating_sub(1);
            } else if point.crashes == 0 {
                point.misses += 1;
            }
            // A campaign that is resumed has not drawn its earlier runs.
            point.drawn = point.drawn.max(point.crashes + point.misses);
        }
    }

    fn count_activities(&mut self) {
        let key = |point: &CrashPoint| (point.alone, point.event.to_string());
        let mut activities = BTreeMap::<_, BTreeSet<String>>::new();
        for point in &self.all {
            activities
                .entry(key(point))
                .or_default()
                .insert(point.during.clone());
        }
        for point in &mut self.all {
            point.activities = activities[&key(point)].len();
        }
    }

    pub(super) fn resume_after_recordings(&mut self, strategy: Strategy, recordings: usize) {
        self.recordings.insert(strategy, recordings);
    }
}

/// One node and the smallest cluster with a minority, as far as the target has them.
fn sizes(space: &Space) -> Vec<usize> {
    let all = space.sizes();
    let cluster = all.iter().copied().filter(|nodes| *nodes > 1);
    let cluster = cluster.min_by_key(|nodes| nodes.abs_diff(3));
    cluster
        .into_iter()
        .chain(all.contains(&1).then_some(1))
        .collect()
}

/// The workloads for an activity. The first is the best at finding lost writes.
fn workloads<'a>(space: &'a Space, during: &str) -> Vec<&'a str> {
    let mut all = Vec::from_iter(space.matrix.workloads.iter().map(String::as_str));
    if space.target.maintenance.contains_key(during) {
        all.retain(|workload| {
            space
                .maintenance(workload)
                .iter()
                .any(|it| it.family() == during)
        });
    }
    if all
        .iter()
        .any(|workload| FIRST_WORKLOADS.contains(workload))
    {
        all.retain(|workload| FIRST_WORKLOADS.contains(workload));
    }
    all
}

/// On an idle node, nothing covers up what the maintenance has left. A node that was away has more
/// to catch up on after a heavy load.
fn load(space: &Space, during: &str, rng: &mut ChaCha8Rng) -> Load {
    let other = match space.target.maintenance.contains_key(during) {
        true => Load::Idle,
        false => Load::Heavy,
    };
    if rng.random_bool(0.5) { other } else { Load::Modest }
}

fn crash(point: &CrashPoint, rate: u32, rng: &mut ChaCha8Rng) -> Crash {
    // An operation that comes with the calls is rarer at a lower rate.
    let scaled = |(at, count): (&u32, &u32)| {
        (u64::from(*count) * u64::from(rate.max(at / 4)) / u64::from(*at)) as u32
    };
    let nearest = point.counts.iter().min_by_key(|(at, _)| at.abs_diff(rate));
    let count = nearest.map_or(1, scaled).max(1);
    Crash {
        fault: corrupt_file::reseeded(&point.fault, rng.random_range(0..1000)),
        event: point.event.clone(),
        to: point.to.clone(),
        is_rare: count < COMMON_MIN,
        stretch: if point.fault.is_of(&REQUEST) && (point.drawn + point.earlier) % 2 == 1 {
            STRETCH
        } else {
            1
        },
        nth: match point.is_new() {
            true if point.misses > 0 => 1,
            // The first may be a retry that the last round has caused.
            true if point.event.request().is_some_and(|it| it.pattern.is_http()) => {
                1 + u32::from(count >= COMMON_MIN)
            }
            true => rng.random_range(1..=count.min(NTH_MAX).div_ceil(2)),
            false => rng.random_range(1..=count.min(NTH_MAX)),
        },
        hold_ms: match point.is_new() {
            _ if point.fault.is_of(&REQUEST) => 0,
            true => HOLDS_MS[0],
            false => HOLDS_MS[rng.random_range(0..HOLDS_MS.len())],
        },
        node: rng.random(),
    }
}
