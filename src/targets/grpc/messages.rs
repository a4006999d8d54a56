//! The types of a method's messages, and its requests from JSON. This is Protobuf's own JSON,
//! except that bytes are plain text, because neither a placeholder nor a grammar can write base64.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use prost_reflect::prost::Message;
use prost_reflect::{DynamicMessage, FieldDescriptor, Kind, MessageDescriptor, MethodDescriptor};
use serde_json::Value as Json;

use crate::targets::json_calls::{plain, whole};
use crate::targets::responses::bytes_of;
use crate::text::clip::clipped;
use crate::text::names;

/// An error quotes this much of a request.
const REQUEST_CHARS_MAX: usize = 200;

/// The field in which an `Any` has the URL of its type.
pub(crate) const ANY_TYPE: &str = "@type";

/// How a message is written in JSON. Only well-known types have other forms than their fields.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Form {
    Fields,
    /// As its only field, which is a scalar.
    Wrapper,
    /// As any JSON, whose numbers are doubles.
    Dynamic,
    Text,
    Any,
}

impl Form {
    pub(crate) fn of(message: &MessageDescriptor) -> Form {
        match message.full_name().strip_prefix("google.protobuf.") {
            Some("Any") => Form::Any,
            Some("Struct" | "ListValue" | "Value") => Form::Dynamic,
            Some("Timestamp" | "Duration" | "FieldMask") => Form::Text,
            _ if message.parent_file().name() == "google/protobuf/wrappers.proto" => Form::Wrapper,
            _ => Form::Fields,
        }
    }
}

/// The type that an `Any` with this URL holds, if a file describes it.
pub(crate) fn packed_type(any: &MessageDescriptor, url: &str) -> Option<MessageDescriptor> {
    any.parent_pool()
        .get_message_by_name(url.rsplit('/').next()?)
}

/// The type of a JSON value within a message.
#[derive(Clone)]
pub enum Type {
    Scalar(Kind),
    Message(MessageDescriptor),
    List(Box<Type>),
    Map(Box<Type>),
    /// A well-known type with a JSON form of its own, such as `Struct` or `Timestamp`.
    Special(MessageDescriptor),
}

impl Type {
    pub fn of(kind: Kind) -> Type {
        let Kind::Message(message) = kind else {
            return Type::Scalar(kind);
        };
        match (Form::of(&message), message.get_field(1)) {
            (Form::Fields, _) => Type::Message(message),
            (Form::Wrapper, Some(only)) => Type::of_field(&only),
            _ => Type::Special(message),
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
                Type::Special(_) => Ok(outer),
                Type::Scalar(kind) => Err(format!("the type {kind:?} has no field {step:?}")),
            })
    }

    /// Calls `convert` on each scalar of a value of this type.
    fn each_scalar(&self, json: &mut Json, convert: &Convert<'_>) -> Result<(), String> {
        match (self, json) {
            (_, Json::Null) => Ok(()),
            (Type::Scalar(kind), json) => convert(kind, json),
            (Type::List(item), Json::Array(all)) => item.each_of(all, convert),
            (Type::Map(value), Json::Object(all)) => value.each_of(all.values_mut(), convert),
            (Type::Message(message), Json::Object(all)) => each_field(message, all, convert),
            (Type::Special(message), json) => match (Form::of(message), json) {
                (Form::Dynamic, Json::Array(all)) => self.each_of(all, convert),
                (Form::Dynamic, Json::Object(all)) => self.each_of(all.values_mut(), convert),
                (Form::Dynamic, number @ Json::Number(_)) => convert(&Kind::Double, number),
                (Form::Any, Json::Object(all)) => {
                    let url = all.get(ANY_TYPE).and_then(Json::as_str);
                    let packed = url.and_then(|url| packed_type(message, url));
                    match packed.map(Kind::Message).map(Type::of) {
                        Some(Type::Message(packed)) => {
                            let fields = all.iter_mut().filter(|(name, _)| *name != ANY_TYPE);
                            each_field(&packed, fields, convert)
                        }
                        Some(packed) => packed.each_of(all.get_mut("value"), convert),
                        None => Ok(()),
                    }
                }
                _ => Ok(()),
            },
            _ => Ok(()),
        }
    }

    fn each_of<'a>(
        &self,
        all: impl IntoIterator<Item = &'a mut Json>,
        convert: &Convert<'_>,
    ) -> Result<(), String> {
        all.into_iter()
            .try_for_each(|json| self.each_scalar(json, convert))
    }
}

type Convert<'a> = dyn Fn(&Kind, &mut Json) -> Result<(), String> + 'a;

fn each_field<'a>(
    message: &MessageDescriptor,
    fields: impl IntoIterator<Item = (&'a String, &'a mut Json)>,
    convert: &Convert<'_>,
) -> Result<(), String> {
    fields.into_iter().try_for_each(|(name, json)| {
        let found = message.get_field_by_name(name);
        let found = found.or_else(|| message.get_field_by_json_name(name));
        field(message, name, found)?.each_scalar(json, convert)
    })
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
    Type::of_request(method).each_scalar(&mut parsed(body)?, &|_, _| Ok(()))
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
    let number = success.unwrap_or_else(|| all.default_value()).number();
    // A response has only one of a member's aliases.
    Some(all.get_value(number)?.name().to_owned())
}

fn contains(outer: &Json, number: i64) -> bool {
    match outer {
        Json::Array(all) => all.iter().any(|inner| contains(inner, number)),
        Json::Object(all) => all.values().any(|inner| contains(inner, number)),
        _ => *outer == number,
    }
}

/// If the client streams, the body is a list of messages. It fails if it would round one of the
/// operation's `arguments`, because the store would be blamed for that.
pub fn encode(
    method: &MethodDescriptor,
    body: &str,
    arguments: &[Json],
) -> Result<Vec<Vec<u8>>, String> {
    let convert = |kind: &Kind, json: &mut Json| {
        let integer = json.as_i64().or_else(|| json.as_str()?.parse().ok());
        let is_argument = |number: &i64| arguments.iter().any(|outer| contains(outer, *number));
        let (number, sent) = match (kind, integer.filter(is_argument)) {
            (Kind::Float, Some(number)) => (number, f64::from(number as f32)),
            (Kind::Double, Some(number)) => (number, number as f64),
            (Kind::Bytes, _) => {
                *json = STANDARD.encode(bytes_of(&plain(json))).into();
                return Ok(());
            }
            (Kind::String, _) => {
                *json = plain(json).into();
                return Ok(());
            }
            _ => return Ok(()),
        };
        (whole(sent) == Some(number)).then_some(()).ok_or_else(|| {
            format!("{number} is too large for a {kind:?} to be exact; use an integer or a string")
        })
    };
    let all = match parsed(body)? {
        Json::Array(all) if method.is_client_streaming() => all,
        one => vec![one],
    };
    let encoded = |mut json: Json| {
        Type::of(Kind::Message(method.input())).each_scalar(&mut json, &convert)?;
        let message = DynamicMessage::deserialize(method.input(), &json);
        let message = message.map_err(|error| {
            let request = clipped(&json.to_string(), REQUEST_CHARS_MAX).to_string();
            format!("in {}: {error}, for {request}", method.input().name())
        })?;
        Ok(message.encode_to_vec())
    };
    all.into_iter().map(encoded).collect()
}
