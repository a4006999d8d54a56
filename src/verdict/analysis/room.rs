//! Stops reading a history before memory runs out. Without this guard, the kernel would kill
//! faultbench or some other process with no explanation.

use std::fs;
use std::io::{self, Read};

/// The percentage of available memory that a history may use. The rest is reserved for the checker.
pub const MEMORY_PERCENT_MAX: u64 = 75;

/// Memory use is checked once per this many calls to `read`.
const READS: u32 = 16;

/// A reader that fails once the process uses too much memory.
pub struct Guarded<R> {
    input: R,
    /// The limit on resident memory, in bytes.
    most: u64,
    reads: u32,
}

impl<R> Guarded<R> {
    pub fn new(input: R) -> Guarded<R> {
        let free = free().map(|free| free / 100 * MEMORY_PERCENT_MAX);
        Guarded {
            input,
            most: free.map_or(u64::MAX, |free| held().unwrap_or(0).saturating_add(free)),
            reads: 0,
        }
    }
}

impl<R: Read> Read for Guarded<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        self.reads += 1;
        if self.reads.is_multiple_of(READS) && held().is_some_and(|held| held > self.most) {
            let problem = format!(
                "the history needs more than {} MiB ({MEMORY_PERCENT_MAX} % of available memory)",
                self.most >> 20
            );
            return Err(io::Error::new(io::ErrorKind::OutOfMemory, problem));
        }
        self.input.read(into)
    }
}

/// The resident memory of this process, in bytes.
fn held() -> Option<u64> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    kibibytes(&status, "VmRSS:")
}

/// The available memory in bytes, capped by the cgroup limit.
fn free() -> Option<u64> {
    const LIMITS: [&str; 2] = [
        "/sys/fs/cgroup/memory.max",
        "/sys/fs/cgroup/memory/memory.limit_in_bytes",
    ];
    let free = kibibytes(&fs::read_to_string("/proc/meminfo").ok()?, "MemAvailable:")?;
    let limits = LIMITS
        .iter()
        .filter_map(|path| fs::read_to_string(path).ok()?.trim().parse().ok());
    Some(limits.fold(free, u64::min))
}

/// Parses a line such as `VmRSS: 5120 kB` into bytes.
fn kibibytes(text: &str, name: &str) -> Option<u64> {
    let line = text.lines().find_map(|line| line.strip_prefix(name))?;
    let number: u64 = line.split_whitespace().next()?.parse().ok()?;
    number.checked_mul(1024)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reading_stops_at_the_memory_limit() {
        let read = |most| {
            let input = Guarded {
                input: io::repeat(b' ').take(1 << 20),
                most,
                reads: 0,
            };
            io::copy(&mut io::BufReader::new(input), &mut io::sink())
        };
        assert_eq!(read(u64::MAX).ok(), Some(1 << 20));
        let error = read(1 << 20).expect_err("a program of more than a megabyte");
        assert_eq!(error.kind(), io::ErrorKind::OutOfMemory);
        assert!(Guarded::new(io::empty()).most > 1 << 20);
    }
}
