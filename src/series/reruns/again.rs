//! Makes the plan that repeats a run, from the run's own plan and from what became of it.

use crate::backend::{self, Parallelism};
use crate::faults::effects::Milder;
use crate::faults::node_states::NodeStates;
use crate::faults::request::Request;
use crate::plan::origin::Origin;
use crate::plan::schedule::PlannedFault;
use crate::plan::{Plan, Setting, edit};
use crate::series::judge::Fault;
use crate::series::record::{record_of, states_before};
use crate::verdict::Symptom;
use crate::verdict::results::Results;

/// Aims each fault at what its victims were in the run.
pub(crate) fn aimed(plan: Plan, run: &Results) -> Plan {
    with_states(plan, |it| Some(states_before(it, run)))
}

/// The same for a run of which a journal has these faults.
pub(super) fn aimed_like(plan: Plan, faults: &[Fault]) -> Plan {
    let own = |planned: &PlannedFault| faults.iter().find(|it| it.id == planned.id);
    with_states(plan, |it| Some(own(it)?.before.clone()))
}

/// A derived plan is aimed already, and a deterministic run has the same victims anyway. On
/// existing hosts, the user may have spared a machine on purpose.
fn with_states(mut plan: Plan, states: impl Fn(&PlannedFault) -> Option<NodeStates>) -> Plan {
    let is_aimed =
        plan.first_leader().is_some() || plan.faults.iter().any(|it| !it.before.is_empty());
    let backend = backend::of(&plan.setting);
    let may_move = !backend.repeats() && backend.parallelism() != Parallelism::Never;
    if !is_aimed && plan.setting.nodes > 1 && may_move {
        for planned in &mut plan.faults {
            planned.before = states(planned).unwrap_or_default();
        }
        // Reports must not name the nodes of the earlier run. The faults keep their kinds, so that
        // one of each must still be observed.
        if plan.faults.iter().any(|it| !it.before.is_empty()) {
            let requests = std::mem::take(&mut plan.setting.nemesis).into_iter();
            plan.setting.nemesis = requests.map(Request::without_names).collect();
            plan.setting.nemesis.dedup();
            plan.setting.asked.clear();
        }
    }
    plan
}

/// Also puts a kill in the place of each power cut that took nothing. In another run it might take
/// something, and cause the same symptom in a store that never promised to survive that.
pub(crate) fn as_it_happened(plan: Plan, run: &Results) -> Plan {
    let mut plan = aimed(plan, run);
    let may_differ = !backend::of(&plan.setting).repeats();
    for planned in plan.faults.iter_mut().filter(|_| may_differ) {
        if record_of(planned, run).is_some_and(|it| run.was_only_a_kill(it)) {
            planned.fault.action = planned.fault.action.reduced_to(Milder::Kill);
            planned.kind = None;
        }
    }
    plan
}

/// The whole plan as a derived one, without the faults that were skipped, and without all that
/// came after the symptom had shown.
pub(crate) fn until_failure(plan: &Plan, failed: &Results, symptom: &Symptom) -> Plan {
    let mut whole = as_it_happened(plan.clone(), failed);
    let first = failed.statistics.as_ref().and_then(|it| it.leaders.first());
    let leader = first.and_then(|it| plan.setting.topology().find(&it.node));
    let origin = Origin {
        leader: whole.first_leader().or(leader),
        calls: plan.ops.len() as u64,
    };
    whole.setting.origin.get_or_insert(origin);
    whole.setting.asked.clear();
    let shown_ns = failed.shown_ns(symptom).or(Some(i64::MAX));
    let is_later =
        |it: &PlannedFault| record_of(it, failed).is_some_and(|it| it.begin_ns > shown_ns);
    let later = whole
        .faults
        .iter()
        .filter(|it| it.when.is_none() && edit::vary::is_timed(it) && is_later(it));
    if let Some(end_ms) = later.map(|it| it.start_ms).min() {
        whole.ops.retain(|it| it.at_us < end_ms * 1000);
    }
    // A recording whose states were not tried has still ended with a kill of all nodes.
    let has_happened = |it: &PlannedFault| match record_of(it, failed) {
        _ if it.fault.effects().is_after_the_run() => true,
        record => record.is_some_and(|record| record.was_injected() && !is_later(it)),
    };
    let mut faults = whole.faults.clone();
    faults.retain(has_happened);
    if faults == whole.faults {
        return whole;
    }
    let mut whole = edit::with_faults(&whole, &faults);
    whole.setting.sequel |= plan.setting.sequel && failed.restarted_ns.is_some();
    whole
}

/// A plan of an earlier campaign, with the files and options of `today`. `None` if it does not fit.
pub(crate) fn with_files_of(mut plan: Plan, today: Setting) -> Option<Plan> {
    let old = plan.setting;
    plan.setting = Setting {
        nodes: old.nodes,
        network: old.network,
        nemesis: old.nemesis,
        bursts: old.bursts,
        concurrency: old.concurrency,
        time_limit_ms: old.time_limit_ms,
        virtual_time: old.virtual_time,
        origin: old.origin,
        asked: Vec::new(),
        ..today
    };
    let fits = plan.setting.roles == old.roles && backend::check(&plan).is_ok();
    if fits { Some(plan) } else { None }
}

/// Ends the load at `end_ms`, if it lasts longer. The steps before that time stay as they are.
pub(crate) fn until(plan: &Plan, end_ms: u64) -> Plan {
    let mut plan = plan.clone();
    let is_growing = plan
        .faults
        .iter()
        .any(|it| it.fault.effects().adds_a_member());
    if end_ms < plan.setting.time_limit_ms && !is_growing {
        plan.setting.time_limit_ms = end_ms;
        plan.ops.retain(|op| op.at_us < end_ms * 1000);
        plan.faults
            .retain(|it| it.start_ms < end_ms || it.is_at_start_up());
        plan.faults
            .iter_mut()
            .for_each(|it| it.end_ms = it.end_ms.min(end_ms));
    }
    plan
}
