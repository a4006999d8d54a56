//! Extends the saved plan of a regression case whose run has shown too little.

use crate::plan::Plan;
use crate::plan::edit::vary;
use crate::series::judge::{Conditions, Lack};
use crate::series::spec::RunSpec;

/// At the second try, added calls begin this long before the faults. At the third, twice as long.
const LOAD_BEFORE_MS: u64 = 1000;
/// The most by which a plan is slowed down to give an election its time.
const STRETCH_MAX: u64 = 32;

/// Why a run is tried again.
pub(super) struct Shortfall {
    pub missing: Conditions,
    pub lack: Lack,
    pub tries_before: usize,
}

impl Shortfall {
    /// `None` if the plan is only repeated.
    pub fn made_up_for(&self, plan: &Plan, spec: &RunSpec) -> Option<Plan> {
        let before_ms = LOAD_BEFORE_MS << self.tries_before;
        match self.lack {
            _ if plan.setting.program.is_some() => None,
            _ if !self.missing.is_empty() => self.with_events(plan, spec, before_ms),
            // A fixed store may refuse the few calls of a shrunk plan, and leave nothing to check.
            Lack::Data | Lack::Calls => vary::with_added_load(vary::later(plan, before_ms)),
            // A fault that has had no effect first gets another chance with the plan's own calls.
            Lack::Fault if self.tries_before > 0 => vary::with_added_load(vary::stretched(plan, 4)),
            _ => None,
        }
    }

    /// Gives an election more time, and a compaction more writes before the faults.
    fn with_events(&self, plan: &Plan, spec: &RunSpec, before_ms: u64) -> Option<Plan> {
        let factor = 2_u32 << self.tries_before;
        let target = crate::targets::describe(&plan.setting.target).ok()?;
        let longest_ms = plan.faults.iter().map(|it| it.lasts_ms()).fold(1, u64::max);
        let wanted_ms = u64::from(self.missing.election) * spec.failover_ms(&target);
        let stretch = (wanted_ms << self.tries_before).div_ceil(longest_ms);
        let longer = vary::stretched(plan, stretch.clamp(factor.into(), STRETCH_MAX));
        let files = self.missing.files.as_ref();
        let busier = files.and_then(|_| vary::busier(vary::later(&longer, 2 * before_ms), factor));
        busier.and_then(vary::with_added_load).or(Some(longer))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::edit;
    use crate::plan::origin::{AssignedClient, Origin};
    use crate::topology::node::NodeId;

    #[test]
    fn a_plan_gets_what_its_run_has_lacked() {
        let options = [
            "-w",
            "set",
            "--rate=10",
            "--schedule=kill:n1 at 0s for 100ms",
        ];
        let spec = RunSpec::parse(&options).unwrap();
        let shrunk = edit::with_ops(&spec.plan(1).unwrap(), &[]);
        let extended = |missing: &str, lack| {
            let missing = toml::from_str(missing).unwrap();
            let plan = Shortfall {
                missing,
                lack,
                tries_before: 0,
            }
            .made_up_for(&shrunk, &spec)?;
            Some((
                plan.ops.len(),
                plan.faults[0].start_ms..plan.faults[0].end_ms,
            ))
        };
        assert_eq!(extended("", Lack::Overload), None);
        assert_eq!(extended("", Lack::Fault), None);
        assert_eq!(extended("", Lack::Data), Some((11, 1000..1100)));
        assert_eq!(extended("election = true", Lack::Fault), Some((0, 0..1500)));
        assert_eq!(
            extended("files = ['a']", Lack::Fault),
            Some((44, 2000..2200))
        );
    }

    #[test]
    fn an_added_load_keeps_the_calls_of_the_plan_and_repeats_no_value() {
        for (clients, missing) in [(1, ""), (4, ""), (4, "files = ['a']")] {
            let schedule = "--schedule=kill:n1 at 0s for 100ms";
            let options = ["-wset", "--rate=50", schedule, &format!("-c{clients}")];
            let spec = RunSpec::parse(&options).unwrap();
            let whole = spec.plan(1).unwrap();
            let mut add = whole.ops.iter().find(|it| !it.call.is_read()).cloned();
            let by = AssignedClient {
                client: 1,
                node: NodeId(2),
            };
            add.iter_mut().for_each(|it| it.by = Some(by));
            let mut shrunk = edit::with_ops(&whole, add.as_slice());
            shrunk.setting.origin = Some(Origin {
                leader: None,
                calls: 20,
            });
            let shortfall = Shortfall {
                missing: toml::from_str(missing).unwrap(),
                lack: Lack::Data,
                tries_before: 0,
            };
            let plan = shortfall.made_up_for(&shrunk, &spec).unwrap();
            let own = plan.ops.iter().filter(|it| it.call == shrunk.ops[0].call);
            let own = Vec::from_iter(own.map(|it| (it.by, it.at_us / 1000)));
            assert_eq!(own.len(), 1);
            assert_eq!(own[0].0, Some(by));
            assert_eq!(plan.ops.iter().all(|it| it.by == Some(by)), clients == 1);
            assert!(own[0].1 >= plan.faults[0].start_ms);
            assert!(plan.ops.is_sorted_by_key(|it| it.at_us));
            let added = plan.ops.len() as u64 - 1;
            assert_eq!(plan.setting.origin.unwrap().calls, 20 + added);
        }
    }
}
