//! The neighbors that the broadcast workload suggests. Nodes may also send to non-neighbors.

use clap::ValueEnum;
use serde::Serialize;

use crate::topology::node::NodeId;

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Topology {
    Grid,
    Line,
    Total,
    #[value(alias = "tree")]
    Tree2,
    Tree3,
    Tree4,
}

impl Topology {
    pub fn neighbors(self, node: NodeId, nodes: usize) -> Vec<NodeId> {
        let side = (nodes - 1).isqrt() + 1;
        let are_linked = |low: usize, high: usize| match self {
            Topology::Grid => high == low + side || high == low + 1 && !high.is_multiple_of(side),
            Topology::Line => high == low + 1,
            Topology::Total => true,
            Topology::Tree2 => (high - 1) / 2 == low,
            Topology::Tree3 => (high - 1) / 3 == low,
            Topology::Tree4 => (high - 1) / 4 == low,
        };
        // The numbers in the names begin with 0.
        let own = node.number();
        (0..nodes)
            .filter(|&other| other != own && are_linked(own.min(other), own.max(other)))
            .map(NodeId::numbered)
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neighbors_follow_the_shape() {
        for (topology, node, nodes, expected) in [
            (Topology::Grid, 0, 1, &[][..]),
            (Topology::Grid, 2, 5, &[1]),
            (Topology::Grid, 12, 25, &[7, 11, 13, 17]),
            (Topology::Line, 2, 5, &[1, 3]),
            (Topology::Total, 1, 3, &[0, 2]),
            (Topology::Tree2, 1, 9, &[0, 3, 4]),
            (Topology::Tree4, 1, 7, &[0, 5, 6]),
        ] {
            let found = topology.neighbors(NodeId::numbered(node), nodes);
            assert!(
                found
                    .iter()
                    .map(|node| node.number())
                    .eq(expected.iter().copied()),
                "{topology:?}: {found:?}"
            );
        }
    }
}
