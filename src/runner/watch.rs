//! Polls the nodes for leadership and clock offsets, and records changes in the history.

use std::sync::Arc;
use std::time::Duration;

use faultbench_checkers::Value;
use faultbench_checkers::history::events::{CLOCK, LEADER};
use futures_util::FutureExt;
use tokio::task::JoinSet;

use super::RunContext;
use crate::faults::testbed::{Leaders, Testbed};
use crate::topology::node::NodeId;

/// Polls for the leader that are further apart than this are brought forward around a fault.
pub(super) const LEADER_PAUSE_MIN: Duration = Duration::from_millis(250);
const CLOCKS_EVERY: Duration = Duration::from_millis(100);
/// The smallest change in a clock's offset that gets recorded.
const CLOCK_CHANGE_NS: u64 = 1_000_000;

/// Starts the polling tasks. They stop when the returned set is dropped.
pub fn begin(context: &Arc<RunContext>) -> JoinSet<()> {
    let mut watches = JoinSet::new();
    let Some(testbed) = &context.testbed else {
        return watches;
    };
    if let Some(every) = testbed.leaders().and_then(Leaders::polled_every) {
        for node in context.topology.leading().nodes() {
            let (context, testbed) = (Arc::clone(context), Arc::clone(testbed));
            let watch = async move { leadership(&context, &*testbed, node, every).await };
            watches.spawn(watch.boxed());
        }
    }
    if testbed
        .clocks()
        .is_ok_and(|clocks| !clocks.ahead().is_empty())
    {
        let (context, testbed) = (Arc::clone(context), Arc::clone(testbed));
        let watch = async move { clocks(&context, &*testbed).await };
        watches.spawn(watch.boxed());
    }
    watches
}

async fn leadership(context: &RunContext, testbed: &dyn Testbed, node: NodeId, every: Duration) {
    let (mut led, mut wishes) = (false, context.leadership.wishes());
    while let Some(leaders) = testbed.leaders() {
        let leads = leaders.leads(node).await;
        context.leadership.note(node, leads);
        if leads != led {
            let value = Value::Map(vec![
                (
                    Value::keyword("node"),
                    Value::str(&context.topology.name(node)),
                ),
                (Value::keyword("leads"), Value::Bool(leads)),
            ]);
            context.record_event(LEADER, value);
            led = leads;
        }
        tokio::time::sleep(every.min(LEADER_PAUSE_MIN)).await;
        if every > LEADER_PAUSE_MIN {
            let _ = tokio::time::timeout(every - LEADER_PAUSE_MIN, wishes.changed()).await;
        }
    }
}

async fn clocks(context: &RunContext, testbed: &dyn Testbed) {
    let mut noted = vec![0; context.topology.size()];
    while let Ok(clocks) = testbed.clocks() {
        let mut ahead = clocks.ahead();
        ahead.truncate(noted.len());
        let moved = |(now, then): (&i64, &i64)| now.abs_diff(*then) >= CLOCK_CHANGE_NS;
        if ahead.iter().zip(&noted).any(moved) {
            let nodes = context.topology.nodes().zip(&ahead);
            let entry = |(node, ns): (NodeId, &i64)| {
                (Value::str(&context.topology.name(node)), (*ns).into())
            };
            context.record_event(CLOCK, Value::Map(nodes.map(entry).collect()));
            noted = ahead;
        }
        tokio::time::sleep(CLOCKS_EVERY).await;
    }
}
