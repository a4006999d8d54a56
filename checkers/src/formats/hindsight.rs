//! Changes to events that depend on later ones, and so need the whole history in memory.

use rustc_hash::FxHashMap;

use super::by_time::Line;
use super::lexicon::{Meaning, Usage};
use super::map::{Map, Rival};
use super::names::may_be_client;
use super::swaps;
use crate::history::{Op, OpType, Process, Value};

/// Returns the other reading, if there is one.
pub(super) fn revise(lines: &mut [Line], map: &Map) -> Option<Rival> {
    let has_matched = !map.current.is_empty() && read_refusals(lines, map);
    if map.finals == Some(true) {
        mark_last_reads(lines);
    }
    let judged = has_matched.then(Rival::of_failed_cas)?;
    match map.failed_cas_informs {
        None => Some(judged),
        // If the key did hold another value, the call has shown a wrong one.
        Some(true) => Some(Rival {
            question: "which value a refused compare-and-set found".to_owned(),
            this: judged.other,
            other: judged.this,
            is_stricter: true,
        }),
        Some(false) => None,
    }
}

fn is_read(op: &Op) -> bool {
    Usage::of(&op.f) == Some(Usage::Reads)
}

/// Marks each client's last read as final, if it began after the last event of any update.
fn mark_last_reads(lines: &mut [Line]) {
    let events = lines.iter_mut().rev().map(|line| &mut line.op);
    let reads = events
        .filter(|op| may_be_client(&op.process))
        .take_while(|op| is_read(op));
    let mut is_marked: FxHashMap<Process, bool> = FxHashMap::default();
    for op in reads.filter(|op| op.kind == OpType::Invoke) {
        op.is_final |= is_marked.insert(op.process.clone(), true).is_none();
    }
}

/// Turns each refused compare-and-set that answers a value into a read of that value. Returns
/// whether one answers the value that it expected. Such a call stays a refusal if those are judged.
/// A call that says that it swapped, although it found another value, contradicts itself.
fn read_refusals(lines: &mut [Line], map: &Map) -> bool {
    let mut has_matched = false;
    let mut ops = lines.iter().map(|line| &line.op);
    let read = ops.find(|op| may_be_client(&op.process) && is_read(op));
    let read = read.map_or("read".into(), |op| op.f.clone());
    let mut open: FxHashMap<Process, usize> = FxHashMap::default();
    for at in 0..lines.len() {
        let op = &lines[at].op;
        if !map.answers_current(&op.f) {
            continue;
        }
        if op.kind == OpType::Invoke {
            open.insert(op.process.clone(), at);
        } else if let Some(asked) = open.remove(&op.process)
            && let Some(Found {
                key,
                value,
                is_expected,
                has_swapped,
            }) = found(&lines[asked].op, op)
        {
            if has_swapped {
                lines[at].op.mark_contradiction(value);
                continue;
            }
            has_matched |= is_expected;
            if is_expected && map.failed_cas_informs == Some(true) {
                (lines[at].op.kind, lines[at].op.error) = (OpType::Fail, None);
                continue;
            }
            for (at, value) in [(asked, Value::Nil), (at, value)] {
                let op = &mut lines[at].op;
                op.f = read.clone();
                op.value = match &key {
                    Some(key) => Value::List(vec![key.clone(), value]),
                    None => value,
                };
            }
            lines[at].op.kind = OpType::Ok;
            lines[at].op.error = None;
        }
    }
    has_matched
}

/// The value that a refused compare-and-set found.
struct Found {
    /// Present if the key is part of the call's value.
    key: Option<Value>,
    value: Value,
    is_expected: bool,
    has_swapped: bool,
}

fn found(asked: &Op, answered: &Op) -> Option<Found> {
    let mut asked = asked.clone();
    swaps::make_pair(&mut asked);
    let (key, old, new) = match asked.value.as_items()? {
        [key, Value::List(pair)] if pair.len() == 2 && asked.key.is_none() => {
            (Some(key), &pair[0], &pair[1])
        }
        [key, old, new] => (Some(key), old, new),
        [old, new] => (None, old, new),
        _ => return None,
    };
    let value = match answered.value.as_items() {
        Some([same, value]) if Some(same) == key => value,
        _ => &answered.value,
    };
    let value = match value.as_items() {
        // Some clients put what they found in the place of what they expected.
        Some([found, same]) if same == new && found != old => found,
        _ => value,
    };
    let says_so = swaps::is_refusal(value);
    let has_swapped = answered.kind == OpType::Ok && swaps::is_success(value);
    let inside = swaps::found_in(value).filter(|_| swaps::arguments(value).is_none());
    let value = inside.unwrap_or(value);
    let is_refused = match answered.kind {
        OpType::Fail => true,
        OpType::Ok => says_so || value != old && value != new,
        OpType::Invoke | OpType::Info => false,
    };
    // Anything else is an echo, a flag or the text of an error.
    let is_like = |other: &Value| match (value, other) {
        (Value::Int(_), Value::Int(_)) => true,
        (Value::Nil, _) => inside.is_some(),
        (Value::Str(text), Value::Str(_)) => Meaning::of(text).is_none(),
        _ => false,
    };
    (is_refused && (is_like(old) || is_like(new))).then(|| Found {
        key: key.cloned(),
        value: value.clone(),
        is_expected: value == old,
        has_swapped,
    })
}
