//! Sequential specifications of objects, as state machines.
//!
//! # Writing a custom model
//!
//! Implement [`Specification`](super::custom::Specification) for simplicity or [`Model`] for speed:
//!
//! ```
//! use faultbench_checkers::check::budget::Budget;
//! use faultbench_checkers::linearizable::model::{Decision, Interval, Model};
//! use faultbench_checkers::linearizable::search::Search;
//!
//! /// A light whose toggle operation returns the new state.
//! struct Light;
//!
//! impl Model for Light {
//!     type State = bool;
//!     type Op = bool;
//!
//!     fn init(&self) -> bool {
//!         false
//!     }
//!
//!     fn step(&self, on: &bool, result: &bool) -> Option<bool> {
//!         (*result != *on).then_some(*result)
//!     }
//! }
//!
//! let op = |op, start, finish| Interval { op, start, finish };
//! let mut decide = |ops: &[Interval<bool>]| {
//!     Search::new(&Light, ops).run(&mut Budget::unlimited().meter())
//! };
//! assert_eq!(decide(&[op(false, 1, 4), op(true, 2, 3)]), Ok(Decision::Linearizable));
//! assert!(matches!(decide(&[op(false, 1, 2), op(true, 3, 4)]), Ok(Decision::Impossible(_))));
//! ```
//!
//! If an operation can lead to several states, implement [`Nondeterministic`](super::powerset)
//! instead. To check recorded histories, also implement
//! [`Vocabulary`](super::vocabulary::Vocabulary).

use std::hash::Hash;

/// A sequential specification. Operations include their results, so each operation is either legal
/// or illegal in a given state.
pub trait Model {
    type State: Clone + Eq + Hash;
    /// A call and its result. Equal operations must be interchangeable, because the search tries
    /// only one order for them: the order in which they complete.
    type Op: Clone + Eq + Hash;

    /// Measures the heap memory of a state, in bytes. Set this for large states such as lists or
    /// strings; the checker then caches transitions.
    const HEAP: Option<fn(&Self::State) -> usize> = None;

    fn init(&self) -> Self::State;

    /// Returns the state after `op`, or `None` if its result is impossible in `state`.
    fn step(&self, state: &Self::State, op: &Self::Op) -> Option<Self::State>;

    /// Whether `op` never changes the state. Such an operation is linearized as soon as it is
    /// legal.
    fn reads_only(&self, _op: &Self::Op) -> bool {
        false
    }

    /// Whether `op` is a blind write: it is legal in every state and always leads to the same
    /// state.
    fn overwrites(&self, _op: &Self::Op) -> bool {
        false
    }

    /// Memory used by the model itself, excluding states held by the search.
    fn bytes(&self) -> u64 {
        0
    }
}

/// The `finish` value of an *indefinite* operation, whose outcome is unknown. Such an operation may
/// take effect at any time after its start, or never. All other operations are *definite*.
pub const NEVER: u32 = u32::MAX;

/// An operation and the positions of its events in the history. All positions are distinct.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Interval<O> {
    pub op: O,
    /// Position of the invocation.
    pub start: u32,
    /// Position of the completion, or [`NEVER`] for an indefinite operation.
    pub finish: u32,
}

impl<O> Interval<O> {
    pub(crate) fn with<P>(&self, op: P) -> Interval<P> {
        Interval {
            op,
            start: self.start,
            finish: self.finish,
        }
    }

    pub fn is_indefinite(&self) -> bool {
        self.finish == NEVER
    }
}

/// Sorts operation indices by completion.
pub(crate) fn by_finish<O>(some: impl Iterator<Item = u32>, ops: &[Interval<O>]) -> Vec<u32> {
    let mut finished: Vec<(u32, u32)> = some.map(|op| (ops[op as usize].finish, op)).collect();
    // Sort plain pairs, so that the sort is compiled once rather than for every `O`.
    finished.sort_unstable();
    finished.into_iter().map(|(_, op)| op).collect()
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Decision<E> {
    Linearizable,
    /// Not linearizable, with the evidence.
    Impossible(E),
}

/// Whether `order` is a linearization: it is legal in the model, respects real time and contains
/// every definite operation exactly once.
pub fn replays<M: Model>(model: &M, ops: &[Interval<M::Op>], order: &[u32]) -> bool {
    let mut state = model.init();
    let mut latest_start = 0;
    let mut placed = vec![false; ops.len()];
    for &i in order {
        let op = &ops[i as usize];
        if op.finish < latest_start || std::mem::replace(&mut placed[i as usize], true) {
            return false;
        }
        latest_start = latest_start.max(op.start);
        match model.step(&state, &op.op) {
            Some(after) => state = after,
            None => return false,
        }
    }
    ops.iter()
        .zip(placed)
        .all(|(op, placed)| placed || op.is_indefinite())
}
