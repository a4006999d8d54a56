//! Arranges a grammar's operations into a load.
//!
//! A group is idle between two dumps for most of the run. So whenever a fault comes, nearly all
//! groups are compared across it, and neither side has to wait for the other.
//!
//! Faults wait for a burst, so its groups are dumped only at its end, and again after the fault.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

use proptest::prelude::*;
use proptest::test_runner::TestRng;

use super::expansion::{Random, Swarm};
use super::generator::{GROUPS_MAX, Generator};
use crate::call::grammar::{GrammarCall, Group};

const VISITS_PER_GROUP_MAX: u32 = 4;
/// The share of visits that go to a new group, in the first quarter of the load and after it. Most
/// groups thus get operations on both sides of a fault, which shows state that no dump has.
const NEW_GROUPS_PERCENT: [u32; 2] = [75, 15];
const NEW_GROUPS_IN_BURST_PERCENT: u32 = 30;
const BURSTS_WITH_CLOCK_STEP_PERCENT: u32 = 60;
const OPERATIONS_PER_VISIT_MAX: usize = 24;
const VISITS_PER_ADMIN_ACTION: u32 = 16;
const CLOCK_STEPS_MAX: u32 = 3;
const DROPPED_BY_RUN_PERCENT: u32 = 10;
/// Groups take these in turn. With `None`, a group also keeps what its run has dropped, which may
/// be the only operation that writes.
const DROPPED_BY_GROUP_PERCENT: [Option<u32>; 4] = [Some(50), None, Some(20), Some(0)];
const LOAD_BYTES_MAX: usize = 1 << 30;

/// Each call with the number of its client.
type Load = Vec<(usize, GrammarCall)>;

#[derive(Default)]
struct Client {
    /// The rest of its visit to a group.
    due: VecDeque<GrammarCall>,
    open: Vec<OpenGroup>,
}

/// A group that may get more operations.
struct OpenGroup {
    group: Group,
    swarm: Swarm,
    visits: u32,
}

struct Drawing<'a> {
    generator: &'a Generator,
    rng: TestRng,
    swarm: Swarm,
    groups: u32,
    last_unique: u64,
    bytes: usize,
    /// The groups that the last burst has changed, each with its client.
    changed: BTreeMap<Group, usize>,
}

fn dropped_percent(group: Group) -> Option<u32> {
    DROPPED_BY_GROUP_PERCENT[group.0 as usize % DROPPED_BY_GROUP_PERCENT.len()]
}

impl Generator {
    /// A load of `count` calls. It is an error if the load exceeds a limit.
    pub fn load(&self, count: u64, clients: usize) -> BoxedStrategy<Result<Load, String>> {
        self.load_with_bursts(count, clients, Vec::new())
    }

    /// The same, if the calls at these positions are due at once.
    #[doc(hidden)]
    pub fn load_with_bursts(
        &self,
        count: u64,
        clients: usize,
        bursts: Vec<Range<u64>>,
    ) -> BoxedStrategy<Result<Load, String>> {
        let generator = self.clone();
        let draw = move |(), mut rng| {
            let mut drawing = Drawing {
                generator: &generator,
                swarm: Swarm::dropping(DROPPED_BY_RUN_PERCENT).for_all(&generator.rules, &mut rng),
                groups: 0,
                last_unique: 0,
                bytes: 0,
                changed: BTreeMap::new(),
                rng,
            };
            drawing.load(count, clients, &bursts)
        };
        Just(()).prop_perturb(draw).boxed()
    }
}

impl Drawing<'_> {
    fn load(&mut self, count: u64, clients: usize, bursts: &[Range<u64>]) -> Result<Load, String> {
        let steps_ms = &self.generator.grammar.clock_steps_ms;
        let steps =
            if steps_ms.is_empty() { 0 } else { self.rng.random_range(1..=CLOCK_STEPS_MAX) };
        let steps = Vec::from_iter((0..steps).map(|_| self.rng.random_range(0..=count)));
        // In a short load, the visits must be short enough for the first dumps to come early.
        let operations_max = (count as usize / clients / 8).clamp(2, OPERATIONS_PER_VISIT_MAX);
        let mut all = Vec::from_iter((0..clients).map(|_| Client::default()));
        let mut load = Vec::new();
        while load.len() < count as usize {
            let (n, at) = (load.len() as u64, load.len() % clients);
            if let Some(burst) = bursts.iter().find(|burst| burst.contains(&n)) {
                load.extend(self.burst(&mut all, (burst.end.min(count) - n) as usize));
            } else {
                if all[at].due.is_empty() {
                    let new_percent = NEW_GROUPS_PERCENT[usize::from(n >= count / 4)];
                    self.visit(&mut all[at], new_percent, operations_max);
                }
                let call = if steps.contains(&n) {
                    self.clock_step()
                } else {
                    all[at].due.pop_front().expect("every visit has a dump")
                };
                load.push((at, call));
            }
            if self.groups >= GROUPS_MAX || self.bytes > LOAD_BYTES_MAX {
                return Err(format!(
                    "the plan has more than {GROUPS_MAX} groups or {LOAD_BYTES_MAX} bytes of \
                     operations; lower --rate or --time-limit"
                ));
            }
        }
        Ok(load)
    }

    fn clock_step(&mut self) -> GrammarCall {
        let steps_ms = &self.generator.grammar.clock_steps_ms;
        GrammarCall::ClockStepMs(steps_ms[self.rng.random_range(0..steps_ms.len())])
    }

    /// Dumps what the last burst has changed, changes groups, may advance the clock, and dumps
    /// those groups. Data may thus expire between a write and the recovery that replays it.
    fn burst(&mut self, clients: &mut [Client], count: usize) -> Load {
        let dump = |(group, client): (&Group, &usize)| (*client, GrammarCall::dump(*group));
        let mut load = Vec::from_iter(self.changed.iter().map(dump).take(count / 2));
        self.changed.clear();
        let operations_max = (count / clients.len() / 2).clamp(2, OPERATIONS_PER_VISIT_MAX);
        // Later operations can hide a wrong one, so no group is visited twice before a fault.
        let mut visited = Vec::new();
        // A visit may have nothing but dumps, so the number of turns has a limit.
        for at in (0..clients.len()).cycle().take(8 * count) {
            let room = count - load.len() - self.changed.len();
            if room < 3 || self.groups >= GROUPS_MAX || self.bytes > LOAD_BYTES_MAX {
                break;
            }
            if clients[at].due.is_empty() {
                let client = &mut clients[at];
                let is_changed = |open: &mut OpenGroup| self.changed.contains_key(&open.group);
                visited.extend(
                    client
                        .open
                        .extract_if(.., is_changed)
                        .map(|open| (at, open)),
                );
                self.visit(client, NEW_GROUPS_IN_BURST_PERCENT, operations_max);
            }
            match clients[at].due.pop_front() {
                Some(GrammarCall::Op(operation)) => {
                    self.changed.insert(operation.group, at);
                    load.push((at, GrammarCall::Op(operation)));
                }
                Some(admin @ GrammarCall::Admin(_)) => load.push((at, admin)),
                _ => {}
            }
        }
        for (at, open) in visited {
            clients[at].open.push(open);
        }
        let has_clock = !self.generator.grammar.clock_steps_ms.is_empty();
        if has_clock && self.rng.random_ratio(BURSTS_WITH_CLOCK_STEP_PERCENT, 100) {
            load.push((0, self.clock_step()));
        }
        load.extend(self.changed.iter().map(dump));
        // No dump of this group is ever sent.
        load.resize(count, (0, GrammarCall::dump(Group::EMPTY)));
        load
    }

    fn visit(&mut self, client: &mut Client, new_percent: u32, operations_max: usize) {
        let generator = self.generator;
        let comes_back = !client.open.is_empty() && !self.rng.random_ratio(new_percent, 100);
        let (mut open, first) = if comes_back {
            let open = client
                .open
                .swap_remove(self.rng.random_range(0..client.open.len()));
            client.due.push_back(GrammarCall::dump(open.group));
            (open, &[][..])
        } else {
            self.groups += 1;
            let swarm = Swarm::dropping(dropped_percent(Group(self.groups)).unwrap_or(0));
            (
                OpenGroup {
                    group: Group(self.groups),
                    swarm,
                    visits: 0,
                },
                &generator.first[..],
            )
        };
        let count = self.rng.random_range(1..=operations_max);
        let admin = generator
            .admin
            .filter(|_| self.rng.random_ratio(1, VISITS_PER_ADMIN_ACTION));
        let mut whole = Swarm::default();
        let mut random = Random {
            rng: &mut self.rng,
            of_run: if dropped_percent(open.group).is_some() {
                &mut self.swarm
            } else {
                &mut whole
            },
            of_group: &mut open.swarm,
            last_unique: &mut self.last_unique,
        };
        let mut draw = |rule| {
            let drawn = generator.operation(rule, open.group, &mut random);
            drawn.inspect(|it| self.bytes += it.text.len())
        };
        let rules = first
            .iter()
            .copied()
            .chain(std::iter::repeat_n(generator.ops, count));
        client
            .due
            .extend(rules.filter_map(&mut draw).map(GrammarCall::Op));
        client.due.push_back(GrammarCall::dump(open.group));
        client
            .due
            .extend(admin.and_then(draw).map(GrammarCall::Admin));
        open.visits += 1;
        client
            .open
            .extend((open.visits < VISITS_PER_GROUP_MAX).then_some(open));
    }
}
