//! Draws the calls of a plan.

use faultbench_workloads::{Call, Workload};
use proptest::strategy::{Strategy, ValueTree};

use super::{PlannedOp, Setting};
use crate::seed::Seed;

/// A workload may have nothing but reads.
const REDRAWS_MAX: u32 = 8;

pub(super) fn draw_ops(setting: &Setting, workload: &dyn Workload) -> Vec<PlannedOp> {
    let seed = Seed(setting.seed);
    let draw = |n: u64| {
        let call = |stream: &str| {
            let tree = workload.call(n).new_tree(&mut seed.runner(stream, n));
            tree.expect("workload generators use no filters, so they never reject")
                .current()
        };
        let mut op = paced(setting, n, call("op"));
        // A read leaves no node behind, and one of a large set costs as much as many updates.
        let is_in_burst = setting.bursts.iter().any(|it| it.at_ms * 1000 == op.at_us);
        for redraw in (0..REDRAWS_MAX).filter(|_| is_in_burst) {
            if !op.call.is_read() {
                break;
            }
            op.call = call(&format!("op of a burst {redraw}"));
        }
        op
    };
    let count = setting.ops().min(workload.calls_max());
    (0..count).map(draw).collect()
}

/// Schedules the `n`th call of the load at the configured rate.
pub(super) fn paced(setting: &Setting, n: u64, call: Call) -> PlannedOp {
    PlannedOp {
        at_us: setting.due_us(n),
        by: None,
        call,
    }
}
