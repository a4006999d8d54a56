//! The error with which a store has failed, as the text of a finding quotes it.
//!
//! A symptom keeps only the bare words, and journals have the rest only as text. Nothing here
//! affects a verdict.

use std::collections::BTreeSet;

use crate::backend::cluster::log::QUOTE;
use crate::targets::library::NOT_OPENED;
use crate::text::pattern;
use crate::verdict::Symptom;
use crate::verdict::logs::assertion::Reason;
use crate::verdict::logs::failure::{is_error, is_exception, is_failure, is_fatal};
use crate::verdict::logs::traces::{PYTHON_FRAME, is_frame};
use crate::verdict::symptom::stored::{has_ended_itself, tells_of_exit};

/// A shorter message, such as "FATAL: cannot start", may follow any error.
const SPECIFIC_WORDS_MIN: usize = 5;

#[derive(Debug, Clone)]
pub(super) struct Message {
    /// With its punctuation and numbers, but without a timestamp or paths.
    pub text: String,
    /// The node has logged an error and ended itself, without a panic or an exception.
    pub is_of_a_stop: bool,
    /// What another failure must share to have the same cause; `None` if the message says too
    /// little about that.
    pub identity: Option<BTreeSet<String>>,
}

impl Message {
    pub fn of(symptom: &Symptom, problem: &str) -> Option<Message> {
        let detail = match symptom {
            // This symptom has no reason, but a library may have said why it does not open.
            Symptom::NoRecovery => {
                pattern::message(problem[problem.find(NOT_OPENED)?..].lines().next()?)
            }
            _ => symptom
                .detail()
                .filter(|_| symptom.is_of_liveness())?
                .to_owned(),
        };
        let reason = Reason::parse(&detail).words;
        let log = Vec::from_iter(
            problem
                .split(QUOTE)
                .skip(1)
                .flat_map(|it| it.lines().next()),
        );
        let find = |line| split_at_message(line, reason).map(|parts| (line, parts));
        let logged = log.iter().copied().find_map(find);
        let (line, (before, rest)) = logged.or_else(|| problem.lines().find_map(find))?;
        let words = if before.ends_with('"') { rest.split('"').next()? } else { rest };
        let bracket = if before.ends_with('[') { "[" } else { "" };
        let is_of_a_bug = |it: &str| is_failure(it) || is_exception(it) || site(it).is_some();
        // A timeout or a refused connection is not the store's message, and the last line of a
        // node that hangs may be any.
        let is_an_error = match logged {
            Some(_) => {
                tells_of_exit(problem) || is_of_a_bug(line) || is_error(line) || is_fatal(line)
            }
            None => matches!(symptom, Symptom::Error { .. }) || reason.starts_with(NOT_OPENED),
        };
        Some(Message {
            text: format!("{bracket}{}", pattern::without_paths(words.trim_end())),
            is_of_a_stop: matches!(symptom, Symptom::Crash { .. })
                && has_ended_itself(problem, is_fatal(line))
                && !log.iter().copied().any(is_of_a_bug),
            identity: is_an_error.then(|| identity(&detail, rest, &log)),
        })
    }
}

/// Before the message, a line may have a timestamp, a level's letter, other fields, or words of
/// faultbench.
fn split_at_message<'a>(line: &'a str, reason: &str) -> Option<(&'a str, &'a str)> {
    let first = reason.split(' ').find(|it| it.len() > 1)?;
    let mut splits = line.match_indices(first).map(|(at, _)| line.split_at(at));
    let is_reason = |text: &str| pattern::message(text) == reason;
    let exact = splits
        .clone()
        .find(|(before, rest)| match before.ends_with('"') {
            true => rest.split('"').next().is_some_and(is_reason),
            false => is_reason(rest),
        });
    exact.or_else(|| splits.next().filter(|_| is_reason(line)))
}

/// The place in the source that a line of a stack trace names.
fn site(line: &str) -> Option<&str> {
    let is_of_go = line.starts_with('\t') && line.contains(".go:");
    let is_site = is_frame(line) || line.starts_with(PYTHON_FRAME) || is_of_go;
    let in_rust = line.split_once("panicked at ").map(|(_, it)| it);
    // A directory may have the name of the run in it.
    in_rust.or_else(|| line.rsplit('/').next().filter(|_| is_site))
}

/// `rest` is the message with the fields that follow it in a structured line.
fn identity(reason: &str, rest: &str, log: &[&str]) -> BTreeSet<String> {
    let mut all = BTreeSet::from_iter(log.iter().filter_map(|it| site(it)).map(str::to_owned));
    let is_vague = all.is_empty() && reason.split(' ').count() < SPECIFIC_WORDS_MIN;
    let context = log.iter().filter(|it| is_vague || is_exception(it));
    all.extend(context.chain([&rest]).map(|it| pattern::message(it)));
    all.insert(reason.to_owned());
    all
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backend::cluster::log::quoted;
    use crate::verdict::logs::failure::FailureOutput;

    fn ended(how: &str, log: &str) -> Message {
        let reason = FailureOutput::of(log.lines().map(str::to_owned).collect()).reason();
        let problem = format!(
            "n1 exited unexpectedly: {how}; see x{}",
            quoted(log.lines())
        );
        Message::of(&Symptom::Crash { reason }, &problem).unwrap()
    }

    fn refused(error: &str) -> Message {
        let reason = Some(pattern::message(error));
        let problem = format!("`scan` did not succeed after the restart: {error}");
        Message::of(&Symptom::NoStart { reason }, &problem).unwrap()
    }

    #[test]
    fn a_message_keeps_its_punctuation_and_loses_its_timestamp() {
        for (line, expected) in [
            (
                "ValueError: can't map 0 bytes",
                "ValueError: can't map 0 bytes",
            ),
            ("7:M 30 Dec 2026 01:25:08.593 # Bad file", "Bad file"),
            ("12:00:01 [FTL] no log in /run/7/data", "[FTL] no log in …"),
            (r#"{"level":"fatal","msg":"bad wal","n":1}"#, "bad wal"),
            (r#"{"level":"fatal","msg":"fatal: é"}"#, "fatal: é"),
        ] {
            assert_eq!(ended("exit status: 1", line).text, expected);
        }
        let error = "the engine did not open: IO Error: bad entry at byte 12";
        assert_eq!(refused(error).text, error);
        let late =
            Message::of(&Symptom::NoRecovery, &format!("n1 did not serve: {error}")).unwrap();
        assert!(late.identity.is_some() && late.identity == refused(error).identity);
    }

    #[test]
    fn a_node_that_gives_up_has_not_crashed() {
        let fatal = "[FATAL] InnoDB: fdatasync() returned 5";
        for (how, log, expected) in [
            (
                "exit status: 1",
                "# Bad file format; use redis-check-aof",
                true,
            ),
            ("signal: 6 (SIGABRT)", fatal, true),
            ("signal: 11 (SIGSEGV)", fatal, false),
            ("exit status: 139", "Segmentation fault", false),
            ("exit status: 0", "done", false),
            ("exit status: 2", "panic: no page", false),
            ("exit status: 1", "KeyError: 7", false),
        ] {
            assert_eq!(ended(how, log).is_of_a_stop, expected, "{how}: {log}");
        }
    }

    #[test]
    fn equal_words_are_not_always_one_cause() {
        for (log, [a, b], is_one) in [
            (
                "thread 'a' panicked at src/a.rs:3:9:\nno page @",
                ["1", "2"],
                true,
            ),
            (
                "thread 'a' panicked at src/@.rs:3:9:\nno page",
                ["a", "b"],
                false,
            ),
            (
                "ERROR bad @\nFATAL cannot start",
                ["log", "snapshot"],
                false,
            ),
            (
                "ERROR @ is away\nFATAL the log has a gap",
                ["peer", "client"],
                true,
            ),
            (
                r#"{"level":"fatal","msg":"no wal","error":"@"}"#,
                ["EOF", "crc"],
                false,
            ),
        ] {
            let identity = |it| {
                ended("exit status: 1", &log.replace('@', it))
                    .identity
                    .unwrap()
            };
            assert_eq!(identity(a) == identity(b), is_one, "{log}");
        }
        assert_eq!(refused("Connection refused (os error 111)").identity, None);
    }
}
