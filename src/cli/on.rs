//! `--on`: runs the shards of a gate or a campaign on Slurm or Kubernetes, and follows them.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;
use std::thread::sleep;
use std::time::{Duration, Instant};

use clap::{Args, ValueEnum};

use super::{CommandResult, Failure, matrix};
use crate::series::gate::engine::kubernetes::Kubernetes;
use crate::series::gate::engine::slurm::Slurm;
use crate::series::gate::engine::{Engine, Job, Progress};
use crate::series::gate::journal::Reader;
use crate::series::gate::resources::Resources;
use crate::series::gate::shard::Shard;
use crate::series::record::Record;
use crate::text::clip::escaped;
use crate::text::file::replace;
use crate::text::names::counted;
use crate::verdict::Exit;

const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// How often to ask what keeps the job from its work. A job that cannot start twice in a row is
/// taken back.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(15);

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
    shards: usize,
}

/// Tells the user what keeps a job from its work, and says each thing once.
#[derive(Default)]
struct Warnings {
    said: BTreeSet<String>,
    could_not_start: bool,
}

impl Warnings {
    fn say(&mut self, kind: &str, text: &str) {
        if self.said.insert(kind.to_owned()) {
            errln!("warning: {}", escaped(text));
        }
    }

    /// Fails with the cause if the job cannot start, and could not at the last look either.
    fn note(&mut self, progress: &Progress) -> Result<(), String> {
        for obstacle in &progress.obstacles {
            let text = format!(
                "{}. {}",
                obstacle.cause.trim_end_matches('.'),
                obstacle.advice
            );
            match progress.cannot_start {
                true if self.could_not_start && obstacle.is_lasting => {
                    return Err(escaped(&text).to_string());
                }
                true => {}
                false => self.say(obstacle.advice, &format!("the job waits: {text}")),
            }
        }
        progress.losses.iter().for_each(|it| self.say(it, it));
        self.could_not_start = progress.cannot_start;
        Ok(())
    }
}

/// This file has a job's id and number of shards, until all its results have been collected.
fn note_of(engine: &dyn Engine, job: &Job) -> PathBuf {
    job.folder.path().join(engine.name())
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
    pub fn submit(
        engine: &'a dyn Engine,
        described: &str,
        job: &'a Job,
    ) -> Result<Running<'a>, Failure> {
        let id = engine.submit(described).map_err(Failure::harness)?;
        let shards = job.resources.count();
        replace(&note_of(engine, job), format!("{id}\n{shards}"))
            .map_err(|error| matrix::broken(&job.folder, error))?;
        Ok(Running {
            engine,
            id,
            job,
            shards,
        })
    }

    /// The earlier job, if nobody has followed it to its end. It may have ended since.
    pub fn earlier(engine: &'a dyn Engine, job: &'a Job) -> Option<Running<'a>> {
        let note = fs::read_to_string(note_of(engine, job)).ok()?;
        let mut lines = note.lines();
        let id = lines.next()?.to_owned();
        // Earlier versions wrote only the id.
        let shards = lines.next().and_then(|it| it.parse().ok());
        let shards = shards.unwrap_or(job.resources.count());
        Some(Running {
            engine,
            id,
            job,
            shards,
        })
    }

    pub fn shards(&self) -> usize {
        self.shards
    }

    pub fn is_over(&self) -> Result<bool, Failure> {
        self.engine.is_over(&self.id).map_err(Failure::harness)
    }

    pub fn announce(&self) {
        let id = &self.id;
        let name = self.engine.name();
        if self.is_over().unwrap_or_default() {
            return errln!("job {id} on {name} has ended");
        }
        let shards = counted(self.shards, "shard");
        let cancel = self.engine.cancel(id);
        errln!(
            "job {id} on {name} has {shards}. The job keeps running after Ctrl-C: \
             reattach with --resume, or cancel it with `{cancel}`"
        );
    }

    /// The exit code of a job without a fixed number of runs, in which no missing run would show.
    /// It passes only if the results of every shard have arrived.
    pub fn exit_if_open_ended(&self, exit: Exit) -> CommandResult {
        let has_all = |it: &usize| self.engine.has_all_results(&self.id, &self.job.folder, *it);
        let lacking = Vec::from_iter((1..=self.shards).filter(|it| !has_all(it)));
        let Some(first) = lacking.first() else {
            return Ok(exit);
        };
        let problem = format!(
            "results may be missing from {} of {}, such as shard {first}. It has not finished, or \
             its log was gone before it was read. Pass --resume to submit another job",
            lacking.len(),
            counted(self.shards, "shard"),
        );
        if exit == Exit::Valid {
            return Err(Failure {
                exit: Exit::Coverage,
                message: problem,
            });
        }
        errln!("warning: {problem}");
        Ok(exit)
    }

    /// Reports how many shards ended early. For the first such shard, prints the end of its log.
    pub fn report_incomplete_shards(&self, ended_early: impl Fn(&Shard) -> bool) {
        let parts = self.shards;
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
        let forget = || fs::remove_file(note_of(self.engine, self.job)).map_err(broken);
        let mut reader = Reader::new(&self.job.folder);
        let (mut failed_polls, mut looked) = (0, Instant::now());
        let mut warnings = Warnings::default();
        loop {
            // Poll first and read afterwards. The reverse order could miss the job's last records.
            let polled = self.engine.is_over(&self.id).and_then(|over| {
                let notes = self.engine.fetch(&self.id, self.job)?;
                notes.iter().for_each(|it| warnings.say(it, it));
                Ok(over)
            });
            let records = reader.new_records().map_err(broken)?;
            records.into_iter().for_each(&mut take);
            if polled == Ok(true) || looked.elapsed() >= PROGRESS_INTERVAL {
                let mut progress = self.engine.progress(&self.id).unwrap_or_default();
                progress.obstacles.retain(|_| polled != Ok(true));
                if let Err(cause) = warnings.note(&progress) {
                    let fate = self.engine.withdraw(&self.id);
                    forget()?;
                    return Err(Failure::usage(format!(
                        "no worker can start: {cause}. {fate}"
                    )));
                }
                looked = Instant::now();
            }
            match polled {
                Ok(true) => return forget(),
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
