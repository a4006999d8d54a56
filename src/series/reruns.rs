//! The one way to run a plan again. Shrinking, `gate add`, gates, campaigns and `why` all use it.
//!
//! [`plan`] makes the plan of a rerun, `runner` runs such plans, and a [`Rate`] counts their
//! failures and says whether a plan fails reliably. `docs/reference/reruns.md` has the rules.

#[cfg(can_run)]
pub(crate) mod again;
#[cfg(can_run)]
mod branch;
#[cfg(can_run)]
mod contrast;
pub(crate) mod rate;
pub(crate) mod reliable;
#[cfg(can_run)]
pub(crate) mod runner;
pub(crate) mod stronger;

use super::judge::{Fault, Removal};
use crate::faults::trigger::Event;
use crate::plan::Plan;
use crate::plan::edit::vary;
pub(crate) use rate::Rate;
use stronger::Stronger;

/// How a rerun differs from the failed run.
pub(crate) enum Change<'a> {
    None,
    Without(&'a [Removal]),
    Stronger(Stronger),
    Aimed(&'a Aim),
    /// The same past until `at_ms` of the load, and then the future with this number.
    Branch {
        at_ms: u64,
        number: u64,
    },
}

/// The event that a fault is to wait for.
pub(crate) struct Aim {
    pub fault: u32,
    pub event: Event,
    pub nth: u32,
}

/// The plan that repeats a failed run with a change, or without one if the change does not apply.
/// `faults` say what the run's victims were. A plan that comes from a rerun knows that already.
#[cfg(can_run)]
pub(crate) fn plan(failed: Plan, faults: &[Fault], change: Change<'_>) -> Plan {
    let plan = again::aimed_like(failed, faults);
    match change {
        Change::None => plan,
        Change::Without(removals) => contrast::without(plan, removals),
        Change::Stronger(stronger) => stronger.applied_to(&plan),
        Change::Aimed(aim) => aimed(plan, aim),
        Change::Branch { at_ms, number } => branch::branch(&plan, at_ms, number),
    }
}

/// The later triggers on a file that is gone follow it to its new name. Of the faults without a
/// trigger, only a crash at the end of the plan can get one.
fn aimed(mut plan: Plan, aim: &Aim) -> Plan {
    plan.setting.asked.clear();
    let mut faults = plan.faults.iter_mut().skip_while(|it| it.id != aim.fault);
    let Some(trigger) = faults.next().and_then(|it| it.when.as_mut()) else {
        return vary::with_last_crash_at(&plan, aim.event.clone()).unwrap_or(plan);
    };
    trigger.nth = aim.nth;
    let old = std::mem::replace(&mut trigger.event, aim.event.clone());
    for later in faults.flat_map(|it| &mut it.when) {
        if let (Event::File(later), Event::File(old), Event::File(new)) =
            (&mut later.event, &old, &aim.event)
            && later.pattern == old.pattern
        {
            later.pattern.clone_from(&new.pattern);
        }
    }
    plan
}
