//! The table of models, and model detection.

mod findings;
mod laws;
mod objects;
mod verdicts;

use super::*;
use crate::check::Params;
use crate::check::budget::Budget;
use crate::check::report::Validity;
use crate::testing::recording::{Recording, ints};
use crate::{OpType, Process, Value};

fn understood(recording: &Recording) -> Understood {
    understand(&recording.ops, Asked::default()).expect("a history that fits a model")
}

fn detected(recording: &Recording) -> Result<&'static str, String> {
    understand(&recording.ops, Asked::default()).map(|understood| understood.model.name)
}

#[test]
fn names_and_aliases_are_unique() {
    let mut names: Vec<&str> = MODELS
        .iter()
        .flat_map(|kind| kind.aliases.iter().chain([&kind.name]))
        .copied()
        .collect();
    let count = names.len();
    names.sort_unstable();
    names.dedup();
    assert_eq!(names.len(), count);
    for kind in MODELS {
        assert_eq!(
            model_named(kind.name).map(|found| found.name),
            Some(kind.name)
        );
        assert!(!kind.about.is_empty() && !kind.functions.is_empty());
    }
}

#[test]
fn the_model_is_detected_from_functions() {
    let cases: [(&[&'static str], &str); 7] = [
        (&["read", "transfer"], "bank"),
        (&["open", "read"], "bank"),
        (&["add", "read"], "set"),
        (&["broadcast", "read"], "set"),
        (&["generate"], "unique-ids"),
        (&["read", "write"], "cas-register"),
        (&["cas", "read", "write"], "cas-register"),
    ];
    for (functions, expected) in cases {
        let mut recording = Recording::default();
        recording.event(Process::NEMESIS, OpType::Info, "kill", Value::Nil);
        for (process, f) in functions.iter().enumerate() {
            recording.invoke(process as i64, f, Value::Nil);
        }
        assert_eq!(detected(&recording), Ok(expected));
    }
}

#[test]
fn counters_are_distinguished_from_sets() {
    let pair = |key: i64, value: Value| Value::List(vec![key.into(), value]);
    for (shown, expected) in [(Value::Int(5), "counter"), (ints(&[5]), "set")] {
        let mut plain = Recording::default();
        plain.call(0, "add", 5);
        plain.invoke(0, "read", Value::Nil);
        plain.ok(0, "read", shown.clone());
        assert_eq!(detected(&plain), Ok(expected));
        let mut keyed = Recording::default();
        keyed.call(0, "add", pair(1, 5.into()));
        keyed.invoke(0, "read", pair(1, Value::Nil));
        keyed.ok(0, "read", pair(1, shown));
        assert_eq!(detected(&keyed), Ok(expected));
        let model = model_named(expected).expect("a model");
        assert_eq!(
            keyed.ops.iter().find_map(|op| model.detect_keys(op)),
            Some(true)
        );
    }
}

/// A broadcast may be delayed, but it must arrive eventually.
#[test]
fn broadcasts_may_be_late_and_not_lost() {
    let mut recording = Recording::default();
    recording.call(0, "broadcast", 7);
    recording.invoke(1, "read", Value::Nil);
    recording.ok(1, "read", ints(&[]));
    let mut late = recording.clone();
    late.invoke(1, "read", Value::Nil);
    late.ok(1, "read", ints(&[7]));
    assert_eq!(late.check("set").validity, Validity::Valid);
    assert_eq!(recording.check("set").validity, Validity::Invalid);
}

#[test]
fn read_only_histories_are_detected_from_values() {
    for (value, expected) in [
        (Value::Map(Vec::new()), "bank"),
        (Value::Set(vec![Value::Int(1)]), "set"),
        (ints(&[1]), "log-agreement"),
        (ints(&[]), "set"),
        (
            Value::List(vec![Value::Map(vec![(
                Value::keyword("balance"),
                5.into(),
            )])]),
            "bank",
        ),
        (Value::Int(1), "cas-register"),
    ] {
        let mut recording = Recording::default();
        recording.call(0, "read", value);
        assert_eq!(detected(&recording), Ok(expected));
    }
}

#[test]
fn mixed_functions_give_a_helpful_error() {
    let mut recording = Recording::default();
    recording.invoke(0, "transfer", Value::Nil);
    recording.invoke(1, "write", Value::Nil);
    let error = detected(&recording).unwrap_err();
    assert!(
        error.contains("transfer, write") && error.contains("--model"),
        "{error}"
    );
    recording.ops.remove(0);
    recording.invoke(2, "frobnicate", Value::Nil);
    let error = detected(&recording).unwrap_err();
    assert!(
        error.contains("functions frobnicate; the other operations fit cas-register"),
        "{error}"
    );
    assert!(detected(&Recording::default()).is_ok());
}

/// Returns one of the model's functions that takes no arguments.
fn bare(kind: &ModelKind) -> &'static str {
    const BARE: [&str; 16] = [
        "maintain",
        "etcd/defragment",
        "echo",
        "txn",
        "read",
        "watch",
        "poll",
        "get",
        "dequeue",
        "pop",
        "delete-min",
        "generate",
        "release",
        "inspect",
        "insert",
        "breaker",
    ];
    let f = BARE.into_iter().find(|f| kind.functions.contains(f));
    f.expect("a function without arguments")
}

#[test]
fn a_bad_event_leaves_the_checker_as_it_was() {
    for kind in MODELS {
        let f = bare(kind);
        let mut recording = Recording::default();
        recording.ok(9, f, Value::Nil);
        recording.invoke(0, f, Value::Nil);
        recording.invoke(0, f, Value::Nil);
        let mut checker = kind.checker(&Params::default());
        assert!(checker.push(&recording.ops[0]).is_err(), "{}", kind.name);
        assert!(checker.push(&recording.ops[1]).is_ok(), "{}", kind.name);
        assert!(checker.push(&recording.ops[2]).is_err(), "{}", kind.name);
        let report = checker.finish(&Budget::unlimited());
        assert_eq!(report.validity, Validity::Unknown);
    }
}

#[test]
fn lenient_mode_is_suggested_only_if_it_helps() {
    for kind in MODELS {
        let nothing = || ints(&[]);
        let result = match kind.name {
            "sequential-keys" => Value::List(vec![Value::Int(1), nothing()]),
            "leader-per-term" => Value::List(vec![Value::Nil, Value::Int(1)]),
            "dirty-reads" => nothing(),
            _ => Value::Nil,
        };
        let mut recording = Recording::default();
        recording.ok(0, bare(kind), result.clone());
        recording.ok(0, bare(kind), result);
        let check = |lenient| {
            let params = Params {
                lenient,
                ..Params::default()
            };
            recording.try_check(kind.name, &params)
        };
        let strict = check(false).expect_err("nothing was invoked").to_string();
        let lenient = check(true);
        let helps = strict.contains("--lenient");
        assert_eq!(helps, lenient.is_ok(), "{}: {strict}", kind.name);
        if let Err(error) = lenient {
            let error = error.to_string();
            assert!(!error.contains("--lenient"), "{}: {error}", kind.name);
        }
    }
}

#[test]
fn every_model_reports_history_warnings() {
    for kind in MODELS {
        let mut recording = Recording::default();
        recording.invoke(0, bare(kind), Value::Nil);
        recording.info(0, bare(kind), Value::Nil);
        recording.invoke(0, bare(kind), Value::Nil).time = Some(500_000);
        let report = recording.check(kind.name);
        assert_eq!(
            report.warnings,
            [
                "operation 2: process 0 is reused after operation 1, whose outcome is unknown; \
                 that operation may still take effect at any time",
                "operation 2: time goes back from 1000000 ns to 500000 ns; using file order",
            ],
            "{}",
            kind.name
        );
    }
}

fn transaction(micro_ops: &[(&str, i64, Value)]) -> Value {
    let micro_op = |(f, key, value): &(&str, i64, Value)| {
        Value::List(vec![Value::keyword(f), Value::Int(*key), value.clone()])
    };
    Value::List(micro_ops.iter().map(micro_op).collect())
}

#[test]
fn transactions_may_be_called_anything() {
    let mut recording = Recording::default();
    recording.call(
        0,
        "w-txn",
        transaction(&[("w", 1, 5.into()), ("w", 2, 5.into())]),
    );
    recording.call(
        1,
        "r-txn",
        transaction(&[("r", 1, 5.into()), ("r", 2, 5.into())]),
    );
    let understood = understood(&recording);
    assert_eq!(understood.model.name, "rw-register");
    let said = understood.words.said(&recording.ops[0]);
    assert_eq!(
        (said.f.as_ref(), &said.value),
        ("txn", &recording.ops[0].value)
    );
}

#[test]
fn a_compare_and_set_may_have_an_inline_key() {
    let mut recording = Recording::default();
    let list = |items: &[i64]| ints(items);
    recording.call(0, "write", list(&[7, 1]));
    recording.call(0, "cas", list(&[7, 1, 2]));
    recording.invoke(0, "read", Value::List(vec![7.into(), Value::Nil]));
    recording.ok(0, "read", list(&[7, 2]));
    let params = Params {
        independent: Some(understood(&recording).is_keyed),
        ..Params::default()
    };
    let report = recording
        .try_check("cas-register", &params)
        .expect("a history");
    assert_eq!(report.validity, Validity::Valid);
}

#[test]
fn repeated_keys_are_detected_without_invocations() {
    let mut recording = Recording::default();
    for (key, value) in [(1, 5), (1, 6), (2, 5), (1, 5)] {
        recording.ok(key, "write", ints(&[key, value]));
    }
    let read = understood(&recording);
    assert!(read.is_keyed && read.has_ends_alone);
    let mut pairs = Recording::default();
    for n in 0..6 {
        pairs.ok(n, "write", ints(&[n, n]));
    }
    assert!(!understood(&pairs).is_keyed);
}

#[test]
fn strings_are_numbers_if_all_are_numeric() {
    let mut recording = Recording::default();
    recording.call(0, "write", 4);
    recording.call(0, "read", Value::str("4"));
    let all = understood(&recording);
    let said = all.words.said(&recording.ops[3]);
    assert_eq!((&said.value, all.notes.len()), (&Value::Int(4), 1));
    recording.call(0, "read", 4);
    let some = understood(&recording);
    assert!(some.words.are_ours());
    assert_eq!(some.notes.len(), 1);
}

#[test]
fn an_account_is_a_counter_that_returns_its_sum() {
    let mut recording = Recording::default();
    recording.invoke(0, "debit", 6);
    recording.ok(0, "debit", 94);
    recording.invoke(0, "credit", 15);
    recording.ok(0, "credit", 109);
    recording.call(0, "balance", Value::Nil);
    recording.ops[5].value = Value::Int(109);
    let understood = understood(&recording);
    let mut ours = Recording::default();
    let said = recording
        .ops
        .iter()
        .map(|op| understood.words.said(op).into_owned());
    ours.ops = said.collect();
    let params = Params {
        init: understood.init.clone(),
        ..Params::default()
    };
    assert_eq!(params.init, Some(Value::Int(100)));
    let validity = |recording: &Recording| {
        let report = recording.try_check("counter", &params);
        report.expect("a history").validity
    };
    assert_eq!(validity(&ours), Validity::Valid);
    ours.ops[3].value = Value::Int(110);
    assert_eq!(validity(&ours), Validity::Invalid);
}

#[test]
fn a_counter_with_final_reads_need_only_converge() {
    let mut recording = Recording::default();
    recording.call(0, "add", 5);
    recording.call(1, "read", 0);
    recording.call(1, "read", 5);
    for op in &mut recording.ops[4..] {
        op.is_final = true;
    }
    assert_eq!(detected(&recording), Ok("counter-bounds"));
    assert_eq!(recording.check("counter-bounds").validity, Validity::Valid);
    recording.ops[5].value = Value::Int(4);
    assert_eq!(
        recording.check("counter-bounds").validity,
        Validity::Invalid
    );
    // Put the add and the final read on different counters.
    for op in &mut recording.ops {
        op.key = Some(Value::Int(i64::from(op.index >= 4)));
    }
    assert_eq!(
        recording.check("counter-bounds").validity,
        Validity::Invalid
    );
    recording.ops[5].value = Value::Int(0);
    assert_eq!(recording.check("counter-bounds").validity, Validity::Valid);
}

#[test]
fn times_since_1970_and_in_milliseconds_are_known() {
    let at = |times: &dyn Fn(i64) -> i64| {
        let mut recording = Recording::default();
        (0..20).for_each(|n| {
            recording.invoke(n, "read", Value::Nil).time = Some(times(n));
        });
        let words = understood(&recording).words;
        words.said(&recording.ops[3]).time
    };
    assert_eq!(at(&|n| n * 5_000_000), Some(15_000_000));
    assert_eq!(at(&|n| n * 5), Some(15_000_000));
    assert_eq!(at(&|n| 1_700_000_000_000 + n * 5), Some(15_000_000));
    assert_eq!(at(&|n| 1_700_000_000_000_000_000 + n * 5), Some(15));
}

/// Any process that invokes an operation is a client, whatever its name.
#[test]
fn clients_may_have_names() {
    let mut recording = Recording::default();
    for (name, f, value) in [("client-0@n1", "write", 1), ("5b1c-aa", "read", 1)] {
        for kind in [OpType::Invoke, OpType::Ok] {
            recording.event(Process::Named(name.into()), kind, f, value);
        }
    }
    recording.event(Process::NEMESIS, OpType::Info, "partition", Value::Nil);
    let words = understood(&recording).words;
    let said = recording
        .ops
        .iter()
        .map(|op| words.said(op).process.client());
    let clients: Vec<Option<i64>> = said.collect();
    assert!(clients[0].is_some() && clients[0] == clients[1] && clients[0] != clients[2]);
    assert_eq!(clients[4], None);
}
