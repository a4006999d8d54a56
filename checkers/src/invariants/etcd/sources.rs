//! Judges the revisions that the replay cannot reach, because an earlier change is unknown. Each
//! value must still come from a put, and no known change may have replaced it.

use std::collections::BTreeSet;

use rustc_hash::FxHashMap;
use serde_json::json;

use super::replay::{WRONG_ANSWER, unasked};
use super::request::{Action, Change, Row};
use super::{Call, Etcd, Found};
use crate::check::report::Finding;

struct Sources<'a> {
    /// The requests that may have made each change.
    askers: FxHashMap<&'a Change, Vec<&'a Call>>,
    /// The revisions in which each key has certainly changed.
    changed: FxHashMap<&'a str, BTreeSet<i64>>,
    /// The revisions that answered requests made. `None` if the report has the requests of all
    /// clients, so that any revision needs one.
    answered: Option<BTreeSet<i64>>,
}

impl<'a> Sources<'a> {
    fn of(etcd: &'a Etcd, is_whole: bool) -> Sources<'a> {
        let mut askers = FxHashMap::<_, Vec<_>>::default();
        let mut changed = FxHashMap::<_, BTreeSet<_>>::default();
        for call in &etcd.calls {
            for action in call.actions() {
                let Action::Change(change, _) = action else {
                    continue;
                };
                askers.entry(change).or_default().push(call);
                let put = call.whole_answer().filter(|_| change.value.is_some());
                let revisions = changed.entry(&*change.key).or_default();
                revisions.extend(put.map(|it| it.revision));
            }
        }
        for (revision, changes) in &etcd.watched {
            for change in changes {
                changed.entry(&*change.key).or_default().insert(*revision);
            }
        }
        let ranks = etcd.calls.iter().filter_map(Call::rank);
        let made = ranks.filter_map(|(revision, is_read)| (!is_read).then_some(revision));
        let answered = (!is_whole).then(|| made.collect());
        Sources {
            askers,
            changed,
            answered,
        }
    }

    /// Whether a request that began before `position` may have made the change in `revision`.
    fn explain(&self, change: &Change, revision: i64, position: u32) -> bool {
        let is_foreign = self
            .answered
            .as_ref()
            .is_some_and(|it| !it.contains(&revision));
        is_foreign
            || self.askers.get(change).into_iter().flatten().any(|call| {
                call.began < position
                    && call.whole_answer().is_none_or(|it| it.revision == revision)
            })
    }

    /// What is wrong with a row that `call` read at `revision`.
    fn fault(&self, row: &Row, call: &Call, revision: i64, has_value: bool) -> Option<String> {
        let put = Change {
            key: row.key.clone(),
            value: Some(row.value),
        };
        if has_value && !self.explain(&put, row.revision, call.ended) {
            return Some("no request could have written that".to_owned());
        }
        if row.revision > revision {
            return Some("that write is in a later revision".to_owned());
        }
        // A transaction may read a key before it changes it.
        let is_own = call
            .whole_answer()
            .is_some_and(|it| call.request.changes(it));
        let newest = revision.saturating_sub(i64::from(is_own));
        let last = self.changed.get(&*row.key)?.range(..=newest).next_back()?;
        (*last > row.revision).then(|| format!("the key had changed in revision {last}"))
    }
}

/// `from` is the first revision that was not replayed. `is_whole` says that no client is missing.
pub(super) fn judge(etcd: &Etcd, from: i64, is_whole: bool, found: &mut Found) {
    let sources = Sources::of(etcd, is_whole);
    for (&revision, changes) in etcd.watched.range(from..) {
        let seen = etcd.first_watched.get(&revision);
        let position = seen.map_or(u32::MAX, |it| it.position);
        // An expiring lease deletes its keys without any request.
        let mut puts = changes.iter().filter(|it| it.value.is_some());
        if let Some(put) = puts.find(|it| !sources.explain(it, revision, position)) {
            unasked(revision, put, &etcd.values, found);
        }
    }
    for call in &etcd.calls {
        let Some(answer) = call.whole_answer() else {
            continue;
        };
        let revision = call.request.reads_at(answer);
        let results = answer.shown.iter().flatten().filter(|_| revision >= from);
        let fault = call.actions().zip(results).find_map(|(action, result)| {
            let has_values = matches!(action, Action::Range(it) if it.hidden.is_none());
            let mut rows = result.rows.iter();
            rows.find_map(|row| Some((row, sources.fault(row, call, revision, has_values)?)))
        });
        if let Some((row, why)) = fault {
            found.add(WRONG_ANSWER, || {
                let summary = format!(
                    "the {} by process {} returned {} at revision {revision}, but {why}",
                    call.request.name(),
                    call.process,
                    row.describe(&etcd.values, false)
                );
                let details = json!({ "revision": revision });
                Finding::new(WRONG_ANSWER, summary, &[call.begin, call.end], details)
                    .with_title("Wrong answer")
            });
        }
    }
}
