//! Guesses an initial order of events by greedy simulation.
//!
//! An event can run once its known predecessors have run. A write must also wait for all readers of
//! the version that it overwrites, and for the writers of all older versions. Of the events that
//! can run, the one with the earliest deadline (latest possible time) goes first. If every event is
//! blocked, one runs anyway, and the search repairs the order later. The simulation is about as
//! cheap as a sort. For a correct store, its result is close to the real order.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use super::polygraph::{Form, Polygraph};
use super::versions::{NOBODY, Version, Versions};
use super::windows::Windows;
use crate::graph::Node;
use crate::graph::topology::Choose;

/// How many waiting events to wake per key, earliest deadline first. An event with a later deadline
/// is rarely the next to run.
const WOKEN_MAX: usize = 8;

#[derive(Debug)]
pub(super) struct Guess<'p, 'g> {
    polygraph: &'p Polygraph<'g>,
    /// The latest possible time of each event.
    deadlines: &'p [u32],
    versions: &'p Versions,
    /// The number of remaining readers of each version.
    left: Vec<u32>,
    /// These three fields are indexed by key. `top` is the current version. `holder` is the running
    /// transaction that will overwrite `top`. `written` is the length of the committed prefix of
    /// `finishing(key)`.
    top: Vec<Version>,
    holder: Vec<u32>,
    written: Vec<u32>,
    /// The events waiting to overwrite each key.
    parked: Vec<Queue>,
    /// Events that may be able to run.
    awake: Queue,
    /// Events that were blocked at some point. Some may have run since.
    kept: Queue,
    /// Ready waypoints. They access no key, so they never block.
    free: Vec<Node>,
    state: Vec<State>,
}

/// A min-heap of `deadline << 32 | event`. Packing makes comparisons branch-free.
type Queue = BinaryHeap<Reverse<u64>>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Early,
    Ready,
    Done,
}

impl<'p, 'g> Guess<'p, 'g> {
    pub fn new(
        polygraph: &'p Polygraph<'g>,
        windows: &'p Windows,
        versions: &'p Versions,
    ) -> Guess<'p, 'g> {
        let keys = polygraph.accesses.keys() as usize;
        let accesses = polygraph.accesses.all().len();
        Guess {
            polygraph,
            versions,
            left: versions.read_by.clone(),
            top: (accesses as u32..).take(keys).collect(),
            holder: vec![NOBODY; keys],
            written: vec![0; keys],
            parked: vec![Queue::new(); keys],
            awake: Queue::new(),
            kept: Queue::new(),
            free: Vec::new(),
            state: vec![State::Early; windows.latest.len()],
            deadlines: &windows.latest,
        }
    }

    fn parts(&self, event: Node) -> Option<(u32, bool, bool)> {
        let (txn, commits) = self.polygraph.txn_of(event)?;
        let reads = self.polygraph.form == Form::Serial || !commits;
        Some((txn, reads, commits))
    }

    /// Returns the key that blocks this event, if any.
    fn blocked(&self, event: Node) -> Option<u32> {
        let (txn, reads, commits) = self.parts(event)?;
        let polygraph = self.polygraph;
        if !commits && polygraph.form != Form::Snapshot {
            return None;
        }
        for number in polygraph.accesses.of_txn(txn) {
            let access = &polygraph.accesses.all()[*number as usize];
            if !access.writes {
                continue;
            }
            let top = self.top[access.key as usize];
            let own = u32::from(reads && self.versions.found[*number as usize] == top);
            let is_read = commits && self.left[top as usize] > own;
            let is_held = ![NOBODY, txn].contains(&self.holder[access.key as usize]);
            let is_early = self.is_early(access.key, *number);
            if is_read || is_held || is_early {
                return Some(access.key);
            }
        }
        None
    }

    /// Whether version `number` must wait for an earlier version to be written.
    fn is_early(&self, key: u32, number: u32) -> bool {
        let first = self
            .versions
            .finishing(key)
            .get(self.written[key as usize] as usize);
        let start = self.versions.zones[number as usize].start;
        let zone = |other: &u32| self.versions.zones[*other as usize];
        first.is_some_and(|other| *other != number && zone(other).finish < start)
    }

    fn run(&mut self, event: Node) {
        self.state[event as usize] = State::Done;
        let Some((txn, reads, commits)) = self.parts(event) else {
            return;
        };
        let polygraph = self.polygraph;
        for number in polygraph.accesses.of_txn(txn) {
            let access = &polygraph.accesses.all()[*number as usize];
            let key = access.key as usize;
            let found = self.versions.found[*number as usize];
            if reads && found != NOBODY {
                self.left[found as usize] -= 1;
            }
            if commits && access.writes {
                self.top[key] = *number;
                self.holder[key] = NOBODY;
                self.count_written(access.key);
            } else if reads && access.writes && polygraph.form == Form::Snapshot {
                self.holder[key] = txn;
            }
            self.wake(access.key);
        }
    }

    fn count_written(&mut self, key: u32) {
        let written = &mut self.written[key as usize];
        let rest = &self.versions.finishing(key)[*written as usize..];
        let is_written = |number: &&u32| {
            let access = &self.polygraph.accesses.all()[**number as usize];
            let [_, commit] = self.polygraph.events_of(access.txn);
            self.state[commit as usize] == State::Done
        };
        *written += rest.iter().take_while(is_written).count() as u32;
    }

    /// Wakes the events that may be able to overwrite `key`.
    fn wake(&mut self, key: u32) {
        let top = self.top[key as usize];
        match self.left[top as usize] {
            0 => {
                for _ in 0..WOKEN_MAX {
                    let Some(entry) = self.parked[key as usize].pop() else {
                        break;
                    };
                    self.awake.push(entry);
                }
            }
            // The last remaining reader may itself overwrite the version.
            1 => {
                let update = self.versions.updates[top as usize];
                if update != NOBODY {
                    let txn = self.polygraph.accesses.all()[update as usize].txn;
                    let [_, commit] = self.polygraph.events_of(txn);
                    self.enqueue(commit);
                }
            }
            _ => {}
        }
    }

    fn entry(&self, event: Node) -> Reverse<u64> {
        let deadline = self.deadlines[event as usize];
        Reverse(u64::from(deadline) << 32 | u64::from(event))
    }

    fn enqueue(&mut self, event: Node) {
        if self.state[event as usize] == State::Ready {
            self.awake.push(self.entry(event));
        }
    }
}

impl Choose for Guess<'_, '_> {
    fn ready(&mut self, event: Node) {
        if self.polygraph.txn_of(event).is_none() {
            self.free.push(event);
            return;
        }
        self.state[event as usize] = State::Ready;
        self.enqueue(event);
    }

    fn next(&mut self) -> Option<Node> {
        if let Some(event) = self.free.pop() {
            return Some(event);
        }
        while let Some(entry) = self.awake.pop() {
            let event = entry.0 as Node;
            if self.state[event as usize] != State::Ready {
                continue;
            }
            match self.blocked(event) {
                None => {
                    self.run(event);
                    return Some(event);
                }
                Some(key) => {
                    self.parked[key as usize].push(entry);
                    self.kept.push(entry);
                }
            }
        }
        while let Some(entry) = self.kept.pop() {
            let event = entry.0 as Node;
            if self.state[event as usize] == State::Ready {
                self.run(event);
                return Some(event);
            }
        }
        None
    }
}
