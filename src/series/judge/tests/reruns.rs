//! A fault explains only the harm that it can do, and only after enough reruns.

use super::*;

fn gate(entries: &[&[&str]]) -> Policy<'static> {
    Policy {
        is_search: false,
        classes: Vec::new(),
        ..knowing(entries)
    }
}

/// Makes all reruns of a loss under a power cut. `fails` gets the number of a rerun among those of
/// its kind, from 1, and whether it has the cut.
fn with_all_reruns(policy: &Policy<'_>, fails: impl Fn(usize, bool) -> bool) -> Judgement {
    let mut all = runs(&["power !lost"]);
    loop {
        let judgement = judge(&all, policy);
        let next = judgement
            .needs
            .iter()
            .chain(&judgement.confirmations)
            .next();
        let (
            Some(Need::Contrast {
                contrast,
                tries_before,
                ..
            }),
            false,
        ) = (next, judgement.exit() == Exit::Safety)
        else {
            return judgement;
        };
        let has_cut = contrast.without.is_empty();
        let fault = if has_cut { "power" } else { "kill" };
        let failure = if fails(tries_before + 1, has_cut) { "!lost" } else { "" };
        all.push(Run {
            purpose: Purpose::Contrast(contrast.clone()),
            ..run(&format!("{fault} {failure}"))
        });
    }
}

#[test]
fn a_rarer_failure_gets_more_reruns() {
    let search = &promising(&[]);
    let gate = &gate(&[&["power"]]);
    for (policy, every, counts, is_confirmed, exit) in [
        (search, 1, [2, 0, 2], true, Exit::Valid),
        (gate, 1, [2, 0, 2], true, Exit::Valid),
        (search, 3, [2, 4, 18], true, Exit::Valid),
        (search, 7, [2, 12, 50], true, Exit::Valid),
        (search, 30, [0, 13, 50], false, Exit::Unknown),
        (gate, 30, [1, 29, 50], false, Exit::Unknown),
        (gate, 99, [0, 50, 50], false, Exit::Unknown),
    ] {
        let judgement = with_all_reruns(policy, |nth, has_cut| has_cut && nth % every == 0);
        let odds = judgement.findings[0].odds.unwrap();
        assert_eq!(
            [
                odds.failed_with_fault,
                odds.passed_with_fault,
                odds.passed_without_fault
            ],
            counts
        );
        assert_eq!(judgement.unconfirmed().count() == 0, is_confirmed);
        assert_eq!(judgement.exit(), exit, "{every}");
    }
}

#[test]
fn a_failure_that_is_as_frequent_without_the_fault_counts() {
    for every in [1, 2, 3, 5, 10, 20, 40] {
        for policy in [promising(&[]), gate(&[&["power"]])] {
            let judgement = with_all_reruns(&policy, |nth, _| nth % every == 0);
            assert_eq!(told(&judgement), "lost Counts kill", "{every}");
        }
    }
}

#[test]
fn a_fault_that_spares_the_data_explains_only_an_outage() {
    let mut policy = promising(&[]);
    let clock = class("clock");
    policy.classes[clock] = Class {
        spares_data: true,
        ..Class::default()
    };
    let exit =
        |policy: &Policy<'_>, events| contrasted(runs(&[events]), runs(&[""]), policy).exit();
    assert_eq!(exit(&policy, "clock !crash:a"), Exit::Valid);
    assert_eq!(exit(&policy, "clock !lost"), Exit::Safety);
    policy.classes[clock].allows_lost_writes = true;
    assert_eq!(exit(&policy, "clock !lost"), Exit::Unknown);
    assert_eq!(exit(&policy, "clock !thin-air-read"), Exit::Safety);
}

#[test]
fn a_rerun_that_could_not_have_shown_a_loss_does_not_explain_it() {
    let standing = |rerun| {
        let mut failed = run("power !lost");
        failed.facts.faults[0].tests = 10;
        contrasted(vec![failed], vec![rerun], &promising(&[])).standing_of(0)
    };
    let mut crashed = run("kill !crash:a");
    assert_eq!(standing(crashed.clone()), Some(Standing::Open));
    crashed.facts.was_checked = true;
    assert_eq!(standing(crashed), Some(Standing::Unpromised));
    let mut short = run("kill");
    short.facts.ran_out_of_time = true;
    assert_eq!(standing(short.clone()), Some(Standing::Open));
    short.facts.faults[0].tests = 5;
    assert_eq!(standing(short), Some(Standing::Unpromised));
}

#[test]
fn a_known_crash_passes_once_a_run_with_its_faults_has_read_the_data() {
    let known = Known::parse("[[known]]\nsymptoms = ['crash']\nfaults = []\nwhy = 'x'").unwrap();
    let crash = "kill !crash:a";
    for policy in [promising(&[]), gate(&[])] {
        let policy = Policy {
            known: &known.0,
            ..policy
        };
        let after = |reruns: &[&str]| contrasted(runs(&[crash, "clock"]), runs(reruns), &policy);
        assert_eq!(after(&[crash; 8]).gaps, [Gap::Unchecked]);
        assert_eq!(after(&[crash; 8]).needs, []);
        assert_eq!(after(&[crash, "kill"]).exit(), Exit::Valid);
    }
}

#[test]
fn an_entry_for_one_flaw_does_not_match_another() {
    let text = "[[known]]\nsymptoms = ['lost']\nfaults = []\nwhy = 'x'\nflaw = { kind = 'unsynced', files = 'log' }";
    let known = Known::parse(text).unwrap();
    let policy = Policy {
        known: &known.0,
        ..Policy::default()
    };
    for (file, exit) in [("log", Exit::Valid), ("index", Exit::Safety)] {
        assert_eq!(
            judge(&[flawed(unsynced(file), "power !lost")], &policy).exit(),
            exit
        );
    }
}

#[test]
fn a_known_loss_in_an_interrupted_run_passes_only_after_a_whole_run() {
    let known = Known::parse("[[known]]\nsymptoms = ['lost']\nfaults = []\nwhy = 'x'").unwrap();
    let mut interrupted = run("kill !lost");
    interrupted.facts.was_interrupted = true;
    let expecting = Policy {
        expected: named("lost"),
        ..gate(&[])
    };
    for policy in [promising(&[]), gate(&[]), expecting] {
        let policy = Policy {
            known: &known.0,
            ..policy
        };
        let after =
            |reruns| contrasted(vec![interrupted.clone(), run("clock")], reruns, &policy).exit();
        assert_eq!(after(Vec::new()), Exit::Coverage);
        assert_eq!(after(vec![run("kill !lost")]), Exit::Valid);
    }
}
