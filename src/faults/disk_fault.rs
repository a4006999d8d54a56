//! The kinds of disk fault, and the ways in which a virtual disk falls short of a real one.

use std::time::Duration;

use serde::{Deserialize, Serialize};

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
    /// Exactly one operation fails.
    Once(Failure),
}

/// How one operation fails.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Failure {
    /// Any operation fails with `EIO`, and has no effect.
    Io,
    /// An operation that needs space fails with `ENOSPC`, and has no effect.
    NoSpace,
    /// A write takes only the first half of its data, and says so. With `O_DIRECT`, that is
    /// rounded up to whole sectors.
    ShortWrite,
    /// A file's sync fails with `EIO`, and its dirty pages count as clean, as in Linux.
    DropPages,
}

impl Failure {
    pub const ALL: [Failure; 4] = [
        Failure::Io,
        Failure::NoSpace,
        Failure::ShortWrite,
        Failure::DropPages,
    ];

    pub fn name(self) -> &'static str {
        match self {
            Failure::Io => "eio",
            Failure::NoSpace => "enospc",
            Failure::ShortWrite => "short-write",
            Failure::DropPages => "drop-pages",
        }
    }
}

/// What a virtual disk did although no fault asked for it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Defects {
    /// The first call that it refused and that ext4 supports.
    pub refused: Option<String>,
    /// The first call that failed on the host, with the error.
    pub failed: Option<String>,
    /// The first such call for which the host lacked space, memory or file descriptors.
    pub exhausted: Option<String>,
    /// It could not see `sync` and `syncfs`.
    pub misses_syncs: bool,
}
