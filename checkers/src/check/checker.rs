//! The checker interface and its parameters.

use super::assume::Assume;
use super::budget::Budget;
use super::report::Report;
use crate::Op;
use crate::consistency::Model;
use crate::history::op::OpError;
use crate::history::{CallId, Value};

/// Checks one history. [`Check`](super::Check) pairs the events before passing them on.
pub trait Checker: Send {
    /// Accepts an invocation or completion of one of the model's functions.
    ///
    /// Fails if the event is malformed. The checker is left unchanged, so the caller may continue.
    fn take(&mut self, call: CallId, op: &Op) -> Result<(), OpError>;

    /// Whether the checker accepts a completion without an invocation. Checkers that need the start
    /// time or the arguments of each operation return false.
    fn takes_ends_alone(&self) -> bool {
        false
    }

    /// Accepts an event from a named process, such as the nemesis or the harness.
    fn event(&mut self, _op: &Op) {}

    /// Whether the checker accepts [packed](Value::Packed) transactions, which parse faster.
    fn takes_packed(&self) -> bool {
        false
    }

    /// Computes the verdict within the budget.
    fn finish(self: Box<Self>, budget: &Budget) -> Report;
}

#[derive(Debug, Clone, PartialEq)]
pub struct Params {
    /// The initial value of every register. Defaults to nil.
    pub init: Option<Value>,
    /// The bank's total balance. Defaults to the total of the `open` operation or the first read.
    pub total: Option<i64>,
    /// Whether an account may be overdrawn.
    pub negative_balances: bool,
    /// Whether every read of a set must include all elements acknowledged before the read started.
    /// If false, elements that appear late are reported but allowed.
    pub linearizable: bool,
    /// Whether a failed compare-and-set proves that the register did not hold the expected value.
    /// This is sound only if the store's failures are as consistent as its reads.
    pub failed_cas_informs: bool,
    /// The consistency models to check transactions against. Empty means strict serializability.
    pub consistency: Vec<Model>,
    /// Per-key guarantees, used to order the values written to each key.
    pub assume: Assume,
    /// Whether a read of nil means "result unknown", as in Knossos, rather than "the value is nil".
    pub nil_read_is_unknown: bool,
    /// Whether values are `[key value]` pairs for independent objects. `None` is treated as false.
    /// [`keys`](super::keys) can often infer this setting from the history.
    pub independent: Option<bool>,
    /// Whether to accept a completion without an invocation. Its start time is treated as unknown.
    pub lenient: bool,
    /// Whether the history records session order but no times. If true, every transactional model
    /// also requires session order, as it does in the tools that write such histories.
    pub sessions_only: bool,
    /// Whether to report a witness for a valid history: an operation order that fits the model.
    pub witness: bool,
}

impl Default for Params {
    fn default() -> Params {
        Params {
            init: None,
            total: None,
            negative_balances: false,
            linearizable: true,
            failed_cas_informs: false,
            consistency: Vec::new(),
            assume: Assume::default(),
            nil_read_is_unknown: false,
            independent: None,
            lenient: false,
            sessions_only: false,
            witness: false,
        }
    }
}
