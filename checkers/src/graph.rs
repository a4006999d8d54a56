//! A compact dependency graph that scales to tens of millions of edges.
//!
//! The graph is stored as compressed sparse rows. Each edge has a target and a kind bit, so a
//! search can filter by a mask of kinds without copying the graph. The reason for an edge is not
//! stored; the caller can recompute it from the endpoints and the kind.
//!
//! Besides transactions, the graph has auxiliary nodes called *waypoints*, which save edges.
//! Connecting n readers to m writers through a waypoint takes n + m edges instead of n × m.
//! Real-time order takes only one edge per event. A path through waypoints stands for one
//! dependency. Its first edge has the dependency's kind, and the rest are [`THROUGH`] edges.

pub(crate) mod components;
pub(crate) mod cycles;
pub(crate) mod fan;
pub(crate) mod intervals;
pub(crate) mod ranges;
pub(crate) mod reach;
pub(crate) mod rows;
pub(crate) mod topology;

/// A transaction or a waypoint.
pub(crate) type Node = u32;

/// A bit set of edge kinds.
pub(crate) type Kinds = u8;

/// Write dependency: the target overwrote a version that the source wrote.
pub(crate) const WW: Kinds = 1;
/// Read dependency: the target read a version that the source wrote.
pub(crate) const WR: Kinds = 1 << 1;
/// Anti-dependency: the target overwrote a version that the source read.
pub(crate) const RW: Kinds = 1 << 2;
/// The same process ran the source before the target.
pub(crate) const PROCESS: Kinds = 1 << 3;
/// The source completed before the target was invoked.
pub(crate) const REALTIME: Kinds = 1 << 4;
/// An edge out of a waypoint.
pub(crate) const THROUGH: Kinds = 1 << 5;

/// Collects edges in any order.
#[derive(Debug, Clone, Default)]
pub(crate) struct GraphBuilder {
    nodes: u32,
    ends: Vec<[Node; 2]>,
    kinds: Vec<Kinds>,
}

impl GraphBuilder {
    pub fn with_nodes(nodes: u32) -> GraphBuilder {
        GraphBuilder {
            nodes,
            ..GraphBuilder::default()
        }
    }

    /// Adds `count` nodes and returns the first.
    pub fn add_nodes(&mut self, count: u32) -> Node {
        let first = self.nodes;
        self.nodes += count;
        first
    }

    /// Adds an edge, ignoring self-loops.
    #[inline]
    pub fn edge(&mut self, from: Node, to: Node, kind: Kinds) {
        if from != to {
            self.ends.push([from, to]);
            self.kinds.push(kind);
        }
    }

    pub fn edges(&self) -> usize {
        self.ends.len()
    }

    pub fn bytes(&self) -> u64 {
        let per_edge = size_of::<[Node; 2]>() + size_of::<Kinds>();
        (self.ends.capacity() * per_edge) as u64
    }

    /// Peak memory use of `build`, which holds both the edge list and the graph.
    pub fn bytes_to_build(&self) -> u64 {
        let graph = graph_bytes(self.nodes as usize + 1, self.ends.len());
        self.bytes() + graph
    }

    pub fn build(self) -> Graph {
        let mut offsets = vec![0u32; self.nodes as usize + 2];
        for [from, _] in &self.ends {
            offsets[*from as usize + 2] += 1;
        }
        for node in 2..offsets.len() {
            offsets[node] += offsets[node - 1];
        }
        let mut targets = vec![0; self.ends.len()];
        let mut kinds = vec![0; self.ends.len()];
        for ([from, to], kind) in self.ends.iter().zip(&self.kinds) {
            let next = &mut offsets[*from as usize + 1];
            targets[*next as usize] = *to;
            kinds[*next as usize] = *kind;
            *next += 1;
        }
        offsets.pop();
        Graph {
            offsets,
            targets,
            kinds,
        }
    }
}

#[derive(Debug)]
pub(crate) struct Graph {
    offsets: Vec<u32>,
    targets: Vec<Node>,
    kinds: Vec<Kinds>,
}

fn graph_bytes(offsets: usize, edges: usize) -> u64 {
    (offsets * size_of::<u32>() + edges * (size_of::<Node>() + size_of::<Kinds>())) as u64
}

impl Graph {
    pub fn len(&self) -> usize {
        self.offsets.len() - 1
    }

    pub fn bytes(&self) -> u64 {
        graph_bytes(self.offsets.len(), self.targets.len())
    }

    /// The index range of the node's outgoing edges.
    #[inline]
    fn range(&self, node: Node) -> std::ops::Range<usize> {
        self.offsets[node as usize] as usize..self.offsets[node as usize + 1] as usize
    }

    /// Returns the target and kind of each outgoing edge that matches `mask`.
    #[inline]
    pub fn out(&self, node: Node, mask: Kinds) -> impl Iterator<Item = (Node, Kinds)> {
        let range = self.range(node);
        self.targets[range.clone()]
            .iter()
            .zip(&self.kinds[range])
            .filter(move |(_, kind)| *kind & mask != 0)
            .map(|(to, kind)| (*to, *kind))
    }

    /// Returns the subgraph induced by the nodes that satisfy `keep`. The nodes are renumbered in
    /// order, and the returned vector holds their original ids.
    pub fn induced(&self, keep: impl Fn(Node) -> bool) -> (Graph, Vec<Node>) {
        let kept: Vec<Node> = (0..self.len() as u32).filter(|node| keep(*node)).collect();
        let mut renumbered = vec![Node::MAX; self.len()];
        for (new, old) in kept.iter().enumerate() {
            renumbered[*old as usize] = new as u32;
        }
        let mut builder = GraphBuilder::with_nodes(kept.len() as u32);
        for (new, old) in kept.iter().enumerate() {
            for (to, kind) in self.out(*old, Kinds::MAX) {
                let to = renumbered[to as usize];
                if to != Node::MAX {
                    builder.edge(new as u32, to, kind);
                }
            }
        }
        (builder.build(), kept)
    }
}

#[cfg(test)]
mod tests;
