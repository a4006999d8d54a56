//! Starts the roles of a cluster side by side, each as soon as what it waits for has happened.

use std::time::Duration;

use futures_util::future::try_join_all;
use tokio::sync::watch;

use super::Cluster;
use super::bring_up::Deadline;
use super::command::NotReady;
use super::nodes::READY_POLL;
use crate::targets::description::Start;
use crate::targets::description::role::Stage;
use crate::topology::node::NodeId;

/// The time for n1 to elect itself, if the target has neither `leader` nor `failover-time`.
const FIRST_ELECTION: Duration = Duration::from_secs(3);

/// How far each node has come.
type Stages = watch::Sender<Vec<Option<Stage>>>;

impl Cluster {
    /// Each process has the time `within` from its own start, however long those before it took.
    pub(super) async fn start_nodes(&self, within: Duration) -> Result<(), String> {
        let layout = &self.target.description.layout;
        let start_together = |a: &NodeId, b: &NodeId| match (layout.get(a.0), layout.get(b.0)) {
            (Some(a), Some(b)) => a.role == b.role && !a.is_distinct,
            _ => true,
        };
        let (all, stages) = (Vec::from_iter(self.all()), Stages::default());
        stages.send_replace(vec![None; all.len()]);
        let groups = all.chunk_by(start_together);
        let started = try_join_all(groups.map(|nodes| self.start_group(nodes, &stages, within)));
        started.await.map(drop)
    }

    /// Each process must be ready on every node, and its setup steps must finish, before the next
    /// process starts.
    async fn start_group(
        &self,
        nodes: &[NodeId],
        stages: &Stages,
        within: Duration,
    ) -> Result<(), String> {
        let description = &self.target.description;
        let kind = description.layout.get(nodes[0].0);
        let after = kind.map_or(&[][..], |kind| &kind.after);
        let has_come = |now: &Vec<_>| after.iter().all(|(it, stage)| now[it.0] >= Some(*stage));
        let waited = stages.subscribe().wait_for(has_come).await.map(drop);
        waited.map_err(|error| error.to_string())?;
        let reach = |stage| {
            stages.send_modify(|all| nodes.iter().for_each(|node| all[node.0] = Some(stage)));
        };
        let once = kind.is_some_and(|kind| kind.once);
        let processes = description.processes(nodes[0]);
        for (process, kind) in processes.iter().enumerate() {
            let until_done = async |node, deadline| match once {
                true => self.until_finished(node, process, deadline).await,
                false => self.until_up(node, process, deadline).await,
            };
            let mut deadline = Deadline::after(within);
            for &node in nodes {
                self.await_process(node, process);
                self.start_process(node, process)?;
                deadline = Deadline::after(within);
                if kind.start == Start::InOrder {
                    until_done(node, deadline).await?;
                    if kind.joins_first && node == nodes[0] {
                        self.until_first_leads(node, deadline).await?;
                    }
                    // The node may have copied data from nodes that started earlier. That copy
                    // survives even a strict power cut.
                    if node != nodes[0] || !self.target.whole_disk {
                        self.disks.sync(node)?;
                    }
                }
            }
            if process + 1 == processes.len() {
                reach(Stage::Started);
            }
            for &node in nodes {
                until_done(node, deadline).await?;
            }
            self.set_up_after(nodes, process, Deadline::after(within))
                .await?;
        }
        reach(if once { Stage::Finished } else { Stage::Ready });
        Ok(())
    }

    /// A node that asks to join before the first one has elected itself is often turned away.
    async fn until_first_leads(&self, node: NodeId, deadline: Deadline) -> Result<(), String> {
        let description = &self.target.description;
        let name = self.topology.name(node);
        self.show_awaited(format!("{name} to elect itself"));
        if description.leader.is_empty() {
            tokio::time::sleep(description.notices.unwrap_or(FIRST_ELECTION)).await;
            return Ok(());
        }
        while let Err(not_yet) = self.task(node, &description.leader)?.run_async().await {
            self.check_no_exits()?;
            deadline
                .wait(&format!("{name} did not lead"), not_yet)
                .await?;
        }
        Ok(())
    }

    /// Waits until a process of a role with `once` has exited with 0.
    async fn until_finished(
        &self,
        node: NodeId,
        process: usize,
        deadline: Deadline,
    ) -> Result<(), String> {
        self.show_awaited(format!("{} to finish", self.name(node, process)));
        loop {
            self.check_no_exits()?;
            if self.members[node.0].lock().finished.contains(&process) {
                return Ok(());
            }
            if deadline.has_passed() {
                let what = format!("{} did not finish", self.name(node, process));
                let why = "it is still running".to_owned();
                return deadline.wait(&what, NotReady::yet(why)).await;
            }
            tokio::time::sleep(READY_POLL).await;
        }
    }
}
