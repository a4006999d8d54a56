//! Finds an error that a store gives to all requests until it serves, and never afterwards.

use std::collections::BTreeMap;
use std::sync::Arc;

use rustc_hash::FxHashMap;
use serde_json::Value as Json;

use super::names::ERROR;
use super::responses::is_refusal;

const REFUSALS_MIN: usize = 8;

#[derive(Default)]
pub(super) struct Starts {
    /// For each node, the index of its first success since a fault last began or ended.
    serves_since: BTreeMap<String, u64>,
    has_served: bool,
    errors: FxHashMap<Arc<Json>, Seen>,
}

#[derive(Default, Clone, Copy)]
struct Seen {
    operations: usize,
    dumps: usize,
    while_serving: bool,
}

impl Starts {
    pub fn note_fault(&mut self) {
        self.serves_since.clear();
    }

    /// `span` has the indexes of the call's invocation and completion. `first` is the response to
    /// its first request, within the list that an operation has.
    pub fn note(&mut self, node: &str, span: [u64; 2], first: &Arc<Json>, is_dump: bool) {
        let since = self.serves_since.get(node).copied();
        if is_refusal(if is_dump { first } else { &first[0] }) {
            let seen = self.errors.entry(Arc::clone(first)).or_default();
            seen.while_serving |= since.is_some_and(|since| since < span[0]);
            *(if is_dump { &mut seen.dumps } else { &mut seen.operations }) += 1;
        } else if since.is_none() {
            self.has_served = true;
            self.serves_since.insert(node.to_owned(), span[1]);
        }
    }

    pub fn temporary_error(&self) -> Option<String> {
        let mut by_wording = BTreeMap::<String, (Seen, &str)>::new();
        for (response, seen) in &self.errors {
            let Some(error) = response.get(0).unwrap_or(response)[ERROR].as_str() else {
                continue;
            };
            let wording = error.replace(char::is_numeric, "");
            let (all, example) = by_wording
                .entry(wording)
                .or_insert((Seen::default(), error));
            *example = error.min(example);
            all.operations += seen.operations;
            all.dumps += seen.dumps;
            all.while_serving |= seen.while_serving;
        }
        let is_temporary = |(seen, _): &(Seen, &str)| {
            !seen.while_serving
                && seen.operations.min(seen.dumps) > 0
                && seen.operations + seen.dumps >= REFUSALS_MIN
        };
        let (_, error) = by_wording.into_values().find(is_temporary)?;
        self.has_served.then(|| error.to_owned())
    }
}
