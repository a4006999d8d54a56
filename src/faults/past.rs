//! Chooses victims by what has happened to them in this run.

use super::selector::NodeSelector;
use crate::topology::Topology;
use crate::topology::node::NodeId;

/// The nodes that faults have taken out of the cluster so far.
#[derive(Debug, Default)]
pub struct Past {
    /// One entry for each node of each fault.
    hit: Vec<NodeId>,
    /// Like `hit`, in the order in which the faults ended.
    recovered: Vec<NodeId>,
}

impl Past {
    pub fn note_begin(&mut self, nodes: &[NodeId]) {
        self.hit.extend(nodes);
    }

    pub fn note_end(&mut self, nodes: &[NodeId]) {
        self.recovered.extend(nodes);
    }

    /// Replaces a selector that depends on the past by a node. `same` is the node at which the
    /// fault's trigger has fired.
    pub fn apply(
        &self,
        selector: &NodeSelector,
        same: Option<NodeId>,
        topology: &Topology,
    ) -> Result<NodeSelector, String> {
        let times = |all: &[NodeId], node: &NodeId| all.iter().filter(|it| *it == node).count();
        let is_in = |node: &NodeId| times(&self.hit, node) == times(&self.recovered, node);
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
            _ => return Ok(selector.clone()),
        };
        Ok(NodeSelector::Nodes(vec![node]))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
