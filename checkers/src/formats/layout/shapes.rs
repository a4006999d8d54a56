//! Rewrites records whose shape says what other records say with a field.

mod enums;

use crate::formats::lexicon::{Meaning, Role, Usage, plain, truth};
use crate::formats::map::Map;
use crate::history::Value;

pub(super) type Members = Vec<(Value, Value)>;

/// Gives a record the usual shape. A field stays as it is if the map refers to its parts.
pub(super) fn reshape(record: &mut Members, map: &Map) {
    let is_mapped = |name: &str| {
        let mut fields = map.fields.iter();
        fields.any(|(_, path)| {
            path.split('.')
                .next()
                .is_some_and(|it| it.eq_ignore_ascii_case(name))
        })
    };
    if !is_mapped("value") {
        porcupine_event(record);
    }
    if let [(name, Value::Map(inside))] = record.as_mut_slice()
        && let Some(field) = name
            .as_name()
            .filter(|it| !is_mapped(it))
            .and_then(field_of_variant)
    {
        inside.push((Value::str(field), name.clone()));
        *record = std::mem::take(inside);
    }
    enums::flatten(record, map);
    for (_, value) in record {
        if let Some(steps) = steps(value) {
            *value = steps;
        } else if let Value::Map(members) = value
            && let [(name, inside)] = members.as_mut_slice()
            && name.as_name() == Some("Txn")
            && let Some(steps) = steps(inside)
        {
            *inside = steps;
        }
    }
}

/// The field that says the same as the name of `{"Invoke": {…}}` or `{"Put": {…}}`.
fn field_of_variant(name: &str) -> Option<&'static str> {
    let event = Meaning::of(name).map(|_| "event");
    event.or_else(|| Usage::of(name).map(|_| "function"))
}

/// In Porcupine's `Event`, `Kind` is true for a return, and `Value` is the input or the output.
fn porcupine_event(record: &mut Members) -> Option<()> {
    const FIELDS: [&str; 5] = ["kind", "value", "id", "clientid", "metadata"];
    let mut places = [None; FIELDS.len()];
    for (at, (name, _)) in record.iter().enumerate() {
        let name = plain(name.as_name()?);
        places[FIELDS.iter().position(|known| *known == name)?] = Some(at);
    }
    let [Some(kind), Some(value), Some(_), ..] = places else {
        return None;
    };
    let is_return = match &record[kind].1 {
        Value::Bool(is_return) => *is_return,
        Value::Int(code @ 0..=1) => *code == 1,
        word => {
            ["call", "return"]
                .iter()
                .position(|it| word.as_name() == Some(it))?
                == 1
        }
    };
    record[kind].1 = Value::str(if is_return { "return" } else { "call" });
    record[value].0 = Value::str(if is_return { "Output" } else { "Input" });
    Some(())
}

/// The steps `[f key value]` of a transaction, if the value lists them as objects.
pub(super) fn steps(value: &Value) -> Option<Value> {
    let items = value.as_items().filter(|items| !items.is_empty())?;
    items
        .iter()
        .map(step)
        .collect::<Option<_>>()
        .map(Value::List)
}

fn is_argument((name, value): &(Value, Value)) -> bool {
    name.as_name().is_some_and(|name| Role::Value.fits(name)) && !value.is_nil()
}

/// An object is no step if another field could matter.
fn step(object: &Value) -> Option<Value> {
    let Value::Map(members) = object else {
        return None;
    };
    let mut parts: [Option<&Value>; 3] = [None; 3];
    let mut members = members;
    if let [(name, Value::Map(inside))] = members.as_slice() {
        parts[0] = Some(name);
        members = inside;
    }
    let (mut found, has_argument) = (None, members.iter().any(is_argument));
    for (name, value) in members.iter().filter(|(_, value)| !value.is_nil()) {
        let is_ok = value.as_name().and_then(Meaning::of) == Some(Meaning::Ok);
        let place = match name.as_name()? {
            name if Role::Found.fits(name) => {
                found = Some(truth(value)?);
                continue;
            }
            name if is_ok
                && (Role::Status.fits(name) || has_argument && Role::Result.fits(name)) =>
            {
                continue;
            }
            name if name == "t" || Role::F.fits(name) => 0,
            name if Role::Key.fits(name) => 1,
            name if Role::Value.fits(name) || Role::Result.fits(name) => 2,
            _ => return None,
        };
        if parts[place].replace(value).is_some() {
            return None;
        }
    }
    let [f, key, value] = parts;
    let f = match &*plain(f?.as_name()?) {
        "r" | "read" | "get" => "r",
        "w" | "write" | "put" | "set" => "w",
        "a" | "append" => "append",
        _ => return None,
    };
    // A flag must only repeat whether a read has a value.
    if found.is_some_and(|found| f != "r" || found != value.is_some()) {
        return None;
    }
    Some(Value::List(vec![
        Value::str(f),
        key?.clone(),
        value.cloned().unwrap_or_default(),
    ]))
}
