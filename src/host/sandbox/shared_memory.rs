//! Gives the sandbox its own shared memory. A killed server leaves its segments behind, and on the
//! host they would hold memory until a reboot.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::{self, File};
use std::io;
use std::os::fd::AsRawFd;
use std::path::Path;
use std::sync::OnceLock;

use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};

pub const DIR: &str = "/dev/shm";

/// Set if the sandbox has its own System V segments.
static HAS_SEGMENTS: OnceLock<()> = OnceLock::new();
/// The host's entries of [`DIR`]. Set if all other entries belong to the sandbox.
static OF_HOST: OnceLock<BTreeSet<OsString>> = OnceLock::new();

/// Call this in a new mount namespace. What the host refuses stays shared, as it is without a
/// sandbox. So does [`DIR`] if `keeps_dir` is true.
pub(super) fn separate(keeps_dir: bool) {
    if unshare(CloneFlags::CLONE_NEWIPC).is_ok() {
        HAS_SEGMENTS.get_or_init(|| ());
    }
    if !keeps_dir && let Ok(names) = cover_dir() {
        OF_HOST.get_or_init(|| names);
    }
}

/// Mounts an empty file system on [`DIR`], in which the host's entries stay visible: they may be
/// the target's files.
fn cover_dir() -> io::Result<BTreeSet<OsString>> {
    let host = File::open(DIR)?;
    let entries = fs::read_dir(DIR)?.collect::<io::Result<Vec<_>>>()?;
    let flags = MsFlags::MS_NOSUID | MsFlags::MS_NODEV;
    mount(Some("shm"), DIR, Some("tmpfs"), flags, Some("mode=1777"))?;
    let covered = Path::new("/proc/self/fd").join(host.as_raw_fd().to_string());
    let mut names = BTreeSet::new();
    for name in entries.iter().map(fs::DirEntry::file_name) {
        let (from, to) = (covered.join(&name), Path::new(DIR).join(&name));
        let made = if from.is_dir() { fs::create_dir(&to) } else { fs::write(&to, "") };
        let bind = MsFlags::MS_BIND | MsFlags::MS_REC;
        // The entry may have been removed since it was listed.
        if made.is_ok() && mount(Some(&from), &to, None::<&str>, bind, None::<&str>).is_ok() {
            names.insert(name);
        }
    }
    Ok(names)
}

/// Frees what a stopped cluster has left, because the sandbox may hold many more runs.
pub fn clear() {
    if let Some(of_host) = OF_HOST.get() {
        let entries = fs::read_dir(DIR).into_iter().flatten().flatten();
        for entry in entries.filter(|entry| !of_host.contains(&entry.file_name())) {
            // Whatever stays is freed with the sandbox.
            let _ = fs::remove_file(entry.path());
        }
    }
    let table = HAS_SEGMENTS
        .get()
        .and_then(|()| fs::read_to_string("/proc/sysvipc/shm").ok());
    let table = table.unwrap_or_default();
    let ids = table
        .lines()
        .filter_map(|line| line.split_whitespace().nth(1)?.parse().ok());
    for id in ids {
        // SAFETY: IPC_RMID does not use the pointer.
        unsafe { libc::shmctl(id, libc::IPC_RMID, std::ptr::null_mut()) };
    }
}
