//! Tests how operations and outages are attributed to phases, faults and nodes.

use super::*;
use crate::testing::recording::Recording;
use crate::{OpType, Process, Value};

fn event(recording: &mut Recording, process: &str, f: &'static str, fields: &[(&str, Value)]) {
    let fields = fields
        .iter()
        .map(|(k, v)| (Value::str(k), v.clone()))
        .collect();
    let process = Process::Named(process.to_owned().into());
    recording.event(process, OpType::Info, f, Value::Map(fields));
}

fn fault(recording: &mut Recording, event_name: &str) {
    let fields = [("fault", Value::Int(1)), ("event", Value::str(event_name))];
    event(recording, "nemesis", "partition", &fields);
}

fn collect(recording: &Recording) -> Statistics {
    let mut collector = Collector::new();
    recording.paired(|op, paired| collector.push(op, paired));
    collector.finish()
}

/// Ten reads before a partition, four during it (one served), and ten after it.
fn partitioned() -> Recording {
    let mut recording = Recording::default();
    event(
        &mut recording,
        "harness",
        "phase",
        &[("phase", Value::str("load"))],
    );
    for _ in 0..10 {
        recording.call(0, "read", 1);
    }
    fault(&mut recording, "begin");
    recording.call(0, "read", 1);
    recording.invoke(1, "read", 1);
    recording.info(1, "read", 1);
    recording.invoke(2, "read", 1);
    recording.invoke(3, "read", 1);
    fault(&mut recording, "end");
    recording.fail(3, "read", 1).error = Some(Value::keyword("timeout"));
    event(
        &mut recording,
        "harness",
        "phase",
        &[("phase", Value::str("final-reads"))],
    );
    for _ in 0..10 {
        recording.call(4, "read", 1);
    }
    for op in &mut recording.ops {
        op.node = op.process.client().map(|p| format!("n{}", p.min(1)).into());
    }
    recording
}

#[test]
fn calls_count_in_the_phase_window_and_node_they_began_in() {
    let statistics = collect(&partitioned());
    let read = &statistics.overall.functions[0];
    assert_eq!(
        (read.invoked, read.ok, read.fail, read.info),
        (24, 21, 1, 2)
    );
    assert_eq!(read.latency.map(|latency| latency.p50 / 10_000), Some(100));
    let counts = |scopes: &[Scope]| -> Vec<(String, u64, u64)> {
        let count = |s: &Scope| {
            (
                s.name.clone(),
                s.availability.served,
                s.availability.invoked,
            )
        };
        scopes.iter().map(count).collect()
    };
    assert_eq!(counts(&statistics.faults), [("partition 1".into(), 1, 4)]);
    assert_eq!(
        counts(&statistics.phases),
        [("load".into(), 11, 14), ("final-reads".into(), 10, 10)]
    );
    assert_eq!(
        counts(&statistics.nodes),
        [("n0".into(), 11, 11), ("n1".into(), 10, 13)]
    );
    assert_eq!(statistics.unmatched, 0);
}

#[test]
fn the_text_names_functions_and_faults() {
    let lines = collect(&partitioned()).lines();
    assert!(
        lines[0].starts_with("read: 21 ok, 1 failed, 2 unknown, "),
        "{lines:?}"
    );
    assert_eq!(lines[1], "available: 93.182 % of the time (1.2 nines)");
    assert_eq!(
        lines[2],
        "available under partition: 50.000 % of the time (0.3 nines)"
    );
    assert!(lines[3].starts_with("available at n0: 100 % of 11 operations (at least 0.6 nines"));
}

#[test]
fn unmatched_completions_are_counted() {
    let mut recording = Recording::default();
    recording.ok(0, "read", 1);
    recording.invoke(1, "read", 1);
    let statistics = collect(&recording);
    assert_eq!(statistics.unmatched, 1);
    assert_eq!(statistics.overall.functions[0].info, 1);
    assert!(serde_json::to_value(&statistics).is_ok());
}

#[test]
fn an_outage_lasts_until_the_next_served_operation() {
    let outages = collect(&partitioned()).outages;
    let ms = |outage: &outages::Outage| (outage.begin / 1_000_000, outage.end / 1_000_000);
    assert_eq!(outages.len(), 1);
    assert_eq!(outages[0].all.as_ref().map(ms), Some((24, 32)));
    let nodes = outages[0].nodes.iter();
    let nodes: Vec<_> = nodes
        .map(|(node, outage)| (node.as_str(), ms(outage)))
        .collect();
    assert_eq!(nodes, [("n1", (24, 32)), ("n0", (22, 23))]);
}

#[test]
fn an_outage_soon_after_a_fault_is_attributed_to_it() {
    let mut recording = Recording::default();
    fault(&mut recording, "begin");
    recording.call(0, "read", 1);
    fault(&mut recording, "end");
    recording.invoke(0, "read", 1);
    recording.info(0, "read", 1);
    recording.call(1, "read", 1);
    let outages = collect(&recording).outages;
    assert_eq!(
        outages[0].all.expect("an outage is recorded").text(),
        "3.0 ms"
    );
}

#[test]
fn an_outage_that_is_not_over_lasts_to_the_end() {
    let mut recording = Recording::default();
    recording.invoke(0, "read", 1);
    fault(&mut recording, "begin");
    recording.info(0, "read", 1);
    recording.invoke(1, "read", 1);
    let outages = collect(&recording).outages;
    let outage = outages[0].all.expect("an outage is recorded");
    assert_eq!(outage.text(), "2.0 ms, until the history ended");
}

#[test]
fn failures_during_a_fault_and_soon_after_it_are_not_undisturbed() {
    let refused = |recording: &mut Recording, later_ns| {
        let time = recording.ops.last().unwrap().time.map(|it| it + later_ns);
        recording.invoke(0, "read", 1).time = time;
        recording.fail(0, "read", 1).time = time;
    };
    let mut recording = Recording::default();
    recording.phase("load");
    recording.call(0, "read", 1);
    for event in ["begin", "end"] {
        refused(&mut recording, 1);
        fault(&mut recording, event);
    }
    refused(&mut recording, 1);
    refused(&mut recording, AFTERMATH_NS);
    let counts = collect(&recording).undisturbed;
    assert_eq!((counts.completed, counts.unserved), (3, 2));
}
