//! Shrinks the plan of a run that broke its promise.

use std::fs::File;
use std::io::BufReader;
use std::time::{Duration, Instant};

use faultbench_checkers::check::report::Report;
use serde::Serialize;

use super::recorded::Recorded;
use super::reruns::{Ended, Reproduction, Reruns, Settings, Watch};
use super::simulations::{self, Simulations};
use super::violation::Violation;
use super::{Smallest, smallest};
use crate::analysis::{Examples, Limits, Request, analyse};
use crate::explanation::Explanation;
use crate::plan::Plan;
use crate::plan::origin::Maker;
use crate::store::RunDir;

/// Runs by which it is measured how often the smallest plan shows the violation.
const MEASURED_RUNS: usize = 20;
/// The least share of them that has to; where fewer do, the next larger plan is measured.
const SHARE_MIN: f64 = 0.8;
/// The part of the time that is left for that, in percent.
const MEASURING_PERCENT: u32 = 15;

/// A plan that was made small.
#[derive(Debug, Clone, Serialize)]
pub struct Shrunk {
    /// The directory of the run.
    pub run: String,
    /// The file of the smallest plan, for `faultbench replay`.
    pub file: String,
    #[serde(skip)]
    pub plan: Plan,
    pub violation: Violation,
    /// One failing run of the plan, with the answer to each call.
    pub example: Explanation,
    /// Of the run: its calls, and the faults that were in place.
    pub calls_before: usize,
    pub faults_before: usize,
    pub calls: usize,
    pub faults: usize,
    pub reproduction: Reproduction,
    /// No call, fault or node can be left out; else the time was up before that was known.
    pub is_least: bool,
    /// Runs it took.
    pub runs: usize,
    pub seconds: f64,
}

/// Why there is no smaller plan.
#[derive(Debug, thiserror::Error)]
pub enum ShrinkError {
    /// There is no such run, or it broke no promise.
    #[error("{0}")]
    Unfit(String),
    #[error("{violation} was not shown again by most runs of the same plan, {runs} runs in all")]
    Rare { violation: Violation, runs: usize },
    #[error("it was ended after {runs} runs, before {violation} had been shown again")]
    TooSoon { violation: Violation, runs: usize },
    /// Runs fail for reasons of their own.
    #[error("{0}")]
    Broken(String),
}

/// Shrinks the plan of a run within this time, and writes the smallest to the run's directory.
///
/// # Errors
/// See [`ShrinkError`].
pub fn shrink(
    run: &RunDir,
    within: Duration,
    settings: Settings,
    watch: &dyn Watch,
) -> Result<Shrunk, ShrinkError> {
    let started = Instant::now();
    if run.is_going_on() {
        let run = run.path().display();
        let problem = format!("{run} is not over, or its plan is being made small already");
        return Err(ShrinkError::Unfit(problem));
    }
    // Where files cannot be locked two searches disturb each other.
    let _held = run.hold();
    let plan = Plan::load(&run.plan()).map_err(ShrinkError::Unfit)?;
    let report = judged(run, &plan, within).map_err(ShrinkError::Unfit)?;
    let violation = Violation::of(&report).ok_or_else(|| {
        let (run, validity) = (run.path().display(), report.validity.name());
        ShrinkError::Unfit(format!(
            "{run}: its history is {validity}, no promise is broken"
        ))
    })?;
    let same = report.findings.iter();
    let same: Vec<_> = same
        .filter(|found| found.anomaly == violation.anomaly)
        .collect();
    let history = run.read_history().map_err(ShrinkError::Unfit)?;
    let recorded = Recorded::of(&plan, &history).map_err(ShrinkError::Unfit)?;
    let mut starts = recorded.starts(&same);
    if plan.setting.simulated {
        // As it was drawn it is the same run again, whatever the others come to.
        starts.push(plan.clone());
    }
    let until = started + within;
    let found = match plan.setting.simulated {
        true => by_simulation(&starts, &violation, until, watch),
        false => by_running(&starts, &violation, until, settings, watch),
    };
    let Found {
        plan,
        example,
        reproduction,
        is_least,
        runs,
    } = found?;
    let plan = with_clients_from_one(plan);
    let file = run.smallest();
    plan.save(&file).map_err(ShrinkError::Broken)?;
    Ok(Shrunk {
        run: run.path().display().to_string(),
        file: file.display().to_string(),
        calls_before: recorded.plan.ops.len(),
        faults_before: recorded.plan.faults.len(),
        calls: plan.ops.len(),
        faults: plan.faults.len(),
        plan,
        example,
        reproduction,
        is_least,
        runs,
        seconds: started.elapsed().as_secs_f64(),
        violation,
    })
}

/// The smallest plan, and what is known of it.
struct Found {
    plan: Plan,
    example: Explanation,
    reproduction: Reproduction,
    is_least: bool,
    runs: usize,
}

/// Simulates every plan once: it would be the same run again.
fn by_simulation(
    starts: &[Plan],
    violation: &Violation,
    until: Instant,
    watch: &dyn Watch,
) -> Result<Found, ShrinkError> {
    let mut simulations = Simulations::new(violation, until, watch);
    let found = smallest(starts, &mut simulations);
    let runs = simulations.runs;
    match found {
        Some(Smallest { plan, is_least }) => Ok(Found {
            example: simulations::example(&plan, violation).unwrap_or_default(),
            plan,
            reproduction: Reproduction {
                shown: 1,
                runs: 1,
                anomalies: simulations.anomalies,
            },
            is_least,
            runs,
        }),
        None => Err(ShrinkError::TooSoon {
            violation: violation.clone(),
            runs,
        }),
    }
}

/// Runs every plan until it is clear whether it shows the violation, and measures how often the
/// smallest does.
fn by_running(
    starts: &[Plan],
    violation: &Violation,
    until: Instant,
    settings: Settings,
    watch: &dyn Watch,
) -> Result<Found, ShrinkError> {
    let left = until.saturating_duration_since(Instant::now());
    let search_until = until - left * MEASURING_PERCENT / 100;
    let reruns = Reruns::new(violation, settings, watch, search_until);
    let mut reruns = reruns.map_err(ShrinkError::Broken)?;
    let Some(Smallest { is_least, .. }) = smallest(starts, &mut reruns) else {
        let (violation, runs) = (violation.clone(), reruns.runs);
        return Err(match reruns.ended.take() {
            Some(Ended::Broken(problem)) => ShrinkError::Broken(problem),
            Some(_) => ShrinkError::TooSoon { violation, runs },
            None => ShrinkError::Rare { violation, runs },
        });
    };
    let (best, reproduction) = surest(&mut reruns, until);
    let (plan, example) = reruns.failed[best].clone();
    Ok(Found {
        is_least: is_least && best + 1 == reruns.failed.len(),
        plan,
        example,
        reproduction,
        runs: reruns.runs,
    })
}

/// What the run showed.
fn judged(run: &RunDir, plan: &Plan, within: Duration) -> Result<Report, String> {
    let limits = Limits {
        wall: within,
        examples: Examples::Unseen,
        ..Limits::default()
    };
    let request = Request::of_run(&plan.setting, limits)?;
    let path = run.history();
    let source = path.display().to_string();
    let file = File::open(&path).map_err(|error| format!("{source}: cannot open it: {error}"))?;
    let analysis = analyse(Box::new(BufReader::new(file)), &source, &request);
    analysis
        .map(|analysis| analysis.report)
        .map_err(|error| error.to_string())
}

/// The smallest of the plans that failed that does so often enough, as measured; else the one that
/// did most often. Where the user ended the search, it is the smallest, and not measured.
fn surest(reruns: &mut Reruns<'_>, until: Instant) -> (usize, Reproduction) {
    let mut smallest_first = (0..reruns.failed.len()).rev();
    if reruns.ended == Some(Ended::Interrupted) {
        let smallest = smallest_first.next().expect("a plan failed");
        return (smallest, Reproduction::default());
    }
    reruns.until = until;
    let misses_max = ((1.0 - SHARE_MIN) * MEASURED_RUNS as f64).round() as usize;
    let is_hopeless = |seen: &Reproduction| seen.runs - seen.shown > misses_max;
    let mut best: Option<(usize, Reproduction)> = None;
    for at in smallest_first {
        let plan = reruns.failed[at].0.clone();
        let seen = reruns.measure(&plan, MEASURED_RUNS, is_hopeless);
        let is_enough = seen.share() >= SHARE_MIN || reruns.ended.is_some();
        let before = best.as_ref().map(|(_, before)| before.share());
        if before.is_none_or(|before| seen.share() > before) {
            best = Some((at, seen));
        }
        if is_enough {
            break;
        }
    }
    best.expect("a plan failed")
}

/// The same with its clients counted from 1.
fn with_clients_from_one(mut plan: Plan) -> Plan {
    let mut clients: Vec<Maker> = plan.ops.iter().filter_map(|op| op.by).collect();
    clients.sort_unstable();
    clients.dedup();
    for by in plan.ops.iter_mut().filter_map(|op| op.by.as_mut()) {
        let place = clients.binary_search(by).expect("all are there");
        by.client = place as u64 + 1;
    }
    plan
}
