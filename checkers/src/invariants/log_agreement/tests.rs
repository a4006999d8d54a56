//! Logs that differ.

use crate::Value;
use crate::check::report::Validity;
use crate::testing::recording::{Recording, anomalies, ints};

#[test]
fn diverging_logs_are_reported() {
    let mut recording = Recording::default();
    recording.call(0, "read", ints(&[1, 2, 3]));
    recording.call(1, "read", ints(&[1, 2]));
    let part = |from: i64, entries: &[i64]| {
        Value::Map(vec![
            (Value::keyword("from"), Value::Int(from)),
            (Value::keyword("entries"), ints(entries)),
        ])
    };
    recording.call(1, "read", part(2, &[3, 4]));
    assert_eq!(recording.check("log-agreement").validity, Validity::Valid);
    recording.call(2, "read", ints(&[1, 2, 3, 5, 6]));
    let report = recording.check("log-agreement");
    assert_eq!(anomalies(&report), ["diverging-log"]);
    assert_eq!(report.findings[0].ops, [5, 7]);
    assert_eq!(report.findings[0].details["place"], 3);
}

#[test]
fn positions_may_be_huge_but_not_negative() {
    for (position, is_accepted) in [(i64::MAX, true), (-1, false)] {
        let mut recording = Recording::default();
        let from = (Value::keyword("from"), Value::Int(position));
        let entries = (Value::keyword("entries"), ints(&[1, 2]));
        recording.call(0, "read", Value::Map(vec![from, entries]));
        let checked = recording.try_check("log-agreement", &Default::default());
        assert_eq!(checked.is_ok(), is_accepted);
    }
}
