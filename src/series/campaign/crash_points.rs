//! Strikes a node at each kind of file operation and of file, without knowing the store.
//!
//! Recording runs take the nodes through every activity: start-up, load, recovery, catch-up and
//! maintenance. Each class of file operation in an activity gives points for a kill, power cuts and
//! errors, and each class of file gives points for damage. A later run repeats one activity several
//! times, and tries another point of one class of faults in each round.

mod recording;
mod rounds;

use std::collections::{BTreeMap, BTreeSet};

use rand::Rng;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;
use serde::Serialize;

use super::classes::ClassId;
use super::matrix::FIRST_WORKLOADS;
use super::space::{Draft, Load, Space, weight};
use super::{Answer, Combination, Tolerance, is_decided};
use crate::faults::corrupt_file;
use crate::faults::request::Request;
use crate::faults::selector::{NodeSelector, Part};
use crate::faults::trigger::{Event, LOAD, Operation, START_UP};
use crate::plan::schedule::PlannedFault;
use crate::series::gate::shard::Shard;
use crate::series::record::Record;
use crate::topology::Topology;
use crate::verdict::results::Results;
use recording::Recording;
use rounds::Timing;
pub use rounds::{Crash, Rounds};

/// An activity gets this many times its share while it has untried points that no other one has.
const URGENCY: u64 = 6;
/// A point is given up after this many runs in which its operation did not happen.
const MISSES_MAX: u32 = 2;
/// The highest count at which a repeated operation is picked. A later one may come too late.
const NTH_MAX: u32 = 16;
/// The time for other threads to act on an operation that has not happened. The first is for a
/// point's first crash.
const HOLDS_MS: [u64; 5] = [20, 0, 0, 5, 50];

#[derive(Debug, Clone, Serialize)]
pub struct CrashPoint {
    /// Whether the node is the only one. Stores take short cuts then.
    pub alone: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    pub during: String,
    /// For damage, this only names the files.
    pub event: Event,
    pub fault: Request,
    /// For damage, whether it hits the leader or a follower.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub on_leader: Option<bool>,
    /// Whether the crash loses unsynced data.
    pub power: bool,
    pub crashes: u32,
    /// The runs with a finding that crashed here.
    pub failures: u32,
    /// The runs that waited for this point in vain.
    pub misses: u32,
    /// The earlier campaigns that have tried it.
    pub earlier: u32,
    #[serde(skip)]
    class: ClassId,
    /// It is more likely than others of its class to reveal a bug.
    #[serde(skip)]
    is_telling: bool,
    /// How often it was drawn, including the runs in progress.
    #[serde(skip)]
    drawn: u32,
    /// Its count in one stretch of the activity, by the rate of calls.
    #[serde(skip)]
    counts: BTreeMap<u32, u32>,
    /// The number of activities that have its event.
    #[serde(skip)]
    activities: usize,
    /// It was seen in a run without stress settings.
    #[serde(skip)]
    is_plain: bool,
}

#[derive(Default, Serialize)]
#[serde(transparent)]
pub struct CrashPoints {
    pub all: Vec<CrashPoint>,
    #[serde(skip)]
    recordings: usize,
    #[serde(skip)]
    timing: Timing,
    /// The planned time of the runs so far, times their [`weight`].
    #[serde(skip)]
    spent_ms: BTreeMap<Activity, u64>,
}

/// What the points of one run have in common.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Activity {
    class: ClassId,
    alone: bool,
    role: Option<String>,
    during: String,
    on_leader: Option<bool>,
}

impl CrashPoint {
    fn activity(&self) -> Activity {
        Activity {
            class: self.class,
            alone: self.alone,
            role: self.role.clone(),
            during: self.during.clone(),
            on_leader: self.on_leader,
        }
    }

    /// What later campaigns know it by.
    pub(super) fn name(&self) -> String {
        let victim =
            self.on_leader.map_or(
                "",
                |it| if it { " on the leader" } else { " on a follower" },
            );
        let nodes = if self.alone { "alone" } else { self.role.as_deref().unwrap_or("cluster") };
        format!(
            "{nodes}, {}: {}{victim} when {}",
            self.during, self.fault, self.event
        )
    }

    pub(super) fn is_untried(&self) -> bool {
        self.crashes == 0 && self.misses < MISSES_MAX
    }

    /// Whether a fault of a run in this point's activity is at this point.
    fn is_at(&self, planned: &PlannedFault, topology: &Topology) -> bool {
        let on = &planned.fault.on;
        let node = planned.nodes().first().copied();
        let role = node.and_then(|it| topology.role_of(it)).map(|it| &*it.name);
        let is_placed = match &planned.when {
            Some(trigger) => trigger.event == self.event && self.on_leader.is_none(),
            None => self.on_leader == Some(*on.inner() == NodeSelector::Part(Part::FirstLeader)),
        };
        is_placed
            && role
                .or(on.within())
                .is_none_or(|it| self.role.as_deref() == Some(it))
            && self.fault.covers(&planned.fault.action)
    }

    fn is_new(&self) -> bool {
        self.drawn == self.misses && self.misses < MISSES_MAX
    }

    fn count(&self) -> u32 {
        self.counts.values().copied().max().unwrap_or(1)
    }

    /// Lower is sooner. An operation that repeats happens in many states, and so gets more crashes.
    fn wear(&self) -> f64 {
        let states = 1.0 + f64::from(self.count().min(NTH_MAX)).log2();
        f64::from(self.drawn + 4 * (self.failures + self.misses)) / states
    }
}

impl CrashPoints {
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
                && (row.is_promised || matches!(row.answer, Answer::Holds | Answer::NotTested))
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

    /// The next recording run, while there is one.
    pub(super) fn recording(&mut self, space: &Space) -> Option<Draft> {
        let workload = space.matrix.workloads.first()?;
        let mut settings = vec![space.full_stress(workload), Vec::new()];
        settings.dedup();
        let of_size = |nodes| {
            settings
                .iter()
                .map(move |settings| (nodes, settings.clone()))
        };
        let (nodes, settings) = sizes(space)
            .into_iter()
            .flat_map(of_size)
            .nth(self.recordings)?;
        self.recordings += 1;
        Some(rounds::recording(space, workload, nodes, settings))
    }

    /// The next run with crashes. Without `repeats`, only of points that have had none. `appeal`
    /// has the share of each class.
    pub(super) fn draw(
        &mut self,
        space: &Space,
        appeal: &[f64],
        repeats: bool,
        rng: &mut ChaCha8Rng,
    ) -> Option<Rounds> {
        let mut order = self.order(repeats);
        let class = self.least_served(&order, appeal)?;
        order.retain(|at| self.all[*at].class == class);
        let new = order
            .iter()
            .map(|at| &self.all[*at])
            .filter(|it| it.is_new());
        let least_tried = new.map(|it| it.earlier).min().unwrap_or(u32::MAX);
        order.retain(|at| self.all[*at].earlier <= least_tried);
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
        let workloads = workloads(space, &first.during);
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
            .extend(space.classes[class].setting.clone());
        if !first.is_new() {
            rounds.draft.load = load(space, &first.during, rng);
        }
        let rate = space.rate(rounds.draft.load, nodes);
        for at in order.into_iter().take(rounds.room()) {
            rounds.crashes.push(crash(&self.all[at], rate, rng));
            self.all[at].drawn += 1;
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
                (point.alone, &point.during) == (alone, during) && point.is_at(planned, &topology)
            };
            let Some(point) = self.all.iter_mut().find(is_point) else {
                continue;
            };
            let record = results.faults.iter().find(|it| it.id == planned.id);
            let is_damage = point.on_leader.is_some();
            let was_injected = record.is_some_and(|it| it.was_injected());
            let has_fired =
                if is_damage { record.is_some_and(|it| it.observed()) } else { was_injected };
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

    pub(super) fn resume_after_recordings(&mut self, recordings: usize) {
        self.recordings = recordings;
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
        nth: match point.is_new() {
            true if point.misses > 0 => 1,
            true => rng.random_range(1..=count.min(NTH_MAX).div_ceil(2)),
            false => rng.random_range(1..=count.min(NTH_MAX)),
        },
        hold_ms: HOLDS_MS[if point.is_new() { 0 } else { rng.random_range(0..HOLDS_MS.len()) }],
        node: rng.random(),
    }
}
