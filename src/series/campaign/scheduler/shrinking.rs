//! Shrinks one run of each finding, beside the search if the machine allows that.

use std::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use faultbench_checkers::history::sorting::sort_few;
use parking_lot::Mutex;

use super::backlog::{Backlog, FailedRun};
use crate::backend::RunError;
use crate::series::campaign::outcome::findings::{Findings, Sighting};
use crate::series::campaign::{Campaign, Finding, cores};
use crate::series::shrink::of_run::ShrinkError;
use crate::series::{Ending, signals};
use crate::text::shell::{quote, typed_path};
use crate::verdict::run_dir::RunDir;

/// Shrinking does not watch how busy the machine is, and so starts fewer runs than the search.
const RUNS_PER_CORE: usize = 4;
/// The number of failures that are shrunk at once after the search. Beside it, that is one.
const FAILURES_PER_CORE: usize = 2;

/// A failure gets this long, or a quarter of the time that is left if that is more.
const TURN_MIN: Duration = Duration::from_secs(60);
/// No shrinking begins with less time left.
const LEFT_MIN: Duration = Duration::from_secs(3);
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

/// Shrinks failures until none is left, or no time.
fn work_off(backlog: &Mutex<Backlog>, shrink: Shrink<'_>, until: Instant, jobs: Option<usize>) {
    while signals::interrupts().is_ok_and(|stop| !stop.is_requested()) {
        let left = until.saturating_duration_since(Instant::now());
        if left < LEFT_MIN {
            return;
        }
        let problem_of = |dir: &str, symptom: usize, share: Duration| {
            let turn = Turn {
                symptom,
                within: TURN_MIN.max(share).min(left),
                shared_jobs: jobs,
            };
            shrink(Path::new(dir), turn)
                .err()
                .map(|error| error.to_string())
        };
        let mut locked = backlog.lock();
        if let Some(run) = locked.take_run(left) {
            let share = if locked.is_complete { left * 3 / 4 } else { left / 4 };
            drop(locked);
            let problem = problem_of(&run.dir, 0, share);
            backlog.lock().ended_runs.push((run.dir, problem));
        } else if let Some(failed) = locked.take() {
            drop(locked);
            let dir = failed.dir.as_deref();
            let problem = dir.and_then(|dir| problem_of(dir, failed.position, left / 4));
            backlog.lock().end(failed, problem);
        } else if locked.may_grow() {
            drop(locked);
            thread::sleep(POLL_EVERY);
        } else {
            return;
        }
    }
}

impl Shrinker<'_> {
    /// Searches, and shrinks the findings. With `side_by_side`, that begins during the search.
    pub fn around(
        &self,
        campaign: &mut Campaign,
        search: Searching<'_>,
    ) -> Result<Ending, RunError> {
        let (backlog, shrink, until) = (Mutex::<Backlog>::default(), self.shrink, self.until);
        let ending = thread::scope(|scope| {
            let workers = Cell::new(0);
            let note = |campaign: &Campaign, per_core: usize| {
                let (failures, runs) = (campaign.worth_shrinking(), unshrunk(campaign));
                let wanted = (failures.len() + runs.len()).min(per_core * cores());
                let mut locked = backlog.lock();
                (locked.failures, locked.runs) = (failures, runs);
                drop(locked);
                while self.side_by_side && workers.get() < wanted {
                    workers.set(workers.get() + 1);
                    scope.spawn(|| work_off(&backlog, shrink, until, Some(RUNS_PER_CORE)));
                }
            };
            // The workers must hear of a panic too, or they would wait until the time is up.
            let ending = catch_unwind(AssertUnwindSafe(|| search(campaign, &|it| note(it, 1))));
            let goes_on = matches!(ending, Ok(Ok(Ending::Finished | Ending::TimeIsUp)));
            if goes_on {
                note(campaign, FAILURES_PER_CORE);
                let runs = backlog.lock().runs.len();
                if self.side_by_side && runs > 0 && Instant::now() + LEFT_MIN < until {
                    (self.announce)(runs);
                }
            } else {
                let mut locked = backlog.lock();
                locked.failures.clear();
                locked.runs.clear();
            }
            backlog.lock().is_complete = true;
            if !self.side_by_side {
                work_off(&backlog, shrink, until, None);
            }
            ending.unwrap_or_else(|panic| resume_unwind(panic))
        })?;
        for (run, account) in campaign.evidence.iter_mut().zip(&campaign.accounts) {
            run.is_shrunk = account.record.dir.as_deref().is_some_and(is_shrunk);
        }
        campaign.judge();
        let notes = notes(&backlog.into_inner(), &campaign.findings);
        campaign.notes.extend(notes);
        Ok(ending)
    }

    /// Notes in the campaign why a finding could not be shrunk.
    pub fn carry_out(&self, campaign: &mut Campaign) {
        // No search, no error.
        let _ = self.around(campaign, Box::new(|_, _| Ok(Ending::Finished)));
    }
}

/// Says why findings were not shrunk, and how to shrink them.
fn notes(backlog: &Backlog, findings: &Findings) -> Vec<String> {
    let note = |dir: &str, options: &str, problem: &str| {
        format!(
            "Not shrunk: {problem}.\n  faultbench shrink {}{options}",
            typed_path(dir)
        )
    };
    let mut notes = Vec::new();
    for (dir, problem) in &backlog.ended_runs {
        notes.extend(problem.iter().map(|problem| note(dir, "", problem)));
    }
    let shown = Vec::from_iter(findings.0.iter().map(|finding| &finding.runs[0]));
    for (failed, problem) in &backlog.ended {
        let is_its =
            |run: &&Sighting| run.dir == failed.dir && run.position == Some(failed.position);
        if let (Some(dir), Some(problem)) = (&failed.dir, problem)
            && shown.iter().any(is_its)
        {
            let option = format!(" --symptom {}", quote(&failed.symptom.to_string()));
            notes.push(note(dir, &option, problem));
        }
    }
    if notes.is_empty() && shown.iter().all(|run| run.smallest().is_none()) {
        let problem = "--time-limit left too little time for shrinking";
        notes.extend(backlog.first_dir().map(|dir| note(dir, "", problem)));
    }
    notes
}

fn is_shrunk(dir: &str) -> bool {
    RunDir::open(Path::new(dir)).smallest().exists()
}

/// For each finding without a grammar that counts, its best run, the smallest first.
pub(super) fn unshrunk(campaign: &Campaign) -> Vec<FailedRun> {
    let mut findings = campaign.findings.distinct();
    findings.retain(|it| it.runs[0].position.is_none() && it.counts() && it.runs[0].is_main);
    sort_few(&mut findings, |finding| finding.runs[0].calls);
    let failed_run = |finding: &Finding| {
        let dir = finding.runs[0].dir.clone().filter(|dir| !is_shrunk(dir))?;
        let record = campaign.runs().find(|run| run.dir.as_ref() == Some(&dir))?;
        Some(FailedRun {
            symptom: finding.symptom.clone(),
            took: Duration::try_from_secs_f64(record.seconds).unwrap_or_default(),
            dir,
        })
    };
    findings.into_iter().filter_map(failed_run).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::verdict::Symptom;

    #[test]
    fn a_campaign_that_shrinks_nothing_says_why() {
        let mut backlog = Backlog::default();
        let notes = |backlog: &Backlog| notes(backlog, &Findings::default());
        assert_eq!(notes(&backlog), [""; 0]);

        backlog.runs.push(FailedRun {
            symptom: Symptom::NoRecovery,
            dir: "store/slow".to_owned(),
            took: Duration::from_secs(20),
        });
        assert!(backlog.take_run(Duration::from_secs(12)).is_none());
        assert_eq!(
            notes(&backlog),
            [
                "Not shrunk: --time-limit left too little time for shrinking.\n  faultbench shrink store/slow"
            ]
        );

        let problem = Some("it is too rare".to_owned());
        backlog.ended_runs.push(("store/slow".to_owned(), problem));
        assert_eq!(
            notes(&backlog),
            ["Not shrunk: it is too rare.\n  faultbench shrink store/slow"]
        );
    }
}
