//! Carries requests out in the order of their revisions, as a single server would have.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use rustc_hash::FxHashMap;
use serde_json::json;

use super::Call;
use super::request::{Action, Answer, Change, Lease, Range, Request, Shown};
use crate::check::kept::Kept;
use crate::check::report::Finding;
use crate::history::intern::{Interner, ValueId};
use crate::history::value::Text;

const TWO_CHANGES: &str = "two-changes";
const WRONG_ANSWER: &str = "wrong-answer";
const UNASKED: &str = "unasked-change";

/// The revision of a store in which nothing was ever written.
const EMPTY: i64 = 1;

/// What a key holds.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Held {
    value: ValueId,
    revision: i64,
    /// How often it was put since it came to be.
    version: i64,
    lease: Lease,
}

#[derive(Debug, Default)]
struct Store {
    keys: BTreeMap<Text, Held>,
    /// What the last request changed, with what was there before.
    before: Vec<(Text, Option<Held>)>,
}

/// What a request does and shows.
#[derive(Debug, Default, PartialEq)]
struct Outcome {
    failed: bool,
    shown: Vec<Shown>,
    changes: Vec<Change>,
}

impl Store {
    /// Carries a request out; what it changes gets this revision.
    fn carry_out(&mut self, request: &Request, revision: i64) -> Outcome {
        self.before.clear();
        let mut outcome = Outcome::default();
        match request {
            Request::Transaction { guards, branches } => {
                outcome.failed = guards.iter().any(|guard| {
                    let held = self.keys.get(&guard.key);
                    match guard.version {
                        0 => held.map_or(0, |held| held.revision) != guard.revision,
                        version => held.map_or(0, |held| held.version) != version,
                    }
                });
                for action in &branches[usize::from(outcome.failed)] {
                    self.act(action, revision, &mut outcome);
                }
            }
            Request::Range { actions, .. } => self.act(&actions[0], revision, &mut outcome),
            Request::Revoke(lease) => {
                let keys = self.keys.iter().filter(|(_, held)| held.lease == *lease);
                let keys: Vec<Text> = keys.map(|(key, _)| key.clone()).collect();
                for key in keys.into_iter().filter(|_| *lease != 0) {
                    self.change(Change { key, value: None }, 0, revision, &mut outcome);
                }
            }
            Request::Other(_) => {}
        }
        outcome.changes.sort();
        outcome
    }

    fn act(&mut self, action: &Action, revision: i64, outcome: &mut Outcome) {
        let (mut count, mut rows) = (0, Vec::new());
        match action {
            Action::Range(range) => {
                let shown = self.range(range);
                count = shown.len() as i64;
                let limit = usize::try_from(range.limit).unwrap_or(0);
                rows.extend(
                    shown
                        .into_iter()
                        .take(if limit == 0 { usize::MAX } else { limit }),
                );
            }
            Action::Change(change, lease) => {
                let is_there = self.keys.contains_key(&change.key);
                if change.value.is_some() || is_there {
                    count = i64::from(change.value.is_none());
                    self.change(change.clone(), *lease, revision, outcome);
                }
            }
        }
        outcome.shown.push(Shown { count, rows });
    }

    fn range(&self, range: &Range) -> Vec<(Text, ValueId, i64)> {
        let begin = Bound::Included(&*range.begin);
        let end = match &*range.end {
            "" => Bound::Included(&*range.begin),
            "\0" => Bound::Unbounded,
            end => Bound::Excluded(end),
        };
        // An end before the beginning is a range of nothing.
        let is_empty = !matches!(&*range.end, "" | "\0") && range.end <= range.begin;
        let keys = (!is_empty).then(|| self.keys.range::<str, _>((begin, end)));
        let value = |held: &Held| range.hidden.unwrap_or(held.value);
        let row = |(key, held): (&Text, &Held)| (key.clone(), value(held), held.revision);
        keys.into_iter().flatten().map(row).collect()
    }

    fn change(&mut self, change: Change, lease: Lease, revision: i64, outcome: &mut Outcome) {
        let version = self.keys.get(&change.key).map_or(0, |held| held.version);
        let held = change.value.map(|value| Held {
            value,
            revision,
            version: version + 1,
            lease,
        });
        let before = self.put(change.key.clone(), held);
        self.before.push((change.key.clone(), before));
        outcome.changes.push(change);
    }

    /// Puts what is given in the place of what was there.
    fn put(&mut self, key: Text, held: Option<Held>) -> Option<Held> {
        match held {
            Some(held) => self.keys.insert(key, held),
            None => self.keys.remove(&key),
        }
    }

    /// Takes the last request back.
    fn undo(&mut self) {
        while let Some((key, before)) = self.before.pop() {
            self.put(key, before);
        }
    }
}

/// What is known of one revision.
#[derive(Debug, Default)]
struct At {
    /// Requests that were told they made it.
    writers: Vec<u32>,
    /// Requests that saw it as the newest, or asked for it.
    readers: Vec<u32>,
}

pub(super) struct Replay<'a> {
    calls: &'a [Call],
    watched: &'a BTreeMap<i64, Vec<Change>>,
    values: &'a Interner,
    store: Store,
    at: BTreeMap<i64, At>,
    /// By a key that they may change, the requests without an answer.
    unanswered: FxHashMap<Text, Vec<u32>>,
    /// Requests to revoke leases, whose keys go without being named.
    revocations: Vec<u32>,
    /// Revisions, ascending, with the event by which they or later ones were first known.
    first_known: Vec<(i64, u32)>,
}

impl<'a> Replay<'a> {
    pub fn new(
        calls: &'a [Call],
        watched: &'a BTreeMap<i64, Vec<Change>>,
        values: &'a Interner,
    ) -> Replay<'a> {
        let mut replay = Replay {
            calls,
            watched,
            values,
            store: Store::default(),
            at: BTreeMap::new(),
            unanswered: FxHashMap::default(),
            revocations: Vec::new(),
            first_known: Vec::new(),
        };
        for (call, number) in calls.iter().zip(0u32..) {
            replay.place(call, number);
            let rank = call.rank().map(|(revision, _)| (revision, call.ended));
            replay.first_known.extend(rank);
        }
        replay.first_known.sort_unstable();
        let mut first = u32::MAX;
        for (_, event) in replay.first_known.iter_mut().rev() {
            first = first.min(*event);
            *event = first;
        }
        replay
    }

    fn place(&mut self, call: &Call, number: u32) {
        if let Request::Revoke(_) = call.request {
            self.revocations.push(number);
        }
        let whole = call.answer.as_ref().filter(|answer| answer.shown.is_some());
        match (whole, &call.request) {
            (Some(answer), request) if request.changes(answer) => {
                self.at
                    .entry(answer.revision)
                    .or_default()
                    .writers
                    .push(number);
            }
            (_, Request::Other(_)) => {}
            (Some(answer), request) => {
                let revision = match request {
                    Request::Range {
                        revision: asked @ 1..,
                        ..
                    } => *asked,
                    _ => answer.revision,
                };
                self.at.entry(revision).or_default().readers.push(number);
            }
            (None, Request::Transaction { branches, .. }) => {
                for action in branches.iter().flatten() {
                    if let Action::Change(change, _) = action {
                        let known = self.unanswered.entry(change.key.clone()).or_default();
                        known.push(number);
                    }
                }
            }
            _ => {}
        }
    }

    /// Goes through all revisions; returns why the rest cannot be judged, if so.
    pub fn run(mut self, found: &mut Kept<&'static str, Finding>) -> Option<String> {
        let revisions = self.at.keys().chain(self.watched.keys());
        let revisions: BTreeSet<i64> = revisions.copied().collect();
        let mut last = EMPTY;
        for revision in revisions {
            let at = self.at.remove(&revision).unwrap_or_default();
            let seen = self.watched.get(&revision);
            let is_made = !at.writers.is_empty() || seen.is_some();
            if revision > last + 1 || (revision > last && !is_made) {
                return Some(format!(
                    "revision {} was created by a request without an answer, and no watch shows \
                     its changes, so later answers cannot be checked",
                    last + 1
                ));
            }
            if is_made {
                self.make(revision, &at, seen, found);
                last = revision;
            }
            for number in &at.readers {
                self.judge(*number, revision, found);
            }
        }
        None
    }

    /// Carries out what made a revision.
    fn make(
        &mut self,
        revision: i64,
        at: &At,
        seen: Option<&Vec<Change>>,
        found: &mut Kept<&'static str, Finding>,
    ) {
        for pair in at.writers.windows(2) {
            let [one, other] = [pair[0], pair[1]].map(|number| &self.calls[number as usize]);
            found.add(TWO_CHANGES, || {
                let summary = format!(
                    "process {} and process {} made separate changes, and both got revision \
                     {revision}",
                    one.process, other.process
                );
                let details = json!({ "revision": revision });
                Finding::new(TWO_CHANGES, summary, &[one.end, other.end], details)
                    .with_title("Duplicate revision")
                    .with_all_wrong()
            });
        }
        if let Some(number) = at.writers.first() {
            let changes = self.judge(*number, revision, found);
            if let Some(seen) = seen.filter(|seen| !seen.iter().all(|one| changes.contains(one))) {
                self.unasked(revision, &seen[0], found);
            }
            return;
        }
        let seen = seen.map(Vec::as_slice).unwrap_or_default();
        if self.explain(revision, seen) {
            return;
        }
        // Leases end by themselves too.
        let is_expiry = seen.iter().all(|change| {
            let held = self.store.keys.get(&change.key);
            change.value.is_none() && held.is_some_and(|held| held.lease != 0)
        });
        if let Some(change) = seen.first().filter(|_| !is_expiry) {
            self.unasked(revision, change, found);
        }
        let mut outcome = Outcome::default();
        for change in seen {
            self.store.change(change.clone(), 0, revision, &mut outcome);
        }
    }

    /// Carries out a request without an answer that does what was seen; false if there is none.
    ///
    /// Clients may watch some keys only, so what does more than was seen is taken if nothing does
    /// just that. Any that had begun will do: it could still wait for the next revision as well.
    fn explain(&mut self, revision: i64, seen: &[Change]) -> bool {
        let known = self.known_by(revision);
        let key = seen.first().map(|change| &change.key);
        let by_key = key.and_then(|key| self.unanswered.get(key));
        let candidates = by_key.into_iter().flatten().chain(&self.revocations);
        let had_begun = |number: &&u32| self.calls[**number as usize].began < known;
        let candidates: Vec<u32> = candidates.filter(had_begun).copied().collect();
        for is_exact in [true, false] {
            for number in &candidates {
                let request = &self.calls[*number as usize].request;
                let changes = self.store.carry_out(request, revision).changes;
                let does_all = seen.iter().all(|one| changes.contains(one));
                if does_all && (!is_exact || changes.len() == seen.len()) {
                    for known in self.unanswered.values_mut() {
                        known.retain(|known| known != number);
                    }
                    return true;
                }
                self.store.undo();
            }
        }
        false
    }

    /// The event by which somebody knew of this revision, or of a later one.
    fn known_by(&self, revision: i64) -> u32 {
        let after = self
            .first_known
            .partition_point(|(known, _)| *known < revision);
        self.first_known
            .get(after)
            .map_or(u32::MAX, |(_, event)| *event)
    }

    fn unasked(&self, revision: i64, change: &Change, found: &mut Kept<&'static str, Finding>) {
        found.add(UNASKED, || {
            let change = change.told(self.values);
            let summary = format!(
                "a watch reported revision {revision} as {change}, but no pending request asked \
                 for that"
            );
            Finding::new(UNASKED, summary, &[], json!({ "revision": revision }))
                .with_title("Unrequested change")
        });
    }

    /// Carries a request out and compares; returns what it changed.
    fn judge(
        &mut self,
        number: u32,
        revision: i64,
        found: &mut Kept<&'static str, Finding>,
    ) -> Vec<Change> {
        let call = &self.calls[number as usize];
        let outcome = self.store.carry_out(&call.request, revision);
        let Some(Answer {
            failed,
            shown: Some(shown),
            ..
        }) = &call.answer
        else {
            return outcome.changes;
        };
        let is_silent = matches!(call.request, Request::Revoke(_) | Request::Other(_));
        if !is_silent && (*failed != outcome.failed || *shown != outcome.shown) {
            found.add(WRONG_ANSWER, || {
                let summary = format!(
                    "the {} by process {} returned {} at revision {revision}, but a single server \
                     would have returned {}",
                    call.request.name(),
                    call.process,
                    self.told(*failed, shown, &outcome.shown),
                    self.told(outcome.failed, &outcome.shown, shown),
                );
                let details = json!({ "revision": revision });
                Finding::new(WRONG_ANSWER, summary, &[call.begin, call.end], details)
                    .with_title("Wrong answer")
            });
        }
        outcome.changes
    }

    /// The first thing shown that another answer has not.
    fn told(&self, failed: bool, shown: &[Shown], other: &[Shown]) -> String {
        let differs = shown.iter().enumerate();
        let mut differs = differs.filter(|(at, shown)| other.get(*at) != Some(shown));
        let Some((at, shown)) = differs.next() else {
            return format!(
                "a {} comparison",
                if failed { "failed" } else { "successful" }
            );
        };
        let others = other.get(at).map_or(&[][..], |other| &other.rows);
        match shown.rows.iter().find(|row| !others.contains(row)) {
            Some((key, value, revision)) => {
                let value = self.values.value(*value);
                format!("{key} = {value} (written at revision {revision})")
            }
            None => format!("{} keys", shown.count),
        }
    }
}
