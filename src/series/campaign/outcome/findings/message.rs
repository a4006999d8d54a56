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
use crate::verdict::logs::failure::{is_exception, is_failure, is_fatal};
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
    /// What another failure must share to have the same cause. A timeout has none, and neither
    /// has the last line of a node that hangs.
    pub identity: Option<BTreeSet<String>>,
}

impl Message {
    pub fn of(symptom: &Symptom, problem: &str) -> Option<Message> {
        // A library says why it does not open, even if the symptom has no reason.
        let refusal = problem.find(NOT_OPENED).map(|at| &problem[at..]);
        let reason = match symptom {
            Symptom::NoRecovery => pattern::message(refusal?.lines().next()?),
            Symptom::Anomaly { .. } => return None,
            _ => symptom.detail()?.to_owned(),
        };
        let log = problem.split(QUOTE).skip(1);
        let log = Vec::from_iter(log.flat_map(|it| it.lines().next()));
        let has_bug = log.iter().any(|it| is_failure(it) || is_exception(it));
        let mut identity = BTreeSet::from_iter(log.iter().filter_map(|it| site(it)));
        let is_of_a_stop = matches!(symptom, Symptom::Crash { .. })
            && has_ended_itself(problem, log.iter().any(|it| is_fatal(it)))
            && !has_bug
            && identity.is_empty();
        let is_vague = identity.is_empty() && reason.split(' ').count() < SPECIFIC_WORDS_MIN;
        let context = log.iter().filter(|it| is_vague || is_exception(it));
        // Without its quotes, a structured line keeps all its fields.
        identity.extend(context.map(|it| pattern::message(&it.replace('"', " "))));
        identity.insert(reason.clone());
        let is_an_error = matches!(symptom, Symptom::Error { .. })
            || refusal.is_some()
            || has_bug
            || tells_of_exit(problem);
        let words = Reason::parse(&reason).words;
        Some(Message {
            text: pattern::without_paths(as_logged(words, problem).unwrap_or(words)),
            is_of_a_stop,
            identity: if is_an_error { Some(identity) } else { None },
        })
    }
}

/// Before these words, a line may have a timestamp, a level's letter or other fields.
fn as_logged<'a>(words: &str, problem: &'a str) -> Option<&'a str> {
    let first = words.split(' ').find(|it| it.len() > 1)?;
    let wanted = &words[words.find(first)?..];
    let until = |ends: &'static [char]| {
        let starts = problem.match_indices(first);
        let starts = starts.map(|(at, _)| problem[..at].trim_end_matches('[').len());
        let mut texts = starts.filter_map(|at| problem[at..].split(ends).next());
        texts.find(|text| pattern::message(text).starts_with(wanted))
    };
    until(&['"', '\n']).or_else(|| until(&['\n']))
}

/// The place in the source that a line of a stack trace names.
fn site(line: &str) -> Option<String> {
    let is_of_go = line.starts_with('\t') && line.contains(".go:");
    if is_frame(line) || line.starts_with(PYTHON_FRAME) || is_of_go {
        // A directory may have the name of the run in it.
        return line.rsplit('/').next().map(str::to_owned);
    }
    Some(line.split_once("panicked at ")?.1.to_owned())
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
