//! Builds an example from a failing run of a shrunk plan: a list of its calls, answers and faults.

use faultbench_checkers::check::report::Finding;
use faultbench_checkers::history::events::{HARNESS, Phase};
use faultbench_checkers::history::sorting::sort_few;
use faultbench_checkers::registry::Words;
use faultbench_checkers::{Op, OpType, Process, Value};
use faultbench_workloads::grammar::Group;

use crate::verdict::explanation::Explanation;
use crate::verdict::explanation::operations::{self, Operation};
use crate::verdict::requests::Requests;
use crate::verdict::results::Results;

/// The maximum number of calls to show in addition to the finding's calls.
pub const CALLS_MAX: usize = 60;
/// Stands in the place of the process in the row of a fault.
pub(crate) const FAULT_ROW: &str = "fault";

/// Adds the run's faults and remaining planned calls to the operations that a finding lists.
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
    // An operation may have two rows: one from the finding and one from the history. The sort is
    // stable, so deduplication keeps the finding's row. That row may abbreviate a transaction's
    // steps, so copy the full steps into it.
    sort_few(rows, |row| row.indices);
    rows.dedup_by(|copy, kept| {
        if copy.indices == kept.indices {
            kept.steps.clone_from(&copy.steps);
        }
        copy.indices == kept.indices
    });
    finding
}

/// The requests of a plan that was shrunk to one key group. Only such a plan has bursts.
pub(super) fn requests(
    results: &Results,
    finding: Option<&Finding>,
    history: &[Op],
) -> Option<Requests> {
    let setting = &results.setting;
    setting.grammar().filter(|_| !setting.bursts.is_empty())?;
    let end_ns = finding.and_then(|it| it.time);
    let until = history
        .iter()
        .take_while(|it| end_ns.is_none() || it.time <= end_ns)
        .count();
    let settings = setting
        .options
        .iter()
        .map(|(name, value)| format!("{name}={value}"));
    Some(Requests {
        settings: settings.collect(),
        ..Requests::of_group(&history[..until], Group(1), finding, results.restarted_ns)
    })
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
        process: FAULT_ROW.to_owned(),
        steps: vec![(field(op, "what")?.to_owned(), event.to_owned())],
        ..Operation::default()
    })
}

fn field<'a>(op: &'a Op, name: &str) -> Option<&'a str> {
    op.value.get(name).and_then(Value::as_name)
}
