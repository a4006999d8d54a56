//! Tests the maintenance and the comparison of replicas that built-in clients offer.

use serde_json::json;

use crate::real::lab;
use crate::trials::{Outcome, Test, tests};

pub const TESTS: &[Test] = tests![
    [nightly]
    etcd_replicas_agree_after_each_kind_of_maintenance,
];

fn etcd_replicas_agree_after_each_kind_of_maintenance() -> Outcome {
    let lab = lab(&["etcd"])?;
    let run = lab.run(&[
        "--target=etcd",
        "--workload=rw-range",
        "--schedule=compact every 1s for 200ms; defragment every 2s for 200ms; \
         transfer-leader every 2s for 200ms",
        "--time-limit=8s",
        "--rate=40",
    ]);
    assert_eq!(run.code, Some(0), "{run}");
    let passed = &run.results()["report"]["figures"]["checks_passed"];
    assert_eq!(*passed, json!(["replicas agree"]), "{run}");
    Ok(())
}
