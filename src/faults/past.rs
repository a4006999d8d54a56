//! Chooses victims by what has happened to them in this run.

use std::collections::{BTreeMap, BTreeSet};

use faultbench_checkers::statistics::AFTERMATH_NS;
use parking_lot::Mutex;

use super::node_states::{NodeStates, Renaming};
use super::selector::{NodeSelector, Part, leader};
use super::testbed::Testbed;
use crate::topology::Topology;
use crate::topology::node::NodeId;

/// The nodes that faults have taken out of the cluster so far.
#[derive(Debug, Default)]
pub struct Past {
    /// One entry for each node of each fault.
    hit: Vec<NodeId>,
    /// Like `hit`, in the order in which the faults ended.
    recovered: Vec<NodeId>,
    /// By role.
    first_leaders: BTreeMap<Option<String>, NodeId>,
    /// When each node last came back, and whether that was with a restart.
    returns: BTreeMap<NodeId, (i64, bool)>,
    pub(crate) names: Renaming,
}

/// Asks for the leader, if the selector is the first to need a [`Part`] of its role.
pub async fn find_first_leader(past: &Mutex<Past>, selector: &NodeSelector, testbed: &dyn Testbed) {
    let role = selector.within().map(str::to_owned);
    if !matches!(selector.inner(), NodeSelector::Part(_))
        || past.lock().first_leaders.contains_key(&role)
    {
        return;
    }
    let group = selector.group(&testbed.topology());
    let node = leader(testbed, &group).await.ok().or(group.nodes().next());
    if let Some(node) = node {
        past.lock().first_leaders.entry(role).or_insert(node);
    }
}

/// The followers count from the node after the leader. Of an even number, one node is in no part.
fn nodes_of(part: Part, leader: Option<NodeId>, group: &Topology) -> Vec<NodeId> {
    let mut nodes = Vec::from_iter(group.nodes());
    nodes.rotate_left(leader.and_then(|it| group.position(it)).unwrap_or_default());
    let half = nodes.len().saturating_sub(1) / 2;
    let range = match part {
        Part::FirstLeader => 0..1,
        Part::FirstFollowers => 1..1 + half,
        Part::OtherFollowers => 1 + half..1 + 2 * half,
    };
    let mut nodes = nodes.get(range).unwrap_or_default().to_vec();
    nodes.sort();
    nodes
}

fn times(all: &[NodeId], node: &NodeId) -> usize {
    all.iter().filter(|it| *it == node).count()
}

impl Past {
    pub fn note_begin(&mut self, nodes: &[NodeId]) {
        self.hit.extend(nodes);
    }

    pub fn note_end(&mut self, nodes: &[NodeId]) {
        self.recovered.extend(nodes);
    }

    pub(crate) fn note_return(&mut self, nodes: &[NodeId], at_ns: i64, is_restart: bool) {
        self.returns
            .extend(nodes.iter().map(|it| (*it, (at_ns, is_restart))));
    }

    pub(crate) fn states(&self, leader: Option<NodeId>, at_ns: i64) -> NodeStates {
        let mut states = NodeStates {
            leader,
            ..NodeStates::default()
        };
        for node in BTreeSet::from_iter(&self.hit) {
            match self
                .returns
                .get(node)
                .filter(|it| at_ns - it.0 < AFTERMATH_NS)
            {
                None if self.is_in(node) => {}
                Some((_, true)) if self.is_in(node) => states.restarted.push(*node),
                _ => states.behind.push(*node),
            }
        }
        states
    }

    fn is_in(&self, node: &NodeId) -> bool {
        times(&self.hit, node) == times(&self.recovered, node)
    }

    /// Replaces a selector that depends on the past by a node. `same` is the node at which the
    /// fault's trigger has fired.
    pub fn apply(
        &self,
        selector: &NodeSelector,
        same: Option<NodeId>,
        topology: &Topology,
    ) -> Result<NodeSelector, String> {
        let is_in = |node: &NodeId| self.is_in(node);
        let group = match selector.within() {
            Some(_) => selector.group(topology),
            None => selector.group(topology).exposed(),
        };
        let node = match selector.inner() {
            NodeSelector::Same => same.ok_or("no event has chosen a node")?,
            NodeSelector::Recovered => {
                let recovered = self.recovered.iter().copied();
                let latest = recovered
                    .filter(|it| group.position(*it).is_some())
                    .rfind(is_in);
                latest.ok_or("no node has recovered from a fault")?
            }
            NodeSelector::Spared => {
                let nodes = group.nodes().filter(is_in);
                let least_hit = nodes.min_by_key(|node| times(&self.hit, node));
                least_hit.ok_or("every node is in a fault")?
            }
            NodeSelector::Part(part) => {
                let leader = self
                    .first_leaders
                    .get(&selector.within().map(str::to_owned));
                let nodes = Some(nodes_of(*part, leader.copied(), &group));
                let nodes = nodes.filter(|it| !it.is_empty()).map(NodeSelector::Nodes);
                return nodes.ok_or(format!("there are too few nodes for {selector}"));
            }
            _ => return Ok(selector.clone()),
        };
        Ok(NodeSelector::Nodes(vec![node]))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_parts_count_from_the_first_leader() {
        let parts = [
            Part::FirstLeader,
            Part::FirstFollowers,
            Part::OtherFollowers,
        ];
        let five = Topology::of(5);
        let names = parts.map(|part| five.names(&nodes_of(part, Some(NodeId(3)), &five)));
        assert_eq!(names, ["n4", "n1 n5", "n2 n3"]);
    }

    #[test]
    fn a_node_is_behind_or_just_restarted_for_a_while() {
        let (mut past, [down, healed, restarted]) = (Past::default(), [0, 1, 2].map(NodeId));
        past.note_begin(&[down, healed, restarted]);
        past.note_end(&[healed, restarted]);
        past.note_return(&[healed], 0, false);
        past.note_return(&[restarted], 0, true);
        let [soon, later] = [1, AFTERMATH_NS].map(|ns| past.states(None, ns));
        assert_eq!(
            (soon.behind, soon.restarted),
            (vec![down, healed], vec![restarted])
        );
        assert_eq!((later.behind, later.restarted), (vec![down], vec![]));
    }

    #[test]
    fn victims_follow_the_faults() {
        let mut past = Past::default();
        let victims = |past: &Past| {
            [NodeSelector::Recovered, NodeSelector::Spared].map(|selector| {
                let chosen = past.apply(&selector, None, &Topology::of(3));
                chosen.map_or("none".to_owned(), |it| it.to_string())
            })
        };
        past.note_begin(&[NodeId(0)]);
        assert_eq!(victims(&past), ["none", "n2"]);
        past.note_begin(&[NodeId(1)]);
        past.note_end(&[NodeId(1)]);
        past.note_end(&[NodeId(0)]);
        assert_eq!(victims(&past), ["n1", "n3"]);
        past.note_begin(&[NodeId(0), NodeId(2)]);
        assert_eq!(victims(&past), ["n2", "n2"]);
    }
}
