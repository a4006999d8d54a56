//! Hand-written streams that each violate one guarantee.

use crate::Value;
use crate::check::report::{Report, Validity};
use crate::testing::recording::{Recording, anomalies};

fn events(events: &[(i64, i64)]) -> Value {
    let pair =
        |(revision, value): &(i64, i64)| crate::testing::recording::ints(&[*revision, *value]);
    Value::List(events.iter().map(pair).collect())
}

/// Writes 1, 2, … at revisions 10, 20, …. The last write gets no answer.
fn written(count: i64) -> Recording {
    let mut recording = Recording::default();
    for value in 1..=count {
        recording.invoke(0, "write", Value::Int(value));
        let revised = crate::testing::recording::ints(&[value, value * 10]);
        if value < count {
            recording.ok(0, "write", revised);
        } else {
            recording.info(0, "write", Value::Int(value));
        }
    }
    recording
}

fn watched(streams: &[(i64, &[(i64, i64)])]) -> Report {
    let mut recording = written(4);
    for (process, stream) in streams {
        recording.invoke(*process, "watch", Value::Nil);
        recording.ok(*process, "watch", events(stream));
    }
    recording.check("watch")
}

#[test]
fn a_stream_resumes_where_it_stopped() {
    let fine = watched(&[
        (1, &[(10, 1), (20, 2)]),
        (1, &[(30, 3)]),
        (2, &[(20, 2), (30, 3), (40, 4)]),
        (3, &[]),
    ]);
    assert_eq!(fine.validity, Validity::Valid, "{:?}", fine.findings);
    let again = watched(&[(1, &[(10, 1), (20, 2)]), (1, &[(20, 2), (30, 3)])]);
    assert_eq!(anomalies(&again), ["duplicate-event"]);
    let lost = watched(&[(1, &[(10, 1)]), (1, &[(30, 3)])]);
    assert_eq!(anomalies(&lost), ["lost-event"]);
    assert_eq!(
        lost.findings[0].summary,
        "the watch by process 1 saw 3 at revision 30, but never saw 2 at revision 20"
    );
}

#[test]
fn each_promise_is_checked() {
    assert_eq!(
        anomalies(&watched(&[(1, &[(20, 2), (10, 1)])])),
        ["out-of-order"]
    );
    // The last write appears only in the other stream.
    let lost = watched(&[(1, &[(20, 2), (25, 4), (30, 3)]), (2, &[(20, 2), (30, 3)])]);
    assert_eq!(anomalies(&lost), ["lost-event"]);
    assert_eq!(
        anomalies(&watched(&[(1, &[(10, 2)])])),
        ["conflicting-event"]
    );
    assert_eq!(anomalies(&watched(&[(1, &[(15, 9)])])), ["thin-air-event"]);
    let mut failed = written(2);
    failed.invoke(3, "write", 7);
    failed.fail(3, "write", 7);
    failed.invoke(4, "watch", Value::Nil);
    failed.info(4, "watch", events(&[(12, 7)]));
    assert_eq!(anomalies(&failed.check("watch")), ["aborted-event"]);
}

#[test]
fn an_uninformative_history_is_unknown() {
    assert_eq!(
        Recording::default().check("watch").validity,
        Validity::Unknown
    );
    assert_eq!(written(3).check("watch").validity, Validity::Unknown);
    let mut wrong = Recording::default();
    wrong.call(0, "watch", Value::List(vec![Value::Int(3)]));
    let error = wrong
        .try_check("watch", &Default::default())
        .expect_err("no event");
    assert!(error.expected.contains("[revision value]"), "{error}");
}

#[test]
fn a_value_may_be_written_again() {
    let pair = |a, b| crate::testing::recording::ints(&[a, b]);
    let mut recording = Recording::default();
    recording.invoke(0, "write", 1);
    recording.fail(0, "write", 1);
    let mut early = recording.clone();
    recording.invoke(0, "write", 1);
    recording.ok(0, "write", pair(1, 5));
    recording.invoke(1, "watch", Value::Nil);
    recording.ok(1, "watch", events(&[(5, 1)]));
    let report = recording.check("watch");
    assert_eq!(report.validity, Validity::Valid, "{:?}", report.findings);
    early.invoke(1, "watch", Value::Nil);
    early.ok(1, "watch", events(&[(5, 1)]));
    early.call(0, "write", 1);
    assert_eq!(anomalies(&early.check("watch")), ["aborted-event"]);
    // A written value that is itself a pair must not be mistaken for `[value revision]`.
    let mut pairs = Recording::default();
    pairs.call(0, "write", pair(7, 8));
    pairs.invoke(1, "watch", Value::Nil);
    let seen = Value::List(vec![Value::List(vec![Value::Int(8), pair(7, 8)])]);
    pairs.ok(1, "watch", seen);
    assert_eq!(pairs.check("watch").validity, Validity::Valid);
}

#[test]
fn one_write_has_one_event() {
    let twice = watched(&[(1, &[(10, 1), (11, 1), (20, 2)])]);
    assert_eq!(anomalies(&twice), ["duplicate-event"]);
}
