//! Tests transactions on rows with examples, simulated stores and a brute-force oracle.

mod oracle;
mod store;

use crate::check::Params;
use crate::check::budget::Budget;
use crate::check::report::{Report, Validity};
use crate::consistency::Model::{self, *};
use crate::consistency::{MODELS, weaker_or_equal};
use crate::formats::{self, ReadOptions};
use crate::testing::recording::{Recording, anomalies, planted_seeds};
use oracle::Rules;
use store::{Isolation, Load, generate};

fn claiming(models: &[Model]) -> Params {
    Params {
        consistency: models.to_vec(),
        ..Params::default()
    }
}

/// Parses lines of the form `process type value`.
fn history(lines: &[impl AsRef<str>]) -> Recording {
    let event = |line: &str| {
        let [process, kind, value] = line.splitn(3, ' ').collect::<Vec<_>>()[..] else {
            panic!("{line}")
        };
        format!("{{:process {process} :type :{kind} :f :txn :value {value}}}\n")
    };
    let text: String = lines.iter().map(|line| event(line.as_ref())).collect();
    let ops = formats::open(
        Box::new(std::io::Cursor::new(text)),
        "h.edn",
        ReadOptions::default(),
    );
    Recording {
        ops: ops.unwrap().map(Result::unwrap).collect(),
    }
}

/// Transactions of different processes that run one after another.
fn in_turn(txns: &[&str]) -> Recording {
    let events = |(process, txn)| ["invoke", "ok"].map(|kind| format!("{process} {kind} {txn}"));
    history(&txns.iter().enumerate().flat_map(events).collect::<Vec<_>>())
}

fn check(recording: &Recording, model: Model) -> Report {
    recording
        .try_check("rw-range", &claiming(&[model]))
        .unwrap()
}

#[test]
fn two_inserts_that_each_scan_missed_are_g2_on_predicates() {
    let skew = history(&[
        "0 invoke [[:scan [0 9] nil] [:w 1 10]]",
        "1 invoke [[:scan [0 9] nil] [:w 2 20]]",
        "0 ok [[:scan [0 9] []] [:w 1 10]]",
        "1 ok [[:scan [0 9] []] [:w 2 20]]",
        "2 invoke [[:scan nil nil] [:delete 1] [:delete 2]]",
        "2 ok [[:scan nil {1 10 2 20}] [:delete 1] [:delete 2]]",
    ]);
    let report = check(&skew, Serializable);
    assert_eq!(anomalies(&report), ["G2"]);
    let finding = &report.findings[0];
    assert_eq!(finding.title(), Some("Phantom"));
    let why = "T1 scanned [0 9] and missed T2's insert of key 2";
    assert!(finding.summary.starts_with(why), "{}", finding.summary);
    assert_eq!(
        finding.details["transactions"][0]["micro_operations"][0],
        "scan [0 9] {}"
    );
    for allows in [RepeatableRead, SnapshotIsolation, ReadCommitted] {
        assert_eq!(check(&skew, allows).validity, Validity::Valid, "{allows:?}");
    }
}

#[test]
fn a_row_that_appears_between_two_scans_is_a_phantom() {
    let twice = |first: &str, second: &str| {
        history(&[
            "0 invoke [[:scan [\"a\" \"c\"] nil] [:scan [\"b\" nil] nil]]",
            "1 invoke [[:w \"b\" 1]]",
            "1 ok [[:w \"b\" 1]]",
            "1 invoke [[:r \"b\" nil] [:delete \"b\"]]",
            "1 ok [[:r \"b\" 1] [:delete \"b\"]]",
            &format!("0 ok [[:scan [\"a\" \"c\"] {first}] [:scan [\"b\" nil] {second}]]"),
        ])
    };
    let appears = twice("[]", "[[\"b\" 1]]");
    assert_eq!(anomalies(&check(&appears, SnapshotIsolation)), ["PMP"]);
    assert_eq!(check(&appears, RepeatableRead).validity, Validity::Valid);
    let vanishes = twice("[[\"b\" 1]]", "[]");
    assert_eq!(
        anomalies(&check(&vanishes, RepeatableRead)),
        ["non-repeatable-read"]
    );
    assert_eq!(check(&vanishes, ReadCommitted).validity, Validity::Valid);
}

#[test]
fn a_deleted_row_that_returns_and_a_row_that_no_delete_explains_are_found() {
    let returns = in_turn(&[
        "[[:w 1 10]]",
        "[[:r 1 10] [:delete 1]]",
        "[[:scan nil {1 10}]]",
    ]);
    let summary = &check(&returns, StrictSerializable).findings[0].summary;
    assert!(
        summary.contains("read key 1 = 10 and missed T1's delete"),
        "{summary}"
    );
    let missing = in_turn(&[
        "[[:delete 1]]",
        "[[:w 1 10]]",
        "[[:r 1 10]]",
        "[[:scan nil {}]]",
    ]);
    let report = check(&missing, StrictSerializable);
    let facts = "T1 wrote 10 to key 1; T2 read key 1 = 10; T3 found no key 1. No serial order";
    assert!(
        report.findings[0].summary.starts_with(facts),
        "{:?}",
        report.findings
    );
    for recording in [returns, missing] {
        assert_eq!(check(&recording, Serializable).validity, Validity::Valid);
    }
}

#[test]
fn a_delete_that_finds_no_row_conflicts_with_no_insert() {
    let recording = history(&[
        "0 invoke [[:scan nil nil] [:delete 1] [:w 2 20]]",
        "1 invoke [[:scan nil nil] [:w 1 10]]",
        "1 ok [[:scan nil {}] [:w 1 10]]",
        "0 ok [[:scan nil {}] [:delete 1] [:w 2 20]]",
        "0 invoke [[:scan nil nil]]",
        "0 ok [[:scan nil {\"1\" 10 \"2\" 20}]]",
    ]);
    assert_eq!(
        check(&recording, StrongSnapshotIsolation).validity,
        Validity::Valid
    );
}

#[test]
fn a_row_that_a_scan_returns_twice_is_a_violation() {
    let twice = in_turn(&["[[:w 1 10]]", "[[:scan nil [[1 10] [1 10]]]]"]);
    assert_eq!(
        anomalies(&check(&twice, ReadCommitted)),
        ["duplicate-elements"]
    );
}

#[test]
fn a_row_outside_its_scan_breaks_every_model() {
    for range in ["[0 5]", "[6 nil]"] {
        let history = in_turn(&["[[:w 5 10]]", &format!("[[:scan {range} [[5 10]]]]")]);
        for model in [Model::ReadUncommitted, Model::StrictSerializable] {
            let report = check(&history, model);
            assert_eq!(report.findings[0].title(), Some("Row outside its scan"));
        }
    }
}

#[test]
fn steps_that_are_not_understood_are_refused() {
    for (asked, answered, advice) in [
        (
            "[:scan [0 5] nil]",
            "[:scan [0 5] {}] [:w 1 1]",
            "the steps of its invocation",
        ),
        (
            "[:scan [0 5] nil]",
            "[:scan [0 5] [1 2]]",
            "rows as [key value] pairs",
        ),
        ("[:delete 1]", "[:delete 1 true]", "without a result"),
        (
            "[:w 1 1] [:r \"a\" nil]",
            "",
            "all whole numbers or all strings",
        ),
    ] {
        let recording = history(&[format!("0 invoke [{asked}]"), format!("0 ok [{answered}]")]);
        let error = recording
            .try_check("rw-range", &Params::default())
            .unwrap_err();
        assert!(error.to_string().contains(advice), "{error}");
    }
}

#[test]
fn scans_of_a_table_that_nobody_wrote_prove_nothing() {
    let report = check(
        &in_turn(&["[[:scan nil {}]]", "[[:delete 1]]"]),
        Serializable,
    );
    assert_eq!(report.validity, Validity::Unknown);
}

/// The models that the oracle decides, with `is_serial`, `in_sessions` and `in_time`.
const DECIDED: [(Model, [bool; 3]); 6] = [
    (StrictSerializable, [true, true, true]),
    (StrongSessionSerializable, [true, true, false]),
    (Serializable, [true, false, false]),
    (StrongSnapshotIsolation, [false, true, true]),
    (StrongSessionSnapshotIsolation, [false, true, false]),
    (SnapshotIsolation, [false, false, false]),
];

#[test]
fn small_histories_agree_with_all_orders() {
    use Isolation as I;
    const STORES: [I; 6] = [
        I::Chaos,
        I::Snapshot,
        I::Chaos,
        I::OldSnapshot,
        I::ReadCommitted,
        I::Serial,
    ];
    let all = MODELS
        .iter()
        .map(|kind| kind.model)
        .filter(|model| model.is_transactional());
    let all: Vec<Model> = all.collect();
    let seeds = planted_seeds(240);
    let mut refuted = [0; DECIDED.len()];
    for seed in 0..seeds {
        let load = Load {
            isolation: STORES[seed as usize % STORES.len()],
            processes: 1 + seed as usize / 6 % 3,
            txns: 6,
            keys: 2,
            generation: usize::MAX,
            indefinite: 8,
        };
        let (recording, txns) = generate(&load, seed);
        let sessions_only = seed % 7 == 0;
        let params = Params {
            sessions_only,
            ..claiming(&all)
        };
        let report = recording.try_check("rw-range", &params).unwrap();
        let verdict = |model: Model| report.claims[model as usize].validity;
        let is_untested = report.figures["dependencies"] == 0;
        for (at, (model, [is_serial, in_sessions, in_time])) in DECIDED.into_iter().enumerate() {
            let rules = Rules {
                is_serial,
                in_sessions: in_sessions || sessions_only,
                in_time,
                has_times: !sessions_only,
            };
            if in_time && sessions_only {
                assert_ne!(verdict(model), Validity::Valid);
            } else if oracle::has_order(&txns, rules) {
                let implied = weaker_or_equal(model)
                    .iter()
                    .filter(|it| it.is_transactional());
                let proven = if is_untested { Validity::Unknown } else { Validity::Valid };
                for weaker in implied {
                    assert_eq!(
                        verdict(weaker),
                        proven,
                        "{weaker:?}, seed {seed}: {recording}"
                    );
                }
            } else {
                assert_eq!(
                    verdict(model),
                    Validity::Invalid,
                    "{model:?}, seed {seed}: {recording}"
                );
                refuted[at] += 1;
            }
        }
    }
    assert!(
        refuted.iter().all(|count| *count > seeds / 30),
        "{refuted:?}"
    );
}

#[test]
fn long_histories_keep_the_level_of_their_store_and_no_more() {
    for (isolation, keeps, breaks, anomaly) in [
        (Isolation::Serial, StrictSerializable, None, ""),
        (
            Isolation::Snapshot,
            SnapshotIsolation,
            Some(Serializable),
            "G2",
        ),
        (
            Isolation::ReadCommitted,
            ReadCommitted,
            Some(SnapshotIsolation),
            "PMP",
        ),
    ] {
        let load = Load {
            isolation,
            processes: 8,
            txns: 800,
            keys: 8,
            generation: 16,
            indefinite: 50,
        };
        let (recording, _) = generate(&load, 1);
        let budget = Budget {
            steps: 500_000,
            ..Budget::unlimited()
        };
        let check = |model| {
            recording
                .check_within("rw-range", &claiming(&[model]), &budget)
                .unwrap()
        };
        let report = check(keeps);
        assert_eq!(
            report.validity,
            Validity::Valid,
            "{isolation:?}: {:?}",
            report.unknown
        );
        let found = breaks.map(|model| anomalies(&check(model)));
        assert!(
            found.as_ref().is_none_or(|found| found.contains(&anomaly)),
            "{found:?}"
        );
    }
}

#[test]
fn a_search_without_budget_answers_unknown() {
    let recording = in_turn(&["[[:w 1 10]]", "[[:delete 1]]", "[[:w 1 11]]", "[[:r 1 11]]"]);
    let verdicts = (0..200).map(|steps| {
        let budget = Budget {
            steps,
            ..Budget::unlimited()
        };
        recording
            .check_within("rw-range", &Params::default(), &budget)
            .unwrap()
            .validity
    });
    let mut verdicts: Vec<Validity> = verdicts.collect();
    verdicts.dedup();
    assert_eq!(verdicts, [Validity::Unknown, Validity::Valid]);
}
