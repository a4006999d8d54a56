//! Computes the commit-order constraints for the read-committed and read-atomic levels.
//!
//! Both levels intersect a transaction's read set with the write set of each visible transaction.
//! Iterating over the smaller set gives O(n^1.5) for n operations (AWDIT, §4).

use super::Level;
use crate::check::budget::{Exhausted, Meter};
use crate::history::sorting::{sort_by_number, sort_pairs};
use crate::sessions::causal::constraint::Constraint;
use crate::sessions::causal::convergence::Overwritten;
use crate::sessions::causal::history::{History, INIT, Read, UnitId};

/// An axiom's requirements on the commit order.
#[derive(Debug, Default)]
pub struct Demands {
    /// Sorted.
    pub constraints: Vec<Constraint>,
    /// Reads that returned the initial value although a write was visible. No order explains them.
    pub impossible: Vec<Overwritten>,
}

/// The first and last read of a key by one transaction.
#[derive(Clone, Copy)]
struct Reading {
    /// The transaction that made the reads. Entries are never cleared, so an entry is stale unless
    /// `unit` is the current transaction.
    unit: UnitId,
    first: u32,
    last: u32,
}

/// Indexes a transaction's reads by key.
fn note_reads(reading: &mut [Reading], unit: UnitId, reads: &[Read]) {
    for (at, read) in (0..).zip(reads) {
        let noted = &mut reading[read.key as usize];
        if noted.unit != unit {
            (noted.unit, noted.first) = (unit, at);
        }
        noted.last = at;
    }
}

impl Demands {
    /// Requires `before` to precede the source of `read`.
    #[inline]
    fn add(&mut self, unit: UnitId, read: &Read, before: UnitId) {
        if read.source == INIT {
            self.impossible.push(Overwritten {
                unit,
                key: read.key,
                source: INIT,
                newer: before,
            });
        } else if read.source != before {
            self.constraints.push(Constraint {
                after: read.source,
                before,
                because: unit,
                key: read.key,
            });
        }
    }

    fn sorted(mut self) -> Demands {
        self.constraints.sort_unstable();
        self.constraints
            .dedup_by_key(|constraint| (constraint.after, constraint.before));
        sort_by_number(&mut self.impossible, |read| read.unit.into());
        self
    }
}

/// Collects the constraints for read-committed or read-atomic, as defined in the parent module.
pub fn demands(history: &History, level: Level, meter: &mut Meter) -> Result<Demands, Exhausted> {
    let is_committed = level == Level::ReadCommitted;
    let unread = Reading {
        unit: INIT,
        first: 0,
        last: 0,
    };
    let mut reading = vec![unread; history.keys()];
    let mut found = Demands::default();
    let mut sources: Vec<(UnitId, u32)> = Vec::new();
    // Visit transactions in time order, so that the writers they read from are in the CPU cache.
    let mut units: Vec<UnitId> = (0..history.units() as UnitId).collect();
    sort_by_number(&mut units, |unit| history.turn(*unit));
    for unit in units {
        meter.step((found.constraints.len() * size_of::<Constraint>()) as u64)?;
        let reads = history.reads(unit);
        note_reads(&mut reading, unit, reads);
        sources.clear();
        let all = reads.iter().zip(0u32..);
        sources.extend(
            all.map(|(read, at)| (read.source, at))
                .filter(|(s, _)| *s != INIT),
        );
        sort_pairs(&mut sources);
        sources.dedup_by_key(|(source, _)| *source);
        for (source, at) in &sources {
            meter.step(0)?;
            let since = if is_committed { at + 1 } else { 0 };
            overlap(history, &reading, unit, *source, since, &mut found);
        }
    }
    if !is_committed {
        own_writers(history, &mut found, meter)?;
    }
    Ok(found.sorted())
}

/// Requires each read to return its session's last write to the key, or a newer write.
fn own_writers(history: &History, found: &mut Demands, meter: &mut Meter) -> Result<(), Exhausted> {
    let mut own: Vec<(u32, UnitId)> = vec![(INIT, INIT); history.keys()];
    for unit in 0..history.units() as UnitId {
        meter.step((found.constraints.len() * size_of::<Constraint>()) as u64)?;
        let session = history.session_of(unit);
        for read in history.reads(unit) {
            let (of, before) = own[read.key as usize];
            if of == session {
                found.add(unit, read, before);
            }
        }
        for write in history.writes(unit) {
            own[write.key as usize] = (session, unit);
        }
    }
    Ok(())
}

/// Scans the reads of `unit`, starting at index `since`. Adds a constraint for each read whose key
/// was written by `writer`.
fn overlap(
    history: &History,
    reading: &[Reading],
    unit: UnitId,
    writer: UnitId,
    since: u32,
    found: &mut Demands,
) {
    let reads = history.reads(unit);
    let writes = history.writes(writer);
    let mut add_key = |key: u32| {
        let noted = reading[key as usize];
        if noted.unit != unit || noted.last < since {
            return;
        }
        for read in &reads[noted.first.max(since) as usize..=noted.last as usize] {
            if read.key == key {
                found.add(unit, read, writer);
            }
        }
    };
    if writes.len() <= reads.len() {
        writes.iter().for_each(|write| add_key(write.key));
        return;
    }
    for (read, at) in reads.iter().zip(0u32..) {
        let key = read.key;
        let is_first = reading[key as usize].first == at;
        if is_first && history.writers(key).binary_search(&writer).is_ok() {
            add_key(key);
        }
    }
}
