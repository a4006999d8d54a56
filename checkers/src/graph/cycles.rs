//! Shortest cycles through a given edge, by breadth-first search.
//!
//! Snapshot isolation allows a cycle only if it has two consecutive anti-dependencies. To find the
//! forbidden cycles, the search visits *states* instead of nodes. A state is a node plus a bit that
//! is set if the node was reached by an anti-dependency. The last and first edges of a cycle count
//! as consecutive.

use super::components::components;
use super::{Graph, Kinds, Node, RW, THROUGH};
use crate::check::budget::{Exhausted, Meter};

/// An edge of a path. Either endpoint may be a waypoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Edge {
    pub from: Node,
    pub to: Node,
    pub kind: Kinds,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Rule {
    pub mask: Kinds,
    /// Whether to skip cycles that have two consecutive anti-dependencies.
    pub nonadjacent: bool,
}

impl Rule {
    pub fn any(mask: Kinds) -> Rule {
        Rule {
            mask,
            nonadjacent: false,
        }
    }
}

/// Returns the "reached by an anti-dependency" bit after following an edge of this kind. An edge
/// out of a waypoint leaves the bit unchanged.
#[inline]
fn after(kind: Kinds, before: bool) -> bool {
    match kind {
        THROUGH => before,
        _ => kind == RW,
    }
}

/// Builds the state graph: node `2v + 1` is `v` reached by an anti-dependency, and `2v` is `v`
/// reached by any other edge. No cycle of this graph has two consecutive anti-dependencies.
pub(crate) fn states(graph: &Graph, mask: Kinds) -> Graph {
    let mut builder = super::GraphBuilder::with_nodes(graph.len() as u32 * 2);
    for node in 0..graph.len() as u32 {
        for (to, kind) in graph.out(node, mask) {
            for by_rw in [false, true] {
                if !(by_rw && kind == RW) {
                    let to = to * 2 + u32::from(after(kind, by_rw));
                    builder.edge(node * 2 + u32::from(by_rw), to, kind);
                }
            }
        }
    }
    builder.build()
}

/// Reusable buffers for repeated searches of one graph.
pub(crate) struct CycleSearch<'g> {
    graph: &'g Graph,
    /// The id of the last search that visited each state.
    seen: Vec<u32>,
    /// For each state, the previous state and the kind of the edge between the two.
    parents: Vec<(u32, Kinds)>,
    searches: u32,
    queue: Vec<u32>,
    /// Upper bound on memory use in bytes, including the graph.
    held: u64,
    /// Total number of edges examined.
    pub steps: u64,
}

impl<'g> CycleSearch<'g> {
    pub fn new(graph: &'g Graph) -> CycleSearch<'g> {
        let per_state = 2 * size_of::<u32>() + size_of::<(u32, Kinds)>();
        CycleSearch {
            graph,
            held: graph.bytes() + (graph.len() * 2 * per_state) as u64,
            seen: vec![0; graph.len() * 2],
            parents: vec![(0, 0); graph.len() * 2],
            searches: 0,
            queue: Vec::new(),
            steps: 0,
        }
    }

    /// Finds a shortest cycle that starts with `first` and has fewer than `edges_max` edges.
    pub fn shortest(
        &mut self,
        first: Edge,
        rule: Rule,
        edges_max: usize,
        meter: &mut Meter,
    ) -> Result<Option<Vec<Edge>>, Exhausted> {
        self.searches += 1;
        self.queue.clear();
        let start = first.to * 2 + u32::from(rule.nonadjacent && first.kind == RW);
        self.seen[start as usize] = self.searches;
        self.queue.push(start);
        let (mut head, mut depth, mut level_end) = (0, 1, 1);
        while head < self.queue.len() {
            if head == level_end {
                depth += 1;
                level_end = self.queue.len();
            }
            if depth + 1 >= edges_max {
                return Ok(None);
            }
            let state = self.queue[head];
            head += 1;
            meter.step(self.held)?;
            let (node, by_rw) = (state / 2, state % 2 == 1);
            for (to, kind) in self.graph.out(node, rule.mask) {
                self.steps += 1;
                if by_rw && kind == RW {
                    continue;
                }
                let next_by_rw = rule.nonadjacent && after(kind, by_rw);
                // The cycle wraps around, so its last edge and `first` are consecutive too.
                if to == first.from && !(next_by_rw && first.kind == RW) {
                    return Ok(Some(self.path(first, state, kind)));
                }
                let next = to * 2 + u32::from(next_by_rw);
                if self.seen[next as usize] != self.searches {
                    self.seen[next as usize] = self.searches;
                    self.parents[next as usize] = (state, kind);
                    self.queue.push(next);
                }
            }
        }
        Ok(None)
    }

    /// Reconstructs the cycle from `parents`. Its closing edge leaves the state `last`.
    fn path(&self, first: Edge, last: u32, kind: Kinds) -> Vec<Edge> {
        let mut edges = vec![Edge {
            from: last / 2,
            to: first.from,
            kind,
        }];
        let start = self.queue[0];
        let mut state = last;
        while state != start {
            let (before, kind) = self.parents[state as usize];
            edges.push(Edge {
                from: before / 2,
                to: state / 2,
                kind,
            });
            state = before;
        }
        edges.push(first);
        edges.reverse();
        edges
    }
}

/// Finds the lowest-numbered node in `0..nodes` that lies on a cycle, and returns a short cycle
/// through it.
pub(crate) fn shortest_of_any(
    graph: &Graph,
    nodes: u32,
    meter: &mut Meter,
) -> Result<Option<Vec<Edge>>, Exhausted> {
    Ok(shortest_of_each(graph, nodes, 1, meter)?.pop())
}

/// Like [`shortest_of_any`], but finds one cycle per component, up to `cycles_max`.
pub(crate) fn shortest_of_each(
    graph: &Graph,
    nodes: u32,
    cycles_max: usize,
    meter: &mut Meter,
) -> Result<Vec<Vec<Edge>>, Exhausted> {
    let parts = components(graph, Kinds::MAX, meter)?;
    let mut cycles = Vec::new();
    if !parts.any_cycle() {
        return Ok(cycles);
    }
    let mut search = CycleSearch::new(graph);
    let rule = Rule::any(Kinds::MAX);
    let mut is_reported = vec![false; parts.sizes.len()];
    for from in (0..nodes).filter(|node| parts.is_cyclic(*node)) {
        let part = parts.of[from as usize] as usize;
        if cycles.len() == cycles_max || std::mem::replace(&mut is_reported[part], true) {
            continue;
        }
        let out = graph.out(from, Kinds::MAX);
        for (to, kind) in out.filter(|(to, _)| parts.joins(from, *to)) {
            let first = Edge { from, to, kind };
            if let Some(cycle) = search.shortest(first, rule, usize::MAX, meter)? {
                cycles.push(cycle);
                break;
            }
        }
    }
    Ok(cycles)
}
