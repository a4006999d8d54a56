//! Checks a log with the [layers] method, if the results reveal the order of its entries.
//!
//! The observed offsets must have no gaps, and each value must be appended only once. Otherwise the
//! general search is used. Unobserved entries are ordered after all observed entries.

use rustc_hash::FxHashMap;

use crate::check::budget::{Exhausted, Meter};
use crate::history::intern::{NIL, ValueId};
use crate::linearizable::layers::{self, LAST, Layers};
use crate::linearizable::model::Interval;
use crate::linearizable::models::gaps::{out_of_order, read_out_of_order, unexplained};
use crate::linearizable::models::log::LogOp;
use crate::linearizable::vocabulary::{Contradiction, Direct};

/// The observed contents of the log.
#[derive(Default)]
struct Known<'a> {
    /// The longest read.
    read: &'a [ValueId],
    /// Values observed beyond the longest read, by offset.
    more: FxHashMap<u32, ValueId>,
    /// The offset of each appended value, if known.
    appended: FxHashMap<ValueId, Option<u32>>,
    /// The number of appended values with an unknown offset.
    unseen: u32,
    /// The first offset whose value has no matching append.
    first_unwritten: u32,
}

/// Checks the operations, or returns `None` if the order of the log is unknown.
pub(super) fn decide(
    ops: &[Interval<LogOp>],
    order: bool,
    meter: &mut Meter<'_>,
) -> Result<Option<Direct>, Exhausted> {
    let bytes = size_of::<Interval<Layers>>() + 2 * size_of::<(ValueId, u32)>();
    meter.step((bytes * ops.len()) as u64)?;
    let Some(known) = Known::of(ops) else {
        return Ok(None);
    };
    let mut layered = Vec::with_capacity(ops.len());
    for (at, op) in (0..).zip(ops) {
        meter.step(0)?;
        let layers = match known.layers(&op.op) {
            Ok(Some(layers)) => layers,
            Ok(None) => return Ok(None),
            Err(reason) => return Ok(Some(direct(Err(unexplained(at, &[], reason))))),
        };
        layered.push(op.with(layers));
    }
    Ok(Some(direct(match layers::contradiction(&layered) {
        Some([late, early]) => Err(blame(ops, late, early)),
        None => Ok(order.then(|| layers::order(&layered))),
    })))
}

/// An append that returns no offset cannot be wrong, so a read that shows it is blamed.
fn blame(ops: &[Interval<LogOp>], late: u32, early: u32) -> Contradiction {
    let shows_it = |at: &u32| match (&ops[late as usize].op, &ops[*at as usize].op) {
        (LogOp::Append(value, None), LogOp::Read(shown)) => shown.contains(value),
        (LogOp::Append(value, None), LogOp::Get(_, shown)) => shown == value,
        _ => false,
    };
    if shows_it(&early) {
        return unexplained(
            early,
            &[late],
            "it ended before one of its elements was appended; see",
        );
    }
    match (0..ops.len() as u32).find(shows_it) {
        Some(read) => read_out_of_order(read, late, early),
        None => out_of_order(late, early, "the log shows"),
    }
}

fn direct(outcome: Result<Option<Vec<u32>>, Contradiction>) -> Direct {
    Direct {
        method: "layers",
        outcome,
    }
}

impl<'a> Known<'a> {
    fn of(ops: &'a [Interval<LogOp>]) -> Option<Known<'a>> {
        let mut known = Known::default();
        for op in ops {
            if let LogOp::Read(shown) = &op.op
                && shown.len() > known.read.len()
            {
                known.read = shown;
            }
        }
        for op in ops {
            let observed = match &op.op {
                LogOp::Append(value, place) => {
                    let is_again = known.appended.insert(*value, None).is_some();
                    // An indefinite append cannot have returned an offset.
                    let is_odd = op.is_indefinite() && place.is_some();
                    if is_again || is_odd || *value == NIL {
                        return None;
                    }
                    place.map(|place| (place, *value))
                }
                LogOp::Get(place, value) => (*value != NIL).then_some((*place, *value)),
                LogOp::Read(_) => None,
            };
            let observed = observed.filter(|(place, _)| *place as usize >= known.read.len());
            if let Some((place, value)) = observed
                && known
                    .more
                    .insert(place, value)
                    .is_some_and(|other| other != value)
            {
                return None;
            }
        }
        let length = known.length();
        let begin = known.read.len() as u32;
        if !(begin..length).all(|place| known.more.contains_key(&place)) {
            return None;
        }
        known.first_unwritten = LAST;
        known.unseen = known.appended.len() as u32;
        for place in 0..length {
            let value = known.at(place)?;
            match known.appended.get_mut(&value) {
                Some(Some(_)) => return None,
                Some(known_place) => {
                    *known_place = Some(place);
                    known.unseen -= 1;
                }
                None => known.first_unwritten = known.first_unwritten.min(place),
            }
        }
        Some(known)
    }

    fn length(&self) -> u32 {
        (self.read.len() + self.more.len()) as u32
    }

    fn at(&self, place: u32) -> Option<ValueId> {
        let read = self.read.get(place as usize).copied();
        read.or_else(|| self.more.get(&place).copied())
    }

    /// Returns the operation's layers, or `None` if unknown. In layer 2n the log has n entries. The
    /// next entry is appended in layer 2n + 1.
    fn layers(&self, op: &LogOp) -> Result<Option<Layers>, &'static str> {
        let length = self.length();
        Ok(Some(match op {
            LogOp::Read(shown) if !self.read.starts_with(shown) => {
                return Err("its result is not a prefix of the longest read");
            }
            LogOp::Read(shown) => {
                if shown.len() > self.first_unwritten as usize {
                    return Err("it returned an element that was never appended");
                }
                [2 * shown.len() as u32; 2]
            }
            LogOp::Get(place, NIL) if *place < length => [0, 2 * place],
            // Nil is always right if the log cannot reach `place` even with all unseen appends.
            LogOp::Get(place, NIL) => {
                if place - length >= self.unseen {
                    [0, LAST]
                } else {
                    return Ok(None);
                }
            }
            LogOp::Get(place, value) => {
                if self.at(*place) != Some(*value) {
                    return Err("a read returned a different element at that position");
                }
                if *place >= self.first_unwritten && !self.appended.contains_key(value) {
                    return Err("it returned an element that was never appended");
                }
                [2 * place + 2, LAST]
            }
            LogOp::Append(value, observed) => {
                let place = self.appended.get(value).copied().flatten();
                match (place, observed) {
                    (place, Some(observed)) if place != Some(*observed) => {
                        return Err("a read returned a different element at that position");
                    }
                    (Some(place), _) => [2 * place + 1; 2],
                    (None, _) => [2 * length + 1, LAST],
                }
            }
        }))
    }
}
