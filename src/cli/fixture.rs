//! `faultbench fixture`: saves histories as tests of a checker.

use std::fs;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};

use super::store_dir::StoreDir;
use super::{CommandResult, Failure};
use crate::plan::Plan;
use crate::report::fixture::{self, SHRINK_FOR_MAX};
use crate::report::reading::Shrinking;
use crate::text::file::replace;
use crate::verdict::Exit;
use crate::verdict::results::Results;
use crate::verdict::run_dir::RunDir;

/// Save a violation as a minimal history with its verdict
#[derive(Args)]
#[command(after_help = "\
Examples:
  faultbench fixture add latest")]
pub struct FixtureArgs {
    #[command(subcommand)]
    command: FixtureCommand,
}

#[derive(Subcommand)]
enum FixtureCommand {
    Add(AddArgs),
}

/// Save a run's violation as a small history, to test a checker or a model
///
/// Checking the history starts no store. For a regression test of a store, use `gate add`.
///
/// Removes as many operations as it can without changing the verdict or the anomalies found. Writes
/// the remaining history to NAME.jsonl. NAME.md describes the violation and contains the original
/// run command, the check command and its output.
#[derive(Args)]
#[command(after_help = "\
Examples:
  faultbench run --workload bank --bug split-transfer
  faultbench fixture add latest
  faultbench fixture add store/raft-bank/20260101T120000Z-7 --name torn --into tests/histories

Exit codes: 0 on success; 254 if the run does not exist, the run has no violation, or the fixture
already exists.")]
pub struct AddArgs {
    /// A run's directory
    #[arg(value_name = "RUN", default_value = "latest")]
    run: PathBuf,

    /// Name of the fixture [default: TARGET-BUG, or TARGET-WORKLOAD]
    #[arg(long)]
    name: Option<String>,

    /// The directory to write to
    #[arg(long, default_value = "fixtures/histories", value_name = "DIR")]
    into: PathBuf,

    #[command(flatten)]
    store: StoreDir,
}

pub fn main(args: &FixtureArgs) -> CommandResult {
    match &args.command {
        FixtureCommand::Add(args) => add(args),
    }
}

fn add(args: &AddArgs) -> CommandResult {
    let run = RunDir::named(&args.run, &args.store);
    let plan = Plan::load(&run.plan()).map_err(Failure::usage)?;
    if Results::read(&run.results()).is_ok_and(|it| it.verdict.exit() == Exit::Liveness) {
        return Err(Failure::usage(
            "the run is `not live`, which its history alone does not show; to keep it as a test, \
             use `faultbench gate add`",
        ));
    }
    let name = args.name.clone().unwrap_or_else(|| {
        let what = plan.setting.bug.as_ref().unwrap_or(&plan.setting.workload);
        format!("{}-{what}", plan.setting.target_name())
    });
    let history = args.into.join(format!("{name}.jsonl"));
    let document = history.with_extension("md");
    if let Some(there) = [&history, &document].into_iter().find(|path| path.exists()) {
        let there = there.display();
        return Err(Failure::usage(format!(
            "{there} exists; choose another --name, or remove it first"
        )));
    }
    let progress = Shrinking::begin();
    let path = history.display().to_string();
    let made = fixture::make(&run, &plan.setting, &path, &|left| progress.tell(left));
    drop(progress);
    let made = made.map_err(Failure::usage)?;
    let write = |path: &Path, text: &[u8]| {
        let written = fs::create_dir_all(&args.into).and_then(|()| replace(path, text));
        written.map_err(|error| Failure::usage(format!("cannot write {}: {error}", path.display())))
    };
    write(&history, &made.history)?;
    write(&document, made.document.as_bytes())?;
    if !made.is_least {
        errln!("stopped shrinking after {SHRINK_FOR_MAX:?}; the history may not be minimal");
    }
    let (left, calls) = (made.left, made.calls);
    outln!("{path}: {left} of {calls} operations");
    outln!("{}", document.display());
    errln!(
        "This tests the checker. For a regression test of the store, use `faultbench gate add`."
    );
    Ok(Exit::Valid)
}
