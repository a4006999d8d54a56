//! Converts version 1 plans to the current format. In version 1, a partition had a shape, while
//! kills and pauses listed their nodes. Every version 1 fault can be converted.

use serde::Deserialize;

use crate::faults::Fault;
use crate::faults::link::{Link, between};
use crate::faults::request::Request;
use crate::faults::selector::NodeSelector;
use crate::plan::schedule::PlannedFault;
use crate::topology::node::NodeId;

#[derive(Deserialize)]
pub struct OldFault {
    id: u32,
    start_ms: u64,
    end_ms: u64,
    #[serde(flatten)]
    fault: Family,
}

#[derive(Deserialize)]
#[serde(tag = "fault", rename_all = "kebab-case")]
enum Family {
    Partition(Partition),
    Kill { nodes: Victims },
    Pause { nodes: Victims },
}

#[derive(Deserialize)]
#[serde(
    untagged,
    expecting = "expected nodes such as [\"n1\"], \"leader\" or \"majority-side\""
)]
enum Victims {
    Nodes(Vec<NodeId>),
    Role(Role),
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Role {
    Leader,
    MajoritySide,
}

#[derive(Deserialize)]
#[serde(tag = "shape", rename_all = "kebab-case")]
enum Partition {
    Halves {
        sides: [Vec<NodeId>; 2],
    },
    One {
        node: NodeId,
    },
    Leader,
    MajorityRing {
        ring: Vec<NodeId>,
    },
    Bridge {
        bridge: NodeId,
        sides: [Vec<NodeId>; 2],
    },
    OneWay {
        from: Vec<NodeId>,
        to: Vec<NodeId>,
    },
    Grudge {
        cut: Vec<Link>,
    },
}

impl OldFault {
    /// Converts the fault to the current format. `nodes` is the cluster size.
    pub fn converted(self, nodes: usize) -> PlannedFault {
        let (family, on) = match self.fault {
            Family::Partition(partition) => ("partition", partition.links(nodes)),
            Family::Kill { nodes } => ("kill", nodes.selector()),
            Family::Pause { nodes } => ("pause", nodes.selector()),
        };
        let request: Request = family.parse().expect("version 1 families still exist");
        let action = request
            .only_action()
            .expect("the family has a single action");
        PlannedFault {
            before: Default::default(),
            when: None,
            id: self.id,
            start_ms: self.start_ms,
            end_ms: self.end_ms,
            kind: None,
            fault: Fault { action, on },
        }
    }
}

impl Victims {
    fn selector(self) -> NodeSelector {
        match self {
            Victims::Nodes(nodes) => NodeSelector::Nodes(nodes),
            Victims::Role(Role::Leader) => NodeSelector::Leader,
            Victims::Role(Role::MajoritySide) => NodeSelector::MajoritySide,
        }
    }
}

impl Partition {
    fn links(self, nodes: usize) -> NodeSelector {
        match self {
            // The two sides cover all nodes unless the file was edited.
            Partition::Halves { sides: [a, b] } => {
                if NodeId::all(nodes).all(|node| a.contains(&node) != b.contains(&node)) {
                    NodeSelector::Nodes(a)
                } else {
                    NodeSelector::Links(between(&a, &b))
                }
            }
            Partition::One { node } => NodeSelector::Nodes(vec![node]),
            Partition::Leader => NodeSelector::Leader,
            Partition::MajorityRing { ring } => NodeSelector::MajorityRing(ring),
            Partition::Bridge { bridge, sides } => NodeSelector::Bridge { bridge, sides },
            Partition::OneWay { from, to } => NodeSelector::OneWay { from, to },
            Partition::Grudge { cut } => NodeSelector::Links(cut),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_version_1_fault_converts() {
        for (old, on, expected) in [
            (
                r#""partition","shape":"halves","sides":[["n1","n5"],["n2","n3","n4"]]"#,
                r#"{"nodes":["n1","n5"]}"#,
                "partition between n1 n5 and the other nodes",
            ),
            (
                r#""partition","shape":"halves","sides":[["n1"],["n2"]]"#,
                r#"{"links":[{"from":"n1","to":"n2"},{"from":"n2","to":"n1"}]}"#,
                "partition n1>n2 n2>n1",
            ),
            (
                r#""partition","shape":"one","node":"n3""#,
                r#"{"nodes":["n3"]}"#,
                "partition between n3 and the other nodes",
            ),
            (
                r#""partition","shape":"leader""#,
                r#""leader""#,
                "partition between the leader and the other nodes",
            ),
            (
                r#""partition","shape":"majority-ring","ring":["n2","n1","n3","n4","n5"]"#,
                r#"{"majority-ring":["n2","n1","n3","n4","n5"]}"#,
                "partition between non-neighbours in the ring n2 n1 n3 n4 n5",
            ),
            (
                r#""partition","shape":"bridge","bridge":"n2","sides":[["n1","n5"],["n3","n4"]]"#,
                r#"{"bridge":{"bridge":"n2","sides":[["n1","n5"],["n3","n4"]]}}"#,
                "partition between n1 n5 and n3 n4, with n2 reaching both",
            ),
            (
                r#""partition","shape":"one-way","from":["n1"],"to":["n2","n3","n4","n5"]"#,
                r#"{"one-way":{"from":["n1"],"to":["n2","n3","n4","n5"]}}"#,
                "partition one way from n1 to n2 n3 n4 n5",
            ),
            (
                r#""partition","shape":"grudge","cut":[{"from":"n1","to":"n2"}]"#,
                r#"{"links":[{"from":"n1","to":"n2"}]}"#,
                "partition n1>n2",
            ),
            (
                r#""kill","nodes":["n1","n3"]"#,
                r#"{"nodes":["n1","n3"]}"#,
                "kill n1 n3",
            ),
            (
                r#""kill","nodes":"leader""#,
                r#""leader""#,
                "kill the leader",
            ),
            (
                r#""pause","nodes":"majority-side""#,
                r#""majority-side""#,
                "pause the larger side of a partition",
            ),
        ] {
            let old = format!(r#"{{"id":7,"start_ms":10,"end_ms":900,"fault":{old}}}"#);
            let converted = serde_json::from_str::<OldFault>(&old).unwrap().converted(5);
            let times = (converted.id, converted.start_ms, converted.end_ms);
            assert_eq!(times, (7, 10, 900));
            assert_eq!(converted.fault.to_string(), expected);
            assert_eq!(serde_json::to_string(&converted.fault.on).unwrap(), on);
        }
    }
}
