//! Watches the routes of a history that is streamed.
//!
//! Only all routes together show which of their parts is a key. That takes the whole file in
//! memory, so it is asked for only if the routes say more than the functions and the keys do.

use std::hash::BuildHasher;

use rustc_hash::{FxBuildHasher, FxHashMap, FxHashSet};

use super::{Route, value_of};
use crate::formats::lexicon::Usage;
use crate::formats::map::word_of;
use crate::history::{Op, OpType, Value};

/// The most pairs of a function and a key whose routes are remembered.
const CALLS_MAX: usize = 1 << 16;
/// So many calls that repeat the path of their function and key show that it follows from these.
const REPEATS_MIN: usize = 16;

/// What the routes in one field have shown.
#[derive(Debug, Default)]
pub(in crate::formats) struct Streamed {
    /// The digest of the first route for each function and key.
    firsts: FxHashMap<u64, u64>,
    /// The functions whose invocations have them. A client adds any others to its completions.
    asking: FxHashSet<u64>,
    /// The digest of each function's first path, without the key.
    directories: FxHashMap<u64, u64>,
    has_other_directories: bool,
    repeats: usize,
    has_other_routes: bool,
}

/// The parts of a route as unused fields.
pub(in crate::formats) struct Fields {
    /// The value of the route's own field, unless the call has a key.
    pub path: Option<Value>,
    pub members: Vec<(Value, Value)>,
}

impl Streamed {
    pub fn needs_whole_file(&self) -> bool {
        self.has_other_routes || self.has_other_directories && self.repeats < REPEATS_MIN
    }

    pub fn is_in_invocations(&self) -> bool {
        !self.asking.is_empty()
    }

    /// Returns the fields of an invocation's route. `holds_keys` says whether the call has its keys
    /// in its value.
    pub fn see(&mut self, op: &Op, holds_keys: bool, route: Route) -> Option<Fields> {
        let is_invocation = op.kind == OpType::Invoke;
        let function = FxBuildHasher.hash_one(&*op.f);
        if is_invocation {
            self.asking.insert(function);
        } else if op.kind != OpType::Ok || self.asking.contains(&function) {
            return None;
        }
        let in_value = || op.value.as_items()?.first().filter(|_| op.f != "txn");
        let key = op.key.as_ref().or_else(in_value).map(word_of);
        // Without another key, each function may have a parameter of its own for it.
        let lacks_key = key.is_none() && !holds_keys && op.f != "txn";
        let query = lacks_key.then(|| Vec::from_iter(route.possible_keys()));
        let call = FxBuildHasher.hash_one((function, &key));
        let digest = FxBuildHasher.hash_one((route.path, query));
        if let Some(first) = self.firsts.get(&call) {
            self.has_other_routes |= *first != digest;
            self.repeats += 1;
        } else if self.firsts.len() < CALLS_MAX {
            self.firsts.insert(call, digest);
        }
        if let Some(key) = key.as_deref().filter(|_| self.repeats < REPEATS_MIN) {
            let rest = route.path.rsplit_once(key).unwrap_or((route.path, ""));
            let directory = FxBuildHasher.hash_one(rest);
            let first = self.directories.entry(function).or_insert(directory);
            self.has_other_directories |= *first != directory;
        }
        let is_no_function = |text: &&str| Usage::of(text).is_none();
        let path = || {
            let segments = Vec::from_iter(route.segments_for(&op.f).filter(is_no_function));
            Value::str(&format!("/{}", segments.join("/")))
        };
        let parts = route.named_parts();
        let parts = parts.filter(|(_, text)| Some(*text) != key.as_deref() && is_no_function(text));
        is_invocation.then(|| Fields {
            path: key.is_none().then(path),
            members: parts
                .map(|(name, text)| (Value::str(name), value_of(text)))
                .collect(),
        })
    }
}
