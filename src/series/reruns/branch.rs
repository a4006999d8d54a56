//! Makes a branch of a plan: the same plan until some time, and another future.

use rand::RngExt;

use crate::plan::Plan;
use crate::plan::schedule::PlannedFault;
use crate::plan::virtual_time::Reseed;
use crate::seed::Seed;

/// One branch in this many has no fault after its time. The first is such a one.
const CALM_EVERY: u64 = 3;
/// The longest time by which a later fault is put off.
const DELAY_MS_MAX: u64 = 500;

/// Branch `number` at `at_ms` of the load. It has a new kernel seed from then on. The faults in
/// place end sooner, and each later one is left out or put off. The calls stay, because they are
/// what shows a failure.
pub(super) fn branch(plan: &Plan, at_ms: u64, number: u64) -> Plan {
    let rng = &mut Seed(at_ms).stream("branch", number);
    let (is_calm, limit_ms) = (
        number.is_multiple_of(CALM_EVERY),
        plan.setting.time_limit_ms,
    );
    let mut plan = plan.clone();
    plan.faults.retain_mut(|planned: &mut PlannedFault| {
        // Without a `grow` fault, its node would be a member from the start.
        if planned.end_ms < at_ms
            || planned.is_at_start_up()
            || planned.fault.effects().adds_a_member()
        {
            return true;
        }
        if planned.start_ms < at_ms {
            planned.end_ms = if is_calm { at_ms } else { rng.random_range(at_ms..=planned.end_ms) };
            return true;
        }
        let delay_ms = rng.random_range(0..=DELAY_MS_MAX);
        planned.start_ms += delay_ms;
        planned.end_ms = (planned.end_ms + delay_ms).min(limit_ms.max(planned.end_ms));
        !is_calm && rng.random_bool(0.5) && planned.start_ms < planned.end_ms
    });
    let seed = rng.random();
    let reseeds = &mut plan.setting.virtual_time.get_or_insert_default().reseeds;
    reseeds.retain(|reseed| reseed.at_ms < at_ms);
    reseeds.push(Reseed { at_ms, seed });
    plan
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::tests::{draw, setting};
    use crate::series::reruns::again::until;

    #[test]
    fn a_branch_keeps_the_past_and_changes_the_future() {
        let mut plan = draw(setting()).unwrap();
        plan.setting.virtual_time = Some(Default::default());
        let edges = plan.faults.iter().flat_map(|it| [it.start_ms, it.end_ms]);
        for at_ms in edges.flat_map(|edge| [edge - 1, edge, edge + 1]) {
            let past = |plan: &Plan| {
                Vec::from_iter(plan.steps().into_iter().filter(|it| it.0 < at_ms * 1000))
            };
            let branches =
                [0, 1, 2, 3].map(|number| branch(&until(&plan, at_ms + 1), at_ms, number));
            for (number, branch) in branches.iter().enumerate() {
                assert_eq!(
                    (branch.opening(), past(branch)),
                    (plan.opening(), past(&plan))
                );
                assert!(!branches[..number].contains(branch));
            }
            assert!(branches[0].faults.iter().all(|it| it.end_ms <= at_ms));
        }
    }
}
