//! The updates of lists and registers, and what a read after the recovery owes to them.

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;
use serde_json::json;

use crate::check::report::Finding;
use crate::check::steps::{self, Change, Key};
use crate::check::words::Moment;
use crate::history::CallId;
use crate::{Op, OpType, Value};

#[derive(Default)]
pub(super) struct Keys {
    pub order: Order,
    /// Each key's updates that have not failed, in the order of their starts.
    updates: BTreeMap<Key, Vec<Update>>,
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
        let op = &*steps::unpacked(op);
        if op.kind == OpType::Invoke {
            let updates = steps::updates(op).into_iter();
            let keys = updates.map(|it| self.begin(call, op, it)).collect();
            self.open.insert(call.number, Open { keys, owed_before });
            return None;
        }
        let open = self.open.remove(&call.number)?;
        open.keys.iter().for_each(|key| self.end(call, op, key));
        steps::readings_of(op).iter().find_map(|reading| {
            let written = self.updates.range(reading.keys.clone()).map(|(key, _)| key);
            let keys = Vec::from_iter(written.filter(|it| !open.keys.contains(it)).cloned());
            let mut read = |key| self.read(op, key, reading.value(key), open.owed_before);
            keys.iter().find_map(&mut read)
        })
    }

    fn begin(&mut self, call: CallId, op: &Op, (key, change): (Key, Change)) -> Key {
        self.updates.entry(key.clone()).or_default().push(Update {
            call,
            value: match change {
                Change::Write(value) => value,
                Change::Add(element) => Some(element),
                Change::Expiry => None,
            },
            is_append: matches!(change, Change::Add(_)),
            began: op.index,
            ended: None,
            is_acknowledged: false,
            is_seen: false,
        });
        key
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

    fn read(
        &mut self,
        op: &Op,
        key: &Key,
        value: &Value,
        owed_before: Option<i64>,
    ) -> Option<Finding> {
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
            None => format!("the delete of {key}"),
            Some(element) if lost.is_append => format!("the append of {element} to {key}"),
            Some(written) => format!("the write of {written} to {key}"),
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
