//! Checks that replicated logs agree: each committed log must be a prefix of every longer log. This
//! covers Raft's log matching and state machine safety (Ongaro & Ousterhout 2014, fig. 3).
//!
//! Each entry is compared with the first entry seen at its position, so the check is linear.

use rustc_hash::FxHashMap;
use serde_json::json;

use crate::check::budget::Budget;
use crate::check::kept::Kept;
use crate::check::report::{Finding, Report};
use crate::check::words::{self, Moment};
use crate::check::{Checker, OpError, keys};
use crate::history::CallId;
use crate::history::intern::{Interner, ValueId};
use crate::{Op, OpType, Value};

pub const FUNCTIONS: &[&str] = &["read"];

const DIVERGING: &str = "diverging-log";

/// Checks one log per key. A successful `read` returns all committed entries of one replica. A
/// partial read returns `{:from position :entries […]}`.
#[derive(Default)]
pub struct LogAgreement {
    keys: Interner,
    entries: Interner,
    /// Indexed by key and position. Not a vector, because partial reads can leave huge gaps.
    logs: FxHashMap<(u32, usize), Entry>,
    reads: u64,
    compared: u64,
    found: Kept<&'static str, Finding>,
}

/// The first entry seen at a position.
#[derive(Debug, Clone, Copy)]
struct Entry {
    id: ValueId,
    at: Moment,
}

impl LogAgreement {
    fn read(&mut self, op: &Op) -> Result<(), OpError> {
        let wrong = || {
            OpError::of_value(
                op,
                "a read of the log returned",
                "a list of entries, or {:from position :entries […]}",
            )
        };
        let (from, entries) = match &op.value {
            Value::Nil => (0, &[][..]),
            Value::List(entries) => (0, entries.as_slice()),
            Value::Map(_) => {
                let from = op.value.get("from").and_then(Value::as_int);
                let entries = op.value.get("entries").and_then(Value::as_items);
                let from = from.and_then(|from| usize::try_from(from).ok());
                from.zip(entries).ok_or_else(wrong)?
            }
            _ => return Err(wrong()),
        };
        let key = self.keys.intern(keys::of(op));
        self.reads += 1;
        for (place, entry) in (from..).zip(entries) {
            let seen = Entry {
                id: self.entries.intern(entry),
                at: Moment::of(op),
            };
            let Some(&first) = self.logs.get(&(key, place)) else {
                self.logs.insert((key, place), seen);
                continue;
            };
            self.compared += 1;
            if first.id != seen.id {
                self.found.add(DIVERGING, || {
                    let expected = self.entries.value(first.id);
                    let node = op.node.as_deref();
                    let node = node.map_or_else(String::new, |node| format!(" of {node}"));
                    let summary = format!(
                        "the log{node} has {entry} at position {place}, where an earlier read \
                         found {expected}"
                    );
                    let entries = [expected, entry].map(words::json);
                    let details = json!({ "place": place, "entries": entries });
                    Finding::new(DIVERGING, summary, &[first.at, seen.at], details)
                        .with_title("Diverging logs")
                        .with_all_wrong()
                });
                break;
            }
        }
        Ok(())
    }
}

impl Checker for LogAgreement {
    fn take(&mut self, _: CallId, op: &Op) -> Result<(), OpError> {
        match op.kind {
            OpType::Ok => self.read(op),
            _ => Ok(()),
        }
    }

    fn takes_ends_alone(&self) -> bool {
        true
    }

    fn finish(self: Box<Self>, _budget: &Budget) -> Report {
        let mut report = Report::new("log-agreement", "logs that agree");
        report.figure("reads", self.reads);
        report.figure("entries_compared", self.compared);
        report.figure("diverging_reads", self.found.count_of(DIVERGING));
        report.add_violations(self.found.into_first());
        if self.compared == 0 {
            report.doubt("no log position was read twice, so there is nothing to compare");
        }
        report
    }
}

#[cfg(test)]
mod tests;
