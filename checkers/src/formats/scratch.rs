//! Allocations that are reused from one operation to the next.
//!
//! Allocating a transaction's nested lists takes as long as parsing the transaction. Callers avoid
//! that cost by parsing every operation into the same `Op`.

use std::mem;

use super::extras::Extras;
use crate::history::Value;
use crate::history::value::MicroOps;

/// The maximum number of spare lists, and the maximum capacity of each.
const SPARE_LISTS_MAX: usize = 256;
const SPARE_MEMBERS_MAX: usize = 256;

#[derive(Default)]
pub(super) struct Scratch {
    spare: Vec<Vec<Value>>,
    packed: Option<Box<MicroOps>>,
    pub extras: Extras,
}

impl Scratch {
    #[inline]
    pub fn list(&mut self) -> Vec<Value> {
        self.spare.pop().unwrap_or_default()
    }

    #[inline]
    pub fn keep(&mut self, list: Vec<Value>) {
        let few = self.spare.len() < SPARE_LISTS_MAX;
        if few && (1..=SPARE_MEMBERS_MAX).contains(&list.capacity()) {
            self.spare.push(list);
        }
    }

    #[inline]
    pub fn packed(&mut self) -> Box<MicroOps> {
        let mut packed = self.packed.take().unwrap_or_default();
        packed.clear();
        packed
    }

    #[inline]
    pub fn keep_packed(&mut self, packed: Box<MicroOps>) {
        self.packed = Some(packed);
    }

    /// Keeps a value's allocations for reuse.
    #[inline]
    pub fn recycle(&mut self, value: Value) {
        match value {
            Value::List(_) | Value::Set(_) | Value::Packed(_) => self.take_apart(value),
            other => other.discard(),
        }
    }

    fn take_apart(&mut self, value: Value) {
        match value {
            Value::List(members) | Value::Set(members) => self.recycle_list(members),
            Value::Packed(packed) => self.keep_packed(packed),
            other => other.discard(),
        }
    }

    fn recycle_list(&mut self, mut members: Vec<Value>) {
        // Use `mem::forget` on integers, because dropping one costs more than parsing it.
        while let Some(last) = members.last() {
            if matches!(last, Value::Int(_)) {
                mem::forget(members.pop());
            } else if let Some(other) = members.pop() {
                self.recycle(other);
            }
        }
        self.keep(members);
    }
}
