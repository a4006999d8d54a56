//! Checks etcd histories by replaying them in revision order.
//!
//! etcd's own tests search for an order of all requests, which can take hours and gigabytes. This
//! checker avoids the search, because each change has a unique revision and each answer includes
//! the latest revision. The replay checks that:
//!
//! - every answer matches the answer of a single server at that revision;
//! - every watched change comes from a request with that revision, or from an unanswered request;
//! - each [watch](watches) gets all changes of its keys, once and in order;
//! - no answer or watch contradicts the [compactions] or the [leases];
//! - each answer's [revision](revisions) is at least as new as any that a client saw before the
//!   request began.
//!
//! The check takes O(n log n) for n requests and changes. If nothing shows the changes of some
//! revision, the replay ends there, and later values are only traced to their [sources].

mod compactions;
mod leases;
mod replay;
mod request;
mod revisions;
mod sources;
mod store;
#[cfg(test)]
mod tests;
mod watches;

use std::collections::{BTreeMap, BTreeSet};

use serde_json::json;

use crate::check::budget::Budget;
use crate::check::kept::Kept;
use crate::check::report::{Finding, Report};
use crate::check::words::Moment;
use crate::check::{Checker, OpError};
use crate::history::CallId;
use crate::history::events::RECORDS_COMPACTIONS;
use crate::history::intern::Interner;
use crate::{Op, OpType, Value};
use compactions::{Loss, is_compacted};
use replay::{EMPTY, Replay, Replayed};
use request::{Action, Answer, Change, Request};
use watches::{Facts, Watches};

pub const FUNCTIONS: &[&str] = &[
    "etcd/txn",
    "etcd/range",
    "etcd/lease-grant",
    "etcd/lease-revoke",
    "etcd/defragment",
    "etcd/compact",
];

const MERGED: &str = "the order and the gaps of the watches were not judged, because this file has \
                      merged them; check the report's own directory";
const OTHER_REVISIONS: &str = "the revisions in the answers to lease grants, compactions and \
                               defragmentations were not judged";
const PARTIAL: &str = ". There are more revisions than updates, so check a directory with the \
                       files of all clients";
const UNREACHED: &str = "a request names a revision that the report's updates cannot have made, so \
                         it may lack a client; that revision was not judged";
const OLD_REVISION: &str = "old-revision";
const WATCHES_DISAGREE: &str = "watches-disagree";

type Found = Kept<&'static str, Finding>;

/// Checks reports from etcd's robustness tests, in the `etcd-report` format.
#[derive(Default)]
pub struct Etcd {
    values: Interner,
    calls: Vec<Call>,
    /// The changes of each revision, as reported by watches.
    watched: BTreeMap<i64, Vec<Change>>,
    first_watched: BTreeMap<i64, Sighting>,
    watches: Watches,
    /// Earlier versions converted a report's watches to bare lists of their new events.
    has_merged_watches: bool,
    /// Older reports lack the compactions that their faults made.
    records_compactions: bool,
    /// The requests that were refused because of a compaction.
    losses: Vec<Loss>,
    found: Found,
    events: u32,
}

#[derive(Debug)]
struct Sighting {
    at: Moment,
    /// In the event order.
    position: u32,
}

#[derive(Debug)]
struct Call {
    process: i64,
    request: Request,
    answer: Option<Answer>,
    /// Whether it certainly had no effect.
    has_failed: bool,
    /// `begin` and `end` appear in findings. `began` and `ended` are positions in the event order.
    begin: Moment,
    end: Moment,
    began: u32,
    ended: u32,
}

impl Call {
    /// The answer, unless only its revision is known.
    fn whole_answer(&self) -> Option<&Answer> {
        self.answer.as_ref().filter(|it| it.shown.is_some())
    }

    /// The actions that have run, or that may have.
    fn actions(&self) -> impl Iterator<Item = &Action> {
        let taken = self.whole_answer().map(|it| usize::from(it.failed));
        let branches: [&[Action]; 2] = match (&self.request, taken) {
            _ if self.has_failed => [&[], &[]],
            (Request::Transaction { branches, .. }, Some(taken)) => [&branches[taken], &[]],
            (Request::Transaction { branches, .. }, None) => [&branches[0], &branches[1]],
            (Request::Range { actions, .. }, _) => [actions, &[]],
            _ => [&[], &[]],
        };
        branches.into_iter().flatten()
    }

    /// The request's place in revision order, as `(revision, is_read)`. Writes sort before reads.
    fn rank(&self) -> Option<(i64, bool)> {
        let answer = self.answer.as_ref()?;
        self.request
            .is_ordered(answer)
            .then(|| (answer.revision, !self.request.changes(answer)))
    }
}

impl Checker for Etcd {
    fn take(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        self.events += 1;
        if op.kind == OpType::Invoke {
            let request = Request::of(op, &mut self.values)?;
            self.calls.push(Call {
                process: call.process,
                request,
                answer: None,
                has_failed: false,
                begin: Moment::of(op),
                end: Moment::of(op),
                began: self.events,
                ended: u32::MAX,
            });
            return Ok(());
        }
        let answer = match op.kind {
            OpType::Ok => Some(Answer::of(op, &mut self.values)?),
            _ => None,
        };
        let call = &mut self.calls[call.number];
        call.answer = answer;
        call.end = Moment::of(op);
        if op.kind == OpType::Ok {
            call.ended = self.events;
        }
        call.has_failed = op.kind == OpType::Fail;
        if let Some(revision) = call.request.needs().filter(|_| is_compacted(op)) {
            call.has_failed = true;
            self.losses.push(Loss {
                what: format!(
                    "the {} by process {} was told that its revision had been compacted",
                    call.request.name(),
                    call.process
                ),
                revision,
                at: call.end,
                position: self.events,
            });
        }
        Ok(())
    }

    fn event(&mut self, op: &Op) {
        self.events += 1;
        self.records_compactions |= op.f == RECORDS_COMPACTIONS;
        self.watches.take(op, self.events, &mut self.values);
        let response = op.value.get("events");
        for event in response.unwrap_or(&op.value).as_items().unwrap_or_default() {
            if let Some([Value::Int(revision), done, ..]) = event.as_items()
                && let Some(change) = Change::of(done, &mut self.values)
            {
                self.watch(*revision, change, op);
                self.has_merged_watches |= response.is_none();
                if response.is_some() {
                    self.first_watched.entry(*revision).or_insert(Sighting {
                        at: Moment::of(op),
                        position: self.events,
                    });
                }
            }
        }
    }

    fn finish(mut self: Box<Self>, _budget: &Budget) -> Report {
        let mut report = Report::new("etcd", "linearizable keys with revisions");
        let answered = self.calls.iter().filter(|call| call.answer.is_some());
        report.figure("requests", self.calls.len());
        report.figure("answered", answered.count());
        report.figure("revisions_watched", self.watched.len());
        for changes in self.watched.values_mut() {
            changes.sort_unstable();
        }
        let mut found = std::mem::take(&mut self.found);
        revisions::judge(&self, &mut found);
        let replayed = Replay::new(&self).run(&mut found);
        let last = self.last_possible();
        report.warnings = self.judge_after_replay(&replayed, last, &mut found);
        let is_unreached = last.is_none_or(|last| self.has_compacted_above(last));
        if is_unreached && replayed.gap.is_none() && found.first().is_empty() {
            report.warnings.push(UNREACHED.to_owned());
        }
        if let Some(gap) = replayed.gap {
            sources::judge(&self, gap, last.is_some(), &mut found);
        }
        report.figure("watches", self.watches.count());
        report.add_violations(found.into_first());
        report
            .warnings
            .extend(self.has_merged_watches.then(|| MERGED.to_owned()));
        let others = self.calls.iter().filter(|it| !it.request.has_keys());
        if others.flat_map(|it| &it.answer).any(|it| it.revision > 0) {
            report.warnings.push(OTHER_REVISIONS.to_owned());
        }
        if let Some(gap) = replayed.gap {
            let advice = if last.is_none() { PARTIAL } else { "" };
            report.doubt(format!(
                "cannot check responses from revision {gap} on, because neither a response nor a \
                 watch shows what changed in that revision{advice}"
            ));
        } else if last.is_none() {
            let mut if_whole = Found::default();
            self.judge_after_replay(&replayed, Some(self.last_known()), &mut if_whole);
            if let Some(finding) = if_whole.into_first().next() {
                let summary = finding.summary;
                report.doubt(format!(
                    "{summary}, unless the report lacks a client{PARTIAL}"
                ));
            }
        }
        report
    }
}

impl Etcd {
    /// Judges the watches, compactions and leases, and returns warnings. `last` is as in
    /// [`Etcd::last_possible`].
    fn judge_after_replay(
        &self,
        replayed: &Replayed,
        last: Option<i64>,
        found: &mut Found,
    ) -> Vec<String> {
        let facts = Facts {
            calls: &self.calls,
            last: last.unwrap_or(i64::MAX),
            watched: &self.watched,
            made: &replayed.made,
            values: &self.values,
        };
        let missed = self.watches.judge(&facts, found);
        self.find_forgotten(found);
        let mut warnings = Vec::new();
        if last.is_some() {
            let losses = self.losses.iter().chain(&missed);
            warnings.extend(self.find_unasked(losses.collect(), found));
            leases::judge(&self.calls, found);
        }
        let expiries = &replayed.expiries;
        warnings.extend(leases::judge_expiries(
            &self.calls,
            expiries,
            last.is_some(),
            found,
        ));
        warnings
    }

    /// The highest revision in any answer or watched change.
    fn last_known(&self) -> i64 {
        let answers = self.calls.iter().flat_map(|it| &it.answer);
        let answered = answers.map(|it| it.revision);
        answered
            .chain(self.watched.keys().copied())
            .fold(EMPTY, i64::max)
    }

    /// The highest revision that the store can have reached. `None` if it has more revisions than
    /// the requests can have made, so that the report lacks some client.
    ///
    /// Each update may make one revision, and so may the expiry of each lease.
    fn last_possible(&self) -> Option<i64> {
        let may_change = |call: &&Call| match (call.whole_answer(), &call.request) {
            (_, Request::Revoke(_)) => !call.has_failed,
            (Some(answer), request) => request.changes(answer),
            (None, _) => call.actions().any(|it| matches!(it, Action::Change(..))),
        };
        let updates = self.calls.iter().filter(may_change).count();
        let actions = self.calls.iter().flat_map(Call::actions);
        let leases = BTreeSet::from_iter(actions.filter_map(Action::lease));
        Some(EMPTY + (updates + leases.len()) as i64).filter(|last| *last >= self.last_known())
    }

    /// Records a watched change. A key changes at most once per revision.
    fn watch(&mut self, revision: i64, change: Change, op: &Op) {
        let known = self.watched.entry(revision).or_default();
        let Some(same) = known.iter().find(|known| known.key == change.key) else {
            known.push(change);
            return;
        };
        if *same == change {
            return;
        }
        let [one, other] = [same, &change].map(|change| change.describe(&self.values));
        self.found.add(WATCHES_DISAGREE, || {
            let summary = format!(
                "two watches disagree about revision {revision}: one reported {one}, and the \
                 other reported {other}"
            );
            let details = json!({ "revision": revision });
            Finding::new(WATCHES_DISAGREE, summary, &[Moment::of(op)], details)
                .with_title("Conflicting events")
        });
    }
}
