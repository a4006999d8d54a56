//! Crashes a node once at each kind of file operation, without knowing the store.
//!
//! Recording runs take the nodes through every activity: start-up, load, recovery, catch-up and
//! maintenance. Each class of file operation in an activity gives crash points. A later run repeats
//! one activity several times, and crashes a node at another point in each round.

mod rounds;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use rand::Rng;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;
use serde::Serialize;

use super::matrix::FIRST_WORKLOADS;
use super::space::{Draft, Load, Space, weight};
use super::{Combination, is_decided};
use crate::faults::request::Request;
use crate::faults::trigger::{Event, FileCount, FileEvent, LOAD, Operation, START_UP, Side};
use crate::faults::{KILL, POWER, POWER_CLEAN};
use crate::plan::schedule::PlannedFault;
use crate::series::record::Record;
use crate::verdict::results::Results;
use rounds::Timing;
pub use rounds::{Crash, Rounds};

/// Where a crash leaves a state of its own, and whether it takes a power cut to see that.
const MOMENTS: [(Operation, Side, bool); 9] = [
    (Operation::Create, Side::After, false),
    (Operation::Write, Side::Before, false),
    (Operation::Truncate, Side::After, false),
    (Operation::Sync, Side::Before, true),
    (Operation::Sync, Side::After, false),
    (Operation::Rename, Side::Before, false),
    (Operation::Rename, Side::After, false),
    (Operation::Rename, Side::After, true),
    (Operation::Remove, Side::After, false),
];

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
    pub event: Event,
    /// Whether the crash loses unsynced data.
    pub power: bool,
    pub crashes: u32,
    /// The runs with a finding that crashed here.
    pub failures: u32,
    /// The runs that waited for this point in vain.
    pub misses: u32,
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
    /// The planned time of the runs so far, times their [`weight`], by [`CrashPoint::activity`].
    #[serde(skip)]
    spent_ms: BTreeMap<(bool, Option<String>, String), u64>,
}

impl CrashPoint {
    /// What the points of one run have in common.
    fn activity(&self) -> (bool, Option<String>, String) {
        (self.alone, self.role.clone(), self.during.clone())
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

    /// The points that more runs would try.
    pub fn untried(&self) -> usize {
        self.all.len() - self.tried() - self.unreached()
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

    /// The next run with crashes. Without `repeats`, only of points that have had none.
    pub(super) fn draw(
        &mut self,
        space: &Space,
        repeats: bool,
        rng: &mut ChaCha8Rng,
    ) -> Option<Rounds> {
        let mut order = self.order(repeats);
        let spent = |at: &usize| {
            let point = &self.all[*at];
            let spent = self.spent_ms.get(&point.activity());
            let is_urgent = point.is_new() && point.activities == 1 && point.during != START_UP;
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
        let mut rounds = Rounds::new(space, &self.timing, &first.during, workload, nodes);
        let victims = space.target.nodes_of(first.role.as_deref(), nodes);
        rounds.victims = victims.into_iter().map(|it| space.place(it)).collect();
        // Stress can also hide a bug, for example by writing data sooner.
        rounds.draft.settings = match (first.is_new(), first.is_plain) {
            (true, true) if (first.during == LOAD) == (first.misses == 0) => Vec::new(),
            (true, _) => space.full_stress(workload),
            (false, _) => space.stress(workload, 0.8, rng),
        };
        if !first.is_new() {
            rounds.draft.load = load(space, &first.during, rng);
        }
        let rate = space.rate(rounds.draft.load);
        for at in order.into_iter().take(rounds.room()) {
            rounds.crashes.push(crash(&self.all[at], space, rate, rng));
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
                point.activities,
                !is_rename,
                point.count(),
            )
        });
        order
    }

    /// Takes note of the file operations and the crashes of a run.
    pub(super) fn learn(
        &mut self,
        space: &Space,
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
            self.add(space, results, combination.setting.is_none());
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
            let role = planned
                .nodes()
                .first()
                .and_then(|node| topology.role_of(*node));
            let is_point = |point: &&mut CrashPoint| {
                (point.alone, &point.during) == (alone, during)
                    && role.is_none_or(|role| point.role.as_ref() == Some(&role.name))
                    && planned
                        .when
                        .as_ref()
                        .is_some_and(|it| it.event == point.event)
                    && point.power == (planned.fault.family() != "kill")
            };
            let Some(point) = self.all.iter_mut().find(is_point) else {
                continue;
            };
            let mut records = results.faults.iter();
            let has_fired = records.any(|it| it.id == planned.id && it.was_injected());
            if has_fired && is_decided(run) {
                point.crashes += 1;
                point.failures += u32::from(run.is_finding());
            } else if run.is_finding() {
                // An earlier crash may have kept the node from getting here.
                point.drawn = point.drawn.saturating_sub(1);
            } else if point.crashes == 0 {
                point.misses += 1;
            }
            // A campaign that is resumed has not drawn its earlier runs.
            point.drawn = point.drawn.max(point.crashes + point.misses);
        }
    }

    /// Adds the points that a recording run has shown.
    fn add(&mut self, space: &Space, results: &Results, is_plain: bool) {
        let alone = results.setting.nodes == 1;
        let has_power = !power_cuts(space, alone).is_empty();
        // A file that is created and removed without ever being filled is tried in one activity.
        let is_marker = |files: &str| {
            let all = results
                .file_operations
                .iter()
                .filter(|it| it.files == files);
            let operations = BTreeSet::from_iter(all.map(|it| it.operation));
            operations == [Operation::Create, Operation::Remove].into()
        };
        let all = &results.file_operations;
        for seen in all
            .iter()
            .filter(|seen| has_effect(seen, all) && is_fair(space, seen))
        {
            let Some(may_cut_power) = rounds::may_cut_power(space, &seen.during) else {
                continue;
            };
            for (operation, side, power) in MOMENTS.into_iter().filter(|it| it.0 == seen.operation)
            {
                let pattern = seen.files.clone();
                let event = Event::File(FileEvent {
                    side,
                    operation,
                    pattern,
                });
                let power = power && has_power && may_cut_power;
                let is_twin = |it: &CrashPoint| {
                    (it.alone, &it.role, &it.event) == (alone, &seen.role, &event)
                        && it.during != seen.during
                };
                if is_marker(&seen.files) && self.all.iter().any(is_twin) {
                    continue;
                }
                let key = (alone, &seen.role, &seen.during, &event, power);
                let known = self
                    .all
                    .iter()
                    .position(|it| (it.alone, &it.role, &it.during, &it.event, it.power) == key);
                let at = known.unwrap_or(self.all.len());
                self.all.extend(known.is_none().then(|| CrashPoint {
                    alone,
                    role: seen.role.clone(),
                    during: seen.during.clone(),
                    event,
                    power,
                    crashes: 0,
                    failures: 0,
                    misses: 0,
                    drawn: 0,
                    counts: BTreeMap::new(),
                    activities: 1,
                    is_plain,
                }));
                self.all[at].is_plain |= is_plain;
                self.all[at]
                    .counts
                    .insert(results.setting.rate_per_s, seen.count);
            }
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

/// False for a role that is exempt from faults, and for the start-up of a role that others wait
/// for. Their own first start, such as a migration, need not survive its crash.
fn is_fair(space: &Space, seen: &FileCount) -> bool {
    let layout = &space.target.layout;
    let mut awaited = layout.iter().flat_map(|node| &node.after);
    let is_awaited = awaited.any(|(node, _)| seen.role.as_ref() == Some(&layout[node.0].role));
    let mut exempt = layout.iter().filter(|it| it.exempt == Some(true));
    !(is_awaited && seen.during == START_UP)
        && exempt.all(|it| seen.role.as_ref() != Some(&it.role))
}

/// False for the sync of a file or a directory that has not changed in the same activity. Some
/// stores sync all their files when they start.
fn has_effect(seen: &FileCount, all: &[FileCount]) -> bool {
    let changes = |other: &FileCount| match other.operation {
        Operation::Sync => false,
        Operation::Write | Operation::Truncate => other.files == seen.files,
        _ => Path::new(&other.files).parent() == Some(Path::new(&seen.files)),
    };
    // A write through a memory map is not seen, but then the syncs repeat.
    seen.operation != Operation::Sync
        || seen.count > 2
        || all
            .iter()
            .any(|other| other.during == seen.during && changes(other))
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
    if rng.random_bool(0.7) { other } else { Load::Usual }
}

/// A promise such as `power:minority` says nothing about a node that is alone.
fn power_cuts(space: &Space, alone: bool) -> Vec<Request> {
    let all = space.survived().into_iter();
    let all = all.filter(|request| !alone || request.is_open());
    let cuts = all.filter(|request| request.family().ends_with("power"));
    cuts.map(|request| request.opened()).collect()
}

fn crash(point: &CrashPoint, space: &Space, rate: u32, rng: &mut ChaCha8Rng) -> Crash {
    // An operation that comes with the calls is rarer at a lower rate.
    let scaled = |(at, count): (&u32, &u32)| {
        (u64::from(*count) * u64::from(rate.max(at / 4)) / u64::from(*at)) as u32
    };
    let nearest = point.counts.iter().min_by_key(|(at, _)| at.abs_diff(rate));
    let count = nearest.map_or(1, scaled).max(1);
    let fault = power_cuts(space, point.alone)
        .choose(rng)
        .cloned()
        .filter(|_| point.power);
    Crash {
        fault: match fault {
            Some(cut) if cut.is_of(&POWER) && point.is_new() => cut.in_mode(&POWER_CLEAN),
            other => other.unwrap_or(Request::of(&KILL)),
        },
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
