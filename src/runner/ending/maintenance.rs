//! Maintenance after the recovery, and who is to blame if it fails.
//!
//! A node may refuse for a while after a start, so it gets the recovery deadline. The command may
//! be wrong, so the store is blamed only if the same node has done the same work at another time.

use std::time::Duration;

use tokio::time::Instant;

use crate::faults::blocking;
use crate::faults::testbed::{FaultStep, Testbed};
use crate::runner::client::MaintainedBy;
use crate::runner::faults::FaultRecord;
use crate::runner::steps::{ProblemKind, RunStep, StepOutcome};
use crate::runner::{RunContext, RunFacts};
use crate::text::names::Name;
use crate::topology::node::NodeId;

/// Each try may start a process.
pub(crate) const MAINTENANCE_PAUSE: Duration = Duration::from_millis(200);

#[derive(Clone, Copy)]
pub(super) struct Maintenance<'a> {
    pub context: &'a RunContext,
    pub testbed: &'a dyn Testbed,
    pub name: Name,
}

pub(super) enum Maintained {
    Done,
    /// Only nodes in another role have to do this work.
    NotRequired,
    Refused {
        node: NodeId,
        why: String,
    },
    Interrupted,
}

/// Repeats the maintenance that a node has done during the load, and has failed at its last try. A
/// fault may explain that try, but not one after the recovery.
pub(super) async fn repeat_failed(context: &RunContext, facts: &mut RunFacts) {
    let (Some(testbed), false) = (context.testbed.as_deref(), context.may_have_refusing_node())
    else {
        return;
    };
    for name in context.system.maintenance() {
        let has_stopped_working = |node: &NodeId| {
            let own = facts
                .faults
                .iter()
                .filter(|it| it.family == name && it.was_injected() && it.nodes.contains(node));
            // The record of several nodes counts as observed if any of them has succeeded.
            own.clone().any(|it| it.observed() && it.nodes.len() == 1)
                && own
                    .max_by_key(|it| it.begin_ns)
                    .is_some_and(|it| !it.observed())
        };
        let nodes = Vec::from_iter(context.topology.nodes().filter(has_stopped_working));
        if !nodes.is_empty() {
            let work = Maintenance {
                context,
                testbed,
                name,
            };
            let outcome = work.outcome(work.on(&nodes).await, &facts.faults).await;
            let name = name.to_owned();
            facts
                .steps
                .record(RunStep::Maintenance { name }, outcome, &context.stop);
        }
    }
}

impl Maintenance<'_> {
    pub async fn on(self, nodes: &[NodeId]) -> Maintained {
        let mut all = Maintained::NotRequired;
        for node in nodes {
            match self.until_done(*node).await {
                Maintained::Done => all = Maintained::Done,
                Maintained::NotRequired => {}
                other => return other,
            }
        }
        all
    }

    async fn once(self, node: NodeId) -> Result<String, String> {
        let commands = self.testbed.custom_faults()?;
        commands
            .run_fault_step(self.name, FaultStep::Begin, node)
            .await
    }

    async fn until_done(self, node: NodeId) -> Maintained {
        let deadline = Instant::now() + self.context.plan.setting.recovery_deadline();
        while let Err(why) = self.once(node).await {
            tracing::info!("after the recovery, `{}` {why}", self.name);
            if !self.is_required_of(node).await {
                return Maintained::NotRequired;
            } else if !self
                .context
                .stop
                .sleep_until(Instant::now() + MAINTENANCE_PAUSE)
                .await
            {
                return Maintained::Interrupted;
            } else if Instant::now() >= deadline || self.is_down(node) {
                return Maintained::Refused { node, why };
            }
        }
        Maintained::Done
    }

    fn is_down(self, node: NodeId) -> bool {
        blocking(|| self.testbed.restarts()?.commands(node)).is_ok_and(|it| it.is_empty())
    }

    async fn is_required_of(self, node: NodeId) -> bool {
        let mut planned = self.context.plan.faults.iter().map(|it| &it.fault);
        match self.context.system.maintained_by(self.name) {
            _ if self.context.topology.size() == 1 => true,
            // The schedule may name a role that the target file leaves out.
            MaintainedBy::AnyNode => !planned.any(|it| it.family() == self.name && it.on.is_role()),
            MaintainedBy::Leader => self.testbed.leader().await == Some(node),
            MaintainedBy::SomeNodes => false,
        }
    }

    /// Call this after the check's last restart.
    pub async fn outcome(self, maintained: Maintained, faults: &[FaultRecord]) -> StepOutcome {
        let (node, why) = match maintained {
            Maintained::Done => return StepOutcome::Done,
            Maintained::Interrupted => return StepOutcome::Interrupted,
            Maintained::NotRequired => {
                return StepOutcome::not_needed(
                    "it is for other nodes than those that the faults have hit",
                );
            }
            Maintained::Refused { node, why } => (node, why),
        };
        let name = self.name;
        let has_done_it =
            |it: &FaultRecord| it.family == name && it.observed() && it.nodes.contains(&node);
        // In a cluster, a restart may give the node another role.
        let is_single = self.context.topology.size() == 1;
        let success = if faults.iter().any(has_done_it) {
            "had succeeded during the load"
        } else if is_single && self.once(node).await.is_ok() {
            "succeeded after one more restart"
        } else {
            let problem = format!(
                "`{name}` never succeeded after the recovery. Correct `command`, `on` or `min-nodes` in \
                 [maintenance.{name}], or schedule it before the first fault to show that it works. It {why}"
            );
            return StepOutcome::failed(ProblemKind::CommandFailed, problem);
        };
        let problem = format!(
            "the store had recovered, but `{name}` did not succeed within --recovery-deadline, \
             although it {success}: it {why}"
        );
        StepOutcome::failed(ProblemKind::Unserved, problem)
    }
}
