//! Finds the updates that answer null, 0 or a negative number, while others of their function
//! answer an ID, a revision or a total. Such a call may have been refused.

use std::collections::{BTreeMap, BTreeSet};

use super::lexicon::{Meaning, Usage};
use super::map::{Map, Rival};
use crate::history::Value;

/// A function that answers more different numbers below 1 answers totals, and no codes.
const CODES_MAX: usize = 3;

/// What the successes of one function answer, where that is not their argument.
#[derive(Debug, Default)]
struct Answers {
    has_ids: bool,
    has_null: bool,
    codes: BTreeSet<i64>,
}

#[derive(Debug, Default)]
pub(crate) struct Ids {
    by_function: BTreeMap<String, Answers>,
}

impl Ids {
    /// Notes the answer of a success. `is_data` says whether clients have sent a value like it.
    pub fn see(&mut self, f: &str, answer: &Value, is_data: impl FnOnce() -> bool) {
        let is_update = || {
            matches!(
                Usage::of(f),
                Some(Usage::Writes | Usage::Updates | Usage::Swaps)
            )
        };
        if !matches!(answer, Value::Nil | Value::Int(_)) || !is_update() {
            return;
        }
        let answers = self.by_function.entry(f.to_owned()).or_default();
        match answer.as_int() {
            None => answers.has_null = true,
            Some(2..) => answers.has_ids = answers.has_ids || !is_data(),
            Some(code @ ..=0) if answers.codes.len() <= CODES_MAX && !is_data() => {
                answers.codes.insert(code);
            }
            Some(_) => {}
        }
    }

    /// Each function with the answers that may be refusals, as a map spells them.
    fn suspects(&self) -> impl Iterator<Item = (&str, String)> {
        let with_ids = (self.by_function.iter()).filter(|(_, answers)| answers.has_ids);
        with_ids.flat_map(|(f, answers)| {
            let codes = (answers.codes.iter()).filter(|_| answers.codes.len() <= CODES_MAX);
            let null = answers.has_null.then(String::new);
            let words = null.into_iter().chain(codes.map(i64::to_string));
            words.map(move |word| (f.as_str(), word))
        })
    }

    pub fn has_suspects(&self) -> bool {
        self.suspects().next().is_some()
    }

    /// The readings in which the calls with one such answer have unknown outcomes.
    pub fn rivals(&self, settled: &Map) -> Vec<Rival> {
        let mut by_word = BTreeMap::<String, [Map; 2]>::new();
        for (f, word) in self.suspects() {
            if settled.meaning(f, &word).is_none() && settled.meaning("result", &word).is_none() {
                let [this, other] = by_word.entry(word.clone()).or_default();
                this.add(&Map::of_word(f, &word, Meaning::Ok.name()));
                other.add(&Map::of_word(f, &word, Meaning::Info.name()));
            }
        }
        let rival = |(word, [this, other]): (String, [Map; 2])| {
            let answer = if word.is_empty() { "null" } else { &word };
            Rival {
                question: format!("whether an update that answers {answer} was refused"),
                this,
                other,
                is_stricter: false,
            }
        };
        by_word.into_iter().map(rival).collect()
    }
}
