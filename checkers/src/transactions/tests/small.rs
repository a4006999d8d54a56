//! Regression tests with small histories.

use super::*;
use crate::{OpType, Process};

fn list(items: &[i64]) -> Value {
    crate::testing::recording::ints(items)
}

/// Runs the transactions concurrently, each on its own process.
fn at_once(txns: &[Value]) -> Recording {
    let mut recording = Recording::default();
    for (process, txn) in (0..).zip(txns) {
        recording.invoke(process, "txn", txn.clone());
    }
    for (process, txn) in (0..).zip(txns) {
        recording.ok(process, "txn", txn.clone());
    }
    recording
}

#[test]
fn a_read_that_does_not_repeat_breaks_repeatable_read() {
    let recording = at_once(&[
        txn(&[("r", "x", 1.into()), ("r", "x", 2.into())]),
        txn(&[("w", "x", 1.into())]),
        txn(&[("w", "x", 2.into())]),
    ]);
    let report = judged(&recording, Vocabulary::Registers, RepeatableRead);
    assert_eq!(anomalies(&report), ["non-repeatable-read"]);
    let read_committed = judged(&recording, Vocabulary::Registers, ReadCommitted);
    assert_eq!(read_committed.validity, Validity::Valid);
}

#[test]
fn a_dirty_read_after_an_own_write_is_found() {
    let mut recording = Recording::default();
    recording.invoke(0, "txn", txn(&[("w", "x", 2.into())]));
    recording.call(1, "txn", txn(&[("w", "x", 1.into()), ("r", "x", 2.into())]));
    recording.fail(0, "txn", txn(&[("w", "x", 2.into())]));
    recording.call(2, "txn", txn(&[("r", "x", 1.into())]));
    let report = judged(&recording, Vocabulary::Registers, ReadCommitted);
    assert_eq!(anomalies(&report), ["G1a"]);
}

/// Each transaction reads the other's write. The first transaction writes before it reads.
#[test]
fn cycles_through_reads_after_own_writes_break_read_committed() {
    let lists = at_once(&[
        txn(&[("append", "x", 1.into()), ("r", "x", list(&[1, 2]))]),
        txn(&[("r", "x", list(&[1])), ("append", "x", 2.into())]),
    ]);
    let registers = at_once(&[
        txn(&[("w", "x", 1.into()), ("r", "x", 2.into())]),
        txn(&[("r", "x", 1.into()), ("w", "x", 2.into())]),
    ]);
    for claim in [ReadCommitted, RepeatableRead] {
        for (recording, vocabulary) in [
            (&lists, Vocabulary::Lists),
            (&registers, Vocabulary::Registers),
        ] {
            let report = judged(recording, vocabulary, claim);
            assert_eq!(anomalies(&report)[0], "G1c", "{claim:?} {vocabulary:?}");
        }
    }
}

/// A transaction sees only the first of another transaction's two writes.
#[test]
fn read_committed_is_stricter_in_sessions_only_histories() {
    let lists = at_once(&[
        txn(&[("append", "x", 1.into()), ("append", "y", 1.into())]),
        txn(&[("r", "x", list(&[1])), ("r", "y", Value::Nil)]),
    ]);
    let registers = at_once(&[
        txn(&[("w", "x", 1.into()), ("w", "y", 1.into())]),
        txn(&[("r", "x", 1.into()), ("r", "y", Value::Nil)]),
    ]);
    for (recording, vocabulary) in [
        (&lists, Vocabulary::Lists),
        (&registers, Vocabulary::Registers),
    ] {
        for (claim, sessions_only, expected) in [
            (ReadCommitted, false, Validity::Valid),
            (MonotonicAtomicView, false, Validity::Invalid),
            (ReadCommitted, true, Validity::Invalid),
        ] {
            let found = judged_in(recording, vocabulary, claim, sessions_only).validity;
            assert_eq!(found, expected, "{vocabulary:?} {claim:?} {sessions_only}");
        }
    }
}

#[test]
fn registers_start_at_nil() {
    let mut recording = Recording::default();
    recording.call(0, "txn", txn(&[("w", "x", 1.into()), ("w", "y", 1.into())]));
    recording.call(
        1,
        "txn",
        txn(&[("r", "x", 1.into()), ("r", "y", Value::Nil)]),
    );
    for claim in [ReadAtomic, Serializable] {
        let found = judged_in(&recording, Vocabulary::Registers, claim, true).validity;
        assert_eq!(found, Validity::Invalid, "{claim:?}");
    }
}

/// The history has as many processes as commits, but process 0 made both, so session order matters.
#[test]
fn a_failed_transaction_does_not_disable_session_order() {
    let mut recording = Recording::default();
    recording.call(0, "txn", txn(&[("w", "x", 1.into())]));
    recording.invoke(1, "txn", txn(&[("w", "y", 1.into())]));
    recording.fail(1, "txn", txn(&[("w", "y", 1.into())]));
    recording.call(0, "txn", txn(&[("r", "x", Value::Nil)]));
    for claim in [TransactionalCausal, ReadAtomic] {
        let found = judged_in(&recording, Vocabulary::Registers, claim, true).validity;
        assert_eq!(found, Validity::Invalid, "{claim:?}");
    }
}

/// Each claimed model uses its own checker. The second checker rejects a nil transaction.
#[test]
fn an_event_rejected_by_another_checker_is_forgotten() {
    let mut recording = Recording::default();
    recording.invoke(0, "txn", Value::Nil);
    recording.call(1, "txn", txn(&[("w", "x", 1.into())]));
    recording.call(2, "txn", txn(&[("r", "x", 1.into())]));
    let params = Params {
        consistency: vec![Serializable, Causal],
        ..Params::default()
    };
    let model = crate::registry::model_named("rw-register").expect("a model");
    let mut check = model.checker(&params);
    let refused = recording.ops.iter().filter(|op| check.push(op).is_err());
    assert_eq!(refused.count(), 1);
    let report = check.finish(&Budget::unlimited());
    assert_eq!(report.validity, Validity::Unknown);
    assert_eq!(report.figures["transactions"]["ok"], 2);
    assert_eq!(report.figures["transactions"]["indefinite"], 0);
}

#[test]
fn writing_the_initial_value_is_ambiguous() {
    let mut recording = Recording::default();
    recording.call(0, "txn", txn(&[("w", "x", 5.into())]));
    recording.call(0, "txn", txn(&[("r", "x", 5.into()), ("w", "x", 0.into())]));
    recording.call(0, "txn", txn(&[("r", "x", 0.into())]));
    let params = Params {
        init: Some(0.into()),
        ..Params::default()
    };
    let report = recording
        .try_check("rw-register", &params)
        .expect("a history");
    assert_eq!(report.validity, Validity::Unknown);
    let why = report.unknown.expect("a reason");
    assert!(why.contains("also its initial value"), "{why}");
}

/// A session continues after a transaction with an unknown outcome.
#[test]
fn a_session_outlives_a_transaction_of_unknown_outcome() {
    let mut recording = Recording::default();
    recording.call(0, "txn", txn(&[("append", "x", 1.into())]));
    recording.invoke(0, "txn", txn(&[("append", "x", 2.into())]));
    recording.info(0, "txn", txn(&[("append", "x", 2.into())]));
    recording.call(0, "txn", txn(&[("append", "x", 3.into())]));
    recording.call(1, "txn", txn(&[("r", "x", list(&[3, 1, 2]))]));
    let report = judged(&recording, Vocabulary::Lists, StrongSessionReadUncommitted);
    assert_eq!(anomalies(&report), ["G0-process"]);
}

#[test]
fn dirty_reads_may_diverge_only_by_writes_that_were_rolled_back() {
    for (vocabulary, write) in [(Vocabulary::Lists, "append"), (Vocabulary::Sets, "add")] {
        let verdict = |end: OpType, reads: [&[i64]; 2]| {
            let mut recording = Recording::default();
            for (element, end) in [(1, OpType::Ok), (2, end), (3, end), (4, OpType::Ok)] {
                let steps = txn(&[(write, "x", element.into())]);
                recording.invoke(element, "txn", steps.clone());
                recording.event(Process::Client(element), end, "txn", steps);
            }
            for read in reads {
                recording.call(0, "txn", txn(&[("r", "x", list(read))]));
            }
            judged(&recording, vocabulary, ReadUncommitted).validity
        };
        let reads = [&[1, 2, 3][..], &[1, 4]];
        assert_eq!(verdict(OpType::Fail, reads), Validity::Valid);
        assert_eq!(verdict(OpType::Info, reads), Validity::Valid);
        assert_eq!(verdict(OpType::Ok, reads), Validity::Unknown);
    }
}

/// The longest read lacks the two appends that are out of order.
#[test]
fn a_long_dirty_read_does_not_vouch_for_a_shorter_one() {
    let mut recording = Recording::default();
    for element in [1, 2, 3] {
        let steps = txn(&[("append", "x", element.into())]);
        recording.invoke(0, "txn", steps.clone());
        recording.event(Process::Client(0), OpType::Fail, "txn", steps);
    }
    recording.call(0, "txn", txn(&[("append", "x", 4.into())]));
    recording.call(0, "txn", txn(&[("append", "x", 5.into())]));
    recording.call(0, "txn", txn(&[("append", "y", 1.into())]));
    recording.call(1, "txn", txn(&[("r", "y", list(&[1]))]));
    recording.call(1, "txn", txn(&[("r", "x", list(&[1, 2, 3]))]));
    recording.call(1, "txn", txn(&[("r", "x", list(&[5, 4]))]));
    let verdict = |claim| judged(&recording, Vocabulary::Lists, claim).validity;
    assert_eq!(verdict(ReadUncommitted), Validity::Valid);
    assert_eq!(verdict(StrongReadUncommitted), Validity::Unknown);
}
