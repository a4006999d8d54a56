//! Replays requests in revision order on a model of a single server.

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;
use serde_json::json;

use super::request::{Action, ActionResult, Answer, Change, Lease, Request, Row};
use super::store::{Effects, Store, StoredKey};
use super::{Call, Etcd, Found, Sighting};
use crate::check::report::Finding;
use crate::history::intern::Interner;
use crate::history::plural::counted;
use crate::history::value::Text;

const TWO_CHANGES: &str = "two-changes";
pub(super) const WRONG_ANSWER: &str = "wrong-answer";
const FUTURE: &str = "future-read";
pub(super) const UNASKED: &str = "unasked-change";

/// The revision of a store in which nothing was ever written.
pub(super) const EMPTY: i64 = 1;

/// What the replay has done in one revision.
#[derive(Debug)]
pub(super) struct Made {
    /// The changes, if an answer has told of them.
    pub answered: Vec<Change>,
    /// What each changed key held before.
    pub before: BTreeMap<Text, Option<StoredKey>>,
}

/// The deletion of a leased key that no request explains.
pub(super) struct Expiry {
    pub lease: Lease,
    /// What the key held.
    pub put: Change,
    pub revision: i64,
    /// The position in the event order by which it had happened.
    pub known: u32,
}

pub(super) struct Replayed {
    pub made: BTreeMap<i64, Made>,
    /// The revision whose changes nothing shows, if the replay had to stop at one.
    pub gap: Option<i64>,
    pub expiries: Vec<Expiry>,
}

#[derive(Debug, Default)]
struct Revision {
    /// Requests that created this revision, according to their answers.
    writers: Vec<u32>,
    /// Requests that read at this revision.
    readers: Vec<u32>,
}

pub(super) struct Replay<'a> {
    calls: &'a [Call],
    watched: &'a BTreeMap<i64, Vec<Change>>,
    first_watched: &'a BTreeMap<i64, Sighting>,
    values: &'a Interner,
    store: Store,
    at: BTreeMap<i64, Revision>,
    /// For each key, the unanswered requests that may have changed it.
    unanswered: FxHashMap<Text, Vec<u32>>,
    /// Lease revocations, which delete keys without naming them.
    revocations: Vec<u32>,
    /// `(revision, event)` pairs, sorted by revision. See [`Replay::known_by`].
    first_known: Vec<(i64, u32)>,
    expiries: Vec<Expiry>,
}

impl<'a> Replay<'a> {
    pub fn new(of: &'a Etcd) -> Replay<'a> {
        let calls = &of.calls;
        let mut replay = Replay {
            calls,
            watched: &of.watched,
            first_watched: &of.first_watched,
            values: &of.values,
            store: Store::default(),
            at: BTreeMap::new(),
            unanswered: FxHashMap::default(),
            revocations: Vec::new(),
            first_known: Vec::new(),
            expiries: Vec::new(),
        };
        for (call, number) in calls.iter().zip(0u32..).filter(|(it, _)| !it.has_failed) {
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
        match (call.whole_answer(), &call.request) {
            (Some(answer), request) if request.changes(answer) => {
                self.at
                    .entry(answer.revision)
                    .or_default()
                    .writers
                    .push(number);
            }
            (_, request) if !request.has_keys() => {}
            (Some(answer), request) => {
                let revision = request.reads_at(answer);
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

    pub fn run(mut self, found: &mut Found) -> Replayed {
        let mut made = BTreeMap::new();
        let mut revisions: Vec<i64> = self.at.keys().chain(self.watched.keys()).copied().collect();
        revisions.sort_unstable();
        revisions.dedup();
        let mut last = EMPTY;
        let mut gap = None;
        for revision in revisions {
            let at = self.at.remove(&revision).unwrap_or_default();
            let seen = self.watched.get(&revision);
            let is_made = !at.writers.is_empty() || seen.is_some();
            if revision > last + 1 || (revision > last && !is_made) {
                gap = Some(last + 1);
                break;
            }
            if is_made {
                let answered = self.make(revision, &at, seen, found);
                let before = self.store.before.drain(..).rev().collect();
                made.insert(revision, Made { answered, before });
                last = revision;
            }
            for number in &at.readers {
                self.judge(*number, revision, found);
            }
        }
        let expiries = self.expiries;
        Replayed {
            made,
            gap,
            expiries,
        }
    }

    /// Runs the request that created a revision. Returns its changes, if it was answered.
    fn make(
        &mut self,
        revision: i64,
        at: &Revision,
        seen: Option<&Vec<Change>>,
        found: &mut Found,
    ) -> Vec<Change> {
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
                unasked(revision, &seen[0], self.values, found);
            }
            self.judge_time(&self.calls[*number as usize], revision, found);
            return changes;
        }
        let seen = seen.map(Vec::as_slice).unwrap_or_default();
        if self.explain(revision, seen) {
            return Vec::new();
        }
        // An expiring lease deletes its keys without any request.
        let expiry = |change: &Change| {
            let held = self.store.keys.get(&change.key)?;
            (change.value.is_none() && held.lease != 0).then(|| Expiry {
                lease: held.lease,
                put: Change {
                    key: change.key.clone(),
                    value: Some(held.value),
                },
                revision,
                known: self.seen_by(revision),
            })
        };
        match seen.iter().map(expiry).collect::<Option<Vec<Expiry>>>() {
            Some(expiries) => self.expiries.extend(expiries),
            None => unasked(revision, &seen[0], self.values, found),
        }
        let mut outcome = Effects::default();
        self.store.before.clear();
        for change in seen {
            self.store.change(change.clone(), 0, revision, &mut outcome);
        }
        Vec::new()
    }

    /// No watch can get a change before its request has begun.
    fn judge_time(&self, call: &Call, revision: i64, found: &mut Found) {
        let first = self.first_watched.get(&revision);
        if let Some(first) = first.filter(|it| it.position < call.began) {
            found.add(FUTURE, || {
                let summary = format!(
                    "a watch got revision {revision} {}, but process {} asked for it only {}",
                    first.at, call.process, call.begin
                );
                let details = json!({ "revision": revision });
                Finding::new(FUTURE, summary, &[call.begin, first.at], details)
                    .with_title("Read from the future")
            });
        }
    }

    /// Finds and runs an unanswered request that explains `seen`, the changes that watchers
    /// observed. Returns false if there is no such request.
    ///
    /// An exact match is preferred. A request with extra changes also matches, because clients may
    /// watch only some keys. An unanswered request may take effect at any time after it starts.
    fn explain(&mut self, revision: i64, seen: &[Change]) -> bool {
        let known = self.seen_by(revision);
        let key = seen.first().map(|change| &change.key);
        let by_key = key.and_then(|key| self.unanswered.get(key));
        let candidates = by_key.into_iter().flatten().chain(&self.revocations);
        let had_begun = |number: &&u32| self.calls[**number as usize].began < known;
        let candidates: Vec<u32> = candidates.filter(had_begun).copied().collect();
        for is_exact in [true, false] {
            for number in &candidates {
                let request = &self.calls[*number as usize].request;
                let changes = self.store.apply(request, revision).changes;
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

    /// The position by which an answer or a watch had shown that this revision exists.
    fn seen_by(&self, revision: i64) -> u32 {
        let watched = self.first_watched.get(&revision);
        self.known_by(revision)
            .min(watched.map_or(u32::MAX, |it| it.position))
    }

    /// The position of the first answer that reported this revision or a later one.
    fn known_by(&self, revision: i64) -> u32 {
        let after = self
            .first_known
            .partition_point(|(known, _)| *known < revision);
        self.first_known
            .get(after)
            .map_or(u32::MAX, |(_, event)| *event)
    }

    /// Runs a request, checks its answer and returns its changes.
    fn judge(&mut self, number: u32, revision: i64, found: &mut Found) -> Vec<Change> {
        let call = &self.calls[number as usize];
        let outcome = self.store.apply(&call.request, revision);
        let Some(Answer {
            failed,
            shown: Some(shown),
            ..
        }) = &call.answer
        else {
            return outcome.changes;
        };
        let mut pairs = shown.iter().zip(&outcome.shown);
        let is_right = (*failed, shown.len()) == (outcome.failed, outcome.shown.len())
            && pairs.all(|(one, other)| one.agrees_with(other));
        if !is_right && !matches!(call.request, Request::Revoke(_)) {
            found.add(WRONG_ANSWER, || {
                let summary = format!(
                    "the {} by process {} returned {} at revision {revision}, but a single server \
                     would have returned {}",
                    call.request.name(),
                    call.process,
                    self.describe(*failed, shown, &outcome.shown),
                    self.describe(outcome.failed, &outcome.shown, shown),
                );
                let details = json!({ "revision": revision });
                Finding::new(WRONG_ANSWER, summary, &[call.begin, call.end], details)
                    .with_title("Wrong answer")
            });
        }
        outcome.changes
    }

    /// Describes the first result in `shown` that differs from `other`.
    fn describe(&self, failed: bool, shown: &[ActionResult], other: &[ActionResult]) -> String {
        let differs = shown.iter().enumerate();
        let mut differs =
            differs.filter(|(at, shown)| !other.get(*at).is_some_and(|it| it.agrees_with(shown)));
        let Some((at, shown)) = differs.next() else {
            return format!(
                "a {} comparison",
                if failed { "failed" } else { "successful" }
            );
        };
        let others = other.get(at).map_or(&[][..], |other| &other.rows);
        let is_among_others = |row: &Row| others.iter().any(|it| it.agrees_with(row));
        match shown.rows.iter().find(|row| !is_among_others(row)) {
            Some(row) => {
                let rest = Row {
                    version: 0,
                    ..row.clone()
                };
                row.describe(self.values, is_among_others(&rest))
            }
            None => counted(shown.count, "key"),
        }
    }
}

/// Reports a watched change that no request explains.
pub(super) fn unasked(revision: i64, change: &Change, values: &Interner, found: &mut Found) {
    found.add(UNASKED, || {
        let change = change.describe(values);
        let summary = format!(
            "a watch reported {change} at revision {revision}, but no pending request could have \
             made that change"
        );
        Finding::new(UNASKED, summary, &[], json!({ "revision": revision }))
            .with_title("Unrequested change")
    });
}
