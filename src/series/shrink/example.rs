//! Builds an example from a failing run of a shrunk plan: a list of its calls, answers and faults.

use faultbench_checkers::check::report::{Finding, Report, Validity};
use faultbench_checkers::history::events::{HARNESS, Phase};
use faultbench_checkers::history::sorting::sort_few;
use faultbench_checkers::registry::Words;
use faultbench_checkers::{Op, OpType, Process, Value};
use faultbench_workloads::grammar::Group;

use super::label::{liveness_failure, not_live};
#[cfg(can_run)]
use crate::backend::lifecycle::Judged;
use crate::verdict::Symptom;
use crate::verdict::explanation::operations::{self, Operation};
use crate::verdict::explanation::{Context, Explanation, clients_choose_nodes};
use crate::verdict::requests::Requests;
use crate::verdict::results::Results;

/// The maximum number of calls to show in addition to the finding's calls.
pub const CALLS_MAX: usize = 60;
/// Stands in the place of the process in the row of a fault.
pub(crate) const FAULT_ROW: &str = "fault";

#[cfg(can_run)]
pub(crate) fn violated(run: &Judged) -> Option<&Report> {
    let report = run.results.report.as_ref();
    report.filter(|report| report.validity == Validity::Invalid)
}

/// The run's finding of a wanted symptom, with the answer to each call; `None` if it has none.
#[cfg(can_run)]
pub(crate) fn of_run(
    run: &Judged,
    is_wanted: &dyn Fn(&Symptom, &Results) -> bool,
) -> Option<Explanation> {
    let results = &run.results;
    let history = || {
        Some(Vec::from_iter(
            run.history_reader().ok()?.map_while(Result::ok),
        ))
    };
    let spelled = |history: Vec<_>| {
        let spelling = results.setting.spelling();
        Vec::from_iter(history.into_iter().map(|it| spelling.op(it)))
    };
    if let Some(symptom) = results
        .symptoms
        .iter()
        .find(|it| it.is_of_liveness() && is_wanted(it, results))
    {
        let problems = &results.verdict.liveness.problems;
        let history = spelled(history().unwrap_or_default());
        // Without a reason or a fault, a failed first start may only mean too few nodes.
        let is_telling =
            symptom.detail().is_some() || results.faults.iter().any(|it| it.observed());
        let at_start = || {
            problems
                .first()
                .filter(|_| is_telling)
                .map(|it| not_live(it))
        };
        let mut failure = liveness_failure(problems, &history).or_else(at_start)?;
        failure.requests = requests(results, None, &history);
        return Some(of(failure, history));
    }
    let report = violated(run)?;
    let mut symptoms = report.findings.iter().map(Symptom::of_finding);
    let at = symptoms.position(|it| is_wanted(&it, results))?;
    let history = history().unwrap_or_default();
    let findings = match run.dir() {
        Some(_) => results.explanations.clone(),
        // Findings are explained only when a run is saved.
        None => Context {
            words: &Words::default(),
            statistics: results.statistics.as_ref()?,
            faults: &results.faults,
            topology: results.setting.topology(),
            restarted_ns: results.restarted_ns,
            clients_choose_nodes: clients_choose_nodes(&results.setting),
        }
        .explain(&report.findings, history.iter().cloned()),
    };
    let mut finding = findings.into_iter().nth(at).unwrap_or_default();
    finding.requests = requests(results, report.findings.get(at), &history).or(finding.requests);
    Some(of(finding, spelled(history)))
}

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
fn requests(results: &Results, finding: Option<&Finding>, history: &[Op]) -> Option<Requests> {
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
