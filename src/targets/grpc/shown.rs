//! Shows a response as JSON. Protobuf's own JSON has no form for some legal messages, such as a
//! `Timestamp` after the year 9999. Here each has one, so a field that nobody reads does no harm.

use bytes::Bytes;
use prost_reflect::{DynamicMessage, Kind, MapKey, MethodDescriptor, ReflectMessage, Value};
use serde_json::{Map, Value as Json};

use super::messages::{ANY_TYPE, Form, packed_type};
use crate::targets::json_calls::whole;
use crate::targets::responses::{NoResponse, text};

/// Protobuf's decoders have the same limit, but do not count what an `Any` holds.
const LEVELS_MAX: usize = 100;
/// The contents of an `Any` that cannot be decoded.
const ANY_BYTES: &str = "@bytes";

struct TooDeep;

/// If the server streams, the result is a list of messages.
pub(crate) fn decode(method: &MethodDescriptor, messages: Vec<Bytes>) -> Result<Json, NoResponse> {
    let (output, mut all) = (method.output(), Vec::new());
    let name = output.name();
    for bytes in messages {
        let shown = match DynamicMessage::decode(output.clone(), bytes) {
            Ok(message) => of_message(&message, 0),
            // The error has no other way to tell its kind.
            Err(error) if error.to_string().ends_with("recursion limit reached") => Err(TooDeep),
            Err(error) => {
                let problem = format!("the response is no {name}: {error}");
                return Err(NoResponse::Malformed(problem));
            }
        };
        all.push(shown.map_err(|TooDeep| {
            NoResponse::InDoubt(format!(
                "the {name} in the response has more than {LEVELS_MAX} levels of messages"
            ))
        })?);
    }
    match all.len() {
        _ if method.is_server_streaming() => Ok(Json::Array(all)),
        1 => Ok(all.remove(0)),
        count => Err(NoResponse::Malformed(format!(
            "the response has {count} messages; expected one"
        ))),
    }
}

/// Fails if the pointer leads into an `Any` that was not decoded. It would find nothing there,
/// which looks like a missing key.
pub(crate) fn check_reach(response: &Json, pointer: &str) -> Result<(), String> {
    for (at, _) in pointer.match_indices('/') {
        if let Some(outer) = response.pointer(&pointer[..at])
            && outer.get(ANY_BYTES).is_some()
            && !pointer[at..].starts_with("/@")
        {
            return Err(format!(
                "{pointer:?} leads into an Any that cannot be read as {}; list the file of that \
                 type under `proto`",
                outer[ANY_TYPE]
            ));
        }
    }
    Ok(())
}

fn of_message(message: &DynamicMessage, level: usize) -> Result<Json, TooDeep> {
    if level > LEVELS_MAX {
        return Err(TooDeep);
    }
    let fields = || of_fields(message, level).map(Json::Object);
    match Form::of(&message.descriptor()) {
        Form::Fields => fields(),
        Form::Wrapper | Form::Dynamic => {
            let only = of_fields(message, level)?.into_values().next();
            Ok(only.unwrap_or_default())
        }
        Form::Text => serde_json::to_value(message).or_else(|_| fields()),
        Form::Any => of_any(message, level).map(Json::Object),
    }
}

fn of_fields(message: &DynamicMessage, level: usize) -> Result<Map<String, Json>, TooDeep> {
    let descriptor = message.descriptor();
    let fields = descriptor.fields();
    fields
        .filter(|field| !field.supports_presence() || message.has_field(field))
        .map(|field| {
            let value = of_value(&message.get_field(&field), &field.kind(), level)?;
            Ok((field.name().to_owned(), value))
        })
        .collect()
}

fn of_any(any: &DynamicMessage, level: usize) -> Result<Map<String, Json>, TooDeep> {
    let [url, bytes] = [1, 2].map(|number| any.get_field_by_number(number));
    let url = url.as_deref().and_then(Value::as_str).unwrap_or_default();
    let bytes = bytes.as_deref().and_then(Value::as_bytes);
    let bytes = bytes.cloned().unwrap_or_default();
    if url.is_empty() && bytes.is_empty() {
        return Ok(Map::new());
    }
    let mut shown = Map::from_iter([(ANY_TYPE.to_owned(), url.into())]);
    let packed = packed_type(&any.descriptor(), url)
        .and_then(|descriptor| DynamicMessage::decode(descriptor, bytes.clone()).ok());
    match packed {
        Some(packed) if Form::of(&packed.descriptor()) == Form::Fields => {
            shown.extend(of_fields(&packed, level + 1)?);
        }
        Some(packed) => drop(shown.insert("value".to_owned(), of_message(&packed, level + 1)?)),
        None => drop(shown.insert(ANY_BYTES.to_owned(), text(&bytes).into())),
    }
    Ok(shown)
}

fn of_value(value: &Value, kind: &Kind, level: usize) -> Result<Json, TooDeep> {
    Ok(match value {
        Value::Bool(flag) => (*flag).into(),
        Value::I32(number) => (*number).into(),
        Value::I64(number) => (*number).into(),
        Value::U32(number) => (*number).into(),
        Value::U64(number) => (*number).into(),
        Value::F32(number) => of_real((*number).into()),
        Value::F64(number) => of_real(*number),
        Value::String(string) => string.as_str().into(),
        Value::Bytes(bytes) => text(bytes).into(),
        Value::EnumNumber(number) => {
            match kind
                .as_enum()
                .and_then(|members| members.get_value(*number))
            {
                Some(member) if member.full_name() == "google.protobuf.NULL_VALUE" => Json::Null,
                Some(member) => member.name().into(),
                None => (*number).into(),
            }
        }
        Value::Message(message) => of_message(message, level + 1)?,
        Value::List(items) => {
            let items = items.iter().map(|item| of_value(item, kind, level));
            items.collect::<Result<_, _>>()?
        }
        Value::Map(entries) => {
            let entry = kind.as_message();
            let kind = entry.map_or(kind.clone(), |entry| entry.map_entry_value_field().kind());
            let mut shown = Map::new();
            for (key, value) in entries {
                shown.insert(of_key(key), of_value(value, &kind, level)?);
            }
            shown.sort_keys();
            Json::Object(shown)
        }
    })
}

fn of_key(key: &MapKey) -> String {
    match key {
        MapKey::Bool(flag) => flag.to_string(),
        MapKey::I32(number) => number.to_string(),
        MapKey::I64(number) => number.to_string(),
        MapKey::U32(number) => number.to_string(),
        MapKey::U64(number) => number.to_string(),
        MapKey::String(string) => string.clone(),
    }
}

fn of_real(number: f64) -> Json {
    match whole(number) {
        Some(0) if number.is_sign_negative() => number.into(),
        Some(integer) => integer.into(),
        None if number.is_finite() => number.into(),
        None => number.to_string().replace("inf", "Infinity").into(),
    }
}
