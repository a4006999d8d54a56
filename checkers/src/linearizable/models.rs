//! The built-in object models, one per file.

pub(crate) mod container;
mod counter;
pub(crate) mod drains;
mod gaps;
mod key_value;
mod lock;
mod log;
mod multi_register;
mod priority_queue;
pub(crate) mod queue;
mod semaphore;
mod set;
pub(crate) mod stack;
mod unordered_queue;
pub(crate) mod versioned;

#[cfg(test)]
mod tests;

pub(crate) use container::Containers;
pub(crate) use counter::Counters;
pub(crate) use key_value::KeyValues;
pub(crate) use lock::{FencedLocks, Mutexes};
pub(crate) use log::Logs;
pub(crate) use multi_register::MultiRegisters;
pub(crate) use priority_queue::PriorityQueue;
pub(crate) use queue::Queue;
pub(crate) use semaphore::Semaphores;
pub(crate) use set::Sets;
pub(crate) use stack::Stack;
pub(crate) use unordered_queue::UnorderedQueue;

use crate::Op;
use crate::check::OpError;
use crate::history::intern::{Interner, ValueId};

fn number(op: &Op) -> Result<i64, OpError> {
    op.value
        .as_int()
        .ok_or_else(|| OpError::wrong_value(op, "a whole number"))
}

/// The event's integer value, or `absent` if the value is nil.
fn number_or(op: &Op, absent: i64) -> Result<i64, OpError> {
    if op.value.is_nil() {
        return Ok(absent);
    }
    number(op)
}

fn names(values: &Interner, ids: &[ValueId]) -> String {
    let names = ids.iter().map(|id| values.value(*id).to_string());
    names.collect::<Vec<String>>().join(" ")
}

fn heap_of<T>(list: &Vec<T>) -> usize {
    list.capacity() * size_of::<T>()
}
