//! `faultbench gate --on`: submits a gate's shards and gives the verdict.

use std::path::Path;

use super::{GateArgs, WORDS};
use crate::cli::matrix::{self, ProgressPrinter};
use crate::cli::on::{self, Running};
use crate::cli::{CommandResult, Failure};
use crate::series::gate::engine::{Engine, Job, Work};
use crate::series::gate::file::{Case, Gate};
use crate::series::gate::journal::{Folder, Reader};
use crate::series::gate::records::Records;
use crate::series::gate::summary::{GateEvent, RunOutcome, Summary};
use crate::series::record::Record;
use crate::verdict::Exit;

/// Submits the gate, or reattaches to its earlier job, and waits for the verdict.
pub fn carry_out(
    args: &GateArgs,
    engine: &dyn Engine,
    file: &Path,
    text: String,
    gate: &Gate,
) -> CommandResult {
    let matrix = &args.matrix;
    let is_endless = gate.cases.iter().any(|case| case.seeds.count().is_none());
    if is_endless && matrix.time_limit.is_none() {
        let problem = "an open-ended gate needs --time-limit when used with --on";
        return Err(Failure::usage(problem));
    }
    let job = job(args, file, text, gate)?;
    let Some(described) = args.on.described(engine, &job)? else {
        return Ok(Exit::Valid);
    };
    let broken = |error| matrix::broken(&job.folder, error);
    job.folder.claim(file).map_err(broken)?;
    let _held = job.folder.hold_for_job().map_err(broken)?;
    let prepared = job.folder.prepare(&gate.cases, None, matrix.resume);
    prepared.map_err(broken)?;
    let running = match Running::earlier(engine, &job).filter(|_| matrix.resume) {
        Some(earlier) if is_endless || !earlier.is_over()? => earlier,
        ended => {
            ended.map_or(Ok(()), |it| it.follow(drop))?;
            let known = Summary::of(&gate.cases, &Reader::all(&job.folder).map_err(broken)?);
            if known.complete() && !is_endless {
                // Nothing is left to submit.
                matrix.print(&known, &WORDS)?;
                return Ok(known.exit());
            }
            Running::submit(engine, &described, &job)?
        }
    };
    if !matrix.output.series.quiet {
        running.announce();
    }
    let mut printer = ProgressPrinter::new(&WORDS, &gate.cases, matrix.output.series.quiet);
    let mut records = Records::default();
    running.follow(|record| {
        print(&gate.cases, &records, &record, &mut printer);
        records.add(record);
    })?;
    let summary = Summary::of(&gate.cases, &records);
    matrix.print(&summary, &WORDS)?;
    running.report_incomplete_shards(|part| ended_early(&part.of(gate.cases.clone()), &records));
    match is_endless {
        true => running.exit_if_open_ended(summary.exit()),
        false => Ok(summary.exit()),
    }
}

fn job(args: &GateArgs, file: &Path, text: String, gate: &Gate) -> Result<Job, Failure> {
    let matrix = &args.matrix;
    let name = file.file_stem().unwrap_or_default().to_string_lossy();
    let store = &*matrix.output.series.store;
    let known = args
        .known
        .known_file
        .iter()
        .map(|it| format!("--known={}", it.display()));
    Ok(Job {
        name: name.into_owned(),
        work: Work::Gate,
        file: file.display().to_string(),
        text,
        program: on::program()?,
        args: matrix.worker_args().into_iter().chain(known).collect(),
        store: store.display().to_string(),
        folder: Folder::of_file(store, file),
        resources: args.on.resources.or(&gate.on),
        time_limit: matrix.time_limit,
        began_s: on::now_s(),
    })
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
