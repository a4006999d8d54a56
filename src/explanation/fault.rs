//! Describes when a finding occurred relative to the faults. The text never claims a cause.

use faultbench_checkers::history::events::FaultWindow;
use faultbench_checkers::statistics::Statistics;

use super::operations::{Operation, cell};
use crate::runner::faults::FaultRecord;

/// The maximum number of faults to name in one sentence.
const FAULTS_MAX: usize = 2;

/// Names the faults that were active during the wrong answers. If no fault was active, names the
/// faults between the operations, or failing that, the most recent earlier fault. Returns `None` if
/// the history lacks faults or timestamps.
pub fn sentence(
    operations: &[Operation],
    statistics: &Statistics,
    records: &[FaultRecord],
) -> Option<String> {
    let windows = &statistics.windows;
    let spans = || operations.iter().filter_map(span);
    let whole = (
        spans().map(|span| span.0).min()?,
        spans().map(|span| span.1).max()?,
    );
    let wrong_during = |window| {
        let is_hit =
            move |op: &&Operation| op.wrong && span(op).is_some_and(|s| overlaps(window, s));
        operations.iter().filter(is_hit)
    };
    let active = windows
        .iter()
        .filter(|window| wrong_during(window).next().is_some());
    if let Some(faults) = list(active.clone()) {
        let cut_off = active.clone().find_map(|window| {
            wrong_during(window).find_map(|op| cut_off(op, window, statistics, records))
        });
        // For a lost write, the time of the write matters, not the time of the read that missed it.
        let time = match operations.iter().rfind(|op| op.wrong) {
            Some(op)
                if op.label.is_none() && op.steps[0].1 == "ok" && Some(op) != operations.last() =>
            {
                format!("at the time of \"{}\"", op.steps[0].0)
            }
            _ => "at the time".to_owned(),
        };
        return Some(match cut_off {
            Some(cut_off) => format!("{cut_off} {time}: {faults}."),
            None => {
                let role = active
                    .into_iter()
                    .find_map(|window| role(window, operations, statistics));
                format!("Fault {time}: {faults}.{}", role.unwrap_or_default())
            }
        });
    }
    let between = windows.iter().filter(|window| overlaps(window, whole));
    for window in between.clone().rev() {
        let mut later = operations
            .iter()
            .filter(|op| op.wrong && op.begin_ns > Some(window.begin));
        if let Some(cut_off) = later.find_map(|op| cut_off(op, window, statistics, records)) {
            return Some(format!("Earlier, {cut_off}: {}.", describe(window)));
        }
    }
    if let Some(faults) = list(between) {
        let time = if operations.len() == 1 { "at the time" } else { "between these operations" };
        return Some(format!("Fault {time}: {faults}."));
    }
    let earlier = windows.iter().filter(|window| window.begin < whole.0);
    match list(earlier.max_by_key(|window| window.end).into_iter()) {
        Some(fault) => Some(format!(
            "No fault was active; the previous fault was {fault}."
        )),
        None => (!windows.is_empty())
            .then(|| "No fault was active: this happened before the first fault began.".to_owned()),
    }
}

/// Says how a node that the fault names is involved, if another node gave the wrong answer.
fn role(window: &FaultWindow, operations: &[Operation], statistics: &Statistics) -> Option<String> {
    let is_named = |node: &str| window.what.split(' ').any(|word| word == node);
    let failed = operations.iter().filter(|op| op.steps[0].1 == "failed");
    if let Some(node) = failed
        .filter_map(|op| op.node.as_deref())
        .find(|node| is_named(node))
    {
        return Some(format!(" The failed call was sent to {node}."));
    }
    let leader = statistics
        .leaders
        .iter()
        .rfind(|leader| leader.since <= window.begin)?;
    is_named(&leader.node).then(|| format!(" {} was the leader when the fault began.", leader.node))
}

fn span(operation: &Operation) -> Option<(i64, i64)> {
    let begin = operation.begin_ns?;
    Some((begin, operation.end_ns.unwrap_or(begin)))
}

fn overlaps(window: &FaultWindow, (begin, end): (i64, i64)) -> bool {
    window.begin <= end && window.end.is_none_or(|healed| begin <= healed)
}

/// Describes how a partition cut the operation's node off from the majority, if it did.
fn cut_off(
    op: &Operation,
    window: &FaultWindow,
    statistics: &Statistics,
    records: &[FaultRecord],
) -> Option<String> {
    let fault = records
        .iter()
        .find(|record| u64::from(record.id) == window.fault)?;
    let then = op.begin_ns?.min(window.end.unwrap_or(i64::MAX));
    let is_minority = |name: &str| {
        fault
            .minority_side
            .iter()
            .any(|node| node.to_string() == name)
    };
    let node = op
        .node
        .as_deref()
        .filter(|node| fault.family == "partition" && is_minority(node))?;
    let leader = statistics
        .leaders
        .iter()
        .rfind(|leader| leader.since <= then);
    Some(match leader.map(|leader| leader.node.as_str()) {
        Some(leader) if leader == node => format!("{node}, the leader, could not reach a majority"),
        Some(leader) if !is_minority(leader) => {
            format!("{node} was cut off from the leader {leader}")
        }
        _ => format!("{node} could not reach a majority of the nodes"),
    })
}

fn list<'a>(mut windows: impl Iterator<Item = &'a FaultWindow>) -> Option<String> {
    let mut names: Vec<String> = windows.by_ref().take(FAULTS_MAX).map(describe).collect();
    match windows.count() {
        0 => {}
        more => names.push(format!("and {more} more")),
    }
    (!names.is_empty()).then(|| names.join("; "))
}

fn describe(window: &FaultWindow) -> String {
    let mut name = cell(&window.what);
    if !name.contains(&window.family) {
        name = format!("{} {name}", cell(&window.family));
    }
    let (name, begin) = (name.trim_end(), window.begin as f64 / 1e9);
    match window.end {
        Some(end) => format!("{name}, {begin:.2}–{:.2} s", end as f64 / 1e9),
        None => format!("{name}, from {begin:.2} s"),
    }
}
