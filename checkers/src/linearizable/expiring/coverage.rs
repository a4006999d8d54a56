//! Counts the reads that could have shown a wrong delete or a wrong expiry.

use super::calls::Calls;
use super::key::Key;
use super::model::KeyOp;
use super::{NAME, PUT_WITH_TTL};
use crate::check::report::Report;

/// The name of a figure, and what it means if that is 0.
type Figure = (&'static str, &'static str);

const AFTER_DELETE: Figure = (
    "reads_after_delete",
    "no key was read after a delete had removed it",
);
const BEFORE_EXPIRY: Figure = (
    "reads_before_expiry",
    "no key with a lifetime was read while it had to be present",
);
const AFTER_EXPIRY: Figure = ("reads_after_expiry", "no read found that a key had expired");
const NEVER_EARLY: &str = "early expiry was not tested: with this tolerance and these faults, \
                           every key was allowed to expire at once";

#[derive(Default)]
pub(super) struct Coverage {
    after_delete: u64,
    before_expiry: u64,
    after_expiry: u64,
    /// Whether any key with a lifetime had to stay for a while.
    had_to_stay: bool,
}

/// The state of a key, and how it came about.
#[derive(Clone, Copy)]
enum Stage {
    Unwritten,
    Lasting,
    Expiring { earliest_ns: i64 },
    Deleted { at: u32 },
    Expired,
}

impl Coverage {
    /// `order` is a linearization of the key's operations.
    pub fn add(&mut self, key: &Key<'_>, order: &[u32]) {
        let mut stage = Stage::Unwritten;
        for &at in order {
            let (op, call) = (key.ops[at as usize], key.callers[at as usize]);
            match stage {
                _ if op.op.found().is_none() || op.is_indefinite() => {}
                Stage::Deleted { at } => self.after_delete += u64::from(at < op.start),
                Stage::Expiring { earliest_ns } => {
                    self.before_expiry += u64::from(call.completed.ns < earliest_ns)
                }
                Stage::Expired => self.after_expiry += 1,
                Stage::Unwritten | Stage::Lasting => {}
            }
            stage = match (op.op, key.ends_ns(call), stage) {
                (KeyOp::Delete, _, Stage::Lasting | Stage::Expiring { .. }) => {
                    Stage::Deleted { at: op.finish }
                }
                (KeyOp::Read(_) | KeyOp::Delete, ..) => stage,
                (KeyOp::Expire(_), ..) => Stage::Expired,
                (_, Some((earliest_ns, _)), _) => {
                    self.had_to_stay |= call.completed.ns < earliest_ns;
                    Stage::Expiring { earliest_ns }
                }
                _ => Stage::Lasting,
            };
        }
    }

    /// Adds the figures of the functions that have succeeded.
    pub fn conclude(&self, calls: &Calls, report: &mut Report) {
        let expires = calls.has_succeeded(PUT_WITH_TTL);
        for ((name, lack), count, is_due) in [
            (
                AFTER_DELETE,
                self.after_delete,
                calls.has_succeeded("delete"),
            ),
            (
                BEFORE_EXPIRY,
                self.before_expiry,
                expires && self.had_to_stay,
            ),
            (AFTER_EXPIRY, self.after_expiry, expires),
        ] {
            if is_due {
                report.figure(name, count);
                report
                    .warnings
                    .extend((count == 0).then(|| lack.to_owned()));
            }
        }
        report
            .warnings
            .extend((expires && !self.had_to_stay).then(|| NEVER_EARLY.to_owned()));
    }
}

/// What a run with this report lacks to be valid, if anything.
pub fn untested(report: &Report) -> Option<String> {
    let is_zero = |(name, _): &Figure| report.figures.get(*name).is_some_and(|it| *it == 0);
    let (_, lack) = [AFTER_DELETE, BEFORE_EXPIRY, AFTER_EXPIRY]
        .into_iter()
        .find(is_zero)?;
    (report.checker == NAME).then(|| format!("{lack}. Raise --rate, --time-limit or --fault-gap"))
}
