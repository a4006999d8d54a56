//! Decides whether the store served when it had to, and whether anything else may be to blame.

use super::{Cause, Part, VerdictInputs, failover};
use crate::runner::steps::ProblemKind;
use crate::runner::unexplained::about_conflict;

/// Lists everything that the store did wrong by itself. These problems do not depend on time.
pub fn failures(findings: &VerdictInputs<'_>) -> Part {
    let malformed = findings.facts.and_then(|facts| facts.malformed.as_ref());
    let malformed = malformed.map(|malformed| match malformed.count - 1 {
        0 => malformed.first.clone(),
        more => format!("{} ({more} more replies were malformed)", malformed.first),
    });
    let mut part = Part::default();
    part.add(Cause::Crashed, findings.crashes.iter().cloned());
    part.add(Cause::Malformed, malformed);
    let unprovoked = findings.facts.and_then(|it| it.unprovoked.as_ref());
    let erred =
        unprovoked.map(|it| format!("`{}` failed although no fault had begun: {}", it.f, it.why));
    part.add(Cause::Erred, erred);
    part
}

/// Adds the deadlines that the store missed.
pub fn add_missed_deadlines(part: &mut Part, findings: &VerdictInputs<'_>) {
    let Some(facts) = findings.facts else { return };
    let by_store = unserved(findings).filter(|(by_client, _)| !by_client);
    part.add(
        Cause::SetupFailed,
        facts.steps.problems_of(ProblemKind::NotStarted),
    );
    part.add(Cause::NotRecovered, by_store.map(|(_, problem)| problem));
    part.add(
        Cause::Unsettled,
        facts.steps.problems_of(ProblemKind::Unsettled),
    );
    let missed = failover::missed(findings);
    part.add(Cause::NoFailover, missed.map(|it| it.problem()));
}

/// Lists the failed recovery probes, final reads and final updates. Each entry says whether the
/// client is to blame. A client is blamed if it exited although the run had no faults and no
/// crashes.
pub fn unserved<'a>(
    findings: &VerdictInputs<'a>,
) -> impl Iterator<Item = (bool, String)> + use<'a> {
    let facts = findings.facts.into_iter();
    let untouched = findings.crashes.is_empty() && facts.clone().all(|f| f.faults.is_empty());
    facts
        .flat_map(|it| it.steps.problems())
        .filter_map(move |it| match it.kind {
            // A store may keep several versions of a key, so that is a problem of coverage.
            ProblemKind::Unserved if about_conflict(&it.text).is_some() => None,
            ProblemKind::Unserved => Some((false, it.text.clone())),
            ProblemKind::ClientEnded => Some((untouched, it.text.clone())),
            _ => None,
        })
}
