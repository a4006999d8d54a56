//! The runner: drives clients and faults through the phases of a run, and records what happens.
//!
//! The phases are setup, load with faults, heal, recover and the `ending`. The runner
//! writes the history and returns [`RunFacts`]. It does not check the history.

pub(crate) mod after_crash;
mod answers;
mod changed_files;
pub mod checks;
pub mod client;
mod copies;
pub mod demands;
pub mod disks;
mod driver;
pub(crate) mod ending;
mod expiry;
pub(crate) mod failures;
pub mod faults;
pub mod feed;
pub(crate) mod groups;
mod health;
mod leadership;
mod load;
mod needed_calls;
pub mod overload;
mod progress;
mod queue;
pub mod recorder;
mod recovery;
pub mod sdk;
pub(crate) mod sequel;
mod start;
pub mod start_up_faults;
pub(crate) mod steps;
pub mod stop;
mod suite;
mod timetable;
mod trouble;
mod unanswered;
pub(crate) mod unexplained;
mod updates;
mod waited;
mod waits;
mod watch;
mod worker;
pub(crate) mod written;

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use faultbench_checkers::history::events::{HARNESS, Phase};
use faultbench_checkers::{Process, Value};
use faultbench_workloads::{Driver, Workload};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::task::JoinSet;
use tokio::time::Instant;

pub use crate::compat::runner::*;
use crate::faults::crash_states::StatesTried;
use crate::faults::membership;
use crate::faults::testbed::Testbed;
use crate::faults::trigger::{FileChange, FileCount, LOAD, RequestCount};
use crate::plan::{Plan, PlanError};
use crate::topology::Topology;
use crate::topology::node::NodeId;
use answers::Answers;
pub(crate) use answers::Unprovoked;
pub use answers::{Malformed, Unsupported};
use client::{Client, System};
use disks::{DiskFacts, Reactions};
use driver::CallDriver;
pub use ending::RefusedUpdate;
pub(crate) use ending::Taken;
use faults::FaultRecord;
use feed::Feed;
pub use progress::{LoadSoFar, Progress, Silent};
use recorder::Recorder;
use start::StartAllowance;
use steps::{ProblemKind, RunStep, StepOutcome, StepRecord, Steps};
use stop::Stop;
use trouble::ClientTrouble;
pub use trouble::Ended;
pub(crate) use updates::Lapse;
use updates::Updates;
pub use worker::Unserved;
use worker::Worker;
use written::Written;

/// State shared by all tasks of a run.
pub struct RunContext {
    pub plan: Plan,
    pub topology: Topology,
    pub workload: Box<dyn Workload>,
    pub system: Arc<dyn System>,
    pub testbed: Option<Arc<dyn Testbed>>,
    pub recorder: Recorder,
    /// If set, `plan` is only the [opening](Plan::opening), and the load comes from here.
    pub feed: Mutex<Option<Box<dyn Feed>>>,
    answers: Answers,
    unexplained: unexplained::Unexplained,
    leadership: leadership::Leadership,
    reactions: Reactions,
    updates: Updates,
    /// Present if the workload has a grammar.
    groups: Option<groups::Groups>,
    injections: Mutex<Vec<Range<i64>>>,
    pub stop: Stop,
    pub progress: Box<dyn Progress>,
    trouble: ClientTrouble,
    /// The steps of the faults that have ended.
    fault_steps: Mutex<Vec<StepRecord>>,
    start_allowance: StartAllowance,
    driver: Box<dyn CallDriver>,
    next_process: AtomicI64,
}

impl RunContext {
    pub fn new(
        plan: Plan,
        parts: RunInputs,
        recorder: Recorder,
        stop: Stop,
    ) -> Result<RunContext, PlanError> {
        recorder.name_nodes(plan.setting.topology());
        recorder.with_written(|it| *it = Written::of(Some(&plan.setting), [].into_iter()));
        let workload = plan.setting.workload()?;
        let driver: Box<dyn CallDriver> = match workload.driver() {
            Driver::Client => Box::new(driver::Clients),
            Driver::HealthCheck => Box::new(health::HealthChecks),
            Driver::Commands => Box::new(suite::Commands::of(&plan.setting)?),
        };
        let has_replicas = plan.setting.topology().servers().count() > 1;
        let generator = plan.setting.grammar_generator()?;
        Ok(RunContext {
            workload,
            groups: generator.map(|it| groups::Groups::new(it, has_replicas)),
            topology: plan.setting.topology(),
            answers: Answers::new(plan.setting.topology(), plan.setting.lets_reads_lag()),
            leadership: Default::default(),
            reactions: Reactions::default(),
            updates: Updates::default(),
            injections: Mutex::default(),
            plan,
            system: parts.system,
            testbed: parts.testbed,
            progress: parts.progress,
            recorder,
            feed: Mutex::default(),
            stop,
            unexplained: Default::default(),
            trouble: ClientTrouble::default(),
            fault_steps: Mutex::default(),
            start_allowance: StartAllowance::default(),
            driver,
            next_process: AtomicI64::new(0),
        })
    }

    fn connect(&self, node: NodeId) -> Box<dyn Client> {
        self.driver.connect(self, node)
    }

    fn first_server(&self) -> NodeId {
        let first = self.topology.servers().next();
        first.expect("a valid plan has a node that serves clients")
    }

    fn heal_all(&self) -> StepOutcome {
        let error = self.testbed.as_ref().and_then(|it| it.heal_all().err());
        StepOutcome::of(error.map(|it| ProblemKind::Harness.with(it)))
    }

    /// Records an event of the harness in the history.
    fn record_event(&self, f: &str, value: Value) {
        let harness = Process::Named(HARNESS.into());
        self.recorder.event(harness, f, value);
    }

    /// A moment on the history's clock.
    fn time_ns(&self, moment: Instant) -> i64 {
        let since_zero = moment.saturating_duration_since(self.recorder.zero());
        since_zero.as_nanos() as i64
    }

    /// Does the work, unless a client turns out to be broken. Then says how.
    async fn unless_broken(&self, work: impl Future<Output = ()>) -> Option<String> {
        tokio::select! {
            biased;
            how = self.trouble.until_broken() => Some(how),
            () = work => None,
        }
    }

    fn new_process(&self) -> i64 {
        self.next_process.fetch_add(1, Ordering::Relaxed)
    }
}

pub struct RunInputs {
    pub system: Arc<dyn System>,
    /// Where faults are injected; `None` in benchmarks.
    pub testbed: Option<Arc<dyn Testbed>>,
    pub progress: Box<dyn Progress>,
}

/// Observations that the runner does not record in the history.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct RunFacts {
    pub(crate) steps: Steps,
    /// The client error that aborted the run, if any.
    pub client_broken: Option<String>,
    /// Calls during which the client exited without responding.
    pub clients_ended: Vec<Ended>,
    /// Per node, the number of clients that kept failing although a new client succeeded.
    pub clients_stuck: Vec<(NodeId, u64)>,
    #[serde(skip)]
    pub first_op: Option<std::time::Instant>,
    pub load: Duration,
    /// The longest stretch of the load phase in which the runner got no CPU time.
    pub standstill: Duration,
    /// The number of calls planned for the load, and the number actually made.
    pub planned: usize,
    pub issued: usize,
    pub faults: Vec<FaultRecord>,
    /// For each fault, the time from the first moment at which it could do harm to its `begin_ns`.
    pub(crate) injections: Vec<Range<i64>>,
    /// When the first update after the setup was acknowledged.
    pub(crate) first_update_ns: Option<i64>,
    /// For each node, the invocation time of its last successful call.
    pub(crate) last_served_ns: Vec<Option<i64>>,
    pub(crate) lapses: Vec<Lapse>,
    pub(crate) failures: failures::Failures,
    pub(crate) sequel: Option<Taken>,
    /// The nodes that a bare majority has needed for a write at the end.
    pub(crate) caught_up: Vec<NodeId>,
    /// The backend must still try a fresh cluster, and then record [`RunStep::CatchUp`].
    pub(crate) behind: Option<ending::Behind>,
    /// No call so far has this number, or a higher one.
    pub(crate) calls_planned: u64,
    /// The first error that a lone library has answered with, if no fault had begun.
    pub(crate) unprovoked: Option<Unprovoked>,
    /// When the first malformed reply came.
    pub(crate) malformed_ns: Option<i64>,
    /// The nodes' file operations until the end of the load, if a trigger watches files.
    pub file_operations: Vec<FileCount>,
    pub(crate) changed_files: Option<BTreeMap<String, FileChange>>,
    pub requests: Vec<RequestCount>,
    /// Each node's recovery time after healing, or the reason it failed to recover.
    pub recovery: Vec<(NodeId, Result<Duration, Unserved>)>,
    /// The final updates that were always declined, perhaps rightly.
    pub(crate) updates_declined: Vec<RefusedUpdate>,
    /// The name of a grammar's operation that got no response even after the faults.
    pub(crate) unanswered: Option<String>,
    /// The nodes that did not serve at the end, although they may refuse as followers.
    pub followers_refusing: Vec<(NodeId, Unserved)>,
    /// The nodes whose recovery shows only in that they are running.
    pub unprobed: Vec<NodeId>,
    /// The store's answers that did not fit their calls.
    pub malformed: Option<Malformed>,
    /// The reads of the load whose responses neither a rule nor a fault explains.
    pub(crate) unexplained: Option<String>,
    /// The functions that the client does not have.
    pub unsupported: Vec<Unsupported>,
    /// Evidence that the machine was too busy for the store to meet a deadline.
    pub overload: Option<String>,
    /// What this machine has denied the nodes, and the remedy.
    pub(crate) host_failure: Option<String>,
    #[serde(default)]
    pub disks: DiskFacts,
    /// The moment from which the times of the history are measured.
    #[serde(skip)]
    pub zero: Option<std::time::Instant>,
    #[serde(skip)]
    pub crash_states: Option<StatesTried>,
    #[serde(skip)]
    pub(crate) made: groups::Made,
    /// Why the wall clocks were not held, although the plan asks for that.
    pub(crate) clock_warning: Option<String>,
    /// A call in the shrunk plan of a grammar was not served, or lacked its clock.
    pub(crate) has_missed_a_call: bool,
}

impl RunFacts {
    /// When the node was first down in the sequel.
    pub(crate) fn restarted_ns(&self) -> Option<i64> {
        self.sequel.as_ref()?.down_ns.first().copied()
    }

    /// Whether the store passed every test of its recovery so far.
    pub fn has_recovered(&self) -> bool {
        !self.steps.problems().any(|it| it.kind.is_missed_deadline())
            && self.updates_declined.is_empty()
    }
}

/// Runs the plan until it ends or a stop is requested. Then heals the faults, waits for recovery,
/// and makes the final reads. Aborts immediately if a client is broken.
pub async fn run(context: &Arc<RunContext>) -> RunFacts {
    let mut facts = RunFacts::default();
    let phases = go_through_phases(context, &mut facts);
    let broken = context.unless_broken(phases).await;
    sum_up(context, facts, broken)
}

/// Adds what the tasks of the run have noted.
fn sum_up(context: &RunContext, mut facts: RunFacts, broken: Option<String>) -> RunFacts {
    if broken.is_some() {
        facts
            .steps
            .record(RunStep::Heal, context.heal_all(), &context.stop);
    }
    facts.zero = Some(context.recorder.zero().into_std());
    facts.client_broken = broken;
    facts.clients_ended = context.trouble.all_ended(&*context.system);
    facts.clients_stuck = context.trouble.all_stuck();
    let nodes = context.topology.nodes();
    facts.unprobed = nodes.filter(|it| !context.system.is_probed(*it)).collect();
    facts.disks = disks::facts(context);
    facts.changed_files = context.changed_files();
    facts.malformed = context.answers.malformed();
    facts.malformed_ns = context
        .answers
        .first_malformed()
        .map(|it| context.time_ns(it));
    facts.injections = std::mem::take(&mut context.injections.lock());
    let is_unprovoked = |it: &Unprovoked| {
        let mut faults = context.plan.faults.iter();
        !faults.any(|it| it.is_at_start_up())
            && facts.injections.iter().all(|fault| it.at_ns < fault.start)
    };
    facts.unprovoked = context.answers.first_error().filter(is_unprovoked);
    facts.first_update_ns = context.updates.first_ns();
    let nodes = context.topology.nodes();
    facts.last_served_ns = nodes.map(|it| context.answers.last_made_ns(it)).collect();
    facts.lapses = context.updates.lapses();
    facts.made = context
        .groups
        .as_ref()
        .map(|it| it.take_made())
        .unwrap_or_default();
    facts.unsupported = context.answers.unsupported();
    facts
}

async fn go_through_phases(context: &Arc<RunContext>, facts: &mut RunFacts) {
    enter(context, Phase::Setup);
    expiry::record_tolerance(context);
    written::record_promises(context);
    facts.first_op = Some(std::time::Instant::now());
    let spares = membership::spares(context.plan.faults.iter().map(|planned| &planned.fault));
    let prepared = prepare(context, facts, &spares).await;
    let has_failed = !prepared.problems().is_empty();
    facts.steps.record(RunStep::Setup, prepared, &context.stop);
    if has_failed {
        return;
    }
    let is_fed = context.feed.lock().is_some();
    let leader = match context.testbed.as_ref().filter(|_| is_fed) {
        Some(testbed) => testbed.leader().await,
        None => None,
    };
    // A fault may be due before the first poll. The plan has been given the actual leader.
    if let Some(leader) = context.plan.first_leader().filter(|_| !is_fed) {
        context.leadership.note(leader, true);
    }
    let _watches = watch::begin(context);
    let restarts = disks::watch(context);
    context.system.load_begins();
    context.note_serving(context.topology.nodes());
    context.updates.load_begins(&*context.workload);
    enter(context, Phase::Load);
    let mut periodic = checks::during_load(context);
    let events = context.testbed.as_ref().and_then(|it| it.events().ok());
    if let Some(events) = events {
        events.begin_activity(&Vec::from_iter(context.topology.nodes()), LOAD);
    }
    let (loaded, mut problems) = load::run(context, leader, facts).await;
    facts.unexplained = context.unexplained.problem(context, &facts.faults);
    if let Some(events) = events.filter(|_| loaded.watches_files) {
        facts.file_operations = events.file_counts();
    }
    facts.requests = events.map_or(Vec::new(), |it| it.request_counts());
    while let Some(ended) = periodic.try_join_next() {
        let broken =
            ended.unwrap_or_else(|error| Some(format!("a check ended abnormally: {error}")));
        problems.extend(broken.map(|it| ProblemKind::CheckBroken.with(it)));
    }
    facts
        .steps
        .record(RunStep::Load, StepOutcome::of(problems), &context.stop);
    drop((periodic, restarts));
    enter(context, Phase::Heal);
    facts
        .steps
        .record(RunStep::Heal, context.heal_all(), &context.stop);
    context.answer_io_errors(Duration::ZERO);
    enter(context, Phase::Recover);
    let recovered = ending::recover(context, facts, &spares).await;
    facts
        .steps
        .record(RunStep::Recovery, recovered, &context.stop);
    facts.calls_planned = loaded.calls.max(loaded.planned);
    let needs = |facts: &RunFacts| ending::Needs::of(context, facts);
    ending::finish(context, facts, loaded.calls, needs).await;
}

/// All that comes between the start and the load.
async fn prepare(
    context: &Arc<RunContext>,
    facts: &mut RunFacts,
    spares: &[NodeId],
) -> StepOutcome {
    if let Err(why) = set_up(context, facts).await {
        StepOutcome::failed(ProblemKind::NotStarted, why)
    } else if let Err(why) = checks::before_load(context).await {
        StepOutcome::failed(ProblemKind::CheckBroken, why)
    } else if let Err(record) = faults::remove_spares(context, spares).await {
        let why = record.evidence.reason().to_owned();
        facts.faults.push(*record);
        StepOutcome::failed(ProblemKind::NotStarted, why)
    } else {
        StepOutcome::Done
    }
}

fn enter(context: &RunContext, phase: Phase) {
    tracing::info!(phase = phase.name(), "phase begins");
    context.progress.phase(phase);
    context.record_event("phase", phase_event(phase));
}

pub(crate) fn phase_event(phase: Phase) -> Value {
    Value::Map(vec![(Value::keyword("phase"), Value::str(phase.name()))])
}

async fn set_up(context: &Arc<RunContext>, facts: &mut RunFacts) -> Result<(), String> {
    let mut worker = Worker::before_faults(context.first_server(), context);
    let within = context.plan.setting.recovery_deadline();
    for call in context.workload.setup() {
        let served = worker.call_until_ok(&call, Instant::now() + within);
        served.await.map_err(|unserved| {
            let (f, why) = (call.f(), unserved.reason());
            format!("`{f}` did not succeed within --recovery-deadline: {why}")
        })?;
    }
    facts.clock_warning = worker::grammar::set_up(context).await?;
    warm_up_clients(context).await;
    context.driver.before_load(context).await
}

/// If the clients are external programs, makes one call to every node before any fault starts. The
/// nodes are healthy at that point, so a broken client cannot be mistaken for an outage.
async fn warm_up_clients(context: &Arc<RunContext>) {
    let mut clients = JoinSet::new();
    for node in context.topology.servers() {
        if context.system.complaints(node).is_none() {
            continue;
        }
        let context = Arc::clone(context);
        clients.spawn(async move {
            let mut worker = Worker::before_faults(node, &context);
            let heard = |unserved: &Unserved| {
                matches!(unserved, Unserved::Declined(_) | Unserved::Unavailable(_))
            };
            let deadline = Instant::now() + context.plan.setting.recovery_deadline();
            let probe = context.workload.probe();
            worker.call_until(&probe, deadline, heard).await
        });
    }
    clients.join_all().await;
}
