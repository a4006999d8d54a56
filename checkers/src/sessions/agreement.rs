//! Checks session guarantees, assuming that all sessions see a key's writes in the same order.
//!
//! A guarantee holds if there is a write order in which no read is stale. A read is stale if its
//! value is older than a visible write. Each guarantee defines which writes are visible:
//!
//! - Read your writes, monotonic reads: the writes that the session made or read earlier.
//! - Monotonic writes: in addition, the earlier writes of each visible write's session.
//! - Writes follow reads: in addition, whatever a session had read before a visible write.
//! - PRAM: as for monotonic writes. Also, a write is newer than every write its session had seen.
//! - Causal models: all writes in the causal past.
//!
//! For writes-follow-reads and the causal models, the write order must respect causal order. Causal
//! convergence already implies a shared order. For that model, this module only adds the real-time
//! constraints that apply when writes are linearizable.
//!
//! If several guarantees are claimed, a single write order must satisfy them all. That order may
//! differ between sessions, unless a shared order is assumed.

use super::own;
use crate::check::Params;
use crate::check::budget::{Exhausted, Meter};
use crate::consistency::Model;
use crate::sessions::causal::arbitration::{Arbitration, Times, Visibility, VisibleWrites};
use crate::sessions::causal::convergence::{Causality, Violation, arbitrate_within};
use crate::sessions::causal::history::History;

/// The assumption about the order of each key's writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Agreement {
    /// Sessions may see writes in different orders.
    None,
    /// All sessions see the same order.
    OneOrder,
    /// All sessions see the same order, and it respects real time.
    RealTime,
}

impl Agreement {
    pub fn new(params: &Params) -> Agreement {
        let assume = params.assume;
        if assume.linearizable_writes && !params.sessions_only {
            Agreement::RealTime
        } else if assume.linearizable_writes || assume.one_order {
            Agreement::OneOrder
        } else {
            Agreement::None
        }
    }

    /// Finds the additional violations that this assumption implies, excluding those in `found`.
    pub fn violations(
        self,
        history: &History,
        guarantee: Model,
        found: &[Violation],
        meter: &mut Meter,
    ) -> Result<Vec<Violation>, Exhausted> {
        let mut broken = Vec::new();
        for violation in found {
            match violation {
                Violation::Overwritten(found) => broken.push(history.session_of(found.unit)),
                // If the constraints already form a cycle, no write order exists to check.
                Violation::CyclicOrder(_) | Violation::CyclicConflicts(_) => return Ok(Vec::new()),
            }
        }
        let is_implied = match self {
            Agreement::None => true,
            Agreement::OneOrder => guarantee == Model::CausalConvergence,
            Agreement::RealTime => false,
        };
        if is_implied || guarantee == Model::Prefix {
            return Ok(Vec::new());
        }
        let times = self.times(history);
        let check = OrderCheck {
            history,
            times: times.as_ref(),
            is_joint: false,
        };
        check.violations(guarantee, sorted(broken), meter)
    }

    fn times(self, history: &History) -> Option<Times> {
        (self == Agreement::RealTime).then(|| Times::new(history))
    }

    /// Checks that a single write order satisfies all `guarantees`, a subset of [`UNITED`].
    pub fn violations_together(
        self,
        history: &History,
        guarantees: &[Model],
        meter: &mut Meter,
    ) -> Result<Vec<Violation>, Exhausted> {
        let times = self.times(history);
        let check = OrderCheck {
            history,
            times: times.as_ref(),
            is_joint: true,
        };
        match (self, check.together(guarantees, self, meter)?) {
            (_, None) => Ok(Vec::new()),
            (Agreement::None, Some(order)) => order.violations_of_each(meter),
            (_, Some(order)) => order.violations(meter),
        }
    }
}

/// The guarantees that can be checked jointly, by combining the writes that they make visible.
pub const UNITED: [Model; 4] = [
    Model::ReadYourWrites,
    Model::MonotonicReads,
    Model::MonotonicWrites,
    Model::WritesFollowReads,
];

fn sorted(mut sessions: Vec<u32>) -> Vec<u32> {
    sessions.sort_unstable();
    sessions.dedup();
    sessions
}

struct OrderCheck<'h> {
    history: &'h History,
    times: Option<&'h Times>,
    /// Whether several guarantees are checked jointly.
    is_joint: bool,
}

impl OrderCheck<'_> {
    /// Finds violations of `guarantee`, skipping the reads of the `broken` sessions.
    fn violations(
        &self,
        guarantee: Model,
        broken: Vec<u32>,
        meter: &mut Meter,
    ) -> Result<Vec<Violation>, Exhausted> {
        let history = self.history;
        match guarantee {
            Model::ReadYourWrites => self.order(None, Visibility::OwnWrites, &broken, meter),
            Model::MonotonicReads => self.order(None, Visibility::OwnReads, &broken, meter),
            Model::MonotonicWrites => {
                let broken = self.already_violating(broken, meter)?;
                self.order(None, Visibility::Sessions, &broken, meter)
            }
            Model::Pram => {
                let sessions = Visibility::Sessions;
                self.order(Some(sessions), sessions, &broken, meter)
            }
            _ => {
                let Ok(causality) = Causality::new(history, meter)? else {
                    return Ok(Vec::new());
                };
                let past = Visibility::Past(&causality.clocks);
                if guarantee == Model::WritesFollowReads {
                    let broken = self.already_violating(broken, meter)?;
                    let broken = self.overlooking(past, broken, meter)?;
                    let read = Visibility::ReadBefore(&causality.clocks);
                    return self.order(Some(past), read, &broken, meter);
                }
                let found = self.order(Some(past), past, &broken, meter)?;
                let Some(times) = self
                    .times
                    .filter(|_| guarantee == Model::CausalConvergence && found.is_empty())
                else {
                    return Ok(found);
                };
                let order = times.constraints(history);
                let order = arbitrate_within(history, &causality, order, meter)?;
                Ok(order.err().unwrap_or_default())
            }
        }
    }

    /// Finds violations. The `written` parameter selects the writes that must precede each write.
    /// The `read` parameter selects the writes that each read must see.
    fn order(
        &self,
        written: Option<Visibility<'_>>,
        read: Visibility<'_>,
        broken: &[u32],
        meter: &mut Meter,
    ) -> Result<Vec<Violation>, Exhausted> {
        self.kept(written, read, broken, meter)?.violations(meter)
    }

    fn kept(
        &self,
        written: Option<Visibility<'_>>,
        read: Visibility<'_>,
        broken: &[u32],
        meter: &mut Meter,
    ) -> Result<Arbitration<'_>, Exhausted> {
        let mut order = self.known(written, meter)?;
        order.counts_initial = self.is_joint;
        order.keep_read(&mut VisibleWrites::new(self.history, read), broken, meter)?;
        Ok(order)
    }

    /// The order in which each write follows those that `written` selects.
    fn known(
        &self,
        written: Option<Visibility<'_>>,
        meter: &mut Meter,
    ) -> Result<Arbitration<'_>, Exhausted> {
        let mut order = Arbitration::new(self.history, self.times);
        if let Some(visibility) = written {
            order.keep_known(&mut VisibleWrites::new(self.history, visibility), meter)?;
        }
        Ok(order)
    }

    /// Collects the constraints of all `guarantees`. Returns `None` if causal order has a cycle.
    /// The checks of the individual guarantees report such cycles.
    fn together(
        &self,
        guarantees: &[Model],
        agreement: Agreement,
        meter: &mut Meter,
    ) -> Result<Option<Arbitration<'_>>, Exhausted> {
        let has = |guarantee| guarantees.contains(&guarantee);
        // Without a shared order, sessions that only contradict each other have broken nothing.
        let skips_none = has(Model::ReadYourWrites) && has(Model::MonotonicReads)
            || agreement == Agreement::None && self.has_order_in_each_session(meter)?;
        let broken =
            if skips_none { Vec::new() } else { self.already_violating(Vec::new(), meter)? };
        let order = match (has(Model::MonotonicWrites), has(Model::WritesFollowReads)) {
            (false, false) => self.kept(None, Visibility::Own, &broken, meter)?,
            (true, false) => self.kept(None, Visibility::Sessions, &broken, meter)?,
            (with_writes, true) => {
                let Ok(causality) = Causality::new(self.history, meter)? else {
                    return Ok(None);
                };
                let past = Visibility::Past(&causality.clocks);
                let read =
                    if with_writes { past } else { Visibility::ReadBefore(&causality.clocks) };
                let broken = match has(Model::ReadYourWrites) {
                    true => broken,
                    false => self.overlooking(past, broken, meter)?,
                };
                self.kept(Some(past), read, &broken, meter)?
            }
        };
        Ok(Some(order))
    }

    /// Whether each session satisfies read-your-writes and monotonic reads by an order of its own.
    fn has_order_in_each_session(&self, meter: &mut Meter) -> Result<bool, Exhausted> {
        let order = self.kept(None, Visibility::Own, &[], meter)?;
        Ok(order.violations_of_each(meter)?.is_empty())
    }

    /// Extends `broken` with the sessions that violate read-your-writes or monotonic reads. The
    /// other guarantees cannot be checked in those sessions.
    fn already_violating(
        &self,
        mut broken: Vec<u32>,
        meter: &mut Meter,
    ) -> Result<Vec<u32>, Exhausted> {
        broken.extend(own::broken(self.history, meter)?.sessions(self.history));
        self.contradicted(None, Visibility::Own, sorted(broken), meter)
    }

    /// Extends the sorted `broken` with the sessions that miss a write of their own if writes
    /// follow the causal `past`. That alone says nothing against writes-follow-reads.
    fn overlooking(
        &self,
        past: Visibility<'_>,
        broken: Vec<u32>,
        meter: &mut Meter,
    ) -> Result<Vec<u32>, Exhausted> {
        self.contradicted(Some(past), Visibility::OwnWrites, broken, meter)
    }

    /// Extends the sorted `broken` with the sessions that miss a write which `own` makes visible,
    /// if each write follows those that `written` selects.
    fn contradicted(
        &self,
        written: Option<Visibility<'_>>,
        own: Visibility<'_>,
        mut broken: Vec<u32>,
        meter: &mut Meter,
    ) -> Result<Vec<u32>, Exhausted> {
        let mut order = self.known(written, meter)?;
        order.keep_read(&mut VisibleWrites::new(self.history, own), &broken, meter)?;
        broken.extend(order.contradicted(meter)?);
        Ok(sorted(broken))
    }
}
