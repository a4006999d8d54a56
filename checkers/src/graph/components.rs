//! Strongly connected components and topological order in one pass (Tarjan, 1972). The search uses
//! an explicit stack because a path can be as long as the history.

use super::rows::Rows;
use super::{Graph, Kinds, Node};
use crate::check::budget::{Exhausted, Meter};

/// The component of each node. Components are numbered in reverse topological order.
#[derive(Debug)]
pub(crate) struct Components {
    pub of: Vec<u32>,
    /// The number of nodes in each component.
    pub sizes: Vec<u32>,
}

const UNSEEN: u32 = u32::MAX;

impl Components {
    /// Whether both nodes are in the same component. An edge between such nodes is on a cycle.
    #[inline]
    pub fn joins(&self, from: Node, to: Node) -> bool {
        self.of[from as usize] == self.of[to as usize]
    }

    #[inline]
    pub fn is_cyclic(&self, node: Node) -> bool {
        self.sizes[self.of[node as usize] as usize] > 1
    }

    pub fn any_cycle(&self) -> bool {
        self.sizes.iter().any(|size| *size > 1)
    }

    /// Returns all nodes grouped by component, with the components in topological order.
    pub fn order(&self) -> Vec<Node> {
        let last = self.sizes.len() as u32;
        let nodes = self.of.iter().zip(0..);
        let nodes = nodes.map(|(component, node)| (last - 1 - component, node));
        Rows::new(self.sizes.len(), nodes).into_parts().0
    }
}

pub(crate) fn components(
    graph: &Graph,
    mask: Kinds,
    meter: &mut Meter,
) -> Result<Components, Exhausted> {
    let nodes = graph.len();
    // `low` is Tarjan's lowlink. `of` stays `UNSEEN` until the node's component is complete.
    let mut low = vec![UNSEEN; nodes];
    let mut of = vec![UNSEEN; nodes];
    let mut sizes = Vec::new();
    let mut stack: Vec<Node> = Vec::new();
    let mut path: Vec<(Node, u32, u32)> = Vec::new();
    let mut next = 0;
    // For the memory estimate, assume that every node in `stack` is also in `path`.
    let per_open_node = size_of::<Node>() + size_of::<(Node, u32, u32)>();
    let held = graph.bytes() + 2 * (nodes * size_of::<u32>()) as u64;
    for root in 0..nodes as u32 {
        if low[root as usize] != UNSEEN {
            continue;
        }
        path.push((root, next, graph.offsets[root as usize]));
        low[root as usize] = next;
        next += 1;
        stack.push(root);
        while let Some((node, number, edge)) = path.last_mut() {
            let node = *node as usize;
            if *edge < graph.offsets[node + 1] {
                let at = *edge as usize;
                *edge += 1;
                let to = graph.targets[at] as usize;
                if graph.kinds[at] & mask == 0 || of[to] != UNSEEN {
                    continue;
                }
                if low[to] == UNSEEN {
                    meter.step(held + (stack.len() * per_open_node) as u64)?;
                    low[to] = next;
                    path.push((to as u32, next, graph.offsets[to]));
                    next += 1;
                    stack.push(to as u32);
                } else {
                    low[node] = low[node].min(low[to]);
                }
                continue;
            }
            let number = *number;
            path.pop();
            if let Some((parent, ..)) = path.last() {
                low[*parent as usize] = low[*parent as usize].min(low[node]);
            }
            if low[node] == number {
                close(node as u32, &mut stack, &mut of, &mut sizes);
            }
        }
    }
    Ok(Components { of, sizes })
}

fn close(root: Node, stack: &mut Vec<Node>, of: &mut [u32], sizes: &mut Vec<u32>) {
    let mut size = 0;
    while let Some(node) = stack.pop() {
        of[node as usize] = sizes.len() as u32;
        size += 1;
        if node == root {
            break;
        }
    }
    sizes.push(size);
}
