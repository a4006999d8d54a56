//! The runner: drives clients and faults through the phases of a run, and records what happens.
//!
//! Setup → load with faults → heal → recover → final reads. The runner writes the history and
//! returns [`RunFacts`]; checking happens elsewhere.

mod answers;
pub mod client;
pub mod faults;
mod queue;
pub mod recorder;
mod start;
pub mod stop;
mod trouble;
mod watch;
mod worker;

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use faultbench_checkers::history::events::{HARNESS, Phase};
use faultbench_checkers::{Process, Value};
use faultbench_workloads::Workload;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::faults::testbed::Testbed;
use crate::node::NodeId;
use crate::plan::{Plan, PlanError};
use answers::Answers;
use client::System;
use faults::FaultRecord;
use queue::OpQueue;
use recorder::Recorder;
use start::StartAllowance;
use stop::Stop;
use trouble::ClientTrouble;
pub use trouble::Ended;
pub use worker::Unserved;
use worker::Worker;

/// State shared by all tasks of a run.
pub struct Scene {
    pub plan: Plan,
    pub workload: Box<dyn Workload>,
    pub system: Arc<dyn System>,
    pub testbed: Option<Arc<dyn Testbed>>,
    pub recorder: Recorder,
    answers: Answers,
    pub stop: Stop,
    pub progress: Box<dyn Progress>,
    trouble: ClientTrouble,
    start_allowance: StartAllowance,
    next_process: AtomicI64,
}

impl Scene {
    pub fn new(
        plan: Plan,
        parts: Parts,
        recorder: Recorder,
        stop: Stop,
    ) -> Result<Scene, PlanError> {
        Ok(Scene {
            workload: plan.setting.workload()?,
            plan,
            answers: Answers::new(parts.system.nodes()),
            system: parts.system,
            testbed: parts.testbed,
            progress: parts.progress,
            recorder,
            stop,
            trouble: ClientTrouble::default(),
            start_allowance: StartAllowance::default(),
            next_process: AtomicI64::new(0),
        })
    }

    fn heal_all(&self) -> Result<(), String> {
        let testbed = self.testbed.as_ref();
        testbed.map_or(Ok(()), |testbed| testbed.heal_all())
    }

    /// Allocates an unused process id.
    fn new_process(&self) -> i64 {
        self.next_process.fetch_add(1, Ordering::Relaxed)
    }
}

/// The components that a run is built from.
pub struct Parts {
    pub system: Arc<dyn System>,
    /// Where faults are injected; `None` in benchmarks.
    pub testbed: Option<Arc<dyn Testbed>>,
    pub progress: Box<dyn Progress>,
}

/// Receives progress updates during a run.
pub trait Progress: Send + Sync {
    fn phase(&self, phase: Phase);
    fn load(&self, load: LoadSoFar);
    /// A fault started, ended, or was skipped.
    fn fault(&self, text: &str);
}

/// Progress of the load phase.
#[derive(Debug, Clone, Copy)]
pub struct LoadSoFar {
    pub elapsed: Duration,
    pub limit: Duration,
    pub issued: usize,
    pub succeeded: usize,
}

/// The runner's observations that are not part of the history.
#[derive(Debug, Clone, Default)]
pub struct RunFacts {
    /// The client error that aborted the run, if any.
    pub client_broken: Option<String>,
    /// Calls during which the client exited without responding.
    pub clients_ended: Vec<Ended>,
    /// Per node, the number of clients that kept failing while a new client was served.
    pub clients_stuck: Vec<(NodeId, u64)>,
    /// Why startup or setup failed. If set, the later phases did not run.
    pub setup_failed: Option<String>,
    /// When the first operation was made.
    pub first_op: Option<std::time::Instant>,
    pub load: Duration,
    /// The longest time during the load for which the runner got no CPU.
    pub standstill: Duration,
    /// The number of calls planned for the load, and the number actually made.
    pub planned: usize,
    pub issued: usize,
    /// The load was stopped early.
    pub interrupted: bool,
    pub faults: Vec<FaultRecord>,
    /// Why healing the faults failed.
    pub heal_failure: Option<String>,
    /// How long each node took to serve again after healing, or why it did not.
    pub recovery: Vec<(NodeId, Result<Duration, Unserved>)>,
    /// Why the nodes did not converge after healing, for example on a leader.
    pub unsettled: Option<String>,
    /// Final reads that never succeeded, such as `read through n3`, each with the reason.
    pub final_reads_missing: Vec<(String, Unserved)>,
}

/// How long each setup call and each final read may take, retries included.
const MUST_SUCCEED_WITHIN: Duration = Duration::from_secs(15);

/// How long to wait for a first response from every node. After that the load starts anyway, and
/// the run itself shows whether the node serves.
const FIRST_RESPONSE_TIMEOUT: Duration = Duration::from_secs(15);

const PROGRESS_EVERY: Duration = Duration::from_millis(200);

/// Runs the plan until it ends or a stop is requested. Then heals the faults, waits for recovery,
/// and makes the final reads. Aborts immediately if a client is broken.
pub async fn run(scene: &Arc<Scene>) -> RunFacts {
    let mut facts = RunFacts::default();
    let broken = tokio::select! {
        biased;
        how = scene.trouble.until_broken() => Some(how),
        () = go_through_phases(scene, &mut facts) => None,
    };
    if broken.is_some() {
        facts.heal_failure = scene.heal_all().err();
    }
    facts.client_broken = broken;
    facts.clients_ended = scene.trouble.all_ended(&*scene.system);
    facts.clients_stuck = scene.trouble.all_stuck();
    facts
}

async fn go_through_phases(scene: &Arc<Scene>, facts: &mut RunFacts) {
    enter(scene, Phase::Setup);
    facts.first_op = Some(std::time::Instant::now());
    if let Err(failure) = set_up(scene).await {
        facts.setup_failed = Some(failure);
        return;
    }
    let _watches = watch::begin(scene);
    enter(scene, Phase::Load);
    load(scene, facts).await;
    enter(scene, Phase::Heal);
    facts.heal_failure = scene.heal_all().err();
    enter(scene, Phase::Recover);
    let deadline = scene.plan.setting.recovery_deadline();
    let (recovery, settled) = tokio::join!(recover(scene), scene.system.settle(deadline));
    facts.recovery = recovery;
    facts.unsettled = settled.err();
    enter(scene, Phase::FinalReads);
    let origin = scene.plan.setting.origin.as_ref();
    let calls = origin.map_or(facts.issued as u64, |origin| origin.calls);
    facts.final_reads_missing = final_reads(scene, calls).await;
}

fn enter(scene: &Scene, phase: Phase) {
    tracing::info!(phase = phase.name(), "phase begins");
    scene.progress.phase(phase);
    let value = Value::Map(vec![(Value::keyword("phase"), Value::str(phase.name()))]);
    scene
        .recorder
        .event(Process::Named(HARNESS.into()), "phase", value);
}

async fn set_up(scene: &Arc<Scene>) -> Result<(), String> {
    let mut worker = Worker::before_faults(NodeId(0), scene);
    for call in scene.workload.setup() {
        let served = worker.call_until_ok(&call, Instant::now() + MUST_SUCCEED_WITHIN);
        served.await.map_err(|unserved| {
            let (f, why) = (call.f(), unserved.reason());
            format!("`{f}` did not succeed within {MUST_SUCCEED_WITHIN:?}: {why}")
        })?;
    }
    warm_up_clients(scene).await;
    Ok(())
}

/// Makes one call to every node through external client programs, before any fault. This
/// distinguishes a broken client from an unavailable node.
async fn warm_up_clients(scene: &Arc<Scene>) {
    let mut clients = JoinSet::new();
    for node in NodeId::all(scene.system.nodes()) {
        if scene.system.complaints(node).is_none() {
            continue;
        }
        let scene = Arc::clone(scene);
        clients.spawn(async move {
            let mut worker = Worker::before_faults(node, &scene);
            let heard = |unserved: &Unserved| {
                matches!(unserved, Unserved::Declined(_) | Unserved::Unavailable(_))
            };
            let deadline = Instant::now() + FIRST_RESPONSE_TIMEOUT;
            let probe = scene.workload.probe();
            worker.call_until(&probe, deadline, heard).await
        });
    }
    clients.join_all().await;
}

async fn load(scene: &Arc<Scene>, facts: &mut RunFacts) {
    let start = Instant::now();
    let limit = scene.plan.setting.time_limit();
    let queue = Arc::new(OpQueue::new(&scene.plan.ops, start, start + limit));
    let mut workers = JoinSet::new();
    let sharing = scene.plan.setting.concurrency;
    for (lane, node) in queue.workers(sharing, scene.system.nodes()) {
        let mut worker = Worker::new(node, scene);
        let queue = Arc::clone(&queue);
        workers.spawn(async move { worker.work(&queue, lane).await });
    }
    let for_faults = Arc::clone(scene);
    // A `JoinSet` aborts the task when dropped.
    let mut faults = JoinSet::new();
    faults.spawn(async move { faults::carry_out(&for_faults, start).await });
    let mut ticks = tokio::time::interval(PROGRESS_EVERY);
    let mut reported = start;
    loop {
        tokio::select! {
            biased;
            done = workers.join_next() => if done.is_none() { break },
            due = ticks.tick() => {
                // Time spent blocked on progress output is not a stall: the workers keep running.
                facts.standstill = facts.standstill.max(due.max(reported).elapsed());
                scene.progress.load(LoadSoFar {
                    elapsed: start.elapsed(),
                    limit,
                    issued: queue.issued(),
                    succeeded: queue.succeeded(),
                });
                reported = Instant::now();
            }
        }
    }
    // Faults last as planned, even if the calls run out first.
    facts.faults = faults.join_all().await.concat();
    facts.interrupted = scene.stop.is_requested();
    facts.load = start.elapsed();
    facts.planned = scene.plan.ops.len() - queue.left_out();
    facts.issued = queue.issued();
}

/// Probes each node until it serves.
async fn recover(scene: &Arc<Scene>) -> Vec<(NodeId, Result<Duration, Unserved>)> {
    let start = Instant::now();
    let deadline = start + scene.plan.setting.recovery_deadline();
    let mut probes = JoinSet::new();
    for node in NodeId::all(scene.system.nodes()) {
        let scene = Arc::clone(scene);
        probes.spawn(async move {
            let mut prober = Worker::new(node, &scene);
            // A declined call still shows that the node is serving.
            let declined = |unserved: &Unserved| matches!(unserved, Unserved::Declined(_));
            let probe = scene.workload.probe();
            let served = prober.call_until(&probe, deadline, declined).await;
            (node, served.map(|()| start.elapsed()))
        });
    }
    let mut recovery = probes.join_all().await;
    recovery.sort_by_key(|(node, _)| *node);
    recovery
}

async fn final_reads(scene: &Arc<Scene>, issued: u64) -> Vec<(String, Unserved)> {
    let mut readers = JoinSet::new();
    for node in NodeId::all(scene.system.nodes()) {
        let scene = Arc::clone(scene);
        readers.spawn(async move {
            let mut reader = Worker::new(node, &scene);
            let mut missing = Vec::new();
            for call in scene.workload.final_reads(issued) {
                let deadline = Instant::now() + MUST_SUCCEED_WITHIN;
                if let Err(unserved) = reader.call_until_ok(&call, deadline).await {
                    missing.push((format!("{} through {node}", call.f()), unserved));
                    break;
                }
            }
            missing
        });
    }
    let mut missing = readers.join_all().await.concat();
    missing.sort_by(|(one, _), (other, _)| one.cmp(other));
    missing
}
