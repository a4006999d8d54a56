//! Finds the updates that answer null or a code such as -1, while others of their function answer
//! an ID, a count, an acknowledgment or their arguments. Such a call may have been refused, and so
//! may a read that answers the same.

use std::collections::{BTreeMap, BTreeSet};

use smol_str::SmolStr;

use super::lexicon::{Meaning, Usage, may_count};
use super::map::{IF_NO_EFFECT, Map, Rival};
use super::unused::CHANCE_MAX;
use crate::history::Value;

/// A function that answers more different numbers below 1 answers totals, and no codes.
const CODES_MAX: usize = 3;

/// What the successes of one function answer.
#[derive(Debug, Default)]
struct Answers {
    reads: bool,
    has_ids: bool,
    /// Whether one of them answers 1, or a word such as `OK`.
    has_acknowledgments: bool,
    has_true: bool,
    /// Whether one repeats its argument, and whether one answers another stored value.
    has_echoes: bool,
    has_stored_values: bool,
    nulls: usize,
    /// Whether one answers anything but null.
    has_answers: bool,
    /// Whether it is a read or a plain write, and answers false.
    has_false: bool,
    codes: BTreeSet<i64>,
}

impl Answers {
    /// Whether some answers say that their calls took place.
    fn has_successes(&self) -> bool {
        let repeats = self.has_echoes && !self.has_stored_values;
        self.has_ids || self.has_acknowledgments || self.has_true || repeats
    }

    /// The answers that are unlike a success, as a map spells them.
    fn marks(&self, others_answer_true: bool) -> impl Iterator<Item = String> {
        let has_successes = self.has_successes() || self.reads;
        // Beside 1 alone, 0 is a count.
        let is_code = move |code: &&i64| {
            has_successes
                && self.codes.len() <= CODES_MAX
                && (**code < 0 || self.has_ids || self.reads)
        };
        let is_odd = has_successes || others_answer_true && self.nulls <= CHANCE_MAX;
        let null = (self.nulls > 0 && is_odd).then(String::new);
        let no = self.has_false.then(|| false.to_string());
        let codes = self.codes.iter().filter(is_code).map(i64::to_string);
        null.into_iter().chain(no).chain(codes)
    }
}

#[derive(Debug, Default)]
pub(crate) struct Codes {
    by_function: BTreeMap<SmolStr, Answers>,
    /// Whether an update answers something else than its argument, unlike those of Jepsen.
    pub has_results: bool,
}

impl Codes {
    /// Notes the answer of a success. `is_stored` says whether any client has sent that value.
    pub fn see(
        &mut self,
        f: &str,
        [argument, answer]: [&Value; 2],
        is_stored: impl FnOnce() -> bool,
    ) {
        let usage = Usage::of(f);
        let reads = usage == Some(Usage::Reads);
        let may_tell = match usage {
            Some(Usage::Reads) => matches!(answer, Value::Bool(false) | Value::Int(..=0)),
            Some(Usage::Writes | Usage::Updates | Usage::Swaps) => true,
            _ => false,
        };
        if !may_tell {
            return;
        }
        let answers = self.by_function.entry(f.into()).or_default();
        answers.reads = reads;
        answers.has_answers |= !answer.is_nil();
        self.has_results |= !reads && answer != argument;
        match answer {
            // A write of nil repeats its argument, and a delete has none.
            Value::Nil => {
                answers.nulls += usize::from(!argument.is_nil() || usage != Some(Usage::Writes))
            }
            _ if answer == argument => answers.has_echoes = true,
            _ if is_stored() => answers.has_stored_values = true,
            Value::Int(2..) => answers.has_ids = true,
            Value::Int(code @ ..=0) => {
                let has_room = answers.codes.len() <= CODES_MAX;
                answers.codes.extend(has_room.then_some(*code));
            }
            Value::Bool(false) => answers.has_false |= reads || usage == Some(Usage::Writes),
            Value::Bool(true) => answers.has_true = true,
            Value::Int(1) => answers.has_acknowledgments = true,
            word => {
                answers.has_acknowledgments |=
                    word.as_name().and_then(Meaning::of) == Some(Meaning::Ok)
            }
        }
    }

    /// Each function with the answers that may be refusals. A write's false is one anyway.
    fn suspects(&self) -> Vec<(&str, String)> {
        let has_true = self.by_function.values().any(|answers| answers.has_true);
        let marks = |reads: bool| {
            let functions = self.by_function.iter();
            let chosen = functions.filter(move |(_, answers)| answers.reads == reads);
            chosen.flat_map(move |(f, answers)| {
                answers.marks(has_true).map(move |word| (f.as_str(), word))
            })
        };
        let of_reads = marks(true).filter(|(_, word)| marks(false).any(|(_, own)| own == *word));
        let of_updates = marks(false).filter(|(_, word)| word != "false");
        of_updates.chain(of_reads).collect()
    }

    pub fn has_suspects(&self) -> bool {
        !self.suspects().is_empty()
    }

    /// The readings in which the calls with one such answer have unknown outcomes, and in which
    /// those that answer null beside successes had no effect.
    pub fn rivals(&self, settled: &Map) -> Vec<Rival> {
        let mut by_word = BTreeMap::<String, Vec<&str>>::new();
        for (f, word) in self.suspects() {
            if is_open(settled, f, &word) {
                by_word.entry(word).or_default().push(f);
            }
        }
        let nulls = by_word.get("").into_iter().flatten().copied();
        let may_decline = |f: &&str| {
            let answers = &self.by_function[*f];
            // Among totals, null is first of all zero.
            answers.has_successes() && !(may_count(f) && (answers.has_ids || answers.has_echoes))
        };
        let declining = Vec::from_iter(nulls.filter(may_decline));
        let milder = (by_word.iter()).filter_map(|(word, all)| rival(all, word, Meaning::Info));
        Vec::from_iter(milder.chain(rival(&declining, "", Meaning::Fail)))
    }

    /// The reading in which the functions that answer only null were refused every time.
    pub fn as_always_refused(&self, settled: &Map) -> Option<Rival> {
        let functions = self.by_function.iter();
        let silent = functions.filter(|(f, own)| !own.has_answers && is_open(settled, f, ""));
        let silent = Vec::from_iter(silent.map(|(f, _)| f.as_str()));
        rival(&silent, "", Meaning::Info)
    }
}

fn is_open(settled: &Map, f: &str, word: &str) -> bool {
    settled.meaning(f, word).is_none() && settled.meaning("result", word).is_none()
}

/// The reading in which the calls of these functions that answer `word` have another outcome.
fn rival(functions: &[&str], word: &str, other: Meaning) -> Option<Rival> {
    let entries = |outcome: Meaning| {
        let mut map = Map::default();
        for f in functions {
            map.add(&Map::of_word(f, word, outcome.name()));
        }
        map
    };
    let answer = if word.is_empty() { "null" } else { word };
    let is_stricter = other == Meaning::Fail;
    let advice = if is_stricter { "" } else { IF_NO_EFFECT };
    (!functions.is_empty()).then(|| Rival {
        question: format!("whether an operation that answers {answer} was refused{advice}"),
        this: entries(Meaning::Ok),
        other: entries(other),
        is_stricter,
    })
}
