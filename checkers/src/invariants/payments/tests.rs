//! Payments that are applied once, twice or never.

use proptest::prelude::*;

use crate::check::Params;
use crate::check::report::Validity;
use crate::history::Process;
use crate::testing::recording::Recording;
use crate::{OpType, Value};

fn found(recording: &Recording) -> Vec<(&'static str, String)> {
    let findings = recording.check("payments").findings.into_iter();
    findings.map(|it| (it.anomaly, it.summary)).collect()
}

#[test]
fn a_repeated_payment_is_named_although_others_are_in_doubt() {
    let mut recording = Recording::default();
    recording.call(0, "pay", 1);
    for (process, amount) in [(1, 10), (2, 100)] {
        recording.invoke(process, "pay", amount);
        recording.info(process, "pay", amount);
    }
    recording.call(0, "read", 11);
    assert_eq!(recording.check("payments").validity, Validity::Valid);
    recording.call(0, "read", 21);
    recording.call(0, "read", 121);
    let summary = "the payment of 10 to the account was sent once, but applied twice: the balance \
                   is 21";
    assert_eq!(found(&recording), [("applied-twice", summary.to_owned())]);
}

#[test]
fn missing_and_failed_payments_are_told_apart() {
    let mut recording = Recording::default();
    recording.call(0, "pay", 1);
    recording.invoke(0, "pay", 10);
    recording.fail(0, "pay", 10);
    recording.call(0, "read", 10);
    let anomalies = Vec::from_iter(found(&recording).into_iter().map(|it| it.0));
    assert_eq!(anomalies, ["missing-payment", "unexpected-payment"]);
}

#[test]
fn a_payment_that_was_seen_is_owed() {
    let mut recording = Recording::default();
    recording.call(0, "pay", 10);
    recording.invoke(1, "pay", 1);
    recording.info(1, "pay", 1);
    recording.call(0, "read", 11);
    recording.call(2, "read", 10);
    let summary = "the payment of 1 to the account was seen in a balance, but a later read of 10 \
                   lacks it";
    assert_eq!(found(&recording), [("missing-payment", summary.to_owned())]);
}

#[test]
fn payments_that_nobody_read_prove_nothing() {
    let mut recording = Recording::default();
    recording.call(0, "read", Value::Nil);
    recording.call(0, "pay", 1);
    assert_eq!(recording.check("payments").validity, Validity::Unknown);
}

#[test]
fn amounts_that_cannot_be_told_apart_are_refused() {
    for second in [1, 20, 0, -10] {
        let mut recording = Recording::default();
        recording.call(0, "pay", 1);
        recording.call(0, "pay", second);
        assert!(recording.try_check("payments", &Params::default()).is_err());
    }
}

/// A call whose events have the positions `began` and `ended`.
#[derive(Debug, Clone)]
struct Timed {
    began: usize,
    ended: usize,
    kind: OpType,
    value: i64,
}

/// The subset of the payments that explains a read, as bits.
fn explained(read: &Timed, payments: &[Timed]) -> Option<usize> {
    (0..1 << payments.len()).find(|subset: &usize| {
        let is_in = |at: usize| subset >> at & 1 == 1;
        let all = || payments.iter().enumerate();
        let fits = |(at, it): (usize, &Timed)| match is_in(at) {
            true => it.kind != OpType::Fail && it.began < read.ended,
            false => it.kind != OpType::Ok || it.ended > read.began,
        };
        let sum: i64 = all().filter(|it| is_in(it.0)).map(|it| it.1.value).sum();
        sum == read.value && all().all(fits)
    })
}

proptest! {
    #[test]
    fn the_verdict_agrees_with_a_search(
        order in Just(Vec::from_iter(0..10usize)).prop_shuffle(),
        kinds in prop::array::uniform3(prop::sample::select(
            vec![OpType::Ok, OpType::Ok, OpType::Info, OpType::Fail]
        )),
        digits in prop::array::uniform2(prop::array::uniform3(
            prop_oneof![10 => 0..2i64, 1 => -1..11i64]
        )),
    ) {
        let balances = digits.map(|[a, b, c]| (OpType::Ok, a + 10 * b + 100 * c));
        let calls = kinds.into_iter().zip([1, 10, 100]).chain(balances).zip(order.chunks(2));
        let calls = Vec::from_iter(calls.map(|((kind, value), at)| {
            Timed { began: at[0].min(at[1]), ended: at[0].max(at[1]), kind, value }
        }));
        let mut recording = Recording::default();
        for position in 0..order.len() {
            let process = order.iter().position(|at| *at == position).unwrap() / 2;
            let call = &calls[process];
            let kind = if position == call.began { OpType::Invoke } else { call.kind };
            let f = if process < 3 { "pay" } else { "read" };
            recording.event(Process::Client(process as i64), kind, f, call.value);
        }
        let (payments, reads) = calls.split_at(3);
        let follows = |read: &Timed| {
            payments.iter().any(|it| it.kind == OpType::Ok && it.ended < read.began)
        };
        let keeps = |first: &Timed, second: &Timed| {
            let subsets = explained(first, payments).zip(explained(second, payments));
            subsets.is_some_and(|(seen, later)| first.ended > second.began || seen & !later == 0)
        };
        let expected = match keeps(&reads[0], &reads[1]) && keeps(&reads[1], &reads[0]) {
            false => Validity::Invalid,
            true if reads.iter().any(follows) => Validity::Valid,
            true => Validity::Unknown,
        };
        prop_assert_eq!(recording.check("payments").validity, expected);
    }
}
