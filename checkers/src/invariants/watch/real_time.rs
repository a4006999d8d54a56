//! Compares the revisions of each key with the real-time order of its acknowledged updates, also of
//! those that return no revision.
//!
//! Watches alone promise one order of events, but not this one. A store promises it by answering
//! a `revision` call.

use rustc_hash::FxHashMap;
use serde_json::json;

use super::Watch;
use super::streams::Stream;
use crate::check::report::Finding;
use crate::check::words::{self, Moment};
use crate::history::intern::{NIL, ValueId};
use crate::{Op, OpType, Value};

#[derive(Default)]
pub(super) struct Updates {
    /// The acknowledged updates of each key, in the order of their ends.
    by_key: FxHashMap<ValueId, Vec<Update>>,
    /// The position of each pending update's invocation.
    open: FxHashMap<usize, u64>,
    events: u64,
}

#[derive(Clone, Copy)]
struct Update {
    value: ValueId,
    revision: Option<i64>,
    /// Positions in the event order.
    began: u64,
    ended: u64,
    at: Moment,
}

pub(super) struct Breach {
    pub anomaly: &'static str,
    pub finding: Finding,
}

impl Updates {
    pub fn begin(&mut self, call: usize) {
        self.events += 1;
        self.open.insert(call, self.events);
    }

    pub fn end(&mut self, call: usize, op: &Op, key: ValueId, value: ValueId, at: Option<i64>) {
        self.events += 1;
        let began = self.open.remove(&call).unwrap_or(0);
        if op.kind == OpType::Ok {
            self.by_key.entry(key).or_default().push(Update {
                value,
                revision: at,
                began,
                ended: self.events,
                at: Moment::of(op),
            });
        }
    }
}

impl Breach {
    fn new(anomaly: &'static str, title: &str, summary: String, events: &[Moment]) -> Breach {
        let finding = Finding::new(anomaly, summary, events, json!({})).with_title(title);
        Breach { anomaly, finding }
    }

    pub fn warning(&self) -> String {
        format!(
            "the real-time order of updates was not judged, because only a store that answers \
             `revision` promises it, but {}",
            self.finding.summary
        )
    }
}

/// An update whose revision is known.
#[derive(Clone, Copy)]
struct Placed {
    revision: i64,
    update: Update,
}

/// The updates of one key.
struct Key<'a> {
    watch: &'a Watch,
    id: ValueId,
    /// In the order of their ends.
    placed: Vec<Placed>,
    /// The writes whose value no event has.
    unseen: Vec<Update>,
}

/// The first breach of the first key that has one.
pub(super) fn breach(watch: &Watch, streams: &[Stream]) -> Option<Breach> {
    let mut keys = Vec::from_iter(watch.updates.by_key.keys().copied());
    keys.sort_unstable();
    keys.into_iter().find_map(|id| {
        // The streams are sorted by key.
        let own = &streams[streams.partition_point(|it| it.key < id)..];
        let own = &own[..own.partition_point(|it| it.key == id)];
        Key::of(watch, id).breach(own)
    })
}

impl<'a> Key<'a> {
    fn of(watch: &'a Watch, id: ValueId) -> Key<'a> {
        // `None` for a value that has several revisions.
        let mut revisions = FxHashMap::<ValueId, Option<i64>>::default();
        for (_, event) in watch.known.range((id, i64::MIN)..=(id, i64::MAX)) {
            let known = revisions.entry(event.value).and_modify(|it| *it = None);
            known.or_insert(Some(event.revision));
        }
        let mut placed = Vec::new();
        let mut unseen = Vec::new();
        for &update in &watch.updates.by_key[&id] {
            let is_write = update.value != NIL;
            let is_unique = is_write && watch.times_written.get(&(id, update.value)) == Some(&1);
            let seen = revisions.get(&update.value);
            let inferred = seen.copied().flatten().filter(|_| is_unique);
            match update.revision.or(inferred) {
                Some(revision) => placed.push(Placed { revision, update }),
                None => unseen.extend((is_write && seen.is_none()).then_some(update)),
            }
        }
        Key {
            watch,
            id,
            placed,
            unseen,
        }
    }

    fn name(&self, update: &Update) -> String {
        match self.watch.values.value(update.value) {
            Value::Nil => "a delete".to_owned(),
            value => format!("the write of {value}"),
        }
    }

    fn breach(&self, streams: &[Stream]) -> Option<Breach> {
        let highest = best_so_far(self.placed.iter(), |new, old| new > old);
        let floor = |update: &Update| {
            let ended = (self.placed).partition_point(|it| it.update.ended < update.began);
            highest.get(ended.checked_sub(1)?)
        };
        let of_key = words::of_key(self.watch.keys.value(self.id));
        for Placed { revision, update } in &self.placed {
            if let Some(before) = floor(update).filter(|it| it.revision > *revision) {
                let summary = format!(
                    "{}{of_key} has revision {revision}, though {} had ended before it began and \
                     has revision {}",
                    self.name(update),
                    self.name(&before.update),
                    before.revision
                );
                let events = [before.update.at, update.at];
                return Some(Breach::new(
                    "old-revision",
                    "Stale revision",
                    summary,
                    &events,
                ));
            }
        }
        self.unseen.first()?;
        let mut latest_first = self.placed.clone();
        latest_first.sort_by_key(|it| std::cmp::Reverse(it.update.began));
        let lowest = best_so_far(latest_first.iter(), |new, old| new < old);
        self.unseen.iter().find_map(|update| {
            let later = latest_first.partition_point(|it| it.update.began > update.ended);
            let after = lowest.get(later.checked_sub(1)?)?;
            let before = floor(update)?;
            let spans = |stream: &Stream| {
                matches!(&stream.events[..], [first, .., last]
                    if first.revision <= before.revision && after.revision <= last.revision)
            };
            let summary = streams.iter().any(spans).then(|| {
                format!(
                    "a watch{of_key} saw revisions {} and {}, and never {}, which was made and \
                     acknowledged between them",
                    before.revision,
                    after.revision,
                    self.name(update)
                )
            })?;
            let events = [before.update.at, after.update.at, update.at];
            Some(Breach::new("lost-event", "Lost event", summary, &events))
        })
    }
}

/// For each update, the one with the best revision up to there.
fn best_so_far<'p>(
    placed: impl Iterator<Item = &'p Placed>,
    is_better: fn(i64, i64) -> bool,
) -> Vec<&'p Placed> {
    let mut best: Vec<&Placed> = Vec::new();
    for next in placed {
        let old = best
            .last()
            .filter(|it| !is_better(next.revision, it.revision));
        best.push(old.copied().unwrap_or(next));
    }
    best
}
