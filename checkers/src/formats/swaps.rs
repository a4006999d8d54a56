//! Objects in the arguments and the answers of a compare-and-set.

use super::lexicon::{self, Meaning, Role, Usage, plain};
use super::map::{Map, word_of};
use crate::history::{Op, Value};

/// The old and the new value in an object such as `{"old": 1, "new": 2}`. An old value that is left
/// out is nil.
pub(crate) fn arguments(object: &Value) -> Option<[&Value; 2]> {
    let Value::Map(members) = object else {
        return None;
    };
    let mut parts = [None; 2];
    for (name, value) in members {
        let at = match name.as_name()? {
            name if Role::Old.fits(name) => 0,
            name if Role::New.fits(name) || members.len() == 2 && Role::Value.fits(name) => 1,
            _ => return None,
        };
        if parts[at].replace(value).is_some() {
            return None;
        }
    }
    Some([parts[0].unwrap_or(&Value::Nil), parts[1]?])
}

/// The arguments of a call, which may follow its key.
fn without_key(value: &Value) -> &Value {
    match value {
        Value::List(pair) if pair.len() == 2 && arguments(&pair[0]).is_none() => &pair[1],
        value => value,
    }
}

/// Whether the event is of a compare-and-set whose [`arguments`] are an object.
pub(crate) fn has_object(op: &Op) -> bool {
    arguments(without_key(&op.value)).is_some() && Usage::of(&op.f) == Some(Usage::Swaps)
}

/// Replaces such an object by the pair `[old new]`.
pub(crate) fn make_pair(op: &mut Op) {
    let Some(pair) = arguments(without_key(&op.value)).filter(|_| has_object(op)) else {
        return;
    };
    let pair = Value::List(pair.map(Value::clone).into());
    match &mut op.value {
        Value::List(keyed) => keyed[1] = pair,
        value => *value = pair,
    }
}

/// What to do about arguments that are one value or some other object, as the end of a sentence.
pub(crate) fn advice(object: &Value) -> String {
    if matches!(object, Value::Int(_) | Value::Str(_) | Value::Bool(_)) {
        let [nil, zero] = ["nil", "zero"].map(|it| Map::of_word("old", "", it).option());
        return format!("; if the old value is left out, say what it is with {nil} or {zero}");
    }
    let Value::Map(members) = object else {
        return String::new();
    };
    let option = |old: &str, new: &str| {
        let mut map = Map::of_field(Role::Old, &format!("value.{old}"));
        map.add(&Map::of_field(Role::New, &format!("value.{new}")));
        map.option()
    };
    let names = members.iter().map(|(name, _)| word_of(name));
    match Vec::from_iter(names.filter(|name| !Role::Key.fits(name))).as_slice() {
        [one, other] => {
            let [first, second] = [option(one, other), option(other, one)];
            format!("; pass the one that is right: {first} or {second}")
        }
        _ => format!("; name the two members with {}", option("NAME", "OTHER")),
    }
}

/// Whether an answer is an object such as `{"mismatch": 4}`, whose one member names a failure.
pub(crate) fn is_refusal(answer: &Value) -> bool {
    let Value::Map(members) = answer else {
        return false;
    };
    let is_failure = |name: &Value| name.as_name().and_then(Meaning::of) == Some(Meaning::Fail);
    matches!(members.as_slice(), [(name, value)]
        if is_failure(name) && !matches!(value, Value::Bool(_)))
}

/// The answer of a compare-and-set that says both that it swapped and what it found.
pub(crate) fn success_that_found(value: Value) -> Value {
    let members = [("swapped", Value::Bool(true)), ("current", value)];
    Value::Map(
        members
            .map(|(name, member)| (Value::str(name), member))
            .into(),
    )
}

/// Whether an answer is an object with a flag that says that the call swapped.
pub(crate) fn is_success(answer: &Value) -> bool {
    let says_so = |(name, value): &(Value, Value)| {
        let name = word_of(name);
        let is_flag =
            Role::Applied.fits(&name) || matches!(lexicon::flag(&name), Some([Meaning::Ok, _]));
        is_flag && *value == Value::Bool(true)
    };
    matches!(answer, Value::Map(members) if members.iter().any(says_so))
}

/// The one member of an answer that may be the value which the call found, as in
/// `{"ok": false, "current": 4}`.
pub(crate) fn found_in(answer: &Value) -> Option<&Value> {
    let Value::Map(members) = answer else {
        return None;
    };
    let may_be_found = |(name, value): &&(Value, Value)| {
        let name = word_of(name);
        let others = [
            Role::New,
            Role::Key,
            Role::Version,
            Role::Status,
            Role::Error,
        ];
        let is_other = others.iter().any(|role| role.fits(&name))
            || ["rev", "revision", "n", "count"].contains(&&*plain(&name))
            || plain(&name).starts_with("expect")
            || lexicon::is_incidental(&name)
            || lexicon::is_request(&name)
            || lexicon::is_message(&name);
        !is_other && !matches!(value, Value::Bool(_))
    };
    let mut candidates = members.iter().filter(may_be_found);
    match (candidates.next()?, candidates.next()) {
        ((_, inside @ Value::Map(_)), None) => found_in(inside),
        ((_, value), None) => Some(value),
        (_, Some(_)) => None,
    }
}
