//! Jepsen's EDN: a sequence of operation maps, optionally enclosed in a vector or list.
//!
//! Both `{:type :invoke, …}` and the record `#jepsen.history.Op{…}` are operations. A `:value` of
//! `#jepsen.independent.Tuple[k v]` is split into key and value. A plain vector is not split, since
//! it could be the arguments of a cas. A character such as `\a` is read as a string, and metadata
//! (`^{…}`) is dropped.
//!
//! Sources: the EDN specification (github.com/edn-format/edn), plus these extensions from Clojure's
//! reader: hexadecimal integers, ratios, octal string escapes and metadata.

mod chars;
mod number;
mod parse;
mod token;
mod write;

pub use write::write;

pub(super) use parse::Edn;

use crate::history::{Op, Value};

use super::error::{ParseError, Parsed};
use super::extras::Extras;
use super::fields::Context;
use super::predicted_keys::Outline;
use super::scratch::Scratch;
use super::{Format, Grammar, Step};

pub(super) static EDN: Format = Format {
    name: "edn",
    about: "Jepsen's history.edn: one operation map per line, or a vector of them",
    sessions_only: false,
    promise: None,
    detect,
    grammar: history,
    writer: Some(|| Box::new(write)),
};

pub(super) fn history() -> Box<dyn Grammar> {
    Box::new(History::default())
}

/// The grammar that yields each map as the value of an otherwise empty event.
pub(super) fn records() -> Box<dyn Grammar> {
    Box::new(History {
        yields_records: true,
        ..History::default()
    })
}

fn detect(text: &str) -> bool {
    match text.as_bytes() {
        // Accept an EDN tag or a discarded form (`#_`), but not a Markdown heading.
        [b'#', next, ..] => !next.is_ascii_whitespace() && *next != b'#',
        [b'{' | b'(' | b'[' | b';' | b'^' | b',', ..] => true,
        _ => false,
    }
}

#[derive(Default)]
struct History {
    yields_records: bool,
    opening: Opening,
    outline: Outline,
    scratch: Scratch,
}

/// Whether the operations are enclosed in a vector or list.
#[derive(Default, Clone, Copy, PartialEq)]
enum Opening {
    #[default]
    Unknown,
    Bare,
    /// Inside the collection. Holds the closing bracket.
    Inside(u8),
    Closed,
}

impl Grammar for History {
    fn next(&mut self, text: &str, context: Context, op: &mut Op) -> Parsed<Step> {
        let Some(first) = text.bytes().next() else {
            return self.end();
        };
        match first {
            b',' => return Ok(Step::Nothing { used: 1 }),
            b';' => return comment(text, context),
            b'#' if text.starts_with("#_") => return self.discard(text),
            _ => {}
        }
        match (self.opening, first) {
            (Opening::Unknown, b'[') => return self.open(b']'),
            (Opening::Unknown, b'(') => return self.open(b')'),
            (Opening::Inside(close), byte) if byte == close => {
                self.opening = Opening::Closed;
                return Ok(Step::Nothing { used: 1 });
            }
            (Opening::Closed, _) => {
                return Err(ParseError::bad(
                    0,
                    "nothing after the bracket that closes the history",
                ));
            }
            (Opening::Unknown, _) => self.opening = Opening::Bare,
            _ => {}
        }
        if self.yields_records {
            return self.record(text, op);
        }
        let known = self
            .outline
            .read::<Edn>(text, context, op, &mut self.scratch);
        if let Some(used) = known {
            return Ok(Step::Op { used });
        }
        let mut edn = Edn::new(text, &mut self.scratch);
        edn.op(context, op)?;
        let used = edn.cursor.at;
        self.outline.learn::<Edn>(&text[..used], &mut self.scratch);
        Ok(Step::Op { used })
    }

    fn extras(&self) -> Option<&Extras> {
        Some(&self.scratch.extras)
    }

    fn skipped_line(&mut self) {
        // Stop expecting an opening bracket, because it may have been on the skipped line.
        if self.opening == Opening::Unknown {
            self.opening = Opening::Bare;
        }
    }
}

impl History {
    fn record(&mut self, text: &str, op: &mut Op) -> Parsed<Step> {
        let mut edn = Edn::new(text, &mut self.scratch);
        op.value = match edn.value()? {
            Value::Tagged(_, record) => *record,
            record => record,
        };
        match op.value {
            Value::Map(_) => Ok(Step::Op {
                used: edn.cursor.at,
            }),
            _ => Err(ParseError::bad(0, "a map")),
        }
    }

    fn open(&mut self, close: u8) -> Parsed<Step> {
        self.opening = Opening::Inside(close);
        Ok(Step::Nothing { used: 1 })
    }

    fn end(&mut self) -> Parsed<Step> {
        match self.opening {
            Opening::Inside(close) => {
                // Report the error only once. Otherwise, `--skip-bad-lines` would loop forever.
                self.opening = Opening::Closed;
                Err(ParseError::cut(
                    0,
                    format!("`{}` to close the history", char::from(close)),
                ))
            }
            _ => Ok(Step::End),
        }
    }

    fn discard(&mut self, text: &str) -> Parsed<Step> {
        let mut edn = Edn::new(text, &mut self.scratch);
        edn.discard()?;
        Ok(Step::Nothing {
            used: edn.cursor.at,
        })
    }
}

fn comment(text: &str, context: Context) -> Parsed<Step> {
    match memchr::memchr(b'\n', text.as_bytes()) {
        Some(line_end) => Ok(Step::Nothing { used: line_end }),
        None if context.at_end => Ok(Step::Nothing { used: text.len() }),
        None => Err(ParseError::cut(text.len(), "the end of the comment")),
    }
}
