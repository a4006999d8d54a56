//! Dependencies of transactions that add to counters and read them.
//!
//! Many combinations of increments can give the same sum, so this module infers only facts that
//! hold for every combination. It first subtracts the initial value and the reader's own increments
//! from each result. The remainder must lie within the bounds that [`Totals`] computes.
//!
//! Suppose the increments are 1, 2 and 10. A read of 11 must have seen the 10, so it gets a `wr`
//! edge from that writer. A read of 3 must have missed the 10, so it gets an `rw` edge to that
//! writer. Both kinds of edge go through a tree of waypoints ([`below`]). A transaction with an
//! unknown outcome counts as committed if some read saw it.
//!
//! If all increments have the same sign, sorting the values that were read gives the version order.
//! One waypoint stands for all writers between two consecutive values. It has `rw` edges from
//! readers of the older value and `wr` edges to readers of the newer value, so a path through it
//! counts as one anti-dependency. If two transactions read the same value and both increment it,
//! that is a lost update.
//!
//! These rules cannot prove that a serial order exists, so [`placing`] searches for such an order.

mod explain;
mod placing;
mod totals;

use super::codes::Code;
use super::history::{History, Mop, MopKind, Outcome, TxnId};
use super::inference::{Inference, by_txn};
use super::part::ValueRef;
use super::{Datatype, Explain, ReadsReveal, Search};
use crate::check::Params;
use crate::check::budget::{Exhausted, Meter};
use crate::check::sums::Sums;
use crate::consistency::Anomaly;
use crate::graph::ranges::below;
use crate::graph::rows::Rows;
use crate::graph::{Node, RW, THROUGH, WR};
use crate::history::Value;
use crate::history::value::MicroF;
use totals::{Inc, RequiredOrder, Totals};

/// How many transactions a finding lists besides the out-of-bounds reader.
const OTHERS_LISTED_MAX: usize = 3;

#[derive(Debug, Clone, Copy)]
struct CounterRead {
    mop: u32,
    txn: TxnId,
    value: Code,
    /// The initial value plus the transaction's own earlier increments.
    base: i128,
    /// The part of the value that other transactions added.
    others: i128,
    /// All increments of the reading transaction, including increments after this read.
    own: Sums,
    /// Whether lost-update detection treats this read as the basis of the transaction's increments.
    /// The basis is the last read before the first increment. If no read precedes that increment,
    /// the basis is the first read.
    is_updated: bool,
}

impl CounterRead {
    /// How far the result is from its upper bound and from its lower bound.
    fn room(&self, all: Sums) -> [i128; 2] {
        let others = all - self.own;
        [others.plus - self.others, self.others - others.minus]
    }
}

/// The counter datatype, with micro-operations `[:inc k n]` and `[:r k n]`.
#[derive(Debug, Default)]
pub(crate) struct Counter {
    incs: Vec<Inc>,
    /// The increments that have failed.
    failed: Sums,
    seen: Vec<CounterRead>,
}

/// Collects a key's reads and the increments that may have taken effect.
fn gather(history: &History<Counter>, mops: &[u32]) -> Counter {
    let mut all = Counter::default();
    for own in by_txn(history, mops) {
        let begin = all.seen.len();
        let mut sums = Sums::default();
        for &number in own {
            let mop = &history.mops[number as usize];
            let amount = history.codes.as_int(mop.value).unwrap_or(0);
            if mop.kind == MopKind::Write {
                let is_first = sums == Sums::default() && amount != 0;
                if let Some(last) = all.seen[begin..].last_mut().filter(|_| is_first) {
                    last.is_updated = true;
                }
                sums = sums + Sums::of(amount);
                continue;
            }
            let base = history.initial_amount() + sums.net();
            all.seen.push(CounterRead {
                mop: number,
                txn: mop.txn,
                value: mop.value,
                base,
                others: i128::from(amount) - base,
                own: Sums::default(),
                is_updated: false,
            });
        }
        let seen = &mut all.seen[begin..];
        if sums != Sums::default() && !seen.iter().any(|seen| seen.is_updated) {
            seen.iter_mut()
                .take(1)
                .for_each(|seen| seen.is_updated = true);
        }
        seen.iter_mut().for_each(|seen| seen.own = sums);
        let txn = history.mops[own[0] as usize].txn;
        if history.txn(txn).outcome == Outcome::Fail {
            all.failed = all.failed + sums;
        } else if sums != Sums::default() {
            all.incs.push(Inc { txn, sums });
        }
    }
    all
}

impl Datatype for Counter {
    const MODEL: &'static str = "counter-inc";
    const OBJECTS: &'static str = "counters";
    const WRITE: MicroF = MicroF::Inc;
    const EXPECTED: &'static str =
        "micro-operations [:inc key integer] and [:r key integer-or-nil]";
    const READS_REVEAL: ReadsReveal = ReadsReveal::Sum;
    const SEARCH: Search<Counter> = placing::search;
    const EXPLAIN: Explain<Counter> = explain::reason;
    type Results = ();

    /// Counters start at 0 by default. A read of nil counts as the initial value.
    fn initial(params: &Params) -> Option<Value> {
        let stated = params.init.as_ref().and_then(Value::as_int);
        Some(Value::Int(stated.unwrap_or(0)))
    }

    fn may_write(value: ValueRef) -> bool {
        value.is_int()
    }

    fn may_read(value: ValueRef) -> bool {
        value.is_int()
    }

    fn committed(history: &History<Counter>, by_key: &Rows) -> Vec<bool> {
        let rows = history.txns.iter();
        let mut committed: Vec<bool> = rows.map(|row| row.outcome == Outcome::Ok).collect();
        for mops in by_key.iter() {
            let key = gather(history, mops);
            let all = totals::sum(&key.incs);
            let rooms = key.seen.iter().map(|seen| seen.room(all));
            let Some([up, down]) = rooms.reduce(|a, b| [a[0].min(b[0]), a[1].min(b[1])]) else {
                continue;
            };
            // An out-of-bounds read does not prove that any increment committed.
            for inc in key.incs.iter().filter(|_| up >= 0 && down >= 0) {
                committed[inc.txn as usize] |= inc.sums.plus > up || -inc.sums.minus > down;
            }
        }
        committed
    }

    /// A repeated read must return the earlier result plus the transaction's increments since then.
    fn check_internal(own: &[u32], inference: &mut Inference<Counter>) {
        let key = gather(inference.history, own);
        for pair in key
            .seen
            .windows(2)
            .filter(|pair| pair[0].others != pair[1].others)
        {
            let before = inference.history.codes.text(pair[0].value);
            let added = pair[1].base - pair[0].base;
            let what =
                format!(", though the same transaction had read {before} and then added {added}");
            inference.misread(Anomaly::Internal, inference.mop(pair[1].mop), &[], &what);
        }
    }

    fn infer_key(
        &mut self,
        key: u32,
        mops: &[u32],
        inference: &mut Inference<Counter>,
        meter: &mut Meter,
    ) -> Result<(), Exhausted> {
        *self = gather(inference.history, mops);
        let totals = Totals::new(inference.history, &self.incs);
        let amounts = mops
            .iter()
            .map(|number| inference.mop(*number))
            .filter(|mop| mop.kind == MopKind::Write)
            .filter_map(|mop| inference.history.codes.as_int(mop.value));
        let divisor = amounts.fold(0, |divisor, n| gcd(divisor, n.unsigned_abs()));
        for seen in std::mem::take(&mut self.seen) {
            meter.step(inference.builder.bytes())?;
            if self.is_possible(&seen, divisor, &totals, inference) {
                self.seen.push(seen);
            }
        }
        self.add_visibility_edges(totals.all, inference, meter)?;
        let direction = totals.all.direction();
        if direction != 0 {
            self.values(direction, inference, meter)?;
            self.lost_updates(key, inference);
        }
        Ok(())
    }
}

fn gcd(a: u64, b: u64) -> u64 {
    match b {
        0 => a,
        b => gcd(b, a % b),
    }
}

/// Classifies an out-of-bounds read. Also describes the increments that determine the bound.
fn wrong(
    history: &History<Counter>,
    seen: &CounterRead,
    kept: RequiredOrder,
    is_less: bool,
) -> (Anomaly, String) {
    let process = history.txn(seen.txn).process;
    let by_process = if history.sessions_only {
        Anomaly::Nonserializable
    } else {
        Anomaly::NonserializableProcess
    };
    let (anomaly, why) = match (kept, is_less) {
        // The read may have missed an earlier increment by its own transaction.
        (RequiredOrder::Nothing, _) if seen.base != history.initial_amount() => {
            (Anomaly::Internal, "all increments ever attempted")
        }
        (RequiredOrder::Nothing, _) => (Anomaly::GarbageRead, "all increments ever attempted"),
        (RequiredOrder::Sessions, true) => {
            let why = format!("the earlier increments of process {process}");
            return (by_process, why);
        }
        (RequiredOrder::Sessions, false) => {
            let why = format!("all increments except later ones of process {process}");
            return (by_process, why);
        }
        (RequiredOrder::RealTime, true) => (
            Anomaly::NonserializableRealtime,
            "the increments acknowledged before the read began",
        ),
        (RequiredOrder::RealTime, false) => (
            Anomaly::NonserializableRealtime,
            "the increments started before the read ended",
        ),
    };
    (anomaly, why.to_owned())
}

impl Counter {
    /// Whether some order of the transactions could produce the read. Records an anomaly if no
    /// order could, or if the read contradicts session order or real time.
    fn is_possible(
        &self,
        seen: &CounterRead,
        divisor: u64,
        totals: &Totals,
        inference: &mut Inference<Counter>,
    ) -> bool {
        let history = inference.history;
        let read = inference.mop(seen.mop);
        if divisor != 0 && seen.others % i128::from(divisor) != 0 {
            let what = format!(", but every increment is a multiple of {divisor}");
            inference.misread(Anomaly::GarbageRead, read, &[], &what);
            return false;
        }
        for kept in [
            RequiredOrder::Nothing,
            RequiredOrder::Sessions,
            RequiredOrder::RealTime,
        ] {
            if kept == RequiredOrder::RealTime && history.sessions_only {
                break;
            }
            let [least, most] = totals.range(history, seen.txn, seen.own, kept);
            if (least..=most).contains(&seen.others) {
                continue;
            }
            let is_less = seen.others < least;
            let bound = if is_less {
                format!("at least {}", least + seen.base)
            } else {
                format!("at most {}", most + seen.base)
            };
            let with_failed = least + self.failed.minus..=most + self.failed.plus;
            let (anomaly, why) = match wrong(history, seen, kept, is_less) {
                (Anomaly::GarbageRead, _) if with_failed.contains(&seen.others) => {
                    (Anomaly::G1a, "all increments that did not fail".to_owned())
                }
                other => other,
            };
            let others = self.placed_by(seen.txn, kept, is_less, history);
            let what = format!(", but {why} bring the counter to {bound}");
            inference.misread(anomaly, read, &others, &what);
            return kept != RequiredOrder::Nothing;
        }
        true
    }

    /// Returns a few transactions that the order `kept` places before the reader (if `before` is
    /// true) or after the reader (if `before` is false).
    fn placed_by(
        &self,
        reader: TxnId,
        kept: RequiredOrder,
        before: bool,
        history: &History<Counter>,
    ) -> Vec<TxnId> {
        let row = history.txn(reader);
        let is_ordered = |inc: &&Inc| {
            let other = history.txn(inc.txn);
            let follows = if before {
                other.outcome == Outcome::Ok && other.end < row.begin
            } else {
                other.begin > row.end
            };
            match kept {
                RequiredOrder::Nothing => false,
                RequiredOrder::Sessions => follows && other.process == row.process,
                RequiredOrder::RealTime => follows,
            }
        };
        let ordered = self.incs.iter().filter(is_ordered).map(|inc| inc.txn);
        if before {
            ordered.rev().take(OTHERS_LISTED_MAX).collect()
        } else {
            ordered.take(OTHERS_LISTED_MAX).collect()
        }
    }

    /// Adds an edge for each increment that a read certainly saw or certainly missed.
    fn add_visibility_edges(
        &self,
        all: Sums,
        inference: &mut Inference<Counter>,
        meter: &mut Meter,
    ) -> Result<(), Exhausted> {
        let rooms: Vec<([i128; 2], Node)> = self
            .seen
            .iter()
            .map(|seen| (seen.room(all), seen.txn as Node))
            .collect();
        let incs: Vec<([i128; 2], Node)> = self
            .incs
            .iter()
            .filter(|inc| inference.committed[inc.txn as usize])
            .map(|inc| ([inc.sums.plus, -inc.sums.minus], inc.txn as Node))
            .collect();
        for side in [0, 1] {
            let writers = |sign: i128, incs: &[([i128; 2], Node)]| {
                let amount = |inc: &&([i128; 2], Node)| inc.0[side] > 0;
                incs.iter()
                    .filter(amount)
                    .map(|(amounts, txn)| (sign * amounts[side], *txn))
                    .collect::<Vec<(i128, Node)>>()
            };
            // If the result is impossible without some increment, the read saw that increment.
            let mut readers = rooms.iter().map(|(room, txn)| (room[side], *txn)).collect();
            let builder = &mut inference.builder;
            below(builder, &writers(1, &incs), &mut readers, WR, meter)?;
            // If counting an increment would overshoot the result, the read missed that increment.
            let readers = rooms.iter().map(|(room, txn)| (-room[1 - side], *txn));
            let readers: Vec<(i128, Node)> = readers.collect();
            below(builder, &readers, &mut writers(-1, &incs), RW, meter)?;
        }
        Ok(())
    }

    /// Adds edges that order the reads of a monotonic counter by value.
    fn values(
        &mut self,
        sign: i128,
        inference: &mut Inference<Counter>,
        meter: &mut Meter,
    ) -> Result<(), Exhausted> {
        self.seen.sort_by_key(|seen| (sign * seen.others, seen.txn));
        let builder = &mut inference.builder;
        let mut between: Option<Node> = None;
        let mut same = self.seen.chunk_by(|a, b| a.others == b.others).peekable();
        while let Some(readers) = same.next() {
            meter.step(builder.bytes())?;
            let next = same.peek().map(|_| builder.add_nodes(1));
            for seen in readers {
                if let Some(between) = between {
                    builder.edge(between, seen.txn, WR);
                }
                if let Some(next) = next {
                    builder.edge(seen.txn, next, RW);
                }
            }
            if let (Some(between), Some(next)) = (between, next) {
                builder.edge(between, next, THROUGH);
            }
            between = next;
        }
        Ok(())
    }

    fn lost_updates(&self, key: u32, inference: &mut Inference<Counter>) {
        let history = inference.history;
        let same = self.seen.chunk_by(|a, b| a.others == b.others);
        let mut updates: Vec<(u32, TxnId)> = Vec::new();
        let mut values: Vec<i128> = Vec::new();
        for readers in same {
            let updating = readers.iter().filter(|seen| seen.is_updated);
            updates.extend(updating.map(|seen| (values.len() as u32, seen.txn)));
            values.push(history.initial_amount() + readers[0].others);
        }
        let seen = |value: u32| values[value as usize].to_string();
        inference.lost_updates(key, &mut updates, "added to", seen);
    }
}

impl History<Counter> {
    pub(crate) fn initial_amount(&self) -> i128 {
        i128::from(self.codes.as_int(self.initial).unwrap_or(0))
    }

    /// For each key: 1 if the counter only grows, -1 if it only falls, and 0 otherwise.
    pub(crate) fn directions(&self) -> Vec<i128> {
        let mut sums = vec![Sums::default(); self.keys.codes.len()];
        let writes = self.mops.iter().filter(|mop| mop.kind == MopKind::Write);
        for mop in writes.filter(|mop| self.txn(mop.txn).outcome != Outcome::Fail) {
            let amount = self.codes.as_int(mop.value).unwrap_or(0);
            sums[mop.key as usize] = sums[mop.key as usize] + Sums::of(amount);
        }
        sums.into_iter().map(Sums::direction).collect()
    }

    /// Returns the reads of `key` in `txn`. Each result excludes the transaction's own increments.
    pub(crate) fn shown_of_others(&self, txn: TxnId, key: u32) -> Vec<(&Mop, i128)> {
        let mut own = 0;
        let mut shown = Vec::new();
        for mop in self.mops_of(txn).iter().filter(|mop| mop.key == key) {
            let amount = i128::from(self.codes.as_int(mop.value).unwrap_or(0));
            match mop.kind {
                MopKind::Write => own += amount,
                MopKind::Read => shown.push((mop, amount - own)),
                _ => {}
            }
        }
        shown
    }
}
