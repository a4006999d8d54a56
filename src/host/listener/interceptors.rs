//! Hands each intercepted call of a process tree to the part of faultbench that asked for it.

use std::os::fd::{AsRawFd, OwnedFd};
use std::sync::{Arc, OnceLock};
use std::thread;

use libc::{SECCOMP_RET_ALLOW, SECCOMP_RET_USER_NOTIF, c_long, sock_filter};
use nix::errno::Errno;

use super::{Call, Installer, Listener, channel, filter};
use crate::host::bpf::{end, jump, load};
use crate::host::processor::ARCHITECTURE;
use crate::host::refused::Refused;

const MEANING: &str = "cannot intercept a node's connections or syncs";

pub(in crate::host) trait Interceptor: Send + Sync {
    fn calls(&self) -> &'static [c_long];

    /// Must respond through the listener.
    fn answer(&self, call: Call, listener: &Listener);
}

#[derive(Clone, Default)]
pub(in crate::host) struct Interceptors(Vec<Arc<dyn Interceptor>>);

/// The interception of a process tree that is about to start.
pub(in crate::host) struct Intercepted {
    interceptors: Interceptors,
    ours: OwnedFd,
    child_end: OwnedFd,
}

impl Interceptors {
    pub fn with(mut self, more: Option<impl Interceptor + 'static>) -> Interceptors {
        self.0
            .extend(more.map(|it| Arc::new(it) as Arc<dyn Interceptor>));
        self
    }

    pub fn calls(&self) -> Vec<c_long> {
        self.0.iter().flat_map(|it| it.calls()).copied().collect()
    }

    /// Returns false if the call is none of theirs.
    pub fn answer(&self, call: Call, listener: &Listener) -> bool {
        let found = self
            .0
            .iter()
            .find(|it| it.calls().contains(&call.number.into()));
        found.map(|it| it.answer(call, listener)).is_some()
    }

    /// For a tree without a fake clock. `None` if there is nothing to intercept.
    pub fn begin(self) -> Result<Option<Intercepted>, Refused> {
        if self.0.is_empty() {
            return Ok(None);
        }
        let (ours, child_end) = channel(MEANING)?;
        Ok(Some(Intercepted {
            interceptors: self,
            ours,
            child_end,
        }))
    }
}

impl Intercepted {
    /// Returns the installer for the child to run just before exec. Keep `self` alive until then.
    pub fn installer(&self) -> Installer {
        Installer {
            program: program(&self.interceptors.calls()),
            parent: self.child_end.as_raw_fd(),
        }
    }

    /// Starts handling the tree's calls. Call this after spawning, even if spawning failed. If the
    /// child could not install the filter, the program never started and this call fails.
    pub fn answer_for(self) -> Result<(), Refused> {
        // Close our copy, so that the next read sees EOF if the child exits.
        drop(self.child_end);
        let Some(listener) = Listener::of_child(self.ours, MEANING).transpose()? else {
            return Ok(());
        };
        let answer = move || {
            while let Some(call) = listener.next() {
                self.interceptors.answer(call, &listener);
            }
        };
        let started = thread::Builder::new()
            .name("calls".to_owned())
            .spawn(answer);
        started
            .map(drop)
            .map_err(|error| Refused::io("clone", &error, MEANING))
    }
}

/// Ignores programs of other ABIs, whose system call numbers differ.
fn program(calls: &[c_long]) -> Vec<sock_filter> {
    let mut program = vec![
        load(4),
        jump(libc::BPF_JEQ, ARCHITECTURE, 1, 0),
        end(SECCOMP_RET_ALLOW),
        load(0),
    ];
    for call in calls {
        program.extend([
            jump(libc::BPF_JEQ, *call as u32, 0, 1),
            end(SECCOMP_RET_USER_NOTIF),
        ]);
    }
    program.push(end(SECCOMP_RET_ALLOW));
    program
}

/// Fails unless the host lets us intercept calls. The trial has its own thread, because a thread
/// cannot get rid of a filter.
pub(in crate::host) fn check() -> Result<(), Refused> {
    static TRIED: OnceLock<Result<(), Errno>> = OnceLock::new();
    let trial = || filter(&program(&[])).and_then(nix::unistd::close);
    let tried = TRIED.get_or_init(|| {
        let thread = thread::Builder::new().spawn(trial);
        let ended = thread.ok().and_then(|it| it.join().ok());
        ended.unwrap_or(Err(Errno::EAGAIN))
    });
    tried.map_err(|errno| Refused::listening(errno, MEANING))
}

pub(in crate::host) fn is_available() -> bool {
    check().is_ok()
}
