//! Rewrites the answers in disguise that the [clues](super::clues) have revealed.

use crate::formats::Map;
use crate::formats::lexicon::{Meaning, Usage};
use crate::formats::map::word_of;
use crate::{Op, OpType, Value};

/// Rules for rewriting completions.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Answers {
    /// What results that no client wrote were taken to mean.
    pub results: Option<Map>,
    /// Present if "not found" answers a read. The user's map may exempt an error.
    pub absences: Option<Map>,
    /// Whether false from a write means that it was refused.
    pub has_refusals: bool,
    /// Whether true only acknowledges a call, and says nothing about the object.
    pub has_acknowledgments: bool,
}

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
        let Value::Bool(is_so) = op.value else {
            return None;
        };
        match (op.kind, is_so, Usage::of(&op.f)?) {
            (OpType::Ok, true, Usage::Writes | Usage::Updates) if self.has_acknowledgments => {
                Some(OpType::Ok)
            }
            // A full queue says false. From a store, false may also hide a timeout.
            (OpType::Ok, false, Usage::Writes) if self.has_refusals => {
                let is_queue = ["enqueue", "offer", "push"].contains(&&*op.f);
                Some(if is_queue { OpType::Fail } else { OpType::Info })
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
    }

    pub fn say(&self, op: &mut Op) {
        if self.is_absent(op) {
            let word = word_of(op.error.as_ref().unwrap_or(&Value::Nil));
            Map::of_word("error", &word, Meaning::Absent.name()).reinterpret(op);
        } else if let Some(kind) = self.of_boolean(op) {
            (op.kind, op.value) = (kind, Value::Nil);
        } else if let Some(map) = &self.results {
            map.reinterpret(op);
        }
    }
}
