//! Checks register and list transactions against the axioms of three weak isolation levels:
//! monotonic atomic view, read atomic and causal consistency.
//!
//! The axioms need no version order; see [`isolation`]. For lists, reads reveal the version order,
//! and the commit order must match it. Each level is first checked with session order, which is
//! stricter but faster. If that check fails and the model ignores session order, the level is
//! checked again without session order.

use super::Datatype;
use super::evidence::Evidence;
use super::history::History;
use crate::check::budget::{Exhausted, Meter};
use crate::check::report::Finding;
use crate::consistency::{Anomaly, Model};
use crate::sessions::causal::constraint::Constraint;
use crate::sessions::causal::convergence::Violation;
use crate::sessions::causal::history as causal;
use crate::transactions::isolation::{self, Level};

const FINDINGS_MAX: usize = 4;

/// The axiom that defines a model, and the anomaly to report if the axiom is violated.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Axiom {
    pub level: Level,
    /// Whether the model includes session order.
    pub keeps_sessions: bool,
    pub anomaly: Anomaly,
    /// The strongest models that hold if the axiom holds.
    pub proves: &'static [Model],
}

/// Converts a datatype's transactions to the register history that the axioms expect.
pub(crate) struct View<D: Datatype> {
    pub units: fn(&Evidence<D>) -> causal::History,
    /// True if the view works without dependency inference and detects impossible reads itself.
    pub stands_alone: bool,
    /// Returns the constraints on the version order, sorted, if the reads reveal any.
    pub versions: fn(&Evidence<D>, &causal::History, &mut Meter) -> Versions,
    pub explain: fn(&History<D>, &causal::History, Anomaly, &Violation) -> Finding,
}

pub(crate) type Versions = Result<Option<Vec<Constraint>>, Exhausted>;

/// Returns the axiom of a model, if it has one.
///
/// In a history with timing information, `read-committed` means Adya's PL-2 and needs no axiom. In
/// a sessions-only history, the name means monotonic atomic view, as in Biswas & Enea. The tools
/// that produce such histories use this stricter definition.
pub(crate) fn axiom(model: Model, sessions_only: bool) -> Option<Axiom> {
    use Model::*;
    let (level, anomaly, proves): (_, _, &[Model]) = match model {
        TransactionalCausal => (Level::Causal, Anomaly::Noncausal, &[TransactionalCausal]),
        ReadAtomic => (Level::ReadAtomic, Anomaly::FracturedReads, &[ReadAtomic]),
        MonotonicAtomicView | ReadCommitted | StrongSessionReadCommitted if sessions_only => (
            Level::ReadCommitted,
            Anomaly::Noncommitted,
            &[MonotonicAtomicView, StrongSessionReadCommitted],
        ),
        MonotonicAtomicView => (
            Level::ReadCommitted,
            Anomaly::NonatomicView,
            &[MonotonicAtomicView],
        ),
        _ => return None,
    };
    Some(Axiom {
        level,
        keeps_sessions: sessions_only,
        anomaly,
        proves,
    })
}

/// The transactions, converted for the causal checker, which calls them *units*.
pub(crate) struct Units<D: Datatype> {
    view: View<D>,
    /// The units with session order. `apart` has the same units without session order.
    in_sessions: causal::History,
    apart: Option<causal::History>,
    versions: Option<Vec<Constraint>>,
}

impl<D: Datatype> Units<D> {
    pub fn new(
        view: View<D>,
        evidence: &Evidence<D>,
        meter: &mut Meter,
    ) -> Result<Self, Exhausted> {
        let in_sessions = (view.units)(evidence);
        Ok(Units {
            versions: (view.versions)(evidence, &in_sessions, meter)?,
            view,
            in_sessions,
            apart: None,
        })
    }

    pub fn decide(
        &mut self,
        axiom: Axiom,
        evidence: &Evidence<D>,
        meter: &mut Meter,
    ) -> Result<Vec<Finding>, Exhausted> {
        let versions = self.versions.as_deref();
        let mut seen = &self.in_sessions;
        let mut found = violations(seen, axiom.level, versions, meter)?;
        if !axiom.keeps_sessions && !found.is_empty() {
            let apart = || (self.view.units)(evidence).without_session_order();
            seen = self.apart.get_or_insert_with(apart);
            found = violations(seen, axiom.level, versions, meter)?;
        }
        let first = found.iter().take(FINDINGS_MAX);
        let explain =
            |violation| (self.view.explain)(evidence.history, seen, axiom.anomaly, violation);
        Ok(first.map(explain).collect())
    }
}

/// Finds the violations of an axiom, excluding impossible reads. Pass `versions` if the version
/// order is known.
pub(crate) fn violations(
    units: &causal::History,
    level: Level,
    versions: Option<&[Constraint]>,
    meter: &mut Meter,
) -> Result<Vec<Violation>, Exhausted> {
    match (versions, level) {
        (Some(versions), level) => isolation::ordered::violations(units, level, versions, meter),
        (None, Level::Causal) if !units.has_session_order() => {
            isolation::sessionless::violations(units, meter)
        }
        (None, level) => isolation::violations(units, level, meter),
    }
}
