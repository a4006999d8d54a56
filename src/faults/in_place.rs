//! Tracks the faults that are active at a point in a plan, so that the planner schedules only
//! faults that can be injected.

use super::selector::NodeSelector;
use super::{Fault, Outage};
use crate::faults::link::{Link, largest_side};
use crate::topology::Topology;
use crate::topology::node::NodeId;

/// Describes the cluster that the faults are planned for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Members<'a> {
    pub nodes: &'a Topology,
    /// True if the target does not report its leader. Faults then cannot select nodes by role.
    pub leaderless: bool,
}

/// The active faults and their end times.
pub struct InPlace {
    /// The nodes to choose from.
    pub topology: Topology,
    cluster: Topology,
    faults: Vec<(u64, Fault)>,
}

impl InPlace {
    /// Starts with no active faults.
    pub fn nothing(topology: &Topology) -> InPlace {
        InPlace {
            topology: topology.clone(),
            cluster: topology.clone(),
            faults: Vec::new(),
        }
    }

    /// The faults as one role feels them.
    pub fn within(&self, role: &str) -> Option<InPlace> {
        let mut faults = self.faults.clone();
        faults.retain(|(_, fault)| fault.on.within().is_none_or(|it| it == role));
        Some(InPlace {
            topology: self.cluster.only(role)?,
            cluster: self.cluster.clone(),
            faults,
        })
    }

    /// Without the nodes that are exempt from faults.
    pub fn exposed(&self) -> InPlace {
        InPlace {
            topology: self.topology.exposed(),
            cluster: self.cluster.clone(),
            faults: self.faults.clone(),
        }
    }

    /// All nodes, including stopped nodes.
    pub fn all(&self) -> Vec<NodeId> {
        self.topology.nodes().collect()
    }

    pub fn put(&mut self, fault: Fault, end_ms: u64) {
        self.faults.push((end_ms, fault));
    }

    /// Removes faults that have ended by `now_ms`.
    pub fn lift_until(&mut self, now_ms: u64) {
        self.faults.retain(|(end_ms, _)| *end_ms > now_ms);
    }

    fn selected(&self, outage: Outage) -> impl Iterator<Item = &NodeSelector> {
        let faults = self.faults.iter().map(|(_, fault)| fault);
        faults
            .filter(move |fault| fault.action.outage() == outage)
            .map(|fault| &fault.on)
    }

    /// The nodes that are still running. Ignores faults that select their nodes by role.
    pub fn running(&self) -> Vec<NodeId> {
        let stopped: Vec<NodeId> = self
            .selected(Outage::Nodes)
            .flat_map(NodeSelector::named)
            .collect();
        let mut running = self.all();
        running.retain(|node| !stopped.contains(node));
        running
    }

    /// The number of nodes stopped by faults that select a role, such as "leader".
    pub fn stopped_by_role(&self) -> usize {
        let stopped = self.selected(Outage::Nodes);
        stopped
            .map(|selector| selector.by_role(&self.cluster))
            .sum()
    }

    /// Whether some running node can still reach a majority, and so could become leader.
    pub fn has_quorum(&self) -> bool {
        let running = self.running();
        let hear = self.connectivity();
        let voters = || running.iter().copied();
        let heard = |leader: &NodeId| voters().filter(|node| hear(*leader, *node)).count();
        let most = running.iter().map(heard).max().unwrap_or(0);
        let missing = self.stopped_by_role() + self.isolated_leaders();
        most >= self.topology.majority() + missing
    }

    /// Whether partitions split the nodes into disconnected groups.
    pub fn is_divided(&self) -> bool {
        self.isolated_leaders() > 0 || largest_side(&self.topology, self.connectivity()).is_some()
    }

    /// Returns a predicate for whether two nodes can reach each other. Ignores partitions that
    /// select nodes by role.
    fn connectivity(&self) -> impl Fn(NodeId, NodeId) -> bool + use<> {
        let links = self
            .selected(Outage::Links)
            .map(|selector| selector.links(&self.cluster));
        let cut: Vec<Link> = links.flatten().collect();
        let whole = move |from, to| !cut.contains(&Link { from, to });
        move |a, b| whole(a, b) && whole(b, a)
    }

    /// The number of partitions that select nodes by role. Each is assumed to isolate the leader.
    fn isolated_leaders(&self) -> usize {
        self.selected(Outage::Links)
            .filter(|selector| selector.is_role())
            .count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with(faults: &[(&str, NodeSelector)]) -> InPlace {
        let mut in_place = InPlace::nothing(&Topology::of(5));
        for (action, on) in faults {
            let fault = serde_json::json!({"fault": action, "on": on});
            in_place.put(serde_json::from_value(fault).unwrap(), 1000);
        }
        in_place
    }

    fn nodes(nodes: &[usize]) -> NodeSelector {
        NodeSelector::Nodes(nodes.iter().map(|&node| NodeId(node)).collect())
    }

    #[test]
    fn quorum_needs_a_running_connected_majority() {
        let half = ("partition", nodes(&[0, 1]));
        let leader = ("kill", NodeSelector::Leader);
        let pause = |stopped| ("pause", nodes(stopped));
        assert!(with(&[]).has_quorum());
        assert!(with(&[pause(&[0, 1]), half.clone()]).has_quorum());
        assert!(!with(&[pause(&[2]), half.clone()]).has_quorum());
        assert!(!with(&[half, leader.clone()]).has_quorum());
        assert!(with(&[pause(&[4]), leader.clone()]).has_quorum());
        assert!(!with(&[pause(&[3, 4]), leader]).has_quorum());
    }

    #[test]
    fn ended_faults_are_removed() {
        let mut in_place = with(&[("pause", nodes(&[0, 1, 2]))]);
        in_place.lift_until(999);
        assert_eq!(in_place.running(), [NodeId(3), NodeId(4)]);
        in_place.lift_until(1000);
        assert_eq!(in_place.running().len(), 5);
    }
}
