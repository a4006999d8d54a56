//! Makes a run longer or busier, because it has shown too little.

use crate::plan::edit::vary;
use crate::plan::{Plan, Setting};
use crate::series::judge::{Conditions, Lack};
use crate::series::spec::RunSpec;

/// A rerun has so many times the rate, the crash states or the rounds of faults.
pub(super) const FACTOR: u32 = 4;
/// At the second try, added calls begin this long before the faults. At the third, twice as long.
const LOAD_BEFORE_MS: u64 = 1000;
/// The most by which a plan is slowed down to give an election its time.
const STRETCH_MAX: u64 = 32;

/// Why a run is tried again.
pub(crate) struct Shortfall {
    pub missing: Conditions,
    pub lack: Lack,
    pub tries_before: usize,
}

/// A change of a saved plan that keeps its calls and faults.
#[derive(Clone, Copy)]
pub(crate) struct Stronger {
    /// Multiplies all times.
    pub stretch: u64,
    /// Adds a load at so many times the plan's rate; 0 adds none.
    pub load: u32,
    /// The added load begins this long before the plan.
    pub before_ms: u64,
}

impl Shortfall {
    pub fn first(lack: Lack) -> Shortfall {
        Shortfall {
            missing: Conditions::default(),
            lack,
            tries_before: 0,
        }
    }

    fn factor(&self) -> u32 {
        2 << self.tries_before
    }

    /// The options of the next try, if `spec` has made the first one with this `setting`. The rate
    /// stays if the user has chosen it.
    #[cfg(feature = "run")]
    pub fn options(&self, spec: &RunSpec, setting: &Setting, is_rate_chosen: bool) -> RunSpec {
        if self.lack == Lack::Calls && self.tries_before == 0 && !is_rate_chosen {
            return RunSpec {
                rate: Some(setting.rate_per_s.saturating_mul(FACTOR)),
                ..spec.clone()
            };
        }
        spec.extended(setting, self.factor())
    }

    /// The change for the next try of a saved plan; `None` if it is only repeated. The store needs
    /// `failover_ms` for an election.
    pub fn change(&self, plan: &Plan, failover_ms: u64) -> Option<Stronger> {
        let before_ms = LOAD_BEFORE_MS << self.tries_before;
        let (stretch, load, before_ms) = match self.lack {
            _ if plan.setting.program.is_some() => return None,
            // An election needs more time, and a compaction more writes before the faults.
            _ if !self.missing.is_empty() => {
                let longest_ms = plan.faults.iter().map(|it| it.lasts_ms()).fold(1, u64::max);
                let wanted_ms = u64::from(self.missing.election) * failover_ms;
                let stretch = (wanted_ms << self.tries_before).div_ceil(longest_ms);
                let stretch = stretch.clamp(self.factor().into(), STRETCH_MAX);
                let load = if self.missing.files.is_some() { self.factor() } else { 0 };
                (stretch, load, 2 * before_ms)
            }
            // A fixed store may refuse the few calls of a shrunk plan, and leave nothing to check.
            Lack::Data | Lack::Calls => (1, 1, before_ms),
            // A fault that has had no effect first gets another chance with the plan's own calls.
            // Then calls are added before it too, since a power cut needs a write to test.
            Lack::Fault if self.tries_before > 0 => (self.factor().into(), 1, LOAD_BEFORE_MS),
            _ => return None,
        };
        Some(Stronger {
            stretch,
            load,
            before_ms,
        })
    }
}

impl Stronger {
    /// A plan whose failure needs its very calls is only stretched.
    pub(super) fn applied_to(self, plan: &Plan) -> Plan {
        let longer = vary::stretched(plan, self.stretch);
        let busier = match self.load {
            0 => None,
            1 => Some(vary::later(&longer, self.before_ms)),
            factor => vary::busier(vary::later(&longer, self.before_ms), factor),
        };
        busier.and_then(vary::with_added_load).unwrap_or(longer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::edit;
    use crate::plan::origin::{AssignedClient, Origin};
    use crate::topology::node::NodeId;

    fn first_try(missing: &str, lack: Lack) -> Shortfall {
        Shortfall {
            missing: toml::from_str(missing).unwrap(),
            ..Shortfall::first(lack)
        }
    }

    #[test]
    fn too_few_calls_raise_the_rate_once_unless_the_user_has_chosen_it() {
        let spec = RunSpec::parse(&["--rate=10", "--time-limit=3s"]).unwrap();
        let mut shortfall = first_try("", Lack::Calls);
        for (tries_before, is_chosen, next) in [
            (0, false, (40, 3)),
            (0, true, (10, 6)),
            (1, false, (10, 12)),
        ] {
            shortfall.tries_before = tries_before;
            let spec = shortfall.options(&spec, &spec.outline(1).unwrap().setting, is_chosen);
            assert_eq!(
                (spec.rate.unwrap(), spec.time_limit.unwrap().as_secs()),
                next
            );
        }
    }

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
            let plan = first_try(missing, lack)
                .change(&shrunk, 1500)?
                .applied_to(&shrunk);
            Some((
                plan.ops.len(),
                plan.faults[0].start_ms..plan.faults[0].end_ms,
            ))
        };
        assert_eq!(extended("", Lack::Overload), None);
        assert_eq!(extended("", Lack::Fault), None);
        let last_try = Shortfall {
            tries_before: 1,
            ..Shortfall::first(Lack::Fault)
        };
        let last = last_try.change(&shrunk, 1500).unwrap().applied_to(&shrunk);
        assert!(last.ops[0].at_us < 1000 * last.faults[0].start_ms);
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
            let stronger = first_try(missing, Lack::Data).change(&shrunk, 1500);
            let plan = stronger.unwrap().applied_to(&shrunk);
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
