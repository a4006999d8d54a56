//! One failing run of a shrunk plan: every call with its answer, between the faults.

use faultbench_checkers::history::events::{HARNESS, Phase};
use faultbench_checkers::registry::Words;
use faultbench_checkers::{Op, OpType, Process, Value};

use crate::explanation::Explanation;
use crate::explanation::operations::{self, Operation};

/// Calls shown besides those of the finding; the plan file has all.
pub const CALLS_MAX: usize = 60;

/// Adds the faults and the other planned calls of a run to the operations of its finding.
pub fn of(mut finding: Explanation, history: Vec<Op>) -> Explanation {
    let starts = |op: &Op, phase: Phase| {
        op.process == Process::Named(HARNESS.into()) && field(op, "phase") == Some(phase.name())
    };
    let planned = history
        .iter()
        .skip_while(|op| !starts(op, Phase::Load))
        .take_while(|op| !starts(op, Phase::Heal))
        .filter(|op| op.kind == OpType::Invoke)
        .map(|op| op.index)
        .take(CALLS_MAX)
        .collect();
    let rows = &mut finding.operations;
    rows.extend(history.iter().filter_map(fault));
    rows.extend(operations::find(
        history.into_iter(),
        &Words::default(),
        planned,
    ));
    // The sort is stable, so the finding's marked copy of an operation is the one that stays.
    // The marked copy may have folded steps, so take all steps from the other copy.
    rows.sort_by_key(|row| row.indices);
    rows.dedup_by(|copy, kept| {
        if copy.indices == kept.indices {
            kept.steps.clone_from(&copy.steps);
        }
        copy.indices == kept.indices
    });
    finding
}

fn fault(op: &Op) -> Option<Operation> {
    let event = match field(op, "event").filter(|_| op.process == Process::NEMESIS)? {
        "begin" => "begins",
        "end" => "ends",
        other => other,
    };
    Some(Operation {
        indices: [op.index; 2],
        begin_ns: op.time,
        process: "fault".to_owned(),
        steps: vec![(field(op, "what")?.to_owned(), event.to_owned())],
        ..Operation::default()
    })
}

fn field<'a>(op: &'a Op, name: &str) -> Option<&'a str> {
    op.value.get(name).and_then(Value::as_name)
}
