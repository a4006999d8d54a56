//! Findings, and the table that points to them.

use super::*;
use crate::verdict::symptom::Harm;

#[test]
fn a_finding_has_one_symptom_and_one_cause() {
    let all = [
        "kill !crash:a",
        "kill !crash:b",
        "kill !crash:a",
        "kill !lost",
        "pause !lost",
        "clock !lost",
    ];
    let judgement = judge(&runs(&all), &promising(&[]));
    assert_eq!(
        told(&judgement),
        "lost Counts kill; lost Counts pause; lost Counts clock; crash: a Counts kill; crash: b Counts kill"
    );
    assert_eq!(judgement.needs.len(), 5, "one contrast run for each");
    let open = judge(&runs(&["power !lost", "power !lost"]), &promising(&[]));
    assert_eq!((open.findings.len(), open.needs.len()), (1, 2));
}

#[test]
fn a_failed_start_is_listed_after_the_failures_of_a_store_that_served() {
    let all = [lacking(Lack::Start, 0, "!crash:a"), run("!crash:b")];
    assert_eq!(
        told(&judge(&all, &Policy::default())),
        "crash: b Counts -; crash: a Counts -"
    );
}

#[test]
fn wrong_data_does_not_hide_a_crash_that_always_came_with_it() {
    let all = runs(&["partition !stale !crash:a", "partition !stale !crash:a"]);
    let findings = judge(&all, &promising(&[])).findings;
    assert_eq!(
        Vec::from_iter(findings.iter().map(|own| own.implied_by)),
        [None, None]
    );
}

#[test]
fn a_frequent_anomaly_does_not_hide_a_rare_one() {
    let all = runs(&[
        "!lost !stale",
        "!lost !stale !G2-item",
        "!crash:a clock !duplicated",
    ]);
    let findings = judge(&all, &promising(&[])).findings;
    assert_eq!(
        Vec::from_iter(findings.iter().map(|it| (it.symptom.name(), it.implied_by))),
        [
            ("lost", None),
            ("G2-item", None),
            ("duplicated", None),
            ("crash", None),
            ("stale", Some(0))
        ]
    );
    let findings = judge(&runs(&["!stale !lost", "!lost"]), &promising(&[])).findings;
    assert_eq!(findings[0].best().run, 1);
}

#[test]
fn a_missing_sync_joins_the_ways_to_refuse_its_file() {
    let all = [
        ("!crash:a", "log"),
        ("!crash:b", "log"),
        ("!crash:a", "index"),
        ("!lost", "log"),
    ];
    let all = all.map(|(events, file)| flawed(unsynced(file), events));
    let findings = judge(&all, &Policy::default()).findings;
    let runs = |it: &Finding| Vec::from_iter(it.sightings.iter().map(|it| it.run));
    assert_eq!(
        Vec::from_iter(findings.iter().map(runs)),
        [vec![3], vec![0, 1], vec![2]]
    );
}

#[test]
fn a_row_says_how_much_has_passed() {
    let recording = Run {
        purpose: Purpose::Recording,
        ..run("clock")
    };
    let all = [
        run("kill kill power"),
        run("kill power clock?"),
        lacking(Lack::Calls, 1, "clock"),
        recording,
    ];
    let rows = judge(&all, &promising(&[])).rows;
    assert_eq!(
        ["kill", "power", "clock"]
            .map(|it| &rows[class(it)])
            .map(|it| (it.answer, it.faults, it.runs)),
        [
            (Answer::Holds, 3, 2),
            (Answer::BarelyTested, 2, 2),
            (Answer::NotTested, 0, 0)
        ]
    );
}

#[test]
fn a_row_fails_only_by_its_own_findings() {
    let all = [
        "kill !lost !stale",
        "power partition clock !lost !stale",
        "power clock",
        "disk:full !crash:a",
    ];
    let rows = judge(&runs(&all), &promising(&[])).rows;
    for (word, answer, findings) in [
        ("kill", Answer::Fails, &[0][..]),
        ("power", Answer::Hidden, &[0]),
        ("partition", Answer::Hidden, &[0]),
        ("clock", Answer::BarelyTested, &[]),
        ("disk:full", Answer::Open, &[1]),
        ("strict-power", Answer::NotTested, &[]),
    ] {
        let row = &rows[class(word)];
        assert_eq!(
            (row.answer, &row.findings[..]),
            (answer, findings),
            "{word}"
        );
    }
}

#[test]
fn differences_are_one_finding_until_shrinking_tells_them_apart() {
    let mut all = runs(&[
        "kill !changed-dump !differs-from-reference !crash:a",
        "kill !changed-dump",
    ]);
    let sizes = |all: &[Run]| {
        let findings = judge(all, &promising(&[])).findings;
        assert!(findings.iter().all(|it| it.implied_by.is_none()));
        Vec::from_iter(findings.iter().map(|it| it.sightings.len()))
    };
    assert_eq!(sizes(&all), [3, 1]);
    let bug = |name, number| Bug {
        symptom: symptom(name),
        number,
        harm: Harm::WrongData,
        shrunk_lines: Some(number),
    };
    all[0].bugs = vec![bug("changed-dump", 1), bug("differs-from-reference", 2)];
    all[1].bugs = vec![bug("changed-dump", 2)];
    assert_eq!(sizes(&all), [1, 2, 1]);
}

#[test]
fn a_shrunk_failure_keeps_its_cause_and_explains_only_its_own_bug() {
    let mut all = runs(&[
        "!changed-dump",
        "partition !changed-dump",
        "partition clock !changed-dump",
        "kill clock !changed-dump",
    ]);
    let bugs = [(0, Some(1)), (1, Some(1)), (1, None), (1, None)];
    for (run, (number, shrunk_lines)) in all.iter_mut().zip(bugs) {
        run.bugs.push(Bug {
            symptom: symptom("changed-dump"),
            number,
            harm: Harm::WrongData,
            shrunk_lines,
        });
    }
    let mut sightings = judge(&all, &promising(&[])).sightings;
    sightings.sort_by_key(|it| it.run);
    let causes = Vec::from_iter(sightings.iter().map(|it| it.word().unwrap_or("none")));
    assert_eq!(causes, ["none", "partition", "partition", "kill"]);
}

#[test]
fn bookkeeping_comes_after_lost_data_and_a_crash() {
    let mut all = runs(&["kill !changed-dump", "kill !crash:a", "kill !changed-dump"]);
    for (number, harm, shrunk_lines) in
        [(0, Harm::Bookkeeping, Some(1)), (2, Harm::WrongData, None)]
    {
        all[number].bugs.push(Bug {
            symptom: symptom("changed-dump"),
            number,
            harm,
            shrunk_lines,
        });
    }
    let findings = judge(&all, &promising(&[])).findings;
    assert_eq!(
        Vec::from_iter(findings.iter().map(|it| it.best().run)),
        [2, 1, 0]
    );
}

#[test]
fn a_fault_without_effect_is_not_the_cause() {
    let cause = |events| told(&judge(&runs(&[events]), &promising(&[])));
    assert_eq!(cause("partition clock !lost"), "lost Counts clock");
    assert_eq!(cause("partition clock? !lost"), "lost Counts partition");
    assert_eq!(cause("clock? !lost"), cause("!lost"));
}

#[test]
fn one_passing_rerun_does_not_confirm_a_cause() {
    let is_confirmed = |failed: &[&str]| {
        let mut all = runs(failed);
        let needs = judge(&all, &promising(&[])).needs;
        let Some(Need::Contrast { contrast, .. }) = needs.into_iter().next() else {
            panic!("no rerun was asked for");
        };
        all.push(Run {
            purpose: Purpose::Contrast(contrast),
            ..run("")
        });
        judge(&all, &promising(&[])).findings[0].has_confirmed_cause(&all)
    };
    assert!(!is_confirmed(&["clock !lost"]));
    assert!(is_confirmed(&["clock !lost", "clock !lost"]));
}
