//! Draws the calls of a plan.

use faultbench_workloads::{Call, Workload};
use proptest::strategy::{Strategy, ValueTree};

use super::{PlannedOp, Setting};
use crate::seed::Seed;

pub(super) fn draw_ops(setting: &Setting, workload: &dyn Workload) -> Vec<PlannedOp> {
    let seed = Seed(setting.seed);
    let draw = |n: u64| {
        let tree = workload.call(n).new_tree(&mut seed.runner("op", n));
        let call = tree
            .expect("workload generators use no filters, so they never reject")
            .current();
        paced(setting, n, call)
    };
    let count = setting.ops().min(workload.calls_max());
    (0..count).map(draw).collect()
}

/// Schedules the `n`th call of the load at the configured rate.
pub(super) fn paced(setting: &Setting, n: u64, call: Call) -> PlannedOp {
    PlannedOp {
        at_us: n * 1_000_000 / u64::from(setting.rate_per_s),
        by: None,
        call,
    }
}
