//! Counts the acknowledged writes that a history has lost, whichever anomaly has shown that.
//!
//! A read misses a write if it began after the acknowledgment, and found something older. The write
//! is gone if no read has found it since, and if the last round of final reads misses it. One that
//! was replaced before those reads may have been only late. It counts if it was missed while no
//! fault was active, most nodes have missed such writes, and no write came back after a miss.

mod object;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use super::report::Report;
use super::steps::{self, Key};
use crate::history::events::Phase;
use crate::history::plural::counted;
use crate::{Op, OpType, Process, Value};
use object::{Object, Read};

const EXACT: &str = "lost_writes";
const AT_LEAST: &str = "lost_writes_min";
const LOST_WRITE: &str = "Lost write";

/// A number of acknowledged writes that are gone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LostWrites {
    pub count: u64,
    /// Later writes to a register, or to a sum, can hide further losses.
    pub is_exact: bool,
}

impl fmt::Display for LostWrites {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let bound = if self.is_exact { "" } else { "at least " };
        write!(f, "{bound}{}", counted(self.count, "acknowledged write"))
    }
}

#[derive(Default)]
struct Tally {
    objects: BTreeMap<Key, Object>,
    open: BTreeMap<Process, Invoked>,
    /// The final reads begin a round, and so does each restart after them. The load is round 0.
    round: u32,
    active_faults: u32,
    nodes: BTreeSet<String>,
}

struct Invoked {
    op: Op,
    round: u32,
    is_in_fault: bool,
    /// The position of each of its updates among those of the object.
    updates: Vec<(Key, usize)>,
}

impl Tally {
    fn take(&mut self, op: Op) {
        if op.process.client().is_none() {
            let field = |name| op.value.get(name).and_then(Value::as_name);
            self.round += u32::from(field("phase") == Some(Phase::FinalReads.name()));
            match field("event") {
                Some("begin") => self.active_faults += 1,
                Some("end") => self.active_faults = self.active_faults.saturating_sub(1),
                _ => {}
            }
        } else if op.kind == OpType::Invoke {
            self.invoke(op);
        } else if let Some(invoked) = self.open.remove(&op.process) {
            self.complete(&invoked, &op);
        }
    }

    fn invoke(&mut self, op: Op) {
        let mut updates = Vec::new();
        for (key, change) in steps::updates(&op) {
            let object = self.objects.entry(key.clone()).or_default();
            updates.push((key, object.begin(change, op.index)));
        }
        let invoked = Invoked {
            op,
            round: self.round,
            is_in_fault: self.active_faults > 0,
            updates,
        };
        self.open.insert(invoked.op.process.clone(), invoked);
    }

    fn complete(&mut self, invoked: &Invoked, op: &Op) {
        if op.kind == OpType::Ok {
            let node = op.node.as_ref().map(ToString::to_string);
            let read = Read {
                began: invoked.op.index,
                ended: op.index,
                round: invoked.round,
                is_in_fault: invoked.is_in_fault && invoked.round == 0,
                node: node.as_deref().unwrap_or_default(),
            };
            self.nodes.insert(read.node.to_owned());
            // A transaction reads its own updates.
            let is_own = |key: &Key| op.f == "txn" && invoked.updates.iter().any(|it| it.0 == *key);
            for reading in steps::readings(&invoked.op, op) {
                for (key, object) in self
                    .objects
                    .range_mut(reading.keys.clone())
                    .filter(|it| !is_own(it.0))
                {
                    object.read(reading.value(key), &read);
                }
            }
        }
        for (key, at) in &invoked.updates {
            if let Some(object) = self.objects.get_mut(key) {
                object.end(*at, op);
            }
        }
    }

    /// Also returns the completions of the reads that miss a register's lost write.
    fn lost(&self) -> (LostWrites, BTreeSet<u64>) {
        let objects = || self.objects.values();
        let missing = BTreeSet::from_iter(objects().flat_map(Object::nodes_that_missed));
        let trusts_load =
            2 * missing.len() > self.nodes.len() && !objects().any(|it| it.has_lagged);
        let (mut count, mut is_exact, mut reads) = (0, true, BTreeSet::new());
        for gone in objects().map(|it| it.gone(trusts_load)) {
            count += gone.count;
            is_exact &= gone.count == 0 || gone.is_exact;
            reads.extend(gone.reads);
        }
        (LostWrites { count, is_exact }, reads)
    }
}

impl Report {
    /// Reads the history of a run that has failed. `restarts_ns` are the times, in order, at which
    /// nodes were restarted after its final reads had begun.
    pub fn count_lost_writes(&mut self, history: impl Iterator<Item = Op>, restarts_ns: &[i64]) {
        let mut tally = Tally::default();
        let mut restarts = restarts_ns.iter().peekable();
        // Such an engine may lose what it has acknowledged and not flushed.
        for op in history.take_while(|_| self.checker != "buffered-storage") {
            while restarts.next_if(|ns| Some(**ns) <= op.time).is_some() {
                tally.round += 1;
            }
            tally.take(op);
        }
        let (lost, reads) = match tally.objects.is_empty() {
            true => (self.lost_by_checker(), BTreeSet::new()),
            false => tally.lost(),
        };
        if lost.count > 0 {
            self.figure(if lost.is_exact { EXACT } else { AT_LEAST }, lost.count);
        }
        for finding in &mut self.findings {
            let misses_a_lost_write = finding.wrong().iter().any(|it| reads.contains(it));
            if misses_a_lost_write && finding.title() == Some("Stale read") {
                finding.details["title"] = LOST_WRITE.into();
            }
        }
    }

    /// For queues and logs, whose reads take or pass what they find.
    fn lost_by_checker(&self) -> LostWrites {
        let all = self.findings.iter();
        let mut losses =
            all.filter(|it| it.title() == Some(LOST_WRITE) || it.anomaly == "lost-write");
        let listed = losses.clone().count() as u64;
        let total = losses
            .next()
            .and_then(|it| self.figures.get(it.anomaly)?.as_u64());
        LostWrites {
            count: total.unwrap_or(listed),
            is_exact: total.is_some(),
        }
    }

    /// `None` unless [`Report::count_lost_writes`] has found some.
    pub fn lost_writes(&self) -> Option<LostWrites> {
        let of = |(figure, is_exact)| {
            let count = self.figures.get(figure)?.as_u64()?;
            Some(LostWrites { count, is_exact })
        };
        [(EXACT, true), (AT_LEAST, false)].into_iter().find_map(of)
    }
}

#[cfg(test)]
mod tests;
