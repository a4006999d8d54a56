//! `faultbench probe`: a smoke test for a target.

use std::time::Instant;

use clap::Args;

use super::options::{TargetOptions, fresh_seed};
use super::run::{OutputOptions, check_installed};
use super::{CommandResult, Failure};
use crate::backend::cluster::hosts::Hosts;
use crate::backend::execute::execute;
use crate::plan::Plan;
use crate::report;
use crate::series::probe;
use crate::targets;
use crate::verdict::Exit;

/// Send one operation of each kind, without faults, and show the responses
///
/// Each workload that the target supports gets a fresh cluster, and a single client sends the
/// operations in order. Run this first when you write your own target file.
#[derive(Args)]
#[command(after_help = "\
Examples:
  faultbench probe ./mystore.toml
  faultbench probe ./mystore.toml --workload register --op-timeout 5s
  faultbench probe etcd --json

Exit codes: 0 all responses were correct, 1 responses contradict each other, 3 the store did not
serve, 4 no operation succeeded, 254 usage error, 255 the client does not work.")]
pub struct ProbeArgs {
    /// The system under test: a name from `faultbench list targets`, or the path of a target file
    #[arg(value_name = "NAME|FILE")]
    target: String,

    /// Probe only this workload [default: all that the target supports]
    #[arg(long, short, value_parser = super::typed::workload())]
    workload: Option<String>,

    #[command(flatten)]
    run: TargetOptions,

    #[command(flatten)]
    output: OutputOptions,
}

pub fn main(args: &ProbeArgs) -> CommandResult {
    let started = Instant::now();
    let plans = plans(args)?;
    check_installed(&plans)?;
    let options = args
        .output
        .enter(&plans, started, || Box::new(report::progress::Silent))?;
    if let Some(plan) = plans
        .first()
        .filter(|plan| targets::has_hosts(&plan.setting))
    {
        let hosts = Hosts::open(plan, &options.store).map_err(Failure::harness)?;
        hosts.drill().map_err(Failure::harness)?;
        if !args.output.json {
            outln!("hosts\n  {}", hosts.summary().join("\n  "));
        }
    }
    let mut worst = Exit::Valid;
    let mut all = Vec::new();
    for plan in plans {
        let results = execute(plan, &options).map_err(Failure::harness)?;
        let probed = probe::read(&results).map_err(Failure::harness)?;
        if !args.output.json {
            out!("{}", report::probe::text(&probed, &results.verdict));
        }
        all.push(probed);
        worst = worst.worse(results.verdict.exit());
        // A cluster that failed to start would also fail for the next workload.
        if results.interrupted || results.times_ms.ready.is_none() {
            break;
        }
    }
    if args.output.json {
        super::print_json(&all);
    }
    Ok(worst)
}

fn plans(args: &ProbeArgs) -> Result<Vec<Plan>, Failure> {
    let description = targets::describe(&args.target).map_err(Failure::usage)?;
    let workloads = match &args.workload {
        Some(workload) => vec![workload.clone()],
        None => description.workloads,
    };
    let plan = |workload: String| {
        let setting = args.run.setting(&args.target, &workload, fresh_seed())?;
        probe::plan(setting).map_err(Failure::usage)
    };
    workloads.into_iter().map(plan).collect()
}
