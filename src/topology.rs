//! The nodes of a cluster: their names and roles, and what counts as a majority of them.

pub mod node;

use std::ops::{Index, IndexMut};

use node::NodeId;

/// What a node does in its cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Role {
    pub name: &'static str,
    /// Whether the node counts toward a majority.
    pub votes: bool,
    /// Whether clients call the node. If so, it must also recover and answer the final reads.
    pub serves_clients: bool,
}

impl Role {
    /// The role of every node in a cluster of identical nodes.
    pub const PEER: Role = Role {
        name: "node",
        votes: true,
        serves_clients: true,
    };
}

/// A cluster's nodes, in the order of their names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Topology(Vec<(NodeId, Role)>);

impl Topology {
    /// Identical nodes named `n1`, `n2`, ….
    pub fn of(count: usize) -> Topology {
        Topology::numbered_from(1, count)
    }

    /// Identical nodes whose names begin with the number `first`.
    pub fn numbered_from(first: usize, count: usize) -> Topology {
        let peer = |at| (NodeId::numbered(first + at), Role::PEER);
        Topology((0..count).map(peer).collect())
    }

    pub fn size(&self) -> usize {
        self.0.len()
    }

    fn with(&self, has: fn(Role) -> bool) -> impl DoubleEndedIterator<Item = NodeId> + Clone {
        let nodes = self.0.iter().filter(move |(_, role)| has(*role));
        nodes.map(|(node, _)| *node)
    }

    pub fn nodes(&self) -> impl DoubleEndedIterator<Item = NodeId> + Clone {
        self.with(|_| true)
    }

    /// The nodes that clients call.
    pub fn servers(&self) -> impl Iterator<Item = NodeId> + Clone {
        self.with(|role| role.serves_clients)
    }

    pub fn voters(&self) -> impl Iterator<Item = NodeId> + Clone {
        self.with(|role| role.votes)
    }

    /// The node's place in [`Topology::nodes`]; `None` if the cluster has no such node.
    pub fn position(&self, node: NodeId) -> Option<usize> {
        self.0.binary_search_by_key(&node, |(node, _)| *node).ok()
    }

    /// Fails with the names that exist, unless the cluster has this node.
    pub fn check(&self, node: NodeId) -> Result<(), String> {
        match (self.nodes().next(), self.nodes().next_back()) {
            (Some(first), _) if node < first => {
                Err(format!("the first node of this cluster is {first}"))
            }
            (_, Some(last)) if node > last => {
                Err(format!("the last node of this cluster is {last}"))
            }
            _ => Ok(()),
        }
    }

    /// The size of the smallest majority.
    pub fn majority(&self) -> usize {
        self.voters().count() / 2 + 1
    }

    /// How many voters can fail while a majority remains.
    pub fn minority(&self) -> usize {
        self.voters().count().saturating_sub(self.majority())
    }

    /// How many of `nodes` vote.
    pub fn votes_of(&self, nodes: &[NodeId]) -> usize {
        self.voters().filter(|voter| nodes.contains(voter)).count()
    }
}

/// A value for each node of a cluster. Indexing panics if the cluster has no such node.
pub struct PerNode<T> {
    pub topology: Topology,
    values: Vec<T>,
}

impl<T> PerNode<T> {
    pub fn new(topology: Topology, value: impl FnMut(NodeId) -> T) -> PerNode<T> {
        let values = topology.nodes().map(value).collect();
        PerNode { topology, values }
    }

    pub fn iter(&self) -> impl Iterator<Item = (NodeId, &T)> {
        self.topology.nodes().zip(&self.values)
    }

    pub fn iter_mut(&mut self) -> impl Iterator<Item = (NodeId, &mut T)> {
        self.topology.nodes().zip(&mut self.values)
    }

    fn position(&self, node: NodeId) -> usize {
        let position = self.topology.position(node);
        position.expect("plans name only the nodes of their cluster")
    }
}

impl<T> Index<NodeId> for PerNode<T> {
    type Output = T;

    fn index(&self, node: NodeId) -> &T {
        &self.values[self.position(node)]
    }
}

impl<T> IndexMut<NodeId> for PerNode<T> {
    fn index_mut(&mut self, node: NodeId) -> &mut T {
        let position = self.position(node);
        &mut self.values[position]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn majorities_count_only_voters() {
        let sizes = |topology: &Topology| (topology.majority(), topology.minority());
        assert_eq!(
            [1, 2, 3, 4, 5].map(|count| sizes(&Topology::of(count))),
            [(1, 0), (2, 0), (2, 1), (3, 1), (3, 2)]
        );
        let mut topology = Topology::of(6);
        for (_, role) in &mut topology.0[3..] {
            role.votes = false;
        }
        assert_eq!(sizes(&topology), (2, 1));
        assert_eq!(topology.votes_of(&[NodeId(2), NodeId(3), NodeId(4)]), 1);
    }

    #[test]
    fn two_numberings_live_in_one_process() {
        let n0: NodeId = "n0".parse().unwrap();
        let (usual, from_zero) = (Topology::of(3), Topology::numbered_from(0, 3));
        assert_eq!(node::names(&Vec::from_iter(usual.nodes())), "n1 n2 n3");
        assert_eq!(node::names(&Vec::from_iter(from_zero.nodes())), "n0 n1 n2");
        assert_eq!(
            (usual.position(n0), from_zero.position(n0)),
            (None, Some(0))
        );
        assert!(usual.check(n0).unwrap_err().ends_with("is n1"));
        assert!(from_zero.check(NodeId(2)).unwrap_err().ends_with("is n2"));
    }
}
