//! A common view of packed and list-encoded micro-operations.

use super::Datatype;
use crate::history::Value;
use crate::history::value::{MicroF, MicroOp, MicroOps, MicroValue};

/// A borrowed micro-operation.
#[derive(Debug, Clone, Copy)]
pub(crate) struct MicroOpRef<'v> {
    pub f: MicroF,
    pub key: ValueRef<'v>,
    pub value: ValueRef<'v>,
}

/// A borrowed key or value.
#[derive(Debug, Clone, Copy)]
pub(crate) enum ValueRef<'v> {
    Nil,
    Int(i64),
    /// A list of natural numbers as space-separated decimals.
    Digits(&'v [u8]),
    Items(&'v [Value]),
    Other(&'v Value),
}

impl<'v> ValueRef<'v> {
    fn of(value: &'v Value) -> ValueRef<'v> {
        match value {
            Value::Nil => ValueRef::Nil,
            Value::Int(int) => ValueRef::Int(*int),
            Value::List(items) | Value::Set(items) => ValueRef::Items(items),
            other => ValueRef::Other(other),
        }
    }

    pub fn is_int(self) -> bool {
        matches!(self, ValueRef::Int(_))
    }

    pub fn is_collection(self) -> bool {
        matches!(self, ValueRef::Items(_) | ValueRef::Digits(_))
    }
}

impl<'v> MicroOpRef<'v> {
    /// Parses `[f key]` or `[f key value]`.
    pub fn of(item: &'v Value) -> Option<MicroOpRef<'v>> {
        let (name, key, value) = match item.as_items()? {
            [name, key] => (name, key, &Value::Nil),
            [name, key, value] => (name, key, value),
            _ => return None,
        };
        Some(MicroOpRef {
            f: MicroF::from_name(name.as_name()?)?,
            key: ValueRef::of(key),
            value: ValueRef::of(value),
        })
    }

    #[inline]
    pub fn of_packed(op: &MicroOp, transaction: &'v MicroOps) -> MicroOpRef<'v> {
        MicroOpRef {
            f: op.f,
            key: ValueRef::Int(op.key),
            value: match op.value {
                MicroValue::Nil => ValueRef::Nil,
                MicroValue::Int(int) => ValueRef::Int(int),
                MicroValue::List(begin, end) => ValueRef::Digits(transaction.digits(begin, end)),
            },
        }
    }

    /// Whether this micro-operation is valid for `D`. Checks read results only if `results` is set.
    #[inline]
    pub fn fits<D: Datatype>(&self, results: bool) -> bool {
        let is_nil = matches!(self.value, ValueRef::Nil);
        if self.f == D::WRITE {
            return !is_nil && D::may_write(self.value);
        }
        self.f == MicroF::Read && (!results || is_nil || D::may_read(self.value))
    }
}
