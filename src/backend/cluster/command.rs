//! Runs a target's one-shot commands on a node: setup, wipe, stop and probes.

use std::fs::{self, File};
use std::io::{self, IsTerminal, Read, Write};
use std::os::fd::{AsFd, OwnedFd};
use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::slice;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use futures_util::future::BoxFuture;
use nix::sys::stat::{Mode, fchmod};
use parking_lot::{Mutex, RwLock, RwLockWriteGuard};

use super::clocks::Clocks;
use super::{Cluster, log};
use crate::host::container::Inside;
use crate::host::disk::{Disk, Syncs};
use crate::host::fabric::Fabric;
use crate::host::process::{Process, Spawn, User, exit_code};
use crate::host::view::View;
use crate::runner::client::CpuUse;
use crate::targets::NodeCommand;
use crate::targets::description::Argv;
use crate::targets::template::Template;
use crate::text::secret::echoes::{Masking, masked};
use crate::text::shell::{OUTPUT_BYTES_MAX, Output};
use crate::topology::node::NodeId;

pub const COMMAND_TIMEOUT: Duration = Duration::from_secs(10);
const COMMAND_POLL: Duration = Duration::from_millis(2);
/// Test commands run for long, and many at once.
const TEST_POLL: Duration = Duration::from_millis(10);
/// How much of the end of a test command's output is kept in memory.
const TAIL_BYTES: usize = 4096;
/// How long to wait for the rest of the output. A process outside the tree may hold the pipe open.
const DRAIN_TIME_MAX: Duration = Duration::from_secs(2);
/// Shell exit codes for "not executable" and "not found".
pub(super) const NOT_EXECUTED: [i32; 2] = [126, 127];

/// The reason a command or readiness probe failed.
#[derive(Debug)]
pub struct NotReady {
    pub why: String,
    /// The failure is permanent, so retrying is pointless.
    pub hopeless: bool,
}

impl NotReady {
    /// A failure that may pass, and counts against the store if it lasts.
    pub fn yet(why: String) -> NotReady {
        NotReady {
            why,
            hopeless: false,
        }
    }
}

/// The commands that are running on one node.
#[derive(Default)]
pub struct RunningCommands {
    /// Each command holds a read lock.
    lock: RwLock<()>,
    /// A command ends when this number changes.
    generation: AtomicU64,
    /// The sum for the commands that have timed out.
    late: Mutex<CpuUse>,
}

impl RunningCommands {
    pub(super) fn use_of_late(&self) -> CpuUse {
        *self.late.lock()
    }

    fn note_late(&self, command: &Process) {
        let [ran, waited] = command.scheduling().unwrap_or_default();
        let mut late = self.late.lock();
        *late = late.and(CpuUse { ran, waited });
    }

    /// Kills the commands. No other command starts until the result is dropped.
    pub fn end_all(&self) -> RwLockWriteGuard<'_, ()> {
        loop {
            self.generation.fetch_add(1, Ordering::Relaxed);
            if let Some(guard) = self.lock.try_write_for(10 * COMMAND_POLL) {
                return guard;
            }
        }
    }
}

/// Ends a command whose result is no longer awaited.
struct Abandon(Arc<AtomicBool>);

impl Drop for Abandon {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// A command that is ready to run on a node. It can be started from any thread.
pub struct NodeTask {
    fabric: Arc<Fabric>,
    clocks: Arc<Clocks>,
    syncs: Option<Syncs>,
    view: View,
    running: Arc<RunningCommands>,
    is_abandoned: Arc<AtomicBool>,
    node: NodeId,
    name: String,
    command: NodeCommand,
    /// Set if the command runs in the node's container.
    inside: Option<Inside>,
    /// The command has the network and the clock of the clients.
    is_client: bool,
    /// The command shares faultbench's stderr, and its stdin if that is a terminal.
    pub is_attended: bool,
    /// The user that the command appears to run as; the current user if `None`.
    pub user: Option<User>,
    pub within: Duration,
    cwd: PathBuf,
    log: PathBuf,
}

impl NodeTask {
    pub fn set_env(&mut self, name: &str, value: &str) {
        self.command.env.push((name.into(), value.into()));
    }

    /// Runs the command to completion. On failure or timeout, the error quotes its output.
    pub fn run(&self) -> Result<(), NotReady> {
        match self.wait(self.spawn())? {
            Some(status) if status.success() => Ok(()),
            Some(status) => {
                let missing = status
                    .code()
                    .is_some_and(|code| NOT_EXECUTED.contains(&code));
                Err(self.failed(missing, &format!("it ended with {status}")))
            }
            None => Err(self.failed(
                false,
                &format!("timed out after {:?} or was killed", self.within),
            )),
        }
    }

    /// Runs the command and returns its output, which is also appended to the log.
    pub fn output(self) -> Result<Output, String> {
        // Number the output files, because several commands may run on a node at once.
        static NUMBER: AtomicU64 = AtomicU64::new(0);
        let number = NUMBER.fetch_add(1, Ordering::Relaxed);
        let files =
            ["out", "err"].map(|stream| self.log.with_extension(format!("{number}.{stream}")));
        let [stdout, stderr] = files.clone().map(Some);
        let status = self.wait(Spawn {
            stdout,
            stderr,
            ..self.spawn()
        });
        let [stdout, stderr] = files.map(|file| {
            let text = self.move_to_log(&file);
            text.map_err(|error| format!("left unusable output in {}: {error}", file.display()))
        });
        let status = status.map_err(|failed| format!("could not run: {}", failed.why))?;
        Ok(Output {
            status: status.map_or(Output::KILLED, exit_code),
            stdout: stdout?,
            stderr: stderr?,
        })
    }

    fn move_to_log(&self, file: &Path) -> io::Result<String> {
        if fs::metadata(file)?.len() > OUTPUT_BYTES_MAX {
            return Err(io::Error::other(format!(
                "more than {OUTPUT_BYTES_MAX} bytes; print a hash instead"
            )));
        }
        let bytes = fs::read(file)?;
        File::options()
            .create(true)
            .append(true)
            .open(&self.log)?
            .write_all(&bytes)?;
        fs::remove_file(file)?;
        // Escape binary output. A lossy conversion could make different outputs compare equal.
        Ok(String::from_utf8(bytes)
            .unwrap_or_else(|binary| binary.as_bytes().escape_ascii().to_string()))
    }

    /// Starts the command and waits for it to exit. Returns `None` if it had to be killed.
    fn wait(&self, spawn: Spawn<'_>) -> Result<Option<ExitStatus>, NotReady> {
        let start = || spawn.start_maybe_in(self.inside.as_ref());
        let ended = self.watch(|| start().map_err(|error| error.to_string()), COMMAND_POLL);
        ended.map_err(|failed| self.failed(failed.hopeless, &failed.why))
    }

    fn watch(
        &self,
        start: impl FnOnce() -> Result<Process, String>,
        poll: Duration,
    ) -> Result<Option<ExitStatus>, NotReady> {
        let _running = self.running.lock.read();
        let generation = || self.running.generation.load(Ordering::Relaxed);
        let first = generation();
        let mut process = start().map_err(|why| NotReady {
            why,
            hopeless: true,
        })?;
        let start = Instant::now();
        loop {
            let is_wanted = generation() == first && !self.is_abandoned.load(Ordering::Relaxed);
            match process.try_exit_status() {
                Ok(None) if start.elapsed() > self.within => {
                    self.running.note_late(&process);
                    return Ok(None);
                }
                Ok(None) if is_wanted => std::thread::sleep(poll),
                ended => return ended.map_err(|error| NotReady::yet(error.to_string())),
            }
        }
    }

    pub fn logging_to(self, log: PathBuf) -> NodeTask {
        NodeTask { log, ..self }
    }

    /// Moves the command out of its node, where no fault reaches it.
    pub fn into_client(self, cwd: PathBuf) -> NodeTask {
        NodeTask {
            is_client: true,
            view: View::default(),
            running: Arc::default(),
            cwd,
            ..self
        }
    }

    /// Runs the command until it exits, or until it has been killed after `kill`. Also returns the
    /// end of its output.
    pub async fn run_until(
        mut self,
        kill: BoxFuture<'_, ()>,
    ) -> Result<(Option<ExitStatus>, String), String> {
        self.within = Duration::MAX;
        let abandon = Abandon(Arc::clone(&self.is_abandoned));
        let mut ended = std::pin::pin!(self.in_background(|task| task.run_with_tail()));
        tokio::select! {
            biased;
            ended = &mut ended => return ended?,
            () = kill => drop(abandon),
        }
        ended.await?
    }

    fn run_with_tail(&self) -> Result<(Option<ExitStatus>, String), String> {
        let prepare = || {
            let log = File::options().create(true).append(true).open(&self.log)?;
            let (output, input) = io::pipe()?;
            // A script of any user may open /dev/stderr.
            fchmod(&input, Mode::from_bits_truncate(0o666))?;
            let is_attended = self.is_attended;
            let keys = io::stdin();
            let streams = [
                match is_attended && keys.is_terminal() {
                    true => keys.as_fd().try_clone_to_owned()?,
                    false => File::open("/dev/null")?.into(),
                },
                input.try_clone()?.into(),
                input.into(),
            ];
            let (sender, tail) = std::sync::mpsc::channel();
            std::thread::Builder::new()
                .spawn(move || sender.send(copy(output, log, is_attended)))?;
            io::Result::Ok((streams, tail))
        };
        let (streams, tail) =
            prepare().map_err(|error| format!("cannot log a command: {error}"))?;
        let status = self.watch(|| self.start_with_streams(streams), TEST_POLL);
        let status = status.map_err(|failed| failed.why)?;
        Ok((
            status,
            tail.recv_timeout(DRAIN_TIME_MAX).unwrap_or_default(),
        ))
    }

    /// Starts a command of this machine and returns a pipe from its stdout.
    pub fn start_with_stdout(&self) -> Result<(Process, OwnedFd), String> {
        let started = self.spawn().start_piped();
        let (process, _input, output) = started.map_err(|error| error.to_string())?;
        Ok((process, output))
    }

    /// Starts the command with this stdin, stdout and stderr, and without a time limit.
    pub fn start_with_streams(&self, streams: [OwnedFd; 3]) -> Result<Process, String> {
        let started = self.spawn().start_with(streams, self.inside.as_ref());
        started.map_err(|error| error.to_string())
    }

    fn spawn(&self) -> Spawn<'_> {
        Spawn {
            program: self.command.program.clone(),
            args: self.command.args.clone(),
            env: self.command.env.clone(),
            cwd: Some(self.cwd.clone()),
            namespace: match self.is_client {
                true => self.fabric.hub_namespace(),
                false => self.fabric.namespace(self.node),
            },
            diversion: self.fabric.diversion(self.node).filter(|_| !self.is_client),
            clock: self.clocks.of(self.node).filter(|_| !self.is_client),
            syncs: self.syncs.clone().filter(|_| !self.is_client),
            user: self.user.clone(),
            view: self.view.clone(),
            stdout: Some(self.log.clone()),
            stderr: Some(self.log.clone()),
        }
    }

    fn failed(&self, hopeless: bool, how: &str) -> NotReady {
        let program = self.command.program.display();
        let wrote = log::failure_excerpt(slice::from_ref(&self.log));
        NotReady {
            why: format!("{program} failed on {}: {how}{wrote}", self.name),
            hopeless,
        }
    }

    /// Calls [`Self::run`] on a blocking thread.
    pub async fn run_async(self) -> Result<(), NotReady> {
        self.in_background(|task| task.run())
            .await
            .map_err(|why| NotReady {
                why,
                hopeless: true,
            })?
    }

    /// Calls `run` on a blocking thread. Dropping the future kills the command.
    pub async fn in_background<T: Send + 'static>(
        self,
        run: impl FnOnce(NodeTask) -> T + Send + 'static,
    ) -> Result<T, String> {
        let _abandon = Abandon(Arc::clone(&self.is_abandoned));
        let ended = tokio::task::spawn_blocking(move || run(self)).await;
        ended.map_err(|error| error.to_string())
    }
}

/// Copies a command's output to its log, and returns the end of it.
fn copy(mut output: impl Read, mut log: File, is_shown: bool) -> String {
    let (mut buffer, mut tail) = (vec![0; 1 << 16], Vec::new());
    let mut terminal = Masking::new(io::stderr());
    loop {
        match output.read(&mut buffer) {
            Ok(length @ 1..) => {
                // Keep reading if the disk is full, or the command would block.
                let _ = log.write_all(&buffer[..length]);
                if is_shown {
                    let _ = terminal.write_all(&buffer[..length]);
                }
                tail.extend(&buffer[..length]);
                tail.drain(..tail.len().saturating_sub(TAIL_BYTES));
            }
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            _ => return masked(&String::from_utf8_lossy(&tail)).into_owned(),
        }
    }
}

impl Cluster {
    /// Prepares to run one of the target's commands on a node, in its container if it has one.
    /// Output goes to `commands.log`.
    pub(super) fn task(&self, node: NodeId, argv: &[Template]) -> Result<NodeTask, String> {
        let place = self.place(node);
        match self.container_command(&place, argv) {
            Some((command, inside)) => Ok(self.task_of(node, command, Some(inside))),
            None => self.task_on_host(node, argv),
        }
    }

    /// Like [`Cluster::task`], but always with this machine's programs.
    pub(super) fn task_on_host(&self, node: NodeId, argv: &[Template]) -> Result<NodeTask, String> {
        let place = self.place(node);
        Ok(self.task_of(node, self.target.command_on_node(argv, &place)?, None))
    }

    pub(super) fn task_of(
        &self,
        node: NodeId,
        mut command: NodeCommand,
        inside: Option<Inside>,
    ) -> NodeTask {
        command.env.extend(self.sdk.env(node, inside.is_some()));
        let member = &self.members[node.0];
        NodeTask {
            fabric: Arc::clone(&self.fabric),
            clocks: Arc::clone(&self.clocks),
            syncs: self.disks.of(node).and_then(Disk::syncs),
            view: self.view(node, &command.program),
            running: Arc::clone(&member.commands),
            is_abandoned: Arc::default(),
            node,
            name: self.topology.name(node),
            command,
            inside,
            is_client: false,
            is_attended: false,
            user: None,
            within: COMMAND_TIMEOUT,
            log: member.dir().join("commands.log"),
            cwd: member.plain_data().to_owned(),
        }
    }

    /// Runs the command on every node that serves clients. Does nothing if `argv` is empty.
    pub(super) fn run_everywhere(&self, argv: &Argv) -> Result<(), String> {
        if argv.is_empty() {
            return Ok(());
        }
        self.topology
            .servers()
            .try_for_each(|node| self.task(node, argv)?.run().map_err(|failed| failed.why))
    }

    /// A failure on one node does not keep the others from cleaning up.
    pub(super) fn run_stop_commands(&self) -> Option<Result<(), String>> {
        let argv = Some(&self.target.description.stop).filter(|it| !it.is_empty())?;
        let run = |node| self.task(node, argv)?.run().map_err(|failed| failed.why);
        self.topology.servers().map(run).reduce(Result::and)
    }
}
