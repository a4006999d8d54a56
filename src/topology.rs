//! The nodes of a cluster: their names and roles, and what counts as a majority of them.

pub mod node;
pub mod role;

use std::ops::{Index, IndexMut};
use std::sync::Arc;

use node::NodeId;
pub use role::Role;

/// A cluster's nodes in the order of their numbers, or those of [one role](Topology::only). Nodes
/// that finish while the cluster starts have a name, but are not among them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Topology {
    nodes: Vec<NodeId>,
    /// Empty if all nodes are alike.
    roles: Arc<[Role]>,
}

impl Topology {
    /// Identical nodes named `n1`, `n2`, ….
    pub fn of(count: usize) -> Topology {
        Topology::numbered_from(1, count)
    }

    /// Identical nodes whose names begin with the number `first`.
    pub fn numbered_from(first: usize, count: usize) -> Topology {
        Topology {
            nodes: (first..first + count).map(NodeId::numbered).collect(),
            roles: Arc::default(),
        }
    }

    pub fn with_roles(roles: &[Role]) -> Topology {
        let running = roles.iter().filter(|role| !role.once);
        Topology {
            roles: roles.into(),
            ..Topology::of(running.map(|role| role.nodes.len()).sum())
        }
    }

    pub fn size(&self) -> usize {
        self.nodes.len()
    }

    pub fn nodes(&self) -> impl DoubleEndedIterator<Item = NodeId> + Clone {
        self.nodes.iter().copied()
    }

    /// The nodes that clients call.
    pub fn servers(&self) -> impl Iterator<Item = NodeId> + Clone {
        let serves = |node: &NodeId| self.role_of(*node).is_none_or(|role| role.serves_clients);
        self.nodes().filter(serves)
    }

    /// All roles of the cluster. Empty if its nodes are alike.
    pub fn roles(&self) -> &[Role] {
        &self.roles
    }

    /// The role and the name of each node, by its index.
    fn places(&self) -> impl Iterator<Item = (&Role, &String)> {
        let roles = self.roles.iter();
        roles.flat_map(|role| role.nodes.iter().map(move |name| (role, name)))
    }

    pub fn role_of(&self, node: NodeId) -> Option<&Role> {
        Some(self.places().nth(node.0)?.0)
    }

    /// The nodes of one role; `None` if no such role is running.
    pub fn only(&self, role: &str) -> Option<Topology> {
        let mut part = self.clone();
        let is_in = |node: &NodeId| self.role_of(*node).is_some_and(|it| it.name == role);
        part.nodes.retain(is_in);
        (part.size() > 0).then_some(part)
    }

    /// The nodes that a fault may choose without naming them.
    pub fn exposed(&self) -> Topology {
        let mut part = self.clone();
        (part.nodes).retain(|node| self.role_of(*node).is_none_or(Role::is_exposed));
        part
    }

    /// The groups of nodes in which majorities count: each role, or else the whole cluster.
    pub fn groups(&self) -> Vec<Topology> {
        let roles = self.roles.iter().filter_map(|role| self.only(&role.name));
        if self.roles.is_empty() { vec![self.clone()] } else { roles.collect() }
    }

    /// The nodes among which "the leader" is, unless a role is named.
    pub fn leading(&self) -> Topology {
        let leading = self.roles.iter().filter(|role| role.has_leader);
        let first = leading.filter_map(|role| self.only(&role.name)).next();
        first.unwrap_or_else(|| if self.roles.is_empty() { self.clone() } else { Topology::of(0) })
    }

    /// Where a fault can separate roles, in `--nemesis` syntax: between two roles that talk, and
    /// around each role of several nodes.
    pub fn borders(&self) -> Vec<String> {
        let mut borders = Vec::new();
        for role in self.roles.iter().filter(|role| !role.once) {
            for other in &role.calls {
                let is_new = !borders.contains(&format!("{other}/{}", role.name));
                borders.extend(is_new.then(|| format!("{}/{other}", role.name)));
            }
            let is_group = (2..self.size()).contains(&role.nodes.len()) && !role.exempt;
            borders.extend(is_group.then(|| role.nodes.join("+")));
        }
        borders
    }

    /// The node's name as people see it, such as `db-2`. Without roles, it is like `n2`.
    pub fn name(&self, node: NodeId) -> String {
        let place = self.places().nth(node.0);
        place.map_or_else(|| node.to_string(), |(_, name)| name.clone())
    }

    /// Joins the nodes' names with spaces.
    pub fn names(&self, nodes: &[NodeId]) -> String {
        Vec::from_iter(nodes.iter().map(|node| self.name(*node))).join(" ")
    }

    /// The reverse of [`Topology::name`]. Also knows each node by its number, as in `n2`.
    pub fn find(&self, name: &str) -> Option<NodeId> {
        let named = self.places().position(|(_, it)| it == name).map(NodeId);
        named.or_else(|| name.parse().ok())
    }

    /// The running nodes that have this name, or whose role has it. A number need not exist.
    pub fn called(&self, name: &str) -> Option<Vec<NodeId>> {
        let runs = |node: &NodeId| self.role_of(*node).is_none_or(|role| !role.once);
        let node = self.find(name).filter(runs).map(|node| vec![node]);
        node.or_else(|| Some(self.only(name)?.nodes))
    }

    /// The node's place in [`Topology::nodes`]; `None` if the cluster has no such node.
    pub fn position(&self, node: NodeId) -> Option<usize> {
        self.nodes.binary_search(&node).ok()
    }

    /// Fails with the names that exist, unless the cluster has this node.
    pub fn check(&self, node: NodeId) -> Result<(), String> {
        match (self.nodes().next(), self.nodes().next_back()) {
            (Some(first), _) if node < first => {
                Err(format!("the first node of this cluster is {first}"))
            }
            (_, Some(last)) if node > last && node != NodeId::CLIENTS => {
                Err(format!("the last node of this cluster is {last}"))
            }
            _ => Ok(()),
        }
    }

    /// The size of the smallest majority of one of the [groups](Topology::groups).
    pub fn majority(&self) -> usize {
        self.size() / 2 + 1
    }

    /// How many nodes can fail while a majority remains.
    pub fn minority(&self) -> usize {
        self.size().saturating_sub(self.majority())
    }

    /// How many of `nodes` are in this group.
    pub fn votes_of(&self, nodes: &[NodeId]) -> usize {
        self.nodes().filter(|voter| nodes.contains(voter)).count()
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
    fn majorities_count_within_a_role() {
        let sizes = |topology: &Topology| (topology.majority(), topology.minority());
        assert_eq!(
            [1, 2, 3, 4, 5].map(|count| sizes(&Topology::of(count))),
            [(1, 0), (2, 0), (2, 1), (3, 1), (3, 2)]
        );
        let groups = Topology::with_roles(&Role::examples()).groups();
        assert_eq!(
            Vec::from_iter(groups.iter().map(sizes)),
            [(2, 0), (1, 0), (2, 1)]
        );
        assert_eq!(groups[2].votes_of(&[NodeId(1), NodeId(2), NodeId(3)]), 1);
    }

    #[test]
    fn nodes_are_named_after_their_roles() {
        let topology = Topology::with_roles(&Role::examples());
        let called = |name| topology.called(name).map(|nodes| topology.names(&nodes));
        assert_eq!(called("db").unwrap(), "db-1 db-2 db-3");
        assert_eq!(called("n3").unwrap(), "cache");
        assert_eq!((called("migrate"), called("db-4")), (None, None));
        assert_eq!(topology.find("db-2"), Some(NodeId(4)));
        assert_eq!(topology.servers().count(), 2);
        assert_eq!(topology.leading(), topology.only("db").unwrap());
        assert_eq!(
            topology.borders(),
            ["app/db", "app-1+app-2", "db-1+db-2+db-3"]
        );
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
