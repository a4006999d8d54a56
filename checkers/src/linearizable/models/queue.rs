//! First-in-first-out queues.
//!
//! If all elements are unique, a history is linearizable if and only if it has none of these
//! patterns (Henzinger, Sezgin & Vafeiadis, *Aspect-oriented linearizability proofs*, CONCUR 2013;
//! Bouajjani, Emmi, Enea & Hamza, *On reducing linearizability to state reachability*, ICALP 2015):
//! - An element is dequeued but was never enqueued.
//! - An element is dequeued twice.
//! - `a` is enqueued strictly before `b`, but `b` is dequeued while `a` must still be in the queue.
//! - A dequeue returns nothing although the queue holds elements throughout the call.

use crate::check::budget::{Exhausted, Meter};
use crate::history::sorting::sort_by_number;
use crate::linearizable::model::NEVER;
use crate::linearizable::models::container::{
    Discipline, Element, Item, Items, ListModel, ListOrder,
};
use crate::linearizable::models::gaps::{Gaps, unexplained};
use crate::linearizable::vocabulary::Contradiction;

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Queue;

impl ListOrder for Queue {
    fn place(held: &[Element], _element: Element) -> usize {
        held.len()
    }

    fn next(_held: &[Element]) -> usize {
        0
    }
}

impl Discipline for Queue {
    type Model = ListModel<Queue>;
    const OBJECT: &'static str = "queue";
    const FUNCTIONS: &'static [&'static str] = &["enqueue", "dequeue"];

    const METHOD: &'static str = "queue-patterns";

    fn decide(
        items: &Items<'_>,
        meter: &mut Meter<'_>,
    ) -> Result<Option<Contradiction>, Exhausted> {
        if let Some(found) = out_of_order(items) {
            return Ok(Some(found));
        }
        meter.check_clock()?;
        Ok(empty(items))
    }

    /// Assigns an element to each dequeue whose result is unknown. The earliest dequeue gets the
    /// element with the earliest deadline (see `must_leave`). Deadlines follow enqueue order, so
    /// the assignment preserves FIFO order.
    fn assign(items: &mut Items<'_>, unknown: &[u32]) -> Option<Result<(), Contradiction>> {
        let mut waiting = must_leave(items);
        waiting.sort_unstable();
        let mut unknown = unknown.iter().copied();
        for (at, &(deadline, item, take)) in waiting.iter().enumerate() {
            match unknown.next() {
                Some(given) if items.ops[given as usize].start < deadline => {
                    items.items[item as usize].take = Some(given);
                }
                _ => {
                    let from = at.saturating_sub(NAMED_MAX - 1);
                    let put = |waits: &(u32, u32, u32)| items.items[waits.1 as usize].put;
                    let puts: Vec<u32> = waiting[from..=at].iter().map(put).collect();
                    return Some(Err(unexplained(take, &puts, TOO_FEW)));
                }
            }
        }
        Some(Ok(()))
    }
}

/// Maximum number of puts listed in a message.
const NAMED_MAX: usize = 4;

const TOO_FEW: &str =
    "it skipped older elements, and unanswered dequeues cannot account for all of them; see";

/// Finds the elements that must have been removed by a dequeue whose result is unknown. An element
/// must be gone by its *deadline*: the first completion of a dequeue that returned a newer element.
/// Returns `(deadline, item index, dequeue that sets the deadline)` for each element.
fn must_leave(items: &Items<'_>) -> Vec<(u32, u32, u32)> {
    // Items are in enqueue order. `first_end[i]` is the first dequeue of `items[i..]` to complete.
    let mut first_end = vec![(NEVER, 0); items.items.len() + 1];
    for (at, item) in items.items.iter().enumerate().rev() {
        let end = item
            .take
            .map(|take| (items.ops[take as usize].finish, take));
        first_end[at] = first_end[at + 1].min(end.unwrap_or((NEVER, 0)));
    }
    let start = |item: &Item| items.ops[item.put as usize].start;
    let waits = |(at, item): (u32, &Item)| {
        let by = items.put_by(item);
        let later = items.items.partition_point(|later| start(later) < by);
        let (deadline, take) = first_end[later];
        let own = items.take(item);
        let is_late = own.is_none_or(|own| own.is_indefinite() && own.start > deadline);
        (is_late && deadline != NEVER).then_some((deadline, at, take))
    };
    (0u32..).zip(&items.items).filter_map(waits).collect()
}

/// Finds an element that was dequeued while an older element was still in the queue.
fn out_of_order(items: &Items<'_>) -> Option<Contradiction> {
    let take_start = |item: &Item| items.take(item).map_or(NEVER, |take| take.start);
    let mut earlier: Vec<&Item> = items.items.iter().collect();
    sort_by_number(&mut earlier, |item| items.put_by(item).into());
    let mut earlier = earlier.into_iter().peekable();
    let mut latest: Option<&Item> = None;
    for later in &items.items {
        let start = items.ops[later.put as usize].start;
        while let Some(item) = earlier.next_if(|item| items.put_by(item) < start) {
            if latest.is_none_or(|latest| take_start(latest) < take_start(item)) {
                latest = Some(item);
            }
        }
        let (Some(first), Some(taken)) = (latest, items.take(later)) else {
            continue;
        };
        if taken.finish < take_start(first) {
            let take = later.take.unwrap_or(later.put);
            let mut others = vec![first.put];
            others.extend(first.take);
            let reason = "it skipped an earlier element that was still in the queue; see";
            return Some(unexplained(take, &others, reason));
        }
    }
    None
}

/// Finds a take that returned nothing although the container was non-empty throughout.
pub(super) fn empty(items: &Items<'_>) -> Option<Contradiction> {
    if items.empty.is_empty() {
        return None;
    }
    let mut gaps = Gaps::new(last(items));
    for item in &items.items {
        let taken = items.take(item).map_or(NEVER, |take| take.start);
        gaps.occupy(items.put_by(item), taken);
    }
    never_empty(items, &mut gaps)
}

/// Finds a take that returned nothing although every position in its interval is occupied.
pub(super) fn never_empty(items: &Items<'_>, gaps: &mut Gaps) -> Option<Contradiction> {
    let has_none = |i: &&u32| {
        let op = &items.ops[**i as usize];
        gaps.first(op.start).is_none_or(|gap| gap > op.finish)
    };
    let take = items.empty.iter().find(has_none)?;
    Some(unexplained(
        *take,
        &[],
        "at least one element was present throughout the call",
    ))
}

pub(super) fn last(items: &Items<'_>) -> u32 {
    let ends = items
        .ops
        .iter()
        .map(|op| if op.is_indefinite() { op.start } else { op.finish });
    ends.max().unwrap_or(0)
}
