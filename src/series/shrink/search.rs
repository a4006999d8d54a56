//! The stages of shrinking: find a plan that fails reliably, make it small, and measure it.

use std::time::{Duration, Instant};

use faultbench_checkers::check::report::Report;

use super::ahead::ahead;
use super::example::violated;
use super::recorded::Recorded;
use super::{minimized, of_grammar, smallest};
use crate::backend;
use crate::plan::Plan;
use crate::series::reruns::rate::MEASURED_RUNS;
use crate::series::reruns::reliable::{Candidates, Variation, parts};
use crate::series::reruns::runner::{Reproduction, Reruns, Seeding, StopReason};
use crate::series::reruns::{Rate, again};
use crate::text::names::counted;
use crate::verdict::Symptom;
use crate::verdict::explanation::Explanation;
use crate::verdict::results::Results;

/// The most candidates that are tried at once from a fork.
const FORKS_MAX: usize = 32;
/// The percentage of the time limit that is reserved for measuring the reproduction rate.
const MEASURING_PERCENT: u32 = 20;
/// For a regression case, a reliable plan is not made smaller after this time,
const SHRINKING_OF_CASE_MAX: Duration = Duration::from_secs(50);
/// or after so many times its length, since each gate would pay for a long one.
const SHRINKING_OF_CASE_LENGTHS: u32 = 8;

/// What the plan is for.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Goal {
    /// A person reads it, so it gets as small as the time allows.
    Example,
    RegressionCase,
}

/// Why shrinking produced no plan.
#[derive(Debug, thiserror::Error)]
pub enum ShrinkError {
    /// The run does not exist or has no violation.
    #[error("{0}")]
    Unfit(String),
    #[error("could not reproduce `{symptom}` in {}", counted(*.runs, "run"))]
    Rare { symptom: Symptom, runs: usize },
    #[error(
        "the search stopped after {}, before it reproduced `{symptom}`; allow more time with --time-limit",
        counted(*.runs, "run")
    )]
    TooSoon { symptom: Symptom, runs: usize },
    /// Runs failed for reasons unrelated to the violation.
    #[error("{0}")]
    Broken(String),
}

/// The run to shrink.
pub(super) struct Failed {
    pub results: Option<Results>,
    /// With only the findings that have the symptom.
    pub report: Option<Report>,
    pub symptom: Symptom,
    pub recorded: Recorded,
}

pub(super) struct Found {
    pub plan: Plan,
    pub example: Explanation,
    pub reproduction: Reproduction,
    pub variations: Vec<Variation>,
    pub is_least: bool,
    pub is_one_group: bool,
    pub runs: usize,
}

/// What a search has left in the failing plans of its reruns.
#[derive(Default)]
struct Searched {
    is_least: bool,
    variations: Vec<Variation>,
    /// The runs that have made the first of these plans the start.
    start: Rate,
}

pub(super) fn search(
    failed: &Failed,
    plan: &Plan,
    mut reruns: Reruns<'_>,
    goal: Goal,
) -> Result<Found, ShrinkError> {
    let (results, symptom, until) = (failed.results.as_ref(), &failed.symptom, reruns.until);
    reruns.until -= until.saturating_duration_since(Instant::now()) * MEASURING_PERCENT / 100;
    let of_group =
        results.and_then(|it| of_grammar::search(&failed.recorded, it, symptom, &mut reruns));
    let searched = match of_group {
        None if reruns.ended.is_none() => minimize(failed, plan, &mut reruns, goal),
        _ => of_group.map(|is_least| Searched {
            is_least,
            ..Searched::default()
        }),
    };
    // The result must fail without a fork.
    reruns.series.options.forks = None;
    let Some(searched) = searched else {
        let (symptom, runs) = (symptom.clone(), reruns.runs);
        return Err(match reruns.ended.take() {
            Some(StopReason::Broken(problem)) => ShrinkError::Broken(problem),
            Some(_) => ShrinkError::TooSoon { symptom, runs },
            None => ShrinkError::Rare { symptom, runs },
        });
    };
    let (best, mut reproduction) = smallest_reliable(&mut reruns, until, goal);
    if best == 0 && reproduction.shown == 0 {
        reproduction.shown = searched.start.shown;
        reproduction.runs += searched.start.runs;
    }
    let (plan, example) = reruns.failed[best].clone();
    Ok(Found {
        is_one_group: of_group.is_some(),
        is_least: searched.is_least && best + 1 == reruns.failed.len(),
        variations: searched.variations,
        plan,
        example,
        reproduction,
        runs: reruns.runs,
    })
}

/// The search that suits every workload.
fn minimize(failed: &Failed, plan: &Plan, reruns: &mut Reruns<'_>, goal: Goal) -> Option<Searched> {
    let findings = Vec::from_iter(failed.report.iter().flat_map(|it| &it.findings));
    let mut starts = failed.recorded.starts(&findings);
    let (backend, began) = (backend::of(&plan.setting), Instant::now());
    if backend.repeats() {
        // A deterministic run must fail again with its original plan.
        starts.push(plan.clone());
        // A simulation is quicker than the search for its next candidates.
        let width = if backend.forks() { FORKS_MAX } else { 1 };
        let found = ahead(reruns, width, |trial| smallest(&starts, trial));
        return found.map(|it| Searched {
            is_least: it.is_least,
            ..Searched::default()
        });
    }
    let recorded = starts.pop()?;
    let [recorded, whole] = match &failed.results {
        Some(run) => [&recorded, plan].map(|it| again::until_failure(it, run, &failed.symptom)),
        None => [recorded.clone(), recorded],
    };
    starts.extend(parts(&whole, failed.results.as_ref()));
    starts.push(recorded);
    let start = reruns.most_reliable(Candidates::new(starts, whole), Seeding::Own)?;
    if goal == Goal::RegressionCase {
        let lengths = start.plan.setting.time_limit() * SHRINKING_OF_CASE_LENGTHS;
        reruns.until = reruns.until.min(began + lengths.max(SHRINKING_OF_CASE_MAX));
    }
    let width = Rate::default().runs_to_decide();
    Some(Searched {
        is_least: start.rate.is_reliable()
            && ahead(reruns, width, |trial| minimized(&start.plan, trial)).is_least,
        start: start.rate,
        variations: start.variations,
    })
}

/// Among many candidates, an unreliable one is sooner or later accepted by luck. If the last plan
/// turns out to be such a one, this goes back in growing steps.
fn smallest_reliable(reruns: &mut Reruns<'_>, until: Instant, goal: Goal) -> (usize, Reproduction) {
    let (mut at, mut step) = (reruns.failed.len() - 1, 1);
    if reruns.ended == Some(StopReason::Interrupted) {
        return (at, Reproduction::default());
    }
    (reruns.until, reruns.ended) = (until, None);
    // A regression case is measured again with its seeds.
    let is_thorough = reruns.is_flaky && goal == Goal::Example;
    let mut unreliable = Vec::new();
    loop {
        let plan = reruns.failed[at].0.clone();
        let runs_min = if is_thorough { MEASURED_RUNS } else { Rate::default().runs_to_decide() };
        let runs_left = |rate: Rate| match at {
            _ if backend::of(&plan.setting).repeats() => 1 - rate.runs,
            1.. if rate.is_unreliable() => 0,
            _ => rate
                .runs_to_decide()
                .max(runs_min.saturating_sub(rate.runs)),
        };
        let (rate, seen) = measure(reruns, &plan, &runs_left);
        if rate.passes() == 0 || rate.is_reliable() {
            return (at, seen);
        }
        unreliable.push((at, seen));
        if at == 0 {
            let best = unreliable
                .into_iter()
                .max_by(|a, b| a.1.share().total_cmp(&b.1.share()));
            return best.unwrap_or_default();
        }
        (at, step) = (at.saturating_sub(step), 2 * step);
    }
}

pub(crate) fn measure(
    reruns: &mut Reruns<'_>,
    plan: &Plan,
    runs_left: &dyn Fn(Rate) -> usize,
) -> (Rate, Reproduction) {
    let (mut rate, mut seen, watch) = (Rate::default(), Reproduction::default(), reruns.watch);
    reruns.repeat(
        (plan, Seeding::Own),
        &mut rate,
        runs_left,
        &mut |ran, has_failed| {
            seen.runs += 1;
            seen.shown += usize::from(has_failed);
            for finding in ran
                .fresh()
                .and_then(violated)
                .iter()
                .flat_map(|it| &it.findings)
            {
                seen.symptoms.insert(Symptom::of_finding(finding));
                seen.anomalies.insert(finding.anomaly.to_owned());
            }
            watch.measuring(&seen);
            has_failed
        },
    );
    (rate, seen)
}
