//! Maps the operations of each finding to timeline bars.

use std::collections::BTreeMap;

use faultbench_checkers::check::report::{Finding, Report};
use serde_json::Value as Json;

use super::picture::{Bar, Failure};
use super::texts::clipped;
use super::totals::Totals;
use crate::report::diagram::cycle::Cycle;

/// The maximum length of a finding's text, which may quote a large value.
pub const STORY_CHARS_MAX: usize = 2000;
/// The maximum number of operations shown per finding.
pub const FAILURE_OPS_MAX: usize = 64;
const STATES_MAX: usize = 32;
const STATE_CHARS_MAX: usize = 100;

/// Creates one [`Failure`] per finding, in report order.
pub fn of(report: &Report, bars: &[Bar]) -> Vec<Failure> {
    let rows = rows(report, bars);
    let failure = |finding: &Finding| failure(finding, &rows);
    report.findings.iter().map(failure).collect()
}

/// Adds every wrong read of a bank to the failure with its anomaly.
pub fn add_wrong_reads(failures: &mut [Failure], totals: &Totals, bars: &[Bar]) {
    for (n, failure) in failures.iter_mut().enumerate() {
        let wrong = totals.wrong_in(n);
        for (row, bar) in (0..).zip(bars) {
            if bar.complete.is_some_and(|it| wrong.contains(&it)) && !failure.ops.contains(&row) {
                failure.alike.push(row);
            }
        }
    }
}

/// The sorted indices of all operations cited by findings.
pub fn named(report: &Report) -> Vec<u64> {
    let findings = report.findings.iter();
    let named = findings.flat_map(|finding| {
        let ops = finding.ops.iter().copied().take(FAILURE_OPS_MAX);
        ops.chain(about(finding)).chain(finding.wrong().pop())
    });
    let mut named: Vec<u64> = named.collect();
    named.sort_unstable();
    named.dedup();
    named
}

/// Finds the bar for each invocation or completion index that a finding cites.
fn rows(report: &Report, bars: &[Bar]) -> BTreeMap<u64, u32> {
    let wanted = named(report);
    let mut rows = BTreeMap::new();
    for (row, bar) in bars.iter().enumerate() {
        for index in [Some(bar.invoke), bar.complete].into_iter().flatten() {
            if wanted.binary_search(&index).is_ok() {
                rows.insert(index, row as u32);
            }
        }
    }
    rows
}

/// The index of the offending operation, if the checker identified one.
fn about(finding: &Finding) -> Option<u64> {
    let operation = &finding.details["operation"];
    let complete = operation["complete"].as_u64();
    complete.or_else(|| operation["invoke"].as_u64())
}

fn failure(finding: &Finding, rows: &BTreeMap<u64, u32>) -> Failure {
    let stuck = about(finding).and_then(|index| rows.get(&index).copied());
    // The search may have stopped at another operation than the one that the finding marks.
    let wrong = Vec::from_iter(
        finding
            .wrong()
            .iter()
            .filter_map(|it| rows.get(it).copied()),
    );
    let about = stuck
        .filter(|it| wrong.is_empty() || wrong.contains(it))
        .or(stuck.and(wrong.first().copied()));
    let mut ops: Vec<u32> = Vec::new();
    let mut beyond = Vec::new();
    for index in finding.ops.iter().take(FAILURE_OPS_MAX) {
        match rows.get(index) {
            Some(row) if ops.contains(row) => {}
            Some(row) => ops.push(*row),
            None => beyond.push(*index),
        }
    }
    for row in about.into_iter().chain(wrong.last().copied()) {
        ops.extend((!ops.contains(&row)).then_some(row));
    }
    let states = finding.details["possible_states"]
        .as_array()
        .filter(|_| about == stuck);
    let state = |state: &Json| match state {
        Json::String(text) => clipped(text, STATE_CHARS_MAX),
        other => clipped(other, STATE_CHARS_MAX),
    };
    Failure {
        anomaly: finding.anomaly.to_owned(),
        story: clipped(&finding.summary, STORY_CHARS_MAX),
        ops,
        alike: Vec::new(),
        about,
        beyond,
        states: states.map_or_else(Vec::new, |states| {
            states.iter().take(STATES_MAX).map(state).collect()
        }),
        diagram: Cycle::of(finding).map(|cycle| cycle.svg()),
    }
}
