//! The calls of a storage engine. Plans and histories have numbers for keys and values, and the
//! engine gets text.

use faultbench_checkers::Value;
use faultbench_checkers::check::spelling::key_text;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use super::value_text::{of_value, value_in};
use super::{Call, ints};

/// Stands for a key that no call has used.
const STRANGE_KEY: i64 = -1;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum StorageCall {
    /// All of the writes, or none.
    Batch(Vec<Write>),
    Get(i64),
    /// Up to but not including `to`.
    Scan {
        from: i64,
        to: i64,
    },
    /// Makes all earlier batches durable.
    Flush,
    /// A compaction or a checkpoint, as the driver sees fit.
    Maintain,
    /// Closes the engine cleanly, and opens it again.
    Reopen,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Write {
    pub key: i64,
    /// `None` deletes the key.
    pub value: Option<i64>,
}

impl StorageCall {
    pub(crate) fn f(&self) -> &'static str {
        match self {
            StorageCall::Batch(_) => "batch",
            StorageCall::Get(_) => "get",
            StorageCall::Scan { .. } => "scan",
            StorageCall::Flush => "flush",
            StorageCall::Maintain => "maintain",
            StorageCall::Reopen => "reopen",
        }
    }

    pub(crate) fn value(&self) -> Value {
        let row =
            |it: &Write| Value::List(vec![it.key.into(), it.value.map_or(Value::Nil, Value::Int)]);
        match self {
            StorageCall::Batch(writes) => Value::List(writes.iter().map(row).collect()),
            StorageCall::Scan { from, to } => ints(&[*from, *to]),
            _ => Value::Nil,
        }
    }
}

impl From<StorageCall> for Call {
    fn from(call: StorageCall) -> Call {
        Call::Storage { call }
    }
}

fn key_in(text: &str) -> i64 {
    let number = text.strip_prefix('k').and_then(|it| it.parse().ok());
    number
        .filter(|it| key_text(*it) == text)
        .unwrap_or(STRANGE_KEY)
}

impl StorageCall {
    /// The `value` of the request to a driver.
    pub fn argument(&self) -> Json {
        let row = |it: &Write| json!([key_text(it.key), it.value.map(of_value)]);
        match self {
            StorageCall::Batch(writes) => writes.iter().map(row).collect(),
            StorageCall::Get(key) => key_text(*key).into(),
            StorageCall::Scan { from, to } => json!([key_text(*from), key_text(*to)]),
            _ => Json::Null,
        }
    }

    /// See [`Call::returned`].
    pub(crate) fn returned(&self, value: Option<&Value>) -> Result<Option<Value>, &'static str> {
        let row = |row: &Value| match row.as_items()? {
            [key, value] => Some(Value::List(vec![
                key_in(key.as_name()?).into(),
                value_in(value.as_name()?),
            ])),
            _ => None,
        };
        let result = match (self, value) {
            (StorageCall::Get(_), Some(Value::Nil)) => Ok(Value::Nil),
            (StorageCall::Get(_), _) => (value.and_then(Value::as_name).map(value_in))
                .ok_or("a string, or null if the key is absent"),
            (StorageCall::Scan { .. }, Some(Value::Nil)) => Ok(Value::List(Vec::new())),
            (StorageCall::Scan { .. }, _) => {
                let rows = value.and_then(|it| it.as_items()?.iter().map(row).collect());
                rows.map(Value::List)
                    .ok_or("a list of [key, value] pairs of strings")
            }
            _ => return Ok(None),
        };
        result.map(Some)
    }
}
