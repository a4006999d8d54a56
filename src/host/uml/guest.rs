//! A running kernel, as a child of this process: booting it, talking to it, and forking it.

use std::env;
use std::fs::File;
use std::io::{self, IoSlice};
use std::os::fd::{AsFd, AsRawFd, OwnedFd, RawFd};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::symlink;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};
use std::sync::mpsc::{self, Sender};
use std::thread;
use std::time::Duration;

use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sched::{CpuSet, sched_getaffinity, sched_getcpu, sched_setaffinity};
use nix::sys::prctl;
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use nix::sys::signal::{Signal, kill};
use nix::sys::socket::{self, AddressFamily, ControlMessage, MsgFlags, SockFlag, SockType};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::Pid;
use parking_lot::Mutex;

use super::calls::MESSAGE_BYTES_MAX;
use super::{BOOT_TIME_NS, MEMORY_GIB};

/// The kernel's descriptor of its socket to this process.
const CONTROL: RawFd = 3;
/// How long each half of a fork may take.
const FORK_TIME_MAX: Duration = Duration::from_secs(120);

/// Dropping the guest kills the kernel and all its processes.
pub struct Guest {
    kernel: Pid,
    status: Option<ExitStatus>,
    control: OwnedFd,
    /// Reserves the core that the guest is pinned to.
    core: Option<UnixDatagram>,
}

/// What the host hears from a guest.
#[derive(Debug, PartialEq, Eq)]
pub enum Heard {
    Nothing,
    /// The guest has read all its [steps](super::STEPS), and now only waits to be forked.
    Stopped,
    Message(Vec<u8>),
    Ended,
}

impl Guest {
    /// Boots a kernel that runs `faultbench guest` as its first process. The guest can write only
    /// to the parent of the directory `exchange`. Kernel messages go to `log`.
    pub fn boot(kernel: &Path, seed: u64, exchange: &Path, log: File) -> io::Result<Guest> {
        symlink(env::current_exe()?, exchange.join("init"))?;
        let mut command = Command::new(kernel);
        command
            .arg(format!("faultbench-seed={seed}"))
            .arg(format!("mem={MEMORY_GIB}G"))
            .arg(format!("time-travel-start={BOOT_TIME_NS}"))
            .args(["time-travel=inf-cpu", "seccomp=on", "norandmaps"])
            .args(["uml_dir=.", "stderr=1", "console=stderr", "con=null"])
            .args(["quiet", "root=hostfs", "rootfstype=hostfs", "ro"])
            // Until the guest mounts its own /proc, /proc/self/cwd resolves to `exchange`.
            .args(["init=/proc/self/cwd/init", "--", "guest"])
            .current_dir(exchange)
            .env_clear()
            // The kernel needs at least one environment variable to locate the top of its stack.
            .env("HOME", "/")
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log);
        let ((core, claim), (control, theirs)) = (claim_core()?, socket_pair()?);
        let mut cores = CpuSet::new();
        cores.set(core)?;
        let (_, files_max) = getrlimit(Resource::RLIMIT_NOFILE)?;
        let prepare = move || {
            prctl::set_pdeathsig(Signal::SIGKILL)?;
            // The kernel holds a descriptor for every host file that the guest has used.
            setrlimit(Resource::RLIMIT_NOFILE, files_max, files_max)?;
            setrlimit(Resource::RLIMIT_CORE, 0, 0)?;
            // SAFETY: this process is about to execute the kernel, so nothing else uses `CONTROL`.
            Errno::result(unsafe { libc::dup2(theirs.as_raw_fd(), CONTROL) })?;
            // SAFETY: the call takes no pointer.
            Errno::result(unsafe { libc::fcntl(CONTROL, libc::F_SETFD, 0) })?;
            Ok(sched_setaffinity(Pid::from_raw(0), &cores)?)
        };
        // SAFETY: the closure only makes system calls.
        unsafe { command.pre_exec(prepare) };
        Ok(Guest {
            kernel: spawn_from_lasting_thread(command)?,
            status: None,
            control,
            core: claim,
        })
    }

    /// Copies a guest that has [stopped](Heard::Stopped). The parent of `exchange` must be a copy
    /// of the guest's directory, with more steps. The copy needs nothing of the original
    /// afterwards.
    pub fn fork(original: &Mutex<Guest>, exchange: &Path) -> io::Result<Guest> {
        let ((core, claim), (control, theirs)) = (claim_core()?, socket_pair()?);
        let directory = std::path::absolute(exchange)?;
        let request = [
            &(core as u32).to_ne_bytes(),
            directory.as_os_str().as_bytes(),
        ]
        .concat();
        let answer = {
            let (mut original, rights) = (original.lock(), [theirs.as_raw_fd()]);
            let (data, rights) = (
                [IoSlice::new(&request)],
                [ControlMessage::ScmRights(&rights)],
            );
            let socket = original.control.as_raw_fd();
            socket::sendmsg::<()>(socket, &data, &rights, MsgFlags::MSG_NOSIGNAL, None)?;
            original.listen(FORK_TIME_MAX)?
        };
        drop(theirs);
        let pid = match answer {
            Heard::Message(pid) => pid.try_into().map(i32::from_ne_bytes).ok(),
            _ => None,
        };
        let pid = pid.filter(|pid| *pid > 0);
        let mut copy = Guest {
            kernel: Pid::from_raw(pid.ok_or_else(|| io::Error::other("no process was created"))?),
            status: None,
            control,
            core: claim,
        };
        match copy.listen(FORK_TIME_MAX)? {
            Heard::Message(_) => Ok(copy),
            _ => Err(io::Error::other("the copy did not start")),
        }
    }

    /// Waits for a message or for the end of the guest.
    pub fn listen(&mut self, within: Duration) -> io::Result<Heard> {
        let mut socket = [PollFd::new(self.control.as_fd(), PollFlags::POLLIN)];
        let timeout = PollTimeout::try_from(within).unwrap_or(PollTimeout::MAX);
        loop {
            match poll(&mut socket, timeout) {
                Err(Errno::EINTR) => {}
                Ok(0) => return Ok(Heard::Nothing),
                polled => break polled.map(drop)?,
            }
        }
        let mut message = vec![0; MESSAGE_BYTES_MAX];
        match socket::recv(self.control.as_raw_fd(), &mut message, MsgFlags::empty()) {
            Ok(0) | Err(Errno::ECONNRESET) => return Ok(Heard::Ended),
            length => message.truncate(length?),
        }
        if message != b"stopped" {
            return Ok(Heard::Message(message));
        }
        self.core = None;
        Ok(Heard::Stopped)
    }

    /// Sends a message that is not empty.
    pub fn send(&self, message: &[u8]) -> io::Result<()> {
        let sent = socket::send(self.control.as_raw_fd(), message, MsgFlags::MSG_NOSIGNAL);
        Ok(sent.map(drop)?)
    }

    /// `None` while the kernel is running.
    pub fn exit_status(&mut self) -> io::Result<Option<ExitStatus>> {
        if self.status.is_none() {
            self.status = match waitpid(self.kernel, Some(WaitPidFlag::WNOHANG))? {
                WaitStatus::Exited(_, code) => Some(ExitStatus::from_raw(code << 8)),
                WaitStatus::Signaled(_, signal, _) => Some(ExitStatus::from_raw(signal as i32)),
                _ => None,
            };
        }
        Ok(self.status)
    }
}

impl Drop for Guest {
    fn drop(&mut self) {
        if self.status.is_none() {
            // The kernel is this process's child, so its number is not in use for another process.
            let _ = kill(self.kernel, Signal::SIGKILL);
            while waitpid(self.kernel, None) == Err(Errno::EINTR) {}
        }
    }
}

fn socket_pair() -> nix::Result<(OwnedFd, OwnedFd)> {
    let (family, kind) = (AddressFamily::Unix, SockType::SeqPacket);
    socket::socketpair(family, kind, None, SockFlag::SOCK_CLOEXEC)
}

/// A kernel and its copies die with the thread that started it, and may outlive the caller's.
fn spawn_from_lasting_thread(command: Command) -> io::Result<Pid> {
    type Order = (Command, Sender<io::Result<u32>>);
    static ORDERS: Mutex<Option<Sender<Order>>> = Mutex::new(None);
    let mut orders = ORDERS.lock();
    if orders.is_none() {
        let (sender, receiver) = mpsc::channel::<Order>();
        thread::Builder::new()
            .name("kernels".into())
            .spawn(move || {
                for (mut command, answer) in receiver {
                    let started = command.spawn().map(|kernel| kernel.id());
                    drop(command);
                    let _ = answer.send(started);
                }
            })?;
        *orders = Some(sender);
    }
    let (answer, answered) = mpsc::channel();
    let _ = orders.as_ref().map(|it| it.send((command, answer)).is_ok());
    let pid = answered.recv().map_err(io::Error::other)??;
    Ok(Pid::from_raw(pid as i32))
}

/// Picks a core to pin the guest to, preferably one that no other guest uses. The returned socket
/// reserves the core. Pinning is faster, because each guest system call switches between two host
/// processes.
fn claim_core() -> io::Result<(usize, Option<UnixDatagram>)> {
    let (current, allowed) = (sched_getcpu()?, sched_getaffinity(Pid::from_raw(0))?);
    let others = (0..CpuSet::count()).filter(|core| allowed.is_set(*core) == Ok(true));
    let free = [current].into_iter().chain(others).find_map(|core| {
        let name = SocketAddr::from_abstract_name(format!("faultbench-core-{core}")).ok()?;
        Some((core, UnixDatagram::bind_addr(&name).ok()?))
    });
    let (core, claim) = free.unzip();
    Ok((core.unwrap_or(current), claim))
}
