//! `faultbench shrink`: minimizes the plan of a run that found a violation.

use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;

use super::series::{FabricArg, SeriesOptions, jobs};
use super::store_dir::StoreDir;
use super::{CommandResult, Failure};
use crate::backend::{Options, RunError};
use crate::report::layout::fitted;
use crate::report::shrinking::Searching;
use crate::report::{html, shrunk};
use crate::series::shrink::of_run::{self, ShrinkError, Shrunk};
use crate::series::{Keep, Series};
use crate::verdict::Exit;
use crate::verdict::results::Results;
use crate::verdict::run_dir::RunDir;
use crate::verdict::symptom::Named;

/// Find the smallest plan that reproduces a run's violation or liveness failure
///
/// If the failure is rare, first looks for a similar plan that fails more often. Then reruns the
/// target with fewer operations, faults and nodes, and with shorter and milder faults, as long as
/// the plan fails reliably. Finally, faultbench measures how often the smallest plan fails. Ctrl-C
/// stops the search and keeps the smallest plan found so far.
///
/// The plan is written to smallest.json in the run's directory.
#[derive(Args)]
#[command(after_help = "\
Examples:
  faultbench shrink latest
  faultbench shrink store/raft-set/20260101T120000Z-7 --time-limit 10m
  faultbench replay store/raft-set/20260101T120000Z-7/smallest.json
  faultbench run --workload set --bug ack-before-commit --nemesis partition:leader --shrink

Exit codes:
  0    a failing plan was found
  2    the anomaly did not show again, or time ran out first
  254  the run does not exist or has no violation
  255  the harness failed")]
pub struct ShrinkArgs {
    /// A run's directory
    #[arg(value_name = "RUN", default_value = "latest")]
    run: PathBuf,

    #[command(flatten)]
    symptom: SymptomOption,

    /// Time limit for the search
    #[arg(long, alias = "within", default_value = "3m", value_name = "TIME",
          value_parser = crate::text::duration::parse)]
    time_limit: Duration,

    #[command(flatten)]
    store: StoreDir,

    /// How packets travel between nodes [default: same as for `faultbench run`]
    #[arg(
        long = "network-mode",
        alias = "fabric",
        value_enum,
        value_name = "KIND"
    )]
    fabric: Option<FabricArg>,

    /// Number of runs at once [default: two per core]
    #[arg(long, short, value_name = "N", value_parser = jobs())]
    jobs: Option<usize>,

    /// Print the result as JSON
    #[arg(long)]
    json: bool,

    /// Do not show progress
    #[arg(long, short)]
    quiet: bool,
}

#[derive(Args)]
pub(super) struct SymptomOption {
    /// Which of the run's symptoms to reproduce, such as `crash` [default: the main one]
    #[arg(long, value_name = "SYMPTOM")]
    symptom: Option<String>,
}

impl SymptomOption {
    /// Its position among the run's symptoms.
    pub fn position(&self, run: &RunDir) -> Result<usize, Failure> {
        let Some(typed) = &self.symptom else {
            return Ok(0);
        };
        let all = Results::read(&run.results())
            .map_err(Failure::usage)?
            .symptoms;
        let named = Named::parse(std::slice::from_ref(typed)).unwrap_or_default();
        let exact = all.iter().position(|it| it.to_string() == *typed);
        exact
            .or(all.iter().position(|it| named.has(it)))
            .ok_or_else(|| {
                let all = Vec::from_iter(all.iter().map(ToString::to_string));
                Failure::usage(format!(
                    "--symptom: the run does not show {typed:?}, but {all:?}"
                ))
            })
    }
}

pub fn main(args: &ShrinkArgs) -> CommandResult {
    let run = RunDir::named(&args.run, &args.store);
    let how = Shrinking {
        symptom: args.symptom.position(&run)?,
        options: Options {
            fabric: args.fabric.map(FabricArg::choice),
            ..Options::default()
        },
        jobs: args.jobs,
        json: args.json,
        quiet: args.quiet,
    };
    how.shrink(run.path(), args.time_limit)
}

pub struct Shrinking {
    /// The position among the run's symptoms.
    pub symptom: usize,
    pub options: Options,
    pub jobs: Option<usize>,
    pub json: bool,
    pub quiet: bool,
}

impl Shrinking {
    /// For the runs of this series.
    pub fn after(series: &Series, output: &SeriesOptions) -> Shrinking {
        Shrinking {
            symptom: 0,
            options: series.options.clone(),
            jobs: output.jobs,
            json: output.json,
            quiet: output.quiet,
        }
    }

    /// Shrinks a run's plan and prints the result.
    pub fn shrink(&self, run: &Path, within: Duration) -> CommandResult {
        let shrunk = self.find(run, within)?;
        super::print_either(&shrunk, self.json, |shrunk| fitted(&shrunk::text(shrunk)));
        if shrunk.plan.setting.is_maelstrom() {
            // The smallest plan is saved, so a failure here does not change the result.
            match self.messages(&shrunk) {
                Ok(_) if self.json => {}
                Ok(messages) => out!("{messages}"),
                Err(Failure { message, .. }) => {
                    errln!("faultbench: cannot show the smallest plan's messages: {message}");
                }
            }
        }
        Ok(Exit::Valid)
    }

    /// Runs the smallest plan of Maelstrom nodes once more, and adds its messages to the page of
    /// the original run. Also returns them as text.
    fn messages(&self, shrunk: &Shrunk) -> Result<String, Failure> {
        let run = RunDir::open(Path::new(&shrunk.run));
        let options = Options {
            store: run.scratch(),
            ..Options::default()
        };
        let (plan, mut text) = (shrunk.plan.clone(), String::new());
        let mut series = Series::of_workers(&plan, options, 1)?;
        let ran = series.each([plan.into()].into_iter(), Keep::All, |judged| {
            let added = html::messages::add_smallest(&run, &judged.results);
            text = added.map_err(|error| RunError::Harness(error.to_string()))?;
            Ok(ControlFlow::Continue(()))
        });
        // The next search removes whatever is left.
        let _ = std::fs::remove_dir_all(run.scratch());
        Ok(ran.map(|_| text)?)
    }

    /// Shrinks a run's plan, then updates the run's report page. Does not print the result.
    pub fn find(&self, run: &Path, within: Duration) -> Result<Shrunk, ShrinkError> {
        let missing = |error| {
            let run = run.display();
            ShrinkError::Unfit(format!(
                "{run}: {error}; give the directory of a run, or latest"
            ))
        };
        // Resolve `latest` first, because the next run will move the link.
        let run = RunDir::open(&run.canonicalize().map_err(missing)?);
        let searching = Searching::begin(self.quiet);
        let shrunk = of_run::shrink_symptom(
            &run,
            self.symptom,
            within,
            &self.options,
            self.jobs,
            &searching,
        );
        drop(searching);
        let shrunk = shrunk?;
        // The page and the text for an issue are about the main symptom.
        if self.symptom > 0 {
            return Ok(shrunk);
        }
        crate::report::issue::note_smallest(&run, &shrunk);
        let page = run.page();
        if let Err(error) = html::add_smallest(&page, &shrunk::section(&shrunk)) {
            let page = page.display();
            errln!("faultbench: cannot update {page} with the smallest plan: {error}");
        }
        Ok(shrunk)
    }
}

impl From<ShrinkError> for Failure {
    fn from(error: ShrinkError) -> Failure {
        Failure {
            exit: match error {
                ShrinkError::Unfit(_) => Exit::Usage,
                ShrinkError::Rare { .. } | ShrinkError::TooSoon { .. } => Exit::Unknown,
                ShrinkError::Broken(_) => Exit::Harness,
            },
            message: error.to_string(),
        }
    }
}
