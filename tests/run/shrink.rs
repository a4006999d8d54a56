//! End-to-end test of plan shrinking.

use crate::assertions::expect;
use crate::lab::Lab;
use crate::trials::{Outcome, Test, tests};

pub const TESTS: &[Test] = tests![
    [slow]
    failing_run_ends_the_series_and_is_shrunk,
    one_crash_is_not_shrunk_into_another,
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
