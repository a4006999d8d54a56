//! Quoted strings, which differ between EDN and JSON only in a few escapes.

use std::borrow::Cow;

use super::error::{ParseError, Parsed};
use super::scan::Cursor;

pub(super) trait Quoting {
    /// The list of valid escapes, for error messages.
    const ESCAPES: &'static str;

    /// The number of bytes before the next quote, backslash or forbidden byte.
    fn plain_length(bytes: &[u8]) -> Option<usize>;

    /// Parses a format-specific escape. The cursor is just past the backslash.
    fn other_escape(cursor: &mut Cursor<'_>) -> Parsed<char>;
}

const END: &str = "the closing quote of a string";

impl<'t> Cursor<'t> {
    /// Parses a string. The cursor must be at the opening quote.
    #[inline]
    pub fn string<Q: Quoting>(&mut self) -> Parsed<Cow<'t, str>> {
        let from = self.at + 1;
        let text = self.text;
        if let Some(length) = Q::plain_length(&text.as_bytes()[from..])
            && text.as_bytes()[from + length] == b'"'
        {
            self.at = from + length + 1;
            return Ok(Cow::Borrowed(&text[from..from + length]));
        }
        self.string_with_escapes::<Q>().map(Cow::Owned)
    }

    #[cold]
    fn string_with_escapes<Q: Quoting>(&mut self) -> Parsed<String> {
        self.at += 1;
        let text = self.text;
        let mut built = String::new();
        loop {
            let plain_from = self.at;
            let Some(length) = Q::plain_length(&text.as_bytes()[plain_from..]) else {
                return Err(ParseError::cut(text.len(), END));
            };
            let plain_to = plain_from + length;
            built.push_str(&text[plain_from..plain_to]);
            self.at = plain_to + 1;
            match text.as_bytes()[plain_to] {
                b'"' => return Ok(built),
                b'\\' => built.push(self.escape::<Q>()?),
                _ => {
                    const EXPECTED: &str = "control characters in strings to be escaped";
                    return Err(ParseError::found(
                        plain_to,
                        "a bare control character",
                        EXPECTED,
                    ));
                }
            }
        }
    }

    /// Parses an escape. The cursor is just past the backslash.
    fn escape<Q: Quoting>(&mut self) -> Parsed<char> {
        let character = match self.peek() {
            Some(b'"') => '"',
            Some(b'\\') => '\\',
            Some(b'b') => '\x08',
            Some(b'f') => '\x0c',
            Some(b'n') => '\n',
            Some(b'r') => '\r',
            Some(b't') => '\t',
            Some(b'u') => {
                self.at += 1;
                return self.unicode_escape();
            }
            Some(_) => return Q::other_escape(self),
            None => return Err(self.unexpected(Q::ESCAPES)),
        };
        self.at += 1;
        Ok(character)
    }
}
