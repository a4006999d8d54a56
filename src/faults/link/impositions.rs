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
    /// The links that are cut for the whole run.
    missing: Vec<Link>,
    /// In the order they were imposed.
    imposed: BTreeMap<Imposed, (Vec<Link>, Conditions)>,
    next: u64,
    /// The merged conditions of each link, at index `from * (nodes + 1) + to`. Clients come last.
    merged: Vec<Conditions>,
}

impl ActiveConditions {
    pub fn new(nodes: usize) -> ActiveConditions {
        ActiveConditions {
            nodes,
            always: Conditions::default(),
            missing: Vec::new(),
            imposed: BTreeMap::new(),
            next: 0,
            merged: vec![Conditions::default(); (nodes + 1) * (nodes + 1)],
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

    /// Cuts links for the whole run.
    pub fn leave_out(&mut self, links: &[Link]) {
        self.missing = links.to_vec();
        self.merge();
    }

    /// The links between nodes.
    pub fn all(&self) -> impl Iterator<Item = (Link, &Conditions)> {
        self.with_clients()
            .filter(|(link, _)| !link.is_of_clients())
    }

    /// The links between nodes, and those between the nodes and the clients.
    pub fn with_clients(&self) -> impl Iterator<Item = (Link, &Conditions)> {
        let ends = NodeId::all(self.nodes).chain([NodeId::CLIENTS]);
        let links = ends
            .clone()
            .flat_map(move |from| ends.clone().map(move |to| Link { from, to }));
        links
            .zip(&self.merged)
            .filter(|(link, _)| link.from != link.to)
    }

    fn index(&self, link: Link) -> usize {
        let [from, to] = [link.from, link.to].map(|end| match end {
            NodeId::CLIENTS => self.nodes,
            node if node.0 < self.nodes => node.0,
            _ => panic!("{link} is not among {} nodes", self.nodes),
        });
        from * (self.nodes + 1) + to
    }

    fn merge(&mut self) {
        let mut merged = vec![Conditions::default(); self.merged.len()];
        for (link, _) in self.all() {
            merged[self.index(link)] = self.always;
        }
        for link in &self.missing {
            merged[self.index(*link)].cut = true;
        }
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
