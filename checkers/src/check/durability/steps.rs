//! A call of a built-in workload as steps, each of which reads or updates one key.

use std::fmt;

use rustc_hash::FxHashMap;

use crate::expiring::PUT_WITH_TTL;
use crate::{Op, OpType, Value};

/// The keys of a scan beyond this many are not compared.
const SCANNED_KEYS_MAX: usize = 1 << 16;

/// A key of a built-in workload.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Key {
    Number(i64),
    Text(String),
}

impl Key {
    pub fn number(&self) -> Option<i64> {
        match self {
            Key::Number(number) => Some(*number),
            Key::Text(_) => None,
        }
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Key::Number(number) => write!(f, "{number}"),
            Key::Text(text) => write!(f, "{text:?}"),
        }
    }
}

/// A call without a key has the key 0.
pub(in crate::check) fn key_of(op: &Op) -> Key {
    match &op.key {
        Some(Value::Str(text)) => Key::Text(text.to_string()),
        key => Key::Number(key.as_ref().and_then(Value::as_int).unwrap_or(0)),
    }
}

pub(super) struct Step<'a> {
    pub f: &'a str,
    pub key: Key,
    /// What it reads or writes. A delete writes nil.
    pub value: &'a Value,
}

impl Step<'_> {
    pub fn is_read(&self) -> bool {
        matches!(self.f, "r" | "read")
    }
}

/// The keys that this event acknowledges an update of.
pub fn updated_keys(op: &Op) -> Vec<Key> {
    if op.kind != OpType::Ok || op.f == "read" {
        return Vec::new();
    }
    let updates = steps(op, &op.value).into_iter().filter(|it| !it.is_read());
    updates.map(|it| it.key).collect()
}

/// `value` is that of `op`, unpacked.
pub(super) fn steps<'a>(op: &'a Op, value: &'a Value) -> Vec<Step<'a>> {
    let of_transaction = |step: &'a Value| match step.as_items()? {
        [f, key, value] => Some(Step {
            f: f.as_name()?,
            key: Key::Number(key.as_int()?),
            value,
        }),
        _ => None,
    };
    let (f, key) = (&*op.f, key_of(op));
    match (f, value.as_items()) {
        ("txn", steps) => steps
            .into_iter()
            .flatten()
            .flat_map(|it| scanned(it).into_iter().flatten().chain(of_transaction(it)))
            .collect(),
        ("scan", _) => Vec::new(),
        ("cas", Some([_, value])) | (PUT_WITH_TTL, Some([value, ..])) => {
            vec![Step { f, key, value }]
        }
        _ => vec![Step { f, key, value }],
    }
}

/// A scan reads each key of its range, also those for which it finds no row.
fn scanned(step: &Value) -> Option<impl Iterator<Item = Step<'_>>> {
    let [_, range, rows] = step.as_items()? else {
        return None;
    };
    let [from, to] = range.as_items()? else {
        return None;
    };
    let rows = rows
        .as_items()?
        .iter()
        .filter_map(|row| match row.as_items()? {
            [key, value] => Some((key.as_int()?, value)),
            _ => None,
        });
    let rows = FxHashMap::from_iter(rows);
    let keys = (from.as_int()?..to.as_int()?).take(SCANNED_KEYS_MAX);
    Some(keys.map(move |key| Step {
        f: "r",
        key: Key::Number(key),
        value: rows.get(&key).copied().unwrap_or(&Value::Nil),
    }))
}
