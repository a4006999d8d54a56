//! Shortens text from users and nodes, and makes it safe to show.

use std::fmt::{self, Display, Write};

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
    fn truncates_and_escapes_control_characters() {
        assert_eq!(clipped(&"abc", 3), "abc");
        assert_eq!(clipped(&"abcd", 3), "abc…");
        assert_eq!(clipped(&"a\u{202e}b\n", 9), "a\\u{202e}b\\u{a}");
    }
}
