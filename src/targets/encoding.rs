//! How a store returns the values of `key-value`.
//!
//! A store that keeps a request's body as it is also keeps the quotes of a JSON string. The first
//! value that is read decides how many pairs of quotes belong there, and which white space belongs
//! around a response. Anything else is damage.

use std::sync::OnceLock;

use faultbench_checkers::Value;
use faultbench_workloads::Call;
use faultbench_workloads::key_value::{KeyValueCall, Payload};
use serde_json::Value as Json;

/// The text client sends this for the empty value, which must stay a word.
pub(super) const EMPTY: &str = "\"\"";

/// What surrounds each value, for one cluster.
#[derive(Debug, Clone, Default)]
pub(crate) struct Encoding {
    /// The client sends [`EMPTY`].
    pub has_stand_in: bool,
    /// The pairs of quotes.
    of_reads: OnceLock<usize>,
    of_scans: OnceLock<usize>,
    margins: OnceLock<[String; 2]>,
}

/// The text, and each string that it stands for in JSON.
fn layers(text: &str) -> Vec<String> {
    // JSON would allow white space around the quotes.
    let inner = |text: &String| {
        serde_json::from_str(text)
            .ok()
            .filter(|_| text.trim() == text)
    };
    std::iter::successors(Some(text.to_owned()), inner).collect()
}

fn is_payload(text: &str) -> bool {
    let number = text
        .split_once(':')
        .and_then(|(digits, _)| digits.parse().ok());
    number.is_some_and(|number| Payload(number).text() == text)
}

impl Encoding {
    fn unquote(&self, result: &mut Json, quotes: &OnceLock<usize>) {
        let unquote = |inner| self.unquote(inner, quotes);
        match result {
            Json::Array(items) => items.iter_mut().for_each(unquote),
            Json::Object(fields) => fields.values_mut().for_each(unquote),
            Json::String(text) if text.starts_with('"') || quotes.get() != Some(&0) => {
                let mut layers = layers(text);
                let found = layers.len() - 1;
                let expected = match &*layers[found] {
                    "" => *quotes.get().unwrap_or(&found),
                    inner if is_payload(inner) => *quotes.get_or_init(|| found),
                    _ => return,
                };
                *text = if found < expected {
                    format!("(quotes missing) {text}")
                } else if self.has_stand_in && layers[expected] == EMPTY {
                    String::new()
                } else {
                    layers.swap_remove(expected)
                };
            }
            _ => {}
        }
    }

    /// Takes the usual quotes off the values in a call's result.
    pub fn decode(&self, call: &Call, result: &mut Json) {
        match call.as_key_value() {
            Some(KeyValueCall::Read { .. }) => self.unquote(result, &self.of_reads),
            Some(KeyValueCall::Scan { .. }) => self.unquote(result, &self.of_scans),
            _ => {}
        }
    }

    /// Whether a body that is not JSON is a value, and no message.
    pub fn is_value(&self, body: &str) -> bool {
        is_payload(body) || body.is_empty() && self.of_reads.get().is_none_or(|pairs| *pairs == 0)
    }

    /// The result of a read whose response has this value and these margins. The empty value has no
    /// margins of its own, since those of the text around it merge.
    pub fn within(&self, number: i64, margins: &[String; 2]) -> Value {
        if number == Payload::EMPTY.0 || self.margins.get_or_init(|| margins.clone()) == margins {
            return Value::Int(number);
        }
        let [before, after] = margins.each_ref().map(|text| text.escape_default());
        Value::str(&format!(
            "other white space than at first: {before}{number}{after}"
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_intact_only_with_the_quotes_of_the_first() {
        let read = Call::from(KeyValueCall::Read {
            key: "kv-a".to_owned(),
        });
        let quoted = |payload: Payload, pairs| {
            (0..pairs).fold(Json::from(payload.text()), |text, _| {
                text.to_string().into()
            })
        };
        for (first, later) in (0..3).flat_map(|first| (0..3).map(move |later| (first, later))) {
            let encoding = Encoding::default();
            for (payload, pairs) in [
                (Payload(7), first),
                (Payload(8), later),
                (Payload::EMPTY, later),
            ] {
                let mut result = quoted(payload, pairs);
                encoding.decode(&read, &mut result);
                assert_eq!(result == payload.text(), pairs == first, "{result}");
            }
        }
    }
}
