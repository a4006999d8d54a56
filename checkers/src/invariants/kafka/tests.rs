//! Hand-written logs with one planted anomaly each.

use crate::Value;
use crate::check::report::{Report, Validity};
use crate::testing::recording::{Recording, anomalies, ints};

pub(super) fn send(key: i64, value: Value) -> Value {
    Value::List(vec![Value::keyword("send"), Value::Int(key), value])
}

pub(super) fn poll(shown: &[(i64, &[(i64, i64)])]) -> Value {
    let messages = |pairs: &[(i64, i64)]| {
        Value::List(
            pairs
                .iter()
                .map(|(offset, value)| ints(&[*offset, *value]))
                .collect(),
        )
    };
    let shown = shown
        .iter()
        .map(|(key, pairs)| (Value::Int(*key), messages(pairs)));
    Value::List(vec![Value::keyword("poll"), Value::Map(shown.collect())])
}

/// Sends values to key 1. Value `v` gets offset `10 * v`.
fn sent(recording: &mut Recording, process: i64, values: &[i64]) {
    let asked = values.iter().map(|value| send(1, Value::Int(*value)));
    recording.invoke(process, "send", Value::List(asked.collect()));
    let done = values
        .iter()
        .map(|value| send(1, ints(&[value * 10, *value])));
    recording.ok(process, "send", Value::List(done.collect()));
}

fn polled(recording: &mut Recording, process: i64, pairs: &[(i64, i64)]) {
    recording.invoke(
        process,
        "poll",
        Value::List(vec![Value::List(vec![Value::keyword("poll")])]),
    );
    recording.ok(process, "poll", Value::List(vec![poll(&[(1, pairs)])]));
}

pub(super) fn found(report: &Report) -> Vec<&'static str> {
    let mut names = anomalies(report);
    names.sort_unstable();
    names.dedup();
    names
}

#[test]
fn a_log_read_from_end_to_end_is_valid() {
    let mut recording = Recording::default();
    sent(&mut recording, 0, &[1, 2]);
    sent(&mut recording, 1, &[4]);
    recording.call(2, "subscribe", ints(&[1]));
    polled(&mut recording, 2, &[(10, 1), (20, 2)]);
    polled(&mut recording, 2, &[(40, 4)]);
    sent(&mut recording, 0, &[5]);
    let report = recording.check("kafka");
    assert_eq!(report.validity, Validity::Valid, "{:?}", report.findings);
    assert_eq!(report.figures["unseen"], 1);
}

#[test]
fn each_anomaly_is_found() {
    let planted = |polls: &[&[(i64, i64)]]| {
        let mut recording = Recording::default();
        sent(&mut recording, 0, &[1, 2, 3]);
        polled(&mut recording, 9, &[(10, 1), (20, 2), (30, 3)]);
        for pairs in polls {
            polled(&mut recording, 2, pairs);
        }
        found(&recording.check("kafka"))
    };
    assert_eq!(planted(&[&[(20, 2)], &[(10, 1)]]), ["nonmonotonic-poll"]);
    assert_eq!(planted(&[&[(10, 1)], &[(30, 3)]]), ["poll-skip"]);
    assert_eq!(planted(&[&[(10, 1), (30, 3)]]), ["int-poll-skip"]);
    assert_eq!(planted(&[&[(20, 2), (10, 1)]]), ["int-nonmonotonic-poll"]);
    assert_eq!(
        planted(&[&[(10, 1)], &[(20, 2), (30, 3), (40, 1)]]).last(),
        Some(&"int-nonmonotonic-poll")
    );
    assert_eq!(
        planted(&[&[(30, 7)]]),
        ["inconsistent-offsets", "thin-air-read"]
    );
    let mut lost = Recording::default();
    sent(&mut lost, 0, &[1, 2]);
    polled(&mut lost, 2, &[(20, 2)]);
    let report = lost.check("kafka");
    assert_eq!(found(&report), ["lost-write"]);
    assert_eq!(
        report.findings[0].summary,
        "message 1 was committed to key 1, but no poll returned it, though a later message was \
         polled"
    );
    let mut back = Recording::default();
    sent(&mut back, 0, &[2]);
    sent(&mut back, 0, &[1]);
    polled(&mut back, 2, &[(10, 1), (20, 2)]);
    assert_eq!(found(&back.check("kafka")), ["nonmonotonic-send"]);
    let mut failed = Recording::default();
    failed.invoke(0, "send", Value::List(vec![send(1, Value::Int(1))]));
    failed.fail(0, "send", Value::List(vec![send(1, Value::Int(1))]));
    polled(&mut failed, 2, &[(10, 1)]);
    assert_eq!(found(&failed.check("kafka")), ["G1a"]);
    let mut circular = Recording::default();
    let txn = |own: i64, other: i64| {
        let shown = poll(&[(other, &[(0, other)])]);
        Value::List(vec![send(own, ints(&[0, own])), shown])
    };
    for process in [0, 1] {
        let asked = send(process + 1, Value::Int(process + 1));
        circular.invoke(process, "txn", Value::List(vec![asked]));
    }
    for (process, (own, other)) in [(0, (1, 2)), (1, (2, 1))] {
        circular.ok(process, "txn", txn(own, other));
    }
    assert_eq!(found(&circular.check("kafka")), ["G1c"]);
}

#[test]
fn an_uninformative_history_is_unknown() {
    assert_eq!(
        Recording::default().check("kafka").validity,
        Validity::Unknown
    );
    let mut recording = Recording::default();
    sent(&mut recording, 0, &[1]);
    assert_eq!(recording.check("kafka").validity, Validity::Unknown);
    recording.invoke(3, "poll", Value::List(vec![Value::Int(1)]));
    let error = recording
        .try_check("kafka", &Default::default())
        .expect_err("no micro-operation");
    assert!(error.expected.contains(":poll"), "{error}");
}

/// A failed send is retried with the same value.
#[test]
fn a_message_may_be_sent_again() {
    let mut recording = Recording::default();
    let asked = || Value::List(vec![send(1, Value::Int(3))]);
    recording.invoke(0, "send", asked());
    recording.fail(0, "send", asked());
    let mut early = recording.clone();
    polled(&mut early, 2, &[(30, 3)]);
    sent(&mut recording, 0, &[3]);
    polled(&mut recording, 2, &[(30, 3)]);
    let report = recording.check("kafka");
    assert_eq!(report.validity, Validity::Valid, "{:?}", report.findings);
    sent(&mut early, 0, &[3]);
    assert_eq!(found(&early.check("kafka")), ["G1a"]);
    // A retried message can be lost too.
    let mut lost = Recording::default();
    lost.invoke(0, "send", asked());
    lost.fail(0, "send", asked());
    sent(&mut lost, 0, &[3, 4]);
    polled(&mut lost, 2, &[(40, 4)]);
    assert_eq!(found(&lost.check("kafka")), ["lost-write"]);
}

/// A consumer group may reassign a key, but a key taken with `assign` stays with its consumer.
#[test]
fn group_members_may_jump_between_polls() {
    for (function, expected) in [("subscribe", &[][..]), ("assign", &["poll-skip"])] {
        let mut recording = Recording::default();
        sent(&mut recording, 9, &[1, 2, 3]);
        for process in [0, 1] {
            recording.call(process, function, ints(&[1]));
        }
        polled(&mut recording, 0, &[(10, 1)]);
        polled(&mut recording, 1, &[(20, 2)]);
        polled(&mut recording, 0, &[(30, 3)]);
        let report = recording.check("kafka");
        assert_eq!(found(&report), expected);
        assert_eq!(report.figures["poll-skip"], 1);
        // A rebalance cannot explain a jump within a single poll.
        polled(&mut recording, 0, &[(20, 2), (10, 1)]);
        assert!(found(&recording.check("kafka")).contains(&"int-nonmonotonic-poll"));
    }
}

#[test]
fn unsent_messages_are_reported() {
    let mut recording = Recording::default();
    sent(&mut recording, 0, &[1]);
    polled(&mut recording, 2, &[(10, 1), (20, 99)]);
    let report = recording.check("kafka");
    assert_eq!(found(&report), ["thin-air-read"]);
    assert!(
        report.findings[0]
            .summary
            .contains("polled 99 from key 1, but no client had sent it")
    );
    // A history with only consumers does not show which messages were sent.
    let mut consumers = Recording::default();
    polled(&mut consumers, 2, &[(10, 1), (20, 99)]);
    assert_eq!(consumers.check("kafka").validity, Validity::Valid);
}

#[test]
fn the_final_polls_of_every_node_must_deliver_the_whole_log() {
    let found_after = |polls: &[&[(i64, i64)]]| {
        let mut recording = Recording::default();
        sent(&mut recording, 0, &[1, 2]);
        recording.phase("final-reads");
        for (process, node, polls) in [(1, "n1", &[&[(10, 1), (20, 2)][..]][..]), (2, "n2", polls)]
        {
            for pairs in polls {
                polled(&mut recording, process, pairs);
                recording.ops.last_mut().unwrap().node = Some(node.into());
            }
        }
        found(&recording.check("kafka"))
    };
    assert_eq!(found_after(&[&[(10, 1)], &[]]), ["lost-write"]);
    assert_eq!(found_after(&[&[(10, 1)], &[], &[(20, 2)]]), [""; 0]);
    // The consumer stopped before the end of the log.
    assert_eq!(found_after(&[&[(10, 1)]]), [""; 0]);
}

#[test]
fn a_consumer_that_is_assigned_after_the_last_send_must_get_the_rest() {
    let mut recording = Recording::default();
    sent(&mut recording, 0, &[1, 2]);
    recording.call(1, "assign", ints(&[1]));
    polled(&mut recording, 1, &[(10, 1)]);
    assert_eq!(recording.check("kafka").validity, Validity::Valid);
    polled(&mut recording, 1, &[]);
    assert_eq!(found(&recording.check("kafka")), ["lost-write"]);
}
