//! Edits that each change one aspect of a plan. The result is a plan that no seed made, and is
//! identified by its [hash](Plan::hash).

pub(crate) mod vary;

use faultbench_workloads::Call;
use faultbench_workloads::grammar::GrammarCall;

use crate::faults::link::conditions::Conditions;
use crate::faults::trigger::Trigger;
use crate::plan::schedule::PlannedFault;
use crate::plan::{Plan, PlannedOp};
use crate::topology::node::NodeId;

/// The minimum duration of a fault. A shorter fault might have no observable effect.
const FAULT_MS_MIN: u64 = 100;

/// Enough time for a call to complete or for a fault to be injected.
const ROOM_US: u64 = 100_000;

/// How long the trigger of [`only_hit`] waits for its call.
const HIT_WINDOW_MS: u64 = 1000;

/// The number of calls, without a grammar's dumps and steps of the clock.
pub(crate) fn operations(plan: &Plan) -> usize {
    let counts = |op: &&PlannedOp| match &op.call {
        Call::Grammar { call } => matches!(**call, GrammarCall::Op(_) | GrammarCall::Admin(_)),
        _ => true,
    };
    plan.ops.iter().filter(counts).count()
}

/// Keeps the first `count` calls. Also keeps the faults that start before the first removed call.
pub fn beginning(plan: &Plan, count: usize) -> Plan {
    let end_us = plan.ops.get(count).map_or(u64::MAX, |next| next.at_us);
    let has_begun = |fault: &&PlannedFault| fault.start_ms.saturating_mul(1000) < end_us;
    let faults: Vec<_> = plan.faults.iter().filter(has_begun).cloned().collect();
    with_ops(&with_faults(plan, &faults), &plan.ops[..count])
}

/// Keeps one call, and a fault that waits for the first event of it.
pub(crate) fn only_hit(plan: &Plan, call: &PlannedOp, fault: &PlannedFault) -> Plan {
    let mut fault = PlannedFault {
        start_ms: 0,
        end_ms: HIT_WINDOW_MS,
        ..fault.clone()
    };
    fault.when.iter_mut().for_each(|it| it.nth = 1);
    let mut plan = plan.clone();
    plan.setting.time_limit_ms = plan.setting.time_limit_ms.max(HIT_WINDOW_MS);
    plan.ops = vec![PlannedOp {
        at_us: ROOM_US,
        ..call.clone()
    }];
    with_faults(&plan, &[fault])
}

/// Whether [`only_hit`] has made the plan. Its times then leave nothing to gain.
pub(crate) fn is_only_hit(plan: &Plan) -> bool {
    matches!((&plan.ops[..], &plan.faults[..]), ([call], [fault])
        if fault.when.is_some() && only_hit(plan, call, fault) == *plan)
}

pub fn with_faults(plan: &Plan, faults: &[PlannedFault]) -> Plan {
    // A rerun has the post-recovery check without the faults that called for it.
    let keeps_check = !plan.may_have_sequel() || plan.setting.final_restart.is_some();
    let mut plan = Plan {
        faults: faults.to_vec(),
        ..plan.clone()
    };
    let is_used = |asked: &_| {
        let mut kinds = faults.iter().flat_map(|fault| &fault.kind);
        kinds.any(|it| it == asked || it.clone().without_names() == *asked)
    };
    plan.setting.nemesis.retain(is_used);
    plan.setting.sequel &= keeps_check || plan.may_have_sequel();
    ending_with_its_last_event(plan)
}

pub fn with_ops(plan: &Plan, ops: &[PlannedOp]) -> Plan {
    ending_with_its_last_event(Plan {
        ops: ops.to_vec(),
        ..plan.clone()
    })
}

/// The index of a call and the index of a step in its transaction.
pub type StepAt = (usize, usize);

/// Lists the steps of all multi-step transactions.
pub fn steps(plan: &Plan) -> Vec<StepAt> {
    let of = |(at, op): (usize, &PlannedOp)| match &op.call {
        Call::Txn { ops } if ops.len() > 1 => (0..ops.len()).map(|step| (at, step)).collect(),
        _ => Vec::new(),
    };
    plan.ops.iter().enumerate().flat_map(of).collect()
}

/// Keeps only the `kept` subset of [`steps`], and drops transactions that become empty.
pub fn with_steps(plan: &Plan, kept: &[StepAt]) -> Plan {
    let part = |(at, op): (usize, &PlannedOp)| {
        let mut op = op.clone();
        if let Call::Txn { ops } = &mut op.call
            && ops.len() > 1
        {
            let mut step = 0..;
            ops.retain(|_| step.next().is_some_and(|step| kept.contains(&(at, step))));
            if ops.is_empty() {
                return None;
            }
        }
        Some(op)
    };
    let ops: Vec<_> = plan.ops.iter().enumerate().filter_map(part).collect();
    with_ops(plan, &ops)
}

/// Removes a node and renumbers the remaining nodes. Returns `None` if the node is the leader or
/// has a client. Also returns `None` if a fault or the cluster would be left with no nodes.
pub fn without_node(plan: &Plan, node: NodeId) -> Option<Plan> {
    // A smaller cluster could fail to start, or fail a test program, for another reason.
    if plan.setting.program.is_some() || plan.faults.iter().any(PlannedFault::is_at_start_up) {
        return None;
    }
    let minority = plan.setting.topology().minority();
    // The target file fixes the size of each role.
    let mut plan = Some(plan).filter(|it| it.setting.roles.is_empty())?.clone();
    plan.setting.nodes = plan.setting.nodes.checked_sub(1).filter(|left| *left > 0)?;
    let smaller = plan.setting.topology();
    let victims = |it: &PlannedFault| it.fault.nodes().len() + it.fault.on.by_role(&smaller);
    let name = |other: NodeId| {
        let is_left = other != node;
        is_left.then(|| NodeId::numbered(other.number() - usize::from(other > node)))
    };
    for planned in &mut plan.faults {
        let was_on_a_minority = victims(planned) <= minority;
        *planned = planned.renamed(&name)?;
        // A store may rightly depend on the data of the other nodes.
        let effects = planned.fault.effects();
        let can_lose = effects.restarts() || effects.can_harm_data();
        if can_lose && was_on_a_minority && victims(planned) > smaller.minority() {
            return None;
        }
        planned.kind = None;
    }
    for by in plan.ops.iter_mut().filter_map(|op| op.by.as_mut()) {
        by.node = name(by.node)?;
    }
    let origin = plan.setting.origin.as_mut();
    if let Some(leader) = origin.and_then(|origin| origin.leader.as_mut()) {
        *leader = name(*leader)?;
    }
    plan.setting.nemesis.clear();
    Some(plan)
}

/// Removes the background network conditions.
pub fn on_a_good_network(plan: &Plan) -> Plan {
    let mut plan = plan.clone();
    plan.setting.network = Conditions::default();
    plan
}

/// Removes initial idle time and limits the gap between events to `gap_ms`.
pub fn without_idling(plan: &Plan, gap_ms: u64) -> Plan {
    let mut events_us: Vec<u64> = fault_times_us(plan).collect();
    events_us.extend(plan.ops.iter().map(|op| op.at_us));
    events_us.sort_unstable();
    let (mut before_us, mut gap_max_us, mut cut_us) = (0, 0, 0);
    // Compute how far back in time to move each event. Round down, because fault times are in whole
    // milliseconds.
    let cuts = events_us.iter().map(|at_us| {
        let idle_us = (at_us - before_us).saturating_sub(gap_max_us);
        cut_us += idle_us / 1000 * 1000;
        (before_us, gap_max_us) = (*at_us, gap_ms.saturating_mul(1000));
        cut_us
    });
    let cuts: Vec<u64> = cuts.collect();
    at_times(plan, |us| {
        us - cuts[events_us.partition_point(|at_us| *at_us < us)]
    })
}

/// Prevents races by spacing the calls away from the start and end of each fault.
pub fn with_room(plan: &Plan) -> Plan {
    let faults_us = fault_times_us(plan).map(|at_us| (at_us, false));
    let calls_us = plan.ops.iter().map(|op| (op.at_us, true));
    let mut events: Vec<(u64, bool)> = faults_us.chain(calls_us).collect();
    events.sort_unstable();
    events.dedup();
    let mut later_us = 0;
    let mut moves = vec![(0, 0)];
    for pair in events.windows(2) {
        let [(before_us, was_call), (at_us, is_call)] = [pair[0], pair[1]];
        if was_call != is_call {
            later_us += ROOM_US.saturating_sub(at_us - before_us) / 1000 * 1000;
        }
        moves.push((at_us, later_us));
    }
    let mut plan = plan.clone();
    plan.setting.time_limit_ms += later_us / 1000;
    at_times(&plan, |us| {
        let since = moves.partition_point(|(at_us, _)| *at_us <= us) - 1;
        us + moves[since].1
    })
}

/// Halves the duration of fault `n`.
pub fn with_shorter_fault(plan: &Plan, n: usize) -> Option<Plan> {
    let mut plan = plan.clone();
    let fault = &mut plan.faults[n];
    let half_ms = (fault.end_ms - fault.start_ms) / 2;
    fault.end_ms = fault.start_ms + half_ms;
    (half_ms >= FAULT_MS_MIN).then(|| ending_with_its_last_event(plan))
}

/// Halves the strength of fault `n`. Returns `None` if the fault cannot be weakened.
pub fn with_milder_fault(plan: &Plan, n: usize) -> Option<Plan> {
    let mut plan = plan.clone();
    let planned = &mut plan.faults[n];
    planned.fault.action = planned.fault.action.milder()?;
    planned.kind = None;
    plan.setting.nemesis.clear();
    Some(plan)
}

/// Replaces the trigger of fault `n` by one of the [simpler](Trigger::simpler) ones.
pub fn with_simpler_trigger(plan: &Plan, n: usize, which: usize) -> Option<Plan> {
    let simpler: Trigger = plan.faults[n].when.as_ref()?.simpler()[which].clone()?;
    let mut plan = plan.clone();
    plan.faults[n].when = Some(simpler);
    Some(plan)
}

/// The start and end of each fault.
fn fault_times_us(plan: &Plan) -> impl Iterator<Item = u64> {
    let faults = plan.faults.iter();
    faults.flat_map(|fault| [fault.start_ms * 1000, fault.end_ms * 1000])
}

fn at_times(plan: &Plan, moved_us: impl Fn(u64) -> u64) -> Plan {
    let mut plan = plan.clone();
    for op in &mut plan.ops {
        op.at_us = moved_us(op.at_us);
    }
    for fault in &mut plan.faults {
        fault.start_ms = moved_us(fault.start_ms * 1000) / 1000;
        fault.end_ms = moved_us(fault.end_ms * 1000) / 1000;
    }
    for burst in &mut plan.setting.bursts {
        burst.at_ms = moved_us(burst.at_ms * 1000) / 1000;
    }
    ending_with_its_last_event(plan)
}

/// Lowers the time limit so that the plan ends with its last call or fault.
fn ending_with_its_last_event(mut plan: Plan) -> Plan {
    let has_calls = |at_ms: u64| plan.ops.iter().any(|it| it.at_us == at_ms * 1000);
    plan.setting.bursts.retain(|it| has_calls(it.at_ms));
    let last_op_ms = plan.ops.iter().map(|op| op.at_us / 1000 + 1).max();
    let last_fault_ms = plan.faults.iter().map(|fault| fault.end_ms).max();
    let end_ms = last_op_ms.into_iter().chain(last_fault_ms).max();
    plan.setting.time_limit_ms = end_ms.unwrap_or(1).clamp(1, plan.setting.time_limit_ms);
    plan
}
