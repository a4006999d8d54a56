//! End-to-end tests of `faultbench run` with the embedded stores.

use nix::sys::signal::Signal;

use crate::lab::{Ended, Lab, ended, interfaces, mounts, signal, until_covered};
use faultbench::verdict::results::Results;

use crate::blame::expect;
use crate::schema;
use crate::trials::{Outcome, Test, tests};

pub const TESTS: &[Test] = tests![
    a_correct_store_survives_partitions,
    a_torn_transfer_is_caught_and_reported,
    [slow]
    results_match_their_schema,
    check_and_replay_agree_with_the_run,
    interrupted_run_is_healed_and_checked,
    killing_the_controller_leaves_nothing_but_a_readable_history,
    a_plain_user_needs_no_root,
    [nightly]
    kills_and_pauses_overlapping_partitions_are_survived,
];

/// A short bank run under partitions.
fn bank(lab: &Lab) -> Ended {
    until_covered(|stretch| {
        lab.run(&[
            "--workload=bank",
            "--nemesis=partition",
            &format!("--fault-duration={stretch}s"),
            &format!("--fault-gap={}s", 2 * stretch),
            &format!("--time-limit={}s", 10 * stretch),
            "--seed=11",
        ])
    })
}

fn a_correct_store_survives_partitions() -> Outcome {
    let lab = Lab::new()?;
    let run = bank(&lab);
    let results = run.results();
    assert_eq!(run.code, Some(0), "{run}");
    assert_eq!(results["verdict"]["safety"], "valid");
    let faults = results["faults"].as_array().unwrap();
    assert!(faults.len() >= 2, "{faults:?}");
    for fault in faults {
        assert_eq!(fault["evidence"]["state"], "installed", "{fault}");
    }
    assert!(results["times_ms"]["recovery"].is_u64(), "{results}");
    Ok(())
}

fn kills_and_pauses_overlapping_partitions_are_survived() -> Outcome {
    let lab = Lab::new()?;
    let run = lab.run(&[
        "--workload",
        "register",
        "--nemesis",
        "partition,kill:one,pause:one",
        "--overlap",
        "--fault-duration",
        "1500ms",
        "--fault-gap",
        "1s",
        "--time-limit",
        "6s",
        "--seed",
        "4",
    ]);
    let results = run.results();
    assert_eq!(results["verdict"]["safety"], "valid", "{run}");
    assert_eq!(
        results["verdict"]["liveness"]["problems"],
        serde_json::json!([]),
        "{run}"
    );
    for family in ["partition", "kill", "pause"] {
        let observed =
            results["faults"].as_array().unwrap().iter().any(|fault| {
                fault["family"] == family && fault["evidence"]["state"] == "installed"
            });
        assert!(observed, "no {family} was observed: {run}");
    }
    Ok(())
}

fn a_torn_transfer_is_caught_and_reported() -> Outcome {
    let lab = Lab::new()?;
    let run = lab.run(&[
        "--workload",
        "bank",
        "--bug",
        "split-transfer",
        "--time-limit",
        "5s",
    ]);
    assert_eq!(run.code, Some(1), "{run}");
    let results = run.results();
    assert_eq!(results["verdict"]["safety"], "invalid");
    assert_eq!(
        results["report"]["findings"][0]["anomaly"], "wrong-total",
        "{run}"
    );
    assert!(
        run.stdout
            .contains("VIOLATION: raft with the bug split-transfer broke its promise"),
        "{run}"
    );
    Ok(())
}

fn check_and_replay_agree_with_the_run() -> Outcome {
    let lab = Lab::new()?;
    let run = lab.run(&["--workload", "set", "--time-limit", "2s"]);
    assert_eq!(run.code, Some(0), "{run}");
    let dir = run.results()["dir"].as_str().unwrap().to_owned();
    let check = lab.faultbench(&["check", "--json", &dir]);
    assert_eq!(check.code, Some(0), "{check}");
    assert_eq!(check.json()["report"]["checker"], "set");
    let replay = lab.faultbench(&["replay", &dir, "--quiet", "--store", &lab.store()]);
    assert_eq!(replay.code, Some(0), "{replay}");
    Ok(())
}

/// The schema must describe every field written, and every required field must be written.
fn results_match_their_schema() -> Outcome {
    let lab = Lab::new()?;
    let run = lab.run(&[
        "--nemesis",
        "kill:one",
        "--time-limit",
        "4s",
        "--fault-gap",
        "500ms",
    ]);
    let schema: serde_json::Value =
        serde_json::from_str(include_str!("../../docs/reference/results.schema.json")).unwrap();
    schema::compare("results", &run.results(), &schema, &schema).unwrap();
    let simulated = lab.faultbench(&["sim", "--time-limit=1s", "--seed=1", "--json"]);
    let simulated = serde_json::from_str(&simulated.stdout).unwrap();
    schema::compare("simulated", &simulated, &schema, &schema).unwrap();
    for written in [run.results(), simulated] {
        // Parse the same text twice, because serde_json may round a number's last digit.
        let text = written.to_string();
        let written: serde_json::Value = serde_json::from_str(&text).unwrap();
        let read = Results::parse(text.as_bytes(), "results".as_ref()).unwrap();
        assert_eq!(serde_json::to_value(read).unwrap(), written);
    }
    Ok(())
}

const TRANSFERRED: &[&str] = &[r#""ok""#, r#""transfer""#];
const READ: &[&str] = &[r#""ok""#, r#""read""#];

fn interrupted_run_is_healed_and_checked() -> Outcome {
    let lab = Lab::new()?;
    // The pause outlasts the test's patience, so only the interrupt can end it.
    let mut child = lab.start(&[
        "--workload=bank",
        "--nodes=3",
        "--rate=20",
        "--schedule=pause on n3 at 100ms for 500s",
        "--time-limit=600s",
    ]);
    lab.wait_for_events(&[&["pause", "begin"], TRANSFERRED, READ]);
    signal(&child, Signal::SIGINT);
    let code = ended(&mut child).code();
    let results = lab.latest_results();
    assert_eq!(code, Some(4), "{results}");
    assert_eq!(results["interrupted"], true);
    assert_eq!(results["verdict"]["coverage"]["cause"], "interrupted");
    assert_eq!(results["verdict"]["safety"], "valid", "{results}");
    let history = lab.latest_history();
    let mut healed = history
        .iter()
        .skip_while(|op| op["value"]["event"] != "end");
    assert!(
        healed.any(|op| op["node"] == "n3" && op["type"] == "ok"),
        "n3 did not serve again"
    );
    assert!(results["times_ms"]["recovery"].is_u64(), "{results}");
    expect(
        &lab.faultbench(&["check", "store/latest"]),
        4,
        "interrupted during the load",
    );
    Ok(())
}

fn killing_the_controller_leaves_nothing_but_a_readable_history() -> Outcome {
    let lab = Lab::new()?;
    let before = (mounts(), interfaces());
    for fault in ["partition", "kill", "pause"] {
        let mut child = lab.start(&[
            "--workload",
            "bank",
            "--nemesis",
            "partition,kill,pause",
            "--overlap",
            "--fault-gap",
            "1s",
            "--fault-duration",
            "700ms",
            "--time-limit",
            "60s",
        ]);
        lab.wait_for_events(&[TRANSFERRED, READ, &[fault, "begin"]]);
        child.kill().unwrap();
        child.wait().unwrap();
        lab.wait_until_no_process_is_left();
        assert_eq!((mounts(), interfaces()), before);
        let history = lab.latest().join("history.jsonl");
        let check = lab.faultbench(&["check", "--drop-torn-line", history.to_str().unwrap()]);
        assert_eq!(check.code, Some(0), "{check}");
        expect(
            &lab.faultbench(&["check", "--drop-torn-line", "store/latest"]),
            4,
            "the run was killed",
        );
    }
    Ok(())
}

fn a_plain_user_needs_no_root() -> Outcome {
    let lab = Lab::new()?;
    let user = lab.into_nobodys()?;
    let run = bank(&user);
    assert_eq!(run.code, Some(0), "{run}");
    Ok(())
}
