//! Lets `check` judge a history that faultbench recorded as its run did: by the run's plan.

use std::path::Path;

use faultbench_checkers::check::Assume;
use faultbench_checkers::check::report::Validity;

use crate::plan::{Plan, Setting};
use crate::verdict::analysis::{Analysis, AnalysisError, Request};
use crate::verdict::results::Results;
use crate::verdict::run_dir::{RunDir, listing};

/// If `path` is a run's directory or its history, takes from the plan whatever `request` leaves
/// open: the model, the consistency models and the assumptions.
pub fn follow_plan(path: &Path, request: Request) -> Result<Request, AnalysisError> {
    let Some(run) = run_at(path) else {
        return Ok(request);
    };
    match planned(&run, &request) {
        Ok(planned) => Ok(merged(request, planned)),
        Err(_) if request.asked.model.is_some() => Ok(request),
        Err(problem) => Err(AnalysisError::Model {
            source_name: path.display().to_string(),
            problem: format!(
                "cannot tell from plan.json what the run promised: {problem}; to check the \
                 history without its plan, pass --model and --consistency"
            ),
        }),
    }
}

fn run_at(path: &Path) -> Option<RunDir> {
    let run = RunDir::open(path);
    let is_run = run.history().is_file() && (path.is_dir() || path.ends_with("history.jsonl"));
    (is_run && run.plan().is_file()).then_some(run)
}

/// Keeps the directory of an incomplete run from passing. Whoever names the history's own file
/// asks only about its operations, and gets a warning.
pub fn require_complete(path: Option<&Path>, analysis: &mut Analysis) {
    let Some(run) = path.and_then(run_at) else {
        return;
    };
    let why = match Results::read(&run.results()) {
        _ if analysis.report.validity != Validity::Valid => None,
        Ok(results) => results.why_incomplete(),
        Err(error) if run.results().exists() => Some(error.to_string()),
        // Without a log, these are only a plan and a history that somebody has put together.
        Err(_) => run
            .log()
            .exists()
            .then(|| "the run was killed, or is still in progress".to_owned()),
    };
    match why {
        Some(why) if path.is_some_and(Path::is_dir) => {
            analysis.report.shows_nothing = true;
            analysis.report.doubt(format!(
                "no violation has shown, but {why}. To judge only the recorded operations, check {}",
                run.history().display()
            ));
        }
        why => analysis.warnings.extend(why),
    }
}

/// The run's own request, with every assumption that its target declares.
fn planned(run: &RunDir, request: &Request) -> Result<Request, String> {
    let mut setting = match listing::setting(run) {
        Some(setting) => setting,
        None => Plan::load(&run.plan())?.setting,
    };
    // `compare` also checks models that the store never promised.
    if let Some(promised) = setting.promised.take() {
        setting.consistency = promised;
    }
    let assumed = assumed(run, &setting)?;
    let mut planned = Request::of_run_assuming(&setting, request.budget, assumed)?;
    planned.params.assume = assumed;
    if let Some(program) = planned
        .model_program
        .as_ref()
        .filter(|_| !run.is_in_own_place())
    {
        return Err(format!(
            "its model is the program {}, which `check` runs only where the run was made",
            program.display()
        ));
    }
    Ok(planned)
}

/// What the target declares. If its file is gone, the results say what the run assumed.
fn assumed(run: &RunDir, setting: &Setting) -> Result<Assume, String> {
    Request::assumed_of(setting).or_else(|problem| {
        let report = Results::read(&run.results()).ok().and_then(|r| r.report);
        let mut assumed = Assume::default();
        for name in report.ok_or(problem)?.assumed {
            assumed.add(name);
        }
        Ok(assumed)
    })
}

fn merged(mut request: Request, planned: Request) -> Request {
    let name = |request: &Request| request.asked.model.map(|model| model.name);
    if request.asked.model.is_none() {
        request.asked.model = planned.asked.model;
        request.model_program.clone_from(&planned.model_program);
    }
    if name(&request) == name(&planned) {
        request.params.total = request.params.total.or(planned.params.total);
    }
    request.is_recorded = planned.is_recorded;
    request.may_lose_writes = planned.may_lose_writes;
    request.asked.time_unit = request.asked.time_unit.or(planned.asked.time_unit);
    request.read.format = request.read.format.or(planned.read.format);
    let (Some(model), params) = (request.asked.model, &mut request.params) else {
        return request;
    };
    if params.consistency.is_empty() {
        params.consistency = planned.params.consistency;
        params.consistency.retain(|claim| model.judges(*claim));
    }
    if params.assume == Assume::default() && !params.sessions_only {
        params.assume = model.relevant(planned.params.assume, &params.consistency);
    }
    request
}
