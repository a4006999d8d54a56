//! Checks a grow-only set with the [layers] method. A read must be a subset of every larger read.
//!
//! An element must be added after the last read that lacks it and before the first read that
//! contains it. If an element is added several times, only the earliest add must fall in that
//! interval. The others may take effect later. Unobserved elements are added after all reads.

use rustc_hash::FxHashMap;

use crate::check::budget::{Exhausted, Meter};
use crate::history::intern::ValueId;
use crate::history::sorting::sort_by_number;
use crate::linearizable::layers::{self, LAST, Layers};
use crate::linearizable::model::Interval;
use crate::linearizable::models::gaps::{out_of_order, read_out_of_order, unexplained};
use crate::linearizable::models::set::SetOp;
use crate::linearizable::vocabulary::{Contradiction, Direct};

/// Checks a history of adds and reads. Returns `None` if it has any other operation.
pub(super) fn decide(
    ops: &[Interval<SetOp>],
    order: bool,
    meter: &mut Meter<'_>,
) -> Result<Option<Direct>, Exhausted> {
    let grows = |op: &Interval<SetOp>| matches!(op.op, SetOp::Add(_) | SetOp::Read(_));
    if !ops.iter().all(grows) {
        return Ok(None);
    }
    let bytes = size_of::<Interval<Layers>>() + 2 * size_of::<(ValueId, u32)>();
    meter.step((bytes * ops.len()) as u64)?;
    let outcome = match layered(ops, meter)? {
        Err(found) => Err(found),
        Ok(layered) => match layers::contradiction(&layered) {
            Some([late, early]) if matches!(ops[late as usize].op, SetOp::Read(_)) => {
                let reason = "it missed an element that was already in the set; see";
                Err(unexplained(late, &[early], reason))
            }
            Some([late, early]) => {
                // The reads in the layer after an add are the smallest that show it.
                let next = layered[late as usize].op[1] + 1;
                Err(match layered.iter().position(|it| it.op == [next; 2]) {
                    _ if matches!(ops[early as usize].op, SetOp::Read(_)) => unexplained(
                        early,
                        &[late],
                        "it ended before one of its elements was added; see",
                    ),
                    Some(read) => read_out_of_order(read as u32, late, early),
                    None => out_of_order(late, early, "the reads show"),
                })
            }
            None => Ok(order.then(|| layers::order(&layered))),
        },
    };
    Ok(Some(Direct {
        method: "layers",
        outcome,
    }))
}

/// Assigns layers to the operations. Fails if two reads conflict or a read has an invalid element.
fn layered(
    ops: &[Interval<SetOp>],
    meter: &mut Meter<'_>,
) -> Result<Result<Vec<Interval<Layers>>, Contradiction>, Exhausted> {
    let mut reads: Vec<(&[ValueId], u32)> = Vec::new();
    // The earliest add of each element.
    let mut added: FxHashMap<ValueId, u32> = FxHashMap::default();
    for (at, op) in (0..).zip(ops) {
        match &op.op {
            SetOp::Read(shown) => reads.push((shown, at)),
            SetOp::Add(element) => {
                added.entry(*element).or_insert(at);
            }
            _ => {}
        }
    }
    sort_by_number(&mut reads, |(shown, _)| shown.len() as u64);
    let mut layers = vec![[0, LAST]; ops.len()];
    let mut first_shown: FxHashMap<ValueId, u32> = FxHashMap::default();
    let mut before: (&[ValueId], u32) = (&[], u32::MAX);
    let mut layer = 0;
    for (shown, at) in reads {
        if shown.windows(2).any(|pair| pair[0] == pair[1]) {
            return Ok(Err(unexplained(at, &[], "it returned an element twice")));
        }
        let mut earlier = before.0.iter().peekable();
        let is_new = shown.len() > before.0.len();
        // One layer for adding the new elements, and one for the reads that return them.
        layer += if is_new { 2 } else { 0 };
        for element in shown {
            meter.step(0)?;
            if earlier.next_if_eq(&element).is_some() {
                continue;
            }
            if !added.contains_key(element) {
                let reason = "it returned an element that was never added";
                return Ok(Err(unexplained(at, &[], reason)));
            }
            first_shown.insert(*element, layer - 1);
        }
        if earlier.next().is_some() {
            let reason = "its result is neither a subset nor a superset of";
            return Ok(Err(unexplained(at, &[before.1], reason)));
        }
        layers[at as usize] = [layer; 2];
        before = (shown, at);
    }
    for (at, op) in (0..).zip(ops) {
        if let SetOp::Add(element) = &op.op {
            let first = first_shown.get(element).copied();
            let is_first = added.get(element) == Some(&at);
            layers[at as usize] = match first {
                Some(first) if is_first => [first; 2],
                Some(first) => [first, LAST],
                None => [layer + 1, LAST],
            };
        }
    }
    let layered = ops.iter().zip(layers);
    Ok(Ok(layered.map(|(op, layers)| op.with(layers)).collect()))
}
