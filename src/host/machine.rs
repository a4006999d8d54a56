//! Describes the machine, so that users can compare runs, and says whether it has room for more.

use std::time::{Duration, Instant};

use nix::sched::sched_getaffinity;
use nix::sys::resource::{UsageWho, getrusage};
use nix::sys::time::TimeValLike;
use nix::sys::utsname::uname;
use nix::unistd::Pid;

use super::cgroup::{Cgroups, Cpu, Memory};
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

/// How many more runs the machine can take, within the limits of this process's control groups. It
/// grows slowly, since a cluster's needs show late.
pub struct Headroom {
    since: Instant,
    /// The idle and the total time of the usable cores at `since`.
    ticks: Option<(u64, u64)>,
    cpu: Option<Cpu>,
    runs: usize,
    needs: Needs,
}

/// What a control group's memory has shown about the runs, in bytes.
#[derive(Default, Clone, Copy)]
struct Needs {
    /// What was used before the first run.
    base: u64,
    /// The most that the runs in progress have had on average.
    each: u64,
}

impl Needs {
    /// How many runs fit. Exceeding the limit kills, and a run grows until it is checked, so each
    /// gets room to double.
    fn fitting(&mut self, memory: Memory, running: usize) -> usize {
        let grown = memory.used.saturating_sub(self.base);
        self.each = self
            .each
            .max(grown.checked_div(running as u64).unwrap_or(0));
        let count = memory.limit.saturating_sub(self.base) / 2 / self.each.max(1);
        usize::try_from(count).unwrap_or(usize::MAX)
    }
}

impl Default for Headroom {
    fn default() -> Headroom {
        Headroom {
            since: Instant::now(),
            ticks: ticks(),
            cpu: Cgroups::own().cpu(),
            runs: 0,
            needs: Needs {
                base: Cgroups::own().memory().map_or(0, |memory| memory.used),
                each: 0,
            },
        }
    }
}

impl Headroom {
    /// Whether a run can join those in progress. However busy the cores are, each can have one.
    pub fn has_room(&mut self, running: usize) -> bool {
        if self.since.elapsed() >= SAMPLE {
            let before = std::mem::take(self);
            let idle = self.idle_since(&before);
            let cores = std::thread::available_parallelism().map_or(1, usize::from);
            self.needs = before.needs;
            let memory = Cgroups::own().memory();
            let fitting = memory.map_or(usize::MAX, |memory| self.needs.fitting(memory, running));
            if has_spare_memory() && (idle >= IDLE_MIN || running < cores) {
                let by_cores = 1 + (idle * cores as f64 / 2.0).round() as usize;
                self.runs = by_cores.min(fitting.saturating_sub(running));
            }
        }
        self.runs > 0 || running == 0
    }

    /// The unused share of the cores' time, or of the group's quota if that is less.
    fn idle_since(&self, before: &Headroom) -> f64 {
        let of_cores = before.ticks.zip(self.ticks).map_or(0.0, |(before, now)| {
            now.0.saturating_sub(before.0) as f64 / now.1.saturating_sub(before.1).max(1) as f64
        });
        let seconds = (self.since - before.since).as_secs_f64();
        let of_quota = before.cpu.zip(self.cpu).map_or(1.0, |(before, now)| {
            1.0 - now.used.saturating_sub(before.used).as_secs_f64() / (now.limit_cores * seconds)
        });
        of_cores.min(of_quota).max(0.0)
    }

    pub fn note_start(&mut self) {
        self.runs = self.runs.saturating_sub(1);
    }
}

/// Whether enough of the machine's memory and of the group's is unused to start another cluster.
pub fn has_spare_memory() -> bool {
    let memory = std::fs::read_to_string("/proc/meminfo").unwrap_or_default();
    let kib = |field| memory_kib(&memory, field).unwrap_or_default() as f64;
    let is_spare = |it: Memory| it.used as f64 <= (1.0 - MEMORY_FREE_MIN) * it.limit as f64;
    kib("MemAvailable:") >= MEMORY_FREE_MIN * kib("MemTotal:")
        && Cgroups::own().memory().is_none_or(is_spare)
}

fn ticks() -> Option<(u64, u64)> {
    let stat = std::fs::read_to_string("/proc/stat").ok()?;
    let usable = sched_getaffinity(Pid::from_raw(0)).ok();
    ticks_of(&stat, |core| {
        usable.is_none_or(|it| it.is_set(core) == Ok(true))
    })
    // A container may have a file of its own, in which the cores have other numbers.
    .or_else(|| ticks_of(&stat, |_| true))
}

fn ticks_of(stat: &str, is_usable: impl Fn(usize) -> bool) -> Option<(u64, u64)> {
    let of_core = |line: &str| {
        let (core, columns) = line.strip_prefix("cpu")?.split_once(' ')?;
        core.parse().ok().filter(|it| is_usable(*it))?;
        // The later columns are included in the first eight. Time at a low priority (the second)
        // can be had as well as idle time (the fourth and fifth).
        let columns = columns.split_whitespace().take(8);
        let ticks: Vec<u64> = columns.map(|it| it.parse().ok()).collect::<Option<_>>()?;
        Some((
            ticks.get(1)? + ticks.get(3)? + ticks.get(4)?,
            ticks.iter().sum::<u64>(),
        ))
    };
    let cores = stat.lines().filter_map(of_core);
    cores.reduce(|sum, it| (sum.0 + it.0, sum.1 + it.1))
}

fn memory_kib(text: &str, field: &str) -> Option<u64> {
    let total = text.lines().find_map(|line| line.strip_prefix(field))?;
    total.trim().strip_suffix(" kB")?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_runs_in_a_group_have_room_to_double() {
        let mut needs = Needs { base: 40, each: 0 };
        let mut fitting = |used, running| needs.fitting(Memory { limit: 400, used }, running);
        assert_eq!(fitting(100, 1), 3);
        assert_eq!(fitting(220, 2), 2);
        // Young runs will grow as the earlier ones have.
        assert_eq!(fitting(60, 2), 2);
    }

    #[test]
    fn only_usable_cores_within_the_quota_count_as_idle() {
        let stat = "cpu  9 0 0 11 0 0 0 0\ncpu0 9 0 0 1 0 0 0 0\ncpu1 0 0 0 10 0 0 0 0\nintr 5\n";
        assert_eq!(ticks_of(stat, |core| core == 0), Some((1, 10)));
        assert_eq!(ticks_of(stat, |_| true), Some((11, 20)));
        let start = Instant::now();
        let after = |seconds: u64, limit: Option<f64>| Headroom {
            since: start + Duration::from_secs(seconds),
            ticks: Some((3 * seconds, 4 * seconds)),
            cpu: limit.map(|limit_cores| Cpu {
                limit_cores,
                used: Duration::from_secs(seconds),
            }),
            runs: 0,
            needs: Needs::default(),
        };
        let idle = |limit| after(1, limit).idle_since(&after(0, limit));
        assert_eq!(
            [None, Some(8.0), Some(2.0), Some(1.0)].map(idle),
            [0.75, 0.75, 0.5, 0.0]
        );
    }

    #[test]
    fn parses_meminfo() {
        assert_eq!(
            memory_kib("MemTotal:       16384 kB\nMemFree: 1 kB\n", "MemTotal:"),
            Some(16384)
        );
        assert!(describe().starts_with("Linux "), "{}", describe());
    }
}
