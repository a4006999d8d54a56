//! Tests the checkers against brute force, simulated isolation levels and hand-written histories.

mod arbitrary;
mod axioms;
mod budgets;
mod by_order;
mod commit_orders;
mod implications;
mod linearizable_keys;
mod packed;
mod planted;
mod planted_levels;
mod serial_orders;
mod simulator;
mod small;
mod version_orders;
mod vocabularies;

use proptest::prelude::*;

use super::*;
use crate::check::Params;
use crate::check::report::{Report, Validity};
use crate::consistency::Model::{self, *};
use crate::history::each_call;
use crate::history::value::MicroF;
use crate::testing::recording::{Recording, anomalies};
use crate::transactions::isolation::polygraph::Form;
use arbitrary::{Size, arbitrary};
use planted_levels::{PLANTED, TXNS, planted, planted_shape};
use serial_orders::{Keeps, is_explained};
use simulator::{Level, Shape, simulate};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Vocabulary {
    Lists,
    Registers,
    Sets,
    Counters,
}

impl Vocabulary {
    fn model(self) -> &'static str {
        match self {
            Vocabulary::Lists => "list-append",
            Vocabulary::Registers => "rw-register",
            Vocabulary::Sets => "set-add",
            Vocabulary::Counters => "counter-inc",
        }
    }

    fn write(self) -> MicroF {
        match self {
            Vocabulary::Lists => MicroF::Append,
            Vocabulary::Registers => MicroF::Write,
            Vocabulary::Sets => MicroF::Add,
            Vocabulary::Counters => MicroF::Inc,
        }
    }
}

fn judged(recording: &Recording, vocabulary: Vocabulary, claim: Model) -> Report {
    judged_in(recording, vocabulary, claim, false)
}

fn judged_in(
    recording: &Recording,
    vocabulary: Vocabulary,
    claim: Model,
    sessions_only: bool,
) -> Report {
    let params = Params {
        consistency: vec![claim],
        sessions_only,
        ..Params::default()
    };
    recording.judge(vocabulary.model(), &params)
}

/// A register checker that has been fed the history.
fn taken(recording: &Recording, params: &Params) -> Transactions<Register> {
    let mut transactions = Transactions::new(params);
    each_call(&recording.ops, |call, op| transactions.take(call, op)).expect("a history");
    transactions.settle_initial();
    transactions
}

const VOCABULARIES: [Vocabulary; 4] = [
    Vocabulary::Lists,
    Vocabulary::Registers,
    Vocabulary::Sets,
    Vocabulary::Counters,
];

const LEVELS: [Level; 8] = [
    Level::StrictSerializable,
    Level::SessionReads,
    Level::StaleReads,
    Level::SnapshotIsolation,
    Level::ParallelSnapshotIsolation,
    Level::ReadCommitted,
    Level::ReadUncommitted,
    Level::Nothing,
];

fn small(vocabulary: Vocabulary) -> impl Strategy<Value = Shape> {
    let sizes = (1usize..=6, 2usize..=4, 1i64..=3, 1u64..=4);
    (any::<u64>(), 0..LEVELS.len(), sizes).prop_map(move |(seed, level, sizes)| Shape {
        level: LEVELS[level],
        vocabulary,
        txns: sizes.0,
        processes: sizes.1,
        keys: sizes.2,
        mops_max: sizes.3,
        failed_permille: 80,
        seed,
    })
}

proptest! {
    /// Lists reveal their version order, so every serializability violation is detectable.
    #[test]
    fn lists_agree_with_trying_every_serial_order(shape in small(Vocabulary::Lists)) {
        let recording = simulate(shape);
        for (claim, form, keeps) in SEARCHED {
            let report = judged(&recording, Vocabulary::Lists, claim);
            let possible = is_explained(&recording, Vocabulary::Lists, form, keeps);
            let is_right = match report.validity {
                Validity::Valid => possible,
                Validity::Invalid => !possible,
                // The verdict may be unknown only if the history tested nothing.
                Validity::Unknown => report.unknown.is_some_and(|why| why.ends_with("was tested")),
            };
            prop_assert!(is_right, "{claim:?} {:?} {recording}", report.validity);
        }
    }

    /// Reads of a set reveal the version order, except among elements that always appear together.
    #[test]
    fn sets_agree_with_trying_every_order(shape in small(Vocabulary::Sets)) {
        matches_brute_force(&simulate(shape), Vocabulary::Sets)?;
    }

    /// A counter's value does not reveal which increments contributed to it.
    #[test]
    fn counters_agree_with_trying_every_order(shape in small(Vocabulary::Counters)) {
        matches_brute_force(&simulate(shape), Vocabulary::Counters)?;
    }

    /// Registers reveal only part of the version order, so the rest needs a search.
    #[test]
    fn registers_agree_with_trying_every_order(shape in small(Vocabulary::Registers)) {
        matches_brute_force(&simulate(shape), Vocabulary::Registers)?;
    }

    #[test]
    #[ignore = "slow: run with `-- --ignored`"]
    fn arbitrary_reads_agree_with_trying_every_order(
        size in (1u64..=5, 1u64..=4, 1u64..=3, 1u64..=4),
        seed: u64,
    ) {
        let (txns, processes, keys, mops_max) = size;
        let size = Size { txns, processes, keys, mops_max };
        matches_brute_force(&arbitrary(size, Vocabulary::Sets, seed), Vocabulary::Sets)?;
        for vocabulary in [Vocabulary::Lists, Vocabulary::Registers, Vocabulary::Counters] {
            matches_brute_force(&arbitrary(size, vocabulary, seed), vocabulary)?;
        }
    }
}

/// The models that brute force can decide, with the kind of order each requires.
const SEARCHED: [(Model, Form, Keeps); 7] = [
    (StrictSerializable, Form::Serial, Keeps::RealTime),
    (StrongSessionSerializable, Form::Serial, Keeps::Sessions),
    (Serializable, Form::Serial, Keeps::Nothing),
    (StrongSnapshotIsolation, Form::Snapshot, Keeps::RealTime),
    (
        StrongSessionSnapshotIsolation,
        Form::Snapshot,
        Keeps::Sessions,
    ),
    (SnapshotIsolation, Form::Snapshot, Keeps::Nothing),
    (Prefix, Form::Prefix, Keeps::Nothing),
];

/// Tests the checker's verdicts against a brute-force search over all orders.
fn matches_brute_force(recording: &Recording, vocabulary: Vocabulary) -> Result<(), TestCaseError> {
    for (claim, form, keeps) in SEARCHED {
        let report = judged(recording, vocabulary, claim);
        let possible = is_explained(recording, vocabulary, form, keeps);
        match report.validity {
            Validity::Valid => prop_assert!(possible, "{:?} {:#?}", claim, recording.ops),
            Validity::Invalid => {
                prop_assert!(!possible, "{:?} {:#?} {:#?}", claim, report, recording.ops);
            }
            Validity::Unknown => {
                let is_untested = report
                    .unknown
                    .as_ref()
                    .is_some_and(|why| why.ends_with("nothing was tested"));
                // For counters, the checker can decide only whether a serial order exists.
                let is_undecidable =
                    matches!(vocabulary, Vocabulary::Counters) && form != Form::Serial;
                prop_assert!(
                    is_undecidable || (is_untested && possible),
                    "{:?} {:?} {}",
                    claim,
                    report.unknown,
                    recording
                );
            }
        }
    }
    Ok(())
}

fn txn(mops: &[(&str, &str, Value)]) -> Value {
    let mop = |(name, key, value): &(&str, &str, Value)| {
        Value::List(vec![
            Value::keyword(name),
            Value::keyword(key),
            value.clone(),
        ])
    };
    Value::List(mops.iter().map(mop).collect())
}

#[test]
fn a_cycle_is_explained_edge_by_edge() {
    let mut recording = Recording::default();
    let list = |items: &[i64]| crate::testing::recording::ints(items);
    recording.invoke(
        0,
        "txn",
        txn(&[("r", "x", Value::Nil), ("append", "y", 1.into())]),
    );
    recording.invoke(
        1,
        "txn",
        txn(&[("r", "y", Value::Nil), ("append", "x", 2.into())]),
    );
    recording.ok(
        0,
        "txn",
        txn(&[("r", "x", Value::Nil), ("append", "y", 1.into())]),
    );
    recording.ok(
        1,
        "txn",
        txn(&[("r", "y", Value::Nil), ("append", "x", 2.into())]),
    );
    recording.call(
        2,
        "txn",
        txn(&[("r", "x", list(&[2])), ("r", "y", list(&[1]))]),
    );
    let report = recording.check("list-append");
    assert_eq!(anomalies(&report), ["G2-item"]);
    assert_eq!(
        report.findings[0].summary,
        "T1 read key :x = [] and missed T2's append of 2. T2 read key :y = [] and missed T1's \
         append of 1. Had they run one at a time, the second would have seen the first one's \
         write"
    );
    assert_eq!(report.findings[0].ops, [0, 2, 1, 3]);
    assert_eq!(report.findings[0].details["cycle"][0]["kind"], "rw");
    let standing = report.figures["strongest_standing"]
        .as_array()
        .expect("an array");
    assert!(
        standing.contains(&"strong-snapshot-isolation".into()),
        "{standing:?}"
    );
}

#[test]
fn an_unread_append_follows_all_read_ones() {
    let mut recording = Recording::default();
    recording.call(0, "txn", txn(&[("append", "x", 1.into())]));
    recording.invoke(1, "txn", txn(&[("r", "x", Value::Nil)]));
    recording.ok(1, "txn", txn(&[("r", "x", Value::Nil)]));
    let report = recording.check("list-append");
    assert_eq!(anomalies(&report), ["G-single-item-realtime"]);
    assert!(
        report.findings[0]
            .summary
            .contains("missed T1's append of 1"),
        "{report:#?}"
    );
}

/// Read committed allows non-repeatable reads, but not uncommitted values.
#[test]
fn every_read_must_return_committed_data() {
    let read = |values: [i64; 2]| {
        let mut recording = Recording::default();
        let writes = txn(&[("w", "x", 5.into()), ("w", "x", 6.into())]);
        recording.call(0, "txn", writes);
        recording.call(0, "txn", txn(&[("w", "x", 8.into())]));
        let aborted = txn(&[("w", "x", 7.into())]);
        recording.invoke(0, "txn", aborted.clone());
        recording.event(
            crate::Process::Client(0),
            crate::OpType::Fail,
            "txn",
            aborted,
        );
        let reads = values.map(|value| ("r", "x", Value::Int(value)));
        recording.call(1, "txn", txn(&reads));
        let report = judged(&recording, Vocabulary::Registers, ReadCommitted);
        (report.validity, anomalies(&report))
    };
    assert_eq!(read([6, 8]).0, Validity::Valid);
    for (second, anomaly) in [(5, "G1b"), (7, "G1a"), (9, "garbage-read")] {
        let (validity, anomalies) = read([6, second]);
        assert_eq!((validity, anomalies[0]), (Validity::Invalid, anomaly));
    }
}

#[test]
fn values_written_twice_leave_their_key_undecided() {
    for (model, name) in [("list-append", "append"), ("rw-register", "w")] {
        let mut recording = Recording::default();
        recording.call(0, "txn", txn(&[(name, "x", 1.into())]));
        recording.call(1, "txn", txn(&[(name, "x", 1.into())]));
        let report = recording.check(model);
        assert_eq!(report.validity, Validity::Unknown);
        let why = report.unknown.expect("a reason");
        assert!(why.contains("op 1") && why.contains("op 3"), "{why}");
    }
}

#[test]
fn a_rejected_event_changes_nothing() {
    let mut recording = Recording::default();
    recording.invoke(
        0,
        "txn",
        txn(&[("r", "x", Value::Nil), ("r", "x", Value::Nil)]),
    );
    let bad = [
        ("r", "x", crate::testing::recording::ints(&[7])),
        ("r", "x", Value::Int(3)),
    ];
    recording.ok(0, "txn", txn(&bad));
    let mut checker = Transactions::<List>::new(&Params::default());
    let error = each_call(&recording.ops, |call, op| checker.take(call, op));
    let error = error.expect_err("a number is not a list");
    assert!(error.to_string().contains("[:r :x 3]"), "{error}");
    assert!(checker.history.results.iter().all(|lists| lists.len() == 0));
}

/// The minimized history shows the same anomaly and has no unnecessary transactions.
#[test]
fn a_minimal_history_still_shows_the_anomaly() {
    let mut shrunk = 0;
    for (vocabulary, level) in [
        (Vocabulary::Lists, Level::SnapshotIsolation),
        (Vocabulary::Registers, Level::SnapshotIsolation),
        (Vocabulary::Registers, Level::ReadCommitted),
        (Vocabulary::Sets, Level::SnapshotIsolation),
        (Vocabulary::Sets, Level::ReadCommitted),
    ] {
        for seed in 0..6 {
            let recording = simulate(Shape {
                keys: 8,
                ..planted_shape(level, vocabulary, seed, 80)
            });
            let params = Params {
                consistency: vec![Serializable],
                ..Params::default()
            };
            let report = recording.try_check(vocabulary.model(), &params);
            for finding in &report.expect("a readable history").findings {
                let minimal = &finding.details["minimal"];
                let Some(ops) = minimal["ops"].as_array() else {
                    continue;
                };
                assert_eq!(minimal["is_least"], true);
                shrunk += 1;
                let keys = minimal["keys"].as_array().expect("keys");
                let kept = |ops: &[serde_json::Value]| {
                    let mut part = Recording::default();
                    let is_kept = |op: &&Op| ops.contains(&op.index.into());
                    part.ops = recording.ops.iter().filter(is_kept).cloned().collect();
                    for op in &mut part.ops {
                        let mops = op.value.as_items().expect("micro-operations").iter();
                        let key = |mop: &Value| mop.as_items().map(|mop| mop[1].to_string());
                        let is_kept =
                            |mop: &&Value| key(mop).is_some_and(|k| keys.contains(&k.into()));
                        op.value = Value::List(mops.filter(is_kept).cloned().collect());
                    }
                    part
                };
                let again = judged(&kept(ops), vocabulary, Serializable);
                let names = again.figures["anomalies"].as_array().expect("names");
                assert!(
                    names.contains(&finding.anomaly.into()),
                    "{seed} {names:?} {finding:#?}"
                );
                assert!(ops.len() < recording.ops.len() / 2, "{}", ops.len());
            }
        }
    }
    assert!(shrunk > 10, "{shrunk}");
}

fn is_closed(cycle: &serde_json::Value) -> bool {
    let edges = cycle.as_array().expect("edges");
    let next = edges.iter().cycle().skip(1);
    !edges.is_empty()
        && edges
            .iter()
            .zip(next)
            .all(|(edge, next)| edge["to"] == next["from"])
}

#[test]
fn a_refutation_lists_its_forced_orders() {
    let size = Size {
        txns: 6,
        processes: 3,
        keys: 2,
        mops_max: 3,
    };
    let mut checked = 0;
    for seed in 0..500 {
        let recording = arbitrary(size, Vocabulary::Registers, seed);
        for claim in [Serializable, SnapshotIsolation, Prefix] {
            let report = judged(&recording, Vocabulary::Registers, claim);
            let findings = report.findings.iter();
            for found in findings.filter(|found| !found.details["forced"].is_null()) {
                checked += 1;
                assert!(is_closed(&found.details["cycle"]), "{found:#?}");
                for forced in found.details["forced"].as_array().expect("choices") {
                    let cycle = &forced["cycle"];
                    assert!(cycle.is_null() || is_closed(cycle), "{found:#?}");
                }
            }
        }
    }
    assert!(checked > 30, "{checked}");
    let mut recording = Recording::default();
    for (process, mops) in (0..).zip([
        [("w", "y", 7.into()), ("w", "x", 8.into())],
        [("r", "x", Value::Nil), ("w", "y", 4.into())],
        [("r", "y", 4.into()), ("r", "x", 8.into())],
    ]) {
        recording.call(process, "txn", txn(&mops));
    }
    let report = judged(&recording, Vocabulary::Registers, Serializable);
    assert_eq!(anomalies(&report), ["nonserializable", "nonsnapshot"]);
    assert_eq!(
        report.findings[0].summary,
        "T2 read key :y = 4 and missed T1's write of 7, though T2 saw T1's write of 8 to key :x. \
         Any other order of the writes to key :y leads to a contradiction too"
    );
    let proof = report.findings[0].proof().expect("a proof");
    assert!(
        proof.contains("T3's write to key :y must precede T1's"),
        "{proof}"
    );
}
