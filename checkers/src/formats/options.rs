//! How to read a history, apart from its layout.

use super::Format;

#[derive(Debug, Clone, Copy, Default)]
pub struct ReadOptions {
    /// If `None`, the format is detected from the start of the input.
    pub format: Option<&'static Format>,
    /// Skip unreadable lines instead of failing, and count them in [`OpReader::skipped`]. If any
    /// line is skipped, the verdict is unknown.
    ///
    /// [`OpReader::skipped`]: super::OpReader::skipped
    pub skip_bad_lines: bool,
    /// Drop the last line if it is truncated. See [`torn_line`](super::OpReader::torn_line).
    pub drop_torn_tail: bool,
    /// Assign operations without a process to [`MISSING_PROCESS`](super::MISSING_PROCESS).
    pub lenient: bool,
}
