//! The self-test on the terminal: a line for each bug and each right store, and what went wrong at
//! the end.

use std::fmt::Write;

use super::gate::surprises;
use super::style::{BAD, DIM, DOUBT, GOOD};
use super::text::word;
use crate::gate::conduct::GateEvent;
use crate::gate::expect::VALID;
use crate::gate::summary::{CaseOutcome, Summary};
use crate::verdict::Exit;

/// What became of a case.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Outcome {
    /// The bug was seen in every run there should be.
    Caught,
    /// A store with a bug was taken for a right one.
    Missed,
    /// A right store was found right.
    Passed,
    /// A right store was accused.
    FalseAlarm,
    /// A run proves neither.
    Undecided,
}

impl Outcome {
    fn of(case: &CaseOutcome) -> Outcome {
        let surprises = case.runs.iter().filter_map(|run| run.surprise.as_ref());
        let worst = surprises.map(|surprise| surprise.exit_code).min();
        let is_right = case.expected == VALID;
        match worst {
            Some(code) if is_right && code == Exit::Safety.code() => Outcome::FalseAlarm,
            Some(_) => Outcome::Undecided,
            None if case.cut_short => Outcome::Undecided,
            None if case.missing.is_some() => Outcome::Missed,
            None if is_right => Outcome::Passed,
            None => Outcome::Caught,
        }
    }

    fn word(self) -> String {
        let (style, word) = match self {
            Outcome::Caught => (GOOD, "caught"),
            Outcome::Missed => (BAD, "MISSED"),
            Outcome::Passed => (GOOD, "passed"),
            Outcome::FalseAlarm => (BAD, "FALSE ALARM"),
            Outcome::Undecided => (DOUBT, "undecided"),
        };
        format!("{style}{word}{style:#}")
    }
}

/// Of each case that ended: what became of it, with which seeds, in how many seconds.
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
        Outcome::of(case).word(),
        case.name,
        seeds(case),
        case.seconds()
    ))
}

/// `seed 7`, `seeds 1-20`, or, where a bug did not show with all, `seeds 1-20 but for 3 9`.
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
    match silent.is_empty() {
        true => range,
        false => format!("{range} but for {}", silent.join(" ")),
    }
}

/// How it ended, and what can be done about what went wrong.
pub fn summary(summary: &Summary) -> String {
    let outcomes: Vec<Outcome> = summary.cases.iter().map(Outcome::of).collect();
    let count = |outcome| outcomes.iter().filter(|other| **other == outcome).count();
    let seconds: f64 = summary.cases.iter().map(CaseOutcome::seconds).sum();
    let mut out = format!("{}: ", word(summary.exit()));
    let _ = write!(
        out,
        "bugs: {} caught, {} missed; right stores: {} passed, {} accused; {} undecided",
        count(Outcome::Caught),
        count(Outcome::Missed),
        count(Outcome::Passed),
        count(Outcome::FalseAlarm),
        count(Outcome::Undecided)
    );
    let _ = writeln!(out, "; {seconds:.0} s");
    if !summary.complete() {
        let left = summary.planned - summary.ended();
        let _ = writeln!(out, "stopped before {left} more runs; --resume goes on");
    }
    let wrong = summary.cases.iter();
    for case in wrong.filter(|case| case.surprises().next().is_some()) {
        let _ = writeln!(out, "\n  {} {}", Outcome::of(case).word(), case.name);
        surprises(&mut out, case);
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::gate::summary::tests;

    #[test]
    fn a_wrong_store_that_seems_right_is_missed_and_a_right_one_accused_an_alarm() {
        let gate = tests::summary();
        let outcomes: Vec<Outcome> = gate.cases.iter().map(Outcome::of).collect();
        assert_eq!(outcomes, [Outcome::FalseAlarm, Outcome::Missed]);
        let text = anstream::adapter::strip_str(&summary(&gate)).to_string();
        let counts = "bugs: 0 caught, 1 missed; right stores: 0 passed, 1 accused; 0 undecided";
        assert!(text.contains(counts), "{text}");
        assert!(text.contains("again         faultbench run "), "{text}");
        let line = ended(&GateEvent::Case(&gate.cases[1])).unwrap();
        let line = anstream::adapter::strip_str(&line).to_string();
        assert_eq!(line, "MISSED raft bank: wrong-total  seed 1, 2 s");
    }
}
