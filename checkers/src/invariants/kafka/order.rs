//! Orders each key's messages, and finds conflicting offsets, lost messages and dirty reads.

use std::collections::BTreeMap;

use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::json;

use super::Found;
use super::history::{Entry, History};
use crate::OpType;
use crate::check::attempts::Origin;
use crate::check::budget::{Exhausted, Meter};
use crate::check::report::{Basis, Finding};
use crate::check::words::{self, Moment};
use crate::history::intern::ValueId;

#[derive(Debug, Default)]
pub(super) struct Orders {
    /// The distinct values seen at each offset of each key.
    logs: BTreeMap<ValueId, BTreeMap<i64, Vec<ValueId>>>,
    /// Each key's values by position. `positions` is the inverse.
    pub by_position: BTreeMap<ValueId, Vec<ValueId>>,
    positions: FxHashMap<Entry, u32>,
    /// For each message, its first send that did not fail. If all sends failed, the last send.
    pub writers: FxHashMap<Entry, u32>,
    /// Messages returned by successful polls.
    read: FxHashSet<Entry>,
    /// Messages that no poll returned, although a later message was polled.
    skipped: FxHashSet<Entry>,
    /// Whether each operation is known to have taken effect.
    pub committed: Vec<bool>,
}

impl Orders {
    pub fn new(history: &History, meter: &mut Meter) -> Result<Orders, Exhausted> {
        let mut orders = Orders::default();
        for (number, done) in (0..).zip(&history.done) {
            for message in &done.messages {
                meter.step(0)?;
                let entry = (message.key, message.value);
                if !message.is_polled {
                    let writer = orders.writers.entry(entry).or_insert(number);
                    if history.done[*writer as usize].kind == OpType::Fail {
                        *writer = number;
                    }
                } else if done.kind == OpType::Ok {
                    orders.read.insert(entry);
                }
            }
        }
        for done in &history.done {
            let mut sent = done.messages.iter().filter(|message| !message.is_polled);
            let is_seen = sent.any(|message| orders.read.contains(&(message.key, message.value)));
            let is_committed = done.kind == OpType::Ok || (done.kind == OpType::Info && is_seen);
            orders.committed.push(is_committed);
            for message in &done.messages {
                meter.step(0)?;
                if let Some(offset) = message.offset.filter(|_| message.is_polled || is_committed) {
                    let log = orders.logs.entry(message.key).or_default();
                    let values = log.entry(offset).or_default();
                    if !values.contains(&message.value) {
                        values.push(message.value);
                    }
                }
            }
        }
        for (key, log) in &orders.logs {
            let by_position = orders.by_position.entry(*key).or_default();
            for value in log.values().flatten() {
                // A duplicated value keeps its first position.
                let next = by_position.len() as u32;
                if *orders.positions.entry((*key, *value)).or_insert(next) == next {
                    by_position.push(*value);
                }
            }
        }
        Ok(orders)
    }

    pub fn position(&self, key: ValueId, value: ValueId) -> Option<u32> {
        self.positions.get(&(key, value)).copied()
    }

    /// Finds offsets with several values, and values with several offsets.
    pub fn offsets(&self, history: &History, found: &mut Found) {
        for (key, log) in &self.logs {
            let mut places: BTreeMap<ValueId, Vec<i64>> = BTreeMap::new();
            for (offset, values) in log {
                for value in values {
                    places.entry(*value).or_default().push(*offset);
                }
                if values.len() > 1 {
                    found.add("inconsistent-offsets", || {
                        let pairs = values.iter().map(|value| (*offset, *value));
                        let ends = sightings(history, *key, pairs);
                        let texts = values.iter().map(|value| history.value_text(*value));
                        let texts: Vec<String> = texts.collect();
                        let key = history.key_text(*key);
                        let summary = format!(
                            "offset {offset} of key {key} held different messages: {}",
                            words::list(&texts)
                        );
                        let details = json!({ "key": key, "offset": offset, "values": texts });
                        Finding::new("inconsistent-offsets", summary, &ends, details)
                            .with_title("Diverging logs")
                            .with_all_wrong()
                    });
                }
            }
            for (value, offsets) in places.iter().filter(|(_, offsets)| offsets.len() > 1) {
                found.add("duplicate", || {
                    let pairs = offsets.iter().map(|offset| (*offset, *value));
                    let ends = sightings(history, *key, pairs);
                    let listed: Vec<String> = offsets.iter().map(i64::to_string).collect();
                    let (key, value) = (history.key_text(*key), history.value_text(*value));
                    let summary = format!(
                        "message {value} appears in key {key} at offsets {}",
                        words::list(&listed)
                    );
                    let details = json!({ "key": key, "value": value, "offsets": offsets });
                    Finding::new("duplicate", summary, &ends, details)
                        .with_title("Duplicate message")
                });
            }
        }
    }

    /// Finds committed messages that were never polled, although a later message was.
    pub fn lost(
        &mut self,
        history: &History,
        found: &mut Found,
        meter: &mut Meter,
    ) -> Result<(), Exhausted> {
        let mut last: FxHashMap<ValueId, (u32, u32)> = FxHashMap::default();
        for (number, done) in (0..).zip(&history.done) {
            let polled = done.messages.iter().filter(|message| message.is_polled);
            for message in polled.filter(|_| done.kind == OpType::Ok) {
                meter.step(0)?;
                if let Some(position) = self.position(message.key, message.value) {
                    let known = last.entry(message.key).or_insert((position, number));
                    if position > known.0 {
                        *known = (position, number);
                    }
                }
            }
        }
        let mut unseen = 0;
        for (key, values) in &self.by_position {
            for (position, value) in (0..).zip(values) {
                meter.step(0)?;
                let entry = (*key, *value);
                let writer = self.writers.get(&entry).copied();
                let Some(writer) = writer.filter(|writer| self.committed[*writer as usize]) else {
                    continue;
                };
                let is_read = self.read.contains(&entry);
                let reader = last.get(key).filter(|(until, _)| position < *until);
                let Some((_, reader)) = reader.filter(|_| !is_read) else {
                    unseen += u64::from(!is_read);
                    continue;
                };
                self.skipped.insert(entry);
                let ends = [writer, *reader].map(|done| history.done[done as usize].end);
                found.add("lost-write", || {
                    let (key, value) = (history.key_text(*key), history.value_text(*value));
                    let summary = format!(
                        "message {value} was committed to key {key}, but no poll returned it, \
                         though a later message was polled"
                    );
                    let details = json!({ "key": key, "value": value, "position": position });
                    Finding::new("lost-write", summary, &ends, details)
                        .with_title("Lost write")
                        .resting_on(Basis::NeverReturned)
                });
            }
        }
        found.count("unseen", unseen);
        Ok(())
    }

    /// Whether [`Self::lost`] has reported the message.
    pub fn is_skipped(&self, entry: Entry) -> bool {
        self.skipped.contains(&entry)
    }

    /// Finds polls that returned an invalid message. A message is invalid if it was never sent, if
    /// its send failed, or if the polling transaction sent it.
    pub fn dirty(
        &self,
        history: &History,
        found: &mut Found,
        meter: &mut Meter,
    ) -> Result<(), Exhausted> {
        for (number, done) in (0..).zip(&history.done) {
            let polled = done.messages.iter().filter(|message| message.is_polled);
            for message in polled.filter(|_| done.kind == OpType::Ok) {
                meter.step(0)?;
                let entry = (message.key, message.value);
                let origin = history.attempts.origin(entry, done.end.index);
                let is_own = self.writers.get(&entry) == Some(&number);
                let (anomaly, what, end) = match origin {
                    _ if is_own => {
                        let what = "which the same transaction had sent but not yet committed";
                        ("precommitted-read", what.to_owned(), None)
                    }
                    Origin::Write => continue,
                    Origin::Refused(refusal) => (
                        "G1a",
                        format!("though the send {refusal}"),
                        Some(refusal.end),
                    ),
                    // A history with only consumers does not show which messages were sent.
                    Origin::Nobody if self.writers.is_empty() => continue,
                    Origin::Nobody => {
                        let what = "but no client had sent it";
                        ("thin-air-read", what.to_owned(), None)
                    }
                };
                found.add(anomaly, || {
                    let key = history.key_text(message.key);
                    let value = history.value_text(message.value);
                    let summary = format!(
                        "process {} polled {value} from key {key}, {what}",
                        done.process
                    );
                    let title =
                        if is_own || end.is_some() { "Dirty read" } else { "Value never written" };
                    let details = json!({ "key": key, "value": value });
                    let ends: Vec<Moment> = end.into_iter().chain([done.end]).collect();
                    Finding::new(anomaly, summary, &ends, details).with_title(title)
                });
            }
        }
        Ok(())
    }
}

/// Finds the first operation that reported each `(offset, value)` pair. Stops after two pairs.
fn sightings(
    history: &History,
    key: ValueId,
    pairs: impl Iterator<Item = (i64, ValueId)>,
) -> Vec<Moment> {
    let first = |(offset, value)| {
        history.done.iter().find(|done| {
            done.messages
                .iter()
                .any(|m| (m.key, m.offset, m.value) == (key, Some(offset), value))
        })
    };
    let mut ends: Vec<Moment> = pairs
        .take(2)
        .filter_map(first)
        .map(|done| done.end)
        .collect();
    ends.dedup();
    ends
}
