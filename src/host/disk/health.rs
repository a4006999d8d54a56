//! Applies the active disk fault to file operations and counts the affected operations.

use std::io;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;

use crate::faults::disk_fault::DiskFault;

/// A disk's active fault, if any.
#[derive(Debug, Default)]
pub struct Health {
    pub(crate) trouble: Mutex<Option<DiskFault>>,
    met: AtomicU64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileOp {
    Read,
    Write,
    /// Creates or renames a directory entry.
    Name,
    Remove,
    Sync,
}

impl Health {
    pub fn set(&self, trouble: Option<DiskFault>) {
        *self.trouble.lock() = trouble;
    }

    /// Whether a fault makes operations return errors.
    pub fn is_failing(&self) -> bool {
        let trouble = *self.trouble.lock();
        !matches!(
            trouble,
            None | Some(DiskFault::Slow(_) | DiskFault::LyingSync)
        )
    }

    /// The number of file operations affected by faults so far.
    pub fn met(&self) -> u64 {
        self.met.load(Ordering::Relaxed)
    }

    /// Applies the active fault before an operation. Returns the injected error, or `Ok(false)` if
    /// the operation should silently do nothing.
    pub fn pass(&self, ask: FileOp) -> io::Result<bool> {
        let trouble = *self.trouble.lock();
        let Some(trouble) = trouble else {
            return Ok(true);
        };
        let needs_room = matches!(ask, FileOp::Write | FileOp::Name);
        let of_content = matches!(ask, FileOp::Read | FileOp::Write | FileOp::Sync);
        let result = match trouble {
            DiskFault::Full if needs_room => Err(libc::ENOSPC),
            DiskFault::ReadOnly if needs_room || ask == FileOp::Remove => Err(libc::EROFS),
            DiskFault::Errors(share) if of_content && rand::random_bool(share.fraction()) => {
                Err(libc::EIO)
            }
            DiskFault::Slow(by) if of_content => {
                std::thread::sleep(by);
                Ok(true)
            }
            DiskFault::LyingSync if ask == FileOp::Sync => Ok(false),
            _ => return Ok(true),
        };
        self.met.fetch_add(1, Ordering::Relaxed);
        result.map_err(io::Error::from_raw_os_error)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_fault_hits_the_expected_operations() {
        let health = Health::default();
        let asks = [
            FileOp::Read,
            FileOp::Write,
            FileOp::Name,
            FileOp::Remove,
            FileOp::Sync,
        ];
        let passes = |trouble| {
            health.set(trouble);
            asks.map(|ask| health.pass(ask).ok())
        };
        let well = Some(true);
        assert_eq!(passes(None), [well; 5]);
        assert_eq!(
            passes(Some(DiskFault::Full)),
            [well, None, None, well, well]
        );
        let read_only = passes(Some(DiskFault::ReadOnly));
        assert_eq!(read_only, [well, None, None, None, well]);
        let all = DiskFault::Errors("100%".parse().unwrap());
        assert_eq!(passes(Some(all)), [None, None, well, well, None]);
        let lying = passes(Some(DiskFault::LyingSync));
        assert_eq!(lying, [well, well, well, well, Some(false)]);
        assert_eq!(health.met(), 2 + 3 + 3 + 1);
    }
}
