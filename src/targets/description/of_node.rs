//! What a target file says about one node, whether or not the target has roles.

use std::collections::BTreeMap;
use std::ops::Range;

use super::container::Container;
use super::restart::Restart;
use super::{Argv, ClientKind, Description, ProcessKind};
use crate::faults::link::{Link, one_way};
use crate::targets::template::Template;
use crate::topology::Topology;
use crate::topology::node::NodeId;

impl Description {
    /// The cluster of this size. With roles, there is only one size.
    pub fn topology(&self, nodes: usize) -> Topology {
        match self.layout.is_empty() {
            true => Topology::of(nodes),
            false => Topology::with_roles(&self.roles()),
        }
    }

    pub fn name_of(&self, node: NodeId) -> String {
        let kind = self.layout.get(node.0);
        kind.map_or_else(|| node.to_string(), |kind| kind.name.clone())
    }

    /// The node's processes, in start order.
    pub fn processes(&self, node: NodeId) -> &[ProcessKind] {
        if self.commands.len() > 1 {
            return self.process.get(node.0..=node.0).unwrap_or_default();
        }
        let kind = self.layout.get(node.0);
        kind.map_or(&self.process, |kind| &kind.processes)
    }

    /// The processes of every kind of node, each with such a node.
    pub fn all_processes(&self) -> impl Iterator<Item = (NodeId, &ProcessKind)> + Clone {
        let of = |node| self.processes(node).iter().map(move |it| (node, it));
        NodeId::all(self.layout.len().max(self.commands.len()).max(1)).flat_map(of)
    }

    pub fn has_several_processes_on_a_node(&self) -> bool {
        let mut nodes = self.all_processes();
        nodes.any(|(node, _)| self.processes(node).len() > 1)
    }

    pub fn container(&self, node: NodeId) -> Option<&Container> {
        self.layout.get(node.0)?.container.as_ref()
    }

    /// Whether the node's processes start again after a crash.
    pub fn restarts(&self, node: NodeId) -> bool {
        self.restart_of(node) != Restart::Never
    }

    pub fn restart_of(&self, node: NodeId) -> Restart {
        self.layout
            .get(node.0)
            .map_or(Restart::Never, |kind| kind.restart)
    }

    pub fn has_containers(&self) -> bool {
        self.layout.iter().any(|kind| kind.container.is_some())
    }

    /// The environment of the node's commands.
    pub fn env_of(&self, node: NodeId) -> BTreeMap<&String, &Template> {
        let own = self.layout.get(node.0).into_iter().flat_map(|it| &it.env);
        self.env.iter().chain(own).collect()
    }

    /// The indexes of the nodes in this node's role, in a cluster of this size.
    pub fn role_of(&self, node: NodeId, nodes: usize) -> Range<usize> {
        let Some(kind) = self.layout.get(node.0) else {
            return 0..nodes;
        };
        let first = node.0 - kind.index;
        first..first + self.layout.iter().filter(|it| it.role == kind.role).count()
    }

    /// The nodes of the role with this name, or else those of the serving or the first role.
    pub fn nodes_of(&self, role: Option<&str>, nodes: usize) -> Vec<NodeId> {
        let first = self.layout.iter().position(|it| Some(&*it.role) == role);
        let all = self.role_of(NodeId(first.unwrap_or_default()), nodes);
        all.map(NodeId).collect()
    }

    /// Whether the target's client knows this node's protocol.
    pub fn serves_clients(&self, node: NodeId) -> bool {
        let kind = self.layout.get(node.0);
        kind.is_none_or(|kind| self.serves.as_ref() == Some(&kind.role))
    }

    pub fn port_of(&self, node: NodeId) -> u16 {
        match self.layout.get(node.0) {
            Some(kind) if !self.serves_clients(node) => self.role[&kind.role].port.unwrap_or(0),
            _ => self.ports.get(node.0).copied().unwrap_or(self.port),
        }
    }

    pub fn peers_of(&self, node: NodeId) -> &Template {
        let kind = self.layout.get(node.0);
        let own = kind.and_then(|kind| self.role[&kind.role].peers.as_ref());
        own.unwrap_or(&self.peers)
    }

    /// The command that succeeds only on the leader of the node's role. May be empty.
    pub fn leader_of(&self, node: NodeId) -> &[Template] {
        match self.layout.get(node.0) {
            Some(kind) if !self.serves_clients(node) => {
                let own: Option<&Argv> = self.role[&kind.role].leader.as_ref();
                own.map_or(&[], Vec::as_slice)
            }
            _ => &self.leader,
        }
    }

    pub fn unit_of(&self, node: NodeId) -> Option<&Template> {
        let own = self.layout.get(node.0).and_then(|it| it.unit.as_ref());
        own.or(self.unit.as_ref())
    }

    /// Whether the leader of the nodes that serve clients can be found.
    pub(super) fn servers_have_leader(&self) -> bool {
        match self.client {
            ClientKind::Embedded => !self.leaderless,
            ClientKind::BuiltIn(_) if !self.leaderless => true,
            _ => !self.leader.is_empty() || self.learns_leader(),
        }
    }

    /// The links between nodes that share no network.
    pub fn missing_links(&self) -> Vec<Link> {
        let all = Vec::from_iter(NodeId::all(self.layout.len()));
        let networks = |node: NodeId| &self.layout[node.0].networks;
        let is_missing = |link: &Link| {
            let mut own = networks(link.from).iter();
            own.all(|network| !networks(link.to).contains(network))
        };
        one_way(&all, &all).filter(is_missing).collect()
    }
}
