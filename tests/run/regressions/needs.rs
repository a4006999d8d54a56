//! A replay or a regression case gets the victims, calls and events that its bug needs.

use std::fs;
use std::path::Path;

use serde_json::json;

use super::{VIOLATION, build, faultbench, project};
use crate::assertions::expect;
use crate::lab::{Ended, Lab};
use crate::real::lab;
use crate::trials::{Outcome, Test, skip, tests};

pub const TESTS: &[Test] = tests![
    [slow]
    a_replay_hits_the_leader_whichever_node_that_is,
    a_case_is_extended_until_its_compaction_comes,
    a_program_that_has_lost_its_fault_is_not_covered,
    a_stored_case_keeps_its_needs_and_its_victims,
    the_time_limit_ends_a_run_that_measures_a_case,
    [nightly]
    a_trigger_that_no_longer_fits_is_aimed_again,
    a_rare_failure_is_made_frequent,
    a_kill_within_a_compaction_finds_a_faster_one,
    brief_kills_of_a_correct_store_are_valid,
    without_virtual_disks_a_case_says_what_it_cannot_check,
    an_extended_case_keeps_the_call_that_its_bug_needs,
    a_failed_start_takes_no_need_from_a_case,
];

/// Each restart makes the next node in the file `leaders` the leader. One that was killed while it
/// led reports a bug.
fn a_replay_hits_the_leader_whichever_node_that_is() -> Outcome {
    let lab = Lab::new()?;
    let node = "if test -e ran; then\n\
                grep -q \"^$2\" \"$1\" && test $(wc -w <\"$1\") = 1 && echo 'panic: it led'\n\
                sed -i 's/^n. //' \"$1\"\nfi\ntouch ran; echo started; exec sleep 1d";
    let target = "[role.db]\nnodes = 3\ncommand = ['sh', '{dir}/node.sh', '{dir}/leaders', 'n{n}']\n\
                  ready.log = 'started'\nleader = ['grep', '-q', '^n{n}', '{dir}/leaders']";
    fs::write(lab.path("node.sh"), node).unwrap();
    fs::write(lab.path("t.toml"), target).unwrap();
    let led_by = |nodes: &str| fs::write(lab.path("leaders"), nodes).unwrap();
    led_by("n1 n3");
    let schedule = "--schedule=kill:db-1 at 1s for 100ms; kill:db-3 at 4s for 100ms";
    expect(
        &lab.run(&["-t", "t.toml", "--rate=5", "--time-limit=4200ms", schedule]),
        3,
        "it led",
    );
    let issue = fs::read_to_string(lab.latest().join("issue.md")).unwrap();
    assert!(issue.contains("kill the leader, db-3"), "{issue}");
    led_by("n2 n1");
    let replay = faultbench(&lab, "replay latest --json");
    let victims = [0, 1].map(|at| replay.json()["faults"][at]["what"].clone());
    assert_eq!(replay.json()["setting"]["nemesis"], json!(["kill"]));
    assert_ne!(
        replay.json()["faults"][0]["kind"],
        replay.json()["faults"][1]["kind"],
        "one kill must not stand in for the other"
    );
    assert_eq!(victims, ["kill db-2", "kill db-1"], "{replay}");
    Ok(())
}

fn a_stored_case_keeps_its_needs_and_its_victims() -> Outcome {
    let lab = Lab::new()?;
    let (stored, home) = (
        concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/gates/needs"),
        lab.path("."),
    );
    crate::released::copy(Path::new(stored), &home, home.to_str().unwrap());
    let run = crate::released::run_of(&home, "raft-set");
    expect(
        &lab.faultbench(&["check", run.to_str().unwrap()]),
        1,
        "Lost",
    );
    expect(&faultbench(&lab, "gate merge store"), 1, "raft-lost");
    expect(&faultbench(&lab, "gate gate.toml"), 1, "Lost write");
    let cases = fs::read_to_string(lab.path("store/gate/gate/cases.json")).unwrap();
    assert!(cases.contains("kill x2"), "{cases}");
    let plan = fs::read_to_string(lab.latest().join("plan.json")).unwrap();
    assert!(plan.contains(r#""before":{"restarted":["#), "{plan}");
    Ok(())
}

fn one_kill(lab: &Lab) -> Ended {
    let schedule = "--schedule=kill at 700ms for 50ms";
    lab.run(&["-t", "a/s.toml", "--rate=100", "--time-limit=1s", schedule])
}

/// The plan would outlast the test's patience.
fn the_time_limit_ends_a_run_that_measures_a_case() -> Outcome {
    let lab = project(VIOLATION.broken)?;
    expect(&one_kill(&lab), 1, "lost");
    let plan = "plan a/s.toml --rate=1 --time-limit=1h --seed=1 --nemesis=kill";
    fs::write(
        lab.latest().join("smallest.json"),
        faultbench(&lab, plan).stdout,
    )
    .unwrap();
    let added = faultbench(&lab, "gate add --time-limit=2s");
    expect(&added, 2, "allow more time with --time-limit");
    assert!(!lab.path("gate.toml").exists());
    Ok(())
}

fn a_case_is_extended_until_its_compaction_comes() -> Outcome {
    crate::blame::with_disks()?;
    let bug = "SNAPSHOT.exists() and elements.clear()";
    let lab = project(bug)?;
    expect(&one_kill(&lab), 1, "lost");
    expect(
        &faultbench(&lab, "gate add --time-limit=20s"),
        0,
        "`./snapshot.new`",
    );
    let issue = fs::read_to_string(lab.latest().join("issue.md")).unwrap();
    assert!(
        issue.contains("Its regression case showed it in"),
        "{issue}"
    );
    for (adds, code, text) in [
        (200, 1, "it lacked a compaction"),
        (1 << 30, 4, "the bug had"),
    ] {
        build(&lab, "a", &format!("{bug}\nADDS_PER_SNAPSHOT = {adds}"));
        expect(&faultbench(&lab, "gate gate.toml --fail-fast"), code, text);
    }
    Ok(())
}

fn without_virtual_disks_a_case_says_what_it_cannot_check() -> Outcome {
    crate::blame::with_disks()?;
    let bug = "SNAPSHOT.exists() and elements.clear()";
    let lab = project(bug)?;
    let no_fuse = r#"unshare -m sh -ec 'mount --bind -o nodev /dev/fuse /dev/fuse; exec "$@"' sh"#;
    if lab.wrapped(no_fuse, &["--version"]).code != Some(0) {
        return skip("hiding /dev/fuse needs root");
    }
    expect(&one_kill(&lab), 1, "lost");
    let added = faultbench(&lab, "gate add --time-limit=20s");
    expect(&added, 0, "`./snapshot.new`");
    for (lines, code, text) in [
        (bug, 1, "Lost write"),
        ("", 0, "`needs.files` was not checked"),
    ] {
        build(&lab, "a", lines);
        expect(&lab.wrapped(no_fuse, &["gate", "gate.toml"]), code, text);
    }
    Ok(())
}

/// No drawn load has the element that this store loses.
fn an_extended_case_keeps_the_call_that_its_bug_needs() -> Outcome {
    const ELEMENT: u32 = 987_654;
    crate::blame::with_disks()?;
    let bug = format!("SNAPSHOT.exists() and elements.discard(b'{ELEMENT}')");
    let lab = project(&bug)?;
    let plan = "plan a/s.toml --rate=100 --time-limit=1s --seed=1 --schedule";
    let mut plan = Vec::from_iter(plan.split(' '));
    plan.push("kill at 700ms for 50ms");
    let mut plan = lab.faultbench(&plan).json();
    plan["ops"][0] = json!({ "at_us": 0, "f": "add", "element": ELEMENT });
    fs::write(lab.path("plan.json"), plan.to_string()).unwrap();
    expect(&faultbench(&lab, "replay plan.json"), 1, "lost");
    let added = faultbench(&lab, "gate add --time-limit=20s");
    expect(&added, 0, "`./snapshot.new`");
    build(&lab, "a", &format!("{bug}\nADDS_PER_SNAPSHOT = 200"));
    let gate = faultbench(&lab, "gate gate.toml");
    expect(&gate, 1, "it lacked a compaction");
    Ok(())
}

/// The store of every fifth run does not start, so some measured run has no kill.
fn a_failed_start_takes_no_need_from_a_case() -> Outcome {
    let lab = project(VIOLATION.broken)?;
    expect(&one_kill(&lab), 1, "lost");
    fs::copy(
        lab.latest().join("plan.json"),
        lab.latest().join("smallest.json"),
    )
    .unwrap();
    let fails = "if not LOG.exists():\n    \
                 with open(Path(__file__).with_name('runs'), 'a') as it:\n        \
                 it.write('.'); assert it.tell() % 5";
    build(&lab, "a", &format!("{}\n{fails}", VIOLATION.broken));
    let added = faultbench(&lab, "gate add --jobs=1 --time-limit=2m");
    expect(&added, 0, "the fault `kill`");
    assert!(fs::metadata(lab.path("a/runs")).unwrap().len() >= 5);
    Ok(())
}

fn a_program_that_has_lost_its_fault_is_not_covered() -> Outcome {
    let lab = project("")?;
    let test = |text: &str| fs::write(lab.path("test.sh"), text).unwrap();
    let kill = "faultbench fault start kill; faultbench fault end; faultbench fault wait";
    let twice = format!("{kill}; {kill}");
    test(&format!("{twice}; exit 1"));
    expect(
        &faultbench(&lab, "run a/s.toml -- sh test.sh"),
        1,
        "test program",
    );
    expect(
        &faultbench(&lab, "gate add --time-limit=20s"),
        0,
        "the fault `kill` 2 times",
    );
    for (text, code, said) in [
        (twice.as_str(), 0, "as expected"),
        (kill, 4, "the bug had the fault `kill` 2 times"),
    ] {
        test(text);
        expect(
            &faultbench(&lab, "gate gate.toml --fail-fast --jobs=3"),
            code,
            said,
        );
    }
    Ok(())
}

/// After the first run, a store must restart four times to show the bug.
fn a_rare_failure_is_made_frequent() -> Outcome {
    let lab = project(VIOLATION.broken)?;
    expect(&one_kill(&lab), 1, "lost");
    let counts = "with open('starts', 'a') as it: it.write('.')";
    build(
        &lab,
        "a",
        &format!("{counts}\nPath('starts').stat().st_size > 4 and elements.clear()"),
    );
    expect(
        &faultbench(&lab, "gate add"),
        0,
        "more frequent by repeated faults",
    );
    expect(
        &faultbench(&lab, "gate gate.toml"),
        1,
        "gate: 1 run, 1 unexpected result",
    );
    build(&lab, "a", "");
    expect(
        &faultbench(&lab, "gate gate.toml --jobs=3"),
        0,
        "all as expected",
    );
    Ok(())
}

fn a_kill_within_a_compaction_finds_a_faster_one() -> Outcome {
    crate::blame::with_disks()?;
    let bug = "flaw = 'early-truncate'";
    let slow = "import time\nPath.rename = lambda *paths: time.sleep(1) or os.rename(*paths)";
    let lab = project(&format!("{bug}\n{slow}"))?;
    expect(&one_kill(&lab), 1, "lost");
    expect(
        &faultbench(&lab, "gate add --time-limit=75s"),
        0,
        "Added the case",
    );
    for (lines, code, text) in [(bug, 1, "Lost write"), ("", 0, "all as expected")] {
        build(&lab, "a", lines);
        expect(&faultbench(&lab, "gate gate.toml --jobs=3"), code, text);
    }
    Ok(())
}

fn brief_kills_of_a_correct_store_are_valid() -> Outcome {
    let schedule = "--schedule=kill:leader for 10ms every 1500ms";
    let run = Lab::new()?.run(&["-n3", "-wset", schedule, "--time-limit=6s", "--rate=100"]);
    expect(&run, 0, "(kill:leader)");
    Ok(())
}

/// The file has another name now, or the count reaches a harmless event.
fn a_trigger_that_no_longer_fits_is_aimed_again() -> Outcome {
    crate::blame::with_disks()?;
    let lab = lab(&["python3"])?;
    let target = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/crashes/store.toml");
    for (flaw, trigger, code, text) in [
        (
            "early-truncate",
            "after truncate:old-name",
            1,
            "aimed at other events",
        ),
        (
            "early-truncate",
            "after truncate:log #2",
            1,
            "aimed at other events",
        ),
        (
            "none",
            "after truncate:log #2",
            0,
            "aimed again from a new recording",
        ),
        ("none", "log:old-words", 4, "no longer fires"),
    ] {
        let case = format!(
            "[[case]]\ntarget = '{target}'\nwith.flaw = '{flaw}'\nworkload = 'set'\nrate = 100\n\
             time-limit = '1s'\nschedule = 'kill when {trigger} for 50ms'\nregression = true"
        );
        fs::write(lab.path("gate.toml"), case).unwrap();
        expect(&faultbench(&lab, "gate gate.toml"), code, text);
    }
    Ok(())
}
