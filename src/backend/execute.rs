//! Executes a plan: creates the network and the cluster, drives the runner, checks the history.

mod exchange;
pub mod guest;
pub mod virtual_time;

use std::fs::File;
use std::io::{self, BufReader};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use futures_util::FutureExt;
use tokio::runtime::Runtime;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::task::JoinHandle;

use crate::backend::cluster::hosts::Hosts;
use crate::backend::cluster::{Cluster, Deployment, Ending};
use crate::backend::outcome::{self, FinishedRun, Recording};
use crate::backend::simulation::judged::Judged;
use crate::common::log::RunLog;
use crate::faults::Needs;
use crate::host::fabric::{Fabric, FabricChoice};
use crate::plan::{Plan, Setting};
use crate::report::html::survey::Survey;
use crate::runner::recorder::Recorder;
use crate::runner::stop::{Stop, Stopper, stop_pair};
use crate::runner::{self, Progress, RunContext, RunFacts, RunInputs};
use crate::targets;
use crate::topology::node::NodeId;
use crate::verdict;
use crate::verdict::analysis::Limits;
use crate::verdict::results::{Results, Times};
use crate::verdict::run_dir::{RunDir, cannot_write};
use virtual_time::Kernel;

pub type ProgressOf = fn() -> Box<dyn Progress>;

pub struct Options {
    /// The parent of all run directories.
    pub store: PathBuf,
    pub limits: Limits,
    /// Keep the nodes' data even if the run passes.
    pub keep_data: bool,
    /// Capture all packets.
    pub capture: bool,
    /// `None` picks the best fabric that the host supports.
    pub fabric: Option<FabricChoice>,
    /// If the run uses virtual time, execute it twice and compare the two histories.
    pub twice: bool,
    pub log: RunLog,
    pub progress: ProgressOf,
    /// When faultbench was started.
    pub started: Instant,
}

/// How often to check for crashed nodes.
const WATCH_EVERY: Duration = Duration::from_millis(250);

/// Runs or simulates a plan. A local cluster can be started only from the controller process of a
/// sandbox. An error means that the harness failed.
pub fn execute(mut plan: Plan, options: &Options) -> Result<Results, String> {
    if plan.setting.simulated {
        return Judged::of(plan, options.limits)?.keep(&options.store);
    }
    let started = SystemTime::now();
    let kernel = Kernel::for_run(&mut plan.setting)?;
    let setting = plan.setting.clone();
    let dir = outcome::begin(&options.store, &plan, started)?;
    // Without this lock, listings would show the run as killed while it is still in progress.
    let _held = dir.hold();
    let switched = options.log.switch_to(&dir.log());
    switched.map_err(|error| cannot_write(&dir.log(), &error))?;
    tracing::info!(seed = setting.seed, dir = %dir.path().display(), "run begins");

    let (ran, virtual_run) = match &kernel {
        Some(kernel) => kernel
            .drive(plan, &dir, options)
            .map(|(ran, run)| (ran, Some(run)))?,
        None => (drive(plan, &dir, options)?, None),
    };
    let history = dir.history();
    let source = history.display().to_string();
    let file = File::open(&history).map_err(|error| format!("cannot read {source}: {error}"))?;
    let input = Box::new(BufReader::new(file));
    let recorded = Recording { input, source };
    let mut survey = Survey::default();
    let mut results = ran.judge(setting, started, recorded, options.limits, &mut survey);
    if let Some((kernel, run)) = kernel.zip(virtual_run) {
        results.warnings.extend(kernel.warnings(&run, &dir));
        results.virtual_time = Some(run);
    }
    if results.verdict.exit_code == 0 && !options.keep_data {
        let removed = dir.remove_data();
        removed.map_err(|error| format!("cannot remove the nodes' data: {error}"))?;
    }
    outcome::keep(&dir, results, survey)
}

/// Builds the network between the nodes, with its baseline conditions.
fn network(setting: &Setting, dir: &RunDir, options: &Options) -> Result<Arc<Fabric>, String> {
    let (nodes, seed) = (setting.nodes, setting.seed);
    let fabric = match &options.fabric {
        Some(choice) => Fabric::build_on(nodes, seed, choice.clone()),
        None => Fabric::build(nodes, seed),
    };
    let fabric = fabric.map_err(|error| error.to_string())?;
    fabric.always(&setting.network)?;
    if options.capture {
        let file = dir.packets();
        let begun = fabric.capture(&file);
        begun.map_err(|error| cannot_write(&file, &error))?;
    }
    Ok(Arc::new(fabric))
}

/// The nodes of a run, and the runtime of their clients.
struct Site {
    cluster: Arc<dyn Deployment>,
    runtime: Runtime,
    network: String,
    target_version: Option<String>,
}

impl Site {
    fn of(plan: &Plan, dir: &RunDir, options: &Options) -> Result<Site, String> {
        if targets::has_hosts(&plan.setting) {
            Site::on_hosts(plan, dir)
        } else {
            Site::local(plan, dir, options)
        }
    }

    fn local(plan: &Plan, dir: &RunDir, options: &Options) -> Result<Site, String> {
        let fabric = network(&plan.setting, dir, options)?;
        let needs = Needs::of(plan.faults.iter().map(|planned| &planned.fault));
        let runtime = runtime_in_hub(&fabric)?;
        let target = targets::build(&plan.setting)?;
        Ok(Site {
            network: fabric.backend().backend.to_string(),
            target_version: runtime.block_on(targets::version::detect(&target)),
            cluster: Arc::new(Cluster::new(fabric, target, &dir.nodes(), needs)?),
            runtime,
        })
    }

    fn on_hosts(plan: &Plan, dir: &RunDir) -> Result<Site, String> {
        let logs = dir.nodes();
        std::fs::create_dir_all(&logs)
            .map_err(|error| format!("cannot create {}: {error}", logs.display()))?;
        let hosts = Hosts::open(plan, &logs)?;
        tracing::info!(hosts = ?hosts.summary());
        if !plan.faults.is_empty() {
            hosts.drill()?;
        }
        Ok(Site {
            network: "hosts".to_owned(),
            target_version: hosts.version(),
            cluster: Arc::new(hosts),
            runtime: Runtime::new().map_err(no_runtime)?,
        })
    }
}

fn drive(plan: Plan, dir: &RunDir, options: &Options) -> Result<FinishedRun, String> {
    let site = Site::of(&plan, dir, options)?;
    let (cluster, runtime) = (site.cluster, site.runtime);
    let (stopper, stop) = stop_pair();
    let progress = (options.progress)();
    let within = plan.setting.recovery_deadline();
    let history = dir.history();
    let recorder = Recorder::create(&history).map_err(|error| cannot_write(&history, &error))?;
    runtime.spawn(interrupts(stopper).boxed());
    // Spawn onto the runtime, because this thread is not in the clients' namespace.
    let aborted = |error| format!("the run ended abnormally: {error}");
    let follow_leader = plan.setting.origin.is_some();
    let start = bring_up(Arc::clone(&cluster), within, follow_leader, stop.clone());
    let ready = runtime.block_on(runtime.spawn(start)).map_err(aborted)?;
    let plan = match ready {
        Some(Ok((_, Some(leader)))) => plan.led_by(leader),
        _ => plan,
    };
    let parts = RunInputs {
        system: Arc::clone(&cluster) as _,
        testbed: Some(Arc::clone(&cluster) as _),
        progress,
    };
    let context =
        Arc::new(RunContext::new(plan, parts, recorder, stop).map_err(|e| e.to_string())?);
    let (facts, ready) = match ready {
        Some(Ok((took, _))) => {
            let run = run_and_watch(Arc::clone(&context), Arc::clone(&cluster));
            let facts = runtime.block_on(runtime.spawn(run)).map_err(aborted)?;
            cluster.poll();
            (facts, Some(took))
        }
        not_ready => {
            let facts = RunFacts {
                interrupted: not_ready.is_none(),
                setup_failed: not_ready.and_then(Result::err),
                ..RunFacts::default()
            };
            (facts, None)
        }
    };
    let Ending { crashes, damage } = cluster.finish();
    runtime.shutdown_background();
    let mut harness = Vec::from_iter(facts.heal_failure.clone());
    harness.extend(damage);
    if let Err(error) = context.recorder.close() {
        harness.push(format!("the history is incomplete: {error}"));
    }
    let times = Times::of(&facts, ready, options.started);
    Ok(FinishedRun {
        facts,
        crashes,
        harness,
        network: site.network,
        target_version: site.target_version,
        times,
    })
}

/// Waits until the cluster serves requests, and returns the time taken. Also returns the leader if
/// `ask_leader` is set. Returns `None` if interrupted.
async fn bring_up(
    cluster: Arc<dyn Deployment>,
    within: Duration,
    ask_leader: bool,
    stop: Stop,
) -> Option<Result<(Duration, Option<NodeId>), String>> {
    let serves = async {
        let took = cluster.until_ready(within).await?;
        let leader = if ask_leader { cluster.leader().await } else { None };
        Ok((took, leader))
    };
    tokio::select! {
        ready = serves => Some(ready),
        () = stop.requested() => None,
    }
}

async fn run_and_watch(context: Arc<RunContext>, cluster: Arc<dyn Deployment>) -> RunFacts {
    if let Err(problem) = cluster.check_unused().await {
        return RunFacts {
            client_broken: Some(problem),
            ..RunFacts::default()
        };
    }
    let watch = async move {
        loop {
            tokio::time::sleep(WATCH_EVERY).await;
            cluster.poll();
        }
    };
    let watch: JoinHandle<()> = tokio::spawn(watch.boxed());
    let facts = runner::run(&context).await;
    watch.abort();
    facts
}

/// The first interrupt ends the load early; the second exits immediately.
async fn interrupts(stopper: Stopper) {
    let mut signals = match Interrupts::listen() {
        Ok(signals) => signals,
        Err(error) => return tracing::warn!("cannot listen for signals: {error}"),
    };
    for again in [false, true] {
        signals.next().await;
        if again {
            errln!("stopped without checking the history; use `faultbench check` to check it");
            std::process::exit(i32::from(verdict::Exit::Harness.code()));
        }
        errln!("interrupted: ending the run and checking its history; interrupt again to exit now");
        stopper.request();
        // One interrupt can arrive as several signals, as when `timeout` signals a whole group.
        tokio::time::sleep(SIGNAL_DEBOUNCE).await;
    }
}

const SIGNAL_DEBOUNCE: Duration = Duration::from_millis(300);

/// The signals that ask faultbench to stop.
pub(crate) struct Interrupts([Signal; 3]);

impl Interrupts {
    pub(crate) fn listen() -> io::Result<Interrupts> {
        Ok(Interrupts([
            signal(SignalKind::interrupt())?,
            signal(SignalKind::terminate())?,
            signal(SignalKind::hangup())?,
        ]))
    }

    pub(crate) async fn next(&mut self) {
        let [interrupt, terminate, hangup] = &mut self.0;
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
            _ = hangup.recv() => {}
        }
    }
}

/// Creates a runtime in the clients' network namespace, so that client traffic uses the fabric.
fn runtime_in_hub(fabric: &Arc<Fabric>) -> Result<Runtime, String> {
    let fabric = Arc::clone(fabric);
    tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .on_thread_start(move || {
            fabric
                .enter_hub()
                .expect("a thread of a sandbox's controller may enter its own namespaces");
        })
        .build()
        .map_err(no_runtime)
}

fn no_runtime(error: io::Error) -> String {
    format!("cannot start the clients' runtime: {error}")
}
