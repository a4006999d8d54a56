//! Keeps each distinct response once, and tells refusals from other responses.

use std::sync::Arc;

use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::Value as Json;

use super::names::ERROR;
use crate::Value;
use crate::history::json;

/// Each read with its response. Equal ones are shared, since most of them repeat.
pub(super) type Reads = Vec<(Arc<str>, Arc<Json>)>;

#[derive(Default)]
pub(super) struct Responses {
    /// Whether each read has ever succeeded.
    pub reads: FxHashMap<Arc<str>, bool>,
    responses: FxHashSet<Arc<Json>>,
}

pub(super) fn response_to<'a>(reads: &'a Reads, read: &str) -> Option<&'a Json> {
    let found = reads.iter().find(|(own, _)| **own == *read);
    found.map(|(_, response)| &**response)
}

pub(super) fn is_refusal(response: &Json) -> bool {
    response
        .as_object()
        .is_some_and(|it| it.len() == 1 && it.contains_key(ERROR))
}

/// The first word of an error, if it is an HTTP status or a code such as `NOT_FOUND`.
pub(super) fn status_of(refusal: &Json) -> Option<&str> {
    let word = refusal[ERROR].as_str()?.split([' ', ':']).next()?;
    let is_code = word.len() >= 3 && word.chars().all(|c| c.is_ascii_uppercase() || c == '_');
    let is_http = word
        .parse()
        .is_ok_and(|code: u16| (400..600).contains(&code));
    (is_code || is_http).then_some(word)
}

/// Messages are not compared, since they may quote ids and times.
pub(super) fn are_same_refusal(one: &Json, other: &Json) -> bool {
    is_refusal(one)
        && is_refusal(other)
        && (status_of(one).zip(status_of(other))).is_none_or(|(one, other)| one == other)
}

pub(super) fn shows_nothing(response: &Json) -> bool {
    match response {
        Json::Array(items) => items.is_empty(),
        Json::Object(fields) => {
            is_refusal(response)
                || fields.get("body").is_some_and(shows_nothing)
                || fields.is_empty()
        }
        scalar => scalar.is_null() || scalar == "",
    }
}

/// The response to a transaction may list those of its steps.
pub(super) fn has_refusal(responses: &Json) -> bool {
    is_refusal(responses)
        || responses
            .as_array()
            .is_some_and(|it| it.iter().any(has_refusal))
}

impl Responses {
    pub fn shared(&mut self, response: &Value) -> Arc<Json> {
        let response = json::of(response);
        self.responses.get(&response).cloned().unwrap_or_else(|| {
            let response = Arc::new(response);
            self.responses.insert(Arc::clone(&response));
            response
        })
    }

    pub fn reads(&mut self, dump: &Value) -> Option<Reads> {
        let Value::Map(entries) = dump else {
            return None;
        };
        let read = |(read, response): &(Value, Value)| {
            let (read, response) = (read.as_name()?, self.shared(response));
            let read = self
                .reads
                .get_key_value(read)
                .map_or_else(|| read.into(), |it| Arc::clone(it.0));
            *self.reads.entry(Arc::clone(&read)).or_default() |= !is_refusal(&response);
            Some((read, response))
        };
        entries.iter().map(read).collect()
    }
}
