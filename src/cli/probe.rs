//! `faultbench probe`: a smoke test for a target.

use std::ops::ControlFlow;

use clap::Args;

use super::options::{TargetArgument, TargetOptions, fresh_seed};
use super::series::OutputOptions;
use super::{CommandResult, Failure};
use crate::backend::RunError;
use crate::backend::cluster::hosts::Hosts;
use crate::plan::Plan;
use crate::report;
use crate::runner::Silent;
use crate::series::{Job, Keep, probe};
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
  faultbench probe compose.yaml
  faultbench probe etcd --json

Exit codes: 0 all responses were correct, 1 responses contradict each other, 3 the store did not
serve, 4 no operation succeeded, 254 usage error, 255 the client does not work.")]
pub struct ProbeArgs {
    #[command(flatten)]
    target: TargetArgument,

    /// Probe only this workload [default: all that the target supports]
    #[arg(long, short, value_parser = super::typed::workload())]
    workload: Option<String>,

    #[command(flatten)]
    run: TargetOptions,

    #[command(flatten)]
    output: OutputOptions,
}

pub fn main(args: &ProbeArgs) -> CommandResult {
    let (options, output) = (
        args.output.options(|| Box::new(Silent)),
        &args.output.series,
    );
    let description = targets::describe(args.target.name()).map_err(Failure::usage)?;
    if !output.json {
        out!("{}", report::probe::roles(&description));
    }
    let spec = args.run.spec(args.target.name(), args.workload.clone());
    let plans = plans(args, spec.description()?.workloads)?;
    let mut series = output.start(&plans, options)?;
    if let Some(plan) = plans
        .first()
        .filter(|plan| targets::has_hosts(&plan.setting))
    {
        let hosts = Hosts::open(plan, &output.store).map_err(Failure::harness)?;
        hosts.drill().map_err(Failure::harness)?;
        if !output.json {
            outln!("hosts\n  {}", hosts.summary().join("\n  "));
        }
    }
    let mut worst = Exit::Valid;
    let mut all = Vec::new();
    let ending = series.each(plans.into_iter().map(Job::from), Keep::All, |judged| {
        let results = &judged.results;
        let probed = probe::read(results).map_err(RunError::Harness)?;
        if !output.json {
            out!("{}", report::probe::text(&probed, &results.verdict));
        }
        all.push(probed);
        worst = worst.worse(results.verdict.exit());
        // A cluster that failed to start would also fail for the next workload.
        Ok(results
            .times_ms
            .ready
            .map_or(ControlFlow::Break(()), |_| ControlFlow::Continue(())))
    })?;
    if output.json {
        super::print_json(&all);
    }
    Ok(ending.exit(worst))
}

fn plans(args: &ProbeArgs, supported: Vec<String>) -> Result<Vec<Plan>, Failure> {
    let workloads = match &args.workload {
        Some(workload) => vec![workload.clone()],
        None => supported,
    };
    let plan = |workload: String| {
        let setting = args
            .run
            .spec(args.target.name(), Some(workload))
            .setting(fresh_seed())?;
        probe::plan(setting).map_err(Failure::usage)
    };
    workloads.into_iter().map(plan).collect()
}
