//! Tells the data that clients have written from the values that a store makes up.

use std::collections::BTreeSet;
use std::sync::OnceLock;

use serde_json::Value as Json;

use super::recorded::{Group, Index, Operation};
use super::texts::{self, TOKENS_MAX, positions};

const WORD_BYTES_MIN: usize = 3;
/// A number within this share of a written one is taken for that.
const CLOSE: f64 = 0.001;
/// A smaller number is not taken for a lifetime.
pub(super) const LIFETIME_MIN: f64 = 10.0;
/// A lifetime that must outlast the run keeps at least this share during it.
const LIFETIME_SHARE_MIN: f64 = 0.9;

pub(super) fn text_of(value: &Json) -> Option<String> {
    match value {
        Json::String(text) if !text.is_empty() => Some(text.clone()),
        Json::Number(number) => Some(number.to_string()),
        _ => None,
    }
}

fn any_scalar(value: &Json, is_wanted: &impl Fn(&Json) -> bool) -> bool {
    match value {
        Json::Array(items) => items.iter().any(|item| any_scalar(item, is_wanted)),
        Json::Object(fields) => fields.values().any(|field| any_scalar(field, is_wanted)),
        scalar => is_wanted(scalar),
    }
}

/// Whether a store is unlikely to make up this very text.
pub fn is_word(text: &str) -> bool {
    text.len() >= WORD_BYTES_MIN && text.contains(char::is_alphabetic)
}

pub(super) fn number(value: &Json) -> Option<f64> {
    value.as_f64().or_else(|| value.as_str()?.parse().ok())
}

impl Group {
    /// Whether a request has had this text before any response, as an id from the store has not.
    pub fn has_sent(&self, text: &str) -> bool {
        let tokens = &self.index().tokens;
        let mut parts = text.split(|sign: char| !sign.is_alphanumeric());
        match tokens.get(text) {
            Some(is_first) => *is_first.get_or_init(|| self.is_first_in_request(text)),
            None => {
                parts.all(|part| part.is_empty() || tokens.contains_key(part))
                    && self.is_first_in_request(text)
            }
        }
    }

    fn index(&self) -> &Index {
        self.index.get_or_init(|| {
            let texts = self.operations.iter().map(|operation| &operation.text);
            let tokens = texts.flat_map(|text| text.split(|sign: char| !sign.is_alphanumeric()));
            let tokens = BTreeSet::from_iter(tokens.filter(|token| !token.is_empty()));
            Index {
                numbers: tokens
                    .iter()
                    .filter_map(|token| token.parse().ok())
                    .collect(),
                tokens: tokens
                    .iter()
                    .map(|token| ((*token).to_owned(), OnceLock::new()))
                    .collect(),
            }
        })
    }

    fn is_first_in_request(&self, text: &str) -> bool {
        let mut operations = self.operations.iter();
        let Some(first) =
            operations.position(|operation| positions(&operation.text, text).next().is_some())
        else {
            return false;
        };
        let is_same = |value: &Json| {
            text_of(value).is_some_and(|own| {
                own == text || is_word(text) && positions(&own, text).next().is_some()
            })
        };
        let earlier = self.operations[..first].iter();
        !earlier
            .flat_map(|operation| &operation.responses)
            .any(|responses| any_scalar(responses, &is_same))
    }

    pub fn has_written(&self, scalar: &Json) -> bool {
        text_of(scalar).is_some_and(|text| self.has_sent(&text))
    }

    /// Whether the group has written the value, or else each of the items that it joins.
    pub fn has_written_items(&self, scalar: &Json) -> bool {
        let items = texts::items(scalar.as_str().unwrap_or_default());
        let mut first = items.iter().take(TOKENS_MAX);
        self.has_written(scalar) || items.len() > 1 && first.all(|item| self.has_sent(item))
    }

    pub fn has_written_word(&self, text: &str) -> bool {
        is_word(text) && self.has_sent(text)
    }

    /// Whether the value is, or contains, a word that the group has written.
    pub fn has_word_in(&self, value: &Json) -> bool {
        any_scalar(value, &|scalar| {
            scalar
                .as_str()
                .is_some_and(|text| self.has_written_word(text))
        })
    }

    /// Whether one of the values may be what is left of the other, as of a lifetime.
    pub fn counts_down(&self, values: [&Json; 2]) -> bool {
        let [Some(one), Some(other)] = values.map(number) else {
            return false;
        };
        let lower = values[usize::from(other < one)];
        one.max(other) >= LIFETIME_MIN && one.min(other) > 0.0 && !self.has_written(lower)
    }

    /// Whether a token may be what is left of a written lifetime.
    pub fn may_be_left_of(&self, token: &str, written: &str) -> bool {
        let (Ok(left), Ok(whole)) = (token.parse::<f64>(), written.parse::<f64>()) else {
            return false;
        };
        whole >= LIFETIME_MIN && (whole / 2.0..whole).contains(&left) && !self.has_sent(token)
    }

    /// Whether a request has a number that may have counted down to this one, also from seconds to
    /// milliseconds.
    pub fn has_little_more_than(&self, number: f64) -> bool {
        let mut numbers = self.index().numbers.iter().copied();
        let is_left_of = |whole: f64| (whole * LIFETIME_SHARE_MIN..=whole).contains(&number);
        numbers.any(|written| is_left_of(written) || is_left_of(1000.0 * written))
    }

    /// Whether a request has given about this value to a field of this name, as `"price": 3.5` does.
    pub fn has_given(&self, name: &str, value: &Json) -> bool {
        let is_close = |given: &str| match (value, given.parse::<f64>()) {
            (Json::Bool(flag), _) => given == flag.to_string(),
            (_, Ok(given)) => {
                number(value).is_some_and(|own| (own - given).abs() <= CLOSE * given.abs())
            }
            _ => value == given,
        };
        let is_in_value = |c: char| c.is_alphanumeric() || "-_.".contains(c);
        self.operations.iter().any(|Operation { text, .. }| {
            positions(text, name).any(|at| {
                let rest = text[at + name.len()..].trim_start_matches(['"', ' ']);
                let rest = rest
                    .strip_prefix([':', '='])
                    .unwrap_or_default()
                    .trim_start_matches(['"', ' ']);
                let given = rest.split(|c| !is_in_value(c)).next().unwrap_or_default();
                !given.is_empty() && is_close(given) && (value.is_boolean() || self.has_sent(given))
            })
        })
    }

    /// The words within the texts of a value. The group's name is no data.
    pub fn words_in<'v>(&self, value: &'v Json) -> Vec<&'v str> {
        match value {
            Json::Array(items) => items.iter().flat_map(|item| self.words_in(item)).collect(),
            Json::Object(fields) => fields
                .values()
                .flat_map(|field| self.words_in(field))
                .collect(),
            Json::String(text) => texts::words(text)
                .filter(|word| !word.contains(&self.name))
                .collect(),
            _ => Vec::new(),
        }
    }

    pub fn has_word_within(&self, value: &Json) -> bool {
        self.words_in(value)
            .iter()
            .any(|word| self.has_written_word(word))
    }

    /// The operation that has first written the text, and the place in it.
    pub fn written_at(&self, text: &str) -> Option<(usize, usize)> {
        if !self.has_sent(text) {
            return None;
        }
        let mut operations = self.operations.iter().enumerate();
        operations.find_map(|(at, operation)| Some((at, positions(&operation.text, text).next()?)))
    }
}
