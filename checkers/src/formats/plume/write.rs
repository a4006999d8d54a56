//! Writes Plume's text format, which PolySI, AWDIT and dbcop also accept.
//!
//! The format supports only integer keys and values, and cannot express unknown outcomes. A plain
//! register read or write becomes a one-operation transaction. Nil (the initial state) is encoded
//! as 0. A history that both reads nil and writes 0 is therefore rejected as ambiguous. Invocations
//! and non-client operations are omitted.

use std::io::Write as _;

use crate::formats::{OpWriter, Unwritable};
use crate::history::Value;
use crate::history::events::Clients;
use crate::history::{Op, OpType};

use super::ABORTED;

#[derive(Default)]
pub(super) struct Lines {
    /// The number of committed transactions written so far.
    transactions: i64,
    clients: Clients,
    nil_was_read: bool,
    zero_was_written: bool,
}

const INDEFINITE: &str = "the transaction may or may not have happened";
const FOREIGN: &str = "the format supports only reads and writes of integers";
const AMBIGUOUS: &str =
    "the history has a read of nil and a write of 0, but this format encodes both as 0";

impl OpWriter for Lines {
    fn write(&mut self, op: &Op, out: &mut Vec<u8>) -> Result<(), Unwritable> {
        let unwritable = |what| Unwritable {
            format: super::PLUME.name,
            index: op.index,
            what,
        };
        let Some(session) = op.process.client().map(|it| self.clients.of(it)) else {
            self.clients.see(op);
            return Ok(());
        };
        let transaction = match op.kind {
            OpType::Invoke => return Ok(()),
            OpType::Info => return Err(unwritable(INDEFINITE)),
            OpType::Ok => self.transactions,
            OpType::Fail => ABORTED,
        };
        self.transactions += i64::from(op.kind == OpType::Ok);
        for micro_op in micro_ops(op).ok_or_else(|| unwritable(FOREIGN))? {
            let (writes, key, value) = micro_op.ok_or_else(|| unwritable(FOREIGN))?;
            if op.kind == OpType::Fail && !writes {
                continue;
            }
            self.nil_was_read |= value.is_none();
            self.zero_was_written |= writes && value == Some(0);
            if self.nil_was_read && self.zero_was_written {
                return Err(unwritable(AMBIGUOUS));
            }
            let f = if writes { 'w' } else { 'r' };
            let value = value.unwrap_or(0);
            writeln!(out, "{f}({key},{value},{session},{transaction})")
                .expect("writing to a Vec cannot fail");
        }
        Ok(())
    }
}

/// A write flag, a key and a value. The value is `None` for a read of nil.
type Access = (bool, i64, Option<i64>);

/// The micro-operations of a transaction. An entry is `None` if Plume cannot express it.
fn micro_ops(op: &Op) -> Option<Vec<Option<Access>>> {
    if let Some(key) = &op.key {
        return Some(vec![parts(&op.f, key, &op.value)]);
    }
    let items = op.value.as_items()?.iter();
    let micro_op = |item: &Value| match item.as_items()? {
        [f, key, value] => parts(f.as_name()?, key, value),
        _ => None,
    };
    Some(items.map(micro_op).collect())
}

fn parts(f: &str, key: &Value, value: &Value) -> Option<Access> {
    let writes = match f {
        "r" | "read" => false,
        "w" | "write" => true,
        _ => return None,
    };
    let value = match value {
        Value::Nil if !writes => None,
        value => Some(value.as_int()?),
    };
    Some((writes, key.as_int()?, value))
}
