//! Handles takes (dequeues and pops) with an unknown result. Such a take removed either nothing or
//! a *leftover* element. An element is a leftover if no definite take returned it.
//!
//! Two tests decide most histories. First, assume that these takes did nothing: if a linearization
//! exists, the history is valid. Second, let the earliest such take remove any number of leftovers:
//! if there is still no linearization, the history is invalid. If neither test decides,
//! [`Discipline::assign`] tries to match the leftovers to the takes.

use crate::check::budget::{Exhausted, Meter};
use crate::linearizable::models::container::{Discipline, Items};
use crate::linearizable::vocabulary::Contradiction;

/// Returns `None` if inconclusive, `Some(None)` if linearizable, and otherwise the contradiction.
pub(super) fn decide<D: Discipline>(
    items: &mut Items<'_>,
    meter: &mut Meter<'_>,
) -> Result<Option<Option<Contradiction>>, Exhausted> {
    let found = D::decide(items, meter)?;
    let left: Vec<(usize, Option<u32>)> = (0..items.items.len())
        .map(|at| (at, items.items[at].take))
        .filter(|(_, take)| take.is_none_or(|take| items.ops[take as usize].is_indefinite()))
        .collect();
    let Some(first) = items.unknown.first().copied().filter(|_| !left.is_empty()) else {
        return Ok(Some(found));
    };
    if found.is_none() {
        return Ok(Some(None));
    }
    for (at, take) in &left {
        items.items[*at].take = Some(take.map_or(first, |take| take.min(first)));
    }
    if let Some(found) = D::decide(items, meter)? {
        return Ok(Some(Some(found)));
    }
    for (at, take) in left {
        items.items[at].take = take;
    }
    let unknown = items.unknown.clone();
    match D::assign(items, &unknown) {
        Some(Ok(())) if D::decide(items, meter)?.is_none() => Ok(Some(None)),
        Some(Err(found)) if items.empty.is_empty() => Ok(Some(Some(found))),
        _ => Ok(None),
    }
}
