//! Dependencies of transactions that write and read registers: Elle (VLDB 2020), section 5, and
//! Adya (1999) for the version order.
//!
//! Values are unique per key, so a read identifies its writer. The version order is only partly
//! known; see [`versions`]. At read committed and above, a transaction's write is newer than the
//! version that it read, because the opposite order would be a G1c cycle. Read uncommitted allows
//! G1c, so the G0 check relies on this rule only if [`Assume::wfr_keys`] is set.

mod axioms;
mod explain;
mod serial;
mod versions;

use serde_json::json;

use super::axioms::View;
use super::codes::{Code, CodeMap, NIL};
use super::history::{Mop, MopKind, TxnId};
use super::inference::{Ambiguous, Case, Inference, Origin, by_txn};
use super::part::ValueRef;
use super::{Datatype, Explain, ReadsReveal, SerialOrder};
use crate::check::budget::{Exhausted, Meter};
use crate::consistency::Anomaly;
use crate::graph::fan::fan;
use crate::graph::{Kinds, RW, WR, WW};
use crate::history::sorting::sort_pairs;
use crate::history::value::MicroF;
use crate::transactions::isolation::polygraph::{Access, INIT, NOTHING};
use versions::{INITIAL, Orders, RegisterAccess, WFR};

/// Registers whose values are unique for each key: `[:w k v]` and `[:r k v]`.
#[derive(Debug, Default)]
pub(crate) struct Register {
    /// The value of each version. Version 0 is the initial value.
    values: Vec<Code>,
    versions: CodeMap,
    /// The writer of each version. `None` unless the version is a final, committed write.
    installers: Vec<Option<TxnId>>,
    /// Pairs of version and reader, sorted.
    readers: Vec<(u32, TxnId)>,
    /// `(version, txn)` pairs, where `txn` read the version and then wrote the key.
    updates: Vec<(u32, TxnId)>,
    touches: Vec<RegisterAccess>,
    /// Tuples of `(transaction, version that it read, whether it wrote the key)`.
    accesses: Vec<(TxnId, Option<u32>, bool)>,
    orders: Orders,
}

impl Datatype for Register {
    const MODEL: &'static str = "rw-register";
    const OBJECTS: &'static str = "registers";
    const WRITE: MicroF = MicroF::Write;
    const EXPECTED: &'static str = "micro-operations [:w key value] and [:r key value-or-nil]";
    const READS_REVEAL: ReadsReveal = ReadsReveal::Last;
    const AXIOMS: Option<View<Register>> = Some(axioms::VIEW);
    const EXPLAIN: Explain<Register> = explain::reason;
    const SERIAL_ORDER: Option<SerialOrder<Register>> = Some(serial::explained_reads);
    type Results = ();

    fn may_read(_value: ValueRef) -> bool {
        true
    }

    /// A transaction must read its own last write. Its reads of other transactions' writes must be
    /// repeatable.
    fn check_internal(own: &[u32], inference: &mut Inference<Register>) {
        let (mut found, mut written) = (None, None);
        for (at, &number) in own.iter().enumerate() {
            let mop = inference.mop(number);
            if mop.kind == MopKind::Write {
                written = Some(mop.value);
                continue;
            }
            if let Some(written) = written.filter(|written| *written != mop.value) {
                let written = inference.history.codes.text(written);
                inference.own_write_unseen(
                    mop,
                    &format!(", though the same transaction had written {written}"),
                );
            }
            if !wrote(&own[..at], mop.value, inference)
                && let Some(before) = found.replace(mop.value)
                && before != mop.value
            {
                let before = inference.history.codes.text(before);
                let what = format!(", though the same transaction had read {before}");
                inference.misread(Anomaly::NonRepeatableRead, mop, &[], &what);
            }
        }
    }

    fn infer_key(
        &mut self,
        key: u32,
        mops: &[u32],
        inference: &mut Inference<Register>,
        meter: &mut Meter,
    ) -> Result<(), Exhausted> {
        let history = inference.history;
        if let Some(write) = inference.writers.get(history.initial) {
            let other = None;
            inference.ambiguous.push(Ambiguous { write, other });
            return Ok(());
        }
        self.clear(history.initial);
        for own in by_txn(history, mops) {
            meter.step(inference.builder.bytes())?;
            self.transaction(own, inference);
        }
        if inference.assume.sequential_keys {
            versions::session_order(&self.touches, &mut self.orders);
        }
        if inference.assume.linearizable_keys {
            versions::real_time_order(&self.touches, &mut self.orders);
        }
        sort_pairs(&mut self.readers);
        self.readers.dedup();
        self.drop_cycles(key, inference, meter)?;
        self.connect(inference);
        self.record_accesses(key, inference);
        let seen = |version: u32| history.codes.text(self.values[version as usize]);
        inference.lost_updates(key, &mut self.updates, "wrote", seen);
        Ok(())
    }
}

impl Register {
    fn clear(&mut self, initial: Code) {
        self.values.clear();
        self.versions.clear();
        self.installers.clear();
        self.readers.clear();
        self.updates.clear();
        self.touches.clear();
        self.accesses.clear();
        self.orders.clear();
        self.version(initial);
    }

    fn version(&mut self, value: Code) -> u32 {
        if let Some(version) = self.versions.get(value) {
            return version;
        }
        let version = self.values.len() as u32;
        self.values.push(value);
        self.installers.push(None);
        self.versions.insert(value, version);
        version
    }

    /// Processes one transaction's accesses to the key.
    fn transaction(&mut self, own: &[u32], inference: &mut Inference<Register>) {
        let txn = inference.mop(own[0]).txn;
        if !inference.committed[txn as usize] {
            return;
        }
        let first_reader = self.readers.len();
        let (mut before_write, mut left) = (None, None);
        for (at, &number) in own.iter().enumerate() {
            let mop = inference.mop(number);
            if mop.kind == MopKind::Write {
                left = Some(mop.value);
                continue;
            }
            if wrote(&own[at..], mop.value, inference) {
                let what = ", a value that the same transaction wrote only later";
                inference.misread(Anomaly::FutureRead, mop, &[], what);
            } else if !wrote(&own[..at], mop.value, inference) {
                let version = self.version(mop.value);
                if self.readers[first_reader..].last() != Some(&(version, txn)) {
                    origin(mop, inference);
                    self.readers.push((version, txn));
                }
                if left.is_none() {
                    before_write = Some(version);
                }
            }
        }
        let found = self.readers.get(first_reader).map(|(version, _)| *version);
        let left = left.map(|value| self.version(value));
        if let Some(left) = left {
            self.installers[left as usize] = Some(txn);
            let found = self.readers[first_reader..].iter();
            self.orders
                .extend(found.map(|(version, _)| (*version, left, WFR)));
            self.updates.extend(before_write.map(|found| (found, txn)));
        }
        self.accesses.push((txn, found, left.is_some()));
        let assume = inference.assume;
        let is_asked = assume.sequential_keys || assume.linearizable_keys;
        if let (true, Some(first), Some(last)) = (is_asked, found.or(left), left.or(found)) {
            let row = inference.history.txn(txn);
            self.touches.push(RegisterAccess {
                process: row.process,
                begin: row.begin,
                end: row.end,
                is_timed: row.invoked,
                first,
                last,
            });
        }
    }

    /// Removes all cycles from the version order, and reports those that violate an assumption.
    fn drop_cycles(
        &mut self,
        key: u32,
        inference: &mut Inference<Register>,
        meter: &mut Meter,
    ) -> Result<(), Exhausted> {
        let versions = self.values.len() as u32;
        if self.orders.is_empty() {
            return Ok(());
        }
        let all = versions::cyclic(versions, &self.orders, Kinds::MAX, meter)?;
        if !all.any_cycle() {
            return Ok(());
        }
        let assumed = if inference.assume.wfr_keys { Kinds::MAX } else { Kinds::MAX & !WFR };
        let broken = versions::cyclic(versions, &self.orders, assumed, meter)?;
        if broken.any_cycle() {
            let members = (0..versions).filter(|version| broken.is_cyclic(*version));
            let members: Vec<u32> = members.collect();
            self.cyclic_versions(key, &members, inference);
        }
        self.orders.retain(|(from, to, _)| !all.joins(*from, *to));
        Ok(())
    }

    /// Records each transaction's access to `key`, including the writer that it read from.
    fn record_accesses(&self, key: u32, inference: &mut Inference<Register>) {
        let access = |(txn, found, writes): &(TxnId, Option<u32>, bool)| {
            let source = match found {
                Some(0) => INIT,
                Some(version) => self.installers[*version as usize].unwrap_or(NOTHING),
                None => NOTHING,
            };
            Access {
                key,
                source: if source == *txn { NOTHING } else { source },
                txn: *txn,
                writes: *writes,
            }
        };
        inference.accesses.extend(self.accesses.iter().map(access));
    }

    fn cyclic_versions(&self, key: u32, members: &[u32], inference: &mut Inference<Register>) {
        const NAMED_MAX: usize = 6;
        let history = inference.history;
        inference.cases.add(Anomaly::CyclicVersions, || {
            let value = |version: &u32| history.codes.text(self.values[*version as usize]);
            let named: Vec<String> = members.iter().take(NAMED_MAX).map(value).collect();
            let key = history.key_text(key);
            let writers = members.iter().filter_map(|v| self.installers[*v as usize]);
            Case {
                summary: format!(
                    "the values {} of key {key} were seen in contradictory orders, given the \
                     per-key ordering that was assumed",
                    named.join(", ")
                ),
                txns: writers.take(NAMED_MAX).collect(),
                details: json!({ "key": key, "values": named, "count": members.len() }),
            }
        });
    }

    fn readers_of(&self, version: u32) -> &[(u32, TxnId)] {
        let begin = self.readers.partition_point(|(v, _)| *v < version);
        let end = self.readers.partition_point(|(v, _)| *v <= version);
        &self.readers[begin..end]
    }

    /// Turns the order of versions into dependencies.
    fn connect(&mut self, inference: &mut Inference<Register>) {
        for same in self.readers.chunk_by(|a, b| a.0 == b.0) {
            let version = same[0].0 as usize;
            if version > 0
                && let Origin::Committed(writer) = inference.origin(self.values[version])
            {
                for (_, reader) in same {
                    inference.edge(writer, *reader, WR);
                }
            }
        }
        let mut follows = vec![false; self.values.len()];
        for (_, to, _) in &self.orders {
            follows[*to as usize] = true;
        }
        // If a version has no known predecessor, order it directly after the initial version.
        for (version, follows) in (0..).zip(follows).skip(1) {
            if !follows {
                self.orders.push((0, version, INITIAL));
            }
        }
        self.orders.sort_unstable();
        for same in self.orders.chunk_by(|a, b| a.0 == b.0) {
            let from = same[0].0;
            let installed = |(_, to, _): &(u32, u32, Kinds)| self.installers[*to as usize];
            let mut next: Vec<TxnId> = same.iter().filter_map(installed).collect();
            next.sort_unstable();
            next.dedup();
            if next.is_empty() {
                continue;
            }
            let readers = self.readers_of(from).iter().map(|(_, txn)| (*txn, RW));
            let readers: Vec<(TxnId, Kinds)> = readers.collect();
            fan(&mut inference.builder, &readers, &next);
            if let Some(writer) = self.installers[from as usize] {
                for order in same {
                    let vouched = order.2 != WFR || inference.assume.wfr_keys;
                    if let (Some(next), true) = (installed(order), vouched) {
                        inference.edge(writer, next, WW);
                    }
                }
            }
        }
    }
}

/// Checks that a read returned a committed value.
fn origin(read: &Mop, inference: &mut Inference<Register>) {
    match inference.origin(read.value) {
        Origin::Nobody if [inference.history.initial, NIL].contains(&read.value) => {}
        Origin::Nobody => {
            inference.misread(
                Anomaly::GarbageRead,
                read,
                &[],
                ", but no client ever wrote that value",
            );
        }
        Origin::Aborted(writer) => {
            inference.aborted_read(read, writer, "though the write of that value");
        }
        Origin::Committed(writer) if writer == read.txn => {}
        Origin::Committed(writer) => {
            if let Some(next) = inference.replaced_by(read.value) {
                let next = inference.history.codes.text(next.value);
                let what = format!(
                    ", though the writer replaced that value with {next} before it committed"
                );
                inference.misread(Anomaly::G1b, read, &[writer], &what);
            }
        }
    }
}

fn wrote(own: &[u32], value: Code, inference: &Inference<Register>) -> bool {
    let mut own = own.iter().map(|number| inference.mop(*number));
    own.any(|mop| mop.kind == MopKind::Write && mop.value == value)
}
