//! `faultbench run`: tests a real cluster under faults.

use clap::Args;

use super::CommandResult;
use super::keep::KeepOption;
use super::options::{Offer, RunOptions};
use super::runs::{SeedOptions, Shown};
use super::series::OutputOptions;
use crate::backend::ProgressOf;
use crate::plan::program::Device;
use crate::report::progress;
use crate::runner::Silent;
use crate::verdict::Exit;

/// Start a cluster, run a workload while injecting faults, and check the history
///
/// Every node is a real process in its own network namespace. No process outlives the run.
#[derive(Args)]
#[command(after_help = format!("\
Examples:
  faultbench run --workload bank --nemesis partition
  faultbench run --workload set --nemesis partition:leader,kill:all --overlap
  faultbench run --workload register --nemesis pause --bug stale-reads --runs 20 --seed 1
  faultbench run --workload register --nemesis partition --consistency pram,causal
  faultbench run --target etcd --workload lock --nemesis pause --virtual --seed 1
  faultbench run --workload set --nemesis all --seeds 1..1000 --until-fails --shrink
  faultbench run --target redis-sentinel -- pytest tests/failover

{}", Exit::help()))]
pub struct RunArgs {
    #[command(flatten)]
    source: RunOptions<RunArgs>,

    #[command(flatten)]
    seeds: SeedOptions,

    #[command(flatten)]
    output: OutputOptions,

    #[command(flatten)]
    keep: KeepOption,

    /// With a test program: start the nodes without a virtual `disk`, a fake `clock` or the `relay`
    /// for faults on requests
    #[arg(
        long,
        value_name = "DEVICE",
        value_delimiter = ',',
        requires = "program"
    )]
    without: Vec<Device>,

    /// A test program to run in place of a workload. It asks for faults with `faultbench fault`
    #[arg(last = true, value_name = "PROGRAM",
          conflicts_with_all = ["workload", "plan", "model", "consistency", "shrink"])]
    program: Vec<String>,
}

impl Offer for RunArgs {
    fn offers(_: &str) -> bool {
        true
    }
}

pub fn main(args: &RunArgs) -> CommandResult {
    // The program has the terminal.
    let progress: ProgressOf =
        if args.program.is_empty() { progress::for_stderr } else { || Box::new(Silent) };
    let mut options = args.output.options(progress);
    options.keeper = args.keep.keeper();
    let mut spec = args.source.spec()?;
    spec.program.clone_from(&args.program);
    spec.without.clone_from(&args.without);
    let spec = spec.fitted(options.fabric.as_ref());
    args.seeds
        .run_spec(spec, options, &args.output.series, Shown::All)
}
