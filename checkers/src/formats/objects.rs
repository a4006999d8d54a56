//! Parses a sequence of arbitrary JSON objects, optionally enclosed in an array.

use crate::history::Value;

use super::comments;
use super::error::{ParseError, Parsed};
use super::fields::Context;
use super::json::Json;
use super::scratch::Scratch;

pub(super) enum Found {
    Object {
        value: Value,
        used: usize,
    },
    /// A comma or bracket.
    Nothing {
        used: usize,
    },
    End,
}

#[derive(Default)]
pub(super) struct Objects {
    /// The number of open brackets.
    open: u32,
    scratch: Scratch,
    is_exact: bool,
}

impl Objects {
    /// Objects whose decimals keep all their digits.
    pub fn exact() -> Objects {
        Objects {
            is_exact: true,
            ..Objects::default()
        }
    }

    pub fn next(&mut self, text: &str, context: Context) -> Parsed<Found> {
        match text.bytes().next() {
            None if self.open > 0 && context.at_end => {
                // Report the error only once. Otherwise, `--skip-bad-lines` would loop forever.
                self.open = 0;
                Err(ParseError::cut(0, "`]`, the end of the array"))
            }
            None => Ok(Found::End),
            Some(b'[') if self.open == 0 => {
                self.open = 1;
                Ok(Found::Nothing { used: 1 })
            }
            Some(b',') if self.open > 0 => Ok(Found::Nothing { used: 1 }),
            Some(b']') if self.open > 0 => {
                self.open = 0;
                Ok(Found::Nothing { used: 1 })
            }
            Some(b'{') => {
                let mut json = Json::new(text, &mut self.scratch);
                json.is_exact = self.is_exact;
                let value = json.value()?;
                let used = json.cursor.at;
                Ok(Found::Object { value, used })
            }
            Some(_) => Err(ParseError::bad(0, "a JSON object")),
        }
    }
}

/// Parses the first object of the sequence. Returns `None` if the object is truncated or invalid.
pub(super) fn first(text: &str) -> Option<Value> {
    let inside = comments::skipped(text.strip_prefix('[').unwrap_or(text));
    let is_object = inside.starts_with('{');
    let mut scratch = Scratch::default();
    is_object.then(|| Json::new(inside, &mut scratch).value().ok())?
}
