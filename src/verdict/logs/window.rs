//! Where in a run a failure lies, and how far back its cause may be.

use faultbench_checkers::check::report::Finding;
use faultbench_checkers::history::events::Phase;
use faultbench_checkers::statistics::AFTERMATH_NS;

use super::Span;
use crate::verdict::Exit;
use crate::verdict::explanation::Explanation;
use crate::verdict::results::Results;

/// A window begins at least this long before its finding, and ends this long after it.
const BEFORE_NS: i64 = 1_000_000_000;
const AFTER_NS: i64 = 100_000_000;

/// The part of a run in which to look for the cause of one failure.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Window {
    pub span: Span,
    /// The nodes that the failure names.
    pub nodes: Vec<String>,
}

/// From the first to the last event of a finding. `None` if it has no times.
pub fn span_of(finding: &Finding, explanation: &Explanation) -> Option<Span> {
    let operations = explanation.operations.iter();
    let times = operations.flat_map(|op| [op.begin_ns, op.end_ns]);
    let times = times.chain([finding.time]).flatten();
    Some(times.clone().min()?..=times.max()?)
}

/// A fault with its aftermath. A fault without an end never healed.
pub fn disturbed(begin_ns: i64, end_ns: Option<i64>) -> Span {
    begin_ns..=end_ns.map_or(i64::MAX, |end| end.saturating_add(AFTERMATH_NS))
}

/// The [`disturbed`] span of each injected fault.
pub fn faults(results: &Results) -> Vec<Span> {
    let windows = results.statistics.iter().flat_map(|it| &it.windows);
    windows.map(|it| disturbed(it.begin, it.end)).collect()
}

/// The window of each finding. A run that failed only in liveness has one window.
pub fn of_failures(results: &Results) -> Vec<Window> {
    let faults = faults(results);
    let phases = results.statistics.iter().flat_map(|it| &it.phases);
    let mut loads = phases.filter(|phase| phase.name == Phase::Load.name());
    let load = loads.find_map(|phase| phase.begin).unwrap_or(0);
    // Without operations, nothing says how long the failure had gone unnoticed.
    let first_fault = faults.iter().map(|it| *it.start()).min().unwrap_or(load);
    let topology = results.setting.topology();
    let named = |text: &str| {
        let words = Vec::from_iter(text.split(|c: char| !c.is_alphanumeric() && !"-_".contains(c)));
        let names = topology.nodes().map(|node| topology.name(node));
        Vec::from_iter(names.filter(|name| words.contains(&name.as_str())))
    };
    let findings = results.report.as_ref().map_or(&[][..], |it| &it.findings);
    let of_finding = |(finding, explanation): (&Finding, Explanation)| {
        let (begin, end) = span_of(finding, &explanation).map_or((0, i64::MAX), Span::into_inner);
        let begin = match explanation.operations[..] {
            [] if first_fault < begin => first_fault,
            [] => load.min(begin),
            _ => reach_back(begin, load, &faults),
        };
        Window {
            span: begin..=end.saturating_add(AFTER_NS),
            nodes: named(&explanation.title),
        }
    };
    let all = Explanation::of_each(findings, &results.explanations);
    let mut windows = Vec::from_iter(all.map(of_finding));
    if windows.is_empty() && results.verdict.exit() == Exit::Liveness {
        let problem = results.verdict.liveness.problems.first();
        windows.push(Window {
            span: first_fault..=i64::MAX,
            nodes: named(problem.and_then(|it| it.lines().next()).unwrap_or_default()),
        });
    }
    windows
}

/// Goes back from `time` to the beginning of the last fault, and of any other that still mattered.
fn reach_back(time: i64, load: i64, faults: &[Span]) -> i64 {
    let begins = faults.iter().map(|fault| *fault.start());
    let last = begins.filter(|begin| *begin <= time).max();
    let active = faults.iter().filter(|fault| fault.contains(&time));
    let begins = active.map(|fault| *fault.start()).chain(last);
    begins.fold(time.saturating_sub(BEFORE_NS).max(load.min(time)), i64::min)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_window_reaches_back_to_the_faults_before_it() {
        const S: i64 = 1_000_000_000;
        let faults = [(10, 11), (20, 40), (30, 31)].map(|(a, b)| disturbed(a * S, Some(b * S)));
        let from = |time| reach_back(time * S, 2 * S, &faults) / S;
        assert_eq!([2, 5, 10, 18, 35, 50].map(from), [2, 4, 9, 10, 20, 30]);
    }
}
