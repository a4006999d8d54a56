//! What a run with expiring keys adds to its history, so that the history alone can be judged.

use std::sync::Arc;
use std::time::Duration;

use faultbench_checkers::expiring::{
    self, AfterFaults, ClockSkew, PROMPT_NS_MAX, PUT_WITH_TTL, Tolerance,
};
use faultbench_workloads::key_value::TTL_S_MAX;
use serde_json::json;
use tokio::time::Instant;

use super::RunContext;
use super::worker::Worker;
use crate::plan::schedule::PlannedFault;

const RETRY_PAUSE: Duration = Duration::from_millis(250);
/// Outages may make the wait for expiry so many times as long.
const EXPIRY_WAITS_MAX: u32 = 3;

fn has_expiry(context: &RunContext) -> bool {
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

/// Waits until every key with a lifetime must be gone. Returns false if there is none, or if the
/// run is stopped.
pub(super) async fn outlast_keys(context: &Arc<RunContext>) -> bool {
    let answers = &context.answers;
    let serving = context
        .servers()
        .into_iter()
        .max_by_key(|it| answers.last_made_ns(*it));
    let Some(node) = serving.filter(|_| has_expiry(context) && answers.has_succeeded(PUT_WITH_TTL))
    else {
        return false;
    };
    let tolerance = context.system.expiry();
    let [late, prompt] =
        [tolerance.late_ns, PROMPT_NS_MAX].map(|ns| Duration::from_nanos(ns.unsigned_abs()));
    let wait = Duration::from_secs(TTL_S_MAX.into()) + late;
    let mut end = Instant::now() + wait;
    let last_end = Instant::now() + wait * EXPIRY_WAITS_MAX;
    let mut worker = Worker::new(node, context);
    while Instant::now() < end {
        // An outage can delay expiry, so the history must show one. Only the checker judges it.
        let asked = Instant::now();
        let served = worker.call(&context.workload.probe()).await;
        let is_outage = served.is_err() || asked.elapsed() > prompt;
        if is_outage && tolerance.after_faults != AfterFaults::OnTime {
            end = last_end.min(Instant::now() + wait);
        }
        if !context.stop.sleep_until(Instant::now() + RETRY_PAUSE).await {
            return false;
        }
    }
    true
}
