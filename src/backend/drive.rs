//! Takes a backend's nodes through a plan: starts them, runs the runner, and releases them.

use std::io;
use std::net::Ipv4Addr;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use faultbench_checkers::history::sorting::sort_few;
use faultbench_workloads::Workload;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use tokio::runtime::{Runtime, RuntimeFlavor};
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::crashes::{self, Noticed};
use super::log_watch::{LogWatch, Watching};
use super::outcome::FinishedRun;
use super::{Options, ProgressOf};
use crate::faults::testbed::Testbed;
use crate::plan::Plan;
use crate::runner::client::System;
use crate::runner::disks::DiskFacts;
use crate::runner::faults::FaultRecord;
use crate::runner::feed::Feed;
use crate::runner::overload::CpuMeter;
use crate::runner::recorder::Recorder;
use crate::runner::start_up_faults::StartUpFaults;
use crate::runner::steps::{ProblemKind, RunStep, StepOutcome, StepRecord};
use crate::runner::stop::Stop;
use crate::runner::{self, RunContext, RunFacts, RunInputs};
use crate::verdict::logs::cluster::ClusterFile;
use crate::verdict::logs::failure::FailureOutput;
use crate::verdict::results::Times;
use crate::verdict::run_dir::{RunDir, cannot_write};
use crate::verdict::symptom::Shown;
use crate::verdict::{Cause, Symptom};

/// The nodes of one run.
pub trait Deployment: System + Testbed {
    /// Waits until the nodes serve clients, starting them if necessary. Returns the time taken.
    fn until_ready(&self, within: Duration) -> BoxFuture<'_, Result<Duration, String>>;

    /// What [`Self::until_ready`] is waiting for.
    fn awaited(&self) -> Option<String> {
        None
    }

    /// The name and address of each node, and of the clients if they have their own.
    fn addresses(&self) -> Vec<(String, Ipv4Addr)> {
        Vec::new()
    }

    /// Puts the watch to work, until the result is dropped. With `None`, the nodes have kept it.
    fn watch_logs(&self, watch: LogWatch) -> io::Result<Option<Watching>> {
        watch.in_background().map(Some)
    }

    /// Kills the target's commands that are running, so that an interrupt need not wait for them.
    fn end_commands(&self) {}

    /// Fails if clients see data from an earlier run.
    fn check_unused(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async { Ok(()) })
    }

    /// Replaces the workload that the plan names.
    fn workload(&self) -> Option<Box<dyn Workload>> {
        None
    }

    /// Work that lasts from start-up to the last read. If it ends, the run is abandoned.
    fn supervise(&self) -> BoxFuture<'_, ()> {
        Box::pin(std::future::pending())
    }

    /// How often to call [`Self::poll`] once the nodes are ready.
    fn poll_interval(&self) -> Option<Duration> {
        None
    }

    /// Looks for crashed nodes.
    fn poll(&self) {}

    /// Releases the nodes at the end of a run.
    fn finish(&self) -> Ending;
}

/// The state in which a run left its nodes.
pub struct Ending {
    pub crashes: Vec<String>,
    /// The same crashes, if the backend knows their times.
    pub(crate) noticed: Vec<Noticed>,
    /// The output of the first process that crashed, or else of one that did not start.
    pub failure_output: FailureOutput,
    /// What the harness has left in a bad state, such as hosts that need repairs.
    pub damage: Option<String>,
    /// The result of the target's `stop` command, if it has run.
    pub(crate) stop_command: Option<Result<(), String>>,
}

/// Runs the plan and writes its history to `file`. Without a file, returns the history.
pub fn drive(
    runtime: &Runtime,
    nodes: Arc<dyn Deployment>,
    plan: Plan,
    file: Option<&Path>,
    options: &Options,
    stop: &Stop,
) -> Result<(FinishedRun, Vec<u8>), String> {
    let create = |path| {
        let _clock = runtime.enter();
        let created = options.in_guest.map(|guest| guest.recorder(path));
        (created.unwrap_or_else(|| Recorder::create(path)))
            .map_err(|error| cannot_write(path, &error))
    };
    let recorder = file.map(create).transpose()?;
    if let Some((inbox, recorder)) = nodes.inbox().zip(recorder.as_ref()) {
        inbox.open(recorder.events());
    }
    let dir = file.and_then(Path::parent).map(RunDir::open);
    let watch = |(dir, recorder)| {
        let _clock = runtime.enter();
        watch_logs(&*nodes, dir, recorder)
    };
    let watching = dir.as_ref().zip(recorder.as_ref()).map(watch).transpose();
    let _watching = watching.map_err(|error| format!("cannot watch the nodes' logs: {error}"))?;
    let progress = options.progress;
    let plan = (plan, options.in_guest.map(|guest| guest.feed()));
    let run = supervised(Arc::clone(&nodes), plan, recorder, progress, stop.clone()).boxed();
    let (mut facts, reached) = match runtime.handle().runtime_flavor() {
        RuntimeFlavor::CurrentThread => runtime.block_on(run),
        // Only the runtime's own threads are in the clients' network namespace.
        _ => runtime
            .block_on(runtime.spawn(run))
            .map_err(|error| format!("the run ended abnormally: {error}"))?,
    }?;
    let Ending {
        mut crashes,
        noticed,
        failure_output,
        damage,
        stop_command,
    } = nodes.finish();
    // The first crash is already the reason why start-up failed, and the others repeat it.
    if facts.steps.problems().any(|it| crashes.contains(&it.text)) {
        crashes.clear();
    }
    record_release(&mut facts, stop_command, damage, stop);
    let mut harness = Vec::new();
    let recorder = reached.context.as_ref().map(|context| &context.recorder);
    let recorder = recorder.or(reached.recorder.as_ref());
    if let Some(Err(error)) = recorder.map(Recorder::close) {
        harness.push(format!("the history is incomplete: {error}"));
    }
    let unprovoked = facts.unprovoked.as_ref().filter(|_| crashes.is_empty());
    let failure_output =
        unprovoked.map_or(failure_output, |it| FailureOutput::of(vec![it.why.clone()]));
    facts.failures.further_symptoms = crashes::further_symptoms(&noticed, &facts);
    facts.failures.shown = shown(&noticed, &facts);
    let run = FinishedRun {
        times: Times::of(&facts, reached.ready, options.started),
        facts,
        crashes,
        failure_output,
        harness,
        network: "simulated".to_owned(),
        target_version: None,
    };
    Ok((run, recorder.map(Recorder::take).unwrap_or_default()))
}

fn record_release(
    facts: &mut RunFacts,
    stop_command: Option<Result<(), String>>,
    damage: Option<String>,
    stop: &Stop,
) {
    if let Some(result) = stop_command {
        // It runs after all evidence is in, so its failure can hide nothing.
        let outcome = result.map_or_else(
            |reason| StepOutcome::Inconclusive { reason },
            |()| StepOutcome::Done,
        );
        facts.steps.record(RunStep::StopCommand, outcome, stop);
    }
    if let Some(damage) = damage {
        let outcome = StepOutcome::failed(ProblemKind::Harness, damage);
        facts.steps.record(RunStep::Teardown, outcome, stop);
    }
}

/// The times of the crashes, and of the first malformed reply.
fn shown(noticed: &[Noticed], facts: &RunFacts) -> Vec<Shown> {
    let shown = noticed.iter().filter_map(|it| {
        Some(Shown::noticed(
            it.symptom.clone(),
            it.at_ns(facts)?,
            &facts.injections,
        ))
    });
    let malformed = |ns| Shown::noticed(Symptom::MalformedReply, ns, &facts.injections);
    let erred = facts.unprovoked.as_ref().map(|it| {
        let output = FailureOutput::of(vec![it.why.clone()]);
        Shown::noticed(Symptom::of_liveness(Cause::Erred, &output), it.at_ns, &[])
    });
    shown
        .chain(facts.malformed_ns.map(malformed))
        .chain(erred)
        .collect()
}

/// Begins to stamp the logs, and saves what is needed to read them.
fn watch_logs(
    nodes: &dyn Deployment,
    dir: &RunDir,
    recorder: &Recorder,
) -> io::Result<Option<Watching>> {
    let watch = LogWatch::new(dir.nodes(), recorder.zero())?;
    let addresses = nodes.addresses().into_iter();
    if addresses.len() > 0 {
        let zero = SystemTime::now() - recorder.zero().elapsed();
        let cluster = ClusterFile {
            time_zero: humantime::format_rfc3339_micros(zero).to_string(),
            addresses: addresses.map(|(name, ip)| (name, ip.to_string())).collect(),
        };
        cluster.write(dir)?;
    }
    nodes.watch_logs(watch)
}

/// How far a run got.
#[derive(Default)]
struct Reached {
    /// The time that the nodes took to start.
    ready: Option<Duration>,
    context: Option<Arc<RunContext>>,
    /// The recorder until the context takes it. Nodes that do not start may still have assertions.
    recorder: Option<Recorder>,
}

async fn supervised(
    nodes: Arc<dyn Deployment>,
    (plan, feed): (Plan, Option<Box<dyn Feed>>),
    recorder: Option<Recorder>,
    progress: ProgressOf,
    stop: Stop,
) -> Result<(RunFacts, Reached), String> {
    let mut reached = Reached {
        recorder,
        ..Reached::default()
    };
    let phases = async {
        let (took, plan, early) = match start(&nodes, plan, progress, &stop).await {
            Ok(ready) => ready,
            Err(facts) => return Ok(*facts),
        };
        let started = start_records(StepOutcome::Done, &early, &stop);
        let inputs = RunInputs {
            system: Arc::clone(&nodes) as _,
            testbed: Some(Arc::clone(&nodes) as _),
            progress: progress(),
        };
        let recorder = reached.recorder.take().unwrap_or_else(Recorder::in_memory);
        let context = RunContext::new(plan, inputs, recorder, stop);
        let mut context = context.map_err(|error| error.to_string())?;
        if let Some(workload) = nodes.workload() {
            context.workload = workload;
        }
        context.feed = feed.into();
        reached.ready = Some(took);
        let context = reached.context.insert(Arc::new(context));
        let mut facts = run_and_poll(context, &nodes).await;
        facts.steps.extend(started);
        facts.faults.extend(early);
        sort_few(&mut facts.faults, |fault| fault.id);
        Ok::<_, String>(facts)
    };
    let facts = tokio::select! {
        biased;
        () = nodes.supervise() => RunFacts::default(),
        facts = phases => facts?,
    };
    Ok((facts, reached))
}

/// Starts the nodes. If they do not become ready, returns all that there is to say about the run.
async fn start(
    nodes: &Arc<dyn Deployment>,
    plan: Plan,
    progress: ProgressOf,
    stop: &Stop,
) -> Result<(Duration, Plan, Vec<FaultRecord>), Box<RunFacts>> {
    // Start-up blocks its own task while it runs commands, so watch it from another.
    let mut beside = JoinSet::new();
    beside.spawn(watch_start(Arc::clone(nodes), progress, stop.clone()));
    let meter = CpuMeter::start(&**nodes, &plan.setting.topology());
    let within = plan.setting.recovery_deadline();
    let deadline = std::time::Instant::now() + within;
    let testbed: Arc<dyn Testbed> = Arc::clone(nodes) as _;
    let (armed, mut faults) = (StartUpFaults::arm(&testbed, &plan).await, Vec::new());
    let ready = tokio::select! {
        biased;
        ready = bring_up(&**nodes, plan, armed, &mut faults) => ready.map_err(Some),
        () = stop.requested() => Err(None),
    };
    let problem = match ready {
        Ok((took, plan)) => return Ok((took, plan, faults)),
        Err(problem) => problem,
    };
    let is_late = std::time::Instant::now() >= deadline;
    // An interrupt ends the commands of the start, which then fails.
    let outcome = match problem {
        Some(why) if !stop.is_requested() => StepOutcome::failed(ProblemKind::NotStarted, why),
        _ => StepOutcome::Interrupted,
    };
    let mut facts = RunFacts {
        disks: DiskFacts::of_failed_start(&*testbed),
        overload: is_late
            .then(|| meter.overload_in_start(&**nodes, within))
            .flatten(),
        faults,
        ..RunFacts::default()
    };
    facts
        .steps
        .extend(start_records(outcome, &facts.faults, stop));
    Err(Box::new(facts))
}

/// The start, and the faults that came during it.
fn start_records(outcome: StepOutcome, faults: &[FaultRecord], stop: &Stop) -> Vec<StepRecord> {
    let faults = faults
        .iter()
        .map(|it| (RunStep::Fault { id: it.id }, it.outcome()));
    let all = faults.chain([(RunStep::Start, outcome)]);
    all.map(|(step, outcome)| StepRecord::new(step, outcome, stop))
        .collect()
}

/// Shows what a slow start-up is waiting for, and cuts it short after an interrupt.
async fn watch_start(nodes: Arc<dyn Deployment>, progress: ProgressOf, stop: Stop) {
    const LOOK_EVERY: Duration = Duration::from_secs(1);
    const END_EVERY: Duration = Duration::from_millis(50);
    let (progress, mut before, mut shown) = (progress(), None, None);
    while stop.sleep_until(Instant::now() + LOOK_EVERY).await {
        let awaited = nodes.awaited();
        if awaited == before && awaited != shown {
            progress.waiting(awaited.as_deref().unwrap_or_default());
            shown.clone_from(&awaited);
        }
        before = awaited;
    }
    loop {
        nodes.end_commands();
        tokio::time::sleep(END_EVERY).await;
    }
}

/// Waits until the nodes serve requests. A derived plan is then aimed at the actual leader.
async fn bring_up(
    nodes: &dyn Deployment,
    mut plan: Plan,
    armed: StartUpFaults,
    faults: &mut Vec<FaultRecord>,
) -> Result<(Duration, Plan), String> {
    let took = nodes.until_ready(plan.setting.recovery_deadline()).await;
    *faults = armed.finish().await;
    let took = took?;
    // A node may have been killed after it was found ready.
    for node in Vec::from_iter(faults.iter().flat_map(|fault| fault.stopped.clone())) {
        nodes.restarts()?.until_serves(node).await?;
    }
    if (plan.setting.origin.is_some() || plan.first_leader().is_some())
        && let Some(leader) = (nodes as &dyn Testbed).leader().await
    {
        plan = plan.led_by(leader);
    }
    Ok((took, plan))
}

async fn run_and_poll(context: &Arc<RunContext>, nodes: &Arc<dyn Deployment>) -> RunFacts {
    if let Err(problem) = nodes.check_unused().await {
        return RunFacts {
            client_broken: Some(problem),
            ..RunFacts::default()
        };
    }
    // A `JoinSet` aborts the task when dropped.
    let mut polling = JoinSet::new();
    if let Some(interval) = nodes.poll_interval() {
        let nodes = Arc::clone(nodes);
        polling.spawn(async move {
            loop {
                tokio::time::sleep(interval).await;
                nodes.poll();
            }
        });
    }
    let facts = runner::run(context).await;
    nodes.poll();
    facts
}

pub(super) fn no_runtime(error: std::io::Error) -> String {
    format!("cannot start the clients' runtime: {error}")
}
