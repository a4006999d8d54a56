//! The input format of elle-cli: a single JSON array of operations.

use crate::history::Op as Operation;

use super::comments;
use super::error::{ParseError, Parsed};
use super::extras::Extras;
use super::fields::Context;
use super::json::Json;
use super::scratch::Scratch;
use super::{Format, Grammar, Step};

pub(super) static JSON_ARRAY: Format = Format {
    name: "json-array",
    about: "elle-cli's JSON: one array of operation objects",
    sessions_only: false,
    promise: None,
    detect,
    grammar: || Box::new(Array::default()),
    writer: None,
};

fn detect(text: &str) -> bool {
    let inside = text.strip_prefix('[').map(comments::skipped);
    inside
        .and_then(|inside| inside.strip_prefix('{'))
        .is_some_and(|object| comments::skipped(object).starts_with('"'))
}

#[derive(Default)]
struct Array {
    place: Place,
    scratch: Scratch,
}

/// The token expected next.
#[derive(Default, Clone, Copy, PartialEq)]
enum Place {
    #[default]
    Opening,
    FirstOrClosing,
    Op,
    CommaOrClosing,
    /// Any token is accepted, because the previous line was skipped.
    Anything,
    End,
}

impl Grammar for Array {
    fn next(&mut self, text: &str, context: Context, op: &mut Operation) -> Parsed<Step> {
        use Place::*;
        let Some(first) = text.bytes().next() else {
            return self.end();
        };
        self.place = match (self.place, first) {
            (Opening | Anything, b'[') => FirstOrClosing,
            (Anything | CommaOrClosing, b',') => Op,
            (FirstOrClosing | Anything | CommaOrClosing, b']') => End,
            (FirstOrClosing | Op | Anything, _) => return self.op(text, context, op),
            (Opening, _) => return Err(ParseError::bad(0, "`[`, the beginning of the array")),
            (CommaOrClosing, _) => return Err(ParseError::bad(0, "`,` or `]`")),
            (End, _) => {
                return Err(ParseError::bad(
                    0,
                    "nothing after the `]` that ends the history",
                ));
            }
        };
        Ok(Step::Nothing { used: 1 })
    }

    fn extras(&self) -> Option<&Extras> {
        Some(&self.scratch.extras)
    }

    fn skipped_line(&mut self) {
        if self.place != Place::End {
            self.place = Place::Anything;
        }
    }
}

impl Array {
    fn op(&mut self, text: &str, context: Context, op: &mut Operation) -> Parsed<Step> {
        let mut json = Json::new(text, &mut self.scratch);
        let step = json.op(context, op).map(|()| Step::Op {
            used: json.cursor.at,
        });
        if step.is_ok() {
            self.place = Place::CommaOrClosing;
        }
        step
    }

    fn end(&mut self) -> Parsed<Step> {
        if self.place == Place::End {
            return Ok(Step::End);
        }
        // Report the error only once. Otherwise, `--skip-bad-lines` would loop forever.
        self.place = Place::End;
        Err(ParseError::cut(0, "`]`, the end of the array"))
    }
}
