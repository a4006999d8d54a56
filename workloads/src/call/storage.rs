//! The calls of a storage engine. Plans and histories have numbers for keys and values, and the
//! engine gets text. A value's number decides its size and its content, so each byte that returns
//! is verified.

use std::sync::LazyLock;

use faultbench_checkers::Value;
use faultbench_checkers::check::spelling::key_text;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use super::{Call, ints};

/// More than a block of LevelDB's log, and than a length of 16 bits.
const FILLING_BYTES_MAX: usize = 70_000;
const OFFSETS: usize = 1 << 16;
const QUOTED_CHARS_MAX: usize = 20;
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

/// SplitMix64. Stored plans depend on it.
fn mixed(number: u64) -> u64 {
    let mut it = number.wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    it = (it ^ it >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    it = (it ^ it >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
    it ^ it >> 31
}

fn filling(value: i64) -> &'static str {
    static LETTERS: LazyLock<String> = LazyLock::new(|| {
        let letter = |at| char::from(b'a' + (mixed(at as u64) % 26) as u8);
        (0..OFFSETS + FILLING_BYTES_MAX).map(letter).collect()
    });
    let draw = |nth: u64, below: usize| (mixed(mixed(value as u64) ^ nth) % below as u64) as usize;
    let sizes = match draw(0, 100) {
        0..60 => 0..64,
        60..91 => 64..1_000,
        91..99 => 1_000..9_000,
        _ => 30_000..FILLING_BYTES_MAX,
    };
    &LETTERS[draw(1, OFFSETS)..][..sizes.start + draw(2, sizes.len())]
}

fn of_value(value: i64) -> String {
    format!("{value}:{}", filling(value))
}

fn key_in(text: &str) -> i64 {
    let number = text.strip_prefix('k').and_then(|it| it.parse().ok());
    number
        .filter(|it| key_text(*it) == text)
        .unwrap_or(STRANGE_KEY)
}

/// The value's number, or else a description that equals no value.
fn value_in(text: &str) -> Value {
    let number = text.split_once(':').and_then(|(digits, rest)| {
        digits
            .parse()
            .ok()
            .filter(|it: &i64| filling(*it) == rest && it.to_string() == digits)
    });
    number.map_or_else(
        || {
            let start = String::from_iter(text.chars().take(QUOTED_CHARS_MAX));
            Value::str(&format!("{} damaged bytes: {start}", text.len()))
        },
        Value::Int,
    )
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_exact_text_is_a_value() {
        for value in 0..300 {
            let text = of_value(value);
            assert_eq!(value_in(&text), Value::Int(value));
            let cut = &text[..text.len() - 1];
            for damaged in [cut.to_owned(), format!("{cut}\0"), format!("0{text}")] {
                assert_eq!(value_in(&damaged).as_int(), None);
            }
        }
    }

    #[test]
    fn values_range_from_a_few_bytes_to_beyond_a_log_block() {
        let sizes = (0..300).map(|it| of_value(it).len());
        assert!(sizes.clone().min() < Some(8) && sizes.max() > Some(32 << 10));
    }
}
