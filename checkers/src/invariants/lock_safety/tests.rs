//! Holders of locks and their tokens.

use crate::check::report::Validity;
use crate::testing::recording::{Recording, anomalies};
use crate::{OpType, Value};

#[test]
fn two_holders_at_a_time_are_reported() {
    let mut recording = Recording::default();
    recording.call(0, "acquire", Value::Nil);
    recording.invoke(1, "acquire", Value::Nil);
    recording.invoke(0, "release", Value::Nil);
    recording.ok(1, "acquire", Value::Nil);
    recording.ok(0, "release", Value::Nil);
    assert_eq!(recording.check("lock-safety").validity, Validity::Valid);
    recording.call(2, "acquire", Value::Nil);
    let report = recording.check("lock-safety");
    assert_eq!(anomalies(&report), ["two-holders"]);
    assert_eq!(
        report.findings[0].summary,
        "process 2 acquired the lock while process 1 still held it"
    );
}

#[test]
fn two_holders_are_shown_with_the_first_holders_release() {
    let mut recording = Recording::default();
    recording.call(0, "acquire", Value::Nil);
    recording.call(1, "acquire", Value::Nil);
    recording.call(0, "release", Value::Nil);
    let finding = &recording.check("lock-safety").findings[0];
    assert_eq!((&finding.ops, finding.wrong()), (&vec![1, 3, 4], vec![3]));
}

#[test]
fn a_valid_verdict_needs_two_clients_that_want_the_same_lock() {
    let verdict = |lock, error: Option<&str>| {
        let mut recording = Recording::default();
        recording.call(0, "acquire", Value::Nil);
        recording.call(1, "acquire", Value::Nil);
        for op in &mut recording.ops {
            op.key = Some(Value::Int(if op.index < 2 { 0 } else { lock }));
        }
        if let Some(error) = error {
            recording.ops[3].kind = OpType::Fail;
            recording.ops[3].error = Some(Value::str(error));
        }
        recording.check("lock-safety").validity
    };
    assert_eq!(verdict(0, Some("declined")), Validity::Valid);
    assert_eq!(verdict(0, Some("unavailable")), Validity::Unknown);
    assert_eq!(verdict(1, Some("declined")), Validity::Unknown);
    assert_eq!(verdict(1, None), Validity::Unknown);
}

#[test]
fn an_acquire_with_unknown_outcome_is_not_a_hold() {
    let mut recording = Recording::default();
    recording.invoke(0, "acquire", Value::Nil);
    recording.info(0, "acquire", Value::Nil);
    recording.call(1, "acquire", Value::Nil);
    recording.call(1, "release", Value::Nil);
    recording.call(2, "acquire", Value::Nil);
    assert_eq!(recording.check("lock-safety").validity, Validity::Valid);
}

#[test]
fn a_reentrant_lock_hands_its_holder_the_same_token() {
    let mut recording = Recording::default();
    recording.call(0, "acquire", 1);
    recording.call(0, "acquire", 1);
    assert_eq!(recording.check("lock-safety").validity, Validity::Valid);
    recording.call(0, "release", Value::Nil);
    recording.call(0, "acquire", 1);
    assert_eq!(
        anomalies(&recording.check("lock-safety")),
        ["token-not-larger"]
    );
}

#[test]
fn fencing_tokens_must_increase() {
    let mut recording = Recording::default();
    recording.call(0, "acquire", 1);
    recording.invoke(1, "acquire", Value::Nil);
    recording.call(2, "acquire", 3);
    recording.ok(1, "acquire", 2);
    assert_eq!(recording.check("lock-safety").validity, Validity::Valid);
    recording.call(3, "acquire", 3);
    assert_eq!(
        anomalies(&recording.check("lock-safety")),
        ["token-not-larger"]
    );
}

#[test]
fn a_token_is_handed_out_once() {
    let mut recording = Recording::default();
    recording.invoke(0, "acquire", Value::Nil);
    recording.invoke(1, "acquire", Value::Nil);
    recording.ok(0, "acquire", 5);
    recording.ok(1, "acquire", 5);
    let report = recording.check("lock-safety");
    assert_eq!(anomalies(&report), ["token-not-larger"]);
    // Concurrent acquires may return their tokens in either order.
    recording.ops[3].value = Value::Int(4);
    assert_eq!(recording.check("lock-safety").validity, Validity::Valid);
}
