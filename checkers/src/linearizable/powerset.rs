//! Nondeterministic models, in which an operation may lead to one of several states.
//!
//! [`Powerset`] makes such a model deterministic by the subset construction, so the ordinary search
//! applies. Athalye's Porcupine does the same.

use std::collections::BTreeSet;
use std::hash::Hash;

use crate::linearizable::model::Model;

pub trait Nondeterministic {
    type State: Clone + Ord + Hash;
    /// See [`Model::Op`].
    type Op: Clone + Eq + Hash;

    /// The heap memory of a state, in bytes.
    fn heap(_state: &Self::State) -> usize {
        0
    }

    fn init(&self) -> Self::State;

    /// Returns all states that `op` may lead to. The list is empty if `op` is illegal in `state`.
    fn steps(&self, state: &Self::State, op: &Self::Op) -> Vec<Self::State>;
}

/// A deterministic model whose state is the set of possible states of `N`.
#[derive(Debug, Clone, Copy)]
pub struct Powerset<N>(pub N);

impl<N: Nondeterministic> Model for Powerset<N> {
    type State = BTreeSet<N::State>;
    type Op = N::Op;
    const HEAP: Option<fn(&BTreeSet<N::State>) -> usize> = Some(|states| {
        let heap = states.iter().map(N::heap).sum::<usize>();
        heap + states.len() * size_of::<N::State>()
    });

    fn init(&self) -> BTreeSet<N::State> {
        BTreeSet::from([self.0.init()])
    }

    fn step(&self, states: &BTreeSet<N::State>, op: &N::Op) -> Option<BTreeSet<N::State>> {
        let after: BTreeSet<N::State> = states
            .iter()
            .flat_map(|state| self.0.steps(state, op))
            .collect();
        (!after.is_empty()).then_some(after)
    }
}
