//! `faultbench gate`: runs a test matrix and compares the results with expectations.

mod add;
mod merge;
mod on;

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};

use super::matrix::{self, Formatters, KnownOption, MatrixOptions};
use super::on::OnOptions;
use super::{CommandResult, Failure};
use crate::plan::portable::dir_of;
use crate::report::gate as text;
use crate::series::gate::file::{self, Gate};
use crate::series::gate::journal::Folder;
use crate::series::known::Known;
use crate::text::secret::echoes::masked_error;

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
  faultbench gate gate.toml --known known.toml
  faultbench gate add latest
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
#[command(mut_arg("until_fails", |arg| arg.conflicts_with("on")))]
#[command(mut_arg("worker-image", |arg| arg.visible_alias("image")))]
pub struct GateArgs {
    #[command(subcommand)]
    parts: Option<GateCommand>,

    /// The gate file
    #[arg(required = true)]
    file: Option<PathBuf>,

    #[command(flatten)]
    matrix: MatrixOptions,

    #[command(flatten)]
    known: KnownOption,

    #[command(flatten)]
    on: OnOptions,
}

#[derive(Subcommand)]
enum GateCommand {
    Add(add::AddArgs),
    Merge(merge::MergeArgs),
}

const WORDS: Formatters = Formatters {
    ended: text::ended,
    summary: text::summary,
};

/// A gate file named `add` is older than the subcommand, so it wins if the other arguments fit it.
/// Those of `gate add RUN` never do.
pub(super) fn with_file_named_add(command: &clap::Command, args: Vec<OsString>) -> Vec<OsString> {
    if args.get(1..3).is_none_or(|words| words != ["gate", "add"]) || !Path::new("add").is_file() {
        return args;
    }
    let mut with_file = args.clone();
    with_file[2] = "./add".into();
    let tidied = super::typed::tidied(command, with_file);
    if command.clone().try_get_matches_from(&tidied).is_ok() {
        tidied
    } else {
        args
    }
}

pub fn main(args: &GateArgs) -> CommandResult {
    match &args.parts {
        Some(GateCommand::Add(args)) => return add::main(args),
        Some(GateCommand::Merge(args)) => return merge::main(args),
        None => {}
    }
    let file = args.file.as_deref().expect("it is required");
    let (gate, text) = read(file, &args.known.load()?)?;
    match &args.on.engine() {
        Some(engine) => on::carry_out(args, engine.as_ref(), file, text, &gate),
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
fn read(path: &Path, known: &Known) -> Result<(Gate, String), Failure> {
    let wrong = |problem: String| Failure::usage(format!("{}: {problem}", path.display()));
    let text = fs::read_to_string(path).map_err(|error| wrong(error.to_string()))?;
    if let Some(problem) = crate::text::lookalikes::in_toml(&text) {
        return Err(wrong(problem));
    }
    let text = file::located(&text, dir_of(path))
        .map_err(|error| wrong(masked_error(&error.to_string(), &text)))?;
    let mut gate =
        file::parse(&text).map_err(|error| wrong(masked_error(&error.to_string(), &text)))?;
    let mut targets = BTreeSet::new();
    for case in &mut gate.cases {
        let plan = case
            .outline()
            .map_err(|error| wrong(format!("case {}: {error}", case.name)))?;
        case.expectation.known = known.of_target(plan.setting.target_name());
        targets.insert(plan.setting.target_name().to_owned());
    }
    for problem in known.unmatched(&Vec::from_iter(targets.iter().map(String::as_str))) {
        errln!("warning: {problem}");
    }
    Ok((gate, text))
}
