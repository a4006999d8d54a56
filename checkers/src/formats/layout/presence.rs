//! Judges the writes that say that their key existed. Only the model `kv` has such an operation,
//! so this also finds those before which every earlier write had been deleted.

use rustc_hash::FxHashMap;

use super::calls::{Call, Calls};
use super::clock::Clock;
use super::data::Data;
use super::table::Row;
use crate::formats::lexicon::{Meaning, Role, Usage};
use crate::history::Value;

/// The start and the end of a call. One of unknown outcome never ends.
type Span = (i128, i128);

#[derive(Default)]
struct Key<'c> {
    writes: Vec<(Span, &'c Call)>,
    deletes: Vec<Span>,
}

fn span(data: &Data, clock: &Clock, call: &Call) -> Option<Span> {
    let fields = (data.table, data.roles);
    let (start, end) = if data.roles.are_events {
        let time = |row: Row| clock.exact(fields, row, Role::Time).unwrap_or(row as i128);
        (time(call.asked()?), call.answered().map(time))
    } else {
        let span = clock.span(fields, call.asked()?).ok()?;
        (span.start, span.end)
    };
    Some((
        start,
        end.filter(|_| call.outcome == Meaning::Ok)
            .unwrap_or(i128::MAX),
    ))
}

/// Whether the model is `kv`, and takes no key that exists for a missing one.
pub(super) fn suits_overwrites(data: &Data, calls: &Calls) -> bool {
    let (map, functions) = (&data.table.map, data.functions);
    let empties_key = |call: &Call| {
        let is_empty = |value: Value| value.is_nil() || value.as_name() == Some("");
        let stored = || data.stored(call).or_else(|| data.argument(call).ok());
        let function = &functions[call.f as usize];
        function.usage != Usage::Reads && !function.removes() && stored().is_none_or(is_empty)
    };
    data.habits.iter().any(|habits| habits.existed.is_some())
        && functions.iter().any(|function| function.removes())
        && !functions.iter().any(|function| function.adds())
        && !map.has_initial_value
        && map.nil.is_empty()
        && !calls.all.iter().any(empties_key)
}

pub(super) fn impossible_writes<'c>(data: &Data, calls: &'c Calls, clock: &Clock) -> Vec<&'c Call> {
    if data.habits.iter().all(|habits| habits.existed.is_none()) {
        return Vec::new();
    }
    let pair = |call: &Call| match data.argument(call).ok()? {
        Value::List(items) if items.len() > 1 => Some(items),
        _ => None,
    };
    let are_keyed = calls.all.iter().all(|call| pair(call).is_some());
    let mut keys = FxHashMap::<String, Key>::default();
    let may_have_effect = |call: &&Call| {
        let is_declined = data.usage(call) == Usage::Swaps
            && call.outcome == Meaning::Ok
            && data
                .result(call, &Value::Nil)
                .is_ok_and(|result| result == Value::Bool(false));
        data.usage(call) != Usage::Reads
            && matches!(call.outcome, Meaning::Ok | Meaning::Info | Meaning::Invoke)
            && !is_declined
    };
    for call in calls.all.iter().filter(may_have_effect) {
        let in_value = || Some(pair(call).filter(|_| are_keyed)?.swap_remove(0));
        let key = data
            .key(call)
            .ok()
            .flatten()
            .or_else(in_value)
            .unwrap_or_default();
        let key = keys.entry(key.identity()).or_default();
        let span = span(data, clock, call).unwrap_or((i128::MIN, i128::MAX));
        if !data.functions[call.f as usize].removes() {
            key.writes.push((span, call));
        } else if span.1 < i128::MAX && data.flag(call) != Some(false) {
            key.deletes.push(span);
        }
    }
    let mut found = Vec::new();
    for Key {
        mut writes,
        mut deletes,
    } in keys.into_values()
    {
        writes.sort_by_key(|(span, _)| *span);
        deletes.sort_by_key(|(_, end)| *end);
        let (mut deletes, mut deleted_before) = (deletes.into_iter().peekable(), i128::MIN);
        // The latest end among the writes that have begun earlier.
        let mut written_until = data.table.map.has_initial_value.then_some(i128::MIN);
        for (at, ((start, end), call)) in writes.iter().enumerate() {
            while let Some((begun, _)) = deletes.next_if(|(_, ended)| ended < start) {
                deleted_before = deleted_before.max(begun);
            }
            let overlaps_next = writes.get(at + 1).is_some_and(|((next, _), _)| next <= end);
            if data.usage(call) == Usage::Writes
                && data.has_found_key(call) == Some(true)
                && written_until < Some(deleted_before)
                && !overlaps_next
            {
                found.push(*call);
            }
            written_until = written_until.max(Some(*end));
        }
    }
    found
}
