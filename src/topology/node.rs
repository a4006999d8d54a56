//! Node ids: zero-based indices in code, shown to users as `n1`, `n2`, ….

use std::fmt;
use std::str::FromStr;
use std::sync::atomic::{AtomicUsize, Ordering};

use serde::{Deserialize, Serialize};

/// The number in the first node's name.
static FIRST_NUMBER: AtomicUsize = AtomicUsize::new(1);

/// Names the nodes `n0`, `n1`, … for the rest of this process. Maelstrom nodes rely on these names,
/// and reports must agree with the nodes' own logs.
pub fn number_from_zero() {
    FIRST_NUMBER.store(0, Ordering::Relaxed);
}

fn first_number() -> usize {
    FIRST_NUMBER.load(Ordering::Relaxed)
}

/// The zero-based index of a cluster member. Its text form is `n1`, `n2`, and so on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(into = "String", try_from = "String")]
pub struct NodeId(pub usize);

impl NodeId {
    pub fn all(nodes: usize) -> impl Iterator<Item = NodeId> + Clone {
        (0..nodes).map(NodeId)
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "n{}", self.0 + first_number())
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
        let digits = text.strip_prefix(['n', 'N']).unwrap_or(text);
        match digits.parse::<usize>() {
            Ok(number) if number >= first_number() => Ok(NodeId(number - first_number())),
            _ => Err(format!(
                "{text:?} is not a node; nodes are named {}, {}, …",
                NodeId(0),
                NodeId(1)
            )),
        }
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
