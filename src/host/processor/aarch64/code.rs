//! Assembles the machine code for 64-bit Arm.

use std::mem::offset_of;

use libc::ucontext_t;

crate::host::clock::shim::assemble!(
    include_str!("shim.s"),
    RETURN_CALL = const super::SHIM_RETURN_CALL.unwrap(),
    UC_X0 = const offset_of!(ucontext_t, uc_mcontext.regs),
    UC_SP = const offset_of!(ucontext_t, uc_mcontext.sp),
    UC_PC = const offset_of!(ucontext_t, uc_mcontext.pc),
);

std::arch::global_asm!(
    include_str!("library.s"),
    include_str!("../../sdk/library.s"),
    MACHINE = const libc::EM_AARCH64,
    // R_AARCH64_GLOB_DAT
    GLOB_DAT = const 1025,
    DATA = const super::PAGE_BYTES_MAX,
);
