//! Collects the words that calls answer although no client wrote them. Such a word may be an error
//! if it reads like one, if it is a message among plain values, or if other calls of an update
//! answer a success in another form.

use rustc_hash::FxHashSet;

use super::{is_read, payload};
use crate::formats::Map;
use crate::formats::hints::{ErrorText, is_message};
use crate::formats::lexicon::{self, Meaning};
use crate::formats::map::{IF_NO_EFFECT, word_of};
use crate::formats::unused::{CHANCE_MAX, is_words};
use crate::registry::alternative::Alternative;
use crate::registry::understand::Understood;
use crate::{Op, OpType, Value};

const WORDS_MAX: usize = 64;
/// An update with more different words answers IDs.
const CHOICES_MAX: usize = 4;
const START_BYTES: usize = 4;

#[derive(Debug, Default)]
pub(super) struct Worded {
    /// Each word with the function that answered it.
    answers: Vec<(String, Value)>,
    /// An answer that begins like a written text is most likely data.
    written_starts: FxHashSet<u16>,
    /// Whether a client has written a text in the style of a message.
    has_written_messages: bool,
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
            self.has_written_messages = self.has_written_messages || is_message(text);
        } else if self.answers.len() < WORDS_MAX
            && !self.written_starts.contains(&start)
            && is_words(text)
            && (!reads || self.may_fail_read(text))
        {
            // A map names only whole results of reads, since stored text may contain any words.
            let word = if reads { text.clone() } else { entry(text) };
            let answer = (op.f.to_string(), word);
            if !self.answers.contains(&answer) {
                self.answers.push(answer);
            }
        }
    }

    /// Whether the result of a read may be an error, if no client has written it.
    fn may_fail_read(&self, text: &Value) -> bool {
        reads_like_error(text) || !self.has_written_messages && is_message(text)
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
                let is_data = is_words(value) && !self.may_fail_read(value);
                stored.extend(is_data.then(|| entry(value).identity()));
            } else if op.kind == OpType::Ok && is_words(value) && !is_success(value) {
                answers.push((&op.f, value));
            } else if op.kind == OpType::Ok && *value != Value::Bool(false) {
                with_other_form.insert(&*op.f);
            }
        }
        let guessed = understood.words.answers.results.as_ref();
        answers.retain(|(f, word)| {
            (is_unread(f) || is_read(f))
                && !is_success(word)
                && !stored.contains(&entry(word).identity())
                && guessed.is_none_or(|guessed| guessed.meaning("result", &word_of(word)).is_none())
        });
        let (open, rest): (Vec<_>, Vec<_>) = answers.iter().copied().partition(|(f, word)| {
            with_other_form.contains(f)
                || reads_like_error(word)
                || is_read(f) && self.may_fail_read(word)
        });
        // Of a few unknown words that one update answers, any may be the refusal.
        let mut singles = Vec::new();
        for (f, word) in rest.iter().filter(|(f, _)| !is_read(f)) {
            let own = rest.iter().filter(|(other, _)| other == f);
            let calls = sample
                .iter()
                .filter(|op| op.kind == OpType::Ok && op.f == *f);
            let is_rare_message = is_message(word) && calls.count() <= CHANCE_MAX;
            let count = FxHashSet::from_iter(own.map(|(_, word)| entry(word).identity())).len();
            let is_choice = (2..=CHOICES_MAX).contains(&count) || is_rare_message;
            if is_choice && !singles.contains(&vec![entry(word)]) {
                singles.push(vec![entry(word)]);
            }
        }
        let entries = open
            .into_iter()
            .map(|(f, word)| if is_read(f) { word.clone() } else { entry(word) });
        let (likely, others): (Vec<Value>, Vec<Value>) = entries.partition(reads_like_error);
        let reading = |words: Vec<Value>| {
            let mut reading = Alternative::of_errors(&words, map)?;
            reading.question += IF_NO_EFFECT;
            (!understood.has_ends_alone).then_some(reading)
        };
        [likely, others]
            .into_iter()
            .chain(singles)
            .filter_map(reading)
            .collect()
    }
}
