//! Tells whether reads agree better with the calls before them if a field sets the calls apart.
//!
//! A read often returns what the last call on its object has read or written. A key therefore makes
//! more reads agree, and a measurement makes fewer.

use std::hash::BuildHasher;

use rustc_hash::{FxBuildHasher, FxHashMap};

use super::Event;
use crate::formats::lexicon::{Usage, is_zero};
use crate::history::Value;

/// Only so many calls and steps of transactions are compared.
const STEPS_MAX: usize = 4096;
/// A difference of so many calls may be chance.
const CHANCE_MAX: usize = 3;

#[derive(Debug, Default)]
pub(super) struct Agreement {
    steps: usize,
    /// The last data of each key, and of each key with each value of the field.
    last: FxHashMap<(u64, Option<u64>), u64>,
    /// The reads with data that agree with the last call on their key.
    without_field: usize,
    /// The same, among the calls with their value of the field.
    with_field: usize,
    /// Whether any read has returned data.
    pub has_data: bool,
    has_written_zero: bool,
    /// How many updates, and how many reads, have each value of the field.
    uses: FxHashMap<u64, [usize; 2]>,
}

fn digest(value: &Value) -> u64 {
    FxBuildHasher.hash_one(value.identity())
}

impl Agreement {
    /// Notes a completion, with the digest of the field's value.
    pub fn see(&mut self, event: Event, field: u64) {
        let Some(data) = event.data.filter(|_| self.steps < STEPS_MAX) else {
            return;
        };
        if event.f == "txn" {
            let steps = data.clone().unpacked();
            for step in steps.as_items().unwrap_or_default() {
                if let Some([f, key, data]) = step.as_items() {
                    self.see_step(f.as_name().unwrap_or_default(), key, data, field);
                }
            }
            return;
        }
        let is_swap = Usage::of(event.f) == Some(Usage::Swaps);
        match (event.key, data.as_items()) {
            (None, Some([key, data])) if !is_swap || data.as_items().is_some() => {
                self.see_step(event.f, key, data, field);
            }
            (key, _) => self.see_step(event.f, key.unwrap_or(&Value::Nil), data, field),
        }
    }

    fn see_step(&mut self, f: &str, key: &Value, data: &Value, field: u64) {
        self.steps += 1;
        // A list ends with its newest element, and a compare-and-set with its new value.
        let newest = data.as_items().and_then(<[Value]>::last).unwrap_or(data);
        let reads = Usage::of(f) == Some(Usage::Reads);
        self.uses.entry(field).or_default()[usize::from(reads)] += 1;
        self.has_written_zero |= !reads && *newest == Value::Int(0);
        let shows_data = reads && (!is_zero(data) || self.has_written_zero && !data.is_nil());
        let (key, newest) = (digest(key), digest(newest));
        let [without_field, with_field] = [None, Some(field)]
            .map(|field| self.last.insert((key, field), newest) == Some(newest) && shows_data);
        self.without_field += usize::from(without_field);
        self.with_field += usize::from(with_field);
        self.has_data |= shows_data;
    }

    /// Whether some value marks the calls that only read, or those that only update.
    pub fn follows_use(&self) -> bool {
        let mut uses = self.uses.values();
        uses.any(|[updates, reads]| updates * reads == 0 && updates + reads > CHANCE_MAX)
    }

    /// Whether the field has several values, but only one for each key, as a shard does.
    pub fn follows_key(&self) -> bool {
        let keys = self.last.keys().filter(|(_, field)| field.is_none());
        self.uses.len() > 1 && 2 * keys.count() == self.last.len()
    }

    /// Whether clearly fewer reads agree with the field than without it.
    pub fn contradicts_key(&self) -> bool {
        self.with_field + CHANCE_MAX < self.without_field
    }
}
