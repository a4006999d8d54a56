//! Checks that a lock is held by at most one process at a time.
//!
//! A *hold* starts when an `acquire` is acknowledged. The hold ends when the process invokes
//! `release`, or when the history ends. Two holds of the same lock must not overlap. An acquire
//! with an unknown outcome does not start a hold.
//!
//! A lock with a lease cannot prevent overlaps, because a paused holder does not know that its
//! lease has expired. Such locks issue *fencing tokens* so that the protected resource can reject
//! stale holders (Kleppmann, *How to do distributed locking*, 2016). If acquires return tokens,
//! holds may overlap. Each acquire must then return a unique token that exceeds all tokens issued
//! before the acquire began. As an exception, a holder that re-enters its lock may get the same
//! token again.

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;
use serde_json::json;

use crate::check::budget::Budget;
use crate::check::kept::Kept;
use crate::check::report::{Finding, Report};
use crate::check::words::{self, Moment};
use crate::check::{Checker, OpError, keys};
use crate::history::CallId;
use crate::history::intern::Interner;
use crate::statistics::availability::is_served;
use crate::{Op, OpType, Value};

pub const FUNCTIONS: &[&str] = &["acquire", "release"];

/// Checks one lock per key. A successful `acquire` may return an integer fencing token.
#[derive(Default)]
pub struct LockSafety {
    /// For each pending acquire, the largest token issued before the acquire began.
    before: FxHashMap<usize, Token>,
    keys: Interner,
    locks: FxHashMap<u32, Lock>,
    acquired: u64,
    fenced: u64,
    /// Whether any lock was granted twice, or was refused while another process held it.
    was_contended: bool,
    /// For each hold that another hold overlapped, the start of its release, if it was released.
    /// Keyed by the index of the hold's acquire.
    releases: FxHashMap<u64, Option<Moment>>,
    found: Kept<&'static str, Finding>,
}

const TWO_HOLDERS: &str = "two-holders";
const NOT_LARGER: &str = "token-not-larger";

#[derive(Debug, Default)]
struct Lock {
    /// The current holds, keyed by process.
    holders: BTreeMap<i64, Hold>,
    /// The number of each process's last call of `release`.
    released: FxHashMap<i64, usize>,
    was_granted: bool,
    largest: Option<Token>,
    /// Maps each token to the latest acquire that returned it.
    tokens: FxHashMap<i64, Hold>,
}

impl Lock {
    fn other_holder(&self, process: i64) -> Option<Hold> {
        self.holders
            .values()
            .find(|hold| hold.process != process)
            .copied()
    }
}

#[derive(Debug, Clone, Copy)]
struct Hold {
    process: i64,
    at: Moment,
}

#[derive(Debug, Clone, Copy)]
struct Token {
    number: i64,
    by: Hold,
}

impl LockSafety {
    fn acquired(&mut self, op: &Op, call: CallId, before: Option<Token>) -> Result<(), OpError> {
        let process = call.process;
        let key = keys::of(op);
        let number = match op.value {
            Value::Int(number) => Some(number),
            Value::Nil => None,
            _ => {
                let problem = format!("an acquire returned {}", op.value);
                return Err(OpError::new(op, problem, "a fencing token, or nil"));
            }
        };
        self.acquired += 1;
        let hold = Hold {
            process,
            at: Moment::of(op),
        };
        let lock = self.locks.entry(self.keys.intern(key)).or_default();
        self.was_contended |= std::mem::replace(&mut lock.was_granted, true);
        // On a coarse clock, the client's release may be recorded before this answer.
        let is_over = lock.released.get(&process) > Some(&call.number);
        let Some(number) = number else {
            let other = lock.other_holder(process);
            let other = other.filter(|other| !is_over || other.at.time < op.time);
            if !is_over {
                lock.holders.entry(process).or_insert(hold);
            }
            if let Some(other) = other {
                let what = format!(
                    "process {process} acquired {} while process {} still held it",
                    named(key),
                    other.process
                );
                self.releases.insert(other.at.index, None);
                self.record(TWO_HOLDERS, what, [other, hold], key);
            }
            return Ok(());
        };
        self.fenced += 1;
        let held_it = is_over || lock.holders.insert(process, hold).is_some();
        let token = Token { number, by: hold };
        if lock.largest.is_none_or(|largest| largest.number < number) {
            lock.largest = Some(token);
        }
        let is_reentry =
            |before: &Token| held_it && before.by.process == process && before.number == number;
        let again = lock.tokens.insert(number, hold);
        let again = again.filter(|by| by.process != process);
        let before = before.filter(|before| number <= before.number && !is_reentry(before));
        let before = before.or(again.map(|by| Token { number, by }));
        if let Some(before) = before {
            let what = format!(
                "process {process} got fencing token {number} for {}, though process {} had \
                 already received token {}. Each token must be larger than the last",
                named(key),
                before.by.process,
                before.number
            );
            self.record(NOT_LARGER, what, [before.by, hold], key);
        }
        Ok(())
    }

    fn record(&mut self, anomaly: &'static str, summary: String, holds: [Hold; 2], key: &Value) {
        self.found.add(anomaly, || {
            let details = json!({
                "key": words::json(key),
                "processes": holds.map(|hold| hold.process),
            });
            let finding = Finding::new(anomaly, summary, &holds.map(|hold| hold.at), details);
            match anomaly {
                TWO_HOLDERS => finding
                    .with_title("Second lock holder")
                    .with_wrong([holds[1].at.index]),
                _ => finding.with_title("Stale fencing token"),
            }
        });
    }
}

/// Extends a finding about two holders with the first holder's release.
fn with_release(mut finding: Finding, release: Option<Moment>) -> Finding {
    let holder = finding.details["processes"][0].to_string();
    let note = format!("process {holder} still holds the lock");
    let second = finding.ops[1];
    finding = finding.with_note(second, None, &note);
    let Some(release) = release else {
        return finding;
    };
    if let Some((released, acquired)) = release.time.zip(finding.time) {
        let later = words::duration(released.saturating_sub(acquired));
        finding.summary += &format!(". Process {holder} relied on the lock for another {later}");
    }
    finding.ops.push(release.index);
    finding
}

fn named(key: &Value) -> String {
    match key {
        Value::Nil => "the lock".to_owned(),
        key => format!("lock {key}"),
    }
}

impl Checker for LockSafety {
    fn take(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        let key = self.keys.intern(keys::of(op));
        if op.kind == OpType::Invoke {
            let lock = self.locks.entry(key).or_default();
            if op.f == "acquire" {
                self.before
                    .extend(lock.largest.map(|largest| (call.number, largest)));
                return Ok(());
            }
            lock.released.insert(call.process, call.number);
            // The release may take effect at any time after its invocation.
            if let Some(hold) = lock.holders.remove(&call.process)
                && let Some(release) = self.releases.get_mut(&hold.at.index)
            {
                *release = Some(Moment::of(op));
            }
            return Ok(());
        }
        if op.f == "acquire" && op.kind == OpType::Fail && is_served(op) {
            let holder = self
                .locks
                .get(&key)
                .and_then(|lock| lock.other_holder(call.process));
            self.was_contended |= holder.is_some();
        }
        if op.f == "acquire" && op.kind == OpType::Ok {
            let before = self.before.get(&call.number).copied();
            self.acquired(op, call, before)?;
        }
        self.before.remove(&call.number);
        Ok(())
    }

    fn finish(self: Box<Self>, _budget: &Budget) -> Report {
        let mut report = Report::new("lock-safety", "locks held by one process at a time");
        report.figure("acquired", self.acquired);
        report.figure("fenced", self.fenced);
        for anomaly in [TWO_HOLDERS, NOT_LARGER] {
            report.figure(anomaly, self.found.count_of(anomaly));
        }
        report.add_violations(self.found.into_first().map(|finding| {
            match self.releases.get(&finding.ops[0]) {
                Some(release) => with_release(finding, *release),
                None => finding,
            }
        }));
        if !self.was_contended {
            report.doubt(
                "no lock was granted twice or refused while held, so mutual exclusion was not \
                 tested",
            );
        }
        report
    }
}

#[cfg(test)]
mod tests;
