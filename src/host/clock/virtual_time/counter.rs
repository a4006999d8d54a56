//! The fast-forwarding clock: a counter in shared memory, and the code that reads it.
//!
//! Every read moves the counter forward, because programs expect successive timestamps to differ.

use std::arch::global_asm;
use std::fs::File;
use std::mem::offset_of;
use std::os::fd::{AsFd, AsRawFd};
use std::ptr::NonNull;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use nix::sys::memfd::{MFdFlags, memfd_create};
use nix::time::ClockId;

use crate::host::clock::image::Image;
use crate::host::clock::page::{self, PAGE_BYTES};
use crate::host::clock::shim::{PAGE, SHIM, WALL_CLOCKS};
use crate::host::refused::Refused;

const MONOTONIC_CLOCKS: u32 = 1 << libc::CLOCK_MONOTONIC
    | 1 << libc::CLOCK_MONOTONIC_RAW
    | 1 << libc::CLOCK_MONOTONIC_COARSE
    | 1 << libc::CLOCK_BOOTTIME
    | 1 << libc::CLOCK_BOOTTIME_ALARM;

/// How far one read moves the clock.
const READ_NS: u64 = 1_000;
/// Once reads have moved the clock this far past the last `advance_to`, each further read adds only
/// 1 ns. A program that polls the clock therefore cannot outrun other programs' timers.
const LEAD_NS_MAX: u64 = 1_000_000;

/// All fields are in nanoseconds.
#[repr(C)]
struct Layout {
    now: AtomicU64,
    /// Once `now` reaches this limit, reads add only 1 ns. See [`LEAD_NS_MAX`].
    limit: AtomicU64,
    /// The readings of the host's clocks when the counter was zero.
    wall: AtomicU64,
    monotonic: AtomicU64,
}

global_asm!(
    include_str!("counter.s"),
    PAGE = const PAGE,
    NOW = const offset_of!(Layout, now),
    LIMIT = const offset_of!(Layout, limit),
    WALL = const offset_of!(Layout, wall),
    MONOTONIC = const offset_of!(Layout, monotonic),
    WALL_CLOCKS = const WALL_CLOCKS,
    MONOTONIC_CLOCKS = const MONOTONIC_CLOCKS,
    READ_NS = const READ_NS,
    SYS_clock_gettime = const libc::SYS_clock_gettime,
    SYS_gettimeofday = const libc::SYS_gettimeofday,
    SYS_time = const libc::SYS_time,
);

unsafe extern "C" {
    static faultbench_virtual_shim: u8;
    static faultbench_virtual_shim_end: u8;
    static faultbench_virtual_gettime: u8;
    static faultbench_virtual_gettimeofday: u8;
    static faultbench_virtual_time: u8;
}

/// A shim that reads the counter.
pub fn image() -> Result<Image, Refused> {
    let length = offset(&raw const faultbench_virtual_shim_end);
    // SAFETY: the two symbols enclose a part of our own code, which is readable and never changes.
    let code = unsafe { std::slice::from_raw_parts(&raw const faultbench_virtual_shim, length) };
    Image::with_shim(code, |name| {
        let function = match name.strip_prefix(b"__vdso_").unwrap_or(name) {
            b"clock_gettime" => &raw const faultbench_virtual_gettime,
            b"gettimeofday" => &raw const faultbench_virtual_gettimeofday,
            b"time" => &raw const faultbench_virtual_time,
            _ => return None,
        };
        Some(SHIM + offset(function) as u64)
    })
}

fn offset(symbol: *const u8) -> usize {
    symbol.addr() - (&raw const faultbench_virtual_shim).addr()
}

pub struct Counter {
    layout: NonNull<Layout>,
    file: File,
}

// SAFETY: the memory belongs to the counter until it is dropped, and consists of atomics.
unsafe impl Send for Counter {}

impl Counter {
    pub fn new() -> Result<Counter, Refused> {
        let create = || -> std::io::Result<Counter> {
            let file = File::from(memfd_create("faultbench-time", MFdFlags::MFD_CLOEXEC)?);
            file.set_len(PAGE_BYTES as u64)?;
            let counter = Counter {
                layout: page::map(file.as_fd())?,
                file,
            };
            let Layout {
                wall, monotonic, ..
            } = counter.layout();
            wall.store(ns(ClockId::CLOCK_REALTIME.now()?.into()), SeqCst);
            monotonic.store(ns(ClockId::CLOCK_MONOTONIC.now()?.into()), SeqCst);
            Ok(counter)
        };
        let meaning = "cannot create shared memory for fast-forwarding";
        create().map_err(|error| Refused::io("memfd_create", &error, meaning))
    }

    fn layout(&self) -> &Layout {
        // SAFETY: the mapping is one page long, starts out zeroed and lives as long as `self`.
        unsafe { self.layout.as_ref() }
    }

    /// The path through which other processes can open the counter.
    pub fn path(&self) -> String {
        format!("/proc/{}/fd/{}", std::process::id(), self.file.as_raw_fd())
    }

    pub fn now(&self) -> Duration {
        Duration::from_nanos(self.layout().now.load(SeqCst))
    }

    pub fn advance_to(&self, time: Duration) {
        self.layout().now.fetch_max(ns(time), SeqCst);
        self.layout()
            .limit
            .fetch_max(ns(time) + LEAD_NS_MAX, SeqCst);
    }

    /// A clock's reading when the counter was zero. `None` for a clock that measures CPU time.
    pub fn origin(&self, clock: libc::clockid_t) -> Option<Duration> {
        let origin = match 1_u32.checked_shl(clock as u32)? {
            bit if bit & WALL_CLOCKS != 0 => &self.layout().wall,
            bit if bit & MONOTONIC_CLOCKS != 0 => &self.layout().monotonic,
            _ => return None,
        };
        Some(Duration::from_nanos(origin.load(SeqCst)))
    }

    /// Reads a clock on behalf of a program.
    pub fn read(&self, clock: libc::clockid_t) -> Option<Duration> {
        Some(
            self.origin(clock)?
                + Duration::from_nanos(self.layout().now.fetch_add(READ_NS, SeqCst)),
        )
    }
}

impl Drop for Counter {
    fn drop(&mut self) {
        // SAFETY: we mapped this page, and no reference to it outlives `self`.
        unsafe { libc::munmap(self.layout.as_ptr().cast(), PAGE_BYTES) };
    }
}

fn ns(time: Duration) -> u64 {
    time.as_nanos() as u64
}
