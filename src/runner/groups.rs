//! Follows the key groups of a workload with a grammar: what each has got, and what it has shown.

use std::collections::BTreeMap;
use std::time::Duration;

use faultbench_checkers::Value;
use faultbench_checkers::dumps::{self, LastingDifferences, Position};
use faultbench_workloads::Outcome;
use faultbench_workloads::grammar::{Dump, Generator, GrammarCall, Group, Operation, Remembered};
use parking_lot::Mutex;
use tokio::sync::RwLock;
use tokio::time::Instant;

use crate::topology::node::NodeId;

/// The Unix time at which the wall clocks are held at first.
const HELD_AT_NS: i64 = 2_000_000_000_000_000_000;
/// The longest pause between two dumps of a replica that lags.
pub(super) const REPLICA_PAUSE_MAX: Duration = Duration::from_secs(1);
const DUMP_BYTES_MAX: usize = 16 << 20;

pub(super) struct Groups {
    pub generator: Generator,
    /// A call of the load shares this, so that none overlaps a step of the clock.
    pub clock: RwLock<()>,
    has_replicas: bool,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    groups: BTreeMap<Group, Followed>,
    held_ns: Vec<i64>,
    /// The first dump of the group that no operation changes.
    empty: Option<Value>,
    lasting: LastingDifferences,
    /// The replicas have had all their time since the latest final dumps began.
    has_waited: bool,
}

struct Followed {
    made: MadeOnGroup,
    remembered: Remembered,
    /// The node and the time of its last operation.
    changed: (NodeId, Instant),
    /// The first dump of its latest state, if there are replicas to wait for.
    shown: Option<(Position, Value)>,
}

/// What a reference instance must repeat.
#[derive(Debug, Clone, Default)]
pub(crate) struct Made {
    pub groups: BTreeMap<Group, MadeOnGroup>,
    /// The wall clock's time at first, and after each step. Empty if the clock was not held.
    pub held_ns: Vec<i64>,
    pub lasting: LastingDifferences,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct MadeOnGroup {
    /// Each has the number of clock steps before it.
    pub answered: Vec<(usize, Operation)>,
    pub unknown: Option<(usize, Operation)>,
    pub dumps: Vec<Position>,
    /// The operations that had no effect, as they were sent.
    pub refused: Vec<(Position, Operation)>,
}

/// What the replicas of a group should come to show.
pub(super) enum Expected {
    Dump(Value),
    /// The group has changed since its last dump, through this node.
    AsThrough(NodeId),
    Unknown,
}

fn bytes(value: &Value) -> usize {
    1 + match value {
        Value::Map(entries) => entries.iter().map(|(key, it)| bytes(key) + bytes(it)).sum(),
        Value::List(items) | Value::Set(items) => items.iter().map(bytes).sum(),
        _ => value.as_name().map_or(0, str::len),
    }
}

impl State {
    fn clock_steps(&self) -> usize {
        self.held_ns.len().saturating_sub(1)
    }
}

impl Groups {
    pub fn new(generator: Generator, has_replicas: bool) -> Groups {
        Groups {
            generator,
            clock: RwLock::default(),
            has_replicas,
            state: Mutex::default(),
        }
    }

    fn followed(&self, node: NodeId) -> Followed {
        Followed {
            made: MadeOnGroup::default(),
            remembered: self.generator.remembered(),
            changed: (node, Instant::now()),
            shown: None,
        }
    }

    /// For the groups that had operations before this run began.
    pub fn add(&self, groups: &[Group], node: NodeId) {
        self.state
            .lock()
            .groups
            .extend(groups.iter().map(|it| (*it, self.followed(node))));
    }

    pub fn is_clock_held(&self) -> bool {
        !self.state.lock().held_ns.is_empty()
    }

    /// Calls `hold` with the clock's next time.
    pub fn advance_clock(
        &self,
        ms: u32,
        hold: impl FnOnce(i64) -> Result<(), String>,
    ) -> Result<(), String> {
        let held_ns = &mut self.state.lock().held_ns;
        let ns = held_ns
            .last()
            .unwrap_or(&HELD_AT_NS)
            .saturating_add(i64::from(ms) * 1_000_000);
        hold(ns).map(|()| held_ns.push(ns))
    }

    /// A planned call as it is sent, and the earliest time for that. `None` if it is left out.
    pub fn prepare(&self, call: &GrammarCall) -> Option<(GrammarCall, Option<Instant>)> {
        let (state, nothing) = (self.state.lock(), self.generator.remembered());
        let followed = state.groups.get(&call.group()?);
        let remembered = followed.map_or(&nothing, |it| &it.remembered);
        let filled = |it: &Operation| {
            remembered
                .fill(it)
                .filter(|it| !it.needs_clock || !state.held_ns.is_empty())
        };
        Some(match call {
            _ if followed.is_some_and(|it| it.made.unknown.is_some()) => return None,
            GrammarCall::Op(it) => (GrammarCall::Op(filled(it)?), None),
            GrammarCall::Admin(it) => (GrammarCall::Admin(filled(it)?), None),
            GrammarCall::Dump(it) => {
                let settled = followed?.changed.1 + self.generator.settle();
                (
                    GrammarCall::Dump(self.generator.dump(it.group, remembered)),
                    Some(settled),
                )
            }
            GrammarCall::ClockStepMs(_) => return None,
        })
    }

    /// Returns the outcome to record.
    pub fn note(&self, node: NodeId, call: &GrammarCall, outcome: Outcome) -> Outcome {
        let state = &mut *self.state.lock();
        let clock_steps = state.clock_steps();
        match (call, &outcome) {
            (GrammarCall::Op(operation), Outcome::Fail(_)) => {
                if let Some(Followed { made, .. }) = state.groups.get_mut(&operation.group) {
                    let operations = made.answered.len();
                    made.refused.push((
                        Position {
                            operations,
                            clock_steps,
                        },
                        operation.clone(),
                    ));
                    made.refused.dedup();
                }
            }
            (_, Outcome::Fail(_)) => {}
            (GrammarCall::Dump(_), Outcome::Ok(Some(it))) if bytes(it) > DUMP_BYTES_MAX => {
                return Outcome::ClientBroken(format!(
                    "a dump has more than {DUMP_BYTES_MAX} bytes; make each read of `dump` return \
                     only the data of its {}, or a hash of it",
                    dumps::GROUP
                ));
            }
            (GrammarCall::Dump(dump), Outcome::Ok(Some(responses))) => {
                self.note_dump(state, dump, || call.recorded(responses.clone()));
            }
            (GrammarCall::Op(operation), _) => {
                let it = state
                    .groups
                    .entry(operation.group)
                    .or_insert_with(|| self.followed(node));
                let made = (
                    clock_steps,
                    Operation {
                        sent: String::new(),
                        ..operation.clone()
                    },
                );
                it.changed = (node, Instant::now());
                match &outcome {
                    _ if it.made.unknown.is_some() => {}
                    Outcome::Ok(Some(responses)) => {
                        it.remembered.note(operation, responses);
                        it.made.answered.push(made);
                    }
                    _ => it.made.unknown = Some(made),
                }
            }
            _ => {}
        }
        outcome
    }

    fn note_dump(&self, state: &mut State, dump: &Dump, recorded: impl Fn() -> Value) {
        let (clock_steps, ignore) = (state.clock_steps(), &self.generator.grammar.ignore);
        if dump.group == Group::EMPTY && self.has_replicas {
            let first = state.empty.get_or_insert_with(&recorded);
            state.lasting.add_fields(ignore, [first, &recorded()]);
        }
        let followed = state.groups.get_mut(&dump.group);
        let Some(followed) = followed.filter(|own| own.made.unknown.is_none()) else {
            return;
        };
        let position = Position {
            operations: followed.made.answered.len(),
            clock_steps,
        };
        if followed.made.dumps.last() != Some(&position) {
            followed.made.dumps.push(position);
            followed.shown = self.has_replicas.then(|| (position, recorded()));
        } else if let Some((_, shown)) = followed.shown.as_ref().filter(|_| !dump.is_local) {
            state.lasting.add_fields(ignore, [shown, &recorded()]);
        }
    }

    /// Those with an operation of unknown outcome come last, when the replicas have caught up.
    pub fn all(&self) -> Vec<Group> {
        let state = self.state.lock();
        let those = |is_known| {
            state
                .groups
                .iter()
                .filter(move |it| it.1.made.unknown.is_none() == is_known)
        };
        those(true).chain(those(false)).map(|it| *it.0).collect()
    }

    pub fn with_unknown_outcome(&self) -> Vec<Group> {
        let state = self.state.lock();
        let unknown = state
            .groups
            .iter()
            .filter(|(_, followed)| followed.made.unknown.is_some());
        unknown.map(|(group, _)| *group).collect()
    }

    pub fn dump(&self, group: Group) -> Dump {
        self.generator
            .dump(group, &self.state.lock().groups[&group].remembered)
    }

    pub fn expected(&self, group: Group) -> Expected {
        let state = self.state.lock();
        let it = &state.groups[&group];
        let now = Position {
            operations: it.made.answered.len(),
            clock_steps: state.clock_steps(),
        };
        match &it.shown {
            _ if !self.has_replicas || it.made.unknown.is_some() => Expected::Unknown,
            Some((position, dump)) if *position == now => Expected::Dump(dump.clone()),
            _ => Expected::AsThrough(it.changed.0),
        }
    }

    pub fn begin_final_dumps(&self) {
        self.state.lock().has_waited = false;
    }

    /// Whether to read again, because these copies differ and their replicas may still catch up.
    pub fn must_wait(&self, copies: &[&Value], waited: Duration, deadline: Duration) -> bool {
        let (state, ignore) = (&mut *self.state.lock(), &self.generator.grammar.ignore);
        let pairs = copies.array_windows();
        if pairs
            .clone()
            .all(|pair| state.lasting.explain(ignore, *pair))
        {
            return false;
        }
        state.has_waited |= waited >= self.generator.replica_lag(deadline);
        if state.has_waited {
            pairs.for_each(|pair| state.lasting.add_all(ignore, *pair));
        }
        !state.has_waited
    }

    /// The operations of unknown outcome with their nodes, ready to be sent again. Those of the
    /// newest groups come first.
    pub fn unknown(&self) -> Vec<(NodeId, Operation)> {
        let state = self.state.lock();
        let of_group = |it: &Followed| {
            Some((
                it.changed.0,
                it.remembered.fill(&it.made.unknown.as_ref()?.1)?,
            ))
        };
        state.groups.values().rev().filter_map(of_group).collect()
    }

    pub fn take_made(&self) -> Made {
        let State {
            groups,
            held_ns,
            lasting,
            ..
        } = std::mem::take(&mut *self.state.lock());
        Made {
            groups: groups
                .into_iter()
                .map(|(group, it)| (group, it.made))
                .collect(),
            held_ns,
            lasting,
        }
    }
}
