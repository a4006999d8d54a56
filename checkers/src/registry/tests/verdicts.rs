//! Small histories in file syntax, with their expected verdicts.

use super::*;
use crate::check::Assume;
use crate::check::report::Report;
use crate::consistency::Model;
use crate::formats::{self, ReadOptions};

/// Process, type, function (optionally `function@key`) and value.
pub(super) type Event<'a> = (i64, &'a str, &'a str, &'a str);

fn json(events: &[Event]) -> String {
    let line = |(process, kind, f, value): &Event| {
        let (f, key) = f.split_once('@').map_or((*f, String::new()), |(f, key)| {
            (f, format!(r#","key":"{key}""#))
        });
        format!(r#"{{"type":"{kind}","process":{process},"f":"{f}","value":{value}{key}}}"#) + "\n"
    };
    events.iter().map(line).collect()
}

pub(super) fn edn(events: &[Event]) -> String {
    let line = |(process, kind, f, value): &Event| {
        format!("{{:type :{kind}, :process {process}, :f :{f}, :value {value}}}\n")
    };
    events.iter().map(line).collect()
}

/// Checks a history with the named model, or detects the model if the name is empty.
pub(super) fn judged(
    text: &str,
    model: &str,
    independent: Option<bool>,
    params: &Params,
) -> Report {
    let input = Box::new(std::io::Cursor::new(text.as_bytes().to_vec()));
    let reader = formats::open(input, "a test", ReadOptions::default()).expect("a format");
    let ops: Result<Vec<crate::Op>, _> = reader.collect();
    let ops = ops.expect("a readable history");
    let asked = Asked {
        model: model_named(model),
        independent,
        ..Asked::default()
    };
    let understood = understand(&ops, asked).expect("a history that fits a model");
    let params = Params {
        independent: Some(understood.is_keyed),
        init: params.init.clone().or(understood.init),
        ..params.clone()
    };
    let mut checker = understood.model.checker(&params);
    for op in &ops {
        checker.push(&understood.words.said(op)).expect("an event");
    }
    checker.finish(&Budget::unlimited())
}

fn answer(text: &str, model: &str, claims: &[Model]) -> Validity {
    let params = Params {
        consistency: claims.to_vec(),
        ..Params::default()
    };
    judged(text, model, None, &params).validity
}

/// The members of a JSON object have no order (RFC 8259), and 1.0 is the number 1.
#[test]
fn value_equality_follows_the_format() {
    let register = |written: &str, read: &str| {
        vec![
            (0, "invoke", "write", written.to_owned()),
            (0, "ok", "write", written.to_owned()),
            (0, "invoke", "read", "null".to_owned()),
            (0, "ok", "read", read.to_owned()),
        ]
    };
    let cases = [
        (
            r#"{"id":1,"n":[2,{"a":1,"b":2}]}"#,
            r#"{"n":[2,{"b":2,"a":1}],"id":1}"#,
            Validity::Valid,
        ),
        ("[1,2]", "[2,1]", Validity::Invalid),
        ("7", "7.0", Validity::Valid),
        ("7", "7e0", Validity::Valid),
        ("7", "7.5", Validity::Invalid),
    ];
    for (written, read, expected) in cases {
        let events = register(written, read);
        let events: Vec<Event> = events
            .iter()
            .map(|(p, k, f, v)| (*p, *k, *f, &**v))
            .collect();
        assert_eq!(
            answer(&json(&events), "register", &[]),
            expected,
            "{written} {read}"
        );
    }
    let in_edn = |written, read| {
        let events = [
            (0, "invoke", "write", written),
            (0, "ok", "write", written),
            (0, "invoke", "read", "nil"),
            (0, "ok", "read", read),
        ];
        answer(&edn(&events), "register", &[])
    };
    assert_eq!(in_edn("#{2 1}", "#{1 2}"), Validity::Valid);
    assert_eq!(
        in_edn("{:a 1 :b #{3 4}}", "{:b #{4 3} :a 1}"),
        Validity::Valid
    );
    // EDN distinguishes integers from floats.
    assert_eq!(in_edn("1", "1.0"), Validity::Invalid);
    let added = [
        (0, "invoke", "add", r#"{"id":1,"n":2}"#),
        (0, "ok", "add", r#"{"id":1,"n":2}"#),
        (0, "invoke", "read", "null"),
        (0, "ok", "read", r#"[{"n":2,"id":1}]"#),
    ];
    assert_eq!(answer(&json(&added), "set", &[]), Validity::Valid);
}

/// Two concurrent reads each return an element that the other read lacks.
#[test]
fn a_forked_set_is_not_linearizable() {
    let forked = json(&[
        (0, "invoke", "add", "1"),
        (1, "invoke", "add", "2"),
        (2, "invoke", "read", "null"),
        (3, "invoke", "read", "null"),
        (2, "ok", "read", "[1]"),
        (3, "ok", "read", "[2]"),
        (0, "ok", "add", "1"),
        (1, "ok", "add", "2"),
        (2, "invoke", "read", "null"),
        (2, "ok", "read", "[1,2]"),
    ]);
    for model in ["set", "linearizable-set"] {
        assert_eq!(answer(&forked, model, &[]), Validity::Invalid, "{model}");
        assert_eq!(
            answer(&forked, model, &[Model::Linearizable]),
            Validity::Invalid
        );
    }
    // No element is lost, and no session misses one of its causal dependencies.
    assert_eq!(answer(&forked, "set", &[Model::Causal]), Validity::Valid);
}

#[test]
fn a_read_of_nil_found_nothing() {
    let lost = json(&[
        (0, "invoke", "txn", r#"[["write","x",1]]"#),
        (0, "ok", "txn", r#"[["write","x",1]]"#),
        (1, "invoke", "txn", r#"[["read","x",null]]"#),
        (1, "ok", "txn", r#"[["read","x",null]]"#),
    ]);
    assert_eq!(answer(&lost, "multi-register", &[]), Validity::Invalid);
    let params = Params {
        nil_read_is_unknown: true,
        ..Params::default()
    };
    // If nil means an unknown result, there is no violation.
    let report = judged(&lost, "multi-register", None, &params);
    assert_ne!(report.validity, Validity::Invalid);
}

#[test]
fn a_compare_and_set_that_answered_false_did_not_swap() {
    let declined = json(&[
        (0, "invoke", "write@x", "5"),
        (0, "ok", "write@x", "5"),
        (0, "invoke", "cas@x", "[4,1]"),
        (0, "ok", "cas@x", "false"),
        (0, "invoke", "read@x", "null"),
        (0, "ok", "read@x", "5"),
    ]);
    assert_eq!(answer(&declined, "cas-register", &[]), Validity::Valid);
    assert_eq!(
        answer(&declined, "cas-register", &[Model::Causal]),
        Validity::Valid
    );
    let swapped = declined.replace("false", "true").replace("[4,1]", "[5,1]");
    assert_eq!(answer(&swapped, "cas-register", &[]), Validity::Invalid);
    assert_eq!(
        answer(&swapped, "cas-register", &[Model::Causal]),
        Validity::Invalid
    );
}

/// In this history, `add` returns its argument and `increment` returns the new total.
#[test]
fn counter_results_are_interpreted_per_function() {
    let mixed = json(&[
        (0, "invoke", "add", "1"),
        (0, "ok", "add", "1"),
        (0, "invoke", "add", "2"),
        (0, "ok", "add", "2"),
        (0, "invoke", "increment", "null"),
        (0, "ok", "increment", "4"),
    ]);
    assert_eq!(answer(&mixed, "counter", &[]), Validity::Valid);
    let wrong = mixed.replace(r#""value":4"#, r#""value":5"#);
    assert_eq!(answer(&wrong, "counter", &[]), Validity::Invalid);
}

#[test]
fn an_element_may_be_a_list() {
    let found = json(&[
        (0, "invoke", "add", "[1,2,3]"),
        (0, "ok", "add", "[1,2,3]"),
        (0, "invoke", "contains", "[1,2,3]"),
        (0, "ok", "contains", "[[1,2,3],true]"),
    ]);
    assert_eq!(answer(&found, "linearizable-set", &[]), Validity::Valid);
    let missed = found.replace("true", "false");
    assert_eq!(answer(&missed, "linearizable-set", &[]), Validity::Invalid);
}

/// Process 0 writes x=1 and then y=2. Later, process 1 writes y=3 and then reads x. If writes are
/// linearizable, the read must return 1.
#[test]
fn linearizable_writes_constrain_the_sequential_order() {
    let events = json(&[
        (0, "invoke", "write@x", "1"),
        (0, "ok", "write@x", "1"),
        (0, "invoke", "write@y", "2"),
        (0, "ok", "write@y", "2"),
        (1, "invoke", "write@y", "3"),
        (1, "ok", "write@y", "3"),
        (1, "invoke", "read@x", "null"),
        (1, "ok", "read@x", "null"),
    ]);
    for (linearizable_writes, expected) in [(false, Validity::Valid), (true, Validity::Invalid)] {
        let params = Params {
            consistency: vec![Model::Sequential],
            assume: Assume {
                linearizable_writes,
                ..Assume::default()
            },
            ..Params::default()
        };
        assert_eq!(
            judged(&events, "register", None, &params).validity,
            expected
        );
    }
}

/// Zero counts as the initial value only if no client writes it.
#[test]
fn zero_is_the_default_initial_value() {
    let reads = |first: &str, last: &str| {
        json(&[
            (0, "invoke", "read", "null"),
            (0, "ok", "read", first),
            (0, "invoke", "write", "7"),
            (0, "ok", "write", "7"),
            (1, "invoke", "read", "null"),
            (1, "ok", "read", last),
        ])
    };
    for claims in [&[][..], &[Model::Causal], &[Model::Sequential]] {
        for (first, last, expected) in [
            ("0", "7", Validity::Valid),
            ("null", "7", Validity::Valid),
            ("3", "7", Validity::Invalid),
        ] {
            let validity = answer(&reads(first, last), "register", claims);
            assert_eq!(validity, expected, "{first} {last} {claims:?}");
        }
    }
    assert_eq!(answer(&reads("0", "0"), "register", &[]), Validity::Invalid);
}

/// Two concurrent increments both return 2, so one increment was lost.
#[test]
fn an_increment_that_is_lost_is_reported() {
    let events = json(&[
        (0, "invoke", "txn", r#"[["inc","x",1],["r","x",null]]"#),
        (0, "ok", "txn", r#"[["inc","x",1],["r","x",1]]"#),
        (1, "invoke", "txn", r#"[["inc","x",1],["r","x",null]]"#),
        (2, "invoke", "txn", r#"[["inc","x",1],["r","x",null]]"#),
        (1, "ok", "txn", r#"[["inc","x",1],["r","x",2]]"#),
        (2, "ok", "txn", r#"[["inc","x",1],["r","x",2]]"#),
    ]);
    let report = judged(&events, "counter-inc", None, &Params::default());
    assert_eq!(report.validity, Validity::Invalid);
    assert_eq!(report.findings[0].anomaly, "lost-update");
    let right = events.replace(r#"["r","x",2]]}"#, r#"["r","x",3]]}"#);
    assert_eq!(answer(&right, "counter-inc", &[]), Validity::Invalid);
}

/// If reads return the whole collection, even a long history can be checked without a search.
#[test]
fn whole_reads_reveal_the_order() {
    for (model, add) in [
        ("log", "append"),
        ("linearizable-set", "add"),
        ("set", "add"),
    ] {
        let mut recording = Recording::default();
        let mut all = Vec::new();
        for at in 0..300 {
            // Ten processes write concurrently, and their writes take effect in order.
            for process in 0..10 {
                recording.invoke(process, add, 10 * at + process);
                recording.invoke(10 + process, "read", Value::Nil);
            }
            for process in 0..10 {
                all.push(10 * at + process);
                recording.ok(10 + process, "read", ints(&all));
            }
            for process in (0..10).rev() {
                recording.ok(process, add, 10 * at + process);
            }
        }
        let budget = Budget {
            steps: 20_000_000,
            bytes: 1 << 26,
            ..Budget::unlimited()
        };
        let judge = |recording: &Recording| {
            let judged = recording.check_within(model, &Params::default(), &budget);
            judged.expect("a readable history").validity
        };
        assert_eq!(judge(&recording), Validity::Valid, "{model}");
        // The read returns the second new element but misses the first.
        let last = recording.ops.len() as i64;
        recording.call(0, add, last);
        recording.call(0, add, last + 1);
        all.push(last + 1);
        recording.call(0, "read", ints(&all));
        assert_eq!(judge(&recording), Validity::Invalid, "{model}");
    }
}

/// A transaction that failed is tried again with the same value.
#[test]
fn a_retried_value_belongs_to_the_successful_transaction() {
    for (model, write, read) in [
        ("list-append", r#"[["append","x",1]]"#, r#"[["r","x",[1]]]"#),
        ("rw-register", r#"[["w","x",1]]"#, r#"[["r","x",1]]"#),
        ("set-add", r#"[["add","x",1]]"#, r#"[["r","x",[1]]]"#),
    ] {
        let tried = [
            (0, "invoke", "txn", write),
            (0, "fail", "txn", write),
            (0, "invoke", "txn", write),
            (0, "ok", "txn", write),
            (1, "invoke", "txn", r#"[["r","x",null]]"#),
            (1, "ok", "txn", read),
        ];
        let only_failed = [&tried[..2], &tried[4..]].concat();
        assert_eq!(
            answer(&json(&tried), model, &[]),
            Validity::Valid,
            "{model}"
        );
        assert_eq!(
            answer(&json(&only_failed), model, &[]),
            Validity::Invalid,
            "{model}"
        );
    }
}

/// A history that attempts no reads is valid. If every read fails, the verdict is `unknown`.
#[test]
fn a_history_without_reads_is_valid_and_says_so() {
    let mut recording = Recording::default();
    recording.call(0, "write", 1);
    let report = recording.check("register");
    assert_eq!(report.validity, Validity::Valid);
    assert!(report.warnings[0].contains("has no reads"));
    recording.invoke(1, "read", Value::Nil);
    recording.fail(1, "read", Value::Nil);
    assert_eq!(recording.check("register").validity, Validity::Unknown);
}
