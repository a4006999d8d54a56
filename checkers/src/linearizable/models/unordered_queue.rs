//! Queues that may return their elements in any order.
//!
//! Unique elements do not affect each other, so two checks are enough. Each element must be
//! dequeued at most once, and only after its enqueue starts. If a dequeue returns nothing, the
//! queue must be empty at some point during that call.

use crate::check::budget::{Exhausted, Meter};
use crate::linearizable::models::container::{ContainerOp, Discipline, Element, Items};
use crate::linearizable::models::{heap_of, queue};
use crate::linearizable::powerset::{Nondeterministic, Powerset};
use crate::linearizable::vocabulary::Contradiction;

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct UnorderedQueue;

/// The state is the sorted list of elements.
#[derive(Debug, Clone, Copy, Default)]
pub struct Bag;

impl Nondeterministic for Bag {
    type State = Vec<Element>;
    type Op = ContainerOp;

    fn heap(state: &Vec<Element>) -> usize {
        heap_of(state)
    }

    fn init(&self) -> Vec<Element> {
        Vec::new()
    }

    fn steps(&self, state: &Vec<Element>, op: &ContainerOp) -> Vec<Vec<Element>> {
        let without = |at: usize| [&state[..at], &state[at + 1..]].concat();
        match *op {
            ContainerOp::Put(element) => {
                let at = state.partition_point(|e| *e < element);
                vec![[&state[..at], &[element], &state[at..]].concat()]
            }
            ContainerOp::Take(element) => {
                let at = state.binary_search(&element);
                at.map(without).into_iter().collect()
            }
            ContainerOp::Empty if state.is_empty() => vec![Vec::new()],
            ContainerOp::Empty => Vec::new(),
            ContainerOp::TakeAny if state.is_empty() => vec![Vec::new()],
            ContainerOp::TakeAny => (0..state.len()).map(without).collect(),
        }
    }
}

impl Discipline for UnorderedQueue {
    type Model = Powerset<Bag>;
    const OBJECT: &'static str = "unordered queue";
    const FUNCTIONS: &'static [&'static str] = &["enqueue", "dequeue"];

    const METHOD: &'static str = "elements";

    fn decide(
        items: &Items<'_>,
        _meter: &mut Meter<'_>,
    ) -> Result<Option<Contradiction>, Exhausted> {
        Ok(queue::empty(items))
    }
}

impl Default for Powerset<Bag> {
    fn default() -> Powerset<Bag> {
        Powerset(Bag)
    }
}
