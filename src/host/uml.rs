//! User-mode Linux: a kernel that runs as an ordinary process. `kernel/README.md` describes the
//! changes that make the kernel deterministic.

pub mod calls;
mod guest;
pub mod init;
pub mod records;

use std::path::PathBuf;
use std::sync::OnceLock;
use std::{env, fs};

pub use guest::{Guest, Heard};

const KERNEL_NAME: &str = "faultbench-kernel";
pub const HOW_TO_GET: &str = if cfg!(has_virtual_time) {
    "install a release package, or run `kernel/build.sh --download` in faultbench's source tree"
} else {
    "run in real time, or on another machine"
};

/// A kernel that has the calls and files that this program uses contains this text.
const PROTOCOL: &str = "faultbench-guest-2.";
/// The file in the kernel's working directory from which the guest reads its plan's steps.
pub const STEPS: &str = "steps";

/// The guest's memory, which also holds the nodes' files. The host allocates pages on demand.
pub const MEMORY_GIB: u64 = 6;
/// The guest's wall clock starts at 2026-01-01 00:00 UTC.
const BOOT_TIME_NS: u64 = 1_767_225_600_000_000_000;

/// Finds the kernel: `$FAULTBENCH_KERNEL`, else next to this program, else in the user's cache.
pub fn find_kernel() -> Result<PathBuf, String> {
    if !cfg!(has_virtual_time) {
        return Err("virtual time needs an x86-64 processor".to_owned());
    }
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
    let found = found
        .and_then(|path| path.canonicalize().ok())
        .ok_or_else(|| {
            let places: Vec<_> = places.iter().map(|path| path.to_string_lossy()).collect();
            format!(
                "there is no kernel for virtual time at {}",
                places.join(" or ")
            )
        })?;
    static SUITABLE: OnceLock<PathBuf> = OnceLock::new();
    if SUITABLE.get() != Some(&found) {
        let shown = found.display();
        let bytes = fs::read(&found).map_err(|error| format!("cannot read {shown}: {error}"))?;
        if memchr::memmem::find(&bytes, PROTOCOL.as_bytes()).is_none() {
            return Err(format!(
                "{shown} is not a kernel for this version of faultbench"
            ));
        }
        let _ = SUITABLE.set(found.clone());
    }
    Ok(found)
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
