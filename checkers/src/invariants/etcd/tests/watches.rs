//! Reports with one watch, read from their text.

use crate::check::report::{Report, Validity};
use crate::testing::recording::{Recording, anomalies};

/// Revisions 2 to 5. Request N begins at time 100 N.
const REQUESTS: [&[&str]; 4] = [&["a1"], &["a1", "a2"], &["b"], &["a2"]];

fn request(revision: usize, keys: &[&str]) -> String {
    let put = |key| {
        format!(r#"{{"Type":"put-operation","Put":{{"Key":"{key}","Value":"v{revision}"}}}}"#)
    };
    let puts = Vec::from_iter(keys.iter().map(put)).join(",");
    let results = vec!["{}"; keys.len()].join(",");
    format!(
        r#"{{"ClientId":0,"Input":{{"Type":"txn","LeaseGrant":null,"Txn":{{"OperationsOnSuccess":[{puts}]}}}},
        "Call":{revision}00,"Output":{{"Txn":{{"Results":[{results}]}},"Revision":{revision}}},"Return":{revision}50}}"#
    )
}

/// `a1@2` is a put. `+` marks it as a creation, and `<N` gives it the value of revision N as the
/// previous one. A bare number is a progress notice. `!` dates a response to before the requests.
fn response(text: &str) -> String {
    let time = if text.ends_with('!') { 1 } else { 900 };
    let text = text.trim_end_matches('!');
    if !text.contains('@') {
        return format!(r#"{{"IsProgressNotify":true,"Revision":{text},"Time":{time}}}"#);
    }
    let event = |text: &str| {
        let (key, rest) = text.split_once('@').unwrap();
        let (revision, mark) = rest.split_at(1);
        let more = match mark.strip_prefix('<') {
            Some(it) => format!(r#","PrevValue":{{"Value":"v{it}","ModRevision":{it}}}"#),
            None if mark == "+" => r#","IsCreate":true"#.to_owned(),
            None => String::new(),
        };
        format!(
            r#"{{"Type":"put-operation","Key":"{key}","Value":"v{revision}","Revision":{revision}{more}}}"#
        )
    };
    let events = Vec::from_iter(text.split(',').map(event)).join(",");
    format!(r#"{{"Events":[{events}],"Time":{time}}}"#)
}

fn check(from: i64, responses: &str) -> Report {
    let mut lines = Vec::from_iter((2..).zip(REQUESTS).map(|(at, keys)| request(at, keys)));
    let responses = Vec::from_iter(responses.split_whitespace().map(response)).join(",");
    lines.push(format!(
        r#"{{"Request":{{"Key":"a","WithPrefix":true,"Revision":{from}}},"Responses":[{responses}]}}"#
    ));
    Recording::parse(&lines.join("\n")).check("etcd")
}

#[test]
fn a_watch_may_begin_late_and_end_early() {
    for (from, responses) in [
        (2, ""),
        (2, "a1@2 a2@3,a1@3 4 4 a2@5 5"),
        (2, "a1@2+ a1@3<2,a2@3+"),
        (4, "3 a2@5"),
        (0, "a1@3,a2@3,a2@5"),
        (0, "3 a2@5"),
    ] {
        let report = check(from, responses);
        assert_eq!(report.validity, Validity::Valid, "{responses}: {report:?}");
    }
}

#[test]
fn each_guarantee_of_a_watch_is_judged() {
    for (from, responses, anomaly) in [
        (2, "a1@3,a2@3", "lost-event"),
        (0, "a1@2 a2@5", "lost-event"),
        (0, "a1@2 a1@3 a2@5", "lost-event"),
        (0, "2 4", "lost-event"),
        (2, "a1@2 a1@2", "duplicate-event"),
        (2, "a1@3,a2@3 a1@2", "out-of-order"),
        (2, "2 a1@2", "out-of-order"),
        (5, "a2@5 4", "out-of-order"),
        (3, "a1@2", "out-of-order"),
        (3, "a1@3 a2@3", "fractured-reads"),
        (4, "b@4", "thin-air-event"),
        (3, "a1@3+,a2@3+", "conflicting-event"),
        (2, "a1@2 a1@3,a2@3+", "conflicting-event"),
        (5, "a2@5<2", "conflicting-event"),
        (5, "a2@5!", "future-read"),
    ] {
        assert_eq!(anomalies(&check(from, responses)), [anomaly], "{responses}");
    }
}
