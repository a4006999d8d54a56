//! Makes the plan of a contrast run: that of a failed run, without some of its faults.
//!
//! A removed fault leaves the milder one that it includes, with the same parameters:
//! `strict-power:torn` becomes `power:torn`, and crash states remain crash states. A `disk` fault
//! becomes a kill only if the node was restarted. `power:torn` becomes `power:clean` only if a
//! known finding names the mode `torn`. A plan without `restart` keeps the post-recovery check, but
//! not its restarts.

use crate::faults::trigger::{Event, Trigger};
use crate::plan::schedule::PlannedFault;
use crate::plan::{Plan, edit};
use crate::series::judge::Removal;
use crate::series::unplanned::Unplanned;

/// The calls, the other faults, the post-recovery check and all times stay as they are, except
/// where a fault has waited for an error that is now gone.
pub(super) fn without(plan: Plan, removals: &[Removal]) -> Plan {
    if removals.is_empty() {
        return plan;
    }
    let mut faults = plan.faults.clone();
    for removal in removals {
        faults.retain(|it| it.id != removal.fault || removal.leaves.is_some());
        let planned = faults.iter_mut().find(|it| it.id == removal.fault);
        if let Some((planned, milder)) = planned.zip(removal.leaves) {
            planned.fault.action = planned.fault.action.reduced_to(milder);
            planned.kind = None;
        }
    }
    let is_cut_off = |it: &PlannedFault| causes_of_error(it, &faults).is_empty();
    let faults = Vec::from_iter(faults.iter().map(|it| {
        let moved = is_cut_off(it).then(|| in_place_of_error(it, &plan.faults));
        moved.flatten().unwrap_or_else(|| it.clone())
    }));
    let mut edited = edit::with_faults(&plan, &faults);
    edited.setting.time_limit_ms = plan.setting.time_limit_ms;
    edited.setting.asked.clear();
    edited.setting.sequel = plan.setting.sequel;
    edited.setting.skips_restarts |= removals
        .iter()
        .any(|it| it.fault == Unplanned::SequelRestart.id());
    edited
}

/// The faults that can cause the error that `waiting` waits for. Of those that begin at different
/// times, only the nearest.
fn causes_of_error<'a>(waiting: &PlannedFault, all: &'a [PlannedFault]) -> Vec<&'a PlannedFault> {
    let mut causes = Vec::from_iter(all.iter().filter(|it| {
        it.fault.action.fails_file_operations()
            && it.start_ms < waiting.end_ms
            && waiting.start_ms < it.end_ms
    }));
    let distance = |it: &&PlannedFault| it.start_ms.abs_diff(waiting.start_ms);
    let least = causes.iter().map(distance).min();
    causes.retain(|it| Some(distance(it)) == least);
    causes
}

/// Lets a fault that waits for an error strike where that error was injected. It would otherwise
/// never come, and a failure that it alone causes would be blamed on the error.
fn in_place_of_error(waiting: &PlannedFault, all: &[PlannedFault]) -> Option<PlannedFault> {
    let own = waiting
        .when
        .as_ref()
        .filter(|it| it.event == Event::Error)?;
    let causes = causes_of_error(waiting, all);
    let cause = causes.iter().take(own.nth as usize).next_back()?;
    let any_write = Trigger {
        event: Event::any_write(),
        ..own.clone()
    };
    let cue = cause.when.clone().filter(|it| it.event != Event::Error);
    Some(PlannedFault {
        start_ms: waiting.start_ms.max(cause.start_ms),
        when: Some(Trigger {
            hold_ms: 0,
            for_ms: own.for_ms,
            ..cue.unwrap_or(any_write)
        }),
        ..waiting.clone()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::series::spec::RunSpec;

    /// The events that the faults wait for, once the disk faults that `is_removed` picks are gone.
    fn events(schedule: &str, is_removed: fn(&PlannedFault) -> bool) -> Vec<String> {
        let spec = RunSpec::parse(&["-t", "etcd", "-w", "set", "--schedule", schedule]).unwrap();
        let plan = spec.plan(1).unwrap();
        let errors = plan.faults.iter().filter(|it| it.fault.family() == "disk");
        let removals = Vec::from_iter(errors.filter(|it| is_removed(it)).map(|it| Removal {
            fault: it.id,
            leaves: None,
        }));
        let faults = without(plan, &removals).faults;
        let triggers = faults.into_iter().filter_map(|it| it.when);
        triggers.map(|it| it.event.to_string()).collect()
    }

    #[test]
    fn a_rerun_keeps_all_other_work() {
        let schedule = "strict-power:torn=7 at 1s for 100ms";
        let spec = RunSpec::parse(&["-t", "etcd", "-n", "1", "--schedule", schedule]).unwrap();
        let plan = spec.plan(1).unwrap();
        let rerun = |fault, leaves| without(plan.clone(), &[Removal { fault, leaves }]);
        let cut = plan.faults[0].id;
        let torn = rerun(cut, Some(crate::faults::effects::Milder::Power));
        assert_eq!(torn.faults[0].fault.action.to_string(), "power:torn=7");
        for (fault, skips_restarts) in [(cut, false), (Unplanned::SequelRestart.id(), true)] {
            let Plan { setting, ops, .. } = rerun(fault, None);
            assert!(setting.sequel && ops == plan.ops);
            assert_eq!(setting.skips_restarts, skips_restarts);
        }
    }

    #[test]
    fn a_crash_after_an_error_stays_when_the_error_is_removed() {
        let aimed = "kill on n1 at 1s when error hold 300ms for 1s; \
                     disk:errors on n1 at 1s when before sync:*.wal for 1s";
        assert_eq!(events(aimed, |_| true), ["before sync:*.wal"]);
        let timed = "kill on n1 at 1s when error for 1s; disk:errors on n1 at 2s for 1s; \
                     disk:full on n1 at 5s for 1s";
        assert_eq!(events(timed, |_| true), ["before write:*"]);
        assert_eq!(events(timed, |it| it.start_ms == 2000), ["error"]);
    }
}
