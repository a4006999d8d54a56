//! Simulated stores pass at their own isolation level and fail at stronger ones.

use super::*;
use crate::testing::recording::planted_seeds;

pub(super) fn planted_shape(level: Level, vocabulary: Vocabulary, seed: u64, txns: usize) -> Shape {
    Shape {
        level,
        vocabulary,
        txns,
        processes: 6,
        keys: 4,
        mops_max: 5,
        failed_permille: 30,
        seed,
    }
}

/// The length of histories that are expected to pass.
pub(super) const TXNS: usize = 60;

/// A history long enough to show the anomalies that its level allows.
pub(super) fn planted(level: Level, vocabulary: Vocabulary, seed: u64) -> Recording {
    simulate(match level {
        // Long forks are rare, because clients must read both sites while their states differ.
        Level::ParallelSnapshotIsolation => Shape {
            keys: 8,
            ..planted_shape(level, vocabulary, seed, 1200)
        },
        _ => planted_shape(level, vocabulary, seed, 300),
    })
}

/// Rows of `(level, strongest model satisfied, weakest listed model violated)`. The row for
/// parallel snapshot isolation lists `ConsistentView`, which can be checked from anomalies alone.
pub(super) const PLANTED: [(Level, Model, Option<Model>); 8] = [
    (Level::StrictSerializable, StrictSerializable, None),
    (
        Level::SessionReads,
        StrongSessionSerializable,
        Some(StrictSerializable),
    ),
    (
        Level::StaleReads,
        Serializable,
        Some(StrongSessionSerializable),
    ),
    (
        Level::SnapshotIsolation,
        StrongSnapshotIsolation,
        Some(Serializable),
    ),
    (
        Level::ParallelSnapshotIsolation,
        ConsistentView,
        Some(SnapshotIsolation),
    ),
    (
        Level::ReadCommitted,
        StrongReadCommitted,
        Some(SnapshotIsolation),
    ),
    (Level::ReadUncommitted, ReadUncommitted, Some(ReadCommitted)),
    (Level::Nothing, StrictSerializable, Some(ReadUncommitted)),
];

fn assert_satisfied_models_pass(vocabulary: Vocabulary) {
    for (level, keeps, _) in PLANTED.into_iter().filter(|(l, ..)| *l != Level::Nothing) {
        // Registers hide the version order, so use a model that is checked by its axiom.
        let keeps = match (vocabulary, keeps) {
            (Vocabulary::Registers, ConsistentView) => TransactionalCausal,
            (_, keeps) => keeps,
        };
        for seed in 0..planted_seeds(5) {
            let recording = simulate(planted_shape(level, vocabulary, seed, TXNS));
            let report = judged(&recording, vocabulary, keeps);
            let is_kept = match report.validity {
                // Reads may not reveal the order of all writers.
                Validity::Unknown => keeps == ConsistentView,
                validity => validity == Validity::Valid,
            };
            assert!(is_kept, "{level:?} {seed} {report:#?}");
        }
    }
}

fn assert_violated_models_fail(vocabulary: Vocabulary) {
    for (level, _, broken) in PLANTED {
        // Registers hide the version order, so dirty writes are undetectable. A store without locks
        // also allows dirty reads, so expect a violation of read committed instead.
        let broken = match (vocabulary, broken) {
            (Vocabulary::Registers, Some(ReadUncommitted)) => ReadCommitted,
            (_, Some(broken)) => broken,
            (_, None) => continue,
        };
        for seed in 0..planted_seeds(3) {
            let report = judged(&planted(level, vocabulary, seed), vocabulary, broken);
            assert_eq!(report.validity, Validity::Invalid, "{level:?} {seed}");
        }
    }
}

#[test]
fn valid_list_histories_are_never_flagged() {
    assert_satisfied_models_pass(Vocabulary::Lists);
}

#[test]
fn valid_register_histories_are_never_flagged() {
    assert_satisfied_models_pass(Vocabulary::Registers);
}

#[test]
fn valid_set_histories_are_never_flagged() {
    assert_satisfied_models_pass(Vocabulary::Sets);
}

#[test]
fn invalid_set_histories_are_caught() {
    assert_violated_models_fail(Vocabulary::Sets);
}

#[test]
fn invalid_list_histories_are_caught() {
    assert_violated_models_fail(Vocabulary::Lists);
}

#[test]
fn invalid_register_histories_are_caught() {
    assert_violated_models_fail(Vocabulary::Registers);
}

/// The generator produces repeated reads and reads of a transaction's own writes.
#[test]
fn histories_have_repeated_reads_and_reads_of_own_writes() {
    for (level, ..) in PLANTED {
        let (mut again, mut own) = (0, 0);
        for op in simulate(planted_shape(level, Vocabulary::Registers, 0, TXNS)).ops {
            let mops = op.value.as_items().expect("micro-operations");
            let mops: Vec<&[Value]> = mops.iter().filter_map(Value::as_items).collect();
            for (at, mop) in mops.iter().enumerate() {
                let is_read = mop[0].as_name() == Some("r") && op.kind == crate::OpType::Ok;
                for before in mops[..at].iter().filter(|m| is_read && m[1] == mop[1]) {
                    match before[0].as_name() {
                        Some("w") => own += 1,
                        _ => again += 1,
                    }
                }
            }
        }
        assert!(again > 0 && own > 0, "{level:?}: {again} and {own}");
    }
}

/// The counter checker can miss violations, but never reports a false one. It proves a model only
/// by finding a serial order. Violations are found when a sum is out of bounds, or when values are
/// read in an impossible order.
#[test]
#[ignore = "slow: run with `-- --ignored`"]
fn planted_isolation_of_counters_is_caught_where_sums_show_it() {
    for (level, keeps, broken) in PLANTED {
        let (mut proven, mut caught, count) = (0, 0, planted_seeds(4).min(12));
        for seed in 0..count {
            let shape = planted_shape(level, Vocabulary::Counters, seed, 100);
            let recording = simulate(shape);
            let report = judged(&recording, Vocabulary::Counters, keeps);
            let is_refuted = report.validity == Validity::Invalid && level != Level::Nothing;
            assert!(!is_refuted, "{level:?} {seed} {report:#?}");
            proven += u64::from(report.validity == Validity::Valid);
            let is_caught = |broken: Model| {
                let report = judged(&recording, Vocabulary::Counters, broken);
                report.validity == Validity::Invalid
            };
            caught += u64::from(broken.is_some_and(is_caught));
        }
        let expected = match level {
            Level::StrictSerializable => proven == count,
            Level::SessionReads => proven == count && caught == count,
            Level::StaleReads => proven > 0 && caught > 0,
            Level::ReadCommitted => caught == count,
            _ => true,
        };
        assert!(
            expected,
            "{level:?}: {proven} proven, {caught} caught of {count}"
        );
    }
}

/// Without timing information, every model includes session order, and real-time models get the
/// verdict `unknown`.
#[test]
fn real_time_models_are_unknown_without_times() {
    for vocabulary in VOCABULARIES {
        let shape = planted_shape(Level::SessionReads, vocabulary, 3, TXNS);
        let params = Params {
            consistency: vec![Serializable, StrictSerializable],
            sessions_only: true,
            init: Some(Value::Nil),
            ..Params::default()
        };
        let report = simulate(shape).judge(vocabulary.model(), &params);
        let answers: Vec<Validity> = report.claims.iter().map(|claim| claim.validity).collect();
        let expected = [Validity::Valid, Validity::Unknown];
        assert_eq!(answers, expected, "{vocabulary:?} {report:#?}");
        // Violations of session order are still found.
        let shape = planted_shape(Level::StaleReads, vocabulary, 3, 300);
        let answer = simulate(shape).judge(vocabulary.model(), &params).claims[0].validity;
        assert_eq!(answer, Validity::Invalid, "{vocabulary:?}");
    }
}
