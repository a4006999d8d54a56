//! Works out the symptoms of results and journals that were written without any. Their messages
//! are all that is left of the nodes' output, so the wording here is that of those versions.

use faultbench_checkers::check::report::Report;

use super::{Symptom, of_safety, of_violation};
use crate::plan::Setting;
use crate::verdict::logs::assertion::Reason;
use crate::verdict::logs::failure::FailureOutput;
use crate::verdict::{Cause, Verdict};

const EXITED: &str = " exited unexpectedly";

pub fn of_results(setting: &Setting, verdict: &Verdict, report: Option<&Report>) -> Vec<Symptom> {
    let mut all = of_safety(verdict, report);
    let problem = verdict.liveness.problems.first();
    all.extend(problem.map(|it| of_problem(it, verdict.liveness.cause, Some(setting))));
    all
}

/// Whether a process has ended by itself, as opposed to missing a deadline.
pub fn tells_of_exit(problem: &str) -> bool {
    problem.lines().next().is_some_and(|it| it.contains(EXITED))
}

/// Whether a process has exited with an error code, or has aborted after a fatal message.
#[cfg(can_run)]
pub(crate) fn has_ended_itself(problem: &str, has_fatal_message: bool) -> bool {
    /// A shell uses the higher codes for a program that is missing or has died of a signal.
    const OWN_CODE_MAX: u8 = 125;
    let first = problem.lines().next().unwrap_or_default();
    let how = first.split_once(EXITED).unwrap_or_default().1;
    let code = how
        .strip_prefix(": exit status: ")
        .and_then(|it| it.split([';', ' ']).next()?.parse().ok());
    matches!(code, Some(1..=OWN_CODE_MAX | u8::MAX))
        || has_fatal_message && how.starts_with(": signal: 6 ")
}

/// Whether a run is undecided because of a busy machine.
pub fn tells_of_overload(doubt: &str) -> bool {
    doubt.starts_with("the machine was overloaded")
}

pub fn of_anomalies(names: &[String]) -> Vec<Symptom> {
    of_violation(names.iter().map(|name| Symptom::anomaly(name, None)))
}

/// The symptom of a liveness problem. The oldest files do not have its cause either.
pub fn of_problem(problem: &str, cause: Option<Cause>, setting: Option<&Setting>) -> Symptom {
    let how = problem
        .split_once(EXITED)
        .map(|(_, how)| how.trim_start_matches(": "));
    let lines: Vec<&str> = match how {
        Some(how) if setting.is_some_and(|it| it.simulated) => how.lines().collect(),
        _ => problem
            .lines()
            .filter_map(|line| line.strip_prefix("    | "))
            .collect(),
    };
    let output = FailureOutput {
        lines: lines.into_iter().map(str::to_owned).collect(),
        is_cut_short: how.is_some_and(|how| how.starts_with("signal"))
            || setting.is_some_and(Setting::is_maelstrom),
    };
    let cause = cause.or(how.map(|_| Cause::Crashed));
    let mut symptom = Symptom::of_liveness(cause.unwrap_or(Cause::NotRecovered), &output);
    // These messages quote too little for the site that a new run would have.
    if let Symptom::Crash {
        reason: Some(reason),
    }
    | Symptom::NoStart {
        reason: Some(reason),
    } = &mut symptom
    {
        reason.truncate(Reason::parse(reason).words.len());
    }
    symptom
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_message_has_a_symptom_even_without_its_cause() {
        for (problem, expected) in [
            (
                "n1 exited unexpectedly: exit status: 2\n    | no log",
                "crash: no log",
            ),
            (
                "n1 exited unexpectedly: signal: 11 (SIGSEGV)\n    | ready",
                "crash",
            ),
            ("n2 did not serve again", "no recovery"),
        ] {
            assert_eq!(of_problem(problem, None, None).to_string(), expected);
        }
    }
}
