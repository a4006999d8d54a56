//! All that differs between processors. Each has one module, with the same items:
//!
//! - the numbers of its system call interface, for seccomp filters;
//! - access to a tracee's registers;
//! - the machine code of the fake clock (`shim.s`) and of the SDKs' library (`library.s`).
//!
//! Virtual time and fast-forwarding exist only on x86-64. `build.rs` sets `cfg(has_virtual_time)`
//! there, and leaves out the commands that start clusters on a processor without a module here.

#[cfg(target_arch = "aarch64")]
mod aarch64;
#[cfg(target_arch = "x86_64")]
mod x86_64;

#[cfg(target_arch = "aarch64")]
pub(super) use aarch64::*;
#[cfg(target_arch = "x86_64")]
pub(super) use x86_64::*;

/// The 32-bit interface that a 64-bit kernel may also offer.
pub(super) struct Compat {
    /// Its id in `linux/audit.h`.
    pub architecture: u32,
    pub execve: u32,
    pub execveat: u32,
}
