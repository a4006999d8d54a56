//! A failure counts until evidence excuses it. An excused loss is `unknown` until further reruns
//! have confirmed its cause, as `reruns.rs` shows.

use super::*;

/// The first run has failed, and the others are its contrast runs.
#[track_caller]
fn expect(policy: &Policy<'_>, all: &[&str], exit: Exit, findings: &str) -> Judgement {
    let judgement = contrasted(runs(&all[..1]), runs(&all[1..]), policy);
    assert_eq!(
        (judgement.exit(), &*told(&judgement)),
        (exit, findings),
        "{all:?}"
    );
    judgement
}

/// What each needed contrast run leaves out.
fn removals(policy: &Policy<'_>, events: &str) -> Vec<String> {
    let needs = judge(&[run(events)], policy).needs.into_iter();
    let text = |it: &Removal| format!("{}{} ", it.fault, it.leaves.map_or("", Milder::word));
    let all = needs.filter_map(|it| match it {
        Need::Contrast { contrast, .. } => {
            Some(String::from_iter(contrast.without.iter().map(text)))
        }
        _ => None,
    });
    all.map(|it| it.trim().to_owned()).collect()
}

#[test]
fn a_caveat_on_answers_excuses_no_other_failure() {
    let mut policy = promising(&[]);
    policy.classes[class("kill")].allows_lost_writes = true;
    let policy = &policy;
    expect(
        policy,
        &["kill !lost", ""],
        Exit::Unknown,
        "lost Unpromised kill",
    );
    expect(
        policy,
        &["kill !lost", "!lost"],
        Exit::Safety,
        "lost Counts -",
    );
    expect(
        policy,
        &["partition !lost"],
        Exit::Safety,
        "lost Counts partition",
    );
    for (events, exit) in [
        ("kill !crash:a", Exit::Liveness),
        ("kill !nodes-disagree", Exit::Safety),
        ("kill !thin-air-read", Exit::Safety),
        ("kill !G1a", Exit::Safety),
    ] {
        assert_eq!(judge(&[run(events)], policy).exit(), exit, "{events}");
    }
}

#[test]
fn a_fault_excuses_only_what_came_after_it_and_not_without_it() {
    let policy = &promising(&[]);
    expect(policy, &["!lost power"], Exit::Safety, "lost Counts -");
    expect(
        policy,
        &["kill power- !lost"],
        Exit::Safety,
        "lost Counts kill",
    );
    expect(policy, &["power !lost"], Exit::Coverage, "lost Open power");
    expect(
        policy,
        &["power !lost", "kill !lost"],
        Exit::Safety,
        "lost Counts kill",
    );
    let excused = expect(
        policy,
        &["power !lost", "kill"],
        Exit::Unknown,
        "lost Unpromised power",
    );
    assert_eq!(excused.needs, []);
    assert_eq!(
        [0, 1].map(|it| excused.standing_of(it)),
        [Some(Standing::Unpromised), None]
    );
    let chain = ["power disk:full !lost", "power !lost", "kill"];
    expect(policy, &chain[..2], Exit::Coverage, "lost Open power");
    let excused = expect(policy, &chain, Exit::Unknown, "lost Unpromised power");
    assert!(
        excused
            .sightings
            .iter()
            .all(|it| it.is_confirmed && it.needs.is_empty())
    );
    assert_eq!(excused.findings[0].best().run, 1);
}

#[test]
fn each_symptom_needs_its_own_excuse() {
    let both = "crash: a Counts kill; lost Open power";
    expect(
        &promising(&[]),
        &["power !lost !crash:a", "kill !crash:a"],
        Exit::Liveness,
        both,
    );
    expect(
        &knowing(&[&[]]),
        &["kill !lost !stale"],
        Exit::Safety,
        "stale Counts kill; lost Known(0) -",
    );
    let policy = &Policy {
        expected: named("G1c-realtime"),
        ..Policy::default()
    };
    expect(policy, &["!G1c-realtime"], Exit::Valid, "G1c Expected -");
    expect(policy, &["!G1c"], Exit::Safety, "G1c Counts -");
    expect(
        policy,
        &["!G1c-realtime !crash:a"],
        Exit::Liveness,
        "crash: a Counts -; G1c Expected -",
    );
    assert_eq!(
        judge(&runs(&["!G1c", "!G1c-realtime"]), policy).standing_of(1),
        Some(Standing::Expected)
    );
}

#[test]
fn a_contrast_run_keeps_the_milder_fault_in_a_harsh_one() {
    let events = "strict-power clock power kill !lost strict-power-";
    assert_eq!(removals(&promising(&[]), events), ["1power 5power"]);
    assert_eq!(
        removals(&knowing(&[&["strict-power"]]), events),
        ["1power 5power"]
    );
    assert_eq!(
        removals(&knowing(&[&["power"]]), events),
        ["1kill 3kill 5kill"]
    );
    assert_eq!(
        removals(&knowing(&[&["kill", "clock"]]), events),
        ["1 3 4 5", "2"]
    );
    assert_eq!(
        removals(&promising(&[]), "kill pause partition !lost"),
        ["1"]
    );
}

#[test]
fn a_known_finding_needs_each_of_its_faults() {
    let policy = &knowing(&[&["kill", "clock"]]);
    let failed = "kill clock !lost";
    expect(
        policy,
        &["kill !lost clock"],
        Exit::Safety,
        "lost Counts kill",
    );
    expect(
        policy,
        &[failed, "kill- clock"],
        Exit::Coverage,
        "lost Open clock",
    );
    expect(
        policy,
        &[failed, "kill- clock", "kill"],
        Exit::Unknown,
        "lost Known(0) clock",
    );
    expect(
        policy,
        &[failed, "kill- clock !lost"],
        Exit::Safety,
        "lost Counts clock",
    );
    let elsewhere = [failed, "kill- clock disk:full !lost"];
    expect(
        policy,
        &elsewhere,
        Exit::Coverage,
        "lost Open clock; lost Open disk:full",
    );
    let policy = &knowing(&[&["kill", "clock"], &["kill"]]);
    expect(
        policy,
        &[failed, "kill- clock"],
        Exit::Unknown,
        "lost Known(1) kill",
    );
}

#[test]
fn a_known_finding_does_not_silence_its_regression_case() {
    for (guard, exit) in [
        (Guard::Any, Exit::Safety),
        (Guard::Only(named("lost")), Exit::Safety),
        (Guard::Only(named("crash")), Exit::Valid),
    ] {
        let policy = Policy {
            guard: Some(guard),
            ..knowing(&[&[]])
        };
        assert_eq!(judge(&[run("kill !lost")], &policy).exit(), exit);
    }
}

#[test]
fn a_contrast_run_needs_the_other_faults_and_enough_calls() {
    let all = "clock kill@ kill";
    for (result, tries, is_excused) in [
        (run(all), 1, true),
        (run("clock- kill@ kill clock?"), 1, true),
        (run("clock- kill@ kill"), 2, false),
        (run("clock kill@- kill"), 2, false),
        (run("clock kill@ kill-"), 2, false),
        (run("clock kill@- kill"), 3, true),
        (lacking(Lack::Calls, 50, all), 1, true),
        (lacking(Lack::Calls, 49, all), 5, false),
        (lacking(Lack::Overload, 100, all), 5, false),
    ] {
        let judgement = contrasted(
            runs(&["clock kill@ power !lost"]),
            vec![result.clone(); tries],
            &promising(&[]),
        );
        assert_eq!(judgement.exit() == Exit::Unknown, is_excused, "{result:?}");
        assert_eq!(
            judgement.needs.is_empty(),
            is_excused || tries == 5,
            "{result:?}"
        );
    }
    let chain = [
        "clock power disk:full !lost",
        "clock- power !lost",
        "clock- kill",
    ];
    expect(
        &promising(&[]),
        &chain,
        Exit::Unknown,
        "lost Unpromised power",
    );
}

#[test]
fn a_promised_failed_sync_includes_the_power_cut_that_reveals_it() {
    let policy = &promising(&[FAILED_SYNC]);
    let failed = &*format!("power {FAILED_SYNC} !lost");
    let blamed = |standing| format!("lost {standing} {FAILED_SYNC}");
    expect(policy, &[failed, "power"], Exit::Coverage, &blamed("Open"));
    expect(
        policy,
        &[failed, "power", "power"],
        Exit::Safety,
        &blamed("Counts"),
    );
    expect(
        policy,
        &[failed, "power !lost"],
        Exit::Coverage,
        "lost Open power",
    );
    assert_eq!(
        told(&judge(&runs(&[failed, "power !lost"]), policy)),
        "lost Open power"
    );
    expect(
        policy,
        &[&format!("disk:full {failed}")],
        Exit::Coverage,
        "lost Open disk:full",
    );
    expect(
        &promising(&[FAILED_SYNC, "power"]),
        &[failed],
        Exit::Safety,
        &blamed("Counts"),
    );
    expect(
        &promising(&[]),
        &[failed, "power"],
        Exit::Unknown,
        &blamed("Unpromised"),
    );
}

#[test]
fn no_run_excuses_a_failure_that_counts() {
    let chain = ["strict-power !lost", "power !lost", "kill"];
    let both = "lost Counts strict-power; lost Unpromised power";
    let judgement = expect(&promising(&["strict-power"]), &chain, Exit::Safety, both);
    assert!(!judgement.findings[0].best().is_confirmed);
}

#[test]
fn a_failure_in_any_run_without_a_fault_clears_that_fault() {
    let policy = &promising(&[]);
    for (all, findings) in [
        (["power !lost", "kill !lost"], "lost Counts kill"),
        (["kill clock !lost", "kill !lost"], "lost Counts kill"),
        (["pause kill !lost", "pause !lost"], "lost Counts pause"),
        (
            ["power !lost", "kill !stale"],
            "stale Counts kill; lost Open power",
        ),
        (
            ["power !lost", "kill partition !lost"],
            "lost Counts kill; lost Open power",
        ),
    ] {
        let judgement = judge(&runs(&all), policy);
        assert_eq!(told(&judgement), findings);
        assert_eq!(judgement.findings[0].best().run, 1);
        assert!(!judgement.sightings[1].is_explained);
        assert_eq!(
            judgement.sightings[0].needs.is_empty(),
            judgement.findings.len() == 1
        );
    }
    for (symptom, findings) in [("lost", 2), ("crash:a", 1)] {
        let alone = Run {
            has_one_node: true,
            ..run(&format!("kill !{symptom}"))
        };
        assert_eq!(
            judge(&[run(&format!("power !{symptom}")), alone], policy)
                .findings
                .len(),
            findings
        );
    }
    expect(
        policy,
        &["kill clock !lost", "kill partition !lost"],
        Exit::Safety,
        "lost Counts kill",
    );
    let mut all = runs(&["kill clock !lost", "kill", "kill !lost"]);
    let without = vec![Removal {
        fault: 2,
        leaves: None,
    }];
    all[1].purpose = Purpose::Contrast(Contrast {
        of: all[0].key.clone(),
        without,
    });
    assert_eq!(
        told(&judge(&all, policy)),
        "lost Counts clock; lost Counts kill"
    );
}

#[test]
fn a_doubt_or_a_broken_harness_needs_an_excuse_too() {
    let with_passes = |run| [runs(&["kill", "kill"]), vec![run]].concat();
    let exit = |run, results| contrasted(with_passes(run), runs(results), &promising(&[])).exit();
    assert_eq!(exit(run("kill !doubt"), &[]), Exit::Unknown);
    assert_eq!(
        exit(lacking(Lack::Harness, 9, "!doubt"), &[]),
        Exit::Harness
    );
    assert_eq!(exit(run("power !doubt"), &["kill"]), Exit::Valid);
    assert_eq!(exit(run("power !doubt"), &["kill !doubt"]), Exit::Unknown);
}

#[test]
fn a_failed_start_counts_unless_the_store_never_accepts_its_choices() {
    let sized = |size: &str, run| Run {
        choices: vec![size.to_owned()],
        ..run
    };
    for (size, exit, retries) in [("3", Exit::Liveness, 0), ("1", Exit::Valid, 1)] {
        let all = [
            sized("3", run("kill")),
            run("kill"),
            sized(size, lacking(Lack::Start, 0, "!crash:a")),
        ];
        let judgement = judge(&all, &promising(&[]));
        assert_eq!((judgement.exit(), judgement.needs.len()), (exit, retries));
    }
}

#[test]
fn a_run_that_is_its_own_contrast_excuses_nothing() {
    let mut damaged = run("disk:full !lost");
    let without = vec![Removal {
        fault: 1,
        leaves: None,
    }];
    damaged.purpose = Purpose::Contrast(Contrast {
        of: damaged.key.clone(),
        without,
    });
    assert_ne!(judge(&[damaged], &promising(&[])).exit(), Exit::Valid);
}

#[test]
fn a_known_kill_is_the_cause_under_a_power_cut_too() {
    let judgement = contrasted(
        runs(&["power !lost", "kill !lost"]),
        runs(&["", ""]),
        &knowing(&[&["kill"]]),
    );
    assert_eq!(told(&judgement), "lost Known(0) kill");
    assert!(!judgement.sightings[1].is_explained);
}

#[test]
fn a_fault_after_a_failure_does_not_take_the_blame_in_a_contrast_run() {
    let all = ["kill !lost clock", "kill- clock !lost"];
    let both = "lost Counts kill; lost Counts clock";
    expect(&promising(&[]), &all, Exit::Safety, both);
}

#[test]
fn only_a_failure_with_the_same_flaw_shows_that_a_fault_is_not_needed() {
    for (file, exit) in [("log", Exit::Coverage), ("index", Exit::Valid)] {
        let failed = vec![flawed(unsynced("log"), "strict-power !lost")];
        let results = vec![flawed(unsynced(file), "power !lost")];
        let judgement = contrasted(failed, results, &promising(&[]));
        assert_eq!(judgement.sightings[0].exit(), exit, "{file}");
    }
}

#[test]
fn a_loss_under_kills_does_not_explain_one_that_needs_a_power_cut() {
    for (flaw, findings) in [
        (unsynced("log"), "lost Counts kill; lost Open power"),
        (Flaw::Kill, "lost Counts kill"),
    ] {
        let all = [flawed(flaw, "power !lost"), run("kill !lost")];
        assert_eq!(told(&judge(&all, &promising(&[]))), findings);
    }
}
