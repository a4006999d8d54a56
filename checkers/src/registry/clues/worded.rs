//! Collects the words that calls answer although no client wrote them. Such a word may be an error
//! if it reads like one, or if other calls of an update answer a success in another form.

use rustc_hash::FxHashSet;

use super::{is_read, payload};
use crate::formats::Map;
use crate::formats::hints::ErrorText;
use crate::formats::lexicon::{self, Meaning};
use crate::formats::map::word_of;
use crate::formats::unused::is_words;
use crate::registry::alternative::Alternative;
use crate::registry::understand::Understood;
use crate::{Op, OpType, Value};

const WORDS_MAX: usize = 64;
const START_BYTES: usize = 4;

#[derive(Debug, Default)]
pub(super) struct Worded {
    /// Each word with the function that answered it.
    answers: Vec<(String, Value)>,
    /// An answer that begins like a written text is most likely data.
    written_starts: FxHashSet<u16>,
}

/// A digest of the first bytes of a text, unless it is empty.
fn start_of(text: &str) -> Option<u16> {
    let bytes = text.bytes().take(START_BYTES).map(u16::from);
    bytes.reduce(|digest, byte| digest.wrapping_mul(31).wrapping_add(byte))
}

fn reads_like_error(word: &Value) -> bool {
    let text = word_of(word);
    matches!(Meaning::of(&text), Some(Meaning::Fail | Meaning::Info)) || lexicon::is_trouble(&text)
}

fn is_success(answer: &Value) -> bool {
    answer.as_name().and_then(Meaning::of) == Some(Meaning::Ok)
}

/// How a map names an answer. A sentence with a number in it stands for all that are like it.
fn entry(answer: &Value) -> Value {
    let has_number = word_of(answer).contains(|letter: char| letter.is_ascii_digit());
    let gist = has_number.then(|| ErrorText::of(answer).gist()).flatten();
    gist.map_or_else(|| answer.clone(), |gist| Value::str(&format!("*{gist}*")))
}

impl Worded {
    /// Notes a text in the invocation or the success of a call.
    pub fn see(&mut self, op: &Op, text: &Value, reads: bool) {
        let Some(start) = text.as_name().and_then(start_of) else {
            return;
        };
        if op.kind == OpType::Invoke {
            self.written_starts.insert(start);
        } else if self.answers.len() < WORDS_MAX
            && !self.written_starts.contains(&start)
            && is_words(text)
            && (!reads || reads_like_error(text))
        {
            let answer = (op.f.to_string(), entry(text));
            if !self.answers.contains(&answer) {
                self.answers.push(answer);
            }
        }
    }

    /// The readings in which these words are errors. `sample` has each form of an answer.
    pub fn as_errors(&self, sample: &[Op], understood: &Understood, map: &Map) -> Vec<Alternative> {
        let is_unread = |f: &str| {
            let ours = understood.words.function(f);
            understood.model.ignores_answers(ours) || ["acquire", "release"].contains(&ours)
        };
        let mut stored = FxHashSet::default();
        let mut with_other_form = FxHashSet::default();
        let mut answers = Vec::from_iter(self.answers.iter().map(|(f, word)| (&**f, word)));
        for op in sample {
            let value = payload(&op.value);
            if op.kind == OpType::Invoke {
                stored.extend(is_words(value).then(|| entry(value).identity()));
            } else if !is_unread(&op.f) {
                let is_data = is_words(value) && !reads_like_error(value);
                stored.extend(is_data.then(|| entry(value).identity()));
            } else if op.kind == OpType::Ok && is_words(value) && !is_success(value) {
                answers.push((&op.f, value));
            } else if op.kind == OpType::Ok && *value != Value::Bool(false) {
                with_other_form.insert(&*op.f);
            }
        }
        let guessed = understood.words.answers.results.as_ref();
        let is_open = |(f, word): &(&str, &Value)| {
            let text = word_of(word);
            (is_unread(f) || is_read(f))
                && !is_success(word)
                && !stored.contains(&entry(word).identity())
                && guessed.is_none_or(|guessed| guessed.meaning("result", &text).is_none())
                && (with_other_form.contains(f) || reads_like_error(word))
        };
        let open = answers.into_iter().filter(is_open);
        let entries = open.map(|(_, word)| entry(word));
        let (likely, others): (Vec<Value>, Vec<Value>) = entries.partition(reads_like_error);
        let reading = |words: Vec<Value>| {
            let mut reading = Alternative::of_errors(&words, map)?;
            reading.question += " (use `fail` in place of `info` if such a call had no effect)";
            (!understood.has_ends_alone).then_some(reading)
        };
        [likely, others].into_iter().filter_map(reading).collect()
    }
}
