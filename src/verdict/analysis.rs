//! Reads and checks a history, whether it comes from a faultbench run or from another tool.

mod doubts;
mod in_memory;
mod intake;
pub mod model_program;
mod reading;
pub mod room;
mod source;

use std::io::BufRead;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use faultbench_checkers::Op;
use faultbench_checkers::check::budget::{Budget, Workers};
use faultbench_checkers::check::report::{Report, Validity};
use faultbench_checkers::check::{Assume, Check, OpError, Params};
use faultbench_checkers::consistency::Model;
use faultbench_checkers::formats::{Format, Map, ReadError, ReadOptions};
use faultbench_checkers::history::Paired;
use faultbench_checkers::linearizable::custom;
use faultbench_checkers::registry::{
    self, Asked, Judged, ModelKind, Understood, Words, model_named,
};
use faultbench_checkers::statistics::Statistics;
use faultbench_workloads::maelstrom;
use serde::{Deserialize, Serialize};

use crate::plan::Setting;
use crate::targets;
use crate::verdict::{Verdict, VerdictInputs, judge};
use model_program::ModelProgram;
pub use reading::Reading;
use reading::{Choices, Fed};
pub use source::{Input, Source};

/// Options for analyzing a history.
pub struct Request {
    /// Settings that the user chose. Other settings are inferred from the history.
    pub asked: Asked,
    /// What the user said about the file's layout.
    pub map: Map,
    /// Whether a built-in workload recorded the history, so that nothing about it is guessed.
    pub is_recorded: bool,
    /// Whether a caveat excuses lost writes. They must then hide no other violation.
    pub may_lose_writes: bool,
    /// The program that implements a custom model.
    pub model_program: Option<PathBuf>,
    pub params: Params,
    /// Infer each register's initial value from its reads.
    pub is_init_unknown: bool,
    pub read: ReadOptions,
    /// Whether to measure the staleness of register reads.
    pub staleness: bool,
    /// Whether a report page will show the history. The page needs a witness order, if one exists.
    pub is_drawn: bool,
    /// Called once a violation is found, before its examples are shrunk.
    pub on_violation: Box<dyn Fn() + Send + Sync>,
    /// The maximum number of threads. The analysis also uses at most one thread per core.
    pub threads_max: usize,
    pub budget: Limits,
}

impl Request {
    /// Builds the request for a run. Fails on an unknown workload, model or target.
    pub fn of_run(setting: &Setting, limits: Limits) -> Result<Request, String> {
        Request::of_run_assuming(setting, limits, Request::assumed_of(setting)?)
    }

    /// The guarantees that the run's target declares.
    pub(crate) fn assumed_of(setting: &Setting) -> Result<Assume, String> {
        Ok(match setting.target.as_str() {
            maelstrom::TARGET => maelstrom::assumed(),
            target => targets::describe(target)?.assumed(),
        })
    }

    /// Like [`Request::of_run`], for a target that guarantees `known`.
    pub(crate) fn of_run_assuming(
        setting: &Setting,
        limits: Limits,
        known: Assume,
    ) -> Result<Request, String> {
        let workload = setting.workload().map_err(|error| error.to_string())?;
        let claim = workload.claim();
        let (kind, model_program) = Request::model(setting.model.as_deref().unwrap_or(claim.model));
        let model = Some(kind);
        let claims = setting.claims().map_err(|error| error.to_string())?;
        Ok(Request {
            asked: Asked {
                model,
                // Set the time unit: in virtual time, very fast calls can mislead unit detection.
                time_unit: registry::TimeUnit::from_name("ns"),
                ..Asked::default()
            },
            map: Map::default(),
            // A custom workload records whatever its client returns.
            is_recorded: setting.custom_workload.is_none() || setting.grammar().is_some(),
            may_lose_writes: targets::describe(&setting.target)
                .is_ok_and(|it| it.may_lose_writes()),
            model_program,
            is_init_unknown: false,
            params: Params {
                total: claim.total.filter(|_| kind.name == claim.model),
                assume: model.map_or(known, |model| model.relevant(known, &claims)),
                consistency: claims,
                ..Params::default()
            },
            read: ReadOptions {
                format: Format::from_name("json-lines"),
                ..ReadOptions::default()
            },
            staleness: matches!(kind.name, "register" | "cas-register"),
            is_drawn: false,
            on_violation: Box::new(|| {}),
            threads_max: usize::MAX,
            budget: limits,
        })
    }

    /// Looks up a built-in model by name, or a custom model by the path of its program.
    pub fn model(name: &str) -> (&'static ModelKind, Option<PathBuf>) {
        match model_named(name) {
            Some(model) => (model, None),
            None => (
                &registry::CUSTOM,
                (name != registry::CUSTOM.name).then(|| name.into()),
            ),
        }
    }

    fn looks_past_losses(&self) -> bool {
        self.may_lose_writes && self.is_recorded && !self.is_init_unknown
    }

    /// Returns the check, and a cell that receives the error message if the model program fails.
    fn check(
        &self,
        model: &ModelKind,
        params: &Params,
    ) -> Result<(Check, Arc<OnceLock<String>>), String> {
        let Some(path) = &self.model_program else {
            let mut check = model.checker(params);
            if self.is_recorded {
                check.require_durability(model.name);
                let claims = &params.consistency;
                let is_linearizable = claims.is_empty() || claims.contains(&Model::Linearizable);
                if model.name == "cas-register" && is_linearizable {
                    check.judge_refusals();
                }
            }
            if self.looks_past_losses() {
                model.forbid_foresight(&mut check, params.init.clone());
                check.report_unwritten_values();
            }
            return Ok((check, Arc::default()));
        };
        let program = ModelProgram::start(path, self.budget.wall)?;
        let failure = Arc::clone(&program.failure);
        let object = path
            .file_stem()
            .unwrap_or_default()
            .to_string_lossy()
            .replace('_', " ");
        Ok((custom::check(&object, Box::new(program), params), failure))
    }

    /// The checker's parameters for this history. Fails if an option does not apply to the model.
    fn params_for(&self, history: &Understood, format: &Format) -> Result<Params, String> {
        let model = history.model;
        model.fits(&self.params.consistency)?;
        model.uses(&self.params)?;
        for (is_asked, option) in [
            (self.staleness, "--staleness"),
            (self.is_init_unknown, "--init unknown"),
        ] {
            if is_asked && model.judged != Judged::Registers {
                let model = model.name;
                return Err(format!(
                    "{option} has no meaning for model {model}: it is for registers"
                ));
            }
        }
        let mut params = Params {
            sessions_only: self.params.sessions_only
                || format.sessions_only
                || history.sessions_only,
            witness: self.params.witness || self.is_drawn,
            independent: Some(history.is_keyed),
            lenient: self.params.lenient || history.has_ends_alone,
            ..self.params.clone()
        };
        if params.init.is_none() {
            params.init = history.init.clone();
        }
        let promise = format.promise.and_then(Model::from_name);
        if params.consistency.is_empty() {
            params
                .consistency
                .extend(promise.filter(|promise| model.judges(*promise)));
        }
        if params.consistency.is_empty() && history.has_ends_alone && model.judged.is_object() {
            params.consistency.push(Model::Sequential);
        }
        if params.sessions_only && params.assume.needs_times() {
            return Err(
                "the history has no times, so real-time assumptions cannot be used; pass \
                 `--assume one-order` if all sessions see each key's writes in the same order"
                    .to_owned(),
            );
        }
        Ok(params)
    }
}

/// Limits on the analysis of one history.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct Limits {
    /// Wall-clock time, including the time to read the history.
    pub wall: Duration,
    /// The memory that a search may use, excluding the history.
    pub bytes: u64,
    pub examples: Examples,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            wall: Duration::from_secs(60),
            bytes: 2 << 30,
            examples: Examples::Kept,
        }
    }
}

/// The result of analyzing a history.
pub struct Analysis {
    pub model: &'static ModelKind,
    /// Notes on how ambiguous input was interpreted.
    pub notes: Vec<String>,
    /// Translates operations from the history's conventions to the model's conventions.
    pub words: Words,
    pub reading: Reading,
    pub report: Report,
    pub statistics: Statistics,
    /// Client operations that succeeded.
    pub ok_ops: u64,
    /// Skipped or truncated lines, and irregularities in the history.
    pub warnings: Vec<String>,
}

impl Analysis {
    /// Reads the history again, and passes each operation to `watch` as the checker received it.
    pub fn replay(
        &self,
        source: &Source,
        request: &Request,
        watch: &mut dyn FnMut(&Op, Paired),
    ) -> Result<(), AnalysisError> {
        self.reading.feed(source, request, Some(watch)).map(drop)
    }

    /// The verdict based on the history alone, for histories recorded by other tools.
    pub fn verdict(&self) -> Verdict {
        judge(&VerdictInputs {
            report: Some(&self.report),
            ok_ops: self.ok_ops,
            statistics: Some(&self.statistics),
            ..VerdictInputs::default()
        })
    }
}

/// An error that prevents checking a history.
#[derive(Debug, thiserror::Error)]
pub enum AnalysisError {
    #[error(transparent)]
    Read(#[from] ReadError),
    #[error("{path}: cannot open it: {error}")]
    Open { path: String, error: std::io::Error },
    #[error("{source_name}: {problem}")]
    Model {
        source_name: String,
        problem: String,
    },
    #[error("{source_name}{}: {error}", line.map(|line| format!(":{line}")).unwrap_or_default())]
    Op {
        source_name: String,
        /// The operation's line number, if known.
        line: Option<u64>,
        error: OpError,
    },
}

/// Provides one worker thread per core, and limits the time spent shrinking examples.
struct Cores<'a> {
    count: usize,
    request: &'a Request,
    /// Whether anybody will see the examples.
    is_shown: bool,
    /// When the first violation was found.
    found: OnceLock<Instant>,
}

impl Cores<'_> {
    /// Caches the number of cores, because looking it up reads system files.
    fn new(request: &Request, is_shown: bool) -> Cores<'_> {
        let count = std::thread::available_parallelism().map_or(1, usize::from);
        Cores {
            count: count.min(request.threads_max),
            request,
            is_shown,
            found: OnceLock::new(),
        }
    }
}

impl Workers for Cores<'_> {
    fn count(&self) -> usize {
        self.count
    }

    fn run(&self, job: &(dyn Fn() + Sync)) {
        std::thread::scope(|scope| {
            for _ in 1..self.count {
                scope.spawn(job);
            }
            job();
        });
    }

    fn may_shrink(&self) -> bool {
        if !self.is_shown {
            return false;
        }
        let found = self.found.get_or_init(|| {
            (self.request.on_violation)();
            Instant::now()
        });
        found.elapsed() < self.request.budget.time_for_examples()
    }
}

/// How a violation's examples will be used. Each use has its own time limit for shrinking.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Examples {
    /// Saved for other programs and for report pages.
    Kept,
    /// Summarized for a user who is waiting for the result.
    Told,
    /// Not shown. Only the verdict matters.
    Unseen,
}

impl Limits {
    /// The default limits with another time limit.
    pub fn within(wall: Duration) -> Limits {
        Limits {
            wall,
            ..Limits::default()
        }
    }

    fn time_for_examples(&self) -> Duration {
        const TOLD: Duration = Duration::from_millis(400);
        let share = self.wall / 10;
        match self.examples {
            Examples::Kept => share,
            Examples::Told => TOLD.min(share),
            Examples::Unseen => Duration::ZERO,
        }
    }
}

/// Reads and checks one history. `source` is the history's name in messages.
pub fn analyse(
    input: Box<dyn BufRead>,
    source: &str,
    request: &Request,
) -> Result<Analysis, AnalysisError> {
    let source = match request.is_recorded {
        true => Source::once(source, input),
        false => Source::of_stream(source, input),
    };
    analyse_source(&source, request)
}

/// Like [`analyse`], but also passes each checked operation to `watch`, in order.
pub fn analyse_watched(
    input: Box<dyn BufRead>,
    source: &str,
    request: &Request,
    watch: &mut dyn FnMut(&Op, Paired),
) -> Result<Analysis, AnalysisError> {
    let source = Source::of_stream(source, input);
    let analysis = analyse_source(&source, request)?;
    analysis.replay(&source, request, watch)?;
    Ok(analysis)
}

/// Reads and checks one history. Withholds a verdict that another plausible reading reverses.
pub fn analyse_source(source: &Source, request: &Request) -> Result<Analysis, AnalysisError> {
    let start = Instant::now();
    let (reading, fed) = read(source, request)?;
    let fed = fed.map_err(|error| doubts::with_advice(error, &reading, source, request))?;
    let mut analysis = finish(reading, fed, (source, request), (start, true))?;
    if analysis.report.validity == Validity::Unknown {
        analysis.reading.advise(&mut analysis.report);
    } else if let Some(doubt) = doubts::find(&analysis, source, request, start) {
        analysis.report.withdraw(doubt);
    } else if !request.is_recorded {
        analysis.report.require_an_update();
    }
    Ok(analysis)
}

/// Settles how to read a history, without checking it. Also returns what would stop the check.
pub fn understand(
    source: &Source,
    request: &Request,
) -> Result<(Reading, Option<AnalysisError>), AnalysisError> {
    read(source, request).map(|(reading, fed)| (reading, fed.err()))
}

fn read<'a>(
    source: &'a Source,
    request: &Request,
) -> Result<(Reading, Result<Fed<'a>, AnalysisError>), AnalysisError> {
    match request.is_recorded {
        true => reading::as_recorded(source, request),
        false => reading::settle(source, request, Choices::of(request)),
    }
}

/// Computes the verdict in what is left of the budget. Shrinks examples only if `is_shown`.
fn finish(
    reading: Reading,
    fed: Fed,
    (source, request): (&Source, &Request),
    (start, is_shown): (Instant, bool),
) -> Result<Analysis, AnalysisError> {
    let Fed {
        mut intake,
        params,
        failure,
    } = fed;
    let budget = Budget {
        wall: request.budget.wall,
        steps: u64::MAX,
        bytes: request.budget.bytes,
        clock: &|| start.elapsed(),
        workers: &Cores::new(request, is_shown),
    };
    let mut report = intake.checker.finish(&budget);
    if let Some(failure) = failure.get() {
        return Err(source.problem(failure.clone()));
    }
    report.assumed = params.assume.names();
    if intake.ok_ops == 0 && intake.left_out == 0 && report.validity == Validity::Unknown {
        report.unknown = Some(intake.outcomes.why_nothing_is_shown());
    }
    intake.warnings.extend(report.warnings.iter().cloned());
    Ok(Analysis {
        model: reading.understood.model,
        notes: reading.understood.notes.clone(),
        words: reading.understood.words.clone(),
        reading,
        report,
        statistics: intake.statistics.finish(),
        ok_ops: intake.ok_ops,
        warnings: intake.warnings,
    })
}

/// An operation and its line number, if known.
type Line = (Option<u64>, Op);
