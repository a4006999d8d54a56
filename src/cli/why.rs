//! `faultbench why`: finds the moment at which a failure became inevitable.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, value_parser};
use indicatif::ProgressBar;

use super::series::jobs;
use super::store_dir::StoreDir;
use super::{CommandResult, Failure};
use crate::report::layout::{counted, fitted};
use crate::report::logs::seconds;
use crate::report::reading::spinner;
use crate::report::{html, why as report};
use crate::series::why::{Budget, why};
use crate::text::duration;
use crate::verdict::Exit;
use crate::verdict::run_dir::RunDir;

/// Find the moment at which a failure in virtual time became inevitable
///
/// Branches the run at different times. Each branch has the run's past, but other faults and
/// another schedule from then on. Prints the short interval after which every branch fails, with
/// the faults, file operations and log lines in it, and plots the odds on the run's page.
#[derive(Args)]
#[command(after_help = "\
Examples:
  faultbench run --virtual --workload set --bug ack-before-commit --nemesis partition:leader
  faultbench why latest
  faultbench why latest --precision 5ms --runs 100

Exit codes:
  0    the interval is as short as --precision
  2    the runs or the time ran out first, or the failure never became inevitable
  254  the run did not fail, is not in virtual time, or does not repeat
  255  the harness failed")]
pub struct WhyArgs {
    /// A run's directory
    #[arg(value_name = "RUN", default_value = "latest")]
    run: PathBuf,

    /// How short the interval should be
    #[arg(long, default_value = "100ms", value_name = "TIME", value_parser = duration::parse)]
    precision: Duration,

    /// The most runs
    #[arg(long, default_value_t = 50, value_name = "N", value_parser = value_parser!(u16).range(2..))]
    runs: u16,

    /// Time limit for the search
    #[arg(long, alias = "within", default_value = "15m", value_name = "TIME",
          value_parser = duration::parse)]
    time_limit: Duration,

    #[command(flatten)]
    store: StoreDir,

    /// Number of runs at once [default: one per core]
    #[arg(long, short, value_name = "N", value_parser = jobs())]
    jobs: Option<usize>,

    /// Print the result as JSON
    #[arg(long)]
    json: bool,

    /// Do not show progress
    #[arg(long, short)]
    quiet: bool,
}

pub fn main(args: &WhyArgs) -> CommandResult {
    let named = RunDir::named(&args.run, &args.store);
    // Resolve `latest` first, because another run may move the link.
    let run = named.path().canonicalize().map_err(|error| {
        let run = args.run.display();
        Failure::usage(format!(
            "{run}: {error}; give the directory of a run, or latest"
        ))
    })?;
    let budget = Budget {
        runs: args.runs.into(),
        within: args
            .time_limit
            .min(Duration::from_millis(crate::plan::TIME_MS_MAX)),
        precision: args.precision,
        jobs: args.jobs,
    };
    let bar = if args.quiet {
        ProgressBar::hidden()
    } else {
        spinner("{spinner} {elapsed} {msg}")
    };
    let watch = |runs: usize, at_ns| match runs {
        0 => bar.set_message("repeating the run"),
        _ => bar.set_message(format!(
            "{}; branching at {}",
            counted(runs, "run"),
            seconds(at_ns)
        )),
    };
    let run = RunDir::open(&run);
    let found = why(&run, budget, &watch);
    bar.finish_and_clear();
    let found = found?;
    if let Err(error) = html::fill_section(&run.page(), "why", &report::section(&found)) {
        errln!(
            "faultbench: cannot update {}: {error}",
            run.page().display()
        );
    }
    super::print_either(&found, args.json, |found| fitted(&report::text(found)));
    Ok(if found.is_precise { Exit::Valid } else { Exit::Unknown })
}
