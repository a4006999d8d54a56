//! Vector clocks for histories of collections.

use super::history::{History, Read};
use super::own_order;
use crate::check::budget::{Exhausted, Meter};
use crate::graph::components::components;
use crate::graph::cycles::{Edge, shortest_of_any};
use crate::graph::{GraphBuilder, Kinds, WR, WW};

/// Defines which units (operations or transactions) are in a unit's past.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Past {
    /// Units that the session has read from, and their pasts. Used for writes-follow-reads.
    Read,
    /// The full causal past, which also includes the session's earlier units.
    Causal,
}

#[derive(Debug)]
pub(super) struct Clocks {
    sessions: usize,
    rows: Vec<u32>,
}

/// Finds the units that added the elements of `read`, and keeps the last one from each session.
pub(super) fn latest(history: &History, read: &Read) -> Vec<u32> {
    let mut units: Vec<u32> = history
        .shown(read)
        .iter()
        .map(|a| history.add(*a).unit)
        .collect();
    units.sort_unstable();
    let session = |unit: &u32| history.session_of(*unit);
    let same = units.chunk_by(|a, b| session(a) == session(b));
    same.filter_map(|same| same.last().copied()).collect()
}

/// Builds the graph of session order and reads-from.
pub(super) fn causality(history: &History) -> GraphBuilder {
    let mut builder = own_order::sessions(history);
    for read in history.data.reads.all() {
        for unit in latest(history, read) {
            builder.edge(unit, read.unit, WR);
        }
    }
    builder
}

/// Finds a cycle in the union of causal order and the element order of all lists.
pub(super) fn with_lists(
    history: &History,
    meter: &mut Meter,
) -> Result<Option<Vec<Edge>>, Exhausted> {
    let mut builder = causality(history);
    for read in history.data.reads.all() {
        meter.step(builder.bytes())?;
        for pair in history.shown(read).windows(2) {
            builder.edge(history.add(pair[0]).unit, history.add(pair[1]).unit, WW);
        }
    }
    shortest_of_any(&builder.build(), history.units() as u32, meter)
}

impl Clocks {
    /// The history's causal order must be acyclic.
    pub fn new(history: &History, past: Past, meter: &mut Meter) -> Result<Clocks, Exhausted> {
        let sessions = history.sessions();
        let held = (history.units() * sessions * size_of::<u32>()) as u64;
        meter.step(held)?;
        let order = components(&causality(history).build(), Kinds::MAX, meter)?.order();
        let mut clocks = Clocks {
            sessions,
            rows: vec![0; history.units() * sessions],
        };
        for unit in order {
            meter.step(held)?;
            let session = history.session_of(unit) as usize;
            let mut row = vec![0; sessions];
            if history.position(unit) > 1 {
                row.copy_from_slice(clocks.past(unit - 1));
                if past == Past::Causal {
                    row[session] = history.position(unit) - 1;
                }
            }
            for read in history.reads_of(unit) {
                for source in latest(history, read) {
                    clocks.learn(history, source, &mut row);
                }
            }
            let begin = unit as usize * sessions;
            clocks.rows[begin..begin + sessions].copy_from_slice(&row);
        }
        Ok(clocks)
    }

    /// Merges `unit` and its clock into `past`.
    pub fn learn(&self, history: &History, unit: u32, past: &mut [u32]) {
        for (known, more) in past.iter_mut().zip(self.past(unit)) {
            *known = (*known).max(*more);
        }
        let known = &mut past[history.session_of(unit) as usize];
        *known = (*known).max(history.position(unit));
    }

    pub fn past(&self, unit: u32) -> &[u32] {
        let begin = unit as usize * self.sessions;
        &self.rows[begin..begin + self.sessions]
    }
}
