//! Narrows the time window in which each event can have happened. An event cannot happen before its
//! predecessors or after its successors. The order of each key's versions gives further bounds.

use super::polygraph::Polygraph;
use super::versions::{NOBODY, Versions};
use crate::check::budget::{Exhausted, Meter};
use crate::graph::topology::Topology;
use crate::history::sorting::sort_ids;

const ROUNDS_MAX: usize = 8;

/// Stop when a round narrows fewer than one window in this many.
const NARROWED_SHARE: usize = 8;

#[derive(Debug, Clone)]
pub(super) struct Windows {
    pub earliest: Vec<u32>,
    pub latest: Vec<u32>,
}

impl Windows {
    /// Narrows the windows in rounds. Each round recomputes the versions' time bounds (zones).
    pub fn narrow(
        &mut self,
        polygraph: &Polygraph,
        versions: &mut Versions,
        topology: &Topology,
        meter: &mut Meter,
    ) -> Result<(), Exhausted> {
        for _ in 0..ROUNDS_MAX {
            topology.greatest(&mut self.earliest);
            topology.least(&mut self.latest);
            versions.measure(polygraph, &self.earliest, &self.latest);
            let narrowed = self.apply(polygraph, versions, meter)?;
            if narrowed * NARROWED_SHARE < versions.found.len() {
                break;
            }
        }
        Ok(())
    }

    /// Applies the rule that all accesses to a version precede the write of any later version.
    /// Returns the number of bounds that changed.
    fn apply(
        &mut self,
        polygraph: &Polygraph,
        versions: &Versions,
        meter: &mut Meter,
    ) -> Result<usize, Exhausted> {
        let all = polygraph.accesses.all();
        let commit = |number: u32| polygraph.events_of(all[number as usize].txn)[1] as usize;
        let mut narrowed = 0;
        // For each version, the time by which all its accesses must have happened.
        let mut through = vec![u32::MAX; all.len()];
        let mut starting = Vec::new();
        for key in 0..polygraph.accesses.keys() {
            let finishing = versions.finishing(key);
            starting.clear();
            starting.extend_from_slice(finishing);
            sort_ids(&mut starting, |number| {
                versions.zones[number as usize].start
            });
            let mut before = Best::new(0, u32::gt);
            let mut finished = finishing.iter().peekable();
            for number in &starting {
                meter.step(0)?;
                let start = versions.zones[*number as usize].start;
                let is_before = |other: &&u32| versions.zones[**other as usize].finish < start;
                while let Some(other) = finished.next_if(is_before) {
                    before.take(*other, versions.zones[*other as usize].start);
                }
                let earliest = &mut self.earliest[commit(*number)];
                narrowed += usize::from(*earliest < before.excluding(*number));
                *earliest = before.excluding(*number).max(*earliest);
            }
            let mut after = Best::new(u32::MAX, u32::lt);
            let mut started = starting.iter().rev().peekable();
            for number in finishing.iter().rev() {
                let finish = versions.zones[*number as usize].finish;
                let is_after = |other: &&u32| versions.zones[**other as usize].start > finish;
                while let Some(other) = started.next_if(is_after) {
                    after.take(*other, self.latest[commit(*other)]);
                }
                through[*number as usize] = after.excluding(*number);
            }
        }
        for (number, access) in all.iter().enumerate() {
            let [snapshot, commit] = polygraph.events_of(access.txn);
            let found = through.get(versions.found[number] as usize);
            for (event, bound) in [(snapshot, found), (commit, Some(&through[number]))] {
                let latest = &mut self.latest[event as usize];
                let bound = bound.map_or(*latest, |bound| *bound.min(latest));
                narrowed += usize::from(bound < *latest);
                *latest = bound;
            }
        }
        Ok(narrowed)
    }
}

/// Tracks the best value, the version that it belongs to, and the second-best value.
struct Best {
    is_better: fn(&u32, &u32) -> bool,
    owner: u32,
    first: u32,
    second: u32,
}

impl Best {
    fn new(worst: u32, is_better: fn(&u32, &u32) -> bool) -> Best {
        Best {
            is_better,
            owner: NOBODY,
            first: worst,
            second: worst,
        }
    }

    fn take(&mut self, owner: u32, value: u32) {
        if (self.is_better)(&value, &self.first) {
            (self.owner, self.second, self.first) = (owner, self.first, value);
        } else if (self.is_better)(&value, &self.second) {
            self.second = value;
        }
    }

    /// The best value that does not belong to `owner`.
    fn excluding(&self, owner: u32) -> u32 {
        if owner == self.owner { self.second } else { self.first }
    }
}
