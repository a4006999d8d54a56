//! Checks that each process's reads of an increment-only register never decrease.
//!
//! Based on Jepsen's `monotonic` tests. If a process reads a smaller value than before, a lagging
//! replica served the read. Reads by different processes are not compared. The check is O(n) and
//! ignores the writes.

use rustc_hash::FxHashMap;
use serde_json::json;

use crate::check::budget::Budget;
use crate::check::kept::Kept;
use crate::check::report::{Finding, Report};
use crate::check::words::{self, Moment};
use crate::check::{Checker, OpError, keys};
use crate::history::CallId;
use crate::history::intern::Interner;
use crate::{Op, OpType, Value};

pub const FUNCTIONS: &[&str] = &["inc", "read"];

const NON_MONOTONIC: &str = "non-monotonic-read";

/// Checks one increment-only register per key. A successful `read` returns an integer, or nil
/// before the first `inc`.
#[derive(Default)]
pub struct Monotonic {
    keys: Interner,
    /// The read with the largest value, for each `(process, key)` pair.
    largest: FxHashMap<(i64, u32), Read>,
    reads: u64,
    /// The number of reads that were compared with an earlier read.
    compared: u64,
    found: Kept<&'static str, Finding>,
}

#[derive(Debug, Clone, Copy)]
struct Read {
    /// `None` sorts below every number.
    value: Option<i64>,
    at: Moment,
}

impl Monotonic {
    fn read(&mut self, op: &Op, process: i64, value: Option<i64>) {
        let key = keys::of(op);
        let at = Moment::of(op);
        let read = Read { value, at };
        self.reads += 1;
        let Some(before) = self.largest.get_mut(&(process, self.keys.intern(key))) else {
            self.largest.insert((process, self.keys.intern(key)), read);
            return;
        };
        self.compared += 1;
        if value >= before.value {
            *before = read;
            return;
        }
        self.found.add(NON_MONOTONIC, || {
            let text = |value: Option<i64>| {
                value.map_or_else(|| "nothing".to_owned(), |value| value.to_string())
            };
            let summary = format!(
                "process {process} read {}{}, though it had already read {} and the value only \
                 grows",
                text(value),
                words::from_key(key),
                text(before.value)
            );
            let details = json!({
                "key": words::json(key),
                "before": before.value,
                "value": value,
            });
            Finding::new(NON_MONOTONIC, summary, &[before.at, at], details).with_title("Stale read")
        });
    }
}

impl Checker for Monotonic {
    fn take(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        if op.f == "read" && op.kind == OpType::Ok {
            match op.value {
                Value::Nil => self.read(op, call.process, None),
                Value::Int(value) => self.read(op, call.process, Some(value)),
                _ => {
                    return Err(OpError::of_value(
                        op,
                        "a read returned",
                        "an integer or nil",
                    ));
                }
            }
        }
        Ok(())
    }

    fn takes_ends_alone(&self) -> bool {
        true
    }

    fn finish(self: Box<Self>, _budget: &Budget) -> Report {
        let mut report = Report::new("monotonic", "reads that never decrease");
        report.figure("reads", self.reads);
        report.figure("errors", self.found.count_of(NON_MONOTONIC));
        report.add_violations(self.found.into_first());
        if self.compared == 0 {
            report.doubt("no process read the same key twice: there is nothing to compare");
        }
        report
    }
}

#[cfg(test)]
mod tests;
