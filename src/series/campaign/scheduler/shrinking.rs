//! Divides the rest of a campaign's time among its findings, to shrink one run of each.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use faultbench_checkers::history::sorting::sort_few;
use parking_lot::Mutex;

use super::backlog::Backlog;
use crate::backend::RunError;
use crate::series::campaign::{Campaign, cores};
use crate::series::shrink::of_run::ShrinkError;
use crate::series::{Ending, signals};
use crate::text::shell::{quote, typed_path};
use crate::verdict::run_dir::RunDir;

/// Shrinking does not watch how busy the machine is, and so starts fewer runs than the search.
const RUNS_PER_CORE: usize = 4;
/// The number of findings that are shrunk at once.
const FINDINGS_PER_CORE: usize = 2;

/// A failure of a grammar gets this long, or a quarter of the time that is left if that is more.
const TURN_MIN: Duration = Duration::from_secs(60);
const POLL_EVERY: Duration = Duration::from_millis(50);

/// A campaign's search. It calls its second argument after each run.
pub type Searching<'a> =
    Box<dyn FnOnce(&mut Campaign, &dyn Fn(&Campaign)) -> Result<Ending, RunError> + 'a>;
type Shrink<'a> = &'a (dyn Fn(&Path, Turn) -> Result<(), ShrinkError> + Sync);

/// What one finding may use.
#[derive(Clone, Copy)]
pub struct Turn {
    /// The position among its run's symptoms.
    pub symptom: usize,
    pub within: Duration,
    /// Its number of runs at once, if it shares the machine with other findings.
    pub shared_jobs: Option<usize>,
}

pub struct Shrinker<'a> {
    pub until: Instant,
    /// Whether to shrink several findings at once, which pays if runs mostly wait.
    pub side_by_side: bool,
    /// Told the number of findings, if they are going to share the machine.
    pub announce: &'a dyn Fn(usize),
    /// Shrinks the run in a directory.
    pub shrink: Shrink<'a>,
}

/// Shrinks failures of grammars until none is left, or no time.
fn work_off(backlog: &Mutex<Backlog>, shrink: Shrink<'_>, until: Instant, jobs: Option<usize>) {
    while Instant::now() < until && signals::interrupts().is_ok_and(|it| !it.is_requested()) {
        let mut locked = backlog.lock();
        let (next, may_grow) = (locked.take(), locked.may_grow());
        drop(locked);
        match next {
            Some(failed) => {
                let left = until.saturating_duration_since(Instant::now());
                let turn = Turn {
                    symptom: failed.position,
                    within: TURN_MIN.max(left / 4).min(left),
                    shared_jobs: jobs,
                };
                let error = failed
                    .dir
                    .as_ref()
                    .and_then(|it| shrink(Path::new(it), turn).err());
                backlog.lock().end(failed, error.map(|it| it.to_string()));
            }
            None if may_grow => thread::sleep(POLL_EVERY),
            None => return,
        }
    }
}

impl Shrinker<'_> {
    /// Searches, and shrinks the findings. Those of a grammar need not wait for the search to end.
    pub fn around(
        &self,
        campaign: &mut Campaign,
        search: Searching<'_>,
    ) -> Result<Ending, RunError> {
        let (backlog, shrink, until) = (Mutex::<Backlog>::default(), self.shrink, self.until);
        let ending = thread::scope(|scope| {
            let workers = Cell::new(0);
            let note = |campaign: &Campaign, per_core: usize| {
                let failures = campaign.worth_shrinking();
                let wanted = failures.len().min(per_core * cores());
                backlog.lock().failures = failures;
                while self.side_by_side && workers.get() < wanted {
                    workers.set(workers.get() + 1);
                    scope.spawn(|| work_off(&backlog, shrink, until, Some(RUNS_PER_CORE)));
                }
            };
            // The workers must hear of a panic too, or they would wait until the time is up.
            let ending = catch_unwind(AssertUnwindSafe(|| search(campaign, &|it| note(it, 1))));
            let goes_on = matches!(ending, Ok(Ok(Ending::Finished | Ending::TimeIsUp)));
            if goes_on {
                note(campaign, FINDINGS_PER_CORE);
            } else {
                backlog.lock().failures.clear();
            }
            backlog.lock().is_complete = true;
            if !self.side_by_side {
                work_off(&backlog, shrink, until, None);
            }
            if goes_on {
                self.carry_out(campaign);
            }
            ending.unwrap_or_else(|panic| resume_unwind(panic))
        })?;
        campaign.judge();
        for (failed, problem) in backlog.into_inner().ended {
            let mut shown = campaign.findings.0.iter().map(|it| &it.runs[0]);
            let is_shown =
                shown.any(|it| it.dir == failed.dir && it.position == Some(failed.position));
            if let Some((dir, problem)) = failed.dir.zip(problem).filter(|_| is_shown) {
                let (dir, symptom) = (typed_path(&dir), quote(&failed.symptom.to_string()));
                campaign.notes.insert(format!(
                    "faultbench shrink {dir} --symptom {symptom}: {problem}"
                ));
            }
        }
        Ok(ending)
    }

    /// Notes in the campaign why a finding could not be shrunk.
    pub fn carry_out(&self, campaign: &mut Campaign) {
        let dirs = unshrunk(campaign);
        let at_once = if self.side_by_side { FINDINGS_PER_CORE * cores() } else { 1 };
        let sharing = dirs.len().min(at_once);
        let shared_jobs = (sharing > 1).then(|| RUNS_PER_CORE * cores() / sharing + 1);
        if shared_jobs.is_some() {
            (self.announce)(dirs.len());
        }
        for (done, some) in dirs.chunks(at_once).enumerate() {
            let left = self.until.saturating_duration_since(Instant::now());
            if left.is_zero() {
                return;
            }
            // The larger runs, which come later, are less likely to shrink in time.
            let is_last = (done + 1) * at_once >= dirs.len();
            let within = if is_last { left } else { left * 3 / 4 };
            let turn = Turn {
                symptom: 0,
                within,
                shared_jobs,
            };
            let shrink = self.shrink;
            let note = move |dir: &String| {
                let error = shrink(Path::new(dir), turn).err()?;
                Some(format!("faultbench shrink {}: {error}", typed_path(dir)))
            };
            thread::scope(|scope| {
                for thread in Vec::from_iter(some.iter().map(|dir| scope.spawn(move || note(dir))))
                {
                    let note = thread.join().unwrap_or_else(|panic| resume_unwind(panic));
                    campaign.notes.extend(note);
                }
            });
        }
    }
}

/// For each symptom that counts, the directory of its best run, the smallest first.
fn unshrunk(campaign: &Campaign) -> Vec<String> {
    let mut symptoms = BTreeSet::new();
    let mut findings = campaign.findings.distinct();
    findings.retain(|it| it.runs[0].position.is_none());
    findings.retain(|it| it.counts() && it.runs[0].is_main && symptoms.insert(&it.symptom));
    let mut best = Vec::from_iter(findings.into_iter().map(|it| &it.runs[0]));
    sort_few(&mut best, |run| run.calls);
    let mut dirs = Vec::from_iter(best.into_iter().filter_map(|run| run.dir.clone()));
    dirs.retain(|dir| !RunDir::open(Path::new(dir)).smallest().exists());
    dirs
}
