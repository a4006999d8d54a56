//! Extracts the log lines that explain why a process failed.

use std::fs::File;
use std::io::{BufRead, BufReader, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};

pub use crate::compat::node_log::*;
use crate::verdict::logs::assertion::is_bare;
use crate::verdict::logs::failure::{is_error, is_exception, is_fatal};
pub use crate::verdict::logs::failure::{is_failure, is_panic};
use crate::verdict::logs::reports::plain;
use crate::verdict::logs::traces::{self, Said};

pub(crate) const QUOTE: &str = "\n    | ";
const SHOWN_LINES: usize = 6;
/// This limit is high because JSON logs put the cause of an error late in the line.
const SHOWN_LINE_CHARS: usize = 400;
/// Only this many bytes at the end of a log are searched.
const SHOWN_BYTES: u64 = 16 * 1024;

/// Formats a log excerpt to append to an error message: the error lines if there are any, otherwise
/// the last lines. Returns an empty string for empty logs.
pub fn failure_excerpt(logs: &[PathBuf]) -> String {
    quoted(failure_lines(logs))
}

/// The lines that [`failure_excerpt`] quotes.
pub fn failure_lines(logs: &[PathBuf]) -> Vec<String> {
    let texts: Vec<String> = logs.iter().map(|log| end_of(log, SHOWN_BYTES)).collect();
    chosen_lines(&texts)
}

/// Like [`failure_lines`], for what each log has after its position in `starts`.
pub fn failure_lines_since(logs: &[PathBuf; 2], starts: [u64; 2]) -> Vec<String> {
    let since = |(log, start): (&PathBuf, u64)| {
        let length = log.metadata().map_or(0, |log| log.len());
        // A log that has been shortened has lost its positions.
        end_of(
            log,
            length.checked_sub(start).unwrap_or(length).min(SHOWN_BYTES),
        )
    };
    chosen_lines(&Vec::from_iter(logs.iter().zip(starts).map(since)))
}

/// Like [`failure_excerpt`], for output that is not in a file.
pub fn excerpt(texts: &[String]) -> String {
    quoted(chosen_lines(texts))
}

/// The errors among a log's messages, and the exceptions that explain them or end the log.
fn complaints<'a>(said: &'a [Said<'a>]) -> Vec<&'a Said<'a>> {
    let is_complaint = |line: &str| is_error(line) || is_fatal(line);
    let mut found: Vec<&Said> = Vec::new();
    let mut previous = "";
    // One message can stand for many causes, which the exception below it tells apart.
    for (n, it) in said.iter().enumerate() {
        let is_cause = it.line.starts_with("Caused by: ")
            && found.last().is_some_and(|it| is_exception(it.line));
        if is_complaint(it.line)
            || is_exception(it.line) && (is_complaint(previous) || is_cause)
            || it.is_uncaught && said.len() - n <= SHOWN_LINES
        {
            found.push(it);
        }
        previous = it.line;
    }
    found
}

fn chosen_lines(texts: &[String]) -> Vec<String> {
    let texts = Vec::from_iter(texts.iter().map(|it| Vec::from_iter(it.lines().map(plain))));
    let logs = Vec::from_iter(
        texts
            .iter()
            .map(|it| traces::said(it.iter().map(String::as_str))),
    );
    let mut chosen = Vec::from_iter(logs.iter().flat_map(|said| complaints(said)));
    if chosen.is_empty() {
        chosen.extend(logs.iter().flatten());
    }
    let excerpt = chosen
        .iter()
        .flat_map(|it| match is_bare(it.line) {
            true => [it.frame, it.source, Some(it.line), it.frame_below],
            false => [it.frame, None, Some(it.line), None],
        })
        .flatten();
    // Retries repeat the same message, so drop duplicates.
    let mut shown: Vec<&str> = Vec::new();
    for line in excerpt.rev() {
        if shown.len() < SHOWN_LINES && !shown.contains(&line) {
            shown.push(line);
        }
    }
    shown.into_iter().rev().map(shortened).collect()
}

pub fn shortened(line: &str) -> String {
    plain(line).chars().take(SHOWN_LINE_CHARS).collect()
}

pub fn quoted(lines: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    lines
        .into_iter()
        .map(|line| format!("{QUOTE}{}", shortened(line.as_ref())))
        .collect()
}

/// A panic is looked for in this many bytes at the end of a log. Its backtrace may be long.
const PANIC_BYTES: u64 = 1 << 20;

/// The lines of a log; none if it cannot be read.
pub fn lines(log: &Path) -> impl Iterator<Item = String> + use<> {
    let lines = File::open(log).map(|file| BufReader::new(file).split(b'\n'));
    let lines = lines.into_iter().flatten().map_while(Result::ok);
    lines.map(|line| String::from_utf8_lossy(&line).into_owned())
}

/// The end of what each log has after its position in `starts`.
pub(super) fn outputs(logs: &[PathBuf; 2], starts: [u64; 2]) -> impl Iterator<Item = String> {
    logs.iter().zip(starts).filter_map(|(log, start)| {
        let written = log.metadata().ok()?.len().saturating_sub(start);
        Some(end_of(log, written.min(PANIC_BYTES)))
    })
}

/// The first lines of a panic, if a log has one after its position in `starts`.
pub fn panic_lines(logs: &[PathBuf; 2], starts: [u64; 2]) -> Option<Vec<String>> {
    outputs(logs, starts).find_map(|text| {
        let lines = text.lines().skip_while(|line| !is_panic(line));
        let lines = lines.filter(|line| !line.trim().is_empty());
        Some(Vec::from_iter(lines.take(SHOWN_LINES).map(shortened)))
            .filter(|lines| !lines.is_empty())
    })
}

/// Chooses the log to mention in an error. Prefers stderr, unless all the output went to stdout.
pub fn written(logs: &[PathBuf; 2]) -> &Path {
    let has_text = |log: &&PathBuf| log.metadata().is_ok_and(|log| log.len() > 0);
    logs.iter().rev().find(has_text).unwrap_or(&logs[1])
}

/// The last `bytes` of a file as text; empty if the file cannot be read.
pub fn end_of(path: &Path, bytes: u64) -> String {
    let read = || -> std::io::Result<Vec<u8>> {
        let mut file = File::open(path)?;
        let length = file.metadata()?.len();
        file.seek(SeekFrom::Start(length.saturating_sub(bytes)))?;
        let mut end = Vec::new();
        file.take(bytes).read_to_end(&mut end)?;
        Ok(end)
    };
    String::from_utf8_lossy(&read().unwrap_or_default()).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn excerpt(text: &str) -> String {
        let dir = tempfile::tempdir().unwrap();
        let log = dir.path().join("stderr.log");
        std::fs::write(&log, text).unwrap();
        failure_excerpt(&[log, dir.path().join("missing")])
    }

    #[test]
    fn the_exception_below_an_error_names_the_failure() {
        let log = "WARN no peer\njava.net.ConnectException: refused\nERROR cannot start\n\
                   java.lang.RuntimeException: stop\n\tat Main\nCaused by: java.io.EOFException\nERROR exiting";
        let lines = chosen_lines(&[log.to_owned()]);
        assert_eq!(lines.len(), 4, "{lines:?}");
        let reason = crate::verdict::logs::failure::FailureOutput::of(lines).reason();
        assert!(reason.unwrap().ends_with("EOFException"));
    }

    #[test]
    fn the_reason_for_a_real_crash_is_the_programs_own_error() {
        let samples = Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures/logs/failures");
        for (sample, expected) in [
            ("c-assert", "store store c main Assertion rows failed"),
            ("cpp-uncaught", "what the log is torn"),
            (
                "gcc-address-colored",
                "ERROR AddressSanitizer heap buffer overflow",
            ),
            ("go-panic", "panic assignment to entry in nil map"),
            ("java-cause", "Caused by java io EOFException torn"),
            ("java-signal", "A fatal error has been detected"),
            ("java-thread", "java lang IllegalStateException no leader"),
            ("node-uncaught", "RangeError the log is torn"),
            ("python-assert", "AssertionError rows are sorted"),
            ("python-cause", "Damaged no epoch"),
            ("python-signal", "Fatal Python error Segmentation fault"),
            ("python-struct", "struct error unpack requires a buffer"),
            ("redis-assert", "M debug c is not true"),
            ("redis-panic", "M Guru Meditation DEBUG PANIC called"),
            ("rust-panic", "the log is torn"),
        ] {
            let logs = [PathBuf::new(), samples.join(format!("{sample}.txt"))];
            let lines = panic_lines(&logs, [0, 0]).unwrap_or_else(|| failure_lines(&logs));
            let output = crate::verdict::logs::failure::FailureOutput::of(lines);
            let reason = output.reason().unwrap();
            assert!(
                reason.starts_with(expected),
                "{sample}: {reason}: {output:?}"
            );
        }
    }

    #[test]
    fn shows_last_lines_if_there_are_no_errors() {
        let lines: Vec<String> = (0..100).map(|n| format!("line {n}, 0 errors")).collect();
        let excerpt = excerpt(&lines.join("\n"));
        assert!(excerpt.ends_with("| line 99, 0 errors"), "{excerpt}");
        assert_eq!(excerpt.trim().lines().count(), SHOWN_LINES);
    }

    #[test]
    fn only_a_panic_of_the_last_start_counts() {
        let dir = tempfile::tempdir().unwrap();
        let logs = ["stdout.log", "stderr.log"].map(|log| dir.path().join(log));
        let earlier = "panic: full\n\ngoroutine 1\n";
        std::fs::write(
            &logs[1],
            format!("{earlier}error: no space; avoiding a panic: bye\n"),
        )
        .unwrap();
        let excerpt = quoted(panic_lines(&logs, [0, 0]).unwrap());
        assert!(excerpt.starts_with("\n    | panic: full\n    | goroutine 1"));
        assert_eq!(panic_lines(&logs, [0, earlier.len() as u64]), None);
    }

    #[test]
    fn repeated_lines_are_shown_once() {
        let excerpt = excerpt(&"Traceback:\nKeyError\n".repeat(9));
        assert_eq!(excerpt, "\n    | Traceback:\n    | KeyError");
    }

    #[test]
    fn prefers_a_non_empty_log() {
        let dir = tempfile::tempdir().unwrap();
        let logs = ["stdout.log", "stderr.log"].map(|log| dir.path().join(log));
        assert_eq!(written(&logs), logs[1]);
        for log in &logs {
            std::fs::write(log, "").unwrap();
        }
        std::fs::write(&logs[0], "address already in use").unwrap();
        assert_eq!(written(&logs), logs[0]);
    }

    #[test]
    fn shows_errors_followed_by_other_output() {
        let chatter = "[Note] shutting down\n".repeat(50);
        let excerpt = excerpt(&format!(
            "[Note] begin\n[ERROR] PT1S is out of range\n{chatter}"
        ));
        assert_eq!(excerpt, "\n    | [ERROR] PT1S is out of range");
    }
}
