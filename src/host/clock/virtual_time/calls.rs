//! Emulates time-dependent system calls on the fast-forwarding clock.

use std::io::{IoSlice, IoSliceMut};
use std::time::Duration;

use libc::{c_long, sock_filter, user_regs_struct};
use nix::sys::uio::{RemoteIoVec, process_vm_readv, process_vm_writev};
use nix::unistd::Pid;

use super::counter::Counter;
use crate::host::bpf::{end, jump, load};

/// How a call passes its timeout.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Format {
    Milliseconds,
    Timespec,
    Timeval,
}

/// Blocking calls, as `(call number, timeout argument's index, its format, errno on timeout or 0)`.
const WAITS: [(c_long, usize, Format, i32); 12] = [
    (libc::SYS_futex, 3, Format::Timespec, libc::ETIMEDOUT),
    (libc::SYS_nanosleep, 0, Format::Timespec, 0),
    (libc::SYS_clock_nanosleep, 2, Format::Timespec, 0),
    (libc::SYS_epoll_wait, 3, Format::Milliseconds, 0),
    (libc::SYS_epoll_pwait, 3, Format::Milliseconds, 0),
    (libc::SYS_epoll_pwait2, 3, Format::Timespec, 0),
    (libc::SYS_poll, 2, Format::Milliseconds, 0),
    (libc::SYS_ppoll, 2, Format::Timespec, 0),
    (libc::SYS_select, 4, Format::Timeval, 0),
    (libc::SYS_pselect6, 4, Format::Timespec, 0),
    (libc::SYS_rt_sigtimedwait, 2, Format::Timespec, libc::EAGAIN),
    (libc::SYS_semtimedop, 3, Format::Timespec, libc::EAGAIN),
];

/// Calls that set timers on the host's clock. If the argument at the given index is zero, the call
/// sets no timer.
const HOST_TIMERS: [(c_long, usize, &str); 6] = [
    (libc::SYS_timerfd_settime, 2, "timerfd_settime(2)"),
    (libc::SYS_timer_settime, 2, "timer_settime(2)"),
    (libc::SYS_setitimer, 1, "setitimer(2)"),
    (libc::SYS_alarm, 0, "alarm(2)"),
    (libc::SYS_mq_timedsend, 4, "mq_timedsend(2)"),
    (libc::SYS_mq_timedreceive, 4, "mq_timedreceive(2)"),
];

const ALWAYS_TRACED: [c_long; 5] = [
    libc::SYS_clock_gettime,
    libc::SYS_gettimeofday,
    libc::SYS_time,
    libc::SYS_connect,
    libc::SYS_setsockopt,
];

/// A kernel constant that libc does not export.
const SYS_FUTEX_WAIT: c_long = 455;

/// These calls fail with ENOSYS, as on an older kernel. Programs then use the calls in `WAITS`.
const HIDDEN: [c_long; 4] = [
    libc::SYS_io_uring_setup,
    libc::SYS_io_setup,
    libc::SYS_futex_waitv,
    SYS_FUTEX_WAIT,
];

/// Builds the seccomp filter. Waits without a timeout are not intercepted.
pub fn filter() -> Vec<sock_filter> {
    let (trace, allow) = (end(libc::SECCOMP_RET_TRACE), end(libc::SECCOMP_RET_ALLOW));
    let equals = |value, then, otherwise| jump(libc::BPF_JEQ, value, then, otherwise);
    let argument = |at: usize| (std::mem::offset_of!(libc::seccomp_data, args) + 8 * at) as u32;
    let unless_zero = |at| {
        let (low, high) = (load(argument(at)), load(argument(at) + 4));
        vec![low, equals(0, 0, 2), high, equals(0, 1, 0), trace, allow]
    };
    let if_positive = |at| {
        let is_negative = jump(libc::BPF_JSET, 1 << 31, 1, 0);
        vec![
            load(argument(at)),
            equals(0, 2, 0),
            is_negative,
            trace,
            allow,
        ]
    };
    let mut program = vec![load(0)];
    let mut add = |number: c_long, rule: Vec<sock_filter>| {
        program.push(equals(number as u32, 0, rule.len() as u8));
        program.extend(rule);
    };
    for (number, at, format, _) in WAITS {
        add(
            number,
            if format == Format::Milliseconds { if_positive(at) } else { unless_zero(at) },
        );
    }
    for (number, at, _) in HOST_TIMERS {
        add(number, unless_zero(at));
    }
    for number in ALWAYS_TRACED {
        add(number, vec![trace]);
    }
    for number in HIDDEN {
        add(
            number,
            vec![end(libc::SECCOMP_RET_ERRNO | libc::ENOSYS as u32)],
        );
    }
    program.push(allow);
    program
}

/// A system call that a thread is about to make.
#[derive(Clone, Copy)]
pub struct Call {
    pub thread: i32,
    pub registers: user_regs_struct,
}

impl Call {
    fn number(&self) -> c_long {
        self.registers.orig_rax as c_long
    }

    fn arguments(&self) -> [u64; 6] {
        let user_regs_struct {
            rdi,
            rsi,
            rdx,
            r10,
            r8,
            r9,
            ..
        } = self.registers;
        [rdi, rsi, rdx, r10, r8, r9]
    }

    fn wait(&self) -> Option<&'static (c_long, usize, Format, i32)> {
        WAITS.iter().find(|wait| wait.0 == self.number())
    }

    /// Whether the call is a plain sleep, as opposed to a wait for an event.
    pub fn is_sleep(&self) -> bool {
        matches!(
            self.number(),
            libc::SYS_nanosleep | libc::SYS_clock_nanosleep
        )
    }

    /// Names the feature that ties this call to real time, if there is one.
    pub fn needs_real_time(&self) -> Option<&'static str> {
        let [_, second, third, ..] = self.arguments();
        match self.number() {
            libc::SYS_connect => {
                let family = i32::from(self.read(second)?[0] as u16);
                matches!(family, libc::AF_INET | libc::AF_INET6).then_some("a network connection")
            }
            libc::SYS_setsockopt => {
                let is_timeout = matches!(third as i32, libc::SO_RCVTIMEO | libc::SO_SNDTIMEO);
                (second as i32 == libc::SOL_SOCKET && is_timeout).then_some("a socket timeout")
            }
            number => Some(HOST_TIMERS.iter().find(|timer| timer.0 == number)?.2),
        }
    }

    /// If the call reads a clock, writes the time to the tracee and returns the call's result.
    pub fn read_clock(&self, counter: &Counter) -> Option<i64> {
        let [first, second, ..] = self.arguments();
        match self.number() {
            libc::SYS_clock_gettime => {
                self.write_time(second, counter.read(first as i32)?, Format::Timespec);
            }
            libc::SYS_gettimeofday => {
                self.write_time(first, counter.read(libc::CLOCK_REALTIME)?, Format::Timeval);
                self.write(second, &[0; 8]);
            }
            libc::SYS_time => {
                let seconds = counter.read(libc::CLOCK_REALTIME)?.as_secs();
                self.write(first, &seconds.to_le_bytes());
                return Some(seconds as i64);
            }
            _ => return None,
        }
        Some(0)
    }

    /// The time at which the call times out. `None` if the call does not wait or is
    /// invalid; the kernel can then run the call unchanged.
    pub fn deadline(&self, counter: &Counter) -> Option<Duration> {
        let &(number, at, format, _) = self.wait()?;
        let arguments = self.arguments();
        let flags = arguments[1] as i32;
        let absolute_on = match number {
            libc::SYS_futex => match flags & libc::FUTEX_CMD_MASK {
                libc::FUTEX_WAIT => None,
                libc::FUTEX_LOCK_PI => Some(libc::CLOCK_REALTIME),
                libc::FUTEX_WAIT_BITSET | libc::FUTEX_WAIT_REQUEUE_PI | libc::FUTEX_LOCK_PI2 => {
                    let is_wall = flags & libc::FUTEX_CLOCK_REALTIME != 0;
                    Some(if is_wall { libc::CLOCK_REALTIME } else { libc::CLOCK_MONOTONIC })
                }
                _ => return None,
            },
            libc::SYS_clock_nanosleep if flags & libc::TIMER_ABSTIME != 0 => {
                Some(arguments[0] as i32)
            }
            _ => None,
        };
        let time = if format == Format::Milliseconds {
            Duration::from_millis((arguments[at] as u32).into())
        } else {
            let [seconds, fraction] = self.read(arguments[at])?;
            let ns = fraction.checked_mul(if format == Format::Timeval { 1000 } else { 1 })?;
            Duration::new(seconds.try_into().ok()?, ns.try_into().ok()?)
        };
        match absolute_on {
            Some(clock) => Some(time.saturating_sub(counter.origin(clock)?)),
            None => (!time.is_zero()).then(|| counter.now() + time),
        }
    }

    /// The registers for the same wait without its timeout.
    pub fn without_timeout(&self) -> user_regs_struct {
        let mut arguments = self.arguments();
        if let Some(&(_, at, format, _)) = self.wait() {
            arguments[at] = if format == Format::Milliseconds { u64::MAX } else { 0 };
        }
        let [rdi, rsi, rdx, r10, r8, r9] = arguments;
        let orig_rax = if self.is_sleep() { libc::SYS_pause } else { self.number() } as u64;
        user_regs_struct {
            orig_rax,
            rdi,
            rsi,
            rdx,
            r10,
            r8,
            r9,
            ..self.registers
        }
    }

    /// The registers that make the kernel skip the call and return `result`.
    pub fn returning(&self, result: i64) -> user_regs_struct {
        user_regs_struct {
            orig_rax: u64::MAX,
            rax: result as u64,
            ..self.registers
        }
    }

    /// Writes the call's outputs as if it had timed out, and returns the matching registers.
    pub fn time_out(&self) -> user_regs_struct {
        /// Linux's default limit on descriptors per process.
        const DESCRIPTORS_MAX: u32 = 1 << 20;
        if matches!(self.number(), libc::SYS_select | libc::SYS_pselect6) {
            let [count, sets @ .., _, _] = self.arguments();
            let empty = vec![0; (count as u32).min(DESCRIPTORS_MAX).div_ceil(64) as usize * 8];
            sets.iter().for_each(|set| self.write(*set, &empty));
        }
        self.returning(self.wait().map_or(0, |wait| -i64::from(wait.3)))
    }

    /// Stores the remaining time, if the call reports it.
    pub fn store_remaining(&self, left: Duration) {
        let arguments = self.arguments();
        let is_relative = arguments[1] as i32 & libc::TIMER_ABSTIME == 0;
        let (at, format) = match self.number() {
            libc::SYS_nanosleep if !left.is_zero() => (1, Format::Timespec),
            libc::SYS_clock_nanosleep if !left.is_zero() && is_relative => (3, Format::Timespec),
            libc::SYS_ppoll => (2, Format::Timespec),
            libc::SYS_pselect6 => (4, Format::Timespec),
            libc::SYS_select => (4, Format::Timeval),
            _ => return,
        };
        self.write_time(arguments[at], left, format);
    }

    fn read(&self, address: u64) -> Option<[i64; 2]> {
        let mut words = [[0; 8]; 2];
        let remote = [RemoteIoVec {
            base: address as usize,
            len: size_of_val(&words),
        }];
        let mut local = [IoSliceMut::new(words.as_flattened_mut())];
        process_vm_readv(Pid::from_raw(self.thread), &mut local, &remote).ok()?;
        Some(words.map(i64::from_le_bytes))
    }

    fn write_time(&self, address: u64, time: Duration, format: Format) {
        let fraction = if format == Format::Timeval {
            time.subsec_micros()
        } else {
            time.subsec_nanos()
        };
        self.write(
            address,
            [time.as_secs(), fraction.into()]
                .map(u64::to_le_bytes)
                .as_flattened(),
        );
    }

    /// Ignores invalid addresses, because programs pass null for results that they do not need.
    fn write(&self, address: u64, bytes: &[u8]) {
        let remote = [RemoteIoVec {
            base: address as usize,
            len: bytes.len(),
        }];
        let _ = process_vm_writev(Pid::from_raw(self.thread), &[IoSlice::new(bytes)], &remote);
    }
}
