//! "Gone" needs evidence.

use super::*;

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
    let tally = &replayed(earlier(), lacking(Lack::Calls, 1, "kill"), 1, &others).known[0];
    assert_eq!((tally.runs, tally.shown), (3, 1));
}
