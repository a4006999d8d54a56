//! Recognises the objects that clients store, by the names of their members. Such an object is one
//! value wherever it appears, even if it has a member such as `status`.

use std::hash::BuildHasher;

use rustc_hash::{FxBuildHasher, FxHashSet};

use crate::formats::lexicon::{Meaning, Role, Usage, plain};
use crate::formats::map::result_of;
use crate::history::Value;

const SHAPES_MAX: usize = 4096;

#[derive(Debug, Default)]
pub(super) struct Documents {
    shapes: FxHashSet<u64>,
}

/// A digest of the names of an object's members, in any order.
fn shape(value: &Value) -> Option<u64> {
    let Value::Map(members) = value else {
        return None;
    };
    let names = members.iter().map(|(name, _)| name.as_name());
    let digests = names.map(|name| FxBuildHasher.hash_one(name));
    digests.reduce(u64::wrapping_add)
}

/// What a record sends, unless it is a completion or has another function than a write.
pub(super) fn written(record: &[(Value, Value)]) -> Option<&Value> {
    let words = |role: Role| {
        let fitting = record
            .iter()
            .filter(move |(name, _)| name.as_name().is_some_and(|name| role.fits(name)));
        fitting.filter_map(|(_, word)| word.as_name())
    };
    let is_value = |name: &str| ["value", "val", "v"].contains(&&*plain(name));
    let mut objects = record
        .iter()
        .map(|(name, value)| (name, result_of(value, true)))
        .filter(|(_, value)| {
            matches!(value, Value::Map(_))
                || value.as_name().is_some_and(|text| text.starts_with('{'))
        });
    let (_, value) = objects.find(|(name, _)| name.as_name().is_some_and(is_value))?;
    let is_end = |word: &str| Meaning::of(word).is_some_and(|meaning| meaning != Meaning::Invoke);
    let is_write = words(Role::F).any(|f| Usage::of(f) == Some(Usage::Writes));
    (is_write && !words(Role::Type).any(is_end)).then_some(value)
}

impl Documents {
    pub fn add(&mut self, written: &Value) {
        if self.shapes.len() < SHAPES_MAX {
            self.shapes.extend(shape(written));
        }
    }

    pub fn has(&self, value: &Value) -> bool {
        !self.shapes.is_empty() && shape(value).is_some_and(|shape| self.shapes.contains(&shape))
    }
}
