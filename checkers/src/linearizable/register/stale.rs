//! A necessary condition for a linearizable register whose values repeat, checked in O(n log n).
//!
//! An operation that finds a value needs a write of that value that began before the operation
//! ended. The value is stale if all those writes had finished, and another operation then wrote or
//! read a different value, before the operation began.

use rustc_hash::FxHashMap;

use super::RegisterOp;
use super::conflict::STALE;
use crate::history::intern::ValueId;
use crate::linearizable::model::Interval;
use crate::linearizable::vocabulary::{Contradiction, Piece};

/// A completed operation that shows the register's value.
#[derive(Clone, Copy)]
struct Sighting {
    start: u32,
    value: ValueId,
    op: u32,
}

/// The sighting that began last, and the one that began last among those of other values.
type Latest = [Option<Sighting>; 2];

/// Finds the first operation that found a stale value. `name` formats a value.
pub(super) fn contradiction(
    ops: &[Interval<RegisterOp>],
    init: ValueId,
    name: &dyn Fn(ValueId) -> String,
) -> Option<Contradiction> {
    let mut events: Vec<(u32, u32)> = Vec::with_capacity(2 * ops.len());
    for (at, op) in (0..).zip(ops) {
        events.push((op.start, at));
        events.extend((!op.is_indefinite()).then_some((op.finish, at)));
    }
    events.sort_unstable();
    // For each value, the last completion among the writes that have begun, and that write.
    let mut written = FxHashMap::from_iter([(init, (0, None))]);
    let mut latest = Latest::default();
    // For each operation, the latest sighting of another value than the one that it found.
    let mut replaced: Vec<Option<Sighting>> = vec![None; ops.len()];
    for (position, at) in events {
        let Interval { op, start, finish } = ops[at as usize];
        if position == start {
            let mut others = latest.into_iter().flatten();
            replaced[at as usize] = others.find(|other| Some(other.value) != op.found());
            if let Some(value) = op.written() {
                let last = written.entry(value).or_default();
                *last = (finish, Some(at)).max(*last);
            }
            continue;
        }
        if let (Some(value), Some(newer)) = (op.found(), replaced[at as usize])
            && let Some(&(_, write)) = written.get(&value).filter(|(end, _)| *end < newer.start)
        {
            return Some(stale(at, write, newer.op, [value, newer.value].map(name)));
        }
        if let Some(value) = op.written().or(op.found()) {
            let op = at;
            note(&mut latest, Sighting { start, value, op });
        }
    }
    None
}

fn note(latest: &mut Latest, new: Sighting) {
    let mut all = [latest[0], latest[1], Some(new)];
    all.sort_unstable_by_key(|one| std::cmp::Reverse(one.map(|one| one.start)));
    let is_other = |one: &Sighting| all[0].is_some_and(|first| first.value != one.value);
    *latest = [all[0], all.into_iter().flatten().find(is_other)];
}

fn stale(about: u32, write: Option<u32>, newer: u32, [old, new]: [String; 2]) -> Contradiction {
    let reason = vec![
        Piece::Text(format!("{new} had replaced {old}")),
        Piece::text("the "),
        Piece::Operation(newer),
        Piece::text(" finished before the "),
        Piece::Operation(about),
        Piece::Text(format!(
            " began. No write of {old} was under way between the start of the former and the end \
             of the latter"
        )),
    ];
    Contradiction {
        about,
        story: write.into_iter().chain([newer, about]).collect(),
        fault: STALE,
        reason,
    }
}
