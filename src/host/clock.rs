//! Fake wall clocks. Each node's time of day can be offset, sped up or slowed down without touching
//! the host's clock. This works on unmodified programs and needs no privileges.
//!
//! Programs read the time through the vDSO (`vdso(7)`). On each exec, we lead the clock symbols in
//! that process's vDSO to our own functions. These read the real clock and apply the skew stored in
//! a shared memory page. Changing the clock therefore takes only one write to that page.
//!
//! Some system calls also read the time or wait for a wall clock deadline. A seccomp filter
//! redirects these calls to a SIGSYS handler. The handler and our clock functions form the *shim*,
//! a piece of machine code mapped next to the page. `shim`, `vdso` and `image` prepare all this,
//! `filter` selects the calls to trap, and `watch` and `execution` intercept every exec.
//!
//! The fake clock does not apply to file timestamps, the CPU's time stamp counter, CLOCK_MONOTONIC,
//! `adjtimex(2)` or 32-bit programs. It also does not apply to deadlines in io_uring and POSIX
//! message queues. A wait that is already in progress ignores clock changes.
//!
//! `clone3(2)` fails with ENOSYS, so programs fall back to `clone(2)` as on older kernels.

mod execution;
mod filter;
mod image;
mod page;
#[cfg(not(has_virtual_time))]
mod real_time_only;
mod remote;
pub(super) mod shim;
mod tracee;
mod vdso;
#[cfg(has_virtual_time)]
pub mod virtual_time;
mod watch;

use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use nix::sys::time::TimeValLike;
use nix::time::{ClockId, clock_gettime};
use parking_lot::Mutex;

use super::listener::Interceptors;
use super::refused::Refused;
use crate::faults::skew::{RATE_MAX, Skew};
use image::Image;
use page::{Line, Page};
#[cfg(not(has_virtual_time))]
pub use real_time_only::virtual_time;
use watch::Watch;

/// Clocks are clamped to the years 1990 to 2200. Much earlier or later dates break the time
/// arithmetic of programs and of the kernel.
const NODE_S_MIN: i64 = 631_152_000;
const NODE_S_MAX: i64 = 7_258_118_400;
const NS_PER_S: i64 = 1_000_000_000;

/// Holds the image shared by all clocks of a run.
#[derive(Debug)]
pub struct Keeper {
    image: Arc<Image>,
}

impl Keeper {
    /// Fails if this kernel does not support fake clocks.
    pub fn new() -> Result<Arc<Keeper>, Refused> {
        let image = Arc::new(Image::of_host()?);
        Ok(Arc::new(Keeper { image }))
    }
}

/// A node's fake wall clock. It matches the host's clock until it is changed.
#[derive(Debug)]
pub struct Clock {
    keeper: Arc<Keeper>,
    page: Arc<Page>,
    /// The value last written to the page.
    line: Mutex<Line>,
}

impl Clock {
    pub fn new(keeper: &Arc<Keeper>) -> Result<Clock, Refused> {
        let line = Line::unskewed(host_ns());
        Ok(Clock {
            keeper: Arc::clone(keeper),
            page: Arc::new(Page::new(&line)?),
            line: Mutex::new(line),
        })
    }

    /// Sets the clock to the host's time plus `skew`. Processes see the change on their next read.
    pub fn set(&self, skew: Skew) {
        self.change(|host_ns, _| {
            let node_ns = host_ns.saturating_add(skew.offset_ns);
            clamped(host_ns, node_ns, skew.rate)
        });
    }

    /// Moves the clock forward or back from its current time.
    pub fn jump(&self, by_ns: i64) {
        self.change(|host_ns, line| {
            let node_ns = line.at(host_ns).saturating_add(by_ns);
            clamped(host_ns, node_ns, line.rate)
        });
    }

    /// Makes the clock stand still. A wait for a later time still ends, as on the slowest clock. It
    /// is counted from the last [`Clock::renew`], so call that often, or such waits end at once.
    pub fn hold(&self, node_ns: i64) {
        self.change(|host_ns, _| Line {
            rate: 0.0,
            ..clamped(host_ns, node_ns, 1.0)
        });
    }

    pub fn is_held(&self) -> bool {
        self.line.lock().rate == 0.0
    }

    /// Changes neither the time nor the rate.
    pub fn renew(&self) {
        self.change(|host_ns, line| Line {
            host_ns,
            node_ns: line.at(host_ns),
            rate: line.rate,
        });
    }

    pub fn reset(&self) {
        self.change(|host_ns, _| Line::unskewed(host_ns));
    }

    /// How far the clock is currently ahead of the host's.
    pub fn offset_ns(&self) -> i64 {
        let line = self.line.lock();
        let host_ns = host_ns();
        line.at(host_ns) - host_ns
    }

    fn change(&self, to: impl FnOnce(i64, &Line) -> Line) {
        let mut line = self.line.lock();
        *line = to(host_ns(), &line);
        self.page.write(&line);
    }

    /// Prepares to start a process with this clock. The clock and `interceptors` share a seccomp
    /// listener.
    pub(super) fn watch(&self, interceptors: Interceptors) -> Result<Watch, Refused> {
        Watch::begin(&self.page, &self.keeper.image, interceptors)
    }

    /// Whether a process uses this clock. Looks for the clock's page in the process's memory map.
    pub(super) fn is_of(&self, pid: i32) -> bool {
        let maps = std::fs::read_to_string(format!("/proc/{pid}/maps")).unwrap_or_default();
        let inode = self.page.inode().to_string();
        // A line's fields are address, permissions, offset, device, inode and name.
        maps.lines().any(|line| {
            line.contains(Page::NAME) && line.split_ascii_whitespace().nth(4) == Some(&inode)
        })
    }
}

/// Clamps the time and rate to the supported range.
fn clamped(host_ns: i64, node_ns: i64, rate: f64) -> Line {
    Line {
        host_ns,
        node_ns: node_ns.clamp(NODE_S_MIN * NS_PER_S, NODE_S_MAX * NS_PER_S),
        rate: if rate.is_nan() { 1.0 } else { rate.clamp(1.0 / RATE_MAX, RATE_MAX) },
    }
}

fn host_ns() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.map_or(0, |since| since.as_nanos() as i64)
}

/// This process's wall clock time minus the system-wide monotonic time.
pub fn lead_ns() -> i64 {
    let monotonic =
        clock_gettime(ClockId::CLOCK_MONOTONIC).map_or(0, |time| time.num_nanoseconds());
    host_ns() - monotonic
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_and_rate_are_clamped() {
        let line = clamped(5, i64::MAX, f64::INFINITY);
        assert_eq!(line.node_ns, NODE_S_MAX * NS_PER_S);
        assert_eq!(line.rate, RATE_MAX);
        let line = clamped(5, i64::MIN, f64::NAN);
        assert_eq!(line.node_ns, NODE_S_MIN * NS_PER_S);
        assert_eq!(line.rate, 1.0);
    }
}
