//! Marks the final reads in a history, so that the checkers require only eventual consistency.

use std::cmp::Reverse;
use std::fs;

use faultbench_checkers::formats::json_lines;
use faultbench_checkers::history::events::{Phase, Timeline};
use faultbench_checkers::{Op, OpType};
use faultbench_workloads::maelstrom::Kind;

use crate::verdict::run_dir::{RunDir, cannot_write};

pub fn mark(dir: &RunDir, kind: Kind) -> Result<(), String> {
    if !kind.converges() || kind == Kind::Kafka {
        return Ok(());
    }
    let mut history = dir.read_history()?;
    let mut timeline = Timeline::default();
    let phase = history.iter().position(|op| {
        timeline.push(op);
        matches!(timeline.phases().last(), Some((Phase::FinalReads, _)))
    });
    let Some(reads) = phase.map(|at| &mut history[at + 1..]) else {
        return Ok(());
    };
    reads.iter_mut().for_each(|op| op.is_final = true);
    put_smallest_set_last(reads);
    let mut bytes = Vec::new();
    history
        .iter()
        .for_each(|op| json_lines::write(op, &mut bytes));
    let new = dir.history().with_extension("new");
    fs::write(&new, bytes)
        .and_then(|()| fs::rename(&new, dir.history()))
        .map_err(|error| cannot_write(&new, &error))
}

/// Every node must end up with every element. However, the set checker reports an element as lost
/// only if the last read misses it. So we move the read with the fewest elements to the end.
/// Reordering is safe, because all final reads are sent at the same instant.
fn put_smallest_set_last(reads: &mut [Op]) {
    let count = reads
        .iter()
        .take_while(|op| op.kind == OpType::Invoke && op.time == reads[0].time)
        .count();
    let (invocations, rest) = reads.split_at_mut(count);
    let first = invocations.first().map_or(0, |op| op.index);
    invocations.sort_by_key(|invocation| {
        let completion = rest.iter().find(|op| op.process == invocation.process);
        Reverse(
            completion
                .and_then(|op| op.value.as_items())
                .map(<[_]>::len),
        )
    });
    (first..)
        .zip(invocations)
        .for_each(|(index, op)| op.index = index);
}
