//! The law of findings, for every model and claim:
//!
//! - The listed calls alone contradict the model. Without the others they give the same finding, or
//!   they are wrong even if the others' outcomes are unknown. Otherwise the finding names its
//!   [`Basis`](crate::check::report::Basis).
//! - It marks some of those calls as wrong, and only ones whose responses say something.
//! - Its time is not before the end of a marked call.
//!
//! So the time from its first call to its last marked one holds the harm, and explanations look
//! for faults there.

use std::collections::BTreeMap;

use proptest::prelude::ProptestConfig;

use super::history::{Fate, USUAL_NAMES, claims, judge, judge_within};
use super::{all, assert_none, exceptions, holds_in, written};
use crate::check::budget::Budget;
use crate::check::report::{Finding, Validity};
use crate::consistency::Model;
use crate::registry::{ModelKind, model_named};
use crate::statistics::observations::Observer;
use crate::testing::recording::Recording;
use crate::{Op, OpType, Process};

/// Each call's invocation and completion.
fn calls(history: &Recording) -> Vec<[&Op; 2]> {
    let mut open = BTreeMap::new();
    let paired = history.ops.iter().filter_map(|op| {
        let earlier = open.insert(&op.process, op)?;
        op.kind.is_completion().then_some([earlier, op])
    });
    paired.collect()
}

fn is_among(call: &[&Op; 2], indices: &[u64]) -> bool {
    call.iter().any(|it| indices.contains(&it.index))
}

/// The history without its other successful calls, and with their outcomes unknown.
fn reduced(history: &Recording, listed: &[u64]) -> [Recording; 2] {
    let [mut alone, mut unknown] = [history.clone(), history.clone()];
    let mut others = calls(history);
    others.retain(|it| !is_among(it, listed) && !exceptions::is_declaration(&it[0].f));
    for call in others.iter().filter(|it| it[1].kind == OpType::Ok) {
        alone.ops.retain(|it| !is_among(call, &[it.index]));
        let [begin, end] = call.map(|it| it.index as usize);
        for at in [begin, end] {
            unknown.ops[at].process = Process::Client(1000 + begin as i64);
        }
        unknown.ops[end].kind = OpType::Info;
        unknown.ops[end].value = call[0].value.clone();
    }
    [alone, unknown]
}

fn flaw(
    kind: &ModelKind,
    claim: Option<Model>,
    history: &Recording,
    finding: &Finding,
) -> Option<&'static str> {
    let mut marked = calls(history);
    marked.retain(|it| is_among(it, &finding.wrong()));
    let says_something = |[begin, end]: &[&Op; 2]| {
        Observer::of(kind.functions).asks(end)
            || begin.value != end.value
            || end.kind == OpType::Fail
            || exceptions::confirms_a_state(kind, &end.f)
    };
    // Any finding would not do, since each value that was read may now lack its write.
    let is_same = |it: &Finding| {
        (it.anomaly, it.title(), it.wrong()) == (finding.anomaly, finding.title(), finding.wrong())
    };
    let is_proof = || {
        let [alone, unknown] = reduced(history, &finding.ops);
        judge(kind, claim, &unknown).is_some_and(|it| it.validity == Validity::Invalid)
            || judge(kind, claim, &alone).is_some_and(|it| it.findings.iter().any(is_same))
    };
    if marked.is_empty() && !exceptions::may_mark_nothing(finding)
        || !marked.iter().all(|it| is_among(it, &finding.ops))
    {
        Some("lacks the wrong call")
    } else if !marked.iter().all(says_something) {
        Some("marks a mere acknowledgment")
    } else if marked.iter().any(|[_, end]| end.time > finding.time) {
        Some("is dated before its wrong response")
    } else if finding.basis().is_none() && !is_proof() {
        Some("rests on calls that it does not mention")
    } else {
        None
    }
}

fn breach(kind: &ModelKind, calls: &[(&str, Fate)]) -> Option<String> {
    let history = written(kind, calls, USUAL_NAMES);
    claims(kind).into_iter().find_map(|claim| {
        let report = judge_within(kind, claim, &history, &Budget::unlimited())?;
        let mut violations = report
            .findings
            .iter()
            .filter(|it| report.validity == Validity::Invalid && !exceptions::is_remark(kind, it));
        violations.find_map(|it| {
            let flaw = flaw(kind, claim, &history, it)?;
            let (name, ops, wrong) = (kind.name, &it.ops, it.wrong());
            Some(format!(
                "{name} {claim:?}: `{}` with {ops:?} and {wrong:?} wrong {flaw} in{history}",
                it.summary
            ))
        })
    })
}

#[test]
fn a_finding_about_calls_out_of_order_keeps_the_law() {
    let cases = ProptestConfig::default().cases.div_ceil(64);
    holds_in(
        ProptestConfig::with_cases(cases),
        |kind, sample, disturbance| breach(kind, &sample.disturbed(disturbance)),
    );
}

#[test]
fn a_finding_about_a_store_that_forgets_keeps_the_law() {
    let mut breaches = Vec::new();
    for (kind, sample) in all() {
        let story = Vec::from_iter(sample.story(None).map(|it| (it, Fate::PLAIN)));
        let outdated = exceptions::blank_read(kind)
            .into_iter()
            .chain(sample.answers.first().copied());
        for answer in outdated {
            let ended = |at| breach(kind, &[&story[..at], &[(answer, Fate::PLAIN)]].concat());
            breaches.extend((1..=story.len()).find_map(ended));
        }
    }
    assert_none(breaches);
}

#[test]
fn a_finding_about_a_lifetime_names_the_read_that_has_seen_a_slow_write() {
    let slow = Fate {
        lasts_ms: 50,
        ..Fate::of(1, OpType::Ok)
    };
    let late = Fate {
        lasts_ms: 50,
        ..Fate::of(2, OpType::Ok)
    };
    let calls = [
        ("put-with-ttl [C 9]", slow),
        ("read nil => C", Fate::PLAIN),
        ("put-if-absent B", late),
    ];
    let model = model_named("expiring-kv").unwrap();
    assert_none(Vec::from_iter(breach(model, &calls)));
}

#[test]
fn a_finding_about_a_read_that_overlaps_two_writes_keeps_the_law() {
    let slow = Fate {
        lasts_ms: 50,
        ..Fate::of(1, OpType::Ok)
    };
    for (model, read, first, second) in [
        ("set", "read nil => [B]", "add A", "add B"),
        ("linearizable-set", "read nil => [B]", "add A", "add B"),
        ("log", "read nil => [B A]", "append A", "append B"),
        (
            "list-append",
            "txn [[:r 1 nil]] => [[:r 1 [A A]]]",
            "txn [[:append 1 A]]",
            "txn [[:append 1 B]]",
        ),
        (
            "set-add",
            "txn [[:r 1 nil]] => [[:r 1 #{B}]]",
            "txn [[:add 1 A]]",
            "txn [[:add 1 B]]",
        ),
        ("comments", "read nil => [B]", "write A", "write B"),
        ("queue", "drain nil => [B A]", "enqueue A", "enqueue B"),
        (
            "list-append",
            "txn [[:r 1 nil]] => [[:r 1 [B A]]]",
            "txn [[:append 1 A]]",
            "txn [[:append 1 B]]",
        ),
    ] {
        let calls = [(read, slow), (first, Fate::PLAIN), (second, Fate::PLAIN)];
        assert_none(Vec::from_iter(breach(model_named(model).unwrap(), &calls)));
    }
}
