//! Finds calls that were reported as failed but evidently took effect.

use crate::check::budget::Meter;
use crate::check::shrink::least;
use crate::history::sorting::sort_by_number;
use crate::linearizable::by_key::Operations;
use crate::linearizable::model::{Interval, NEVER};
use crate::linearizable::numbered::OpId;
use crate::linearizable::trial::has_order;

/// Step limit per search. Only one operation is mandatory, so a search finds an order quickly.
const STEPS_MAX: u64 = 1000;

/// Finds a minimal set of failed calls that, had they taken effect, would explain the result of
/// operation `about`. Returns an empty list if there is no such set or the budget runs out.
pub(crate) fn explaining_calls(found: &Operations<'_>, about: u32, meter: &Meter<'_>) -> Vec<u32> {
    let about = found.ops[about as usize];
    let mut refused = found.refused.clone();
    if refused.is_empty() {
        return Vec::new();
    }
    let mut others = found.ops.clone();
    for op in others.iter_mut().filter(|op| op.start != about.start) {
        op.finish = NEVER;
    }
    // Merges `others` with the failed calls, then drops every entry that cannot affect `about`.
    let with = |others: &[Interval<OpId>], refused: &[(u32, Interval<OpId>)]| {
        let refused = refused.iter().map(|(_, op)| op);
        let all = others.iter().chain(refused).copied();
        let mut tried: Vec<Interval<OpId>> = all.filter(|op| op.start < about.finish).collect();
        sort_by_number(&mut tried, |op| op.start.into());
        found.object.prune(&mut tried);
        tried
    };
    let all = with(&others, &refused);
    let matters = |of: &Interval<OpId>| all.binary_search_by_key(&of.start, |op| op.start).is_ok();
    others.retain(|op| matters(op));
    refused.retain(|(_, op)| matters(op));
    let mut explains = |refused: &[(u32, Interval<OpId>)]| {
        let tried = with(&others, refused);
        has_order(&found.object, &tried, meter, STEPS_MAX)
    };
    match explains(&refused) {
        Some(true) if least(&mut refused, &mut explains).is_some() => {
            refused.iter().map(|(call, _)| *call).collect()
        }
        _ => Vec::new(),
    }
}
