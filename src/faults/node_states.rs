//! What the nodes were when a fault began, and which nodes are the same in another run.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::topology::Topology;
use crate::topology::node::NodeId;

/// What the nodes were just before a fault.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields)]
pub struct NodeStates {
    /// If one is known, the other nodes of its role were followers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub leader: Option<NodeId>,
    /// Another fault had stopped them or cut them off, or had only just let them go on.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub behind: Vec<NodeId>,
    /// They had just been restarted.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub restarted: Vec<NodeId>,
}

impl NodeStates {
    pub fn is_empty(&self) -> bool {
        *self == NodeStates::default()
    }

    pub(crate) fn renamed(&self, name: &dyn Fn(NodeId) -> Option<NodeId>) -> NodeStates {
        let all = |nodes: &[NodeId]| nodes.iter().copied().filter_map(name).collect();
        NodeStates {
            leader: self.leader.and_then(name),
            behind: all(&self.behind),
            restarted: all(&self.restarted),
        }
    }

    /// For example, `a follower that was behind`. `None` if nothing is known of the node.
    pub(crate) fn in_words(&self, node: NodeId, topology: &Topology) -> Option<String> {
        let may_follow = topology.leading().position(node).is_some();
        let place = self.leader.filter(|_| may_follow);
        let place = place.map(|it| if it == node { "the leader" } else { "a follower" });
        let past = match self.past_of(node) {
            (true, _) => "was behind",
            (_, true) => "had just restarted",
            _ => return place.map(str::to_owned),
        };
        Some(format!("{} that {past}", place.unwrap_or("a node")))
    }

    fn past_of(&self, node: NodeId) -> (bool, bool) {
        (self.behind.contains(&node), self.restarted.contains(&node))
    }
}

/// Gives each node of a plan a node of the cluster. Two never get the same one.
#[derive(Debug, Default)]
pub(crate) struct Renaming(BTreeMap<NodeId, NodeId>);

impl Renaming {
    pub fn of(&self, planned: NodeId) -> NodeId {
        self.0.get(&planned).copied().unwrap_or(planned)
    }

    /// Lets each victim trade places with the node of its role that is `now` most like what the
    /// victim was `then`. The `fixed` nodes of the plan keep their places.
    pub fn follow(
        &mut self,
        victims: &[NodeId],
        mut fixed: Vec<NodeId>,
        (then, now): (&NodeStates, &NodeStates),
        topology: &Topology,
    ) {
        let leader = then.leader.filter(|it| victims.contains(it));
        for victim in leader.into_iter().chain(victims.iter().copied()) {
            let mut groups = topology.groups().into_iter();
            let group = groups.find(|it| it.position(victim).is_some());
            let Some(group) = group.filter(|_| !fixed.contains(&victim)) else {
                continue;
            };
            let likeness = |other: &NodeId| {
                let node = self.of(*other);
                let leads = now.leader == Some(node);
                (
                    leader == Some(victim) && leads,
                    then.past_of(victim) == now.past_of(node),
                    then.leader.is_none() || !leads,
                    *other == victim,
                )
            };
            let free = group.nodes().filter(|it| !fixed.contains(it));
            let other = free.max_by_key(likeness).unwrap_or(victim);
            let traded = [(victim, self.of(other)), (other, self.of(victim))];
            self.0.extend(traded);
            fixed.push(victim);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;
    use proptest::sample::subsequence;

    use super::*;

    fn nodes() -> impl Strategy<Value = Vec<NodeId>> {
        subsequence(Vec::from_iter(NodeId::all(5)), 0..4)
    }

    fn states() -> impl Strategy<Value = NodeStates> {
        (0..5_usize, nodes(), nodes()).prop_map(|(leader, behind, restarted)| NodeStates {
            leader: Some(NodeId(leader)),
            behind,
            restarted,
        })
    }

    proptest! {
        #[test]
        fn victims_are_what_they_were_however_the_nodes_are_numbered(
            then in states(),
            victims in nodes(),
            order in Just(Vec::from_iter(NodeId::all(5))).prop_shuffle(),
        ) {
            let (all, mut names) = (Topology::of(5), Renaming::default());
            names.follow(&victims, Vec::new(), (&then, &then), &all);
            prop_assert!(all.nodes().all(|it| names.of(it) == it));
            let now = then.renamed(&|it| Some(order[it.0]));
            names.follow(&victims, Vec::new(), (&then, &now), &all);
            for victim in victims {
                prop_assert_eq!(now.in_words(names.of(victim), &all), then.in_words(victim, &all));
            }
        }

        #[test]
        fn nodes_stay_distinct_and_fixed_ones_stay_in_place(
            faults in prop::collection::vec((nodes(), states(), states()), 1..4),
            fixed in nodes(),
        ) {
            let (all, mut names) = (Topology::of(5), Renaming::default());
            for (victims, then, now) in faults {
                names.follow(&victims, fixed.clone(), (&then, &now), &all);
            }
            prop_assert_eq!(BTreeSet::from_iter(all.nodes().map(|it| names.of(it))).len(), 5);
            prop_assert!(fixed.iter().all(|it| names.of(*it) == *it));
        }
    }
}
