//! `--on`: runs the shards of a gate or a campaign on Slurm or Kubernetes, and follows them.

use std::fs;
use std::thread::sleep;
use std::time::Duration;

use clap::{Args, ValueEnum};

use super::{Failure, matrix};
use crate::series::gate::engine::kubernetes::Kubernetes;
use crate::series::gate::engine::slurm::Slurm;
use crate::series::gate::engine::{Engine, Job};
use crate::series::gate::journal::Reader;
use crate::series::gate::resources::Resources;
use crate::series::gate::shard::Shard;
use crate::series::record::Record;
use crate::text::file::replace;
use crate::text::names::counted;

const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// How many polls of the scheduler may fail in a row before faultbench gives up.
const FAILED_POLLS_MAX: u32 = 60;

/// The number of log lines to show for a worker that ended early.
const LOG_TAIL_LINES: usize = 5;

#[derive(Args)]
pub struct OnOptions {
    /// Submit the runs to a cluster scheduler as a sharded job, and collect the results
    #[arg(long, value_enum, value_name = "ENGINE", conflicts_with_all = ["shard", "list"])]
    on: Option<EngineKind>,

    /// Print the job instead of submitting it
    #[arg(long, requires = "on")]
    print: bool,

    #[command(flatten)]
    pub resources: Resources,
}

#[derive(Clone, Copy, ValueEnum)]
enum EngineKind {
    /// An array job; --results-dir must be a directory that all nodes share
    Slurm,
    /// An Indexed Job, through kubectl
    Kubernetes,
}

pub struct Running<'a> {
    engine: &'a dyn Engine,
    id: String,
    job: &'a Job,
}

impl OnOptions {
    pub fn engine(&self) -> Option<Box<dyn Engine>> {
        self.on.map(|which| -> Box<dyn Engine> {
            match which {
                EngineKind::Slurm => Box::new(Slurm),
                EngineKind::Kubernetes => Box::new(Kubernetes),
            }
        })
    }

    /// The job in the engine's format. With `--print`, prints it and returns `None`.
    pub fn described(&self, engine: &dyn Engine, job: &Job) -> Result<Option<String>, Failure> {
        let described = engine.describe(job).map_err(Failure::usage)?;
        if self.print {
            super::print(described.as_bytes());
        }
        Ok((!self.print).then_some(described))
    }
}

impl<'a> Running<'a> {
    /// Submits a job. If `resume` is set and the previous job is still running, reattaches instead.
    pub fn begin(
        engine: &'a dyn Engine,
        described: &str,
        job: &'a Job,
        resume: bool,
    ) -> Result<Running<'a>, Failure> {
        let folder = &job.folder;
        let note = folder.path().join(engine.name());
        let earlier = fs::read_to_string(&note).ok().filter(|_| resume);
        let is_going_on = |id: &String| engine.is_over(id).is_ok_and(|over| !over);
        let id = match earlier.filter(is_going_on) {
            Some(id) => id,
            None => engine.submit(described).map_err(Failure::harness)?,
        };
        replace(&note, &id).map_err(|error| matrix::broken(folder, error))?;
        Ok(Running { engine, id, job })
    }

    pub fn announce(&self) {
        let id = &self.id;
        let name = self.engine.name();
        let shards = counted(self.job.resources.count(), "shard");
        let cancel = self.engine.cancel(id);
        errln!(
            "job {id} on {name} has {shards}. The job keeps running after Ctrl-C: \
             reattach with --resume, or cancel it with `{cancel}`"
        );
    }

    /// Reports how many shards ended early. For the first such shard, prints the end of its log.
    pub fn report_incomplete_shards(&self, ended_early: impl Fn(&Shard) -> bool) {
        let parts = self.job.resources.count();
        let early = Shard::all(parts).filter(ended_early);
        let early: Vec<usize> = early.map(Shard::number).collect();
        let Some(&first) = early.first() else { return };
        let log = self.engine.log(&self.id, &self.job.folder, first);
        let log = log.unwrap_or_else(|problem| format!("(cannot read the log: {problem})"));
        let mut lines: Vec<&str> = log.lines().filter(|line| !line.is_empty()).collect();
        if lines.is_empty() {
            lines.push("(empty)");
        }
        let last = &lines[lines.len().saturating_sub(LOG_TAIL_LINES)..];
        errln!(
            "faultbench: {} of {} ended early. Last output of shard {first}:\n  {}",
            early.len(),
            counted(parts, "shard"),
            last.join("\n  ")
        );
    }

    /// Reads the workers' journals until the job ends.
    pub fn follow(&self, mut take: impl FnMut(Record)) -> Result<(), Failure> {
        let broken = |error| matrix::broken(&self.job.folder, error);
        let mut reader = Reader::new(&self.job.folder);
        let mut failed_polls = 0;
        loop {
            // Poll first and read afterwards. The reverse order could miss the job's last records.
            let polled = self.engine.is_over(&self.id);
            let polled = polled.and_then(|over| {
                self.engine.fetch(&self.id, &self.job.folder)?;
                Ok(over)
            });
            reader
                .new_records()
                .map_err(broken)?
                .into_iter()
                .for_each(&mut take);
            match polled {
                Ok(true) => return Ok(()),
                Ok(false) => failed_polls = 0,
                Err(problem) if failed_polls == FAILED_POLLS_MAX => {
                    return Err(Failure::harness(format!(
                        "{problem}; use --resume to reattach"
                    )));
                }
                Err(_) => failed_polls += 1,
            }
            sleep(POLL_INTERVAL);
        }
    }
}

pub fn program() -> Result<String, Failure> {
    Ok(std::env::current_exe()
        .map_err(Failure::harness)?
        .display()
        .to_string())
}

pub fn now_s() -> u64 {
    std::time::UNIX_EPOCH
        .elapsed()
        .unwrap_or_default()
        .as_secs()
}
