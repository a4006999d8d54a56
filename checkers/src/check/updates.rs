//! Notices a history in which no update succeeded. Its reads can hardly be wrong.

use rustc_hash::FxHashSet;

use super::report::{NO_UPDATE, Report, Validity};
use crate::history::CallId;
use crate::statistics::observations::{Observer, shows_data};
use crate::{Op, OpType, Value};

const NONE_ACKNOWLEDGED: &str = "no update was acknowledged, so none could be missed";
const NONE_TRIED: &str = "the history has no updates, so there was nothing to lose";

#[derive(Debug, Default)]
pub(super) struct Updates {
    pub has_succeeded: bool,
    /// Whether an update is an amount, so that 0 changes nothing.
    pub are_amounts: bool,
    /// Whether the store begins with something to remove.
    starts_filled: bool,
    tried: u64,
    /// Also those that have changed nothing.
    failed: u64,
    /// The open calls whose amount is 0.
    zeros: FxHashSet<usize>,
    is_data_shown: bool,
    /// An update has a value that an empty store might also answer.
    is_blank_written: bool,
}

fn has_blank(value: &Value) -> bool {
    match value.as_items() {
        Some(items) => items.iter().any(has_blank),
        None => !value.is_nil() && !shows_data(value),
    }
}

/// Whether every step of a transaction that is no read passes the test, or else the call does.
fn all_writes(op: &Op, test: impl Fn(&str, &Value) -> bool) -> bool {
    if op.f != "txn" {
        return test(&op.f, &op.value);
    }
    let steps = op.value.clone().unpacked();
    steps.as_items().is_some_and(|steps| {
        steps.iter().all(|step| match step.as_items() {
            Some([f, .., value]) => f
                .as_name()
                .is_some_and(|f| matches!(f, "r" | "scan") || test(f, value)),
            _ => false,
        })
    })
}

fn is_zero(_: &str, amount: &Value) -> bool {
    *amount.get("amount").unwrap_or(amount) == Value::Int(0)
}

fn is_removal(f: &str, _: &Value) -> bool {
    matches!(f, "delete" | "remove")
}

/// Whether an answer of etcd has a later revision than that of an empty store.
fn has_later_revision(op: &Op) -> Option<bool> {
    let answer = op.value.as_items().filter(|_| op.f.starts_with("etcd/"))?;
    Some(answer.first()?.as_int()? > 1)
}

impl Updates {
    pub fn new(starts_filled: bool) -> Updates {
        Updates {
            starts_filled,
            ..Updates::default()
        }
    }

    /// Whether a successful update can have changed the store.
    fn may_have_changed(&self, op: &Op) -> bool {
        let may_be_filled = self.starts_filled || self.is_data_shown;
        let has_found = || op.value == Value::Bool(true) && self.tried > self.failed + 1;
        has_later_revision(op)
            .unwrap_or_else(|| may_be_filled || !all_writes(op, is_removal) || has_found())
    }

    #[inline(never)]
    pub fn take(&mut self, observer: Observer, call: CallId, op: &Op) {
        let is_update = observer.is_update(op);
        let adds_zero = self.zeros.remove(&call.number);
        match op.kind {
            OpType::Invoke if is_update => {
                self.tried += 1;
                self.is_blank_written |= has_blank(&op.value);
                if self.are_amounts && all_writes(op, is_zero) {
                    self.zeros.insert(call.number);
                }
            }
            OpType::Fail => self.failed += u64::from(is_update),
            OpType::Ok if is_update && (adds_zero || !self.may_have_changed(op)) => {
                self.failed += 1
            }
            OpType::Ok if is_update => self.has_succeeded = true,
            OpType::Ok => {
                self.is_data_shown |= has_later_revision(op).unwrap_or_else(|| {
                    shows_data(&op.value) || self.is_blank_written && has_blank(&op.value)
                });
            }
            OpType::Invoke | OpType::Info => {}
        }
    }

    pub fn conclude(self, report: &mut Report) {
        if self.has_succeeded || report.validity != Validity::Valid {
            return;
        }
        let may_have_shown = self.tried > self.failed && self.is_data_shown;
        let warning = match self.tried + self.failed {
            0 => NONE_TRIED,
            _ if may_have_shown => NONE_ACKNOWLEDGED,
            _ => NO_UPDATE,
        };
        report.warnings.push(warning.to_owned());
    }
}
