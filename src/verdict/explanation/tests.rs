//! Tests the lookup of nodes, faults and answers.

mod checked;

use std::io::Cursor;

use faultbench_checkers::formats::{self, ReadOptions};
use faultbench_checkers::history::events::{FaultWindow, Leader};
use faultbench_checkers::statistics::Collector;

use serde_json::{Value as Json, json};

use super::*;
use crate::faults::evidence::Evidence;
use crate::topology::node::NodeId;

const SECOND: i64 = 1_000_000_000;

/// A write on n1 from 2 to 3 s, a call without an answer, a stale read on n3 from 6 to 7 s, and a
/// write on n2 from 7 to 8 s.
const HISTORY: &str = r#"
{:time 2000000000 :process 0 :node "n1" :type :invoke :f :txn :value [[:r 4 nil] [:w 3 9]]}
{:time 3000000000 :process 0 :node "n1" :type :ok :f :txn :value [[:r 4 1] [:w 3 9]]}
{:time 3000000000 :process 2 :node "n2" :type :invoke :f :cas :value [1 2]}
{:time 6000000000 :process 1 :node "n3" :type :invoke :f :read :value nil}
{:time 7000000000 :process 1 :node "n3" :type :ok :f :read :value nil}
{:time 7000000000 :process 3 :node "n2" :type :invoke :f :add :value 5}
{:time 8000000000 :process 3 :node "n2" :type :ok :f :add :value 5}"#;

fn record(id: u32, family: &str) -> FaultRecord {
    let evidence = Evidence::Installed {
        observed: String::new(),
    };
    let fields =
        json!({ "id": id, "family": family, "plan": "", "what": "", "evidence": evidence });
    serde_json::from_str(&fields.to_string()).unwrap()
}

/// Explains the stale read, given a partition that isolates node `minority`. The leader is n1.
fn explained(begin_s: i64, end_s: i64, minority: usize) -> Explanation {
    explained_with(begin_s, end_s, minority, Json::Null)
}

fn explained_with(begin_s: i64, end_s: i64, minority: usize, details: Json) -> Explanation {
    explained_among((begin_s, end_s, minority), details, Vec::new())
}

fn explained_among(
    (begin_s, end_s, minority): (i64, i64, usize),
    details: Json,
    others: Vec<FaultWindow>,
) -> Explanation {
    let mut statistics = Collector::new().finish();
    statistics.leaders.push(Leader {
        node: "n1".into(),
        since: 0,
    });
    statistics.windows.push(FaultWindow {
        fault: 1,
        family: "partition".into(),
        what: "n1".into(),
        begin: begin_s * SECOND,
        end: Some(end_s * SECOND),
    });
    statistics.windows.extend(others);
    let record = FaultRecord {
        minority_side: vec![NodeId(minority - 1)],
        ..record(1, "partition")
    };
    let finding = Finding {
        anomaly: "stale",
        summary: "summary".into(),
        ops: vec![0, 1, 2, 4],
        time: None,
        details,
    };
    let history =
        formats::open(Box::new(Cursor::new(HISTORY)), "", ReadOptions::default()).unwrap();
    let context = Context {
        words: &Words::default(),
        statistics: &statistics,
        faults: &[record],
        topology: Default::default(),
        restarted_ns: Some(end_s * SECOND + 1),
        clients_choose_nodes: false,
    };
    context
        .explain(&[finding], history.map(Result::unwrap))
        .remove(0)
}

#[test]
fn a_client_that_chooses_its_node_must_report_it() {
    let context = Context {
        words: &Words::default(),
        statistics: &Collector::new().finish(),
        faults: &[],
        topology: Topology::default(),
        restarted_ns: None,
        clients_choose_nodes: true,
    };
    let reported = HISTORY.replace(r#""n3" :type :ok"#, r#""n2" :type :ok"#);
    for (text, title) in [
        (HISTORY.to_owned(), "Stale read"),
        (reported, "Stale read on n2"),
    ] {
        let finding = Finding {
            anomaly: "stale",
            summary: "summary".into(),
            ops: vec![1, 4],
            time: None,
            details: Json::Null,
        };
        let history = formats::open(Box::new(Cursor::new(text)), "", ReadOptions::default());
        let explained = context.explain(&[finding], history.unwrap().map(Result::unwrap));
        assert_eq!(explained[0].title, title);
    }
}

#[test]
fn each_call_has_its_answer_and_the_wrong_one_names_the_node() {
    let explanation = explained(5, 8, 3);
    assert_eq!(explanation.title, "Stale read on n3");
    let steps = explanation.operations.iter().flat_map(|op| {
        op.steps
            .iter()
            .map(|(call, answer)| (&**call, &**answer, op.wrong))
    });
    let expected = [
        ("read key 4", "1", false),
        ("write 9 to key 3", "ok", false),
        ("cas from 1 to 2", "no response", false),
        ("read", "nil", true),
    ];
    assert_eq!(steps.collect::<Vec<_>>(), expected);
}

#[test]
fn the_fault_is_placed_in_time() {
    for (begin, end, minority, expected) in [
        (
            5,
            8,
            3,
            "During the operation \"read\", n3 was cut off from the leader n1 \
             (partition, 5.00–8.00 s).",
        ),
        (
            5,
            8,
            2,
            "Fault at the time: partition n1 (5.00–8.00 s). n3 was on the majority side. n1 was the leader",
        ),
        (4, 5, 3, "Earlier, n3 was cut off from the leader n1"),
        (4, 5, 2, "Fault between these operations"),
        (0, 1, 3, "at 7.00 s. The previous fault was partition"),
        (
            0,
            1,
            3,
            "Before it showed, nodes were stopped and started again",
        ),
        (8, 9, 3, "before the first fault"),
        (1, 8, 1, "the leader n1 was cut off from the majority"),
    ] {
        let text = explained(begin, end, minority).text;
        assert!(text.contains(expected), "{text}");
    }
}

#[test]
fn the_usual_cause_depends_on_which_node_was_isolated() {
    let cause = |isolated| explained(1, 8, isolated).cause.unwrap();
    assert!(cause(3).contains("its own copy"));
    assert!(cause(1).contains("the other nodes never receive"));
}

#[test]
fn a_follower_is_not_blamed_for_a_write_that_it_forwarded() {
    let lost = |isolated| explained_with(1, 9, isolated, json!({ "wrong": [6], "title": "Lost" }));
    assert_eq!(lost(3).title, "Lost via n2 (leader: n1)");
    assert!(
        lost(4)
            .text
            .contains("n2 probably just forwarded the operation")
    );
    // If n2 cannot reach the leader, it cannot have forwarded the write, so n2 is blamed.
    assert_eq!(lost(2).title, "Lost on n2");
    assert_eq!(lost(1).title, "Lost on n2");
}

#[test]
fn a_report_about_another_node_names_that_node() {
    let details = json!({ "wrong": [4], "reported_nodes": { "4": "n5" } });
    let explanation = explained_with(5, 8, 5, details);
    assert_eq!(explanation.title, "Stale read on n5");
    assert!(explanation.text.contains("n5 was cut off from the leader"));
    assert_eq!(explanation.operations[2].node.as_deref(), Some("n3"));
}

#[test]
fn a_note_goes_to_the_read_of_its_key() {
    let note = |key| json!({ "notes": [{ "op": 1, "key": key, "text": "misses T2's write" }] });
    let notes = |key| {
        explained_with(5, 8, 3, note(key))
            .operations
            .remove(0)
            .notes
    };
    assert_eq!(
        notes("4"),
        [("read key 4".into(), "misses T2's write".into())]
    );
    assert_eq!(notes("3"), []);
}

#[test]
fn cells_are_short_and_free_of_control_characters() {
    assert_eq!(operations::cell("a\n\u{1b}[0m"), r"a\n\u{1b}[0m");
    let list = format!("{:?}", (1000..1100).collect::<Vec<_>>());
    assert_eq!(
        operations::cell(list),
        "[1000, 1001, … 1095, 1096, 1097, 1098, 1099]"
    );
}

#[test]
fn steps_on_other_keys_are_folded() {
    let steps = [1, 12, 3]
        .map(|key| (format!("read key {key}"), String::new()))
        .to_vec();
    let finding = Finding {
        anomaly: "G1a",
        summary: "T1 read key 12 = 7".into(),
        ops: Vec::new(),
        time: None,
        details: serde_json::Value::Null,
    };
    let steps = relevant_steps(
        &Operation {
            steps,
            ..Operation::default()
        },
        &finding,
    );
    let calls: Vec<&str> = steps.iter().map(|(call, _)| call.as_str()).collect();
    assert_eq!(calls, ["read key 12", "(2 steps on other keys)"]);
}

#[test]
fn every_fault_between_the_calls_is_named() {
    let kill = |fault: u64, begin_s: i64| FaultWindow {
        fault,
        family: "kill".into(),
        what: format!("kill n{fault}"),
        begin: begin_s * SECOND,
        end: Some((begin_s + 1) * SECOND),
    };
    let text = explained_among(
        (5, 8, 3),
        Json::Null,
        vec![kill(2, 3), kill(3, 4), kill(4, 9)],
    )
    .text;
    let also = "Also between these operations: kill n2 (3.00–4.00 s); kill n3 (4.00–5.00 s).";
    assert!(
        text.contains(&format!("(partition, 5.00–8.00 s). {also}")),
        "{text}"
    );
}
