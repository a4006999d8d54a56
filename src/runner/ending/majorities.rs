//! Shows that every node has caught up, although its reads may come from the leader.
//!
//! A minority is cut off, so that a write needs each of the other nodes. A store may be unable to
//! do that by design, so the backend blames it for a failure only if a fresh cluster succeeds.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use faultbench_workloads::Driver;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};

use super::updates::Rounds;
use super::{MAY_REFUSE, POLL_PAUSE};
use crate::faults::link::between;
use crate::faults::link::conditions::Conditions;
use crate::faults::testbed::Testbed;
use crate::runner::overload::CpuMeter;
use crate::runner::steps::{ProblemKind, StepOutcome};
use crate::runner::worker::Worker;
use crate::runner::{RunContext, RunFacts};
use crate::topology::Topology;
use crate::topology::node::NodeId;

/// A short try lasts at least this long, and so many times as long as updates take without a cut.
const SHORT_TRY_MIN: Duration = Duration::from_secs(1);
const SHORT_TRY_FACTOR: u32 = 4;

/// Names the nodes with which no bare majority has acknowledged a write.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Behind {
    nodes: String,
    /// All nodes of their roles.
    peers: Vec<NodeId>,
    overload: Option<String>,
}

impl Behind {
    /// The step's outcome, given what the same step has shown on a fresh cluster.
    pub fn outcome(self, fresh: &RunFacts, facts: &mut RunFacts) -> StepOutcome {
        let failure = format!("no write succeeded while a majority needed {}", self.nodes);
        // That is no excuse, since the cuts may have provoked the same bug in the fresh cluster.
        if !self.peers.iter().all(|it| fresh.caught_up.contains(it)) {
            let problem = format!(
                "{failure}, and a fresh cluster cannot do with every majority either. If the store \
                 is built that way, name `partition` in a caveat; otherwise a node does not catch up"
            );
            return StepOutcome::failed(ProblemKind::Undecided, problem);
        }
        facts.overload = facts.overload.take().or(self.overload);
        let problem = format!(
            "{} did not catch up within --recovery-deadline: {failure}, as it does in a fresh \
             cluster",
            self.nodes
        );
        StepOutcome::failed(ProblemKind::Unserved, problem)
    }
}

/// Fails with the reason if the run does not need this step.
pub(super) fn are_needed(context: &RunContext, facts: &RunFacts) -> Result<(), &'static str> {
    let plan = &context.plan;
    let is_weak = plan.setting.lets_reads_lag() || context.system.may_lose_writes();
    if context
        .topology
        .groups()
        .iter()
        .all(|it| it.minority() == 0)
    {
        Err("a majority needs all nodes")
    } else if context.workload.driver() != Driver::Client {
        Err("the workload has no writes")
    } else if plan.end().makes_late_calls && facts.faults.is_empty() {
        Err("the plan is only a list of calls")
    } else if is_weak && facts.issued > 0 && facts.faults.is_empty() {
        // The cuts could make such a store lose or miss a write, in a run "without faults".
        Err("no fault has put a node behind")
    } else if context.may_have_refusing_node() {
        Err(MAY_REFUSE)
    } else if !context.system.ending_rules().may_cut_off {
        Err("the store does not promise to survive partitions, or no fresh cluster can be started")
    } else {
        Ok(())
    }
}

/// `writer` has just accepted updates. Returns `None` if it has left [`RunFacts::behind`] for the
/// backend to decide.
pub(super) async fn test(
    rounds: &Rounds,
    facts: &mut RunFacts,
    writer: NodeId,
) -> Option<StepOutcome> {
    let context = &*rounds.context;
    let meter = CpuMeter::start(&*context.system, &context.topology);
    let mut tries = Tries {
        rounds,
        testbed: context.testbed.as_deref()?,
        writer,
        workers: BTreeMap::new(),
        can_spare_a_node: false,
        // A cluster that has had no load has nothing to catch up on.
        is_fresh: facts.issued == 0 && facts.faults.is_empty(),
    };
    let (mut behind, mut peers) = (Vec::new(), Vec::new());
    for group in context.topology.exposed().groups() {
        let needed = match tries.of_group(&group).await {
            Ok(needed) => needed,
            Err(outcome) => return Some(outcome),
        };
        if (1..group.size()).contains(&needed.len()) {
            behind.extend(group.nodes().filter(|it| !needed.contains(it)));
            peers.extend(group.nodes());
        }
        facts.caught_up.extend(needed);
    }
    if facts.caught_up.is_empty() {
        return Some(StepOutcome::not_needed(
            "a write needs more than a majority",
        ));
    } else if behind.is_empty() || context.stop.is_requested() {
        return Some(StepOutcome::Done);
    }
    facts.behind = Some(Behind {
        nodes: context.topology.names(&behind),
        peers,
        overload: meter.overload(&*context.system),
    });
    None
}

struct Tries<'a> {
    rounds: &'a Rounds,
    testbed: &'a dyn Testbed,
    /// The node that has last acknowledged a write.
    writer: NodeId,
    workers: BTreeMap<NodeId, Worker>,
    /// A write has succeeded while some node of the group was cut off.
    can_spare_a_node: bool,
    is_fresh: bool,
}

impl Tries<'_> {
    /// Returns the nodes that some successful write has needed. Two rounds of short tries suffice
    /// for a healthy store. In the third, each try lasts the recovery deadline.
    async fn of_group(&mut self, group: &Topology) -> Result<Vec<NodeId>, StepOutcome> {
        if group.minority() == 0 {
            return Ok(Vec::new());
        }
        let deadline = self.rounds.context.plan.setting.recovery_deadline();
        let short = SHORT_TRY_MIN.max(self.until_whole().await? * SHORT_TRY_FACTOR);
        let mut open = BTreeSet::from_iter(group.nodes());
        self.can_spare_a_node = false;
        for (within, is_last) in [(short, false), (short, false), (deadline, true)] {
            if open.is_empty() || is_last && self.is_fresh {
                break;
            }
            let leader = match self.testbed.leaders() {
                Some(leaders) => leaders.leader_of(group).await,
                None => None,
            };
            let mut failed = Vec::new();
            for node in group.nodes() {
                if !open.contains(&node) {
                    continue;
                }
                // An election would disturb a node that is catching up.
                let is_spared = |it: &NodeId| *it == node || Some(*it) == leader && !is_last;
                let mut others = Vec::from_iter(group.nodes().filter(|it| !is_spared(it)));
                let likely_leader = leader.unwrap_or(self.writer);
                others.sort_by_key(|it| (*it == likely_leader, open.contains(it)));
                let cut = self.minority(group, &others, within, &mut failed).await?;
                if cut.len() == group.minority() {
                    open.retain(|it| cut.contains(it));
                }
            }
            // Each write of such a store shows that all nodes have caught up.
            if !self.can_spare_a_node {
                return Ok(Vec::new());
            }
        }
        Ok(group.nodes().filter(|it| !open.contains(it)).collect())
    }

    /// Cuts off one more of these nodes at a time, as long as writes succeed. Returns those nodes.
    async fn minority(
        &mut self,
        group: &Topology,
        nodes: &[NodeId],
        within: Duration,
        failed: &mut Vec<BTreeSet<NodeId>>,
    ) -> Result<BTreeSet<NodeId>, StepOutcome> {
        let mut cut = BTreeSet::new();
        for node in nodes {
            let more = &cut | &BTreeSet::from([*node]);
            if more.len() > group.minority() || failed.iter().any(|it| it.is_subset(&more)) {
                continue;
            }
            let (apart, rest): (Vec<_>, Vec<_>) = group.nodes().partition(|it| more.contains(it));
            let imposed = (self.testbed).impose(&between(&apart, &rest), &Conditions::cut());
            let imposed = imposed.map_err(|reason| StepOutcome::Inconclusive { reason })?;
            tracing::info!("{} cut off, to need the others", group.names(&apart));
            let has_written = self.write(&apart, within).await;
            self.testbed.lift(imposed);
            if has_written {
                self.can_spare_a_node = true;
                cut = more;
            } else {
                failed.push(more);
                self.until_whole().await?;
            }
        }
        Ok(cut)
    }

    /// Waits until a write succeeds without any cut, and returns how long that took.
    async fn until_whole(&mut self) -> Result<Duration, StepOutcome> {
        let (began, context) = (Instant::now(), &self.rounds.context);
        let deadline = context.plan.setting.recovery_deadline();
        if self.write(&[], deadline).await {
            Ok(began.elapsed())
        } else if self.rounds.context.stop.is_requested() {
            Err(StepOutcome::Interrupted)
        } else if self.rounds.are_used_up() {
            let reason = "the generator gave too few operations for it".to_owned();
            Err(StepOutcome::Inconclusive { reason })
        } else {
            let problem = "a minority was cut off for a moment at the end of the run, and then no \
                           write succeeded within --recovery-deadline";
            Err(StepOutcome::failed(
                ProblemKind::Unserved,
                problem.to_owned(),
            ))
        }
    }

    /// Whether a round of updates succeeds in time. The nodes that are not cut off take turns.
    async fn write(&mut self, cut: &[NodeId], within: Duration) -> bool {
        let (context, deadline) = (&self.rounds.context, Instant::now() + within);
        let mut nodes = context.servers();
        nodes.retain(|it| !cut.contains(it));
        nodes.sort_by_key(|it| *it != self.writer);
        for node in nodes.into_iter().cycle() {
            let calls = self.rounds.next();
            let left = deadline.saturating_duration_since(Instant::now());
            if calls.is_empty() || left.is_zero() || context.stop.is_requested() {
                break;
            }
            let worker = self.workers.remove(&node);
            let mut worker = worker.unwrap_or_else(|| Worker::new(node, context));
            worker.limit_calls(left.max(SHORT_TRY_MIN));
            let made = self.rounds.make(&mut worker, &calls, deadline).await;
            if made.is_ok() {
                self.writer = worker.contacted();
            }
            // A client holds at most one lock.
            if !worker.holds_a_lock() {
                self.workers.insert(node, worker);
            }
            if made.is_ok() {
                return true;
            }
            sleep(POLL_PAUSE).await;
        }
        false
    }
}
