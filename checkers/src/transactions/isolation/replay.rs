//! Replays transactions in a candidate order to find the accesses that contradict that order.
//!
//! Keys are replayed independently. A key with no contradictions is skipped until one of its events
//! moves.

use super::polygraph::{Form, INIT, NOTHING, Polygraph, WriterPair};
use crate::check::budget::{Exhausted, Meter};
use crate::graph::Node;
use crate::graph::topology::Topology;

/// How many missed writes to report per stale read. One is enough for the search to make progress,
/// but reporting more saves replays.
const BETWEEN_MAX: usize = 16;

#[derive(Debug)]
pub(crate) struct Replay<'p, 'g> {
    polygraph: &'p Polygraph<'g>,
    /// Whether each key must be replayed again.
    is_stale: Vec<bool>,
    /// For each access, the latest write to the same key before the transaction's snapshot. If the
    /// access writes, the entry changes at commit to the latest write before the commit.
    below: Vec<u32>,
    /// The current key's events, packed as `position << 32 | access`.
    events: Vec<u64>,
}

fn pack_event(place: u32, number: u32) -> u64 {
    u64::from(place) << 32 | u64::from(number)
}

/// A placeholder access id, meaning that the key has not been written yet.
const NO_ACCESS: u32 = u32::MAX;

impl<'p, 'g> Replay<'p, 'g> {
    pub fn new(polygraph: &'p Polygraph<'g>) -> Replay<'p, 'g> {
        Replay {
            polygraph,
            is_stale: vec![true; polygraph.accesses.keys() as usize],
            below: vec![NO_ACCESS; polygraph.accesses.all().len()],
            events: Vec::new(),
        }
    }

    pub fn bytes(&self) -> u64 {
        (self.is_stale.len() + self.below.len() * size_of::<u32>()) as u64
    }

    pub fn renew(&mut self) {
        self.is_stale.fill(true);
    }

    /// Schedules a replay of every key that the moved event accesses.
    pub fn moved(&mut self, event: Node) {
        if let Some((txn, _)) = self.polygraph.txn_of(event) {
            for number in self.polygraph.accesses.of_txn(txn) {
                let access = &self.polygraph.accesses.all()[*number as usize];
                self.is_stale[access.key as usize] = true;
            }
        }
    }

    /// Returns the choices that `order` violates, each with the current order of its two writers.
    pub fn open(
        &mut self,
        order: &Topology,
        meter: &mut Meter,
    ) -> Result<Vec<(WriterPair, bool)>, Exhausted> {
        let mut open = Vec::new();
        for key in 0..self.is_stale.len() as u32 {
            if self.is_stale[key as usize] {
                let before = open.len();
                self.run(key, order, &mut open, meter)?;
                self.is_stale[key as usize] = open.len() > before;
            }
        }
        open.sort_unstable();
        open.dedup();
        Ok(open)
    }

    fn run(
        &mut self,
        key: u32,
        order: &Topology,
        open: &mut Vec<(WriterPair, bool)>,
        meter: &mut Meter,
    ) -> Result<(), Exhausted> {
        let polygraph = self.polygraph;
        let is_serial = polygraph.form == Form::Serial;
        self.events.clear();
        for number in polygraph.accesses.of_key(key) {
            let access = &polygraph.accesses.all()[number as usize];
            let [snapshot, commit] = polygraph.events_of(access.txn);
            if !is_serial {
                self.events.push(pack_event(order.place(snapshot), number));
            }
            if is_serial || access.writes {
                self.events.push(pack_event(order.place(commit), number));
            }
        }
        self.events.sort_unstable();
        let mut top = NO_ACCESS;
        for at in 0..self.events.len() {
            meter.step(0)?;
            let number = self.events[at] as u32;
            let access = &polygraph.accesses.all()[number as usize];
            let [_, commit] = polygraph.events_of(access.txn);
            let commits = is_serial || self.events[at] == pack_event(order.place(commit), number);
            if is_serial || !commits {
                if access.source != NOTHING && self.writer(top) != access.source {
                    self.between(key, top, access.source, open);
                }
                self.below[number as usize] = top;
            }
            if commits && access.writes {
                let found = std::mem::replace(&mut self.below[number as usize], top);
                if found != top && polygraph.form == Form::Snapshot {
                    open.push(WriterPair::between(key, self.writer(top), access.txn));
                }
                top = number;
            }
        }
        Ok(())
    }

    fn writer(&self, number: u32) -> u32 {
        match number {
            NO_ACCESS => INIT,
            number => self.polygraph.accesses.all()[number as usize].txn,
        }
    }

    /// Adds a choice for each writer between `source` and `top`, newest first.
    fn between(&self, key: u32, top: u32, source: u32, open: &mut Vec<(WriterPair, bool)>) {
        let mut at = top;
        for _ in 0..BETWEEN_MAX {
            let writer = self.writer(at);
            if writer == source || at == NO_ACCESS {
                break;
            }
            open.push(WriterPair::between(key, source, writer));
            at = self.below[at as usize];
        }
    }
}
