//! End-to-end test of plan shrinking.

use crate::lab::Lab;
use crate::trials::{Outcome, Test, tests};

pub const TESTS: &[Test] = tests![failing_run_ends_the_series_and_is_shrunk,];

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
