//! Hand-written streams that each violate one guarantee.

use crate::check::report::{Report, Validity};
use crate::history::Process;
use crate::testing::recording::{Recording, anomalies};
use crate::{OpType, Value};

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

/// The result of a call that returns one part of a named stream. `None` is a delete.
pub(super) fn part(stream: i64, from: i64, offset: i64, events: &[(i64, Option<i64>)]) -> Value {
    let event = |&(at, value): &(i64, Option<i64>)| {
        Value::List(vec![at.into(), value.map_or(Value::Nil, Value::Int)])
    };
    let fields = [
        ("stream", stream.into()),
        ("from", from.into()),
        ("offset", offset.into()),
        ("events", Value::List(events.iter().map(event).collect())),
    ];
    let fields = fields.map(|(name, value)| (Value::keyword(name), value));
    Value::List(vec![Value::Map(fields.into())])
}

/// Adds a delete at revision 15 to four writes. Each part is returned by another process.
fn collected(parts: &[Value]) -> Report {
    let mut recording = written(4);
    recording.invoke(1, "delete", Value::Nil);
    recording.ok(1, "delete", 15);
    for (process, part) in (2..).zip(parts) {
        recording.invoke(process, "watch", Value::Nil);
        recording.ok(process, "watch", part.clone());
    }
    recording.check("watch")
}

#[test]
fn a_watch_owes_every_event_from_its_start() {
    let from = |from| collected(&[part(1, from, 0, &[(20, Some(2))])]);
    assert_eq!(from(16).validity, Validity::Valid);
    assert_eq!(
        from(15).findings[0].summary,
        "the watch from revision 15 saw 2 at revision 20, but never saw a delete at revision 15"
    );
    assert_eq!(anomalies(&from(21)), ["out-of-order"]);
}

#[test]
fn a_named_stream_is_joined_by_offsets() {
    let first = part(1, 10, 0, &[(10, Some(1)), (15, None)]);
    let then = |offset, revision| {
        let second = part(1, 10, offset, &[(revision, Some(revision / 10))]);
        anomalies(&collected(&[second, first.clone()]))
    };
    assert_eq!(then(2, 20), [""; 0]);
    assert_eq!(then(2, 30), ["lost-event"]);
    assert_eq!(then(2, 10), ["duplicate-event"]);
    // The history lacks the part in between.
    assert_eq!(then(3, 30), [""; 0]);
}

#[test]
fn a_delete_event_needs_a_delete_that_may_have_happened() {
    let after = |end: Option<OpType>| {
        let mut recording = written(2);
        if let Some(end) = end {
            recording.invoke(1, "delete", Value::Nil);
            recording.event(Process::Client(1), end, "delete", Value::Nil);
        }
        recording.invoke(2, "rewind", Value::str("write"));
        recording.info(2, "rewind", Value::str("write"));
        recording.invoke(3, "rewind", Value::str("write"));
        recording.ok(3, "rewind", part(1, 10, 0, &[(10, Some(1)), (11, None)]));
        anomalies(&recording.check("watch"))
    };
    assert_eq!(after(Some(OpType::Info)), [""; 0]);
    assert_eq!(after(Some(OpType::Fail)), ["aborted-event"]);
    assert_eq!(after(None), ["thin-air-event"]);
}

fn with_revision(mut recording: Recording, revision: i64) -> Vec<&'static str> {
    recording.invoke(9, "revision", Value::Nil);
    recording.ok(9, "revision", revision);
    anomalies(&recording.check("watch"))
}

#[test]
fn a_store_wide_revision_never_decreases() {
    assert_eq!(with_revision(written(3), 20), [""; 0]);
    assert_eq!(with_revision(written(3), 19), ["old-revision"]);
    let mut reused = written(3);
    reused.invoke(1, "delete", Value::Nil).key = Some(1.into());
    reused.ok(1, "delete", 20).key = Some(1.into());
    // Without a `revision` call, each key may have its own revisions.
    assert_eq!(anomalies(&reused.check("watch")), [""; 0]);
    assert_eq!(with_revision(reused, 20), ["old-revision"]);
}

#[test]
fn concurrent_changes_have_different_revisions_in_any_order() {
    let answered = |revisions: [i64; 2]| {
        let mut recording = Recording::default();
        for process in [0, 1] {
            recording.invoke(process, "delete", Value::Nil);
        }
        for (process, revision) in (0..).zip(revisions) {
            recording.ok(process, "delete", revision);
        }
        with_revision(recording, 8)
    };
    assert_eq!(answered([8, 7]), [""; 0]);
    assert_eq!(answered([8, 8]), ["two-changes"]);
}

/// Writes of 1, 2 and 3 without revisions, and one watch.
fn unrevised(overlap: bool, seen: &[(i64, i64)]) -> Recording {
    let mut recording = Recording::default();
    recording.invoke(0, "write", 1);
    if overlap {
        recording.call(1, "write", 2);
    }
    recording.ok(0, "write", 1);
    if !overlap {
        recording.call(1, "write", 2);
    }
    recording.call(0, "write", 3);
    recording.invoke(2, "watch", Value::Nil);
    recording.ok(2, "watch", events(seen));
    recording
}

#[test]
fn the_real_time_order_of_writes_is_judged_with_a_revision_call_and_else_named() {
    for (seen, anomaly) in [
        (&[(2, 1), (4, 3)][..], "lost-event"),
        (&[(2, 2), (3, 1)], "old-revision"),
    ] {
        let report = unrevised(false, seen).check("watch");
        assert_eq!(report.validity, Validity::Valid);
        assert!(report.warnings[0].contains("real-time order"));
        assert_eq!(with_revision(unrevised(false, seen), 9), [anomaly]);
        assert_eq!(with_revision(unrevised(true, seen), 9), [""; 0]);
    }
    for seen in [&[(2, 1), (3, 2), (4, 3)][..], &[(2, 1)], &[(4, 3)]] {
        assert_eq!(unrevised(false, seen).check("watch").warnings, [""; 0]);
    }
}
