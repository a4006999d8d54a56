//! Checks that replicated logs agree: each committed log must be a prefix of every longer log. This
//! covers Raft's log matching and state machine safety (Ongaro & Ousterhout 2014, fig. 3).
//!
//! Each entry is compared with the first entry seen at its position, so the check is linear.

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
    logs: Vec<Vec<Entry>>,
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

const ENTRIES_MAX: usize = 1 << 28;

/// Marks a position that no read has covered.
const UNSEEN: ValueId = ValueId::MAX;

impl LogAgreement {
    fn read(&mut self, op: &Op) -> Result<(), OpError> {
        let wrong = || {
            let problem = format!("a read of the log returned {}", op.value);
            OpError::new(
                op,
                problem,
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
        let end = from.saturating_add(entries.len());
        if end > ENTRIES_MAX {
            return Err(wrong());
        }
        let key = self.keys.intern(keys::of(op)) as usize;
        if self.logs.len() <= key {
            self.logs.resize_with(key + 1, Vec::new);
        }
        let log = &mut self.logs[key];
        if log.len() < end && !entries.is_empty() {
            let unseen = Entry {
                id: UNSEEN,
                at: Moment::default(),
            };
            log.resize(end, unseen);
        }
        self.reads += 1;
        for (place, entry) in (from..).zip(entries) {
            let seen = Entry {
                id: self.entries.intern(entry),
                at: Moment::of(op),
            };
            let first = &mut log[place];
            if first.id == UNSEEN {
                *first = seen;
                continue;
            }
            self.compared += 1;
            if first.id != seen.id {
                let first = *first;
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
