//! 64-bit Arm.

mod code;

use libc::{c_long, c_uint, user_regs_struct};
use nix::errno::Errno;

use super::Compat;

/// The name that container images use.
pub const IMAGE_ARCHITECTURE: &str = "arm64";
/// The id in `linux/audit.h`.
pub const ARCHITECTURE: u32 = 0xc000_00b7;
pub const COMPAT: Compat = Compat {
    architecture: 0x4000_0028,
    execve: 11,
    execveat: 387,
};

/// System calls that only older processors have.
pub const OLD_CHOWN_CALLS: &[c_long] = &[];
pub const OLD_TIME_CALLS: &[c_long] = &[];
/// A system call that raises SIGSYS if the shim makes it; see `.Lresume` in `shim.s`.
pub const SHIM_RETURN_CALL: Option<c_long> = Some(libc::SYS_getppid);

/// The machine code of `svc #0`.
pub const SYSCALL: &[u8] = &0xd400_0001_u32.to_le_bytes();
pub const INSTRUCTION_ALIGNMENT_BYTES: usize = 4;
pub const VDSO_PREFIX: &[u8] = b"__kernel_";
/// Kernels are built for pages of 4, 16 or 64 KiB.
pub const PAGE_BYTES_MAX: u64 = 65_536;
/// The start of 4 GiB that exist even with 39-bit addresses. They lie below Go's heap, and within
/// the 8 GiB that the ThreadSanitizer of GCC 12 leaves to a program.
pub const UNUSED_ADDRESS: u64 = 0x1_0000_0000;

/// The machine code of a function that continues at `address`.
pub fn jump_to(address: u64) -> Vec<u8> {
    // `bti c`, `ldr x16, .+12`, `br x16`, and a gap before the address.
    let code = [0xd503_245f, 0x5800_0070, 0xd61f_0200, 0].map(u32::to_le_bytes);
    [code.as_flattened(), &address.to_le_bytes()].concat()
}

/// Reads or writes a tracee's registers. Returns how many bytes of them the tracee has.
fn transfer(
    request: c_uint,
    tracee: i32,
    registers: &mut user_regs_struct,
) -> Result<usize, Errno> {
    let mut buffer = libc::iovec {
        iov_base: (&raw mut *registers).cast(),
        iov_len: size_of::<user_regs_struct>(),
    };
    let set = libc::NT_PRSTATUS as usize;
    // SAFETY: the kernel stays within the buffer, in which any bytes are valid.
    Errno::result(unsafe { libc::ptrace(request, tracee, set, &raw mut buffer) })?;
    Ok(buffer.iov_len)
}

const ZEROS: user_regs_struct = user_regs_struct {
    regs: [0; _],
    sp: 0,
    pc: 0,
    pstate: 0,
};

pub fn registers(tracee: i32) -> Result<user_regs_struct, Errno> {
    let mut registers = ZEROS;
    transfer(libc::PTRACE_GETREGSET, tracee, &mut registers)?;
    Ok(registers)
}

pub fn set_registers(tracee: i32, registers: &user_regs_struct) -> Result<(), Errno> {
    transfer(libc::PTRACE_SETREGSET, tracee, &mut { *registers }).map(drop)
}

pub fn is_64_bit(tracee: i32) -> Result<bool, Errno> {
    let bytes = transfer(libc::PTRACE_GETREGSET, tracee, &mut { ZEROS })?;
    Ok(bytes == size_of::<user_regs_struct>())
}

pub fn stack_pointer(registers: &user_regs_struct) -> u64 {
    registers.sp
}

/// The registers that make a system call with the instruction at `instruction`.
pub fn calling(
    others: &user_regs_struct,
    instruction: u64,
    number: c_long,
    arguments: [u64; 6],
) -> user_regs_struct {
    let mut registers = *others;
    registers.pc = instruction;
    registers.regs[..6].copy_from_slice(&arguments);
    registers.regs[8] = number as u64;
    registers
}

/// The result of that call, after one step. `None` if a signal has interrupted it: the kernel has
/// then moved the program back to the instruction.
pub fn result(registers: &user_regs_struct, instruction: u64) -> Option<i64> {
    (registers.pc != instruction).then_some(registers.regs[0] as i64)
}
