//! Min-priority queues of numbers.
//!
//! If all numbers are unique, a greedy algorithm decides linearizability. A number can be removed
//! only while no smaller number is present, so numbers are processed in ascending order. Each
//! removal is placed as early as possible, which leaves the most room for larger numbers. The
//! number then occupies the queue from the end of its insert until its removal. Removals that found
//! the queue empty are processed last. Larger numbers never constrain smaller ones (Bouajjani, Enea
//! & Wang, *Checking linearizability of concurrent priority queues*, CONCUR 2017).

use crate::check::budget::{Exhausted, Meter};
use crate::history::sorting::sort_by_number;
use crate::linearizable::model::NEVER;
use crate::linearizable::models::container::{
    Discipline, Element, Item, Items, ListModel, ListOrder,
};
use crate::linearizable::models::gaps::{Gaps, unexplained};
use crate::linearizable::models::queue;
use crate::linearizable::vocabulary::Contradiction;

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct PriorityQueue;

/// Elements are sorted in descending order, so the smallest is last.
impl ListOrder for PriorityQueue {
    fn place(held: &[Element], element: Element) -> usize {
        held.partition_point(|other| *other > element)
    }

    fn next(held: &[Element]) -> usize {
        held.len() - 1
    }
}

impl Discipline for PriorityQueue {
    type Model = ListModel<PriorityQueue>;
    const OBJECT: &'static str = "priority queue";
    const FUNCTIONS: &'static [&'static str] = &["insert", "delete-min"];
    const ORDERED: bool = true;

    const METHOD: &'static str = "smallest-first";

    fn decide(
        items: &Items<'_>,
        meter: &mut Meter<'_>,
    ) -> Result<Option<Contradiction>, Exhausted> {
        let mut ascending: Vec<_> = items.items.iter().collect();
        sort_by_number(&mut ascending, |item| item.element.abs_diff(i64::MIN));
        meter.check_clock()?;
        Ok(place(items, &ascending))
    }
}

fn place(items: &Items<'_>, ascending: &[&Item]) -> Option<Contradiction> {
    let mut gaps = Gaps::new(queue::last(items));
    for item in ascending {
        let taken = match (item.take, items.take(item)) {
            (Some(i), Some(take)) => {
                let from = take.start.max(items.ops[item.put as usize].start);
                match gaps.first(from).filter(|gap| *gap <= take.finish) {
                    Some(gap) => gap,
                    None if take.is_indefinite() => NEVER,
                    None => return Some(unexplained(i, &[item.put], SMALLER)),
                }
            }
            _ => NEVER,
        };
        gaps.occupy(items.put_by(item), taken);
    }
    queue::never_empty(items, &mut gaps)
}

const SMALLER: &str =
    "the queue held a smaller number at every point where this delete-min could take effect; see";
