//! `faultbench plan`: prints what a run would do.

use std::io::{self, BufWriter};

use clap::Args;

use super::options::{Offer, RunOptions, fresh_seed};
use super::{CommandResult, Failure};
use crate::plan::Plan;
use crate::series::spec::RunSpec;
use crate::verdict::Exit;

/// Print a run's plan as JSON: its operations and faults, with their times
///
/// The same options and seed give the same plan, byte for byte. `faultbench replay FILE` runs it.
#[derive(Args)]
#[command(after_help = "\
Examples:
  faultbench plan --workload bank --nemesis partition --seed 7 > plan.json
  faultbench replay plan.json")]
pub struct PlanArgs {
    #[command(flatten)]
    options: RunOptions<PlanArgs>,

    /// Seed for all random choices [default: random]
    #[arg(long)]
    seed: Option<u64>,
}

impl Offer for PlanArgs {
    fn offers(option: &str) -> bool {
        option != "plan"
    }
}

pub fn main(args: &PlanArgs) -> CommandResult {
    let seed = args.seed.unwrap_or_else(fresh_seed);
    let plan = plan(args.options.spec()?, seed)?;
    match plan.write(BufWriter::new(io::stdout().lock())) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
            Err(Failure::harness(format!("cannot write the plan: {error}")))
        }
        _ => Ok(Exit::Valid),
    }
}

#[cfg(can_run)]
fn plan(spec: RunSpec, seed: u64) -> Result<Plan, Failure> {
    let plan = spec.fitted(None).plan(seed)?;
    crate::backend::check_faults(&plan)?;
    Ok(plan)
}

/// This build has no backends, and cannot know which host will run the plan.
#[cfg(not(can_run))]
fn plan(mut spec: RunSpec, seed: u64) -> Result<Plan, Failure> {
    if spec.virtual_time.is_some() {
        spec.excluded = crate::plan::virtual_time::UNSUPPORTED.to_vec();
    }
    Ok(spec.plan(seed)?)
}
