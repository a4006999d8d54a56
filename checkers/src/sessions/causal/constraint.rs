//! Ordering constraints beyond causal order.

use super::history::UnitId;
use crate::check::budget::{Exhausted, Meter};

/// Requires the unit (operation or transaction) `before` to precede the unit `after`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Constraint {
    pub after: UnitId,
    pub before: UnitId,
    /// The unit that read `key` from `after` while `before` was visible. For a real-time
    /// constraint, this is `after` itself.
    pub because: UnitId,
    pub key: u32,
}

/// Returns the constraints whose `after` is `unit`. `constraints` must be sorted.
pub fn constraints_on(constraints: &[Constraint], unit: UnitId) -> &[Constraint] {
    let begin = constraints.partition_point(|constraint| constraint.after < unit);
    let length = constraints[begin..].partition_point(|constraint| constraint.after == unit);
    &constraints[begin..begin + length]
}

/// Sorts the constraints and keeps one per pair of units.
pub fn settle(constraints: &mut Vec<Constraint>, meter: &mut Meter) -> Result<(), Exhausted> {
    constraints.sort_unstable();
    constraints.dedup_by_key(|constraint| (constraint.after, constraint.before));
    meter.step((constraints.len() * size_of::<Constraint>()) as u64)
}
