//! `faultbench gate --on`: runs a gate's shards on Slurm or Kubernetes and collects the results.

use std::env;
use std::fs;
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use clap::{Args, ValueEnum};

use super::WORDS;
use crate::cli::matrix::{self, MatrixOptions, ProgressPrinter};
use crate::cli::{CommandResult, Failure};
use crate::series::gate::engine::kubernetes::Kubernetes;
use crate::series::gate::engine::slurm::Slurm;
use crate::series::gate::engine::{Engine, Job};
use crate::series::gate::file::{Case, Gate};
use crate::series::gate::journal::{Folder, Reader};
use crate::series::gate::records::Records;
use crate::series::gate::resources::Resources;
use crate::series::gate::shard::Shard;
use crate::series::gate::summary::{GateEvent, RunOutcome, Summary};
use crate::series::record::Record;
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
    resources: Resources,
}

#[derive(Clone, Copy, ValueEnum)]
enum EngineKind {
    /// An array job; --store must be a directory that all nodes share
    Slurm,
    /// An Indexed Job, through kubectl
    Kubernetes,
}

struct Running<'a> {
    engine: &'a dyn Engine,
    id: String,
    folder: &'a Folder,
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

    /// Submits the gate, or reattaches to its running job, and waits for the verdict.
    pub fn carry_out(
        &self,
        engine: &dyn Engine,
        matrix: &MatrixOptions,
        file: &Path,
        text: String,
        gate: &Gate,
    ) -> CommandResult {
        let is_endless = gate.cases.iter().any(|case| case.seeds.count().is_none());
        if is_endless && matrix.time_limit.is_none() {
            let problem = "an open-ended gate needs --time-limit when used with --on";
            return Err(Failure::usage(problem));
        }
        let name = file.file_stem().unwrap_or_default().to_string_lossy();
        let program = env::current_exe().map_err(Failure::harness)?;
        let began = SystemTime::now().duration_since(UNIX_EPOCH);
        let store = &*matrix.output.series.store;
        let job = Job {
            name: name.into_owned(),
            file: file.display().to_string(),
            text,
            program: program.display().to_string(),
            args: matrix.worker_args(),
            store: store.display().to_string(),
            folder: Folder::of_file(store, file),
            resources: self.resources.or(&gate.on),
            began_s: began.unwrap_or_default().as_secs(),
        };
        let described = engine.describe(&job).map_err(Failure::usage)?;
        if self.print {
            crate::cli::print(described.as_bytes());
            return Ok(crate::verdict::Exit::Valid);
        }
        let broken = |error| matrix::broken(&job.folder, error);
        job.folder.claim(file).map_err(broken)?;
        let _held = job.folder.hold_for_job().map_err(broken)?;
        let prepared = job.folder.prepare(&gate.cases, None, matrix.resume);
        let known = prepared.and_then(|()| Reader::all(&job.folder));
        let known = Summary::of(&gate.cases, &known.map_err(broken)?);
        if known.complete() && !is_endless {
            // Nothing is left to submit.
            matrix.print(&known, &WORDS)?;
            return Ok(known.exit());
        }
        let running = Running::begin(engine, &described, &job.folder, matrix.resume)?;
        if !matrix.output.series.quiet {
            let (id, name) = (&running.id, engine.name());
            let shards = counted(job.resources.count(), "shard");
            let cancel = engine.cancel(id);
            errln!(
                "job {id} on {name} has {shards}. The job keeps running after Ctrl-C: \
                 reattach with --resume, or cancel it with `{cancel}`"
            );
        }
        let mut printer = ProgressPrinter::new(&WORDS, &gate.cases, matrix.output.series.quiet);
        let records = running.follow(&gate.cases, &mut printer)?;
        let summary = Summary::of(&gate.cases, &records);
        matrix.print(&summary, &WORDS)?;
        running.report_incomplete_shards(&gate.cases, &records, job.resources.count());
        Ok(summary.exit())
    }
}

impl<'a> Running<'a> {
    /// Submits a job. If `resume` is set and the previous job is still running, reattaches instead.
    fn begin(
        engine: &'a dyn Engine,
        described: &str,
        folder: &'a Folder,
        resume: bool,
    ) -> Result<Running<'a>, Failure> {
        let note = folder.path().join(engine.name());
        let earlier = fs::read_to_string(&note).ok().filter(|_| resume);
        let is_going_on = |id: &String| engine.is_over(id).is_ok_and(|over| !over);
        let id = match earlier.filter(is_going_on) {
            Some(id) => id,
            None => engine.submit(described).map_err(Failure::harness)?,
        };
        fs::write(note, &id).map_err(|error| matrix::broken(folder, error))?;
        Ok(Running { engine, id, folder })
    }

    /// Reports how many shards ended early. For the first such shard, prints the end of its log.
    fn report_incomplete_shards(&self, cases: &[Case], records: &Records, parts: usize) {
        let early = Shard::all(parts).filter(|part| ended_early(&part.of(cases.to_vec()), records));
        let early: Vec<usize> = early.map(Shard::number).collect();
        let Some(&first) = early.first() else { return };
        let log = self.engine.log(&self.id, self.folder, first);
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
    fn follow(&self, cases: &[Case], printer: &mut ProgressPrinter) -> Result<Records, Failure> {
        let broken = |error| matrix::broken(self.folder, error);
        let mut reader = Reader::new(self.folder);
        let mut records = Records::default();
        let mut failed_polls = 0;
        loop {
            // Poll first and read afterwards. The reverse order could miss the job's last records.
            let polled = self.engine.is_over(&self.id);
            let polled = polled.and_then(|over| {
                self.engine.fetch(&self.id, self.folder)?;
                Ok(over)
            });
            for record in reader.new_records().map_err(broken)? {
                print(cases, &records, &record, printer);
                records.add(record);
            }
            match polled {
                Ok(true) => return Ok(records),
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

/// Whether a shard has unfinished runs. A shard with only open-ended seed ranges counts as finished
/// once one run has ended.
fn ended_early(part: &[Case], records: &Records) -> bool {
    let summary = Summary::of(part, records);
    !summary.complete() || !part.is_empty() && summary.ended() == 0
}

/// Prints a run's result unless it has already been printed.
fn print(cases: &[Case], known: &Records, record: &Record, printer: &mut ProgressPrinter) {
    let case = cases
        .iter()
        .find(|case| case.name == record.case && case.args == record.args);
    let case = case.filter(|case| known.get(case, record.seed).is_none());
    if let Some(case) = case {
        let run = RunOutcome::of(case, record);
        printer.print(&GateEvent::Run {
            run: &run,
            again: false,
        });
    }
}
