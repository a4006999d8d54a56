//! Calls as JSON, whatever carries them: the arguments of a request, and the result in a response.

use std::borrow::Cow;

use faultbench_checkers::expiring::NO_SUCH_KEY;
use faultbench_workloads::key_value::KeyValueCall;
use faultbench_workloads::{Call, Outcome};
use serde_json::Value as Json;

use super::json;
use super::outcomes::{declined, declined_by_condition};
use crate::text::shell::excerpt;

/// From here on, a double may be another integer that was rounded.
const EXACT_BELOW: f64 = (1_u64 << f64::MANTISSA_DIGITS) as f64;

/// The JSON pointers within each row of a result. Without them, a scan's row is `[key, value]`.
#[derive(Debug, Clone, Default)]
pub struct Rows {
    key: Option<String>,
    value: Option<String>,
}

impl Rows {
    pub fn at(key: &Option<String>, value: &Option<String>) -> Rows {
        Rows {
            key: key.clone(),
            value: value.clone(),
        }
    }
}

/// A response that lacks the call's result.
#[derive(Debug)]
pub struct NoResult {
    expected: &'static str,
}

impl NoResult {
    pub fn problem(&self, response: &str) -> String {
        let (response, expected) = (excerpt(response), self.expected);
        format!(
            "the response was {response}; expected `responses.value` or `pointer` to lead to {expected}"
        )
    }
}

/// The value of a placeholder such as `{key}`.
pub fn argument(call: &Call, placeholder: &str) -> Option<Json> {
    let strings = call.as_key_value();
    let value = || strings.map_or_else(|| json::of(&call.value()), KeyValueCall::argument);
    Some(match (placeholder, strings) {
        ("value", Some(KeyValueCall::PutWithTtl { value, .. })) => value.text().into(),
        ("ttl", Some(KeyValueCall::PutWithTtl { ttl_s, .. })) => (*ttl_s).into(),
        ("ttl-ms", Some(KeyValueCall::PutWithTtl { ttl_s, .. })) => {
            (u64::from(*ttl_s) * 1000).into()
        }
        ("key", _) => json::of(&call.key().unwrap_or_default()),
        ("value", _) => value(),
        ("length", _) => plain(&argument(call, "value")?).len().into(),
        ("old" | "from", _) => value().get_mut(0)?.take(),
        ("new" | "to", _) => value().get_mut(1)?.take(),
        _ => return None,
    })
}

/// A value as text. A string has no quotes, and null is empty.
pub fn plain(value: &Json) -> Cow<'_, str> {
    match value {
        Json::Null => "".into(),
        Json::String(text) => text.into(),
        other => other.to_string().into(),
    }
}

/// The outcome of a successful response that has this result, if any.
pub fn outcome(call: &Call, pointers: &Rows, result: Option<&Json>) -> Result<Outcome, NoResult> {
    match (call.as_key_value(), result) {
        (Some(KeyValueCall::Scan { .. }), Some(Json::Array(rows))) => {
            with_result(call, Some(&as_pairs(rows, pointers)?))
        }
        (Some(_), _) => with_result(call, result),
        (None, Some(Json::Array(rows))) if pointers.value.is_some() => {
            let values = rows
                .iter()
                .map(|it| it.pointer(pointers.value.as_ref()?).map(unquoted));
            let expected = "a list of rows, each with a value at `row-value`";
            let values = values.collect::<Option<_>>().ok_or(NoResult { expected })?;
            with_numbers(call, Some(values))
        }
        (None, _) => with_numbers(call, result.map(unquoted)),
    }
}

fn as_pairs(rows: &[Json], pointers: &Rows) -> Result<Json, NoResult> {
    let parts = [
        pointers.key.as_deref().unwrap_or("/0"),
        pointers.value.as_deref().unwrap_or("/1"),
    ];
    let pair =
        |row: &Json| -> Option<Json> { parts.iter().map(|it| row.pointer(it).cloned()).collect() };
    let expected = "a list of rows, each with a key at `row-key` and a value at `row-value`";
    rows.iter()
        .map(pair)
        .collect::<Option<Json>>()
        .ok_or(NoResult { expected })
}

/// Whether "not found" means, for this call, that there is no such key.
pub fn may_be_missing(call: &Call) -> bool {
    match call.as_key_value() {
        Some(KeyValueCall::Delete { .. } | KeyValueCall::Cas { .. }) => true,
        // A wrong path must not look like an empty store.
        Some(KeyValueCall::Scan { .. }) => false,
        _ => call.is_read(),
    }
}

/// The outcome of a response which says that there is no such key.
pub fn missing(call: &Call) -> Result<Outcome, NoResult> {
    if call.as_key_value().is_some() && !call.is_read() {
        return Ok(declined(NO_SUCH_KEY));
    }
    with_result(call, Some(&Json::Null))
}

/// A result that does not fit as it is may have its whole numbers in another form.
fn with_numbers(call: &Call, result: Option<Json>) -> Result<Outcome, NoResult> {
    with_result(call, result.as_ref())
        .or_else(|_| with_result(call, result.as_ref().map(with_integers).as_ref()))
}

fn with_result(call: &Call, result: Option<&Json>) -> Result<Outcome, NoResult> {
    let value = result.and_then(json::value);
    match value.map_or(Err("JSON"), |value| call.returned(Some(&value))) {
        Ok(value) => Ok(Outcome::Ok(value)),
        Err(_) if result == Some(&Json::Bool(false)) && !call.is_read() => {
            Ok(declined_by_condition(call, "the store answered false"))
        }
        Err(expected) => Err(NoResult { expected }),
    }
}

/// Null, false, 0 and anything empty are unset.
pub fn is_set(field: &Json) -> bool {
    let text = with_integers(field).to_string();
    !["null", "false", "0", "\"\"", "[]", "{}"].contains(&&*text)
}

/// Many stores hold only strings, so "7" counts as a number.
fn unquoted(found: &Json) -> Json {
    let number = found.as_str().and_then(|text| text.parse::<i64>().ok());
    number.map_or_else(|| found.clone(), Json::from)
}

/// The integer that a real number is, unless rounding may have made it one.
pub(crate) fn whole(number: f64) -> Option<i64> {
    (number.fract() == 0.0 && number.abs() < EXACT_BELOW).then_some(number as i64)
}

/// Has 7 for "7" and 7.0 at any depth. An integer that is too large for a history becomes text.
fn with_integers(found: &Json) -> Json {
    match found {
        Json::Array(items) => items.iter().map(with_integers).collect(),
        Json::Object(fields) => {
            let field = |(name, value): (&String, _)| (name.clone(), with_integers(value));
            fields.iter().map(field).collect()
        }
        Json::Number(number) if number.is_f64() => {
            let integer = number.as_f64().and_then(whole);
            integer.map_or_else(|| found.clone(), Json::from)
        }
        Json::Number(number) if !number.is_i64() => number.to_string().into(),
        _ => unquoted(found),
    }
}

#[cfg(test)]
mod tests {
    use faultbench_workloads::key_value::Payload;
    use serde_json::json;

    use super::*;

    #[test]
    fn a_lifetime_comes_in_either_unit() {
        let (key, value) = ("kv-a".to_owned(), Payload(7));
        let call = KeyValueCall::PutWithTtl {
            key,
            value,
            ttl_s: 2,
        }
        .into();
        let found = ["key", "value", "ttl", "ttl-ms"].map(|it| argument(&call, it));
        assert_eq!(json!(found), json!(["kv-a", value.text(), 2, 2000]));
    }

    #[test]
    fn a_whole_number_may_have_any_exact_form() {
        let read = Call::Read { key: 1 };
        for (call, result, expected) in [
            (&read, "13.0", Some(json!(13))),
            (&read, "-1.3e1", Some(json!(-13))),
            (&read, "13.5", None),
            (&read, "9007199254740993.0", None),
            (&read, "18446744073709551615", None),
            (&Call::ReadSet, r#"[1.0, "2", 3]"#, Some(json!([1, 2, 3]))),
            (&Call::ReadSet, "[1.0, 2.5]", None),
            (
                &Call::Generate,
                "18446744073709551615",
                Some(json!("18446744073709551615")),
            ),
        ] {
            let found = outcome(call, &Rows::default(), Some(&result.parse().unwrap()));
            let expected = expected.map(|value| Outcome::Ok(json::value(&value)));
            assert_eq!(found.ok(), expected, "{result}");
        }
        assert!(!is_set(&json!(0.0)) && is_set(&json!(0.5)));
    }

    #[test]
    fn rows_may_be_pairs_or_records_or_a_map() {
        let (from, to) = ("kv-a".to_owned(), "kv-c".to_owned());
        let (scan, text) = (KeyValueCall::Scan { from, to }.into(), Payload(7).text());
        let plain = &Rows::default();
        let named = &Rows::at(&Some("/k".to_owned()), &Some("/v".to_owned()));
        let records = json!([{"k": "kv-a", "v": text}, {"k": "kv-b", "v": ""}]);
        assert!(outcome(&scan, plain, Some(&records)).is_err());
        for (pointers, rows) in [
            (plain, json!([["run/kv-a", text], ["run/kv-b", ""]])),
            (plain, json!({"kv-a": text, "kv-b": ""})),
            (named, records),
        ] {
            let expected = Outcome::Ok(json::value(&json!([["kv-a", 7], ["kv-b", 0]])));
            assert_eq!(outcome(&scan, pointers, Some(&rows)).unwrap(), expected);
        }
    }
}
