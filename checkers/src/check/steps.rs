//! The updates and reads in the operations of the built-in workloads.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use std::ops::Bound;

use crate::{Op, OpType, Value};

/// A key of a built-in workload.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Key {
    /// That of the only object.
    None,
    Int(i64),
    Text(String),
}

#[derive(Clone, Copy)]
pub(super) enum Change {
    /// `None` deletes the key.
    Write(Option<i64>),
    /// The key may vanish at any time, until it is written again.
    Expiry,
    /// An element of a list or a set, or an amount.
    Add(i64),
}

/// A key that is in the range and was not found is absent.
pub(super) struct Reading<'a> {
    pub keys: (Bound<Key>, Bound<Key>),
    pub found: BTreeMap<Key, &'a Value>,
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Key::None => f.write_str("the data"),
            Key::Int(number) => write!(f, "key {number}"),
            Key::Text(text) => write!(f, "key {text:?}"),
        }
    }
}

impl Key {
    pub fn number(&self) -> Option<i64> {
        if let Key::Int(number) = self { Some(*number) } else { None }
    }

    fn of(key: &Value) -> Key {
        match key {
            Value::Nil => Key::None,
            Value::Int(number) => Key::Int(*number),
            _ => Key::Text(key.as_name().map_or_else(|| key.to_string(), str::to_owned)),
        }
    }

    pub(super) fn of_op(op: &Op) -> Key {
        op.key.as_ref().map_or(Key::None, Key::of)
    }
}

fn items(value: &Value) -> impl Iterator<Item = &[Value]> {
    let all = value.as_items().into_iter().flatten();
    all.filter_map(Value::as_items)
}

fn change(f: &str, argument: &Value) -> Option<Change> {
    Some(match (f, argument.as_items()) {
        ("delete", _) => Change::Write(None),
        ("write" | "w" | "put-if-absent", _) => Change::Write(Some(argument.as_int()?)),
        ("cas", Some([_, value])) | ("put-with-ttl", Some([value, ..])) => {
            Change::Write(Some(value.as_int()?))
        }
        ("append" | "add" | "broadcast" | "pay", _) => Change::Add(argument.as_int()?),
        ("inc", _) => Change::Add(1),
        _ => return None,
    })
}

/// What an invocation asks to change.
pub(super) fn updates(op: &Op) -> Vec<(Key, Change)> {
    let of_step = |step: &[Value]| match step {
        [f, key, argument] => Some((Key::of(key), change(f.as_name()?, argument)?)),
        _ => None,
    };
    let of_row = |row: &[Value]| match row {
        [key, value] => Some((Key::of(key), Change::Write(value.as_int()))),
        _ => None,
    };
    let own = change(&op.f, &op.value).map(|it| (Key::of_op(op), it));
    match &*op.f {
        "txn" => items(&op.value).filter_map(of_step).collect(),
        "batch" => items(&op.value).filter_map(of_row).collect(),
        "put-with-ttl" => Vec::from_iter(own.into_iter().chain([(Key::of_op(op), Change::Expiry)])),
        _ => Vec::from_iter(own),
    }
}

/// The keys that this event acknowledges an update of.
pub fn updated_keys(op: &Op) -> Vec<Key> {
    if op.kind != OpType::Ok || matches!(&*op.f, "read" | "get") {
        return Vec::new();
    }
    match &op.key {
        // The value may be a result by now.
        Some(key) => vec![Key::of(key)],
        None => updates(op).into_iter().map(|(key, _)| key).collect(),
    }
}

/// The other functions here cannot read a packed transaction.
pub(super) fn unpacked(op: &Op) -> Cow<'_, Op> {
    let mut op = Cow::Borrowed(op);
    if matches!(op.value, Value::Packed(_)) {
        op.to_mut().value = op.value.clone().unpacked();
    }
    op
}

/// What a read or a transaction has found, if this event is its success.
pub(super) fn readings_of(op: &Op) -> Vec<Reading<'_>> {
    if op.kind == OpType::Ok && matches!(&*op.f, "read" | "txn") {
        readings(op, op)
    } else {
        Vec::new()
    }
}

/// What a successful operation has found.
pub(super) fn readings<'a>(invocation: &'a Op, completion: &'a Op) -> Vec<Reading<'a>> {
    let of_step = |step: &'a [Value]| match step {
        [f, key, value] if f.as_name() == Some("r") => Some(Reading::of_key(Key::of(key), value)),
        [f, range, rows] if f.as_name() == Some("scan") => Reading::of_scan(range, rows),
        _ => None,
    };
    let own = |value| vec![Reading::of_key(Key::of_op(invocation), value)];
    match (&*invocation.f, invocation.value.as_items()) {
        ("txn", _) => items(&completion.value).filter_map(of_step).collect(),
        ("scan", _) => Vec::from_iter(Reading::of_scan(&invocation.value, &completion.value)),
        ("read" | "get", _) => own(&completion.value),
        ("cas", Some([old, _])) => own(old),
        _ => Vec::new(),
    }
}

impl<'a> Reading<'a> {
    pub fn value(&self, key: &Key) -> &'a Value {
        self.found.get(key).copied().unwrap_or(&Value::Nil)
    }

    fn of_key(key: Key, value: &'a Value) -> Reading<'a> {
        Reading {
            keys: (Bound::Included(key.clone()), Bound::Included(key.clone())),
            found: BTreeMap::from([(key, value)]),
        }
    }

    fn of_scan(range: &Value, rows: &'a Value) -> Option<Reading<'a>> {
        let (from, to) = match range.as_items()? {
            [from, to] if Key::of(from) < Key::of(to) => (Key::of(from), Key::of(to)),
            _ => return None,
        };
        let row = |row: &'a [Value]| Some((Key::of(row.first()?), row.get(1)?));
        Some(Reading {
            keys: (Bound::Included(from), Bound::Excluded(to)),
            found: items(rows).filter_map(row).collect(),
        })
    }
}
