//! Selects the nodes or links that a fault targets.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::testbed::Testbed;
use crate::faults::link::{Link, between, largest_side, one_way};
use crate::topology::Topology;
use crate::topology::node::NodeId;

/// Selects nodes or links. If a link fault selects nodes, it targets their links to other nodes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NodeSelector {
    Nodes(Vec<NodeId>),
    /// The leader at the time the fault starts.
    Leader,
    /// All but the leader.
    Followers,
    /// The larger side of the active partition, once that side has a leader.
    MajoritySide,
    /// The nodes that a partition cuts off from the majority.
    Lagging,
    /// The node that came back from a fault last.
    Recovered,
    /// The node that the fewest faults have hit.
    Spared,
    /// The node at which the fault's trigger fired.
    Same,
    /// One of three parts that stay the same throughout a run.
    Part(Part),
    /// Links between distant nodes on a ring. Cutting them gives each node a different majority.
    MajorityRing(Vec<NodeId>),
    /// Links between two sides, which stay connected only through `bridge`.
    Bridge {
        bridge: NodeId,
        sides: [Vec<NodeId>; 2],
    },
    /// Links from the nodes in `from` to the nodes in `to`. The reverse direction is unaffected.
    OneWay {
        from: Vec<NodeId>,
        to: Vec<NodeId>,
    },
    Links(Vec<Link>),
    /// Links between two sides, in both directions.
    Between([Vec<NodeId>; 2]),
    /// A selector that is resolved at run time, among the nodes of one of the target's roles.
    Within {
        role: String,
        on: Box<NodeSelector>,
    },
}

/// The nodes, divided by who led when a run first asked. Any two parts of an odd number of nodes
/// are a majority.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Part {
    FirstLeader,
    FirstFollowers,
    OtherFollowers,
}

/// A pattern for the selectors that are resolved at run time.
macro_rules! roles {
    () => {
        NodeSelector::Leader
            | NodeSelector::Followers
            | NodeSelector::MajoritySide
            | NodeSelector::Lagging
            | NodeSelector::Recovered
            | NodeSelector::Spared
            | NodeSelector::Same
            | NodeSelector::Part(_)
            | NodeSelector::Within { .. }
    };
}

/// The nodes and links selected when a fault starts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SelectedNodes {
    pub nodes: Vec<NodeId>,
    pub links: Vec<Link>,
    /// The selection as shown in messages.
    pub nodes_in_words: String,
    pub links_in_words: String,
}

impl NodeSelector {
    /// The nodes that the selector names explicitly. Empty if the selector is a role.
    pub fn named(&self) -> Vec<NodeId> {
        match self {
            NodeSelector::Nodes(nodes) | NodeSelector::MajorityRing(nodes) => nodes.clone(),
            roles!() => Vec::new(),
            NodeSelector::Bridge {
                bridge,
                sides: [a, b],
            } => [&a[..], b, &[*bridge]].concat(),
            NodeSelector::OneWay { from, to } => [&from[..], to].concat(),
            NodeSelector::Between(sides) => sides.concat(),
            NodeSelector::Links(links) => links.iter().flat_map(|l| [l.from, l.to]).collect(),
        }
    }

    /// Renames the nodes, dropping any that `name` maps to `None`. Returns `None` if the result
    /// would select nothing.
    pub fn renamed(&self, name: &dyn Fn(NodeId) -> Option<NodeId>) -> Option<NodeSelector> {
        let some = |nodes: &[NodeId]| {
            let nodes: Vec<NodeId> = nodes.iter().filter_map(|node| name(*node)).collect();
            (!nodes.is_empty()).then_some(nodes)
        };
        let link = |link: &Link| {
            Some(Link {
                from: name(link.from)?,
                to: name(link.to)?,
            })
        };
        Some(match self {
            NodeSelector::Nodes(nodes) => NodeSelector::Nodes(some(nodes)?),
            roles!() => self.clone(),
            NodeSelector::MajorityRing(ring) => NodeSelector::MajorityRing(some(ring)?),
            NodeSelector::Bridge {
                bridge,
                sides: [a, b],
            } => NodeSelector::Bridge {
                bridge: name(*bridge)?,
                sides: [some(a)?, some(b)?],
            },
            NodeSelector::OneWay { from, to } => NodeSelector::OneWay {
                from: some(from)?,
                to: some(to)?,
            },
            NodeSelector::Between([a, b]) => NodeSelector::Between([some(a)?, some(b)?]),
            NodeSelector::Links(links) => {
                let links: Vec<Link> = links.iter().filter_map(link).collect();
                NodeSelector::Links((!links.is_empty()).then_some(links)?)
            }
        })
    }

    /// Whether the selector is a role, such as leader. Roles are resolved at run time.
    pub fn is_role(&self) -> bool {
        matches!(self, roles!())
    }

    /// The target's role in which the selector chooses, if it has one.
    pub fn within(&self) -> Option<&str> {
        match self {
            NodeSelector::Within { role, .. } => Some(role),
            _ => None,
        }
    }

    /// The selector without its [role](NodeSelector::within).
    pub fn inner(&self) -> &NodeSelector {
        match self {
            NodeSelector::Within { on, .. } => on,
            other => other,
        }
    }

    /// The nodes among which the selector chooses.
    pub fn group(&self, cluster: &Topology) -> Topology {
        match self.within() {
            Some(role) => cluster.only(role).unwrap_or_default(),
            None => cluster.clone(),
        }
    }

    /// How many nodes the role selects. Zero for selectors without a role.
    pub fn by_role(&self, topology: &Topology) -> usize {
        match self.inner() {
            NodeSelector::Followers => self.group(topology).size().saturating_sub(1),
            NodeSelector::MajoritySide => self.group(topology).majority(),
            NodeSelector::Part(Part::FirstFollowers | Part::OtherFollowers) => {
                self.group(topology).minority()
            }
            other => usize::from(other.is_role()),
        }
    }

    /// The targeted links. Empty if the selector is a role.
    pub fn links(&self, topology: &Topology) -> Vec<Link> {
        match self {
            NodeSelector::Nodes(selected) => border(selected, topology),
            roles!() => Vec::new(),
            NodeSelector::MajorityRing(ring) => beyond_neighbours(ring),
            NodeSelector::Bridge { sides: [a, b], .. } | NodeSelector::Between([a, b]) => {
                between(a, b)
            }
            NodeSelector::OneWay { from, to } => one_way(from, to).collect(),
            NodeSelector::Links(links) => links.clone(),
        }
    }

    /// Resolves the selection against the running cluster. Fails if no node has the role.
    pub async fn resolve(&self, testbed: &dyn Testbed) -> Result<SelectedNodes, String> {
        let all = &testbed.topology();
        let group = &self.group(all);
        let who = match self.inner() {
            NodeSelector::Leader => vec![leader(testbed, group).await?],
            NodeSelector::Followers => {
                let leader = leader(testbed, group).await?;
                group.nodes().filter(|node| *node != leader).collect()
            }
            NodeSelector::MajoritySide => majority_side(testbed, group).await?,
            NodeSelector::Lagging => {
                let sides = group.groups().into_iter().flat_map(|group| {
                    let side = cut_off(&group, &|link| testbed.is_cut(link));
                    if side.len() < group.size() { side } else { Vec::new() }
                });
                let nodes = Some(Vec::from_iter(sides)).filter(|nodes| !nodes.is_empty());
                nodes.ok_or("no node is cut off from a majority")?
            }
            role if role.is_role() => return Err(format!("only a run can choose {role}")),
            named => return Ok(named.as_named(all)),
        };
        let (named, selector) = (all.names(&who), self.in_words(all));
        let others = if who.len() < group.size() { group } else { all };
        let of = self.within().filter(|_| others != all);
        let of = of.map(|role| format!(" of {role}")).unwrap_or_default();
        Ok(SelectedNodes {
            links_in_words: format!("between {selector} ({named}) and the other nodes{of}"),
            nodes_in_words: named,
            links: border(&who, others),
            nodes: who,
        })
    }

    fn as_named(&self, all: &Topology) -> SelectedNodes {
        let mut nodes = self.named();
        nodes.retain(|node| *node != NodeId::CLIENTS);
        let is_all = matches!(self, NodeSelector::Nodes(_)) && nodes.len() == all.size();
        SelectedNodes {
            nodes_in_words: all.names(&nodes),
            links_in_words: match is_all {
                true => "on every link".to_owned(),
                false => self.links_in_words(all),
            },
            nodes,
            links: self.links(all),
        }
    }

    pub fn as_links(&self) -> String {
        self.links_in_words(&Topology::default())
    }

    pub fn links_in_words(&self, topology: &Topology) -> String {
        let selector = self.in_words(topology);
        if self.is_role() || matches!(self, NodeSelector::Nodes(_)) {
            format!("between {selector} and the other nodes")
        } else {
            selector
        }
    }

    /// The text of `Display`, with the cluster's names for its nodes.
    pub fn in_words(&self, topology: &Topology) -> String {
        let names = |nodes| topology.names(nodes);
        match self {
            NodeSelector::Nodes(nodes) => names(nodes),
            NodeSelector::Leader => "the leader".to_owned(),
            NodeSelector::Followers => "the followers".to_owned(),
            NodeSelector::MajoritySide => "the larger side of a partition".to_owned(),
            NodeSelector::Lagging => "the lagging nodes".to_owned(),
            NodeSelector::Recovered => "the node that recovered last".to_owned(),
            NodeSelector::Spared => "the node that was hit least".to_owned(),
            NodeSelector::Same => "the node of the event".to_owned(),
            NodeSelector::Part(Part::FirstLeader) => "the first leader".to_owned(),
            NodeSelector::Part(Part::FirstFollowers) => "the first followers".to_owned(),
            NodeSelector::Part(Part::OtherFollowers) => "the other followers".to_owned(),
            NodeSelector::Within { role, on } => format!("{on} of {role}"),
            NodeSelector::MajorityRing(ring) => {
                let pairs = if ring.len() <= 5 { "non-neighbours" } else { "distant nodes" };
                format!("between {pairs} in the ring {}", names(ring))
            }
            NodeSelector::Between([a, b]) => format!("between {} and {}", names(a), names(b)),
            NodeSelector::Bridge {
                bridge,
                sides: [a, b],
            } => {
                let (a, b, bridge) = (names(a), names(b), topology.name(*bridge));
                format!("between {a} and {b}, with {bridge} reaching both")
            }
            NodeSelector::OneWay { from, to } => {
                format!("one way from {} to {}", names(from), names(to))
            }
            NodeSelector::Links(links) => {
                let link = |it: &Link| [it.from, it.to].map(|end| topology.name(end)).join(">");
                Vec::from_iter(links.iter().map(link)).join(" ")
            }
        }
    }
}

pub(super) async fn leader(testbed: &dyn Testbed, group: &Topology) -> Result<NodeId, String> {
    let leader = match testbed.leaders() {
        Some(leaders) => leaders.leader_of(group).await,
        None => None,
    };
    leader.ok_or_else(|| "there is no leader".to_owned())
}

/// The nodes that cannot reach a majority of their role because of a partition.
pub fn minority_side(testbed: &dyn Testbed) -> Vec<NodeId> {
    cut_off_by(&testbed.topology(), |link| testbed.is_cut(link))
}

/// The nodes that cannot reach a majority of their role without these links.
pub(crate) fn cut_off_by(all: &Topology, is_cut: impl Fn(Link) -> bool) -> Vec<NodeId> {
    let groups = all.groups().into_iter();
    groups.flat_map(|group| cut_off(&group, &is_cut)).collect()
}

fn cut_off(group: &Topology, is_cut: &impl Fn(Link) -> bool) -> Vec<NodeId> {
    let Some(side) = largest_side(group, |a, b| !one_way(&[a, b], &[a, b]).any(is_cut)) else {
        return Vec::new();
    };
    let is_majority = side.len() >= group.majority();
    let is_cut_off = |node: &NodeId| !is_majority || !side.contains(node);
    group.nodes().filter(is_cut_off).collect()
}

fn connected(testbed: &dyn Testbed, a: NodeId, b: NodeId) -> bool {
    one_way(&[a, b], &[a, b]).all(|link| !testbed.is_cut(link))
}

/// How long the larger side of a partition serves requests before the next fault hits that side.
const SERVES_ALONE_FOR: Duration = Duration::from_millis(300);

/// Returns the nodes on the larger side of a partition, after letting them serve requests for a
/// while. The smaller side cannot make progress, so stopping the larger side immediately would be
/// equivalent to stopping the whole cluster.
async fn majority_side(testbed: &dyn Testbed, group: &Topology) -> Result<Vec<NodeId>, String> {
    let side = largest_side(group, |a, b| connected(testbed, a, b))
        .ok_or_else(|| "no partition divides the nodes".to_owned())?;
    if !side.contains(&leader(testbed, group).await?) {
        return Err("the larger side of the partition has no leader yet".to_owned());
    }
    tokio::time::sleep(SERVES_ALONE_FOR).await;
    Ok(side)
}

impl fmt::Display for NodeSelector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.in_words(&Topology::default()))
    }
}

/// The links between `selected` and the other nodes, or all links if there are no other nodes.
fn border(selected: &[NodeId], topology: &Topology) -> Vec<Link> {
    let (inside, outside): (Vec<NodeId>, Vec<NodeId>) =
        topology.nodes().partition(|node| selected.contains(node));
    if outside.is_empty() {
        return one_way(&inside, &inside).collect();
    }
    between(&inside, &outside)
}

/// How many neighbours a node must reach in each direction of the ring to form a majority.
fn ring_reach(nodes: usize) -> usize {
    (Topology::of(nodes).majority() - 1).div_ceil(2)
}

fn beyond_neighbours(ring: &[NodeId]) -> Vec<Link> {
    let reach = ring_reach(ring.len());
    let far = |link: &Link| {
        let place = |node| ring.iter().position(|other| *other == node).unwrap_or(0);
        let distance = place(link.from).abs_diff(place(link.to));
        distance.min(ring.len() - distance) > reach
    };
    one_way(ring, ring).filter(far).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn nodes(indices: &[usize]) -> Vec<NodeId> {
        indices.iter().map(|&i| NodeId(i)).collect()
    }

    fn reaches(links: &[Link], nodes: usize, from: usize) -> Vec<usize> {
        let cut = |to| {
            links.contains(&Link {
                from: NodeId(from),
                to: NodeId(to),
            })
        };
        (0..nodes).filter(|&to| to != from && !cut(to)).collect()
    }

    #[test]
    fn selecting_nodes_targets_their_links_to_the_rest() {
        let links = NodeSelector::Nodes(nodes(&[0, 2])).links(&Topology::of(5));
        assert_eq!(links.len(), 12);
        assert_eq!(reaches(&links, 5, 0), [2]);
        assert_eq!(reaches(&links, 5, 4), [1, 3]);
        assert_eq!(
            NodeSelector::Nodes(nodes(&[0, 1, 2]))
                .links(&Topology::of(3))
                .len(),
            6
        );
    }

    #[test]
    fn a_bridge_reaches_both_sides() {
        let links = NodeSelector::Bridge {
            bridge: NodeId(2),
            sides: [nodes(&[0, 1]), nodes(&[3, 4])],
        }
        .links(&Topology::of(5));
        assert_eq!(reaches(&links, 5, 2), [0, 1, 3, 4]);
        assert_eq!(reaches(&links, 5, 0), [1, 2]);
    }

    #[test]
    fn one_way_keeps_the_reverse_direction() {
        let links = NodeSelector::OneWay {
            from: nodes(&[0]),
            to: nodes(&[1, 2]),
        }
        .links(&Topology::of(3));
        assert_eq!(reaches(&links, 3, 0), Vec::<usize>::new());
        assert_eq!(reaches(&links, 3, 1), [0, 2]);
    }

    #[test]
    fn ring_members_reach_different_majorities() {
        for n in 4..=9 {
            let links =
                NodeSelector::MajorityRing(NodeId::all(n).collect()).links(&Topology::of(n));
            let heard: BTreeSet<Vec<usize>> = (0..n)
                .map(|i| {
                    let mut heard = reaches(&links, n, i);
                    assert!(heard.len() + 1 > n / 2, "n={n}: {i} reaches only {heard:?}");
                    heard.push(i);
                    heard.sort();
                    heard
                })
                .collect();
            assert_eq!(heard.len(), n, "n={n}");
        }
    }
}
