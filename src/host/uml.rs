//! User-mode Linux: a kernel that runs as an ordinary process. `kernel/README.md` describes the
//! changes that make the kernel deterministic.

pub mod init;

use std::env;
use std::fs::File;
use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::fs::symlink;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};

use nix::sched::{CpuSet, sched_getaffinity, sched_getcpu, sched_setaffinity};
use nix::sys::prctl;
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use nix::sys::signal::Signal;
use nix::unistd::Pid;

const KERNEL_NAME: &str = "faultbench-kernel";
pub const HOW_TO_GET: &str =
    "install a release package, or run `kernel/build.sh --download` in faultbench's source tree";

/// The guest's memory, which also holds the nodes' files. The host allocates pages on demand.
pub const MEMORY_GIB: u64 = 6;
/// The guest's wall clock starts at 2026-01-01 00:00 UTC.
const BOOT_TIME_NS: u64 = 1_767_225_600_000_000_000;

/// Finds the kernel: `$FAULTBENCH_KERNEL`, else next to this program, else in the user's cache.
pub fn find_kernel() -> Result<PathBuf, String> {
    let var = |name| {
        env::var_os(name)
            .filter(|value| !value.is_empty())
            .map(PathBuf::from)
    };
    let places: Vec<PathBuf> = match var("FAULTBENCH_KERNEL") {
        Some(given) => vec![given],
        None => {
            let beside = env::current_exe().map(|program| program.with_file_name(KERNEL_NAME));
            let cache = var("XDG_CACHE_HOME").or_else(|| Some(var("HOME")?.join(".cache")));
            let built = cache.map(|cache| cache.join("faultbench").join(KERNEL_NAME));
            beside.into_iter().chain(built).collect()
        }
    };
    let found = places.iter().find(|path| path.is_file());
    found
        .and_then(|path| path.canonicalize().ok())
        .ok_or_else(|| {
            let places: Vec<_> = places.iter().map(|path| path.to_string_lossy()).collect();
            format!(
                "there is no kernel for virtual time at {}",
                places.join(" or ")
            )
        })
}

/// A running kernel. Dropping the guest kills the kernel and all its processes.
pub struct Guest {
    kernel: Child,
    _core: Option<UnixDatagram>,
}

impl Guest {
    /// Boots a kernel that runs `faultbench guest` as its first process. The guest can write only
    /// to the parent of the directory `exchange`. Kernel messages go to `log`.
    pub fn boot(kernel: &Path, seed: u64, exchange: &Path, log: File) -> io::Result<Guest> {
        symlink(env::current_exe()?, exchange.join("init"))?;
        let mut command = Command::new(kernel);
        command
            .arg(format!("faultbench-seed={seed}"))
            .arg(format!("mem={MEMORY_GIB}G"))
            .arg(format!("time-travel-start={BOOT_TIME_NS}"))
            .args([
                "time-travel=inf-cpu",
                "seccomp=on",
                "norandmaps",
                "uml_dir=.",
            ])
            .args(["stderr=1", "console=stderr", "con=null", "quiet"])
            // Until the guest mounts its own /proc, /proc/self/cwd resolves to `exchange`.
            .args([
                "root=hostfs",
                "rootfstype=hostfs",
                "ro",
                "init=/proc/self/cwd/init",
                "--",
                "guest",
            ])
            .current_dir(exchange)
            .env_clear()
            // The kernel needs at least one environment variable to locate the top of its stack.
            .env("HOME", "/")
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log);
        let (core, claim) = claim_core()?;
        let (_, files_max) = getrlimit(Resource::RLIMIT_NOFILE)?;
        let prepare = move || {
            prctl::set_pdeathsig(Signal::SIGKILL)?;
            // The kernel holds a descriptor for every host file that the guest has used.
            setrlimit(Resource::RLIMIT_NOFILE, files_max, files_max)?;
            setrlimit(Resource::RLIMIT_CORE, 0, 0)?;
            Ok(sched_setaffinity(Pid::from_raw(0), &core)?)
        };
        // SAFETY: the closure only makes system calls.
        let kernel = unsafe { command.pre_exec(prepare) }.spawn()?;
        Ok(Guest {
            kernel,
            _core: claim,
        })
    }

    /// `None` while the kernel is running.
    pub fn exit_status(&mut self) -> io::Result<Option<ExitStatus>> {
        self.kernel.try_wait()
    }
}

impl Drop for Guest {
    fn drop(&mut self) {
        // These calls fail only if the kernel is already gone.
        let _ = self.kernel.kill();
        let _ = self.kernel.wait();
    }
}

/// Picks a core to pin the guest to, preferably one that no other guest uses. The returned socket
/// reserves the core. Pinning is faster, because each guest system call switches between two host
/// processes.
fn claim_core() -> io::Result<(CpuSet, Option<UnixDatagram>)> {
    let (current, allowed) = (sched_getcpu()?, sched_getaffinity(Pid::from_raw(0))?);
    let others = (0..CpuSet::count()).filter(|core| allowed.is_set(*core) == Ok(true));
    let free = [current].into_iter().chain(others).find_map(|core| {
        let name = SocketAddr::from_abstract_name(format!("faultbench-core-{core}")).ok()?;
        Some((core, UnixDatagram::bind_addr(&name).ok()?))
    });
    let (core, claim) = free.unzip();
    let mut set = CpuSet::new();
    set.set(core.unwrap_or(current))?;
    Ok((set, claim))
}

/// The programs that the kernel had to preempt, according to its log.
pub fn preempted(log: &str) -> impl Iterator<Item = &str> {
    log.lines()
        .filter_map(|line| line.strip_prefix("faultbench: preempted "))
}

/// Whether the kernel log reports that the guest or the host ran out of memory.
pub fn ran_out_of_memory(log: &str) -> bool {
    log.to_lowercase().contains("out of memory")
}
