//! Measures how long a connected majority serves nothing while a fault keeps the other nodes away.

use std::time::Duration;

use tokio::time::Instant;

use super::record::{FaultRecord, Silence};
use crate::faults::Outage;
use crate::faults::link::Link;
use crate::faults::selector::{SelectedNodes, cut_off_by};
use crate::plan::schedule::PlannedFault;
use crate::runner::RunContext;
use crate::runner::overload::{CpuMeter, Part, stall, with_longest_stall};
use crate::topology::Topology;
use crate::topology::node::NodeId;

/// A response that comes so soon after a fault has begun may have been under way before it.
const IN_FLIGHT: Duration = Duration::from_millis(100);

/// The nodes that must go on serving under a fault that has begun.
pub(super) fn connected_in(
    all: &Topology,
    planned: &PlannedFault,
    record: &FaultRecord,
    selected: &SelectedNodes,
) -> Option<Vec<NodeId>> {
    if planned.fault.action.outage() != Outage::Links {
        return connected(all, &record.stopped, &[]);
    }
    let cut = &selected.links;
    connected(all, &cut_off_by(all, |link| cut.contains(&link)), cut)
}

/// `None` unless a minority is away altogether, since a node that some of its peers still hear has
/// not failed.
fn connected(all: &Topology, away: &[NodeId], cut: &[Link]) -> Option<Vec<NodeId>> {
    let is_away = |node: &NodeId| away.contains(node);
    let is_cut = |from, to| cut.contains(&Link { from, to });
    let leaves_a_majority = |group: &Topology| {
        let (gone, left): (Vec<_>, Vec<_>) = group.nodes().partition(is_away);
        let is_isolated = |a: &NodeId| left.iter().all(|b| is_cut(*a, *b) && is_cut(*b, *a));
        group.votes_of(&gone) <= group.minority()
            && (cut.is_empty() || gone.iter().all(is_isolated))
    };
    let spares_the_rest = cut.iter().all(|it| is_away(&it.from) || is_away(&it.to));
    if away.is_empty() || !spares_the_rest || !all.groups().iter().all(leaves_a_majority) {
        return None;
    }
    Some(all.nodes().filter(|it| !is_away(it)).collect())
}

/// Watches the clients of the `connected` nodes while a fault `lasts`.
pub(super) async fn watch(
    context: &RunContext,
    connected: Option<Vec<NodeId>>,
    fault_ns: i64,
    lasts: impl Future<Output = ()>,
) -> Option<Silence> {
    let Some((connected, promised)) = connected.zip(context.system.failover_time()) else {
        lasts.await;
        return None;
    };
    let meter = CpuMeter::start(&*context.system, &context.topology);
    let (began, mut longest) = (Instant::now(), fault_ns..fault_ns);
    let mut measure = || {
        let servers = context.topology.servers();
        let asked = servers.filter(|it| connected.contains(it));
        // What a node that is cut off still answers is no service of the majority.
        let served = asked
            .clone()
            .filter_map(|it| context.answers.last_served(it));
        let served_ns = served.max().map(|it| context.time_ns(it));
        let begin_ns = served_ns.unwrap_or(fault_ns).max(fault_ns);
        let failed = asked.map(|it| context.answers.last_unserved_ns(it));
        if let Some(end_ns) = failed.min().flatten()
            && end_ns - begin_ns > longest.end - longest.start
        {
            longest = begin_ns..end_ns;
        }
    };
    let ((), stalled) = with_longest_stall(lasts, &mut measure).await;
    measure();
    // Operations that wait for the end of the fault leave no failure to measure by.
    let mut served = connected
        .iter()
        .filter_map(|it| context.answers.last_served(*it));
    let is_total = began.elapsed() > promised && served.all(|it| it < began + IN_FLIGHT);
    if !is_total && Duration::from_nanos(longest.end.abs_diff(longest.start)) <= promised {
        return None;
    }
    let counts = |part| !matches!(part, Part::Node(node) if !connected.contains(&node));
    let starved = meter.overload_among(&*context.system, counts);
    Some(Silence {
        begin_ns: longest.start,
        end_ns: longest.end,
        failover_ms: promised.as_millis() as u64,
        is_total,
        overload: starved.or_else(|| stall(stalled, promised)),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_loss_of_a_whole_minority_calls_for_a_failover() {
        let left = |away: &[usize], cut: &[(usize, usize)]| {
            let link = |&(from, to): &(usize, usize)| Link {
                from: NodeId(from),
                to: NodeId(to),
            };
            let away = Vec::from_iter(away.iter().copied().map(NodeId));
            connected(
                &Topology::of(3),
                &away,
                &Vec::from_iter(cut.iter().map(link)),
            )
        };
        let others = Some(vec![NodeId(1), NodeId(2)]);
        let isolation = [(0, 1), (0, 2), (1, 0), (2, 0), (1, 2)];
        assert_eq!(left(&[0], &[]), others);
        assert_eq!(left(&[0], &isolation[..4]), others);
        assert_eq!(left(&[0], &isolation[..2]), None);
        assert_eq!(left(&[0], &isolation), None);
        assert_eq!(left(&[0, 1], &[]), None);
        assert_eq!(left(&[], &[]), None);
    }
}
