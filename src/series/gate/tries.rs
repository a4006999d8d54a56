//! Follows up on a gate's run that has left a doubt. A failure is never tried again.

use crate::backend;
use crate::plan::edit;
use crate::series::gate::file::Case;
use crate::series::record::Retried;
use crate::series::source::Tries;
use crate::series::{Job, Ran};
use crate::verdict::{Cause, Exit};

/// By how much the second and the third try are longer than the first.
const FACTORS: [u32; 2] = [2, 4];

/// The ways in which a correct store can miss coverage.
const BY_CHANCE: [Cause; 5] = [
    Cause::TooFewReads,
    Cause::FunctionNeverSucceeded,
    Cause::FaultNotObserved,
    Cause::OneSideNotCalled,
    Cause::NoFailover,
];

pub(super) fn followed_up(mut job: Job, case: Case) -> Job {
    job.follow_up = Some(Box::new(move |first, tries| {
        let covered = until_covered(&case, first, tries);
        without_known_faults(&case, covered, tries)
    }));
    job
}

fn is_unlucky(ran: &Ran) -> bool {
    let Some(results) = ran.fresh().map(|it| &it.results) else {
        return false;
    };
    let has_findings = results
        .report
        .as_ref()
        .is_some_and(|it| !it.findings.is_empty());
    let is_by_chance = match ran.record.exit() {
        Exit::Coverage => ran.record.cause.is_some_and(|it| BY_CHANCE.contains(&it)),
        Exit::Unknown => results.verdict.is_overloaded() && !has_findings,
        _ => false,
    };
    is_by_chance && !results.interrupted && !ran.record.suspect
}

fn until_covered(case: &Case, mut ran: Ran, tries: &Tries<'_>) -> Ran {
    let Some(setting) = ran.fresh().map(|it| it.results.setting.clone()) else {
        return ran;
    };
    for factor in FACTORS {
        if !is_unlucky(&ran) || case.expectation.surprise(&ran.record).is_none() {
            break;
        }
        let spec = match case.spec.file {
            Some(_) if backend::of(&setting).repeats() => break,
            Some(_) => case.spec.clone(),
            None => case.spec.extended(&setting, factor),
        };
        // The longer plan may exceed a limit.
        let Ok(plan) = spec.plan(setting.seed) else {
            break;
        };
        let reason = format!("{}: {}", ran.record.exit().word(), ran.record.problem());
        ran = in_place_of(ran, reason, (tries.run)(Ok(plan)), spec.args(), tries);
    }
    ran
}

/// A known finding may cover up a new one with the same symptom, which the other faults cause.
fn without_known_faults(case: &Case, ran: Ran, tries: &Tries<'_>) -> Ran {
    let known = &case.expectation.known;
    if !known.accepts(&ran.record) || ran.is_interrupted() {
        return ran;
    }
    let Ok(mut plan) = case.spec.plan(ran.record.seed) else {
        return ran;
    };
    let mut others = plan.faults.clone();
    for entry in known.0.iter().filter(|it| it.shows_in(&ran.record)) {
        others.retain(|fault| !entry.needs(fault));
    }
    if others.is_empty() || others.len() == plan.faults.len() {
        return ran;
    }
    plan.setting.asked.clear();
    let other = (tries.run)(Ok(edit::with_faults(&plan, &others)));
    let is_harmless = other.record.exit() == Exit::Valid || is_unlucky(&other);
    if is_harmless || known.accepts(&other.record) {
        (tries.discard)(other);
        return ran;
    }
    let reason = "a known finding, so the faults that it needs were left out".to_owned();
    in_place_of(ran, reason, other, Vec::new(), tries)
}

fn in_place_of(
    mut earlier: Ran,
    reason: String,
    mut later: Ran,
    args: Vec<String>,
    tries: &Tries<'_>,
) -> Ran {
    let mut reasons = earlier
        .record
        .retried
        .take()
        .map_or(Vec::new(), |it| it.reasons);
    reasons.push(reason);
    later.record.retried = Some(Retried { reasons, args });
    later.record.seconds += earlier.record.seconds;
    (tries.discard)(earlier);
    later
}
