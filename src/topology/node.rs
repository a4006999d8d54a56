//! The name of a node.

use std::cmp::Ordering;
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// A node's name: `NodeId(0)` is `n1`, `NodeId(1)` is `n2`, and so on.
///
/// The field is an index only in a cluster that begins with `n1`. Maelstrom's begin with `n0`, so
/// code that serves every backend asks the [`Topology`](super::Topology) for nodes and positions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(
    feature = "schemas",
    derive(schemars::JsonSchema),
    schemars(description = "A node, such as n1.")
)]
#[serde(into = "String", try_from = "String")]
pub struct NodeId(pub usize);

impl NodeId {
    /// Not a node, but the other end of the links between the nodes and their clients.
    pub const CLIENTS: NodeId = NodeId(u32::MAX as usize - 1);

    /// The nodes of a cluster that begins with `n1`.
    pub fn all(nodes: usize) -> impl Iterator<Item = NodeId> + Clone {
        (0..nodes).map(NodeId)
    }

    /// The node with this number in its name.
    pub fn numbered(number: usize) -> NodeId {
        NodeId(number.wrapping_sub(1))
    }

    pub fn number(self) -> usize {
        self.0.wrapping_add(1)
    }
}

impl Ord for NodeId {
    fn cmp(&self, other: &NodeId) -> Ordering {
        self.number().cmp(&other.number())
    }
}

impl PartialOrd for NodeId {
    fn partial_cmp(&self, other: &NodeId) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            NodeId::CLIENTS => f.write_str("clients"),
            node => write!(f, "n{}", node.number()),
        }
    }
}

impl From<NodeId> for String {
    fn from(node: NodeId) -> String {
        node.to_string()
    }
}

impl FromStr for NodeId {
    type Err = String;

    fn from_str(text: &str) -> Result<NodeId, String> {
        if text == "clients" {
            return Ok(NodeId::CLIENTS);
        }
        let digits = text.strip_prefix(['n', 'N']).unwrap_or(text);
        let node = digits.parse().map(NodeId::numbered);
        node.map_err(|_| format!("{text:?} is not a node; nodes are named n1, n2, …"))
    }
}

impl TryFrom<String> for NodeId {
    type Error = String;

    fn try_from(text: String) -> Result<NodeId, String> {
        text.parse()
    }
}

/// Joins node names with spaces: `n1 n3`.
pub fn names(nodes: &[NodeId]) -> String {
    nodes
        .iter()
        .map(NodeId::to_string)
        .collect::<Vec<_>>()
        .join(" ")
}
