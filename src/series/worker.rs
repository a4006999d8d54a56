//! Runs one plan in a process of its own, which can enter its own sandbox.
//!
//! The plan and the results are in the run directory, and standard output carries an error.
//! Closing the worker's standard input ends its run early. The worker dies with its parent.

use std::io::{self, Read};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::thread;
use std::time::{Duration, SystemTime};

use nix::sys::prctl;
use nix::sys::signal::Signal;

use super::signals;
use crate::backend::lifecycle::{Judged, Running};
use crate::backend::{self, Options, RunError, outcome};
use crate::plan::Plan;
use crate::runner::stop::{Stop, stop_pair};
use crate::text::json;
use crate::text::log;
use crate::verdict::Exit;
use crate::verdict::results::Results;
use crate::verdict::run_dir::RunDir;

const POLL_EVERY: Duration = Duration::from_millis(10);
/// A killed run may keep writing files for a moment, so removing them is tried this often.
const REMOVALS_MAX: usize = 200;

/// Starts a worker and waits for it. If the run is `abandoned`, kills it and removes its files.
/// A run that can be forked needs no worker, and could not reach the other runs' guests from one.
pub(super) fn execute(
    mut plan: Plan,
    options: &Options,
    stop: &Stop,
    abandoned: &Stop,
) -> Result<Judged, RunError> {
    let is_forked = backend::check(&plan)?.forks() && options.forks.is_some();
    backend::images::pin(&mut plan.setting).map_err(RunError::Refused)?;
    let dir =
        outcome::begin(&options.store, &plan, SystemTime::now()).map_err(RunError::Harness)?;
    let judged = if is_forked {
        let options = Options {
            abandoned: Some(abandoned.clone()),
            ..options.clone()
        };
        Running::new(plan, Some(dir.clone()), &options, stop).execute()
    } else {
        in_process_of_its_own(plan, &dir, options, (stop, abandoned))
    };
    if abandoned.is_requested() {
        for _ in (0..REMOVALS_MAX).take_while(|_| dir.path().exists()) {
            let _ = dir.remove(&options.store);
            thread::sleep(POLL_EVERY);
        }
        return Err(RunError::Harness("the run was abandoned".to_owned()));
    }
    judged
}

fn in_process_of_its_own(
    mut plan: Plan,
    dir: &RunDir,
    options: &Options,
    (stop, abandoned): (&Stop, &Stop),
) -> Result<Judged, RunError> {
    plan.ops = Vec::new();
    let said = supervise(dir, options, stop, abandoned);
    said.map_err(RunError::harness(format!(
        "the worker for {}",
        dir.path().display()
    )))??;
    Ok(Judged {
        plan,
        results: Results::read(&dir.results())
            .map_err(|error| RunError::Harness(error.to_string()))?,
        history: Vec::new(),
        trace: 0,
    })
}

fn supervise(
    dir: &RunDir,
    options: &Options,
    stop: &Stop,
    abandoned: &Stop,
) -> io::Result<Result<(), RunError>> {
    let mut worker = Command::new("/proc/self/exe")
        .arg0("faultbench")
        .arg("worker")
        .arg(dir.path())
        .arg(serde_json::to_string(options)?)
        // Keep the terminal's signals from the worker: the series decides what they mean.
        .process_group(0)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()?;
    let output = worker.stdout.take().expect("it is piped");
    let said = thread::Builder::new().spawn(|| io::read_to_string(output))?;
    let status = loop {
        if abandoned.is_requested() {
            worker.kill()?;
        } else if stop.is_requested() {
            worker.stdin = None;
        }
        match worker.try_wait()? {
            Some(status) => break status,
            None => thread::sleep(POLL_EVERY),
        }
    };
    // The pipe closes once the worker's sandbox is gone too.
    let said = said.join().expect("reading does not panic")?;
    json::from_str(&said)
        .map_err(|_| io::Error::other(format!("it ended without a result ({status})")))
}

/// The hidden command `faultbench worker`.
pub fn main(dir: &Path, options: &str) -> serde_json::Result<Exit> {
    let done = work(RunDir::open(dir), json::from_str(options)?);
    outln!("{}", serde_json::to_string(&done)?);
    Ok(Exit::Valid)
}

fn work(dir: RunDir, mut options: Options) -> Result<(), RunError> {
    // If the parent is already dead, standard input is closed, which ends the run too.
    prctl::set_pdeathsig(Signal::SIGKILL).map_err(|error| RunError::Harness(error.to_string()))?;
    let plan = Plan::load(&dir.plan()).map_err(RunError::Refused)?;
    options.store = dir.path().to_owned();
    options.suit(std::slice::from_ref(&plan));
    backend::enter(backend::of(&plan.setting), &mut options)?;
    options.log = log::init_worker(options.verbose);
    let (stopper, stop) = stop_pair();
    let stopper = Arc::new(stopper);
    let listening = signals::listen(Arc::clone(&stopper), None).and_then(|()| {
        signals::in_background(move || {
            let _ = io::stdin().read_to_end(&mut Vec::new());
            stopper.request();
        })
    });
    listening.map_err(RunError::harness("cannot listen for signals"))?;
    Running::new(plan, Some(dir), &options, &stop)
        .execute()
        .map(drop)
}
