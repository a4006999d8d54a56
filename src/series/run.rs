//! The one loop over plans. It alone handles interrupts, deadlines, workers, the journal, and the
//! removal of runs.

use std::collections::BTreeMap;
use std::panic::{self, AssertUnwindSafe};
use std::path::Path;
use std::sync::mpsc::{self, Receiver, Sender};
use std::thread;
use std::time::{Duration, Instant};

use faultbench_checkers::history::sorting::sort_few;

use super::journal::{Journal, Records, RunId};
use super::record::Record;
use super::source::{Deadline, Ending, Job, Keep, Listed, Next, Ran, Source, Tries};
use super::{known, signals, worker};
use crate::backend::lifecycle::{Judged, Running};
use crate::backend::{self, Backend, Options, Parallelism, RunError};
use crate::plan::Plan;
use crate::runner::stop::{Stop, Stopper, stop_pair};
use crate::text::log;
use crate::verdict::results::Results;
use crate::verdict::run_dir::RunDir;

/// The most runs that can be in progress at once.
pub const JOBS_MAX: usize = 1024;
/// Results are handed over in order. For each worker, this many may wait for a slower run.
const WAITING_PER_WORKER_MAX: usize = 4;
/// How often to look for an interrupt or the deadline while runs are in progress.
const POLL_EVERY: Duration = Duration::from_millis(20);
/// A run that a deadline has interrupted gets this long to end and to check its history.
const ENDING_MAX: Duration = Duration::from_secs(8);

/// The stack of a run's thread, as large as that of a main thread.
const STACK_BYTES: usize = 8 << 20;

pub struct Series {
    pub options: Options,
    /// Called for each run that is kept, once it is saved. Commands write its page here.
    pub publish: fn(&RunDir, &Results) -> Result<(), String>,
    /// The number of runs in progress at once. `None`: one at a time, on the calling thread.
    workers: Option<usize>,
    interrupts: Stop,
    journal: Option<(Journal, Records)>,
    /// The last run that was kept.
    latest: Option<RunDir>,
}

/// The result of a run, or the panic of its thread.
type Done = thread::Result<Ran>;

/// The runs that have started and are not yet handed over.
struct Window {
    /// By the number of runs that started before.
    runs: BTreeMap<usize, Started>,
    started: usize,
    sender: Sender<(usize, Done)>,
    receiver: Receiver<(usize, Done)>,
    abandon: (Stopper, Stop),
}

struct Started {
    stopper: Stopper,
    done: Option<Done>,
}

impl Series {
    /// Checks that plans like these can run, and prepares this process for them. The process must
    /// still have a single thread. By default, simulations use all cores and other runs take turns.
    pub fn start(
        like: &[Plan],
        mut options: Options,
        jobs: Option<usize>,
    ) -> Result<Series, RunError> {
        let backends = checked(like, &options, jobs)?;
        let real = backends.iter().copied();
        let real: Vec<_> = real
            .filter(|one| one.parallelism() != Parallelism::Threads)
            .collect();
        let cores = || thread::available_parallelism().map_or(1, usize::from);
        let jobs = jobs.unwrap_or_else(|| if real.is_empty() { cores() } else { 1 });
        // A process can enter only one sandbox, and a sandbox holds one cluster at a time.
        if let (1, [backend]) = (jobs, &real[..]) {
            options.suit(like);
            backend::enter(*backend, &mut options)?;
            return Series::of(&backends, options, None);
        }
        Series::of(&backends, options, Some(jobs))
    }

    /// Like [`Series::start`], for a source whose runs may be abandoned. Enters no sandbox, so it
    /// can follow another series whose options it takes.
    pub fn of_workers(like: &Plan, options: Options, jobs: usize) -> Result<Series, RunError> {
        let backends = checked(std::slice::from_ref(like), &options, Some(jobs))?;
        Series::of(&backends, options, Some(jobs))
    }

    pub(crate) fn of(
        backends: &[&dyn Backend],
        mut options: Options,
        workers: Option<usize>,
    ) -> Result<Series, RunError> {
        for backend in backends {
            backend.sandbox(&mut options)?;
        }
        // A worker process has its own log, and simulations are faster without one.
        if workers.is_none() {
            options.log = log::init(options.verbose);
        }
        let interrupts = signals::interrupts();
        let interrupts = interrupts.map_err(RunError::harness("cannot listen for signals"))?;
        Ok(Series::stopped_by(interrupts, options, workers))
    }

    pub(super) fn stopped_by(interrupts: Stop, options: Options, workers: Option<usize>) -> Series {
        Series {
            options,
            publish: |_, _| Ok(()),
            workers,
            interrupts,
            journal: None,
            latest: None,
        }
    }

    /// Requested by an interrupt.
    pub(crate) fn interrupts(&self) -> &Stop {
        &self.interrupts
    }

    /// Writes each run to `journal`. A run in `earlier` is repeated only if the harness had failed.
    pub fn journal(&mut self, journal: Journal, earlier: Records) {
        self.journal = Some((journal, earlier));
    }

    /// Adds a line to the journal, if there is one.
    pub(super) fn append(&mut self, record: &Record) -> Result<(), RunError> {
        let written = self
            .journal
            .iter_mut()
            .try_for_each(|(journal, _)| journal.write(record));
        written.map_err(RunError::harness("cannot write the journal"))
    }

    /// Runs a fixed list. Fails as soon as a run has no verdict.
    pub fn each(
        &mut self,
        mut jobs: impl Iterator<Item = Job>,
        keep: Keep,
        mut take: impl FnMut(Judged) -> Next,
    ) -> Result<Ending, RunError> {
        let (jobs, take) = (&mut jobs, &mut take);
        self.run(&mut Listed { jobs, keep, take })
    }

    /// Runs the source's plans. After an interrupt, the runs in progress end early, and are still
    /// checked, saved and handed over.
    pub fn run(&mut self, source: &mut dyn Source) -> Result<Ending, RunError> {
        let (sender, receiver) = mpsc::channel();
        let mut window = Window {
            runs: BTreeMap::new(),
            started: 0,
            sender,
            receiver,
            abandon: stop_pair(),
        };
        let ending = self.until_over(source, &mut window);
        window.abandon.0.request();
        window.stop();
        while window.running() > 0 {
            window.wait();
        }
        let abandoned = window
            .runs
            .into_values()
            .filter_map(|run| run.done?.ok()?.judged?.ok());
        let mut abandoned = abandoned.filter_map(|judged| judged.dir());
        abandoned.try_for_each(|dir| self.discard(&dir))?;
        // Runs take the link as they begin, so it may have ended with a run that was removed.
        if let Some(dir) = self.latest.take() {
            let linked = dir.make_latest(&self.options.store);
            linked.map_err(RunError::harness("cannot update the link `latest`"))?;
        }
        ending
    }

    fn until_over(
        &mut self,
        source: &mut dyn Source,
        window: &mut Window,
    ) -> Result<Ending, RunError> {
        let workers = self.workers.unwrap_or(1);
        let mut ending = Ending::Finished;
        loop {
            while let Some(ran) = window.next_done(source.needs_order()) {
                if self.hand_over(ran, source)?.is_break() {
                    return Ok(ending);
                }
            }
            if self.interrupts.is_requested() {
                ending = Ending::Interrupted;
                window.stop();
            }
            let is_late = match source.deadline() {
                Deadline::ToEnd(_) if ending == Ending::Interrupted => return Ok(ending),
                Deadline::ToEnd(end) if Instant::now() >= end => return Ok(Ending::TimeIsUp),
                Deadline::ToStart(end) => Instant::now() >= end,
                Deadline::ToFinish { runs, .. } if Instant::now() >= runs => {
                    window.stop();
                    if ending == Ending::Finished {
                        ending = Ending::TimeIsUp;
                    }
                    if runs.elapsed() >= ENDING_MAX {
                        return Ok(ending);
                    }
                    true
                }
                Deadline::ToEnd(_) | Deadline::ToFinish { .. } | Deadline::None => false,
            };
            let has_room =
                window.running() < workers && window.runs.len() < workers * WAITING_PER_WORKER_MAX;
            let may_start = has_room && ending == Ending::Finished;
            let Some(job) = may_start.then(|| source.next()).flatten() else {
                if window.runs.is_empty() {
                    return Ok(ending);
                }
                window.wait();
                continue;
            };
            match self
                .earlier(&job.id)
                .filter(|_| job.continues.is_none() || is_late)
            {
                Some(ran) => window.push(stop_pair().0, Some(Ok(ran))),
                None if is_late => ending = Ending::TimeIsUp,
                None => self.begin(job, source.deadline(), window)?,
            }
        }
    }

    fn earlier(&self, id: &RunId) -> Option<Ran> {
        let record = self.journal.as_ref()?.1.find(id)?;
        record.harness.is_empty().then(|| Ran {
            record: record.clone(),
            judged: None,
        })
    }

    fn begin(&self, job: Job, deadline: Deadline, window: &mut Window) -> Result<(), RunError> {
        let given = self.options.clone();
        let options = move || Options {
            search_until: deadline.for_search(),
            ..given.clone()
        };
        let (stopper, stop) = stop_pair();
        if self.workers.is_none() {
            let execute = |plan| Running::new(plan, None, &options(), &self.interrupts).execute();
            window.push(
                stopper,
                Some(Ok(carry_out(job, &self.options.store, &execute))),
            );
            return Ok(());
        }
        let abandoned = window.abandon.1.clone();
        let execute = move |plan: Plan| match backend::of(&plan.setting).parallelism() {
            Parallelism::Threads => Running::new(plan, None, &options(), &stop).execute(),
            _ => worker::execute(plan, &options(), &stop, &abandoned),
        };
        let (number, sender) = (window.started, window.sender.clone());
        let store = self.options.store.clone();
        let work = move || {
            let done = panic::catch_unwind(AssertUnwindSafe(|| carry_out(job, &store, &execute)));
            sender.send((number, done)).is_ok()
        };
        let started = thread::Builder::new().stack_size(STACK_BYTES).spawn(work);
        started.map_err(|error| {
            RunError::Harness(format!("cannot start a worker: {error}; lower --jobs"))
        })?;
        window.push(stopper, None);
        Ok(())
    }

    /// Writes a run to the journal and passes it to the source. Removes it afterwards, unless the
    /// source keeps it.
    fn hand_over(&mut self, mut ran: Ran, source: &mut dyn Source) -> Next {
        let (is_interrupted, mut spare) = (ran.is_interrupted(), None);
        if let Some(Ok(judged)) = &mut ran.judged {
            if is_interrupted || source.keeps(&ran.record) {
                let dir = judged
                    .save(&self.options.store)
                    .map_err(RunError::Harness)?;
                backend::bundle::save(&dir, &judged.results, self.options.keeper.is_some())
                    .map_err(RunError::Harness)?;
                (self.publish)(&dir, &judged.results).map_err(RunError::Harness)?;
                ran.record.dir = Some(judged.results.dir.clone());
                ran.record.sentence.clone_from(&judged.results.sentence);
                self.latest = Some(dir);
            } else {
                (spare, ran.record.dir) = (judged.dir(), None);
            }
        }
        source.annotate(&mut ran);
        let is_old = self
            .journal
            .iter()
            .any(|(_, earlier)| earlier.has(&ran.record));
        if !is_old && !ran.is_void() {
            self.append(&ran.record)?;
        }
        let next = source.take(ran);
        spare.map_or(Ok(()), |dir| self.discard(&dir)).and(next)
    }

    /// Removes a run that was kept.
    pub fn discard(&self, dir: &RunDir) -> Result<(), RunError> {
        let removed = dir.remove(&self.options.store);
        removed.map_err(RunError::harness(format!(
            "cannot remove {}",
            dir.path().display()
        )))
    }
}

/// The distinct backends of the plans. Fails unless each plan can run with these options.
fn checked(
    plans: &[Plan],
    options: &Options,
    jobs: Option<usize>,
) -> Result<Vec<&'static dyn Backend>, RunError> {
    let mut backends: Vec<_> = plans.iter().map(backend::check).collect::<Result<_, _>>()?;
    for plan in plans {
        backend::images::announce(&plan.setting).map_err(RunError::Refused)?;
    }
    sort_few(&mut backends, |backend| backend.name());
    backends.dedup_by_key(|backend| backend.name());
    if !backends.is_empty() {
        options.check(&backends)?;
    }
    let alone = backends
        .iter()
        .find(|one| one.parallelism() == Parallelism::Never);
    match alone.filter(|_| jobs > Some(1)) {
        Some(backend) => Err(RunError::Refused(format!(
            "{} can serve only one run at a time; omit --jobs",
            backend.name()
        ))),
        None => Ok(backends),
    }
}

pub(super) fn carry_out(
    job: Job,
    store: &Path,
    execute: &dyn Fn(Plan) -> Result<Judged, RunError>,
) -> Ran {
    let id = job.id;
    let first = match job.continues {
        Some(record) => Ran {
            record,
            judged: None,
        },
        None => timed(&id, || (job.plan)().and_then(execute)),
    };
    let Some(follow_up) = job.follow_up else {
        return first;
    };
    let tries = Tries {
        run: &|plan| timed(&id, || plan.and_then(execute)),
        // A run that stays by mistake only takes space.
        discard: &|ran| {
            drop(
                ran.fresh()
                    .and_then(Judged::dir)
                    .map(|dir| dir.remove(store)),
            )
        },
    };
    follow_up(first, &tries)
}

fn timed(id: &RunId, run: impl FnOnce() -> Result<Judged, RunError>) -> Ran {
    let begun = Instant::now();
    let judged = run();
    let mut record = match &judged {
        Ok(judged) => Record::of(&id.case, &id.args, &judged.results, begun.elapsed()),
        Err(error) => Record::broken(
            &id.case,
            &id.args,
            id.seed,
            error.to_string(),
            begun.elapsed(),
        ),
    };
    record.plan.clone_from(&id.plan);
    if let Ok(Judged { plan, results, .. }) = &judged {
        let injected = results.faults.iter().filter(|it| it.was_injected());
        let planned = injected.filter_map(|fault| plan.faults.iter().find(|it| it.id == fault.id));
        record.faults = planned.flat_map(known::names_of).collect();
        record.facts = Some(record.work_out(&plan.faults, Some(results)));
    }
    let judged = Some(judged);
    Ran { record, judged }
}

impl Window {
    fn push(&mut self, stopper: Stopper, done: Option<Done>) {
        self.runs.insert(self.started, Started { stopper, done });
        self.started += 1;
    }

    fn running(&self) -> usize {
        self.runs.values().filter(|run| run.done.is_none()).count()
    }

    fn stop(&self) {
        self.runs.values().for_each(|run| run.stopper.request());
    }

    /// Waits briefly for a run to end.
    fn wait(&mut self) {
        if let Ok((number, done)) = self.receiver.recv_timeout(POLL_EVERY)
            && let Some(run) = self.runs.get_mut(&number)
        {
            run.done = Some(done);
        }
    }

    fn next_done(&mut self, in_order: bool) -> Option<Ran> {
        let mut runs = self.runs.iter().take(if in_order { 1 } else { usize::MAX });
        let number = *runs.find(|(_, run)| run.done.is_some())?.0;
        let done = self.runs.remove(&number)?.done?;
        Some(done.unwrap_or_else(|panic| panic::resume_unwind(panic)))
    }
}

#[cfg(test)]
pub(super) mod tests;
