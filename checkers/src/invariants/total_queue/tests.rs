//! Hand-written queue histories.

use crate::Value;
use crate::check::report::Validity;
use crate::testing::recording::{Recording, anomalies, ints};

#[test]
fn a_queue_that_gives_everything_back_is_valid() {
    let mut recording = Recording::default();
    recording.call(0, "enqueue", 1);
    recording.invoke(1, "enqueue", 2);
    recording.info(1, "enqueue", 2);
    recording.call(0, "enqueue", 3);
    recording.call(2, "dequeue", 1);
    recording.call(2, "drain", ints(&[2, 3, 3]));
    let report = recording.check("total-queue");
    assert_eq!(report.validity, Validity::Valid);
    assert_eq!(anomalies(&report), ["duplicated"]);
    assert_eq!(report.figures["recovered"], 1);
}

#[test]
fn lost_and_invented_elements_are_found() {
    let mut recording = Recording::default();
    recording.call(0, "enqueue", 1);
    recording.call(2, "drain", ints(&[7]));
    let report = recording.check("total-queue");
    assert_eq!(report.validity, Validity::Invalid);
    assert_eq!(anomalies(&report), ["lost", "unexpected"]);
    assert_eq!(
        report.findings[0].summary,
        "element 1 was enqueued successfully but never dequeued"
    );
}

#[test]
fn an_unanswered_dequeue_may_explain_a_missing_element() {
    let mut recording = Recording::default();
    recording.call(0, "enqueue", 1);
    recording.invoke(2, "dequeue", Value::Nil);
    recording.info(2, "dequeue", Value::Nil);
    recording.call(3, "drain", ints(&[]));
    let report = recording.check("total-queue");
    assert_eq!(report.validity, Validity::Unknown);
    assert_eq!(anomalies(&report), [""; 0]);
    recording.call(0, "enqueue", 2);
    recording.call(3, "drain", ints(&[]));
    assert_eq!(recording.check("total-queue").validity, Validity::Invalid);
}

#[test]
fn an_undrained_queue_is_unknown() {
    let mut recording = Recording::default();
    recording.call(0, "enqueue", 1);
    recording.invoke(2, "drain", Value::Nil);
    recording.fail(2, "drain", Value::Nil);
    assert_eq!(recording.check("total-queue").validity, Validity::Unknown);
    recording.call(2, "drain", ints(&[]));
    assert_eq!(recording.check("total-queue").validity, Validity::Invalid);
}

#[test]
fn a_failed_enqueue_must_not_be_dequeued() {
    let mut recording = Recording::default();
    recording.invoke(0, "enqueue", 1);
    recording.fail(0, "enqueue", 1);
    let mut again = recording.clone();
    again.call(0, "enqueue", 1);
    for recording in [&mut recording, &mut again] {
        recording.invoke(1, "dequeue", Value::Nil);
        recording.ok(1, "dequeue", 1);
    }
    assert_eq!(anomalies(&recording.check("total-queue")), ["unexpected"]);
    assert_eq!(again.check("total-queue").validity, Validity::Valid);
}

#[track_caller]
fn may_be_queued(recording: &Recording) {
    let report = recording.check("total-queue");
    assert_eq!(report.validity, Validity::Valid);
    assert_eq!(anomalies(&report), [""; 0]);
    assert!(report.warnings[0].contains("may still be queued"));
}

#[test]
fn only_a_later_drain_of_its_queue_proves_an_element_lost() {
    let mut recording = Recording::default();
    recording.call(0, "enqueue", 1);
    recording.invoke(1, "drain", Value::Nil);
    recording.call(0, "enqueue", 2);
    recording.ok(1, "drain", ints(&[1]));
    recording.call(0, "enqueue", 1);
    recording.invoke(1, "drain", Value::Nil).key = Some(5.into());
    recording.ok(1, "drain", ints(&[])).key = Some(5.into());
    may_be_queued(&recording);
    recording.call(1, "drain", ints(&[1]));
    assert_eq!(anomalies(&recording.check("total-queue")), ["lost"]);
}

#[test]
fn without_a_drain_a_last_dequeue_that_finds_nothing_proves_a_loss() {
    let mut recording = Recording::default();
    recording.call(0, "enqueue", 1);
    recording.call(0, "enqueue", 2);
    recording.call(1, "dequeue", Value::Nil);
    recording.call(1, "dequeue", 1);
    may_be_queued(&recording);
    recording.call(1, "dequeue", Value::Nil);
    assert_eq!(anomalies(&recording.check("total-queue")), ["lost"]);
}
