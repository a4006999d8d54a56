//! The kinds of disk fault.

use std::time::Duration;

use crate::faults::link::units::Share;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DiskFault {
    /// There is no space for new data or files.
    Full,
    /// All changes are rejected.
    ReadOnly,
    /// Each read, write and sync is delayed by this duration.
    Slow(Duration),
    /// This share of reads, writes and syncs fails.
    Errors(Share),
    /// Syncs report success but persist nothing.
    LyingSync,
}
