//! Linearizability of grow-only objects whose reads return the whole object.
//!
//! The reads divide the object's growth into stages, called *layers*. Each operation must take
//! effect within a range of layers. The history is linearizable unless the order of these ranges
//! forms a cycle with real-time order. Both are interval orders, in which `a < b` and `c < d` imply
//! `a < d` or `c < b` (Fishburn, *Intransitive indifference with unequal indifference intervals*,
//! J. Math. Psychology 1970). This rule shortens any cycle to two operations, so it is enough to
//! check pairs, which takes O(n log n).

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use crate::linearizable::model::Interval;

/// The first and last layer in which an operation can take effect.
pub(crate) type Layers = [u32; 2];

/// A layer after all observed layers.
pub(crate) const LAST: u32 = u32::MAX;

/// Finds `[a, b]` such that `a` is in an earlier layer, but `b` completed before `a` started.
pub(crate) fn contradiction(ops: &[Interval<Layers>]) -> Option<[u32; 2]> {
    // Sort by first layer in descending order, then take a running minimum of the completions.
    let mut by_first: Vec<(u32, u32, u32)> = (0..)
        .zip(ops)
        .map(|(at, op)| (op.op[0], op.finish, at))
        .collect();
    by_first.sort_unstable();
    by_first.reverse();
    let mut earliest = (u32::MAX, 0);
    for (_, finish, at) in &mut by_first {
        earliest = earliest.min((*finish, *at));
        (*finish, *at) = earliest;
    }
    let mut found: Option<(u32, [u32; 2])> = None;
    for (at, op) in (0..).zip(ops) {
        let behind = by_first.partition_point(|(first, ..)| *first > op.op[1]);
        let Some((_, finish, other)) = behind.checked_sub(1).map(|last| by_first[last]) else {
            continue;
        };
        if finish < op.start && found.is_none_or(|(start, _)| op.start < start) {
            found = Some((op.start, [at, other]));
        }
    }
    found.map(|(_, pair)| pair)
}

/// Returns a linearization as indices into `ops`, which must have no [`contradiction`].
pub(crate) fn order(ops: &[Interval<Layers>]) -> Vec<u32> {
    let sorted = |key: fn(&Interval<Layers>) -> u32| {
        let mut all: Vec<(u32, u32)> = ops.iter().map(key).zip(0..).collect();
        all.sort_unstable();
        all
    };
    let (by_start, by_finish, by_last) = (
        sorted(|op| op.start),
        sorted(|op| op.finish),
        sorted(|op| op.op[1]),
    );
    let mut is_placed = vec![false; ops.len()];
    let (mut begun, mut ended, mut left) = (0, 0, 0);
    // Operations whose real-time predecessors are all placed, ordered by first layer.
    let mut ready: BinaryHeap<Reverse<(u32, u32)>> = BinaryHeap::new();
    let mut order = Vec::with_capacity(ops.len());
    while order.len() < ops.len() {
        while is_placed[by_finish[ended].1 as usize] {
            ended += 1;
        }
        while is_placed[by_last[left].1 as usize] {
            left += 1;
        }
        while let Some((start, op)) = by_start.get(begun)
            && *start <= by_finish[ended].0
        {
            ready.push(Reverse((ops[*op as usize].op[0], *op)));
            begun += 1;
        }
        let Some(Reverse((first, op))) = ready.pop() else {
            break;
        };
        if first > by_last[left].0 {
            break;
        }
        is_placed[op as usize] = true;
        order.push(op);
    }
    order
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Reference check: repeatedly removes an operation that is minimal in both orders.
    fn has_order(ops: &[Interval<Layers>]) -> bool {
        let mut left: Vec<&Interval<Layers>> = ops.iter().collect();
        while !left.is_empty() {
            let is_first = |op: &&Interval<Layers>| {
                left.iter()
                    .all(|other| other.finish >= op.start && other.op[1] >= op.op[0])
            };
            let Some(first) = left.iter().position(is_first) else {
                return false;
            };
            left.remove(first);
        }
        true
    }

    proptest! {
        #[test]
        fn finds_either_a_contradiction_or_an_order(
            generated in prop::collection::vec((0..20u32, 0..12u32, 0..6u32, 0..3u32), 0..12),
        ) {
            let interval = |(at, (start, length, first, more)): (u32, &(u32, u32, u32, u32))| {
                // No two events are at the same time.
                let begin = start * 32 + at;
                Interval {
                    op: [*first, first + more],
                    start: begin,
                    finish: begin + length * 32 + 16,
                }
            };
            let ops: Vec<Interval<Layers>> = (0..).zip(&generated).map(interval).collect();
            let found = contradiction(&ops);
            prop_assert_eq!(found.is_none(), has_order(&ops));
            let Some([a, b]) = found.map(|pair| pair.map(|at| &ops[at as usize])) else {
                let order = order(&ops);
                prop_assert_eq!(order.len(), ops.len());
                for (at, later) in order.iter().enumerate() {
                    let later = &ops[*later as usize];
                    for earlier in order[..at].iter().map(|op| &ops[*op as usize]) {
                        prop_assert!(later.finish >= earlier.start && later.op[1] >= earlier.op[0]);
                    }
                }
                return Ok(());
            };
            prop_assert!(a.op[1] < b.op[0] && b.finish < a.start);
        }
    }
}
