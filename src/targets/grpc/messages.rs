//! Converts between JSON and a method's messages. This is Protobuf's own JSON, except that bytes
//! are plain text, because neither a placeholder nor a grammar can write base64.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use prost_reflect::prost::Message;
use prost_reflect::{
    DynamicMessage, FieldDescriptor, Kind, MessageDescriptor, MethodDescriptor, SerializeOptions,
};
use serde_json::Value as Json;

use crate::targets::responses::{NoResponse, bytes_of, text};
use crate::text::names;

const AS_WRITTEN: SerializeOptions = SerializeOptions::new()
    .stringify_64_bit_integers(false)
    .use_proto_field_name(true)
    .skip_default_fields(false);

/// The type of a JSON value within a message.
#[derive(Clone)]
pub enum Type {
    Scalar(Kind),
    Message(MessageDescriptor),
    List(Box<Type>),
    Map(Box<Type>),
    /// A well-known type with a JSON form of its own, such as `Struct` or `Timestamp`.
    Special,
}

impl Type {
    pub fn of(kind: Kind) -> Type {
        match kind {
            Kind::Message(it) if it.package_name() != "google.protobuf" || it.name() == "Empty" => {
                Type::Message(it)
            }
            Kind::Message(it) if it.parent_file().name().ends_with("wrappers.proto") => it
                .get_field(1)
                .map_or(Type::Special, |it| Type::of_field(&it)),
            Kind::Message(_) => Type::Special,
            scalar => Type::Scalar(scalar),
        }
    }

    pub fn of_field(field: &FieldDescriptor) -> Type {
        match field.kind() {
            Kind::Message(entry) if field.is_map() => {
                Type::Map(Type::of(entry.map_entry_value_field().kind()).into())
            }
            kind => Type::of(kind).listed_if(field.is_list()),
        }
    }

    pub fn of_request(method: &MethodDescriptor) -> Type {
        Type::of(Kind::Message(method.input())).listed_if(method.is_client_streaming())
    }

    pub fn of_response(method: &MethodDescriptor) -> Type {
        Type::of(Kind::Message(method.output())).listed_if(method.is_server_streaming())
    }

    fn listed_if(self, is_list: bool) -> Type {
        if is_list { Type::List(self.into()) } else { self }
    }

    /// The type to which a JSON pointer leads.
    pub fn at(&self, pointer: &str) -> Result<Type, String> {
        if !pointer.is_empty() && !pointer.starts_with('/') {
            return Err("a JSON pointer begins with a slash".to_owned());
        }
        pointer
            .split('/')
            .skip(1)
            .try_fold(self.clone(), |outer, step| match outer {
                Type::Message(it) => field(&it, step, it.get_field_by_name(step)),
                Type::List(item) if step.parse::<usize>().is_ok() => Ok(*item),
                Type::List(_) => Err(format!("a list comes before {step:?}; write /0/{step}")),
                Type::Map(value) => Ok(*value),
                Type::Special => Ok(Type::Special),
                Type::Scalar(kind) => Err(format!("the type {kind:?} has no field {step:?}")),
            })
    }

    /// Calls `convert` on each scalar of a value of this type.
    fn each_scalar(&self, json: &mut Json, convert: fn(&Kind, &mut Json)) -> Result<(), String> {
        match (self, json) {
            (_, Json::Null) => {}
            (Type::Scalar(kind), json) => convert(kind, json),
            (Type::List(item), Json::Array(all)) => {
                all.iter_mut()
                    .try_for_each(|it| item.each_scalar(it, convert))?;
            }
            (Type::Map(value), Json::Object(all)) => {
                all.values_mut()
                    .try_for_each(|it| value.each_scalar(it, convert))?;
            }
            (Type::Message(it), Json::Object(all)) => {
                for (name, json) in all {
                    let found = it
                        .get_field_by_name(name)
                        .or_else(|| it.get_field_by_json_name(name));
                    field(it, name, found)?.each_scalar(json, convert)?;
                }
            }
            _ => {}
        }
        Ok(())
    }
}

fn field(
    of: &MessageDescriptor,
    name: &str,
    found: Option<FieldDescriptor>,
) -> Result<Type, String> {
    found.map(|it| Type::of_field(&it)).ok_or_else(|| {
        let known = of.descriptor_proto().field.iter().map(|it| it.name());
        format!("in {}, {}", of.name(), names::missing("field", name, known))
    })
}

fn parsed(body: &str) -> Result<Json, String> {
    let body = if body.trim().is_empty() { "{}" } else { body };
    serde_json::from_str(body).map_err(|it| format!("the body is not JSON: {it}"))
}

/// Fails if a request has a field that its message lacks.
pub fn check_fields(method: &MethodDescriptor, body: &str) -> Result<(), String> {
    Type::of_request(method).each_scalar(&mut parsed(body)?, |_, _| {})
}

/// If the pointer leads to an enum, returns its member that means success.
pub fn success_at(method: &MethodDescriptor, pointer: &str) -> Option<String> {
    let Ok(Type::Scalar(Kind::Enum(all))) = Type::of_response(method).at(pointer) else {
        return None;
    };
    let says_so = |name: &str| {
        ["_OK", "_SUCCESS"]
            .iter()
            .any(|it| format!("_{}", name.to_uppercase()).ends_with(it))
    };
    let success = all.values().find(|it| says_so(it.name()));
    Some(
        success
            .unwrap_or_else(|| all.default_value())
            .name()
            .to_owned(),
    )
}

/// If the client streams, the body is a list of messages.
pub fn encode(method: &MethodDescriptor, body: &str) -> Result<Vec<Vec<u8>>, String> {
    let all = match parsed(body)? {
        Json::Array(all) if method.is_client_streaming() => all,
        one => vec![one],
    };
    let encoded = |mut json: Json| {
        Type::of(Kind::Message(method.input())).each_scalar(&mut json, |kind, json| {
            let text = || {
                json.as_str()
                    .map_or_else(|| json.to_string(), str::to_owned)
            };
            match kind {
                Kind::Bytes => *json = STANDARD.encode(bytes_of(&text())).into(),
                Kind::String => *json = text().into(),
                _ => {}
            }
        })?;
        let message = DynamicMessage::deserialize(method.input(), json);
        let message = message.map_err(|it| format!("in {}: {it}", method.input().name()))?;
        Ok(message.encode_to_vec())
    };
    all.into_iter().map(encoded).collect()
}

/// If the server streams, the result is a list of messages.
pub fn decode(method: &MethodDescriptor, messages: Vec<Bytes>) -> Result<Json, NoResponse> {
    let (output, mut all) = (method.output(), Vec::new());
    let unfit =
        |why| NoResponse::Invalid(format!("cannot show a {} as JSON: {why}", output.name()));
    for bytes in messages {
        let message = DynamicMessage::decode(output.clone(), bytes).map_err(|error| {
            NoResponse::Malformed(format!("the response is no {}: {error}", output.name()))
        })?;
        let json = message.serialize_with_options(serde_json::value::Serializer, &AS_WRITTEN);
        all.push(json.map_err(|it| unfit(it.to_string()))?);
    }
    let mut json = match all.len() {
        _ if method.is_server_streaming() => Json::Array(all),
        1 => all.remove(0),
        count => {
            let problem = format!("the response has {count} messages; expected one");
            return Err(NoResponse::Malformed(problem));
        }
    };
    let converted = Type::of_response(method).each_scalar(&mut json, |kind, json| {
        if let (Kind::Bytes, Json::String(it)) = (kind, json) {
            *it = text(&STANDARD.decode(&it).unwrap_or_default()).into_owned();
        }
    });
    converted.map(|()| json).map_err(unfit)
}
