//! Shortens text from users and nodes, and makes it safe to show.

use std::fmt::{self, Display, Write};

use super::secret::echoes;

/// Formats at most `chars` characters and appends `…` if there are more. Escapes control and
/// bidirectional characters, which could disguise one string as another. Masks secrets first,
/// because a part of one could no longer be recognized.
pub fn clipped(shown: &dyn Display, chars: usize) -> String {
    let mut clip = Clip {
        out: String::new(),
        left: chars.saturating_add(echoes::longest_bytes()),
    };
    let is_cut = write!(clip, "{shown}").is_err();
    let mut end = clip
        .out
        .char_indices()
        .nth(chars)
        .map_or(clip.out.len(), |it| it.0);
    let cut = echoes::find(clip.out.as_bytes())
        .into_iter()
        .find(|it| it.range.contains(&end));
    end = cut.map_or(end, |it| it.range.start);
    let mut out = String::new();
    for c in echoes::masked(&clip.out[..end]).chars() {
        if c.is_control() || is_direction(c) {
            out.extend(c.escape_unicode());
        } else {
            out.push(c);
        }
    }
    out.extend((is_cut || end < clip.out.len()).then_some('…'));
    out
}

/// Escapes control and bidirectional characters, without shortening the text.
pub fn escaped(text: &str) -> String {
    clipped(&text, usize::MAX)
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
            self.out.push(c);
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
    fn truncates_and_escapes_control_characters() {
        assert_eq!(clipped(&"abc", 3), "abc");
        assert_eq!(clipped(&"abcd", 3), "abc…");
        assert_eq!(clipped(&"a\u{202e}b\n", 9), "a\\u{202e}b\\u{a}");
    }
}
