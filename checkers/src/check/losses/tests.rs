//! Counts the losses in small histories of each data type.

use std::io::Cursor;

use serde_json::json;

use super::*;
use crate::check::report::Finding;
use crate::formats::{self, ReadOptions};

/// A step is `final`, `restart`, `fault`, or `NODE F KEY ARGUMENT RESULT`. The result `?` is unknown.
fn report(steps: &str) -> Report {
    let (mut lines, mut restarts_ns) = (Vec::new(), Vec::new());
    for step in steps.split("; ") {
        let words = Vec::from_iter(step.split(' '));
        let value = |at: usize| words[at].parse::<serde_json::Value>().unwrap_or_default();
        match words[..] {
            ["restart"] => restarts_ns.push(lines.len() as i64),
            ["fault"] => lines.push(json!({
                "process": "nemesis", "type": "info", "f": "partition",
                "value": { "fault": 1, "event": "begin" },
            })),
            ["final"] => lines.push(json!({
                "process": "harness", "type": "info", "f": "phase",
                "value": { "phase": Phase::FinalReads.name() },
            })),
            _ => {
                let (process, end) = (lines.len(), if words[4] == "?" { "info" } else { "ok" });
                lines.extend([("invoke", 3), (end, 4)].map(|(kind, at)| {
                    json!({
                        "process": process, "type": kind, "node": words[0], "f": words[1],
                        "key": value(2), "value": value(at),
                    })
                }));
            }
        }
    }
    let last = lines.len() as u64 - 1;
    let text = String::from_iter(lines.into_iter().enumerate().map(|(index, mut line)| {
        (line["index"], line["time"]) = (index.into(), index.into());
        line.to_string() + "\n"
    }));
    let history = formats::open(Box::new(Cursor::new(text)), "", ReadOptions::default());
    let mut report = Report::new("linearizable", "");
    let finding = Finding::new("nonlinearizable", String::new(), &[], json!({}));
    report.add_violations([finding.with_title("Stale read").with_wrong([last])]);
    report.count_lost_writes(history.unwrap().map(Result::unwrap), &restarts_ns);
    report
}

fn lost(steps: &str) -> String {
    let lost = report(steps).lost_writes().map(|it| it.to_string());
    lost.unwrap_or_default().replace(" acknowledged", "")
}

#[test]
fn the_final_reads_of_each_data_type_show_what_is_gone() {
    for (steps, expected) in [
        (
            "a write 1 5 5; a write 2 6 6; final; a read 1 - -; a read 2 - -",
            "at least 2 writes",
        ),
        (
            "a write 1 5 5; a cas 1 [5,6] [5,6]; final; a read 1 - 5",
            "at least 1 write",
        ),
        (
            "a write 1 5 5; a delete 1 - -; final; a read 1 - 5",
            "at least 1 write",
        ),
        (
            r#"a write "k" 5 5; final; a scan - ["a","z"] []"#,
            "at least 1 write",
        ),
        (
            "a batch - [[1,5],[2,6]] -; final; a scan - [0,9] [[2,6]]",
            "at least 1 write",
        ),
        (
            r#"a txn - [["w",1,4],["w",1,5]] -; final; a txn - - [["r",1,null]]"#,
            "at least 1 write",
        ),
        (
            r#"a txn - [["append",1,4],["append",1,5]] -; final; a txn - - [["r",1,[]]]"#,
            "2 writes",
        ),
        (
            "a add - 1 1; a add - 2 2; a add - 3 ?; final; a read - - [2]",
            "1 write",
        ),
        (
            "a add - 5 5; a add - 3 3; a add - 4 4; final; a read - - 5",
            "at least 2 writes",
        ),
    ] {
        assert_eq!(lost(steps), expected, "{steps}");
    }
}

#[test]
fn a_write_that_may_have_been_replaced_or_is_still_somewhere_is_not_gone() {
    for steps in [
        "a write 1 5 ?; a write 1 6 6; final; a read 1 - 5",
        "a write 1 5 ?; final; a read 1 - -",
        "a put-with-ttl 1 [5,1] -; final; a read 1 - -",
        "a write 1 5 5; final; a read 1 - 99",
        "a write 1 5 5; final; a read 1 - 5; b read 1 - -; c read 1 - -",
        "a add - 1 1; final; a read - - []; a read - - [1]",
        "a add - 5 5; final; a read - - 5; b read - - 0",
    ] {
        assert_eq!(lost(steps), "", "{steps}");
        assert_eq!(report(steps).findings[0].title(), Some("Stale read"));
    }
}

#[test]
fn what_a_restart_takes_after_the_final_reads_is_a_lost_write() {
    let steps = "a write 1 5 5; final; b read 1 - 5; restart; a read 1 - -";
    assert_eq!(lost(steps), "at least 1 write");
    assert_eq!(report(steps).findings[0].title(), Some(LOST_WRITE));
    let sum = "a inc 1 - -; final; a read 1 - 1; restart; a read 1 - -";
    assert_eq!(lost(sum), "at least 1 write");
}

#[test]
fn a_replaced_write_is_gone_if_most_nodes_missed_it_and_no_read_has_lagged() {
    let of = |reads: &str| {
        lost(&format!(
            "a write 1 5 5; c write 2 7 7; {reads}; b write 1 6 6"
        ))
    };
    assert_eq!(of("a read 1 - -; b read 1 - -"), "at least 1 write");
    assert_eq!(of("b read 1 - -"), "");
    assert_eq!(of("fault; a read 1 - -; b read 1 - -"), "");
    assert_eq!(
        of("a read 1 - -; b read 1 - -; a read 2 - -; a read 2 - 7"),
        ""
    );
}
