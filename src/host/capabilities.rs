//! The capability sets of the calling thread (`capabilities(7)`).

use nix::errno::Errno;

/// Each set has one bit for each capability.
#[derive(Debug, Clone, Copy)]
pub(super) struct Capabilities {
    pub effective: u64,
    pub permitted: u64,
    pub inheritable: u64,
}

/// Version 3 of the interface, for this thread.
const HEADER: [u32; 2] = [0x2008_0522, 0];

/// These methods only make system calls, so they are safe between fork and exec.
impl Capabilities {
    pub fn get() -> nix::Result<Capabilities> {
        let (mut header, mut halves) = (HEADER, [[0_u32; 3]; 2]);
        // SAFETY: both arrays have the layout and the size that capget(2) describes.
        Errno::result(unsafe {
            libc::syscall(libc::SYS_capget, &raw mut header, &raw mut halves)
        })?;
        let set = |at: usize| u64::from(halves[1][at]) << 32 | u64::from(halves[0][at]);
        Ok(Capabilities {
            effective: set(0),
            permitted: set(1),
            inheritable: set(2),
        })
    }

    /// Whether this thread has CAP_SYS_PTRACE.
    pub fn may_trace_all() -> bool {
        Capabilities::get().is_ok_and(|it| it.effective >> 19 & 1 == 1)
    }

    pub fn set(self) -> nix::Result<()> {
        let sets = [self.effective, self.permitted, self.inheritable];
        let (mut header, halves) = (HEADER, [0, 32].map(|by| sets.map(|it| (it >> by) as u32)));
        // SAFETY: as in `get`.
        Errno::result(unsafe {
            libc::syscall(libc::SYS_capset, &raw mut header, &raw const halves)
        })
        .map(drop)
    }
}
