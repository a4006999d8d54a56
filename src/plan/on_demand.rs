//! Plans a fault that is asked for while its run is in progress.

use std::time::Duration;

use super::schedule::{FOR_MS_MAX, PlannedFault};
use super::script::Entry;
use super::{Plan, Setting};
use crate::faults::Fault;
use crate::faults::in_place::{InPlace, Members};
use crate::faults::request::Request;
use crate::seed::Seed;

/// What decides how the words of a fault are read.
pub(crate) struct Asking<'a> {
    /// The run's own, which has decided the nodes' devices.
    pub plan: &'a Plan,
    /// The faults of the target file.
    pub custom: &'a [Request],
    pub active: &'a [Fault],
    pub id: u32,
}

impl Asking<'_> {
    /// Returns a plan that has only this fault. Its times count from the moment of the request.
    pub fn plan(&self, text: &str) -> Result<Plan, String> {
        let setting = Setting {
            program: None,
            ..self.plan.setting.clone()
        };
        let topology = setting.topology();
        let longest = Duration::from_millis(FOR_MS_MAX);
        let entry = Entry::parse_on_demand(text, self.custom, &topology, longest)?;
        let members = Members {
            nodes: &topology,
            leaderless: setting.leaderless,
        };
        let rng = Seed(setting.seed).stream("fault on demand", self.id.into());
        let mut draw = entry.request.faults(members, rng)?;
        let mut in_place = InPlace::nothing(&topology);
        for fault in self.active {
            in_place.put(fault.clone(), u64::MAX);
        }
        // It is for the caller to say whether its faults make sense together.
        let fault = draw(&in_place).or_else(|| draw(&InPlace::nothing(&topology)));
        let fault = fault.ok_or_else(|| format!("{} does not fit this cluster", entry.request))?;
        if fault.effects().is_after_the_run() || fault.effects().adds_a_member() {
            return Err(format!(
                "{} must be planned before a run; pass it in --schedule",
                fault.family()
            ));
        }
        let planned = PlannedFault {
            before: Default::default(),
            id: self.id,
            start_ms: 0,
            end_ms: entry.lasts.min(longest).as_millis() as u64,
            kind: Some(entry.request),
            fault,
            when: entry.when,
        };
        let plan = Plan {
            setting,
            faults: vec![planned.with_usual_trigger()],
            ops: Vec::new(),
        };
        plan.validate().map_err(|error| error.to_string())?;
        self.check_devices(&plan).map(|()| plan)
    }

    fn check_devices(&self, of_fault: &Plan) -> Result<(), String> {
        let needs = of_fault.needs();
        let has = self.plan.needs();
        let lacks_disk = needs.disks && !has.disks
            || needs.strict_names && !has.strict_names
            || needs.reads && !has.reads
            || needs.refusals && !has.refusals;
        let lacking = if lacks_disk {
            "a virtual disk that is made for it"
        } else if needs.clocks && !has.clocks {
            "a fake clock"
        } else if !of_fault.relayed().is_subset(&self.plan.relayed()) {
            "a relay on its links"
        } else {
            return Ok(());
        };
        let advice = match self.plan.setting.program {
            Some(_) => "remove --without",
            None => {
                "plan such a fault in --schedule, or run a program, as in `faultbench run -- bash -i`"
            }
        };
        Err(format!(
            "this fault needs {lacking}, which the nodes were started without; {advice}"
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::program::{Device, TestProgram};

    fn planned(text: &str, devices: &[Device]) -> Result<PlannedFault, String> {
        let mut plan = Plan::of_calls(crate::plan::tests::setting(), Vec::new()).unwrap();
        plan.setting.program = Some(TestProgram {
            argv: vec!["true".to_owned()],
            dir: "/".to_owned(),
            time_limit_ms: None,
            devices: devices.iter().copied().collect(),
        });
        let asking = Asking {
            plan: &plan,
            custom: &[],
            active: &[],
            id: 4,
        };
        asking.plan(text).map(|mut it| it.faults.remove(0))
    }

    #[test]
    fn a_fault_lasts_until_it_is_ended_unless_it_says_how_long() {
        assert_eq!(planned("kill on n2", &[]).unwrap().end_ms, FOR_MS_MAX);
        assert_eq!(planned("kill on n2 for 2s", &[]).unwrap().end_ms, 2_000);
        let armed = planned("power on n1 when sync:*.wal within 5s", &Device::ALL).unwrap();
        assert_eq!(
            (armed.end_ms, armed.when.unwrap().for_ms),
            (5_000, FOR_MS_MAX)
        );
    }

    #[test]
    fn what_cannot_be_done_is_refused_with_advice() {
        for (text, advice) in [
            ("power", "virtual disk"),
            ("kill when sync:*", "virtual disk"),
            ("clock:jump", "fake clock"),
            ("request:reset on n1>n2", "relay"),
            ("kill at 3s", "begins at once"),
            ("kill every 3s", "begins at once"),
            ("kill; pause", "one fault"),
            ("kill on n9", "n5"),
            ("crash-states", "--schedule"),
            ("earthquake", "earthquake"),
        ] {
            let problem = planned(text, &[]).unwrap_err();
            assert!(problem.contains(advice), "{text}: {problem}");
        }
        for text in [
            "strict-power",
            "clock:jump",
            "request:reset on clients>n2",
            "kill when read:*",
        ] {
            planned(text, &Device::ALL).unwrap();
        }
    }
}
