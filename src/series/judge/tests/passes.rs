//! A pass needs evidence.

use super::*;

#[test]
fn a_search_needs_a_verdict_of_most_runs_and_a_gate_of_each() {
    let busy = |events| lacking(Lack::Overload, 9, events);
    let recording = |run| Run {
        purpose: Purpose::Recording,
        ..run
    };
    for (all, of_search, of_gate) in [
        (vec![run("")], Exit::Coverage, Exit::Valid),
        (vec![recording(run("kill"))], Exit::Coverage, Exit::Valid),
        (
            vec![run("kill"), recording(busy(""))],
            Exit::Valid,
            Exit::Valid,
        ),
        (
            vec![run("kill"), busy("kill power-")],
            Exit::Unknown,
            Exit::Unknown,
        ),
        (
            vec![run("kill"), busy("power?")],
            Exit::Valid,
            Exit::Unknown,
        ),
        (
            vec![run("kill"), run(""), busy("")],
            Exit::Valid,
            Exit::Unknown,
        ),
        (
            vec![run(""), run(""), busy("kill")],
            Exit::Coverage,
            Exit::Unknown,
        ),
    ] {
        assert_eq!(judge(&all, &promising(&[])).exit(), of_search, "{all:?}");
        assert_eq!(judge(&all, &Policy::default()).exit(), of_gate, "{all:?}");
    }
    let stopped = Policy {
        is_incomplete: true,
        ..Policy::default()
    };
    assert_eq!(judge(&[run("kill")], &stopped).gaps, [Gap::Incomplete]);
}

#[test]
fn a_retry_repairs_bad_luck_and_never_a_failure() {
    let policy = &Policy {
        retries_max: 1,
        ..Policy::default()
    };
    let twice = |first: Run, second| {
        let second = Run {
            attempt: first.attempt.clone(),
            tries_before: 1,
            ..second
        };
        let judgement = judge(&[second, first], policy);
        assert_eq!(judgement.needs, []);
        judgement.exit()
    };
    let thin = || lacking(Lack::Calls, 1, "");
    assert_eq!(
        judge(&[thin()], policy).needs,
        [Need::Retry {
            run: 0,
            lack: Lack::Calls
        }]
    );
    assert_eq!(twice(thin(), run("")), Exit::Valid);
    assert_eq!(twice(thin(), thin()), Exit::Coverage);
    assert_eq!(twice(run("!doubt"), run("")), Exit::Unknown);
    assert_eq!(
        twice(lacking(Lack::Start, 0, "!crash:a"), run("")),
        Exit::Liveness
    );
}

#[test]
fn an_excused_violation_leaves_a_starved_run_without_a_verdict() {
    let policy = &Policy {
        expected: named("lost"),
        retries_max: 1,
        ..Policy::default()
    };
    let starved = |events| judge(&[lacking(Lack::Overload, 99, events)], policy);
    let retry = Need::Retry {
        run: 0,
        lack: Lack::Overload,
    };
    assert_eq!(starved("!lost").exit(), Exit::Unknown);
    assert_eq!(starved("!lost").needs, [retry]);
    assert_eq!(starved("!lost !stale").exit(), Exit::Safety);
    assert_eq!(starved("!lost !stale").needs, []);
}

#[test]
fn a_search_needs_its_required_faults() {
    let policy = Policy {
        required: vec!["kill", "partition"],
        ..promising(&["power"])
    };
    for (events, exit) in [
        ("kill partition", Exit::Valid),
        ("power partition", Exit::Valid),
        ("pause partition", Exit::Coverage),
        ("kill partition?", Exit::Coverage),
        ("kill- partition", Exit::Coverage),
    ] {
        assert_eq!(judge(&[run(events)], &policy).exit(), exit, "{events}");
    }
}

#[test]
fn a_named_promise_needs_a_test() {
    let named = vec![vec![class("power"), class("clock")]];
    let policy = Policy {
        named,
        ..promising(&["power"])
    };
    assert_eq!(judge(&[run("kill power?")], &policy).exit(), Exit::Coverage);
    assert_eq!(judge(&[run("power")], &policy).exit(), Exit::Valid);
    for (all, is_tested) in [
        (&["kill !crash:a", "power !crash:a"][..], false),
        (&["kill !crash:a", "power !crash:a", "power"], true),
        (&["kill !lost", "power !lost"], true),
        (&["power !crash:a"], true),
    ] {
        assert_eq!(
            judge(&runs(all), &policy).gaps.is_empty(),
            is_tested,
            "{all:?}"
        );
    }
}

#[test]
fn a_known_finding_does_not_switch_the_minimum_off() {
    for (ok, exit) in [(100, Exit::Unknown), (101, Exit::Coverage)] {
        let policy = Policy {
            minimum: Minimum {
                ok,
                faults: 1,
                ..Minimum::default()
            },
            ..knowing(&[&["kill"]])
        };
        assert_eq!(
            contrasted(runs(&["kill !lost"]), runs(&[""]), &policy).exit(),
            exit
        );
    }
}

#[test]
fn a_regression_case_is_never_green_by_default() {
    let policy = &Policy {
        guard: Some(Guard::Any),
        ..Policy::default()
    };
    let aim = |run| Run {
        purpose: Purpose::Aim,
        ..run
    };
    let missed = || lacking(Lack::Fault, 9, "kill@-");
    for (all, exit, needs_aims) in [
        (vec![run("kill clock-")], Exit::Valid, false),
        (
            vec![lacking(Lack::Fault, 9, "power?")],
            Exit::Coverage,
            false,
        ),
        (
            vec![lacking(Lack::Calls, 9, "kill@")],
            Exit::Coverage,
            false,
        ),
        (vec![run("kill@")], Exit::Valid, true),
        (vec![run("kill@"), aim(missed())], Exit::Valid, false),
        (
            vec![run("kill@"), aim(run("kill@ !lost"))],
            Exit::Safety,
            false,
        ),
        (vec![run("clock kill@-")], Exit::Coverage, true),
        (vec![missed()], Exit::Coverage, true),
        (
            vec![missed(), aim(run("clock kill@-"))],
            Exit::Coverage,
            false,
        ),
        (
            vec![missed(), aim(lacking(Lack::Calls, 9, "kill@"))],
            Exit::Coverage,
            false,
        ),
        (vec![missed(), aim(run("kill@"))], Exit::Valid, false),
    ] {
        let judgement = judge(&all, policy);
        assert_eq!(judgement.exit(), exit, "{all:?}");
        assert_eq!(
            judgement.needs.contains(&Need::Aims { run: 0 }),
            needs_aims,
            "{all:?}"
        );
    }
    assert_eq!(judge(&[run("kill@")], &Policy::default()).needs, []);
}

#[test]
fn only_a_case_for_a_crash_passes_without_data() {
    let empty = || lacking(Lack::Data, 1, "kill@");
    let aimed = [
        lacking(Lack::Fault, 1, "kill@-"),
        Run {
            purpose: Purpose::Aim,
            ..empty()
        },
    ];
    for (guard, expected) in [
        (None, [false, false]),
        (Some(Guard::Only(named("lost"))), [false, false]),
        (Some(Guard::Only(named("crash"))), [true, true]),
        (Some(Guard::Any), [false, true]),
    ] {
        let policy = Policy {
            guard,
            ..Policy::default()
        };
        assert_eq!(
            [&[empty()][..], &aimed].map(|it| judge(it, &policy).exit() == Exit::Valid),
            expected
        );
    }
}

#[test]
fn a_known_finding_does_not_stand_in_for_the_fault_of_a_case() {
    let policy = Policy {
        is_search: false,
        ..knowing(&[&[]])
    };
    assert_eq!(
        judge(&[lacking(Lack::Start, 0, "!lost")], &policy).exit(),
        Exit::Coverage
    );
    for (events, tries_before, exit, retries) in [
        ("!lost power- power", 0, Exit::Valid, 0),
        ("!lost power-", 0, Exit::Coverage, 1),
        ("!lost power-", 1, Exit::Coverage, 0),
        ("!lost !stale power-", 0, Exit::Safety, 0),
    ] {
        let judgement = judge(
            &[Run {
                tries_before,
                ..run(events)
            }],
            &policy,
        );
        assert_eq!(
            (judgement.exit(), judgement.needs.len()),
            (exit, retries),
            "{events}"
        );
    }
}

#[test]
fn a_known_crash_leaves_a_case_unchecked() {
    let known = "[[known]]\nsymptoms = ['crash', 'stale']\nfaults = []\nwhy = 'x'";
    let known = Known::parse(known).unwrap();
    for (guard, events, was_checked, expected) in [
        (Some("lost"), "kill !crash:x", false, Exit::Coverage),
        (Some("lost"), "kill !crash:x", true, Exit::Valid),
        (Some("lost"), "kill !stale", false, Exit::Valid),
        (None, "kill !crash:x", false, Exit::Coverage),
    ] {
        let policy = Policy {
            known: &known.0,
            guard: guard.map(|it| Guard::Only(named(it))),
            ..Policy::default()
        };
        let mut run = run(events);
        run.facts.was_checked = was_checked;
        assert_eq!(
            judge(&[run], &policy).exit(),
            expected,
            "{guard:?} {events}"
        );
    }
}

#[test]
fn a_regression_case_passes_if_the_node_refuses_its_damaged_files() {
    let refused = [lacking(Lack::Refusal, 1, "kill")];
    let mut policy = Policy::default();
    assert_eq!(judge(&refused, &policy).exit(), Exit::Coverage);
    policy.guard = Some(Guard::Only(named("lost")));
    assert_eq!(judge(&refused, &policy).exit(), Exit::Valid);
}

#[test]
fn a_gate_needs_two_contrast_runs() {
    let policy = Policy {
        is_search: false,
        ..knowing(&[&["power"]])
    };
    let after = |contrasts| contrasted(runs(&["power !lost"]), runs(contrasts), &policy).exit();
    assert_eq!(after(&["kill"]), Exit::Coverage);
    assert_eq!(after(&["kill", "kill"]), Exit::Unknown);
    assert_eq!(after(&["kill", "kill !lost"]), Exit::Safety);
}

#[test]
fn a_search_counts_its_tries_of_a_fault_without_effect_once() {
    for (lack, events, exit) in [
        (Lack::Fault, "clock?", Exit::Valid),
        (Lack::Fault, "clock", Exit::Coverage),
        (Lack::Calls, "clock?", Exit::Coverage),
    ] {
        let mut all = runs(&["kill", "partition"]);
        all.extend((0..3).map(|_| lacking(lack, 100, events)));
        assert_eq!(judge(&all, &promising(&[])).exit(), exit, "{events}");
    }
}
