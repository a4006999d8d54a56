//! Assembles the machine code for x86-64.

use std::mem::offset_of;

/// The offset of a register in the `ucontext_t` that a signal handler gets.
const fn register(index: i32) -> usize {
    offset_of!(libc::ucontext_t, uc_mcontext) + index as usize * size_of::<libc::greg_t>()
}

crate::host::clock::shim::assemble!(
    include_str!("shim.s"),
    CLOCK_REALTIME_COARSE = const libc::CLOCK_REALTIME_COARSE,
    SYS_time = const libc::SYS_time,
    UC_RDI = const register(libc::REG_RDI),
    UC_RSI = const register(libc::REG_RSI),
    UC_RDX = const register(libc::REG_RDX),
    UC_R10 = const register(libc::REG_R10),
    UC_R8 = const register(libc::REG_R8),
    UC_R9 = const register(libc::REG_R9),
    UC_RAX = const register(libc::REG_RAX),
    UC_RIP = const register(libc::REG_RIP),
    UC_RSP = const register(libc::REG_RSP),
);

std::arch::global_asm!(
    include_str!("library.s"),
    include_str!("../../sdk/library.s"),
    MACHINE = const libc::EM_X86_64,
    // R_X86_64_GLOB_DAT
    GLOB_DAT = const 6,
    DATA = const super::PAGE_BYTES_MAX,
);
