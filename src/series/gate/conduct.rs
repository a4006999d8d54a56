//! Executes a gate's runs in sequence.

use std::collections::HashMap;
use std::path::Path;
use std::time::{Duration, Instant};

use super::class;
use super::file::Case;
use super::journal::Journal;
use super::record::Record;
use super::records::Records;
use super::summary::{CaseOutcome, RunOutcome, Summary};
use crate::verdict::Exit;
use crate::verdict::run_dir::RunDir;

/// Time limit for shrinking the plan of one new violation.
const SHRINKING_MAX: Duration = Duration::from_secs(180);

/// If a case's seed range is open-ended, keep at most this many runs per kind of unexpected result.
const KEPT_OF_A_KIND_MAX: usize = 3;

pub struct Ran {
    pub record: Record,
    /// The user stopped the run, so the record is incomplete.
    pub interrupted: bool,
}

pub enum GateEvent<'a> {
    /// A run finished. `again` is true if the result is an earlier one, loaded from a journal.
    Run { run: &'a RunOutcome, again: bool },
    /// All runs of a case finished.
    Case(&'a CaseOutcome),
}

pub struct GateRun<'a> {
    /// Runs a case with one seed.
    pub run: &'a mut dyn FnMut(&Case, u64) -> Ran,
    /// Minimizes a run's plan within the given time.
    pub shrink: &'a mut dyn FnMut(&Path, Duration),
    pub watch: &'a mut dyn FnMut(GateEvent<'_>),
    pub journal: Journal,
    /// Records of the runs that have already finished.
    pub records: Records,
    /// No run starts after this deadline.
    pub until: Option<Instant>,
    /// Where runs are kept.
    pub store: &'a Path,
    /// Also keep the runs that went as expected.
    pub keep: bool,
}

#[derive(Default)]
struct UnexpectedResults {
    /// Number of runs per (case, kind of result).
    kinds: HashMap<(String, String), usize>,
    /// Directories of runs with a new kind of violation, waiting to be shrunk.
    new: Vec<String>,
}

impl GateRun<'_> {
    /// Runs `cases` until all are done, time runs out, or the user interrupts.
    ///
    /// Cases with a finite seed list run first. If a deadline is set, the remaining time is used to
    /// shrink one run for each new kind of violation. Finally, open-ended cases take turns, running
    /// one seed at a time.
    pub fn carry_out(mut self, cases: &[Case]) -> Result<Summary, String> {
        let mut unexpected = UnexpectedResults::default();
        if self.limited(cases, &mut unexpected)? {
            self.shrink_new(&mut unexpected);
            self.endless(cases, &mut unexpected)?;
        }
        Ok(Summary::of(cases, &self.records))
    }

    /// Runs every case whose seed list is finite. Returns whether to continue.
    fn limited(
        &mut self,
        cases: &[Case],
        unexpected: &mut UnexpectedResults,
    ) -> Result<bool, String> {
        for case in cases.iter().filter(|case| case.seeds.count().is_some()) {
            let mut goes_on = true;
            for seed in case.seeds.iter() {
                goes_on = self.run(case, seed, unexpected)?.is_some();
                if !goes_on {
                    break;
                }
            }
            let outcome = CaseOutcome::of(case, &self.records);
            if !self.keep {
                self.remove_expected(&outcome)?;
            }
            if !goes_on {
                return Ok(false);
            }
            (self.watch)(GateEvent::Case(&outcome));
        }
        Ok(true)
    }

    fn endless(
        &mut self,
        cases: &[Case],
        unexpected: &mut UnexpectedResults,
    ) -> Result<(), String> {
        let endless = cases.iter().filter(|case| case.seeds.count().is_none());
        let mut endless: Vec<_> = endless.map(|case| (case, case.seeds.iter())).collect();
        while !endless.is_empty() {
            for (case, seeds) in &mut endless {
                let Some(seed) = seeds.next() else {
                    return Ok(());
                };
                let Some(run) = self.run(case, seed, unexpected)? else {
                    return Ok(());
                };
                let count =
                    class::kind(&run).map(|kind| unexpected.kinds[&(case.name.clone(), kind)]);
                if !self.keep && count.is_none_or(|count| count > KEPT_OF_A_KIND_MAX) {
                    self.remove(&run)?;
                }
                self.shrink_new(unexpected);
            }
        }
        Ok(())
    }

    /// Runs the case with one seed, unless the journal already has the outcome. Returns `None` if
    /// time ran out or the user stopped the gate.
    fn run(
        &mut self,
        case: &Case,
        seed: u64,
        unexpected: &mut UnexpectedResults,
    ) -> Result<Option<RunOutcome>, String> {
        let earlier = self.records.get(case, seed);
        let earlier = earlier.filter(|record| record.harness.is_empty());
        let outcome = earlier.map(|record| RunOutcome::of(case, record));
        let again = outcome.is_some();
        let run = match outcome {
            Some(run) => run,
            None if self.is_over() => return Ok(None),
            None => {
                let Ran {
                    record,
                    interrupted,
                } = (self.run)(case, seed);
                if interrupted {
                    return Ok(None);
                }
                let written = self.journal.write(&record);
                written.map_err(|error| format!("cannot write the gate's journal: {error}"))?;
                let run = RunOutcome::of(case, &record);
                self.records.add(record);
                run
            }
        };
        if let Some(kind) = class::kind(&run) {
            let count = unexpected
                .kinds
                .entry((case.name.clone(), kind))
                .or_default();
            *count += 1;
            let broke = run.record.is_finding();
            unexpected
                .new
                .extend(run.record.dir.clone().filter(|_| *count == 1 && broke));
        }
        (self.watch)(GateEvent::Run { run: &run, again });
        Ok(Some(run))
    }

    fn is_over(&self) -> bool {
        self.until.is_some_and(|until| Instant::now() >= until)
    }

    fn shrink_new(&mut self, unexpected: &mut UnexpectedResults) {
        let Some(until) = self.until else { return };
        for dir in unexpected.new.drain(..) {
            let left = until.saturating_duration_since(Instant::now());
            if !left.is_zero() {
                (self.shrink)(Path::new(&dir), left.min(SHRINKING_MAX));
            }
        }
    }

    /// Deletes the runs that went as expected. If an expected anomaly occurred too rarely, the runs
    /// that lack the anomaly are kept as evidence.
    fn remove_expected(&self, case: &CaseOutcome) -> Result<(), String> {
        let missing = case.missing.is_some();
        let is_suspect = |run: &&RunOutcome| missing && run.record.exit() != Exit::Safety;
        let expected = case.runs.iter().filter(|run| run.surprise.is_none());
        expected
            .filter(|run| !is_suspect(run))
            .try_for_each(|run| self.remove(run))
    }

    fn remove(&self, run: &RunOutcome) -> Result<(), String> {
        let Some(dir) = &run.record.dir else {
            return Ok(());
        };
        let removed = RunDir::open(Path::new(dir)).remove(self.store);
        removed.map_err(|error| format!("cannot remove {dir}: {error}"))
    }
}

#[cfg(test)]
mod tests;
