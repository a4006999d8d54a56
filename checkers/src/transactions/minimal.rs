//! Shrinks a history to a minimal example of an anomaly.
//!
//! Removing transactions and keys cannot make a valid history invalid, as long as we keep the
//! writer of every value that is read. [`shrink`] checks such sub-histories. It accepts a
//! sub-history that reproduces the original anomaly without introducing new anomalies.

use rustc_hash::FxHashMap;

use super::codes::Code;
use super::history::{History, Mop, MopKind, NEVER, Outcome, TxnId};
use super::{Datatype, ReadsReveal};
use crate::check::budget::Budget;
use crate::check::report::Report;
use crate::check::shrink::{self, FINDINGS_SHRUNK_MAX, Shrinkable, reached};
use crate::consistency::{Anomaly, AnomalySet};
use crate::history::sorting::sort_by_number;
use crate::history::value::MicroF;
use crate::history::{CallId, Span};
use crate::{Op, OpType, Process, Value};

/// An event of a sub-history. It names its call, because a client's transactions may overlap.
pub(crate) struct Event {
    position: u32,
    pub call: CallId,
    pub op: Op,
}

/// Adds a minimal example to the first finding of each anomaly. `shown` holds the anomalies of the
/// full history, and `again` checks a sub-history.
pub(crate) fn shrink<D: Datatype>(
    history: &History<D>,
    report: &mut Report,
    shown: AnomalySet,
    budget: &Budget,
    again: impl Fn(&[Event], &Budget) -> AnomalySet,
) {
    let mut shrunk: Vec<&'static str> = Vec::new();
    for finding in &mut report.findings {
        let anomaly = finding.anomaly;
        if shrunk.len() == FINDINGS_SHRUNK_MAX || shrunk.contains(&anomaly) {
            continue;
        }
        shrunk.push(anomaly);
        let shows = |txns: &[TxnId], keys: &[u32], budget: &Budget| {
            let found = again(&history.ops(txns, keys), budget);
            let is_same = |found: Anomaly| found.name() == anomaly;
            Some(found.iter().any(is_same) && found.iter().all(|other| shown.contains(other)))
        };
        let minimal = shrink::minimal(history, &finding.ops, Vec::new(), budget, &shows);
        finding.add("minimal", minimal);
    }
}

impl<D: Datatype> Shrinkable for History<D> {
    fn units(&self) -> u32 {
        self.txns.len() as u32
    }

    fn span(&self, txn: TxnId) -> Span {
        let row = self.txn(txn);
        Span {
            invoked: row.indices[0],
            completed: row.indices[1],
            time: row.times[1],
        }
    }

    fn touched(&self, txn: TxnId) -> Vec<u32> {
        self.mops_of(txn).iter().map(|mop| mop.key).collect()
    }

    fn key_name(&self, key: u32) -> Option<String> {
        Some(self.key_text(key))
    }

    fn with_sources(&self, story: &[TxnId], keys: &[u32]) -> Option<Vec<TxnId>> {
        let mut writers: FxHashMap<(u32, Code), TxnId> = FxHashMap::default();
        let mut longest: FxHashMap<u32, (u32, TxnId)> = FxHashMap::default();
        let mut open = story.to_vec();
        for txn in 0..self.txns.len() as TxnId {
            for mop in self.mops_on(txn, keys) {
                if mop.kind == MopKind::Write {
                    writers.insert((mop.key, mop.value), txn);
                    // Any writer may have contributed to a sum, so keep all writers.
                    open.extend((D::READS_REVEAL == ReadsReveal::Sum).then_some(txn));
                }
                if mop.kind == MopKind::ReadAll {
                    let known = longest.entry(mop.key).or_insert((mop.value, txn));
                    if known.0 < mop.value {
                        *known = (mop.value, txn);
                    }
                }
            }
        }
        // Keep the largest read of each key, because it establishes the version order.
        open.extend(longest.values().map(|(_, txn)| *txn));
        reached(open, |txn| {
            let seen = self.mops_on(txn, keys).flat_map(|mop| {
                let value = (mop.kind == MopKind::Read).then_some(mop.value);
                let seen = self.elements(mop).iter().copied().chain(value);
                seen.map(move |value| (mop.key, value))
            });
            seen.filter_map(|seen| writers.get(&seen).copied())
                .collect::<Vec<TxnId>>()
        })
    }
}

impl<D: Datatype> History<D> {
    /// The transaction's micro-operations on `keys`, which must be sorted.
    fn mops_on(&self, txn: TxnId, keys: &[u32]) -> impl Iterator<Item = &Mop> {
        let mops = self.mops_of(txn).iter();
        mops.filter(|mop| keys.binary_search(&mop.key).is_ok())
    }

    /// Rebuilds the events of `txns`, restricted to `keys`.
    fn ops(&self, txns: &[TxnId], keys: &[u32]) -> Vec<Event> {
        let mut events = Vec::new();
        for txn in txns {
            let row = self.txn(*txn);
            let event = |position, kind, side| Event {
                position,
                call: CallId {
                    number: *txn as usize,
                    process: row.process,
                },
                op: self.op(*txn, keys, kind, side),
            };
            if row.invoked {
                events.push(event(row.begin, OpType::Invoke, 0));
            }
            let kind = match row.outcome {
                Outcome::Ok => OpType::Ok,
                Outcome::Fail => OpType::Fail,
                Outcome::Info => continue,
            };
            if row.end != NEVER {
                events.push(event(row.end, kind, 1));
            }
        }
        sort_by_number(&mut events, |event| u64::from(event.position));
        let mut numbers = FxHashMap::default();
        for Event { call, .. } in &mut events {
            let next = numbers.len();
            call.number = *numbers.entry(call.number).or_insert(next);
        }
        events
    }

    fn op(&self, txn: TxnId, keys: &[u32], kind: OpType, side: usize) -> Op {
        let row = self.txn(txn);
        let mops = self.mops_on(txn, keys).map(|mop| {
            let f = match mop.kind {
                MopKind::Write => D::WRITE,
                _ => MicroF::Read,
            };
            let value = match mop.kind {
                MopKind::Write => self.codes.value(mop.value),
                MopKind::Read if kind == OpType::Ok => self.codes.value(mop.value),
                MopKind::ReadAll if kind == OpType::Ok => {
                    let elements = self.elements(mop).iter();
                    Value::List(elements.map(|e| self.codes.value(*e)).collect())
                }
                _ => Value::Nil,
            };
            let key = self.codes.value(self.keys.codes[mop.key as usize]);
            Value::List(vec![Value::keyword(f.name()), key, value])
        });
        Op {
            index: row.indices[side],
            time: row.times[side],
            kind,
            process: Process::Client(row.process),
            f: super::FUNCTIONS[0].into(),
            value: Value::List(mops.collect()),
            ..Op::default()
        }
    }
}
