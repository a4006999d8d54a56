//! Tells whether the values of a field are spelled like keys, or like something else.

use crate::formats::lexicon::Role;
use crate::formats::unused::{is_sentence, is_words, names_node};
use crate::history::Value;

/// What the values so far have had.
#[derive(Debug, Default)]
pub(super) struct Spelling {
    pub has_other_than_keys: bool,
    pub has_other_than_nodes: bool,
    pub has_other_than_words: bool,
    pub has_other_than_uuids: bool,
    pub has_empty_text: bool,
    pub has_sentences: bool,
}

impl Spelling {
    pub fn see(&mut self, value: &Value, is_flag: bool) {
        self.has_sentences |= is_sentence(value);
        if value.as_name() == Some("") {
            self.has_empty_text = true;
        } else {
            self.has_other_than_keys =
                self.has_other_than_keys || !value.as_name().is_some_and(names_key);
            self.has_other_than_uuids |= !is_uuid(value);
            self.has_other_than_words |= !is_words(value) && !is_flag;
            self.has_other_than_nodes = self.has_other_than_nodes || !names_node(value);
        }
    }
}

/// Whether a value is a text that begins with a letter, unlike a measurement.
pub(super) fn is_name(value: &Value) -> bool {
    value
        .as_name()
        .is_some_and(|text| text.starts_with(char::is_alphabetic))
}

pub(super) fn is_uuid(value: &Value) -> bool {
    let groups = value.as_name().unwrap_or_default().split('-');
    groups.map(str::len).eq([8, 4, 4, 4, 12])
}

/// Whether a value is like `/cfg/a`, `k1` or `key-2`.
pub(crate) fn names_key(text: &str) -> bool {
    let word = text.trim_end_matches(|c: char| c.is_ascii_digit() || "-_:".contains(c));
    let is_of_node = |part: &str| part.ends_with(".sock") || names_node(&Value::str(part));
    word.len() < text.len() && Role::Key.fits(word)
        || text.starts_with('/') && !text.split('/').any(is_of_node)
}
