//! Handles numbers that a history records as strings.

use crate::formats::lexicon::Usage;
use crate::{Op, OpType, Value};

/// Parses a string that is an integer in canonical form.
pub(super) fn number_in(value: &Value) -> Option<i64> {
    match value {
        Value::Str(text) => text.parse().ok().filter(|n: &i64| n.to_string() == **text),
        _ => None,
    }
}

/// Recursively converts numeric strings to integers.
pub(super) fn numbers(value: Value) -> Value {
    let all = |items: Vec<Value>| items.into_iter().map(numbers).collect();
    match value {
        Value::Str(_) => number_in(&value).map_or(value, Value::Int),
        Value::List(items) => Value::List(all(items)),
        Value::Set(items) => Value::Set(all(items)),
        other => other,
    }
}

/// Whether results may hold maps whose keys JSON has turned into text: no client names a key or
/// value by a quoted number, and no map in a result has a plain number as its key.
pub(super) fn may_have_quoted_keys(ops: &[&Op]) -> bool {
    fn has_plain_key(value: &Value) -> bool {
        match value {
            Value::Map(entries) => entries.iter().any(|(key, _)| key.as_int().is_some()),
            value => value
                .as_items()
                .is_some_and(|it| it.iter().any(has_plain_key)),
        }
    }
    let mut asked = (0, 0);
    for op in ops.iter().filter(|op| op.kind == OpType::Invoke) {
        count_numbers(&op.value, &mut asked);
    }
    matches!(asked, (0, 1..)) && !ops.iter().any(|op| has_plain_key(&op.value))
}

/// Converts the quoted keys of a map, or of the maps in a list of steps, to integers.
pub(super) fn unquote_keys(value: &mut Value) {
    match value {
        Value::Map(entries) => {
            for (key, _) in entries {
                *key = numbers(std::mem::take(key));
            }
        }
        Value::List(items) => items.iter_mut().for_each(unquote_keys),
        _ => {}
    }
}

/// Whether the integers that clients wrote are read back as strings: never, sometimes or always.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum QuotedNumbers {
    /// No read returns a numeric string, or clients also write numeric strings.
    None,
    Some,
    All,
}

impl QuotedNumbers {
    /// Explains to the user how numeric strings are treated.
    pub fn note(self) -> Option<&'static str> {
        match self {
            QuotedNumbers::None => None,
            QuotedNumbers::Some => Some(
                "mixed strings and numbers, so \"4\" differs from 4; use --numbers-in-text to \
                 treat them as equal",
            ),
            QuotedNumbers::All => Some(
                "numeric strings (\"4\" equals 4), because clients write numbers but read \
                 strings; use --numbers-in-text false to distinguish them",
            ),
        }
    }

    pub fn of(ops: &[Op], is_keyed: bool) -> QuotedNumbers {
        let proper = |op: &Op| match op.value.as_items() {
            Some([_, value]) if is_keyed => value.clone(),
            _ => op.value.clone().unpacked(),
        };
        let (mut written, mut read) = ((0, 0), (0, 0));
        for op in ops {
            let mut count =
                |f: &str, value: &Value| match (Usage::of(f) == Some(Usage::Reads), op.kind) {
                    (false, OpType::Invoke) => count_numbers(value, &mut written),
                    (true, OpType::Ok) => count_numbers(value, &mut read),
                    _ => {}
                };
            let value = proper(op);
            if op.f != "txn" {
                count(&op.f, &value);
                continue;
            }
            for step in value.as_items().unwrap_or_default() {
                if let Some([f, _, value]) = step.as_items() {
                    count(f.as_name().unwrap_or_default(), value);
                }
            }
        }
        match (written, read) {
            ((0, 1..), (1.., 0)) => QuotedNumbers::All,
            ((0, 1..), (1.., _)) => QuotedNumbers::Some,
            _ => QuotedNumbers::None,
        }
    }
}

/// Counts the quoted and the plain numbers in `value`.
fn count_numbers(value: &Value, counts: &mut (usize, usize)) {
    match value {
        Value::Str(_) if number_in(value).is_some() => counts.0 += 1,
        Value::Int(_) => counts.1 += 1,
        Value::List(items) | Value::Set(items) => {
            items.iter().for_each(|item| count_numbers(item, counts));
        }
        _ => {}
    }
}
