//! Notices a history in which no update succeeded. Its reads can hardly be wrong.

use super::report::{NO_UPDATE, Report, Validity};
use crate::statistics::observations::{Observer, shows_data};
use crate::{Op, OpType, Value};

const NONE_ACKNOWLEDGED: &str = "no update was acknowledged, so none could be missed";
const NONE_TRIED: &str = "the history has no updates, so there was nothing to lose";

#[derive(Debug, Default)]
pub(super) struct Updates {
    pub has_succeeded: bool,
    tried: u64,
    failed: u64,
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

impl Updates {
    #[inline(never)]
    pub fn take(&mut self, observer: Observer, op: &Op) {
        let is_update = observer.is_update(op);
        match op.kind {
            OpType::Invoke if is_update => {
                self.tried += 1;
                self.is_blank_written |= has_blank(&op.value);
            }
            OpType::Fail => self.failed += u64::from(is_update),
            OpType::Ok if is_update => self.has_succeeded = true,
            OpType::Ok => {
                self.is_data_shown |=
                    shows_data(&op.value) || self.is_blank_written && has_blank(&op.value);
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
