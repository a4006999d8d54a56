//! Host checks that try a feature in a forked child.

use std::fs::File;
use std::io::{Read, Write};
use std::os::fd::OwnedFd;

use nix::fcntl::OFlag;
use nix::sched::{CloneFlags, unshare};
use nix::sys::wait::{WaitStatus, waitpid};
use nix::unistd::{ForkResult, fork, pipe2};

use super::{Ability, State};
use crate::faults::link::conditions::Conditions;
use crate::host::clock::{Clock, Keeper};
use crate::host::fabric::{Backend, Fabric, FabricChoice, FabricError};
use crate::host::listener;
use crate::host::process::{ProcessError, Spawn, User, try_clock};
use crate::host::refused::Refused;
use crate::host::sandbox::{self, Options, SandboxError, user};
use crate::topology::node::NodeId;

pub(super) const SANDBOX: &str = "sandbox";
pub(super) const FABRIC_TUN: &str = "fabric-tun";
pub(super) const FABRIC_PACKET: &str = "fabric-packet-socket";
const FABRIC_KERNEL: &str = "fabric-kernel";
pub(super) const FABRIC_LOOPBACK: &str = "fabric-loopback";
pub(super) const CLOCK: &str = "clock";
pub(super) const LISTENER: &str = "seccomp-listener";

/// Timeout in seconds, enforced by SIGALRM. A trial can hang, for example on a dead network mount.
const TRIAL_S_MAX: u32 = 5;

type TrialResult = Result<(), Failure>;

/// A serializable error, sent over a pipe from the trial's process.
#[derive(serde::Serialize, serde::Deserialize)]
struct Failure {
    why: String,
    way_round: String,
}

impl From<Refused> for Failure {
    fn from(refused: Refused) -> Failure {
        let way_round = refused.way_round.clone();
        let whole = refused.to_string();
        let why = whole
            .strip_suffix(&format!("; {way_round}"))
            .unwrap_or(&whole)
            .to_owned();
        Failure { why, way_round }
    }
}

impl From<SandboxError> for Failure {
    fn from(error: SandboxError) -> Failure {
        match error {
            SandboxError::Refused(refused) => refused.into(),
            other => Failure {
                why: other.to_string(),
                way_round: String::new(),
            },
        }
    }
}

impl From<FabricError> for Failure {
    fn from(error: FabricError) -> Failure {
        match error {
            FabricError::Refused(refused) => refused.into(),
            other => Failure {
                why: other.to_string(),
                way_round: String::new(),
            },
        }
    }
}

impl From<ProcessError> for Failure {
    fn from(error: ProcessError) -> Failure {
        match error {
            ProcessError::Refused(refused) => refused.into(),
            other => Failure {
                why: other.to_string(),
                way_round: String::new(),
            },
        }
    }
}

struct Trial {
    name: &'static str,
    about: &'static str,
    run: fn() -> TrialResult,
}

const TRIALS: [Trial; 11] = [
    Trial {
        name: SANDBOX,
        about: "ensuring that no process outlives a run",
        run: || Ok(sandbox::enter(Options::default()).map(drop)?),
    },
    Trial {
        name: FABRIC_TUN,
        about: "--network-mode user over TUN devices (faster): supports all link faults",
        run: || fabric(Backend::Tun).map(drop),
    },
    Trial {
        name: FABRIC_PACKET,
        about: "--network-mode user over packet sockets and veth pairs: supports all link faults",
        run: || fabric(Backend::PacketSocket).map(drop),
    },
    Trial {
        name: FABRIC_KERNEL,
        about: "--network-mode kernel (fastest): supports only partition, loss, rate and mtu; no --pcap",
        run: kernel,
    },
    Trial {
        name: FABRIC_LOOPBACK,
        about: "--network-mode loopback (needs no namespaces): does not support loss, duplicate, \
                reorder, corrupt, mtu or --pcap",
        run: loopback,
    },
    Trial {
        name: LISTENER,
        about: "clock faults, --network-mode loopback, and seeing `sync` and `syncfs` on virtual disks",
        run: || Ok(listener::check()?),
    },
    Trial {
        name: CLOCK,
        about: "clock faults: a fake wall clock per node",
        run: clock,
    },
    Trial {
        name: "user-namespaces",
        about: "running without root",
        run: || Ok(user::enter()?),
    },
    Trial {
        name: "pid-namespaces",
        about: "killing all processes of a run at once",
        run: || namespace(CloneFlags::CLONE_NEWPID, "unshare(CLONE_NEWPID)"),
    },
    Trial {
        name: "mount-namespaces",
        about: "a private /proc and virtual disks per run",
        run: || namespace(CloneFlags::CLONE_NEWNS, "unshare(CLONE_NEWNS)"),
    },
    Trial {
        name: "network-namespaces",
        about: "a separate network per node",
        run: || namespace(CloneFlags::CLONE_NEWNET, "unshare(CLONE_NEWNET)"),
    },
];

pub(super) fn all() -> Vec<Ability> {
    let ability = |trial: &Trial| Ability {
        name: trial.name.to_owned(),
        state: match in_child(trial.run) {
            Ok(()) => State::yes(),
            Err(Failure { why, way_round }) => State::No { why, way_round },
        },
        about: trial.about.to_owned(),
    };
    TRIALS.iter().map(ability).collect()
}

fn namespace(flags: CloneFlags, call: &str) -> TrialResult {
    if !user::privileged() {
        user::enter()?;
    }
    Ok(unshare(flags)
        .map_err(|errno| Refused::namespaces(call, errno, "cannot create the namespace"))?)
}

/// Builds the smallest fabric that has a link.
fn fabric(backend: Backend) -> Result<Fabric, Failure> {
    // Enter the sandbox as a run does. In a container, only the sandbox has a writable /proc/sys.
    sandbox::enter(Options::default())?;
    Ok(Fabric::build_on(2, 0, FabricChoice::wanted(backend))?)
}

/// Imposes every supported condition, because each needs a different kernel feature.
fn kernel() -> TrialResult {
    let refused = |why| Failure {
        why,
        way_round: "load the kernel modules nft_numgen and sch_htb, or use --network-mode user"
            .into(),
    };
    let all: Conditions = "cut,loss=1%,mtu=576,rate=1mbit".parse().map_err(refused)?;
    fabric(Backend::Kernel)?.always(&all).map_err(refused)
}

/// Starts `true` with its connections diverted through the fabric.
fn loopback() -> TrialResult {
    let fabric = Fabric::build_on(2, 0, FabricChoice::wanted(Backend::Loopback))?;
    let program = Spawn {
        diversion: fabric.diversion(NodeId(0)),
        ..Spawn::new("true")
    };
    program.start()?;
    Ok(())
}

/// Tries everything that a run with namespaces requires.
pub(super) fn isolation() -> Result<(), String> {
    let all = || {
        sandbox::enter(Options::default())?;
        Fabric::build(2, 0)?;
        Ok(())
    };
    in_child(all).map_err(
        |Failure { why, way_round }| {
            if way_round.is_empty() { why } else { format!("{why}; {way_round}") }
        },
    )
}

/// The remedy, if root cannot make a program appear to run as another user.
pub(super) fn pretending() -> Option<String> {
    let trial = || {
        let refused = |error: std::io::Error| {
            let errno = nix::errno::Errno::from_raw(error.raw_os_error().unwrap_or(0));
            Refused::namespaces("unshare(CLONE_NEWUSER)", errno, "no user namespace")
        };
        Ok(User::of(1, 1).enter().map_err(refused)?)
    };
    in_child(trial).err().map(|it| it.way_round)
}

/// Starts a no-op program with a fake clock.
fn clock() -> TrialResult {
    if !user::privileged() {
        // Where this is refused, a run does without it too.
        let _ = user::enter();
    }
    try_clock(&Clock::new(&Keeper::new()?)?)?;
    Ok(())
}

/// Runs a trial in a child process and reads the result from a pipe. A trial that enters the
/// sandbox forks again, so the result can come from a descendant. EOF means that all have exited.
fn in_child(trial: fn() -> TrialResult) -> TrialResult {
    let broken = |call: &str, errno| Refused::new(call, errno, "cannot run the check");
    let (reader, writer) = pipe2(OFlag::O_CLOEXEC).map_err(|errno| broken("pipe2", errno))?;
    // Flush so that the child does not print our buffered output again. Errors are harmless.
    let _ = std::io::stdout().flush();
    // SAFETY: `probe` checked that the process is single-threaded, so the child may run any code.
    let child = match unsafe { fork() }.map_err(|errno| broken("fork", errno))? {
        ForkResult::Child => {
            drop(reader);
            run_and_report(trial, writer)
        }
        ForkResult::Parent { child } => child,
    };
    drop(writer);
    let mut found = Vec::new();
    let heard = File::from(reader).read_to_end(&mut found);
    let status = waitpid(child, None);
    heard
        .ok()
        .and_then(|_| serde_json::from_slice(&found).ok())
        .unwrap_or_else(|| {
            let why = match status {
                Ok(WaitStatus::Signaled(_, signal, _)) => {
                    format!("the check was killed by {signal}")
                }
                other => format!("the check exited without a result ({other:?})"),
            };
            Err(Failure {
                why,
                way_round: "see the kernel's log (dmesg)".to_owned(),
            })
        })
}

fn run_and_report(trial: fn() -> TrialResult, writer: OwnedFd) -> ! {
    // The sandbox's processes do not inherit the alarm, but they exit with this process.
    // SAFETY: alarm(2) has no preconditions.
    unsafe { libc::alarm(TRIAL_S_MAX) };
    let found = trial();
    let text = serde_json::to_vec(&found).unwrap_or_default();
    // The write fails only if the parent is gone.
    let _ = File::from(writer).write_all(&text);
    // SAFETY: _exit(2) has no preconditions. We use it to skip the parent's exit handlers.
    unsafe { libc::_exit(0) }
}
