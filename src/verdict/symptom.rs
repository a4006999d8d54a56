//! Says whether two failures are the same, for gates, shrinking, campaigns and `why`.

mod named;
pub(crate) mod stored;

use std::fmt;
use std::ops::Range;

use faultbench_checkers::check::durability;
use faultbench_checkers::check::report::{Finding, Report, Validity};
use faultbench_checkers::check::{assertions, suite};
use faultbench_checkers::dumps;

use super::logs::assertion::Reason;
use super::logs::failure::FailureOutput;
use super::{Cause, Verdict};
pub(crate) use crate::runner::failures::Shown;
pub use crate::runner::failures::Symptom;
use crate::text::clip::escaped;
pub use named::Named;

/// The anomalies in which a store differs from itself. One loss of writes shows in many requests.
const DIFFERENCES: [&str; 4] = [
    dumps::CHANGED,
    dumps::DIFFERS,
    dumps::PARTIAL,
    dumps::REPLICAS_DIFFER,
];

/// No loss of writes explains these anomalies.
const BEYOND_LOST_WRITES: &[&str] = &[
    // The store's own checks have failed.
    assertions::FAILED,
    suite::FAILED,
    "failed-check",
    "nodes-disagree",
    "two-leaders",
    durability::LOST_REPLICATED_WRITE,
    // Replicas must agree, and a store must respond, whatever was lost.
    dumps::REPLICAS_DIFFER,
    dumps::NO_RESPONSE,
    // Nobody has written the value, or not yet.
    "altered-echo",
    "future-read",
    "garbage-read",
    "thin-air-event",
    "thin-air-read",
    "unasked-change",
    "unexpected",
    "unexpected-account",
    "unexpected-payment",
    "wrong-scan",
    // The write has failed, or was never committed.
    "G1a",
    "G1b",
    "aborted-event",
    "aborted-read",
    "dirty-read",
    "dirty-update",
    "intermediate-read",
    "precommitted-read",
    // A single write has taken effect twice.
    "applied-twice",
    "duplicate-account",
    "duplicate-elements",
];

impl Symptom {
    pub fn anomaly(name: &str, subject: Option<&str>) -> Symptom {
        // These variants differ only in the edges that close a cycle.
        let name = name
            .trim_end_matches("-process")
            .trim_end_matches("-realtime");
        Symptom::Anomaly {
            name: name.to_owned(),
            subject: subject.map(escaped),
        }
    }

    pub fn of_finding(finding: &Finding) -> Symptom {
        Symptom::anomaly(finding.anomaly, finding.subject())
    }

    pub(crate) fn of_liveness(cause: Cause, output: &FailureOutput) -> Symptom {
        let reason = output.reason();
        match cause {
            Cause::Crashed => Symptom::Crash { reason },
            Cause::SetupFailed => Symptom::NoStart { reason },
            Cause::Erred => Symptom::Error { reason },
            Cause::Malformed => Symptom::MalformedReply,
            Cause::RequirementMissed => Symptom::RequirementMissed,
            _ => Symptom::NoRecovery,
        }
    }

    /// The symptoms of a run, the main one first. Of its liveness problems only the first counts,
    /// because it usually causes the others.
    pub fn all_of(
        verdict: &Verdict,
        report: Option<&Report>,
        output: &FailureOutput,
    ) -> Vec<Symptom> {
        let mut all = of_safety(verdict, report);
        all.extend(
            verdict
                .liveness
                .cause
                .map(|it| Symptom::of_liveness(it, output)),
        );
        all
    }

    /// The subject or the reason, which tells it from others of its kind.
    pub fn detail(&self) -> Option<&str> {
        match self {
            Symptom::Anomaly { subject, .. } => subject.as_deref(),
            Symptom::Crash { reason } | Symptom::NoStart { reason } | Symptom::Error { reason } => {
                reason.as_deref()
            }
            _ => None,
        }
    }

    pub fn is_of_liveness(&self) -> bool {
        !matches!(self, Symptom::Anomaly { .. } | Symptom::Other)
    }

    /// Whether the store has only failed to answer, and has answered nothing wrong.
    pub(crate) fn is_outage(&self) -> bool {
        matches!(self.harm(), Harm::Crash | Harm::Outage)
    }

    /// Whether a store can show it just by undoing writes, or by answering from an older state.
    pub(crate) fn may_come_from_lost_writes(&self) -> bool {
        matches!(self, Symptom::Anomaly { .. }) && !BEYOND_LOST_WRITES.contains(&self.name())
    }

    /// Whether a dump or a response differs, in a workload with a grammar.
    pub(crate) fn is_difference(&self) -> bool {
        DIFFERENCES.contains(&self.name())
    }

    /// Of a difference: the read or the operation, and the store's name for the field that differs.
    pub(crate) fn place(&self) -> Option<Place<'_>> {
        if !self.is_difference() {
            return None;
        }
        let mut parts = self.detail()?.splitn(2, dumps::BEFORE_FIELD);
        Some(Place {
            request: parts.next()?,
            field: parts.next(),
        })
    }

    /// Whether it is the other symptom, or names only the request whose field differs there.
    fn covers(&self, other: &Symptom) -> bool {
        let places = self.place().zip(other.place());
        self == other
            || self.name() == other.name()
                && places
                    .is_some_and(|(own, other)| own.field.is_none() && own.request == other.request)
    }

    /// Whether only a workload with a grammar can show it.
    pub(crate) fn is_of_dumps(&self) -> bool {
        self.is_difference() || self.is_named(dumps::NO_RESPONSE)
    }

    /// Whether it has that name, whatever its detail.
    pub fn is_named(&self, name: &str) -> bool {
        self.name() == name
    }

    pub fn name(&self) -> &str {
        match self {
            Symptom::Anomaly { name, .. } => name,
            Symptom::Crash { .. } => "crash",
            Symptom::NoStart { .. } => "no start",
            Symptom::MalformedReply => "malformed reply",
            Symptom::NoRecovery => "no recovery",
            Symptom::RequirementMissed => "requirement missed",
            Symptom::Error { .. } => "error",
            Symptom::Other => "violation",
        }
    }

    /// A node that dies with the same words has the same problem, whether or not it had started.
    pub fn has_same_cause(&self, other: &Symptom) -> bool {
        let reasons = self
            .reason()
            .map(Reason::parse)
            .zip(other.reason().map(Reason::parse));
        // A stored reason may lack its site, and a stored difference its field.
        self.covers(other)
            || other.covers(self)
            || reasons.is_some_and(|(a, b)| a.words == b.words && (a.covers(&b) || b.covers(&a)))
    }

    fn reason(&self) -> Option<&str> {
        self.detail().filter(|_| self.is_of_liveness())
    }

    /// `bookkeeping` has a grammar's names for the fields, reads and operations that show no data.
    pub(crate) fn harm_with(&self, bookkeeping: &[String]) -> Harm {
        let is_listed = |place: Place<'_>| {
            bookkeeping.iter().any(|name| {
                format!("{} ", place.request).starts_with(&format!("{name} "))
                    || place
                        .field
                        .is_some_and(|path| path.split('/').any(|it| it == name))
            })
        };
        if self.place().is_some_and(is_listed) {
            Harm::Bookkeeping
        } else {
            self.harm()
        }
    }

    pub fn harm(&self) -> Harm {
        match self {
            _ if self.is_named("lost") || self.is_named("lost-write") => Harm::Loss,
            _ if self.is_named("nodes-disagree") => Harm::Divergence,
            _ if self.is_named(dumps::REPLICAS_DIFFER) => Harm::Divergence,
            _ if self.is_named(dumps::NO_RESPONSE) => Harm::Outage,
            _ if self.is_difference() => Harm::WrongData,
            Symptom::Anomaly {
                subject: Some(_), ..
            } => Harm::FailedCheck,
            Symptom::Anomaly { .. } | Symptom::Other | Symptom::MalformedReply => Harm::WrongData,
            Symptom::Crash { .. } => Harm::Crash,
            _ => Harm::Outage,
        }
    }
}

impl Shown {
    /// A fault's `begin_ns` is the end of its injection, but it may do harm from the start. What is
    /// noticed in between therefore gets a time after `begin_ns`.
    pub fn noticed(symptom: Symptom, at_ns: i64, injections: &[Range<i64>]) -> Shown {
        let begun = injections.iter().filter(|it| it.start <= at_ns);
        let by_ns = begun.map(|it| it.end + 1).fold(at_ns, i64::max);
        Shown { symptom, by_ns }
    }
}

/// Where a dump or a response differs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Place<'a> {
    pub request: &'a str,
    /// A path of names, as in `groups/lag`.
    pub field: Option<&'a str>,
}

/// What a symptom means for the store's users, the worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Harm {
    Loss,
    WrongData,
    Divergence,
    FailedCheck,
    Crash,
    Outage,
    /// A difference in the store's own records, and in no data that clients wrote.
    Bookkeeping,
}

fn of_safety(verdict: &Verdict, report: Option<&Report>) -> Vec<Symptom> {
    if verdict.safety != Validity::Invalid {
        return Vec::new();
    }
    let findings = report.iter().flat_map(|report| &report.findings);
    of_violation(findings.map(Symptom::of_finding))
}

/// Keeps the first of each symptom. A violation has at least one.
fn of_violation(anomalies: impl Iterator<Item = Symptom>) -> Vec<Symptom> {
    let mut seen = std::collections::BTreeSet::new();
    let all = Vec::from_iter(anomalies.filter(|it| seen.insert(it.clone())));
    if all.is_empty() { vec![Symptom::Other] } else { all }
}

impl fmt::Display for Symptom {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())?;
        self.detail()
            .map_or(Ok(()), |detail| write!(f, ": {detail}"))
    }
}
