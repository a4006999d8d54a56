//! `faultbench probe`: a smoke test for a target.

mod draft;
mod survey;
mod update;

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use clap::Args;

use super::options::{Offer, RunOptions, fresh_seed};
use super::series::OutputOptions;
use super::{CommandResult, Failure};
use crate::backend::RunError;
use crate::backend::cluster::hosts::Hosts;
use crate::plan::Plan;
use crate::report;
use crate::runner::Silent;
use crate::series::spec::RunSpec;
use crate::series::{Job, Keep, probe};
use crate::targets;
use crate::verdict::Exit;

const WORKLOAD_HELP: &str = "Probe only this workload [default: all that the target supports]";

/// Send one operation of each kind, without faults, and show the responses
///
/// Run this first when you write your own target file. It waits for the first election, writes and
/// reads through every node, and prints the lines that the file lacks: where the value is, and how
/// a missing key and a follower's refusal look. Then each workload that the target supports gets a
/// fresh cluster, and a single client sends its operations in order. Each rule of the file's
/// grammar is tried too, and those that never succeed are listed with their errors.
#[derive(Args)]
#[command(mut_arg("workload", |arg| arg.help(WORKLOAD_HELP)))]
#[command(after_help = "\
Examples:
  faultbench probe ./mystore.toml
  faultbench probe ./mystore.toml --update
  faultbench probe ./mystore.toml --workload register --op-timeout 5s
  faultbench probe compose.yaml
  faultbench probe etcd --json

Exit codes: 0 all responses were correct, 1 responses contradict each other, 2 a deadline was
missed on a busy machine, 3 the store did not serve, 4 an operation never succeeded or the target
file lacks lines, 254 usage error, 255 the client does not work.")]
pub struct ProbeArgs {
    #[command(flatten)]
    run: RunOptions<ProbeArgs>,

    /// Add the lines that the target file lacks, and correct a draft of a grammar. Comments stay
    #[arg(long)]
    update: bool,

    #[command(flatten)]
    output: OutputOptions,
}

impl Offer for ProbeArgs {
    const NEEDS_TARGET: bool = true;

    fn offers(option: &str) -> bool {
        [
            "workload",
            "target",
            "with",
            "reads",
            "binary",
            "upgrade-to",
            "image",
            "ids",
            "bug",
            "nodes",
            "op-timeout",
            "recovery-deadline",
        ]
        .contains(&option)
    }
}

pub fn main(args: &ProbeArgs) -> CommandResult {
    let (options, output) = (
        args.output.options(|| Box::new(Silent)),
        &args.output.series,
    );
    let spec = args.run.spec()?;
    let description = targets::describe(spec.target()).map_err(Failure::usage)?;
    if !output.json {
        out!("{}", report::probe::roles(&description));
    }
    if args.update {
        update::check_editable(spec.target()).map_err(Failure::usage)?;
    }
    let mut series = survey::start_series(output, &plans(&args.run)?, options)?;
    let mut learned = match survey::until_complete(args, &series)? {
        ControlFlow::Continue(learned) => learned,
        ControlFlow::Break(exit) => return Ok(exit),
    };
    let mut corrections = BTreeMap::new();
    if args.update {
        corrections = match draft::correct(args, &plans(&args.run)?, &series)? {
            ControlFlow::Continue(corrections) => corrections,
            ControlFlow::Break(exit) => return Ok(exit),
        };
    }
    // The file may have changed.
    let plans = plans(&args.run)?;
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
        let mut probed = probe::read(results).map_err(RunError::Harness)?;
        probed.target_file = learned.remove(&probed.workload);
        probed.draft = corrections.remove(&probed.workload);
        // A misread response explains a contradiction better than a lagging replica does.
        if probed
            .target_file
            .as_ref()
            .is_some_and(|file| file.is_incomplete || !file.notes.is_empty())
        {
            probed.weaker_promise = None;
        }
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

fn plans(options: &RunOptions<ProbeArgs>) -> Result<Vec<Plan>, Failure> {
    let given = options.spec()?;
    let workloads = match &given.workload {
        Some(workload) => vec![workload.clone()],
        None => given.description()?.workloads,
    };
    let plan = |workload: String| {
        let spec = RunSpec {
            workload: Some(workload),
            ..given.clone()
        };
        let setting = spec.setting(fresh_seed())?;
        probe::plan(setting).map_err(Failure::usage)
    };
    workloads.into_iter().map(plan).collect()
}
