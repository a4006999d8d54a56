//! Lists the plain values inside a field, each of which a map can name.

use std::borrow::Cow;

use super::table::{Col, Row, Table, opened};
use crate::formats::lexicon::{Meaning, Role};
use crate::formats::map::Map;
use crate::history::Value;

/// The most parts of one value that are listed.
const PARTS_MAX: usize = 16;
/// A longer list is data, and no wrapper.
pub(super) const ITEMS_MAX: usize = 2;
/// Parts that lie deeper are not listed.
const LEVELS_MAX: usize = 4;

/// A number, flag or text inside a field, by its path. A member such as `value` may also be null.
pub(super) struct Part {
    pub path: String,
    pub value: Value,
}

impl Part {
    pub fn name(&self) -> &str {
        last_name(&self.path)
    }
}

pub(super) fn last_name(path: &str) -> &str {
    path.rsplit('.').next().unwrap_or_default()
}

/// The parts of a field. There are none if it holds a plain value.
pub(super) fn of(table: &Table, row: Row, column: Col) -> Vec<Part> {
    let mut parts = with_nulls(table, row, column);
    parts.retain(|part| !part.value.is_nil() || Role::Value.fits(part.name()));
    parts
}

/// The parts of a field, and its other members that are null.
pub(super) fn with_nulls(table: &Table, row: Row, column: Col) -> Vec<Part> {
    fn add(path: &str, value: &Value, level: usize, parts: &mut Vec<Part>) {
        let mut enter = |name: &str, inner| {
            if level < LEVELS_MAX && parts.len() < PARTS_MAX {
                add(&format!("{path}.{name}"), inner, level + 1, parts);
            }
        };
        let inner = value.as_name().and_then(opened);
        match inner.as_ref().unwrap_or(value) {
            Value::Map(members) => {
                for (name, member) in members {
                    let name = name.as_name().unwrap_or_default();
                    if name.starts_with(char::is_alphabetic) {
                        enter(name, member);
                    }
                }
            }
            Value::List(items) if items.len() <= ITEMS_MAX => {
                for (at, item) in items.iter().enumerate() {
                    enter(&at.to_string(), item);
                }
            }
            Value::List(_) | Value::Packed(_) => {}
            _ if level == 0 => {}
            _ => parts.push(Part {
                path: path.to_owned(),
                value: value.clone(),
            }),
        }
    }
    let mut parts = Vec::new();
    if let Some(whole) = table.whole(row, column) {
        add(&table.columns[column].path, &whole, 0, &mut parts);
    }
    parts
}

/// The map that gives one of the parts a role. A status beside it may be missing in other calls.
pub(super) fn unwrapping(role: Role, part: &Part, parts: &[Part]) -> Map {
    let mut map = Map::of_field(role, &part.path);
    for other in parts.iter().filter(|other| other.path != part.path) {
        if other.value.as_name().and_then(Meaning::of) == Some(Meaning::Ok) {
            map.add(&Map::of_word(&other.path, "", Meaning::Ok.name()));
        }
    }
    map
}

type Field<'a> = Option<(Col, Cow<'a, Value>)>;

/// The value in `[key value]`, unless it is nil.
pub(super) fn without_key(pair: Field) -> Field {
    let (column, pair) = pair?;
    let value = pair.as_items()?.last().filter(|value| !value.is_nil())?;
    Some((column, Cow::Owned(value.clone())))
}

/// The value of a completion, or else its result. A result takes the place of nil in `[key nil]`.
pub(super) fn joined<'a>(value: Field<'a>, result: Field<'a>) -> Field<'a> {
    let key = match value.as_ref().and_then(|(_, pair)| pair.as_items()) {
        Some([key, Value::Nil]) if key.as_items().is_none() => Some(key.clone()),
        _ => None,
    };
    match (key, result) {
        (Some(key), Some((column, result))) => Some((
            column,
            Cow::Owned(Value::List(vec![key, result.into_owned()])),
        )),
        (_, result) => value.or(result),
    }
}
