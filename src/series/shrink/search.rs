//! The stages of shrinking: find a plan that fails reliably, make it small, and measure it.

use std::cmp::Reverse;
use std::time::{Duration, Instant};

use faultbench_checkers::check::report::Report;
use faultbench_checkers::history::sorting::sort_few;

use super::ahead::Ahead;
use super::recorded::Recorded;
use super::reliable::{Candidates, Variation, last_faults_alone};
use super::reruns::{Reproduction, Reruns, StopReason};
use super::trials::Seeding;
use super::{minimized, of_grammar, smallest};
use crate::backend;
use crate::plan::edit::vary;
use crate::plan::schedule::PlannedFault;
use crate::plan::{Plan, edit};
use crate::series::again;
use crate::series::record::record_of;
use crate::text::names::counted;
use crate::verdict::Symptom;
use crate::verdict::explanation::Explanation;
use crate::verdict::results::Results;

/// The number of runs used to measure the reproduction rate.
const MEASURED_RUNS: usize = 20;
/// The same for one call and the trigger that waits for it, in which little depends on timing.
const MEASURED_RUNS_OF_HIT: usize = 9;
/// The same for the operations of one key group, which wait for each other and for the faults.
const MEASURED_RUNS_OF_GROUP: usize = 5;
/// The same for a regression case, which is measured again with its seeds.
const MEASURED_RUNS_OF_CASE: usize = 4;
/// The number of runs that confirm the result on a backend that repeats.
const CONFIRMING_RUNS: usize = 2;
/// A plan that passes more than once in so many runs gives way to a larger one.
const RUNS_PER_PASS: usize = 10;
/// The percentage of the time limit that is reserved for measuring the reproduction rate.
const MEASURING_PERCENT: u32 = 20;
/// For a regression case, a reliable plan is not made smaller after this time,
const SHRINKING_OF_CASE_MAX: Duration = Duration::from_secs(50);
/// or after so many times its length, since each gate would pay for a long one.
const SHRINKING_OF_CASE_LENGTHS: u32 = 8;
/// The number of triggers that are tried without the others.
const TRIGGERS_ALONE_MAX: usize = 3;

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
    start: Reproduction,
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
        let found = match backend.forks() {
            true => smallest(&starts, &mut Ahead::of(&starts, reruns)),
            false => smallest(&starts, reruns),
        };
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
    starts.extend(
        failed
            .results
            .iter()
            .flat_map(|it| with_fewer_triggers(&whole, it)),
    );
    let parts = last_faults_alone(&whole).filter(|it| it.faults.len() < whole.faults.len());
    starts.extend(parts.chain([recorded]));
    let start = reruns.most_reliable(Candidates::new(starts, whole), Seeding::Own)?;
    if goal == Goal::RegressionCase {
        let lengths = start.plan.setting.time_limit() * SHRINKING_OF_CASE_LENGTHS;
        reruns.until = reruns.until.min(began + lengths.max(SHRINKING_OF_CASE_MAX));
    }
    Some(Searched {
        is_least: start.is_reliable() && minimized(&start.plan, reruns).is_least,
        start: Reproduction {
            shown: start.shown,
            runs: start.runs,
            ..Reproduction::default()
        },
        variations: start.variations,
    })
}

/// A campaign arms many triggers in one run. These plans have none of them, or one of those that
/// fired last, each with the faults during which it was armed.
fn with_fewer_triggers(whole: &Plan, failed: &Results) -> Vec<Plan> {
    let mut fired = Vec::from_iter(
        whole
            .faults
            .iter()
            .filter(|it| it.when.is_some() && vary::is_timed(it)),
    );
    if fired.len() < 2 {
        return Vec::new();
    }
    sort_few(&mut fired, |it| {
        Reverse(record_of(it, failed).and_then(|it| it.begin_ns))
    });
    let part = |near: &PlannedFault, is_kept: bool| {
        let round = vary::around(whole, near)?;
        let mut faults = round.faults.clone();
        faults.retain(|it| it.when.is_none() || is_kept && it.id == near.id);
        Some(edit::with_faults(&round, &faults))
    };
    let single = fired
        .iter()
        .take(TRIGGERS_ALONE_MAX)
        .map(|it| part(it, true));
    let mut timed = whole.faults.clone();
    timed.retain(|it| it.when.is_none());
    [
        part(fired[0], false),
        Some(edit::with_faults(whole, &timed)),
    ]
    .into_iter()
    .chain(single)
    .flatten()
    .collect()
}

/// Among many candidates, an unreliable one is sooner or later accepted by luck. If the last plan
/// turns out to be such a one, this goes back in growing steps.
fn smallest_reliable(reruns: &mut Reruns<'_>, until: Instant, goal: Goal) -> (usize, Reproduction) {
    let (mut at, mut step) = (reruns.failed.len() - 1, 1);
    if reruns.ended == Some(StopReason::Interrupted) {
        return (at, Reproduction::default());
    }
    (reruns.until, reruns.ended) = (until, None);
    let mut unreliable = Vec::new();
    loop {
        let plan = reruns.failed[at].0.clone();
        let runs = measured_runs(&plan, goal);
        let is_refuted = |it: &Reproduction| it.runs - it.shown > runs / RUNS_PER_PASS;
        let seen = reruns.measure(&plan, runs, |it| at > 0 && is_refuted(it));
        if (seen.runs - seen.shown) * RUNS_PER_PASS <= seen.runs {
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

fn measured_runs(plan: &Plan, goal: Goal) -> usize {
    if backend::of(&plan.setting).repeats() {
        CONFIRMING_RUNS
    } else if goal == Goal::RegressionCase {
        MEASURED_RUNS_OF_CASE
    } else if plan.setting.grammar().is_some() && !plan.setting.bursts.is_empty() {
        MEASURED_RUNS_OF_GROUP
    } else if edit::is_only_hit(plan) {
        MEASURED_RUNS_OF_HIT
    } else {
        MEASURED_RUNS
    }
}
