//! The post-recovery check in a run in which nodes have crashed or met an I/O error.

use faultbench_workloads::Call;
use tokio::time::Instant;

use super::maintenance::{Maintained, Maintenance};
use super::{Ending, MAY_REFUSE};
use crate::plan::FinalRestart;
use crate::runner::overload::CpuMeter;
use crate::runner::sequel::{Sequel, Step, suits};
use crate::runner::steps::{ProblemKind, StepOutcome};
use crate::runner::worker::Worker;
use crate::runner::written::Extent;
use crate::runner::{RunContext, RunFacts, Unserved};
use crate::text::names::Name;
use crate::topology::node::NodeId;

/// Each of them may take a timeout, so no further update is sent until the next restart. Each
/// other node may refuse one more, while the client looks for the leader.
const UNSERVED_UPDATES_MAX: usize = 6;

/// The nodes that get the check, or why there are none.
pub(super) fn harmed(context: &RunContext, facts: &RunFacts) -> Result<Vec<NodeId>, &'static str> {
    let harms = facts
        .faults
        .iter()
        .filter(|it| it.effects().needs_post_recovery_check());
    let is_harmed = |node: &NodeId| {
        context.disk_report(*node).errors > 0 || harms.clone().any(|it| it.nodes.contains(node))
    };
    let mut nodes = Vec::from_iter(context.topology.servers().filter(is_harmed));
    // A plan without such faults has asked for the check, or is the contrast to one that had them.
    let (plan, final_restart) = (&context.plan, context.plan.setting.final_restart);
    if !plan.may_have_sequel() || nodes.is_empty() && final_restart.is_some() {
        nodes = context.topology.servers().collect();
    }
    if !plan.setting.sequel || final_restart == Some(FinalRestart::AtOnce) {
        Err("the plan does not ask for it")
    } else if plan.records_a_cluster() {
        Err("the crash states get it")
    } else if nodes.is_empty() {
        Err("no fault has harmed a node that serves clients")
    } else if context.may_have_refusing_node() {
        Err(MAY_REFUSE)
    } else if context.files().is_none() {
        Err("the nodes' files are not on this machine")
    } else if facts.steps.has_problem(ProblemKind::CheckBroken) {
        Err("a check of the target is broken")
    } else if !suits(&*context.workload) {
        Err("the workload's reads do not show its data")
    } else {
        Ok(nodes)
    }
}

/// The check's client.
struct Reviser {
    worker: Worker,
    unserved: usize,
}

impl<'a> Ending<'a> {
    /// Takes the steps that come before the final restart. It goes on after maintenance has failed,
    /// because the reads may show something worse.
    pub(super) async fn revise(
        &mut self,
        nodes: &[NodeId],
        maintained: &mut Vec<(Maintenance<'a>, Maintained)>,
    ) -> StepOutcome {
        let (context, faults) = (self.context, &self.facts.faults);
        // A restart could cure whatever has kept maintenance from succeeding during the load.
        let has_refused = faults.iter().any(|it| {
            it.maintenance
                && it.was_injected()
                && !it.observed()
                && !faults.iter().any(|other| it.was_cut_short_by(other))
        });
        let setting = &context.plan.setting;
        let sequel = Sequel {
            workload: &*context.workload,
            planned: self.facts.calls_planned,
            earlier: 0,
            maintenance: &context.system.maintenance(),
            reopens_first: setting.seed.is_multiple_of(2) && !has_refused,
        };
        let reviser = || Reviser {
            worker: Worker::new(context.first_server(), context),
            unserved: 0,
        };
        let mut client = reviser();
        let mut outcome = self.read_other_ways().await;
        for step in sequel.steps() {
            if outcome != StepOutcome::Done || context.stop.is_requested() {
                break;
            }
            match step {
                Step::Call(call) => outcome = self.call(&mut client, &call).await,
                Step::Updated => {}
                Step::Maintain(name) => maintained.extend(self.maintain(name, nodes).await),
                // A restart could cure a store that has recovered only for reads.
                Step::Restart if setting.skips_restarts || client.unserved > 0 => {}
                Step::Restart => {
                    let restarted = self.restart_each(nodes).await;
                    outcome = self.read_again(restarted).await;
                    client = reviser();
                }
            }
        }
        self.taken().end_ns = context.time_ns(Instant::now());
        outcome.after("the recovery, in the post-recovery check")
    }

    async fn read_other_ways(&mut self) -> StepOutcome {
        if self.context.workload.other_reads().is_empty() {
            return StepOutcome::Done;
        }
        self.read(Extent::EveryWay).await
    }

    /// Sending an update again could apply it twice. The final updates show whether a server takes
    /// any.
    async fn call(&mut self, client: &mut Reviser, call: &Call) -> StepOutcome {
        let context = self.context;
        if client.unserved >= UNSERVED_UPDATES_MAX + context.topology.servers().count() - 1 {
            self.taken().updates_left_out += 1;
            return StepOutcome::Done;
        }
        let is_library = context.system.is_library();
        let deadline = Instant::now() + context.plan.setting.recovery_deadline();
        let served = if is_library {
            client.worker.call_once_available(call, deadline).await
        } else {
            client.worker.call(call).await
        };
        match served {
            Err(why @ Unserved::Unavailable(_)) if is_library => {
                return StepOutcome::of([why.as_problem(&format!("`{}` failed", call.f()))]);
            }
            Err(Unserved::Unavailable(_) | Unserved::Late(_) | Unserved::ClientEnded(_)) => {
                client.unserved += 1;
            }
            Err(Unserved::Declined(_) | Unserved::Unsupported(_)) | Ok(()) => {}
        }
        StepOutcome::Done
    }

    async fn maintain(
        &mut self,
        name: Name,
        nodes: &[NodeId],
    ) -> Option<(Maintenance<'a>, Maintained)> {
        let context = &**self.context;
        let meter = CpuMeter::start(&*context.system, &context.topology);
        let work = Maintenance {
            context,
            testbed: self.testbed().ok()?,
            name,
        };
        let maintained = work.on(nodes).await;
        match maintained {
            Maintained::Done => self.taken().maintenance.push(name.to_owned()),
            Maintained::Refused { .. } => {
                let overload = meter.overload(&*context.system);
                self.facts.overload = self.facts.overload.take().or(overload);
            }
            Maintained::NotRequired | Maintained::Interrupted => {}
        }
        Some((work, maintained))
    }
}
