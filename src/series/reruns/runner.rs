//! Runs plans again, each on a new cluster that carries no state from earlier plans.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::iter::from_fn;
use std::ops::ControlFlow;
use std::rc::Rc;
use std::time::Instant;

use serde::Serialize;

use super::Rate;
use super::reliable::{Candidate, Candidates};
use crate::backend::RunError;
use crate::plan::Plan;
use crate::series::journal::RunId;
use crate::series::record::Record;
use crate::series::shrink::example;
use crate::series::{Deadline, Ending, Job, Next, Ran, Series, Source};
use crate::verdict::explanation::Explanation;
use crate::verdict::results::Results;
use crate::verdict::{Exit, Symptom};

/// Reruns end if the harness fails so often in a row with one plan.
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
    pub(crate) fn rate(&self) -> Rate {
        Rate {
            shown: self.shown,
            runs: self.runs,
        }
    }

    /// Counts a run, and its anomalies.
    fn note(&mut self, ran: &Ran, has_failed: bool) {
        self.runs += 1;
        self.shown += usize::from(has_failed);
        if let Some(report) = ran.fresh().and_then(example::violated) {
            for finding in &report.findings {
                self.symptoms.insert(Symptom::of_finding(finding));
                self.anomalies.insert(finding.anomaly.to_owned());
            }
        }
    }

    pub fn share(&self) -> f64 {
        self.shown as f64 / self.runs.max(1) as f64
    }
}

/// Whether a run's symptom is the one to reproduce.
pub type Wanted<'a> = dyn Fn(&Symptom, &Results) -> bool + 'a;

/// Which seeds a plan must fail with.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Seeding {
    /// As in a replay.
    Own,
    /// As in a gate. A run in virtual time repeats only as long as the store's code stays the same,
    /// so its own seed alone would prove too much.
    Any,
}

impl Seeding {
    pub fn seeded(self, plan: &Plan, runs_before: usize) -> Plan {
        let mut plan = plan.clone();
        if self == Seeding::Any {
            plan.setting.seed = runs_before as u64 + 1;
        }
        plan
    }
}

/// The reruns that look for one failure.
pub struct Reruns<'a> {
    pub is_wanted: Rc<Wanted<'a>>,
    pub series: Series,
    pub watch: &'a dyn Watch,
    pub until: Instant,
    pub runs: usize,
    /// The failing plans from largest to smallest, each with an example run.
    pub failed: Vec<(Plan, Explanation)>,
    pub ended: Option<StopReason>,
    /// Some plan has both failed and passed, so the failure depends on luck.
    pub is_flaky: bool,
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
            is_flaky: false,
        }
    }

    /// Like [`run`], and also gives `take` each run's failure. Returns `None` if the time, an
    /// interrupt or the harness has ended the runs.
    pub(crate) fn each(
        &mut self,
        plans: &mut dyn Iterator<Item = Plan>,
        order: Order,
        take: &mut dyn FnMut(usize, &Ran, Option<Explanation>) -> bool,
    ) -> Option<()> {
        let runs = Cell::new(self.runs);
        let mut plans = plans.inspect(|plan| self.watch.trying(plan, runs.get()));
        let mut look = |position, ran: &Ran| {
            runs.set(runs.get() + 1);
            let run = ran.fresh();
            take(
                position,
                ran,
                run.and_then(|it| example::of_run(it, &*self.is_wanted)),
            )
        };
        let ending = run(&mut self.series, self.until, &mut plans, order, &mut look);
        self.runs = runs.get();
        self.ended = match ending {
            Ok(Ending::Finished) => None,
            Ok(Ending::TimeIsUp) => Some(StopReason::TimeIsUp),
            Ok(Ending::Interrupted) => Some(StopReason::Interrupted),
            Err(error) => Some(StopReason::Broken(format!("a run failed: {error}"))),
        };
        if self.ended.is_some() { None } else { Some(()) }
    }

    /// Adds runs of one plan to `seen`, while `runs_left` asks for more. `counts` gets each run,
    /// and whether it has failed, and says whether to count it as a failure.
    pub(crate) fn repeat(
        &mut self,
        (plan, seeding): (&Plan, Seeding),
        seen: &mut Reproduction,
        runs_left: &dyn Fn(Rate) -> usize,
        counts: &mut dyn FnMut(&Ran, bool) -> bool,
    ) -> Option<()> {
        let wanted = Cell::new(seen.runs + runs_left(seen.rate()));
        let (mut started, watch) = (seen.runs, self.watch);
        let mut plans = from_fn(|| {
            if started >= wanted.get() {
                return None;
            }
            started += 1;
            Some(seeding.seeded(plan, started - 1))
        });
        let finished = self.each(&mut plans, Order::AsStarted, &mut |_, ran, failure| {
            seen.note(ran, counts(ran, failure.is_some()));
            watch.measuring(seen);
            wanted.set(seen.runs + runs_left(seen.rate()));
            seen.runs < wanted.get()
        });
        self.is_flaky |= seen.shown > 0 && seen.shown < seen.runs;
        finished
    }

    /// The first plan that proves reliable, or else the one that has failed most often.
    pub(crate) fn most_reliable(&mut self, all: Candidates, seeding: Seeding) -> Option<Candidate> {
        let (candidates, started) = (RefCell::new(all), RefCell::new(Vec::new()));
        let mut plans = from_fn(|| {
            let at = candidates.borrow_mut().start()?;
            let mut started = started.borrow_mut();
            started.push(at);
            Some(seeding.seeded(&candidates.borrow().all[at].plan, started.len()))
        });
        let mut examples = Vec::new();
        self.each(&mut plans, Order::AsEnded, &mut |position, _, failure| {
            let at = started.borrow()[position];
            let is_reliable = candidates.borrow_mut().note(at, failure.is_some());
            examples.extend(failure.map(|example| (at, example)));
            !is_reliable
        });
        let mut candidates = candidates.into_inner();
        let at = candidates.best()?;
        let best = candidates.all.swap_remove(at);
        self.is_flaky |= best.rate.passes() > 0 || !best.variations.is_empty();
        self.note(&best.plan, examples.into_iter().rfind(|it| it.0 == at)?.1);
        Some(best)
    }

    /// Remembers a plan that fails.
    pub(crate) fn note(&mut self, plan: &Plan, example: Explanation) {
        self.watch.smaller(plan, self.runs);
        self.failed.push((plan.clone(), example));
    }
}

/// The order in which runs are handed over.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Order {
    AsStarted,
    AsEnded,
}

/// Hands each run to `take`, with the position of its plan, while `take` returns true. `plans` may
/// have more after each result. The runs in progress at `until` are abandoned, and none is kept.
pub(crate) fn run(
    series: &mut Series,
    until: Instant,
    plans: &mut dyn Iterator<Item = Plan>,
    order: Order,
    take: &mut dyn FnMut(usize, &Ran) -> bool,
) -> Result<Ending, RunError> {
    series.run(&mut Plans {
        plans: &mut plans.enumerate(),
        order,
        take,
        until,
    })
}

struct Plans<'a> {
    plans: &'a mut dyn Iterator<Item = (usize, Plan)>,
    order: Order,
    take: &'a mut dyn FnMut(usize, &Ran) -> bool,
    until: Instant,
}

/// A plan that the target refuses only counts as a pass.
fn is_broken(ran: &Ran) -> bool {
    !matches!(ran.judged, Some(Err(RunError::Refused(_))))
        && !ran.is_interrupted()
        && (ran.fresh().is_none() || ran.record.exit() == Exit::Harness)
}

impl Source for Plans<'_> {
    fn next(&mut self) -> Option<Job> {
        let (position, plan) = self.plans.next()?;
        let id = RunId {
            case: position.to_string(),
            ..RunId::default()
        };
        let first = plan.clone();
        let mut job = Job::drawn(id, |_| Ok(first));
        job.follow_up = Some(Box::new(move |mut ran, tries| {
            for _ in 1..BROKEN_MAX {
                if is_broken(&ran) {
                    (tries.discard)(ran);
                    ran = (tries.run)(Ok(plan.clone()));
                }
            }
            ran
        }));
        Some(job)
    }

    fn keeps(&mut self, _: &Record) -> bool {
        false
    }

    fn take(&mut self, ran: Ran) -> Next {
        if is_broken(&ran) {
            return Err(RunError::Harness(ran.record.problem()));
        }
        let position = ran
            .record
            .case
            .parse()
            .expect("a run is named by its position");
        let goes_on = ran.is_interrupted() || (self.take)(position, &ran);
        Ok(if goes_on { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    }

    fn needs_order(&self) -> bool {
        self.order == Order::AsStarted
    }

    fn deadline(&self) -> Deadline {
        Deadline::ToEnd(self.until)
    }
}
