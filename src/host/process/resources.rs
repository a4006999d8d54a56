//! CPU time and memory limits of a process tree.

use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::errno::Errno;
use nix::time::{clock_getcpuclockid, clock_gettime};
use nix::unistd::Pid;

use super::{Process, ProcessError, tree};

impl Process {
    /// Total CPU time of all live processes in the tree.
    pub fn cpu_time(&self) -> Result<Duration, ProcessError> {
        let spent = |pid| clock_getcpuclockid(Pid::from_raw(pid)).and_then(clock_gettime);
        let members = self.scan()?;
        // Skip processes that exited after the scan.
        let times = members.iter().filter_map(|member| spent(member.pid).ok());
        Ok(times.map(Duration::from).sum())
    }

    /// Whether some thread runs, or waits for a CPU or a disk.
    pub(crate) fn is_busy(&self) -> Result<bool, ProcessError> {
        Ok(self.scan()?.iter().any(tree::Member::is_busy))
    }

    /// How long the tree's live threads have run, and how long they have waited for a CPU. Both are
    /// zero if the kernel keeps no scheduler statistics.
    pub fn scheduling(&self) -> Result<[Duration; 2], ProcessError> {
        let members = self.scan()?;
        let dirs = Vec::from_iter(members.iter().map(|it| format!("/proc/{}", it.pid)));
        Ok(scheduling(
            dirs.iter().flat_map(|it| tree::threads(Path::new(it))),
        ))
    }

    /// If `refuse` is true, limits each process's data segment to its current size. Otherwise,
    /// restores the original limit. Returns the total size of the segments in bytes.
    pub fn refuse_memory(&self, refuse: bool) -> Result<u64, ProcessError> {
        let mut all = 0;
        for member in self.scan()? {
            let Some(has) = data_bytes(member.pid) else {
                continue;
            };
            let most = if refuse { Some(has) } else { None };
            limit_data(member.pid, most).map_err(|error| self.system(error))?;
            all += has;
        }
        Ok(all)
    }
}

/// Like [`Process::scheduling`], for the threads of this process whose names begin with `prefix`.
pub(crate) fn own_scheduling(prefix: &str) -> [Duration; 2] {
    let name = |thread: &Path| fs::read_to_string(thread.join("comm")).unwrap_or_default();
    let threads = tree::threads(Path::new("/proc/self"));
    scheduling(threads.filter(|it| name(it).starts_with(prefix)))
}

fn scheduling(threads: impl Iterator<Item = PathBuf>) -> [Duration; 2] {
    let mut sums = [Duration::ZERO; 2];
    for thread in threads {
        let line = fs::read_to_string(thread.join("schedstat")).unwrap_or_default();
        for (sum, ns) in sums.iter_mut().zip(line.split(' ')) {
            *sum += Duration::from_nanos(ns.parse().unwrap_or(0));
        }
    }
    sums
}

/// The process's private writable memory, excluding its stack (`VmData` in `proc_pid_status(5)`).
/// `None` if the process is gone.
fn data_bytes(pid: i32) -> Option<u64> {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmData:"));
    let kib: u64 = line?.trim().strip_suffix(" kB")?.parse().ok()?;
    Some(kib * 1024)
}

/// Sets the soft limit, which can be raised again without privileges. If `bytes` is `None`, the
/// process gets the same limit as faultbench.
fn limit_data(pid: i32, bytes: Option<u64>) -> io::Result<()> {
    let set = || {
        // SAFETY: an rlimit holds only integers, and the kernel accesses only `limit`.
        unsafe {
            let mut limit: libc::rlimit = std::mem::zeroed();
            Errno::result(libc::getrlimit(libc::RLIMIT_DATA, &raw mut limit))?;
            limit.rlim_cur = bytes.unwrap_or(limit.rlim_cur).min(limit.rlim_max);
            let none = std::ptr::null_mut();
            Errno::result(libc::prlimit(
                pid,
                libc::RLIMIT_DATA,
                &raw const limit,
                none,
            ))
        }
    };
    let result = match set() {
        Err(Errno::EPERM) => as_user_of(pid, set),
        result => result,
    };
    match result {
        Err(Errno::ESRCH) => Ok(()),
        result => Ok(result.map(drop)?),
    }
}

/// Runs `work` on a thread with the real ids of a container's process. Without CAP_SYS_RESOURCE,
/// which root often lacks in CI, only a process's own user may change its limits.
fn as_user_of(pid: i32, work: impl FnOnce() -> nix::Result<i32> + Send) -> nix::Result<i32> {
    let owner = fs::metadata(format!("/proc/{pid}")).map_err(|_| Errno::ESRCH)?;
    let switched = || {
        let same = u32::MAX;
        // SAFETY: these calls take only integers. Unlike libc's wrappers, they affect one thread.
        unsafe {
            Errno::result(libc::syscall(libc::SYS_setresgid, owner.gid(), same, same))?;
            Errno::result(libc::syscall(libc::SYS_setresuid, owner.uid(), same, same))?;
        }
        work()
    };
    let ended = std::thread::scope(|scope| scope.spawn(switched).join());
    ended.expect("system calls do not panic")
}
