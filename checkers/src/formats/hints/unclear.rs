//! Collects the errors that raise one question, and names them in the entries of a map.

use rustc_hash::FxHashSet;

use super::ErrorText;
use crate::formats::lexicon::Meaning;
use crate::formats::map::{Map, word_of};
use crate::history::Value;

/// An option names up to this many errors in full, and any more by the words that they share.
const NAMED_MAX: usize = 4;
const NAMED_BYTES_MAX: usize = 80;
/// The number of different hints that are kept, and of different errors for each.
const KEPT_MAX: usize = 64;
/// The number of texts that are remembered, so that their repetitions cost little.
const REMEMBERED_MAX: usize = 1024;

/// The errors that have the same hint.
#[derive(Debug)]
struct Hinted {
    phrase: String,
    errors: Vec<Value>,
}

/// The errors that raise one question.
#[derive(Debug, Default)]
pub(crate) struct Unclear {
    hinted: Vec<Hinted>,
    remembered: FxHashSet<String>,
}

impl Unclear {
    /// Keeps the error if `hint` finds words in it.
    pub fn see<P: AsRef<str>>(&mut self, error: &Value, hint: fn(&ErrorText) -> Option<P>) {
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
        let (phrase, is_full) = (phrase.as_ref(), self.hinted.len() >= KEPT_MAX);
        match self.hinted.iter_mut().find(|it| it.phrase == phrase) {
            Some(it) if it.errors.len() >= KEPT_MAX || it.errors.contains(error) => {}
            Some(it) => it.errors.push(error.clone()),
            None if is_full => {}
            None => self.hinted.push(Hinted {
                phrase: phrase.to_owned(),
                errors: vec![error.clone()],
            }),
        }
    }

    /// The entries that give one meaning to all errors that the user's map leaves open.
    pub fn entries(&self, settled: &Map, meaning: Meaning) -> Option<Map> {
        self.entries_but(&Unclear::default(), settled, meaning)
    }

    /// The same for the errors whose hint is not among `others`.
    pub fn entries_but(&self, others: &Unclear, settled: &Map, meaning: Meaning) -> Option<Map> {
        let is_own = |own: &&Hinted| others.hinted.iter().all(|other| other.phrase != own.phrase);
        let in_full = |error: &Value| {
            let is_short =
                |text: &str| text.len() <= NAMED_BYTES_MAX && !text.contains(char::is_control);
            let is_word = error.as_int().is_some() || error.as_name().is_some_and(is_short);
            is_word.then(|| word_of(error).into_owned())
        };
        let mut map = Map::default();
        for Hinted { phrase, errors } in self.hinted.iter().filter(is_own) {
            let open = errors.iter().filter(|error| !settled.explains(error));
            let texts: Option<Vec<String>> = open.map(in_full).collect();
            let texts = texts.filter(|texts| texts.len() <= NAMED_MAX);
            for word in texts.unwrap_or_else(|| vec![format!("*{phrase}*")]) {
                map.add(&Map::of_word("error", &word, meaning.name()));
            }
        }
        (map != Map::default()).then_some(map)
    }
}
