//! Cluster startup: starts each process on every node and waits until it is ready.

use std::time::{Duration, Instant};

use tokio::time::timeout;

use super::command::NotReady;
use super::member::Crash;
use super::nodes::{Nodes, READY_POLL};
use super::probe::PROBE_TIMEOUT;
use super::{Cluster, log};
use crate::topology::node::NodeId;
use crate::verdict::logs::failure::FailureOutput;

const READY_POLL_MAX: Duration = Duration::from_millis(500);

/// A new node that listens at the wrong address for this long is taken to stay there.
const ELSEWHERE_FOR: Duration = Duration::from_millis(1500);

/// Timeout for one request that creates client resources, such as tables. After a timeout we retry,
/// because the server may have lost the request.
const PREPARED_WITHIN: Duration = Duration::from_secs(5);

/// The time by which nodes must be ready.
#[derive(Clone, Copy)]
pub(super) struct Deadline {
    start: Instant,
    within: Duration,
}

impl Deadline {
    pub fn after(within: Duration) -> Deadline {
        let start = Instant::now();
        Deadline { start, within }
    }

    pub fn has_passed(self) -> bool {
        self.start.elapsed() >= self.within
    }

    pub fn elapsed(self) -> Duration {
        self.start.elapsed()
    }

    /// The time for a probe that begins now.
    pub fn left(self) -> Duration {
        self.within
            .saturating_sub(self.elapsed())
            .max(PROBE_TIMEOUT)
    }

    /// Backs off, because a probe may start a program that competes with the node for CPU.
    pub async fn pause(self) {
        tokio::time::sleep((self.elapsed() / 10).clamp(READY_POLL, READY_POLL_MAX)).await;
    }

    /// Sleeps until the next poll. If the deadline has passed or `not_yet` is a permanent failure,
    /// returns an error with the reason from `not_yet` instead.
    pub async fn wait(self, what: &str, not_yet: NotReady) -> Result<(), String> {
        let NotReady { why, hopeless } = not_yet;
        if hopeless {
            return Err(format!("{what}: {why}"));
        }
        if self.has_passed() {
            let within = self.within;
            return Err(format!(
                "{what} within {within:.1?} (--recovery-deadline): {why}"
            ));
        }
        self.pause().await;
        Ok(())
    }
}

impl Cluster {
    /// Starts the cluster and returns how long that took.
    ///
    /// Once the nodes are ready, they must agree on a leader. If a process exits or misses the
    /// deadline, the error quotes its log.
    pub async fn bring_up(&self, within: Duration) -> Result<Duration, String> {
        self.start_all(within).await.map_err(|why| {
            // Further lines quote a log.
            let (first, quoted) = why.split_at(why.find('\n').unwrap_or(why.len()));
            let advice = self.gather_advice();
            let advice = String::from_iter(advice.iter().map(|advice| format!("; {advice}")));
            format!("{first}{advice}{quoted}")
        })
    }

    async fn start_all(&self, within: Duration) -> Result<Duration, String> {
        let start = Instant::now();
        self.run_everywhere(&self.target.description.wipe)?;
        self.start_nodes(within).await?;
        let deadline = Deadline::after(within);
        self.until_set_up(deadline).await?;
        self.show_awaited("the store to accept clients".to_owned());
        self.until_prepared(deadline).await?;
        self.show_awaited("the nodes to agree on a leader".to_owned());
        while self.target.says_leader()
            && let Err(why) = self.one_leads().await
        {
            self.check_no_exits()?;
            deadline
                .wait("the nodes did not agree on a leader", NotReady::yet(why))
                .await?;
        }
        self.all().try_for_each(|node| self.sync_start(node))?;
        self.all().for_each(|node| self.end_first_start(node));
        *self.started_in.lock() = start.elapsed();
        Ok(start.elapsed())
    }

    pub(super) fn show_awaited(&self, what: String) {
        *self.awaited.lock() = Some(what);
    }

    pub(super) fn await_process(&self, node: NodeId, process: usize) {
        self.show_awaited(format!("{} to become ready", self.name(node, process)));
    }

    /// Waits until the resources that clients need have been created. Tries every node, because we
    /// do not know which node can create them.
    async fn until_prepared(&self, deadline: Deadline) -> Result<(), String> {
        loop {
            let mut missing = None;
            for node in self.topology.servers() {
                let location = self.location(node, &self.clients);
                let prepared = timeout(PREPARED_WITHIN, self.target.prepare(&location)).await;
                let silent = |_| Err(format!("no response within {PREPARED_WITHIN:?}"));
                let prepared = prepared.unwrap_or_else(silent);
                missing = missing.or(prepared
                    .err()
                    .map(|why| format!("via {}: {why}", self.topology.name(node))));
            }
            let Some(why) = missing else {
                return Ok(());
            };
            self.check_no_exits()?;
            deadline
                .wait("the store was not ready for clients", NotReady::yet(why))
                .await?;
        }
    }

    /// Waits until the nodes that clients do not call are ready again.
    pub(super) async fn until_other_roles_serve(&self, within: Duration) -> Result<(), String> {
        let deadline = Deadline::after(within);
        for node in self.topology.nodes().skip(self.topology.servers().count()) {
            if !self.is_member(node) {
                continue;
            }
            let what = format!("{} did not become ready again", self.topology.name(node));
            while let Err(why) = self.is_healthy(node, deadline.left()).await {
                deadline.wait(&what, NotReady::yet(why)).await?;
            }
        }
        Ok(())
    }

    /// Waits until all of the node's processes are ready. If the target reports its leader, also
    /// waits until all nodes report the same leader.
    pub(super) async fn until_node_serves(
        &self,
        node: NodeId,
        within: Duration,
    ) -> Result<(), String> {
        let start = Instant::now();
        for process in 0..self.target.description.processes(node).len() {
            let deadline = Deadline { start, within };
            self.until_serves(node, process, deadline).await?;
        }
        self.until_one_leads(within).await
    }

    pub(super) async fn until_serves(
        &self,
        node: NodeId,
        process: usize,
        deadline: Deadline,
    ) -> Result<(), String> {
        self.await_process(node, process);
        let mut within = self
            .health_times(node)
            .and_then(|it| it.timeout)
            .unwrap_or(PROBE_TIMEOUT);
        let mut elsewhere_since = None;
        while let Err(mut not_yet) = self.serves(node, process, &mut within).await {
            let is_first = self.started_in().is_zero() && !self.members[node.0].lock().has_joined;
            let is_late = is_first && deadline.elapsed() >= ELSEWHERE_FOR;
            if is_late && self.listens_elsewhere(node, process) {
                let since = elsewhere_since.get_or_insert_with(Instant::now);
                not_yet.hopeless |= since.elapsed() >= ELSEWHERE_FOR;
            } else {
                elsewhere_since = None;
            }
            within = within.min(deadline.left());
            self.check_no_exits()?;
            // Another thread may have collected the exit.
            let exit = self.members[node.0].lock().exit.clone();
            exit.map_or(Ok(()), |it| self.fail_start(it))?;
            let what = format!("{} did not become ready", self.name(node, process));
            let waited = deadline.wait(&what, not_yet).await;
            waited.map_err(|why| {
                let lines = log::failure_lines(&self.logs(node, process));
                let excerpt = log::quoted(&lines);
                *self.failed_start.lock() = FailureOutput::of(lines);
                why + &excerpt
            })?;
        }
        Ok(())
    }

    pub(super) async fn set_up_after(
        &self,
        nodes: &[NodeId],
        process: usize,
        deadline: Deadline,
    ) -> Result<(), String> {
        let description = &self.target.description;
        let first = description.role_of(nodes[0], self.members.len()).start;
        for step in &description.processes(nodes[0])[process].setup {
            for &node in nodes.iter().filter(|node| step.on.includes(node.0 - first)) {
                self.show_awaited(format!("the setup of {}", self.topology.name(node)));
                while let Err(not_yet) = self.task(node, &step.command)?.run_async().await {
                    self.check_no_exits()?;
                    deadline.wait("the setup did not succeed", not_yet).await?;
                }
            }
        }
        Ok(())
    }

    pub(super) fn check_no_exits(&self) -> Result<(), String> {
        let restarts = |node: NodeId| self.target.description.restarts(node);
        let mut ended = self.ended().into_iter();
        let first = ended.find(|(node, _, is_excused)| !(*is_excused && restarts(*node)));
        first.map_or(Ok(()), |(_, crash, _)| self.fail_start(crash))
    }

    fn fail_start(&self, crash: Crash) -> Result<(), String> {
        *self.failed_start.lock() = crash.output;
        Err(crash.message)
    }
}
