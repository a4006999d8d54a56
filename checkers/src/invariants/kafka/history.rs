//! Sends and polls as they were recorded.

use rustc_hash::FxHashMap;

use crate::check::OpError;
use crate::check::attempts::Attempts;
use crate::check::words::Moment;
use crate::history::CallId;
use crate::history::events::Timeline;
use crate::history::intern::{Interner, ValueId};
use crate::{Op, OpType, Value};

const MICRO_OPS: &str = "micro-operations [:send key value], [:send key [offset value]] and \
                         [:poll {key [[offset value] …]}]";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Message {
    pub key: ValueId,
    pub value: ValueId,
    /// `None` if the send returned no offset.
    pub offset: Option<i64>,
    pub is_polled: bool,
}

/// A completed operation, with its messages in order.
#[derive(Debug)]
pub(super) struct Done {
    pub process: i64,
    pub kind: OpType,
    /// The index of the invocation.
    pub begun: u64,
    pub end: Moment,
    pub messages: Vec<Message>,
    /// Whether the operation has a poll, and the keys that the poll's result names.
    pub polls: bool,
    pub keys: Vec<ValueId>,
    /// For a final poll, its node.
    pub final_on: Option<ValueId>,
    pub consumes: Option<Consumes>,
}

/// A consumer's new subscription or assignment.
#[derive(Debug)]
pub(super) struct Consumes {
    pub keys: Vec<ValueId>,
    /// Whether the consumer is in a group. A group reassigns keys whenever its members change.
    pub in_group: bool,
}

#[derive(Debug, Default)]
pub(super) struct History {
    pub keys: Interner,
    pub values: Interner,
    pub done: Vec<Done>,
    /// The invocation index and messages of each pending call.
    invoked: FxHashMap<usize, (u64, Vec<Message>)>,
    pub attempts: Attempts<Entry>,
    pub timeline: Timeline,
    nodes: Interner,
}

pub(super) type Entry = (ValueId, ValueId);

impl History {
    pub fn take(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        let (messages, consumes) = match op.f.as_ref() {
            "subscribe" | "assign" => {
                let consumes = Consumes {
                    keys: self.keys_of(op)?,
                    in_group: op.f == "subscribe",
                };
                (Vec::new(), Some(consumes))
            }
            "crash" | "debug-topic-partitions" => (Vec::new(), None),
            _ => (self.messages(op)?, None),
        };
        if op.kind == OpType::Invoke {
            self.invoked.insert(call.number, (op.index, messages));
            return Ok(());
        }
        let (begun, invoked) = self.invoked.remove(&call.number).unwrap_or_default();
        // A completion may omit the invocation's messages.
        let messages = if messages.is_empty() { invoked } else { messages };
        for sent in messages.iter().filter(|message| !message.is_polled) {
            self.attempts.ended((sent.key, sent.value), begun, op);
        }
        let steps = op.value.as_items().unwrap_or_default().iter();
        let is_poll = |step: &&[Value]| step.first().and_then(Value::as_name) == Some("poll");
        let polls: Vec<&[Value]> = steps.filter_map(Value::as_items).filter(is_poll).collect();
        let mut keys = Vec::new();
        for poll in &polls {
            if let [_, Value::Map(logs)] = poll {
                keys.extend(logs.iter().map(|(key, _)| self.keys.intern(key)));
            }
        }
        let node = op
            .node
            .as_deref()
            .filter(|_| self.timeline.is_final_read(op));
        self.done.push(Done {
            process: call.process,
            kind: op.kind,
            begun,
            polls: !polls.is_empty(),
            keys,
            final_on: node.map(|node| self.nodes.intern(&Value::str(node))),
            end: Moment::of(op),
            messages,
            consumes,
        });
        Ok(())
    }

    /// Treats the messages of all pending calls as possibly sent.
    pub fn finish(&mut self) {
        for (begun, messages) in std::mem::take(&mut self.invoked).into_values() {
            for sent in messages.iter().filter(|message| !message.is_polled) {
                self.attempts.may_write((sent.key, sent.value), begun);
            }
        }
    }

    fn keys_of(&mut self, op: &Op) -> Result<Vec<ValueId>, OpError> {
        let keys = op
            .value
            .as_items()
            .ok_or_else(|| OpError::wrong_value(op, "a list of keys"))?;
        Ok(keys.iter().map(|key| self.keys.intern(key)).collect())
    }

    fn messages(&mut self, op: &Op) -> Result<Vec<Message>, OpError> {
        let wrong = |found: &Value| OpError::in_transaction(op, found, MICRO_OPS);
        let mut messages = Vec::new();
        let micro_ops = match &op.value {
            Value::Nil => &[],
            value => value.as_items().ok_or_else(|| wrong(value))?,
        };
        for micro_op in micro_ops {
            let items = micro_op.as_items().ok_or_else(|| wrong(micro_op))?;
            match (items.first().and_then(Value::as_name), items) {
                (Some("send"), [_, key, value]) => messages.push(self.message(key, value, false)),
                (Some("poll"), [_]) | (Some("poll"), [_, Value::Nil]) => {}
                (Some("poll"), [_, Value::Map(shown)]) => {
                    for (key, list) in shown {
                        for pair in list.as_items().ok_or_else(|| wrong(micro_op))? {
                            messages.push(self.message(key, pair, true));
                        }
                    }
                }
                _ => return Err(wrong(micro_op)),
            }
        }
        Ok(messages)
    }

    fn message(&mut self, key: &Value, value: &Value, is_polled: bool) -> Message {
        let (offset, value) = match value.as_items() {
            Some([Value::Int(offset), value]) => (Some(*offset), value),
            Some([Value::Nil, value]) => return self.message(key, value, is_polled),
            _ => (None, value),
        };
        Message {
            key: self.keys.intern(key),
            value: self.values.intern(value),
            offset,
            is_polled,
        }
    }

    pub fn sends(&self) -> usize {
        self.messages_of(OpType::Ok)
            .filter(|message| !message.is_polled)
            .count()
    }

    pub fn polls(&self) -> usize {
        self.messages_of(OpType::Ok)
            .filter(|message| message.is_polled)
            .count()
    }

    fn messages_of(&self, kind: OpType) -> impl Iterator<Item = &Message> {
        let done = self.done.iter().filter(move |done| done.kind == kind);
        done.flat_map(|done| &done.messages)
    }

    pub fn key_text(&self, key: ValueId) -> String {
        self.keys.value(key).to_string()
    }

    pub fn value_text(&self, value: ValueId) -> String {
        self.values.value(value).to_string()
    }
}
