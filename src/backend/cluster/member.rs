//! A node's processes and what state they are in.

use std::collections::HashSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};

use super::command::RunningCommands;
use super::modes::Modes;
use crate::backend::crashes::Noticed;
use crate::faults::testbed::{Pause, StartMode};
use crate::host::clock::Clock;
use crate::host::plain_path::PlainPath;
use crate::host::process::{Process, ProcessError};
use crate::runner::client::CpuUse;
use crate::topology::node::NodeId;
use crate::verdict::logs::failure::FailureOutput;
use crate::verdict::{Cause, Symptom};

const EXIT_POLL: Duration = Duration::from_millis(2);

pub struct Member {
    dir: PathBuf,
    plain_data: PathBuf,
    state: Mutex<State>,
    pub commands: Arc<RunningCommands>,
}

/// A process that ended by itself, or reported a bug.
#[derive(Clone)]
pub struct Crash {
    pub message: String,
    pub output: FailureOutput,
    pub noticed: Instant,
    pub node: NodeId,
    pub process: usize,
}

impl Crash {
    pub(super) fn as_noticed(&self) -> Noticed {
        Noticed {
            symptom: Symptom::of_liveness(Cause::Crashed, &self.output),
            at: self.noticed,
            node: self.node,
            process: self.process,
            reports_a_bug: self
                .output
                .lines
                .iter()
                .any(|it| super::log::is_failure(it)),
        }
    }
}

/// A process that ended by itself.
pub struct Exit {
    pub process: usize,
    pub status: Result<ExitStatus, ProcessError>,
    /// The sizes of the stdout and stderr logs when the process started.
    pub log_starts: [u64; 2],
}

impl Exit {
    pub fn how(&self) -> String {
        let status = self.status.as_ref();
        status.map_or_else(ToString::to_string, ToString::to_string)
    }
}

#[derive(Default)]
pub struct State {
    /// When the node was last stopped or killed, one of its processes did not exit by itself.
    pub was_ended_by_signal: bool,
    name: String,
    /// Running processes, in the order of the target file.
    processes: Vec<Option<Process>>,
    /// See [`Exit::log_starts`].
    pub log_starts: Vec<[u64; 2]>,
    paused: bool,
    /// The node was sent SIGTERM, and [`Member::stop`] is waiting for it to exit.
    pub ending: bool,
    /// When one of its processes was last known to have ended.
    pub last_end: Option<Instant>,
    /// A fault has stopped the node, and will start it again.
    pub is_held_down: bool,
    pub disk: DiskState,
    /// A memory fault is active.
    pub starved: bool,
    /// Processes whose `init` has run on the current disk.
    pub initialised: HashSet<usize>,
    /// Its first start is over, so it no longer gets the words of `first-start`.
    pub has_joined: bool,
    /// Processes that have exited with 0, as they may.
    pub finished: HashSet<usize>,
    /// How often `restart` has started a process again.
    pub restarts: u32,
    /// Its container has been seen to accept connections.
    pub has_listened: bool,
    pub mode: StartMode,
    pub modes: Modes,
    /// It is a new member and has not served yet, even if a fault has restarted it since.
    pub is_joining: bool,
    /// It was wiped to join the cluster, and has not been seen to answer a client since.
    pub is_newcomer: bool,
    /// Incremented each time the node starts.
    incarnation: u64,
    pub crashes: Vec<Crash>,
    /// The end of a process that has not been started since, whether it was excused or not.
    pub exit: Option<Crash>,
}

/// See [`DiskReport`](crate::faults::testbed::DiskReport).
#[derive(Default)]
pub struct DiskState {
    /// The target's `files`, and the settings that `init` has written.
    pub supplied: HashSet<PathBuf>,
    pub has_exited_after_error: bool,
    pub is_damaged: bool,
    pub is_wiped: bool,
    pub has_refused_to_run: bool,
    pub is_left_out: bool,
}

impl Member {
    pub fn new(name: String, parent: &PlainPath, processes: usize) -> Result<Member, String> {
        let dir = parent.real().join(&name);
        let plain_data = parent.plain().join(&name).join("data");
        let data = dir.join("data");
        fs::create_dir_all(&data)
            .map_err(|error| format!("cannot create {} for {name}: {error}", data.display()))?;
        let state = State {
            name,
            processes: (0..processes).map(|_| None).collect(),
            log_starts: vec![[0; 2]; processes],
            ..State::default()
        };
        Ok(Member {
            dir,
            plain_data,
            state: Mutex::new(state),
            commands: Arc::default(),
        })
    }

    pub fn name(&self) -> String {
        self.lock().name.clone()
    }

    /// The directory that holds the node's logs.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// The data directory, which survives a kill.
    pub fn data(&self) -> PathBuf {
        self.dir.join("data")
    }

    /// The value of `{data}`.
    pub fn plain_data(&self) -> &Path {
        &self.plain_data
    }

    pub fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    /// Sends SIGTERM, then SIGKILL if the node has not exited after `within`. Releases the mutex
    /// while waiting. Returns `None` if the node was already down or another fault killed it first.
    pub fn stop(&self, within: Duration) -> Result<Option<String>, String> {
        let asked = Instant::now();
        let waited = || {
            self.lock().ask_to_end()?;
            while self.lock().is_ending()? && asked.elapsed() < within {
                thread::sleep(EXIT_POLL);
            }
            Ok::<_, ProcessError>(())
        };
        // Go on after an error, because a node that stays half stopped would not be started again.
        if let Err(error) = waited() {
            tracing::warn!("cannot stop {} gracefully: {error}", self.lock().name);
        }
        let mut state = self.lock();
        if state.ending { state.kill() } else { Ok(None) }
    }
}

impl State {
    pub fn must_start(&self, process: usize) -> bool {
        self.processes[process].is_none() && !self.finished.contains(&process)
    }

    /// Fails unless all processes are running.
    pub fn check_running(&self) -> Result<(), &'static str> {
        match self.processes.iter().all(Option::is_some) {
            true if self.paused => Err("it is paused"),
            true => Ok(()),
            false => Err("it is down"),
        }
    }

    /// Whether all processes have exited with 0, as they may.
    pub fn has_finished(&self) -> bool {
        !self.finished.is_empty() && self.finished.len() == self.processes.len()
    }

    /// Whether the first process still has this id, and has not been asked to end.
    pub fn keeps_running(&self, pid: Option<i32>) -> bool {
        !self.ending && self.first_pid() == pid
    }

    pub fn first_pid(&self) -> Option<i32> {
        self.processes.first()?.as_ref().map(Process::pid)
    }

    pub fn main_pid(&self) -> Option<i32> {
        self.processes.first()?.as_ref().map(Process::main_pid)
    }

    pub fn pids(&self) -> Result<Vec<i32>, String> {
        let running = self.processes.iter().flatten();
        let pids: Result<Vec<_>, _> = running.map(Process::pids).collect();
        Ok(pids.map_err(|error| error.to_string())?.concat())
    }

    pub fn is_down(&self) -> bool {
        self.processes.iter().all(Option::is_none)
    }

    fn running(&mut self) -> impl Iterator<Item = &mut Process> {
        self.processes.iter_mut().flatten()
    }

    pub fn started(&mut self, process: usize, started: Process, log_starts: [u64; 2]) {
        self.log_starts[process] = log_starts;
        self.exit.take_if(|it| it.process == process);
        if self.is_down() {
            self.paused = false;
            self.incarnation += 1;
        }
        self.processes[process] = Some(started);
    }

    /// Does nothing if another thread has started the process again.
    pub fn note_exit(&mut self, exit: &Crash) {
        if self.must_start(exit.process) {
            self.exit = Some(exit.clone());
        }
    }

    fn ask_to_end(&mut self) -> Result<(), ProcessError> {
        self.ending = !self.is_down();
        self.running().try_for_each(|process| process.ask_to_end())
    }

    /// Sends SIGKILL, after which no process runs any more of its code. A later `kill` waits for
    /// them, and reports errors.
    pub fn begin_to_kill(&mut self) {
        for process in self.running() {
            let _ = process.signal(nix::sys::signal::Signal::SIGKILL);
        }
    }

    /// Whether any process is still running after SIGTERM.
    fn is_ending(&mut self) -> Result<bool, ProcessError> {
        let mut runs = false;
        for process in self.running() {
            runs |= !process.has_ended()?;
        }
        Ok(runs && self.ending)
    }

    /// Kills all remaining processes and describes how they exited; `None` if the node was down.
    pub fn kill(&mut self) -> Result<Option<String>, String> {
        (self.paused, self.ending) = (false, false);
        self.was_ended_by_signal = false;
        let (node, mut observed) = (&self.name, Vec::new());
        for process in &mut self.processes {
            let Some(mut process) = process.take() else {
                continue;
            };
            let killed = process.kill();
            self.last_end = Some(Instant::now());
            let killed = killed.map_err(|error| format!("cannot stop {node}: {error}"))?;
            self.was_ended_by_signal |= killed.status.code().is_none();
            let others = match killed.processes.saturating_sub(1) {
                0 => String::new(),
                others => format!(" and {others} more"),
            };
            let pid = process.pid();
            observed.push(format!("{node} (pid {pid}{others}) {}", killed.status));
        }
        Ok((!observed.is_empty()).then(|| observed.join(", ")))
    }

    /// Pauses all processes. Returns `None` if the node is down or already paused.
    pub fn pause(&mut self) -> Result<Option<Pause>, String> {
        if self.paused || self.is_down() {
            return Ok(None);
        }
        let paused: Result<Vec<_>, _> = self.running().map(Process::pause).collect();
        self.paused = true;
        match paused {
            Ok(observed) => Ok(Some(Pause {
                incarnation: self.incarnation,
                processes: observed.iter().map(|o| o.processes).sum(),
                threads: observed.iter().map(|o| o.threads).sum(),
            })),
            // Do not leave the node partly paused.
            Err(error) => {
                let problem = format!("cannot pause {}: {error}", self.name);
                self.resume().and(Err(problem))
            }
        }
    }

    /// Whether the node is still paused and has not restarted since `pause`.
    pub fn is_still(&self, pause: &Pause) -> bool {
        self.paused && self.incarnation == pause.incarnation
    }

    /// Resumes the node if `pause` is still in effect. Returns true if the node was resumed.
    pub fn resume_from(&mut self, pause: &Pause) -> Result<bool, String> {
        let still = self.is_still(pause);
        if still {
            self.resume()?;
        }
        Ok(still)
    }

    pub fn resume(&mut self) -> Result<(), String> {
        if !self.paused {
            return Ok(());
        }
        let resumed = self.resume_processes();
        self.paused = resumed.is_err();
        resumed.map_err(|error| format!("cannot resume {}: {error}", self.name))
    }

    /// Resumes every process, even if resuming one of them fails.
    fn resume_processes(&mut self) -> Result<(), ProcessError> {
        let resumed: Vec<_> = self.running().map(Process::resume).collect();
        resumed.into_iter().try_for_each(|one| one.map(drop))
    }

    pub fn cpu_time(&self) -> Result<Duration, String> {
        let running = self.processes.iter().flatten();
        running
            .map(Process::cpu_time)
            .sum::<Result<Duration, _>>()
            .map_err(|e| e.to_string())
    }

    pub fn is_busy(&self) -> bool {
        let mut running = self.processes.iter().flatten();
        running.any(|it| it.is_busy().unwrap_or(false))
    }

    pub fn cpu_use(&self) -> CpuUse {
        let running = self.processes.iter().flatten();
        let times = running.filter_map(|process| process.scheduling().ok());
        let uses = times.map(|[ran, waited]| CpuUse { ran, waited });
        uses.fold(CpuUse::default(), CpuUse::and)
    }

    /// For CPU throttling: stops the node if `back` is true, and resumes it otherwise. Does nothing
    /// during a pause fault.
    pub fn hold_back(&mut self, back: bool) -> Result<(), String> {
        if self.paused {
            return Ok(());
        }
        let stopped: Result<Vec<_>, _> =
            if back { self.running().map(Process::pause).collect() } else { Ok(Vec::new()) };
        if !back || stopped.is_err() {
            // Do not leave the node partly stopped.
            self.resume_processes()
                .map_err(|error| format!("cannot resume {}: {error}", self.name))?;
        }
        stopped
            .map(drop)
            .map_err(|error| format!("cannot throttle {}: {error}", self.name))
    }

    /// Caps memory at its current usage, or removes the cap. Returns the usage in bytes.
    pub fn refuse_memory(&mut self, refuse: bool) -> Result<u64, String> {
        if !refuse && !self.starved {
            return Ok(0);
        }
        let running = self.processes.iter().flatten();
        let refused = running.map(|process| process.refuse_memory(refuse));
        let refused = refused.sum::<Result<u64, _>>();
        // An exit during a memory fault does not count as a crash.
        self.starved = refuse;
        refused.map_err(|error| format!("cannot limit the memory of {}: {error}", self.name))
    }

    pub fn by_clock(&self, clock: &Clock) -> Result<usize, String> {
        let running = self.processes.iter().flatten();
        let clocked = running.map(|process| process.clocked(clock).map(|seen| seen.clocked));
        clocked
            .sum::<Result<usize, _>>()
            .map_err(|error| error.to_string())
    }

    /// The concatenated command lines of all running processes.
    pub fn commands(&self) -> Result<Vec<String>, String> {
        let running = self.processes.iter().flatten();
        let words: Result<Vec<_>, _> = running.map(Process::command).collect();
        words
            .map(|words| words.concat())
            .map_err(|error| error.to_string())
    }

    /// Removes the processes that exited unexpectedly. Ignores exits after SIGTERM, because
    /// [`Member::stop`] handles them.
    pub fn ended(&mut self) -> Vec<Exit> {
        let mut all = Vec::new();
        if self.ending {
            return all;
        }
        for (process, slot) in self.processes.iter_mut().enumerate() {
            let Some(status) = slot
                .as_mut()
                .and_then(|it| it.try_exit_status().transpose())
            else {
                continue;
            };
            *slot = None;
            self.last_end = Some(Instant::now());
            all.push(Exit {
                process,
                status,
                log_starts: self.log_starts[process],
            });
        }
        all
    }
}
