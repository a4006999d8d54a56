//! The control groups of this process, in version 1 or 2: their limits, and what they have used.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

pub(super) struct Cgroups {
    /// The text of `/proc/self/cgroup`.
    groups: String,
    root: PathBuf,
}

/// A group's memory, in bytes.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Memory {
    /// Above this, the kernel kills a process or throttles the group.
    pub limit: u64,
    /// Without the cache of files, which the kernel can take back.
    pub used: u64,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Cpu {
    pub limit_cores: f64,
    /// Since the group was made.
    pub used: Duration,
}

/// The number that follows `key` at the start of a line of the file.
fn number(file: &Path, key: &str) -> Option<u64> {
    let text = fs::read_to_string(file).ok()?;
    let mut lines = text.lines();
    lines.find_map(|it| it.strip_prefix(key)?.parse().ok())
}

impl Cgroups {
    pub fn own() -> Cgroups {
        let groups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
        Cgroups::at(&groups, Path::new("/sys/fs/cgroup"))
    }

    pub fn at(groups: &str, root: &Path) -> Cgroups {
        Cgroups {
            groups: groups.to_owned(),
            root: root.to_owned(),
        }
    }

    /// Each group's directory and its path in the hierarchy, followed by those above it. A group
    /// may lack a controller, and a container may see its own group as the root.
    fn directories(&self) -> impl Iterator<Item = (PathBuf, &Path)> {
        let groups = self.groups.lines();
        let groups = groups.filter_map(|it| it.split_once(':')?.1.split_once(":/"));
        groups.flat_map(move |(controller, path)| {
            let paths = Path::new(path).ancestors();
            paths.map(move |it| (self.root.join(controller).join(it), it))
        })
    }

    /// A count in the nearest group that has one of the files.
    pub fn count(&self, files: &[&str], key: &str) -> Option<u64> {
        let mut all = self.directories();
        all.find_map(|(dir, _)| files.iter().find_map(|it| number(&dir.join(it), key)))
    }

    /// Of the group that has the least left. Version 1 gives a huge limit if there is none.
    pub fn memory(&self) -> Option<Memory> {
        let of = |dir: &Path, limits: &[&str], usage: &str, prefix: &str| {
            let limits = limits.iter().filter_map(|file| number(&dir.join(file), ""));
            let limit = limits.min()?;
            let stat = |key| number(&dir.join("memory.stat"), &format!("{prefix}{key} "));
            let cache: u64 = ["active_file", "inactive_file"]
                .into_iter()
                .filter_map(stat)
                .sum();
            let used = number(&dir.join(usage), "")?.saturating_sub(cache);
            Some(Memory { limit, used })
        };
        let all = self.directories().filter_map(|(dir, _)| {
            let (second, first) = (["memory.max", "memory.high"], ["memory.limit_in_bytes"]);
            of(&dir, &second, "memory.current", "")
                .or_else(|| of(&dir, &first, "memory.usage_in_bytes", "total_"))
        });
        all.min_by_key(|it| it.limit.saturating_sub(it.used))
    }

    /// Of the group with the lowest limit, if any has one.
    pub fn cpu(&self) -> Option<Cpu> {
        let second = |dir: &Path| {
            let max = fs::read_to_string(dir.join("cpu.max")).ok()?;
            let (quota, period) = max.trim().split_once(' ')?;
            Some(Cpu {
                limit_cores: quota.parse::<f64>().ok()? / period.parse::<f64>().ok()?,
                used: Duration::from_micros(number(&dir.join("cpu.stat"), "usage_usec ")?),
            })
        };
        let first = |dir: &Path, path: &Path| {
            let read = |file| number(&dir.join(file), "");
            let limit_cores = read("cpu.cfs_quota_us")? as f64 / read("cpu.cfs_period_us")? as f64;
            let apart = self.root.join("cpuacct").join(path).join("cpuacct.usage");
            let used = Duration::from_nanos(read("cpuacct.usage").or_else(|| number(&apart, ""))?);
            Some(Cpu { limit_cores, used })
        };
        let all = self.directories();
        let all = all.filter_map(|(dir, path)| second(&dir).or_else(|| first(&dir, path)));
        all.min_by(|a, b| a.limit_cores.total_cmp(&b.limit_cores))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tightest_limits_are_read_in_either_version() {
        let second = [
            ("pod/step/memory.max", "max\n"),
            ("pod/step/cpu.max", "max 100000\n"),
            ("pod/memory.max", "1000\n"),
            ("pod/memory.current", "900\n"),
            ("pod/memory.stat", "inactive_file 200\nactive_file 100\n"),
            ("pod/cpu.max", "150000 100000\n"),
            ("pod/cpu.stat", "usage_usec 7\n"),
        ];
        let with = |max, high| {
            [
                &second[..],
                &[("pod/memory.max", max), ("pod/memory.high", high)],
            ]
            .concat()
        };
        let first = [
            ("memory/pod/memory.limit_in_bytes", "1000\n"),
            ("memory/pod/memory.usage_in_bytes", "900\n"),
            (
                "memory/pod/memory.stat",
                "active_file 1\ntotal_active_file 300\n",
            ),
            ("memory/memory.limit_in_bytes", "9223372036854771712\n"),
            ("memory/memory.usage_in_bytes", "5000\n"),
            ("cpu/cpu.cfs_quota_us", "-1\n"),
            ("cpu/pod/cpu.cfs_quota_us", "150000\n"),
            ("cpu/pod/cpu.cfs_period_us", "100000\n"),
            ("cpuacct/pod/cpuacct.usage", "7000\n"),
        ];
        for (groups, files) in [
            ("0::/pod/step\n", &second[..]),
            ("0::/pod/step\n", &with("max\n", "1000\n")),
            ("0::/pod/step\n", &with("2000\n", "1000\n")),
            ("0::/pod/step\n", &with("1000\n", "max\n")),
            ("4:memory:/pod\n2:cpuacct:/pod\n1:cpu:/pod\n", &first),
        ] {
            let root = tempfile::tempdir().unwrap();
            let groups = Cgroups::at(groups, root.path());
            assert_eq!((groups.memory(), groups.cpu()), (None, None));
            for (file, text) in files {
                let file = root.path().join(file);
                fs::create_dir_all(file.parent().unwrap()).unwrap();
                fs::write(file, text).unwrap();
            }
            let (memory, cpu) = (groups.memory().unwrap(), groups.cpu().unwrap());
            assert_eq!((memory.limit, memory.used), (1000, 600));
            assert_eq!((cpu.limit_cores, cpu.used.as_micros()), (1.5, 7));
        }
    }
}
