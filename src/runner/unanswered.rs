//! Repeats the operations of a grammar whose outcome was unknown.
//!
//! A fault explains a missing response only while it lasts. The checker judges nothing in a group
//! after such a repeat, so they come last.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use faultbench_workloads::Call;
use faultbench_workloads::grammar::GrammarCall;
use tokio::time::{Instant, sleep};

use super::steps::StepOutcome;
use super::worker::Worker;
use super::{RunContext, RunFacts};
use crate::topology::node::NodeId;

const REPEATS_MAX: usize = 200;
const RETRY_PAUSE: Duration = Duration::from_millis(500);

pub(super) async fn repeat(context: &Arc<RunContext>, facts: &mut RunFacts) -> StepOutcome {
    let unknown = context
        .groups
        .as_ref()
        .map(|it| it.unknown())
        .unwrap_or_default();
    let mut workers = BTreeMap::new();
    for (node, operation) in unknown.into_iter().take(REPEATS_MAX) {
        if context.stop.is_requested() || context.disk_report(node).may_refuse_to_run() {
            continue;
        }
        let worker = workers
            .entry(node)
            .or_insert_with(|| Worker::new(node, context));
        let group = operation.group;
        let call = Call::from(GrammarCall::Op(operation));
        let deadline = Instant::now() + context.plan.setting.recovery_deadline();

        while let Some(why) = worker.why_unknown(&call, deadline).await {
            if is_served_elsewhere(context, node, &call).await {
                break;
            } else if Instant::now() + RETRY_PAUSE >= deadline {
                let (f, node) = (call.f(), context.topology.name(node));
                facts.unanswered = Some(f.to_owned());
                return StepOutcome::of([why.as_problem(&format!(
                    "after the faults, {node} still gave no response to `{f}` on the key group \
                     {group} within --recovery-deadline"
                ))]);
            }
            sleep(RETRY_PAUSE).await;
        }
    }
    StepOutcome::Done
}

/// A node that has become a replica may fail in the middle of a transaction.
async fn is_served_elsewhere(context: &Arc<RunContext>, own: NodeId, call: &Call) -> bool {
    for node in context.servers() {
        if node != own && Worker::new(node, context).call(call).await.is_ok() {
            return true;
        }
    }
    false
}
