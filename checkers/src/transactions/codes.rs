//! Encodes keys and values as 32-bit integers.

use rustc_hash::FxHashMap;

use super::part::ValueRef;
use crate::Value;
use crate::history::intern::Interner;
use crate::history::value::{big, natural, numbers};

/// An encoded value. Most values are small integers, which encode as themselves.
pub(crate) type Code = u32;

/// Integers in `0..SMALL` encode as themselves. The codes of interned values start at `SMALL`.
const SMALL: u32 = 1 << 31;

/// Nil has the first interned code.
pub(crate) const NIL: Code = SMALL;

/// The tag of the values that stand for deletes.
const DELETED: &str = "faultbench/deleted";

#[derive(Debug, Default)]
pub(crate) struct Codes {
    others: Interner,
}

impl Codes {
    #[inline]
    pub fn code(&mut self, value: &Value) -> Code {
        match value {
            Value::Int(n) => self.int(*n),
            other => SMALL + self.others.intern(other),
        }
    }

    #[inline]
    fn int(&mut self, int: i64) -> Code {
        if (0..i64::from(SMALL)).contains(&int) {
            int as u32
        } else {
            SMALL + self.others.intern(&Value::Int(int))
        }
    }

    /// Encodes a non-negative decimal integer.
    #[inline]
    pub fn number(&mut self, digits: &[u8]) -> Code {
        match natural(digits) {
            Some(int) => self.int(int),
            None => self.code(&big(digits)),
        }
    }

    #[inline]
    pub fn given(&mut self, given: ValueRef) -> Code {
        match given {
            ValueRef::Nil => NIL,
            ValueRef::Int(int) => self.int(int),
            ValueRef::Other(value) => self.code(value),
            ValueRef::Items(items) => self.code(&Value::List(items.to_vec())),
            ValueRef::Digits(digits) => {
                let number = |digits| natural(digits).map_or_else(|| big(digits), Value::Int);
                self.code(&Value::List(numbers(digits).map(number).collect()))
            }
        }
    }

    /// Encodes a collection's elements. Returns an empty list for any other value.
    pub fn elements(&mut self, given: ValueRef) -> Vec<Code> {
        match given {
            ValueRef::Items(items) => items.iter().map(|item| self.code(item)).collect(),
            ValueRef::Digits(digits) => numbers(digits).map(|n| self.number(n)).collect(),
            _ => Vec::new(),
        }
    }

    pub fn value(&self, code: Code) -> Value {
        match code {
            small if small < SMALL => Value::Int(i64::from(small)),
            other => self.others.value(other - SMALL).clone(),
        }
    }

    pub fn as_int(&self, code: Code) -> Option<i64> {
        match code {
            small if small < SMALL => Some(i64::from(small)),
            other => self.others.value(other - SMALL).as_int(),
        }
    }

    /// A value that stands for a delete. It is shown as nil, but differs for each `number`.
    pub fn deletion(&mut self, number: usize) -> Code {
        self.code(&Value::Tagged(
            DELETED.into(),
            Box::new(Value::Int(number as i64)),
        ))
    }

    fn is_deletion(&self, code: Code) -> bool {
        let value = code.checked_sub(SMALL).map(|id| self.others.value(id));
        matches!(value, Some(Value::Tagged(tag, _)) if **tag == *DELETED)
    }

    /// Names the write of a value, as in `write of 3`.
    pub fn write_text(&self, code: Code) -> String {
        match self.is_deletion(code) {
            true => "delete".to_owned(),
            false => format!("write of {}", self.text(code)),
        }
    }

    pub fn text(&self, code: Code) -> String {
        let code = if self.is_deletion(code) { NIL } else { code };
        if code < SMALL {
            return code.to_string();
        }
        self.others.value(code - SMALL).to_string()
    }
}

/// Keys, numbered from 0 in order of appearance.
#[derive(Debug, Default)]
pub(crate) struct Keys {
    numbers: CodeMap,
    pub codes: Vec<Code>,
}

impl Keys {
    #[inline]
    pub fn number(&mut self, code: Code) -> u32 {
        self.numbers.get(code).unwrap_or_else(|| {
            let next = self.codes.len() as u32;
            self.numbers.insert(code, next);
            self.codes.push(code);
            next
        })
    }
}

/// A map from codes to `u32` values. Clearing it is cheap. Small codes are looked up in an array.
#[derive(Debug, Default)]
pub(crate) struct CodeMap {
    dense: Vec<u32>,
    used: Vec<Code>,
    sparse: FxHashMap<Code, u32>,
}

const DENSE_CODES: Code = 1 << 22;

const ABSENT: u32 = u32::MAX;

impl CodeMap {
    #[inline]
    pub fn get(&self, code: Code) -> Option<u32> {
        if code < DENSE_CODES {
            let found = self.dense.get(code as usize).copied();
            return found.filter(|value| *value != ABSENT);
        }
        self.sparse.get(&code).copied()
    }

    /// Sets the value and returns the previous one.
    #[inline]
    pub fn insert(&mut self, code: Code, value: u32) -> Option<u32> {
        if code >= DENSE_CODES {
            return self.sparse.insert(code, value);
        }
        let at = code as usize;
        if at >= self.dense.len() {
            self.dense.resize(at + 1, ABSENT);
        }
        let before = std::mem::replace(&mut self.dense[at], value);
        if before == ABSENT {
            self.used.push(code);
            return None;
        }
        Some(before)
    }

    pub fn clear(&mut self) {
        for code in self.used.drain(..) {
            self.dense[code as usize] = ABSENT;
        }
        self.sparse.clear();
    }
}
