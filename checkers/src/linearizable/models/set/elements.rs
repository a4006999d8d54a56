//! Checks one element of a set as a boolean register.
//!
//! `add` and `remove` become blind writes, which the search can skip if they are unobserved.

use crate::check::budget::{Exhausted, Meter};
use crate::history::intern::ValueId;
use crate::linearizable::model::{Decision, Interval};
use crate::linearizable::models::set::SetOp;
use crate::linearizable::register::{Register, RegisterOp, drop_unobserved};
use crate::linearizable::search::Search;

const ABSENT: ValueId = 0;
const PRESENT: ValueId = 1;

fn membership(there: bool) -> ValueId {
    if there { PRESENT } else { ABSENT }
}

/// Whether completion order is a linearization, ignoring indefinite operations. This fast path
/// succeeds for nearly every element of a large set.
pub(super) fn in_order_of_ends(ops: &[Interval<SetOp>]) -> bool {
    let mut ends: Vec<(u32, u32)> = (0u32..).zip(ops).map(|(i, op)| (op.finish, i)).collect();
    ends.sort_unstable();
    let mut there = false;
    ends.iter()
        .map(|(_, i)| &ops[*i as usize])
        .filter(|op| !op.is_indefinite())
        .all(|op| match op.op {
            SetOp::Contains(_, found) => found == there,
            SetOp::Changed(_, now) => std::mem::replace(&mut there, now) != now,
            SetOp::Add(_) | SetOp::Remove(_) | SetOp::Read(_) => {
                there = matches!(op.op, SetOp::Add(_));
                true
            }
        })
}

/// Searches one element's operations. On a violation, returns the offending operation.
pub(super) fn search(
    ops: &[Interval<SetOp>],
    meter: &mut Meter<'_>,
) -> Result<Option<usize>, Exhausted> {
    let lowered = ops.iter().map(|op| Interval {
        op: match op.op {
            SetOp::Contains(_, there) => RegisterOp::Read(membership(there)),
            SetOp::Changed(_, now) => RegisterOp::Cas {
                old: membership(!now),
                new: membership(now),
            },
            SetOp::Add(_) => RegisterOp::Write(PRESENT),
            SetOp::Remove(_) | SetOp::Read(_) => RegisterOp::Write(ABSENT),
        },
        start: op.start,
        finish: op.finish,
    });
    let mut lowered: Vec<_> = lowered.collect();
    drop_unobserved(&mut lowered);
    let register = Register { init: ABSENT };
    match Search::new(&register, &lowered).run(meter)? {
        Decision::Linearizable => Ok(None),
        Decision::Impossible(found) => {
            let start = lowered[found.stuck].start;
            Ok(ops.iter().position(|op| op.start == start))
        }
    }
}
