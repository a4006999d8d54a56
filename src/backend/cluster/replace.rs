//! Removes or replaces a member of the cluster, through the target's driver or its commands.

use std::time::Duration;

use faultbench_workloads::{Call, Failure, Outcome};
use futures_util::future::join_all;
use tokio::time::timeout;

use super::Cluster;
use super::bring_up::Deadline;
use super::command::NotReady;
use super::nodes::{Nodes, TARGETED};
use crate::faults::testbed::Testbed;
use crate::runner::client::System;
use crate::topology::node::NodeId;

const REPLACE_TIMEOUT: Duration = Duration::from_secs(3);

impl Cluster {
    /// A new member's port may be open long before the others count on it.
    pub(super) async fn until_newcomer_answers(&self, node: NodeId) -> Result<(), String> {
        let what = format!("{} has not joined", self.topology.name(node));
        let deadline = Deadline::after(self.recovery_deadline());
        while self.members[node.0].lock().is_newcomer {
            if !self.is_member(node) {
                return Err(what);
            }
            match self.has_joined(node).await {
                Ok(()) => self.members[node.0].lock().is_newcomer = false,
                Err(why) => deadline.wait(&what, NotReady::yet(why)).await?,
            }
        }
        Ok(())
    }

    /// If only one node answers clients, it may be that no follower ever does.
    async fn has_joined(&self, node: NodeId) -> Result<(), String> {
        if self.target.says_leader() {
            return self.one_leads().await;
        }
        let workload = self
            .target
            .description
            .workload_named(&self.target.workload);
        // The history will not have these calls.
        let is_harmless = |it: &Call| it.is_read() && !it.is_stream();
        let Some(probe) = workload.ok().map(|it| it.probe()).filter(is_harmless) else {
            return Ok(());
        };
        let answers = self.topology.servers().map(|it| self.answers(it, &probe));
        let answers = join_all(answers).await;
        let only_one_does = answers.iter().filter(|it| **it).count() == 1;
        match answers[node.0] || only_one_does {
            true => Ok(()),
            false => Err("it does not answer clients".to_owned()),
        }
    }

    async fn answers(&self, node: NodeId, probe: &Call) -> bool {
        if !self.is_member(node) {
            return false;
        }
        let mut client = System::connect(self, node);
        matches!(
            timeout(REPLACE_TIMEOUT, client.call(probe)).await,
            Ok(Outcome::Ok(_) | Outcome::Fail(Failure::Declined(_) | Failure::Unsupported(_)))
        )
    }

    /// Asks the other nodes in turn to remove or replace `node`. Stops at the first success.
    pub(super) async fn remove_by_others(
        &self,
        node: NodeId,
        add_back: bool,
    ) -> Result<String, String> {
        let description = &self.target.description;
        let (verb, command) = if add_back {
            ("replace", &description.replace)
        } else {
            ("remove", &description.remove)
        };
        let mut refusals = Vec::new();
        let name = self.topology.name(node);
        for other in self.topology.servers().filter(|other| *other != node) {
            let by = self.topology.name(other);
            let replaced = match command.as_slice() {
                [] => {
                    let location = self.location(other, &self.watch);
                    let replaced = timeout(
                        REPLACE_TIMEOUT,
                        self.target.remove(&location, node, add_back),
                    );
                    let late = |_| Err(format!("no answer within {REPLACE_TIMEOUT:?}"));
                    replaced.await.unwrap_or_else(late)
                }
                command => {
                    let mut task = self.task(other, command)?;
                    task.set_env(TARGETED, &name);
                    let ran = task.run_async().await.map_err(|failed| failed.why);
                    ran.map(|()| format!("{verb}d by {by}"))
                }
            };
            match replaced {
                Ok(replaced) => return Ok(replaced),
                Err(refusal) => refusals.push(format!("{by}: {refusal}")),
            }
        }
        Err(format!("cannot {verb} {name}: {}", refusals.join("; ")))
    }
}
