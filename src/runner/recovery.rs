//! Waits until the healed cluster serves again.

use std::sync::Arc;
use std::time::Duration;

use faultbench_checkers::history::sorting::sort_few;
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::client::Refusals;
use super::overload::{self, CpuMeter, Part};
use super::steps::{ProblemKind, StepOutcome};
use super::worker::Worker;
use super::{RunContext, RunFacts, Unserved};
use crate::faults::membership;
use crate::topology::node::NodeId;

/// How often the recovery deadline is granted to nodes that get too little CPU time.
const WAITS_MAX: usize = 3;
const CRASH_POLL: Duration = Duration::from_millis(200);
const MAY_BE_FOLLOWER: &str = ". It never served in this run. If it is a follower, `faultbench \
    probe FILE --update` teaches the clients to find the leader";
const NOT_COMPARED: &str = "it sent reads on to the leader, so its own data was not compared";
pub(super) const IN_TIME: &str = "within --recovery-deadline";

/// Brings back the nodes that are no members. One that fails to join stays out, so no later wait
/// can make up for a busy machine. Returns why one did not join.
pub(super) async fn join_the_rest(
    context: &RunContext,
    facts: &mut RunFacts,
    spares: &[NodeId],
) -> Option<String> {
    let testbed = context.testbed.as_deref()?;
    let meter = CpuMeter::start(&*context.system, &context.topology);
    let why = membership::join_the_rest(testbed, spares).await.err()?;
    let within = context.plan.setting.recovery_deadline();
    facts.overload = meter
        .overload_in_start(&*context.system, within)
        .or(facts.overload.take());
    Some(why)
}

#[derive(Default)]
#[must_use]
pub(super) struct Recovery {
    /// Each node's recovery time, or the reason it failed to recover.
    pub nodes: Vec<(NodeId, Result<Duration, Unserved>)>,
    /// Why the nodes failed to converge, such as disagreement about the leader.
    pub unsettled: Option<String>,
    followers_refusing: Vec<(NodeId, Unserved)>,
    pub overload: Option<String>,
}

impl Recovery {
    fn is_complete(&self) -> bool {
        self.unsettled.is_none() && self.nodes.iter().all(|(_, served)| served.is_ok())
    }

    /// Notes the times, and returns the outcome.
    pub fn add_to(self, facts: &mut RunFacts, context: &RunContext) -> StepOutcome {
        facts.recovery = self.nodes;
        facts.followers_refusing = self.followers_refusing;
        facts.overload = self.overload.or(facts.overload.take());
        let does_one_serve = facts.recovery.iter().any(|(_, served)| served.is_ok());
        let refusals = context.system.refusals();
        let silent = facts.recovery.iter().filter_map(|(node, served)| {
            let name = context.topology.name(*node);
            let why = served.as_ref().err()?;
            let mut problem = why.as_problem(&format!("{name} did not serve again {IN_TIME}"));
            let has_always_refused = matches!(why, Unserved::Unavailable(_))
                && context.answers.last_made_ns(*node).is_none();
            if has_always_refused && does_one_serve && refusals == Refusals::Undeclared {
                problem.text += MAY_BE_FOLLOWER;
            }
            Some(problem)
        });
        StepOutcome::of(silent.chain(self.unsettled.map(|it| ProblemKind::Unsettled.with(it))))
    }
}

pub(super) async fn wait(context: &Arc<RunContext>, not_joined: Option<String>) -> Recovery {
    let (start, within) = (Instant::now(), context.plan.setting.recovery_deadline());
    let mut last = Recovery::default();
    let mut all_waits = CpuMeter::start(&*context.system, &context.topology);
    for wait in 1..=WAITS_MAX {
        let meter = CpuMeter::start(&*context.system, &context.topology);
        let waits = async { tokio::join!(probe(context, start), settle(context, within)) };
        let poll = || all_waits.poll(&*context.system);
        let (((recovery, passed_over), settled), stalled) =
            overload::with_longest_stall(waits, poll).await;
        last.nodes = recovery;
        last.unsettled = not_joined.clone().or(settled.err());
        excuse_followers(context, &mut last);
        if context.plan.setting.eventual().is_some() {
            let why = || Unserved::Unavailable(NOT_COMPARED.to_owned());
            (last.followers_refusing).extend(passed_over.into_iter().map(|node| (node, why())));
        }
        // Nodes that converge do not say when they are done, so any delay can make them look wrong.
        let is_in_doubt = !last.is_complete() || context.workload.converges();
        let waited = Waited {
            is_last: wait == WAITS_MAX,
            within,
            recovery: &last.nodes,
        };
        let is_owed_time = |part| match part {
            Part::Node(it) => waited.is_owed_time(it, all_waits.unhindered(&*context.system, it)),
            Part::Disks => !waited.has_hung_beside_one_that_serves(),
            Part::LateCommands => true,
        };
        let overload = || meter.overload_among(&*context.system, is_owed_time);
        let stall = || overload::stall(stalled, within);
        last.overload = is_in_doubt.then(|| overload().or_else(stall)).flatten();
        if last.overload.is_none() || context.stop.is_requested() {
            break;
        }
    }
    last
}

/// Nodes cannot agree while one of them is down after a crash, which fails the run by itself.
async fn settle(context: &RunContext, within: Duration) -> Result<(), String> {
    let crashed = async {
        loop {
            tokio::time::sleep(CRASH_POLL).await;
            let mut nodes = context.topology.nodes();
            if let Some(node) = nodes.find(|node| context.system.is_down_after_crash(*node)) {
                return format!("{} was down after a crash", context.topology.name(node));
            }
        }
    };
    tokio::select! {
        biased;
        settled = context.system.settle(within) => settled,
        why = crashed => Err(why),
    }
}

/// The end of one wait.
struct Waited<'a> {
    is_last: bool,
    /// The deadline.
    within: Duration,
    recovery: &'a [(NodeId, Result<Duration, Unserved>)],
}

impl Waited<'_> {
    /// Whether it matters if this node was starved. `unhindered` counts all waits.
    fn is_owed_time(&self, node: NodeId, unhindered: Duration) -> bool {
        let serves = (self.recovery.iter()).any(|(own, it)| *own == node && it.is_ok());
        let has_hung = self.is_last && self.recovery.iter().any(|(_, it)| it.is_err());
        // By the last wait, a node that serves has had its time to help one that does not.
        unhindered < self.within && !(has_hung && serves)
    }

    /// If so, the virtual disks were fast enough for some node.
    fn has_hung_beside_one_that_serves(&self) -> bool {
        let any = |serves| self.recovery.iter().any(|(_, it)| it.is_ok() == serves);
        self.is_last && any(true) && any(false)
    }
}

/// Probes each node until the node serves requests again. Times are counted from `start`. Also
/// returns the nodes that have only refused, so that another one served.
async fn probe(
    context: &Arc<RunContext>,
    start: Instant,
) -> (Vec<(NodeId, Result<Duration, Unserved>)>, Vec<NodeId>) {
    let deadline = Instant::now() + context.plan.setting.recovery_deadline();
    let mut probes = JoinSet::new();
    for node in context.servers() {
        let context = Arc::clone(context);
        probes.spawn(async move {
            let mut prober = Worker::new(node, &context);
            // A declined call still shows that the node is serving.
            let declined = |unserved: &Unserved| matches!(unserved, Unserved::Declined(_));
            let probe = context.workload.probe();
            let served = prober.call_until(&probe, deadline, declined).await;
            (
                node,
                served.map(|()| start.elapsed()),
                prober.has_left_own_node(),
            )
        });
    }
    let mut all = probes.join_all().await;
    sort_few(&mut all, |(node, ..)| *node);
    let passed_over = all.iter().filter(|(_, _, has_left)| *has_left);
    let passed_over = passed_over.map(|(node, ..)| *node).collect();
    let recovery = all.into_iter().map(|(node, served, _)| (node, served));
    (recovery.collect(), passed_over)
}

/// If one node serves, the others may be followers that refuse all requests.
fn excuse_followers(context: &RunContext, last: &mut Recovery) {
    let unserved =
        |(node, served): &(NodeId, Result<_, Unserved>)| Some((*node, served.clone().err()?));
    let failed: Vec<_> = last.nodes.iter().filter_map(unserved).collect();
    last.followers_refusing.clear();
    if (1..last.nodes.len()).contains(&failed.len())
        && failed.iter().all(|(_, why)| context.may_be_follower(why))
    {
        last.followers_refusing = failed;
        // There is no time at which all nodes were serving.
        last.nodes.clear();
    }
}

impl RunContext {
    /// Whether a healthy follower may fail every call in this way. Where all nodes used to accept
    /// updates, a node that gives no answer at all has hung.
    pub(super) fn may_be_follower(&self, why: &Unserved) -> bool {
        let has_hung = matches!(why, Unserved::Late(_)) && self.answers.all_took_updates();
        self.system.followers_may_refuse() && !has_hung
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_starved_node_is_owed_one_whole_deadline_unless_it_serves_beside_a_hung_one() {
        let within = Duration::from_secs(20);
        let recovery = [
            (NodeId(0), Ok(Duration::ZERO)),
            (NodeId(1), Err(Unserved::Late(String::new()))),
        ];
        let owed = |is_last, nodes, unhindered_s| {
            let waited = Waited {
                is_last,
                within,
                recovery: &recovery[..nodes],
            };
            [0, 1].map(|it| waited.is_owed_time(NodeId(it), Duration::from_secs(unhindered_s)))
        };
        assert_eq!(owed(false, 2, 19), [true, true]);
        assert_eq!(owed(true, 2, 19), [false, true]);
        assert_eq!(owed(false, 2, 20), [false, false]);
        assert!(owed(true, 1, 19)[0], "its replicas may still converge");

        let hung = |is_last, recovery| {
            Waited {
                is_last,
                within,
                recovery,
            }
            .has_hung_beside_one_that_serves()
        };
        assert!(hung(true, &recovery[..]));
        assert!(!hung(false, &recovery[..]) && !hung(true, &recovery[1..]));
    }
}
