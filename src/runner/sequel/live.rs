//! The sequel in a run whose only node has crashed or met an I/O error.

use std::sync::Arc;
use std::time::Duration;

use faultbench_checkers::Value;
use faultbench_checkers::check::durability::RECOVERED;
use faultbench_workloads::Call;
use tokio::task::block_in_place;
use tokio::time::{Instant, sleep};

use super::{LAG_MAX, Sequel, Step, may_lag, suits};
use crate::faults::is_crash;
use crate::faults::testbed::{FaultStep, Testbed};
use crate::runner::worker::Worker;
use crate::runner::{MUST_SUCCEED_WITHIN, RunContext, RunFacts, Unserved};
use crate::text::names::Name;
use crate::topology::node::NodeId;

const NODE: NodeId = NodeId(0);

/// What a run's sequel has done.
#[derive(Debug, Clone, Default, serde::Serialize, serde::Deserialize)]
pub(crate) struct Taken {
    /// A moment in each restart at which the node was down.
    pub down_ns: Vec<i64>,
    /// The maintenance that has succeeded.
    pub maintenance: Vec<String>,
    pub end_ns: i64,
    /// What the store did not do, and why.
    pub failure: Option<(String, Unserved)>,
}

/// A plan without such faults is the contrast to one that had them.
fn is_due(context: &RunContext, facts: &RunFacts) -> bool {
    let disk = context.disk_report(NODE);
    let mut injected = facts.faults.iter().filter(|it| it.was_injected());
    let is_harmed = disk.errors > 0 || injected.any(|it| is_crash(it.family));
    context.plan.setting.sequel
        && (is_harmed || !context.plan.may_have_sequel())
        && !disk.may_refuse_to_run()
        && context.files().is_some()
        && facts.final_reads_missing.is_empty()
        && suits(&*context.workload)
}

pub(in crate::runner) async fn take(
    context: &Arc<RunContext>,
    facts: &RunFacts,
    issued: u64,
) -> Option<Taken> {
    let testbed = context
        .testbed
        .as_deref()
        .filter(|_| is_due(context, facts))?;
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
        .filter(|it| it.was_injected() && is_crash(it.family) && !it.stopped.is_empty());
    let mut live = Live {
        context,
        testbed,
        worker: Worker::new(NODE, context),
        crashed_ns: crashes.filter_map(|it| it.begin_ns).max(),
        taken: Taken::default(),
    };
    for step in sequel.steps() {
        if context.stop.is_requested() {
            break;
        }
        if let Err(why) = live.take(&step).await {
            let what = match &step {
                Step::Read(call) | Step::Update(call) => format!("`{}`", call.f()),
                _ => "a restart".to_owned(),
            };
            live.taken.failure = Some((what, why));
            break;
        }
    }
    context.recorder.mark_calls_final(false);
    live.taken.end_ns = context.time_ns(Instant::now());
    Some(live.taken)
}

struct Live<'a> {
    context: &'a Arc<RunContext>,
    testbed: &'a dyn Testbed,
    worker: Worker,
    /// When a fault last crashed the node.
    crashed_ns: Option<i64>,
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
            Step::Maintain(name) => self.maintain(name).await,
            Step::Restart => self.restart().await.map_err(Unserved::Unavailable)?,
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
        match self.worker.call(call).await {
            Err(why @ Unserved::Unavailable(_)) if self.context.system.is_library() => Err(why),
            _ => Ok(()),
        }
    }

    /// Some maintenance cannot be done on a lone node.
    async fn maintain(&mut self, name: Name) {
        let work = async {
            self.testbed
                .custom_faults()?
                .run_fault_step(name, FaultStep::Begin, NODE)
                .await
        };
        match work.await {
            Ok(_) => self.taken.maintenance.push(name.to_owned()),
            Err(why) => tracing::info!("`{name}` in the sequel {why}"),
        }
    }

    async fn restart(&mut self) -> Result<(), String> {
        let restarts = self.testbed.restarts()?;
        let began_ns = self.context.time_ns(Instant::now());
        block_in_place(|| restarts.stop(NODE))?;
        let down_ns = self.context.time_ns(Instant::now());
        self.taken.down_ns.push(down_ns);
        self.context.injections.lock().push(began_ns..down_ns);
        self.testbed.start(NODE)?;
        self.worker = Worker::new(NODE, self.context);
        restarts.until_serves(NODE).await
    }
}
