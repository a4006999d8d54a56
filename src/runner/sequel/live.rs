//! The sequel in a run in which nodes have crashed or met an I/O error.

use std::sync::Arc;
use std::time::Duration;

use faultbench_checkers::Value;
use faultbench_checkers::check::durability::RECOVERED;
use faultbench_workloads::Call;
use tokio::task::block_in_place;
use tokio::time::{Instant, sleep};

use super::{LAG_MAX, Sequel, Step, may_lag, suits};
use crate::faults::testbed::{FaultStep, Testbed};

use crate::runner::overload::{CpuMeter, Part};
use crate::runner::worker::Worker;
use crate::runner::{
    MUST_SUCCEED_WITHIN, RunContext, RunFacts, Unserved, checks, final_reads, recovery,
};
use crate::text::names::Name;
use crate::topology::node::NodeId;

/// Each of them may take a timeout, so no further update is sent until the next restart.
const UNSERVED_UPDATES_MAX: u32 = 6;

/// What a run's sequel has done.
#[derive(Debug, Clone, Default, serde::Serialize, serde::Deserialize)]
pub(crate) struct Taken {
    /// A moment in each restart at which its node was down.
    pub down_ns: Vec<i64>,
    /// The maintenance that has succeeded.
    pub maintenance: Vec<String>,
    /// The updates that were not sent, because the ones before them were not served.
    #[serde(default)]
    pub updates_left_out: u32,
    pub end_ns: i64,
    /// What the store did not do, and why.
    pub failure: Option<(String, Unserved)>,
}

/// The nodes that are to be maintained and restarted; `None` if the run gets no sequel.
pub(in crate::runner) fn harmed(context: &RunContext, facts: &RunFacts) -> Option<Vec<NodeId>> {
    let harms = facts
        .faults
        .iter()
        .filter(|it| it.effects().needs_post_recovery_check());
    let is_harmed = |node: &NodeId| {
        context.disk_report(*node).errors > 0 || harms.clone().any(|it| it.nodes.contains(node))
    };
    let mut nodes = Vec::from_iter(context.topology.servers().filter(is_harmed));
    // A plan without such faults is the contrast to one that had them.
    if !context.plan.may_have_sequel() {
        nodes = context.topology.servers().collect();
    }
    let may_refuse = |node| context.disk_report(node).may_refuse_to_run();
    let is_due = context.plan.setting.sequel
        && !nodes.is_empty()
        && !context.topology.nodes().any(may_refuse)
        && context.files().is_some()
        && facts.final_reads_missing.is_empty()
        && facts.checks_broken.is_empty()
        && suits(&*context.workload);
    is_due.then_some(nodes)
}

pub(in crate::runner) async fn take(
    context: &Arc<RunContext>,
    facts: &mut RunFacts,
    issued: u64,
    nodes: Vec<NodeId>,
) -> Option<Taken> {
    let testbed = context.testbed.as_deref()?;
    let sequel = Sequel {
        workload: &*context.workload,
        issued,
        planned: facts.calls_planned,
        earlier: 0,
        maintenance: &context.system.maintenance(),
        reopens_first: context.plan.setting.seed.is_multiple_of(2),
    };
    let crashes = facts
        .faults
        .iter()
        .filter(|it| it.was_injected() && it.effects().is_crash() && !it.stopped.is_empty());
    let mut live = Live {
        context,
        testbed,
        worker: Worker::new(context.first_server(), context),
        nodes,
        crashed_ns: crashes.filter_map(|it| it.begin_ns).max(),
        unserved_updates: 0,
        overload: None,
        taken: Taken::default(),
    };
    let is_cluster = context.topology.size() > 1;
    // Each state of a recorded cluster gets the sequel. The run only shows that the nodes recover
    // from their own files, which tells the failure of a state from that of a copy.
    let steps = match context.plan.records_a_cluster() {
        true => vec![Step::Restart, Step::Recovered],
        false => sequel.steps(),
    };
    for step in steps {
        let has_failed = !facts.has_recovered() || !facts.checks_broken.is_empty();
        if context.stop.is_requested() || has_failed {
            break;
        }
        if is_cluster && matches!(step, Step::Recovered | Step::Read(_)) {
            if step == Step::Recovered && !live.taken.down_ns.is_empty() {
                compare_nodes(context, facts, issued).await;
            }
        } else if let Err(why) = live.take(&step).await {
            let what = match &step {
                Step::Read(call) | Step::Update(call) => format!("`{}`", call.f()),
                _ => "a restart".to_owned(),
            };
            live.taken.failure = Some((what, why));
            facts.overload = facts.overload.take().or(live.overload.take());
            break;
        }
    }
    context.recorder.mark_calls_final(false);
    live.taken.end_ns = context.time_ns(Instant::now());
    Some(live.taken)
}

/// A cluster is read as after its faults: through each node, once all serve, and with the checks.
async fn compare_nodes(context: &Arc<RunContext>, facts: &mut RunFacts, issued: u64) {
    let after_faults = std::mem::take(&mut facts.recovery);
    recovery::wait(context, facts).await;
    if !facts.has_recovered() {
        return;
    }
    facts.recovery = after_faults;
    (context.recorder).mark_calls_final(context.workload.converges());
    facts.final_reads_missing = final_reads::make(context, issued, facts).await;
    context.recorder.mark_calls_final(false);
    facts
        .checks_broken
        .extend(checks::after_load(context).await);
}

struct Live<'a> {
    context: &'a Arc<RunContext>,
    testbed: &'a dyn Testbed,
    worker: Worker,
    nodes: Vec<NodeId>,
    /// When a fault last crashed a node.
    crashed_ns: Option<i64>,
    unserved_updates: u32,
    /// How a node was starved in a restart that has failed.
    overload: Option<String>,
    taken: Taken,
}

impl Live<'_> {
    async fn take(&mut self, step: &Step) -> Result<(), Unserved> {
        let context = self.context;
        let is_final = matches!(step, Step::Read(_)) && context.workload.converges();
        context.recorder.mark_calls_final(is_final);
        match step {
            Step::Recovered => {
                if !context.system.is_library() && may_lag(&context.plan.setting) {
                    sleep(LAG_MAX).await;
                }
                if let Some(down_ns) = self.taken.down_ns.last().copied().or(self.crashed_ns) {
                    context.record_event(RECOVERED, Value::Int(down_ns));
                }
            }
            Step::Read(call) => self.read(call).await?,
            Step::Update(call) => self.update(call).await?,
            Step::Updated => {}
            Step::Maintain(name) => {
                for node in self.nodes.clone() {
                    self.maintain(name, node).await;
                }
            }
            Step::Restart if context.plan.records_a_cluster() => {
                self.kill_all().map_err(Unserved::Unavailable)?;
            }
            Step::Restart => {
                for node in self.nodes.clone() {
                    self.restart(node).await.map_err(Unserved::Unavailable)?;
                }
            }
        }
        Ok(())
    }

    fn patience(&self) -> Duration {
        MUST_SUCCEED_WITHIN.max(self.context.plan.setting.recovery_deadline())
    }

    async fn read(&mut self, call: &Call) -> Result<(), Unserved> {
        let deadline = Instant::now() + self.patience();
        let is_lacking = |it: &Unserved| matches!(it, Unserved::Unsupported(_));
        self.worker.call_until(call, deadline, is_lacking).await
    }

    /// Sending it again could apply it twice. The final updates show whether a server takes any.
    async fn update(&mut self, call: &Call) -> Result<(), Unserved> {
        if self.unserved_updates >= UNSERVED_UPDATES_MAX {
            self.taken.updates_left_out += 1;
            return Ok(());
        }
        match self.worker.call(call).await {
            Err(why @ Unserved::Unavailable(_)) if self.context.system.is_library() => {
                return Err(why);
            }
            Err(Unserved::Unavailable(_) | Unserved::Late(_)) => self.unserved_updates += 1,
            _ => {}
        }
        Ok(())
    }

    /// Some maintenance cannot be done on a lone node.
    async fn maintain(&mut self, name: Name, node: NodeId) {
        let work = async {
            self.testbed
                .custom_faults()?
                .run_fault_step(name, FaultStep::Begin, node)
                .await
        };
        match work.await {
            Ok(_) => self.taken.maintenance.push(name.to_owned()),
            Err(why) => tracing::info!("`{name}` in the sequel {why}"),
        }
    }

    /// Kills all nodes, and starts them again.
    fn kill_all(&mut self) -> Result<(), String> {
        let began_ns = self.context.time_ns(Instant::now());
        for node in self.context.topology.nodes() {
            block_in_place(|| self.testbed.kill(node))?;
        }
        self.note_down(began_ns);
        (self.context.topology.nodes()).try_for_each(|it| self.testbed.start(it))
    }

    fn note_down(&mut self, began_ns: i64) {
        let down_ns = self.context.time_ns(Instant::now());
        self.taken.down_ns.push(down_ns);
        self.context.injections.lock().push(began_ns..down_ns);
    }

    async fn restart(&mut self, node: NodeId) -> Result<(), String> {
        let restarts = self.testbed.restarts()?;
        let began_ns = self.context.time_ns(Instant::now());
        block_in_place(|| restarts.stop(node))?;
        self.note_down(began_ns);
        // A meter from before the stop would subtract the times of the old processes.
        let system = &*self.context.system;
        let meter = CpuMeter::start(system, &self.context.topology);
        self.testbed.start(node)?;
        self.worker = Worker::new(self.context.first_server(), self.context);
        self.unserved_updates = 0;
        let served = restarts.until_serves(node).await;
        if served.is_err() {
            let counts = |it| !matches!(it, Part::Node(other) if other != node);
            self.overload = meter.overload_among(system, counts);
        }
        served
    }
}
