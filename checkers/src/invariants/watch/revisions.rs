//! Checks that the store's revision never decreases, and that each change has its own.
//!
//! Some stores count revisions per key. These rules therefore apply only if a `revision` call has
//! succeeded, by which a client says that the whole store has one revision.

use std::collections::hash_map::Entry;

use rustc_hash::FxHashMap;
use serde_json::json;

use super::Found;
use crate::Op;
use crate::check::report::Finding;
use crate::check::words::{self, Moment};

#[derive(Default)]
pub(super) struct Revisions {
    /// The highest revision that a completed call has reported.
    highest: Option<Reported>,
    /// For each pending call, the value of `highest` when it began.
    floors: FxHashMap<usize, Reported>,
    changes: FxHashMap<i64, Reported>,
    pub is_store_wide: bool,
    found: Found,
}

#[derive(Debug, Clone, Copy)]
struct Reported {
    revision: i64,
    /// The call, as the subject of a sentence.
    by: &'static str,
    at: Moment,
}

impl Revisions {
    pub fn begin(&mut self, call: usize) {
        self.floors.extend(self.highest.map(|floor| (call, floor)));
    }

    /// Takes a completion. `revision` is that of an acknowledged change or of a `revision` call.
    pub fn end(&mut self, call: usize, op: &Op, revision: Option<i64>) {
        let floor = self.floors.remove(&call);
        let Some(revision) = revision else {
            return;
        };
        let (by, is_change) = match op.f.as_ref() {
            "write" => ("a write", true),
            "delete" => ("a delete", true),
            _ => ("a read", false),
        };
        self.is_store_wide |= !is_change;
        let at = Moment::of(op);
        let own = Reported { revision, by, at };
        let is_old =
            |floor: &Reported| revision < floor.revision || is_change && revision == floor.revision;
        let floor = floor.filter(is_old);
        if let Some(floor) = floor {
            self.found.add("old-revision", || went_back(floor, own));
        }
        if is_change {
            match self.changes.entry(revision) {
                Entry::Vacant(free) => drop(free.insert(own)),
                Entry::Occupied(_) if floor.is_some() => {}
                Entry::Occupied(other) => {
                    self.found.add("two-changes", || shared(*other.get(), own));
                }
            }
        }
        if self
            .highest
            .is_none_or(|highest| highest.revision < revision)
        {
            self.highest = Some(own);
        }
    }

    pub fn finish(self) -> Found {
        if self.is_store_wide { self.found } else { Found::default() }
    }
}

fn went_back(floor: Reported, own: Reported) -> Finding {
    let summary = format!(
        "{} got revision {}, though {} had got revision {} {}, before it began",
        own.by, own.revision, floor.by, floor.revision, floor.at
    );
    finding("old-revision", summary, [floor, own]).with_title("Stale revision")
}

fn shared(other: Reported, own: Reported) -> Finding {
    let both = words::list(&[other, own].map(|change| format!("{} {}", change.by, change.at)));
    let summary = format!("{both} both got revision {}", own.revision);
    finding("two-changes", summary, [other, own]).with_title("Conflicting entries")
}

fn finding(anomaly: &'static str, summary: String, calls: [Reported; 2]) -> Finding {
    let details = json!({ "revisions": calls.map(|call| call.revision) });
    Finding::new(anomaly, summary, &calls.map(|call| call.at), details)
}
