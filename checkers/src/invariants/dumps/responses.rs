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
