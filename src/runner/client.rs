//! The interface between the runner and a target.

pub(crate) mod spare_keys;

use futures_util::future::BoxFuture;
use std::time::Duration;

use faultbench_checkers::expiring::Tolerance;
use faultbench_workloads::{Call, Outcome};

use super::checks::CheckRules;
use super::demands::Desk;
use super::sdk::Inbox;
use crate::text::shell::Output;
use crate::topology::node::NodeId;

tokio::task_local! {
    static OPERATION: u64;
}

/// Makes a call as the operation with this number: the index of its invocation in the history.
pub async fn numbered(number: u64, client: &mut dyn Client, call: &Call) -> Outcome {
    OPERATION
        .scope(number, async { client.call(call).await })
        .await
}

/// The number of the operation that a client is making. A client sends it along if its protocol has
/// room, so that the server's logs can show it. `None` for requests that are not in the history.
pub fn operation() -> Option<u64> {
    OPERATION.try_with(|number| *number).ok()
}

/// A connection to one node, or a session that moves between nodes. A client connects on first use
/// and reconnects after an error.
pub trait Client: Send {
    /// Makes one call. On timeout the runner drops the future and the client, because the
    /// connection may hold a partial response.
    fn call<'a>(&'a mut self, call: &'a Call) -> BoxFuture<'a, Outcome>;

    /// The node that received the last call, for clients that may call nodes other than their own.
    fn contacted(&self) -> Option<NodeId> {
        None
    }

    /// Whether a refusal has sent the last call to another node, so that its outcome says nothing
    /// about the client's own.
    fn has_left_own_node(&self) -> bool {
        false
    }

    /// Whether the last call ended with a follower's refusal. Its outcome may be unknown, but the
    /// client is intact and need not be replaced.
    fn was_refused(&self) -> bool {
        false
    }

    /// Whether only the end of its connection has ended the last response.
    fn has_open_end(&self) -> bool {
        false
    }

    /// Resolves when the client learns that it has lost its lock. From then on, the lock counts as
    /// released. Never resolves if the client cannot detect the loss.
    fn until_lock_lost(&mut self) -> BoxFuture<'_, ()> {
        Box::pin(std::future::pending())
    }

    /// Whether this session may have seen data that a lagging node lacks. Such a node may rightly
    /// reject this client and still serve new clients.
    fn has_seen_more(&self) -> bool {
        false
    }

    /// False if a client program has to start before the next call.
    fn is_started(&self) -> bool {
        true
    }

    /// Finds out why a call timed out. Waits up to `grace` for a late response, then closes the
    /// client's input. The client cannot make calls afterwards.
    fn silence(&mut self, _grace: Duration) -> BoxFuture<'_, Silence> {
        Box::pin(async { Silence::Lasting })
    }
}

/// What happened to the response after a call timed out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Silence {
    /// The response arrived late.
    Late,
    /// The client buffered the response until its input was closed.
    HeldBack,
    /// The response never arrived.
    Lasting,
}

/// How long a node's threads have run, and how long they were ready to run but had no CPU.
#[derive(Debug, Clone, Copy, Default)]
pub struct CpuUse {
    pub ran: Duration,
    pub waited: Duration,
}

impl CpuUse {
    pub(crate) fn and(self, other: CpuUse) -> CpuUse {
        CpuUse {
            ran: self.ran + other.ran,
            waited: self.waited + other.waited,
        }
    }

    /// Threads take their times with them when they end, so this may be too little.
    pub(crate) fn since(self, before: CpuUse) -> CpuUse {
        CpuUse {
            ran: self.ran.saturating_sub(before.ran),
            waited: self.waited.saturating_sub(before.waited),
        }
    }
}

/// A test command has failed for a reason that lies in its own set-up. The text continues a
/// sentence about the command.
#[derive(Debug, Clone)]
pub struct Mistake(pub(crate) String);

/// One start of a test command.
#[derive(Debug, Clone, Copy)]
pub struct TestRun<'a> {
    pub node: NodeId,
    pub name: &'a str,
    pub seed: u64,
}

/// The nodes of a cluster that must be able to do one kind of maintenance.
#[derive(Debug, Clone, Copy)]
pub enum MaintainedBy {
    AnyNode,
    Leader,
    /// The target chooses them in another way, so any one node may refuse.
    SomeNodes,
}

/// What the clients know about a follower's refusal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Refusals {
    /// The client was written for its store, and deals with them by itself.
    Handled,
    /// The target file has a rule for them.
    Declared,
    /// The target file could have a rule for them.
    Undeclared,
}

/// What the ending of a run may do to a store, and expect of it.
#[derive(Debug, Clone, Copy, Default)]
pub struct EndingRules {
    /// It promises to keep its data when all nodes are killed.
    pub may_kill_all: bool,
    /// It promises to survive partitions, and the backend can start a fresh cluster to compare.
    pub may_cut_off: bool,
    /// Of two writes to a key that do not overlap, the later one wins.
    pub orders_writes: bool,
}

/// Creates clients. Implemented by clusters, and by fakes in tests and benchmarks.
pub trait System: Send + Sync {
    /// Creates a client for `node`. The client normally talks only to that node. If the target's
    /// sessions move between nodes, the client starts at `node` and may move after the first call.
    fn connect(&self, node: NodeId) -> Box<dyn Client>;

    /// The latest error output of a node's client programs, with a leading newline. Returns `None`
    /// for built-in clients.
    fn complaints(&self, _node: NodeId) -> Option<String> {
        None
    }

    fn refusals(&self) -> Refusals {
        Refusals::Handled
    }

    /// Called once, just before the first call of the load.
    fn load_begins(&self) {}

    /// False if the target is known not to have this call's function.
    fn supports(&self, _call: &Call) -> bool {
        true
    }

    /// How exactly the store promises to expire keys.
    fn expiry(&self) -> Tolerance {
        Tolerance::default()
    }

    /// Whether the calls go to the driver of a library.
    fn is_library(&self) -> bool {
        false
    }

    /// The names of the target's maintenance for this workload.
    fn maintenance(&self) -> Vec<&'static str> {
        Vec::new()
    }

    fn maintained_by(&self, _name: &str) -> MaintainedBy {
        MaintainedBy::AnyNode
    }

    fn ending_rules(&self) -> EndingRules {
        EndingRules::default()
    }

    /// Whether a caveat allows the store to lose writes under faults.
    fn may_lose_writes(&self) -> bool {
        false
    }

    /// Whether a healthy cluster may have nodes that refuse all calls, even reads.
    fn followers_may_refuse(&self) -> bool {
        false
    }

    /// Runs the node's readiness probes once. Fails if the node is down or paused.
    fn health(&self, _node: NodeId) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async { Err("health checks need a local cluster".to_owned()) })
    }

    /// False if neither clients nor a probe can show that the node works.
    fn is_probed(&self, _node: NodeId) -> bool {
        true
    }

    /// Whether a process of the node has crashed and is still down, so that waiting is useless.
    fn is_down_after_crash(&self, _node: NodeId) -> bool {
        false
    }

    /// Whether this node is ending, or a process of any node has ended since then. A proxy may pass
    /// on a response that is cut off.
    fn may_have_ended(&self, _node: NodeId, _since: std::time::Instant) -> bool {
        false
    }

    /// `None` unless the node runs in real time on this machine.
    fn cpu_use(&self, _node: NodeId) -> Option<CpuUse> {
        None
    }

    /// The same for the threads that serve the virtual disks of all nodes.
    fn cpu_use_of_disks(&self) -> CpuUse {
        CpuUse::default()
    }

    /// The same for all commands of the target that have timed out.
    fn cpu_use_of_late_commands(&self) -> CpuUse {
        CpuUse::default()
    }

    /// Whether it is known that no thread of the node wants a CPU or waits for a disk right now.
    fn is_idle(&self, _node: NodeId) -> bool {
        false
    }

    /// The longest that a failover may take, if the store promises that.
    fn failover_time(&self) -> Option<Duration> {
        None
    }

    /// Where the programs' assertions and requests arrive; `None` if they cannot send any.
    fn inbox(&self) -> Option<&Inbox> {
        None
    }

    /// Where tests ask for faults; `None` if they cannot.
    fn desk(&self) -> Option<&Desk> {
        None
    }

    /// The target's checks for this workload.
    fn checks(&self) -> Vec<CheckRules> {
        Vec::new()
    }

    /// Runs the command of one of [`Self::checks`] on a node.
    fn run_check<'a>(
        &'a self,
        _name: &'a str,
        _node: NodeId,
    ) -> BoxFuture<'a, Result<Output, String>> {
        Box::pin(async { Err("needs real processes".to_owned()) })
    }

    /// Runs a command of the plan's suite, and kills it if `kill` resolves first. A command that
    /// exits with an error is declined, and one that was killed has an unknown outcome.
    fn run_test<'a>(
        &'a self,
        _: TestRun<'a>,
        _kill: BoxFuture<'a, ()>,
    ) -> BoxFuture<'a, Result<Outcome, Mistake>> {
        let problem = "test commands need a local cluster";
        Box::pin(async { Ok(Outcome::ClientBroken(problem.to_owned())) })
    }

    /// Waits until all nodes agree on the leader. Until they do, the final reads could see a state
    /// that changes later. On timeout, the error lists the leader that each node reports.
    fn settle(&self, within: Duration) -> BoxFuture<'_, Result<(), String>>;
}
