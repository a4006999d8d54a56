//! Runs a process in a container: its own mount, PID and IPC namespaces, on an image's files.
//!
//! There is no runtime process. A temporary thread enters the namespaces, builds the file system
//! and forks. The container's first process is therefore our child, like any other node's process.
//!
//! A container keeps programs apart as Docker does, but it is not a security boundary.

mod identity;
pub(super) mod init;
mod mounts;
mod ports;
mod settings;
mod switches;

use std::ffi::{CString, OsStr};
use std::fs::{self, File};
use std::io;
use std::os::fd::BorrowedFd;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::sched::{CloneFlags, setns, unshare};

pub use identity::{Account, Identity, Method, has_many_ids};
pub use mounts::{FileSystem, Mount, Overlay, Source, make_mount_points};
pub use ports::open_ports;
pub use settings::{Limit, signal_number};
use switches::Switches;

use crate::targets::description::container::{Launch, Privileges};

/// The namespaces that a container's processes share, besides the node's network.
const SHARED: [(&str, CloneFlags); 3] = [
    ("ipc", CloneFlags::CLONE_NEWIPC),
    ("pid", CloneFlags::CLONE_NEWPID),
    ("mnt", CloneFlags::CLONE_NEWNS),
];

/// How a process runs in a container.
#[derive(Debug, Clone)]
pub struct Inside {
    pub way_in: WayIn,
    pub hostname: String,
    pub workdir: PathBuf,
    pub identity: Identity,
    pub limits: Vec<Limit>,
    /// The signal that asks the process to end.
    pub stop_signal: i32,
    pub privileges: Privileges,
    pub launch: Launch,
}

#[derive(Debug, Clone)]
pub enum WayIn {
    /// The process is the first of a new container, which ends with it.
    Create(FileSystem),
    /// The process joins the container whose first process has this id, as with `docker exec`.
    Join(i32),
}

impl WayIn {
    /// The real cause of a failed start. If a container ends while a process joins it, Linux fails
    /// the fork with ENOMEM, although memory is not short. Call this from outside the container.
    pub(super) fn cause_of(&self, error: io::Error) -> io::Error {
        match self {
            // An ending process loses its mount namespace before its PID namespace is closed.
            WayIn::Join(pid) => namespace_of(*pid, "mnt").err().unwrap_or(error),
            WayIn::Create(_) => error,
        }
    }
}

fn namespace_of(pid: i32, name: &str) -> io::Result<File> {
    File::open(format!("/proc/{pid}/ns/{name}")).map_err(|error| match error.raw_os_error() {
        Some(libc::EMFILE | libc::ENFILE | libc::ENOMEM) => error,
        _ => io::Error::other("the container is not running"),
    })
}

impl Inside {
    /// Moves the calling thread into the container. Its next child is a process of the container.
    /// The thread cannot leave again, and cannot start threads.
    pub(super) fn enter(&self, network: Option<BorrowedFd<'_>>) -> io::Result<()> {
        unshare(CloneFlags::CLONE_FS).map_err(failed("unshare"))?;
        if let Some(network) = network {
            setns(network, CloneFlags::CLONE_NEWNET).map_err(failed("entering the network"))?;
        }
        match &self.way_in {
            WayIn::Create(files) => {
                let all = SHARED.iter().map(|(_, flag)| *flag).collect();
                unshare(all).map_err(|errno| {
                    let meaning = "the container cannot have its namespaces";
                    io::Error::other(super::refused::Refused::namespaces(
                        "unshare", errno, meaning,
                    ))
                })?;
                if network.is_some() {
                    // As in Docker, any user may listen on any port of the node's network.
                    let setting = "/proc/sys/net/ipv4/ip_unprivileged_port_start";
                    fs::write(setting, "0").map_err(failed(setting))?;
                }
                files.enter(&self.workdir)?;
            }
            WayIn::Join(pid) => {
                for (name, flag) in SHARED {
                    setns(namespace_of(*pid, name)?, flag).map_err(failed("setns"))?;
                }
            }
        }
        let workdir = format!("changing to {}", self.workdir.display());
        std::env::set_current_dir(&self.workdir).map_err(failed(&workdir))
    }

    /// Answers the switches of users in a new container, if these are faked.
    pub(super) fn switches(&self) -> Option<Switches> {
        let is_faked =
            self.identity.method == Method::Fake && matches!(self.way_in, WayIn::Create(_));
        (is_faked && super::listener::is_available()).then(|| Switches {
            hostname: self.hostname.clone(),
            programs: Default::default(),
        })
    }

    /// What the child must do between fork and exec.
    pub(super) fn steps(&self) -> io::Result<Steps> {
        let answered = self.switches().map_or(&[][..], |_| &switches::CALLS);
        Ok(Steps {
            has_init: self.launch.has_init,
            is_first: matches!(self.way_in, WayIn::Create(_)),
            hostname: CString::new(self.hostname.as_str())?,
            limits: self.limits.clone(),
            identity: self.identity.prepared(self.privileges, answered),
        })
    }
}

/// These methods only make system calls, so they are safe between fork and exec.
pub(super) struct Steps {
    is_first: bool,
    has_init: bool,
    hostname: CString,
    limits: Vec<Limit>,
    identity: identity::Prepared,
}

impl Steps {
    /// The process must already have its own UTS namespace.
    pub(super) fn while_privileged(&self) -> io::Result<()> {
        if self.is_first {
            mounts::mount_proc()?;
        }
        // SAFETY: the name is passed with its length.
        let named =
            unsafe { libc::sethostname(self.hostname.as_ptr(), self.hostname.count_bytes()) };
        Errno::result(named)?;
        self.limits.iter().try_for_each(Limit::apply)?;
        if !self.has_init {
            return Ok(());
        }
        // The command can write to /proc/1/fd only if process 1 is its equal.
        self.identity.pretend()?;
        init::split(|| {
            self.identity.assume()?;
            self.identity.drop_capabilities()
        })
    }

    pub(super) fn become_user(&self) -> io::Result<()> {
        if !self.has_init {
            self.identity.pretend()?;
        }
        self.identity.assume()
    }
}

/// Looks for a program as `execvp` would. Call this on a thread that has entered the container.
pub(super) fn find_program(program: &Path, path: &OsStr) -> io::Result<PathBuf> {
    let is_program = |file: &PathBuf| {
        let found = fs::metadata(file);
        found.is_ok_and(|found| found.is_file() && found.permissions().mode() & 0o111 != 0)
    };
    if program.as_os_str().as_encoded_bytes().contains(&b'/') {
        let missing = || io::Error::other("the container has no such executable file");
        return Some(program.to_owned())
            .filter(is_program)
            .ok_or_else(missing);
    }
    let mut places = std::env::split_paths(path).map(|dir| Path::new(".").join(dir).join(program));
    places.find(is_program).ok_or_else(|| {
        let path = path.display();
        io::Error::other(format!("the container has no such program in {path}"))
    })
}

/// Adds what was being done to an error.
fn failed<E: Into<io::Error>>(what: &str) -> impl Fn(E) -> io::Error {
    move |error| {
        let error: io::Error = error.into();
        io::Error::new(error.kind(), format!("{what}: {error}"))
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use nix::sys::wait::{Id, WaitPidFlag, waitid};
    use nix::unistd::Pid;

    use super::*;

    #[test]
    fn a_container_that_has_ended_is_no_lack_of_memory() {
        let mut first = Command::new("sleep").arg("1d").spawn().unwrap();
        let pid = first.id() as i32;
        let cause = || WayIn::Join(pid).cause_of(io::Error::from_raw_os_error(libc::ENOMEM));
        let while_running = cause();
        first.kill().unwrap();
        let unreaped = WaitPidFlag::WEXITED | WaitPidFlag::WNOWAIT;
        waitid(Id::Pid(Pid::from_raw(pid)), unreaped).unwrap();
        let after_its_end = cause();
        first.wait().unwrap();
        assert_eq!(while_running.raw_os_error(), Some(libc::ENOMEM));
        assert_eq!(after_its_end.to_string(), "the container is not running");
    }
}
