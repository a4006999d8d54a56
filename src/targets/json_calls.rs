//! Calls as JSON, whatever carries them: the arguments of a request, and the result in a response.

use faultbench_workloads::{Call, Outcome};
use serde_json::Value as Json;

use super::json;
use super::outcomes::{declined, in_doubt};
use crate::text::shell::excerpt;

/// The JSON pointers to the parts of a response.
#[derive(Debug, Clone, Copy, Default)]
pub struct Pointers<'a> {
    /// Without it, the whole response is the result of a call that has one.
    pub result: Option<&'a str>,
    /// An error in a successful response.
    pub error: Option<&'a str>,
}

/// A response that lacks the call's result.
#[derive(Debug)]
pub struct NoResult {
    expected: &'static str,
}

impl NoResult {
    pub fn problem(&self, response: &str) -> String {
        let (response, expected) = (excerpt(response), self.expected);
        format!("the response was {response}; expected `pointer` to lead to {expected}")
    }
}

/// The value of a placeholder such as `{key}`.
pub fn argument(call: &Call, placeholder: &str) -> Option<Json> {
    let value = json::of(&call.value());
    match placeholder {
        "key" => Some(json::of(&call.key().unwrap_or_default())),
        "value" => Some(value),
        "old" => value.get(0).cloned(),
        "new" => value.get(1).cloned(),
        _ => None,
    }
}

/// The outcome of a successful response. `document` is `None` if the response is not JSON.
pub fn outcome(
    call: &Call,
    pointers: Pointers<'_>,
    document: Option<&Json>,
) -> Result<Outcome, NoResult> {
    if let Some(error) = pointers.error.and_then(|it| error_in(document?, it)) {
        return Ok(in_doubt(call, excerpt(&error)));
    }
    if pointers.result.is_none() && call.returned(None).is_ok() {
        return Ok(Outcome::Ok(None));
    }
    let result = document.and_then(|it| it.pointer(pointers.result.unwrap_or_default()));
    with_result(call, result.map(unquoted).as_ref())
}

/// The outcome of a response which says that there is no such key.
pub fn missing(call: &Call) -> Result<Outcome, NoResult> {
    with_result(call, Some(&Json::Null))
}

fn with_result(call: &Call, result: Option<&Json>) -> Result<Outcome, NoResult> {
    let value = result.and_then(json::value);
    match value.map_or(Err("JSON"), |value| call.returned(Some(&value))) {
        Ok(value) => Ok(Outcome::Ok(value)),
        Err(_) if result == Some(&Json::Bool(false)) && !call.is_read() => {
            Ok(declined("the store answered false"))
        }
        Err(expected) => Err(NoResult { expected }),
    }
}

/// Null, false, 0 and anything empty mean that there is no error.
pub fn error_in(document: &Json, pointer: &str) -> Option<String> {
    let error = unquoted(document.pointer(pointer)?).to_string();
    let is_none = ["null", "false", "0", "\"\"", "[]", "{}"].contains(&&*error);
    (!is_none).then_some(error)
}

/// Many stores hold only strings, so "7" counts as a number.
fn unquoted(found: &Json) -> Json {
    let number = found.as_str().and_then(|text| text.parse::<i64>().ok());
    number.map_or_else(|| found.clone(), Json::from)
}
