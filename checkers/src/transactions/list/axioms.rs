//! Adapts list transactions for the weak isolation [axioms](crate::transactions::axioms). Also
//! supplies the version order that [`ordered`](crate::transactions::isolation::ordered) needs.
//!
//! The source of a read is the writer of its last element, ignoring the reader's own trailing
//! appends. An empty list is the initial value. A transaction's write to a key is its last append.
//! The longest list gives the order of writers. Committed appends that were never read come last.
//!
//! If the history has no G1 anomalies, this conversion loses no information: every read is then a
//! prefix of the longest list and shows only committed state. Reads that miss their own
//! transaction's writes (the `internal` anomaly) are ignored, as they are for registers.

use rustc_hash::FxHashMap;

use super::List;
use super::explain::Next;
use crate::check::budget::Meter;
use crate::check::report::Finding;
use crate::consistency::Anomaly;
use crate::graph::cycles::Edge;
use crate::graph::{PROCESS, RW, WR, WW};
use crate::history::Span;
use crate::history::Value;
use crate::sessions::causal::constraint::{Constraint, settle};
use crate::sessions::causal::convergence::{Overwritten, Violation};
use crate::sessions::causal::history::{self as causal, Recorder, UnitId};
use crate::sessions::causal::path::{self, Step};
use crate::transactions::Reason;
use crate::transactions::axioms::{Versions, View};
use crate::transactions::codes::{Code, CodeMap};
use crate::transactions::evidence::Evidence;
use crate::transactions::explain::Labels;
use crate::transactions::history::{History, Mop, MopKind, Outcome, TxnId};

pub(super) const VIEW: View<List> = View {
    units,
    stands_alone: false,
    versions,
    explain,
};

/// A marker stored in place of an element's writer once the element is in the version order.
const PLACED: TxnId = TxnId::MAX - 1;

/// Converts the committed transactions to the causal checker's form, with numeric keys and values.
fn units(evidence: &Evidence<List>) -> causal::History {
    let history = evidence.history;
    let is_unique_elements = unique_elements(evidence);
    let number = |number: u32| Value::Int(i64::from(number));
    let mut recorder = Recorder::new(&Value::Nil);
    recorder.timeless = history.sessions_only;
    let mut accesses = Vec::new();
    let mut own: FxHashMap<u32, Vec<Code>> = FxHashMap::default();
    for (txn, row) in (0..).zip(&history.txns) {
        if !evidence.committed[txn as usize] {
            continue;
        }
        accesses.clear();
        own.clear();
        let is_unique_elements = |mop: &&Mop| is_unique_elements[mop.key as usize];
        let mops = || history.mops_of(txn).iter().filter(is_unique_elements);
        for mop in mops() {
            if mop.kind == MopKind::Write {
                own.entry(mop.key).or_default().push(mop.value);
                continue;
            }
            let own = own.get(&mop.key).map_or(&[][..], Vec::as_slice);
            let seen = history.elements(mop).strip_suffix(own);
            if let Some(found) = seen.filter(|_| mop.is_read()) {
                let last = found.last().map_or(Value::Nil, |last| number(*last));
                accesses.push(recorder.read(&number(mop.key), &last));
            }
        }
        // Writes become visible only at commit, so they can be listed after all the reads.
        let writes = mops().filter(|mop| mop.kind == MopKind::Write);
        accesses.extend(writes.map(|mop| recorder.write(&number(mop.key), &number(mop.value))));
        let span = Span {
            invoked: u64::from(txn),
            completed: u64::from(txn),
            time: None,
        };
        // If a transaction's start or end is unknown, split the session at that point.
        if !row.invoked {
            recorder.end_session(row.process);
        }
        recorder.unit(row.process, span, causal::Outcome::Committed, &accesses);
        if !row.invoked || row.outcome == Outcome::Info {
            recorder.end_session(row.process);
        }
    }
    recorder.finish()
}

/// For each key, whether all appended elements are unique.
fn unique_elements(evidence: &Evidence<List>) -> Vec<bool> {
    let mut is_unique_elements = vec![true; evidence.history.keys.codes.len()];
    for ambiguous in &evidence.ambiguous {
        let key = evidence.history.mops[ambiguous.write as usize].key;
        is_unique_elements[key as usize] = false;
    }
    is_unique_elements
}

fn txn_of(units: &causal::History, unit: UnitId) -> TxnId {
    units.span(unit).completed as TxnId
}

/// The sorted constraints between consecutive writers of each key.
fn versions(evidence: &Evidence<List>, units: &causal::History, meter: &mut Meter) -> Versions {
    let history = evidence.history;
    let mut unit_of: Vec<UnitId> = vec![causal::INIT; history.txns.len()];
    for unit in 0..units.units() as UnitId {
        unit_of[txn_of(units, unit) as usize] = unit;
    }
    let is_unique_elements = unique_elements(evidence);
    let by_key = history.by_key();
    let mut writers = CodeMap::default();
    let mut versions: Vec<Constraint> = Vec::new();
    let mut follow = |key: u32, first: Option<TxnId>, second: TxnId| {
        let [before, after] = [first.unwrap_or(second), second].map(|txn| unit_of[txn as usize]);
        if before != after {
            versions.push(Constraint {
                after,
                before,
                because: after,
                key,
            });
        }
    };
    for (key, lists) in (0..).zip(&history.results) {
        if !is_unique_elements[key as usize] {
            continue;
        }
        let appends = by_key
            .of(key)
            .iter()
            .map(|number| &history.mops[*number as usize]);
        let is_sure =
            |mop: &&Mop| mop.kind == MopKind::Write && evidence.committed[mop.txn as usize];
        let appends = appends.filter(is_sure);
        writers.clear();
        for append in appends.clone() {
            writers.insert(append.value, append.txn);
        }
        let mut last = None;
        for element in lists.branch(lists.longest()) {
            meter.step(0)?;
            let Some(writer) = writers.get(*element).filter(|txn| *txn != PLACED) else {
                continue;
            };
            follow(key, last.replace(writer), writer);
            writers.insert(*element, PLACED);
        }
        for append in appends {
            meter.step(0)?;
            if writers.get(append.value) != Some(PLACED) {
                follow(key, last, append.txn);
            }
        }
    }
    settle(&mut versions, meter)?;
    Ok(Some(versions))
}

/// Explains a violation as a cycle of dependencies.
fn explain(
    history: &History<List>,
    units: &causal::History,
    anomaly: Anomaly,
    violation: &Violation,
) -> Finding {
    let mut cycle = Vec::new();
    let found = match violation {
        Violation::Overwritten(found) => found,
        Violation::CyclicOrder(steps) | Violation::CyclicConflicts(steps) => {
            if let Some(first) = steps.first() {
                walk(units, first.source, steps, first.source, &mut cycle);
            }
            return history.cycle(anomaly, &cycle);
        }
    };
    cycle.push(Edge {
        from: txn_of(units, found.unit),
        to: txn_of(units, found.newer),
        kind: RW,
    });
    let known = path::path(units, &[], found.newer, found.unit).unwrap_or_default();
    walk(units, found.newer, &known, found.unit, &mut cycle);
    let mut labels = Labels::default();
    let mut cycle = history.explained(&cycle, &mut labels);
    let first = &mut cycle[0];
    let (one, other) = (first.from.clone(), first.to.clone());
    if let Some(reason) = stale(history, units, found, [&one, &other]) {
        first.reason = reason;
    }
    history.cyclic(anomaly, &cycle, &labels)
}

/// Adds the edges of a path, with session edges between its steps.
fn walk(units: &causal::History, from: UnitId, path: &[Step], to: UnitId, cycle: &mut Vec<Edge>) {
    let mut at = from;
    let mut go = |from: &mut UnitId, to: UnitId, kind| {
        if *from != to {
            let [source, target] = [*from, to].map(|unit| txn_of(units, unit));
            cycle.push(Edge {
                from: source,
                to: target,
                kind,
            });
        }
        *from = to;
    };
    for step in path {
        go(&mut at, step.source, PROCESS);
        let kind = if step.because.is_some() { WW } else { WR };
        go(&mut at, step.reader, kind);
    }
    go(&mut at, to, PROCESS);
}

/// Describes the read that missed the newer write.
fn stale(
    history: &History<List>,
    units: &causal::History,
    found: &Overwritten,
    [one, other]: [&str; 2],
) -> Option<Reason> {
    let [reader, newer] = [found.unit, found.newer].map(|unit| txn_of(units, unit));
    let number = units.data.keys.value(found.key).as_int();
    let is_read = |mop: &&Mop| mop.is_read() && number == Some(i64::from(mop.key));
    let mut reads = history.mops_of(reader).iter().rev().filter(is_read);
    reads.find_map(|read| {
        let next = Next::after(history, newer, read.key, read.value as usize)?;
        Some(next.reason(history, read, one, other))
    })
}
