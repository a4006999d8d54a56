//! An incrementally maintained topological order (Pearce & Kelly, *A dynamic topological sort
//! algorithm for directed acyclic graphs*, JEA 2007).
//!
//! Inserting an edge that agrees with the order takes constant time. For any other edge, the nodes
//! between its endpoints are reordered. If the edge would close a cycle, the cycle is returned
//! instead. Edges are removed in reverse order of insertion, and a removal never invalidates the
//! order.

use super::Node;
use super::rows::Rows;
use crate::check::budget::{Exhausted, Meter};
use crate::history::sorting::sort_ids;

/// The caller's label for an edge. Initial edges have the tag [`GIVEN`].
pub(crate) type Tag = u32;

pub(crate) const GIVEN: Tag = Tag::MAX;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Tagged {
    pub from: Node,
    pub to: Node,
    pub tag: Tag,
}

const NO_EDGE: u32 = u32::MAX;

/// Picks the next node of a topological sort from the nodes that are ready.
pub(crate) trait Choose {
    fn ready(&mut self, node: Node);
    fn next(&mut self) -> Option<Node>;
}

/// Picks the node that became ready most recently.
impl Choose for Vec<Node> {
    fn ready(&mut self, node: Node) {
        self.push(node);
    }

    fn next(&mut self) -> Option<Node> {
        self.pop()
    }
}

/// Neighbours of every node in one direction.
#[derive(Debug)]
struct Neighbours {
    given: Rows<Node>,
    /// The inserted edges, as one linked list per node. `last[node]` is the node's newest edge, and
    /// `before[edge]` is the next older edge.
    last: Vec<u32>,
    before: Vec<u32>,
}

impl Neighbours {
    fn new(nodes: u32, edges: &[[Node; 2]], from: usize) -> Neighbours {
        let pairs = edges.iter().map(|edge| (edge[from], edge[1 - from]));
        Neighbours {
            given: Rows::new(nodes as usize, pairs),
            last: vec![NO_EDGE; nodes as usize],
            before: Vec::new(),
        }
    }

    #[inline]
    fn given(&self, node: Node) -> &[Node] {
        self.given.of(node)
    }

    fn push(&mut self, node: Node, edge: u32) {
        self.before.push(self.last[node as usize]);
        self.last[node as usize] = edge;
    }

    fn pop(&mut self, node: Node) {
        self.last[node as usize] = self.before.pop().unwrap_or(NO_EDGE);
    }

    /// The node's inserted edges, newest first.
    fn inserted(&self, node: Node) -> impl Iterator<Item = u32> {
        let known = |edge: u32| (edge != NO_EDGE).then_some(edge);
        std::iter::successors(known(self.last[node as usize]), move |edge| {
            known(self.before[*edge as usize])
        })
    }
}

#[derive(Debug)]
pub(crate) struct Topology {
    out: Neighbours,
    into: Neighbours,
    inserted: Vec<Tagged>,
    /// The position of each node in `order`.
    place: Vec<u32>,
    order: Vec<Node>,
    /// Nodes that moved since the last call to `drain_moved`.
    moved: Vec<Node>,
    is_moved: Vec<bool>,
    /// The id of the last search that visited each node. `by` holds the edge that led to the node.
    seen: Vec<u32>,
    by: Vec<Tagged>,
    searches: u32,
    stack: Vec<Node>,
    ahead: Vec<Node>,
    behind: Vec<Node>,
}

impl Topology {
    /// Creates the graph with its initial edges. Call `sort` before using the order.
    pub fn new(nodes: u32, edges: &[[Node; 2]], meter: &mut Meter) -> Result<Topology, Exhausted> {
        let none = Tagged {
            from: 0,
            to: 0,
            tag: GIVEN,
        };
        let topology = Topology {
            out: Neighbours::new(nodes, edges, 0),
            into: Neighbours::new(nodes, edges, 1),
            inserted: Vec::new(),
            place: Vec::new(),
            order: Vec::with_capacity(nodes as usize),
            moved: Vec::new(),
            is_moved: vec![false; nodes as usize],
            seen: vec![0; nodes as usize],
            by: vec![none; nodes as usize],
            searches: 0,
            stack: Vec::new(),
            ahead: Vec::new(),
            behind: Vec::new(),
        };
        meter.step(topology.bytes())?;
        Ok(topology)
    }

    /// Sorts the nodes from scratch, with `choose` breaking ties. Returns a cycle if there is one.
    pub fn sort(
        &mut self,
        choose: &mut impl Choose,
        meter: &mut Meter,
    ) -> Result<Result<(), Vec<Tagged>>, Exhausted> {
        let nodes = self.seen.len() as u32;
        self.order.clear();
        self.place.clear();
        self.place.resize(nodes as usize, u32::MAX);
        let open = (0..nodes).map(|node| self.into.given(node).len() as u32);
        let mut open: Vec<u32> = open.collect();
        for edge in &self.inserted {
            open[edge.to as usize] += 1;
        }
        for node in (0..nodes).filter(|node| open[*node as usize] == 0) {
            choose.ready(node);
        }
        while let Some(node) = choose.next() {
            meter.step(0)?;
            self.place[node as usize] = self.order.len() as u32;
            self.order.push(node);
            let inserted = self
                .out
                .inserted(node)
                .map(|edge| self.inserted[edge as usize].to);
            for to in self.out.given(node).iter().copied().chain(inserted) {
                open[to as usize] -= 1;
                if open[to as usize] == 0 {
                    choose.ready(to);
                }
            }
        }
        if self.order.len() < nodes as usize {
            return Ok(Err(self.cycle()));
        }
        Ok(Ok(()))
    }

    /// Sets each node's value to the minimum over the node and its descendants. Call `sort` first.
    pub fn least(&self, of_node: &mut [u32]) {
        for node in self.order.iter().rev() {
            let inserted = self
                .out
                .inserted(*node)
                .map(|edge| self.inserted[edge as usize].to);
            let behind = self.out.given(*node).iter().copied().chain(inserted);
            let least = behind.map(|to| of_node[to as usize]).min();
            let own = &mut of_node[*node as usize];
            *own = least.map_or(*own, |least| least.min(*own));
        }
    }

    /// Sets each node's value to the maximum over the node and its ancestors. Call `sort` first.
    pub fn greatest(&self, of_node: &mut [u32]) {
        for node in &self.order {
            let inserted = self
                .into
                .inserted(*node)
                .map(|edge| self.inserted[edge as usize].from);
            let before = self.into.given(*node).iter().copied().chain(inserted);
            let greatest = before.map(|from| of_node[from as usize]).max();
            let own = &mut of_node[*node as usize];
            *own = greatest.map_or(*own, |greatest| greatest.max(*own));
        }
    }

    /// Finds a cycle after `sort` failed. Every unsorted node has an unsorted predecessor, so
    /// walking backward must eventually revisit a node.
    fn cycle(&mut self) -> Vec<Tagged> {
        let lost = |node: &Node| self.place[*node as usize] == u32::MAX;
        let mut walk: Vec<Node> = Vec::new();
        let mut next = (0..self.place.len() as u32).find(lost);
        while let Some(node) = next {
            if self.seen[node as usize] == 1 {
                let begin = walk.iter().position(|known| *known == node);
                walk.drain(..begin.unwrap_or(0));
                break;
            }
            self.seen[node as usize] = 1;
            walk.push(node);
            next = self.into.given(node).iter().copied().find(lost);
        }
        walk.reverse();
        let next = walk.iter().copied().cycle().skip(1);
        let edges = walk.iter().copied().zip(next);
        edges
            .map(|(from, to)| Tagged {
                from,
                to,
                tag: GIVEN,
            })
            .collect()
    }

    pub fn bytes(&self) -> u64 {
        let per_node = size_of::<[u32; 8]>() + size_of::<Tagged>();
        let inserted = self.inserted.capacity() * (size_of::<Tagged>() + 2 * size_of::<u32>());
        (self.seen.len() * per_node + 2 * self.out.given.all().len() * size_of::<Node>() + inserted)
            as u64
    }

    #[inline]
    pub fn place(&self, node: Node) -> u32 {
        self.place[node as usize]
    }

    /// Calls `take` for each node that was moved by an insertion since the last call.
    pub fn drain_moved(&mut self, mut take: impl FnMut(Node)) {
        for node in self.moved.drain(..) {
            self.is_moved[node as usize] = false;
            take(node);
        }
    }

    /// The number of inserted edges, not counting initial edges.
    pub fn inserted(&self) -> usize {
        self.inserted.len()
    }

    /// Removes inserted edges, newest first, until `left` remain.
    pub fn truncate(&mut self, left: usize) {
        while self.inserted.len() > left {
            if let Some(edge) = self.inserted.pop() {
                self.out.pop(edge.from);
                self.into.pop(edge.to);
            }
        }
    }

    /// Inserts an edge. If the edge would close a cycle, leaves the graph unchanged and returns the
    /// cycle, starting with that edge.
    pub fn insert(
        &mut self,
        edge: Tagged,
        meter: &mut Meter,
    ) -> Result<Result<(), Vec<Tagged>>, Exhausted> {
        if self.place(edge.from) >= self.place(edge.to) {
            if let Some(mut way) = self.path(edge.to, edge.from, meter)? {
                way.insert(0, edge);
                return Ok(Err(way));
            }
            self.move_between(edge.to, edge.from, meter)?;
        }
        let number = self.inserted.len() as u32;
        self.out.push(edge.from, number);
        self.into.push(edge.to, number);
        self.inserted.push(edge);
        Ok(Ok(()))
    }

    /// Finds a path between two nodes. Leaves the visited nodes in `ahead`.
    pub fn path(
        &mut self,
        from: Node,
        to: Node,
        meter: &mut Meter,
    ) -> Result<Option<Vec<Tagged>>, Exhausted> {
        self.ahead.clear();
        if from == to {
            return Ok(Some(Vec::new()));
        }
        let last = self.place(to);
        self.searches += 1;
        self.stack.clear();
        self.see(from, last, None);
        while let Some(node) = self.stack.pop() {
            meter.step(0)?;
            self.ahead.push(node);
            for at in 0..self.out.given(node).len() {
                let edge = Tagged {
                    from: node,
                    to: self.out.given(node)[at],
                    tag: GIVEN,
                };
                self.see(edge.to, last, Some(edge));
            }
            let mut inserted = self.out.last[node as usize];
            while inserted != NO_EDGE {
                let edge = self.inserted[inserted as usize];
                self.see(edge.to, last, Some(edge));
                inserted = self.out.before[inserted as usize];
            }
            if self.seen[to as usize] == self.searches {
                return Ok(Some(self.unwind(from, to)));
            }
        }
        Ok(None)
    }

    fn see(&mut self, node: Node, last: u32, edge: Option<Tagged>) {
        if self.place(node) <= last && self.seen[node as usize] != self.searches {
            self.seen[node as usize] = self.searches;
            if let Some(edge) = edge {
                self.by[node as usize] = edge;
            }
            self.stack.push(node);
        }
    }

    fn unwind(&self, from: Node, to: Node) -> Vec<Tagged> {
        let mut way = Vec::new();
        let mut node = to;
        while node != from {
            let edge = self.by[node as usize];
            way.push(edge);
            node = edge.from;
        }
        way.reverse();
        way
    }

    /// Reorders nodes so that the ancestors of `to` precede the descendants of `from`. Only nodes
    /// positioned between `from` and `to` move. The descendants must already be in `ahead`.
    fn move_between(&mut self, from: Node, to: Node, meter: &mut Meter) -> Result<(), Exhausted> {
        let first = self.place(from);
        self.searches += 1;
        self.behind.clear();
        self.seen[to as usize] = self.searches;
        self.stack.clear();
        self.stack.push(to);
        while let Some(node) = self.stack.pop() {
            meter.step(0)?;
            self.behind.push(node);
            let inserted = self
                .into
                .inserted(node)
                .map(|edge| self.inserted[edge as usize].from);
            for before in self.into.given(node).iter().copied().chain(inserted) {
                let is_new = self.seen[before as usize] != self.searches;
                if is_new && self.place[before as usize] >= first {
                    self.seen[before as usize] = self.searches;
                    self.stack.push(before);
                }
            }
        }
        let place = &self.place;
        sort_ids(&mut self.behind, |node| place[node as usize]);
        sort_ids(&mut self.ahead, |node| place[node as usize]);
        self.behind.append(&mut self.ahead);
        let mut places: Vec<u32> = self.behind.iter().map(|n| place[*n as usize]).collect();
        places.sort_unstable();
        for (node, place) in self.behind.iter().zip(places) {
            self.place[*node as usize] = place;
            self.order[place as usize] = *node;
            if !std::mem::replace(&mut self.is_moved[*node as usize], true) {
                self.moved.push(*node);
            }
        }
        Ok(())
    }
}
