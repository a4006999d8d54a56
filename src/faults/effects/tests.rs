//! Holds the declared effects against the actions, and has a family that only tests know.

use std::cell::Cell;
use std::fmt;
use std::sync::Arc;

use faultbench_checkers::history::events::LOCAL_FAULTS;

use super::*;
use crate::faults::evidence::Injection;
use crate::faults::in_place::{self, InPlace};
use crate::faults::request::Request;
use crate::faults::selector::SelectedNodes;
use crate::faults::testbed::Testbed;
use crate::faults::{Action, Mode, Outage, Scope, Strength, custom, declarations};
use crate::seed::Seed;
use crate::topology::Topology;

thread_local! {
    /// Stands for one more line in the list of families.
    pub static ADDED: Cell<Option<&'static Declaration>> = const { Cell::new(None) };
}

pub const REBOOT: Declaration = Declaration::new(
    &Family {
        name: "reboot",
        about: "reset the machine",
        strikes: Scope::Nodes,
        modes: &[Mode {
            name: "hard",
            about: "without a shutdown",
            is_usual: true,
            strength: Strength::Only(|| Arc::new(Reboot)),
        }],
        bearable: false,
        usual: &["one"],
    },
    &[(
        "hard",
        Effects {
            process: Process::Killed,
            restart: Some(StartMode::Usual),
            data: Data::Unsynced,
            members: Members::Unchanged,
            links: Links::Intact,
            includes: &[Milder::Kill],
            device: Some(Device::Disk),
            follow_up: None,
        },
    )],
);

#[derive(Debug)]
struct Reboot;

impl fmt::Display for Reboot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("reboot:hard")
    }
}

impl Action for Reboot {
    fn family(&self) -> &'static Family {
        REBOOT.family
    }

    fn inject(&self, testbed: &Arc<dyn Testbed>, selected: &SelectedNodes) -> Injection {
        Milder::Power.action().inject(testbed, selected)
    }
}

fn actions() -> Vec<Arc<dyn Action>> {
    let nodes = &Topology::of(3);
    let draw = |request: Request| {
        let members = in_place::Members {
            nodes,
            leaderless: false,
        };
        let mut faults = request.faults(members, Seed(1).stream("fault", 0)).unwrap();
        faults(&InPlace::nothing(nodes)).unwrap().action
    };
    let requests = declarations().flat_map(|it| {
        let modes = it.family.modes.iter();
        modes.map(|mode| Request::of(it.family).in_mode(mode))
    });
    requests.map(draw).collect()
}

#[test]
fn the_effects_agree_with_the_actions() {
    for action in actions() {
        let effects = action.effects();
        let may_end = !matches!(effects.process, Process::Runs | Process::Paused);
        assert_eq!(Effects::named(&format!("{action} n1")), effects, "{action}");
        assert_eq!(effects.restart.is_some(), may_end, "{action}");
        assert_eq!(
            effects.cuts_off(),
            action.outage() == Outage::Links,
            "{action}"
        );
        assert_eq!(
            effects.links != Links::Intact,
            action.family().strikes == Scope::Links,
            "{action}"
        );
        assert_eq!(
            effects.is_after_the_run(),
            action.crash_states().is_some(),
            "{action}"
        );
        assert_eq!(
            effects.is_request_fault(),
            action.on_request().is_some(),
            "{action}"
        );
        for (at, milder) in effects.includes.iter().enumerate() {
            let reduced = action.reduced_to(*milder);
            assert_eq!(
                reduced.effects().includes,
                &effects.includes[at + 1..],
                "{action}"
            );
        }
    }
}

#[test]
fn a_strength_can_have_effects_of_its_own() {
    let follow_up = |fault| Effects::named(fault).follow_up;
    assert_eq!(follow_up("disk:fail-once=eio"), Some(FollowUp::Restart));
    assert_eq!(
        follow_up("disk:fail-once=drop-pages"),
        Some(FollowUp::PowerCut)
    );
}

#[test]
fn a_fault_of_the_target_does_not_get_the_effects_of_its_namesake() {
    let own = Request::custom("crash-states", None, None).unwrap();
    assert_eq!(own.effects(), custom::EFFECTS);
    assert_eq!(Effects::named("crash-states n1"), custom::EFFECTS);
    assert!(Effects::named("crash-states=5 n1").is_crash());
}

/// The checkers cannot depend on this crate, so they have a list.
#[test]
fn the_faults_that_the_checkers_call_local_hold_no_request_back() {
    for name in LOCAL_FAULTS {
        let declared = declarations().find(|it| it.family.name == name).unwrap();
        for (_, effects) in declared.effects {
            assert!(
                effects.links == Links::Intact && effects.restart.is_some(),
                "{name}"
            );
        }
    }
}
