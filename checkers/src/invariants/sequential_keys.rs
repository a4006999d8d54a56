//! Checks that keys become visible in the order they were written.
//!
//! Based on Jepsen's `sequential` test. A client writes subkeys 0, 1, … of a key in separate
//! transactions, and a reader reads them in reverse order. Once the reader has seen one subkey, it
//! must see all earlier ones. Sequential consistency requires this; serializability alone does not.

use serde_json::json;

use crate::check::budget::Budget;
use crate::check::kept::Kept;
use crate::check::report::{Finding, Report};
use crate::check::words::{self, Moment};
use crate::check::{Checker, OpError};
use crate::history::CallId;
use crate::{Op, OpType, Value};

pub const FUNCTIONS: &[&str] = &["read", "write"];

const OUT_OF_ORDER: &str = "out-of-order";

/// Checks sequences of subkeys. `write` takes the key. A successful `read` returns `[key subkeys]`,
/// or just the subkeys if the history has independent keys. Subkeys are listed newest first, and a
/// missing subkey is nil.
#[derive(Default)]
pub struct SequentialKeys {
    all: u64,
    none: u64,
    some: u64,
    found: Kept<&'static str, Finding>,
}

impl SequentialKeys {
    fn read(&mut self, op: &Op) -> Result<(), OpError> {
        let wrong = || {
            OpError::of_value(
                op,
                "a read returned",
                "[key subkeys], with the newest subkey first",
            )
        };
        let (key, subkeys) = match (&op.key, op.value.as_items()) {
            (Some(key), Some(subkeys)) => (key, subkeys),
            (None, Some([key, subkeys])) => (key, subkeys.as_items().ok_or_else(wrong)?),
            _ => return Err(wrong()),
        };
        let missing = subkeys.iter().filter(|subkey| subkey.is_nil()).count();
        let first = subkeys.iter().position(|subkey| !subkey.is_nil());
        let gap = first.and_then(|first| {
            let gap = subkeys[first..].iter().position(Value::is_nil);
            gap.map(|gap| (first, first + gap))
        });
        if let Some((seen, gap)) = gap {
            self.found.add(OUT_OF_ORDER, || {
                let read = Moment::of(op);
                let summary = format!(
                    "process {} saw subkey {} of key {key}, but then missed a subkey that was \
                     written earlier (position {gap} of the result)",
                    op.process, subkeys[seen]
                );
                let details = json!({ "key": words::json(key), "seen": seen, "missing": gap });
                Finding::new(OUT_OF_ORDER, summary, &[read], details)
                    .with_title("Writes seen out of order")
            });
        } else if missing == 0 {
            self.all += 1;
        } else if missing == subkeys.len() {
            self.none += 1;
        } else {
            self.some += 1;
        }
        Ok(())
    }
}

impl Checker for SequentialKeys {
    fn take(&mut self, _: CallId, op: &Op) -> Result<(), OpError> {
        match (op.f.as_ref(), op.kind) {
            ("read", OpType::Ok) => self.read(op),
            _ => Ok(()),
        }
    }

    fn takes_ends_alone(&self) -> bool {
        true
    }

    fn finish(self: Box<Self>, _budget: &Budget) -> Report {
        let mut report = Report::new("sequential-keys", "writes seen in the order they were made");
        report.figure("all", self.all);
        report.figure("some", self.some);
        report.figure("none", self.none);
        report.figure("bad", self.found.count_of(OUT_OF_ORDER));
        report.add_violations(self.found.into_first());
        if self.all + self.some == 0 {
            report.doubt("no read saw a subkey, so the order of writes was not checked");
        }
        report
    }
}

#[cfg(test)]
mod tests;
