//! Checks session guarantees and causal consistency of registers.
//!
//! A session is the sequence of operations of one process. The guarantees come from Terry et al.,
//! *Session guarantees for weakly consistent replicated data*, PDIS 1994. Each guarantee requires
//! certain writes to be visible. A read must never return a value older than a visible write.
//!
//! - *Read your writes*: the session's earlier writes are visible.
//! - *Monotonic reads*: writes that the session has read stay visible.
//! - *Monotonic writes*: if a write is visible, the writer's earlier writes are also visible.
//! - *Writes follow reads*: if a write is visible, everything the writer had read is also visible.
//! - *PRAM*: each session sees all writes in some order that respects every session's order.
//! - *Causal*, *causal convergence*, *causal memory*: see [`causal`](crate::sessions::causal).
//! - *Consistent prefix* is always `unknown`, because each read covers only one register.
//!
//! [`own`] defines "older" for the first two guarantees. Writes-follow-reads uses causal order. A
//! read reveals only one write, so the checker assumes that a session still sees the writes that it
//! made or read earlier. This holds only in sessions that satisfy the first two guarantees, so
//! monotonic writes and writes-follow-reads are checked only in those sessions. Any other session
//! makes these two claims `unknown`.
//!
//! If several guarantees are claimed, a single write order must satisfy them all. Suppose a session
//! writes 1, reads 2 and then reads 1. Monotonic reads requires 2 to be the older value, while
//! read-your-writes requires 2 to be the newer value. If all sessions are known to share one write
//! order, [`agreement`] detects additional violations.

pub mod agreement;
mod calls;
pub mod causal;
pub(crate) mod collections;
pub(crate) mod counters;
mod explain;
pub mod history;
mod judge;
pub mod own;
#[cfg(test)]
pub(crate) mod simulated;

use crate::Op;
use crate::check::budget::{Budget, Exhausted, Meter};
use crate::check::report::{Claim, Report, Validity};
use crate::check::{self, OpError, Params};
use crate::consistency::Model::{self, *};
use crate::consistency::weaker_or_equal;
use crate::history::CallId;
use agreement::{Agreement, UNITED};
use calls::Calls;
use causal::convergence::{self, Causality, Overwritten, Violation};
use causal::history::History;
use causal::lowering::Lowering;
use causal::serialization::{self, Extends};

/// The consistency models that this checker supports.
pub const GUARANTEES: [Model; 9] = [
    ReadYourWrites,
    MonotonicReads,
    MonotonicWrites,
    WritesFollowReads,
    Pram,
    Causal,
    CausalConvergence,
    CausalMemory,
    Prefix,
];

/// Checks session guarantees of registers. Written values must be unique.
pub struct Checker {
    claims: Vec<Model>,
    agreement: Agreement,
    calls: Calls<Lowering>,
    /// Whether the history says which nodes its clients talked to.
    has_nodes: bool,
}

impl Checker {
    pub fn new(claims: Vec<Model>, params: &Params) -> Checker {
        Checker {
            claims,
            agreement: Agreement::new(params),
            calls: Calls::new(Lowering::new(params)),
            has_nodes: false,
        }
    }
}

impl check::Checker for Checker {
    fn takes_ends_alone(&self) -> bool {
        true
    }

    fn take(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        self.has_nodes |= op.node.is_some();
        self.calls.take(call, op)
    }

    fn finish(self: Box<Self>, budget: &Budget) -> Report {
        let succeeded = self.calls.succeeded;
        judge::each_branch(self.calls.finish(), Lowering::units, |lowering| {
            let mut history = lowering.finish();
            history.data.is_one_store = !self.has_nodes;
            judge(&history, &self.claims, self.agreement, succeeded, budget)
        })
    }
}

pub fn judge(
    history: &History,
    claims: &[Model],
    agreement: Agreement,
    succeeded: u64,
    budget: &Budget,
) -> Report {
    let violations = |history: &History, claims: &[Model], meter: &mut Meter| {
        let [claim] = claims else {
            return match joint_guarantees(claims).as_slice() {
                [] | [_] => Ok(Vec::new()),
                several => agreement.violations_together(history, several, meter),
            };
        };
        let mut found = violations(history, *claim, meter)?;
        found.extend(agreement.violations(history, *claim, &found, meter)?);
        if *claim == MonotonicWrites && history.data.is_one_store && found.is_empty() {
            let reversed = own::broken(history, meter)?.own_writes_reversed(history);
            found.extend(reversed.into_iter().map(Violation::Overwritten));
        }
        Ok(found)
    };
    let mut report = judge::judge(history, claims, "registers", succeeded, budget, &violations);
    doubt_without_common_order(&mut report, history, agreement, budget);
    report
}

/// Two guarantees can be checked only in sessions that satisfy the first two by one order.
fn doubt_without_common_order(
    report: &mut Report,
    history: &History,
    agreement: Agreement,
    budget: &Budget,
) {
    let names = [MonotonicWrites, WritesFollowReads].map(Model::name);
    let is_meant = |it: &Claim| it.validity == Validity::Valid && names.contains(&it.model);
    if !report.claims.iter().any(is_meant) {
        return;
    }
    // Writes-follow-reads also constrains that order, and so it may leave out further sessions.
    let orders_writes = |it: &Claim| is_meant(it) && it.model == WritesFollowReads.name();
    let is_joined = |it: &Claim| {
        [MonotonicReads, MonotonicWrites]
            .map(Model::name)
            .contains(&it.model)
    };
    let has_order = agreement != Agreement::None || report.claims.iter().any(is_joined);
    let mut needed = vec![ReadYourWrites, MonotonicReads];
    if has_order && report.claims.iter().any(orders_writes) {
        needed.push(WritesFollowReads);
    }
    let reason = match agreement.violations_together(history, &needed, &mut budget.meter()) {
        Ok(found) if found.is_empty() => return,
        Ok(_) => format!(
            "no order of the writes satisfies both read-your-writes and monotonic-reads, so {} \
             cannot be checked; add those models to --consistency",
            report
                .claims
                .iter()
                .find(|it| is_meant(it))
                .map_or("", |it| it.model)
        ),
        Err(exhausted) => exhausted.to_string(),
    };
    for claim in report.claims.iter_mut().filter(|it| is_meant(it)) {
        claim.validity = Validity::Unknown;
    }
    report.doubt(reason);
}

/// Returns the guarantees that must be checked against one common write order. The list is empty if
/// checking one of the claimed models already verifies such an order.
fn joint_guarantees(claims: &[Model]) -> Vec<Model> {
    let is_claimed = |guarantee: &Model| {
        let mut claims = claims.iter();
        claims.any(|claim| weaker_or_equal(*claim).contains(*guarantee))
    };
    let joint_guarantees: Vec<Model> = UNITED.into_iter().filter(is_claimed).collect();
    let has_order = |claim: &Model| match claim {
        CausalConvergence | CausalMemory => true,
        Pram => !joint_guarantees.contains(&WritesFollowReads),
        _ => false,
    };
    if claims.iter().any(has_order) { Vec::new() } else { joint_guarantees }
}

pub(crate) fn anomaly(guarantee: Model) -> &'static str {
    match guarantee {
        ReadYourWrites => "unseen-own-write",
        MonotonicReads => "non-monotonic-read",
        MonotonicWrites => "non-monotonic-write",
        WritesFollowReads => "write-without-its-reads",
        Pram => "pram-violation",
        _ => "causal-violation",
    }
}

/// Returns the violations of `guarantee`, sorted by reader. Sessions may disagree on write order.
pub fn violations(
    history: &History,
    guarantee: Model,
    meter: &mut Meter,
) -> Result<Vec<Violation>, Exhausted> {
    let wrap = |found: Vec<Overwritten>| found.into_iter().map(Violation::Overwritten).collect();
    match guarantee {
        ReadYourWrites => return Ok(wrap(own::broken(history, meter)?.read_your_writes)),
        MonotonicReads => return Ok(wrap(own::broken(history, meter)?.monotonic_reads)),
        MonotonicWrites => return Ok(wrap(own::broken(history, meter)?.monotonic_writes)),
        Pram => return serialization::serialize(history, Extends::SessionOrder, meter),
        Prefix => return Ok(Vec::new()),
        _ => {}
    }
    let causality = match Causality::new(history, meter)? {
        Ok(causality) => causality,
        Err(cycle) => return Ok(vec![cycle]),
    };
    if guarantee == WritesFollowReads {
        let own = own::broken(history, meter)?;
        let already_violating = own.sessions(history);
        let mut found = convergence::forgotten_reads(history, &causality, meter)?;
        found.retain(|found| {
            let session = history.session_of(found.unit);
            already_violating.binary_search(&session).is_err()
        });
        return Ok(wrap(found));
    }
    if guarantee == CausalConvergence {
        let arbitration = convergence::arbitrate(history, &causality, meter)?;
        return Ok(arbitration.err().unwrap_or_default());
    }
    let overwritten = convergence::overwritten_reads(history, &causality, meter)?;
    if !overwritten.is_empty() || guarantee == Causal {
        return Ok(wrap(overwritten));
    }
    serialization::serialize(history, Extends::Causality, meter)
}

#[cfg(test)]
mod tests;
