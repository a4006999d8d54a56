//! Applies the active disk fault to file operations and counts the affected operations.

use std::io;

use parking_lot::{Condvar, Mutex};

use crate::faults::disk_fault::{DiskFault, Failure};

/// A disk's active fault, if any.
#[derive(Debug, Default)]
pub struct Health {
    state: Mutex<State>,
    /// Releases the operations that a slow disk holds.
    fault_changed: Condvar,
}

#[derive(Debug, Default)]
struct State {
    fault: Option<DiskFault>,
    /// A fault that strikes once waits for the operation that a trigger holds.
    is_aimed: bool,
    has_struck: bool,
    met: u64,
    has_failed: bool,
    has_failed_a_read: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileOp {
    Read,
    Write,
    /// The kernel writes what the node has changed in a memory map.
    WriteBack,
    Resize,
    /// Creates or renames a directory entry.
    Name,
    Remove,
    Sync,
    /// Syncs a directory, or the whole disk.
    SyncDirectory,
}

impl FileOp {
    pub fn is_change(self) -> bool {
        matches!(
            self,
            FileOp::Write | FileOp::WriteBack | FileOp::Resize | FileOp::Name
        )
    }

    fn is_sync(self) -> bool {
        matches!(self, FileOp::Sync | FileOp::SyncDirectory)
    }
}

/// How much of an operation happens.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    Whole,
    /// A sync does nothing, and reports success.
    Ignored,
    /// See [`Failure::ShortWrite`].
    Short,
    /// A write takes this many bytes, for which a full disk has blocks.
    First(u64),
    /// See [`Failure::DropPages`].
    Dropped,
}

impl Health {
    pub fn set(&self, fault: Option<DiskFault>) {
        self.aim(fault, false);
    }

    pub(super) fn aim(&self, fault: Option<DiskFault>, at_held_operation: bool) {
        let mut state = self.state.lock();
        state.fault = fault;
        state.is_aimed = at_held_operation;
        state.has_struck = false;
        self.fault_changed.notify_all();
    }

    pub fn fault(&self) -> Option<DiskFault> {
        self.state.lock().fault
    }

    /// Whether a fault makes operations return errors.
    pub fn is_failing(&self) -> bool {
        !matches!(
            self.fault(),
            None | Some(DiskFault::Slow(_) | DiskFault::LyingSync)
        )
    }

    /// Whether a fault has failed an operation since [`Health::forget_failures`].
    pub fn has_failed(&self) -> bool {
        self.state.lock().has_failed
    }

    /// Like [`Health::has_failed`], for reads alone.
    pub(crate) fn has_failed_a_read(&self) -> bool {
        self.state.lock().has_failed_a_read
    }

    pub fn forget_failures(&self) {
        let mut state = self.state.lock();
        state.has_failed = false;
        state.has_failed_a_read = false;
    }

    /// The number of file operations affected by faults so far.
    pub fn met(&self) -> u64 {
        self.state.lock().met
    }

    /// Applies the active fault before an operation, which a trigger may have held.
    pub(super) fn effect(&self, op: FileOp, was_held: bool) -> io::Result<Effect> {
        self.effect_on(op, op.is_change(), was_held)
    }

    /// Like [`Health::effect`], if it is known whether the operation needs a new block.
    pub(super) fn effect_on(
        &self,
        op: FileOp,
        needs_room: bool,
        was_held: bool,
    ) -> io::Result<Effect> {
        let mut state = self.state.lock();
        state.is_aimed &= !was_held;
        let of_content = !matches!(op, FileOp::Name | FileOp::Remove);
        let fault = state.fault;
        let result = match fault {
            Some(DiskFault::Full) if needs_room => Err(libc::ENOSPC),
            Some(DiskFault::ReadOnly) if op.is_change() || op == FileOp::Remove => Err(libc::EROFS),
            Some(DiskFault::Errors(share)) if of_content && rand::random_bool(share.fraction()) => {
                Err(libc::EIO)
            }
            Some(DiskFault::Slow(_)) if of_content => Ok(Effect::Whole),
            Some(DiskFault::LyingSync) if op.is_sync() => Ok(Effect::Ignored),
            Some(DiskFault::Once(failure)) if !state.is_aimed && !state.has_struck => match failure
            {
                Failure::Io => Err(libc::EIO),
                Failure::NoSpace if op.is_change() || op.is_sync() => Err(libc::ENOSPC),
                Failure::ShortWrite if op == FileOp::Write => Ok(Effect::Short),
                Failure::DropPages if op == FileOp::Sync => Ok(Effect::Dropped),
                _ => return Ok(Effect::Whole),
            },
            _ => return Ok(Effect::Whole),
        };
        state.met += 1;
        state.has_struck = true;
        state.has_failed |= !matches!(result, Ok(Effect::Whole | Effect::Ignored));
        state.has_failed_a_read |= op == FileOp::Read && result.is_err();
        if let Some(DiskFault::Slow(by)) = fault {
            let lasts = |state: &mut State| state.fault == fault;
            self.fault_changed.wait_while_for(&mut state, lasts, by);
        }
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
            asks.map(|ask| health.effect(ask, false).ok())
        };
        let well = Some(Effect::Whole);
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
        assert_eq!(lying, [well, well, well, well, Some(Effect::Ignored)]);
        assert_eq!(health.met(), 2 + 3 + 3 + 1);
    }

    #[test]
    fn the_end_of_a_slow_disk_releases_its_operations() {
        let health = Health::default();
        health.set(Some(DiskFault::Slow(std::time::Duration::from_hours(24))));
        std::thread::scope(|scope| {
            let write = scope.spawn(|| health.effect(FileOp::Write, false));
            while health.met() == 0 {
                std::thread::yield_now();
            }
            assert!(!write.is_finished());
            health.set(None);
            assert_eq!(write.join().unwrap().ok(), Some(Effect::Whole));
        });
    }

    #[test]
    fn one_operation_fails_and_a_held_one_comes_first() {
        let health = Health::default();
        let fails = |op, was_held| health.effect(op, was_held).ok() != Some(Effect::Whole);
        health.aim(Some(DiskFault::Once(Failure::Io)), true);
        assert_eq!(
            [false, true, false].map(|it| fails(FileOp::Write, it)),
            [false, true, false]
        );
        health.set(Some(DiskFault::Once(Failure::DropPages)));
        let ops = [FileOp::Write, FileOp::Sync, FileOp::Sync];
        assert_eq!(ops.map(|op| fails(op, false)), [false, true, false]);
        assert_eq!(health.met(), 2);
    }
}
