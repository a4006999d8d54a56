//! `faultbench gate`: runs a test matrix and compares the results with expectations.

mod merge;
mod on;

use std::fs;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};

use super::matrix::{self, Formatters, MatrixOptions};
use super::{CommandResult, Failure};
use crate::report::gate as text;
use crate::series::gate::file::{self, Gate};
use crate::series::gate::journal::Folder;

/// Run a test matrix and fail on any unexpected result
///
/// The gate file lists combinations of `run` options, their seeds, and the expected result: either
/// a valid run, or a known anomaly that must still occur. A run's files are deleted if its result
/// is as expected.
#[derive(Args)]
#[command(
    args_conflicts_with_subcommands = true,
    subcommand_negates_reqs = true,
    after_help = "\
Examples:
  faultbench gate gate.toml
  faultbench gate gate.toml --list
  faultbench gate gate.toml --shard 2/4 --junit gate.xml --markdown \"$GITHUB_STEP_SUMMARY\"
  faultbench gate gate.toml --resume
  faultbench gate endless.toml --time-limit 8h
  faultbench gate gate.toml --on slurm --workers 100
  faultbench gate merge part-1/store part-2/store --junit gate.xml

A gate file:
  [run]                              # options of `faultbench run`, for every case
  time-limit = \"10s\"

  [[case]]
  workload = [\"bank\", \"register\"]    # a list creates one case per value
  nemesis = \"partition,kill\"
  seeds = \"1-5\"                      # \"1-\" is open-ended
  minimum = { ok = 500, faults = 1 } # required activity per run

  [[case]]
  workload = \"bank\"
  bug = \"split-transfer\"
  expect = \"wrong-total\"

Exits with 0 if all results were expected. Otherwise the worst unexpected result sets the exit code,
as for `run`. Code 4 can also mean that an expected anomaly did not occur or the gate was stopped."
)]
pub struct GateArgs {
    #[command(subcommand)]
    parts: Option<GateCommand>,

    /// The gate file
    #[arg(required = true)]
    file: Option<PathBuf>,

    #[command(flatten)]
    matrix: MatrixOptions,

    #[command(flatten)]
    on: on::OnOptions,
}

#[derive(Subcommand)]
enum GateCommand {
    Merge(merge::MergeArgs),
}

const WORDS: Formatters = Formatters {
    ended: text::ended,
    summary: text::summary,
};

pub fn main(args: &GateArgs) -> CommandResult {
    if let Some(GateCommand::Merge(args)) = &args.parts {
        return merge::main(args);
    }
    let file = args.file.as_deref().expect("it is required");
    let (gate, text) = read(file)?;
    match &args.on.engine() {
        Some(engine) => args
            .on
            .carry_out(engine.as_ref(), &args.matrix, file, text, &gate),
        None => {
            let folder = Folder::of_file(&args.matrix.output.series.store, file);
            if !args.matrix.list {
                folder
                    .claim(file)
                    .map_err(|error| matrix::broken(&folder, error))?;
            }
            args.matrix
                .carry_out(&folder.name().to_string_lossy(), &gate.cases, &WORDS)
        }
    }
}

/// Reads the gate file and validates the `run` options of every case.
fn read(path: &Path) -> Result<(Gate, String), Failure> {
    let wrong = |problem: String| Failure::usage(format!("{}: {problem}", path.display()));
    let text = fs::read_to_string(path).map_err(|error| wrong(error.to_string()))?;
    let gate = file::parse(&text).map_err(|error| wrong(error.to_string()))?;
    for case in &gate.cases {
        case.outline()
            .map_err(|error| wrong(format!("case {}: {error}", case.name)))?;
    }
    Ok((gate, text))
}
