//! Cluster startup: starts each process on every node and waits until it is ready.

use std::time::{Duration, Instant};

use tokio::time::timeout;

use super::command::NotReady;
use super::nodes::{Nodes, READY_POLL};
use super::probe::PROBE_TIMEOUT;
use super::{Cluster, log};
use crate::targets::description::Start;
use crate::topology::node::NodeId;

const READY_POLL_MAX: Duration = Duration::from_millis(500);

/// Timeout for one request that creates client resources, such as tables. After a timeout we retry,
/// because the server may have lost the request.
const PREPARED_WITHIN: Duration = Duration::from_secs(5);

/// The time by which the whole cluster must be ready.
#[derive(Clone, Copy)]
struct Deadline {
    start: Instant,
    within: Duration,
}

impl Deadline {
    /// Sleeps until the next poll. If the deadline has passed or `not_yet` is a permanent failure,
    /// returns an error with the reason from `not_yet` instead.
    async fn wait(self, what: &str, not_yet: NotReady) -> Result<(), String> {
        let NotReady { why, hopeless } = not_yet;
        if hopeless {
            return Err(format!("{what}: {why}"));
        }
        if self.start.elapsed() >= self.within {
            let within = self.within;
            return Err(format!(
                "{what} within {within:.1?} (--recovery-deadline): {why}"
            ));
        }
        // Back off, because a probe may start a program that competes with the node for CPU.
        tokio::time::sleep((self.start.elapsed() / 10).clamp(READY_POLL, READY_POLL_MAX)).await;
        Ok(())
    }
}

impl Cluster {
    /// Starts the cluster and returns how long that took.
    ///
    /// Processes start in the order listed in the target file. Each process must be ready on every
    /// node, and its setup steps must finish, before the next process starts. Finally, all nodes
    /// must agree on a leader. If a process exits or misses the deadline, the error quotes its log.
    pub async fn bring_up(&self, within: Duration) -> Result<Duration, String> {
        let start = Instant::now();
        let deadline = Deadline { start, within };
        self.run_everywhere(&self.target.description.wipe)?;
        for process in 0..self.target.description.process.len() {
            let in_order = self.target.description.process[process].start == Start::InOrder;
            for node in self.all() {
                self.await_process(node, process);
                self.start_process(node, process)?;
                if in_order {
                    self.until_serves(node, process, deadline).await?;
                    // The node may have copied data from nodes that started earlier. That copy
                    // survives even a strict power cut.
                    self.disks.sync(node)?;
                }
            }
            for node in self.all() {
                self.until_serves(node, process, deadline).await?;
            }
            self.set_up_after(process, deadline).await?;
        }
        self.show_awaited("the store to accept clients".to_owned());
        self.until_prepared(deadline).await?;
        self.show_awaited("the nodes to agree on a leader".to_owned());
        while self.target.says_leader()
            && let Err(why) = self.one_leads().await
        {
            self.check_no_exits()?;
            deadline
                .wait("the nodes did not agree on a leader", why.into())
                .await?;
        }
        self.all()
            .try_for_each(|node| self.disks.sync_start(node))?;
        *self.started_in.lock() = start.elapsed();
        Ok(start.elapsed())
    }

    fn show_awaited(&self, what: String) {
        *self.awaited.lock() = Some(what);
    }

    fn await_process(&self, node: NodeId, process: usize) {
        self.show_awaited(format!("{} to become ready", self.name(node, process)));
    }

    /// Waits until the resources that clients need have been created. Tries every node, because we
    /// do not know which node can create them.
    async fn until_prepared(&self, deadline: Deadline) -> Result<(), String> {
        loop {
            let mut missing = None;
            for node in self.all() {
                let location = self.location(node, &self.clients);
                let prepared = timeout(PREPARED_WITHIN, self.target.prepare(&location)).await;
                let silent = |_| Err(format!("no response within {PREPARED_WITHIN:?}"));
                let prepared = prepared.unwrap_or_else(silent);
                missing = missing.or(prepared.err().map(|why| format!("via {node}: {why}")));
            }
            let Some(why) = missing else {
                return Ok(());
            };
            self.check_no_exits()?;
            deadline
                .wait("the store was not ready for clients", why.into())
                .await?;
        }
    }

    /// Waits until all of the node's processes are ready. If the target reports its leader, also
    /// waits until all nodes report the same leader.
    pub(super) async fn until_node_serves(
        &self,
        node: NodeId,
        within: Duration,
    ) -> Result<(), String> {
        let start = Instant::now();
        for process in 0..self.target.description.process.len() {
            let deadline = Deadline { start, within };
            self.until_serves(node, process, deadline).await?;
        }
        self.until_one_leads(within).await
    }

    async fn until_serves(
        &self,
        node: NodeId,
        process: usize,
        deadline: Deadline,
    ) -> Result<(), String> {
        self.await_process(node, process);
        let mut within = PROBE_TIMEOUT;
        while let Err(not_yet) = self.serves(node, process, &mut within).await {
            let left = deadline.within.saturating_sub(deadline.start.elapsed());
            within = within.min(left.max(PROBE_TIMEOUT));
            self.check_no_exits()?;
            let what = format!("{} did not become ready", self.name(node, process));
            let waited = deadline.wait(&what, not_yet).await;
            waited.map_err(|why| why + &log::failure_excerpt(&self.logs(node, process)))?;
        }
        Ok(())
    }

    async fn set_up_after(&self, process: usize, deadline: Deadline) -> Result<(), String> {
        for step in &self.target.description.process[process].setup {
            for node in self.all().filter(|node| step.on.includes(node.0)) {
                self.show_awaited(format!("the setup of {node}"));
                while let Err(not_yet) = self.task(node, &step.command)?.run_async().await {
                    self.check_no_exits()?;
                    deadline.wait("the setup did not succeed", not_yet).await?;
                }
            }
        }
        Ok(())
    }

    fn check_no_exits(&self) -> Result<(), String> {
        let first = self.ended().into_iter().next();
        first.map_or(Ok(()), |(crash, _)| Err(crash))
    }
}
