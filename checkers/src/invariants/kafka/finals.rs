//! Finds acknowledged messages that a log no longer delivers at the end of a history.
//!
//! A poll may return any number of messages, so a missing message proves nothing until a consumer
//! has *caught up*: it has polled the key and got nothing.
//!
//! - A run's final polls start at the beginning of each log. Each node must deliver every message.
//! - In Jepsen's histories, consumers are assigned their keys again after the last send. Each
//!   message must have been delivered by then, to any consumer at any time.

use std::collections::BTreeMap;

use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::json;

use super::Found;
use super::history::{Done, Entry, History};
use super::order::Orders;
use crate::OpType;
use crate::check::budget::{Exhausted, Meter};
use crate::check::report::{Basis, Finding};
use crate::history::intern::ValueId;

/// What the consumers of one replica have received.
#[derive(Default)]
struct Delivered<'a> {
    messages: FxHashSet<Entry>,
    /// For each key, the last poll, if that poll returned none of its messages.
    caught_up: FxHashMap<ValueId, &'a Done>,
}

impl<'a> Delivered<'a> {
    fn add(&mut self, poll: &'a Done, keys: &[ValueId]) {
        self.caught_up.extend(keys.iter().map(|key| (*key, poll)));
        for message in poll.messages.iter().filter(|message| message.is_polled) {
            self.messages.insert((message.key, message.value));
            self.caught_up.remove(&message.key);
        }
    }
}

pub(super) fn judge(
    history: &History,
    orders: &Orders,
    found: &mut Found,
    meter: &mut Meter,
) -> Result<(), Exhausted> {
    let replicas = deliveries(history);
    let acknowledged = history.done.iter().filter(|done| done.kind == OpType::Ok);
    for send in acknowledged {
        for message in send.messages.iter().filter(|message| !message.is_polled) {
            meter.step(0)?;
            let entry = (message.key, message.value);
            let lacking = replicas.iter().filter(|it| !it.messages.contains(&entry));
            let mut polls = lacking.filter_map(|it| it.caught_up.get(&message.key));
            let poll = polls.find(|poll| poll.begun > send.end.index);
            if let Some(poll) = poll.filter(|_| !orders.is_skipped(entry)) {
                found.add("lost-write", || finding(history, entry, send, poll));
            }
        }
    }
    Ok(())
}

fn deliveries(history: &History) -> Vec<Delivered<'_>> {
    let polls = || history.done.iter().filter(|done| done.kind == OpType::Ok);
    let mut replicas: BTreeMap<ValueId, Delivered<'_>> = BTreeMap::new();
    for poll in polls() {
        if let Some(replica) = poll.final_on {
            replicas.entry(replica).or_default().add(poll, &poll.keys);
        }
    }
    if !replicas.is_empty() {
        return replicas.into_values().collect();
    }
    let sends = |done: &&Done| done.messages.iter().any(|message| !message.is_polled);
    let last_send = polls().rfind(sends).map_or(0, |done| done.end.index);
    let (mut all, mut assigned) = (Delivered::default(), FxHashMap::default());
    for done in polls() {
        match &done.consumes {
            Some(to) if !to.in_group && done.begun > last_send => {
                assigned.insert(done.process, &to.keys[..]);
            }
            Some(_) => drop(assigned.remove(&done.process)),
            None if done.polls => all.add(done, assigned.get(&done.process).unwrap_or(&&[][..])),
            None => {}
        }
    }
    vec![all]
}

fn finding(history: &History, (key, value): Entry, send: &Done, poll: &Done) -> Finding {
    let (key, value) = (history.key_text(key), history.value_text(value));
    let summary = format!(
        "message {value} was committed to key {key}, but the final polls reached the end of that \
         log without it"
    );
    let details = json!({ "key": key, "value": value });
    Finding::new("lost-write", summary, &[send.end, poll.end], details)
        .with_title("Lost write")
        .with_wrong([poll.end.index])
        .resting_on(Basis::NeverReturned)
}
