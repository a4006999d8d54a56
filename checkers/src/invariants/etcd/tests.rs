//! Correct and faulty etcd histories.

mod reports;
mod watches;

use super::{OLD_REVISION, WATCHES_DISAGREE};
use crate::check::report::Validity;
use crate::testing::recording::{Recording, anomalies};
use crate::{OpType, Process, Value};

fn list(items: impl IntoIterator<Item = Value>) -> Value {
    Value::List(items.into_iter().collect())
}

fn put(key: &str, value: i64) -> Value {
    list([Value::keyword("put"), Value::str(key), value.into()])
}

/// A transaction that puts `value` if the key has revision `of`.
fn transaction(key: &str, of: i64, value: i64) -> Value {
    let guard = list([Value::str(key), of.into()]);
    list([list([guard]), list([put(key, value)]), list([])])
}

fn done(revision: i64) -> Value {
    list([revision.into(), Value::Bool(false), list([Value::Int(0)])])
}

fn range() -> Value {
    let range = list([
        Value::keyword("range"),
        Value::str("a"),
        Value::str("b"),
        Value::Int(0),
    ]);
    list([range, Value::Int(0)])
}

/// A range result with `value`, written at revision `of`.
fn shown(revision: i64, value: i64, of: i64) -> Value {
    let row = list([Value::str("a1"), value.into(), of.into()]);
    list([
        revision.into(),
        Value::Bool(false),
        list([list([Value::Int(1), row])]),
    ])
}

fn watched(recording: &mut Recording, events: &[(i64, Value)]) {
    let events = events
        .iter()
        .map(|(revision, done)| list([(*revision).into(), done.clone()]));
    let watch = Process::Named("watch".into());
    recording.event(watch, OpType::Info, "watch", list(events));
}

/// An answered put, an unanswered put, and a read with the given result.
fn history(read: Value) -> Recording {
    let mut recording = Recording::default();
    watched(&mut recording, &[(2, put("a1", 1)), (3, put("a1", 2))]);
    recording.invoke(0, "etcd/txn", transaction("a1", 0, 1));
    recording.ok(0, "etcd/txn", done(2));
    recording.invoke(0, "etcd/txn", transaction("a1", 2, 2));
    recording.info(0, "etcd/txn", Value::Nil);
    recording.invoke(1, "etcd/range", range());
    recording.ok(1, "etcd/range", read);
    recording
}

#[test]
fn an_unanswered_request_may_take_effect() {
    let report = history(shown(3, 2, 3)).check("etcd");
    assert_eq!(report.validity, Validity::Valid, "{:?}", report.findings);
}

#[test]
fn answers_must_match_a_single_server() {
    let report = history(shown(3, 1, 2)).check("etcd");
    assert_eq!(anomalies(&report), ["wrong-answer"]);
    assert_eq!(
        report.findings[0].summary,
        "the range by process 1 returned a1 = 1 (written at revision 2) at revision 3, but a \
         single server would have returned a1 = 2 (written at revision 3)"
    );
}

#[test]
fn stale_revisions_are_found() {
    let mut recording = history(shown(3, 2, 3));
    recording.invoke(1, "etcd/range", range());
    recording.ok(1, "etcd/range", shown(2, 1, 2));
    assert_eq!(anomalies(&recording.check("etcd")), [OLD_REVISION]);
}

#[test]
fn unrequested_changes_and_conflicting_watches_are_found() {
    let mut recording = history(shown(3, 2, 3));
    watched(&mut recording, &[(3, put("a1", 7)), (4, put("a9", 7))]);
    assert_eq!(
        anomalies(&recording.check("etcd")),
        [WATCHES_DISAGREE, "unasked-change"]
    );
}

#[test]
fn an_unwatched_unanswered_change_is_unknown() {
    let mut recording = history(shown(3, 2, 3));
    recording.ops.remove(0);
    let report = recording.check("etcd");
    assert_eq!(report.validity, Validity::Unknown);
    assert!(report.unknown.is_some_and(|why| why.contains("revision 3")));
}

#[test]
fn a_later_request_cannot_explain_a_change() {
    let mut recording = Recording::default();
    watched(&mut recording, &[(2, put("a1", 1))]);
    let put_it = |recording: &mut Recording| {
        recording.invoke(0, "etcd/txn", transaction("a1", 0, 1));
        recording.info(0, "etcd/txn", Value::Nil);
    };
    let read_it = |recording: &mut Recording| {
        recording.invoke(1, "etcd/range", range());
        recording.ok(1, "etcd/range", shown(2, 1, 2));
    };
    let mut early = recording.clone();
    put_it(&mut early);
    read_it(&mut early);
    assert_eq!(early.check("etcd").validity, Validity::Valid);
    read_it(&mut recording);
    put_it(&mut recording);
    assert_eq!(anomalies(&recording.check("etcd")), ["unasked-change"]);
}
