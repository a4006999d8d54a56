//! Watches: streams of events that are ordered, unique, complete and resumable.
//!
//! These are etcd's guarantees: events arrive in revision order, without duplicates or gaps, and a
//! resumed watch continues where it stopped. All watches of one key by one process form a single
//! stream. An event is *known* if an acknowledged write returned its revision, or if any stream
//! contains it.

use std::collections::BTreeMap;

use serde_json::json;

use crate::check::attempts::{Attempts, Origin};
use crate::check::budget::{Budget, Exhausted};
use crate::check::kept::Kept;
use crate::check::report::{Finding, Report};
use crate::check::words::{self, Moment, ReportedFailure};
use crate::check::{Checker, OpError, keys};
use crate::history::CallId;
use crate::history::intern::{Interner, ValueId};
use crate::{Op, OpType, Value};

pub const FUNCTIONS: &[&str] = &["write", "watch"];

const EVENTS: &str = "a list of events [revision value]";

/// Checks watch event streams. Each key is one register. A successful `write` returns its value or
/// the pair `[value revision]`. A `watch` returns the events it saw, even if it ended in an error.
#[derive(Default)]
pub struct Watch {
    keys: Interner,
    values: Interner,
    /// The known events, by key and revision.
    known: BTreeMap<(ValueId, i64), Event>,
    streams: BTreeMap<(ValueId, i64), Vec<Event>>,
    /// The attempted writes, indexed by key and value.
    attempts: Attempts<(ValueId, ValueId)>,
    /// How many writes of each key and value were attempted.
    times_written: BTreeMap<(ValueId, ValueId), u64>,
    writes: u64,
}

type Found = Kept<&'static str, Finding>;

/// An event reported by a write or a watch.
#[derive(Debug, Clone, Copy)]
struct Event {
    revision: i64,
    value: ValueId,
    at: Moment,
}

impl Watch {
    fn event(&mut self, op: &Op, revision: i64, value: &Value) -> Event {
        Event {
            revision,
            value: self.values.intern(value),
            at: Moment::of(op),
        }
    }

    fn write(&mut self, call: usize, op: &Op, key: ValueId) {
        let reported = (key, self.values.intern(&op.value));
        if op.kind == OpType::Invoke {
            self.attempts.begin(call, op, reported);
            *self.times_written.entry(reported).or_default() += 1;
            return;
        }
        let asked = self.attempts.asked(call);
        // A pair is `[value revision]`, unless the client wrote that same pair as its value.
        let revised = match op.value.as_items() {
            Some([value, revision]) if asked != Some(reported) => {
                revision.as_int().map(|revision| (value, revision))
            }
            _ => None,
        };
        let written = match revised {
            Some((value, _)) => (key, self.values.intern(value)),
            None => reported,
        };
        self.attempts.end(call, op, written);
        if op.kind == OpType::Ok {
            self.writes += 1;
            if let Some((value, revision)) = revised {
                let event = self.event(op, revision, value);
                self.known.entry((key, revision)).or_insert(event);
            }
        }
    }

    fn watch(&mut self, op: &Op, key: ValueId, process: i64) -> Result<(), OpError> {
        let wrong = |found: &Value| OpError::new(op, format!("a watch saw {found}"), EVENTS);
        let items = match &op.value {
            Value::Nil => &[],
            events => events.as_items().ok_or_else(|| wrong(events))?,
        };
        let mut events = Vec::new();
        for item in items {
            let Some([revision, value]) = item.as_items() else {
                return Err(wrong(item));
            };
            let revision = revision.as_int().ok_or_else(|| wrong(item))?;
            events.push(self.event(op, revision, value));
        }
        self.streams
            .entry((key, process))
            .or_default()
            .extend(events);
        Ok(())
    }

    /// Checks that a stream is in order and agrees with the known events.
    fn judge(
        &self,
        (key, process): (ValueId, i64),
        stream: &[Event],
        found: &mut Found,
        budget: &Budget,
    ) -> Result<(), Exhausted> {
        let mut meter = budget.meter();
        let mut add = |anomaly, events: &[Event], what: &str, refusal: Option<&ReportedFailure>| {
            found.add(anomaly, || {
                let mut finding = self.finding(anomaly, (key, process), events, what);
                let refused = refusal.map(|refusal| refusal.end.index);
                finding.ops.splice(0..0, refused);
                finding
            });
        };
        for pair in stream.windows(2) {
            meter.step(0)?;
            let (before, event) = (pair[0], pair[1]);
            let anomaly = match event.revision.cmp(&before.revision) {
                std::cmp::Ordering::Greater => continue,
                std::cmp::Ordering::Equal => "duplicate-event",
                std::cmp::Ordering::Less => "out-of-order",
            };
            add(
                anomaly,
                &[before, event],
                "though it had already seen",
                None,
            );
        }
        let mut first_events: BTreeMap<ValueId, Event> = BTreeMap::new();
        for event in stream {
            meter.step(0)?;
            let first = *first_events.entry(event.value).or_insert(*event);
            let is_unique = self.times_written.get(&(key, event.value)) == Some(&1);
            if is_unique && first.revision != event.revision {
                let what = "though that value was written once and it had already seen";
                add("duplicate-event", &[first, *event], what, None);
            }
            let known = *self.known.get(&(key, event.revision)).unwrap_or(event);
            if known.value != event.value {
                let what = "but another operation reported";
                add("conflicting-event", &[known, *event], what, None);
            }
            match self.attempts.origin((key, event.value), event.at.index) {
                Origin::Write => {}
                Origin::Refused(refusal) => {
                    let what = format!("though the write {refusal}");
                    add("aborted-event", &[*event], &what, Some(refusal));
                }
                Origin::Nobody => add(
                    "thin-air-event",
                    &[*event],
                    "but no client wrote that value",
                    None,
                ),
            }
        }
        self.gaps((key, process), stream, found);
        Ok(())
    }

    /// Finds known events that a stream skipped.
    fn gaps(&self, (key, process): (ValueId, i64), stream: &[Event], found: &mut Found) {
        let revisions = stream.iter().map(|event| event.revision);
        let mut seen: Vec<i64> = revisions.collect();
        seen.sort_unstable();
        let (Some(first), Some(last)) = (seen.first().copied(), seen.last().copied()) else {
            return;
        };
        let known = self.known.range((key, first)..=(key, last));
        let lost = known.filter(|((_, revision), _)| seen.binary_search(revision).is_err());
        for (_, event) in lost {
            let after = stream.iter().find(|seen| seen.revision > event.revision);
            let events = [*event, *after.unwrap_or(event)];
            found.add("lost-event", || {
                let what = "but never saw";
                self.finding("lost-event", (key, process), &events, what)
            });
        }
    }

    /// Builds a finding. The last of `events` is the offending event. If there are two events, the
    /// first is the event that it contradicts.
    fn finding(
        &self,
        anomaly: &'static str,
        (key, process): (ValueId, i64),
        events: &[Event],
        what: &str,
    ) -> Finding {
        let describe = |event: &Event| {
            format!(
                "{} at revision {}",
                self.values.value(event.value),
                event.revision
            )
        };
        let own = &events[events.len() - 1];
        let other = match events {
            [other, _] => format!(" {}", describe(other)),
            _ => String::new(),
        };
        let key = self.keys.value(key);
        let summary = format!(
            "the watch{} by process {process} saw {}, {what}{other}",
            words::of_key(key),
            describe(own)
        );
        let revisions: Vec<i64> = events.iter().map(|event| event.revision).collect();
        let details = json!({
            "key": words::json(key),
            "process": process,
            "revisions": revisions,
        });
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

impl Checker for Watch {
    fn take(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        let key = self.keys.intern(keys::of(op));
        match op.f.as_ref() {
            "write" => self.write(call.number, op, key),
            _ if op.kind == OpType::Ok || op.kind == OpType::Info => {
                self.watch(op, key, call.process)?
            }
            _ => {}
        }
        Ok(())
    }

    fn finish(mut self: Box<Self>, budget: &Budget) -> Report {
        let mut report = Report::new("watch", "ordered, unique, complete and resumable watches");
        self.attempts.finish();
        let streams = std::mem::take(&mut self.streams);
        for ((key, _), stream) in &streams {
            for event in stream {
                self.known.entry((*key, event.revision)).or_insert(*event);
            }
        }
        let mut found = Found::default();
        let mut exhausted = None;
        for (of, stream) in &streams {
            exhausted = exhausted.or(self.judge(*of, stream, &mut found, budget).err());
        }
        let events: usize = streams.values().map(Vec::len).sum();
        report.figure("streams", streams.len());
        report.figure("events", events);
        report.figure("writes", self.writes);
        for (anomaly, count) in found.counts() {
            report.figure(anomaly, count);
        }
        report.add_violations(found.into_first());
        if let Some(exhausted) = exhausted {
            report.doubt(exhausted.to_string());
        } else if events == 0 {
            report.doubt("no watch saw an event, so the order of events was not checked");
        }
        report
    }
}

#[cfg(test)]
mod tests;
