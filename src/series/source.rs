//! What a [`Series`](super::Series) needs from its caller: plans, and decisions about results.

use std::ops::ControlFlow;
use std::time::{Duration, Instant, SystemTime};

use super::journal::RunId;
use super::judge;
use super::record::Record;
use crate::backend::RunError;
use crate::backend::lifecycle::Judged;
use crate::plan::Plan;
use crate::verdict::{Cause, Exit};

/// Supplies the plans of a series. A later plan may depend on earlier results.
pub trait Source {
    /// The next run. `None` ends the series, unless the result of a run in progress leads to more.
    fn next(&mut self) -> Option<Job>;

    /// Whether to keep the files of the run that [`Source::take`] gets next.
    fn keeps(&mut self, _record: &Record) -> bool {
        true
    }

    /// Adds to the record of a new run, before it is written to the journal.
    fn annotate(&mut self, _ran: &mut Ran) {}

    /// Receives each result, in the order of [`Source::next`]. After `Break` or an error, the later
    /// runs are abandoned, so the number of workers does not change what a source sees.
    fn take(&mut self, ran: Ran) -> Next;

    /// If false, [`Source::take`] instead gets each result as soon as it is there.
    fn needs_order(&self) -> bool {
        true
    }

    fn deadline(&self) -> Deadline {
        Deadline::None
    }
}

/// The time for the crash states of a rerun that a verdict needs after the time limit.
const LATE_SEARCH_MAX: Duration = Duration::from_secs(30);

/// Whether a series goes on.
pub type Next = Result<ControlFlow<()>, RunError>;

#[derive(Debug, Clone, Copy)]
pub enum Deadline {
    None,
    /// No run starts after this time, and the searches of crash states in progress end.
    ToStart(Instant),
    /// The runs in progress are abandoned at this time, or at an interrupt.
    ToEnd(Instant),
    /// The source itself decides which runs still start.
    ToFinish {
        /// The searches of crash states in progress end, and keep what they have tried.
        searches: Instant,
        /// The runs in progress are interrupted, and soon abandoned.
        runs: Instant,
    },
}

impl Deadline {
    /// When the search of crash states must end, in a run that begins now.
    pub(super) fn for_search(self) -> Option<SystemTime> {
        let now = Instant::now();
        let end = match self {
            Deadline::None | Deadline::ToEnd(_) => return None,
            Deadline::ToStart(end) | Deadline::ToFinish { searches: end, .. } if now < end => end,
            Deadline::ToStart(_) => now + LATE_SEARCH_MAX,
            Deadline::ToFinish { runs, .. } => runs.min(now + LATE_SEARCH_MAX),
        };
        SystemTime::now().checked_add(end.saturating_duration_since(now))
    }
}

/// Why a series ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ending {
    /// The source has no more plans, or asked to stop.
    Finished,
    TimeIsUp,
    Interrupted,
}

impl Ending {
    /// The exit code of a series whose worst run had this one. Runs are missing after an interrupt.
    pub fn exit(self, worst: Exit) -> Exit {
        judge::overall([worst], self != Ending::Interrupted)
    }
}

/// One run of a series.
pub struct Job {
    /// Identifies the run in a journal.
    pub id: RunId,
    /// Called on the run's own thread, because generating a plan can take as long as simulating it.
    pub(super) plan: Box<dyn FnOnce() -> Result<Plan, RunError> + Send>,
    /// Gets the result, and may try other plans in its place.
    pub(super) follow_up: Option<FollowUp>,
    /// The record from a journal that the follow-up gets, in place of a run of the plan.
    pub(super) continues: Option<Record>,
}

pub(super) type FollowUp = Box<dyn FnOnce(Ran, &Tries<'_>) -> Ran + Send>;

/// Runs more plans within one job.
pub(super) struct Tries<'a> {
    pub run: &'a dyn Fn(Result<Plan, RunError>) -> Ran,
    /// Removes the files of a run that will not be handed over.
    pub discard: &'a dyn Fn(Ran),
}

impl Job {
    /// A run whose plan is generated from the seed in `id`.
    pub fn drawn(
        id: RunId,
        draw: impl FnOnce(u64) -> Result<Plan, RunError> + Send + 'static,
    ) -> Job {
        let seed = id.seed;
        let plan = Box::new(move || draw(seed));
        Job {
            id,
            plan,
            follow_up: None,
            continues: None,
        }
    }
}

/// A plan that no seed made is known to a journal by its hash.
impl From<Plan> for Job {
    fn from(plan: Plan) -> Job {
        let id = RunId {
            plan: Some(plan.hash()),
            ..RunId::of_seed(plan.setting.seed)
        };
        Job::drawn(id, |_| Ok(plan))
    }
}

pub struct Ran {
    pub record: Record,
    /// `None` if the record is an earlier one, from the journal.
    pub judged: Option<Result<Judged, RunError>>,
}

impl Ran {
    /// `None` if the run has no verdict, or comes from the journal.
    pub fn fresh(&self) -> Option<&Judged> {
        self.judged.as_ref()?.as_ref().ok()
    }

    /// Whether the user stopped the run. Such a run is always kept.
    pub fn is_interrupted(&self) -> bool {
        matches!(&self.judged, Some(Ok(judged)) if judged.results.interrupted)
    }

    /// Whether the user stopped the run before the store had done anything wrong. Such a run is
    /// neither journalled nor judged.
    pub(super) fn is_void(&self) -> bool {
        let record = &self.record;
        self.is_interrupted()
            && record.exit() != Exit::Safety
            && record.cause != Some(Cause::Crashed)
    }
}

/// Which runs of a fixed list to keep.
#[derive(Debug, Clone, Copy)]
pub enum Keep {
    All,
    /// The first runs with a safety violation or a liveness failure, up to this many.
    Failures(usize),
}

/// The source for a fixed list of runs.
pub(super) struct Listed<'a> {
    pub jobs: &'a mut dyn Iterator<Item = Job>,
    pub keep: Keep,
    pub take: &'a mut dyn FnMut(Judged) -> Next,
}

impl Source for Listed<'_> {
    fn next(&mut self) -> Option<Job> {
        self.jobs.next()
    }

    fn keeps(&mut self, record: &Record) -> bool {
        let Keep::Failures(left) = &mut self.keep else {
            return true;
        };
        let keeps = *left > 0 && matches!(record.exit(), Exit::Safety | Exit::Liveness);
        *left -= usize::from(keeps);
        keeps
    }

    fn take(&mut self, ran: Ran) -> Next {
        match ran.judged {
            Some(judged) => (self.take)(judged?),
            None => Ok(ControlFlow::Continue(())),
        }
    }
}
