//! Tests for the assumption that all sessions agree on the order of each key's writes.

use super::*;
use crate::check::Assume;

const ONE_ORDER: Assume = Assume {
    sequential_keys: false,
    linearizable_keys: false,
    wfr_keys: false,
    linearizable_writes: false,
    one_order: true,
};

const LINEARIZABLE_WRITES: Assume = Assume {
    linearizable_writes: true,
    one_order: false,
    ..ONE_ORDER
};

fn assuming(recording: &Recording, guarantee: Model, assume: Assume) -> Report {
    let params = Params {
        assume,
        ..Params::default()
    };
    given(recording, guarantee, &params)
}

/// Two guarantees are unknown in a session that breaks the first two.
fn is_kept(recording: &Recording, guarantee: Model, assume: Assume) -> bool {
    match assuming(recording, guarantee, assume).validity {
        Validity::Unknown => matches!(guarantee, MonotonicWrites | WritesFollowReads),
        validity => validity == Validity::Valid,
    }
}

/// A session overwrites another session's acknowledged write, then reads the older value.
fn missed_own_write() -> Recording {
    calls(&[
        (0, "write", 1, Some(1)),
        (1, "write", 1, Some(2)),
        (1, "read", 1, Some(1)),
    ])
}

#[test]
fn an_own_write_is_missed_where_writes_are_linearizable() {
    let missed = missed_own_write();
    let either = [Assume::default(), ONE_ORDER];
    assert!(
        either
            .iter()
            .all(|assume| is_kept(&missed, ReadYourWrites, *assume))
    );
    let report = assuming(&missed, ReadYourWrites, LINEARIZABLE_WRITES);
    assert_eq!(anomalies(&report), ["unseen-own-write"]);
    assert_eq!(
        report.findings[0].summary,
        "process 1 read 1 from key 1, though it had already replaced that value with 2 itself"
    );
    for guarantee in [Pram, Causal, CausalConvergence, CausalMemory] {
        assert!(
            !is_kept(&missed, guarantee, LINEARIZABLE_WRITES),
            "{guarantee:?}"
        );
    }
    for guarantee in [MonotonicReads, MonotonicWrites, WritesFollowReads] {
        assert!(
            is_kept(&missed, guarantee, LINEARIZABLE_WRITES),
            "{guarantee:?}"
        );
    }
}

#[test]
fn writes_that_overlap_may_have_any_order() {
    let mut recording = Recording::default();
    recording.invoke(0, "write", 1);
    recording.invoke(1, "write", 2);
    recording.ok(0, "write", 1);
    recording.ok(1, "write", 2);
    recording.call(1, "read", 1);
    assert!(is_kept(&recording, ReadYourWrites, LINEARIZABLE_WRITES));
    recording.call(0, "read", 2);
    assert!(!is_kept(&recording, ReadYourWrites, LINEARIZABLE_WRITES));
    assert!(!is_kept(&recording, ReadYourWrites, ONE_ORDER));
    assert!(is_kept(&recording, ReadYourWrites, Assume::default()));
}

/// A write with an unknown outcome can take effect at any time until it is first read.
#[test]
fn an_indefinite_write_takes_effect_by_its_first_read() {
    let mut recording = Recording::default();
    recording.invoke(0, "write", 1);
    recording.info(0, "write", 1);
    let mut read_first = recording.clone();
    read_first.call(2, "read", 1);
    for (recording, is_kept_there) in [(&mut recording, true), (&mut read_first, false)] {
        recording.call(1, "write", 2);
        recording.call(1, "read", 1);
        let is_kept = is_kept(recording, ReadYourWrites, LINEARIZABLE_WRITES);
        assert_eq!(is_kept, is_kept_there);
    }
}

/// If the invocation is missing, the write's start time is unknown.
#[test]
fn a_completion_alone_does_not_say_when_its_write_began() {
    let mut recording = Recording::default();
    recording.ok(0, "write", 1);
    recording.ok(1, "write", 2);
    recording.ok(1, "read", 1);
    let params = Params {
        assume: LINEARIZABLE_WRITES,
        lenient: true,
        ..Params::default()
    };
    assert_eq!(
        given(&recording, ReadYourWrites, &params).validity,
        Validity::Valid
    );
}

/// For each guarantee, two sessions disagree on the order of two writes.
#[test]
fn disagreement_on_write_order_violates_the_matching_guarantee() {
    let own_writes = calls(&[
        (0, "write", 1, Some(9)),
        (0, "read", 1, Some(8)),
        (1, "write", 1, Some(8)),
        (1, "read", 1, Some(9)),
    ]);
    let own_reads = calls(&[
        (0, "write", 1, Some(1)),
        (1, "write", 1, Some(2)),
        (2, "read", 1, Some(1)),
        (2, "read", 1, Some(2)),
        (3, "read", 1, Some(2)),
        (3, "read", 1, Some(1)),
    ]);
    let order_of_writes = calls(&[
        (0, "write", 1, Some(3)),
        (1, "write", 1, Some(2)),
        (1, "write", 2, Some(6)),
        (2, "read", 2, Some(6)),
        (2, "read", 1, Some(3)),
        (2, "read", 1, Some(2)),
    ]);
    let order_of_reads = calls(&[
        (1, "write", 1, Some(2)),
        (0, "read", 1, Some(2)),
        (0, "write", 1, Some(3)),
        (2, "read", 1, Some(3)),
        (2, "read", 1, Some(2)),
    ]);
    let four = [
        ReadYourWrites,
        MonotonicReads,
        MonotonicWrites,
        WritesFollowReads,
    ];
    let histories = [own_writes, own_reads, order_of_writes, order_of_reads];
    for (recording, of) in histories.iter().zip(four) {
        for guarantee in four {
            assert!(
                is_kept(recording, guarantee, Assume::default()),
                "{of:?} {guarantee:?}"
            );
            let is_kept = is_kept(recording, guarantee, ONE_ORDER);
            assert_eq!(is_kept, guarantee != of, "{of:?} {guarantee:?}");
        }
        assert!(!is_kept(recording, CausalConvergence, ONE_ORDER));
    }
}

/// The simulated stores order writes by issue time, so their writes are linearizable.
#[test]
#[ignore = "slow: run with `-- --ignored`"]
fn correct_stores_pass_under_their_assumptions() {
    let registers = Object {
        shows: Shows::Last,
        judge: &|calls, guarantee| {
            let recording = registers(calls);
            assuming(&recording, guarantee, LINEARIZABLE_WRITES).validity
        },
    };
    registers.is_flagged_only_for(Store::Beginnings, &[]);
    registers.is_flagged_only_for(Store::Convergent, &[Pram, CausalMemory]);
    let four = [
        ReadYourWrites,
        MonotonicReads,
        MonotonicWrites,
        WritesFollowReads,
    ];
    registers.is_caught_at_each_of(&four);
}
