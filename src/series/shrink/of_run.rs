//! Shrinks the plan of a run that found a violation.

use std::fs::{self, File};
use std::io::BufReader;
use std::thread::available_parallelism;
use std::time::{Duration, Instant};

use faultbench_checkers::check::report::{Report, Validity};
use serde::Serialize;

use super::label::Violation;
use super::recorded::Recorded;
pub use super::search::ShrinkError;
use super::search::{Failed, search};
use crate::backend::guest::forks::Forks;
use crate::backend::{self, Options, Parallelism, RunError, Twice};
use crate::host::claim::Claim;
use crate::plan::origin::AssignedClient;
use crate::plan::{Plan, edit};
use crate::series::Series;
use crate::series::reruns::again;
use crate::series::reruns::reliable::Variation;
use crate::series::reruns::runner::{Reproduction, Reruns, Watch};
use crate::verdict::Symptom;
use crate::verdict::analysis::{Examples, Limits, Request, analyse};
use crate::verdict::explanation::Explanation;
use crate::verdict::results::Results;
use crate::verdict::run_dir::RunDir;

/// Several runs can share a core, because a run with a small plan is mostly idle.
const RUNS_PER_CORE: usize = 2;

/// A minimized plan.
#[derive(Debug, Clone, Serialize)]
pub struct Shrunk {
    /// The directory of the run.
    pub run: String,
    /// The file of the smallest plan, for `faultbench replay`.
    pub file: String,
    #[serde(skip)]
    pub plan: Plan,
    /// What the run and the plan have in common.
    pub symptom: Symptom,
    /// Whether that is the run's main symptom.
    #[serde(skip)]
    pub(crate) is_main: bool,
    pub violation: Violation,
    /// One failing run of the plan, with the answer to each call.
    pub example: Explanation,
    /// The numbers of calls and injected faults in the original run.
    pub calls_before: usize,
    pub faults_before: usize,
    pub calls: usize,
    pub faults: usize,
    pub reproduction: Reproduction,
    /// How the plan was changed to fail more often.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub variations: Vec<Variation>,
    /// Whether the search established that no call, fault or node can be removed.
    pub is_least: bool,
    pub runs: usize,
    pub seconds: f64,
}

impl Shrunk {
    /// The name of the plan's file in the run's directory.
    pub(crate) fn file_name(&self) -> &str {
        self.file.rsplit('/').next().unwrap_or_default()
    }
}

/// Shrinks a run's plan within the time limit and saves the result in the run directory. `jobs` is
/// the number of runs at once.
pub fn shrink(
    run: &RunDir,
    within: Duration,
    options: &Options,
    jobs: Option<usize>,
    watch: &dyn Watch,
) -> Result<Shrunk, ShrinkError> {
    shrink_symptom(run, 0, within, options, jobs, watch)
}

/// The same for the symptom at this position in the run's results.
pub(crate) fn shrink_symptom(
    run: &RunDir,
    position: usize,
    within: Duration,
    options: &Options,
    jobs: Option<usize>,
    watch: &dyn Watch,
) -> Result<Shrunk, ShrinkError> {
    let started = Instant::now();
    if run.is_going_on() {
        let run = run.path().display();
        let problem = format!("{run} is still running or is already being shrunk");
        return Err(ShrinkError::Unfit(problem));
    }
    // Continue even if locking fails, although concurrent searches could then interfere.
    let _held = run.hold();
    let _scratch = Claim::of(&run.scratch());
    let mut plan = Plan::load(&run.plan()).map_err(ShrinkError::Unfit)?;
    crate::targets::secrets::hide(&mut plan.setting);
    let series = series(run, &plan, options, jobs)?;
    let failed = Failed::read(run, &plan, position, within)?;
    let reruns = Reruns::of(
        &failed.symptom,
        failed.results.as_ref(),
        series,
        watch,
        started + within,
    );
    let found = search(&failed, &plan, reruns)?;
    // Do not renumber clients in virtual time, where any change may hide the failure.
    let is_virtual = found.plan.setting.virtual_time.is_some();
    let plan = found.plan.clone();
    let plan = if is_virtual { plan } else { with_clients_from_one(plan) };
    let file = plan
        .save_beside_edits(&run.smallest_of(position))
        .map_err(ShrinkError::Broken)?;
    if found.is_one_group {
        found
            .summary(&plan)
            .write(run, position)
            .map_err(ShrinkError::Broken)?;
    }
    let Failed {
        recorded,
        report,
        symptom,
        ..
    } = failed;
    Ok(Shrunk {
        is_main: position == 0,
        run: run.path().display().to_string(),
        file: file.display().to_string(),
        calls_before: edit::operations(&recorded.plan),
        faults_before: recorded.plan.faults.len(),
        calls: edit::operations(&plan),
        faults: plan.faults.len(),
        plan,
        example: found.example,
        reproduction: found.reproduction,
        variations: found.variations,
        is_least: found.is_least,
        runs: found.runs,
        seconds: started.elapsed().as_secs_f64(),
        violation: report
            .as_ref()
            .and_then(Violation::of)
            .unwrap_or_else(Violation::not_live),
        symptom,
    })
}

impl Failed {
    fn read(
        run: &RunDir,
        plan: &Plan,
        position: usize,
        within: Duration,
    ) -> Result<Failed, ShrinkError> {
        let results = Results::read(&run.results()).ok();
        let mut report = match &results {
            // A cluster that did not start has no history to check, and dumps take long to compare.
            Some(it) if it.report.is_none() || plan.setting.grammar().is_some() => {
                it.report.clone()
            }
            _ => Some(judged(run, plan, within).map_err(ShrinkError::Unfit)?),
        };
        let symptom = match results.as_ref().and_then(|it| it.symptoms.get(position)) {
            Some(other) if position > 0 => other.clone(),
            _ => symptom(run, report.as_ref())?,
        };
        let mut history = Vec::new();
        if let Some(report) = &mut report {
            report
                .findings
                .retain(|it| Symptom::of_finding(it) == symptom);
            history = run.read_history().map_err(ShrinkError::Unfit)?;
        }
        let aimed = results.iter().fold(plan.clone(), again::as_it_happened);
        let recorded = Recorded::of(&aimed, &history).map_err(ShrinkError::Unfit)?;
        Ok(Failed {
            results,
            report,
            symptom,
            recorded,
        })
    }
}

/// The series that tries the candidates, in a scratch directory of the run.
pub(crate) fn series(
    run: &RunDir,
    plan: &Plan,
    options: &Options,
    jobs: Option<usize>,
) -> Result<Series, ShrinkError> {
    let backend = backend::of(&plan.setting);
    if backend.parallelism() == Parallelism::Never {
        return Err(ShrinkError::Unfit(format!(
            "cannot shrink a run on {}, because shrinking needs many clusters at once; use \
             `faultbench fixture` to minimize the history",
            backend.name()
        )));
    }
    let options = Options {
        store: run.scratch(),
        limits: Limits {
            examples: Examples::Unseen,
            ..options.limits
        },
        fabric: options
            .fabric
            .clone()
            .filter(|fabric| backend.check_fabric(fabric).is_ok()),
        twice: Twice::Never,
        forks: Some(Forks::in_dir(&run.scratch())),
        ..Options::default()
    };
    // A search that was killed may have left runs in the scratch directory.
    let _ = fs::remove_dir_all(&options.store);
    // A run that repeats never waits.
    let per_core = if backend.repeats() { 1 } else { RUNS_PER_CORE };
    let jobs = jobs.unwrap_or(per_core * available_parallelism().map_or(1, usize::from));
    Series::of_workers(plan, options, jobs).map_err(|error| match error {
        RunError::Refused(problem) => ShrinkError::Unfit(problem),
        RunError::Harness(problem) => ShrinkError::Broken(problem),
    })
}

/// The failure to preserve. A safety violation takes precedence over a liveness failure.
fn symptom(run: &RunDir, report: Option<&Report>) -> Result<Symptom, ShrinkError> {
    let validity = report.map_or(Validity::Unknown, |it| it.validity);
    let finding = report
        .and_then(|it| it.findings.first())
        .filter(|_| validity == Validity::Invalid);
    let not_live = || {
        let symptoms = Results::read(&run.results()).ok()?.symptoms;
        symptoms.into_iter().find(Symptom::is_of_liveness)
    };
    finding
        .map(Symptom::of_finding)
        .or_else(not_live)
        .ok_or_else(|| {
            let (run, validity) = (run.path().display(), validity.name());
            ShrinkError::Unfit(format!(
                "{run}: the verdict is `{validity}`, so there is no violation to shrink"
            ))
        })
}

/// Checks the run's history again.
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

/// Renumbers the clients from 1.
fn with_clients_from_one(mut plan: Plan) -> Plan {
    let mut clients: Vec<AssignedClient> = plan.ops.iter().filter_map(|op| op.by).collect();
    clients.sort_unstable();
    clients.dedup();
    for by in plan.ops.iter_mut().filter_map(|op| op.by.as_mut()) {
        let place = clients
            .binary_search(by)
            .expect("every client was collected");
        by.client = place as u64 + 1;
    }
    plan
}
