//! Tells a panic or abort with which a process gives up after an I/O error from one that is a bug.

use crate::verdict::logs::failure::{is_fatal, is_panic};
use crate::verdict::logs::reports::{is_continued, plain};

/// How C libraries, Go and SQLite word the errors that disk faults cause.
const PHRASES: [&str; 6] = [
    "input/output error",
    "i/o error",
    "no space left",
    "disk is full",
    "read-only file system",
    "short write",
];
const CODES: [&str; 3] = ["EIO", "ENOSPC", "EROFS"];
/// How far back a logger's line may be, because other threads go on logging.
const LAST_LINES: usize = 32;

fn names_io_error(line: &str) -> bool {
    let lower = line.to_lowercase();
    let mut words = line.split(|c: char| !c.is_alphanumeric());
    PHRASES.iter().any(|it| lower.contains(it)) || words.any(|it| CODES.contains(&it))
}

/// Whether the output gives an I/O error as the reason for its first panic, or else for its end.
/// It is not enough that the error was logged: the code that handles it may have a bug.
pub(super) fn blames_io_error(output: &str) -> bool {
    let lines = Vec::from_iter(output.lines().map(plain).filter(|it| !it.is_empty()));
    let at = lines.iter().position(|it| is_panic(it));
    let (before, panic) = lines.split_at(at.unwrap_or(lines.len()));
    let reason = match panic {
        [] => before.last(),
        [first, message, ..] if is_continued(first) => Some(message),
        [first, ..] => Some(first),
    };
    // Go's loggers write the message with the error, and then panic with the message alone.
    let message = reason.and_then(|it| it.strip_prefix("panic: "));
    let announces = |line: &str| is_fatal(line) || message.is_some_and(|it| line.contains(it));
    let mut last = before.iter().rev().take(LAST_LINES);
    reason.is_some_and(|it| names_io_error(it))
        || last.any(|it| announces(it) && names_io_error(it))
}

/// Whether a runtime such as Go's or Java's has caught SIGBUS, and ends because of it.
pub(super) fn is_bus_error(output: &str) -> bool {
    let starts = ["[signal SIGBUS", "SIGBUS: bus error", "#  SIGBUS"];
    output
        .lines()
        .any(|line| starts.iter().any(|it| line.starts_with(it)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_error_must_be_the_reason() {
        for output in [
            "panic: sync wal: input/output error\n\ngoroutine 1",
            "thread 'a' panicked at src/log.rs:3:9:\nsync: No space left on device",
            "msg=cannot save error=read-only file system\nserved\npanic: cannot save",
            "PANIC:  could not fsync: Input/output error\nLOG:  shutting down",
            "fsync: EIO\n",
        ] {
            assert!(blames_io_error(output), "{output}");
        }
        for output in [
            "error: input/output error\npanic: runtime error: index out of range",
            "panic: bad index\npanic: input/output error",
            "warning: input/output error\nthe tree is unbalanced",
            "",
        ] {
            assert!(!blames_io_error(output), "{output}");
        }
    }
}
