//! Makes the plan of a contrast run: that of a failed run, without some of its faults.

use std::sync::Arc;

use super::judge::{Milder, Removal};
use super::unplanned::Unplanned;
use crate::faults::crash_states::Variant;
use crate::faults::request::Request;
use crate::faults::{Action, KILL, POWER, POWER_CLEAN, ROLLING_RESTART};
use crate::plan::{Plan, edit};

/// The calls, the other faults and all times stay as they are.
pub(super) fn without(plan: Plan, removals: &[Removal]) -> Plan {
    if removals.is_empty() {
        return plan;
    }
    let mut faults = plan.faults.clone();
    for removal in removals {
        faults.retain(|it| it.id != removal.fault || removal.leaves.is_some());
        let planned = faults.iter_mut().find(|it| it.id == removal.fault);
        if let Some((planned, milder)) = planned.zip(removal.leaves) {
            planned.fault.action = in_place_of(&*planned.fault.action, milder);
            planned.kind = None;
        }
    }
    let mut edited = edit::with_faults(&plan, &faults);
    edited.setting.time_limit_ms = plan.setting.time_limit_ms;
    edited.setting.asked.clear();
    // Without its kill, a run must not be restarted either.
    let ends_restarts = |removal: &Removal| {
        let removed = plan.faults.iter().find(|it| it.id == removal.fault);
        let stops = removed.is_none_or(|it| !it.fault.action.fails_file_operations());
        removal.leaves.is_none() && stops
    };
    edited.setting.sequel |= plan.setting.sequel && !removals.iter().any(ends_restarts);
    edited.setting.sequel &= removals
        .iter()
        .all(|it| it.fault != Unplanned::SequelRestart.id());
    edited
}

fn in_place_of(action: &dyn Action, milder: Milder) -> Arc<dyn Action> {
    let request = match (action.crash_states(), milder) {
        (_, Milder::RollingRestart) => Request::of(&ROLLING_RESTART),
        (Some(states), Milder::Power) => return states.with(Variant::Usual),
        (Some(states), Milder::Kill) => return states.with(Variant::Kills),
        (None, Milder::Power) => Request::of(&POWER).in_mode(&POWER_CLEAN),
        (None, Milder::Kill) => Request::of(&KILL),
    };
    request
        .only_action()
        .expect("none of these faults has a strength")
}
