//! Generates short runs, each of which then tries its crash states. Those of a cluster are `tours`.

mod tours;

use std::fmt;
use std::time::Duration;

use rand::RngExt;
use rand::seq::IndexedRandom;
use serde::Serialize;

use super::classes::{ClassId, Hit};
use super::lessons::Lessons;
use super::matrix::FIRST_WORKLOADS;
use super::space::{Draft, Load, Space};
use crate::backend;
use crate::faults::crash_states::{FAMILY, StatesTried, Variant};
use crate::faults::disk_fault::Failure;
use crate::faults::evidence::Evidence;
use crate::faults::request::Request;
use crate::faults::trigger::{Event, FileEvent, Operation, Side, Trigger};
use crate::faults::{KILL, fail_once};
use crate::plan::script::{Entry, Script};
use crate::seed::Seed;
use crate::series::campaign::Strategy;
use crate::series::campaign::ledger::{Choice, Offer};
use crate::topology::node::NodeId;
use crate::verdict::results::Results;
pub(crate) use tours::Tours;

const LOAD_MS: u64 = 2_000;
const MAINTENANCE_MS: u64 = 600;
/// The number of states is chosen so that they take about this long.
const STATES_MS: u64 = 15_000;
/// The numbers for the first run, before the speed is known.
const LIBRARY_STATES: u64 = 500;
const SERVER_STATES: u64 = 24;
/// The time for one kind of state of a lone server.
const KIND_MS: u64 = 2_500;
/// The time for one rejoin, with its share of the starts without peers, until that is measured.
const REJOIN_MS: u64 = 6_000;
/// If a cluster starts slowly, a rejoin with its sequel is taken to last as long as so many starts.
const REJOIN_STARTS: u64 = 3;
const ERRORS_PER_ROUND: u64 = 6;
/// A library is back at once after an error, and the one operation that it mishandles may be rare.
/// So some of its runs have many rounds of errors, with a few calls between two errors.
const DENSE_LOAD_MS: u64 = 6_000;
const DENSE_STEP_MS: u64 = 20;
/// Until a recording has shown how many writes a commit has.
const USUAL_COMMIT_WRITES: u32 = 8;

#[derive(Clone, Copy)]
enum Turn {
    Plain(Variant),
    /// The recording has failed operations, and whatever the store does next.
    After(Operation, Failure),
    /// The recording has a kill, after which the store finds data that it has not synced.
    AfterKill,
}

const TURNS: [Turn; 12] = [
    Turn::Plain(Variant::Usual),
    Turn::Plain(Variant::Strict),
    Turn::After(Operation::Write, Failure::Io),
    Turn::After(Operation::Read, Failure::Io),
    Turn::After(Operation::Sync, Failure::Io),
    Turn::After(Operation::Rename, Failure::Io),
    Turn::Plain(Variant::Controls),
    Turn::AfterKill,
    Turn::After(Operation::Sync, Failure::DropPages),
    Turn::After(Operation::Write, Failure::NoSpace),
    Turn::After(Operation::Write, Failure::ShortWrite),
    Turn::Plain(Variant::Kills),
];

/// The sums over all recordings.
#[derive(Default, Serialize)]
pub struct CrashStates {
    pub recordings: usize,
    #[serde(flatten)]
    pub states: StatesTried,
    /// Whether some search has tested the store, and the time limit has not ended it.
    #[serde(skip)]
    has_whole_search: bool,
    /// How many states the fastest run would have tried in [`STATES_MS`].
    #[serde(skip)]
    most: u64,
    /// The time of the runs of clusters for their states.
    #[serde(skip)]
    clusters_took_ms: u64,
    #[serde(skip)]
    rejoins: u64,
    /// Of any run of a cluster.
    #[serde(skip)]
    fastest_start_ms: Option<u64>,
}

/// What the next run of a lone node may be.
pub(crate) struct Lone<'a> {
    pub space: &'a Space,
    pub lessons: &'a Lessons,
    pub passes: Option<usize>,
    pub seed: u64,
    /// For its states.
    pub time: Duration,
}

fn count_in(time: Duration, each_ms: u64) -> u32 {
    let count = time.as_millis() / u128::from(each_ms.max(1));
    count.try_into().unwrap_or(u32::MAX)
}

impl CrashStates {
    /// Searches that the time limit has ended must add up to the first search of a server.
    pub(crate) fn are_enough(&self) -> bool {
        self.has_whole_search || self.states.tried >= SERVER_STATES
    }

    pub(crate) fn rejoins_in(&self, time: Duration) -> u32 {
        let measured_ms = self.clusters_took_ms.checked_div(self.rejoins);
        let starts_ms = REJOIN_STARTS.saturating_mul(self.fastest_start_ms.unwrap_or_default());
        count_in(time, measured_ms.unwrap_or(REJOIN_MS.max(starts_ms)))
    }

    /// Takes note of any run that has served.
    pub(crate) fn learn_cost(&mut self, results: &Results) {
        let is_cluster = results.setting.nodes > 1;
        let start_ms = results.times_ms.ready.filter(|_| is_cluster);
        self.fastest_start_ms = self.fastest_start_ms.into_iter().chain(start_ms).min();
    }

    fn learn_of_lone_node(&mut self, more: &StatesTried) {
        // The first of each kind takes far longer, but there are only so many kinds.
        let plain = more.tried - more.with_sequel;
        let speed = match plain > more.with_sequel {
            true => plain * STATES_MS / more.took_ms.saturating_sub(more.sequels_took_ms).max(1),
            false => more.tried * STATES_MS / more.took_ms.max(1),
        };
        self.most = self.most.max(speed);
        if !more.commit_writes.is_empty() {
            self.states.commit_writes.clone_from(&more.commit_writes);
        }
    }

    pub(crate) fn learn(&mut self, more: &StatesTried, nodes: usize) {
        match nodes {
            1 => self.learn_of_lone_node(more),
            _ => {
                self.clusters_took_ms += more.took_ms;
                self.rejoins += more.tried;
            }
        }
        self.recordings += 1;
        self.has_whole_search |=
            !more.ran_out_of_time && matches!(more.evidence(), Evidence::Installed { .. });
        let sum = &mut self.states;
        let size = if nodes == 1 { "" } else { "cluster, " };
        for (kind, is_tried) in &more.kinds {
            sum.note_kind(format!("{size}{kind}"), *is_tried);
        }
        sum.started_alone += more.started_alone;
        sum.with_sequel += more.with_sequel;
        sum.sequels_took_ms += more.sequels_took_ms;
        sum.distinct += more.distinct;
        sum.tried += more.tried;
        sum.of_second_crashes += more.of_second_crashes;
        sum.failed += more.failed;
        sum.took_ms += more.took_ms;
        for (class, is_caught) in &more.controls {
            *sum.controls.entry(class.clone()).or_default() |= is_caught;
        }
        sum.warnings.extend(more.warnings.iter().cloned());
        sum.warnings.sort();
        sum.warnings.dedup();
    }

    /// The next run of a lone node, unless the `passes` are over or nothing is left to learn.
    /// `choice` ends with the size of the run.
    pub(crate) fn next(&self, lone: &Lone<'_>, choice: &Choice<'_>) -> Option<Draft> {
        let Lone {
            space,
            lessons,
            passes,
            seed,
            time,
        } = *lone;
        let is_promised = |id: &ClassId| space.classes[*id].is_promised;
        let is_open = |turn: Turn| is_open(space, lessons, &turn.classes(space));
        let suits = |turn: &Turn| match turn {
            // A server has read its files before the load begins.
            Turn::After(Operation::Read, _) => space.target.is_library(),
            // The other states include those of kills.
            Turn::Plain(Variant::Kills) => !is_open(TURNS[0]),
            _ => true,
        };
        let turns = TURNS.into_iter().filter(|it| suits(it) && is_open(*it));
        let offers =
            turns.map(|it| Offer::new(it, it).promised(it.classes(space).iter().all(is_promised)));
        let mut turns = choice.among(offers).into_iter();
        let mut turn = turns.find(|it| passes.is_none_or(|passes| it.choice.runs() < passes))?;
        // A library has time for all kinds in each run. If the target is usually a cluster, the
        // first run is short, as those of the tours are.
        let is_by_kind = matches!(turn.value, Turn::Plain(Variant::Usual | Variant::Kills))
            && turn.choice.runs() == usize::from(space.target.nodes.default > 1)
            && !space.target.is_library();
        let kinds_max = is_by_kind.then(|| count_in(time, KIND_MS).max(self.states_max(space)));
        let workloads = space.with_crash_states.iter();
        let own = turn.value.classes(space);
        let workloads =
            workloads.filter(|name| own.iter().all(|id| lessons.suits(space, *id, name)));
        let workload = turn.choice.pick(workloads.map(|it| Offer::new(it, it)))?;
        let draft = turn
            .value
            .draft(space, workload, self, seed, kinds_max)
            .picked(&turn.choice);
        Some(
            own.iter()
                .fold(draft, |draft, id| draft.testing(*id, space, lessons)),
        )
    }

    /// Which operation of its commit an error hits. Writes take turns: the last, the first, and
    /// one in the middle.
    fn nth(&self, operation: Operation, error: u64, rng: &mut impl RngExt) -> u32 {
        let writes = self
            .states
            .commit_writes
            .choose(rng)
            .filter(|_| operation == Operation::Write);
        match (writes, error % 3) {
            _ if operation == Operation::Rename => 1,
            (None, _) => rng.random_range(1..=USUAL_COMMIT_WRITES),
            (Some(writes), 1) => *writes,
            (Some(_), 2) => 1,
            (Some(writes), _) => writes.div_ceil(2),
        }
    }

    fn states_max(&self, space: &Space) -> u32 {
        let first = if space.target.is_library() { LIBRARY_STATES } else { SERVER_STATES };
        let states = if self.most == 0 { first } else { self.most.max(first / 2) };
        states.try_into().unwrap_or(u32::MAX)
    }
}

/// A failure under a promised class is no reason to stop, since the search goes past it.
fn is_open(space: &Space, lessons: &Lessons, classes: &[ClassId]) -> bool {
    classes.iter().all(|id| {
        !lessons.closed.contains(id)
            && (space.classes[*id].is_promised || !lessons.broken.contains(id))
    })
}

/// Those of faults on one node. Of classes for different settings, the promised one.
fn classes_of(
    space: &Space,
    faults: impl IntoIterator<Item = Request>,
    nodes: usize,
) -> Vec<ClassId> {
    let class = |what: Request| {
        let hit = Hit {
            what: &what,
            nodes: &[NodeId(0)],
            topology: &space.target.topology(nodes),
        };
        let all = space.classes.all_of(&hit).into_iter();
        all.min_by_key(|it| !space.classes[*it].is_promised)
    };
    faults.into_iter().filter_map(class).collect()
}

fn check(space: &Space, draft: &Draft) -> Result<(), String> {
    let plan = space.combination(draft, 0, 1).case.outline();
    let plan = plan.map_err(|error| error.to_string())?;
    backend::check_faults(&plan).map_err(|error| error.to_string())?;
    backend::crash_states::check(&plan, &space.target)
}

/// Fails if a cluster cannot have crash states.
pub(crate) fn check_cluster(space: &Space) -> Result<(), String> {
    check(space, &tours::example(space)?)
}

/// The workloads in which a lone node can have crash states, or else the reason why none can.
pub(crate) fn workloads(space: &Space) -> Result<Vec<&str>, String> {
    let mut problem = format!("{} needs a target that can run on one node", FAMILY.name);
    let mut all = Vec::new();
    for workload in space
        .matrix
        .workloads
        .iter()
        .filter(|_| space.sizes().contains(&1))
    {
        let draft = TURNS[0].draft(space, workload, &CrashStates::default(), 1, None);
        match check(space, &draft) {
            Ok(()) => all.push(workload.as_str()),
            Err(why) => problem = why,
        }
        // A server has time for few states, which are best spent on a read of all its data.
        if all == FIRST_WORKLOADS[..1] && !space.target.is_library() {
            break;
        }
    }
    if all.is_empty() { Err(problem) } else { Ok(all) }
}

fn placed(space: &Space, fault: Request) -> Request {
    if fault.is_open() { fault.on(space.place(NodeId(0))) } else { fault }
}

fn at_operation(space: &Space, fault: Request, operation: Operation, nth: u32) -> Entry {
    let event = FileEvent {
        side: Side::Before,
        operation,
        pattern: "*".to_owned(),
    };
    let trigger = Trigger {
        nth,
        ..Trigger::new(Event::File(event), 1)
    };
    Entry::triggered(placed(space, fault), trigger)
}

impl fmt::Display for Turn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Turn::Plain(Variant::Controls) => f.write_str("ignored syncs"),
            // Under the label of a cluster's states, they would lose each tie to the other turns.
            Turn::Plain(variant) => write!(f, "{} alone", variant.power_cut().family()),
            Turn::After(operation, failure) => {
                write!(f, "{} at a {operation}", fail_once(*failure))
            }
            Turn::AfterKill => f.write_str("after a kill"),
        }
    }
}

impl Turn {
    /// Only strict states show that the failed sync of a directory was ignored.
    fn variant(self, space: &Space) -> Variant {
        let strict = || classes_of(space, [Variant::Strict.power_cut()], 1);
        let is_promised = |id: &ClassId| space.classes[*id].is_promised;
        match self {
            Turn::Plain(variant) => variant,
            Turn::After(Operation::Sync, Failure::Io) if strict().iter().any(is_promised) => {
                Variant::Strict
            }
            _ => Variant::Usual,
        }
    }

    fn has_dense_errors(self, space: &Space) -> bool {
        space.target.is_library()
            && matches!(
                self,
                Turn::After(Operation::Read | Operation::Write, Failure::Io)
            )
    }

    fn classes(self, space: &Space) -> Vec<ClassId> {
        let error =
            if let Turn::After(_, failure) = self { Some(fail_once(failure)) } else { None };
        classes_of(
            space,
            [self.variant(space).power_cut()].into_iter().chain(error),
            1,
        )
    }

    /// Controls go through the states once for each class of file, and errors often show at once.
    fn states(self, space: &Space, states_max: u32, kinds_max: Option<u32>) -> Entry {
        let is_full = matches!(self, Turn::Plain(it) if it != Variant::Controls);
        let variant = self.variant(space);
        let states = match kinds_max {
            Some(most) => variant.by_kind(most),
            None if is_full => variant.action(states_max),
            None => variant.action(states_max.div_ceil(3)),
        };
        Entry::new(Request::of_action(states)).at_ms(0).for_ms(1)
    }

    /// With `kinds_max`, it has all maintenance, and tries one state of each kind.
    fn draft(
        self,
        space: &Space,
        workload: &str,
        so_far: &CrashStates,
        seed: u64,
        kinds_max: Option<u32>,
    ) -> Draft {
        let rng = &mut Seed(seed).stream("campaign", 0);
        let mut entries = vec![self.states(space, so_far.states_max(space), kinds_max)];
        let is_dense = self.has_dense_errors(space);
        let mut length_ms = if is_dense { DENSE_LOAD_MS } else { LOAD_MS };
        let sparse_ms = LOAD_MS / (ERRORS_PER_ROUND + 1);
        let step_ms = if is_dense { DENSE_STEP_MS } else { sparse_ms };
        let fault = match self {
            Turn::Plain(Variant::Strict) => "strict crash states",
            Turn::Plain(_) => "crash states",
            Turn::After(operation, failure) => {
                let round = Duration::from_millis(ERRORS_PER_ROUND * step_ms);
                entries.extend((1..=ERRORS_PER_ROUND).map(|it| {
                    let nth = so_far.nth(operation, it, rng);
                    Entry {
                        every: is_dense.then_some(round),
                        ..at_operation(space, fail_once(failure), operation, nth)
                            .at_ms(it * step_ms - step_ms / 2)
                            .within_ms(step_ms - 1)
                    }
                }));
                "crash states after errors"
            }
            Turn::AfterKill => {
                entries.push(
                    at_operation(
                        space,
                        Request::of(&KILL),
                        Operation::Sync,
                        rng.random_range(1..=8),
                    )
                    .at_ms(LOAD_MS / 4),
                );
                "crash states after a kill"
            }
        };
        let is_stressed = kinds_max.is_some() || so_far.recordings < TURNS.len() || rng.random();
        let mut works = space.maintenance(workload, 1);
        if kinds_max.is_none() {
            works = Vec::from_iter(works.choose(rng).cloned());
        }
        let times = (LOAD_MS / 2..).step_by(MAINTENANCE_MS as usize);
        for (work, at_ms) in works.into_iter().zip(times) {
            let entry = Entry::new(placed(space, work));
            entries.push(entry.at_ms(at_ms).for_ms(sparse_ms));
            length_ms = length_ms.max(at_ms + MAINTENANCE_MS);
        }
        Draft {
            settings: if is_stressed {
                space.full_stress(workload)
            } else {
                space.stress(workload, rng)
            },
            load: if space.target.is_library() { Load::Heavy } else { Load::Usual },
            schedule: Script { entries },
            fault: fault.to_owned(),
            length_ms,
            ..Draft::new(Strategy::CrashStates, workload, 1)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::series::campaign::ledger::Ledger;

    #[test]
    fn a_cluster_that_starts_slowly_gets_fewer_rejoins() {
        let rejoins = |fastest_start_ms| {
            let states = CrashStates {
                fastest_start_ms,
                ..CrashStates::default()
            };
            states.rejoins_in(Duration::from_secs(300))
        };
        assert_eq!([None, Some(500), Some(20_000)].map(rejoins), [50, 50, 5]);
    }

    #[test]
    fn a_lone_node_begins_with_power_cuts_even_after_those_of_a_cluster() {
        let mut space = Space::of_built_in("etcd");
        space.with_crash_states = vec!["set".to_owned()];
        let mut ledger = Ledger::default();
        ledger.begin(0, &["cluster".to_owned(), "power".to_owned()]);
        let lone = Lone {
            space: &space,
            lessons: &Lessons::default(),
            passes: None,
            seed: 1,
            time: Duration::from_secs(100),
        };
        let choice = ledger.choice().with("alone");
        let draft = CrashStates::default().next(&lone, &choice).unwrap();
        assert!(draft.schedule.to_string().starts_with("crash-states=24 "));
    }
}
