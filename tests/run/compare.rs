//! `faultbench compare`: stores side by side under the same faults.

use crate::lab::Lab;
use crate::trials::{Outcome, Test, tests};

pub const TESTS: &[Test] = tests![
    [slow]
    reports_consistency_and_availability_per_store,
];

fn reports_consistency_and_availability_per_store() -> Outcome {
    let lab = Lab::new()?;
    let ended = lab.faultbench(&[
        "compare",
        "raft",
        "causal",
        "--nemesis=partition:minority",
        "--fault-duration=3s",
        "--fault-gap=1s",
        "--time-limit=8s",
        "--rate=100",
        "--seed=1",
        "--json",
    ]);
    assert_eq!(ended.code, Some(0), "{ended}");
    let rows = ended.json();
    assert_eq!(rows[0]["target"], "raft");
    assert_eq!(rows[0]["kept"], serde_json::json!(["linearizable"]));
    assert_eq!(rows[0]["stale"]["stale"], 0);
    let writes_in_minority = |row: usize| {
        let calls = rows[row]["calls"].as_array().expect("a list");
        let minority = calls.iter().find(|calls| calls["situation"] == "minority");
        let functions = minority.expect("a partition was in place")["functions"].as_array();
        let writes = functions
            .expect("a list")
            .iter()
            .find(|f| f["f"] == "write");
        let served = &writes.expect("writes were tried there")["availability"];
        let [served, invoked] = ["served", "invoked"].map(|name| served[name].as_f64());
        served.expect("a number") / invoked.expect("a number")
    };
    // Writes that start just before the partition heals can still succeed.
    assert!(writes_in_minority(0) < 0.5, "{ended}");
    assert!(writes_in_minority(1) > 0.5, "{ended}");
    Ok(())
}
