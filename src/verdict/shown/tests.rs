//! Dates the anomalies of small histories of a set.

use std::io::Cursor;

use serde_json::json;

use super::*;
use crate::plan::Setting;
use crate::plan::tests::setting;
use crate::verdict::results::Times;
use crate::verdict::{VerdictInputs, judge};

/// Each event is `process type function value`, and the nth has the time `10 * n`.
fn dated(events: &[&str], anomaly: &str, faults_ns: &[i64], restarted_ns: Option<i64>) -> Results {
    let line = |(index, event): (usize, &str)| {
        let words = Vec::from_iter(event.split(' '));
        let value = |at: usize| words[at].parse::<serde_json::Value>().unwrap();
        let op = json!({
            "index": index, "time": 10 * (index + 1), "process": value(0),
            "type": words[1], "f": words[2], "value": value(3),
        });
        op.to_string() + "\n"
    };
    let events = events.iter().flat_map(|it| it.split("; "));
    let text = String::from_iter(events.enumerate().map(line));
    let history = || Some(Box::new(Cursor::new(text.clone())) as History);
    let setting = Setting {
        workload: "set".into(),
        target: "raft".into(),
        ..setting()
    };
    let request = Request::of_run(&setting, Limits::default()).unwrap();
    let analysis = analyse(history().unwrap(), "", &request).unwrap();
    let symptom = Symptom::anomaly(anomaly, None);
    assert!(
        analysis
            .report
            .findings
            .iter()
            .any(|it| it.anomaly == anomaly)
    );
    let stored = json!({
        "version": 1, "faultbench": "", "started": "", "setting": setting, "sentence": "",
        "verdict": judge(&VerdictInputs::default()), "symptoms": [symptom], "warnings": [],
        "report": analysis.report, "statistics": analysis.statistics, "faults": [],
        "interrupted": false, "network": "", "times_ms": Times::default(), "dir": "",
    });
    let mut results: Results = serde_json::from_value(stored).unwrap();
    assert_eq!(results.shown_ns(&symptom), None);
    let injections = Vec::from_iter(faults_ns.iter().map(|ns| *ns..ns + 1));
    results.restarted_ns = restarted_ns;
    date(&mut results, &injections, Limits::default(), &history);
    results.statistics = None;
    serde_json::from_value(json!(results)).unwrap()
}

fn shown_ns(events: &[&str], anomaly: &str, fault_ns: i64) -> Option<i64> {
    dated(events, anomaly, &[fault_ns], None).shown_ns(&Symptom::anomaly(anomaly, None))
}

const ADDED: &str = "0 invoke add 1; 0 ok add 1";
const MISSED: &str = "1 invoke read null; 1 ok read []";

#[test]
fn a_loss_has_shown_once_the_read_has_answered() {
    assert_eq!(shown_ns(&[ADDED, MISSED, MISSED], "lost", 45), Some(44));
    assert_eq!(shown_ns(&[ADDED, MISSED, MISSED], "lost", 35), None);
}

#[test]
fn a_loss_is_dated_and_quoted_where_it_first_showed() {
    // The checker prefers the acknowledged element, which is lost only after the restart.
    let unknown = "2 invoke add 2; 2 info add 2; 1 invoke read null; 1 ok read [2]";
    let events = [unknown, MISSED, ADDED, MISSED];
    for (faults_ns, restarted_ns) in [(&[5][..], Some(65)), (&[5, 45, 65, 85, 95], None)] {
        let results = dated(&events, "lost", faults_ns, restarted_ns);
        assert_eq!(results.shown_ns(&Symptom::anomaly("lost", None)), Some(64));
        let findings = results.report.unwrap().findings;
        let times = Vec::from_iter(findings.iter().map(|it| it.time));
        assert_eq!(times, [Some(60), Some(100)]);
    }
}

#[test]
fn a_missing_element_is_not_lost_yet_if_reads_lag() {
    let broadcast = ADDED.replace("add", "broadcast");
    assert_eq!(shown_ns(&[&broadcast, MISSED, MISSED], "lost", 45), None);
    let other = ADDED.replace('1', "2");
    let late = MISSED.replace("[]", "[2]");
    assert_eq!(shown_ns(&[ADDED, &other, MISSED, &late], "lost", 65), None);
}

#[test]
fn a_read_is_not_dirty_until_its_write_has_failed() {
    let events = ["0 invoke add 1; 1 invoke read null; 1 ok read [1]; 0 fail add 1"];
    assert_eq!(shown_ns(&events, "unexpected", 35), None);
    assert_eq!(shown_ns(&events, "unexpected", 45), Some(44));
}

#[test]
fn what_is_noticed_during_an_injection_comes_after_the_fault() {
    let by_ns = |at_ns| Shown::noticed(Symptom::MalformedReply, at_ns, &[10..20, 40..50]).by_ns;
    assert_eq!([5, 15, 25].map(by_ns), [5, 21, 25]);
}
