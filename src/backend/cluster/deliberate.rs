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
/// The numbers of these codes, which count only after one of [`BEFORE_NUMBERS`].
const NUMBERS: [&str; 3] = ["5", "28", "30"];
const BEFORE_NUMBERS: [&str; 3] = ["errno", "sync() returned", "operating system error number"];
/// MariaDB and MySQL catch their own abort, and print a long report from this line on.
const CAUGHT_ABORT: &str = " got signal 6 ";
/// How far back a logger's line may be, because other threads go on logging.
const LAST_LINES: usize = 32;

fn names_io_error(line: &str) -> bool {
    let lower = line.to_lowercase();
    let mut words = line.split(|c: char| !c.is_alphanumeric());
    let mut numbers = BEFORE_NUMBERS.iter().filter_map(|it| {
        let rest = lower.split_once(it)?.1.trim_start_matches([' ', ':', '=']);
        rest.split(|c: char| !c.is_alphanumeric()).next()
    });
    PHRASES.iter().any(|it| lower.contains(it))
        || numbers.any(|it| NUMBERS.contains(&it))
        || words.any(|it| CODES.contains(&it))
}

/// Whether the output gives an I/O error as the reason for its first panic, or else for its end.
/// It is not enough that the error was logged: the code that handles it may have a bug.
pub(super) fn blames_io_error(output: &str) -> bool {
    let lines = output.lines().take_while(|it| !it.contains(CAUGHT_ABORT));
    let lines = Vec::from_iter(lines.map(plain).filter(|it| !it.is_empty()));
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
            "cannot write (errno: 28)",
            &format!(
                "[FATAL] InnoDB: fdatasync() returned 5\nmariadbd got signal 6 ;{}",
                "\nframe".repeat(60)
            ),
        ] {
            assert!(blames_io_error(output), "{output}");
        }
        for output in [
            "error: input/output error\npanic: runtime error: index out of range",
            "panic: bad index\npanic: input/output error",
            "warning: input/output error\nthe tree is unbalanced",
            "cannot write (errno: 52)",
            "[FATAL] the lookup returned 5",
            "errno 5\nInnoDB: Failing assertion: n > 0\nmariadbd got signal 6 ;",
            "",
        ] {
            assert!(!blames_io_error(output), "{output}");
        }
    }
}
