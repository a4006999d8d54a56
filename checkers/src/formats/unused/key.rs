//! Tells whether an unused field could be the key of the calls.

use std::hash::BuildHasher;

use rustc_hash::{FxBuildHasher, FxHashMap};

use super::{Event, is_sentence, is_words, names_node};
use crate::formats::lexicon;
use crate::history::Value;

/// The most different values of one field that are remembered.
const VALUES_MAX: usize = 4096;
/// In up to this many calls, it may be chance that no key repeats, or that no client changes it.
const CHANCE_MAX: usize = 4;
/// At least one in this many calls has the key of an earlier one. A measurement repeats less.
const REPEATS_ONE_IN: usize = 4;

/// What the values of one field have shown in requests.
#[derive(Debug, Default)]
pub(super) struct Requests {
    /// Whether a name that is usually incidental may name the object, as an array's index does.
    is_place: bool,
    count: usize,
    /// Each value, with the first client that had it.
    values: FxHashMap<u64, i64>,
    repeats: usize,
    /// The value in each client's last request.
    last: FxHashMap<i64, u64>,
    /// Whether a client has changed the value from one call to the next, and how often none did.
    has_changed: bool,
    kept: usize,
    /// Whether the field has a name, or had a value, that no key has.
    is_ruled_out: bool,
    has_other_than_nodes: bool,
    has_other_than_words: bool,
    has_sentences: bool,
    /// Whether two clients had the same text, which is then no request's ID.
    has_shared_text: bool,
}

fn digest(value: &Value) -> Option<u64> {
    let number = || value.as_int().map(i64::cast_unsigned);
    let text = value.as_name().map(|text| FxBuildHasher.hash_one(text));
    text.or_else(number)
}

/// Whether a value is a text that begins with a letter, unlike a measurement.
fn is_name(value: &Value) -> bool {
    value
        .as_name()
        .is_some_and(|text| text.starts_with(char::is_alphabetic))
}

impl Requests {
    pub fn named(name: &str) -> Requests {
        const PLACES: [&str; 6] = ["index", "idx", "i", "addr", "address", "line"];
        Requests {
            is_place: PLACES.contains(&&*lexicon::plain(name)),
            ..Requests::default()
        }
    }

    /// Returns whether the event is a completion that repeats the value of its invocation.
    pub fn see(&mut self, event: Event, value: &Value, is_incidental: bool) -> bool {
        let flag = lexicon::truth(value).filter(|_| matches!(value, Value::Bool(_)));
        let digest = digest(value).or(flag.map(u64::from));
        self.is_ruled_out |= flag.is_some() || digest.is_none() || is_incidental && !self.is_place;
        let Some(digest) = digest.filter(|_| !is_incidental || self.is_place) else {
            return false;
        };
        if !event.begins {
            let asked = self.last.get(&event.client);
            self.is_ruled_out |= digest != 0 && asked.is_some_and(|asked| *asked != digest);
            return asked == Some(&digest);
        }
        self.count += 1;
        if let Some(first) = self.values.get(&digest) {
            self.repeats += 1;
            self.has_shared_text |= *first != event.client && is_name(value);
        } else if self.values.len() < VALUES_MAX {
            self.values.insert(digest, event.client);
            self.has_sentences |= is_sentence(value);
            self.has_other_than_words |= !is_words(value);
            self.has_other_than_nodes = self.has_other_than_nodes || !names_node(value);
        }
        if let Some(before) = self.last.insert(event.client, digest) {
            self.has_changed |= before != digest;
            self.kept += usize::from(before == digest);
        }
        false
    }

    /// Whether the reading as a key is worth a check of a violation (false), and of `valid` (true).
    ///
    /// A valid history stays valid under hardly any wrong key, so that check needs more evidence. A
    /// number or a numbered name is probably a node or a session if each client keeps its own, or
    /// if the calls have another key.
    pub fn as_key(
        &self,
        calls: usize,
        has_keys_in_values: bool,
        has_key: bool,
    ) -> impl Iterator<Item = bool> {
        let varies = !self.is_ruled_out && self.values.len() > 1 && self.has_other_than_nodes;
        let may_excuse = self.repeats > 0 || calls <= CHANCE_MAX && !self.is_place;
        let has_shared_words = self.has_shared_text && !self.has_other_than_words;
        let may_accuse = self.count == calls
            && (self.repeats * REPEATS_ONE_IN >= calls || self.has_shared_text)
            && !(has_key && self.has_other_than_words)
            && (self.has_changed || self.kept <= CHANCE_MAX || has_shared_words)
            && !self.has_sentences
            && !self.is_place
            && !has_keys_in_values;
        let directions = [may_excuse.then_some(false), may_accuse.then_some(true)];
        directions.into_iter().flatten().filter(move |_| varies)
    }
}
