//! The stages of shrinking: find a plan that fails reliably, make it small, and measure it.
//!
//! If a fault waited for a request or a file operation, the first candidate has only the operation
//! that the fault hit, and the times of that plan are not shortened.

use std::time::Instant;

use faultbench_checkers::check::report::Report;

use super::ahead::ahead;
use super::recorded::Recorded;
use super::{minimized, of_grammar, smallest};
use crate::backend;
pub use crate::compat::shrink::Goal;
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
    pub lacks_sync: bool,
    pub runs: usize,
}

impl Found {
    /// `plan` is its own, as it is saved.
    pub fn summary(&self, plan: &Plan) -> of_grammar::Summary {
        of_grammar::Summary {
            lacks_sync: self.lacks_sync,
            ..of_grammar::Summary::of(plan, &self.example, self.is_least)
        }
    }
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
) -> Result<Found, ShrinkError> {
    let (results, symptom, until) = (failed.results.as_ref(), &failed.symptom, reruns.until);
    reruns.until -= until.saturating_duration_since(Instant::now()) * MEASURING_PERCENT / 100;
    let of_group =
        results.and_then(|it| of_grammar::search(&failed.recorded, it, symptom, &mut reruns));
    let searched = match of_group {
        None if reruns.ended.is_none() => minimize(failed, plan, &mut reruns),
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
    let (best, mut reproduction) = smallest_reliable(&mut reruns, until);
    if best == 0 && reproduction.shown == 0 {
        reproduction.shown = searched.start.shown;
        reproduction.runs += searched.start.runs;
    }
    let (plan, example) = reruns.failed[best].clone();
    let is_loss =
        of_group.is_some() && symptom.is_difference() && reproduction.rate().is_reliable();
    Ok(Found {
        lacks_sync: is_loss && of_grammar::lacks_sync(&plan, &mut reruns),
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
fn minimize(failed: &Failed, plan: &Plan, reruns: &mut Reruns<'_>) -> Option<Searched> {
    let findings = Vec::from_iter(failed.report.iter().flat_map(|it| &it.findings));
    let mut starts = failed.recorded.starts(&findings);
    let backend = backend::of(&plan.setting);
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
fn smallest_reliable(reruns: &mut Reruns<'_>, until: Instant) -> (usize, Reproduction) {
    let (mut at, mut step) = (reruns.failed.len() - 1, 1);
    if reruns.ended == Some(StopReason::Interrupted) {
        return (at, Reproduction::default());
    }
    (reruns.until, reruns.ended) = (until, None);
    let runs_min = if reruns.is_flaky { MEASURED_RUNS } else { Rate::default().runs_to_decide() };
    let mut unreliable = Vec::new();
    loop {
        let plan = reruns.failed[at].0.clone();
        let runs_left = |rate: Rate| match at {
            _ if backend::of(&plan.setting).repeats() => 1 - rate.runs,
            1.. if rate.is_unreliable() => 0,
            _ => rate
                .runs_to_decide()
                .max(runs_min.saturating_sub(rate.runs)),
        };
        let mut seen = Reproduction::default();
        reruns.repeat(
            (&plan, Seeding::Own),
            &mut seen,
            &runs_left,
            &mut |_, has_failed| has_failed,
        );
        if !seen.rate().is_unreliable() {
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
