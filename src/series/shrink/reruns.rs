//! Tries a plan by running it until the result is clear.
//!
//! Each run gets a new cluster, which starts quickly and carries no state from earlier plans.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::rc::Rc;
use std::time::Instant;

use faultbench_checkers::check::report::{Report, Validity};
use faultbench_checkers::registry::Words;
use serde::Serialize;

use super::label::{liveness_failure, not_live};
use super::odds::Odds;
use super::{Trial, example};
use crate::backend::lifecycle::Judged;
use crate::backend::{self, RunError};
use crate::plan::Plan;
use crate::series::journal::RunId;
use crate::series::record::Record;
use crate::series::{Deadline, Ending, Job, Next, Ran, Series, Source};
use crate::verdict::explanation::{Context, Explanation, clients_choose_nodes};
use crate::verdict::results::Results;
use crate::verdict::{Exit, Symptom};

/// Give up after this many consecutive harness failures.
const BROKEN_MAX: usize = 3;

/// Receives progress updates. `runs` is the number of runs so far.
pub trait Watch {
    fn trying(&self, plan: &Plan, runs: usize);
    /// Called when a candidate still fails.
    fn smaller(&self, plan: &Plan, runs: usize);
    /// Called while the reproduction rate is being measured.
    fn measuring(&self, seen: &Reproduction);
}

/// Why the search stopped early.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StopReason {
    TimeIsUp,
    Interrupted,
    /// Runs failed for reasons unrelated to the violation.
    Broken(String),
}

impl StopReason {
    /// `None` if the series has finished.
    pub(crate) fn of(ending: Result<Ending, RunError>) -> Option<StopReason> {
        match ending {
            Ok(Ending::Finished) => None,
            Ok(Ending::TimeIsUp) => Some(StopReason::TimeIsUp),
            Ok(Ending::Interrupted) => Some(StopReason::Interrupted),
            Err(error) => Some(StopReason::Broken(format!("a run failed: {error}"))),
        }
    }
}

/// How many runs of a plan showed the violation.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Reproduction {
    pub shown: usize,
    pub runs: usize,
    /// All anomalies found in these runs.
    pub anomalies: BTreeSet<String>,
    /// The symptoms of these anomalies.
    #[serde(skip)]
    pub symptoms: BTreeSet<Symptom>,
}

impl Reproduction {
    pub fn share(&self) -> f64 {
        self.shown as f64 / self.runs.max(1) as f64
    }
}

/// Whether a run's symptom is the one to reproduce.
pub type Wanted<'a> = dyn Fn(&Symptom, &Results) -> bool + 'a;

pub struct Reruns<'a> {
    pub is_wanted: Rc<Wanted<'a>>,
    pub series: Series,
    pub watch: &'a dyn Watch,
    pub until: Instant,
    pub runs: usize,
    /// The failing plans from largest to smallest, each with an example run.
    pub failed: Vec<(Plan, Explanation)>,
    pub ended: Option<StopReason>,
}

impl<'a> Reruns<'a> {
    /// For this symptom of a run with these results.
    pub(crate) fn of(
        symptom: &'a Symptom,
        failed: Option<&'a Results>,
        series: Series,
        watch: &'a dyn Watch,
        until: Instant,
    ) -> Reruns<'a> {
        let flaw = failed.and_then(Results::flaw);
        Reruns {
            is_wanted: Rc::new(move |shown, run| run.repeats(shown, symptom, flaw)),
            series,
            watch,
            until,
            runs: 0,
            failed: Vec::new(),
            ended: None,
        }
    }

    /// Runs a plan `runs` times, or until `is_enough` returns true.
    pub fn measure(
        &mut self,
        plan: &Plan,
        runs: usize,
        is_enough: impl Fn(&Reproduction) -> bool,
    ) -> Reproduction {
        let mut seen = Reproduction::default();
        let is_wanted = Rc::clone(&self.is_wanted);
        let watch = self.watch;
        watch.measuring(&seen);
        self.run(plan, runs, &mut |run| {
            seen.runs += 1;
            seen.shown += usize::from(run.and_then(|run| example(run, &*is_wanted)).is_some());
            let findings = run
                .and_then(violated)
                .into_iter()
                .flat_map(|report| &report.findings);
            seen.symptoms
                .extend(findings.clone().map(Symptom::of_finding));
            seen.anomalies
                .extend(findings.map(|finding| finding.anomaly.to_owned()));
            watch.measuring(&seen);
            if is_enough(&seen) { 0 } else { runs - seen.runs }
        });
        seen
    }

    /// Runs a plan repeatedly, at first `wanted` times. Returns `None` if the search stopped early.
    pub(super) fn run(&mut self, plan: &Plan, wanted: usize, note: Note<'_>) -> Option<()> {
        let mut repeats = Repeats {
            plan,
            wanted,
            started: 0,
            broken: Broken::default(),
            runs: &mut self.runs,
            until: self.until,
            note,
        };
        self.ended = StopReason::of(self.series.run(&mut repeats));
        self.ended.is_none().then_some(())
    }

    /// Remembers a plan that fails, with its example. Returns whether this is one.
    pub(super) fn note(&mut self, plan: &Plan, failure: Option<Explanation>) -> bool {
        let Some(example) = failure else {
            return false;
        };
        self.watch.smaller(plan, self.runs);
        self.failed.push((plan.clone(), example));
        true
    }
}

impl Trial for Reruns<'_> {
    fn still_fails(&mut self, plan: &Plan) -> Option<bool> {
        self.watch.trying(plan, self.runs);
        let is_wanted = Rc::clone(&self.is_wanted);
        let repeats = backend::of(&plan.setting).repeats();
        let (mut odds, mut first, mut answer) = (Odds::default(), None, None);
        let wanted = if repeats { 1 } else { odds.runs_left() };
        self.run(plan, wanted, &mut |run| {
            let run = run.filter(|it| repeats || could_pass(&it.results));
            let shown = run.and_then(|run| example(run, &*is_wanted));
            odds.note(shown.is_some());
            answer = if repeats { Some(shown.is_some()) } else { odds.answer() };
            first = first.take().or(shown);
            if answer.is_some() { 0 } else { odds.runs_left() }
        })?;
        Some(self.note(plan, answer?.then(|| first.unwrap_or_default())))
    }
}

/// Receives each run, or `None` if the target rejects the plan. Says how many more runs are needed.
type Note<'a> = &'a mut dyn FnMut(Option<&Judged>) -> usize;

/// The number of harness failures in a row.
#[derive(Default)]
pub(super) struct Broken(usize);

impl Broken {
    /// Returns whether this run is one, and fails if there are too many.
    pub fn note(&mut self, ran: &Ran) -> Result<bool, RunError> {
        let is_sound = matches!(ran.judged, Some(Err(RunError::Refused(_))))
            || ran.fresh().is_some() && ran.record.exit() != Exit::Harness;
        self.0 = if is_sound { 0 } else { self.0 + 1 };
        match self.0 < BROKEN_MAX {
            true => Ok(!is_sound),
            false => Err(RunError::Harness(ran.record.problem())),
        }
    }
}

/// The runs of one plan.
struct Repeats<'a, 'b> {
    plan: &'a Plan,
    wanted: usize,
    /// The number of runs in progress.
    started: usize,
    broken: Broken,
    runs: &'a mut usize,
    until: Instant,
    note: Note<'b>,
}

impl Source for Repeats<'_, '_> {
    fn next(&mut self) -> Option<Job> {
        (self.started < self.wanted).then(|| {
            self.started += 1;
            let plan = self.plan.clone();
            Job::drawn(RunId::default(), |_| Ok(plan))
        })
    }

    fn keeps(&mut self, _: &Record) -> bool {
        false
    }

    fn take(&mut self, ran: Ran) -> Next {
        self.started -= 1;
        *self.runs += 1;
        if !self.broken.note(&ran)? {
            self.wanted = (self.note)(ran.fresh());
        }
        Ok(if self.wanted == 0 {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(())
        })
    }

    fn deadline(&self) -> Deadline {
        Deadline::ToEnd(self.until)
    }
}

/// If no fault shows an effect, the plan would be `not covered` once the bug is fixed.
fn could_pass(run: &Results) -> bool {
    run.faults.is_empty() || run.faults.iter().any(|it| it.observed())
}

fn violated(run: &Judged) -> Option<&Report> {
    let report = run.results.report.as_ref();
    report.filter(|report| report.validity == Validity::Invalid)
}

/// The run's finding of a wanted symptom, with the answer to each call; `None` if it has none.
pub(super) fn example(run: &Judged, is_wanted: &Wanted<'_>) -> Option<Explanation> {
    let results = &run.results;
    let history = || {
        Some(Vec::from_iter(
            run.history_reader().ok()?.map_while(Result::ok),
        ))
    };
    let spelled = |history: Vec<_>| {
        let spelling = results.setting.spelling();
        Vec::from_iter(history.into_iter().map(|it| spelling.op(it)))
    };
    if let Some(symptom) = results
        .symptoms
        .iter()
        .find(|it| it.is_of_liveness() && is_wanted(it, results))
    {
        let problems = &results.verdict.liveness.problems;
        let history = spelled(history().unwrap_or_default());
        // Without a reason or a fault, a failed first start may only mean too few nodes.
        let is_telling =
            symptom.detail().is_some() || results.faults.iter().any(|it| it.observed());
        let at_start = || {
            problems
                .first()
                .filter(|_| is_telling)
                .map(|it| not_live(it))
        };
        let mut failure = liveness_failure(problems, &history).or_else(at_start)?;
        failure.requests = example::requests(results, None, &history);
        return Some(example::of(failure, history));
    }
    let report = violated(run)?;
    let mut symptoms = report.findings.iter().map(Symptom::of_finding);
    let at = symptoms.position(|it| is_wanted(&it, results))?;
    let history = history().unwrap_or_default();
    let findings = match run.dir() {
        Some(_) => results.explanations.clone(),
        // Findings are explained only when a run is saved.
        None => Context {
            words: &Words::default(),
            statistics: results.statistics.as_ref()?,
            faults: &results.faults,
            topology: results.setting.topology(),
            restarted_ns: results.restarted_ns,
            clients_choose_nodes: clients_choose_nodes(&results.setting),
        }
        .explain(&report.findings, history.iter().cloned()),
    };
    let mut finding = findings.into_iter().nth(at).unwrap_or_default();
    finding.requests =
        example::requests(results, report.findings.get(at), &history).or(finding.requests);
    Some(example::of(finding, spelled(history)))
}
