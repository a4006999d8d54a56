//! Grammars that yield whole records instead of operations, for the reader of [layouts]. Each
//! record is the value of an otherwise empty event.
//!
//! [layouts]: super::layout

use super::error::{ParseError, Parsed};
use super::fields::Context;
use super::lexicon::Role;
use super::objects::{self, Found, Objects};
use super::times::Written;
use super::{Format, Grammar, Step};
use crate::history::{Op, Value};

/// Porcupine-style histories, in which one JSON object holds both a call and its return.
///
/// Source: Porcupine's `Operation` (github.com/anishathalye/porcupine), and its users' histories.
pub(super) static CALLS: Format = Format {
    name: "calls",
    about: "Porcupine-style calls with start and end times: \
            `{\"ClientId\":0,\"Input\":…,\"Call\":3,…}`",
    sessions_only: false,
    promise: None,
    detect: |text| objects::first(text).is_some_and(|object| is_call(&object)),
    grammar: json,
    writer: None,
};

fn is_call(object: &Value) -> bool {
    let Value::Map(members) = object else {
        return false;
    };
    let has = |role: Role| {
        members.iter().any(|(name, value)| {
            let is_time = value.is_nil() || Written::of(value).is_some();
            is_time && name.as_name().is_some_and(|name| role.fits(name))
        })
    };
    has(Role::Start)
        && has(Role::End)
        && object.get("type").and_then(Value::as_name) != Some("invoke")
}

pub(super) fn json() -> Box<dyn Grammar> {
    Box::new(JsonRecords(Objects::exact()))
}

struct JsonRecords(Objects);

impl Grammar for JsonRecords {
    fn next(&mut self, text: &str, context: Context, op: &mut Op) -> Parsed<Step> {
        // Some tools put commas between objects without enclosing them.
        if text.starts_with(',') {
            return Ok(Step::Nothing { used: 1 });
        }
        Ok(match self.0.next(text, context)? {
            Found::Object { value, used } => {
                op.value = value;
                Step::Op { used }
            }
            Found::Nothing { used } => Step::Nothing { used },
            Found::End => Step::End,
        })
    }
}

/// The grammar of a table without a header. The rows below a header need no grammar.
pub(super) fn no_records() -> Box<dyn Grammar> {
    Box::new(Headless)
}

struct Headless;

impl Grammar for Headless {
    fn next(&mut self, text: &str, _: Context, _: &mut Op) -> Parsed<Step> {
        match text {
            "" => Ok(Step::End),
            _ => Err(ParseError::bad(
                0,
                "a header row that names at least three columns",
            )),
        }
    }
}
