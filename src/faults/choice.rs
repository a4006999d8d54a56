//! Named ways to choose the nodes or links that a fault targets. All fault families use them.

use rand::RngExt;
use rand::seq::SliceRandom;
use rand_chacha::ChaCha8Rng;

use super::Scope;
use super::in_place::InPlace;
use super::selector::{NodeSelector, Part};
pub use crate::compat::choice::*;
use crate::text::names::same;
use crate::topology::Topology;
use crate::topology::node::NodeId;

/// A named choice of nodes or links, such as `minority`.
#[derive(Debug)]
pub struct NodeChoice {
    pub name: &'static str,
    pub about: &'static str,
    pub nodes_min: usize,
    victims: Victims,
}

#[derive(Debug)]
enum Victims {
    /// Random nodes. The function returns how many to choose.
    Some(fn(&Topology) -> usize),
    /// The nodes that have a given role, such as leader, when the fault starts.
    Role(NodeSelector),
    /// The nodes that are in a given state when the fault starts, whether or not there is a leader.
    State(NodeSelector),
    /// Random links that form a pattern, such as a ring or a bridge.
    Shape(fn(&[NodeId], &mut ChaCha8Rng) -> NodeSelector),
}

/// All choices. A link fault targets the links between the chosen nodes and the other nodes.
pub const CHOICES: &[NodeChoice] = &[
    ONE,
    MINORITY,
    HALVES,
    MAJORITY,
    ALL,
    LEADER,
    FOLLOWERS,
    MAJORITY_SIDE,
    LAGGING,
    RECOVERED,
    SPARED,
    SAME,
    FIRST_LEADER,
    FIRST_FOLLOWERS,
    OTHER_FOLLOWERS,
    MAJORITY_RING,
    BRIDGE,
    ONE_WAY,
];

pub const ONE: NodeChoice = NodeChoice {
    name: "one",
    about: "one random node",
    nodes_min: 1,
    victims: Victims::Some(|_| 1),
};

pub const MINORITY: NodeChoice = NodeChoice {
    name: "minority",
    about: "the largest minority of nodes, chosen at random",
    nodes_min: 3,
    victims: Victims::Some(Topology::minority),
};

pub const HALVES: NodeChoice = NodeChoice {
    name: "halves",
    about: "half of the nodes, rounded down",
    nodes_min: 2,
    victims: Victims::Some(|topology| topology.size() / 2),
};

pub const MAJORITY: NodeChoice = NodeChoice {
    name: "majority",
    about: "the smallest majority of nodes, chosen at random",
    nodes_min: 2,
    victims: Victims::Some(Topology::majority),
};

pub const ALL: NodeChoice = NodeChoice {
    name: "all",
    about: "every node",
    nodes_min: 1,
    victims: Victims::Some(Topology::size),
};

pub const LEADER: NodeChoice = NodeChoice {
    name: "leader",
    about: "the current leader",
    nodes_min: 1,
    victims: Victims::Role(NodeSelector::Leader),
};

pub const FOLLOWERS: NodeChoice = NodeChoice {
    name: "followers",
    about: "all nodes except the current leader",
    nodes_min: 2,
    victims: Victims::Role(NodeSelector::Followers),
};

pub const MAJORITY_SIDE: NodeChoice = NodeChoice {
    name: "majority-side",
    about: "the larger side of a partition, once that side has a leader; use with --overlap",
    nodes_min: 3,
    victims: Victims::Role(NodeSelector::MajoritySide),
};

pub const LAGGING: NodeChoice = NodeChoice {
    name: "lagging",
    about: "the nodes that a partition cuts off from the majority; use with --overlap",
    nodes_min: 3,
    victims: Victims::State(NodeSelector::Lagging),
};

pub const RECOVERED: NodeChoice = NodeChoice {
    name: "recovered",
    about: "the node that came back from a fault last",
    nodes_min: 1,
    victims: Victims::State(NodeSelector::Recovered),
};

pub const SPARED: NodeChoice = NodeChoice {
    name: "spared",
    about: "the node that the fewest faults have hit",
    nodes_min: 1,
    victims: Victims::State(NodeSelector::Spared),
};

pub const SAME: NodeChoice = NodeChoice {
    name: "same",
    about: "in a schedule, the node at which the event after `when` happened",
    nodes_min: 1,
    victims: Victims::State(NodeSelector::Same),
};

pub const FIRST_LEADER: NodeChoice = NodeChoice {
    name: "first-leader",
    about: "the node that led when the run first needed it; the first node if none did",
    nodes_min: 1,
    victims: Victims::State(NodeSelector::Part(Part::FirstLeader)),
};

pub const FIRST_FOLLOWERS: NodeChoice = NodeChoice {
    name: "first-followers",
    about: "half of the nodes beside first-leader, the same throughout the run",
    nodes_min: 3,
    victims: Victims::State(NodeSelector::Part(Part::FirstFollowers)),
};

pub const OTHER_FOLLOWERS: NodeChoice = NodeChoice {
    name: "other-followers",
    about: "the other half of those nodes",
    nodes_min: 3,
    victims: Victims::State(NodeSelector::Part(Part::OtherFollowers)),
};

pub const MAJORITY_RING: NodeChoice = NodeChoice {
    name: "majority-ring",
    about: "links chosen so that each node reaches a different majority",
    nodes_min: 4,
    victims: Victims::Shape(|nodes, rng| NodeSelector::MajorityRing(shuffled(nodes, rng))),
};

pub const BRIDGE: NodeChoice = NodeChoice {
    name: "bridge",
    about: "links between two groups of nodes; one bridge node still reaches both groups",
    nodes_min: 3,
    victims: Victims::Shape(|nodes, rng| {
        let mut left = shuffled(nodes, rng);
        let bridge = left.remove(0);
        let right = sorted(left.split_off(left.len() / 2));
        let sides = [sorted(left), right];
        NodeSelector::Bridge { bridge, sides }
    }),
};

pub const ONE_WAY: NodeChoice = NodeChoice {
    name: "one-way",
    about: "links from one group of nodes to the rest; the reverse direction is unaffected",
    nodes_min: 2,
    victims: Victims::Shape(|nodes, rng| {
        let mut from = shuffled(nodes, rng);
        let to = from.split_off(rng.random_range(1..nodes.len()));
        let (from, to) = (sorted(from), sorted(to));
        NodeSelector::OneWay { from, to }
    }),
};

pub fn choice_named(name: &str) -> Option<&'static NodeChoice> {
    CHOICES.iter().find(|choice| same(name, choice.name))
}

impl NodeChoice {
    /// Whether faults with the given scope can use this choice. Only link faults can use shapes.
    pub fn suits(&self, scope: Scope) -> bool {
        scope == Scope::Links || !matches!(self.victims, Victims::Shape(_))
    }

    /// The minimum cluster size for this choice and kind of fault.
    pub fn nodes_min(&self, scope: Scope) -> usize {
        match scope {
            Scope::Nodes => self.nodes_min,
            // A single node has no links.
            Scope::Links => self.nodes_min.max(2),
        }
    }

    /// Whether the target must be able to report its leader.
    pub fn needs_leader(&self) -> bool {
        matches!(self.victims, Victims::Role(_))
    }

    /// Whether the choice is among all nodes, also in a cluster with roles.
    pub fn spans_roles(&self) -> bool {
        self.name == "all" || matches!(self.victims, Victims::State(_))
    }

    /// Whether this choice requires an active partition.
    pub fn needs_partition(&self) -> bool {
        [MAJORITY_SIDE.name, LAGGING.name].contains(&self.name)
    }

    /// Chooses nodes or links. Returns `None` if the active faults leave no valid choice.
    pub fn draw(
        &self,
        scope: Scope,
        in_place: &InPlace,
        rng: &mut ChaCha8Rng,
    ) -> Option<NodeSelector> {
        let all = in_place.all();
        match (&self.victims, scope) {
            (Victims::Shape(draw), _) => Some(draw(&all, rng)),
            (Victims::Role(role), _) => {
                let there =
                    in_place.has_quorum() && (!self.needs_partition() || in_place.is_divided());
                there.then(|| role.clone())
            }
            (Victims::State(state), _) => {
                (!self.needs_partition() || in_place.is_divided()).then(|| state.clone())
            }
            (Victims::Some(count), Scope::Links) => some(all, count(&in_place.topology), rng),
            (Victims::Some(count), Scope::Nodes) => {
                let count = count(&in_place.topology);
                // The planner cannot know which nodes a fault like `kill:leader` has stopped. If we
                // choose more nodes than such faults stop, at least one chosen node is running.
                let stopped = in_place.stopped_by_role();
                let running = in_place.running();
                let enough = running.len() >= count + stopped && count > stopped;
                enough.then(|| some(running, count, rng)).flatten()
            }
        }
    }
}

fn some(mut nodes: Vec<NodeId>, count: usize, rng: &mut ChaCha8Rng) -> Option<NodeSelector> {
    nodes.shuffle(rng);
    nodes.truncate(count);
    (nodes.len() == count).then(|| NodeSelector::Nodes(sorted(nodes)))
}

fn shuffled(nodes: &[NodeId], rng: &mut ChaCha8Rng) -> Vec<NodeId> {
    let mut shuffled = nodes.to_vec();
    shuffled.shuffle(rng);
    shuffled
}

fn sorted(mut nodes: Vec<NodeId>) -> Vec<NodeId> {
    nodes.sort();
    nodes
}
