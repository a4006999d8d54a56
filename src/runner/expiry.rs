//! What a run with expiring keys adds to its history, so that the history alone can be judged.

use faultbench_checkers::expiring::{self, ClockSkew, Tolerance};
use serde_json::json;
use tokio::time::Instant;

use super::RunContext;
use crate::plan::schedule::PlannedFault;

pub(super) fn has_expiry(context: &RunContext) -> bool {
    context.workload.claim().model == expiring::NAME
}

pub(super) fn record_tolerance(context: &RunContext) {
    if !has_expiry(context) {
        return;
    }
    let mut tolerance = context.system.expiry();
    // A crash state is tried after the run, so its node's clock is far ahead of its history.
    if context
        .plan
        .faults
        .iter()
        .any(|it| it.fault.effects().is_after_the_run())
    {
        tolerance.early_ns = None;
    }
    context
        .recorder
        .events()
        .write(Tolerance::EVENT, &json!(tolerance));
}

/// The offsets that are polled will not do, since they come late and can miss a strobe.
pub(super) fn record_skew(context: &RunContext, planned: &PlannedFault, since: Instant) {
    if let Some(skew) = planned
        .fault
        .action
        .clock_skew()
        .filter(|_| has_expiry(context))
    {
        let skew = ClockSkew {
            fault: planned.id.into(),
            since_ns: context.time_ns(since),
            offset_ns: skew.offset_ns,
            rate: skew.rate,
        };
        context
            .recorder
            .events()
            .write(ClockSkew::EVENT, &json!(skew));
    }
}
