//! x86-64.

mod code;

use std::ops::RangeInclusive;

use libc::{c_long, user_regs_struct};
use nix::errno::Errno;

use super::Compat;

/// The name that container images use.
pub const IMAGE_ARCHITECTURE: &str = "amd64";
/// The id in `linux/audit.h`.
pub const ARCHITECTURE: u32 = 0xc000_003e;
pub const COMPAT: Compat = Compat {
    architecture: 0x4000_0003,
    execve: 11,
    execveat: 358,
};

/// System calls that newer processors lack.
pub const OLD_CHOWN_CALLS: &[c_long] = &[libc::SYS_chown, libc::SYS_lchown];
pub const OLD_TIME_CALLS: &[c_long] = &[libc::SYS_time];
/// The shim returns to the program by a jump, so it needs no system call for that.
pub const SHIM_RETURN_CALL: Option<c_long> = None;

/// The machine code of `syscall`.
pub const SYSCALL: &[u8] = &[0x0f, 0x05];
pub const INSTRUCTION_ALIGNMENT_BYTES: usize = 1;
pub const VDSO_PREFIX: &[u8] = b"__vdso_";
pub const PAGE_BYTES_MAX: u64 = 4096;
/// The start of 4 GiB that kernels, loaders, the JVM and sanitizers leave unused. ThreadSanitizer
/// accepts them, because they lie just below the place of a position-independent program.
pub const UNUSED_ADDRESS: u64 = 0x5540_0000_0000;

/// The value of the `cs` register in 64-bit programs.
const USER_CS: u64 = 0x33;
/// The kernel's own codes for a call that a signal has interrupted (`linux/errno.h`).
const RESTARTS: RangeInclusive<i64> = 512..=516;

/// The machine code of a function that continues at `address`.
pub fn jump_to(address: u64) -> Vec<u8> {
    let (endbr64, movabs_rax, jmp_rax) = ([0xf3, 0x0f, 0x1e, 0xfa], [0x48, 0xb8], [0xff, 0xe0]);
    [&endbr64[..], &movabs_rax, &address.to_le_bytes(), &jmp_rax].concat()
}

pub fn registers(tracee: i32) -> Result<user_regs_struct, Errno> {
    // SAFETY: the structure holds only integers, so zero is valid. The request fills it in.
    unsafe {
        let mut registers: user_regs_struct = std::mem::zeroed();
        let result = libc::ptrace(libc::PTRACE_GETREGS, tracee, 0_usize, &raw mut registers);
        Errno::result(result).map(|_| registers)
    }
}

pub fn set_registers(tracee: i32, registers: &user_regs_struct) -> Result<(), Errno> {
    // SAFETY: the request only reads the structure.
    let result =
        unsafe { libc::ptrace(libc::PTRACE_SETREGS, tracee, 0_usize, &raw const *registers) };
    Errno::result(result).map(drop)
}

pub fn is_64_bit(tracee: i32) -> Result<bool, Errno> {
    Ok(registers(tracee)?.cs == USER_CS)
}

pub fn stack_pointer(registers: &user_regs_struct) -> u64 {
    registers.rsp
}

/// The registers that make a system call with the instruction at `instruction`.
pub fn calling(
    others: &user_regs_struct,
    instruction: u64,
    number: c_long,
    arguments: [u64; 6],
) -> user_regs_struct {
    user_regs_struct {
        rip: instruction,
        rax: number as u64,
        // Prevent the kernel from restarting a previous system call.
        orig_rax: u64::MAX,
        rdi: arguments[0],
        rsi: arguments[1],
        rdx: arguments[2],
        r10: arguments[3],
        r8: arguments[4],
        r9: arguments[5],
        ..*others
    }
}

/// The result of that call, after one step. `None` if a signal has interrupted it.
pub fn result(registers: &user_regs_struct, _instruction: u64) -> Option<i64> {
    let result = registers.rax as i64;
    (!RESTARTS.contains(&-result)).then_some(result)
}
