//! Finds an acyclic assignment of a polygraph's choices, or proves that none exists.
//!
//! Cobra (Tan et al., OSDI 2020) and PolySI (Huang et al., VLDB 2023) generate all choices, prune
//! them and pass the rest to a solver. This search generates choices lazily instead:
//!
//! 1. Sort the events topologically ([`Topology`]), breaking ties by time.
//! 2. [`Replay`] that order. Generate a choice for each access that contradicts the order.
//! 3. Assign all choices forced by known edges. Solve the rest by conflict-driven clause learning
//!    (Marques-Silva & Sakallah 1999), where each cycle is a conflict.
//! 4. Repeat from step 2 with the updated order until the replay succeeds.
//!
//! A correct store mostly commits in time order, so few choices are ever generated.

mod trail;

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use rustc_hash::FxHashMap;

use super::clauses::{Clauses, Literal, literal};
use super::guess::Guess;
use super::polygraph::{INIT, Polygraph, WriterPair};
use super::refutation::{Refutation, Why};
use super::replay::Replay;
use super::versions::Versions;
use super::windows::Windows;
use crate::check::budget::{Exhausted, Meter};
use crate::graph::Node;
use crate::graph::topology::{GIVEN, Tagged, Topology};

/// How many times to guess an order. Each guess respects the choices forced in earlier rounds.
const GUESSES_MAX: u32 = 16;

/// The search guesses a new order if more than `1 / FORCED_SHARE` of the violated choices are
/// forced, which means that they have only one possible order.
const FORCED_SHARE: usize = 2;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Reason {
    Decided,
    Clause(u32),
}

#[derive(Debug, Clone, Copy)]
struct Known {
    value: bool,
    level: u32,
    reason: Reason,
}

/// Assigned literals that cannot all be true.
struct Conflict {
    literals: Vec<Literal>,
    cycle: Option<Vec<Tagged>>,
}

pub(crate) struct Search<'p, 'g> {
    polygraph: &'p Polygraph<'g>,
    topology: Topology,
    choices: Vec<WriterPair>,
    numbers: FxHashMap<WriterPair, u32>,
    known: Vec<Option<Known>>,
    /// For each choice, the order of its two writers to try first.
    phase: Vec<bool>,
    /// Whether the solver must assign each choice. An inactive choice is already satisfied.
    is_active: Vec<bool>,
    /// Each choice's position in the event order, used as its priority in `open`. Conflicts involve
    /// nearby choices, so deciding choices in this order keeps backjumps short.
    place: Vec<u32>,
    open: BinaryHeap<Reverse<(u32, u32)>>,
    clauses: Clauses,
    /// The assignments in order, as `(literal, number of edges before the assignment)`.
    trail: Vec<(Literal, u32)>,
    /// The trail offset of each decision level above 0.
    levels: Vec<u32>,
    propagated: usize,
    why: FxHashMap<u32, Why>,
    conflicts: u64,
    last_cycle: Vec<Tagged>,
    edges: Vec<Tagged>,
}

/// Solves a polygraph. `span` returns the earliest and latest possible time of an event.
pub(crate) fn decide(
    polygraph: &Polygraph,
    span: impl Fn(Node) -> [u32; 2],
    meter: &mut Meter,
) -> Result<Result<(), Refutation>, Exhausted> {
    let events = polygraph.events();
    let mut topology = Topology::new(events, &polygraph.known(), meter)?;
    if let Err(cycle) = topology.sort(&mut Vec::new(), meter)? {
        return Ok(Err(Refutation {
            cycle,
            ..Refutation::default()
        }));
    }
    let (earliest, latest) = (0..events).map(|event| span(event).into()).unzip();
    let mut windows = Windows { earliest, latest };
    let mut versions = Versions::new(polygraph, meter)?;
    let mut search = Search::new(polygraph, topology);
    let mut replay = Replay::new(polygraph);
    let mut guesses = GUESSES_MAX;
    loop {
        let held = polygraph.accesses.bytes() + replay.bytes() + search.bytes();
        meter.step(held)?;
        if guesses > 0 {
            windows.narrow(polygraph, &mut versions, &search.topology, meter)?;
            let mut guess = Guess::new(polygraph, &windows, &versions);
            if let Err(cycle) = search.topology.sort(&mut guess, meter)? {
                search.last_cycle = cycle;
                return Ok(Err(search.refutation()));
            }
            replay.renew();
        }
        search.topology.drain_moved(|event| replay.moved(event));
        let open = replay.open(&search.topology, meter)?;
        if open.is_empty() {
            return Ok(Ok(()));
        }
        let forced = search.trail.len();
        if !search.add(&open, meter)? {
            return Ok(Err(search.refutation()));
        }
        // Forced choices add edges that improve the next guess. If many choices were forced,
        // guessing again is cheaper than running the solver.
        if guesses > 0 && (search.trail.len() - forced) * FORCED_SHARE > open.len() {
            guesses -= 1;
            continue;
        }
        guesses = 0;
        search.activate(&open);
        if !search.solve(held, meter)? {
            return Ok(Err(search.refutation()));
        }
    }
}

impl<'p, 'g> Search<'p, 'g> {
    /// Builds a refutation from the last cycle and the forced choices it depends on.
    fn refutation(&self) -> Refutation {
        let held: Vec<Literal> = self.trail.iter().map(|(literal, _)| *literal).collect();
        Refutation {
            conflicts: self.conflicts,
            ..Refutation::new(&held, &self.why, &self.last_cycle, &self.choices)
        }
    }

    fn new(polygraph: &'p Polygraph<'g>, topology: Topology) -> Search<'p, 'g> {
        Search {
            polygraph,
            topology,
            choices: Vec::new(),
            numbers: FxHashMap::default(),
            known: Vec::new(),
            phase: Vec::new(),
            is_active: Vec::new(),
            place: Vec::new(),
            open: BinaryHeap::new(),
            clauses: Clauses::default(),
            trail: Vec::new(),
            levels: Vec::new(),
            propagated: 0,
            why: FxHashMap::default(),
            conflicts: 0,
            last_cycle: Vec::new(),
            edges: Vec::new(),
        }
    }

    fn bytes(&self) -> u64 {
        let per_choice = 2 * size_of::<WriterPair>() + size_of::<Option<Known>>() + 48;
        let choices = self.choices.len() * per_choice;
        self.topology.bytes() + self.clauses.bytes() + choices as u64
    }

    fn value(&self, literal: Literal) -> Option<bool> {
        let known = self.known[literal as usize / 2]?;
        Some(known.value == (literal % 2 == 1))
    }

    fn level(&self) -> u32 {
        self.levels.len() as u32
    }

    /// Registers new choices and assigns any that are forced. Returns false if no solution exists.
    fn add(&mut self, open: &[(WriterPair, bool)], meter: &mut Meter) -> Result<bool, Exhausted> {
        for (choice, side) in open {
            let number = self.choices.len() as u32;
            if *self.numbers.entry(*choice).or_insert(number) != number {
                continue;
            }
            self.choices.push(*choice);
            self.known.push(None);
            self.place.push(0);
            self.clauses.add_choice();
            self.phase.push(*side);
            self.is_active.push(false);
            if choice.one == INIT {
                // The initial value must come first. Backtrack, because `prune` can force that only
                // at level 0. The assignment is consistent, so no conflict can result.
                self.back_to(0, meter)?;
            }
            // Prune only at level 0. At higher levels, a cycle may depend on a tentative decision.
            if self.level() == 0 && !self.prune(number, *choice, meter)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Queues the violated choices for the solver.
    fn activate(&mut self, open: &[(WriterPair, bool)]) {
        for (choice, side) in open {
            let Some(number) = self.numbers.get(choice).copied() else {
                continue;
            };
            if !std::mem::replace(&mut self.is_active[number as usize], true) {
                self.phase[number as usize] = self.nearer(*choice, *side);
                let commit = |txn: u32| self.topology.place(self.polygraph.events_of(txn)[1]);
                let place = commit(choice.one).min(commit(choice.other));
                self.place[number as usize] = place;
                self.postpone(number);
            }
        }
    }

    /// Picks whichever order of the two writers changes the current event order less.
    fn nearer(&self, choice: WriterPair, side: bool) -> bool {
        let (first, second) = choice.side(side);
        if first == INIT {
            return side;
        }
        let mut edges = Vec::new();
        self.polygraph.edges(choice, side, GIVEN, &mut edges);
        let place = |node: Node| i64::from(self.topology.place(node));
        let Some(ahead) = edges.first() else {
            return side;
        };
        let behind = edges.iter().map(|edge| place(edge.from) - place(edge.to));
        let behind = behind.max().unwrap_or(0);
        let before = place(ahead.to) - place(ahead.from);
        debug_assert!(first != second);
        if behind <= before { side } else { !side }
    }

    /// If one order of the writers creates a cycle, forces the other. Returns false if both fail.
    fn prune(
        &mut self,
        number: u32,
        choice: WriterPair,
        meter: &mut Meter,
    ) -> Result<bool, Exhausted> {
        if choice.one == INIT {
            return self.force(literal(number, true), Why::Initial, meter);
        }
        for side in [true, false] {
            let refuted = literal(number, side);
            let mut edges = std::mem::take(&mut self.edges);
            self.polygraph.edges(choice, side, refuted, &mut edges);
            let mut cycle = None;
            for edge in &edges {
                if self.topology.place(edge.to) > self.topology.place(edge.from) {
                    continue;
                }
                if let Some(mut way) = self.topology.path(edge.to, edge.from, meter)? {
                    way.insert(0, *edge);
                    cycle = Some(way);
                    break;
                }
            }
            self.edges = edges;
            if let Some(cycle) = cycle {
                self.conflicts += 1;
                return self.force(refuted ^ 1, Why::Cycle(cycle), meter);
            }
        }
        Ok(true)
    }

    /// Queues an active choice for a later decision.
    fn postpone(&mut self, number: u32) {
        if self.is_active[number as usize] {
            self.open
                .push(Reverse((self.place[number as usize], number)));
        }
    }

    fn next_open(&mut self) -> Option<u32> {
        while let Some(Reverse((_, number))) = self.open.pop() {
            if self.known[number as usize].is_none() {
                return Some(number);
            }
        }
        None
    }
}
