//! The logic that local clusters and existing hosts share: leaders, convergence and hooks.

use std::time::{Duration, Instant};

use futures_util::future::join_all;
use tokio::time::timeout;

use super::command::COMMAND_TIMEOUT;
use crate::faults::testbed::Testbed;
use crate::faults::testbed::{FaultStep, Moment};
use crate::targets::description::CANNOT_TELL;
use crate::targets::location::ClientLocation;
use crate::targets::template::Template;
use crate::targets::{NodeStatus, Target, newest_leader, one_leads_in};
use crate::text::shell::Output;
use crate::topology::Topology;
use crate::topology::node::NodeId;

/// Environment variables passed to hooks.
const FAULT: &str = "FAULTBENCH_FAULT";
pub const TARGETED: &str = "FAULTBENCH_STRUCK";

pub const READY_POLL: Duration = Duration::from_millis(20);
/// Leader polling intervals. A status request is cheap, but a `leader` command starts a process on
/// each node.
const LEADER_STATUS_POLL: Duration = Duration::from_millis(200);
const LEADER_COMMAND_POLL: Duration = Duration::from_secs(2);

pub(super) trait Nodes: Testbed {
    /// Timeout for a status request. A healthy node always responds sooner.
    const STATUS_WITHIN: Duration;

    fn target(&self) -> &Target;

    /// A network location from which the node is reachable regardless of partitions.
    fn monitor(&self, node: NodeId) -> ClientLocation;

    /// Runs one of the target's commands on a node. On failure, the error quotes its output.
    async fn run_command(
        &self,
        node: NodeId,
        argv: &[Template],
        env: &[(&str, &str)],
    ) -> Result<(), String>;

    /// Runs a command and captures its output. Fails if the command cannot be run at all.
    async fn output(
        &self,
        node: NodeId,
        argv: &[Template],
        within: Duration,
    ) -> Result<Output, String>;

    /// False while a fault keeps the node out of the cluster.
    fn is_member(&self, _node: NodeId) -> bool {
        true
    }

    async fn fault_step(
        &self,
        name: &str,
        step: FaultStep,
        node: NodeId,
    ) -> Result<String, String> {
        if let Some(work) = self.target().description.maintenance.get(name) {
            work.check_size(self.topology().size())?;
            let within = work.timeout.unwrap_or(COMMAND_TIMEOUT);
            if !work.command.is_empty() {
                return self
                    .output(node, &work.command, within)
                    .await?
                    .success(self.topology().name(node));
            }
            let location = self.monitor(node);
            let done = timeout(within, self.target().maintain(&location, name)).await;
            let done = done.unwrap_or_else(|_| Err(format!("no answer within {within:?}")));
            return done.map_err(|why| format!("failed on {}: {why}", self.topology().name(node)));
        }
        let faults = &self.target().description.fault;
        let fault = faults.get(name).ok_or("is not in the target file")?;
        let within = fault.timeout.unwrap_or(COMMAND_TIMEOUT);
        match fault.command(step).as_slice() {
            [] => Ok(String::new()),
            command => self
                .output(node, command, within)
                .await?
                .success(self.topology().name(node)),
        }
    }

    async fn check_output(&self, name: &str, node: NodeId) -> Result<Output, String> {
        let mut checks = self.target().description.check.iter();
        let check = checks
            .find(|check| check.name == name)
            .ok_or("is not in the target file")?;
        let within = check.timeout.unwrap_or(COMMAND_TIMEOUT);
        if !check.command.is_empty() {
            return self.output(node, &check.command, within).await;
        }
        let location = self.monitor(node);
        let (status, stdout) = match timeout(within, self.target().digest(&location)).await {
            Ok(Ok(digest)) => (0, digest),
            Ok(Err(why)) => (CANNOT_TELL, why),
            Err(_) => (Output::KILLED, String::new()),
        };
        Ok(Output {
            status,
            stdout,
            stderr: String::new(),
        })
    }

    /// Finds the leader with the target's `leader` command. If the target has no such command, asks
    /// the nodes for their status and returns the leader of the newest term.
    async fn find_leader(&self, group: &Topology) -> Option<NodeId> {
        let (description, first) = (&self.target().description, group.nodes().next()?);
        if description.leader_of(first).is_empty() {
            let statuses = self.statuses().await;
            return newest_leader(&statuses).filter(|_| description.serves_clients(first));
        }
        let answers = join_all(group.nodes().map(|node| self.is_leader(node))).await;
        let mut answers = group.nodes().zip(answers);
        answers.find_map(|(node, leads)| leads.then_some(node))
    }

    async fn is_leader(&self, node: NodeId) -> bool {
        let command = self.target().description.leader_of(node);
        if !command.is_empty() {
            return self.run_command(node, command, &[]).await.is_ok();
        }
        let status = self.status(node).await;
        status.is_some_and(|status| status.leader == Some(node))
    }

    fn leader_poll(&self) -> Option<Duration> {
        let first = self.topology().leading().nodes().next()?;
        match self.target().says_leader() || self.target().description.learns_leader() {
            true => Some(LEADER_STATUS_POLL),
            false if self.target().description.leader_of(first).is_empty() => None,
            false => Some(LEADER_COMMAND_POLL),
        }
    }

    async fn until_settled(&self, within: Duration) -> Result<(), String> {
        self.until_one_leads(within).await?;
        // Doubt that outlasts the deadline is no failure, because the nodes agree. A Redis sentinel
        // puts off its failover for 30 s after a pause or a clock jump.
        let deadline = Instant::now() + within;
        while self.is_leader_doubted().await && Instant::now() < deadline {
            tokio::time::sleep(READY_POLL).await;
            self.until_one_leads(within).await?;
        }
        self.until_caught_up(within).await
    }

    /// Whether a node may be about to replace the leader. One that is too busy to answer may be.
    async fn is_leader_doubted(&self) -> bool {
        let topology = self.topology();
        let members = topology.servers().filter(|it| self.is_member(*it));
        let answers = members.map(|node| async move {
            let location = self.monitor(node);
            timeout(Self::STATUS_WITHIN, self.target().doubts_leader(&location)).await
        });
        join_all(answers).await.iter().any(|it| *it != Ok(false))
    }

    /// Asks the serving nodes for their status. An entry is `None` if the node does not respond.
    async fn statuses(&self) -> Vec<Option<NodeStatus>> {
        join_all(self.topology().servers().map(|node| self.status(node))).await
    }

    async fn status(&self, node: NodeId) -> Option<NodeStatus> {
        // A removed node is not asked, because the question itself can crash it.
        if !self.is_member(node) {
            return None;
        }
        let location = self.monitor(node);
        let status = self.target().status(&location);
        let answer = timeout(Self::STATUS_WITHIN, status).await;
        answer.ok().flatten()
    }

    /// For targets that report a leader, waits until all nodes agree on it. Fails on timeout.
    async fn until_one_leads(&self, within: Duration) -> Result<(), String> {
        let deadline = Instant::now() + within;
        while self.target().says_leader()
            && let Err(why) = self.one_leads().await
        {
            if Instant::now() >= deadline {
                return Err(format!("{why} after {within:.1?}"));
            }
            tokio::time::sleep(READY_POLL).await;
        }
        Ok(())
    }

    async fn one_leads(&self) -> Result<(), String> {
        let mut statuses = self.statuses().await;
        // Ignore removed nodes by giving them the status of the first remaining member.
        let (members, removed): (Vec<_>, Vec<_>) = self
            .topology()
            .servers()
            .partition(|node| self.is_member(*node));
        for node in removed {
            statuses[node.0] = members.first().and_then(|member| statuses[member.0]);
        }
        one_leads_in(&statuses, &self.topology()).map(drop)
    }

    /// Waits until every node has caught up with the others. Fails on timeout.
    async fn until_caught_up(&self, within: Duration) -> Result<(), String> {
        let deadline = Instant::now() + within;
        for node in self.topology().servers().filter(|it| self.is_member(*it)) {
            let location = self.monitor(node);
            let limit = location.with_handshake(Self::STATUS_WITHIN);
            let caught_up = || timeout(limit, self.target().has_caught_up(&location));
            while caught_up().await != Ok(true) {
                if Instant::now() >= deadline {
                    let node = self.topology().name(node);
                    return Err(format!("{node} had not caught up after {within:.1?}"));
                }
                tokio::time::sleep(READY_POLL).await;
            }
        }
        Ok(())
    }

    /// Runs the hooks for the start or end of a fault, in order. Stops at the first failure.
    async fn run_hooks(
        &self,
        moment: Moment,
        family: &str,
        selected: &[NodeId],
    ) -> Result<(), String> {
        for hook in &self.target().description.hook {
            let of_all = hook.fault.is_none();
            if hook.when != moment || !(of_all || hook.fault.as_deref() == Some(family)) {
                continue;
            }
            let topology = self.topology();
            let nodes = self
                .target()
                .description
                .nodes_of(hook.role.as_deref(), topology.size());
            for (_, &node) in nodes
                .iter()
                .enumerate()
                .filter(|(at, _)| hook.on.includes(*at))
            {
                let env = [(FAULT, family), (TARGETED, &topology.names(selected))];
                self.run_command(node, &hook.command, &env).await?;
            }
        }
        Ok(())
    }
}
