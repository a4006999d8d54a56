//! Tests that a history gives the plan that its run has followed.

use std::io::Cursor;

use faultbench_checkers::formats::{self, ReadOptions};

use super::*;
use crate::plan::Setting;
use crate::plan::tests::setting;

/// Three `add` calls are planned. The second call races with the partition, and its element is
/// lost. The third call never runs.
const HISTORY: &str = r#"
{"index":0,"time":1000000000,"type":"info","process":"harness","f":"phase","value":{"phase":"load"}}
{"index":1,"time":1001000000,"type":"info","process":"harness","f":"leader","value":{"node":"n2","leads":true}}
{"index":2,"time":1010000000,"type":"invoke","process":4,"f":"add","value":1,"node":"n1"}
{"index":3,"time":1012000000,"type":"ok","process":4,"f":"add","value":1,"node":"n1"}
{"index":4,"time":1470000000,"type":"invoke","process":5,"f":"add","value":2,"node":"n2"}
{"index":5,"time":1500000000,"type":"info","process":"nemesis","f":"partition","value":{"fault":1,"event":"begin","what":"partition"}}
{"index":6,"time":1502000000,"type":"ok","process":5,"f":"add","value":2,"node":"n2"}
{"index":7,"time":1900000000,"type":"info","process":"nemesis","f":"partition","value":{"fault":1,"event":"end","what":"partition"}}
{"index":8,"time":2000000000,"type":"info","process":"harness","f":"phase","value":{"phase":"heal"}}
{"index":9,"time":2100000000,"type":"invoke","process":9,"f":"read","value":null,"node":"n1"}
{"index":10,"time":2110000000,"type":"ok","process":9,"f":"read","value":[1],"node":"n1"}
"#;

fn recorded() -> Recorded {
    let fault =
        r#"{"id": 1, "start_ms": 480, "end_ms": 880, "fault": "partition", "on": "leader"}"#;
    let op = |element| PlannedOp {
        at_us: 0,
        by: None,
        call: Call::Add { element },
    };
    let plan = Plan {
        setting: Setting {
            workload: "set".into(),
            ..setting()
        },
        faults: vec![serde_json::from_str(fault).unwrap()],
        ops: [1, 2, 3].map(op).into(),
    };
    let input = Box::new(Cursor::new(HISTORY.trim_start()));
    let history = formats::open(input, "", ReadOptions::default()).unwrap();
    let history: Vec<Op> = history.map(Result::unwrap).collect();
    Recorded::of(&plan, &history).unwrap()
}

#[test]
fn reconstructed_plan_matches_the_history() {
    let plan = recorded().plan;
    let calls = plan.ops.iter().map(|op| (op.at_us, op.by.unwrap()));
    let by = |client, node| AssignedClient {
        client,
        node: NodeId(node),
    };
    assert!(calls.eq([(10_000, by(4, 0)), (470_000, by(5, 1))]));
    assert_eq!(plan.faults.len(), 1);
    let origin = plan.setting.origin.unwrap();
    assert_eq!((origin.leader, origin.calls), (Some(NodeId(1)), 2));
}

#[test]
fn racing_calls_are_first_moved_after_the_fault() {
    let lost = Finding {
        anomaly: "lost",
        summary: String::new(),
        ops: vec![6, 10],
        time: Some(2_110_000_000),
        details: serde_json::Value::Null,
    };
    let starts = recorded().starts(&[&lost]);
    let fault_at = |plan: &Plan| plan.faults[0].start_ms * 1000;
    let [after, before] = [&starts[0], &starts[1]];
    assert_eq!((after.ops.len(), before.ops.len()), (1, 1));
    assert!(after.ops[0].at_us >= fault_at(after) + 99_000, "{after:?}");
    assert!(before.ops[0].at_us < fault_at(before), "{before:?}");
    assert_eq!(starts.last(), Some(&recorded().plan));
}

#[test]
fn the_wait_for_a_burst_moves_the_later_times() {
    let mut plan = recorded().plan;
    plan.setting.bursts = vec!["5@500ms".parse().unwrap()];
    let event =
        r#"{"type":"info","process":"harness","f":"burst","value":{"at_ms":500,"took_ms":70}}"#;
    let history = formats::open(Box::new(Cursor::new(event)), "test", ReadOptions::default());
    let real = in_real_time(&plan, &Vec::from_iter(history.unwrap().map(Result::unwrap)));
    assert_eq!((real.faults[0].start_ms, real.faults[0].end_ms), (480, 950));
    assert_eq!(real.setting.time_limit_ms, plan.setting.time_limit_ms + 70);
    assert_eq!(real.setting.bursts, []);
}
