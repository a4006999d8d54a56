//! Linearizability (Herlihy & Wing, *Linearizability: a correctness condition for concurrent
//! objects*, TOPLAS 1990): every operation seems to take effect at one instant between its
//! invocation and its completion.
//!
//! A history is linearizable if each key's sub-history is linearizable (theorem 1 of the paper), so
//! keys are checked separately and in parallel. Where possible, the checker uses a polynomial-time
//! algorithm, called a [direct method](vocabulary::Vocabulary::decide). Otherwise it uses
//! [`search`].
//!
//! [Sequential consistency](sequential) instead requires a single order of all operations that
//! respects each process's order.

mod beam;
mod by_key;
mod calls;
mod chunks;
pub mod custom;
mod events;
mod evidence;
#[doc(hidden)]
pub mod expiring;
mod explain;
mod greedy;
mod judge;
pub(crate) mod layers;
mod minimal;
pub mod model;
pub mod models;
mod moments;
mod numbered;
mod outcome;
pub mod powerset;
mod process_order;
mod refused;
pub mod register;
mod retrying;
pub mod search;
mod sequential;
mod summary;
mod trial;
mod turns;
pub mod vocabulary;

use crate::Op;
use crate::check::budget::Budget;
use crate::check::report::Report;
use crate::check::{Checker, OpError, Params};
use crate::consistency::Model as Consistency;
use crate::history::CallId;
use crate::history::events::SameClient;
use by_key::ByKey;
use calls::Calls;
use judge::Judge;
use turns::Turns;
use vocabulary::Vocabulary;

/// Checks one object per key. All objects have the same type.
pub struct Linearizable<V: Vocabulary> {
    calls: Calls<V>,
    witness: bool,
    /// Check sequential consistency instead of linearizability.
    sequential: bool,
    /// In a sequential check, also require each key's writes to follow real-time order.
    writes_in_time: bool,
    /// Whether the calls of one client may overlap.
    has_turns: bool,
    /// A cheaper checker for a model weaker than sequential consistency. Set to `None` if that
    /// checker rejects an event.
    follows: Option<Box<dyn Checker>>,
}

impl<V: Vocabulary> Linearizable<V> {
    /// Creates a linearizability checker. If [`Params::consistency`] lists only sequential
    /// consistency, that model is checked instead.
    pub fn new(vocabulary: V, params: &Params) -> Linearizable<V> {
        let sequential = params.consistency == [Consistency::Sequential];
        let follows = sequential.then(|| vocabulary.before_sequential(params));
        Linearizable {
            follows: follows.flatten(),
            calls: Calls::new(vocabulary),
            witness: params.witness,
            sequential,
            has_turns: false,
            writes_in_time: params.assume.linearizable_writes && !params.sessions_only,
        }
    }
}

impl<V: Vocabulary> Checker for Linearizable<V> {
    fn take(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        self.calls.take(call, op)?;
        if let Some(follows) = &mut self.follows
            && follows.take(call, op).is_err()
        {
            self.follows = None;
        }
        Ok(())
    }

    fn event(&mut self, op: &Op) {
        self.has_turns |= SameClient::of(op).is_some();
    }

    /// Sequential consistency needs only each process's order, which the completions provide.
    fn takes_ends_alone(&self) -> bool {
        self.sequential
    }

    fn finish(mut self: Box<Self>, budget: &Budget) -> Report {
        let follows = self.follows.take();
        let judge = Judge {
            objects: &ByKey::new(&self.calls),
            budget,
            witness: self.witness,
            writes_in_time: self.writes_in_time,
            has_turns: self.has_turns,
        };
        let (calls, succeeded) = (self.calls.calls.len(), self.calls.succeeded);
        report(&judge, self.sequential, follows, calls, succeeded)
    }
}

/// The part of the check that is the same for all types of objects, so it is compiled only once.
fn report(
    judge: &Judge,
    sequential: bool,
    follows: Option<Box<dyn Checker>>,
    calls: usize,
    succeeded: u64,
) -> Report {
    let object = judge.objects.history().object();
    let mut report = if sequential {
        Report::new("sequential", format!("a sequentially consistent {object}"))
    } else {
        Report::new("linearizable", format!("a linearizable {object}"))
    };
    report.figure("calls", calls);
    report.figure("ok", succeeded);
    let keys = judge.keys();
    report.figure("keys", keys.len());
    if sequential {
        let turns = judge
            .has_turns
            .then(|| Turns::among(judge, 0..calls as u32));
        sequential::conclude(judge, &turns.unwrap_or_default(), follows, &mut report)
    } else if judge.has_turns {
        turns::conclude(judge, &keys, &mut report)
    } else {
        judge.conclude(&judge.decide(&keys), &mut report)
    }
    report
}

#[cfg(test)]
mod tests;
