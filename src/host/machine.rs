//! Describes the machine, so that users can compare runs, and says whether it has room for more.

use std::time::{Duration, Instant};

use nix::sys::resource::{UsageWho, getrusage};
use nix::sys::time::TimeValLike;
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
    let memory = memory.and_then(|text| memory_kib(&text, "MemTotal:"));
    let memory = memory.map(|kib| format!("{:.1} GiB", kib as f64 / f64::from(1 << 20)));
    let known = [kernel, cores, memory].into_iter().flatten();
    known.collect::<Vec<_>>().join(", ")
}

/// The CPU time of this process, and of its descendants that have ended.
pub(crate) fn cpu_time() -> Duration {
    let usages = [UsageWho::RUSAGE_SELF, UsageWho::RUSAGE_CHILDREN].map(getrusage);
    let usages = usages.into_iter().flatten();
    let times = usages.map(|it| (it.user_time() + it.system_time()).num_microseconds());
    Duration::from_micros(times.sum::<i64>().unsigned_abs())
}

/// The cores' use is measured over at least this long, and a run that has started is given this
/// long to show in it.
const SAMPLE: Duration = Duration::from_millis(700);
/// Another run starts only if this share of the cores' time and of the memory is unused.
const IDLE_MIN: f64 = 0.25;
const MEMORY_FREE_MIN: f64 = 0.3;

/// How many more runs the machine can take. It grows slowly, since a cluster's needs show late.
pub struct Headroom {
    since: Instant,
    /// The idle and the total time of all cores at `since`.
    ticks: Option<(u64, u64)>,
    runs: usize,
}

impl Default for Headroom {
    fn default() -> Headroom {
        Headroom {
            since: Instant::now(),
            ticks: ticks(),
            runs: 0,
        }
    }
}

impl Headroom {
    /// Whether a run can join those in progress. However busy the cores are, each can have one.
    pub fn has_room(&mut self, running: usize) -> bool {
        if self.since.elapsed() >= SAMPLE {
            let before = std::mem::take(self).ticks;
            let idle = before.zip(self.ticks).map_or(0.0, |(before, now)| {
                now.0.saturating_sub(before.0) as f64 / now.1.saturating_sub(before.1).max(1) as f64
            });
            let cores = std::thread::available_parallelism().map_or(1, usize::from);
            if has_spare_memory() && (idle >= IDLE_MIN || running < cores) {
                self.runs = 1 + (idle * cores as f64 / 4.0) as usize;
            }
        }
        self.runs > 0 || running == 0
    }

    pub fn note_start(&mut self) {
        self.runs = self.runs.saturating_sub(1);
    }
}

/// Whether enough of the memory is unused to start another cluster.
pub fn has_spare_memory() -> bool {
    let memory = std::fs::read_to_string("/proc/meminfo").unwrap_or_default();
    let kib = |field| memory_kib(&memory, field).unwrap_or_default() as f64;
    kib("MemAvailable:") >= MEMORY_FREE_MIN * kib("MemTotal:")
}

fn ticks() -> Option<(u64, u64)> {
    let stat = std::fs::read_to_string("/proc/stat").ok()?;
    let columns = stat.lines().next()?.split_whitespace().skip(1);
    // The later columns are included in the first eight. Time at a low priority (the second) can
    // be had as well as idle time (the fourth and fifth).
    let ticks: Vec<u64> = columns
        .take(8)
        .map(|it| it.parse().ok())
        .collect::<Option<_>>()?;
    Some((
        ticks.get(1)? + ticks.get(3)? + ticks.get(4)?,
        ticks.iter().sum(),
    ))
}

fn memory_kib(text: &str, field: &str) -> Option<u64> {
    let total = text.lines().find_map(|line| line.strip_prefix(field))?;
    total.trim().strip_suffix(" kB")?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_meminfo() {
        assert_eq!(
            memory_kib("MemTotal:       16384 kB\nMemFree: 1 kB\n", "MemTotal:"),
            Some(16384)
        );
        assert!(describe().starts_with("Linux "), "{}", describe());
    }
}
