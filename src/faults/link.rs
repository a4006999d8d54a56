//! A directed link between two nodes, and the conditions on it.

pub mod conditions;
pub mod counters;
pub mod dice;
pub mod fate;
pub mod impositions;
pub mod presets;
pub mod text;
pub mod units;

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::topology::Topology;
use crate::topology::node::NodeId;

/// A directed link, which carries packets from one node to another.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Link {
    pub from: NodeId,
    pub to: NodeId,
}

impl Link {
    pub fn is_of_clients(&self) -> bool {
        [self.from, self.to].contains(&NodeId::CLIENTS)
    }
}

impl fmt::Display for Link {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}>{}", self.from, self.to)
    }
}

impl FromStr for Link {
    type Err = String;

    fn from_str(text: &str) -> Result<Link, String> {
        let expected =
            || format!("{text:?} is not a link; expected n1>n2, or a list such as n1>n2+n3>n1");
        let (from, to) = text.split_once('>').ok_or_else(expected)?;
        let (from, to): (NodeId, NodeId) = (from.trim_end().parse()?, to.trim_start().parse()?);
        if from == to { Err(expected()) } else { Ok(Link { from, to }) }
    }
}

/// The links from every node in `from` to every node in `to`.
pub fn one_way(from: &[NodeId], to: &[NodeId]) -> impl Iterator<Item = Link> {
    let pairs = from
        .iter()
        .flat_map(move |&from| to.iter().map(move |&to| Link { from, to }));
    pairs.filter(|link| link.from != link.to)
}

/// The links between `a` and `b`, in both directions.
pub fn between(a: &[NodeId], b: &[NodeId]) -> Vec<Link> {
    one_way(a, b).chain(one_way(b, a)).collect()
}

/// The largest connected group of nodes; `None` if all nodes are connected. The `connected`
/// predicate must be symmetric.
pub fn largest_side(
    topology: &Topology,
    connected: impl Fn(NodeId, NodeId) -> bool,
) -> Option<Vec<NodeId>> {
    let mut unseen: Vec<NodeId> = topology.nodes().collect();
    let mut largest = Vec::new();
    while let Some(first) = unseen.pop() {
        let mut side = vec![first];
        let mut next = 0;
        while next < side.len() {
            let reached = unseen
                .extract_if(.., |other| connected(side[next], *other))
                .collect::<Vec<_>>();
            side.extend(reached);
            next += 1;
        }
        if side.len() > largest.len() {
            largest = side;
        }
    }
    largest.sort();
    (largest.len() < topology.size()).then_some(largest)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn side(nodes: usize, cut: &[(usize, usize)]) -> Option<Vec<usize>> {
        let cut = |a: NodeId, b: NodeId| cut.contains(&(a.0, b.0)) || cut.contains(&(b.0, a.0));
        let side = largest_side(&Topology::of(nodes), |a, b| !cut(a, b))?;
        Some(side.into_iter().map(|node| node.0).collect())
    }

    #[test]
    fn finds_the_largest_connected_component() {
        assert_eq!(side(3, &[(0, 1), (0, 2)]), Some(vec![1, 2]));
        let halves = [(0, 2), (0, 3), (0, 4), (1, 2), (1, 3), (1, 4)];
        assert_eq!(side(5, &halves), Some(vec![2, 3, 4]));
        assert_eq!(side(1, &[]), None);
    }

    #[test]
    fn a_bridge_keeps_all_nodes_connected() {
        assert_eq!(side(3, &[(0, 2)]), None);
    }
}
