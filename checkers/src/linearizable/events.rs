//! A doubly linked list of the events that are not yet linearized.
//!
//! Linearizing an operation unlinks its invocation and completion, and backtracking relinks them.
//! Both take constant time, using Knuth's dancing links (Horn & Kroening 2015, §3).

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use crate::linearizable::model::Interval;

/// An invocation or a completion, with the index of its operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Node {
    Call(u32),
    Return(u32),
}

pub(crate) struct EventList {
    /// Node `2i` is the call of operation `i`, and `2i + 1` is its return. A sentinel comes last.
    next: Vec<u32>,
    previous: Vec<u32>,
}

impl EventList {
    pub const BYTES_PER_OP: usize = 4 * size_of::<u32>();

    /// Lists the events of the definite operations. `ops` must be sorted by start.
    pub fn new<O>(ops: &[Interval<O>]) -> EventList {
        let definite = (0u32..).zip(ops).filter(|(_, op)| !op.is_indefinite());
        // A min-heap of upcoming returns, at most one per client.
        let mut open = BinaryHeap::new();
        let end = 2 * ops.len() as u32;
        let mut list = EventList {
            next: vec![end; 2 * ops.len() + 1],
            previous: vec![end; 2 * ops.len() + 1],
        };
        let mut last = end;
        let mut add = |node: u32| list.join(std::mem::replace(&mut last, node), node);
        for (i, op) in definite {
            while let Some((Reverse(finish), node)) = open.peek().copied()
                && finish < op.start
            {
                open.pop();
                add(node);
            }
            add(2 * i);
            open.push((Reverse(op.finish), 2 * i + 1));
        }
        while let Some((_, node)) = open.pop() {
            add(node);
        }
        add(end);
        list
    }

    pub fn first(&self) -> Option<Node> {
        self.node(self.next[self.end() as usize])
    }

    pub fn after(&self, node: Node) -> Option<Node> {
        let id = match node {
            Node::Call(op) => 2 * op,
            Node::Return(op) => 2 * op + 1,
        };
        self.node(self.next[id as usize])
    }

    /// The operation whose completion comes first, or `None` when nothing is left.
    pub fn first_return(&self) -> Option<u32> {
        let mut cursor = self.first();
        while let Some(node) = cursor {
            match node {
                Node::Return(op) => return Some(op),
                Node::Call(_) => cursor = self.after(node),
            }
        }
        None
    }

    pub fn lift(&mut self, op: u32) {
        for node in [2 * op, 2 * op + 1] {
            self.join(self.previous[node as usize], self.next[node as usize]);
        }
    }

    /// Undoes [`EventList::lift`]. The operation that was unlinked last must be restored first.
    pub fn unlift(&mut self, op: u32) {
        for node in [2 * op + 1, 2 * op] {
            let (previous, next) = (self.previous[node as usize], self.next[node as usize]);
            self.next[previous as usize] = node;
            self.previous[next as usize] = node;
        }
    }

    fn end(&self) -> u32 {
        self.next.len() as u32 - 1
    }

    fn node(&self, id: u32) -> Option<Node> {
        if id == self.end() {
            None
        } else if id.is_multiple_of(2) {
            Some(Node::Call(id / 2))
        } else {
            Some(Node::Return(id / 2))
        }
    }

    fn join(&mut self, left: u32, right: u32) {
        self.next[left as usize] = right;
        self.previous[right as usize] = left;
    }
}
