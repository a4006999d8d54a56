//! The values of operations, covering the types of both EDN and JSON.

mod micro_ops;
mod same;
mod text;

use std::mem;

pub use micro_ops::{MicroF, MicroOp, MicroOps, MicroValue};
pub(crate) use micro_ops::{big, natural, numbers};
pub use text::Text;

/// A value as recorded in a history.
///
/// Collections preserve the order of their items. Comparisons ignore the order of sets and maps.
#[derive(Debug, Clone, Default)]
pub enum Value {
    /// `nil` / `null`: absent, unknown or not yet written.
    #[default]
    Nil,
    Bool(bool),
    Int(i64),
    /// A floating-point number, or an EDN decimal (`1.5M`) that fits in an `f64`.
    Float(f64),
    /// A number that fits neither `Int` nor `Float`, such as a big integer
    /// (`12345678901234567890N`) or a ratio (`1/3`). Stored as written, without the suffix.
    BigNumber(Text),
    Str(Text),
    /// An EDN keyword without the leading colon. The namespace is included. JSON has no keywords.
    Keyword(Text),
    /// An EDN symbol. JSON has no symbols.
    Symbol(Text),
    /// An EDN list or vector, or a JSON array.
    List(Vec<Value>),
    Set(Vec<Value>),
    Map(Vec<(Value, Value)>),
    /// An uninterpreted EDN tagged element, such as `#inst "…"`.
    Tagged(Text, Box<Value>),
    /// A compact list of micro-operations. Readers produce this variant only after a call to
    /// [`OpReader::pack_transactions`](crate::formats::OpReader::pack_transactions).
    Packed(Box<MicroOps>),
}

impl Value {
    pub fn str(text: &str) -> Value {
        Value::Str(text.into())
    }

    pub fn keyword(name: &str) -> Value {
        Value::Keyword(name.into())
    }

    pub fn is_nil(&self) -> bool {
        matches!(self, Value::Nil)
    }

    pub fn as_int(&self) -> Option<i64> {
        match self {
            Value::Int(n) => Some(*n),
            _ => None,
        }
    }

    /// The text of a string, keyword or symbol, which JSON does not distinguish.
    pub fn as_name(&self) -> Option<&str> {
        match self {
            Value::Str(s) | Value::Keyword(s) | Value::Symbol(s) => Some(s),
            _ => None,
        }
    }

    /// Drops the value. As an optimization, skips the destructor call for scalars.
    #[inline]
    pub(crate) fn discard(self) {
        match self {
            Value::Nil | Value::Bool(_) | Value::Int(_) | Value::Float(_) => mem::forget(self),
            other => drop(other),
        }
    }

    /// Like an assignment, but does not call the destructor of a scalar, and builds the new value
    /// in place. Copying a value that was just built stalls the processor.
    #[inline(always)]
    pub(crate) fn set(&mut self, value: impl FnOnce() -> Value) {
        if !matches!(self, Value::Nil | Value::Bool(_) | Value::Int(_)) {
            self.clear();
        }
        mem::forget(mem::replace(self, value()));
    }

    #[inline(never)]
    fn clear(&mut self) {
        *self = Value::Nil;
    }

    /// The members of a list or set.
    pub fn as_items(&self) -> Option<&[Value]> {
        match self {
            Value::List(items) | Value::Set(items) => Some(items),
            _ => None,
        }
    }

    /// Unpacks a top-level [`Value::Packed`], and returns other values unchanged.
    pub fn unpacked(self) -> Value {
        match self {
            Value::Packed(transaction) => transaction.unpacked(),
            other => other,
        }
    }

    /// Looks up a map entry by name. For example, `from` matches both `:from` and `"from"`.
    pub fn get(&self, name: &str) -> Option<&Value> {
        match self {
            Value::Map(entries) => entries
                .iter()
                .find(|(key, _)| key.as_name() == Some(name))
                .map(|(_, value)| value),
            _ => None,
        }
    }
}

impl From<i64> for Value {
    fn from(n: i64) -> Value {
        Value::Int(n)
    }
}
