//! Runs the target's fault hooks and its `replace` and `leader` commands.

use std::time::Duration;

use tokio::time::timeout;

use super::Cluster;
use crate::faults::testbed::Moment;
use crate::node::{NodeId, names};

/// Environment variables passed to hooks.
const FAULT: &str = "FAULTBENCH_FAULT";
const TARGETED: &str = "FAULTBENCH_STRUCK";

const REPLACE_TIMEOUT: Duration = Duration::from_secs(3);

impl Cluster {
    /// Runs the hooks for the start or end of a fault, in order. Stops at the first failure.
    pub(super) async fn run_hooks(
        &self,
        moment: Moment,
        family: &str,
        selected: &[NodeId],
    ) -> Result<(), String> {
        for hook in &self.target.description.hook {
            let of_all = hook.fault.is_none();
            if hook.when != moment || !(of_all || hook.fault.as_deref() == Some(family)) {
                continue;
            }
            for node in self.all().filter(|node| hook.on.includes(node.0)) {
                let mut task = self.task(node, &hook.command)?;
                task.set_env(FAULT, family);
                task.set_env(TARGETED, &names(selected));
                task.run_aside().await.map_err(|failed| failed.why)?;
            }
        }
        Ok(())
    }

    /// Asks the other nodes, one at a time, to replace `node`. Stops at the first success.
    pub(super) async fn replace_by_others(&self, node: NodeId) -> Result<String, String> {
        let mut refusals = Vec::new();
        for other in self.all().filter(|other| *other != node) {
            let replaced = match self.target.description.replace.as_slice() {
                [] => {
                    let seat = self.seat(other, &self.watch);
                    let replaced = timeout(REPLACE_TIMEOUT, self.target.replace(&seat, node));
                    let late = |_| Err(format!("no answer within {REPLACE_TIMEOUT:?}"));
                    replaced.await.unwrap_or_else(late)
                }
                command => {
                    let mut task = self.task(other, command)?;
                    task.set_env(TARGETED, &node.to_string());
                    let ran = task.run_aside().await.map_err(|failed| failed.why);
                    ran.map(|()| format!("replaced by {other}"))
                }
            };
            match replaced {
                Ok(replaced) => return Ok(replaced),
                Err(refusal) => refusals.push(format!("{other}: {refusal}")),
            }
        }
        Err(format!("cannot replace {node}: {}", refusals.join("; ")))
    }

    /// The first node on which the target's `leader` command succeeds.
    pub(super) async fn leader_by_command(&self) -> Option<NodeId> {
        let asks = self.all().map(|node| self.leads_by_command(node));
        let answers = futures_util::future::join_all(asks).await;
        self.all()
            .zip(answers)
            .find(|(_, leads)| *leads)
            .map(|(node, _)| node)
    }

    /// Whether the target's `leader` command succeeds on the node.
    pub(super) async fn leads_by_command(&self, node: NodeId) -> bool {
        match self.task(node, &self.target.description.leader) {
            Ok(task) => task.run_aside().await.is_ok(),
            Err(_) => false,
        }
    }
}
