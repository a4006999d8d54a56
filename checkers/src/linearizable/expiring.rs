//! Keys that can be deleted, scanned and given a lifetime.
//!
//! Each key is checked by the usual [search](super::search). Expiry is one more operation, which no
//! client has called: it may take effect at any time from the earliest end of the lifetime on, and
//! removes the key if nothing has replaced the value. No operation that begins after the latest end
//! may find the value. `lifetimes` computes both ends. However far apart they are, a key that one
//! client has found gone stays gone.
//!
//! A scan is a read of each key in its range. It need not be atomic.

mod calls;
mod coverage;
mod findings;
mod key;
mod lifetimes;
mod model;

use rustc_hash::FxHashSet;

use super::model::Decision;
use super::search::Search;
use crate::Op;
use crate::check::budget::{Budget, Exhausted};
pub use crate::check::refusals::NO_SUCH_KEY;
use crate::check::report::{Finding, Report};
use crate::check::{Checker, OpError};
use crate::history::CallId;
use crate::history::sorting::sort_by_number;
use calls::Calls;
use coverage::Coverage;
pub use coverage::untested;
use key::Key;
pub use lifetimes::{AfterFaults, ClockSkew, PROMPT_NS_MAX, Tolerance};
use lifetimes::{Events, Lifetimes};
use model::ExpiringKey;

pub const NAME: &str = "expiring-kv";
pub const PUT_IF_ABSENT: &str = "put-if-absent";
pub const PUT_WITH_TTL: &str = "put-with-ttl";
/// The reason for a declined `cas` begins with one of these if the key did not hold the old value.
pub const COMPARISON_FAILED: &str = "the comparison was false";
pub(crate) const FUNCTIONS: &[&str] = &[
    "read",
    "write",
    "delete",
    "cas",
    PUT_IF_ABSENT,
    PUT_WITH_TTL,
    "scan",
];

#[derive(Default)]
pub(crate) struct ExpiringKeys {
    calls: Calls,
    events: Events,
}

impl Checker for ExpiringKeys {
    fn take(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        self.calls.take(call, op)
    }

    fn event(&mut self, op: &Op) {
        self.events.take(op);
    }

    fn finish(self: Box<Self>, budget: &Budget) -> Report {
        let promise = match self.calls.has_succeeded(PUT_WITH_TTL) {
            true => "linearizable keys that expire on time",
            false => "linearizable keys",
        };
        let mut report = Report::new(NAME, promise);
        let mut found = findings::wrong_scans(&self.calls);
        let exhausted = self.check_keys(budget, &mut found, &mut report).err();
        report.figure("calls", self.calls.all.len());
        report.figure("ok", self.calls.succeeded());
        report.figure("violations", found.len());
        report.add_violations(each_anomaly_first(found));
        report.conclude(self.calls.succeeded(), exhausted);
        if let Some(problem) = self.events.unreadable {
            report.withdraw(problem);
        }
        report
    }
}

impl ExpiringKeys {
    /// A key whose search exhausts the budget does not keep the others from being checked.
    fn check_keys(
        &self,
        budget: &Budget,
        found: &mut Vec<Finding>,
        report: &mut Report,
    ) -> Result<(), Exhausted> {
        let lifetimes = Lifetimes::new(&self.events, &self.calls);
        let keys = self.calls.by_key(&mut budget.meter())?;
        report.figure("keys", keys.len());
        let (mut coverage, mut ended) = (Coverage::default(), Ok(()));
        for (name, own) in keys {
            let mut meter = budget.meter();
            meter.check_clock()?;
            let key = Key::new(name, own, &self.calls, &lifetimes);
            if let Some(finding) = findings::unwritten(&key) {
                found.push(finding);
                continue;
            }
            let mut search = Search::new(&ExpiringKey, &key.ops);
            match search.run(&mut meter) {
                Ok(Decision::Linearizable) => coverage.add(&key, &search.linearization()),
                Ok(Decision::Impossible(furthest)) => found.push(findings::stuck(&key, &furthest)),
                Err(exhausted) => ended = Err(exhausted),
            }
        }
        if found.is_empty() && ended.is_ok() {
            coverage.conclude(&self.calls, &self.events, report);
        }
        ended
    }
}

/// Sorts by time, but lets no frequent anomaly push a rare one out of the report.
fn each_anomaly_first(mut found: Vec<Finding>) -> impl Iterator<Item = Finding> {
    sort_by_number(&mut found, |it| it.ops.last().copied().unwrap_or_default());
    let mut seen = FxHashSet::default();
    let (firsts, rest): (Vec<_>, Vec<_>) =
        found.into_iter().partition(|it| seen.insert(it.anomaly));
    firsts.into_iter().chain(rest)
}

#[cfg(test)]
mod tests;
