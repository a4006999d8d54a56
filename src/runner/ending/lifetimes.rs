//! Waits for keys to expire before the final reads.

use std::sync::Arc;
use std::time::Duration;

use faultbench_checkers::expiring::{AfterFaults, PROMPT_NS_MAX, PUT_WITH_TTL};
use faultbench_workloads::key_value::TTL_S_MAX;
use tokio::time::Instant;

use crate::runner::RunContext;
use crate::runner::expiry::has_expiry;
use crate::runner::worker::Worker;

const RETRY_PAUSE: Duration = Duration::from_millis(250);
/// Outages may make the wait for expiry so many times as long.
const EXPIRY_WAITS_MAX: u32 = 3;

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
