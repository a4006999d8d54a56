//! Decides which runs a gate makes, keeps and shrinks.

use std::collections::{BTreeSet, HashMap, VecDeque};
use std::ops::ControlFlow;
use std::path::Path;
use std::time::{Duration, Instant};

use super::expect::Expectation;
use super::file::Case;
use super::measured::watching_files;
pub use super::summary::GateEvent;
use super::summary::{CaseOutcome, RunOutcome, Summary};
use super::{class, tries};
use crate::backend::{self, RunError};
use crate::plan::Plan;
use crate::series::journal::Records;
use crate::series::judge::{ON_LEADER, TIMES, fault_and_times};
use crate::series::record::Record;
use crate::series::{Deadline, Ending, Job, Next, Ran, Series, Source};
use crate::verdict::run_dir::RunDir;

/// Time limit for shrinking the plan of one new violation.
const SHRINKING_MAX: Duration = Duration::from_secs(180);

/// If a case's seed range is open-ended, keep at most this many runs per kind of unexpected result.
const KEPT_OF_A_KIND_MAX: usize = 3;

impl Case {
    /// Validates the options, and returns the outline of the first plan.
    pub fn outline(&self) -> Result<Plan, RunError> {
        let plan = self.spec.outline(self.seeds.first())?;
        self.expectation
            .check_needs(&plan)
            .map_err(RunError::Refused)?;
        backend::check_faults(&plan).map(|()| plan)
    }

    pub fn job(&self, seed: u64) -> Job {
        let (spec, expectation) = (self.spec.clone(), self.expectation.clone());
        Job::drawn(self.run_id(seed), move |seed| {
            Ok(expectation.prepared(spec.plan(seed)?))
        })
    }
}

impl Expectation {
    /// Test commands ask for their faults as they go, and a random mix depends on the seed.
    fn check_needs(&self, plan: &Plan) -> Result<(), String> {
        let is_open = plan.setting.suite.is_some() || plan.setting.mixed && plan.setting.is_drawn();
        let planned = BTreeSet::from_iter(plan.faults.iter().map(|it| it.fault.family()));
        let mut needed = self.needs.faults.iter().map(|it| fault_and_times(it).0);
        match needed.find(|it| !is_open && !planned.contains(it)) {
            Some(it) => Err(format!(
                "needs.faults has {it:?}; expected one of the plan's faults, {:?}, alone or \
                 followed by `{ON_LEADER}` or by a count such as `{TIMES}2`",
                Vec::from_iter(planned)
            )),
            None if self.needs.files.iter().flatten().any(String::is_empty) => {
                Err("needs.files has an empty name; expected one such as \"./wal/*\"".to_owned())
            }
            None => Ok(()),
        }
    }

    /// Lets the plan's run show whether it has had what the case needs.
    pub(super) fn prepared(&self, plan: Plan) -> Plan {
        if self.needs.files.is_some() { watching_files(plan) } else { plan }
    }
}

pub struct GateRun<'a> {
    /// The run of a case with one seed.
    pub job: &'a dyn Fn(&Case, u64) -> Job,
    /// Minimizes a run's plan within the given time.
    pub shrink: &'a mut dyn FnMut(&Path, Duration),
    pub watch: &'a mut dyn FnMut(GateEvent<'_>),
    /// Records of the runs that have already finished.
    pub records: Records,
    /// No run starts after this deadline.
    pub until: Option<Instant>,
    /// Also keep the runs that went as expected.
    pub keep: bool,
    /// Stop at the first run or case with an unexpected result.
    pub until_fails: bool,
}

/// A gate in progress.
struct Conducted<'a, 'b> {
    gate: GateRun<'a>,
    runs: Box<dyn Iterator<Item = (&'b Case, u64)> + 'b>,
    /// The runs that a complete gate needs, and that have not begun.
    later_runs: usize,
    /// The cases of the runs in progress.
    started: VecDeque<&'b Case>,
    /// Number of unexpected runs per (case, kind of result).
    kinds: HashMap<(String, String), usize>,
    /// Directories of runs with a new kind of violation, waiting to be shrunk.
    new: Vec<String>,
    has_failed: bool,
}

impl GateRun<'_> {
    /// Runs `cases` until all are done, time runs out, or the user interrupts.
    ///
    /// Cases with a finite seed list run first. If a deadline is set, the remaining time is used to
    /// shrink one run for each new kind of violation. Finally, open-ended cases take turns, running
    /// one seed at a time.
    pub fn carry_out(self, series: &mut Series, cases: &[Case]) -> Result<Summary, RunError> {
        let (finite, endless): (Vec<_>, Vec<_>) = cases.iter().partition(|case| is_finite(case));
        let runs = finite.clone().into_iter();
        let mut conducted = Conducted {
            gate: self,
            runs: Box::new(runs.flat_map(|case| case.seeds.iter().map(move |seed| (case, seed)))),
            later_runs: cases.iter().map(|it| it.seeds.count().unwrap_or(1)).sum(),
            started: VecDeque::new(),
            kinds: HashMap::new(),
            new: Vec::new(),
            has_failed: false,
        };
        let ending = series.run(&mut conducted)?;
        for case in finite.into_iter().filter(|_| !conducted.gate.keep) {
            let outcome = CaseOutcome::of(case, &conducted.gate.records);
            // If an expected anomaly occurred too rarely, the runs that lack it are the evidence.
            let is_spare = |run: &&RunOutcome| {
                run.surprise.is_none()
                    && (outcome.missing.is_none() || case.expectation.is_shown_by(&run.record))
            };
            for dir in outcome
                .runs
                .iter()
                .filter(is_spare)
                .flat_map(|run| &run.record.dir)
            {
                series.discard(&RunDir::open(Path::new(dir)))?;
            }
        }
        if ending == Ending::Finished {
            conducted.shrink_new();
        }
        if ending == Ending::Finished && !conducted.stops() {
            conducted.runs = Box::new(in_turns(endless));
            series.run(&mut conducted)?;
        }
        Ok(Summary::of(cases, &conducted.gate.records))
    }
}

fn is_finite(case: &Case) -> bool {
    case.seeds.count().is_some()
}

/// One seed of each case, then the next seed of each, and so on.
fn in_turns(cases: Vec<&Case>) -> impl Iterator<Item = (&Case, u64)> {
    let mut turns = VecDeque::from_iter(cases.into_iter().map(|case| (case, case.seeds.iter())));
    std::iter::from_fn(move || {
        let (case, mut seeds) = turns.pop_front()?;
        let seed = seeds.next()?;
        turns.push_back((case, seeds));
        Some((case, seed))
    })
}

impl Source for Conducted<'_, '_> {
    fn next(&mut self) -> Option<Job> {
        let (case, seed) = loop {
            let (case, seed) = self.runs.next()?;
            self.later_runs = self.later_runs.saturating_sub(1);
            if !self.has_ended(case) || self.gate.records.get(case, seed).is_some() {
                break (case, seed);
            }
        };
        self.started.push_back(case);
        let later_runs = self.later_runs;
        Some(tries::followed_up(
            (self.gate.job)(case, seed),
            case.clone(),
            self.gate.records.get(case, seed),
            self.gate
                .until
                .map(|until| tries::TimeLeft { until, later_runs }),
        ))
    }

    fn keeps(&mut self, record: &Record) -> bool {
        let case = self.started[0];
        self.gate.keep
            || match class::kind(&RunOutcome::of(case, record)) {
                Some(kind) => {
                    let before = self.kinds.get(&(case.name.clone(), kind));
                    is_finite(case) || before.is_none_or(|before| *before < KEPT_OF_A_KIND_MAX)
                }
                // Only the end of the case tells whether a run without its anomaly is evidence.
                None => {
                    let expects_anomaly = !case.expectation.anomalies.is_empty();
                    is_finite(case) && expects_anomaly && !case.expectation.is_shown_by(record)
                }
            }
    }

    fn annotate(&mut self, ran: &mut Ran) {
        if ran.judged.is_some() {
            ran.record.builds.clone_from(&self.started[0].builds);
        }
    }

    fn take(&mut self, ran: Ran) -> Next {
        let case = self.started.pop_front().expect("each run was started");
        if ran.is_void() {
            return Ok(ControlFlow::Continue(()));
        }
        let run = RunOutcome::of(case, &ran.record);
        self.gate.records.add(ran.record);
        if let Some(kind) = class::kind(&run) {
            let count = self.kinds.entry((case.name.clone(), kind)).or_default();
            *count += 1;
            let is_new = *count == 1 && run.record.is_finding();
            self.new.extend(run.record.dir.clone().filter(|_| is_new));
        }
        self.has_failed |= run.surprise.is_some();
        let again = ran.judged.is_none();
        (self.gate.watch)(GateEvent::Run { run: &run, again });
        if !is_finite(case) {
            self.shrink_new();
        } else if self.was_last(case, run.record.seed) {
            let outcome = CaseOutcome::of(case, &self.gate.records);
            self.has_failed |= outcome.missing.is_some();
            (self.gate.watch)(GateEvent::Case(&outcome));
        }
        Ok(if self.stops() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
    }

    fn deadline(&self) -> Deadline {
        self.gate.until.map_or(Deadline::None, Deadline::ToStart)
    }
}

impl Conducted<'_, '_> {
    /// Whether it is a regression case whose remaining seeds are left out.
    fn has_ended(&self, case: &Case) -> bool {
        let ends = |it: &&Record| case.expectation.ends_with(it);
        case.expectation.regression
            && is_finite(case)
            && self.gate.records.of(case).iter().any(ends)
    }

    fn was_last(&self, case: &Case, seed: u64) -> bool {
        let mut later = case.seeds.iter().skip_while(|it| *it != seed).skip(1);
        if !self.has_ended(case) {
            return later.next().is_none();
        }
        self.started.iter().all(|it| it.name != case.name)
            && later.all(|it| self.gate.records.get(case, it).is_none())
    }

    fn stops(&self) -> bool {
        self.gate.until_fails && self.has_failed
    }

    fn shrink_new(&mut self) {
        let Some(until) = self.gate.until else { return };
        for dir in self.new.drain(..) {
            let left = until.saturating_duration_since(Instant::now());
            if !left.is_zero() {
                (self.gate.shrink)(Path::new(&dir), left.min(SHRINKING_MAX));
            }
        }
    }
}

#[cfg(test)]
mod tests;
