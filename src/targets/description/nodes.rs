//! The `nodes` field of a target file.

use serde::Deserialize;

use crate::text::typed::Whole;

/// How many nodes a cluster has.
#[derive(Debug, Clone, Default, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(from = "NodesForm")]
pub struct Nodes {
    pub default: usize,
    pub min: usize,
    pub max: usize,
    /// The hosts of a cluster that is already running. Empty if faultbench starts the cluster.
    pub hosts: Vec<String>,
}

/// The syntax of `nodes` in a target file: a number, a list or a table.
#[derive(Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(
    untagged,
    expecting = "expected a number of nodes, a list of hosts, or { default = 3, min = 1, max = 9 }"
)]
enum NodesForm {
    Exactly(Whole),
    Hosts(Vec<String>),
    Range {
        default: Whole,
        min: Whole,
        max: Whole,
    },
}

impl From<NodesForm> for Nodes {
    fn from(form: NodesForm) -> Nodes {
        let (default, min, max) = match form {
            NodesForm::Hosts(hosts) => {
                let [default, min, max] = [hosts.len(); 3];
                return Nodes {
                    default,
                    min,
                    max,
                    hosts,
                };
            }
            NodesForm::Exactly(nodes) => (nodes, nodes, nodes),
            NodesForm::Range { default, min, max } => (default, min, max),
        };
        let [default, min, max] = [default, min, max].map(|Whole(nodes)| nodes as usize);
        Nodes {
            default,
            min,
            max,
            hosts: Vec::new(),
        }
    }
}
