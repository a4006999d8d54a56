//! Converts between history values and the JSON that client programs and models use.

use serde_json::Value as Json;

use super::value::Value;

/// Converts a value to JSON. Keywords and symbols become strings, and sets become arrays.
pub fn of(value: &Value) -> Json {
    match value {
        Value::Nil => Json::Null,
        Value::Bool(b) => (*b).into(),
        Value::Int(n) => (*n).into(),
        Value::Float(x) => (*x).into(),
        Value::List(items) | Value::Set(items) => items.iter().map(of).collect(),
        Value::Map(entries) => {
            let entry = |(key, value): &(Value, Value)| (text(key), of(value));
            Json::Object(entries.iter().map(entry).collect())
        }
        other => text(other).into(),
    }
}

fn text(value: &Value) -> String {
    value
        .as_name()
        .map_or_else(|| value.to_string(), str::to_owned)
}

/// Converts JSON to a value. `None` if an integer overflows `i64`.
pub fn value(json: &Json) -> Option<Value> {
    Some(match json {
        Json::Null => Value::Nil,
        Json::Bool(b) => Value::Bool(*b),
        Json::Number(number) => match number.as_i64() {
            Some(int) => Value::Int(int),
            None => Value::Float(number.as_f64().filter(|_| number.is_f64())?),
        },
        Json::String(text) => Value::str(text),
        Json::Array(items) => Value::List(items.iter().map(value).collect::<Option<_>>()?),
        Json::Object(entries) => {
            let entry = |(key, json): (&String, &Json)| Some((Value::str(key), value(json)?));
            Value::Map(entries.iter().map(entry).collect::<Option<_>>()?)
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_that_do_not_fit_are_refused() {
        let json: Json = serde_json::from_str("[1, 2.5, 99999999999999999999]").unwrap();
        assert!(value(&json[1]).is_some());
        assert_eq!(value(&json[0]), Some(Value::Int(1)));
        let huge: Json = serde_json::from_str("18446744073709551615").unwrap();
        assert_eq!(value(&huge), None);
    }
}
