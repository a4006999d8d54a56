//! The fake clock's machine code. It is assembled from the processor's `shim.s` and copied into
//! node processes.

use crate::host::processor::{PAGE_BYTES_MAX, UNUSED_ADDRESS, VDSO_PREFIX};

/// The fixed address of the clock page.
pub(super) const PAGE: u64 = UNUSED_ADDRESS;
/// The address of the code, directly after the page.
pub(in crate::host) const SHIM: u64 = PAGE + PAGE_BYTES_MAX;

/// Bit set of the wall clocks: REALTIME, its COARSE and ALARM variants, and TAI.
pub(in crate::host) const WALL_CLOCKS: u32 = 1 << libc::CLOCK_REALTIME
    | 1 << libc::CLOCK_REALTIME_COARSE
    | 1 << libc::CLOCK_REALTIME_ALARM
    | 1 << libc::CLOCK_TAI;

/// The handler uses the signal stack if there is one, because goroutine stacks are small.
pub(in crate::host) const SA_FLAGS: i32 =
    libc::SA_SIGINFO | libc::SA_ONSTACK | libc::SA_NODEFER | SA_RESTORER;
/// A kernel constant that libc does not export.
const SA_RESTORER: i32 = 0x0400_0000;

/// Blocks signals while the handler runs, except for signals that the handler itself can raise.
pub(in crate::host) const SA_MASK: u64 = !(1 << (libc::SIGSYS - 1)
    | 1 << (libc::SIGSEGV - 1)
    | 1 << (libc::SIGBUS - 1)
    | 1 << (libc::SIGTRAP - 1));

/// Only deadlines between 1987 and 2242 are treated as wall clock times.
pub(in crate::host) const DEADLINE_S_MIN: i64 = 1 << 29;
pub(in crate::host) const DEADLINE_S_MAX: i64 = 1 << 33;
/// Deadlines are clamped to about two years from the clock's reference point. Conversion to host
/// time multiplies that distance by at most 16, so a converted deadline is never before 1970.
pub(in crate::host) const DISTANCE_NS_MAX: i64 = 1 << 56;

/// Assembles a processor's shim, with its own operands and those that all shims use.
macro_rules! assemble {
    ($source:expr, $($operands:tt)*) => {
        use $crate::host::clock::shim;

        std::arch::global_asm!(
            $source,
            SHIM = const shim::SHIM,
            PAGE_BYTES_MAX = const super::PAGE_BYTES_MAX,
            WALL_CLOCKS = const shim::WALL_CLOCKS,
            CLOCK_TAI = const libc::CLOCK_TAI,
            SA_FLAGS = const shim::SA_FLAGS,
            SA_MASK = const shim::SA_MASK,
            SIGSYS = const libc::SIGSYS,
            DEADLINE_S_MIN = const shim::DEADLINE_S_MIN,
            DEADLINE_S_MAX = const shim::DEADLINE_S_MAX,
            DISTANCE_NS_MAX = const shim::DISTANCE_NS_MAX,
            UC_STACK_START = const std::mem::offset_of!(libc::ucontext_t, uc_stack.ss_sp),
            UC_STACK_SIZE = const std::mem::offset_of!(libc::ucontext_t, uc_stack.ss_size),
            SYS_clock_gettime = const libc::SYS_clock_gettime,
            SYS_gettimeofday = const libc::SYS_gettimeofday,
            SYS_futex = const libc::SYS_futex,
            SYS_futex_waitv = const libc::SYS_futex_waitv,
            SYS_clock_nanosleep = const libc::SYS_clock_nanosleep,
            SYS_timerfd_settime = const libc::SYS_timerfd_settime,
            SYS_timer_settime = const libc::SYS_timer_settime,
            SYS_rt_sigprocmask = const libc::SYS_rt_sigprocmask,
            SYS_rt_sigaction = const libc::SYS_rt_sigaction,
            SYS_rt_sigsuspend = const libc::SYS_rt_sigsuspend,
            SYS_rt_sigreturn = const libc::SYS_rt_sigreturn,
            SYS_ppoll = const libc::SYS_ppoll,
            SYS_pselect6 = const libc::SYS_pselect6,
            $($operands)*
        );
    };
}
pub(in crate::host) use assemble;

unsafe extern "C" {
    static faultbench_clock_shim: u8;
    static faultbench_clock_shim_end: u8;
    static faultbench_clock_sigaction: u8;
    static faultbench_clock_gettime: u8;
    static faultbench_clock_gettimeofday: u8;
    static faultbench_clock_time: u8;
}

/// Addresses in a process's real vDSO. The process's copy of the shim begins with this table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Table {
    pub vdso: u64,
    pub vdso_length: u64,
    pub clock_gettime: u64,
    pub gettimeofday: u64,
}

impl Table {
    pub(super) fn bytes(self) -> [u8; 32] {
        let words = [
            self.vdso,
            self.vdso_length,
            self.clock_gettime,
            self.gettimeofday,
        ];
        let mut bytes = [0; 32];
        for (place, word) in bytes.as_chunks_mut::<8>().0.iter_mut().zip(words) {
            place.copy_from_slice(&word.to_le_bytes());
        }
        bytes
    }
}

/// The code, with an empty table.
pub(super) fn code() -> &'static [u8] {
    let [start, end] = [
        &raw const faultbench_clock_shim,
        &raw const faultbench_clock_shim_end,
    ];
    // SAFETY: both symbols are in the read-only section that `shim.s` defines, in this order.
    unsafe { std::slice::from_raw_parts(start, end.addr() - start.addr()) }
}

/// The address of the SIGSYS `struct sigaction` in a node process.
pub(super) fn sigaction() -> u64 {
    address(&raw const faultbench_clock_sigaction)
}

/// The address of the shim function that replaces a vDSO symbol, if any.
pub(super) fn replacement(symbol: &[u8]) -> Option<u64> {
    match symbol.strip_prefix(VDSO_PREFIX).unwrap_or(symbol) {
        b"clock_gettime" => Some(address(&raw const faultbench_clock_gettime)),
        b"gettimeofday" => Some(address(&raw const faultbench_clock_gettimeofday)),
        b"time" => Some(address(&raw const faultbench_clock_time)),
        _ => None,
    }
}

/// Translates a shim address in this program to its address in a node process.
fn address(here: *const u8) -> u64 {
    SHIM + (here.addr() - (&raw const faultbench_clock_shim).addr()) as u64
}
