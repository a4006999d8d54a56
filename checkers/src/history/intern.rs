//! Interns values as small integer ids, which are assigned in order of first appearance.

use rustc_hash::FxHashMap;

use crate::history::Value;
use crate::history::by_int::ByInt;

/// A value's id in its [`Interner`].
pub(crate) type ValueId = u32;

/// Nil has the same id in every interner.
pub(crate) const NIL: ValueId = 0;

#[derive(Debug, Clone)]
pub(crate) struct Interner {
    values: Vec<Value>,
    /// The ids of integer values. An entry of [`NIL`] means that the integer has no id yet.
    ints: ByInt<ValueId>,
    /// The ids of non-integer values, keyed by canonical text. Such values are rare.
    others: FxHashMap<String, ValueId>,
}

impl Default for Interner {
    fn default() -> Interner {
        Interner {
            values: vec![Value::Nil],
            ints: ByInt::default(),
            others: FxHashMap::default(),
        }
    }
}

impl Interner {
    /// Creates a read-only interner from distinct values. Each value's id is its index.
    pub fn of_distinct(values: Vec<Value>) -> Interner {
        Interner {
            values,
            ..Interner::default()
        }
    }

    #[inline(always)]
    pub fn intern(&mut self, value: &Value) -> ValueId {
        match value {
            Value::Int(int) => self.intern_int(*int),
            other => self.find_or_add(other),
        }
    }

    #[inline(always)]
    pub fn intern_int(&mut self, int: i64) -> ValueId {
        match self.ints.get(int) {
            NIL => self.find_or_add(&Value::Int(int)),
            known => known,
        }
    }

    /// An integer must be new.
    #[inline(never)]
    fn find_or_add(&mut self, value: &Value) -> ValueId {
        let next = self.values.len() as ValueId;
        let id = match value {
            Value::Nil => return NIL,
            Value::Int(n) => {
                self.ints.replace(*n, next);
                next
            }
            other => *self.others.entry(other.identity()).or_insert(next),
        };
        if id == next {
            self.values.push(value.clone());
        }
        id
    }

    pub fn value(&self, id: ValueId) -> &Value {
        &self.values[id as usize]
    }

    pub fn len(&self) -> usize {
        self.values.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_values_share_an_id_and_round_trip() {
        let mut interner = Interner::default();
        let values = [
            Value::Int(3),
            Value::str("3"),
            Value::keyword("a"),
            Value::List(vec![Value::Int(3)]),
            Value::Float(3.0),
        ];
        let ids: Vec<ValueId> = values.iter().map(|v| interner.intern(v)).collect();
        assert_eq!(ids, [1, 2, 3, 4, 5]);
        for (value, id) in values.iter().zip(ids) {
            assert_eq!(interner.intern(value), id);
            assert_eq!(interner.value(id), value);
        }
        assert_eq!(interner.intern(&Value::Nil), NIL);
    }
}
