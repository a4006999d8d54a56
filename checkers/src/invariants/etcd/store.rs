//! The keys of a single server.

use std::collections::BTreeMap;
use std::ops::Bound;

use super::request::{Action, ActionResult, Change, Lease, Range, Request, Row};
use crate::history::intern::ValueId;
use crate::history::value::Text;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct StoredKey {
    pub value: ValueId,
    pub revision: i64,
    /// The number of puts since the key was created.
    pub version: i64,
    pub lease: Lease,
}

#[derive(Debug, Default)]
pub(super) struct Store {
    pub keys: BTreeMap<Text, StoredKey>,
    /// The undo log of the last request.
    pub before: Vec<(Text, Option<StoredKey>)>,
}

/// The results and changes of a request.
#[derive(Debug, Default)]
pub(super) struct Effects {
    pub failed: bool,
    pub shown: Vec<ActionResult>,
    pub changes: Vec<Change>,
}

impl Store {
    /// Runs a request and assigns `revision` to its changes.
    pub fn apply(&mut self, request: &Request, revision: i64) -> Effects {
        self.before.clear();
        let mut outcome = Effects::default();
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
            Request::Grant(_) | Request::Compact(_) | Request::Defragment => {}
        }
        outcome.changes.sort_unstable();
        outcome
    }

    fn act(&mut self, action: &Action, revision: i64, outcome: &mut Effects) {
        let mut count = 0;
        let mut rows = Vec::new();
        match action {
            Action::Range(range) => {
                rows = self.range(range);
                count = rows.len() as i64;
                if let Ok(limit @ 1..) = usize::try_from(range.limit) {
                    rows.truncate(limit);
                }
            }
            Action::Change(change, lease) => {
                let is_there = self.keys.contains_key(&change.key);
                if change.value.is_some() || is_there {
                    count = i64::from(change.value.is_none());
                    self.change(change.clone(), *lease, revision, outcome);
                }
            }
        }
        outcome.shown.push(ActionResult { count, rows });
    }

    fn range(&self, range: &Range) -> Vec<Row> {
        let begin = Bound::Included(&*range.begin);
        let end = match &*range.end {
            "" => Bound::Included(&*range.begin),
            "\0" => Bound::Unbounded,
            end => Bound::Excluded(end),
        };
        // A range that ends before it starts is empty.
        let is_empty = !matches!(&*range.end, "" | "\0") && range.end <= range.begin;
        let keys = (!is_empty).then(|| self.keys.range::<str, _>((begin, end)));
        let row = |(key, held): (&Text, &StoredKey)| Row {
            key: key.clone(),
            value: range.hidden.unwrap_or(held.value),
            revision: held.revision,
            version: held.version,
        };
        keys.into_iter().flatten().map(row).collect()
    }

    pub fn change(&mut self, change: Change, lease: Lease, revision: i64, outcome: &mut Effects) {
        let version = self.keys.get(&change.key).map_or(0, |held| held.version);
        let held = change.value.map(|value| StoredKey {
            value,
            revision,
            version: version + 1,
            lease,
        });
        let before = self.put(change.key.clone(), held);
        self.before.push((change.key.clone(), before));
        outcome.changes.push(change);
    }

    /// Sets or removes a key, and returns its previous entry.
    fn put(&mut self, key: Text, held: Option<StoredKey>) -> Option<StoredKey> {
        match held {
            Some(held) => self.keys.insert(key, held),
            None => self.keys.remove(&key),
        }
    }

    pub fn undo(&mut self) {
        while let Some((key, before)) = self.before.pop() {
            self.put(key, before);
        }
    }
}
