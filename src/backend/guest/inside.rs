//! The guest's side of a run in virtual time. The first process sets up the system and starts a
//! second process, which drives the cluster exactly as on a real machine.

use std::error::Error;
use std::fs::{self, File};
use std::path::Path;
use std::process::Command;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};
use std::{io, thread};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tokio::runtime::Runtime;

use super::exchange::{self, EVENTS, Event, JOB, Job, PLAN, STDERR, STOP, ToHost, Watch};
use super::look::agent;
use super::steps::Following;
use crate::backend::cluster::Cluster;
use crate::backend::{Options, local};
use crate::host::image::Store;
use crate::host::sandbox;
use crate::host::uml::{calls, init};
use crate::plan::Plan;
use crate::runner::feed::Feed;
use crate::runner::recorder::Recorder;
use crate::runner::stop::Stop;
use crate::text::log;
use crate::verdict::Exit;
use crate::verdict::run_dir::RunDir;

const HEARTBEAT_EVERY: Duration = Duration::from_millis(100);

/// The zero of the history's clock.
static ZERO: OnceLock<Instant> = OnceLock::new();

/// What a run does differently in the guest.
#[derive(Clone, Copy)]
pub struct InGuest {
    look_at: Option<Duration>,
}

impl InGuest {
    /// Each flush costs the host traps, and virtual time passes faster than a reader could tell.
    pub fn recorder(self, path: &Path) -> io::Result<Recorder> {
        let recorder = Recorder::flushing_every(HEARTBEAT_EVERY, path)?;
        ZERO.get_or_init(|| recorder.zero().into_std());
        Ok(recorder)
    }

    /// Lets the host [look](super::look) at the cluster.
    pub fn expose(self, cluster: &Arc<Cluster>, runtime: &Runtime) -> Result<(), String> {
        let (cluster, runtime) = (Arc::downgrade(cluster), runtime.handle().clone());
        let started = agent::start(self.look_at, || *ZERO.wait(), cluster, runtime);
        started.map_err(|error| format!("cannot start a thread: {error}"))
    }

    /// The load of the plan.
    pub fn feed(self) -> Box<dyn Feed> {
        Box::new(Following::default())
    }
}

/// The hidden command `faultbench guest`. `interrupts` starts listening for signals.
pub fn main(interrupts: fn() -> io::Result<Stop>) -> Result<Exit, String> {
    let run = RunDir::open(Path::new(init::SHARED));
    if init::is_first_process() {
        if let Err(error) = supervise(&run) {
            // Write to the kernel log, because the first process has no standard error.
            let _ = fs::write("/dev/kmsg", format!("<2>{error}\n"));
        }
        init::power_off();
    } else {
        execute(&run, interrupts).map_err(|error| error.to_string())?;
    }
    Ok(Exit::Valid)
}

fn job(run: &RunDir) -> io::Result<Job> {
    Ok(serde_json::from_slice(&fs::read(
        exchange::dir(run).join(JOB),
    )?)?)
}

fn supervise(run: &RunDir) -> io::Result<()> {
    init::set_up()?;
    // Keep the nodes' files in memory. On the host's disk, inode numbers and the order of directory
    // entries would vary between runs.
    init::mount_memory(&run.nodes())?;
    let (job, exchange) = (job(run)?, exchange::dir(run));
    let events = File::options().append(true).open(exchange.join(EVENTS))?;
    let mut child = Command::new(&job.program)
        .arg("guest")
        .env_clear()
        .envs(&job.env)
        .stdout(events.try_clone()?)
        .stderr(File::create(exchange.join(STDERR))?)
        .spawn()?;
    while child.try_wait()?.is_none() {
        Event::Heartbeat.send(&events);
        if fs::remove_file(exchange.join(STOP)).is_ok() {
            kill(Pid::from_raw(child.id() as i32), Signal::SIGINT)?;
        }
        thread::sleep(HEARTBEAT_EVERY);
    }
    if let Err(error) = export_nodes(run, job.keep_data) {
        Event::Failed(format!("cannot save the nodes' files: {error}")).send(&events);
    }
    Ok(())
}

/// Copies the nodes' files from the guest's memory to the host.
fn export_nodes(run: &RunDir, keep_data: bool) -> io::Result<()> {
    let in_memory = RunDir::open(Path::new("/run/export"));
    init::move_mount(&run.nodes(), &in_memory.nodes())?;
    if !keep_data {
        in_memory.remove_data()?;
    }
    in_memory.copy(run.path())
}

fn execute(run: &RunDir, interrupts: fn() -> io::Result<Stop>) -> Result<(), Box<dyn Error>> {
    let (job, mut watch) = (job(run)?, [0; 9]);
    calls::receive(&mut watch)?;
    let watch = Watch::from_bytes(watch);
    calls::trace_files(watch.traces_files)?;
    let plan = Plan::read(&*fs::read(exchange::dir(run).join(PLAN))?)?;
    crate::targets::assume_found(job.found);
    sandbox::enter(sandbox::Options::default())?;
    let options = Options {
        keep_data: job.keep_data,
        capture: job.capture,
        capture_mode: job.capture_mode,
        log: log::init(0),
        progress: || Box::new(ToHost),
        in_guest: Some(InGuest {
            look_at: watch.look_at,
        }),
        ..Options::default()
    };
    // Do not append to the host's log: its size varies, which would break determinism.
    options.log.switch_to(&run.path().join("guest.log"))?;
    let store = || Ok(Store::at(job.images.clone().unwrap_or_default()));
    let ran = local::record(plan, run, &options, &interrupts()?, store).map(Box::new);
    ran.map_or_else(Event::Failed, Event::Finished)
        .send(io::stdout());
    Ok(())
}
