//! Rewrites the answers in disguise that the [clues](super::clues) have revealed.

use crate::formats::Map;
use crate::formats::lexicon::{Meaning, Usage};
use crate::formats::map::{result_in, result_in_mut, word_of};
use crate::{Op, OpType, Value};

/// Rules for rewriting completions.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Answers {
    /// What results that no client wrote were taken to mean.
    pub results: Option<Map>,
    /// Present if "not found" answers a read. The user's map may exempt an error.
    pub absences: Option<Map>,
    /// The writing functions that answer false, and the outcome of such a call.
    pub refusals: Vec<(String, OpType)>,
    /// Whether true only acknowledges a call, and says nothing about the object.
    pub has_acknowledgments: bool,
    /// Its `flag=` entries name the updates whose true says more, even then.
    pub flags: Map,
    /// Present if clients cannot tell some values from nil.
    pub blanks: Option<Blanks>,
    /// Whether a read of "" found something, although the model takes "" for nothing.
    pub is_empty_a_value: bool,
}

/// Values that become nil wherever a client writes, expects or reads them.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Blanks {
    pub words: Vec<String>,
    /// Whether values are `[key value]` pairs.
    pub is_keyed: bool,
}

impl Blanks {
    fn erase(&self, op: &mut Op) {
        op.value = std::mem::take(&mut op.value).unpacked();
        let is_swap = Usage::of(&op.f) == Some(Usage::Swaps);
        let values = match &mut op.value {
            Value::List(items) if self.is_keyed && op.key.is_none() && items.len() > 1 => {
                &mut items[1..]
            }
            value => std::slice::from_mut(value),
        };
        for value in values {
            match value {
                Value::List(pair) if is_swap => pair.iter_mut().for_each(|it| self.erase_one(it)),
                Value::List(steps) => steps.iter_mut().for_each(|it| self.erase_in_step(it)),
                value => self.erase_one(value),
            }
        }
    }

    fn erase_in_step(&self, step: &mut Value) {
        if let Value::List(parts) = step
            && let [_, _, value] = parts.as_mut_slice()
        {
            self.erase_one(value);
        }
    }

    fn erase_one(&self, value: &mut Value) {
        if value.as_items().is_none() && self.words.contains(&spelled(value)) {
            *value = Value::Nil;
        }
    }
}

/// How the entry `nil=` of a map spells a value.
pub(super) fn spelled(value: &Value) -> String {
    let word = word_of(value);
    if word.is_empty() { "\"\"".to_owned() } else { word.into_owned() }
}

/// Stands for "" in a model that takes "" for nothing.
const EMPTY: &str = "empty-string";

/// The error of a read, if it says that the key does not exist.
pub(super) fn is_absence(op: &Op) -> Option<std::borrow::Cow<'_, str>> {
    let word = word_of(op.error.as_ref().filter(|_| op.kind != OpType::Ok)?);
    let is_blank = ["nil", "null", "none"]
        .iter()
        .any(|blank| word.eq_ignore_ascii_case(blank));
    let is_absent =
        Usage::of(&op.f) == Some(Usage::Reads) && Meaning::of(&word) == Some(Meaning::Absent);
    (is_absent && !is_blank).then_some(word)
}

impl Answers {
    fn of_boolean(&self, op: &Op) -> Option<OpType> {
        let Value::Bool(is_so) = *result_in(op) else {
            return None;
        };
        match (op.kind, is_so, Usage::of(&op.f)?) {
            (OpType::Ok, true, Usage::Writes | Usage::Updates) if self.has_acknowledgments => {
                (!self.flags.answers_flag(&op.f)).then_some(OpType::Ok)
            }
            (OpType::Ok, false, Usage::Writes | Usage::Updates) => {
                let refusal = self.refusals.iter().find(|(f, _)| *f == op.f);
                refusal.map(|(_, outcome)| *outcome)
            }
            _ => None,
        }
    }

    fn is_absent(&self, op: &Op) -> bool {
        let exempt = self.absences.as_ref();
        exempt.is_some_and(|map| {
            is_absence(op).is_some_and(|word| map.meaning("error", &word).is_none())
        })
    }

    /// Whether [`Answers::say`] changes the event.
    pub fn concern(&self, op: &Op) -> bool {
        self.results.as_ref().is_some_and(|map| map.concerns(op))
            || self.is_absent(op)
            || self.of_boolean(op).is_some()
            || self.blanks.is_some()
            || self.is_empty_a_value
    }

    pub fn say(&self, op: &mut Op) {
        if self.is_absent(op) {
            let word = word_of(op.error.as_ref().unwrap_or(&Value::Nil));
            Map::of_word("error", &word, Meaning::Absent.name()).reinterpret(op);
        } else if let Some(kind) = self.of_boolean(op) {
            op.kind = kind;
            *result_in_mut(op) = Value::Nil;
        } else if let Some(map) = &self.results {
            let is_write = Usage::of(&op.f) == Some(Usage::Writes) && op.kind == OpType::Ok;
            if is_write && result_in(op).as_name() == Some("") && map.concerns(op) {
                // An empty response says nothing, or that the key had no value before.
                *result_in_mut(op) = Value::Nil;
            }
            map.reinterpret(op);
        }
        if let Some(blanks) = &self.blanks {
            blanks.erase(op);
        }
        if self.is_empty_a_value && op.kind == OpType::Ok && Usage::of(&op.f) == Some(Usage::Reads)
        {
            let found = match &mut op.value {
                Value::List(pair) if pair.len() == 2 => &mut pair[1],
                value => value,
            };
            if found.as_name() == Some("") {
                *found = Value::Symbol(EMPTY.into());
            }
        }
    }
}
