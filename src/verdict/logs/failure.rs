//! Finds the line of a process's output that says why it failed.

use serde::{Deserialize, Serialize};

use crate::text::pattern;

/// Words that mark an error in most log formats.
const ERROR_WORDS: &[&str] = &["error", "fatal", "panic", "panicked", "critical"];

/// How the runtimes of Go and Rust begin the report of a panic, and what libc prints for a failed
/// assertion.
const PANIC_MARKS: [&str; 4] = ["panic: ", "fatal error: ", " panicked at ", ": Assertion "];

pub fn is_panic(line: &str) -> bool {
    let (first, anywhere) = PANIC_MARKS.split_at(2);
    first.iter().any(|mark| line.starts_with(mark)) || anywhere.iter().any(|it| line.contains(it))
}

/// How sanitizers, Go's race detector and the JVM report a bug in a program that may go on.
const REPORT_MARKS: [&str; 3] = [
    "Sanitizer: ",
    "WARNING: DATA RACE",
    "java.lang.AssertionError",
];

/// Whether the line reports a bug in the program that wrote it.
pub fn is_failure(line: &str) -> bool {
    is_panic(line) || REPORT_MARKS.iter().any(|mark| line.contains(mark))
}

fn has_word(line: &str, wanted: &[&str]) -> bool {
    let mut words = line.split(|c: char| !c.is_alphanumeric() && c != '_');
    words.any(|word| wanted.iter().any(|it| it.eq_ignore_ascii_case(word)))
}

pub fn is_error(line: &str) -> bool {
    has_word(line, ERROR_WORDS)
}

/// How loggers abbreviate the level of a program's last words.
const FATAL_MARKS: [&str; 4] = [" F> ", "[FTL]", " FTL ", "PANIC: "];

pub fn is_fatal(line: &str) -> bool {
    // glog begins a line with the level and the date, as in `F0102 15:04:05`.
    let date = line.strip_prefix('F').and_then(|rest| rest.get(..4));
    date.is_some_and(|it| it.bytes().all(|c| c.is_ascii_digit()))
        || FATAL_MARKS.iter().any(|mark| line.contains(mark))
        || has_word(line, &["fatal"])
}

/// Whether the line names an uncaught exception, as Python, Node.js and the JVM do.
pub fn is_exception(line: &str) -> bool {
    let line = line.trim_start_matches("Caused by: ");
    let name = line.split([':', ' ']).next().unwrap_or_default();
    name.ends_with("Error") || name.ends_with("Exception")
}

/// An excerpt of what a process wrote before it crashed or failed to start.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct FailureOutput {
    pub lines: Vec<String>,
    /// The process may have had no time to say why, so ordinary lines mean nothing.
    pub is_cut_short: bool,
}

impl FailureOutput {
    pub fn of(lines: Vec<String>) -> FailureOutput {
        FailureOutput {
            lines,
            is_cut_short: false,
        }
    }

    /// The words of the line that says why, without those that vary from run to run.
    pub fn reason(&self) -> Option<String> {
        let lines = || self.lines.iter();
        let fatal = || lines().rfind(|line| is_fatal(line));
        let exception = || lines().rfind(|line| is_exception(line));
        let last = || self.last_complaint().filter(|_| !self.is_cut_short);
        let line = self
            .bug_report()
            .or_else(fatal)
            .or_else(exception)
            .or_else(last)?;
        Some(pattern::message(line)).filter(|words| !words.is_empty())
    }

    fn bug_report(&self) -> Option<&String> {
        let mut lines = self.lines.iter();
        let first = lines.find(|line| is_failure(line))?;
        // Rust puts a panic's message on the next line.
        lines
            .next()
            .filter(|_| first.ends_with(':'))
            .or(Some(first))
    }

    fn last_complaint(&self) -> Option<&String> {
        let lines = self.lines.iter().rev();
        let mut lines = lines.filter(|line| !line.to_lowercase().contains("info"));
        // After the cause, a program often logs that it is giving up, and that it exits.
        let errors = lines.clone().filter(|line| is_error(line));
        errors.take(3).last().or_else(|| lines.next())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reason(text: &str, is_cut_short: bool) -> Option<String> {
        let lines = text.lines().map(str::to_owned).collect();
        FailureOutput {
            lines,
            is_cut_short,
        }
        .reason()
    }

    #[test]
    fn the_reason_is_the_programs_own_error() {
        for (text, expected) in [
            (
                "panic: index 17 is missing\ngoroutine 7",
                "panic index is missing",
            ),
            (
                "thread 'a' panicked at src/log.rs:3:9:\nlog is empty",
                "log is empty",
            ),
            (
                "Traceback:\n  open(log)\nValueError: empty",
                "ValueError empty",
            ),
            (
                "ERROR bad epoch\nERROR giving up\nERROR exiting",
                "ERROR bad epoch",
            ),
            ("E> error: read-only\nmain F> no log", "main F no log"),
            ("served a read\ncannot open the log", "cannot open the log"),
        ] {
            assert_eq!(reason(text, false).as_deref(), Some(expected));
        }
    }

    #[test]
    fn ordinary_lines_do_not_explain_a_signal() {
        assert_eq!(reason("error: peer is away", true), None);
        assert_eq!(reason("#1  0x446a37 in sig_fatal_cb+c7", true), None);
        assert_eq!(
            reason("FATAL: no log", true).as_deref(),
            Some("FATAL no log")
        );
    }
}
