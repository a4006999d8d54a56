//! `faultbench gate --on`: submits a gate's shards and gives the verdict.

use std::collections::BTreeMap;
use std::path::Path;

use super::{GateArgs, WORDS};
use crate::cli::matrix::{self, ProgressPrinter};
use crate::cli::on::{self, Running};
use crate::cli::{CommandResult, Failure};
use crate::series::build;
use crate::series::gate::engine::submission::Submission;
use crate::series::gate::engine::{Engine, Job, Work};
use crate::series::gate::file::{Case, Gate};
use crate::series::gate::journal::{Folder, Reader};
use crate::series::gate::records::Records;
use crate::series::gate::summary::{GateEvent, RunOutcome, Summary};
use crate::series::record::{Builds, Record};
use crate::text::clip::escaped;
use crate::text::secret::{self, Secret};
use crate::verdict::Exit;
use crate::verdict::run_dir::RunDir;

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
    let cases = identified(&gate.cases)?;
    let job = job(args, (file, text), gate, &cases)?;
    let Some(described) = args.on.described(engine, &job)? else {
        return Ok(Exit::Valid);
    };
    let broken = |error| matrix::broken(&job.folder, error);
    job.folder.claim(file).map_err(broken)?;
    let _held = job.folder.hold_for_job().map_err(broken)?;
    let earlier = if matrix.resume { Running::earlier(engine, &job)? } else { None };
    let resumes = earlier.is_some() || matrix.resume && is_unchanged(engine, &job);
    let prepared = job.folder.prepare(&gate.cases, None, resumes);
    prepared.map_err(broken)?;
    let mut printer = ProgressPrinter::new(&WORDS, &gate.cases, matrix.output.series.quiet);
    let mut records = Records::default();
    let mut follow = |running: &Running, records: &mut Records| {
        if !matrix.output.series.quiet {
            running.announce();
        }
        running.follow(|record| {
            print(&gate.cases, records, &record, &mut printer);
            records.add(record);
        })
    };
    match &earlier {
        Some(earlier) => follow(earlier, &mut records)?,
        None => records = Reader::all(&job.folder).map_err(broken)?,
    }
    let is_complete = !is_endless && Summary::of(&gate.cases, &records).complete();
    let running = match earlier {
        Some(earlier) if is_endless || !earlier.has_same_build() => Some(earlier),
        _ if is_complete => None,
        _ => {
            let running = Running::submit(engine, &described, &job)?;
            follow(&running, &mut records)?;
            Some(running)
        }
    };
    let summary = Summary::of(&gate.cases, &records);
    matrix.print(&summary, &WORDS)?;
    note_results(&cases, &records, &matrix.output.series.store);
    let Some(running) = running else {
        return Ok(summary.exit());
    };
    running.report_incomplete_shards(|part| ended_early(&part.of(gate.cases.clone()), &records));
    running.exit(summary.exit(), is_endless)
}

/// The cases with the builds that this machine has of their targets.
fn identified(cases: &[Case]) -> Result<Vec<Case>, Failure> {
    let outlines: Result<Vec<_>, _> = cases.iter().map(Case::outline).collect();
    let mut cases = cases.to_vec();
    build::identify(&mut cases, &outlines?);
    Ok(cases)
}

fn is_unchanged(engine: &dyn Engine, job: &Job) -> bool {
    let is_unchanged = Submission::load(engine, job).is_none_or(|it| it.has_build_of(job));
    if !is_unchanged {
        errln!(
            "Not resumed: the image, a target file, its programs or a plan have changed, so no \
             pass counts."
        );
    }
    is_unchanged
}

/// Points `latest` to the newest saved run, and warns if the workers' files differ from ours.
fn note_results(cases: &[Case], records: &Records, store: &Path) {
    let all = cases.iter().flat_map(|case| records.of(case));
    let saved = all.filter_map(|it| Some((&it.started, Path::new(it.dir.as_ref()?))));
    if let Some((_, dir)) = saved.filter(|(_, dir)| dir.is_dir()).max() {
        // The report has the run's whole path too.
        drop(RunDir::open(dir).make_latest(store));
    }
    let differs = |case: &&Case| {
        let is_same = |it: &&Record| Builds::agree([&it.builds, &case.compared_builds]);
        !records.of(case).iter().all(is_same)
    };
    if let Some(case) = cases.iter().find(differs) {
        errln!(
            "warning: for the case {}, the workers have tested another target file, program or \
             plan than this machine has. Their image may be out of date",
            escaped(&case.name)
        );
    }
}

fn job(
    args: &GateArgs,
    (file, text): (&Path, String),
    gate: &Gate,
    cases: &[Case],
) -> Result<Job, Failure> {
    let matrix = &args.matrix;
    let name = file.file_stem().unwrap_or_default().to_string_lossy();
    let store = &*matrix.output.series.store;
    let plans = cases.iter().filter_map(|it| it.spec.file.as_ref());
    let texts = String::from_iter(plans.flat_map(std::fs::read_to_string)) + &text;
    let variable = |it: Secret| (secret::variable(it.name()), it.expose().to_owned());
    let secrets = BTreeMap::from_iter(secret::all_in(&texts).map(variable));
    let known = args.known.known_file.as_ref();
    Ok(Job {
        name: name.into_owned(),
        work: Work::Gate,
        file: file.display().to_string(),
        text,
        program: on::program()?,
        args: matrix.worker_args(),
        store: store.display().to_string(),
        folder: Folder::of_file(store, file),
        resources: args.on.resources.or(&gate.on),
        time_limit: matrix.time_limit,
        known: known.map(|it| it.display().to_string()),
        secrets: secrets.into_iter().collect(),
        options: None,
        builds: Builds(cases.iter().flat_map(|it| it.builds.0.clone()).collect()),
        tag: on::job_tag(),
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
