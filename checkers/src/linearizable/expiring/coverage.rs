//! Counts the reads that could have shown a wrong delete or a wrong expiry.

use super::calls::{Action, Calls, End};
use super::key::Key;
use super::lifetimes::{Events, Lifetimes};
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
const AFTER_EXPIRY: Figure = (
    "reads_after_expiry",
    "no key with a lifetime was read once it had to be gone",
);
const NEVER_EARLY: &str = "early expiry was not tested: with this tolerance and these faults, \
                           every key was allowed to expire at once";
const NEVER_LATE: &str = "late expiry was not tested: with this tolerance and these faults, \
                          every key was allowed to stay until the end";

#[derive(Default)]
pub(super) struct Coverage {
    after_delete: u64,
    before_expiry: u64,
    after_expiry: u64,
    /// Whether any key with a lifetime had to stay for a while.
    had_to_stay: bool,
    /// Whether any read found a key expired, even if it was still allowed to be there.
    saw_expiry: bool,
}

/// The state of a key, and how it came about.
#[derive(Clone, Copy)]
enum Stage {
    Unwritten,
    Lasting,
    Expiring { earliest_ns: i64 },
    Deleted { at: u32 },
    Expired { written_at: u32, latest_ns: i64 },
}

/// The start of each delete of a key, and the latest finish of the deletes up to that one.
struct Deletes(Vec<(u32, u32)>);

impl Deletes {
    fn of(key: &Key<'_>) -> Deletes {
        let mut finish = 0;
        let deletes = key.ops.iter().filter(|it| it.op == KeyOp::Delete);
        Deletes(Vec::from_iter(deletes.map(|it| {
            finish = it.finish.max(finish);
            (it.start, finish)
        })))
    }

    fn may_lie_between(&self, from: u32, to: u32) -> bool {
        let begun = &self.0[..self.0.partition_point(|(start, _)| *start < to)];
        begun.last().is_some_and(|(_, finish)| from < *finish)
    }
}

/// Whether the tolerance and the faults let any lifetime end within the history. The store's own
/// outages do not count, or it could escape the test by being slow.
fn had_to_go(calls: &Calls, events: &Events) -> bool {
    let lifetimes = Lifetimes::by_faults_alone(events, calls);
    calls.all.iter().any(|call| match call.action {
        Action::PutWithTtl { ttl_ns, .. } if call.end == End::Ok => {
            let (_, latest_ns) = lifetimes.ends_ns((call.invoked.ns, call.completed.ns), ttl_ns);
            latest_ns < calls.last_ns()
        }
        _ => false,
    })
}

impl Coverage {
    /// `order` is a linearization of the key's operations.
    pub fn add(&mut self, key: &Key<'_>, order: &[u32]) {
        let deletes = Deletes::of(key);
        let mut stage = Stage::Unwritten;
        for &at in order {
            let (op, call) = (key.ops[at as usize], key.callers[at as usize]);
            match stage {
                _ if op.op.found().is_none() || op.is_indefinite() => {}
                Stage::Deleted { at } => self.after_delete += u64::from(at < op.start),
                Stage::Expiring { earliest_ns } => {
                    self.before_expiry += u64::from(call.completed.ns < earliest_ns)
                }
                Stage::Expired {
                    written_at,
                    latest_ns,
                } => {
                    self.saw_expiry = true;
                    let is_overdue = latest_ns < key.lifetimes.clock_ns(call);
                    let may_be_deleted = deletes.may_lie_between(written_at, op.finish);
                    self.after_expiry += u64::from(is_overdue && !may_be_deleted);
                }
                Stage::Unwritten | Stage::Lasting => {}
            }
            stage = match (op.op, key.ends_ns(call), stage) {
                (KeyOp::Delete, _, Stage::Lasting | Stage::Expiring { .. }) => {
                    Stage::Deleted { at: op.finish }
                }
                (KeyOp::Read(_) | KeyOp::Delete, ..) => stage,
                (KeyOp::Expire(version), ..) => Stage::Expired {
                    written_at: call.invoked.position,
                    latest_ns: version.deadline_ns,
                },
                (_, Some((earliest_ns, _)), _) => {
                    self.had_to_stay |= call.completed.ns < earliest_ns;
                    Stage::Expiring { earliest_ns }
                }
                _ => Stage::Lasting,
            };
        }
    }

    /// Adds the figures of the functions that have succeeded.
    pub fn conclude(&self, calls: &Calls, events: &Events, report: &mut Report) {
        let expires = calls.has_succeeded(PUT_WITH_TTL);
        let is_never_late = self.saw_expiry && self.after_expiry == 0 && !had_to_go(calls, events);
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
            (AFTER_EXPIRY, self.after_expiry, expires && !is_never_late),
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
        report
            .warnings
            .extend(is_never_late.then(|| NEVER_LATE.to_owned()));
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
