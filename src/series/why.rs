//! Finds the moment at which a failure in virtual time became inevitable.
//!
//! A branch of the run has the same past until some time, and another future. The failure is
//! inevitable at that time if every branch has it too. A [`bisection`] narrows the time down, and
//! the [`evidence`] is what happened just before.

mod bisection;
pub mod evidence;

use std::fs;
use std::ops::ControlFlow;
use std::thread::available_parallelism;
use std::time::{Duration, Instant};

use faultbench_checkers::history::events::{Phase, Timeline};
use faultbench_checkers::history::op::OpType;
use serde::Serialize;

use super::record::Record;
use super::reruns::runner::{self, Order};
use super::reruns::{self, Change, again};
use super::{Ending, Keep, Series};
use crate::backend::guest::forks::Forks;
use crate::backend::lifecycle::Judged;
use crate::backend::{Options, RunError};
use crate::host::claim::Claim;
use crate::plan::Plan;
use crate::text::file::replace;
use crate::verdict::analysis::{Examples, Limits};
use crate::verdict::logs::window;
use crate::verdict::results::Results;
use crate::verdict::run_dir::RunDir;
use crate::verdict::{Cause, Exit, Symptom};
use bisection::{Bisection, Outcomes, Probe};
use evidence::Evidence;

/// The file in a run's directory that holds its [`Why`].
pub const WHY: &str = "why.json";
/// A branch's load ends this long after the time at which the run showed its failure.
const LOAD_AFTER_FINDING_MS: u64 = 1_500;
const NS_PER_MS: i64 = 1_000_000;

/// What the search may spend, and what it must achieve.
#[derive(Debug, Clone, Copy)]
pub struct Budget {
    pub runs: usize,
    pub within: Duration,
    pub precision: Duration,
    /// The number of runs at once; one for each core by default.
    pub jobs: Option<usize>,
}

/// Times are in nanoseconds on the history's clock.
#[derive(Debug, Clone, Serialize)]
pub struct Why {
    pub run: String,
    /// An anomaly, or how a node failed.
    pub failure: String,
    /// The last time at which a branch avoided the failure; `None` if no branch did.
    pub avoidable_ns: Option<i64>,
    /// The first time after that at which none did.
    pub inevitable_ns: i64,
    /// Whether there is an interval, and it is as short as was asked for.
    pub is_precise: bool,
    pub load_ns: i64,
    pub branches: Vec<Branches>,
    #[serde(flatten)]
    pub evidence: Evidence,
    pub runs: usize,
    pub seconds: f64,
}

/// The branches at one time.
#[derive(Debug, Clone, Copy, Serialize)]
pub struct Branches {
    pub time_ns: i64,
    pub failed: u32,
    pub passed: u32,
    /// These had no verdict, served too few calls, or failed in another way.
    pub undecided: u32,
}

/// Is told the number of runs so far, and the time of the next branch.
pub type Watch<'a> = &'a dyn Fn(usize, i64);

/// Searches, and saves the result in the run's directory.
pub fn why(run: &RunDir, budget: Budget, watch: Watch<'_>) -> Result<Why, RunError> {
    let (started, path) = (Instant::now(), run.path().display());
    if run.is_going_on() {
        let problem = format!("{path} is still running, or is being searched");
        return Err(RunError::Refused(problem));
    }
    let _held = run.hold();
    let _scratch = Claim::of(&run.scratch());
    let plan = Plan::load(&run.plan()).map_err(RunError::Refused)?;
    let results = Results::read(&run.results());
    let results = results.map_err(|error| RunError::Refused(error.to_string()))?;
    let failure = failure(run, &results).map_err(RunError::Refused)?;
    let (load_ns, end_ns) = times(run, &results).map_err(RunError::Refused)?;
    let ok_ops = ok_ops_until(run, end_ns).map_err(RunError::Refused)?;
    let ms = |ns: i64| ((ns - load_ns).max(0) as u64).div_ceil(NS_PER_MS as u64);
    let precision_ms = budget.precision.as_millis() as u64;
    let mut search = Search {
        bisection: Bisection::new(plan.setting.time_limit_ms, ms(end_ns), precision_ms),
        plan: &plan,
        shortened: again::until(&plan, ms(end_ns) + LOAD_AFTER_FINDING_MS),
        failure: &failure,
        ok_ops,
        runs: 1,
        until: started + budget.within,
    };
    let ns = |ms: u64| load_ns + ms as i64 * NS_PER_MS;
    let found = search.carry_out(run, &results, budget, &|runs, ms| watch(runs, ns(ms)));
    let (avoidable, inevitable) = search.bisection.interval();
    let evidence = found.map(|traced| {
        let span = avoidable.map_or(0, ns)..=ns(inevitable);
        Evidence::of((run, &results), &traced, span)
    });
    let branches = |(at_ms, seen): (&u64, &Outcomes)| Branches {
        time_ns: ns(*at_ms),
        failed: seen.failed,
        passed: seen.passed,
        undecided: seen.undecided,
    };
    let why = Why {
        run: path.to_string(),
        avoidable_ns: avoidable.map(ns),
        inevitable_ns: ns(inevitable),
        is_precise: search.bisection.has_found_the_moment(),
        load_ns,
        branches: search.bisection.outcomes.iter().map(branches).collect(),
        evidence: evidence?.map_err(RunError::Harness)?,
        runs: search.runs,
        seconds: started.elapsed().as_secs_f64(),
        failure: failure.to_string(),
    };
    let (file, text) = (run.path().join(WHY), serde_json::to_string_pretty(&why));
    let written = replace(&file, text.expect("plain data always serializes") + "\n");
    written.map_err(RunError::harness(format!(
        "cannot write {}",
        file.display()
    )))?;
    Ok(why)
}

/// The run's main symptom. Fails unless the run can be searched.
fn failure(run: &RunDir, results: &Results) -> Result<Symptom, String> {
    let path = run.path().display();
    let exit = results.verdict.exit();
    let (Exit::Safety | Exit::Liveness, Some(main)) = (exit, results.symptoms.first()) else {
        let verdict = exit.word();
        return Err(format!(
            "{path}: the verdict is `{verdict}`, so there is no failure to explain"
        ));
    };
    if results.virtual_time.is_none() {
        return Err(format!(
            "{path} did not run in virtual time, so it cannot be repeated exactly; find its failure \
             there with `faultbench run --plan {} --virtual --seeds 1..100 --until-fails`",
            run.plan().display()
        ));
    }
    if results.interrupted {
        return Err(format!(
            "{path} was interrupted; use `faultbench replay {path}` first"
        ));
    }
    Ok(main.clone())
}

/// When the load began, and when the failure had happened for certain.
fn times(run: &RunDir, results: &Results) -> Result<(i64, i64), String> {
    let (mut timeline, mut last) = (Timeline::default(), 0);
    for op in run.history_reader()? {
        let op = op.map_err(|error| error.to_string())?;
        timeline.push(&op);
        last = op.time.unwrap_or(last);
    }
    let load = timeline.phases().iter().find(|it| it.0 == Phase::Load);
    let load = load.ok_or_else(|| {
        let path = run.path().display();
        format!("{path} failed before its load began, so there is nothing to branch; see `faultbench logs {path}`")
    })?;
    let findings = results.report.iter().flat_map(|report| &report.findings);
    let first = findings.zip(&results.explanations).next();
    let shown = first.and_then(|(finding, explanation)| window::span_of(finding, explanation));
    Ok((load.1, shown.map_or(last, |span| *span.end())))
}

fn ok_ops_until(run: &RunDir, end_ns: i64) -> Result<u64, String> {
    let mut count = 0;
    for op in run.history_reader()? {
        let op = op.map_err(|error| error.to_string())?;
        let is_ok = op.kind == OpType::Ok && op.process.client().is_some();
        count += u64::from(is_ok && op.time <= Some(end_ns));
    }
    Ok(count)
}

/// Whether a branch could have shown a failure that took the run `ok_ops` calls, and did not.
fn has_avoided(branch: &Record, ok_ops: u64) -> bool {
    use Cause::{FaultNotObserved, NoFailover, OneSideNotCalled};
    match (branch.exit(), branch.cause) {
        (Exit::Valid, _) => true,
        // A branch is meant to lack faults, or to end them early.
        (Exit::Coverage, Some(FaultNotObserved | NoFailover | OneSideNotCalled)) => true,
        // Its load ends soon after the failure's time, which may be too soon for a verdict.
        (Exit::Coverage, _) => branch.ok_ops >= ok_ops.max(1),
        _ => false,
    }
}

struct Search<'a> {
    bisection: Bisection,
    plan: &'a Plan,
    /// The plan that the branches are made from.
    shortened: Plan,
    failure: &'a Symptom,
    /// The calls that had succeeded when the run showed its failure.
    ok_ops: u64,
    runs: usize,
    until: Instant,
}

impl Search<'_> {
    /// Returns a repeat of the run, which has its file operations.
    fn carry_out(
        &mut self,
        run: &RunDir,
        results: &Results,
        budget: Budget,
        watch: &dyn Fn(usize, u64),
    ) -> Result<RunDir, RunError> {
        let limits = Limits {
            examples: Examples::Unseen,
            ..Limits::default()
        };
        let options = Options {
            store: run.scratch(),
            limits,
            traces_files: true,
            // A capture changes the history.
            capture: run.packets().exists(),
            ..Options::default()
        };
        let _ = fs::remove_dir_all(&options.store);
        let cores = available_parallelism().map_or(1, usize::from);
        let mut series = Series::of_workers(self.plan, options, budget.jobs.unwrap_or(cores))?;
        watch(0, 0);
        let traced = self.repeat(&mut series, run, results)?;
        series.options.traces_files = false;
        series.options.forks = Some(Forks::in_dir(&run.scratch()));
        while let Some(mut probe) = self.bisection.next().filter(|_| self.runs < budget.runs) {
            probe.runs = probe.runs.min((budget.runs - self.runs) as u32);
            watch(self.runs, probe.at_ms);
            if self.branch(&mut series, &probe)? != Ending::Finished {
                break;
            }
        }
        Ok(traced)
    }

    fn branch(&mut self, series: &mut Series, probe: &Probe) -> Result<Ending, RunError> {
        let (at_ms, outcomes) = (probe.at_ms, &mut self.bisection.outcomes);
        let first = outcomes.get(&at_ms).map_or(0, Outcomes::runs);
        let mut branches = (first..first + probe.runs).map(u64::from).map(|number| {
            reruns::plan(
                self.shortened.clone(),
                &[],
                Change::Branch { at_ms, number },
            )
        });
        runner::run(
            series,
            self.until,
            &mut branches,
            Order::AsStarted,
            &mut |_, ran| {
                self.runs += 1;
                let seen = outcomes.entry(at_ms).or_default();
                let has_failure = ran.record.symptoms().contains(self.failure);
                match ran.record.exit() {
                    Exit::Safety | Exit::Liveness if has_failure => seen.failed += 1,
                    _ if has_avoided(&ran.record, self.ok_ops) => seen.passed += 1,
                    _ => seen.undecided += 1,
                }
                seen.passed == 0 || !probe.ends_at_a_pass
            },
        )
    }

    /// Fails unless the plan gives the run's history again.
    fn repeat(&self, series: &mut Series, run: &RunDir, of: &Results) -> Result<RunDir, RunError> {
        let (jobs, mut again) = ([self.plan.clone().into()].into_iter(), None::<Judged>);
        series.each(jobs, Keep::All, |judged| {
            again = Some(judged);
            Ok(ControlFlow::Continue(()))
        })?;
        let again = again.filter(|again| !again.results.interrupted);
        let again = again
            .ok_or_else(|| RunError::Harness("interrupted before the first branch".to_owned()))?;
        let is_same = of.virtual_time.as_ref().map(|it| &it.history) == Some(&again.digest());
        let path = run.path().display();
        again.dir().filter(|_| is_same).ok_or_else(|| {
            RunError::Refused(format!(
                "{path} does not repeat: its plan now gives another history, as it does after a \
                 change of faultbench, the kernel or the target. Make a new run with `faultbench \
                 replay {path} --twice`"
            ))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::series::record::tests::record;

    #[test]
    fn a_branch_that_served_too_little_avoids_nothing() {
        let avoids = |exit, cause, ok_ops| {
            let mut branch = record(exit, &[]);
            (branch.cause, branch.ok_ops) = (cause, ok_ops);
            has_avoided(&branch, 20)
        };
        assert!(avoids(Exit::Valid, None, 10));
        assert!(avoids(Exit::Coverage, Some(Cause::FaultNotObserved), 10));
        assert!(avoids(Exit::Coverage, Some(Cause::TooFewReads), 20));
        assert!(!avoids(Exit::Coverage, Some(Cause::TooFewReads), 19));
        assert!(!avoids(Exit::Coverage, Some(Cause::NothingTested), 0));
        assert!(!avoids(Exit::Unknown, None, 100));
    }
}
