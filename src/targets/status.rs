//! Determines the leader from the status that each node reports.

use std::collections::HashMap;

use parking_lot::Mutex;
use serde::Serialize;

use crate::topology::Topology;
use crate::topology::node::NodeId;

/// A node's view of the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct NodeStatus {
    /// The leader according to this node.
    pub leader: Option<NodeId>,
    /// The leader's term (epoch, view). A higher term is newer.
    pub term: u64,
}

/// Returns the leader if every node reports the same leader, and fails otherwise. A status of
/// `None` means that the node did not answer.
pub fn one_leads(statuses: &[Option<NodeStatus>]) -> Result<NodeId, String> {
    one_leads_in(statuses, &Topology::default())
}

/// Like [`one_leads`], with the cluster's names for its nodes.
pub fn one_leads_in(
    statuses: &[Option<NodeStatus>],
    topology: &Topology,
) -> Result<NodeId, String> {
    let leaders: Vec<_> = statuses.iter().map(|s| s.and_then(|s| s.leader)).collect();
    let all = NodeId::all(statuses.len());
    let silent: Vec<_> = all.filter(|n| leaders[n.0].is_none()).collect();
    match leaders.first().copied().flatten() {
        Some(leader) if leaders.iter().all(|other| *other == Some(leader)) => Ok(leader),
        _ if silent.is_empty() => Err("nodes disagreed on the leader".to_owned()),
        _ => Err(format!("{} reported no leader", topology.names(&silent))),
    }
}

/// Returns the leader reported by the node with the highest term.
pub fn newest_leader(statuses: &[Option<NodeStatus>]) -> Option<NodeId> {
    let newest = statuses.iter().flatten().max_by_key(|status| status.term);
    newest?.leader
}

/// Maps a store's own member names to nodes. Each node reports its name along with its status.
#[derive(Default)]
pub struct MemberNames(Mutex<HashMap<String, NodeId>>);

impl MemberNames {
    /// Records that `node` is called `own_name`, then looks up the node called `leader`.
    pub fn resolve(&self, node: NodeId, own_name: &str, leader: Option<&str>) -> Option<NodeId> {
        let mut names = self.0.lock();
        names.insert(own_name.to_owned(), node);
        names.get(leader?).copied()
    }
}
