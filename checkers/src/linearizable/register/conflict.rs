//! Explains why the operations on a register contradict each other.

use crate::history::intern::ValueId;
use crate::linearizable::model::Interval;
use crate::linearizable::register::RegisterOp;
use crate::linearizable::register::zones::Conflict;
use crate::linearizable::vocabulary::{Contradiction, Piece, UNEXPLAINED};

type Ops<'a> = &'a [Interval<RegisterOp>];

/// Phrases for [`Contradiction::fault`]. If a contradiction uses one of them, the first piece of
/// its `reason` is a short clause for the summary, and the remaining pieces are the proof.
pub(crate) const STALE: &str = "is stale";
pub(crate) const UNWRITTEN: &str = "found a value that was never written";
pub(crate) const REPLACED_TWICE: &str = "replaced a value a second time";
pub(crate) const FROM_THE_FUTURE: &str = "found a value before it was written";

/// Explains a conflict. The `value` callback formats register values.
pub(crate) fn contradiction(
    conflict: Conflict,
    ops: Ops<'_>,
    init: ValueId,
    value: &dyn Fn(ValueId) -> String,
) -> Contradiction {
    match conflict {
        Conflict::Unwritten { op } => {
            let found = value(ops[op as usize].op.found().unwrap_or(init));
            Contradiction {
                about: op,
                story: vec![op],
                fault: UNWRITTEN,
                reason: vec![Piece::text(format!(
                    "no client had written {found} and the initial value is {}{}",
                    value(init),
                    if_held_before(ops, op, &found)
                ))],
            }
        }
        Conflict::Replaced { first, second } => Contradiction {
            about: second,
            story: vec![first, second],
            fault: REPLACED_TWICE,
            reason: vec![Piece::text(
                "Only one of them should have succeeded, because nothing restored the old value",
            )],
        },
        Conflict::Circular { op } => Contradiction {
            about: op,
            story: vec![op],
            fault: UNEXPLAINED,
            reason: vec![Piece::text(
                "its old value comes from a cycle of compare-and-sets, none of which could run \
                 first",
            )],
        },
        Conflict::Early { earlier, later } => early(ops, value, earlier, later),
        Conflict::Crossed {
            a_end,
            b_begin,
            b_end,
            a_begin,
        } => crossed(ops, value, a_end, [b_begin, b_end, a_begin]),
    }
}

/// Suggests `--init` if the value was read before any write had finished. Such a value may be the
/// register's initial value.
fn if_held_before(ops: Ops<'_>, op: u32, found: &str) -> String {
    let begin = ops[op as usize].start;
    let is_over = |op: &Interval<RegisterOp>| op.op.written().is_some() && op.finish < begin;
    if ops.iter().any(is_over) {
        String::new()
    } else {
        format!(
            ". If the register started with {found}, pass --init {found} (or --init unknown if \
             keys started with different values)"
        )
    }
}

/// Explains a conflict in which `earlier` must take effect first, but began after `later` finished.
fn early(
    ops: Ops<'_>,
    value: &dyn Fn(ValueId) -> String,
    earlier: u32,
    later: u32,
) -> Contradiction {
    let (first, second) = (ops[earlier as usize].op, ops[later as usize].op);
    let chain = [
        Piece::text("the "),
        Piece::Operation(later),
        Piece::text(" finished before the "),
        Piece::Operation(earlier),
        Piece::text(
            " began. Each value is written only once, so these operations must have taken effect \
             in the opposite order",
        ),
    ];
    if let Some(written) = first.written() {
        let written = value(written);
        let clause = if second.found() == first.written() {
            format!("the write of {written} had not begun yet")
        } else {
            format!("that value derives from {written}, whose write had not begun yet")
        };
        return Contradiction {
            about: later,
            story: vec![later, earlier],
            fault: FROM_THE_FUTURE,
            reason: [Piece::Text(clause)].into_iter().chain(chain).collect(),
        };
    }
    let mut found = crossed(ops, value, None, [later, later, earlier]);
    found.reason.splice(1.., chain);
    found
}

/// Explains a stale read, from the fields of [`Conflict::Crossed`]. The resulting `story` ends with
/// `b_end`, which proves that the value was overwritten, and the stale operation `a_begin`.
fn crossed(
    ops: Ops<'_>,
    value: &dyn Fn(ValueId) -> String,
    a_end: Option<u32>,
    [b_begin, b_end, a_begin]: [u32; 3],
) -> Contradiction {
    let held = |op: u32| {
        let op = ops[op as usize].op;
        let held = op.written().or(op.found());
        held.map_or_else(|| "another value".to_owned(), value)
    };
    let stale = ops[a_begin as usize].op.found();
    let stale = stale.map_or_else(|| held(a_begin), value);
    let newer = held(b_end);
    let replaced = match ops[a_begin as usize].op {
        RegisterOp::Read(_) => "that value",
        _ => &stale,
    };
    let mut reason = vec![
        Piece::text(format!("{newer} had replaced {replaced}")),
        Piece::text("the "),
        Piece::Operation(b_end),
        Piece::text(" finished before the "),
        Piece::Operation(a_begin),
        Piece::text(format!(" began. {newer} is newer than {stale}, because ")),
    ];
    match a_end {
        None => reason.push(Piece::text(format!(
            "{stale} is the initial value, or derives from it by compare-and-set"
        ))),
        Some(a_end) => reason.extend([
            Piece::text("the "),
            Piece::Operation(b_begin),
            Piece::text(" began after the "),
            Piece::Operation(a_end),
            Piece::text(" had finished"),
        ]),
    }
    if a_end.is_some_and(|a_end| held(a_end) != stale || held(b_begin) != newer) {
        reason.push(Piece::text(format!(
            ". The first of those two operations counts for {newer} and the second for {stale}, \
             because no write can come between a value and the compare-and-set that replaced it"
        )));
    }
    let source = |op: u32| {
        let found = ops[op as usize].op.found()?;
        (0..)
            .zip(ops)
            .find(|(_, op)| op.op.written() == Some(found))
            .map(|(at, _)| at)
    };
    let newer_write = source(b_end).filter(|_| ops[b_end as usize].op.written().is_none());
    let mut story: Vec<u32> = [source(a_begin), a_end, newer_write, Some(b_begin)]
        .into_iter()
        .flatten()
        .filter(|op| ![b_end, a_begin].contains(op))
        .collect();
    story.sort_unstable();
    story.dedup();
    story.extend([b_end, a_begin]);
    Contradiction {
        about: a_begin,
        story,
        fault: STALE,
        reason,
    }
}
