//! What all clients share when they answer the requests of a grammar.

use std::borrow::Cow;

use faultbench_checkers::Value;
use faultbench_workloads::{Call, Outcome};
use serde_json::Value as Json;

use super::outcomes::{in_doubt, unavailable};
use crate::text::shell::excerpt;

/// Why a request has no response that another instance of the store would also give.
#[derive(Debug, PartialEq, Eq)]
pub enum NoResponse {
    NoEffect(String),
    InDoubt(String),
    Malformed(String),
    /// The grammar must change.
    Invalid(String),
}

impl NoResponse {
    pub fn invalid(request: &str, problem: &str) -> NoResponse {
        let request = excerpt(request);
        NoResponse::Invalid(format!(
            "the grammar's request {request} is not valid: {problem}"
        ))
    }

    /// The same problem for a whole operation, whose earlier requests may have taken effect.
    pub fn after(self, earlier: &[Value]) -> NoResponse {
        match self {
            NoResponse::NoEffect(why) if !earlier.is_empty() => NoResponse::InDoubt(why),
            other => other,
        }
    }

    /// Says which of several requests has failed.
    pub fn of_one_among(self, requests: &[&str], at: usize) -> NoResponse {
        match self {
            NoResponse::NoEffect(why) if requests.len() > 1 => {
                NoResponse::NoEffect(format!("{why}, for {}", excerpt(requests[at])))
            }
            NoResponse::InDoubt(why) if requests.len() > 1 => {
                NoResponse::InDoubt(format!("{why}, for {}", excerpt(requests[at])))
            }
            other => other,
        }
    }

    pub fn outcome(self, call: &Call) -> Outcome {
        match self {
            NoResponse::NoEffect(why) => unavailable(why),
            NoResponse::InDoubt(why) => in_doubt(call, why),
            NoResponse::Malformed(why) => Outcome::Malformed(why),
            NoResponse::Invalid(why) => Outcome::ClientBroken(why),
        }
    }
}

/// Different bytes give different texts, because a text has `\x` only if all of it is escaped.
pub fn text(bytes: &[u8]) -> Cow<'_, str> {
    match std::str::from_utf8(bytes) {
        Ok(text) if !text.contains("\\x") => text.into(),
        _ => bytes.escape_ascii().to_string().into(),
    }
}

/// The inverse of [`text`].
pub fn bytes_of(text: &str) -> Cow<'_, [u8]> {
    if !text.contains("\\x") {
        return text.as_bytes().into();
    }
    let (mut bytes, mut rest) = (Vec::new(), text.as_bytes());
    loop {
        let digit = |at: usize| char::from(*rest.get(at)?).to_digit(16);
        let (byte, length) = match (rest, digit(2).zip(digit(3))) {
            ([b'\\', b'x', ..], Some((high, low))) => ((high * 16 + low) as u8, 4),
            ([b'\\', b'n', ..], _) => (b'\n', 2),
            ([b'\\', b'r', ..], _) => (b'\r', 2),
            ([b'\\', b't', ..], _) => (b'\t', 2),
            ([b'\\', byte @ (b'\\' | b'\'' | b'"'), ..], _) => (*byte, 2),
            ([byte, ..], _) => (*byte, 1),
            ([], _) => return bytes.into(),
        };
        bytes.push(byte);
        rest = &rest[length..];
    }
}

/// Also returns the rest, without the spaces before it.
pub fn first_word(request: &str) -> (&str, &str) {
    let (word, rest) = request
        .split_once(char::is_whitespace)
        .unwrap_or((request, ""));
    (word, rest.trim_start())
}

/// An integer that is too large for a history becomes text.
pub fn document(json: &Json) -> Value {
    match json {
        Json::Array(items) => Value::List(items.iter().map(document).collect()),
        Json::Object(fields) => record(fields.iter().map(|(name, it)| (&**name, document(it)))),
        _ => super::json::value(json).unwrap_or_else(|| Value::str(&json.to_string())),
    }
}

/// JSON if possible, and otherwise text.
pub fn body(bytes: &[u8]) -> Value {
    serde_json::from_slice(bytes).map_or_else(|_| Value::str(&text(bytes)), |it| document(&it))
}

pub fn record<'a>(fields: impl IntoIterator<Item = (&'a str, Value)>) -> Value {
    Value::Map(
        fields
            .into_iter()
            .map(|(name, it)| (Value::str(name), it))
            .collect(),
    )
}

pub fn answered(responses: Vec<Value>) -> Outcome {
    Outcome::Ok(Some(Value::List(responses)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn different_bytes_give_different_texts() {
        assert_eq!(text("é\n".as_bytes()), "é\n");
        assert_eq!(text(b"\xff"), r"\xff");
        assert_eq!(text(br"\xff"), r"\\xff");
    }
}
