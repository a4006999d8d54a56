//! `faultbench compare`: runs the same workload and faults against several stores.

use std::fs;
use std::path::PathBuf;
use std::time::Instant;

use clap::Args;

use super::options::{PlanOptions, fresh_seed};
use super::run::{OutputOptions, check_installed};
use super::{CommandResult, Failure};
use crate::backend::execute::execute;
use crate::plan::Plan;
use crate::report::compare::{page, table};
use crate::report::progress;
use crate::series::compare::Row;
use crate::verdict::Exit;

/// Run several stores under the same workload and faults, and compare consistency and cost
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
    #[arg(required = true, value_name = "NAME|FILE", conflicts_with = "target")]
    targets: Vec<String>,

    #[command(flatten)]
    options: PlanOptions,

    /// Seed for all random choices [default: random]
    #[arg(long)]
    seed: Option<u64>,

    /// Write an HTML page with a chart to this file
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,

    #[command(flatten)]
    output: OutputOptions,
}

pub fn main(args: &CompareArgs) -> CommandResult {
    let started = Instant::now();
    let seed = args.seed.unwrap_or_else(fresh_seed);
    let excluded = args.options.excluded_faults(args.output.fabric);
    let plans = args
        .options
        .plans_to_compare(&args.targets, seed, &excluded)?;
    check_installed(&plans)?;
    let title = title(&plans[0], seed);
    let options = args.output.enter(&plans, started, progress::for_stderr)?;
    let (mut rows, mut exit) = (Vec::new(), Exit::Valid);
    for plan in plans {
        if !args.output.quiet {
            errln!("{}, seed {seed}", plan.setting.target_name());
        }
        let results = execute(plan, &options).map_err(Failure::harness)?;
        rows.push(Row::of(&results).map_err(Failure::harness)?);
        if !results.verdict.harness.ok() {
            exit = exit.worse(Exit::Harness);
        }
        if results.interrupted {
            exit = exit.worse(Exit::Coverage);
            break;
        }
    }
    if let Some(path) = &args.html {
        let unwritten =
            |error| Failure::harness(format!("cannot write {}: {error}", path.display()));
        fs::write(path, page::page(&title, &rows)).map_err(unwritten)?;
    }
    super::print_either(&rows, args.output.json, |rows| table(rows));
    Ok(exit)
}

fn title(plan: &Plan, seed: u64) -> String {
    let setting = &plan.setting;
    let faults: Vec<String> = setting.nemesis.iter().map(ToString::to_string).collect();
    let faults = if faults.is_empty() { "no faults".to_owned() } else { faults.join(", ") };
    format!("Workload {} under {faults}, seed {seed}", setting.workload)
}
