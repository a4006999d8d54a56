//! Collects the words that updates answer where no checker reads them. Such a word may be an error
//! if it reads like one, or if other calls of its function answer a success in another form.

use super::payload;
use crate::formats::Map;
use crate::formats::lexicon::{self, Meaning, Usage};
use crate::formats::map::word_of;
use crate::formats::unused::is_words;
use crate::registry::alternative::Alternative;
use crate::registry::understand::Understood;
use crate::{Op, OpType, Value};

const WORDS_MAX: usize = 64;

#[derive(Debug, Default)]
pub(super) struct Worded {
    /// Each word with the function that answered it.
    answers: Vec<(String, Value)>,
    /// If clients write words, an answer may be a stored value.
    has_written_words: bool,
}

fn reads_like_error(word: &Value) -> bool {
    let text = word_of(word);
    matches!(Meaning::of(&text), Some(Meaning::Fail | Meaning::Info)) || lexicon::is_trouble(&text)
}

impl Worded {
    /// Notes a text in the invocation or the success of a call that is no read.
    pub fn see(&mut self, op: &Op, text: &Value) {
        if self.has_written_words && op.kind == OpType::Invoke || !is_words(text) {
            return;
        }
        self.has_written_words |= op.kind == OpType::Invoke;
        let is_known = |(f, word): &(String, Value)| *f == op.f && word == text;
        if op.kind == OpType::Ok
            && self.answers.len() < WORDS_MAX
            && (!self.has_written_words || reads_like_error(text))
            && !self.answers.iter().any(is_known)
        {
            self.answers.push((op.f.to_string(), text.clone()));
        }
    }

    /// The reading in which these words are errors. `sample` has each form of an answer.
    pub fn as_errors(
        &self,
        sample: &[Op],
        understood: &Understood,
        map: &Map,
    ) -> Option<Alternative> {
        let values = |kind| sample.iter().filter(move |op| op.kind == kind);
        let is_success =
            |answer: &Value| answer.as_name().and_then(Meaning::of) == Some(Meaning::Ok);
        let has_other_form = |f: &str| {
            let mut answers =
                (values(OpType::Ok).filter(|op| op.f == f)).map(|op| payload(&op.value));
            answers.any(|answer| !is_words(answer) || is_success(answer))
        };
        let is_unread = |f: &str| {
            let ours = understood.words.function(f);
            understood.model.ignores_answers(ours) || ["acquire", "release"].contains(&ours)
        };
        let is_open = |(f, word): &&(String, Value)| {
            let guessed = understood.words.answers.results.as_ref();
            is_unread(f)
                && Usage::of(f) != Some(Usage::Reads)
                && !is_success(word)
                && guessed.is_none_or(|guessed| guessed.meaning("result", &word_of(word)).is_none())
                && !values(OpType::Invoke).any(|op| payload(&op.value) == word)
                && (reads_like_error(word) || has_other_form(f))
        };
        let words = self.answers.iter().filter(is_open).map(|(_, word)| word);
        Alternative::of_errors(words, map).filter(|_| !understood.has_ends_alone)
    }
}
