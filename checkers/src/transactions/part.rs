//! A common view of packed and list-encoded micro-operations.

use super::Datatype;
use crate::history::Value;
use crate::history::value::{MicroF, MicroOp, MicroOps, MicroValue};

/// A borrowed micro-operation.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Part<'v> {
    pub f: MicroF,
    pub key: Given<'v>,
    pub value: Given<'v>,
}

/// A borrowed key or value.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Given<'v> {
    Nil,
    Int(i64),
    /// A list of natural numbers as space-separated decimals.
    Digits(&'v [u8]),
    Items(&'v [Value]),
    Other(&'v Value),
}

impl<'v> Given<'v> {
    fn of(value: &'v Value) -> Given<'v> {
        match value {
            Value::Nil => Given::Nil,
            Value::Int(int) => Given::Int(*int),
            Value::List(items) | Value::Set(items) => Given::Items(items),
            other => Given::Other(other),
        }
    }

    pub fn is_int(self) -> bool {
        matches!(self, Given::Int(_))
    }

    pub fn is_collection(self) -> bool {
        matches!(self, Given::Items(_) | Given::Digits(_))
    }
}

impl<'v> Part<'v> {
    /// Parses `[f key]` or `[f key value]`.
    pub fn of(item: &'v Value) -> Option<Part<'v>> {
        let (name, key, value) = match item.as_items()? {
            [name, key] => (name, key, &Value::Nil),
            [name, key, value] => (name, key, value),
            _ => return None,
        };
        Some(Part {
            f: MicroF::from_name(name.as_name()?)?,
            key: Given::of(key),
            value: Given::of(value),
        })
    }

    #[inline]
    pub fn of_packed(op: &MicroOp, transaction: &'v MicroOps) -> Part<'v> {
        Part {
            f: op.f,
            key: Given::Int(op.key),
            value: match op.value {
                MicroValue::Nil => Given::Nil,
                MicroValue::Int(int) => Given::Int(int),
                MicroValue::List(begin, end) => Given::Digits(transaction.digits(begin, end)),
            },
        }
    }

    /// Whether this micro-operation is valid for `D`. Read values are only checked if `results`.
    #[inline]
    pub fn fits<D: Datatype>(&self, results: bool) -> bool {
        let is_nil = matches!(self.value, Given::Nil);
        if self.f == D::WRITE {
            return !is_nil && D::may_write(self.value);
        }
        self.f == MicroF::Read && (!results || is_nil || D::may_read(self.value))
    }
}
