//! How a store returns the values of `key-value`.
//!
//! A store that keeps a request's body as it is also keeps the quotes of a JSON string. The first
//! value that is read decides how many pairs of quotes belong there. Any other number is damage.

use std::sync::OnceLock;

use faultbench_workloads::Call;
use faultbench_workloads::key_value::{KeyValueCall, Payload};
use serde_json::Value as Json;

/// The pairs of quotes around each value, for one cluster.
#[derive(Debug, Clone, Default)]
pub(crate) struct Encoding {
    of_reads: OnceLock<usize>,
    of_scans: OnceLock<usize>,
}

/// The text, and each string that it stands for in JSON.
fn layers(text: &str) -> Vec<String> {
    let inner = |text: &String| serde_json::from_str(text).ok();
    std::iter::successors(Some(text.to_owned()), inner).collect()
}

fn is_payload(text: &str) -> bool {
    let number = text
        .split_once(':')
        .and_then(|(digits, _)| digits.parse().ok());
    number.is_some_and(|number| Payload(number).text() == text)
}

fn decode(result: &mut Json, quotes: &OnceLock<usize>) {
    match result {
        Json::Array(items) => items.iter_mut().for_each(|item| decode(item, quotes)),
        Json::Object(fields) => fields.values_mut().for_each(|field| decode(field, quotes)),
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
            } else {
                layers.swap_remove(expected)
            };
        }
        _ => {}
    }
}

impl Encoding {
    /// Takes the usual quotes off the values in a call's result.
    pub fn decode(&self, call: &Call, result: &mut Json) {
        match call.as_key_value() {
            Some(KeyValueCall::Read { .. }) => decode(result, &self.of_reads),
            Some(KeyValueCall::Scan { .. }) => decode(result, &self.of_scans),
            _ => {}
        }
    }

    /// Whether a body that is not JSON is a value, and no message.
    pub fn is_value(&self, body: &str) -> bool {
        is_payload(body) || body.is_empty() && self.of_reads.get() == Some(&0)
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
