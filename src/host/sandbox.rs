//! The process hierarchy of a run, which ensures that nothing outlives the run.
//!
//! ```text
//! outer        the command the user started; forwards signals, passes the exit status on
//! └ init       pid 1 of a new PID namespace; reaps orphans, dies with the outer (PDEATHSIG)
//!   ├ controller   everything else: plan, clients, faults, checkers
//!   └ nodes    children of the controller
//! ```
//!
//! Init exits when the controller exits. The kernel then kills every process left in the PID
//! namespace (`pid_namespaces(7)`), which releases the run's mounts and network namespaces. The
//! same cleanup happens whenever the outer process, init or the controller receives SIGKILL. Only a
//! controller that waits for its own virtual disk also needs the help of init, see `served`.
//!
//! On hosts without namespaces, a mark in the environment identifies the run's processes. If the
//! outer process or init dies, the survivor kills the marked processes.

mod init;
mod outer;
mod range;
mod report;
mod served;
pub mod shared_memory;
mod signals;
pub(crate) mod user;

use std::fs;
use std::io::Write;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

use nix::fcntl::OFlag;
use nix::sched::{CloneFlags, unshare};
use nix::sys::prctl;
use nix::unistd::{ForkResult, fork, pipe2};

pub use crate::compat::sandbox::*;
use crate::host::mark::{self, Mark};
use crate::host::refused::Refused;
use signals::Signals;
pub use signals::is_ignored;

static HAS_OWN_MOUNTS: AtomicBool = AtomicBool::new(false);

/// Whether this process is a controller whose mounts the host does not see.
pub(crate) fn has_own_mounts() -> bool {
    HAS_OWN_MOUNTS.load(Ordering::Relaxed)
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Options {
    pub user_namespace: UserNamespace,
    pub kept_by: ProcessTracking,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum ProcessTracking {
    /// A PID namespace, which the kernel cleans up.
    #[default]
    Namespaces,
    /// A mark in each process's environment, for hosts without namespaces.
    Mark,
}

/// When to create a user namespace to gain the privileges that a run needs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum UserNamespace {
    /// Only if the process lacks CAP_SYS_ADMIN or CAP_NET_ADMIN.
    #[default]
    WhenNeeded,
    /// Like `WhenNeeded`, but also maps the user's ranges from `/etc/subuid` and `/etc/subgid`.
    WithRange,
    Always,
}

/// Returned in the controller once the sandbox is set up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Entered {
    /// True if the run is in a user namespace that maps the invoking user to root.
    pub rootless: bool,
}

#[derive(Debug, thiserror::Error)]
pub enum SandboxError {
    #[error(
        "only a single-threaded process can enter the sandbox, but this one has {threads} \
         threads; enter it before starting any threads"
    )]
    Threads { threads: usize },
    #[error("cannot create the sandbox: {0}")]
    Refused(#[from] Refused),
    #[error("cannot create the sandbox: its init process exited before it was ready ({status})")]
    InitDied { status: String },
}

/// Enters the sandbox. Returns `Ok` only in the controller, a grandchild of the caller. The caller
/// becomes the outer process and exits with the controller's status. If a signal kills the
/// controller, the outer process prints a message and exits with 255.
///
/// Errors are returned in the original process, which should print the error and exit. That process
/// may have changed namespaces, and may therefore be unable to start children.
pub fn enter(options: Options) -> Result<Entered, SandboxError> {
    enter_to_write(options, Path::new("."))
}

/// Like [`enter`], for a controller whose files below `output` must reach the host.
pub fn enter_to_write(options: Options, output: &Path) -> Result<Entered, SandboxError> {
    let shared = fs::canonicalize(shared_memory::DIR).ok();
    let output = std::path::absolute(output).unwrap_or_default();
    let existing = output
        .ancestors()
        .find_map(|dir| fs::canonicalize(dir).ok());
    let writes_to_shared = existing
        .zip(shared)
        .is_some_and(|(dir, it)| dir.starts_with(it));
    require_single_thread()?;
    let mark = match options.kept_by {
        ProcessTracking::Namespaces => None,
        ProcessTracking::Mark => Some(Mark::new(mark::RUN)),
    };
    let rootless =
        mark.is_none() && (options.user_namespace == UserNamespace::Always || !user::privileged());
    if mark.is_none() {
        enter_namespaces(rootless, options.user_namespace)?;
    }
    let pipe = || {
        pipe2(OFlag::O_CLOEXEC)
            .map_err(|errno| Refused::new("pipe2", errno, "cannot create a pipe to init"))
    };
    let (report_reader, report_writer) = pipe()?;
    let (alive_reader, alive_writer) = pipe()?;
    let signals = Signals::hold()?;
    if mark.is_some() {
        adopt_orphans()?;
    }
    // Flush so that buffered output is not written twice. A failure does not affect the sandbox.
    let _ = std::io::stdout().flush();
    // SAFETY: the process is single-threaded, so the child may run any code.
    match unsafe { fork() } {
        Ok(ForkResult::Child) => {
            drop((report_reader, alive_writer));
            let entered = Entered { rootless };
            let has_namespaces = mark.is_none();
            let entered = init::run(entered, mark, &alive_reader, report_writer, &signals);
            if has_namespaces {
                HAS_OWN_MOUNTS.store(true, Ordering::Relaxed);
                shared_memory::separate(writes_to_shared);
            }
            Ok(entered)
        }
        Ok(ForkResult::Parent { child }) => {
            drop((report_writer, alive_reader));
            let error = outer::run(child, mark.as_ref(), report_reader, &signals);
            drop(alive_writer);
            signals.release();
            Err(error)
        }
        Err(errno) => {
            signals.release();
            Err(Refused::new("fork", errno, "cannot start the sandbox's init").into())
        }
    }
}

fn enter_namespaces(rootless: bool, kind: UserNamespace) -> Result<(), Refused> {
    match kind {
        _ if !rootless => {}
        UserNamespace::WithRange => range::enter()?,
        _ => user::enter()?,
    }
    let meaning = "cannot create a PID namespace for the run";
    unshare(CloneFlags::CLONE_NEWPID)
        .map_err(|errno| Refused::namespaces("unshare(CLONE_NEWPID)", errno, meaning))
}

/// Makes this process the parent of its orphaned descendants.
fn adopt_orphans() -> Result<(), Refused> {
    let meaning = "cannot track the run's orphaned processes";
    prctl::set_child_subreaper(true)
        .map_err(|errno| Refused::new("prctl(PR_SET_CHILD_SUBREAPER)", errno, meaning))
}

/// Fails if the process has several threads. A forked child could inherit locks held by the other
/// threads. Also, only a single-threaded process may enter a new user namespace.
pub(crate) fn require_single_thread() -> Result<(), SandboxError> {
    let tasks = fs::read_dir("/proc/self/task")
        .map_err(|error| Refused::io("opendir(/proc/self/task)", &error, "/proc is not mounted"))?;
    match tasks.count() {
        1 => Ok(()),
        threads => Err(SandboxError::Threads { threads }),
    }
}
