//! Tests that the rounds of each activity make valid plans.

use super::*;

#[test]
fn each_activity_gives_a_plan_with_a_trigger_for_every_crash() {
    check_activities(Space::of_built_in("etcd"), 2);
}

#[test]
fn each_activity_fits_the_users_time_limit() {
    for seconds in [1, 5] {
        let mut space = Space::of_built_in("etcd");
        space.given.time_limit = Some(std::time::Duration::from_secs(seconds));
        check_activities(space, 1);
    }
}

fn point(space: &Space, class: &str, fault: &str) -> CrashPoint {
    CrashPoint {
        earlier: 0,
        to: None,
        workload: None,
        alone: false,
        role: None,
        during: LOAD.to_owned(),
        event: "before write:./wal/*".parse().unwrap(),
        fault: fault.parse().unwrap(),
        on_leader: None,
        power: false,
        crashes: 0,
        failures: 0,
        misses: 0,
        class: space.classes.named(class),
        is_telling: true,
        drawn: 0,
        counts: BTreeMap::new(),
        activities: 1,
        is_plain: true,
    }
}

#[test]
fn an_error_is_followed_by_a_restart_and_damage_by_a_duty() {
    let space = Space::of_built_in("raft");
    let damage = CrashPoint {
        on_leader: Some(false),
        ..point(&space, "corrupt-file", "corrupt-file:cut-tail=./wal/*")
    };
    for (point, expected) in [
        (
            point(&space, "disk:fail-once", "disk:fail-once=eio"),
            ["disk", "kill"],
        ),
        (damage, ["corrupt-file", "pause"]),
    ] {
        let mut rounds = Rounds::new(&space, &Timing::default(), &point, "set", 3);
        let rng = &mut crate::seed::Seed(1).stream("campaign", 0);
        rounds.crashes.push(super::super::crash(&point, 60, rng));
        let plan = rounds.written().outline(&space, 1);
        assert!(plan.faults.iter().map(|it| it.fault.family()).eq(expected));
        assert!(point.is_at(&plan.faults[0], &plan.setting.topology()));
    }
}

fn check_activities(space: Space, rounds_min: usize) {
    let maintenance = space.target.maintenance.keys().map(String::as_str);
    for during in [START_UP, LOAD, "kill", "pause", "replace"]
        .into_iter()
        .chain(maintenance)
    {
        let point = CrashPoint {
            during: during.to_owned(),
            ..point(&space, "kill", "kill")
        };
        let mut rounds = Rounds::new(&space, &Timing::default(), &point, "set", 3);
        let crash = Crash {
            fault: Request::of(&KILL),
            event: "after sync:./wal/*".parse().unwrap(),
            to: None,
            is_rare: false,
            stretch: 1,
            nth: 2,
            hold_ms: 5,
            node: 255,
        };
        rounds.crashes = vec![crash; rounds.room()];
        let faults = rounds.written().outline(&space, 1).faults;
        let triggers = faults.iter().filter(|planned| planned.when.is_some());
        assert!(
            rounds.room() >= rounds_min && triggers.count() == rounds.room(),
            "{during}"
        );
    }
    assert!(
        super::super::tours::all(&space, Strategy::CrashPoints)[0]
            .outline(&space, 1)
            .watches_files()
    );
}
