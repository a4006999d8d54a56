//! `faultbench run`: tests a real cluster under faults.

use clap::Args;

use super::CommandResult;
use super::keep::KeepOption;
use super::options::{Offer, RunOptions};
use super::runs::{SeedOptions, Shown};
use super::series::OutputOptions;
use crate::report::progress;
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
}

impl Offer for RunArgs {
    fn offers(_: &str) -> bool {
        true
    }
}

pub fn main(args: &RunArgs) -> CommandResult {
    let mut options = args.output.options(progress::for_stderr);
    options.keeper = args.keep.keeper();
    let spec = args.source.spec()?.fitted(options.fabric.as_ref());
    args.seeds
        .run_spec(spec, options, &args.output.series, Shown::All)
}
