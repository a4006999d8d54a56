//! Interned, truncated strings for the timeline.

use std::fmt::{self, Display, Write};

use rustc_hash::FxHashMap;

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

/// Formats at most `chars` characters and appends `…` if there are more. Escapes control and
/// bidirectional characters, which could disguise one string as another.
pub fn clipped(shown: &dyn Display, chars: usize) -> String {
    let mut clip = Clip {
        out: String::new(),
        left: chars,
    };
    if write!(clip, "{shown}").is_err() {
        clip.out.push('…');
    }
    clip.out
}

/// A writer that accepts a limited number of characters and then returns an error.
struct Clip {
    out: String,
    left: usize,
}

impl Write for Clip {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        for c in text.chars() {
            self.left = self.left.checked_sub(1).ok_or(fmt::Error)?;
            if c.is_control() || is_direction(c) {
                self.out.extend(c.escape_unicode());
            } else {
                self.out.push(c);
            }
        }
        Ok(())
    }
}

fn is_direction(c: char) -> bool {
    matches!(c, '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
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

    #[test]
    fn truncates_and_escapes_control_characters() {
        assert_eq!(clipped(&"abc", 3), "abc");
        assert_eq!(clipped(&"abcd", 3), "abc…");
        assert_eq!(clipped(&"a\u{202e}b\n", 9), "a\\u{202e}b\\u{a}");
    }
}
