//! End-to-end test of plan shrinking.

use crate::assertions::expect;
use crate::lab::{Ended, Lab};
use crate::real::lab;
use crate::trials::{Outcome, Test, tests};

pub const TESTS: &[Test] = tests![
    [slow]
    failing_run_ends_the_series_and_is_shrunk,
    one_crash_is_not_shrunk_into_another,
    a_crash_is_shrunk_to_the_requests_that_cause_it,
    [nightly]
    a_difference_is_shrunk_and_kept_as_a_test,
];

/// Ids are issued twice after all nodes restart and lose their state.
const REUSED: &[&str] = &[
    "run",
    "--workload=unique-ids",
    "--bug=lost-on-restart",
    "--nemesis=kill:all",
    "--fault-duration=500ms",
    "--fault-gap=500ms",
    "--time-limit=2s",
    "--nodes=3",
    "--seeds=1..9",
    "--until-fails",
    "--shrink=14s",
    "--json",
];

fn failing_run_ends_the_series_and_is_shrunk() -> Outcome {
    let lab = Lab::new()?;
    let run = lab.faultbench(REUSED);
    assert_eq!(run.code, Some(1), "{run}");
    let documents = serde_json::Deserializer::from_str(&run.stdout).into_iter();
    let documents: Vec<serde_json::Value> = documents.map(Result::unwrap).collect();
    let [.., broke, shrunk] = &documents[..] else {
        panic!("{run}");
    };
    assert_eq!(broke["verdict"]["safety"], "invalid", "{run}");
    let dir = broke["dir"].as_str().unwrap();
    assert_eq!(shrunk["run"], dir, "{run}");
    assert_eq!(shrunk["violation"]["anomaly"], "duplicated", "{run}");
    let [before, after] = ["calls_before", "calls"].map(|name| shrunk[name].as_u64().unwrap());
    assert!((1..before / 10).contains(&after), "{run}");
    let rows = shrunk["example"]["operations"].as_array().unwrap();
    assert!(rows.iter().any(|row| row["wrong"] == true), "{run}");
    assert!(rows.iter().any(|row| row["process"] == "fault"), "{run}");

    let page = std::fs::read_to_string(format!("{dir}/report.html")).unwrap();
    assert!(page.contains("The smallest failing plan"));
    let plan = format!("{dir}/smallest.json");
    let replay = lab.faultbench(&["replay", &plan, "--times=3", "--quiet"]);
    assert_eq!(replay.code, Some(1), "{replay}");
    assert!(!std::path::Path::new(dir).join("shrinking").exists());
    Ok(())
}

/// After the first run, the store reports another bug in every run, so any plan would still crash.
fn one_crash_is_not_shrunk_into_another() -> Outcome {
    let lab = Lab::new()?;
    let panic_with = |message: &str| {
        let script = format!("echo \"panic: {message} $$\"; echo started; exec sleep 1d");
        std::fs::write(lab.path("node.sh"), script).unwrap();
    };
    let target = "[role.app]\ncommand = ['sh', '{dir}/node.sh']\nready.log = 'started'";
    std::fs::write(lab.path("t.toml"), target).unwrap();
    panic_with("no log");
    let run = lab.run(&["--target=./t.toml", "--rate=20", "--time-limit=50ms"]);
    let symptom = serde_json::json!({"kind": "crash", "reason": "panic no log"});
    let mut results = run.results();
    assert_eq!(results["symptoms"][0], symptom, "{run}");
    let shrink = || lab.faultbench(&["shrink", "store/latest", "--within=1h", "--json"]);

    panic_with("bad index");
    expect(&shrink(), 2, "could not reproduce `crash: panic no log`");

    // Results that were stored without symptoms get the same one.
    results.as_object_mut().unwrap().remove("symptoms");
    std::fs::write(lab.latest().join("results.json"), results.to_string()).unwrap();
    panic_with("no log");
    let shrunk = shrink();
    assert_eq!(shrunk.json()["symptom"], symptom, "{shrunk}");
    Ok(())
}

pub const NOTES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/grammar/notes.toml");

/// The burst makes the same calls on a machine of any speed.
fn run_notes(lab: &Lab, more: &[&str]) -> Ended {
    let load = [
        "--target",
        NOTES,
        "--rate=1",
        "--time-limit=1s",
        "--burst=400@0s",
        "-c1",
    ];
    lab.run(&[&load, more].concat())
}

/// The first word of each line that can be pasted.
fn commands(shrunk: &Ended) -> String {
    let lines = &shrunk.json()["example"]["requests"]["lines"];
    let lines = lines.as_array().into_iter().flatten();
    Vec::from_iter(lines.filter_map(|it| it.as_str()?.split(' ').next())).join(" ")
}

fn a_crash_is_shrunk_to_the_requests_that_cause_it() -> Outcome {
    let lab = lab(&["python3"])?;
    let run = run_notes(&lab, &["--with=bug=crashes", "--skip-ops=RENAME"]);
    assert_eq!(run.code, Some(3), "{run}");
    let issue = std::fs::read_to_string(lab.latest().join("issue.md")).unwrap();
    assert!(
        issue.contains("go unanswered:") && issue.contains("\n    LOCK g0"),
        "{issue}"
    );
    expect(
        &lab.faultbench(&["shrink", "--symptom=lost"]),
        254,
        "does not show",
    );
    let shrunk = lab.faultbench(&["shrink", "--symptom=crash", "--json"]);
    assert_eq!(commands(&shrunk), "PUT TAG LOCK", "{shrunk}");
    assert_eq!(shrunk.json()["calls"], 3, "{shrunk}");
    Ok(())
}

fn a_difference_is_shrunk_and_kept_as_a_test() -> Outcome {
    let lab = lab(&["python3"])?;
    let faults = "--schedule=pause at 100ms for 100ms; kill at 500ms for 100ms";
    let run = run_notes(
        &lab,
        &["--with=bug=loses-tags", "--skip-ops=LOCK,EXPIRE", faults],
    );
    assert_eq!(run.code, Some(1), "{run}");
    let shrunk = lab.faultbench(&["shrink", "--json"]);
    assert_eq!(commands(&shrunk), "PUT TAG RENAME GET # GET", "{shrunk}");
    let page = std::fs::read_to_string(lab.latest().join("report.html")).unwrap();
    assert!(page.contains("# kill n1\nGET g000001:") && page.contains("ignore = ["));

    expect(
        &lab.faultbench(&["fixture", "add", "--into=."]),
        0,
        "notes-api.jsonl",
    );
    expect(
        &lab.faultbench(&["check", "notes-api.jsonl", "--model=dumps"]),
        1,
        "RENAME g0",
    );

    expect(
        &lab.faultbench(&["gate", "add", "--name=tags"]),
        0,
        "changed-dump: GET",
    );
    expect(&lab.faultbench(&["gate", "gate.toml"]), 1, "tags");
    let plan = std::fs::read_to_string(lab.path("plans/tags.json")).unwrap();
    std::fs::write(
        lab.path("plans/tags.json"),
        plan.replace("loses-tags", "none"),
    )
    .unwrap();
    expect(&lab.faultbench(&["gate", "gate.toml"]), 0, "");

    // Without its first operation, the plan changes no dump, and cannot show the bug.
    let (before, steps) = plan.split_once("\"clock-steps-ms\"").unwrap();
    let unheld = format!(
        "{before}\"clock-steps-ms\":[]{}",
        steps.split_once(']').unwrap().1
    );
    let put = r#""name":"PUT""#;
    let unheld = unheld.replace(put, &format!(r#"{put},"needs_clock":true"#));
    std::fs::write(lab.path("plans/tags.json"), unheld).unwrap();
    expect(
        &lab.faultbench(&["gate", "gate.toml"]),
        4,
        "needs all its calls",
    );

    // A store that refuses it may have a new name for it. Only the user knows if that is the fix.
    let refused = plan.replace(r#""text":"PUT "#, r#""text":"NO "#);
    std::fs::write(lab.path("plans/tags.json"), refused).unwrap();
    expect(
        &lab.faultbench(&["gate", "gate.toml"]),
        4,
        "the bug had a successful `",
    );
    let gate = std::fs::read_to_string(lab.path("gate.toml")).unwrap();
    std::fs::write(lab.path("gate.toml"), gate.replace("needs.operations", "#")).unwrap();
    expect(&lab.faultbench(&["gate", "gate.toml"]), 0, "");
    Ok(())
}
