//! Tells whether the transactions with some word in a field have succeeded like the others.
//!
//! One that was aborted may list its reads too, so its writes must also show in later reads.

use std::hash::BuildHasher;

use rustc_hash::{FxBuildHasher, FxHashMap};

use super::answer::is_words;
use crate::formats::lexicon::{Usage, is_zero};
use crate::history::Value;

/// A word is judged by its first writes, and only in so many fields and words.
const WRITES_MAX: usize = 128;
const WORDS_MAX: usize = 64;
/// A write is looked for in so many transactions, and among so many of a list's last elements.
const TRANSACTIONS_MAX: usize = 1000;
const ELEMENTS_MAX: usize = 16;
/// So many transactions must have read data, and so many writes must have shown.
const EVIDENCE_MIN: usize = 8;
/// The writes with one word show at least this often, compared with those with any other.
const SHARE_MIN: f64 = 0.75;

/// Stands for a field whose only word is nil, so that one entry has all transactions.
const ALL: usize = usize::MAX;

/// The transactions that have one word in one field. Nil stands for no value, or for 0.
#[derive(Debug)]
struct Marked {
    field: usize,
    word: Value,
    with_data: usize,
    writes: Vec<u64>,
}

#[derive(Debug, Default)]
pub(super) struct Effects {
    all: Vec<Marked>,
    /// Whether a read has shown each write.
    shown: FxHashMap<u64, bool>,
    /// The number of transactions in which writes are still looked for.
    remaining: usize,
}

fn digest(key: &Value, element: &Value) -> u64 {
    FxBuildHasher.hash_one((key.identity(), element.identity()))
}

impl Effects {
    /// Notes the steps of a successful transaction, with the value of each field that it has.
    pub fn see(&mut self, steps: &Value, values: &[(usize, &Value)], fields: usize) {
        let mut open = self.numbers_of(values, fields);
        open.retain(|at| self.all[*at].writes.len() < WRITES_MAX);
        self.remaining = if open.is_empty() {
            self.remaining.saturating_sub(1)
        } else {
            TRANSACTIONS_MAX
        };
        if self.remaining == 0 {
            return;
        }
        let (steps, mut writes, mut has_data) = (steps.clone().unpacked(), Vec::new(), false);
        for step in steps.as_items().unwrap_or_default() {
            let Some([f, key, value]) = step.as_items() else {
                continue;
            };
            if f.as_name().and_then(Usage::of) != Some(Usage::Reads) {
                writes.push(digest(key, value));
                continue;
            }
            let elements = value.as_items().unwrap_or(std::slice::from_ref(value));
            for element in elements.iter().rev().take(ELEMENTS_MAX) {
                has_data |= !is_zero(element);
                let known = self.shown.entry(digest(key, element));
                known.and_modify(|is_shown| *is_shown = true);
            }
        }
        // A value that is written twice does not show which write took effect.
        writes.retain(|write| !open.is_empty() && self.shown.insert(*write, false).is_none());
        for at in open {
            self.all[at].with_data += usize::from(has_data);
            self.all[at].writes.extend(&writes);
        }
    }

    fn numbers_of(&mut self, values: &[(usize, &Value)], fields: usize) -> Vec<usize> {
        let is_word =
            |value: &Value| matches!(value, Value::Bool(_) | Value::Int(1)) || is_words(value);
        let words = values.iter().copied().filter(|(_, value)| is_word(value));
        let mut numbers = Vec::new();
        let is_blank = |field: &usize| {
            values
                .iter()
                .all(|(own, value)| own != field || is_zero(value))
        };
        let blank = [ALL].into_iter().chain((0..fields).filter(is_blank));
        for (field, word) in blank.map(|field| (field, &Value::Nil)).chain(words) {
            let known = (self.all.iter()).position(|own| own.field == field && own.word == *word);
            if known.is_none() && self.all.len() < WORDS_MAX {
                numbers.push(self.all.len());
                self.all.push(Marked {
                    field,
                    word: word.clone(),
                    with_data: 0,
                    writes: Vec::new(),
                });
            }
            numbers.extend(known);
        }
        numbers
    }

    fn shown_of(&self, marked: &Marked) -> usize {
        let writes = marked.writes.iter();
        writes.filter(|write| self.shown[write]).count()
    }

    /// The words of this field whose transactions have succeeded.
    pub fn of_successes(&self, field: usize) -> Vec<&Value> {
        let share = |marked: &Marked| {
            let shown = self.shown_of(marked);
            let is_enough = shown.min(marked.with_data) >= EVIDENCE_MIN;
            if is_enough { shown as f64 / marked.writes.len() as f64 } else { 0.0 }
        };
        let own = self.all.iter().filter(|marked| marked.field == field);
        let best = own
            .clone()
            .chain(self.all.first())
            .map(share)
            .fold(0.0, f64::max);
        let successful = own.filter(|marked| share(marked) > SHARE_MIN * best);
        successful.map(|marked| &marked.word).collect()
    }

    /// Whether the writes of the transactions without this field have shown far less than others.
    /// `None` if there are no such writes.
    pub fn has_less_without(&self, field: usize) -> Option<bool> {
        let share = |field: usize| {
            let mut all = self.all.iter().filter(|marked| !marked.writes.is_empty());
            let blank = all.find(|marked| marked.field == field && marked.word.is_nil())?;
            Some(self.shown_of(blank) as f64 / blank.writes.len() as f64)
        };
        Some(2.0 * share(field)? < share(ALL)?)
    }
}
