//! Hand-written set histories, and comparisons with brute-force oracles.

use std::collections::BTreeSet;

use proptest::prelude::*;

use super::explain::ELEMENTS_LISTED_MAX;
use super::*;
use crate::check::report::NOTHING_TESTED;
use crate::testing::recording::{Recording, anomalies, ints};

fn first_proof(recording: &Recording) -> String {
    let report = recording.check("set");
    report.findings[0].proof().expect("a proof").to_owned()
}

#[test]
fn a_set_that_keeps_everything_is_valid() {
    let mut recording = Recording::default();
    recording.call(0, "add", 1);
    recording.invoke(1, "add", 2);
    recording.info(1, "add", 2);
    recording.invoke(0, "add", 3);
    recording.fail(0, "add", 3);
    recording.call(0, "read", ints(&[1, 2]));
    let report = recording.check("set");
    assert_eq!(report.validity, Validity::Valid, "{:?}", report.findings);
    assert_eq!(report.figures["recovered"], 1);
    assert_eq!(report.figures["stable"], 2);
}

#[test]
fn a_lost_element_is_reported() {
    let mut recording = Recording::default();
    recording.call(0, "add", 1);
    recording.call(0, "add", 2);
    recording.call(0, "read", ints(&[1, 2]));
    recording.call(3, "read", ints(&[2]));
    let report = recording.check("set");
    assert_eq!(report.validity, Validity::Invalid);
    assert_eq!(
        report.findings[0].summary,
        "the store acknowledged element 1 and then lost it. Every read that began at 0.006 s or \
         later lacks the element"
    );
    assert_eq!(report.findings[0].ops, [1, 6, 7, 4]);
}

fn fault(recording: &mut Recording, number: i64, event: &str) {
    let value = Value::Map(vec![
        (Value::keyword("fault"), Value::Int(number)),
        (Value::keyword("event"), Value::str(event)),
        (
            Value::keyword("what"),
            Value::str("partition n1 | the rest"),
        ),
    ]);
    recording.event(crate::Process::NEMESIS, OpType::Info, "partition", value);
}

#[test]
fn losses_are_grouped_by_fault() {
    let mut recording = Recording::default();
    recording.call(0, "add", 1);
    fault(&mut recording, 1, "begin");
    recording.call(0, "add", 2);
    recording.call(0, "add", 3);
    fault(&mut recording, 1, "end");
    recording.call(0, "add", 4);
    recording.call(0, "read", ints(&[1]));
    let report = recording.check("set");
    assert_eq!(
        first_proof(&recording),
        "3 elements (starting with 2 and ending with 4) were lost between 0.009 s and 0.011 s, \
         after fault 1 (partition n1 | the rest, 0.002 s to 0.007 s)."
    );
    assert_eq!(report.findings[0].details["by_fault"][0]["count"], 3);
}

#[test]
fn a_loss_is_not_blamed_on_an_earlier_fault() {
    let mut recording = Recording::default();
    recording.call(0, "add", 1);
    recording.call(0, "add", 2);
    fault(&mut recording, 1, "begin");
    fault(&mut recording, 1, "end");
    recording.call(0, "read", ints(&[2]));
    recording.call(0, "add", 3);
    fault(&mut recording, 2, "begin");
    fault(&mut recording, 2, "end");
    let mut unread = recording.clone();
    recording.call(0, "read", ints(&[]));
    let proof = first_proof(&recording);
    let expected = "Element 1 was lost between 0.001 s and 0.007 s, during fault 1 (partition n1 \
                    | the rest, 0.004 s to 0.005 s). 2 elements (starting with 2 and ending with \
                    3) were lost between 0.009 s and 0.013 s, during fault 2 (partition n1 | the \
                    rest, 0.010 s to 0.011 s).";
    assert!(proof.ends_with(expected), "{proof}");
    // Without a read between two faults, either fault may have caused the loss.
    fault(&mut unread, 3, "begin");
    unread.call(0, "read", ints(&[]));
    let proof = first_proof(&unread);
    let expected = "2 elements (starting with 2 and ending with 3) were lost between 0.009 s and \
                    0.014 s, during one of faults 2–3, which together span 0.010 s to the end.";
    assert!(proof.ends_with(expected), "{proof}");
}

/// The primary changed between two faults, while neither was active.
#[test]
fn a_loss_at_failover_names_the_new_leader() {
    let mut recording = Recording::default();
    let leads = |recording: &mut Recording, node: &str| {
        let entry = |name: &str, value| (Value::keyword(name), value);
        let value = vec![
            entry("node", Value::str(node)),
            entry("leads", Value::Bool(true)),
        ];
        let harness = crate::Process::Named("harness".into());
        recording.event(harness, OpType::Info, "leader", Value::Map(value));
    };
    leads(&mut recording, "n3");
    fault(&mut recording, 1, "begin");
    fault(&mut recording, 1, "end");
    recording.call(0, "add", 1);
    leads(&mut recording, "n2");
    recording.call(0, "read", ints(&[]));
    fault(&mut recording, 2, "begin");
    let proof = first_proof(&recording);
    let expected = "Element 1 was lost between 0.004 s and 0.007 s, when n2 took over from n3.";
    assert!(proof.ends_with(expected), "{proof}");
}

#[test]
fn a_stale_read_breaks_only_a_linearizable_set() {
    let mut recording = Recording::default();
    recording.call(0, "add", 1);
    recording.call(0, "read", ints(&[]));
    recording.call(0, "read", ints(&[1]));
    let report = recording.check("set");
    assert_eq!(
        (report.validity, anomalies(&report)),
        (Validity::Invalid, vec!["stale"])
    );
    let params = Params {
        linearizable: false,
        ..Params::default()
    };
    let report = recording
        .try_check("set", &params)
        .expect("a readable history");
    assert_eq!(
        (report.validity, anomalies(&report)),
        (Validity::Valid, vec!["stale"])
    );
    assert_eq!(report.figures["stable_latency_ns"]["max"], 1_000_000);
    let summary = &report.findings[0].summary;
    assert!(summary.contains("1 ms before this read began"), "{summary}");
}

#[test]
fn unexpected_and_duplicate_elements_are_found() {
    let mut recording = Recording::default();
    recording.call(0, "add", 1);
    recording.invoke(0, "add", 3);
    recording.fail(0, "add", 3);
    recording.call(0, "read", ints(&[1, 1, 3, 9]));
    recording.call(0, "add", 9);
    let report = recording.check("set");
    assert_eq!(anomalies(&report), ["unexpected", "duplicated"]);
    assert_eq!(report.findings[0].details["elements"], json!([3, 9]));
    assert_eq!(report.findings[1].details["elements"], json!([1]));
}

#[test]
fn a_failed_add_is_reported_with_its_error() {
    let mut recording = Recording::default();
    recording.invoke(0, "add", 3);
    recording.fail(0, "add", 3).error = Some(Value::str("timeout"));
    recording.call(0, "read", ints(&[3]));
    let finding = &recording.check("set").findings[0];
    assert_eq!(
        finding.summary,
        "a read returned element 3, though its add was reported as failed (timeout)"
    );
    assert_eq!(finding.ops, [2, 3, 1]);
}

/// A history with only completions has no start times, and omits calls that never completed.
#[test]
fn missing_invocations_cause_no_false_findings() {
    let mut recording = Recording::default();
    recording.ok(1, "read", ints(&[1, 9]));
    recording.ok(0, "add", 1);
    recording.ok(0, "add", 2);
    recording.ok(1, "read", ints(&[1]));
    let lenient = Params {
        lenient: true,
        ..Params::default()
    };
    let report = recording.try_check("set", &lenient).expect("a history");
    assert_eq!(report.validity, Validity::Valid, "{:?}", report.findings);
    recording.ok(1, "read", ints(&[1, 1]));
    let report = recording.try_check("set", &lenient).expect("a history");
    assert_eq!(anomalies(&report), ["duplicated"]);
}

#[test]
fn a_read_may_miss_a_concurrent_add() {
    let mut recording = Recording::default();
    recording.invoke(1, "read", Value::Nil);
    recording.call(0, "add", 1);
    recording.ok(1, "read", ints(&[]));
    let report = recording.check("set");
    assert_eq!(report.validity, Validity::Unknown);
    assert_eq!(report.figures["never_read"], 1);
}

#[test]
fn each_key_is_a_separate_set() {
    let mut recording = Recording::default();
    for key in [1, 2] {
        recording.call(key, "add", 5);
        recording.call(key, "read", ints(&[5]));
        for op in recording.ops.iter_mut().rev().take(4) {
            op.key = Some(Value::Int(key));
        }
    }
    recording.call(1, "read", ints(&[]));
    for op in recording.ops.iter_mut().rev().take(2) {
        op.key = Some(Value::Int(2));
    }
    let report = recording.check("set");
    assert!(
        report.findings[0]
            .summary
            .starts_with("for key 2, the store acknowledged element 5")
    );
    assert_eq!(report.findings.len(), 1);
}

#[test]
fn unreadable_operations_are_errors() {
    let mut recording = Recording::default();
    recording.call(0, "read", 7);
    let error = recording.try_check("set", &Params::default()).unwrap_err();
    assert_eq!(error.index, 1);
    assert_eq!(
        Recording::default().check("set").unknown.as_deref(),
        Some(NOTHING_TESTED)
    );
}

/// Randomly overlapping adds and reads with arbitrary results.
fn histories() -> impl Strategy<Value = Recording> {
    let step = (
        0..4i64,
        0..100i64,
        0..3u8,
        prop::collection::vec(0..70i64, 0..6),
    );
    prop::collection::vec(step, 1..40).prop_map(|steps| {
        let mut recording = Recording::default();
        let mut busy: [Option<(&'static str, i64)>; 4] = [None; 4];
        for (process, element, f, shown) in steps {
            match busy[process as usize].take() {
                None if f == 0 => {
                    recording.invoke(process, "read", Value::Nil);
                    busy[process as usize] = Some(("read", 0));
                }
                None => {
                    let element = element % 70;
                    recording.invoke(process, "add", element);
                    busy[process as usize] = Some(("add", element));
                }
                Some(("read", _)) => {
                    let shown: BTreeSet<i64> = shown.into_iter().collect();
                    let shown: Vec<i64> = shown.into_iter().collect();
                    recording.ok(process, "read", ints(&shown));
                }
                Some((f, element)) => {
                    recording.ok(process, f, element);
                }
            }
        }
        recording
    })
}

/// Finds lost and stale elements by brute force.
fn by_every_read(recording: &Recording) -> (BTreeSet<i64>, BTreeSet<i64>) {
    let mut begun = [0u64; 4];
    let mut reads: Vec<(u64, u64, Vec<i64>)> = Vec::new();
    let mut attempted: Vec<(u64, i64)> = Vec::new();
    let mut known: Vec<(i64, u64)> = Vec::new();
    for op in &recording.ops {
        let process = op.process.client().expect("a client") as usize;
        match (op.f.as_ref(), op.kind) {
            (_, OpType::Invoke) => {
                begun[process] = op.index;
                attempted.extend(op.value.as_int().map(|element| (op.index, element)));
            }
            ("add", _) => known.extend(op.value.as_int().map(|element| (element, op.index))),
            _ => {
                let shown: Vec<i64> = op
                    .value
                    .as_items()
                    .expect("elements")
                    .iter()
                    .filter_map(Value::as_int)
                    .collect();
                known.extend(shown.iter().map(|element| (*element, op.index)));
                reads.push((begun[process], op.index, shown));
            }
        }
    }
    let (mut lost, mut stale) = (BTreeSet::new(), BTreeSet::new());
    for element in 0..70 {
        let shows = |read: &&(u64, u64, Vec<i64>)| read.2.contains(&element);
        let attempt = attempted
            .iter()
            .find(|(_, e)| *e == element)
            .map(|(at, _)| *at);
        let is_unexpected = reads
            .iter()
            .filter(shows)
            .any(|read| attempt.is_none_or(|at| at > read.1));
        let known = known
            .iter()
            .filter(|(e, _)| *e == element)
            .map(|(_, at)| *at)
            .min();
        let (Some(known), false) = (known, is_unexpected) else {
            continue;
        };
        let seen = reads.iter().filter(shows).map(|read| read.0).max();
        let absent = reads
            .iter()
            .filter(|read| !shows(read))
            .map(|read| read.0)
            .max();
        match absent.filter(|absent| *absent > known) {
            Some(absent) if seen.is_none_or(|seen| seen < absent) => lost.insert(element),
            Some(_) => stale.insert(element),
            None => false,
        };
    }
    (lost, stale)
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 2_000,
        failure_persistence: None,
        ..Default::default()
    })]

    #[test]
    fn lost_and_stale_elements_match_brute_force(recording in histories()) {
        let report = recording.check("set");
        let (lost, stale) = by_every_read(&recording);
        prop_assert_eq!(&report.figures["lost"], &json!(lost.len()));
        prop_assert_eq!(&report.figures["stale"], &json!(stale.len()));
        for (name, expected) in [("lost", lost), ("stale", stale)] {
            let found = report.findings.iter().find(|finding| finding.anomaly == name);
            let listed = found.map_or(json!([]), |finding| finding.details["elements"].clone());
            let listed: BTreeSet<i64> =
                listed.as_array().expect("a list").iter().filter_map(|n| n.as_i64()).collect();
            prop_assert!(listed.is_subset(&expected));
            prop_assert_eq!(listed.len(), expected.len().min(ELEMENTS_LISTED_MAX));
        }
    }
}

/// An add or a read. An add with an unknown outcome has no end.
#[derive(Debug, Clone)]
struct Timed {
    begin: usize,
    end: Option<usize>,
    added: Option<i64>,
    shown: BTreeSet<i64>,
}

/// Whether the calls are linearizable. Each read must return exactly the elements added so far.
fn has_order(calls: &[Timed], done: u32, held: &BTreeSet<i64>) -> bool {
    let left = || (0..calls.len()).filter(|at| done >> at & 1 == 0);
    let Some(deadline) = left().filter_map(|at| calls[at].end).min() else {
        return true;
    };
    left().filter(|at| calls[*at].begin < deadline).any(|at| {
        let mut after = held.clone();
        after.extend(calls[at].added);
        let fits = calls[at].added.is_some() || calls[at].shown == *held;
        fits && has_order(calls, done | 1 << at, &after)
    })
}

proptest! {
    /// Tests the checker against brute force, with two concurrent adders and two readers.
    #[test]
    fn sets_are_linearizable_if_some_order_explains_them(
        steps in prop::collection::vec((0..4i64, 1..5i64, 0..16u8, 0..9u8), 2..16),
    ) {
        let mut recording = Recording::default();
        let mut calls: Vec<Timed> = Vec::new();
        let mut open: [Option<usize>; 4] = [None; 4];
        for (at, (process, element, bits, luck)) in steps.into_iter().enumerate() {
            let slot = &mut open[process as usize];
            let f = if process < 2 { "add" } else { "read" };
            let Some(call) = slot.take() else {
                let added = (process < 2).then_some(element);
                recording.invoke(process, f, added.map_or(Value::Nil, Value::Int));
                *slot = Some(calls.len());
                let (end, shown) = (None, BTreeSet::new());
                calls.push(Timed { begin: at, end, added, shown });
                continue;
            };
            match calls[call].added {
                Some(element) if luck == 0 => {
                    recording.fail(process, f, element);
                    // The call had no effect.
                    calls[call].begin = usize::MAX;
                }
                Some(element) => {
                    recording.ok(process, f, element);
                    calls[call].end = Some(at);
                }
                None => {
                    // Most reads return a prefix of the adds, so that many histories are valid.
                    let bits = if luck > 1 { [0, 1, 3, 7, 15][usize::from(bits % 5)] } else { bits };
                    let shown = (1..5).filter(|element| bits >> (element - 1) & 1 == 1);
                    calls[call].shown = shown.collect();
                    let shown: Vec<i64> = calls[call].shown.iter().copied().collect();
                    recording.ok(process, f, ints(&shown));
                    calls[call].end = Some(at);
                }
            }
        }
        // Drop reads without a result.
        calls.retain(|call| call.begin < usize::MAX && (call.end.is_some() || call.added.is_some()));
        let expected = has_order(&calls, 0, &BTreeSet::new());
        for model in ["set", "linearizable-set"] {
            let report = recording.check(model);
            let is_kept = report.validity != Validity::Invalid;
            prop_assert_eq!(is_kept, expected, "{} {:#?} {}", model, report, recording);
        }
    }
}

#[test]
fn a_lost_element_is_shown_with_its_promise_and_the_read_that_lacks_it() {
    let mut recording = Recording::default();
    recording.invoke(0, "add", 1);
    recording.info(0, "add", 1);
    recording.call(1, "read", Value::List(vec![Value::Int(1)]));
    recording.call(1, "read", Value::List(Vec::new()));
    let calls = |recording: &Recording| {
        let finding = recording.check("set").findings.remove(0);
        (finding.ops[0], finding.wrong())
    };
    assert_eq!(
        calls(&recording),
        (3, vec![5]),
        "the read that showed the element"
    );
    recording.call(1, "add", 2);
    recording.call(1, "read", Value::List(Vec::new()));
    assert_eq!(
        calls(&recording),
        (7, vec![9]),
        "an acknowledged add is the better example"
    );
}
