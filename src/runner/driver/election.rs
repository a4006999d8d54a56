//! Waits for the first election, so that the load begins with a leader that its clients know.
//!
//! Only a write shows that there is a leader, because followers may answer reads. These writes go
//! to a key that no workload uses, and are not in the history. None is made after the load has
//! begun: it could commit what a new leader must commit by itself.

use std::time::Duration;

use faultbench_workloads::{Call, Failure, Outcome};
use futures_util::future::join_all;
use tokio::time::{Instant, timeout};

use crate::runner::RunContext;
use crate::runner::client::Refusals;
use crate::runner::client::spare_keys::SpareKeys;
use crate::topology::node::NodeId;

const RETRY_PAUSE: Duration = Duration::from_millis(50);
/// Without a rule for refusals, failures are more likely a mistake in the target file.
const UNDECLARED_WAIT_MAX: Duration = Duration::from_secs(10);
/// A client program may have to start first.
const CALL_TIMEOUT_MIN: Duration = Duration::from_secs(2);

/// If no leader appears, the load begins anyway, and its history shows the store's responses.
pub(super) async fn wait(context: &RunContext) {
    let (plan, setting) = (&context.plan, &context.plan.setting);
    let is_probe =
        plan.end().makes_late_calls && plan.faults.is_empty() && setting.origin.is_none();
    let (within, nodes) = match context.system.refusals() {
        Refusals::Declared => (setting.recovery_deadline(), context.servers()),
        // A probe makes each call only once.
        Refusals::Undeclared if is_probe => (
            setting.recovery_deadline().min(UNDECLARED_WAIT_MAX),
            vec![context.first_server()],
        ),
        _ => return,
    };
    let call = match SpareKeys::of(&context.workload.examples()) {
        Some(keys) => keys.write(0, 1),
        None => context.workload.probe(),
    };
    // A call that is not in the history must change nothing that the checker looks at.
    if call.is_read() && !matches!(call, Call::Watch { .. }) || call.f() == "write" {
        let deadline = Instant::now() + within;
        let waits = nodes.into_iter();
        join_all(waits.map(|node| until_served(context, node, &call, deadline))).await;
    }
}

/// A node may refuse only until there is a leader. If another node has served, the next call asks
/// this node again, so that the load begins where it can be served.
async fn until_served(context: &RunContext, node: NodeId, call: &Call, deadline: Instant) {
    let within = context.plan.setting.op_timeout().max(CALL_TIMEOUT_MIN);
    let mut has_seen_leader = false;
    loop {
        let mut client = context.system.connect(node);
        let is_unavailable = match timeout(within, client.call(call)).await {
            Ok(Outcome::Info(_) | Outcome::Fail(Failure::Unavailable(_))) | Err(_) => true,
            Ok(_) => false,
        };
        let next = Instant::now() + RETRY_PAUSE;
        let is_settled = !is_unavailable && (has_seen_leader || !client.has_left_own_node());
        if is_settled || next >= deadline || !context.stop.sleep_until(next).await {
            return;
        }
        has_seen_leader |= !is_unavailable;
    }
}
