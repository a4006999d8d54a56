//! Terminal output of `faultbench selftest`: one line per case, then a summary.

use std::fmt::Write;

use super::gate::surprises;
use super::style::{BAD, DIM, DOUBT, GOOD};
use super::text::word;
use crate::series::gate::expect::VALID;
use crate::series::gate::summary::GateEvent;
use crate::series::gate::summary::{CaseOutcome, Summary};
use crate::text::names::counted;
use crate::verdict::Exit;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum CaseResult {
    /// The bug was detected in the required number of runs.
    Caught,
    Missed,
    /// All runs of a correct store were valid.
    Passed,
    /// A violation was reported for a correct store.
    FalseAlarm,
    /// The case was cut short, or a run had some other unexpected result.
    Undecided,
}

impl CaseResult {
    fn of(case: &CaseOutcome) -> CaseResult {
        let surprises = case.runs.iter().filter_map(|run| run.surprise.as_ref());
        let worst = surprises.map(|surprise| surprise.exit_code).min();
        let is_correct = case.expected == VALID;
        match worst {
            Some(code) if is_correct && code == Exit::Safety.code() => CaseResult::FalseAlarm,
            Some(_) => CaseResult::Undecided,
            None if case.cut_short => CaseResult::Undecided,
            None if case.missing.is_some() => CaseResult::Missed,
            None if is_correct => CaseResult::Passed,
            None => CaseResult::Caught,
        }
    }

    fn word(self) -> String {
        let (style, word) = match self {
            CaseResult::Caught => (GOOD, "caught"),
            CaseResult::Missed => (BAD, "MISSED"),
            CaseResult::Passed => (GOOD, "passed"),
            CaseResult::FalseAlarm => (BAD, "FALSE ALARM"),
            CaseResult::Undecided => (DOUBT, "undecided"),
        };
        format!("{style}{word}{style:#}")
    }
}

/// The progress line for a finished case: result, seeds and duration.
pub fn ended(ended: &GateEvent<'_>) -> Option<String> {
    let GateEvent::Case(case) = ended else {
        return None;
    };
    let expected = match case.expected.as_str() {
        VALID => String::new(),
        anomalies => format!(": {anomalies}"),
    };
    Some(format!(
        "{} {}{expected}  {DIM}{}, {:.0} s{DIM:#}",
        CaseResult::of(case).word(),
        case.name,
        seeds(case),
        case.seconds()
    ))
}

/// Formats `seed 7`, `seeds 1-20` or `seeds 1-20, missed with 3 9`.
fn seeds(case: &CaseOutcome) -> String {
    let all: Vec<u64> = case.runs.iter().map(|run| run.record.seed).collect();
    let range = match all[..] {
        [] => return "no seed".to_owned(),
        [only] => return format!("seed {only}"),
        [first, .., last] => format!("seeds {first}-{last}"),
    };
    let silent = case.runs.iter().map(|run| &run.record);
    let silent = silent.filter(|run| case.missing.is_some() && run.exit() == Exit::Valid);
    let silent: Vec<String> = silent.map(|run| run.seed.to_string()).collect();
    if silent.is_empty() {
        range
    } else {
        format!("{range}, missed with {}", silent.join(" "))
    }
}

/// The totals, followed by details of each unexpected result.
pub fn summary(summary: &Summary) -> String {
    let outcomes: Vec<CaseResult> = summary.cases.iter().map(CaseResult::of).collect();
    let count = |outcome| outcomes.iter().filter(|other| **other == outcome).count();
    let seconds: f64 = summary.cases.iter().map(CaseOutcome::seconds).sum();
    let mut out = format!("{}: ", word(summary.exit()));
    let _ = write!(
        out,
        "bugs: {} caught, {} missed; correct stores: {} passed, {} failed; {} undecided",
        count(CaseResult::Caught),
        count(CaseResult::Missed),
        count(CaseResult::Passed),
        count(CaseResult::FalseAlarm),
        count(CaseResult::Undecided)
    );
    let _ = writeln!(out, "; {seconds:.0} s");
    if !summary.complete() {
        let left = counted(summary.planned - summary.ended(), "run");
        let _ = writeln!(out, "stopped with {left} left; continue with --resume");
    }
    let wrong = summary.cases.iter();
    for case in wrong.filter(|case| case.surprises().next().is_some()) {
        let _ = writeln!(out, "\n  {} {}", CaseResult::of(case).word(), case.name);
        surprises(&mut out, case);
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::series::gate::summary::tests;

    #[test]
    fn reports_missed_bugs_and_false_alarms() {
        let gate = tests::summary();
        let outcomes: Vec<CaseResult> = gate.cases.iter().map(CaseResult::of).collect();
        assert_eq!(outcomes, [CaseResult::FalseAlarm, CaseResult::Missed]);
        let text = anstream::adapter::strip_str(&summary(&gate)).to_string();
        let counts = "bugs: 0 caught, 1 missed; correct stores: 0 passed, 1 failed; 0 undecided";
        assert!(text.contains(counts), "{text}");
        assert!(text.contains("again         faultbench run "), "{text}");
        let line = ended(&GateEvent::Case(&gate.cases[1])).unwrap();
        let line = anstream::adapter::strip_str(&line).to_string();
        assert_eq!(line, "MISSED raft bank: wrong-total  seed 1, 2 s");
    }
}
