//! Finds a write that every node has shown, and that every node has lacked afterwards.
//!
//! A store that may lose the writes which have not spread yet must keep such a write. One node that
//! lacks it proves nothing, since that node may be catching up.

use std::collections::BTreeMap;

use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::json;

use super::LOST_REPLICATED_WRITE;
use crate::check::report::Finding;
use crate::check::steps::{self, Change, Key};
use crate::check::words::Moment;
use crate::history::CallId;
use crate::{Op, OpType, Value};

/// So many values of one register or counter are followed until all nodes have shown them.
const FOLLOWED_MAX: usize = 64;

pub(super) struct Copies {
    kind: Kind,
    /// A bit for each node.
    all: u64,
    nodes: Vec<String>,
    objects: BTreeMap<Key, Object>,
    /// The start of each open call.
    open: FxHashMap<usize, u64>,
}

#[derive(Clone, Copy, PartialEq)]
enum Kind {
    Registers,
    Collections,
    Counters,
}

#[derive(Default)]
struct Object {
    /// Those of a register that have not failed, by value. Nil is that of a delete.
    writes: FxHashMap<Option<i64>, Vec<Write>>,
    items: BTreeMap<i64, Item>,
}

struct Write {
    call: Option<usize>,
    began: u64,
    /// `u64::MAX` unless it was acknowledged.
    ended: u64,
}

/// A value of a register or counter, or an element of a collection.
#[derive(Default)]
struct Item {
    /// When its write began, in a register.
    began: u64,
    /// The nodes that have shown it, and those whose last read since then has lacked it.
    shown_by: u64,
    lacked_by: u64,
    /// The read with which all nodes had shown it, and the one with which all had lacked it.
    replicated: Option<Moment>,
    lost: Option<Moment>,
}

/// A read that has succeeded.
#[derive(Clone, Copy)]
struct Read<'a> {
    value: &'a Value,
    node: u64,
    began: u64,
    ended: Moment,
}

impl Copies {
    /// `None` if the model's reads do not show single writes.
    pub fn of(model: &str, nodes: i64) -> Option<Copies> {
        let kind = match model {
            "register" | "cas-register" | "rw-register" | "rw-range" => Kind::Registers,
            "eventual-register" | "expiring-kv" => Kind::Registers,
            "set" | "list-append" => Kind::Collections,
            "counter-bounds" | "monotonic" | "payments" => Kind::Counters,
            _ => return None,
        };
        Some(Copies {
            kind,
            all: 1_u64.checked_shl(u32::try_from(nodes).ok()?)? - 1,
            nodes: Vec::new(),
            objects: BTreeMap::new(),
            open: FxHashMap::default(),
        })
    }

    pub fn take(&mut self, call: CallId, op: &Op) {
        let began = if op.kind == OpType::Invoke {
            self.open.insert(call.number, op.index);
            op.index
        } else {
            self.open.remove(&call.number).unwrap_or_default()
        };
        let node = self.bit_of(op);
        let op = &*steps::unpacked(op);
        let updates = steps::updates(op);
        for (key, change) in &updates {
            let object = self.objects.entry(key.clone()).or_default();
            object.note_write(call, op, *change);
        }
        for reading in steps::readings_of(op) {
            for (key, object) in self.objects.range_mut(reading.keys.clone()) {
                let read = Read {
                    value: reading.value(key),
                    node,
                    began,
                    ended: Moment::of(op),
                };
                if !updates.iter().any(|(own, _)| own == key) {
                    object.note_read(self.kind, self.all, read);
                }
            }
        }
    }

    fn bit_of(&mut self, op: &Op) -> u64 {
        let Some(name) = op.node.as_deref() else {
            return 0;
        };
        let position = self.nodes.iter().position(|it| it == name);
        if position.is_none() {
            self.nodes.push(name.to_owned());
        }
        let position = position.unwrap_or(self.nodes.len() - 1);
        1_u64.checked_shl(position as u32).unwrap_or(0)
    }

    /// The earliest loss.
    pub fn loss(self) -> Option<Finding> {
        let items = self.objects.iter().flat_map(|(key, object)| {
            let items = object.items.iter();
            items.filter_map(move |(value, it)| Some((it.lost?, it.replicated?, key, value)))
        });
        let (lost, replicated, key, value) = items.min_by_key(|(lost, ..)| lost.index)?;
        let summary = format!(
            "every node had shown {value} in {key} {replicated}, and every node lacked it \
             {lost}. The store may lose only writes that have not reached all nodes"
        );
        let events = [replicated, lost];
        let finding = Finding::new(LOST_REPLICATED_WRITE, summary, &events, json!({}));
        Some(finding.with_note(lost.index, None, &format!("lacks {value}")))
    }
}

impl Object {
    fn note_write(&mut self, call: CallId, op: &Op, change: Change) {
        let write = |call| Write {
            call,
            began: op.index,
            ended: u64::MAX,
        };
        let value = match change {
            Change::Write(value) => value,
            Change::Expiry => return self.writes.entry(None).or_default().push(write(None)),
            Change::Add(_) => return,
        };
        let writes = self.writes.entry(value).or_default();
        let own = writes.iter().rposition(|it| it.call == Some(call.number));
        match (op.kind, own) {
            (OpType::Invoke, None) => writes.push(write(Some(call.number))),
            (OpType::Ok, Some(own)) => writes[own].ended = op.index,
            (OpType::Fail, Some(own)) => _ = writes.remove(own),
            _ => {}
        }
    }

    fn note_read(&mut self, kind: Kind, all: u64, read: Read<'_>) {
        let number = read.value.as_int();
        let sources = self.writes.get(&number).map_or(&[][..], Vec::as_slice);
        let began = sources.iter().map(|it| it.began).min().unwrap_or(0);
        let ended = sources.iter().map(|it| it.ended).max().unwrap_or(0);
        let elements = read.value.as_items().unwrap_or_default().iter();
        let shown = FxHashSet::from_iter(elements.filter_map(Value::as_int).chain(number));
        if kind == Kind::Collections || self.items.len() < FOLLOWED_MAX {
            for value in &shown {
                self.items.entry(*value).or_default().began = began;
            }
        }
        let mut newest = None;
        for (value, item) in &mut self.items {
            let (is_shown, is_lacked) = match kind {
                // A later write may have replaced it.
                Kind::Registers => (shown.contains(value), ended < item.began),
                Kind::Collections => (shown.contains(value), !shown.contains(value)),
                Kind::Counters => (number >= Some(*value), number.unwrap_or(0) < *value),
            };
            item.note(all, read, is_shown, is_lacked);
            if kind != Kind::Collections && item.replicated.is_some() {
                newest = newest.max(Some((item.began, *value)));
            }
        }
        // Whoever lacks an older value lacks the newest one too.
        (self.items).retain(|value, it| it.lost.is_some() || Some((it.began, *value)) >= newest);
    }
}

impl Item {
    fn note(&mut self, all: u64, read: Read<'_>, is_shown: bool, is_lacked: bool) {
        if is_shown {
            self.shown_by |= read.node;
            self.lost = None;
        }
        match self.replicated {
            None if self.shown_by == all => self.replicated = Some(read.ended),
            Some(since) if is_lacked && since.index < read.began => self.lacked_by |= read.node,
            _ => self.lacked_by &= !read.node,
        }
        if self.lacked_by == all {
            self.lost.get_or_insert(read.ended);
        }
    }
}
