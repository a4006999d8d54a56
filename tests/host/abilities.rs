//! Compares the detected host features with the behaviour of a real run.

use std::path::Path;

use faultbench::host::abilities::{self, Abilities};
use faultbench::host::fabric::{Backend, Fabric, FabricChoice};

use crate::harness::{self, As, Scenario};
use crate::trials::{Outcome, Test, tests};

pub const TESTS: &[Test] = tests![
    agree_with_a_run => agree_with_a_run(As::Oneself),
    agree_with_a_plain_users_run => agree_with_a_run(As::PlainUser),
    probing_has_no_side_effects => harness::succeeds("probe-untouched", As::Oneself),
];

pub const SCENARIOS: &[Scenario] = &[
    ("probe", || {
        println!("{}", serde_json::to_string(&probe()).unwrap());
        0
    }),
    ("probe-untouched", untouched),
    ("enter-and-build", || {
        harness::enter();
        harness::built(Fabric::build(2, 0));
        0
    }),
];

fn probe() -> Abilities {
    abilities::probe(Path::new(".")).unwrap()
}

fn agree_with_a_run(who: As) -> Outcome {
    harness::needs(who)?;
    let probed = harness::scenario("probe", who).output().unwrap();
    assert!(probed.status.success(), "{}", harness::text(&probed));
    let abilities: Abilities = serde_json::from_slice(&probed.stdout).unwrap();
    let run = harness::scenario("enter-and-build", who).output().unwrap();
    let fabric = abilities.fabric.backend;
    assert_eq!(
        abilities.can_run() && fabric != Backend::Loopback,
        run.status.success(),
        "{abilities:?}\n{}",
        harness::text(&run)
    );
    let can = |name| {
        let mut abilities = abilities.abilities.iter();
        abilities.any(|ability| ability.name == name && !ability.state.is_no())
    };
    if fabric != Backend::Loopback {
        assert_eq!(fabric == Backend::Tun, can("tun-device"));
    }
    Ok(())
}

/// Probing must not change this process's namespaces or leave children behind.
fn untouched() -> i32 {
    let namespaces = || {
        ["net", "pid_for_children", "mnt", "user"]
            .map(|kind| std::fs::read_link(format!("/proc/self/ns/{kind}")).unwrap())
    };
    let before = namespaces();
    let abilities = probe();
    assert_eq!(namespaces(), before);
    assert!(crate::leftovers::children(std::process::id() as i32).is_empty());
    assert_eq!(abilities.fabric, FabricChoice::of_host());
    0
}
