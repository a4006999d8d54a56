//! A bounded linearizability check, used while shrinking.

use crate::check::budget::Meter;
use crate::linearizable::model::{Decision, Interval};
use crate::linearizable::numbered::{Numbered, OpId};
use crate::linearizable::search::Search;

/// Whether the operations are linearizable, or `None` if deciding takes more than `steps` steps.
pub(crate) fn has_order(
    object: &Numbered,
    ops: &[Interval<OpId>],
    meter: &Meter<'_>,
    steps: u64,
) -> Option<bool> {
    if let Some(direct) = object.decide(ops, &mut meter.fresh(steps)).ok()? {
        return Some(direct.outcome.is_ok());
    }
    if object.refute(ops).is_some() {
        return Some(false);
    }
    let searched = Search::new(object, ops).run(&mut meter.fresh(steps));
    Some(matches!(searched.ok()?, Decision::Linearizable))
}
