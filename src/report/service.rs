//! Summarizes availability and latency, overall and per fault.

use std::cmp::Reverse;

use faultbench_checkers::check::suite::Prefix;
use faultbench_checkers::history::sorting::sort_few;
use faultbench_checkers::statistics::availability::Availability;
use faultbench_checkers::statistics::{FunctionStatistics, Statistics};

use super::outage;
use super::style::DIM;
use crate::runner::faults::FaultRecord;
use crate::verdict::results::Results;

/// The maximum number of faults to list unless `-v` is given. Faults during the finding's wrong
/// answer come first, then faults with no observed effect, then faults with the longest outages.
const FAULTS_SHOWN: usize = 8;

/// Of more functions than this, only the slowest few have their latency shown.
const FUNCTIONS_MAX: usize = 12;
const SLOWEST_SHOWN: usize = 3;

/// One line on availability and latency, followed by staleness statistics.
pub fn lines(statistics: &Statistics) -> Vec<String> {
    let all = &statistics.overall.availability;
    let mut text = match (all.invoked, all.client_ns) {
        (0, _) => "no requests".to_owned(),
        (invoked, _) if all.is_lower_bound => format!("all {invoked} operations served"),
        (invoked, 0) => format!("{} of {invoked} operations served", all.served),
        (invoked, _) => format!(
            "served {} of the time; the rest went to operations that failed or timed out \
             ({} of {invoked})",
            percent(all),
            invoked - all.served
        ),
    };
    let mut functions = Vec::from_iter(&statistics.overall.functions);
    let mut which = String::new();
    if functions.len() > FUNCTIONS_MAX {
        which = format!(" of the slowest among {} functions", functions.len());
        sort_few(&mut functions, |it| {
            Reverse(it.latency.as_ref().map(|it| it.p99))
        });
        functions.truncate(SLOWEST_SHOWN);
    }
    let p99 = functions.into_iter().filter_map(|function| {
        let ns = function.latency.as_ref()?.p99;
        Some(format!("{} {:.1} ms", function.f, ns as f64 / 1e6))
    });
    let p99: Vec<String> = p99.collect();
    if !p99.is_empty() {
        text += &format!("; p99 latency{which}: {}", p99.join(", "));
    }
    let mut lines = vec![text];
    if let Some(staleness) = &statistics.staleness {
        if staleness.overall.stale > 0 {
            lines.push(staleness.overall.text());
        }
        if staleness.convergence.diverged > 0 {
            lines.push(staleness.convergence.text());
        }
    }
    lines
}

/// The share that was served. It is never rounded up to 100 %.
pub fn percent(of: &Availability) -> String {
    let most = if of.is_lower_bound { 100.0 } else { 99.9 };
    format!("{:.1} %", (100.0 * of.share()).min(most))
}

/// How often each test command of a suite passed.
pub fn commands(statistics: &Statistics) -> Vec<String> {
    let commands = statistics.overall.functions.iter();
    let commands = commands.filter(|it| Prefix::of(&it.f).is_some());
    let line = |it: &FunctionStatistics| format!("{}: {} of {} passed", it.f, it.ok, it.invoked);
    commands.map(line).collect()
}

/// Returns a label and a line for each listed fault. The line shows the fault's interval, nodes and
/// longest outage. If `all` is set, every fault is listed, along with its observed effect.
pub fn faults(results: &Results, all: bool) -> Vec<(String, String)> {
    let mut shown: Vec<&FaultRecord> = results.faults.iter().collect();
    if !all && shown.len() > FAULTS_SHOWN {
        sort_few(&mut shown, |fault| {
            let in_finding = overlaps_wrong_answer(results, fault);
            Reverse((in_finding, !fault.observed(), outage_ns(results, fault)))
        });
        shown.truncate(FAULTS_SHOWN);
        sort_few(&mut shown, |fault| fault.id);
    }
    // A fault with a trigger may come after faults that were planned for later.
    if shown.iter().any(|fault| fault.when.is_some()) {
        sort_few(&mut shown, |fault| (!fault.was_injected(), fault.begin_ns));
    }
    let line = |fault: &&FaultRecord| {
        let name = format!("fault {}", fault.id);
        (name, line(results, fault, all))
    };
    let mut lines: Vec<(String, String)> = shown.iter().map(line).collect();
    let more = results.faults.len() - shown.len();
    if more > 0 {
        let text = format!("… and {more} more faults; -v shows all");
        lines.push((String::new(), text));
    }
    lines
}

fn line(results: &Results, fault: &FaultRecord, all: bool) -> String {
    let seconds = |ns: i64| ns as f64 / 1e9;
    let window = match (fault.begin_ns, fault.end_ns) {
        (Some(begin), Some(end)) => format!("{:6.2}–{:5.2} s", seconds(begin), seconds(end)),
        _ if fault.was_injected() => "before the load".to_owned(),
        _ => "not injected".to_owned(),
    };
    let mut text = format!("{window}  {}", fault.what);
    if let Some((statistics, at)) = measured(results, fault) {
        let outages = &statistics.outages[at];
        text += &format!("; longest outage {}", outage::longest(outages));
        if let Some((before, after)) = statistics.takeover(at)
            // Skip this if the fault's description shows that `after` was already the leader.
            && !fault.what.contains(&format!("the leader ({after})"))
        {
            text += &format!("; {after} took over from {before}");
        }
    }
    // Always report when a fault had no observed effect.
    if all || !fault.observed() {
        text += &format!("  {DIM}{}{DIM:#}", fault.evidence.reason());
    }
    text
}

fn overlaps_wrong_answer(results: &Results, fault: &FaultRecord) -> bool {
    let first = results.explanations.iter().take(1);
    let mut calls = first.flat_map(|finding| &finding.operations);
    calls.any(|op| op.wrong && fault.begin_ns <= op.end_ns && op.begin_ns <= fault.end_ns)
}

fn outage_ns(results: &Results, fault: &FaultRecord) -> u64 {
    let longest = measured(results, fault).and_then(|(statistics, at)| statistics.outages[at].all);
    longest.map_or(0, |outage| outage.ns())
}

/// The position of a fault in the statistics, if they measure the service.
fn measured<'a>(results: &'a Results, fault: &FaultRecord) -> Option<(&'a Statistics, usize)> {
    let statistics = results.statistics.as_ref();
    let statistics = statistics.filter(|_| results.setting.evidence().measures_service)?;
    let mut windows = statistics.windows.iter();
    let at = windows.position(|window| window.fault == u64::from(fault.id))?;
    Some((statistics, at))
}
