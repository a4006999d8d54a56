//! Long fork: two reads that saw two writes in opposite orders.
//!
//! Based on Jepsen's `long-fork` test. Each key is written once, and a read covers a group of keys
//! in one transaction. If writes are totally ordered, as in snapshot isolation, a later snapshot of
//! a group contains every write in an earlier snapshot. Parallel snapshot isolation allows forks
//! (Sovran et al., *Transactional storage for geo-replicated systems*, SOSP 2011).
//!
//! The check sorts reads by the number of writes they saw, in O(n log n) time. Each read must then
//! include every write that the previous read saw.

use std::collections::BTreeMap;

use serde_json::json;

use crate::check::budget::Budget;
use crate::check::kept::Kept;
use crate::check::report::{Finding, Report};
use crate::check::words::{self, Moment};
use crate::check::{Checker, OpError};
use crate::history::CallId;
use crate::history::intern::{Interner, ValueId};
use crate::history::sorting::sort_by_number;
use crate::{Op, OpType, Value};

pub const FUNCTIONS: &[&str] = &["read", "write", "txn"];

const MICRO_OPS: &str = "one [w key value], or a group of [r key value]";

/// Checks groups of write-once registers. A transaction is either a write, `[[w key value]]`, or a
/// read, `[[r key value] …]`. Reads are grouped by the set of keys they cover.
#[derive(Default)]
pub struct LongFork {
    keys: Interner,
    values: Interner,
    /// The value of each key. `rewritten` is the first key that had a second value.
    written: BTreeMap<ValueId, ValueId>,
    rewritten: Option<ValueId>,
    groups: BTreeMap<Vec<ValueId>, Vec<GroupRead>>,
}

#[derive(Debug, Clone)]
struct GroupRead {
    at: Moment,
    /// The keys for which the read returned a value, in sorted order.
    keys: Vec<ValueId>,
}

impl LongFork {
    fn access<'a>(op: &Op, micro_op: &'a Value) -> Result<(bool, &'a Value, &'a Value), OpError> {
        let wrong = || OpError::in_transaction(op, micro_op, MICRO_OPS);
        let Some([f, key, value]) = micro_op.as_items() else {
            return Err(wrong());
        };
        match f.as_name() {
            Some("r") => Ok((false, key, value)),
            Some("w") => Ok((true, key, value)),
            _ => Err(wrong()),
        }
    }

    fn note(&mut self, key: ValueId, value: &Value) {
        let value = self.values.intern(value);
        if *self.written.entry(key).or_insert(value) != value {
            self.rewritten.get_or_insert(key);
        }
    }

    fn read(&mut self, op: &Op, accesses: &[(bool, &Value, &Value)]) {
        let mut group = Vec::new();
        let mut keys = Vec::new();
        for (_, key, value) in accesses.iter().filter(|(is_write, ..)| !is_write) {
            let key = self.keys.intern(key);
            group.push(key);
            if !value.is_nil() {
                keys.push(key);
                self.note(key, value);
            }
        }
        if group.is_empty() {
            return;
        }
        for list in [&mut group, &mut keys] {
            list.sort_unstable();
            list.dedup();
        }
        self.groups.entry(group).or_default().push(GroupRead {
            at: Moment::of(op),
            keys,
        });
    }

    fn fork(&self, one: &GroupRead, other: &GroupRead) -> Finding {
        let only = |a: &GroupRead, b: &GroupRead| {
            let mut keys = a.keys.iter().filter(|key| !b.keys.contains(key));
            keys.next()
                .map(|key| self.keys.value(*key).clone())
                .unwrap_or_default()
        };
        let (one, other) = if one.at.index < other.at.index { (one, other) } else { (other, one) };
        let (of_one, of_other) = (only(one, other), only(other, one));
        let summary = format!(
            "T1 and T2 saw two writes in opposite orders. T1 saw the write to key {of_one} but \
             not to key {of_other}. T2 saw the write to key {of_other} but not to key {of_one}"
        );
        let details = json!({ "keys": [words::json(&of_one), words::json(&of_other)] });
        let (first, second) = (one.at.index, other.at.index);
        Finding::new("long-fork", summary, &[one.at, other.at], details)
            .with_title("Long fork")
            .with_all_wrong()
            .with_labels([first, second])
            .with_note(
                first,
                Some(of_other.to_string()),
                "misses a write that T2 saw",
            )
            .with_note(
                second,
                Some(of_one.to_string()),
                "misses a write that T1 saw",
            )
    }
}

impl Checker for LongFork {
    fn take(&mut self, _: CallId, op: &Op) -> Result<(), OpError> {
        let items = op.value.as_items().unwrap_or_default();
        let accesses: Result<Vec<_>, OpError> =
            items.iter().map(|item| Self::access(op, item)).collect();
        let accesses = accesses?;
        for (_, key, value) in accesses.iter().filter(|(is_write, ..)| *is_write) {
            let key = self.keys.intern(key);
            self.note(key, value);
        }
        if op.kind == OpType::Ok {
            self.read(op, &accesses);
        }
        Ok(())
    }

    fn takes_ends_alone(&self) -> bool {
        true
    }

    fn finish(mut self: Box<Self>, _budget: &Budget) -> Report {
        let mut report = Report::new("long-fork", "reads that agree on the order of writes");
        let (mut reads, mut early, mut late) = (0u64, 0u64, 0u64);
        let mut forks: Kept<(), Finding> = Kept::default();
        let mut groups = std::mem::take(&mut self.groups);
        for (group, seen) in &mut groups {
            sort_by_number(seen, |read| read.at.index);
            sort_by_number(seen, |read| read.keys.len() as u64);
            reads += seen.len() as u64;
            early += seen.iter().filter(|read| read.keys.is_empty()).count() as u64;
            late += seen
                .iter()
                .filter(|read| read.keys.len() == group.len())
                .count() as u64;
            for pair in seen.windows(2) {
                let is_included = |key| pair[1].keys.binary_search(key).is_ok();
                if !pair[0].keys.iter().all(is_included) {
                    forks.add((), || self.fork(&pair[0], &pair[1]));
                }
            }
        }
        report.figure("reads", reads);
        report.figure("early_reads", early);
        report.figure("late_reads", late);
        report.figure("forks", forks.count_of(()));
        if let Some(key) = self.rewritten {
            report.doubt(format!(
                "key {} had several values, but this checker requires each key to be written only \
                 once",
                self.keys.value(key)
            ));
            return report;
        }
        report.add_violations(forks.into_first());
        if reads == 0 {
            report.doubt("no read succeeded, so the order of writes was not checked");
        }
        report
    }
}

#[cfg(test)]
mod tests;
