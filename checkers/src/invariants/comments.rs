//! Checks that inserts become visible in real-time order, as strict serializability requires.
//!
//! Based on Jepsen's `comments` and `causal-reverse` tests. Each row is inserted by its own
//! transaction, often on a different node, and a read returns all rows. If insert A was
//! acknowledged before insert B began, every read that sees B must also see A. Plain
//! serializability does not guarantee this. The checker does not detect stale reads; the `set`
//! model does.
//!
//! Of the rows that a read returned, the checker picks the row whose insert started last. The read
//! must contain every row that was acknowledged before that insert started. The check takes
//! O(n log n) time, where n is the number of rows read.

use serde_json::json;

use crate::check::budget::{Budget, Exhausted};
use crate::check::kept::Kept;
use crate::check::report::{Finding, Report};
use crate::check::words::{self, Moment};
use crate::check::{Checker, OpError, keys};
use crate::history::CallId;
use crate::history::intern::{Interner, ValueId};
use crate::{Op, OpType};

pub const FUNCTIONS: &[&str] = &["write", "insert", "read"];

const MISSING_NAMED_MAX: usize = 6;

const NEVER: u32 = u32::MAX;

/// An insert, with the positions of its events in the history.
#[derive(Debug, Clone, Copy)]
struct Insert {
    begin: u32,
    /// [`NEVER`] if the insert was not acknowledged.
    end: u32,
    at: Moment,
}

/// Checks one table per key. `write` or `insert` adds a row, and `read` returns all rows.
#[derive(Default)]
pub struct Comments {
    tables: Interner,
    rows: Interner,
    /// The insert of each row, keyed by table and row.
    inserts: rustc_hash::FxHashMap<(ValueId, ValueId), Insert>,
    reads: Vec<Read>,
    events: u32,
    repeated: Option<ValueId>,
}

#[derive(Debug)]
struct Read {
    table: ValueId,
    rows: Vec<ValueId>,
    at: Moment,
}

impl Comments {
    fn begin(&mut self, op: &Op) {
        if op.f != "read" {
            let id = self.row(op);
            let insert = Insert {
                begin: self.events,
                end: NEVER,
                at: Moment::of(op),
            };
            if self.inserts.insert(id, insert).is_some() {
                self.repeated.get_or_insert(id.1);
            }
        }
    }

    fn row(&mut self, op: &Op) -> (ValueId, ValueId) {
        (
            self.tables.intern(keys::of(op)),
            self.rows.intern(&op.value),
        )
    }

    fn end(&mut self, op: &Op) -> Result<(), OpError> {
        if op.kind == OpType::Fail && op.f != "read" {
            let id = self.row(op);
            self.inserts.remove(&id);
        }
        if op.kind != OpType::Ok {
            return Ok(());
        }
        if op.f != "read" {
            let id = self.row(op);
            if let Some(insert) = self.inserts.get_mut(&id) {
                insert.end = self.events;
                insert.at = Moment::of(op);
            }
        } else {
            let rows = op
                .value
                .as_items()
                .ok_or_else(|| OpError::of_value(op, "a read returned", "a list of all rows"))?;
            let mut rows: Vec<ValueId> = rows.iter().map(|row| self.rows.intern(row)).collect();
            rows.sort_unstable();
            rows.dedup();
            self.reads.push(Read {
                table: self.tables.intern(keys::of(op)),
                rows,
                at: Moment::of(op),
            });
        }
        Ok(())
    }

    /// Finds reads that see an insert but miss an earlier, acknowledged insert.
    fn errors(&self, budget: &Budget) -> Result<Kept<(), Finding>, Exhausted> {
        let mut meter = budget.meter();
        let mut acknowledged: Vec<(ValueId, u32, ValueId)> = self
            .inserts
            .iter()
            .filter(|(_, insert)| insert.end != NEVER)
            .map(|((table, row), insert)| (*table, insert.end, *row))
            .collect();
        acknowledged.sort_unstable();
        let mut errors = Kept::default();
        for read in &self.reads {
            let seen: Vec<(ValueId, &Insert)> = read
                .rows
                .iter()
                .filter_map(|row| Some((*row, self.inserts.get(&(read.table, *row))?)))
                .collect();
            let Some((last, newest)) = seen.iter().max_by_key(|(_, insert)| insert.begin) else {
                continue;
            };
            meter.step(0)?;
            let begin = acknowledged.partition_point(|entry| entry.0 < read.table);
            let before =
                |entry: &&(ValueId, u32, ValueId)| entry.0 == read.table && entry.1 < newest.begin;
            let due = acknowledged[begin..].iter().take_while(before);
            let there = seen.iter().filter(|(_, insert)| insert.end < newest.begin);
            if due.clone().count() == there.count() {
                continue;
            }
            errors.add((), || {
                let missing = due.map(|(_, _, row)| *row);
                let missing = missing.filter(|row| read.rows.binary_search(row).is_err());
                self.error(read, *last, &missing.collect::<Vec<ValueId>>())
            });
        }
        Ok(errors)
    }

    fn error(&self, read: &Read, last: ValueId, missing: &[ValueId]) -> Finding {
        let at = |row: ValueId| self.inserts[&(read.table, row)].at;
        let first = at(missing[0]);
        let named = missing.iter().take(MISSING_NAMED_MAX);
        let named: Vec<String> = named.map(|row| self.rows.value(*row).to_string()).collect();
        let summary = format!(
            "a read saw row {seen} but not row {missed}, though row {missed} was acknowledged \
             before the insert of row {seen} began",
            seen = self.rows.value(last),
            missed = named[0]
        );
        let details = json!({
            "table": words::json(self.tables.value(read.table)),
            "seen": words::json(self.rows.value(last)),
            "missing": named,
            "count": missing.len(),
        });
        Finding::new(
            "out-of-order",
            summary,
            &[first, at(last), read.at],
            details,
        )
        .with_title("Writes seen out of order")
    }
}

impl Checker for Comments {
    fn take(&mut self, _: CallId, op: &Op) -> Result<(), OpError> {
        match op.kind {
            OpType::Invoke => self.begin(op),
            _ => self.end(op)?,
        }
        self.events += 1;
        Ok(())
    }

    fn finish(self: Box<Self>, budget: &Budget) -> Report {
        let mut report = Report::new("comments", "inserts seen in real-time order");
        report.figure("inserts", self.inserts.len());
        report.figure("reads", self.reads.len());
        let errors = self.errors(budget);
        if let Ok(errors) = &errors {
            report.figure("errors", errors.count_of(()));
        }
        if let Some(row) = self.repeated {
            report.doubt(format!(
                "row {} was inserted more than once, so its writer is ambiguous; insert unique \
                 rows",
                self.rows.value(row)
            ));
            return report;
        }
        match errors {
            Ok(errors) => report.add_violations(errors.into_first()),
            Err(exhausted) => report.doubt(exhausted.to_string()),
        }
        if self.reads.iter().all(|read| read.rows.is_empty()) {
            report.doubt("no read saw a row, so the order of inserts was not checked");
        }
        report
    }
}

#[cfg(test)]
mod tests;
