//! The restarts at the end of a run. A recovery can leave damage that only the next one brings out.

use faultbench_workloads::Driver;
use tokio::time::{Instant, sleep};

use super::{Ending, MAY_REFUSE, POLL_PAUSE};
use crate::faults::blocking;
use crate::faults::testbed::Testbed;
use crate::runner::faults::FaultRecord;
use crate::runner::overload::{CpuMeter, Part};
use crate::runner::{RunContext, RunFacts};
use crate::topology::node::NodeId;

/// What a run's post-recovery check and its final restart have done.
#[derive(Debug, Clone, Default, serde::Serialize, serde::Deserialize)]
pub(crate) struct Taken {
    /// A moment in each restart at which its node was down.
    pub down_ns: Vec<i64>,
    /// In one of them, a signal has ended a node that did not shut down.
    #[serde(default)]
    pub was_unclean: bool,
    /// The last one has killed all nodes of a cluster.
    #[serde(default)]
    pub has_killed_all: bool,
    /// The maintenance that has succeeded.
    pub maintenance: Vec<String>,
    /// The updates that were not sent, because the ones before them were not served.
    #[serde(default)]
    pub updates_left_out: u32,
    pub end_ns: i64,
}

/// Fails with the reason if the run does not end with a restart of all nodes.
pub(super) fn is_needed(context: &RunContext, facts: &RunFacts) -> Result<(), &'static str> {
    let plan = &context.plan;
    let has_restarted = |it: &FaultRecord| it.effects().restarts() && !it.stopped.is_empty();
    if plan.setting.skips_restarts {
        Err("the plan leaves out restarts")
    } else if context.may_have_refusing_node() {
        Err(MAY_REFUSE)
    } else if plan.setting.final_restart.is_some() || plan.records_a_cluster() {
        // A recorded cluster must start on its own files, or no crash state can be blamed.
        Ok(())
    } else if !facts.faults.iter().any(has_restarted) {
        Err("no fault has restarted a node")
    } else if context.workload.driver() == Driver::Commands {
        Err("only the tests can read the data")
    } else if !context.system.ending_rules().may_kill_all {
        Err("the store does not promise to survive it, or faultbench has not started its nodes")
    } else {
        Ok(())
    }
}

impl<'a> Ending<'a> {
    pub(super) fn taken(&mut self) -> &mut Taken {
        self.facts.sequel.get_or_insert_default()
    }

    pub(super) fn testbed(&self) -> Result<&'a dyn Testbed, String> {
        let testbed = self.context.testbed.as_deref();
        testbed.ok_or_else(|| "these nodes take no faults".to_owned())
    }

    /// Kills the nodes of a cluster together, so that none can repair another from its memory.
    pub(super) async fn restart_all(&mut self) -> Result<(), String> {
        let (context, testbed) = (self.context, self.testbed()?);
        let mut down = Vec::from_iter(context.topology.exposed().nodes());
        if context.topology.size() == 1 {
            return self.restart_each(&down).await;
        }
        tracing::info!("all nodes are killed and started again");
        let began_ns = context.time_ns(Instant::now());
        for node in &down {
            blocking(|| testbed.kill(*node))?;
        }
        self.note_down(began_ns);
        self.taken().has_killed_all = true;
        let restarts = testbed.restarts()?;
        // The roles have no cycle, since they have started once.
        while let Some(next) = (down.iter()).position(|node| {
            let earlier = restarts.starts_after(*node);
            !earlier.iter().any(|(it, _)| down.contains(it))
        }) {
            let node = down.remove(next);
            for (earlier, must_be_ready) in restarts.starts_after(node) {
                if must_be_ready {
                    until_ready(context, earlier).await?;
                }
            }
            testbed.start(node)?;
        }
        Ok(())
    }

    /// Stops and starts one node after the other, as an operator would.
    pub(super) async fn restart_each(&mut self, nodes: &[NodeId]) -> Result<(), String> {
        let (context, testbed) = (self.context, self.testbed()?);
        let (restarts, system) = (testbed.restarts()?, &*context.system);
        for &node in nodes {
            let began_ns = context.time_ns(Instant::now());
            let name = context.topology.name(node);
            tracing::info!("after the recovery, {name} is restarted");
            blocking(|| restarts.stop(node))?;
            self.taken().was_unclean |= restarts.was_ended_by_signal(node);
            self.note_down(began_ns);
            // A meter from before the stop would subtract the times of the old processes.
            let meter = CpuMeter::start(system, &context.topology);
            testbed.start(node)?;
            if let Err(why) = restarts.until_serves(node).await {
                let counts = |it| !matches!(it, Part::Node(other) if other != node);
                let overload = meter.overload_among(system, counts);
                self.facts.overload = self.facts.overload.take().or(overload);
                return Err(why);
            }
        }
        Ok(())
    }

    fn note_down(&mut self, began_ns: i64) {
        let down_ns = self.context.time_ns(Instant::now());
        self.taken().down_ns.push(down_ns);
        self.context.injections.lock().push(began_ns..down_ns);
    }
}

async fn until_ready(context: &RunContext, node: NodeId) -> Result<(), String> {
    let deadline = Instant::now() + context.plan.setting.recovery_deadline();
    while let Err(why) = context.system.health(node).await {
        let is_late = Instant::now() >= deadline || context.system.is_down_after_crash(node);
        if is_late {
            let name = context.topology.name(node);
            return Err(format!(
                "{name} did not become ready within --recovery-deadline: {why}"
            ));
        }
        sleep(POLL_PAUSE).await;
    }
    Ok(())
}
