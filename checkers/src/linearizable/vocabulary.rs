//! Translates history events into the operations of a [`Model`].

use std::fmt;
use std::hash::Hash;

use crate::Op;
use crate::check::budget::{Exhausted, Meter};
use crate::check::report::Witness;
use crate::check::{Checker, OpError, Params};
use crate::linearizable::model::{Interval, Model};

/// Interprets each call for a model, first at its invocation and again at its completion.
pub trait Vocabulary: Send + Sync {
    /// A call with its result.
    type Op: Clone + Eq + Hash + fmt::Debug + Send + Sync;
    type Model: Model<Op = Self::Op>;

    /// The name of the object in messages, such as "register".
    const OBJECT: &'static str;

    /// Whether a right result may depend on all earlier updates, as a sum does.
    const COMBINES_UPDATES: bool = false;

    fn model(&self) -> Self::Model;

    /// Parses an invocation. Fails if the arguments are invalid for the function.
    fn invoked(&mut self, op: &Op) -> Result<Self::Op, OpError>;

    /// Adds the result of an `ok` event to the call, or returns `None` to drop the call. Fails if
    /// the result is invalid for the function. The default ignores the result.
    fn answered(&mut self, call: &Self::Op, _op: &Op) -> Result<Option<Self::Op>, OpError> {
        Ok(Some(call.clone()))
    }

    /// Returns an operation for a failed call if the failure reveals something about the state. The
    /// default drops the call.
    fn refused(&mut self, _call: &Self::Op, _op: &Op) -> Option<Self::Op> {
        None
    }

    /// Converts a call with an unknown outcome. Returns `None` if the call never changes the state.
    fn unanswered(&self, call: &Self::Op) -> Option<Self::Op> {
        Some(call.clone())
    }

    /// Finalizes a call after the whole history has been read.
    fn settled(&self, call: &Self::Op) -> Self::Op {
        call.clone()
    }

    /// Describes an operation, such as "read of 3".
    fn describe(&self, op: &Self::Op) -> String;

    /// Whether the operation is a read to the client, although it may change the model's state.
    fn is_read(&self, _op: &Self::Op) -> bool {
        false
    }

    /// Describes a state, to fill the gap in "the register could only have had ... at that point".
    fn describe_state(&self, state: &<Self::Model as Model>::State) -> String;

    /// Removes operations that cannot affect the verdict.
    fn prune(&self, _ops: &mut Vec<Interval<Self::Op>>) {}

    /// Decides linearizability in polynomial time, or returns `None` if a search is needed. If
    /// `order` is true, the result includes a linearization when the method can produce one.
    fn decide(
        &self,
        _ops: &[Interval<Self::Op>],
        _order: bool,
        _meter: &mut Meter<'_>,
    ) -> Result<Option<Direct>, Exhausted> {
        Ok(None)
    }

    /// Checks cheap necessary conditions of linearizability, before a long search. Finding no
    /// contradiction proves nothing.
    fn refute(&self, _ops: &[Interval<Self::Op>]) -> Option<Contradiction> {
        None
    }

    /// Returns the position by which each operation must have taken effect.
    fn taken(&self, ops: &[Interval<Self::Op>]) -> Vec<u32> {
        ops.iter().map(|op| op.finish).collect()
    }

    /// Returns a cheaper checker for a model weaker than sequential consistency, if one exists.
    fn before_sequential(&self, _params: &Params) -> Option<Box<dyn Checker>> {
        None
    }

    /// Describes the state after each of the first [`Witness::STATES_MAX`] operations in `order`.
    /// Stops at the first illegal operation.
    fn describe_states(&self, ops: &[Interval<Self::Op>], order: &[u32]) -> Vec<String> {
        let model = self.model();
        let mut state = model.init();
        let mut descriptions = Vec::new();
        for at in order.iter().take(Witness::STATES_MAX) {
            let Some(after) = model.step(&state, &ops[*at as usize].op) else {
                break;
            };
            descriptions.push(self.describe_state(&after));
            state = after;
        }
        descriptions
    }
}

/// A verdict reached without a search.
#[derive(Debug)]
pub struct Direct {
    pub method: &'static str,
    /// `Ok` holds the linearization, if it was requested and the method can produce it.
    pub outcome: Result<Option<Vec<u32>>, Contradiction>,
}

/// Why a history is not linearizable. Operations are indices into the checked slice.
#[derive(Debug)]
pub struct Contradiction {
    /// The operation that cannot be explained.
    pub about: u32,
    /// The conflicting operations, in presentation order.
    pub story: Vec<u32>,
    /// The phrase that says what is wrong with `about`, such as [`UNEXPLAINED`].
    pub fault: &'static str,
    /// The explanation that follows `fault` in the message.
    pub reason: Vec<Piece>,
}

/// The generic phrase for [`Contradiction::fault`].
pub const UNEXPLAINED: &str = "cannot be explained";

#[derive(Debug)]
pub enum Piece {
    Text(String),
    /// An operation with its time and process.
    Operation(u32),
}

impl Piece {
    pub fn text(text: impl Into<String>) -> Piece {
        Piece::Text(text.into())
    }
}
