//! Interned, truncated strings for the timeline.

use std::fmt::Display;

use rustc_hash::FxHashMap;

pub use crate::text::clip::clipped;

/// Values longer than this are truncated. A read of a large set is a typical example.
pub const TEXT_CHARS_MAX: usize = 400;

/// Identifies an interned string. Ids start at 0 and follow the order of first appearance.
pub type TextId = u32;

#[derive(Debug, Default)]
pub struct Texts {
    texts: Vec<Box<str>>,
    ids: FxHashMap<Box<str>, TextId>,
    bytes: usize,
}

impl Texts {
    /// Interns `shown`, truncated to [`TEXT_CHARS_MAX`].
    pub fn id(&mut self, shown: &dyn Display) -> TextId {
        let text = clipped(shown, TEXT_CHARS_MAX);
        if let Some(id) = self.ids.get(text.as_str()) {
            return *id;
        }
        let id = self.texts.len() as TextId;
        self.bytes += text.len();
        let text: Box<str> = text.into();
        self.texts.push(text.clone());
        self.ids.insert(text, id);
        id
    }

    pub fn text(&self, id: TextId) -> &str {
        &self.texts[id as usize]
    }

    pub fn bytes(&self) -> usize {
        self.bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_texts_share_a_number() {
        let mut texts = Texts::default();
        let ids: Vec<TextId> = ["a", "b", "a"].iter().map(|text| texts.id(text)).collect();
        assert_eq!(ids, [0, 1, 0]);
        assert_eq!(texts.text(1), "b");
        assert_eq!(texts.bytes(), 2);
    }
}
