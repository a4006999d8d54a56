//! The failures that wait to be shrunk. The shrunk operations of a grammar also tell the search
//! what to go around.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::series::campaign::outcome::operations::Failed;
use crate::verdict::Symptom;

/// The most failures that are tried of those that resemble each other, in one run, and in all.
const ALIKE_MAX: usize = 4;
const PER_RUN_MAX: usize = 8;
const TRIES_MAX: usize = 60;

/// The best run of a finding without a grammar.
#[derive(Clone)]
pub(super) struct FailedRun {
    pub symptom: Symptom,
    pub dir: String,
    pub took: Duration,
}

impl FailedRun {
    /// Whether it can be made again in this time.
    pub fn fits(&self, time: Duration) -> bool {
        2 * self.took < time
    }
}

#[derive(Default)]
pub(super) struct Backlog {
    /// The smallest first.
    pub runs: Vec<FailedRun>,
    /// One run is shrunk for each symptom.
    symptoms_taken: BTreeSet<Symptom>,
    /// The directory of each run that was taken, with the reason why it could not be shrunk.
    pub ended_runs: Vec<(String, Option<String>)>,
    pub failures: Vec<Failed>,
    /// The search will add no more.
    pub is_complete: bool,
    running: Vec<Failed>,
    /// Each with the reason why it could not be shrunk, if there is one.
    pub ended: Vec<(Failed, Option<String>)>,
}

impl Backlog {
    /// Takes a run only if it fits into the time that is `left`.
    pub fn take_run(&mut self, left: Duration) -> Option<FailedRun> {
        let mut fitting = self.runs.iter().filter(|run| run.fits(left));
        let next = fitting
            .find(|run| !self.symptoms_taken.contains(&run.symptom))?
            .clone();
        self.symptoms_taken.insert(next.symptom.clone());
        Some(next)
    }

    /// Takes the failure that is most likely to be a new bug, and of those the smallest.
    pub fn take(&mut self) -> Option<Failed> {
        let tried = self.ended.iter().map(|it| &it.0);
        let shrunk = Vec::from_iter(
            tried
                .clone()
                .chain(&self.failures)
                .filter(|it| it.shrunk.is_some()),
        );
        let tries = |own: &Failed| tried.clone().filter(|it| it.resembles(own)).count();
        let is_due = |own: &&Failed| {
            let mut of_run = tried.clone().filter(|it| it.dir == own.dir);
            own.dir.is_some()
                && own.shrunk.is_none()
                && !(own.needs_timing && self.may_grow())
                && tries(own) < ALIKE_MAX
                && of_run.clone().count() < PER_RUN_MAX
                && of_run.all(|it| it.position != own.position)
                && self
                    .running
                    .iter()
                    .all(|it| it.dir != own.dir && !it.resembles(own))
                && !shrunk.iter().any(|it| own.is_explained_by(it))
        };
        let next = self.failures.iter().filter(is_due).min_by_key(|own| {
            let is_familiar = shrunk.iter().any(|it| own.includes(it));
            let size = own.requests.operations.len();
            (
                own.needs_timing,
                tries(own) + usize::from(is_familiar),
                size,
            )
        });
        let next = next.filter(|_| self.ended.len() < TRIES_MAX)?.clone();
        self.running.push(next.clone());
        Some(next)
    }

    pub fn end(&mut self, mut failed: Failed, problem: Option<String>) {
        self.running.retain(|it| it.dir != failed.dir);
        failed.refresh();
        self.ended.push((failed, problem));
    }

    /// The directory of the first run that is worth shrinking.
    pub fn first_dir(&self) -> Option<&str> {
        let mut dirs = self.failures.iter().filter_map(|own| own.dir.as_deref());
        dirs.next().or(self.runs.first().map(|run| &*run.dir))
    }

    /// Whether [`Backlog::take`] can return more later, if it has just returned nothing.
    pub fn may_grow(&self) -> bool {
        !self.is_complete || !self.running.is_empty()
    }
}
