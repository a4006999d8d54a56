//! Ends an entrypoint that starts itself again until it is no longer root.
//!
//! With a single id, a switch of users has no effect, so it would look like a running service.

use std::collections::BTreeMap;

use nix::errno::Errno;
use parking_lot::Mutex;

use crate::host::listener::{Call, Interceptor, Listener};

/// The calls with which `su`, `gosu` and `setpriv` switch. The real id is their first argument.
pub(super) const CALLS: [libc::c_long; 2] = [libc::SYS_setuid, libc::SYS_setresuid];
/// So many programs in a row may give up root in one process.
const PROGRAMS_MAX: usize = 4;
/// So many threads are remembered. A server may switch in a new process for each client.
const THREADS_MAX: usize = 1024;

pub(in crate::host) struct Switches {
    pub(super) hostname: String,
    /// By thread, the auxiliary vector of each program that has switched. Its addresses are random.
    pub(super) programs: Mutex<BTreeMap<i32, Vec<Vec<u8>>>>,
}

impl Switches {
    fn is_endless(&self, thread: i32) -> bool {
        let mut all = self.programs.lock();
        if all.len() >= THREADS_MAX {
            all.clear();
        }
        let programs = all.entry(thread).or_default();
        programs.extend(std::fs::read(format!("/proc/{thread}/auxv")));
        programs.dedup();
        programs.truncate(PROGRAMS_MAX + 1);
        programs.len() > PROGRAMS_MAX
    }
}

impl Interceptor for Switches {
    fn calls(&self) -> &'static [libc::c_long] {
        &CALLS
    }

    fn answer(&self, call: Call, listener: &Listener) {
        let user = call.arguments[0] as i32;
        // Replying fails only if the caller is gone.
        let _ = if user > 0 && self.is_endless(call.thread) {
            tracing::warn!(
                "{} keeps starting again to become user {user}, which a single id does not allow; \
                 set `user` to {user}, or pass --ids range",
                self.hostname
            );
            listener.refuse(call, Errno::EPERM)
        } else {
            listener.feign_success(call)
        };
    }
}
