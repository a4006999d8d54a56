//! The updates of lists and registers, and what a read after the recovery owes to them.

use rustc_hash::FxHashMap;
use serde_json::json;

use super::steps::{Key, Step, steps};
use crate::check::report::Finding;
use crate::check::words::Moment;
use crate::history::CallId;
use crate::{Op, OpType, Value};

#[derive(Default)]
pub(super) struct Keys {
    pub order: Order,
    /// Each key's updates that have not failed, in the order of their starts.
    updates: FxHashMap<Key, Vec<Update>>,
    open: FxHashMap<usize, Open>,
}

/// When a write must replace one that was acknowledged before it began.
#[derive(Default, Clone, Copy)]
pub(super) enum Order {
    /// If one client made both. Replicas may settle the order of others in any way.
    Session,
    /// Also once a read has shown it, since a single node does not go back.
    #[default]
    Seen,
    RealTime,
}

struct Open {
    keys: Vec<Key>,
    owed_before: Option<i64>,
}

struct Update {
    call: CallId,
    /// `None` for a delete.
    value: Option<i64>,
    is_append: bool,
    began: u64,
    ended: Option<Moment>,
    is_acknowledged: bool,
    is_seen: bool,
}

impl Keys {
    pub fn in_order(order: Order) -> Keys {
        Keys {
            order,
            ..Keys::default()
        }
    }

    pub fn take(&mut self, call: CallId, op: &Op, owed_before: Option<i64>) -> Option<Finding> {
        let unpacked = matches!(op.value, Value::Packed(_)).then(|| op.value.clone().unpacked());
        let steps = steps(op, unpacked.as_ref().unwrap_or(&op.value));
        if op.kind == OpType::Invoke {
            let updates = steps.iter().filter(|it| !it.is_read());
            let keys = updates.map(|it| self.begin(call, op, it)).collect();
            self.open.insert(call.number, Open { keys, owed_before });
            return None;
        }
        let open = self.open.remove(&call.number)?;
        open.keys.iter().for_each(|key| self.end(call, op, key));
        let is_plain_read =
            |it: &&Step| op.kind == OpType::Ok && it.is_read() && !open.keys.contains(&it.key);
        let mut reads = steps.iter().filter(is_plain_read);
        reads.find_map(|it| self.read(op, it, open.owed_before))
    }

    fn begin(&mut self, call: CallId, op: &Op, step: &Step) -> Key {
        let updates = self.updates.entry(step.key.clone()).or_default();
        updates.push(Update {
            call,
            value: step.value.as_int(),
            is_append: step.f == "append",
            began: op.index,
            ended: None,
            is_acknowledged: false,
            is_seen: false,
        });
        step.key.clone()
    }

    fn end(&mut self, call: CallId, op: &Op, key: &Key) {
        let is_open = |it: &Update| it.call.number == call.number && it.ended.is_none();
        let Some(updates) = self.updates.get_mut(key) else {
            return;
        };
        let Some(at) = updates.iter().rposition(is_open) else {
            return;
        };
        if op.kind == OpType::Fail {
            updates.remove(at);
        } else {
            updates[at].ended = Some(Moment::of(op));
            updates[at].is_acknowledged = op.kind == OpType::Ok;
        }
    }

    fn read(&mut self, op: &Op, step: &Step, owed_before: Option<i64>) -> Option<Finding> {
        let Step { key, value, .. } = step;
        let updates = self.updates.get_mut(key)?;
        if let Some(found) = value.as_int()
            && let Some(seen) = updates.iter_mut().rfind(|it| it.value == Some(found))
        {
            seen.is_seen = true;
        }
        let owed_before = owed_before?;
        let mut owed = updates.iter().rev().filter(|it| it.is_owed(owed_before));
        let lost = if let Some(list) = value.as_items() {
            owed.find(|it| it.is_missing_from(list, updates))?
        } else {
            let sources = Vec::from_iter(updates.iter().filter(|it| it.value == value.as_int()));
            // A value that nobody wrote is an anomaly of its own.
            if sources.is_empty() && !value.is_nil() {
                return None;
            }
            owed.find(|it| sources.iter().all(|source| it.replaces(source, self.order)))?
        };
        let what = match lost.value {
            None => format!("the delete of key {key}"),
            Some(element) if lost.is_append => format!("the append of {element} to key {key}"),
            Some(written) => format!("the write of {written} to key {key}"),
        };
        let is_empty = value.is_nil() || value.as_items().is_some_and(<[Value]>::is_empty);
        let found = match value {
            _ if is_empty => "found nothing".to_owned(),
            Value::Int(older) => format!("found the older value {older}"),
            _ => "lacked it".to_owned(),
        };
        let acknowledged = lost.ended?;
        let summary = format!(
            "{what} was acknowledged {acknowledged}, but a read after the recovery {found}"
        );
        let finding = Finding::new(
            "lost-write",
            summary,
            &[acknowledged, Moment::of(op)],
            json!({ "key": key.number() }),
        );
        Some(finding.with_note(op.index, None, &format!("lacks {what}")))
    }
}

impl Update {
    fn is_owed(&self, before_ns: i64) -> bool {
        let ended_ns = self.ended.and_then(|it| it.time);
        self.is_acknowledged && ended_ns.is_some_and(|it| it < before_ns)
    }

    fn precedes(&self, other: &Update) -> bool {
        self.ended.is_some_and(|it| it.index < other.began)
    }

    /// Weak isolation lets one of two concurrent appends replace the other.
    fn is_missing_from(&self, list: &[Value], all: &[Update]) -> bool {
        let is_apart = |it: &Update| {
            it.call.number == self.call.number || it.precedes(self) || self.precedes(it)
        };
        let is_there = list.iter().any(|it| it.as_int() == self.value);
        list.is_empty() || !is_there && all.iter().all(is_apart)
    }

    fn replaces(&self, other: &Update, order: Order) -> bool {
        let is_ordered = match order {
            Order::RealTime => true,
            _ if self.call.process == other.call.process => true,
            Order::Seen => self.is_seen,
            Order::Session => false,
        };
        is_ordered && other.is_acknowledged && other.precedes(self)
    }
}
