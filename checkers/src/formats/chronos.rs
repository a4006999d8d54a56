//! Chronos' JSON: an array of transactions with timestamps assigned by the database.
//! `{"tid":1,"sid":0,"sts":{"p":12,"l":0},"cts":{"p":15,"l":0},"ops":[{"t":"w","k":7,"v":2}]}`
//!
//! A transaction becomes an invocation at its start timestamp and an `ok` at its commit timestamp.
//! The session ID becomes the process ID. Checkers treat the timestamps as real time, so a
//! transaction must see every commit that precedes its start timestamp.
//!
//! Source: the README of Chronos (github.com/FertileFragrance/TimeKiller).

use std::borrow::Cow;

use crate::history::{Op, OpType, Value};

use super::error::{ParseError, Parsed};
use super::fields::Context;
use super::in_order::{Call, End, InOrder, Stamp};
use super::lexicon;
use super::objects::{self, Found, Objects};
use super::{Format, Grammar, Step};

pub(super) static CHRONOS: Format = Format {
    name: "chronos",
    about: "Chronos' JSON: transactions with database timestamps",
    sessions_only: false,
    promise: Some("strong-snapshot-isolation"),
    detect: |text| {
        let first = objects::first(text);
        first.is_some_and(|first| first.get("sts").is_some() && first.get("ops").is_some())
    },
    grammar: || Box::new(Transactions::default()),
    writer: None,
};

const TRANSACTION: &str =
    r#"a transaction: {"sid":0,"sts":{"p":12,"l":0},"cts":{"p":15,"l":0},"ops":[…]}"#;
const OPERATION: &str = r#"an operation such as {"t":"w","k":7,"v":2}, where t is r, w or a"#;

#[derive(Default)]
struct Transactions {
    objects: Objects,
    in_order: InOrder,
}

impl Grammar for Transactions {
    fn next(&mut self, text: &str, context: Context, op: &mut Op) -> Parsed<Step> {
        Ok(match self.objects.next(text, context)? {
            Found::Object { value, used } => {
                let call = transaction(&value).ok_or_else(|| ParseError::bad(0, TRANSACTION))??;
                self.in_order.push(call)?;
                Step::Nothing { used }
            }
            Found::Nothing { used } => Step::Nothing { used },
            Found::End if self.in_order.next(op, context) => Step::Op { used: 0 },
            Found::End => Step::End,
        })
    }
}

fn transaction(object: &Value) -> Option<Parsed<Call>> {
    let begin = stamp(object.get("sts")?)?;
    let end = stamp(object.get("cts")?)?;
    let client = lexicon::process(object.get("sid")?)?;
    let ops = object.get("ops")?.as_items()?;
    let value_for = |kind| -> Option<Value> {
        let ops = ops.iter().map(|op| micro_op(op, kind));
        ops.collect::<Option<Vec<Value>>>().map(Value::List)
    };
    let (Some(argument), Some(value)) = (value_for(OpType::Invoke), value_for(OpType::Ok)) else {
        return Some(Err(ParseError::bad(0, OPERATION)));
    };
    Some(Ok(Call {
        client,
        f: Cow::Borrowed("txn"),
        key: None,
        argument,
        begin,
        end: Some(End {
            at: end,
            kind: lexicon::outcome(object),
            value,
            error: None,
        }),
    }))
}

/// Parses a hybrid timestamp into its physical and logical parts.
fn stamp(value: &Value) -> Option<Stamp> {
    // JavaScript and protobuf put large integers in quotes.
    let int = |part: &Value| part.as_int().or_else(|| part.as_name()?.parse().ok());
    match int(value) {
        Some(at) => Some((at, 0)),
        None => Some((int(value.get("p")?)?, int(value.get("l")?)?)),
    }
}

/// Converts a micro-operation for an event of type `kind`. Invocations omit the results of reads.
fn micro_op(op: &Value, kind: OpType) -> Option<Value> {
    let name = match op.get("t")?.as_name()?.to_ascii_lowercase().as_str() {
        "r" | "read" => "r",
        "w" | "write" => "w",
        "a" | "append" => "append",
        _ => return None,
    };
    let has_value = name != "r" || kind != OpType::Invoke;
    let value = op.get("v").filter(|_| has_value).cloned();
    let key = op.get("k")?.clone();
    Some(Value::List(vec![
        Value::keyword(name),
        key,
        value.unwrap_or_default(),
    ]))
}
