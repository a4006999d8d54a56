//! Dependencies of transactions that append to lists and read them: Elle (VLDB 2020), section 4.
//!
//! Elements are unique per key. A list records its own history, so the longest read of a key gives
//! the version order. Every other read must be a prefix of that read. A committed append that was
//! never read must come after the end of the longest read.

mod axioms;
mod explain;
mod prefixes;
mod real_time;

use serde_json::json;

use super::axioms::View;
use super::branches::Branches;
use super::codes::{Code, CodeMap};
use super::history::{Mop, MopKind, Outcome, TxnId};
use super::inference::{Case, Inference, Origin, Uncommitted, by_txn};
use super::part::ValueRef;
use super::{Datatype, Explain, ReadsReveal};
use crate::check::budget::{Exhausted, Meter};
use crate::consistency::Anomaly;
use crate::graph::fan::fan;
use crate::graph::{Kinds, RW, WR, WW};
use crate::history::value::MicroF;
use prefixes::Prefixes;

/// Lists that grow: `[:append k v]` and `[:r k [v …]]`.
#[derive(Debug, Default)]
pub(crate) struct List {
    /// Maps each element to its first position in the version order.
    positions: CodeMap,
    /// Elements from reads that contradict the version order.
    elsewhere: CodeMap,
    /// The writer of each committed element, in version order.
    chain: Vec<TxnId>,
    /// A read that returned `n` elements saw the writers in `chain[..included[n]]`.
    included: Vec<u32>,
    uncommitted: Uncommitted,
    /// Transactions that read the longest list or wrote its last committed element.
    at_end: Vec<(TxnId, Kinds)>,
    /// Transactions with a committed append that was never read.
    unread: Vec<TxnId>,
    /// Transactions that read and then appended, each with the length of the list it read.
    updates: Vec<(u32, TxnId)>,
}

impl Datatype for List {
    const MODEL: &'static str = "list-append";
    const OBJECTS: &'static str = "lists";
    const WRITE: MicroF = MicroF::Append;
    const EXPECTED: &'static str =
        "micro-operations [:append key element] and [:r key list-or-nil]";
    const READS_REVEAL: ReadsReveal = ReadsReveal::Order;
    const EXPLAIN: Explain<List> = explain::reason;
    const AXIOMS: Option<View<List>> = Some(axioms::VIEW);
    type Results = Branches<Prefixes>;

    fn may_read(value: ValueRef) -> bool {
        value.is_collection()
    }

    /// Every read must end with the transaction's own appends. The elements before those appends
    /// must be the same in every read.
    fn check_internal(own: &[u32], inference: &mut Inference<List>) {
        let history = inference.history;
        let mut found: Option<&[Code]> = None;
        let mut appended: Vec<Code> = Vec::new();
        for &number in own {
            let mop = inference.mop(number);
            if mop.kind == MopKind::Write {
                appended.push(mop.value);
                continue;
            }
            let Some(others) = history.elements(mop).strip_suffix(&appended[..]) else {
                let appended = history.elements_text(&appended);
                let what =
                    format!(", which does not end with the transaction's own appends {appended}");
                inference.own_write_unseen(mop, &what);
                continue;
            };
            if let Some(before) = found.replace(others)
                && before != others
            {
                let what = match others.strip_prefix(before) {
                    Some([new, ..]) => format!(
                        ". Another transaction appended {}, which this transaction's earlier \
                         read of the key did not show",
                        history.codes.text(*new)
                    ),
                    _ => format!(
                        ", though the same transaction had read {}",
                        history.elements_text(before)
                    ),
                };
                inference.misread(Anomaly::NonRepeatableRead, mop, &[], &what);
            }
        }
    }

    fn infer_key(
        &mut self,
        key: u32,
        mops: &[u32],
        inference: &mut Inference<List>,
        meter: &mut Meter,
    ) -> Result<(), Exhausted> {
        let history = inference.history;
        let lists = &history.results[key as usize];
        let longest = inference.main_branch(lists);
        let order = lists.branch(longest);
        self.order(key, order, inference);
        for number in 0..lists.len() {
            meter.step(inference.builder.bytes())?;
            let branch = lists.branch(number);
            if number == longest {
                continue;
            }
            for element in branch {
                self.elsewhere.insert(*element, 0);
            }
            if !order.starts_with(branch) {
                let reader_of = |list: &[Code]| {
                    let mut reads = mops.iter().map(|number| &history.mops[*number as usize]);
                    reads.find(|mop| mop.is_read() && history.elements(mop) == list)
                };
                inference.incompatible(key, [order, branch], "prefix", || {
                    let readers = [order, branch].into_iter().filter_map(reader_of);
                    readers.map(|mop| mop.txn).collect()
                });
            }
        }
        for own in by_txn(history, mops) {
            meter.step(inference.builder.bytes())?;
            self.transaction(own, order, longest, inference);
        }
        if inference.assume.linearizable_keys {
            self.check_real_time(key, mops, order, inference);
        }
        if let Some(last) = self.chain.last() {
            self.at_end.push((*last, WW));
        }
        self.unread.dedup();
        fan(&mut inference.builder, &self.at_end, &self.unread);
        if self.unread.len() > 1 {
            inference.unordered_writers(key, &self.unread);
        }
        let seen = |length: u32| history.elements_text(&order[..length as usize]);
        inference.lost_updates(key, &mut self.updates, "appended to", seen);
        Ok(())
    }
}

impl List {
    /// Records the version order and its anomalies.
    fn order(&mut self, key: u32, order: &[Code], inference: &mut Inference<List>) {
        self.positions.clear();
        self.elsewhere.clear();
        self.chain.clear();
        self.included.clear();
        self.at_end.clear();
        self.unread.clear();
        self.updates.clear();
        self.uncommitted = Uncommitted::default();
        self.included.push(0);
        let mut dirty = None;
        for (position, element) in (0..).zip(order) {
            if let Some(first) = self.positions.insert(*element, position) {
                self.positions.insert(*element, first);
                duplicate(key, *element, order, inference);
                self.included.push(self.chain.len() as u32);
                continue;
            }
            let origin = inference.origin(*element);
            self.uncommitted.note(position, origin);
            if let Origin::Committed(txn) = origin {
                if let Some(before) = self.chain.last() {
                    inference.edge(*before, txn, WW);
                }
                self.chain.push(txn);
                dirty = dirty.or(self.uncommitted.aborted.map(|first| (first, txn)));
            }
            self.included.push(self.chain.len() as u32);
        }
        if let Some((first, txn)) = dirty {
            dirty_update(key, order[first as usize], txn, inference);
        }
    }

    /// Processes one transaction's accesses to the key.
    fn transaction(
        &mut self,
        own: &[u32],
        order: &[Code],
        longest: usize,
        inference: &mut Inference<List>,
    ) {
        let history = inference.history;
        let txn = inference.mop(own[0]).txn;
        let outcome = history.txn(txn).outcome;
        let mut before_write = None;
        let mut wrote = false;
        for &number in own {
            let mop = inference.mop(number);
            if mop.kind == MopKind::Write {
                let in_order = self.positions.get(mop.value);
                self.future_read(own, mop, in_order, longest, inference);
                let known = in_order.is_some() || self.elsewhere.get(mop.value).is_some();
                if !known && inference.committed[txn as usize] {
                    self.unread.push(txn);
                }
                if let (Some(length), false, Outcome::Ok) = (before_write, wrote, outcome) {
                    self.updates.push((length, txn));
                }
                wrote = true;
                continue;
            }
            let seen = history.elements(mop);
            let is_prefix = mop.branch as usize == longest || order.starts_with(seen);
            self.origins(mop, seen, is_prefix, inference);
            before_write = is_prefix.then_some(mop.value);
            let found = without_own(seen, txn, inference);
            if let Some(Origin::Committed(writer)) = found.last().map(|e| inference.origin(*e)) {
                inference.edge(writer, txn, WR);
            }
            // If the result ends with the reader's own append, a `ww` edge already leads to the
            // next writer, so no `rw` edge is needed.
            if is_prefix && found.len() == seen.len() {
                let included = self.included[mop.value as usize] as usize;
                match self.chain.get(included) {
                    Some(next) => inference.edge(txn, *next, RW),
                    None => self.at_end.push((txn, RW)),
                }
            }
        }
    }

    /// Checks that a read returned only committed state.
    fn origins(&self, read: &Mop, seen: &[Code], is_prefix: bool, inference: &mut Inference<List>) {
        let known = is_prefix.then_some(&self.uncommitted);
        inference.uncommitted_read(read, seen, known);
        if let Some(last) = seen.last()
            && let Origin::Committed(writer) = inference.origin(*last)
            && writer != read.txn
            && let Some(next) = inference.replaced_by(*last)
        {
            let codes = &inference.history.codes;
            let what = format!(
                ", an uncommitted state written by a transaction that appended {} and then {}",
                codes.text(*last),
                codes.text(next.value)
            );
            inference.misread(Anomaly::G1b, read, &[writer], &what);
        }
    }

    /// Checks whether an earlier read in the same transaction saw this append.
    fn future_read(
        &self,
        own: &[u32],
        write: &Mop,
        in_order: Option<u32>,
        longest: usize,
        inference: &mut Inference<List>,
    ) {
        for &number in own {
            let read = inference.mop(number);
            if std::ptr::eq(read, write) {
                return;
            }
            let saw = match (read.kind, in_order) {
                (MopKind::Write, _) => false,
                (_, Some(at)) if read.branch as usize == longest => at < read.value,
                (_, None) if read.branch as usize == longest => false,
                _ => inference.history.elements(read).contains(&write.value),
            };
            if saw {
                let element = inference.history.codes.text(write.value);
                let what = format!(", though the same transaction appended {element} only later");
                inference.misread(Anomaly::FutureRead, read, &[], &what);
                return;
            }
        }
    }
}

/// Strips the reader's own trailing appends from a result. The reader needs a `wr` edge from the
/// writer of the last remaining element. The existing `ww` edge between the two transactions is not
/// enough: at levels that allow concurrent writers, a `ww` edge does not imply that the reader saw
/// the write.
fn without_own<'a>(seen: &'a [Code], txn: TxnId, inference: &Inference<List>) -> &'a [Code] {
    let is_own = |element: &Code| inference.origin(*element) == Origin::Committed(txn);
    let last = seen.iter().rposition(|element| !is_own(element));
    last.map_or(&[], |last| &seen[..=last])
}

fn duplicate(key: u32, element: Code, order: &[Code], inference: &mut Inference<List>) {
    let history = inference.history;
    let writer = inference
        .writers
        .get(element)
        .map(|number| inference.mop(number).txn);
    inference.cases.add(Anomaly::DuplicateElements, || {
        let mut reads = history.mops.iter().filter(|it| it.key == key);
        let read = reads.find(|it| {
            history
                .elements(it)
                .iter()
                .filter(|it| **it == element)
                .count()
                > 1
        });
        let reader = read.map(|it| it.txn).filter(|it| Some(*it) != writer);
        let key = history.key_text(key);
        let element = history.codes.text(element);
        Case {
            summary: format!(
                "a read of key {key} returned element {element} twice: {}",
                history.elements_text(order)
            ),
            txns: writer.into_iter().chain(reader).collect(),
            details: json!({ "key": key, "element": element }),
        }
    });
}

fn dirty_update(key: u32, element: Code, txn: TxnId, inference: &mut Inference<List>) {
    let history = inference.history;
    let Origin::Aborted(failed) = inference.origin(element) else {
        return;
    };
    inference.cases.add(Anomaly::DirtyUpdate, || {
        let key = history.key_text(key);
        let element = history.codes.text(element);
        Case {
            summary: format!(
                "the append of {element} to key {key} by {} was reported as failed, but the list \
                 kept {element} and {} committed an append on top of it",
                history.who(failed),
                history.who(txn)
            ),
            txns: vec![failed, txn],
            details: json!({ "key": key, "element": element }),
        }
    });
}
