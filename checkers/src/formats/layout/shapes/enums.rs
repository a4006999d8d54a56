//! Flattens nested enums as Rust writes them, such as `"event": {"Finish": {"GetOk": 2}}`.

use super::Members;
use crate::formats::lexicon::{Answer, Meaning, Role, Usage};
use crate::formats::map::{ANY, Map, word_of};
use crate::history::Value;

const FUNCTION: &str = "function";
const RESULT: &str = "result";
const ERROR: &str = "error";

/// A variant of an enum, and what it holds.
struct Variant<'v> {
    name: &'v str,
    inside: &'v Value,
}

impl Variant<'_> {
    fn of(value: &Value) -> Option<Variant<'_>> {
        let (name, inside) = match value {
            Value::Map(members) if members.len() == 1 => (&members[0].0, &members[0].1),
            name => (name, &Value::Nil),
        };
        let name = name.as_name()?;
        Some(Variant { name, inside })
    }
}

/// What the variants of a completion say, from the outside in.
struct Completion<'v> {
    outcome: Meaning,
    function: Option<&'v str>,
    value: &'v Value,
}

impl<'v> Completion<'v> {
    fn of(outcome: Meaning, mut value: &'v Value) -> Completion<'v> {
        let mut said = Completion {
            outcome,
            function: None,
            value,
        };
        let mut is_data = false;
        while let Some(Variant { name, inside }) = Variant::of(value) {
            // A word that a read returns is a value, or else the whole history must tell.
            let is_word = !matches!(value, Value::Map(_));
            if let Some(answer) = Answer::of_variant(name).filter(|_| !is_data) {
                said.outcome = said.outcome.max(answer.outcome);
                said.function = Some(answer.function);
                is_data = true;
            } else if is_data || !name.starts_with(char::is_uppercase) {
                break;
            } else if Usage::of(name).is_some() {
                is_data = true;
            } else if name == "Err" {
                let reason = Variant::of(inside).and_then(|it| Meaning::of(it.name));
                let is_trouble = |it: &Meaning| !matches!(it, Meaning::Ok | Meaning::Invoke);
                said.outcome = reason.filter(is_trouble).unwrap_or(Meaning::Info);
                is_data = true;
            } else if let Some(meaning) = Meaning::of(name).filter(|_| !is_word || name == "Ok") {
                said.outcome = said.outcome.max(meaning);
            } else {
                break;
            }
            value = inside;
        }
        Completion { value, ..said }
    }
}

/// Gives the parts of enums fields of their own, unless the map refers to them as they are.
pub(super) fn flatten(record: &mut Members, map: &Map) {
    let is_mapped = |prefix: &str| {
        let mut paths = map.fields.iter().map(|(_, path)| path.to_lowercase());
        paths.any(|path| path.starts_with(&prefix.to_lowercase()))
    };
    let mut at = 0;
    while let Some((field, value)) = record.get(at) {
        let variant = Variant::of(value).filter(|_| matches!(value, Value::Map(_)));
        if let Some((field, variant)) = field.as_name().zip(variant) {
            let may_be_event = Role::Type.fits(field) || Role::F.fits(field);
            if may_be_event && !is_mapped(&format!("{field}.")) {
                let is_new = |(name, _): &(Value, Value)| record.iter().all(|it| it.0 != *name);
                if let Some((kind, parts)) = event(&variant).filter(|it| it.1.iter().all(is_new)) {
                    record[at].1 = kind;
                    record.extend(parts);
                }
            } else if Role::Result.fits(field) && !is_mapped(&format!("{field}.{}", variant.name)) {
                let answer = Completion::of(Meaning::Ok, value);
                // `{"Ok": true}` and `{"Deleted": true}` may be objects with one flag.
                let is_flag = matches!(variant.inside, Value::Bool(_));
                let reads = Usage::of(variant.name) == Some(Usage::Reads);
                let is_variant = Answer::of(variant.name).is_some()
                    || !is_flag && (variant.name == "Ok" || reads || answer.function.is_some());
                let is_explained = || {
                    let words = [&word_of(value), ANY];
                    [field, RESULT]
                        .iter()
                        .any(|it| words.iter().any(|word| map.meaning(it, word).is_some()))
                };
                if is_variant && answer.outcome == Meaning::Ok {
                    record[at].1 = answer.value.clone();
                } else if Answer::of(variant.name).is_some_and(|it| it.outcome != Meaning::Ok)
                    && !is_explained()
                {
                    let error = error_field(&variant, record);
                    record[at].1 = Value::Nil;
                    record.push(error);
                }
            }
        }
        at += 1;
    }
}

/// The error field that stands for a result such as `{"PutErr": "lost"}`. As in Jepsen's errors,
/// the name comes first and decides, so the reason cannot make an unknown outcome a failure.
fn error_field(variant: &Variant, record: &Members) -> (Value, Value) {
    // In Jepsen's events, the field `error` says nothing about the outcome.
    let is_taken = record.iter().any(|(name, _)| name.as_name() == Some("err"));
    let error = vec![Value::str(variant.name), variant.inside.clone()];
    (
        Value::str(if is_taken { "exception" } else { "err" }),
        Value::List(error),
    )
}

/// The type of the event that a variant stands for, and its other fields.
fn event(variant: &Variant) -> Option<(Value, Members)> {
    let meaning = Meaning::of(variant.name).filter(|_| Answer::of(variant.name).is_none())?;
    let is_call = Variant::of(variant.inside).is_some_and(|it| Usage::of(it.name).is_some());
    let field = |name, value: &Value| (Value::str(name), value.clone());
    let is_field = |(name, _): &(Value, Value)| word_of(name).starts_with(char::is_lowercase);
    let kind = Value::str(variant.name);
    match variant.inside {
        call if meaning == Meaning::Invoke && is_call => Some((kind, vec![field(FUNCTION, call)])),
        Value::Map(members) if members.iter().all(is_field) => Some((kind, members.clone())),
        _ if meaning == Meaning::Invoke => None,
        answer => {
            let said = Completion::of(meaning, answer);
            let place = if said.outcome <= Meaning::Fail { RESULT } else { ERROR };
            let mut parts = vec![field(place, said.value)];
            parts.extend(said.function.map(|f| field(FUNCTION, &Value::str(f))));
            let other = (said.outcome != meaning).then(|| Value::str(said.outcome.name()));
            Some((other.unwrap_or(kind), parts))
        }
    }
}
