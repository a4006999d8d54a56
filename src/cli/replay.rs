//! `faultbench replay`: runs a plan again.

use std::path::PathBuf;
use std::time::Instant;

use clap::Args;

use super::options::VirtualOptions;
use super::run::{OutputOptions, Series};
use super::{CommandResult, Failure, sim};
use crate::plan::Plan;
use crate::verdict::run_dir::RunDir;

/// Repeat an earlier run with the same schedule of operations and faults
///
/// Process scheduling is not part of the plan, so results can differ between runs. Use --times to
/// see how often a result reproduces. A run in virtual time repeats exactly.
#[derive(Args)]
#[command(after_help = "\
Examples:
  faultbench replay store/latest
  faultbench replay store/raft-bank/20260101T120000Z-7 --times 10
  faultbench replay store/latest --virtual --kernel-seed 3
  faultbench replay plan.json")]
pub struct ReplayArgs {
    /// A run directory, or a plan file
    #[arg(value_name = "RUN")]
    run: PathBuf,

    /// Run the plan this many times
    #[arg(long, default_value_t = 1, value_name = "N")]
    times: usize,

    #[command(flatten)]
    virtual_time: VirtualOptions,

    #[command(flatten)]
    output: OutputOptions,
}

pub fn main(args: ReplayArgs) -> CommandResult {
    let started = Instant::now();
    let path = if args.run.is_dir() { RunDir::open(&args.run).plan() } else { args.run };
    let is_maelstrom = crate::backend::maelstrom::adopt_names(&path);
    let mut plan = Plan::load(&path).map_err(Failure::usage)?;
    if is_maelstrom {
        if args.virtual_time.are_given() {
            return Err(Failure::usage(
                "Maelstrom nodes cannot run in virtual time; omit --virtual and its options",
            ));
        }
        return super::maelstrom::replay(&plan, args.times, &args.output);
    }
    if args.virtual_time.are_given() {
        // The original options would not reproduce this run.
        plan.setting.asked.clear();
        plan = args.virtual_time.apply(plan)?;
    }
    if plan.setting.simulated {
        return sim::replay(&plan, &args.output);
    }
    let mut plans = std::iter::repeat_n(plan, args.times).map(Ok);
    Series::default().carry_out(&mut plans, &args.output, started)
}
