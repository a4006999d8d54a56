//! Notes what the victims of a fault are, and aims a repeated fault at the nodes that are that now.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::{FaultRecord, RETRY_PAUSE};
use crate::faults::node_states::NodeStates;
use crate::faults::past::Past;
use crate::faults::selector::NodeSelector;
use crate::plan::schedule::PlannedFault;
use crate::runner::RunContext;
use crate::topology::node::NodeId;

/// Returns what the nodes were when the injection `began`.
pub(super) fn note_begin(
    context: &RunContext,
    planned: &PlannedFault,
    record: &FaultRecord,
    began: Instant,
    past: &Mutex<Past>,
) -> NodeStates {
    let leader = match planned.fault.on.inner() {
        NodeSelector::Leader => record.nodes.first().copied(),
        _ => context.leadership.at(began),
    };
    for node in &record.stopped {
        context.leadership.note(*node, false);
    }
    past.lock().states(leader, context.time_ns(began))
}

/// For a fault that is due. One on the leader waits for an election, for up to half of its time.
pub(super) async fn aimed(
    context: &RunContext,
    planned: &PlannedFault,
    past: &Mutex<Past>,
) -> PlannedFault {
    let (victims, leaders) = (planned.nodes(), &context.leadership);
    if !planned.before.is_empty() && planned.can_move() {
        let half = Duration::from_millis(planned.end_ms.saturating_sub(planned.start_ms) / 2);
        let needs_leader = planned
            .before
            .leader
            .is_some_and(|it| victims.contains(&it))
            && victims.len() < context.topology.size();
        let due = Instant::now();
        while needs_leader && leaders.is_vacant() && due.elapsed() + RETRY_PAUSE < half {
            leaders.ask_soon();
            if !context.stop.sleep_until(Instant::now() + RETRY_PAUSE).await {
                break;
            }
        }
        let (mut past, moment) = (past.lock(), Instant::now());
        let now = past.states(leaders.at(moment), context.time_ns(moment));
        let (fixed, states) = (fixed(context, planned), (&planned.before, &now));
        past.names
            .follow(&victims, fixed, states, &context.topology);
    }
    let past = past.lock();
    let renamed = planned.renamed(&|node| Some(past.names.of(node)));
    renamed.unwrap_or_else(|| planned.clone())
}

/// If these traded places, the run could harm more nodes, or more at once, than its plan does.
fn fixed(context: &RunContext, due: &PlannedFault) -> Vec<NodeId> {
    let is_active = |it: &PlannedFault| {
        (it.start_ms..it.latest_end_ms()).contains(&due.start_ms)
            && it.id != due.id
            && it.nodes().len() < context.topology.size()
    };
    let faults = context.plan.faults.iter();
    let holding = faults.filter(|it| !it.can_move() || is_active(it));
    holding.flat_map(PlannedFault::nodes).collect()
}
