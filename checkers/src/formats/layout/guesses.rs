//! What the reader assumed about a file, for the user to see and to override.

use super::refusal::Refusal;
use crate::formats::map::{Map, Rival};
use crate::history::Value;

#[derive(Debug, Default)]
pub(in crate::formats) struct Guesses {
    /// The map that repeats this reading.
    pub map: Map,
    pub rivals: Vec<Rival>,
    pub doubts: Vec<Doubt>,
    pub notes: Vec<String>,
    /// The records that were dropped as damaged.
    pub skipped: Vec<Refusal>,
    /// The initial value, if the file states one.
    pub initial: Option<Value>,
    /// Whether the unit of times was known, so that they are now nanoseconds.
    pub has_nanoseconds: bool,
    /// Whether the file numbers its events.
    pub has_indices: bool,
}

/// A reason to withhold a violation, for which no map gives the other reading.
#[derive(Debug)]
pub(in crate::formats) struct Doubt {
    pub reason: String,
    pub is_of_valid_too: bool,
}

impl Guesses {
    /// Records what a word was taken to mean. Returns false if that is already recorded.
    pub(super) fn word(&mut self, field: &str, word: &str, meaning: &str) -> bool {
        /// Errors are often free text, which would make the map endless.
        const WORDS_MAX: usize = 64;
        let is_new = self.map.meaning(field, word).is_none() && self.map.words.len() < WORDS_MAX;
        if is_new {
            self.map.add(&Map::of_word(field, word, meaning));
        }
        is_new
    }
}
