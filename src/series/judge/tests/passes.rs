//! A pass needs evidence, and so does "gone".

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
    for (ok, exit) in [(100, Exit::Valid), (101, Exit::Coverage)] {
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
    assert_eq!(after(&["kill", "kill"]), Exit::Valid);
    assert_eq!(after(&["kill", "kill !lost"]), Exit::Safety);
}

fn earlier() -> EarlierFinding {
    EarlierFinding {
        symptom: symptom("lost"),
        flaw: None,
        classes: vec![class("kill")],
        word: Some("kill".to_owned()),
        faults: Some(run("partition kill@").facts.faults),
        was_gone: false,
        is_searched_anew: true,
        is_own: true,
    }
}

fn replayed(earlier: EarlierFinding, replay: Run, times: usize, others: &[&str]) -> Judgement {
    let replays = vec![
        Run {
            purpose: Purpose::Replay(0),
            ..replay
        };
        times
    ];
    let policy = Policy {
        earlier: vec![earlier],
        is_search: false,
        retries_max: 0,
        ..knowing(&[&["kill"], &["clock"]])
    };
    judge(&[replays, runs(others)].concat(), &policy)
}

#[test]
fn gone_needs_the_plan_with_its_faults_and_a_verdict() {
    let whole = "partition? kill@";
    for (replay, times, status, exit) in [
        (run(whole), 3, Status::Gone, Exit::Valid),
        (run(whole), 2, Status::NotReplayed, Exit::Coverage),
        (
            run("partition- kill@"),
            3,
            Status::NotReplayed,
            Exit::Coverage,
        ),
        (
            run("partition kill@?"),
            3,
            Status::NotReplayed,
            Exit::Coverage,
        ),
        (
            run("partition kill@- kill"),
            6,
            Status::NotReplayed,
            Exit::Valid,
        ),
        (
            lacking(Lack::Fault, 9, whole),
            6,
            Status::NotReplayed,
            Exit::Valid,
        ),
        (
            lacking(Lack::Calls, 0, whole),
            6,
            Status::NotReplayed,
            Exit::Coverage,
        ),
        (run("partition !lost"), 1, Status::StillThere, Exit::Safety),
    ] {
        let judgement = replayed(earlier(), replay.clone(), times, &[whole; 3]);
        assert_eq!(
            (judgement.earlier[0].status, judgement.exit()),
            (status, exit),
            "{replay:?}"
        );
        assert_eq!(
            [0, 1].map(|it| judgement.known[it].is_gone),
            [status == Status::Gone, false]
        );
        let needs_more = status == Status::NotReplayed && times < 6;
        assert_eq!(judgement.earlier[0].needs_replay, needs_more);
        assert_eq!(
            judgement.needs.contains(&Need::Replay {
                earlier: 0,
                tries_before: times
            }),
            needs_more
        );
    }
    let narrow = EarlierFinding {
        is_searched_anew: false,
        ..earlier()
    };
    assert_eq!(
        replayed(narrow, run("partition kill@-"), 6, &[]).exit(),
        Exit::Coverage
    );
    let again = replayed(
        EarlierFinding {
            was_gone: true,
            ..earlier()
        },
        run(whole),
        1,
        &[],
    );
    assert_eq!(again.earlier[0].status, Status::Gone);
    let elsewhere = replayed(
        EarlierFinding {
            is_own: false,
            ..earlier()
        },
        run(""),
        0,
        &[],
    );
    assert_eq!((elsewhere.exit(), elsewhere.needs.len()), (Exit::Valid, 0));
}

#[test]
fn an_older_memory_needs_a_fault_of_the_class() {
    for (word, events, is_gone) in [
        ("kill", "kill@", true),
        ("kill", "clock kill?", false),
        ("kill", "kill kill@-", false),
        ("load", "", true),
    ] {
        let old = EarlierFinding {
            classes: vec![class(word)],
            word: None,
            faults: None,
            ..earlier()
        };
        assert_eq!(
            replayed(old, run(events), 3, &[]).earlier[0].status == Status::Gone,
            is_gone,
            "{events}"
        );
    }
}

#[test]
fn only_the_same_symptom_and_cause_are_still_there() {
    for (events, is_same) in [
        ("kill !lost", true),
        ("kill !stale", false),
        ("pause !lost", false),
        ("!lost", false),
    ] {
        let recall = replayed(earlier(), run(""), 0, &[events]).earlier.remove(0);
        assert_eq!(
            (
                recall.status == Status::StillThere,
                recall.finding.is_some()
            ),
            (is_same, is_same),
            "{events}"
        );
    }
}

#[test]
fn a_replay_that_shows_another_flaw_or_symptom_has_not_shown_the_finding() {
    for (file, events, is_same) in [
        ("log", "kill !lost", true),
        ("log", "kill !stale", false),
        ("index", "kill !lost", false),
    ] {
        let earlier = EarlierFinding {
            flaw: Some(unsynced("log")),
            ..earlier()
        };
        let judgement = replayed(earlier, flawed(unsynced(file), events), 1, &[]);
        let status = judgement.earlier[0].status;
        assert_eq!(status == Status::StillThere, is_same, "{file}: {events}");
    }
}

#[test]
fn a_known_finding_is_counted_in_the_runs_with_its_faults_and_a_verdict() {
    let others = ["kill? !lost", "kill !stale", "kill", "kill- !lost"];
    let tally = replayed(earlier(), lacking(Lack::Calls, 1, "kill"), 1, &others).known[0];
    assert_eq!((tally.runs, tally.shown), (3, 1));
}
