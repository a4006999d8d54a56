//! Decides linearizability of stacks with unique elements.
//!
//! An element's *stay* lasts from the end of its push to the start of its pop. During its stay, the
//! element must be on the stack. If push and pop overlap, they can be linearized back to back and
//! the element is ignored. The algorithm rests on three facts (cf. Lee & Mathur, *Efficient
//! decrease-and-conquer linearizability monitoring*, OOPSLA 2025; Abdulla et al., *Efficient
//! linearizability monitoring*, PLDI 2025):
//!
//! 1. Removing elements from a linearization leaves a linearization of the other elements.
//! 2. The stack can be empty at any point outside all stays, so the history splits there into
//!    independent parts.
//! 3. If overlapping stays cover the whole interval from L to R, one element must be at the bottom
//!    throughout. Its push must start before L and its pop must end after R. By (1), any such
//!    element can be chosen and removed.
//!
//! The algorithm removes bottom elements until none remain, or until a part has no possible bottom.
//! An element's *rank* is its index in order of push completion. Each step takes O(log n).

use std::iter;
use std::ops::Range;

use crate::check::budget::{Exhausted, Meter};
use crate::history::sorting::sort_by_number;
use crate::linearizable::model::NEVER;
use crate::linearizable::models::container::Items;
use crate::linearizable::models::stack::ranks::{Coverage, RangeMax};

/// The value of `Stay::to` for an element that is never popped.
const AFTER_ALL: u32 = NEVER - 1;

#[derive(Debug, Clone, Copy)]
struct Stay {
    /// Index into `Items::items`.
    item: u32,
    push_start: u32,
    /// The end of the element's push.
    from: u32,
    /// The start of the element's pop.
    to: u32,
    pop_finish: u32,
}

/// Memory per element: the stay, plus up to four nodes in each of four trees.
const STAY_BYTES: u64 = (size_of::<Stay>() + 4 * 4 * size_of::<u64>()) as u64;

/// All stays, ranked by the end of their push.
struct Stays {
    stays: Vec<Stay>,
    coverage: Coverage,
    /// The start of each element's pop.
    to: RangeMax,
    /// The start of each element's push. The entry is removed once the element becomes a candidate
    /// for the bottom. Stored as `NEVER - start`, so that the maximum is the earliest start.
    push_start: RangeMax,
    /// The end of each candidate's pop. A candidate is an element that was pushed early enough to
    /// be at the bottom of the stack.
    pop_finish: RangeMax,
}

/// Finds a violation: a chain of overlapping stays in which no element can be at the bottom.
/// Returns the item indices of the chain.
pub(super) fn without_bottom(
    items: &Items<'_>,
    meter: &mut Meter<'_>,
) -> Result<Option<Vec<u32>>, Exhausted> {
    let mut stays = Stays::of(items);
    let mut parts: Vec<Range<usize>> = iter::once(0..stays.stays.len()).collect();
    while let Some(part) = parts.pop() {
        meter.step(STAY_BYTES * stays.stays.len() as u64)?;
        let Some(first) = stays.coverage.first_uncovered(&part) else {
            continue;
        };
        let part = first..part.end;
        if let Some(next) = stays.coverage.first_uncovered(&(first + 1..part.end)) {
            parts.push(next..part.end);
            parts.push(first..next);
            continue;
        }
        match stays.bottom(&part) {
            Some(bottom) => {
                stays.take_out(bottom);
                parts.push(part);
            }
            None => return Ok(Some(stays.chain(&part))),
        }
    }
    Ok(None)
}

impl Stays {
    fn of(items: &Items<'_>) -> Stays {
        let all = (0u32..).zip(&items.items).map(|(i, item)| {
            let push = &items.ops[item.put as usize];
            let pop = items.take(item);
            Stay {
                item: i,
                push_start: push.start,
                from: push.finish,
                to: pop.map_or(AFTER_ALL, |pop| pop.start),
                pop_finish: pop.map_or(NEVER, |pop| pop.finish),
            }
        });
        let mut stays: Vec<Stay> = all.filter(|stay| stay.from < stay.to).collect();
        sort_by_number(&mut stays, |stay| stay.from.into());
        let mut coverage = Coverage::none(stays.len());
        for rank in 0..stays.len() {
            coverage.cover(covered_by(&stays, rank));
        }
        Stays {
            coverage,
            to: RangeMax::of(stays.iter().map(|stay| stay.to)),
            push_start: RangeMax::of(stays.iter().map(|stay| NEVER - stay.push_start)),
            pop_finish: RangeMax::none(stays.len()),
            stays,
        }
    }

    /// Finds an element that can be at the bottom of the stack throughout `part`. `part` is a range
    /// of ranks, and the stays in that range cover one unbroken interval. The element at
    /// `part.start` must not have been removed.
    fn bottom(&mut self, part: &Range<usize>) -> Option<usize> {
        let from = self.stays[part.start].from;
        let (to, _) = self.to.among(part);
        loop {
            let (early, rank) = self.push_start.among(part);
            if early == 0 || NEVER - early > from {
                break;
            }
            self.push_start.set(rank, 0);
            self.pop_finish.set(rank, self.stays[rank].pop_finish);
        }
        let (finish, rank) = self.pop_finish.among(part);
        (finish > to).then_some(rank)
    }

    fn take_out(&mut self, rank: usize) {
        self.coverage.uncover(covered_by(&self.stays, rank));
        self.coverage.take_out(rank);
        self.to.set(rank, 0);
        self.push_start.set(rank, 0);
        self.pop_finish.set(rank, 0);
    }

    /// Returns a smallest set of elements whose stays on the stack together cover `part`.
    fn chain(&self, part: &Range<usize>) -> Vec<u32> {
        let (last, _) = self.to.among(part);
        let mut chain = vec![self.stays[part.start].item];
        let mut to = self.stays[part.start].to;
        while to < last {
            let end = self.stays.partition_point(|stay| stay.from < to);
            let (reach, rank) = self.to.among(&(part.start..end.min(part.end)));
            chain.push(self.stays[rank].item);
            if reach <= to {
                break;
            }
            to = reach;
        }
        chain
    }
}

/// The ranks of the stays that start during `stays[rank]`.
fn covered_by(stays: &[Stay], rank: usize) -> Range<usize> {
    let to = stays[rank].to;
    let after = rank + 1;
    after..after + stays[after..].partition_point(|stay| stay.from < to)
}
