//! `faultbench compare`: runs the same workload and faults against several stores.

use std::ops::ControlFlow;
use std::path::PathBuf;

use clap::Args;

use super::options::{Offer, RunOptions, fresh_seed};
use super::series::OutputOptions;
use super::{CommandResult, Failure};
use crate::backend::RunError;
use crate::plan::Plan;
use crate::report::compare::{page, table};
use crate::report::progress;
use crate::series::compare::Row;
use crate::series::spec::RunSpec;
use crate::series::{Job, Keep};
use crate::targets::typed;
use crate::text::file::replace;
use crate::verdict::Exit;

/// Compare the consistency and cost of several stores under the same faults
///
/// Each store is checked against the consistency models available for the workload, regardless of
/// what the store promises. The table shows the strongest model that held, along with read
/// staleness, availability and latency. Availability and latency are reported for three situations:
/// without faults, under faults, and on the minority side of a partition.
#[derive(Args)]
#[command(after_help = "\
Examples:
  faultbench compare raft quorum causal primary-replica --nemesis partition
  faultbench compare etcd redis-sentinel --workload register --nemesis partition:leader --nodes 3
  faultbench compare raft ./mystore.toml --network wan --json
  faultbench compare raft causal --nemesis partition --html compared.html

Exit codes: 0 all stores were compared, 4 interrupted, 254 usage error, 255 the harness failed.
A consistency violation does not affect the exit code.")]
pub struct CompareArgs {
    /// The stores to compare: names from `faultbench list targets`, or paths of target files
    #[arg(required_unless_present = "target", value_name = "NAME|FILE", value_parser = typed)]
    targets: Vec<String>,

    /// The same as the argument NAME|FILE; may be repeated
    #[arg(long, short, visible_alias = "compose", value_name = "NAME|FILE", value_parser = typed)]
    target: Vec<String>,

    #[command(flatten)]
    options: RunOptions<CompareArgs>,

    /// Seed for all random choices [default: random]
    #[arg(long)]
    seed: Option<u64>,

    /// Write an HTML page with a chart to this file
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,

    #[command(flatten)]
    output: OutputOptions,
}

impl Offer for CompareArgs {
    fn offers(option: &str) -> bool {
        !["target", "plan"].contains(&option)
    }
}

pub fn main(args: &CompareArgs) -> CommandResult {
    let (options, output) = (
        args.output.options(progress::for_stderr),
        &args.output.series,
    );
    let seed = args.seed.unwrap_or_else(fresh_seed);
    let mut spec = args.options.spec()?;
    // Which faults work depends only on the backend, and every backend can run the default target.
    spec.excluded = RunSpec {
        workload: None,
        ..spec.clone()
    }
    .fitted(options.fabric.as_ref())
    .excluded;
    let targets = [&args.targets[..], &args.target].concat();
    let plans = spec.plans_to_compare(&targets, seed)?;
    let title = title(&plans[0], seed);
    let mut series = output.start(&plans, options)?;
    let jobs = plans.into_iter().map(|plan| {
        if !output.quiet {
            errln!("{}, seed {seed}", plan.setting.target_name());
        }
        Job::from(plan)
    });
    let (mut rows, mut exit) = (Vec::new(), Exit::Valid);
    let ending = series.each(jobs, Keep::All, |judged| {
        let results = &judged.results;
        rows.push(Row::of(results).map_err(RunError::Harness)?);
        if let Some(run) = results
            .virtual_time
            .as_ref()
            .filter(|run| run.repeatable.is_some())
        {
            errln!("{}: {run}", results.setting.target_name());
        }
        if !results.verdict.harness.ok() {
            exit = Exit::Harness;
        }
        Ok(ControlFlow::Continue(()))
    })?;
    if let Some(path) = &args.html {
        let unwritten =
            |error| Failure::harness(format!("cannot write {}: {error}", path.display()));
        replace(path, page::page(&title, &rows)).map_err(unwritten)?;
    }
    super::print_either(&rows, output.json, |rows| table(rows));
    Ok(ending.exit(exit))
}

fn title(plan: &Plan, seed: u64) -> String {
    let setting = &plan.setting;
    let faults: Vec<String> = setting.nemesis.iter().map(ToString::to_string).collect();
    let faults = if faults.is_empty() { "no faults".to_owned() } else { faults.join(", ") };
    format!("Workload {} under {faults}, seed {seed}", setting.workload)
}
