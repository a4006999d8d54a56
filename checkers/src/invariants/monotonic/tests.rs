//! Tests that decreasing reads are detected.

use crate::Value;
use crate::check::report::Validity;
use crate::testing::recording::{Recording, anomalies};

#[test]
fn a_process_must_not_read_less_than_before() {
    let mut recording = Recording::default();
    recording.call(0, "read", Value::Nil);
    recording.call(0, "read", 3);
    recording.call(1, "read", 2);
    recording.call(0, "read", 3);
    assert_eq!(recording.check("monotonic").validity, Validity::Valid);
    recording.call(1, "read", 1);
    let report = recording.check("monotonic");
    assert_eq!(anomalies(&report), ["non-monotonic-read"]);
    assert_eq!(
        report.findings[0].summary,
        "process 1 read 1, though it had already read 2 and the value only grows"
    );
}

#[test]
fn without_a_second_read_nothing_is_known() {
    let mut recording = Recording::default();
    recording.call(0, "read", 3);
    assert_eq!(recording.check("monotonic").validity, Validity::Unknown);
}
