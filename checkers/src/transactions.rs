//! Checks transaction isolation, following Adya (1999, 2000) and Elle (Kingsbury & Alvaro, VLDB
//! 2020).
//!
//! The checker stores events compactly as they arrive. At the end, it infers each key's
//! dependencies and anomalies, and searches the dependency graph for cycles. Each anomaly rules out
//! some consistency models. For registers, the checker first looks for a serial order, and skips
//! the graph if it finds one.
//!
//! Each datatype implements `Datatype` in its own module. `range` adds deletes and scans to
//! registers.

mod axioms;
mod branches;
mod codes;
mod counter;
mod evidence;
mod explain;
mod history;
mod inference;
pub mod isolation;
mod list;
mod minimal;
mod order;
mod part;
mod phenomena;
mod range;
mod refuted;
mod register;
mod serialization;
mod set;
mod text;
mod verdict;

use crate::Op;
use crate::check::budget::{Budget, Exhausted, Meter};
use crate::check::report::{Report, Validity};
use crate::check::{Checker, InitialValue, OpError, Params};
use crate::consistency::AnomalySet;
use crate::graph::rows::Rows;
use crate::graph::{Graph, Kinds};
use crate::history::value::MicroF;
use crate::history::{CallId, Value};
use axioms::View;
use codes::Code;
use evidence::{Evidence, Searched};
use history::{History, TxnId};
use inference::{Inference, infer};
use isolation::polygraph::Access;
use part::ValueRef;

pub(crate) use counter::Counter;
pub(crate) use list::List;
pub(crate) use range::Ranges;
pub(crate) use register::Register;
pub(crate) use set::Set;

pub const FUNCTIONS: &[&str] = &["txn"];

/// The type of object that transactions operate on. An instance holds scratch space for inferring
/// the dependencies of one key.
pub(crate) trait Datatype: Default + 'static {
    /// The model's name in the registry.
    const MODEL: &'static str;
    /// What messages call the objects, such as "registers".
    const OBJECTS: &'static str;
    /// The micro-operation that changes an object.
    const WRITE: MicroF;
    /// Describes the valid micro-operations, for error messages.
    const EXPECTED: &'static str;
    const READS_REVEAL: ReadsReveal;
    /// Adapts the history for the weak isolation axioms. If `None`, the axioms are not checked.
    const AXIOMS: Option<View<Self>> = None;
    /// Checks the models that the dependency graph can neither prove nor rule out.
    const SEARCH: Search<Self> = serialization::search;
    /// A fast path that looks for a strictly serializable order without building the graph.
    const SERIAL_ORDER: Option<SerialOrder<Self>> = None;
    const EXPLAIN: Explain<Self>;

    type Results: Results;

    /// Checks the internal consistency of one transaction's micro-operations on a key.
    fn check_internal(own: &[u32], inference: &mut Inference<Self>);

    /// Infers dependencies from the micro-operations on a key. For all datatypes except counters,
    /// the caller has already filled in `inference.writers`.
    fn infer_key(
        &mut self,
        key: u32,
        mops: &[u32],
        inference: &mut Inference<Self>,
        meter: &mut Meter,
    ) -> Result<(), Exhausted>;

    /// The initial value of every object, if configured.
    fn initial(params: &Params) -> Option<Value> {
        params.init.clone()
    }

    /// Whether the value is valid in a write. Never called with nil.
    fn may_write(_value: ValueRef) -> bool {
        true
    }

    /// Whether the value is a valid read result. Never called with nil, which is always valid.
    fn may_read(value: ValueRef) -> bool;

    /// Marks the transactions known to have committed. `by_key` lists each key's micro-operations.
    fn committed(history: &History<Self>, _by_key: &Rows) -> Vec<bool> {
        inference::committed(history)
    }
}

/// Explains an edge. The two strings name the source and target transactions.
type Explain<D> = fn(&History<D>, &Step, &str, &str) -> Option<Reason>;

/// Looks for a serial order. On success, returns the number of reads-from dependencies.
type SerialOrder<D> = fn(&History<D>, &mut Meter) -> Option<usize>;

type Search<D> = fn(&Evidence<D>, &Graph, Vec<Access>, &mut Meter) -> Searched;

/// How much a read reveals about earlier writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ReadsReveal {
    /// All writes, so reads reveal most of the version order (lists, sets).
    Order,
    /// Only the last write (registers).
    Last,
    /// Only a sum, which hides the individual writes (counters).
    Sum,
}

/// Deduplicated storage for the read results of one key.
pub(crate) trait Results: Default + Send {
    /// Stores a result. Returns `None` if there are too many incompatible results.
    fn store(&mut self, result: ValueRef, codes: &mut codes::Codes) -> Option<branches::Stored>;

    fn elements(&self, stored: branches::BranchRef) -> &[Code];

    fn all(&self) -> impl Iterator<Item = Code>;

    /// Sorts elements for display and returns the brackets to print around them.
    fn brackets(elements: &mut [Code]) -> [&'static str; 2];
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Step {
    pub from: TxnId,
    pub to: TxnId,
    pub kind: Kinds,
}

/// Why one transaction comes before another.
#[derive(Debug, Clone)]
pub(crate) struct Reason {
    pub why: String,
    /// The key that causes the dependency, if any.
    pub key: Option<u32>,
}

/// Checks transactions on one datatype.
///
/// A `txn` is a list of micro-operations. Writes are `[:append k v]`, `[:w k v]`, `[:add k v]` or
/// `[:inc k n]`. Reads are `[:r k nil]`, and the `ok` completion replaces nil with the result.
pub(crate) struct Transactions<D: Datatype> {
    history: History<D>,
    params: Params,
}

impl<D: Datatype> Transactions<D> {
    pub fn new(params: &Params) -> Transactions<D> {
        let params = Params {
            init: D::initial(params),
            consistency: serialization::claims_of(params),
            ..params.clone()
        };
        Transactions {
            history: History::new(params.sessions_only),
            params,
        }
    }

    /// Determines the initial value, and substitutes it for any result that means "never written",
    /// such as nil.
    fn settle_initial(&mut self) {
        let history = &mut self.history;
        let is_written = |value: &Value| {
            // If no read returned zero, skip the scan for a write of zero.
            let matters = *value != Value::Int(0) || history.is_zero_read;
            let code = history.codes.code(value);
            !matters || history.is_written(code)
        };
        let mut values = InitialValue::new(&self.params)
            .values(is_written)
            .into_iter();
        let held = values.next().unwrap_or_default();
        history.initial = history.codes.code(&held);
        let others: Vec<Code> = values.map(|value| history.codes.code(&value)).collect();
        if !others.is_empty() {
            history.take_reads(&others);
        }
    }

    /// Returns the report and all anomalies found.
    fn judge(&mut self, budget: &Budget) -> (Report, AnomalySet) {
        let mut meter = budget.meter();
        self.settle_initial();
        let claims = &self.params.consistency;
        let by_order = serialization::prove_by_order(&self.history, claims, &mut meter);
        let proven = by_order.or_else(|| {
            // Short histories are cheap to analyze fully. For a long history, first try to prove
            // only the claimed models.
            let is_short = serialization::is_short(&self.history);
            let in_time = self.params.assume.linearizable_keys;
            (!is_short && !in_time)
                .then(|| serialization::prove_by_axioms(&self.history, claims, &mut meter))?
        });
        let evidence = proven.unwrap_or_else(|| {
            let inference = infer(&self.history, self.params.assume, &mut meter);
            Evidence::gather(inference, claims, &mut meter)
        });
        (evidence.report_as(D::MODEL, D::OBJECTS), evidence.shown())
    }

    /// Checks another history with the same parameters and returns its anomalies.
    fn anomalies_of(&self, events: &[minimal::Event], budget: &Budget) -> AnomalySet {
        let mut other = Transactions::<D>::new(&self.params);
        let taken = events
            .iter()
            .try_for_each(|it| other.history.take(it.call, &it.op));
        taken.map_or_else(|_| AnomalySet::default(), |()| other.judge(budget).1)
    }
}

impl<D: Datatype> Checker for Transactions<D> {
    fn takes_ends_alone(&self) -> bool {
        true
    }

    fn take(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        self.history.take(call, op)
    }

    fn takes_packed(&self) -> bool {
        true
    }

    fn finish(mut self: Box<Self>, budget: &Budget) -> Report {
        let (mut report, shown) = self.judge(budget);
        if report.validity == Validity::Invalid {
            minimal::shrink(&self.history, &mut report, shown, budget, |ops, budget| {
                self.anomalies_of(ops, budget)
            });
        }
        report
    }
}

#[cfg(test)]
mod tests;
