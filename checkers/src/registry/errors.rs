//! Finds errors whose text leaves the outcome open: a read may have found nothing, and a write that
//! is said to have failed may only have lost its answer.

use rustc_hash::FxHashSet;

use super::alternative::{Alternative, Choice};
use crate::formats::Map;
use crate::formats::hints::{ErrorText, shows_value};
use crate::formats::lexicon::{Meaning, Usage};
use crate::{Op, OpType, Value};

/// An option names up to this many errors in full, and any more by the words that they share.
const NAMED_MAX: usize = 4;
const NAMED_BYTES_MAX: usize = 80;
/// The number of different errors that are kept for each hint.
const KEPT_MAX: usize = 64;
/// The number of texts that are remembered, so that their repetitions cost little.
const REMEMBERED_MAX: usize = 1024;

/// The errors that have the same hint.
#[derive(Debug)]
struct Hinted {
    phrase: &'static str,
    errors: Vec<Value>,
}

/// The errors that raise one question.
#[derive(Debug, Default)]
struct Unclear {
    hinted: Vec<Hinted>,
    remembered: FxHashSet<String>,
}

impl Unclear {
    fn see(&mut self, error: &Value, hint: fn(&ErrorText) -> Option<&'static str>) {
        let text = error.as_name().filter(|text| text.len() <= NAMED_BYTES_MAX);
        if text.is_some_and(|text| self.remembered.contains(text)) {
            return;
        }
        if self.remembered.len() < REMEMBERED_MAX {
            self.remembered.extend(text.map(str::to_owned));
        }
        let Some(phrase) = hint(&ErrorText::of(error)) else {
            return;
        };
        match self.hinted.iter_mut().find(|it| it.phrase == phrase) {
            Some(it) if it.errors.len() >= KEPT_MAX || it.errors.contains(error) => {}
            Some(it) => it.errors.push(error.clone()),
            None => self.hinted.push(Hinted {
                phrase,
                errors: vec![error.clone()],
            }),
        }
    }

    /// The entries that give one meaning to all errors that the user's map leaves open.
    fn entries(&self, settled: &Map, meaning: Meaning) -> Option<Choice> {
        let is_short =
            |text: &&str| text.len() <= NAMED_BYTES_MAX && !text.contains(char::is_control);
        let mut map = Map::default();
        for Hinted { phrase, errors } in &self.hinted {
            let open = errors.iter().filter(|error| !settled.explains(error));
            let texts: Option<Vec<&str>> = open.map(|it| it.as_name().filter(is_short)).collect();
            let shared = format!("*{phrase}*");
            for word in texts
                .filter(|texts| texts.len() <= NAMED_MAX)
                .unwrap_or(vec![&shared])
            {
                map.add(&Map::of_word("error", word, meaning.name()));
            }
        }
        (map != Map::default()).then_some(Choice::Map(map))
    }
}

#[derive(Debug, Default)]
pub(super) struct Errors {
    of_reads: Unclear,
    of_failed_writes: Unclear,
    /// A note on the first error that seems to show a stored value.
    pub with_value: Option<String>,
}

impl Errors {
    /// Notes the error of a call that did not succeed.
    pub fn see(&mut self, op: &Op, error: &Value) {
        // faultbench's own clients have already told these apart.
        let class = error.as_items().and_then(<[Value]>::first);
        if matches!(class, Some(Value::Str(it)) if matches!(&**it, "declined" | "unavailable" | "indefinite"))
        {
            return;
        }
        if self.with_value.is_none() && shows_value(error) {
            let shown = error.to_string();
            self.with_value = Some(format!(
                "errors whose values are ignored, such as {shown:.80} in operation {}",
                op.index
            ));
        }
        if Usage::of(&op.f) == Some(Usage::Reads) {
            self.of_reads.see(error, ErrorText::absence);
        }
        if op.kind == OpType::Fail && !matches!(&*op.f, "read" | "get") {
            self.of_failed_writes.see(error, ErrorText::lost_answer);
        }
    }

    /// The reading in which such reads found nothing.
    pub fn as_absences(&self, map: &Map) -> Option<Alternative> {
        Some(Alternative::stricter(
            "whether the error of a read means that it found nothing",
            self.of_reads.entries(map, Meaning::Info)?,
            self.of_reads.entries(map, Meaning::Absent)?,
        ))
    }

    /// The reading in which such writes may have happened.
    pub fn as_lost_answers(&self, map: &Map) -> Option<Alternative> {
        Some(Alternative::milder(
            "whether an operation that failed without a response may have taken effect",
            self.of_failed_writes.entries(map, Meaning::Fail)?,
            self.of_failed_writes.entries(map, Meaning::Info)?,
        ))
    }
}
