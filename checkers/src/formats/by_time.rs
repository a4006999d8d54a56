//! Merges events by their times, for logs of several clients that were joined one after the other.

use rustc_hash::FxHashMap;

use crate::history::{Op, OpType, Process};

/// Sorts events, each with its line, and numbers them anew. Every process keeps its own order.
/// Among equal times, invocations come as early as that order allows.
pub(super) fn sort(events: &mut [(Option<u64>, Op)]) {
    let mut latest: FxHashMap<Process, (i64, u32)> = FxHashMap::default();
    let mut before = i64::MIN;
    let mut keys = Vec::with_capacity(events.len());
    for (_, op) in events.iter() {
        let own = latest.entry(op.process.clone()).or_insert((i64::MIN, 0));
        before = op.time.unwrap_or(before);
        // Within one time, a process's invocations get even steps, and its completions odd ones.
        let first = if before > own.0 { 0 } else { own.1 };
        let is_odd = op.kind != OpType::Invoke;
        *own = (
            before.max(own.0),
            first + u32::from((first % 2 == 1) != is_odd),
        );
        keys.push(*own);
    }
    let mut keys = keys
        .into_iter()
        .zip(0..)
        .collect::<Vec<((i64, u32), u64)>>();
    keys.sort_unstable();
    for (index, (_, at)) in (0..).zip(keys) {
        events[at as usize].1.index = index;
    }
    events.sort_unstable_by_key(|(_, op)| op.index);
}

#[cfg(test)]
mod tests {
    use super::*;
    use OpType::{Invoke, Ok};

    #[test]
    fn ties_overlap_and_each_process_keeps_its_order() {
        let file = [
            (0, Invoke, 1),
            (0, Ok, 5),
            (0, Invoke, 5),
            (0, Ok, 4),
            (1, Invoke, 5),
            (1, Ok, 5),
        ];
        let event = |(line, (process, kind, time)): (u64, (i64, OpType, i64))| {
            let op = Op {
                process: Process::Client(process),
                kind,
                time: Some(time),
                ..Op::default()
            };
            (Some(line), op)
        };
        let mut events: Vec<_> = (0..).zip(file).map(event).collect();
        sort(&mut events);
        let lines: Vec<u64> = events.iter().filter_map(|(line, _)| *line).collect();
        assert_eq!(lines, [0, 4, 1, 5, 2, 3]);
    }
}
