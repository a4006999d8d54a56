//! The calls of the workload `key-value`. Keys are strings everywhere. Plans and histories have
//! numbers for values, and the store gets [text](Payload::text).

use faultbench_checkers::Value;
use faultbench_checkers::expiring::{PUT_IF_ABSENT, PUT_WITH_TTL};
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use super::value_text::{of_value, value_in};
use super::{Call, NO_VALUE};

/// Every key begins with this. A client may put a prefix of its own in front.
pub const KEY_START: &str = "kv-";

/// A value to write.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Payload(pub i64);

impl Payload {
    pub const EMPTY: Payload = Payload(0);

    /// It has only letters, digits and a colon.
    pub fn text(self) -> String {
        if self == Payload::EMPTY { String::new() } else { of_value(self.0) }
    }
}

/// The number of the payload with this text, or else a description that equals no number.
fn number_of(text: &str) -> Value {
    if text.is_empty() { Payload::EMPTY.0.into() } else { value_in(text) }
}

/// Each write replaces the key's lifetime along with its value.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum KeyValueCall {
    Read {
        key: String,
    },
    Write {
        key: String,
        value: Payload,
    },
    /// If the key is absent, the store may accept or decline.
    Delete {
        key: String,
    },
    /// The store declines only if the key is present.
    PutIfAbsent {
        key: String,
        value: Payload,
    },
    Cas {
        key: String,
        old: Payload,
        new: Payload,
    },
    /// The lifetime is in whole seconds, which is all that many stores take.
    PutWithTtl {
        key: String,
        value: Payload,
        ttl_s: u32,
    },
    /// Up to but not including `to`, in the order of bytes.
    Scan {
        from: String,
        to: String,
    },
}

impl From<KeyValueCall> for Call {
    fn from(call: KeyValueCall) -> Call {
        Call::KeyValue {
            call: Box::new(call),
        }
    }
}

impl KeyValueCall {
    pub(crate) fn f(&self) -> &'static str {
        match self {
            Self::Read { .. } => "read",
            Self::Write { .. } => "write",
            Self::Delete { .. } => "delete",
            Self::PutIfAbsent { .. } => PUT_IF_ABSENT,
            Self::Cas { .. } => "cas",
            Self::PutWithTtl { .. } => PUT_WITH_TTL,
            Self::Scan { .. } => "scan",
        }
    }

    pub(crate) fn is_read(&self) -> bool {
        matches!(self, Self::Read { .. } | Self::Scan { .. })
    }

    pub(crate) fn is_optional(&self) -> bool {
        !matches!(self, Self::Read { .. } | Self::Write { .. })
    }

    pub(crate) fn key(&self) -> Option<&str> {
        match self {
            Self::Read { key }
            | Self::Write { key, .. }
            | Self::Delete { key }
            | Self::PutIfAbsent { key, .. }
            | Self::Cas { key, .. }
            | Self::PutWithTtl { key, .. } => Some(key),
            Self::Scan { .. } => None,
        }
    }

    /// The `value` of the request to a client program.
    pub fn argument(&self) -> Json {
        self.argument_with(|it| it.text().into())
    }

    pub(crate) fn argument_with(&self, spell: fn(&Payload) -> Json) -> Json {
        match self {
            Self::Read { .. } | Self::Delete { .. } => Json::Null,
            Self::Write { value, .. } | Self::PutIfAbsent { value, .. } => spell(value),
            Self::Cas { old, new, .. } => json!([spell(old), spell(new)]),
            Self::PutWithTtl { value, ttl_s, .. } => json!([spell(value), ttl_s]),
            Self::Scan { from, to } => json!([from, to]),
        }
    }

    /// The result to record for a read or a scan that has found these keys and values.
    pub fn found<'a>(&self, mut rows: impl Iterator<Item = (&'a str, &'a str)>) -> Value {
        let row = |(key, text): (&str, &str)| {
            let key = key.rfind(KEY_START).map_or(key, |at| &key[at..]);
            Value::List(vec![Value::str(key), number_of(text)])
        };
        match self {
            Self::Scan { .. } => Value::List(rows.map(row).collect()),
            _ => rows.next().map_or(Value::Nil, |(_, text)| number_of(text)),
        }
    }

    /// The result to record for a write that the store has given this lifetime. `None` if that is
    /// the requested one.
    #[doc(hidden)]
    pub fn granted(&self, ttl: std::time::Duration) -> Option<Value> {
        let Self::PutWithTtl { value, ttl_s, .. } = self else {
            return None;
        };
        let (requested_s, granted_s) = (i64::from(*ttl_s), i64::try_from(ttl.as_secs()).ok()?);
        let items = [value.0, requested_s, granted_s].map(Value::Int);
        (granted_s != requested_s).then(|| Value::List(items.into()))
    }

    /// See [`Call::returned`].
    pub(crate) fn returned(&self, value: Option<&Value>) -> Result<Option<Value>, &'static str> {
        let rows = match (self, value) {
            (Self::Read { .. } | Self::Scan { .. }, Some(Value::Nil)) => Vec::new(),
            (Self::Read { key }, _) => {
                let text = value.and_then(Value::as_name);
                vec![(
                    &**key,
                    text.ok_or("a string, or null if the key is absent")?,
                )]
            }
            (Self::Scan { .. }, _) => value
                .and_then(rows_in)
                .ok_or("a list of [key, value] pairs of strings, or a map from keys to strings")?,
            (_, Some(Value::Bool(false))) => return Err(NO_VALUE),
            _ => return Ok(None),
        };
        Ok(Some(self.found(rows.into_iter())))
    }
}

fn rows_in(result: &Value) -> Option<Vec<(&str, &str)>> {
    if let Value::Map(rows) = result {
        return rows
            .iter()
            .map(|(key, text)| key.as_name().zip(text.as_name()))
            .collect();
    }
    let rows = result.as_items()?.iter().map(|row| match row.as_items()? {
        [key, text] => key.as_name().zip(text.as_name()),
        _ => None,
    });
    rows.collect()
}
