//! Compact storage for transactions and their micro-operations.

use rustc_hash::FxHashSet;

use super::branches::{BranchRef, Stored};
use super::codes::{Code, Codes, Keys, NIL};
use super::part::MicroOpRef;
use super::{Datatype, Results};
use crate::check::OpError;
use crate::check::words::{Errors, Moment, ReportedFailure};
use crate::graph::rows::Rows;
use crate::history::CallId;
use crate::history::value::{MicroF, MicroOp};
use crate::{Op, OpType, Value};

/// A transaction's number, in order of invocation.
pub(crate) type TxnId = u32;

/// The end position of a transaction whose outcome is unknown.
pub(crate) const NEVER: u32 = u32::MAX;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Outcome {
    Ok,
    Fail,
    /// The outcome is unknown, or the transaction never completed.
    Info,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Txn {
    pub process: i64,
    /// Indices of invocation and completion in the history.
    pub indices: [u64; 2],
    pub times: [Option<i64>; 2],
    /// Positions among the checked events. `begin` is 0 if the invocation is missing, and `end` is
    /// [`NEVER`] if the outcome is unknown.
    pub begin: u32,
    pub end: u32,
    pub outcome: Outcome,
    /// Whether the invocation was recorded.
    pub invoked: bool,
    first_mop: u32,
    mops: u32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum MopKind {
    Write,
    /// A read of a single value, stored in `value`.
    Read,
    /// A read of a collection: `value` is its size.
    ReadAll,
    /// A read with an unknown result.
    Unknown,
}

/// A micro-operation.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Mop {
    pub txn: TxnId,
    pub key: u32,
    pub value: Code,
    pub branch: u16,
    pub kind: MopKind,
}

impl Mop {
    /// A reference to the collection that this read returned.
    pub fn stored(&self) -> BranchRef {
        BranchRef {
            branch: self.branch,
            length: self.value,
        }
    }

    pub fn is_read(&self) -> bool {
        matches!(self.kind, MopKind::Read | MopKind::ReadAll)
    }
}

pub(crate) struct History<D: Datatype> {
    /// The initial value of every object. It is determined after the last event is recorded.
    pub initial: Code,
    /// The order of events is meaningful only within each session.
    pub sessions_only: bool,
    pub txns: Vec<Txn>,
    pub mops: Vec<Mop>,
    pub keys: Keys,
    pub codes: Codes,
    /// The read results of each key.
    pub results: Vec<D::Results>,
    /// Duplicate elements returned by reads of sets, as `(transaction, key, element)`.
    pub repeats: Vec<(TxnId, u32, Code)>,
    /// Transactions that are known to have ended, in completion order.
    pub ended: Vec<TxnId>,
    pub is_zero_read: bool,
    errors: Errors,
    events: u32,
}

const ZERO: Code = 0;

/// The limit on transactions plus micro-operations. The limit keeps part of the 32-bit range of
/// node ids free for waypoints.
const MOPS_MAX: usize = 1 << 30;

impl<D: Datatype> History<D> {
    pub fn new(sessions_only: bool) -> History<D> {
        History {
            initial: NIL,
            sessions_only,
            txns: Vec::new(),
            mops: Vec::new(),
            keys: Keys::default(),
            codes: Codes::default(),
            results: Vec::new(),
            repeats: Vec::new(),
            ended: Vec::new(),
            is_zero_read: false,
            errors: Errors::default(),
            events: 0,
        }
    }

    /// Records an invocation or completion. A rejected event has no effect beyond interning names.
    pub fn take(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        if let Some(key) = &op.key {
            let problem = format!("a transaction has the independent key {key}");
            let expected = "keys inside its micro-operations only";
            return Err(OpError::new(op, problem, expected));
        }
        if self.mops.len() + self.txns.len() > MOPS_MAX {
            let problem = "the history is too long".to_owned();
            let most = format!("at most {MOPS_MAX} transactions and micro-operations");
            return Err(OpError::new(op, problem, most));
        }
        let (begin, repeats) = (self.mops.len(), self.repeats.len());
        let taken = match op.kind {
            OpType::Invoke => self.begin(call, op),
            _ => self.end(call, op),
        };
        if taken.is_err() {
            self.mops.truncate(begin);
            self.repeats.truncate(repeats);
        }
        taken
    }

    fn begin(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        // Several checkers may share a history. If another checker rejected the previous
        // invocation, this call reuses that invocation's number. Drop the transaction that was
        // recorded under the number.
        if call.number < self.txns.len() {
            self.forget_mops(call.number as TxnId);
            self.txns.truncate(call.number);
        }
        let (first_mop, mops) = self.lower(op, call.number as TxnId, false)?;
        self.txns.push(Txn {
            process: call.process,
            indices: [op.index, op.index],
            times: [op.time, None],
            begin: self.events,
            end: NEVER,
            outcome: Outcome::Info,
            invoked: true,
            first_mop,
            mops,
        });
        self.events += 1;
        Ok(())
    }

    fn end(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        let txn = call.number as TxnId;
        let is_known = call.number < self.txns.len();
        // Keep the invocation's micro-operations unless the completion has results.
        let lowered = if op.kind == OpType::Ok || !is_known {
            Some(self.lower(op, txn, op.kind == OpType::Ok)?)
        } else {
            None
        };
        if !is_known {
            self.txns.push(Txn {
                process: call.process,
                indices: [op.index, op.index],
                times: [None, None],
                begin: 0,
                end: NEVER,
                outcome: Outcome::Info,
                invoked: false,
                first_mop: 0,
                mops: 0,
            });
        }
        let row = &mut self.txns[call.number];
        row.indices[1] = op.index;
        row.times[1] = op.time;
        (row.end, row.outcome) = match op.kind {
            OpType::Ok => (self.events, Outcome::Ok),
            OpType::Fail => (self.events, Outcome::Fail),
            OpType::Info | OpType::Invoke => (NEVER, Outcome::Info),
        };
        self.events += 1;
        if row.end != NEVER {
            self.ended.push(txn);
        }
        if row.outcome == Outcome::Fail {
            self.errors.note(call.number, op);
        }
        if let Some((first_mop, mops)) = lowered {
            self.settle(txn, first_mop, mops);
        }
        Ok(())
    }

    pub fn refusal(&self, txn: TxnId) -> ReportedFailure {
        let row = self.txn(txn);
        let end = Moment {
            index: row.indices[1],
            time: row.times[1],
        };
        self.errors.refusal(txn as usize, end)
    }

    /// Replaces the invocation's micro-operations with those of the completion. Overwrites them in
    /// place if both lists have the same length.
    fn settle(&mut self, txn: TxnId, first_mop: u32, mops: u32) {
        let row = &mut self.txns[txn as usize];
        if row.mops == mops && mops > 0 {
            let begin = first_mop as usize;
            let place = row.first_mop as usize;
            self.mops.copy_within(begin.., place);
            self.mops.truncate(begin);
            return;
        }
        self.forget_mops(txn);
        let row = &mut self.txns[txn as usize];
        (row.first_mop, row.mops) = (first_mop, mops);
    }

    fn forget_mops(&mut self, txn: TxnId) {
        let row = self.txn(txn);
        let (first, count) = (row.first_mop as usize, row.mops as usize);
        for mop in &mut self.mops[first..first + count] {
            mop.kind = MopKind::Unknown;
        }
    }

    fn lower(&mut self, op: &Op, txn: TxnId, results: bool) -> Result<(u32, u32), OpError> {
        let first = self.mops.len() as u32;
        let malformed = |item: &Value| OpError::in_transaction(op, item, D::EXPECTED);
        // Validate everything first, so that a rejected event stores no read results.
        match &op.value {
            Value::Nil => {}
            Value::Packed(packed) => {
                let part = |mop: &MicroOp| MicroOpRef::of_packed(mop, packed);
                let fits = |mop: &&MicroOp| part(mop).fits::<D>(results);
                if let Some(bad) = packed.as_slice().iter().find(|mop| !fits(mop)) {
                    return Err(malformed(&packed.unpacked_op(bad)));
                }
                for mop in packed.as_slice() {
                    self.append(op, txn, MicroOpRef::of_packed(mop, packed), results)?;
                }
            }
            other => {
                let items = other.as_items().ok_or_else(|| malformed(other))?;
                let fits = |part: &MicroOpRef| part.fits::<D>(results);
                let bad = |item: &&Value| !MicroOpRef::of(item).as_ref().is_some_and(fits);
                if let Some(bad) = items.iter().find(bad) {
                    return Err(malformed(bad));
                }
                for part in items.iter().filter_map(MicroOpRef::of) {
                    self.append(op, txn, part, results)?;
                }
            }
        }
        Ok((first, self.mops.len() as u32 - first))
    }

    /// Encodes and stores a micro-operation that has already been validated.
    #[inline]
    fn append(
        &mut self,
        op: &Op,
        txn: TxnId,
        part: MicroOpRef,
        results: bool,
    ) -> Result<(), OpError> {
        let code = self.codes.given(part.key);
        let key = self.keys.number(code);
        if self.results.len() <= key as usize {
            self.results.push(D::Results::default());
        }
        let (value, branch, kind) = match part.f {
            MicroF::Read if !results => (NIL, 0, MopKind::Unknown),
            MicroF::Read => match self.results[key as usize].store(part.value, &mut self.codes) {
                Some(Stored::Value(value)) => (value, 0, MopKind::Read),
                Some(Stored::Collection(stored, repeated)) => {
                    let repeats = repeated.into_iter().map(|element| (txn, key, element));
                    self.repeats.extend(repeats);
                    (stored.length, stored.branch, MopKind::ReadAll)
                }
                None => {
                    let key = self.codes.text(code);
                    let problem = format!("the reads of {key} contradict each other too often");
                    let most = format!("at most 65535 contradictory {} per key", D::OBJECTS);
                    return Err(OpError::new(op, problem, most));
                }
            },
            _ => (self.codes.given(part.value), 0, MopKind::Write),
        };
        self.is_zero_read |= kind == MopKind::Read && value == ZERO;
        self.mops.push(Mop {
            txn,
            key,
            value,
            branch,
            kind,
        });
        Ok(())
    }

    /// Numbers a key that no recorded micro-operation has named.
    pub fn key_number(&mut self, key: &Value) -> u32 {
        let number = self.keys.number(self.codes.code(key));
        self.results
            .resize_with(self.keys.codes.len(), D::Results::default);
        number
    }

    /// Replaces the micro-operations of all transactions. `mops` must be sorted by transaction.
    pub fn replace_mops(&mut self, mops: Vec<Mop>) {
        let mut first = 0;
        for (txn, row) in (0..).zip(&mut self.txns) {
            let count = mops[first..]
                .iter()
                .take_while(|mop| mop.txn == txn)
                .count();
            (row.first_mop, row.mops) = (first as u32, count as u32);
            first += count;
        }
        self.mops = mops;
    }

    pub fn txn(&self, txn: TxnId) -> &Txn {
        &self.txns[txn as usize]
    }

    pub fn mops_of(&self, txn: TxnId) -> &[Mop] {
        &self.mops[self.numbers_of(txn)]
    }

    /// The range of a transaction's micro-operations in `mops`.
    pub fn numbers_of(&self, txn: TxnId) -> std::ops::Range<usize> {
        let row = self.txn(txn);
        row.first_mop as usize..(row.first_mop + row.mops) as usize
    }

    /// The indices of each key's micro-operations, in transaction order.
    pub fn by_key(&self) -> Rows {
        let mops = (0..).zip(&self.mops);
        let known = mops.filter(|(_, mop)| mop.kind != MopKind::Unknown);
        Rows::new(
            self.keys.codes.len(),
            known.map(|(number, mop)| (mop.key, number)),
        )
    }

    /// Replaces every read result that appears in `of` with the initial value.
    pub fn take_reads(&mut self, of: &[Code]) {
        let reads = self.mops.iter_mut().filter(|mop| mop.kind == MopKind::Read);
        for mop in reads.filter(|mop| of.contains(&mop.value)) {
            mop.value = self.initial;
        }
    }

    /// Whether any transaction wrote the value to any key.
    pub fn is_written(&self, value: Code) -> bool {
        let mut mops = self.mops.iter();
        mops.any(|mop| mop.kind == MopKind::Write && mop.value == value)
    }

    /// Returns the `(key, value)` pairs in `asked` that some transaction read.
    pub fn read_of(&self, asked: &FxHashSet<(u32, Code)>) -> FxHashSet<(u32, Code)> {
        if asked.is_empty() {
            return FxHashSet::default();
        }
        let mut keys = vec![false; self.keys.codes.len()];
        for (key, _) in asked {
            keys[*key as usize] = true;
        }
        let is_asked = |read: &(u32, Code)| keys[read.0 as usize] && asked.contains(read);
        let found = self.mops.iter().filter(|mop| mop.kind == MopKind::Read);
        let found = found.map(|mop| (mop.key, mop.value));
        let results = (0..).zip(&self.results);
        let results = results.filter(|(key, _)| keys[*key as usize]);
        let elements =
            results.flat_map(|(key, of_key)| of_key.all().map(move |element| (key, element)));
        found.chain(elements).filter(is_asked).collect()
    }

    pub fn elements(&self, mop: &Mop) -> &[Code] {
        match mop.kind {
            MopKind::ReadAll => self.results[mop.key as usize].elements(mop.stored()),
            _ => &[],
        }
    }
}
