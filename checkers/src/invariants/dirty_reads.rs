//! Checks that no read returns a value from a failed transaction.
//!
//! Based on Jepsen's `dirty-reads` tests. Each `write` sets all rows to one unique value in a
//! transaction, and a `read` returns all rows. No read may contain a value whose write failed (Adya
//! 1999, G1a). If a read returns rows with different values, it saw only part of a transaction.
//! Read committed isolation allows this, so such reads are counted but are not violations.

use serde_json::json;

use crate::check::attempts::{Attempts, Origin};
use crate::check::budget::Budget;
use crate::check::report::{Finding, Report};
use crate::check::words::{self, Moment};
use crate::check::{Checker, OpError, keys};
use crate::history::CallId;
use crate::history::intern::{Interner, ValueId};
use crate::{Op, OpType, Value};

pub const FUNCTIONS: &[&str] = &["write", "read"];

/// Checks rows that are written together. A successful `read` returns the list of all rows.
#[derive(Default)]
pub struct DirtyReads {
    values: Interner,
    attempts: Attempts<ValueId>,
    reads: Vec<Read>,
    writes: u64,
}

#[derive(Debug)]
struct Read {
    values: Vec<ValueId>,
    at: Moment,
}

impl DirtyReads {
    fn dirty(&self, read: &Read) -> Option<Finding> {
        let found = |value: &ValueId| match self.attempts.origin(*value, read.at.index) {
            Origin::Refused(refusal) => Some((*value, refusal)),
            _ => None,
        };
        let (value, refusal) = read.values.iter().find_map(found)?;
        let value = self.values.value(value);
        let summary = format!("a read returned {value}, though the write of {value} {refusal}");
        let details = json!({ "value": words::json(value), "rows": read.values.len() });
        let events = [refusal.end, read.at];
        Some(Finding::new("dirty-read", summary, &events, details).with_title("Dirty read"))
    }
}

impl Checker for DirtyReads {
    fn take(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        match (op.f.as_ref(), op.kind) {
            ("read", OpType::Ok) => {
                let rows = op.value.as_items().ok_or_else(|| {
                    OpError::of_value(op, "a read returned", "a list of all rows")
                })?;
                let mut values: Vec<ValueId> = rows
                    .iter()
                    .filter(|row| **row != Value::Nil)
                    .map(|row| self.values.intern(&keys::with(op, row)))
                    .collect();
                values.sort_unstable();
                values.dedup();
                self.reads.push(Read {
                    values,
                    at: Moment::of(op),
                });
            }
            ("write", OpType::Invoke) => {
                let value = self.values.intern(&keys::with(op, &op.value));
                self.attempts.begin(call.number, op, value);
            }
            ("write", kind) => {
                let value = self.values.intern(&keys::with(op, &op.value));
                self.attempts.end(call.number, op, value);
                self.writes += u64::from(kind == OpType::Ok);
            }
            _ => {}
        }
        Ok(())
    }

    fn takes_ends_alone(&self) -> bool {
        true
    }

    fn finish(mut self: Box<Self>, _budget: &Budget) -> Report {
        self.attempts.finish();
        let mut report = Report::new("dirty-reads", "reads of committed writes only");
        let dirty = self.reads.iter().filter_map(|read| self.dirty(read));
        let dirty: Vec<Finding> = dirty.collect();
        let torn = self.reads.iter().filter(|read| read.values.len() > 1);
        report.figure("reads", self.reads.len());
        report.figure("writes", self.writes);
        report.figure("failed_writes", self.attempts.refused());
        report.figure("dirty_reads", dirty.len());
        report.figure("inconsistent_reads", torn.count());
        report.add_violations(dirty);
        if self.reads.is_empty() {
            report.doubt("no read succeeded, so no value was observed");
        } else if self.attempts.refused() == 0 {
            report.doubt("no write failed, so no dirty read was possible");
        }
        report
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::Params;
    use crate::check::report::{NOTHING_TESTED, Validity};
    use crate::testing::recording::{Recording, anomalies, ints};

    #[test]
    fn only_failed_writes_are_dirty() {
        let mut recording = Recording::default();
        recording.call(0, "write", 1);
        recording.invoke(0, "write", 2);
        recording.info(0, "write", 2);
        recording.call(1, "read", ints(&[1, 2]));
        assert_eq!(recording.check("dirty-reads").validity, Validity::Unknown);
        recording.invoke(2, "write", 3);
        recording.call(1, "read", ints(&[1, 1]));
        recording.fail(2, "write", 3);
        let report = recording.check("dirty-reads");
        assert_eq!(report.validity, Validity::Valid);
        assert_eq!(report.figures["inconsistent_reads"], 1);
        // The read is dirty even if it completed before the write failed.
        recording.invoke(2, "write", 4);
        recording.call(1, "read", ints(&[4, 1]));
        recording.fail(2, "write", 4).error = Some(Value::keyword("timeout"));
        let report = recording.check("dirty-reads");
        assert_eq!(anomalies(&report), ["dirty-read"]);
        assert_eq!(
            report.findings[0].summary,
            "a read returned 4, though the write of 4 was reported as failed (timeout)"
        );
    }

    #[test]
    fn a_value_may_be_written_again() {
        let mut recording = Recording::default();
        recording.invoke(0, "write", 1);
        recording.fail(0, "write", 1);
        let mut early = recording.clone();
        early.call(1, "read", ints(&[1]));
        recording.call(0, "write", 1);
        recording.call(1, "read", ints(&[1]));
        assert_eq!(recording.check("dirty-reads").validity, Validity::Valid);
        early.call(0, "write", 1);
        assert_eq!(anomalies(&early.check("dirty-reads")), ["dirty-read"]);
    }

    #[test]
    fn unreadable_rows_are_errors() {
        let mut recording = Recording::default();
        recording.call(0, "read", 1);
        let error = recording.try_check("dirty-reads", &Params::default());
        assert!(error.is_err_and(|error| error.expected.contains("rows")));
        let empty = Recording::default().check("dirty-reads");
        assert_eq!(empty.unknown.as_deref(), Some(NOTHING_TESTED));
    }
}
