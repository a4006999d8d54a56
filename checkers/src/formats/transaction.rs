//! Shared code for formats that record whole transactions without times.
//!
//! Each transaction becomes an invocation, `[[:r k nil] [:w k v]]`, and a completion,
//! `[[:r k 7] [:w k v]]`. The completion is `ok` for a commit and `fail` for an abort. The session
//! becomes the process.
//!
//! These formats often record a read of an unwritten key as 0, but a transaction may also write 0.
//! The reader leaves the 0 unchanged, and the checker resolves the ambiguity.

use std::borrow::Cow;
use std::mem;

use crate::history::value::{self, MicroF, MicroValue};
use crate::history::{Op, OpType, Process, Value};

use super::Step;
use super::error::{ParseError, Parsed};
use super::fields::Context;
use super::scan::OP_VALUES_MAX;
use super::scratch::Scratch;

/// Each micro-operation counts as four values: one list and its three items.
const VALUES_PER_MICRO_OP: usize = 4;

#[derive(Debug, Clone, PartialEq)]
pub(super) struct MicroOp {
    pub writes: bool,
    pub key: i64,
    /// `None` for a read of nil.
    pub value: Option<i64>,
}

impl MicroOp {
    /// The value to include in an event of type `kind`. Invocations omit the results of reads.
    fn known(&self, kind: OpType) -> Option<i64> {
        let has_value = self.writes || kind != OpType::Invoke;
        self.value.filter(|_| has_value)
    }
}

/// The current transaction, which is kept until its completion has been yielded.
#[derive(Default)]
pub(super) struct Transaction {
    session: i64,
    micro_ops: Vec<MicroOp>,
    /// The type of the completion to emit next. `None` until the invocation has been emitted.
    completion: Option<OpType>,
    scratch: Scratch,
}

impl Transaction {
    /// Discards the micro-operations of the previous transaction or parse attempt.
    pub fn clear(&mut self) {
        self.micro_ops.clear();
    }

    pub fn is_empty(&self) -> bool {
        self.micro_ops.is_empty()
    }

    /// Adds a micro-operation. `at` is its offset, for error messages.
    pub fn push(&mut self, micro_op: MicroOp, at: usize) -> Parsed<()> {
        if self.micro_ops.len() >= OP_VALUES_MAX / VALUES_PER_MICRO_OP {
            let found = format!("a transaction of more than {OP_VALUES_MAX} values");
            return Err(ParseError::found(at, found, "fewer values"));
        }
        self.micro_ops.push(micro_op);
        Ok(())
    }

    /// Yields the invocation of the transaction.
    pub fn invoke(&mut self, end: End, op: &mut Op, context: Context) -> Step {
        self.session = end.session;
        self.completion = Some(end.kind);
        self.fill(op, OpType::Invoke, context);
        Step::Op { used: end.used }
    }

    /// Yields the pending completion, or else [`Step::End`] if `text` is empty. If neither applies,
    /// clears the transaction and returns `None`.
    pub fn due(&mut self, text: &str, op: &mut Op, context: Context) -> Option<Step> {
        let due = self.complete(op, context);
        let due = due.or_else(|| text.is_empty().then_some(Step::End));
        if due.is_none() {
            self.clear();
        }
        due
    }

    /// Yields the pending completion, if any.
    pub fn complete(&mut self, op: &mut Op, context: Context) -> Option<Step> {
        let kind = self.completion.take()?;
        self.fill(op, kind, context);
        Some(Step::Op { used: 0 })
    }

    fn fill(&mut self, op: &mut Op, kind: OpType, context: Context) {
        self.scratch.recycle(mem::take(&mut op.value));
        *op = Op {
            index: context.position,
            kind,
            process: Process::Client(self.session),
            f: Cow::Borrowed("txn"),
            value: match context.packs {
                // Omit the value: with packing on, callers take it from the `ok` event instead.
                true if kind == OpType::Invoke && self.completion == Some(OpType::Ok) => Value::Nil,
                true => self.packed(kind),
                false => self.list(kind),
            },
            ..Op::default()
        };
    }

    fn packed(&mut self, kind: OpType) -> Value {
        let mut packed = self.scratch.packed();
        packed.keywords = true;
        for micro_op in &self.micro_ops {
            packed.push(value::MicroOp {
                f: if micro_op.writes { MicroF::Write } else { MicroF::Read },
                key: micro_op.key,
                value: micro_op
                    .known(kind)
                    .map_or(MicroValue::Nil, MicroValue::Int),
            });
        }
        Value::Packed(packed)
    }

    fn list(&mut self, kind: OpType) -> Value {
        let mut list = self.scratch.list();
        for micro_op in &self.micro_ops {
            let mut parts = self.scratch.list();
            let f = Value::keyword(if micro_op.writes { "w" } else { "r" });
            let value = micro_op.known(kind).map_or(Value::Nil, Value::Int);
            parts.extend([f, Value::Int(micro_op.key), value]);
            list.push(Value::List(parts));
        }
        Value::List(list)
    }
}

pub(super) struct End {
    pub session: i64,
    /// Committed, aborted or unknown.
    pub kind: OpType,
    /// The number of bytes consumed.
    pub used: usize,
}
