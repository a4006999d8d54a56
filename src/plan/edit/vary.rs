//! Edits that give a failure more chances to show. None adds a kind of fault, harms more nodes at
//! once or destroys more data, since a correct store might not survive that.

use super::{at_times, with_faults};
use crate::faults::effects::Members;
use crate::faults::selector::NodeSelector;
use crate::faults::trigger::{Event, Trigger};
use crate::plan::Plan;
use crate::plan::burst::Burst;
use crate::plan::schedule::PlannedFault;

/// The time for a recovery between two rounds of faults, and after the last.
const CALM_MS: u64 = 1000;
/// A node is back before its peers have missed it.
const BRIEF_MS: u64 = 10;
/// The most calls of a new load.
const CALLS_MAX: u64 = 100_000;

/// Whether it happens during the load.
pub fn is_timed(fault: &PlannedFault) -> bool {
    !fault.is_at_start_up() && !fault.fault.effects().is_after_the_run()
}

/// Draws calls for the whole time. `None` if the failure needs the very calls that the plan has.
pub fn with_new_load(plan: Plan) -> Option<Plan> {
    with_load_from(plan, 0)
}

/// The same, but keeps the plan's own calls, for a plan whose odds will not be measured again. The
/// new calls follow the original load in the workload's sequence, so values stay unique.
pub fn with_added_load(mut plan: Plan) -> Option<Plan> {
    let own = std::mem::take(&mut plan.ops);
    let original = plan.setting.origin.as_ref().map_or(0, |it| it.calls);
    let mut plan = with_load_from(plan, original.max(own.len() as u64))?;
    let owner = own.iter().find_map(|op| op.by);
    plan.ops.extend(own);
    // A workload may be made for a single client.
    if plan.setting.concurrency == 1 {
        plan.ops.iter_mut().for_each(|op| op.by = owner);
    }
    plan.ops.sort_by_key(|it| it.at_us);
    Some(plan)
}

fn with_load_from(mut plan: Plan, first: u64) -> Option<Plan> {
    let setting = &plan.setting;
    if setting.grammar().is_some() || setting.suite.is_some() || setting.ops() > CALLS_MAX {
        return None;
    }
    plan.ops = setting
        .validate()
        .and_then(|()| setting.draw_calls(first))
        .ok()?;
    let calls = first + plan.ops.len() as u64;
    plan.setting
        .origin
        .iter_mut()
        .for_each(|it| it.calls = calls);
    Some(plan)
}

/// Multiplies the rate and doubles the clients, for a load that is yet to be drawn.
pub fn busier(mut plan: Plan, factor: u32) -> Option<Plan> {
    plan.setting.rate_per_s = plan.setting.rate_per_s.checked_mul(factor)?;
    // A workload may be made for a single client.
    plan.setting.concurrency *= plan.setting.concurrency.min(2);
    Some(plan)
}

/// Moves the calls, the end and the faults of the load.
fn moved(plan: &Plan, moved_us: impl Fn(u64) -> u64) -> Plan {
    let mut moved = at_times(plan, &moved_us);
    moved.setting.time_limit_ms = moved_us(plan.setting.time_limit_ms * 1000) / 1000;
    for (fault, before) in moved.faults.iter_mut().zip(&plan.faults) {
        if !is_timed(before) {
            fault.clone_from(before);
        }
    }
    moved
}

pub fn later(plan: &Plan, by_ms: u64) -> Plan {
    moved(plan, |us| us + by_ms * 1000)
}

/// Multiplies all times.
pub fn stretched(plan: &Plan, factor: u64) -> Plan {
    let mut plan = moved(plan, |us| us * factor);
    let triggers = plan.faults.iter_mut().flat_map(|it| &mut it.when);
    triggers.for_each(|it| it.for_ms *= factor);
    plan
}

pub fn with_brief_crashes(plan: &Plan) -> Plan {
    let mut plan = plan.clone();
    let faults = plan.faults.iter_mut();
    for fault in faults.filter(|it| is_timed(it) && it.fault.effects().is_crash()) {
        match &mut fault.when {
            Some(trigger) => trigger.for_ms = BRIEF_MS,
            None => fault.end_ms = fault.start_ms + BRIEF_MS,
        }
    }
    plan
}

/// Moves each trigger by so many events.
pub fn at_other_events(plan: &Plan, by: i32) -> Plan {
    let mut plan = plan.clone();
    let triggers = plan.faults.iter_mut().flat_map(|it| &mut it.when);
    triggers.for_each(|it| it.nth = it.nth.saturating_add_signed(by).max(1));
    plan
}

/// If the last fault is a timed crash of named nodes, it waits for this event instead, from the end
/// of the other faults on.
pub fn with_last_crash_at(plan: &Plan, event: Event) -> Option<Plan> {
    let mut plan = plan.clone();
    let (last, others) = plan.faults.split_last_mut()?;
    let is_fit = is_timed(last)
        && last.when.is_none()
        && last.fault.effects().is_crash()
        && !last.fault.on.is_role();
    last.when = Some(is_fit.then(|| Trigger::new(event, last.lasts_ms()))?);
    let free_ms = others.iter().map(PlannedFault::latest_end_ms).max();
    last.start_ms = last.start_ms.min(free_ms.unwrap_or_default());
    last.end_ms += CALM_MS;
    plan.setting.time_limit_ms = plan.setting.time_limit_ms.max(last.end_ms);
    Some(plan)
}

pub fn with_more_crash_states(plan: &Plan, factor: u32) -> Plan {
    let mut plan = plan.clone();
    for planned in &mut plan.faults {
        if let Some(mut states) = planned.fault.action.crash_states() {
            states.states_max = states.states_max.saturating_mul(factor);
            planned.fault.action = std::sync::Arc::new(states);
        }
    }
    plan
}

fn can_repeat(planned: &PlannedFault) -> bool {
    let effects = planned.fault.effects();
    let keeps_to_its_disk = effects.is_disk_fault() && !planned.fault.on.is_role();
    effects.members == Members::Unchanged && (!effects.can_destroy_node() || keeps_to_its_disk)
}

/// Has the faults of the load in so many rounds, under a new load.
pub fn repeated(plan: &Plan, rounds: u64) -> Option<Plan> {
    let round = plan.faults.iter().filter(|it| is_timed(it));
    let start_ms = round.clone().map(|it| it.start_ms).min()?;
    let end_ms = round.clone().map(PlannedFault::latest_end_ms).max()?;
    let period_ms = end_ms.checked_sub(start_ms)? + CALM_MS;
    let mut longer = round.clone().all(can_repeat).then(|| plan.clone())?;
    longer.setting.bursts.retain(|it| it.at_ms <= end_ms);
    let bursts = longer.setting.bursts.clone();
    let mut ids = plan.faults.iter().map(|it| it.id).max()?.checked_add(1)?..;
    for later_ms in (1..rounds).map(|it| it * period_ms) {
        for (mut copy, id) in round.clone().cloned().zip(&mut ids) {
            copy.id = id;
            copy.start_ms += later_ms;
            copy.end_ms += later_ms;
            copy.fault.action = copy
                .fault
                .action
                .reseeded(later_ms)
                .unwrap_or(copy.fault.action);
            longer.faults.push(copy);
        }
        let of_round = bursts.iter().filter(|it| it.at_ms >= start_ms);
        longer.setting.bursts.extend(of_round.map(|it| Burst {
            at_ms: it.at_ms + later_ms,
            ..*it
        }));
    }
    longer.setting.time_limit_ms = start_ms + rounds * period_ms;
    with_new_load(longer)
}

/// Keeps one fault of the load and those that overlap it, soon after the start of a new load. Of a
/// trigger, only the moment counts at which it is armed.
pub fn around(plan: &Plan, one: &PlannedFault) -> Option<Plan> {
    let end = |it: &PlannedFault| if it.when.is_some() { it.start_ms + 1 } else { it.end_ms };
    let is_kept =
        |it: &PlannedFault| !is_timed(it) || it.start_ms < end(one) && one.start_ms < end(it);
    let (mut faults, others): (Vec<_>, Vec<_>) = plan.faults.iter().cloned().partition(is_kept);
    for waiting in faults
        .iter_mut()
        .filter(|it| is_timed(it) && it.when.is_some())
    {
        let later = others
            .iter()
            .map(|it| it.start_ms)
            .filter(|it| *it > waiting.start_ms + CALM_MS);
        waiting.end_ms = later.fold(waiting.end_ms, u64::min);
    }
    let timed = faults.iter().filter(|it| is_timed(it));
    let start_ms = timed.clone().map(|it| it.start_ms).min()?;
    let end_ms = timed.map(PlannedFault::latest_end_ms).max()?;
    let mut part = with_faults(plan, &faults);
    part.setting
        .bursts
        .retain(|it| (start_ms..end_ms).contains(&it.at_ms));
    part.setting.time_limit_ms = end_ms + CALM_MS;
    let cut_us = start_ms.saturating_sub(CALM_MS) * 1000;
    with_new_load(moved(&part, |us| us.saturating_sub(cut_us)))
}

/// Each fault on a follower goes to the leader, and the other way round.
pub fn with_other_victims(plan: &Plan) -> Plan {
    let (mut plan, leading) = (plan.clone(), plan.setting.topology().leading());
    for planned in plan.faults.iter_mut().filter(|it| it.can_move()) {
        if let NodeSelector::Nodes(nodes) = &planned.fault.on
            && let (&[victim], Some(leader)) = (&nodes[..], planned.before.leader)
            && leading.position(victim).is_some()
        {
            let is_other = |it: &_| (*it == victim) != (leader == victim);
            planned.before.leader = leading.nodes().find(is_other).or(Some(leader));
        }
    }
    plan
}
