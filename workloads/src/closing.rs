//! What the last calls of a run need to know about a call: how to repeat it with fresh keys, and
//! which elements it adds or shows.

use faultbench_checkers::Value;

use crate::call::key_value::KeyValueCall;
use crate::call::storage::StorageCall;
use crate::call::{Call, Step};

/// An element of a set, a message or an event, as `(key, value)`. A set has the key 0.
pub type Element = (i64, i64);

/// No built-in workload uses a key or an element this large. Fresh numbers still fit in 32 bits.
const FRESH_MIN: i64 = 1_000_000_000;
/// A workload's examples use keys and elements below this number.
const EXAMPLE_NUMBERS: i64 = 16;

impl Call {
    /// One of a workload's examples, moved to keys and elements that only round `n` uses.
    pub fn fresh(mut self, n: u64) -> Call {
        let by = FRESH_MIN + EXAMPLE_NUMBERS * n as i64;
        match &mut self {
            Call::Read { key: number }
            | Call::Write { key: number, .. }
            | Call::Cas { key: number, .. }
            | Call::Inc { key: number }
            | Call::Pay { key: number, .. }
            | Call::Put { key: number, .. }
            | Call::Watch { key: number }
            | Call::Delete { key: number }
            | Call::Rewind { key: number, .. }
            | Call::Send { key: number, .. }
            | Call::Poll { key: number }
            | Call::Acquire { lock: number }
            | Call::Release { lock: number }
            | Call::Add { element: number }
            | Call::Broadcast { element: number }
            | Call::Enqueue { element: number } => *number += by,
            Call::Txn { ops } => ops.iter_mut().for_each(|step| step.shift(by)),
            _ => {}
        }
        self
    }

    /// Whether a workload is still worth running with a client that lacks this call.
    pub fn is_optional(&self) -> bool {
        if let Call::KeyValue { call } = self {
            return call.is_optional();
        }
        matches!(
            self,
            Call::Cas { .. }
                | Call::Delete { .. }
                | Call::Rewind { .. }
                | Call::Revision
                | Call::Storage {
                    call: StorageCall::Maintain | StorageCall::Reopen
                }
        )
    }

    /// The element that this call adds, if reads may show it only after a while.
    pub fn publishes(&self) -> Option<Element> {
        match *self {
            Call::Broadcast { element } => Some((0, element)),
            Call::Send { key, message } => Some((key, message)),
            Call::Put { key, value } => Some((key, value)),
            _ => None,
        }
    }

    /// Whether this call returns only what its client has not received yet.
    pub fn is_stream(&self) -> bool {
        matches!(self, Call::Poll { .. } | Call::Watch { .. })
    }

    /// Whether this call reads the set or the stream that `element` belongs to.
    pub fn covers(&self, (of, _): Element) -> bool {
        match *self {
            Call::ReadSet => true,
            Call::Poll { key } => of == key || of == key.wrapping_add(1),
            Call::Watch { key } => of == key,
            _ => false,
        }
    }

    /// The reads of the keys that this update changes. Empty for a read, and for an update of data
    /// that the workload's final reads show as a whole.
    pub fn reads_back(&self) -> Vec<Call> {
        let read_of = |step: &Step| match *step {
            Step::Append { key, .. } => Some(Step::Read { key }),
            Step::Write { key, .. } | Step::Delete { key } => Some(Step::ReadRegister { key }),
            Step::Read { .. } | Step::ReadRegister { .. } | Step::Scan { .. } => None,
        };
        match self {
            Call::Write { key, .. }
            | Call::Cas { key, .. }
            | Call::Inc { key }
            | Call::Pay { key, .. } => vec![Call::Read { key: *key }],
            Call::KeyValue { call } if !call.is_read() => {
                let keys = call.key().into_iter().map(str::to_owned);
                keys.map(|key| KeyValueCall::Read { key }.into()).collect()
            }
            Call::Txn { ops } => {
                let reads = ops.iter().filter_map(read_of);
                reads.map(|read| Call::Txn { ops: vec![read] }).collect()
            }
            _ => Vec::new(),
        }
    }

    /// The elements in this call's result. The value of a register counts as one.
    pub fn shown(&self, result: &Value) -> Vec<Element> {
        let items = || result.as_items().unwrap_or_default().iter();
        match *self {
            Call::ReadSet => items().filter_map(|it| Some((0, it.as_int()?))).collect(),
            Call::Read { key } => Vec::from_iter(result.as_int().map(|value| (key, value))),
            Call::KeyValue { .. } => Vec::from_iter(result.as_int().map(|value| (0, value))),
            Call::Watch { key } => {
                let parts = items().filter_map(|part| part.get("events"));
                let lists = parts.chain([result]);
                lists.flat_map(|events| records(key, events)).collect()
            }
            Call::Poll { .. } => {
                let logs = items().filter_map(|step| match step.as_items()? {
                    [_, Value::Map(logs)] => Some(logs),
                    _ => None,
                });
                let logs = logs
                    .flatten()
                    .filter_map(|(key, log)| Some(records(key.as_name()?.parse().ok()?, log)));
                logs.flatten().collect()
            }
            _ => Vec::new(),
        }
    }
}

/// The elements in a list of `[position value]` pairs.
fn records(key: i64, pairs: &Value) -> impl Iterator<Item = Element> {
    let pairs = pairs.as_items().unwrap_or_default().iter();
    pairs.filter_map(move |pair| Some((key, pair.as_items()?.get(1)?.as_int()?)))
}

impl Step {
    fn shift(&mut self, by: i64) {
        match self {
            Step::Append { key, .. }
            | Step::Read { key }
            | Step::Write { key, .. }
            | Step::ReadRegister { key }
            | Step::Delete { key } => *key += by,
            Step::Scan { from, to } => (*from, *to) = (*from + by, *to + by),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::call::{ints, micro_op};

    #[test]
    fn final_updates_have_every_function_that_changes_something() {
        for kind in crate::WORKLOADS.iter().chain(crate::maelstrom::WORKLOADS) {
            let workload = (kind.build)();
            let updates = |calls: Vec<Call>| -> BTreeSet<&str> {
                let updates = calls.iter().filter(|call| !call.is_read());
                updates.map(Call::f).collect()
            };
            let (last, examples) = (workload.final_updates(7), workload.examples());
            assert_eq!(updates(last), updates(examples), "{}", kind.name);
        }
    }

    #[test]
    fn rounds_share_no_key() {
        let write = Call::Write { key: 0, value: 1 };
        let keys = [write.clone(), write.clone().fresh(0), write.fresh(1)].map(|call| call.key());
        assert!(keys[0] != keys[1] && keys[1] != keys[2]);
    }

    #[test]
    fn reads_show_what_updates_publish() {
        let log = Value::List(vec![ints(&[0, 5])]);
        let polled = micro_op("poll", &[Value::Map(vec![(Value::str("3"), log.clone())])]);
        let part = crate::watch::part(1, 0, 0, vec![ints(&[0, 5])]);
        for (update, read, result) in [
            (
                Call::Put { key: 3, value: 5 },
                Call::Watch { key: 3 },
                Value::List(vec![part]),
            ),
            (Call::Broadcast { element: 5 }, Call::ReadSet, ints(&[5])),
            (Call::Put { key: 3, value: 5 }, Call::Watch { key: 3 }, log),
            (
                Call::Send { key: 3, message: 5 },
                Call::Poll { key: 2 },
                polled,
            ),
        ] {
            let element = update.publishes().unwrap();
            assert!(read.covers(element));
            assert_eq!(read.shown(&result), [element]);
        }
    }
}
