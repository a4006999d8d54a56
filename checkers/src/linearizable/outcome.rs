//! The verdict for one key and its evidence.

use serde_json::Value as Json;

use crate::linearizable::numbered::{Numbered, StateId};
use crate::linearizable::search::Furthest;
use crate::linearizable::vocabulary::Contradiction;

/// The method whose verdicts depend on more than the intervals of operations.
pub(crate) const CLIENT_ORDER: &str = "client-order";

pub(crate) struct SearchResult {
    pub key: u32,
    pub method: &'static str,
    pub verdict: Verdict,
    /// The number of search nodes visited.
    pub visited: usize,
}

pub(crate) enum Verdict {
    /// Holds the linearization, if it was requested and the method can produce it.
    Valid(Option<Vec<u32>>),
    Invalid(Cause),
    Unknown(Unfinished),
}

/// Why a check ran out of budget, and how far it got.
pub(crate) struct Unfinished {
    pub reason: String,
    pub details: Json,
}

/// The evidence for a violation, with the name of the method that found the violation.
pub(crate) enum Cause {
    Contradiction(&'static str, Contradiction),
    Stuck(&'static str, Stuck),
}

/// The furthest point that a failed search reached.
pub(crate) struct Stuck {
    /// The operation that cannot be linearized.
    pub op: u32,
    /// Descriptions of the states possible just before `op`.
    pub states: Vec<String>,
    /// The longest linearization found before `op`.
    pub prefix: Vec<u32>,
}

impl Stuck {
    pub fn new(object: &Numbered, furthest: Furthest<StateId>) -> Stuck {
        let states = furthest.states.iter();
        Stuck {
            op: furthest.stuck as u32,
            states: states.map(|state| object.describe_state(*state)).collect(),
            prefix: furthest.prefix,
        }
    }
}

impl Cause {
    /// The offending operation.
    pub fn about(&self) -> u32 {
        match self {
            Cause::Contradiction(_, found) => found.about,
            Cause::Stuck(_, stuck) => stuck.op,
        }
    }

    pub fn method(&self) -> &'static str {
        match self {
            Cause::Contradiction(method, _) | Cause::Stuck(method, _) => method,
        }
    }
}
