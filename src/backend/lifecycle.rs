//! The life of a run on every backend: record the history, judge it, and save the results.

use std::fs::{self, File};
use std::io::{BufReader, Cursor};
use std::mem;
use std::path::Path;
use std::time::SystemTime;

use faultbench_checkers::formats::{self, OpReader, ReadOptions};

use super::echoes::{self, Reach};
use super::host_watch::HostWatch;
use super::outcome::{self, FinishedRun, Recording};
use super::{Options, RunError};
use crate::host::machine::cpu_time;
use crate::plan::Plan;
use crate::runner::stop::Stop;
use crate::text::secret::echoes::masked;
use crate::verdict::results::Results;
use crate::verdict::run_dir::{RunDir, cannot_write};

/// A run that a backend is recording.
pub struct Running<'a> {
    pub plan: Plan,
    pub options: &'a Options,
    /// Requests an early end of the load.
    pub stop: &'a Stop,
    started: SystemTime,
    dir: Option<RunDir>,
    /// Without this lock, listings would show the run as killed while it is still in progress.
    held: Option<File>,
}

/// What a backend has recorded.
pub struct Recorded {
    pub run: FinishedRun,
    /// The history of a run that has no [directory](Running::dir).
    pub history: Vec<u8>,
    /// See [`Judged::trace`].
    pub trace: u64,
    pub amend: Amend,
}

/// Adds what only the backend knows to the results, after the history is checked.
pub type Amend = Box<dyn FnOnce(&mut Results) -> Result<(), RunError>>;

impl From<FinishedRun> for Recorded {
    fn from(run: FinishedRun) -> Recorded {
        Recorded {
            run,
            history: Vec::new(),
            trace: 0,
            amend: Box::new(|_| Ok(())),
        }
    }
}

/// A run whose history has been checked. A simulated run stays in memory until it is saved. Any
/// other run is already saved, so its operations and history are only in its directory.
pub struct Judged {
    pub plan: Plan,
    pub results: Results,
    pub history: Vec<u8>,
    /// A digest of a simulation's history and all its messages, including their routes and times.
    pub trace: u64,
}

impl<'a> Running<'a> {
    /// `dir` is an empty run directory to use instead of a new one.
    pub fn new(plan: Plan, dir: Option<RunDir>, options: &'a Options, stop: &'a Stop) -> Self {
        Running {
            plan,
            options,
            stop,
            started: SystemTime::now(),
            dir,
            held: None,
        }
    }

    /// Creates the run directory, saves the plan in it, and sends the log there.
    pub fn dir(&mut self) -> Result<RunDir, String> {
        let dir = match self.dir.take() {
            Some(dir) => self.plan.save(&dir.plan()).map(|()| dir),
            None => outcome::begin(&self.options.store, &self.plan, self.started),
        }?;
        self.held = dir.hold().ok();
        let switched = self.options.log.switch_to(&dir.log());
        switched.map_err(|error| cannot_write(&dir.log(), &error))?;
        tracing::info!(seed = self.plan.setting.seed, dir = %dir.path().display(), "run begins");
        Ok(self.dir.insert(dir).clone())
    }

    /// Moves the plan out once it is saved, because a copy of its operations can take a gigabyte.
    pub fn take_plan(&mut self) -> Plan {
        let ops = mem::take(&mut self.plan.ops);
        Plan {
            ops,
            ..self.plan.clone()
        }
    }

    /// Runs the plan on its backend. The process must have [entered](super::enter) its sandbox.
    pub fn execute(mut self) -> Result<Judged, RunError> {
        let backend = super::check(&self.plan)?;
        super::images::pin(&mut self.plan.setting).map_err(RunError::Refused)?;
        super::build::learn_secrets(&self.plan.setting);
        // Such a run has its process to itself.
        let is_measured = !self.plan.setting.simulated && self.plan.setting.virtual_time.is_none();
        let has_local_nodes =
            !self.plan.setting.simulated && !crate::targets::has_hosts(&self.plan.setting);
        let host = has_local_nodes.then(HostWatch::begin);
        let before = cpu_time();
        let mut recorded = backend.record(&mut self).map_err(|mut error| {
            self.overwrite_secrets(Reach::RecordsAndData);
            let (RunError::Refused(text) | RunError::Harness(text)) = &mut error;
            *text = masked(text).into_owned();
            error
        })?;
        // A symptom has the words of these lines in another form.
        for line in &mut recorded.run.failure_output.lines {
            *line = masked(line).into_owned();
        }
        let used = cpu_time().saturating_sub(before);
        if let Some((host, dir)) = host.zip(self.dir.as_ref()) {
            recorded.run.facts.host_failure = host.failure(&recorded.run, &self.plan, dir);
        }
        let amend = recorded.amend;
        recorded.amend = Box::new(move |results| {
            results.cpu_ms = is_measured.then_some(used.as_millis() as u64);
            amend(results)
        });
        let dir = self.dir.clone();
        self.judge(recorded).inspect_err(|_| {
            if let Some(dir) = &dir {
                echoes::overwrite(dir, Reach::RecordsAndData);
            }
        })
    }

    fn overwrite_secrets(&self, reach: Reach) {
        if let Some(dir) = &self.dir {
            echoes::overwrite(dir, reach);
        }
    }

    fn history(&self, in_memory: &[u8]) -> Result<Recording, RunError> {
        Ok(match &self.dir {
            Some(dir) => {
                let source = dir.history().display().to_string();
                let file = File::open(dir.history());
                let file = file.map_err(RunError::harness(format!("cannot read {source}")))?;
                let input = Box::new(BufReader::new(file));
                Recording { input, source }
            }
            None => Recording {
                input: Box::new(Cursor::new(in_memory.to_vec())),
                source: format!("the history of seed {}", self.plan.setting.seed),
            },
        })
    }

    pub(crate) fn judge(self, mut recorded: Recorded) -> Result<Judged, RunError> {
        recorded.run.facts.steps.close(&self.plan, self.stop);
        let setting = self.plan.setting.clone();
        let history = self.history(&recorded.history)?;
        let again = || self.history(&recorded.history).ok().map(|it| it.input);
        let limits = self.options.limits;
        let mut results = recorded
            .run
            .judge(setting, self.started, (history, &again), limits);
        (recorded.amend)(&mut results)?;
        if let Some(original) = self.options.original.as_deref().map(RunDir::open) {
            let differences = super::bundle::differences(&original, &results);
            results.differences.clone_from(&differences);
            results.warnings.extend(differences);
        }
        if let Some(keeper) = &self.options.keeper
            && (results.verdict.exit_code == 0 || results.interrupted)
        {
            drop(keeper.take());
        }
        self.overwrite_secrets(Reach::Records);
        results
            .mask_secrets()
            .map_err(RunError::harness("cannot mask the secrets in the results"))?;
        if let Some(dir) = &self.dir {
            if results.verdict.exit_code == 0 && !self.options.keep_data {
                let removed = dir.remove_data();
                removed.map_err(RunError::harness("cannot remove the nodes' data"))?;
            }
            outcome::save_for(limits.examples, dir, &mut results).map_err(RunError::Harness)?;
        }
        Ok(Judged {
            plan: self.plan,
            results,
            history: recorded.history,
            trace: recorded.trace,
        })
    }
}

impl Judged {
    /// The run's directory; `None` until the run is saved.
    pub fn dir(&self) -> Option<RunDir> {
        let dir = Some(&self.results.dir).filter(|dir| !dir.is_empty())?;
        Some(RunDir::open(Path::new(dir)))
    }

    /// Writes the plan, the history and the results to a run directory, unless they are there.
    pub fn save(&mut self, store: &Path) -> Result<RunDir, String> {
        if let Some(dir) = self.dir() {
            return Ok(dir);
        }
        let dir = outcome::begin(store, &self.plan, SystemTime::now())?;
        let written = fs::write(dir.history(), &self.history);
        written.map_err(|error| cannot_write(&dir.history(), &error))?;
        outcome::save(&dir, &mut self.results).map(|()| dir)
    }

    pub fn history_reader(&self) -> Result<OpReader, String> {
        if let Some(dir) = self.dir() {
            return dir.history_reader();
        }
        let input = Box::new(Cursor::new(self.history.clone()));
        formats::open(input, "", ReadOptions::default()).map_err(|error| error.to_string())
    }

    /// Identifies the history of a run on a backend that repeats.
    pub fn digest(&self) -> String {
        let in_guest = self.results.virtual_time.as_ref();
        in_guest.map_or_else(|| self.trace.to_string(), |run| run.history.clone())
    }
}
