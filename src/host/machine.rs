//! Describes the machine, so that users can compare runs.

use nix::sys::utsname::uname;

use crate::text::names::counted;

/// For example `Linux 6.1.0 x86_64, 4 cores, 15.6 GiB`. Omits values that cannot be read.
pub fn describe() -> String {
    let kernel = uname().ok().map(|name| {
        let part = |part: &std::ffi::OsStr| part.to_string_lossy().into_owned();
        let parts = [name.sysname(), name.release(), name.machine()];
        parts.map(part).join(" ")
    });
    let cores = std::thread::available_parallelism().ok();
    let cores = cores.map(|n| counted(n.get(), "core"));
    let memory = std::fs::read_to_string("/proc/meminfo").ok();
    let memory = memory.as_deref().and_then(memory_kib);
    let memory = memory.map(|kib| format!("{:.1} GiB", kib as f64 / f64::from(1 << 20)));
    let known = [kernel, cores, memory].into_iter().flatten();
    known.collect::<Vec<_>>().join(", ")
}

fn memory_kib(text: &str) -> Option<u64> {
    let total = text
        .lines()
        .find_map(|line| line.strip_prefix("MemTotal:"))?;
    total.trim().strip_suffix(" kB")?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_meminfo() {
        assert_eq!(
            memory_kib("MemTotal:       16384 kB\nMemFree: 1 kB\n"),
            Some(16384)
        );
        assert!(describe().starts_with("Linux "), "{}", describe());
    }
}
