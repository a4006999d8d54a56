//! Porcupine-style histories, in which one JSON object holds both a call and its return:
//! `{"ClientId":0,"Input":{"Op":"get","Key":"x"},"Call":3,"Output":"1","Return":9}`
//!
//! Each project picks its own field names, so the reader accepts common [`aliases`].
//! The fields of `Input` may also appear at the top level. A function may be a number, as in
//! Porcupine's key-value model: 0 is get, 1 is put, 2 is append. The [`outcome`] module decides
//! whether the call succeeded.
//!
//! Source: Porcupine's `Operation` (github.com/anishathalye/porcupine), and its users' histories.

use crate::history::{Op, OpType, Value};

use super::aliases::{self, named, plain};
use super::error::{ParseError, Parsed};
use super::fields::{Context, Field, argument};
use super::in_order::{Call, End, InOrder, Stamp};
use super::names::interned;
use super::objects::{self, Found, Objects};
use super::outcome::{self, OutcomeClues};
use super::{Format, Grammar, Step, times};

pub(super) static CALLS: Format = Format {
    name: "calls",
    about: "Porcupine-style calls with start and end times: \
            `{\"ClientId\":0,\"Input\":…,\"Call\":3,…}`",
    sessions_only: false,
    promise: None,
    detect: |text| objects::first(text).is_some_and(|object| span(&object).is_some()),
    grammar: || Box::new(Calls::default()),
    writer: None,
};

const TIMES: &str = "a call with integer start and return times";
const FUNCTION: &str =
    "a call whose input names a function, such as {\"Op\":\"get\",\"Key\":\"x\"}";

/// Normalized field names for the start time.
const BEGINS: [&str; 8] = [
    "call",
    "calltime",
    "start",
    "starttime",
    "begin",
    "invoke",
    "invoketime",
    "invokedat",
];
const ENDS: [&str; 9] = [
    "return",
    "returntime",
    "end",
    "endtime",
    "finish",
    "complete",
    "completetime",
    "response",
    "returnedat",
];
const INPUTS: [&str; 5] = ["input", "in", "request", "req", "args"];
const OUTPUTS: [&str; 3] = ["output", "out", "result"];
/// Ambiguous field names, which may hold either the output or the return time.
const RESPONSES: [&str; 2] = ["response", "resp"];

#[derive(Default)]
struct Calls {
    objects: Objects,
    in_order: InOrder,
}

impl Grammar for Calls {
    fn next(&mut self, text: &str, context: Context, op: &mut Op) -> Parsed<Step> {
        Ok(match self.objects.next(text, context)? {
            Found::Object { value, used } => {
                self.in_order.push(call(&value)?)?;
                Step::Nothing { used }
            }
            Found::Nothing { used } => Step::Nothing { used },
            Found::End if self.in_order.next(op, context) => Step::Op { used: 0 },
            Found::End => Step::End,
        })
    }
}

/// The value of the first entry whose key is an alias of `field`.
fn field(object: &Value, field: Field) -> Option<&Value> {
    let Value::Map(entries) = object else {
        return None;
    };
    let is_named = |key: &Value| key.as_name().and_then(Field::from_other_name) == Some(field);
    let named = entries.iter().find(|(key, _)| is_named(key));
    named.map(|(_, value)| value)
}

/// The call and return times, or `None` if the object is not a call.
fn span(object: &Value) -> Option<(Stamp, Option<Stamp>)> {
    let begin = time(object, &BEGINS)??;
    Some(((begin, 0), time(object, &ENDS)?.map(|end| (end, 0))))
}

/// Looks up a timestamp field by any of `names`, allowing a unit suffix as in `start_ms`. Returns
/// `None` if the field is missing or invalid, and `Some(None)` if the field is null.
fn time(object: &Value, names: &[&str]) -> Option<Option<i64>> {
    let Value::Map(members) = object else {
        return None;
    };
    members.iter().find_map(|(name, value)| {
        let name = plain(name.as_name()?);
        let (stem, unit) = if names.contains(&&*name) { (&*name, 0) } else { times::named(&name) };
        let is_time = names.contains(&stem);
        let time = times::time(value, unit).map(Some);
        time.or_else(|| value.is_nil().then_some(None))
            .filter(|_| is_time)
    })
}

fn call(object: &Value) -> Parsed<Call> {
    let (begin, end) = span(object).ok_or_else(|| ParseError::bad(0, TIMES))?;
    let input = named(object, &INPUTS).unwrap_or(object);
    let f = field(input, Field::F)
        .or_else(|| field(input, Field::Type))
        .and_then(aliases::function)
        .ok_or_else(|| ParseError::bad(0, FUNCTION))?;
    let argument = argument(input).or_else(|| field(input, Field::Value).cloned());
    let client = field(object, Field::Process).and_then(aliases::process);
    Ok(Call {
        client: client.unwrap_or_default(),
        end: end.map(|at| answer(at, &f, object)),
        key: field(input, Field::Key).cloned(),
        f: interned(&f.to_lowercase()),
        argument: argument.unwrap_or_default(),
        begin,
    })
}

/// Builds the completion. The output may be a bare result or an object with a result field.
fn answer(at: Stamp, f: &str, object: &Value) -> End {
    let response = named(object, &RESPONSES).filter(|value| matches!(value, Value::Map(_)));
    let output = named(object, &OUTPUTS).or(response).unwrap_or(&Value::Nil);
    let value = match output {
        Value::Map(_) => field(output, Field::Value).unwrap_or(&Value::Nil),
        result => result,
    };
    let mut outcome = OutcomeClues::of(object).and(OutcomeClues::of(output));
    outcome.note_answer(f, value);
    let error = field(output, Field::Error).or_else(|| field(object, Field::Error));
    End {
        at,
        kind: outcome.kind(OpType::Ok, f),
        value: value.clone(),
        error: error.filter(|error| !outcome::is_no_error(error)).cloned(),
    }
}
