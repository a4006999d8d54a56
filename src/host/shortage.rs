//! What this machine has run out of, or has refused, as the kernel reports it.

use std::fs::{self, File};
use std::io;
use std::path::Path;

use nix::errno::Errno;
use nix::fcntl::{FallocateFlags, fallocate};
use nix::sys::statvfs::statvfs;
use parking_lot::Mutex;

use super::cgroup::Cgroups;
use super::refused::Refused;

/// A process has one cluster at a time, so this needs no owner.
static REFUSALS: Mutex<Refusals> = Mutex::new(Refusals {
    to_harness: None,
    to_node: None,
});

/// The first refusal of each kind.
#[derive(Debug, Default)]
pub struct Refusals {
    /// faultbench could not start or control a process.
    pub to_harness: Option<Refused>,
    /// A node could not start a program, or its client could not open a socket. The run may have
    /// done without it.
    pub to_node: Option<Refused>,
}

pub(super) fn note(refused: Refused) {
    REFUSALS.lock().to_harness.get_or_insert(refused);
}

pub(super) fn note_for_node(refused: Refused) {
    REFUSALS.lock().to_node.get_or_insert(refused);
}

/// Keeps the error of a process that could not start, unless the program itself may be the reason.
pub(super) fn note_failed_start(error: &io::Error) {
    const CALL: &str = "starting a process";
    const MEANING: &str = "the host has refused it";
    let refused = match error.raw_os_error().map(Errno::from_raw) {
        Some(it @ (Errno::EAGAIN | Errno::ENOMEM | Errno::EMFILE | Errno::ENFILE)) => {
            Some(Refused::new(CALL, it, MEANING))
        }
        Some(it @ (Errno::EPERM | Errno::ENOSPC | Errno::EUSERS)) => {
            Some(Refused::namespaces(CALL, it, MEANING))
        }
        _ => error.get_ref().and_then(|it| it.downcast_ref()).cloned(),
    };
    refused.into_iter().for_each(note);
}

/// Keeps the error of a client's connection, unless the server or the network may be the reason.
pub(crate) fn note_failed_connection(error: &io::Error) {
    use Errno::{EADDRNOTAVAIL, EMFILE, ENFILE, ENOMEM};
    let errno = error.raw_os_error().map(Errno::from_raw);
    if let Some(errno @ (EADDRNOTAVAIL | EMFILE | ENFILE | ENOMEM)) = errno {
        let meaning = "faultbench's own client could not open a connection";
        note_for_node(Refused::new("connect()", errno, meaning));
    }
}

/// The refusals since the last call.
pub fn take_refusals() -> Refusals {
    std::mem::take(&mut REFUSALS.lock())
}

/// What has happened in this process's control groups. A count that cannot be read is zero.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LimitEvents {
    pub oom_kills: u64,
    pub refused_forks: u64,
}

impl LimitEvents {
    pub fn so_far() -> LimitEvents {
        LimitEvents::of(&Cgroups::own())
    }

    fn of(groups: &Cgroups) -> LimitEvents {
        let count = |files: &[&str], key| groups.count(files, key).unwrap_or(0);
        LimitEvents {
            oom_kills: count(&["memory.events", "memory.oom_control"], "oom_kill "),
            refused_forks: count(&["pids.events"], "max "),
        }
    }
}

/// Room on a file system.
#[derive(Debug, Clone, Copy)]
pub struct Room {
    pub bytes: u64,
    pub inodes: u64,
}

impl Room {
    /// Says what is left, if this user has less than this room in the directory.
    pub fn lacking_in(self, dir: &Path) -> Option<String> {
        let free = statvfs(dir).ok()?;
        let bytes = free.blocks_available().saturating_mul(free.fragment_size());
        // A file system without a fixed size, or without a table of inodes, reports a total of 0.
        if free.blocks() > 0 && bytes < self.bytes {
            Some(format!(
                "only {:.1} MiB are free",
                bytes as f64 / f64::from(1 << 20)
            ))
        } else if free.files() > 0 && free.files_available() < self.inodes {
            Some(format!("only {} inodes are free", free.files_available()))
        } else {
            self.exceeds_quota(dir)
                .then(|| "the disk quota is used up".to_owned())
        }
    }

    /// A user's quota does not show in `statvfs`, so this reserves the space for a moment.
    fn exceeds_quota(self, dir: &Path) -> bool {
        let path = dir.join(".quota-probe");
        let reserved = File::create_new(&path).and_then(|file| {
            fs::remove_file(&path)?;
            Ok(fallocate(
                &file,
                FallocateFlags::empty(),
                0,
                self.bytes as i64,
            )?)
        });
        reserved.is_err_and(|it| it.kind() == io::ErrorKind::QuotaExceeded)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_are_read_from_the_nearest_group_of_either_version() {
        let first = "8:pids:/job\n4:memory:/job\n0::/\n";
        for (groups, memory, pids) in [
            (
                "0::/job/step\n",
                "job/step/memory.events",
                "job/pids.events",
            ),
            ("0::/\n", "memory.events", "pids.events"),
            (first, "memory/job/memory.oom_control", "pids/pids.events"),
        ] {
            let root = tempfile::tempdir().unwrap();
            assert_eq!(
                LimitEvents::of(&Cgroups::at(groups, root.path())),
                LimitEvents::default()
            );
            for (file, text) in [
                ("memory.events", "oom_kill 9\n"),
                (memory, "max 7\noom_kill_disable 0\noom_kill 2\n"),
                (pids, "max 3\n"),
            ] {
                let file = root.path().join(file);
                fs::create_dir_all(file.parent().unwrap()).unwrap();
                fs::write(file, text).unwrap();
            }
            let events = LimitEvents::of(&Cgroups::at(groups, root.path()));
            assert_eq!((events.oom_kills, events.refused_forks), (2, 3), "{groups}");
        }
    }
}
