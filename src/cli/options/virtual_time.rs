//! The options that select virtual time.

use clap::Args;

use crate::cli::Failure;
use crate::plan::Plan;
use crate::plan::virtual_time::UNSUPPORTED;

#[derive(Args, Clone, Copy)]
pub struct VirtualOptions {
    /// Run in virtual time, inside a user-mode Linux. The same seed then gives the same history,
    /// byte for byte
    #[arg(long = "virtual")]
    is_virtual: bool,

    /// Seed for scheduling and random numbers in virtual time; implies --virtual [default: the
    /// run's seed]
    #[arg(long, value_name = "N")]
    kernel_seed: Option<u64>,
}

impl VirtualOptions {
    pub fn are_given(self) -> bool {
        self.is_virtual || self.kernel_seed.is_some()
    }

    /// Whether a recorded argument is one of these options.
    pub fn includes(argument: &str) -> bool {
        argument == "--virtual" || argument.starts_with("--kernel-seed=")
    }

    /// Switches the plan to virtual time if these options request it.
    pub fn apply(self, mut plan: Plan) -> Result<Plan, Failure> {
        if !self.are_given() {
            return Ok(plan);
        }
        let mut families = plan.faults.iter().map(|planned| planned.fault.family());
        if let Some(family) = families.find(|family| UNSUPPORTED.contains(family)) {
            return Err(Failure::usage(format!(
                "the {family} fault does not work with --virtual, because computing takes no \
                 virtual time; use the pause fault instead"
            )));
        }
        plan.setting.simulated = false;
        let virtual_time = plan.setting.virtual_time.get_or_insert_default();
        virtual_time.kernel_seed = self.kernel_seed.or(virtual_time.kernel_seed);
        Ok(plan)
    }
}
