//! The `seccomp(2)` filter inherited by every process with a fake clock. It notifies us of each
//! exec, because the clock must be reinstalled in the new program. It also raises SIGSYS for system
//! calls that use the wall clock, so that the shim can handle them.
//!
//! All other calls are allowed without inspecting their arguments. The kernel caches these
//! decisions, so the calls have no overhead.

use libc::{
    SECCOMP_RET_ALLOW, SECCOMP_RET_ERRNO, SECCOMP_RET_TRAP, SECCOMP_RET_USER_NOTIF, sock_filter,
};

use super::shim::SHIM;
use crate::host::bpf::{end, jump, load, statement};
use crate::host::processor::{ARCHITECTURE as NATIVE, COMPAT, OLD_TIME_CALLS, SHIM_RETURN_CALL};

/// Field offsets in `struct seccomp_data`.
const NUMBER: u32 = 0;
const ARCHITECTURE: u32 = 4;
const INSTRUCTION_POINTER: u32 = 8;
const ARGUMENTS: u32 = 16;

/// No processor has native system calls from this number on. Those of x32 would bypass the rules,
/// so they are refused.
const X32: u32 = 0x4000_0000;

/// Redirects a system call to the shim if the call's arguments meet all the conditions.
struct Rule {
    call: libc::c_long,
    when: &'static [(u32, ArgTest)],
}

/// A condition on an argument. `NotNull` checks all 64 bits. The others check the low 32 bits.
#[derive(Clone, Copy)]
enum ArgTest {
    Equal(u32),
    Different(u32),
    /// A mask and the expected value of the masked bits.
    Masked(u32, u32),
    NotNull,
}

const fn rule(call: libc::c_long, when: &'static [(u32, ArgTest)]) -> Rule {
    Rule { call, when }
}

/// `shim.s` has a branch for each of these system calls. The argument tests filter out calls that
/// do not need the shim, such as a wait that has no wall clock deadline.
const RULES: &[Rule] = &[
    rule(
        libc::SYS_futex,
        &[(3, ArgTest::NotNull), (1, REALTIME_FUTEX)],
    ),
    rule(libc::SYS_futex, &[(3, ArgTest::NotNull), (1, LOCK_PI)]),
    rule(
        libc::SYS_futex_waitv,
        &[(3, ArgTest::NotNull), (4, REALTIME)],
    ),
    rule(libc::SYS_clock_gettime, &[(0, REALTIME)]),
    rule(libc::SYS_clock_gettime, &[(0, REALTIME_COARSE)]),
    rule(libc::SYS_clock_gettime, &[(0, REALTIME_ALARM)]),
    rule(libc::SYS_clock_gettime, &[(0, TAI)]),
    rule(libc::SYS_gettimeofday, &[]),
    rule(libc::SYS_clock_nanosleep, &[(0, REALTIME), (1, ABSOLUTE)]),
    rule(libc::SYS_clock_nanosleep, &[(0, TAI), (1, ABSOLUTE)]),
    rule(
        libc::SYS_timerfd_settime,
        &[(1, ABSOLUTE), (2, ArgTest::NotNull)],
    ),
    rule(
        libc::SYS_timer_settime,
        &[(1, ABSOLUTE), (2, ArgTest::NotNull)],
    ),
    rule(
        libc::SYS_rt_sigprocmask,
        &[(0, BLOCKS), (1, ArgTest::NotNull)],
    ),
    rule(libc::SYS_rt_sigaction, &[(1, ArgTest::NotNull)]),
    rule(libc::SYS_rt_sigsuspend, &[(0, ArgTest::NotNull)]),
    rule(libc::SYS_ppoll, &[(3, ArgTest::NotNull)]),
    rule(libc::SYS_epoll_pwait, &[(4, ArgTest::NotNull)]),
    rule(libc::SYS_epoll_pwait2, &[(4, ArgTest::NotNull)]),
    rule(libc::SYS_pselect6, &[(5, ArgTest::NotNull)]),
];

const REALTIME: ArgTest = ArgTest::Equal(libc::CLOCK_REALTIME as u32);
const REALTIME_COARSE: ArgTest = ArgTest::Equal(libc::CLOCK_REALTIME_COARSE as u32);
const REALTIME_ALARM: ArgTest = ArgTest::Equal(libc::CLOCK_REALTIME_ALARM as u32);
const TAI: ArgTest = ArgTest::Equal(libc::CLOCK_TAI as u32);
/// TIMER_ABSTIME and TFD_TIMER_ABSTIME are the same bit.
const ABSOLUTE: ArgTest = ArgTest::Masked(libc::TIMER_ABSTIME as u32, libc::TIMER_ABSTIME as u32);
const BLOCKS: ArgTest = ArgTest::Different(libc::SIG_UNBLOCK as u32);
const REALTIME_FUTEX: ArgTest = ArgTest::Masked(
    libc::FUTEX_CLOCK_REALTIME as u32,
    libc::FUTEX_CLOCK_REALTIME as u32,
);
/// FUTEX_LOCK_PI implicitly uses the wall clock for its deadline.
const LOCK_PI: ArgTest = ArgTest::Masked(libc::FUTEX_CMD_MASK as u32, libc::FUTEX_LOCK_PI as u32);

/// Builds the filter, which also reports the system calls in `others` to the listener.
pub(super) fn program(others: &[libc::c_long]) -> Vec<sock_filter> {
    let refuse = SECCOMP_RET_ERRNO | libc::ENOSYS as u32;
    let mut program = vec![load(ARCHITECTURE), jump(libc::BPF_JEQ, NATIVE, 6, 0)];
    // A 32-bit program can start a 64-bit program.
    program.extend([
        jump(libc::BPF_JEQ, COMPAT.architecture, 0, 4),
        load(NUMBER),
        jump(libc::BPF_JEQ, COMPAT.execve, 1, 0),
        jump(libc::BPF_JEQ, COMPAT.execveat, 0, 1),
        end(SECCOMP_RET_USER_NOTIF),
        end(SECCOMP_RET_ALLOW),
    ]);
    program.extend([load(NUMBER), jump(libc::BPF_JGE, X32, 0, 1), end(refuse)]);
    for call in [libc::SYS_execve, libc::SYS_execveat].iter().chain(others) {
        program.push(jump(libc::BPF_JEQ, *call as u32, 0, 1));
        program.push(end(SECCOMP_RET_USER_NOTIF));
    }
    // Reject clone3: its flags can clear the child's SIGSYS handler, and a filter cannot read them.
    // Callers fall back to clone(2), as they do on kernels before 5.3.
    program.push(jump(libc::BPF_JEQ, libc::SYS_clone3 as u32, 0, 1));
    program.push(end(refuse));
    if let Some(call) = SHIM_RETURN_CALL {
        let body = by_caller(SECCOMP_RET_TRAP, SECCOMP_RET_ALLOW);
        program.push(jump(libc::BPF_JEQ, call as u32, 0, body.len() as u8));
        program.extend(body);
    }
    RULES.iter().for_each(|rule| rule.append_to(&mut program));
    for &call in OLD_TIME_CALLS {
        rule(call, &[]).append_to(&mut program);
    }
    program.push(end(SECCOMP_RET_ALLOW));
    program
}

fn by_caller(from_shim: u32, from_program: u32) -> [sock_filter; 4] {
    [
        load(INSTRUCTION_POINTER + 4),
        jump(libc::BPF_JEQ, (SHIM >> 32) as u32, 0, 1),
        end(from_shim),
        end(from_program),
    ]
}

impl Rule {
    /// Emits code that expects the system call number in the accumulator and leaves it there.
    fn append_to(&self, program: &mut Vec<sock_filter>) {
        let mut body = Vec::new();
        // The positions of jumps out of the rule, to be patched once its length is known.
        let mut exits = Vec::new();
        for &(argument, is) in self.when {
            let low = ARGUMENTS + 8 * argument;
            body.push(load(low));
            match is {
                ArgTest::Equal(value) => body.push(jump(libc::BPF_JEQ, value, 0, 0)),
                ArgTest::Different(value) => body.push(jump(libc::BPF_JEQ, value, 0, 0)),
                ArgTest::Masked(mask, value) => {
                    body.push(statement(libc::BPF_ALU | libc::BPF_AND, mask));
                    body.push(jump(libc::BPF_JEQ, value, 0, 0));
                }
                ArgTest::NotNull => {
                    body.push(jump(libc::BPF_JEQ, 0, 0, 2));
                    body.push(load(low + 4));
                    body.push(jump(libc::BPF_JEQ, 0, 0, 0));
                }
            }
            let leaves_if = matches!(is, ArgTest::Different(_) | ArgTest::NotNull);
            exits.push((body.len() - 1, leaves_if));
        }
        body.extend(by_caller(SECCOMP_RET_ALLOW, SECCOMP_RET_TRAP));
        for (place, leaves_if) in exits {
            let out = (body.len() - place - 1) as u8;
            let jump = &mut body[place];
            *(if leaves_if { &mut jump.jt } else { &mut jump.jf }) = out;
        }
        // A failed condition leaves an argument in the accumulator, so reload the syscall number.
        body.push(load(NUMBER));
        let past = body.len() as u8;
        program.push(jump(libc::BPF_JEQ, self.call as u32, 0, past));
        program.append(&mut body);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A minimal BPF interpreter that runs the filter.
    fn decide(architecture: u32, ip: u64, call: libc::c_long, arguments: [u64; 6]) -> u32 {
        let mut data = [0; 64];
        data[..4].copy_from_slice(&(call as u32).to_le_bytes());
        data[4..8].copy_from_slice(&architecture.to_le_bytes());
        data[8..16].copy_from_slice(&ip.to_le_bytes());
        for (place, argument) in data[16..].as_chunks_mut::<8>().0.iter_mut().zip(arguments) {
            place.copy_from_slice(&argument.to_le_bytes());
        }
        let program = program(&[]);
        let (mut at, mut accumulator) = (0, 0);
        loop {
            let sock_filter { code, jt, jf, k } = program[at];
            let code = u32::from(code);
            let skip = |holds| usize::from(if holds { jt } else { jf });
            at += 1;
            match code & 0x07 {
                libc::BPF_LD => {
                    let word = data[k as usize..].first_chunk().unwrap();
                    accumulator = u32::from_le_bytes(*word);
                }
                libc::BPF_ALU => accumulator &= k,
                libc::BPF_RET => return k,
                _ if code & 0xf0 == libc::BPF_JEQ => at += skip(accumulator == k),
                _ => at += skip(accumulator >= k),
            }
        }
    }

    #[test]
    fn only_calls_about_the_wall_clock_are_trapped() {
        let of = |call, arguments| decide(NATIVE, 0x7f00_0000_1000, call, arguments);
        let pointer = 0x7f00_0000_0000;
        let wait = |operation| [1, operation, 0, pointer, 0, 0];
        let realtime = libc::FUTEX_WAIT_BITSET as u64 | libc::FUTEX_CLOCK_REALTIME as u64;
        for (call, arguments) in [
            (libc::SYS_futex, wait(realtime)),
            (libc::SYS_futex, wait(libc::FUTEX_LOCK_PI as u64 | 128)),
            (libc::SYS_clock_gettime, [0, 1, 0, 0, 0, 0]),
            (libc::SYS_clock_gettime, [11, 1, 0, 0, 0, 0]),
            (libc::SYS_clock_nanosleep, [0, 1, 1, 0, 0, 0]),
            (libc::SYS_gettimeofday, [0; 6]),
            (libc::SYS_rt_sigprocmask, [2, pointer, 0, 8, 0, 0]),
            (libc::SYS_pselect6, [0, 0, 0, 0, 0, 1]),
        ] {
            assert_eq!(
                of(call, arguments),
                SECCOMP_RET_TRAP,
                "{call} {arguments:?}"
            );
            let from_shim = decide(NATIVE, SHIM + 100, call, arguments);
            assert_eq!(from_shim, SECCOMP_RET_ALLOW, "{call} {arguments:?}");
        }
        for (call, arguments) in [
            (libc::SYS_futex, [1, realtime, 0, 0, 0, 0]),
            (libc::SYS_futex, wait(libc::FUTEX_WAIT_BITSET as u64)),
            (libc::SYS_clock_gettime, [1, 1, 0, 0, 0, 0]),
            (libc::SYS_clock_nanosleep, [0, 0, 1, 0, 0, 0]),
            (libc::SYS_clock_nanosleep, [1, 1, 1, 0, 0, 0]),
            (libc::SYS_rt_sigprocmask, [1, pointer, 0, 8, 0, 0]),
            (libc::SYS_rt_sigprocmask, [0, 0, pointer, 8, 0, 0]),
            (libc::SYS_read, [0; 6]),
        ] {
            assert_eq!(
                of(call, arguments),
                SECCOMP_RET_ALLOW,
                "{call} {arguments:?}"
            );
        }
    }

    #[test]
    fn every_execution_is_reported() {
        let notified = |architecture, call| {
            decide(architecture, 0x1000, call, [0; 6]) == SECCOMP_RET_USER_NOTIF
        };
        assert!(notified(NATIVE, libc::SYS_execve) && notified(NATIVE, libc::SYS_execveat));
        assert!(notified(COMPAT.architecture, COMPAT.execve.into()));
        assert!(notified(COMPAT.architecture, COMPAT.execveat.into()));
        // This number is another call in the 32-bit interface.
        assert!(!notified(COMPAT.architecture, libc::SYS_execve));
        assert!(!notified(NATIVE, libc::SYS_read));
        let refused = SECCOMP_RET_ERRNO | libc::ENOSYS as u32;
        assert_eq!(decide(NATIVE, 0, 0x4000_0208, [0; 6]), refused);
    }
}
