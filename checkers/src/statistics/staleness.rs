//! Measures the staleness of register reads and the convergence of replicas.
//!
//! Suppose that a read returns the value of write W. The read *misses* every write that ran
//! entirely between the end of W and the start of the read. *k* is the number of missed writes
//! (k-atomicity: Aiyer, Alvisi & Bazzi, DISC 2005). *Δ* is the time from the first completion of a
//! missed write to the start of the read (Golab, Li & Shah, *Analyzing consistency properties for
//! fun and profit*, PODC 2011). Both are lower bounds. A linearizable register has k = Δ = 0.
//!
//! Replicas *converge* on a key if they settle on the same value after the last write. Only the
//! replicas that clients read from are compared.

mod convergence;
mod overwritten;

use std::collections::BTreeMap;

use hdrhistogram::Histogram;
use serde::{Deserialize, Serialize};

use super::Timeline;
use super::tally::{Latency, record};
use crate::history::by_int::ByInt;
use crate::history::intern::{Interner, ValueId};
use crate::history::names::{NameId, Names};
use crate::history::plural::counted;
use crate::{Op, OpType, Value};
pub use convergence::Convergence;

/// A placeholder position for an event that never happened.
const NEVER: u32 = u32::MAX;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Staleness {
    pub overall: Stale,
    /// One entry per node. Empty if the history names no nodes.
    pub nodes: Vec<Stale>,
    /// One entry per injected fault, covering the reads that started while the fault was active.
    pub faults: Vec<Stale>,
    /// The number of reads whose staleness is unknown, because they returned a value that was never
    /// written or was written more than once.
    pub untold: u64,
    pub convergence: Convergence,
}

impl Staleness {
    /// A text summary: overall, by node, by fault, and convergence.
    pub fn lines(&self) -> Vec<String> {
        let mut lines = vec![self.overall.text()];
        // Omit nodes and faults without stale reads.
        let mut add_lines = |at: &str, parts: &[Stale]| {
            let stale = parts.iter().filter(|part| part.stale > 0);
            lines.extend(stale.map(|part| format!("{at} {}: {}", part.name, part.text())));
        };
        add_lines("at", &self.nodes);
        add_lines("under", &self.faults);
        if self.untold > 0 {
            lines.push(format!(
                "reads of unknown staleness: {} (the value was written more than once, or never)",
                self.untold
            ));
        }
        lines.push(self.convergence.text());
        lines
    }
}

/// The staleness of a group of reads.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Stale {
    pub name: String,
    pub reads: u64,
    pub stale: u64,
    /// A histogram of stale reads by number of missed writes. The last bucket is unbounded.
    pub k: Vec<Bucket>,
    pub k_max: u64,
    /// Percentiles of Δ in nanoseconds. `None` if there are no stale reads with timestamps.
    pub delta: Option<Latency>,
}

/// The reads that missed `from..=to` writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Bucket {
    pub from: u64,
    pub to: Option<u64>,
    pub reads: u64,
}

/// The lower bound of each bucket.
const BUCKETS: [u64; 8] = [1, 2, 3, 5, 9, 17, 33, 65];

impl Stale {
    /// `7 of 120 reads stale (5.8 %), by up to 3 writes and 12.0 ms (p50 4.1 ms)`.
    pub fn text(&self) -> String {
        let share = 100.0 * self.stale as f64 / self.reads.max(1) as f64;
        let reads = counted(self.reads, "read");
        let mut text = format!("{} of {reads} stale ({share:.1} %)", self.stale);
        if self.stale > 0 {
            text += &format!(", by up to {}", counted(self.k_max, "write"));
        }
        if let Some(delta) = self.delta {
            let ms = |ns: u64| ns as f64 / 1e6;
            text += &format!(" and {:.1} ms (p50 {:.1} ms)", ms(delta.max), ms(delta.p50));
        }
        text
    }
}

/// An event's position and time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Moment {
    at: u32,
    time: Option<i64>,
}

#[derive(Debug, Clone, Copy)]
struct Write {
    key: ValueId,
    value: ValueId,
    begin: u32,
    end: Moment,
}

#[derive(Debug, Clone, Copy)]
struct Read {
    key: ValueId,
    value: ValueId,
    begin: Moment,
    end: Moment,
    node: Option<NameId>,
    /// The faults that were active at the invocation, as an index into `Recorder::faults`.
    faults: u32,
}

#[derive(Default)]
pub(super) struct Recorder {
    events: u32,
    keys: Interner,
    values: Interner,
    writes: Vec<Write>,
    reads: Vec<Read>,
    faults: Vec<Vec<usize>>,
    /// The pending operation of each process.
    open: ByInt<Option<Opened>>,
}

#[derive(Debug, Clone, Copy)]
struct Opened {
    begin: Moment,
    /// Index into `Recorder::writes`, if the operation writes.
    write: Option<usize>,
}

impl Recorder {
    #[inline(never)]
    pub fn invoke(&mut self, op: &Op, process: i64) {
        let begin = self.moment(op);
        let value = match op.f.as_ref() {
            "write" | "get-and-set" => Some(&op.value),
            "cas" => op.value.as_items().and_then(|items| items.get(1)),
            _ => None,
        };
        let write = value.map(|value| {
            self.writes.push(Write {
                key: self.keys.intern(op.key.as_ref().unwrap_or(&Value::Nil)),
                value: self.values.intern(value),
                begin: begin.at,
                end: Moment {
                    at: NEVER,
                    time: None,
                },
            });
            self.writes.len() - 1
        });
        self.open.replace(process, Some(Opened { begin, write }));
    }

    /// Records a completion. `faults` are the faults that were active at the invocation.
    #[inline(never)]
    pub fn complete(&mut self, op: &Op, process: i64, node: Option<NameId>, faults: &[usize]) {
        let Some(opened) = self.open.replace(process, None) else {
            return;
        };
        let end = self.moment(op);
        match (op.kind, opened.write) {
            (OpType::Ok, Some(write)) => self.writes[write].end = end,
            // A failed write never took effect.
            (OpType::Fail, Some(write)) => self.writes[write].begin = NEVER,
            (OpType::Ok, None) if op.f == "read" => {
                if self.faults.last().is_none_or(|last| last != faults) {
                    self.faults.push(faults.to_vec());
                }
                self.reads.push(Read {
                    key: self.keys.intern(op.key.as_ref().unwrap_or(&Value::Nil)),
                    value: self.values.intern(&op.value),
                    begin: opened.begin,
                    end,
                    node,
                    faults: self.faults.len() as u32 - 1,
                });
            }
            _ => {}
        }
    }

    fn moment(&mut self, op: &Op) -> Moment {
        self.events = self.events.saturating_add(1).min(NEVER - 1);
        Moment {
            at: self.events,
            time: op.time,
        }
    }

    pub fn finish(mut self, timeline: &Timeline, names: &Names) -> Staleness {
        self.writes.retain(|write| write.begin != NEVER);
        self.writes
            .sort_unstable_by_key(|write| (write.key, write.begin));
        self.reads
            .sort_unstable_by_key(|read| (read.key, read.begin.at));
        let mut overall = Counts::default();
        let mut nodes: BTreeMap<&str, Counts> = BTreeMap::new();
        let mut faults: Vec<Counts> = Vec::new();
        faults.resize_with(timeline.windows().len(), Counts::default);
        let mut untold = 0;
        let mut converged = convergence::Counter::default();
        let ends = timeline.windows().iter().filter_map(|window| window.end);
        let healed = ends.max();
        for (writes, reads) in self.by_key() {
            for (read, stale) in reads.iter().zip(overwritten::stale(writes, reads)) {
                let Some(stale) = stale else {
                    untold += 1;
                    continue;
                };
                overall.add(stale);
                if let Some(node) = read.node {
                    nodes.entry(names.name(node)).or_default().add(stale);
                }
                for fault in &self.faults[read.faults as usize] {
                    faults[*fault].add(stale);
                }
            }
            converged.add(writes, reads, healed);
        }
        let windows = timeline.windows().iter().zip(faults);
        Staleness {
            overall: overall.stale("overall".to_owned()),
            nodes: nodes
                .into_iter()
                .map(|(node, counts)| counts.stale(node.to_owned()))
                .collect(),
            faults: windows
                .map(|(window, counts)| counts.stale(format!("{} {}", window.family, window.fault)))
                .collect(),
            untold,
            convergence: converged.finish(),
        }
    }

    /// The writes and reads of each key that was read.
    fn by_key(&self) -> impl Iterator<Item = (&[Write], &[Read])> {
        self.reads.chunk_by(|a, b| a.key == b.key).map(|reads| {
            let key = reads[0].key;
            let from = self.writes.partition_point(|write| write.key < key);
            let to = self.writes.partition_point(|write| write.key <= key);
            (&self.writes[from..to], reads)
        })
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Lag {
    writes: u64,
    ns: Option<i64>,
}

#[derive(Default)]
struct Counts {
    reads: u64,
    stale: u64,
    k: [u64; BUCKETS.len()],
    k_max: u64,
    delta: Option<Histogram<u64>>,
}

impl Counts {
    fn add(&mut self, lag: Lag) {
        self.reads += 1;
        if lag.writes == 0 {
            return;
        }
        self.stale += 1;
        self.k_max = self.k_max.max(lag.writes);
        self.k[BUCKETS.partition_point(|from| *from <= lag.writes) - 1] += 1;
        if let Some(Ok(ns)) = lag.ns.map(u64::try_from) {
            record(&mut self.delta, ns);
        }
    }

    fn stale(self, name: String) -> Stale {
        let ends = BUCKETS
            .iter()
            .skip(1)
            .map(|next| Some(next - 1))
            .chain([None]);
        let buckets = BUCKETS.iter().zip(ends).zip(self.k);
        Stale {
            name,
            reads: self.reads,
            stale: self.stale,
            k: buckets
                .map(|((from, to), reads)| Bucket {
                    from: *from,
                    to,
                    reads,
                })
                .filter(|bucket| bucket.reads > 0)
                .collect(),
            k_max: self.k_max,
            delta: self.delta.as_ref().map(Latency::of),
        }
    }
}

#[cfg(test)]
mod tests;
