//! Tests that pages respect size limits, include all failing calls, and escape values.

use faultbench_checkers::check::report::{Finding, Validity, Witness};
use faultbench_checkers::formats::{ReadOptions, json_lines};
use faultbench_checkers::history::Pairing;
use faultbench_checkers::statistics::Collector as StatisticsCollector;
use faultbench_checkers::{Op, OpType, Process, Value};
use serde_json::Value as Json;

use super::collect::Collector;
use super::picture::{Bar, Lane, Outcome, Step};
use super::survey::Survey;
use super::*;
use crate::verdict::{VerdictInputs, judge};

const HOSTILE: &str = "</script><img src=x onerror=alert(1)>{{data}}\u{202e}";

fn report(ops: &[u64], summary: &str) -> Report {
    let finding = Finding {
        anomaly: "nonlinearizable",
        summary: summary.to_owned(),
        ops: ops.to_vec(),
        time: None,
        details: serde_json::json!({ "possible_states": [summary] }),
    };
    let mut report = Report::new("linearizable", "linearizable registers");
    report.validity = Validity::Invalid;
    report.findings.push(finding);
    report
}

fn op(index: u64, kind: OpType, value: Value) -> Op {
    Op {
        index,
        time: Some(index as i64 * 1000),
        kind,
        process: Process::Client(0),
        f: "write".into(),
        value,
        key: None,
        node: None,
        error: None,
        is_final: false,
    }
}

fn collect(history: impl IntoIterator<Item = Op>) -> Collector {
    let (mut collector, mut pairing) = (Collector::default(), Pairing::default());
    for op in history {
        let paired = pairing.place(&op).expect("an event that fits");
        pairing.take(&op, paired);
        collector.push(&op, paired);
    }
    collector
}

/// Generates a history in which one process writes distinct strings.
fn writes(calls: u64, text: &str) -> impl Iterator<Item = Op> {
    (0..2 * calls).map(move |index| {
        let kind = [OpType::Invoke, OpType::Ok][index as usize % 2];
        op(index, kind, Value::str(&format!("{text}{}", index / 2)))
    })
}

fn collected(calls: u64, text: &str) -> Collector {
    collect(writes(calls, text))
}

fn html(report: &Report, picture: &Picture, calls_max: usize, bytes_max: usize) -> String {
    let verdict = judge(&VerdictInputs {
        report: Some(report),
        ok_ops: 1,
        ..VerdictInputs::default()
    });
    let warnings = [HOSTILE.to_owned()];
    let story = PageContent {
        title: HOSTILE,
        sentence: HOSTILE,
        verdict: Some(&verdict),
        report: Some(report),
        statistics: Some(&StatisticsCollector::new().finish()),
        warnings: &warnings,
        setting: None,
        run: None,
        explanations: &[],
    };
    sized(&story, picture, calls_max, bytes_max)
}

/// Extracts the JSON data embedded in a page.
fn data_of(page: &str) -> Json {
    let (_, rest) = page
        .split_once("id=\"data\" nonce=\"faultbench\">")
        .unwrap();
    let (json, _) = rest.split_once("</script>").unwrap();
    serde_json::from_str(json).unwrap()
}

fn length(column: &Json) -> usize {
    column.as_array().unwrap().len()
}

#[test]
fn markup_in_values_is_escaped() {
    let report = report(&[1], HOSTILE);
    let picture = collected(2, HOSTILE).finish(Some(&report));
    let page = html(&report, &picture, 10, usize::MAX);
    assert!(!page.contains("<img"), "markup out of a value");
    assert!(!page.contains('\u{202e}'), "a value turns the text around");
    assert_eq!(page.matches("</script>").count(), 2);
    let data = data_of(&page);
    let texts = data["texts"].as_array().unwrap();
    let shown = |text: &Json| {
        text.as_str()
            .unwrap()
            .contains("</script><img src=x onerror")
    };
    assert!(texts.iter().any(shown), "the value is shown as it is");
}

#[test]
fn a_page_keeps_its_limits_and_every_failing_call() {
    let failing = [1, 1001, 1999];
    let report = report(&failing, "a story");
    let picture = collected(1000, "some text that takes room ").finish(Some(&report));
    let whole = html(&report, &picture, usize::MAX, usize::MAX);
    assert_eq!(length(&data_of(&whole)["ops"]["begin"]), 1000);
    assert!(!whole.contains("The timeline shows"));
    let rest = html(&report, &picture, 0, usize::MAX).len();
    for (calls_max, bytes_max) in [(100, usize::MAX), (usize::MAX, rest + 20_000), (1, 1)] {
        let page = html(&report, &picture, calls_max, bytes_max);
        assert!(page.len() <= bytes_max.max(rest), "{calls_max} {bytes_max}");
        let data = data_of(&page);
        let held = length(&data["ops"]["begin"]);
        assert!((3..=calls_max.max(3)).contains(&held), "{held}");
        assert_eq!(length(&data["failures"][0]["ops"]), failing.len());
        let left_out = data["gaps"].as_array().unwrap().iter();
        let left_out: u64 = left_out.map(|gap| gap["count"].as_u64().unwrap()).sum();
        assert_eq!(left_out, 1000 - held as u64);
        let told = format!("The timeline shows {held} of 1000 operations");
        assert!(page.contains(&told));
    }
}

#[test]
fn columns_are_delta_encoded() {
    let report = report(&[3], "a story");
    let open = op(6, OpType::Invoke, Value::Nil);
    let collector = collect(writes(2, "v").chain([open]));
    let data = data_of(&html(
        &report,
        &collector.finish(Some(&report)),
        10,
        usize::MAX,
    ));
    let ops = &data["ops"];
    assert_eq!(ops["begin"], serde_json::json!([0, 2000, 4000]));
    assert_eq!(ops["length"], serde_json::json!([1000, 1000, -1]));
    assert_eq!(ops["invoke"], serde_json::json!([0, 2, 4]));
    assert_eq!(ops["complete"], serde_json::json!([1, 1, 0]));
    assert_eq!(ops["outcome"], serde_json::json!([0, 0, 3]));
    assert_eq!(data["failures"][0]["ops"], serde_json::json!([1]));
    assert_eq!(
        data["failures"][0]["states"],
        serde_json::json!(["a story"])
    );
}

#[test]
fn untimed_histories_use_indices() {
    let report = report(&[1], "a story");
    let events = [
        (5, OpType::Invoke),
        (9, OpType::Ok),
        (10, OpType::Invoke),
        (11, OpType::Ok),
    ];
    for time in [None, Some(0)] {
        let collector = collect(events.map(|(index, kind)| Op {
            time,
            ..op(index, kind, Value::Int(1))
        }));
        let data = data_of(&html(
            &report,
            &collector.finish(Some(&report)),
            10,
            usize::MAX,
        ));
        assert_eq!(data["timed"], Json::from(false));
        assert_eq!(data["origin"], Json::from(5));
        assert_eq!(data["ops"]["length"], serde_json::json!([4, 1]));
    }
}

#[test]
fn extreme_times_saturate() {
    let report = report(&[1], "a story");
    let times = [(0, i64::MIN), (1, i64::MAX), (2, 0), (3, -1)];
    let collector = collect(times.map(|(index, time)| Op {
        time: Some(time),
        ..op(
            index,
            [OpType::Invoke, OpType::Ok][index as usize % 2],
            Value::Nil,
        )
    }));
    let data = data_of(&html(
        &report,
        &collector.finish(Some(&report)),
        10,
        usize::MAX,
    ));
    assert_eq!(data["ops"]["length"], serde_json::json!([i64::MAX, 0]));
}

#[test]
fn the_smallest_plan_appears_only_once() {
    let report = report(&[1], HOSTILE);
    let picture = collected(2, "<section id=\"smallest\">").finish(Some(&report));
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("report.html");
    let before = html(&report, &picture, 10, usize::MAX);
    std::fs::write(&path, &before).unwrap();
    for section in ["<p>first</p>", "<p>second</p>"] {
        add_smallest(&path, section).unwrap();
    }
    let page = std::fs::read_to_string(&path).unwrap();
    assert_eq!(page.replace("\n<p>second</p>", ""), before);
    std::fs::write(&path, "another page").unwrap();
    add_smallest(&path, "").unwrap_err();
}

/// Two overlapping calls on one key take effect in reverse order. A third call uses another key.
#[test]
fn linearization_points_lie_within_their_calls() {
    let mut picture = Picture {
        calls: 3,
        lanes: vec![Lane { node: None }],
        ..Picture::default()
    };
    let f = picture.texts.id(&"write");
    let keys = [picture.texts.id(&"x"), picture.texts.id(&"y")];
    for (begin, end, key) in [(0, 50, keys[0]), (10, 40, keys[0]), (20, 60, keys[1])] {
        picture.ops.push(Bar {
            number: 0,
            lane: 0,
            process: 0,
            outcome: Outcome::Ok,
            begin,
            end: Some(end),
            invoke: begin as u64,
            complete: Some(end as u64),
            f,
            key: Some(key),
            node: None,
            value: None,
            result: None,
            error: None,
        });
    }
    let step = |op: u32| Step {
        op,
        state: format!("after {op}"),
    };
    picture.linearizations = vec![vec![step(2)], vec![step(1), step(0)]];
    let page = html(&report(&[], "a story"), &picture, 10, usize::MAX);
    let points = &data_of(&page)["points"];
    let expected = serde_json::json!([
        {"object": 0, "op": 2, "at": 20, "state": "after 2"},
        {"object": 1, "op": 1, "at": 10, "state": "after 1"},
        {"object": 1, "op": 0, "at": 10, "state": "after 0"},
    ]);
    assert_eq!(*points, expected);
}

#[test]
fn a_witness_is_drawn_only_if_it_respects_real_time() {
    let history = [
        (0, OpType::Invoke),
        (1, OpType::Ok),
        (2, OpType::Invoke),
        (3, OpType::Ok),
    ];
    let drawn = |ops: Vec<u64>| {
        let collector = collect(history.map(|(index, kind)| op(index, kind, Value::Nil)));
        let mut report = report(&[], "a story");
        report.witness = vec![Witness {
            key: serde_json::Value::Null,
            ops,
            states: vec!["one".into()],
        }];
        let steps = collector.finish(Some(&report)).linearizations;
        let told = steps.into_iter().flatten();
        told.map(|step| (step.op, step.state)).collect::<Vec<_>>()
    };
    let expected = [(0, "one".to_owned()), (1, String::new())];
    assert_eq!(drawn(vec![1, 3]), expected);
    assert_eq!(drawn(vec![3, 1]), []);
    assert_eq!(drawn(vec![1, 99]), []);
}

/// `lookup` must produce the same calls as `collect`, including every call cited by a finding.
#[test]
fn the_calls_of_a_run_are_looked_up_in_its_history() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("history.jsonl");
    for calls in [100, 30_000] {
        let history: Vec<Op> = writes(calls, "some text that takes room ").collect();
        let mut lines = Vec::new();
        history
            .iter()
            .for_each(|op| json_lines::write(op, &mut lines));
        std::fs::write(&path, lines).unwrap();
        let mut survey = Survey::default();
        let file = std::fs::File::open(&path).unwrap();
        let input = Box::new(std::io::BufReader::new(file));
        let pairing = &mut Pairing::default();
        survey
            .read(input, "", ReadOptions::default(), pairing)
            .unwrap();
        let report = report(&[17, 2 * calls - 1], "a story");
        let looked_up = lookup::details(survey, &path, Some(&report)).unwrap();
        let picture = looked_up.finish(Some(&report));
        assert_eq!(picture.failures[0].ops.len(), 2, "{calls}");
        assert!(picture.failures[0].beyond.is_empty());
        let all = collect(history).finish(Some(&report));
        for bar in &picture.ops {
            let same = &all.ops[bar.number as usize];
            let text =
                |picture: &Picture, bar: &Bar| picture.texts.text(bar.value.unwrap()).to_owned();
            assert_eq!(text(&picture, bar), text(&all, same));
            assert_eq!((bar.end, bar.complete), (same.end, same.complete));
        }
        let expected = if calls == 100 { 100..=100 } else { 9_000..=10_000 };
        assert!(
            expected.contains(&picture.ops.len()),
            "{}",
            picture.ops.len()
        );
    }
}
