//! Plans that are derived from a run, for example by `faultbench shrink`. Such a plan records the
//! initial leader and each operation's client.
//!
//! A replay may elect a different leader. In that case the old and new leader are swapped
//! throughout the plan, so the same operations and faults still reach the leader.

use serde::{Deserialize, Serialize};

use super::Plan;
pub use crate::compat::origin::*;
use crate::topology::node::NodeId;

/// Facts about the run that a plan was derived from.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Origin {
    /// The initial leader, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader: Option<NodeId>,
    /// The number of calls in the original run. The workload's final reads depend on this number.
    pub calls: u64,
}

/// A client that makes only the calls assigned to it, in order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AssignedClient {
    pub client: u64,
    pub node: NodeId,
}

/// The other node of the pair, or else the node itself.
pub fn swapped((one, other): (NodeId, NodeId), node: NodeId) -> NodeId {
    match node {
        node if node == one => other,
        node if node == other => one,
        node => node,
    }
}

impl Plan {
    /// The node that the plan takes for the leader when its load begins.
    pub(crate) fn first_leader(&self) -> Option<NodeId> {
        let known = self.faults.iter().filter(|it| it.before.leader.is_some());
        let of_origin = self.setting.origin.as_ref().and_then(|it| it.leader);
        of_origin.or_else(|| known.min_by_key(|it| it.start_ms)?.before.leader)
    }

    /// Makes `leader` and the original leader trade places in all operations and faults.
    #[must_use]
    pub fn led_by(mut self, leader: NodeId) -> Plan {
        let Some(before) = self.first_leader() else {
            return self;
        };
        self.setting
            .origin
            .iter_mut()
            .for_each(|it| it.leader = Some(leader));
        let swapped = |node| swapped((before, leader), node);
        for by in self.ops.iter_mut().filter_map(|op| op.by.as_mut()) {
            by.node = swapped(by.node);
        }
        for planned in &mut self.faults {
            let renamed = planned.renamed(&|node| Some(swapped(node)));
            *planned = renamed.expect("every node has a name");
        }
        self
    }
}

#[cfg(test)]
mod tests {
    use crate::plan::tests::{draw, setting};

    use super::*;

    #[test]
    fn old_and_new_leader_are_swapped() {
        let mut plan = draw(setting()).unwrap();
        assert_eq!(
            plan.clone().led_by(NodeId(3)),
            plan,
            "the plan has no origin"
        );
        plan.setting.origin = Some(Origin {
            leader: Some(NodeId(1)),
            calls: 7,
        });
        plan.faults.truncate(1);
        plan.faults[0].fault = serde_json::from_str(
            r#"{"fault": "partition", "on": {"one-way": {"from": ["n2"], "to": ["n4", "n1"]}}}"#,
        )
        .unwrap();
        for (op, node) in plan.ops.iter_mut().zip([0, 1, 3]) {
            let node = NodeId(node);
            op.by = Some(AssignedClient { client: 0, node });
        }
        let moved = plan.clone().led_by(NodeId(3));
        let nodes = moved.ops.iter().filter_map(|op| op.by.map(|by| by.node));
        assert!(nodes.eq([NodeId(0), NodeId(3), NodeId(1)]));
        let description = moved.faults[0].fault.to_string();
        assert_eq!(description, "partition one way from n4 to n2 n1");
        assert_eq!(moved.led_by(NodeId(1)), plan);
    }
}
