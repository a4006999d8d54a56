//! `faultbench shrink`: minimizes the plan of a run that found a violation.

use std::path::{Path, PathBuf};
use std::thread::available_parallelism;
use std::time::Duration;

use clap::Args;

use super::fabric::{FabricArg, enter_sandbox};
use super::store_dir::StoreDir;
use super::{CommandResult, Failure};
use crate::backend::maelstrom;
use crate::common::log;
use crate::plan::Plan;
use crate::report::html;
use crate::report::layout::fitted;
use crate::report::shrinking::Searching;
use crate::report::shrunk;
use crate::series::shrink::of_run::{self, ShrinkError, Shrunk};
use crate::series::shrink::reruns::Settings;
use crate::verdict::Exit;
use crate::verdict::run_dir::RunDir;

/// Several runs can share a core, because a run with a small plan is mostly idle.
const RUNS_PER_CORE: usize = 2;

/// Find the smallest plan that reproduces a run's violation or liveness failure
///
/// Reruns the target with fewer operations, faults and nodes, and with shorter and milder faults.
/// Timing varies between runs, so each candidate plan is repeated to test whether it fails
/// reliably. Finally, faultbench measures how often the smallest plan fails. Ctrl-C stops the
/// search and keeps the smallest plan found so far.
///
/// The plan is written to smallest.json in the run's directory.
#[derive(Args)]
#[command(after_help = "\
Examples:
  faultbench shrink latest
  faultbench shrink store/raft-set/20260101T120000Z-7 --within 10m
  faultbench replay store/raft-set/20260101T120000Z-7/smallest.json
  faultbench run --workload set --bug ack-before-commit --nemesis partition:leader --shrink

Exit codes:
  0    a smaller plan was found
  2    the anomaly did not reproduce reliably, or time ran out first
  254  the run does not exist or has no violation
  255  the harness failed")]
pub struct ShrinkArgs {
    /// A run's directory, or `latest`
    #[arg(value_name = "RUN")]
    run: PathBuf,

    /// Time limit for the search
    #[arg(long, default_value = "3m", value_name = "TIME",
          value_parser = crate::common::duration::parse)]
    within: Duration,

    #[command(flatten)]
    store: StoreDir,

    /// The network fabric between nodes [default: same as for `faultbench run`]
    #[arg(long, value_enum, value_name = "KIND")]
    fabric: Option<FabricArg>,

    /// Print the result as JSON
    #[arg(long)]
    json: bool,

    /// Do not show progress
    #[arg(long, short)]
    quiet: bool,
}

pub fn main(args: &ShrinkArgs) -> CommandResult {
    let run = RunDir::named(&args.run, &args.store);
    // Maelstrom nodes need no namespaces.
    let fallback = maelstrom::adopt_names(&run.plan()).then_some(FabricArg::Loopback);
    if !Plan::load(&run.plan()).is_ok_and(|plan| plan.setting.is_deterministic()) {
        // The sandbox stops all child processes when this process exits or is killed.
        enter_sandbox(args.fabric.or(fallback))?;
        log::init(0);
    }
    let how = ShrinkOptions {
        fabric: args.fabric,
        json: args.json,
        quiet: args.quiet,
    };
    how.shrink(run.path(), args.within)
}

pub struct ShrinkOptions {
    pub fabric: Option<FabricArg>,
    pub json: bool,
    pub quiet: bool,
}

impl ShrinkOptions {
    /// Shrinks a run's plan and prints the result. For a run in real time, the caller must already
    /// have entered the sandbox.
    pub fn shrink(&self, run: &Path, within: Duration) -> CommandResult {
        let shrunk = self.find(run, within)?;
        super::print_either(&shrunk, self.json, |shrunk| fitted(&shrunk::text(shrunk)));
        if shrunk.plan.setting.target == maelstrom::TARGET {
            let messages = maelstrom::show_smallest(&shrunk.plan, Path::new(&shrunk.run));
            let messages = messages.map_err(Failure::harness)?;
            if !self.json {
                out!("{messages}");
            }
        }
        Ok(Exit::Valid)
    }

    /// Shrinks a run's plan, then updates the run's report page. Does not print the result.
    pub fn find(&self, run: &Path, within: Duration) -> Result<Shrunk, Failure> {
        let missing = |error| {
            let run = run.display();
            Failure::usage(format!(
                "{run}: {error}; give the directory of a run, or latest"
            ))
        };
        // Resolve `latest` first, because the next run will move the link.
        let run = RunDir::open(&run.canonicalize().map_err(missing)?);
        if Plan::load(&run.plan()).is_ok_and(|plan| crate::targets::has_hosts(&plan.setting)) {
            return Err(Failure::usage(
                "cannot shrink a run on existing hosts, because shrinking needs many clusters at \
                 once; use `faultbench fixture` to minimize the history",
            ));
        }
        let settings = Settings {
            at_once: RUNS_PER_CORE * available_parallelism().map_or(1, usize::from),
            args: Vec::from_iter(self.fabric.map(FabricArg::flag)),
            scratch: run.path().join("shrinking"),
        };
        let searching = Searching::begin(self.quiet);
        let shrunk = of_run::shrink(&run, within, settings, &searching);
        drop(searching);
        let shrunk = shrunk.map_err(|error| Failure {
            exit: match error {
                ShrinkError::Unfit(_) => Exit::Usage,
                ShrinkError::Rare { .. } | ShrinkError::TooSoon { .. } => Exit::Unknown,
                ShrinkError::Broken(_) => Exit::Harness,
            },
            message: error.to_string(),
        })?;
        let page = run.page();
        if let Err(error) = html::add_smallest(&page, &shrunk::section(&shrunk)) {
            let page = page.display();
            tracing::warn!("cannot update {page} with the smallest plan: {error}");
        }
        Ok(shrunk)
    }
}
