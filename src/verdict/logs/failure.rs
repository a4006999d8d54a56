//! Finds the line of a process's output that says why it failed.

use serde::{Deserialize, Serialize};

use super::assertion::{self, Reason};
use super::reports::{is_continued, uncaught_in_java};
pub use super::reports::{is_failure, is_panic};
use super::traces::{self, Said};
use crate::text::pattern;

/// Words that mark an error in most log formats.
const ERROR_WORDS: &[&str] = &["error", "fatal", "panic", "panicked", "critical"];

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
    let line = uncaught_in_java(line).unwrap_or(line.trim_start_matches("Caused by: "));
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

    /// The words of the line that says why, without those that vary from run to run. An
    /// assertion without a message also has its site.
    pub fn reason(&self) -> Option<String> {
        let said = traces::said(self.lines.iter().map(String::as_str));
        let uncaught = || said.last().filter(|it| it.is_uncaught);
        let fatal = || said.iter().rfind(|it| is_fatal(it.line));
        let exception = || {
            said.iter()
                .rfind(|it| it.is_uncaught || is_exception(it.line))
        };
        let last = || last_complaint(&said).filter(|_| !self.is_cut_short);
        let failure = bug_report(&said)
            .or_else(uncaught)
            .or_else(fatal)
            .or_else(exception)
            .or_else(last)?;
        let words = pattern::message(uncaught_in_java(failure.line).unwrap_or(failure.line));
        let site = assertion::site(failure, &said);
        let reason = Reason {
            words: &words,
            site: site.as_deref(),
        };
        (!words.is_empty()).then(|| reason.to_string())
    }
}

fn bug_report<'a>(said: &'a [Said<'a>]) -> Option<&'a Said<'a>> {
    let mut said = said.iter();
    let first = said.find(|it| is_failure(it.line))?;
    said.next()
        .filter(|_| is_continued(first.line))
        .or(Some(first))
}

fn last_complaint<'a>(said: &'a [Said<'a>]) -> Option<&'a Said<'a>> {
    let mut said = said
        .iter()
        .rev()
        .filter(|it| !it.line.to_lowercase().contains("info"));
    // After the cause, a program often logs that it is giving up, and that it exits.
    let errors = said.clone().filter(|it| is_error(it.line));
    errors.take(3).last().or_else(|| said.next())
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
