//! A compact representation of transactions.
//!
//! Storing a transaction as nested lists takes dozens of small allocations. This module stores all
//! micro-operations in one vector. A list that a read returned is kept as unparsed text. A checker
//! can compare that text with an earlier read of the key and parse only the new elements.

use crate::history::Value;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MicroF {
    Read,
    Write,
    Append,
    /// Adds an element to a set.
    Add,
    /// Increments a counter.
    Inc,
}

impl MicroF {
    /// The name used in history files.
    pub fn name(self) -> &'static str {
        match self {
            MicroF::Read => "r",
            MicroF::Write => "w",
            MicroF::Append => "append",
            MicroF::Add => "add",
            MicroF::Inc => "inc",
        }
    }

    pub fn from_name(name: &str) -> Option<MicroF> {
        Some(match name {
            "r" => MicroF::Read,
            "w" => MicroF::Write,
            "append" => MicroF::Append,
            "add" => MicroF::Add,
            "inc" => MicroF::Inc,
            _ => return None,
        })
    }
}

/// The value that a micro-operation wrote or read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MicroValue {
    Nil,
    Int(i64),
    /// A list of natural numbers. Pass the two offsets to [`MicroOps::digits`] to get its text.
    List(u32, u32),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MicroOp {
    pub f: MicroF,
    pub key: i64,
    pub value: MicroValue,
}

/// The micro-operations of a transaction, in order.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct MicroOps {
    ops: Vec<MicroOp>,
    /// The concatenated text of all lists. Spaces separate the numbers within a list.
    digits: Vec<u8>,
    /// Whether the file wrote function names as keywords rather than strings.
    pub keywords: bool,
}

impl MicroOps {
    pub fn clear(&mut self) {
        self.ops.clear();
        self.digits.clear();
    }

    pub fn push(&mut self, op: MicroOp) {
        self.ops.push(op);
    }

    /// Stores the text of a list, which must not have repeated separators or leading zeros.
    #[inline]
    pub fn list(&mut self, numbers: &[u8], separator: u8) -> MicroValue {
        let begin = self.digits.len();
        self.digits.extend_from_slice(numbers);
        if separator != b' ' {
            for byte in &mut self.digits[begin..] {
                if *byte == separator {
                    *byte = b' ';
                }
            }
        }
        MicroValue::List(begin as u32, self.digits.len() as u32)
    }

    pub fn as_slice(&self) -> &[MicroOp] {
        &self.ops
    }

    /// The elements of a [`MicroValue::List`] as space-separated decimal numbers.
    #[inline]
    pub fn digits(&self, begin: u32, end: u32) -> &[u8] {
        &self.digits[begin as usize..end as usize]
    }

    /// Converts the transaction to a list of lists.
    pub fn unpacked(&self) -> Value {
        Value::List(self.ops.iter().map(|op| self.unpacked_op(op)).collect())
    }

    pub fn unpacked_op(&self, op: &MicroOp) -> Value {
        let name = if self.keywords {
            Value::keyword(op.f.name())
        } else {
            Value::str(op.f.name())
        };
        let value = match op.value {
            MicroValue::Nil => Value::Nil,
            MicroValue::Int(int) => Value::Int(int),
            MicroValue::List(begin, end) => Value::List(
                numbers(self.digits(begin, end))
                    .map(|digits| natural(digits).map_or_else(|| big(digits), Value::Int))
                    .collect(),
            ),
        };
        Value::List(vec![name, Value::Int(op.key), value])
    }
}

/// Splits the text of a list into numbers.
pub fn numbers(digits: &[u8]) -> impl Iterator<Item = &[u8]> {
    digits
        .split(|byte| *byte == b' ')
        .filter(|number| !number.is_empty())
}

/// Parses decimal digits. Returns `None` on overflow.
#[inline]
pub fn natural(digits: &[u8]) -> Option<i64> {
    let digit = |byte: &u8| i64::from(byte - b'0');
    digits.iter().try_fold(0i64, |number, byte| {
        number.checked_mul(10)?.checked_add(digit(byte))
    })
}

/// Converts digits that overflow `i64` to a [`Value::BigNumber`].
pub fn big(digits: &[u8]) -> Value {
    let text: String = digits.iter().map(|byte| char::from(*byte)).collect();
    Value::BigNumber(text.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unpacks_to_nested_lists() {
        let mut packed = MicroOps {
            keywords: true,
            ..MicroOps::default()
        };
        let list = packed.list(b"1,20,18446744073709551616", b',');
        for (f, value) in [
            (MicroF::Read, list),
            (MicroF::Append, MicroValue::Int(-4)),
            (MicroF::Write, MicroValue::Nil),
        ] {
            packed.push(MicroOp { f, key: 7, value });
        }
        let empty = packed.list(b"", b' ');
        packed.push(MicroOp {
            f: MicroF::Read,
            key: 8,
            value: empty,
        });
        assert_eq!(
            packed.unpacked().to_string(),
            "[[:r 7 [1 20 18446744073709551616N]] [:append 7 -4] [:w 7 nil] [:r 8 []]]"
        );
        packed.keywords = false;
        packed.clear();
        assert_eq!(packed, MicroOps::default());
    }

    #[test]
    fn functions_have_their_names() {
        for f in [
            MicroF::Read,
            MicroF::Write,
            MicroF::Append,
            MicroF::Add,
            MicroF::Inc,
        ] {
            assert_eq!(MicroF::from_name(f.name()), Some(f));
        }
        assert_eq!(MicroF::from_name("dec"), None);
    }
}
