//! Watches: streams of events that are ordered, unique, complete and resumable.
//!
//! These are etcd's guarantees: events arrive in revision order, without duplicates or gaps, and a
//! resumed watch continues where it stopped. An event is *known* if an acknowledged update returned
//! its revision, or if any stream contains it. A delete counts as a write of nil.

mod real_time;
mod revisions;
mod streams;

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;
use serde_json::json;

use crate::check::attempts::{Attempts, Origin};
use crate::check::budget::{Budget, Exhausted};
use crate::check::kept::Kept;
use crate::check::report::{Finding, Report};
use crate::check::words::{self, Moment};
use crate::check::{Checker, OpError, keys};
use crate::history::CallId;
use crate::history::intern::{Interner, ValueId};
use crate::{Op, OpType, Value};
use real_time::Updates;
use revisions::Revisions;
use streams::{Event, Stream, Streams, Watcher};

pub const FUNCTIONS: &[&str] = &["write", "watch", "delete", "rewind", "revision"];

/// Checks watch event streams. Each key is one register. A successful `write` returns its value or
/// the pair `[value revision]`, and a successful `delete` its revision or nil. A `watch` or
/// `rewind` returns the events it saw, even if it ended in an error. `revision` returns that of the
/// store.
#[derive(Default)]
pub struct Watch {
    keys: Interner,
    values: Interner,
    /// The known events, by key and revision.
    known: BTreeMap<(ValueId, i64), Event>,
    streams: Streams,
    revisions: Revisions,
    updates: Updates,
    /// The attempted updates, indexed by key and value.
    attempts: Attempts<(ValueId, ValueId)>,
    /// How many updates of each key and value were attempted.
    times_written: BTreeMap<(ValueId, ValueId), u64>,
    writes: u64,
    deletes: u64,
}

type Found = Kept<&'static str, Finding>;

impl Watch {
    fn begin_update(&mut self, call: usize, op: &Op, key: ValueId) {
        let value = if op.f == "delete" { &Value::Nil } else { &op.value };
        let asked = (key, self.values.intern(value));
        self.attempts.begin(call, op, asked);
        self.updates.begin(call);
        *self.times_written.entry(asked).or_default() += 1;
    }

    /// Returns the revision of an acknowledged update, if it has one.
    fn end_update(&mut self, call: usize, op: &Op, key: ValueId) -> Result<Option<i64>, OpError> {
        let is_ok = op.kind == OpType::Ok;
        let (value, revision) = if op.f == "delete" {
            self.deletes += u64::from(is_ok);
            let has_revision = is_ok && !op.value.is_nil();
            (&Value::Nil, has_revision.then(|| revision(op)).transpose()?)
        } else {
            self.writes += u64::from(is_ok);
            // A pair is `[value revision]`, unless the client wrote that same pair as its value.
            let is_echo = self.attempts.asked(call) == Some((key, self.values.intern(&op.value)));
            match op.value.as_items() {
                Some([value, Value::Int(revision)]) if !is_echo => (value, Some(*revision)),
                _ => (&op.value, None),
            }
        };
        let (value, at) = (self.values.intern(value), Moment::of(op));
        let asked = self.attempts.asked(call).map_or(value, |(_, it)| it);
        self.attempts.end(call, op, (key, value));
        let revision = revision.filter(|_| is_ok);
        self.updates.end(call, op, key, asked, revision);
        if let Some(revision) = revision {
            let event = Event {
                revision,
                value,
                at,
            };
            self.known.entry((key, revision)).or_insert(event);
        }
        Ok(revision)
    }

    fn judge(&self, stream: &Stream, found: &mut Found, budget: &Budget) -> Result<(), Exhausted> {
        self.order(stream, found, budget)?;
        self.contents(stream, found, budget)?;
        self.gaps(stream, found, budget)
    }

    /// Finds events that are repeated, late, or from before the start of the watch.
    fn order(&self, stream: &Stream, found: &mut Found, budget: &Budget) -> Result<(), Exhausted> {
        let mut meter = budget.meter();
        let mut seen: FxHashMap<i64, Event> = FxHashMap::default();
        let mut previous: Option<Event> = None;
        for &event in &stream.events {
            meter.step(0)?;
            let mut add = |anomaly, events: &[Event], what| {
                found.add(anomaly, || self.finding(anomaly, stream, events, what));
            };
            let later = previous.replace(event);
            let later = later.filter(|previous| previous.revision > event.revision);
            let what = "though it had already seen";
            if let Some(same) = seen.insert(event.revision, event) {
                add("duplicate-event", &[same, event], what);
            } else if let Some(later) = later {
                add("out-of-order", &[later, event], what);
            } else if Some(event.revision) < stream.watcher.from() {
                add("out-of-order", &[event], "which is before its start");
            }
        }
        Ok(())
    }

    /// Compares each event with the updates and with the other streams.
    fn contents(
        &self,
        stream: &Stream,
        found: &mut Found,
        budget: &Budget,
    ) -> Result<(), Exhausted> {
        let (mut meter, key) = (budget.meter(), stream.key);
        let mut first_events: BTreeMap<ValueId, Event> = BTreeMap::new();
        for &event in &stream.events {
            meter.step(0)?;
            let mut add = |anomaly, events: &[Event], what| {
                found.add(anomaly, || self.finding(anomaly, stream, events, what));
            };
            let first = *first_events.entry(event.value).or_insert(event);
            let is_unique = self.times_written.get(&(key, event.value)) == Some(&1);
            if is_unique && first.revision != event.revision {
                let what = "though that value was written once and it had already seen";
                add("duplicate-event", &[first, event], what);
            }
            let known = *self.known.get(&(key, event.revision)).unwrap_or(&event);
            if known.value != event.value {
                let what = "but another operation reported";
                add("conflicting-event", &[known, event], what);
            }
            let (update, nobody) = match self.values.value(event.value) {
                Value::Nil => ("delete", "but no client deleted that key"),
                _ => ("write", "but no client wrote that value"),
            };
            match self.attempts.origin((key, event.value), event.at.index) {
                Origin::Write => {}
                Origin::Refused(refusal) => found.add("aborted-event", || {
                    let what = format!("though the {update} {refusal}");
                    let mut finding = self.finding("aborted-event", stream, &[event], &what);
                    finding.ops.insert(0, refusal.end.index);
                    finding
                }),
                Origin::Nobody => add("thin-air-event", &[event], nobody),
            }
        }
        Ok(())
    }

    /// Finds known events that a stream skipped.
    fn gaps(&self, stream: &Stream, found: &mut Found, budget: &Budget) -> Result<(), Exhausted> {
        let mut meter = budget.meter();
        let mut seen: Vec<i64> = stream.events.iter().map(|event| event.revision).collect();
        seen.sort_unstable();
        let (Some(first), Some(&last)) = (seen.first().copied(), seen.last()) else {
            return Ok(());
        };
        let first = stream.owed_from.unwrap_or(first).min(last);
        for (_, event) in self.known.range((stream.key, first)..=(stream.key, last)) {
            meter.step(0)?;
            if seen.binary_search(&event.revision).is_err() {
                found.add("lost-event", || {
                    let after = stream.events.iter().find(|it| it.revision > event.revision);
                    let events = [*event, *after.unwrap_or(event)];
                    self.finding("lost-event", stream, &events, "but never saw")
                });
            }
        }
        Ok(())
    }

    /// Builds a finding. The last of `events` is the offending event. If there are two events, the
    /// first is the event that it contradicts.
    fn finding(
        &self,
        anomaly: &'static str,
        stream: &Stream,
        events: &[Event],
        what: &str,
    ) -> Finding {
        let describe = |event: &Event| match self.values.value(event.value) {
            Value::Nil => format!("a delete at revision {}", event.revision),
            value => format!("{value} at revision {}", event.revision),
        };
        let own = &events[events.len() - 1];
        let other = match events {
            [other, _] => format!(" {}", describe(other)),
            _ => String::new(),
        };
        let key = self.keys.value(stream.key);
        let revisions: Vec<i64> = events.iter().map(|event| event.revision).collect();
        let mut details = json!({ "key": words::json(key) });
        let watcher = match stream.watcher {
            Watcher::Process(process) => {
                details["process"] = process.into();
                format!("by process {process}")
            }
            Watcher::Named { name, from } => {
                details["stream"] = words::json(self.values.value(name));
                format!("from revision {from}")
            }
        };
        details["revisions"] = revisions.into();
        let summary = format!(
            "the watch{} {watcher} saw {}, {what}{other}",
            words::of_key(key),
            describe(own)
        );
        let moments: Vec<Moment> = events.iter().map(|event| event.at).collect();
        Finding::new(anomaly, summary, &moments, details).with_title(match anomaly {
            "duplicate-event" => "Duplicate event",
            "out-of-order" => "Events out of order",
            "conflicting-event" => "Conflicting events",
            "aborted-event" => "Dirty read",
            "lost-event" => "Lost event",
            _ => "Value never written",
        })
    }
}

/// The result of a successful `delete` or `revision`.
fn revision(op: &Op) -> Result<i64, OpError> {
    op.value.as_int().ok_or_else(|| {
        let problem = format!("`{}` returned {}", op.f, op.value);
        OpError::new(op, problem, "a revision, which is a whole number")
    })
}

impl Checker for Watch {
    fn take(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        let key = self.keys.intern(keys::of(op));
        match (op.f.as_ref(), op.kind) {
            ("write" | "delete", OpType::Invoke) => {
                self.begin_update(call.number, op, key);
                self.revisions.begin(call.number);
            }
            ("write" | "delete", _) => {
                let revision = self.end_update(call.number, op, key)?;
                self.revisions.end(call.number, op, revision);
            }
            ("revision", OpType::Invoke) => self.revisions.begin(call.number),
            ("revision", kind) => {
                let read = (kind == OpType::Ok).then(|| revision(op)).transpose()?;
                self.revisions.end(call.number, op, read);
            }
            // Without an answer, a `rewind` still has its argument as its value.
            ("rewind", OpType::Info) if op.value.as_name().is_some() => {}
            (_, OpType::Ok | OpType::Info) => {
                self.streams
                    .take(op, (key, call.process), &mut self.values)?;
            }
            _ => {}
        }
        Ok(())
    }

    fn finish(mut self: Box<Self>, budget: &Budget) -> Report {
        let mut report = Report::new("watch", "ordered, unique, complete and resumable watches");
        self.attempts.finish();
        let streams = std::mem::take(&mut self.streams).joined();
        for Stream { key, events, .. } in &streams {
            for event in events {
                self.known.entry((*key, event.revision)).or_insert(*event);
            }
        }
        // A revision that went back comes first, because it also makes the streams look wrong.
        let keeps_real_time = self.revisions.is_store_wide;
        let mut found = std::mem::take(&mut self.revisions).finish();
        let mut judged = streams.iter();
        let judged = judged.try_for_each(|stream| self.judge(stream, &mut found, budget));
        if judged.is_ok()
            && found.first().is_empty()
            && let Some(breach) = real_time::breach(&self, &streams)
        {
            match keeps_real_time {
                true => found.add(breach.anomaly, || breach.finding),
                false => report.warnings.push(breach.warning()),
            }
        }
        let events: usize = streams.iter().map(|stream| stream.events.len()).sum();
        report.figure("streams", streams.len());
        report.figure("events", events);
        report.figure("writes", self.writes);
        if self.deletes > 0 {
            report.figure("deletes", self.deletes);
        }
        for (anomaly, count) in found.counts() {
            report.figure(anomaly, count);
        }
        report.add_violations(found.into_first());
        if let Err(exhausted) = judged {
            report.doubt(exhausted.to_string());
        } else if events == 0 {
            report.doubt("no watch saw an event, so the order of events was not checked");
        }
        report
    }
}

#[cfg(test)]
mod simulated;
#[cfg(test)]
mod tests;
