//! Counts the values that clients observed. Checkers need observations to detect a violation.
//!
//! An *observation* is a returned value that an update could have changed. A register read or a
//! read in a transaction is one observation. A read of a set or list counts as one observation per
//! element. A declined acquire or compare-and-set is also an observation, since it reveals the
//! store's state.

use super::availability::is_served;
use crate::history::value::MicroF;
use crate::{Op, OpType, Value};

/// Functions that change the store without revealing its state.
const UPDATES: &[&str] = &[
    "add",
    "append",
    "assign",
    "batch",
    "broadcast",
    "flush",
    "maintain",
    "reopen",
    "decrement",
    "delete",
    "enqueue",
    "inc",
    "pay",
    "increment",
    "insert",
    "open",
    "overwrite",
    "push",
    "put",
    "put-with-ttl",
    "release",
    "remove",
    "send",
    "subscribe",
    "transfer",
    "write",
];

/// Functions that change nothing.
const READS: &[&str] = &[
    "breaker", "contains", "get", "inspect", "poll", "read", "revision", "rewind", "scan", "watch",
];

/// Functions that are not reads, but that put no data into the store.
const STORE_NOTHING: &[&str] = &[
    "assign",
    "crash",
    "delete-min",
    "dequeue",
    "drain",
    "etcd/compact",
    "etcd/defragment",
    "etcd/lease-grant",
    "etcd/range",
    "flush",
    "maintain",
    "open",
    "pop",
    "release",
    "reopen",
    "subscribe",
];

/// Counts observations for one model's functions.
#[derive(Debug, Clone, Copy, Default)]
pub struct Observer {
    /// The model has no reads, so acknowledgments count as observations.
    has_no_reads: bool,
    /// The model has no updates, so reads are observations from the very start.
    has_no_updates: bool,
}

/// The observations and updates in one completion.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Seen {
    pub observations: u64,
    /// Whether the store accepted an update.
    pub is_update: bool,
}

/// What the name of a function says about its calls.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Effect {
    Updates,
    Reads,
    MayBeDeclined,
    Other,
}

impl Effect {
    pub fn of(f: &str) -> Effect {
        match f {
            "acquire" | "cas" | "put-if-absent" => Effect::MayBeDeclined,
            _ if UPDATES.contains(&f) => Effect::Updates,
            _ if READS.contains(&f) => Effect::Reads,
            _ => Effect::Other,
        }
    }
}

impl Observer {
    pub fn of(functions: &[&str]) -> Observer {
        Observer {
            has_no_reads: functions.iter().all(|f| UPDATES.contains(f)),
            has_no_updates: functions.iter().all(|f| READS.contains(f)),
        }
    }

    /// Whether the operation queries state that an update could have changed.
    pub fn asks(self, op: &Op) -> bool {
        match of_transaction(&op.value).filter(|_| !has_rows(op)) {
            Some((reads, _)) => reads > 0,
            None => self.has_no_reads || !UPDATES.contains(&op.f.as_ref()),
        }
    }

    /// Whether the call is one that a store could lose. In a model without updates, any is.
    pub(crate) fn is_update(self, op: &Op) -> bool {
        let f = op.f.as_ref();
        match of_transaction(&op.value).filter(|_| matches!(f, "txn" | "poll")) {
            Some((_, writes)) => writes > 0,
            None => self.has_no_updates || !READS.contains(&f) && !STORE_NOTHING.contains(&f),
        }
    }

    pub fn seen(self, op: &Op) -> Seen {
        self.seen_with(op, Effect::of(&op.f))
    }

    #[inline(always)]
    pub(super) fn seen_with(self, op: &Op, effect: Effect) -> Seen {
        if op.kind != OpType::Ok {
            let may_be_granted = effect == Effect::MayBeDeclined;
            let is_declined = op.kind == OpType::Fail && is_served(op);
            return Seen {
                observations: u64::from(may_be_granted && is_declined),
                is_update: false,
            };
        }
        if matches!(op.value, Value::List(_) | Value::Packed(_))
            && !has_rows(op)
            && let Some((reads, writes)) = of_transaction(&op.value)
        {
            return Seen {
                observations: reads,
                is_update: writes > 0,
            };
        }
        let is_update = effect == Effect::Updates;
        Seen {
            observations: if is_update && !self.has_no_reads {
                0
            } else {
                op.value
                    .as_items()
                    .map_or(1, |items| elements(op, items).max(1)) as u64
            },
            is_update: self.has_no_updates || effect != Effect::Reads,
        }
    }
}

/// The rows of a read, such as `["ann" 5]`, are no steps of a transaction.
fn has_rows(op: &Op) -> bool {
    op.f == "read" || op.f == "scan"
}

/// Whether an answer has more than what an empty store says.
pub(crate) fn shows_data(answer: &Value) -> bool {
    match answer {
        Value::Nil | Value::Bool(false) | Value::Int(0) => false,
        Value::Str(text) => !text.is_empty(),
        Value::Packed(steps) => shows_data(&steps.unpacked()),
        Value::List(steps) if of_transaction(answer).is_some() => {
            let mut results = steps.iter().filter_map(|it| it.as_items()?.last());
            results.any(shows_data)
        }
        Value::List(items) | Value::Set(items) => items.iter().any(|it| !it.is_nil()),
        Value::Map(entries) => entries.iter().any(|(_, it)| shows_data(it)),
        _ => true,
    }
}

/// The number of elements in a result. A part of a watch's stream counts once for each event.
fn elements(op: &Op, items: &[Value]) -> usize {
    let events = |item: &Value| Some(item.get("events")?.as_items()?.len());
    match op.f.as_ref() {
        "watch" | "rewind" => items.iter().map(|item| events(item).unwrap_or(1)).sum(),
        _ => items.len(),
    }
}

/// Tells whether reads return stored data: nothing, always the same, or different values.
#[derive(Debug, Default)]
pub(super) enum Variety {
    #[default]
    Nothing,
    Always(Value),
    Several,
}

impl Variety {
    pub(super) fn note(&mut self, op: &Op) {
        if matches!(self, Variety::Several) || op.kind != OpType::Ok || op.f != "read" {
            return;
        }
        let values = op.value.as_items();
        let values = values.unwrap_or(std::slice::from_ref(&op.value));
        for value in values.iter().filter(|value| !value.is_nil()) {
            match self {
                Variety::Nothing => *self = Variety::Always(value.clone()),
                Variety::Always(first) if first == value => {}
                _ => return *self = Variety::Several,
            }
        }
    }

    pub(super) fn count(&self) -> u8 {
        match self {
            Variety::Nothing => 0,
            Variety::Always(_) => 1,
            Variety::Several => 2,
        }
    }
}

/// Counts the reads and writes in a list of micro-operations.
fn of_transaction(value: &Value) -> Option<(u64, u64)> {
    let (reads, all) = match value {
        Value::Packed(packed) => {
            let ops = packed.as_slice();
            let reads = ops.iter().filter(|op| op.f == MicroF::Read);
            (reads.count(), ops.len())
        }
        Value::List(ops) => {
            let is_read = |name: &str| matches!(name, "r" | "read" | "scan" | "poll");
            let f = |op: &Value| op.as_items()?.first()?.as_name().map(is_read);
            let are_reads = ops.iter().map(f).collect::<Option<Vec<bool>>>()?;
            if are_reads.is_empty() {
                return None;
            }
            let reads = are_reads.iter().filter(|is_read| **is_read);
            (reads.count(), are_reads.len())
        }
        _ => return None,
    };
    Some((reads as u64, (all - reads) as u64))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::recording::{Recording, ints};

    fn seen(functions: &[&str], f: &'static str, value: Value) -> (u64, bool) {
        let mut recording = Recording::default();
        let seen = Observer::of(functions).seen(recording.ok(0, f, value));
        (seen.observations, seen.is_update)
    }

    #[test]
    fn an_observation_is_a_value_that_an_update_may_have_changed() {
        let register = &["read", "write", "cas"][..];
        assert_eq!(seen(register, "write", 1.into()), (0, true));
        assert_eq!(seen(register, "read", 1.into()), (1, false));
        assert_eq!(seen(register, "cas", ints(&[1, 2])), (2, true));
        assert_eq!(seen(&["add", "read"], "read", ints(&[1, 2, 3])), (3, false));
        assert_eq!(seen(&["add", "read"], "read", ints(&[])), (1, false));
        let part = Value::Map(vec![(Value::keyword("events"), ints(&[1, 2, 3]))]);
        let events = Value::List(vec![part, ints(&[4, 4])]);
        assert_eq!(seen(&["write", "watch"], "watch", events), (4, false));
    }

    #[test]
    fn acknowledgments_count_if_the_model_has_no_reads() {
        assert_eq!(seen(&["insert"], "insert", 1.into()), (1, true));
        assert_eq!(seen(&["generate"], "generate", 1.into()), (1, true));
        assert_eq!(seen(&["inspect"], "inspect", 1.into()), (1, true));
    }

    #[test]
    fn a_declined_acquire_is_an_observation() {
        let mut recording = Recording::default();
        let refused = recording.fail(0, "acquire", Value::Nil);
        let observer = Observer::of(&["acquire", "release"]);
        refused.error = Some(Value::List(vec![Value::str("unavailable")]));
        assert_eq!(observer.seen(refused).observations, 0);
        refused.error = Some(Value::List(vec![Value::str("declined")]));
        assert_eq!(observer.seen(refused).observations, 1);
    }

    #[test]
    fn transactions_observe_what_they_read() {
        let micro = |f: &str| Value::List(vec![Value::str(f), 1.into(), 2.into()]);
        let txn = |fs: &[&str]| Value::List(fs.iter().map(|f| micro(f)).collect());
        assert_eq!(seen(&["txn"], "txn", txn(&["r", "w", "r"])), (2, true));
        assert_eq!(seen(&["txn"], "txn", txn(&["append"])), (0, true));
        assert_eq!(seen(&["txn"], "txn", txn(&["r"])), (1, false));
    }
}
