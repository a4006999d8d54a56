//! Tracks the conditions that faults impose, and merges them per link.

use std::collections::BTreeMap;

use super::Link;
use super::conditions::Conditions;
use crate::topology::node::NodeId;

/// A handle for removing imposed conditions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Imposed(u64);

/// The active conditions on a cluster's links. Overlapping conditions on a link are merged.
#[derive(Debug)]
pub struct ActiveConditions {
    nodes: usize,
    always: Conditions,
    /// In the order they were imposed.
    imposed: BTreeMap<Imposed, (Vec<Link>, Conditions)>,
    next: u64,
    /// The merged conditions of each link, at index `from * nodes + to`.
    merged: Vec<Conditions>,
}

impl ActiveConditions {
    pub fn new(nodes: usize) -> ActiveConditions {
        ActiveConditions {
            nodes,
            always: Conditions::default(),
            imposed: BTreeMap::new(),
            next: 0,
            merged: vec![Conditions::default(); nodes * nodes],
        }
    }

    /// Panics if a link names a node outside the cluster.
    pub fn impose(&mut self, links: &[Link], conditions: &Conditions) -> Imposed {
        let mut links = links.to_vec();
        links.sort();
        links.dedup();
        let imposed = Imposed(self.next);
        self.next += 1;
        self.imposed.insert(imposed, (links, *conditions));
        self.merge();
        imposed
    }

    /// Removes the conditions. Does nothing if they were already removed.
    pub fn lift(&mut self, imposed: Imposed) {
        self.imposed.remove(&imposed);
        self.merge();
    }

    /// Removes all conditions except the baseline.
    pub fn lift_all(&mut self) {
        self.imposed.clear();
        self.merge();
    }

    /// Replaces the baseline conditions, which apply to every link.
    pub fn always(&mut self, conditions: &Conditions) {
        self.always = *conditions;
        self.merge();
    }

    pub fn of(&self, link: Link) -> &Conditions {
        &self.merged[self.index(link)]
    }

    pub fn all(&self) -> impl Iterator<Item = (Link, &Conditions)> {
        let link = |index| Link {
            from: NodeId(index / self.nodes),
            to: NodeId(index % self.nodes),
        };
        let merged = self.merged.iter().enumerate();
        merged
            .map(move |(index, conditions)| (link(index), conditions))
            .filter(|(link, _)| link.from != link.to)
    }

    fn index(&self, link: Link) -> usize {
        for node in [link.from, link.to] {
            assert!(
                node.0 < self.nodes,
                "{link} is not among {} nodes",
                self.nodes
            );
        }
        link.from.0 * self.nodes + link.to.0
    }

    fn merge(&mut self) {
        let mut merged = vec![self.always; self.merged.len()];
        for (links, conditions) in self.imposed.values() {
            for link in links {
                let there = &mut merged[self.index(*link)];
                *there = there.and(conditions);
            }
        }
        self.merged = merged;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn link(from: usize, to: usize) -> Link {
        Link {
            from: NodeId(from),
            to: NodeId(to),
        }
    }

    #[test]
    fn a_link_is_cut_until_the_last_cut_is_lifted() {
        let mut links = ActiveConditions::new(3);
        let one = links.impose(&[link(0, 1), link(0, 2)], &Conditions::cut());
        let two = links.impose(&[link(0, 1), link(0, 1)], &Conditions::cut());
        let cut = |links: &ActiveConditions| -> Vec<Link> {
            let cut = links.all().filter(|(_, conditions)| conditions.cut);
            cut.map(|(link, _)| link).collect()
        };
        assert_eq!(cut(&links), [link(0, 1), link(0, 2)]);
        links.lift(one);
        links.lift(one);
        assert_eq!(cut(&links), [link(0, 1)]);
        links.lift(two);
        assert_eq!(cut(&links), []);
    }

    #[test]
    fn baseline_survives_healing() {
        let mut links = ActiveConditions::new(2);
        let wan: Conditions = "delay=20ms".parse().unwrap();
        links.always(&wan);
        let slow = links.impose(&[link(1, 0)], &"delay=5ms".parse().unwrap());
        assert_eq!(links.of(link(1, 0)).to_string(), "delay=25ms");
        links.lift_all();
        links.lift(slow);
        assert!(links.all().all(|(_, conditions)| *conditions == wan));
        assert_eq!(links.all().count(), 2);
    }
}
