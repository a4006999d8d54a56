//! Histories with several objects, in every supported key notation.

use super::verdicts::{Event, edn, judged};
use super::*;
use crate::consistency::Model;

/// Checks a history. `independent` says whether values are `[key value]` pairs.
fn judge(events: &[Event], independent: Option<bool>) -> Validity {
    judged(&edn(events), "", independent, &Params::default()).validity
}

/// Objects with different keys are checked independently.
#[test]
fn every_object_has_its_own_key() {
    let valid: &[&[Event]] = &[
        &[
            (0, "invoke", "enqueue", "[3 1]"),
            (0, "ok", "enqueue", "[3 1]"),
            (0, "invoke", "enqueue", "[4 1]"),
            (0, "ok", "enqueue", "[4 1]"),
            (1, "invoke", "dequeue", "[4 nil]"),
            (1, "ok", "dequeue", "[4 1]"),
            (1, "invoke", "dequeue", "[3 nil]"),
            (1, "ok", "dequeue", "[3 1]"),
        ],
        &[
            (0, "invoke", "push", "[3 1]"),
            (0, "ok", "push", "[3 1]"),
            (0, "invoke", "push", "[4 2]"),
            (0, "ok", "push", "[4 2]"),
            (1, "invoke", "pop", "[3 nil]"),
            (1, "ok", "pop", "[3 1]"),
        ],
        &[
            (0, "invoke", "append", "[3 1]"),
            (0, "ok", "append", "[3 1]"),
            (0, "invoke", "append", "[4 2]"),
            (0, "ok", "append", "[4 2]"),
            (1, "invoke", "read", "[3 nil]"),
            (1, "ok", "read", "[3 [1]]"),
        ],
        // A completion may omit the key.
        &[
            (0, "invoke", "acquire", "[3 nil]"),
            (0, "ok", "acquire", "nil"),
            (1, "invoke", "acquire", "[4 nil]"),
            (1, "ok", "acquire", "nil"),
        ],
        &[
            (0, "invoke", "write", "[3 1]"),
            (0, "ok", "write", "[3 1]"),
            (1, "invoke", "read", "[3 nil]"),
            (1, "ok", "read", "[3 #{1}]"),
            (1, "invoke", "read", "[4 nil]"),
            (1, "ok", "read", "[4 #{}]"),
        ],
        &[
            (0, "invoke", "generate", "[3 nil]"),
            (0, "ok", "generate", "[3 1]"),
            (1, "invoke", "generate", "[4 nil]"),
            (1, "ok", "generate", "[4 1]"),
        ],
        &[
            (0, "invoke", "txn", "[3 [[:append 1 1]]]"),
            (0, "ok", "txn", "[3 [[:append 1 1]]]"),
            (1, "invoke", "txn", "[4 [[:r 1 nil]]]"),
            (1, "ok", "txn", "[4 [[:r 1 []]]]"),
            (1, "invoke", "txn", "[3 [[:r 1 nil]]]"),
            (1, "ok", "txn", "[3 [[:r 1 [1]]]]"),
        ],
        &[
            (0, "invoke", "read", "[3 nil]"),
            (0, "ok", "read", "[3 {0 10, 1 0}]"),
            (0, "invoke", "read", "[4 nil]"),
            (0, "ok", "read", "[4 {0 7, 1 0}]"),
        ],
    ];
    for events in valid {
        let text = edn(events);
        assert_eq!(judge(events, None), Validity::Valid, "{text}");
    }
    let [queues, stacks, ..] = valid else { return };
    for events in [queues, stacks] {
        assert_eq!(judge(events, Some(false)), Validity::Invalid);
    }
}

/// If a history has several objects, a violation names the key of the affected object.
#[test]
fn violations_are_found_on_any_key() {
    let rows: &[Event] = &[
        (0, "invoke", "write", "[3 1]"),
        (0, "ok", "write", "[3 1]"),
        (0, "invoke", "write", "[3 2]"),
        (1, "invoke", "read", "[3 nil]"),
        (1, "ok", "read", "[3 #{2}]"),
        (0, "ok", "write", "[3 2]"),
    ];
    let report = judged(&edn(rows), "comments", None, &Params::default());
    assert_eq!(report.validity, Validity::Invalid);
    let dirty: &[Event] = &[
        (0, "invoke", "write", "[3 1]"),
        (0, "fail", "write", "[3 1]"),
        (0, "invoke", "write", "[4 1]"),
        (0, "ok", "write", "[4 1]"),
        (1, "invoke", "read", "[4 nil]"),
        (1, "ok", "read", "[4 [1 1]]"),
        (1, "invoke", "read", "[3 nil]"),
        (1, "ok", "read", "[3 [1 1]]"),
    ];
    let report = judged(&edn(dirty), "dirty-reads", None, &Params::default());
    assert_eq!(report.figures["dirty_reads"], 1);
    let stale: &[Event] = &[
        (0, "invoke", "txn", "[3 [[:append 1 1]]]"),
        (0, "ok", "txn", "[3 [[:append 1 1]]]"),
        (1, "invoke", "txn", "[3 [[:r 1 nil]]]"),
        (1, "ok", "txn", "[3 [[:r 1 []]]]"),
        (1, "invoke", "txn", "[4 [[:r 1 nil]]]"),
        (1, "ok", "txn", "[4 [[:r 1 []]]]"),
    ];
    let report = judged(&edn(stale), "", None, &Params::default());
    assert_eq!(report.validity, Validity::Invalid);
    assert!(report.findings[0].summary.starts_with("for key 3, "));
}

#[test]
fn the_value_of_a_lock_may_be_its_name() {
    let named: &[Event] = &[
        (0, "invoke", "lock", r#""oak""#),
        (0, "ok", "lock", r#""oak""#),
        (1, "invoke", "lock", r#""elm""#),
        (1, "ok", "lock", r#""elm""#),
        (0, "invoke", "unlock", r#""oak""#),
        (0, "ok", "unlock", r#""oak""#),
    ];
    assert_eq!(judge(named, None), Validity::Valid);
    assert_eq!(judge(named, Some(false)), Validity::Invalid);
    let same = named
        .iter()
        .map(|(process, kind, f, _)| (*process, *kind, *f, r#""oak""#));
    assert_eq!(
        judge(&same.collect::<Vec<Event>>(), None),
        Validity::Invalid
    );
    // The value may also name the owner.
    let owner = |process| ["\"client-0\"", "\"client-1\""][process as usize];
    let owned = named
        .iter()
        .map(|(process, kind, f, _)| (*process, *kind, *f, owner(*process)));
    assert_eq!(
        judge(&owned.collect::<Vec<Event>>(), None),
        Validity::Invalid
    );
}

#[test]
fn a_fencing_token_may_be_wrapped_in_a_map() {
    let answers = |tokens: [&str; 2]| -> Validity {
        let mut events = Vec::new();
        for (token, process) in tokens.into_iter().zip(0..) {
            events.extend([
                (process, "invoke", "acquire", "nil"),
                (process, "ok", "acquire", token),
                (process, "invoke", "release", "nil"),
                (process, "ok", "release", r#"{:client "a"}"#),
            ]);
        }
        judge(&events, None)
    };
    let tokens = [r#"{:client "a", :fence 8}"#, r#"{:client "b", :fence 9}"#];
    assert_eq!(answers(tokens), Validity::Valid);
    assert_eq!(answers([tokens[1], tokens[0]]), Validity::Invalid);
}

/// Fencing tokens only need to increase within each lock.
#[test]
fn a_named_lock_may_answer_with_a_token() {
    let judge = |tokens: [&'static str; 3], model| {
        let calls = [(0, r#""oak""#), (1, r#""elm""#), (2, r#""oak""#)];
        let mut events: Vec<Event> = Vec::new();
        for ((process, name), token) in calls.into_iter().zip(tokens) {
            events.push((process, "invoke", "acquire", name));
            events.push((process, "ok", "acquire", token));
            events.push((process, "invoke", "release", name));
            events.push((process, "ok", "release", "nil"));
        }
        judged(&edn(&events), model, None, &Params::default()).validity
    };
    for model in ["", "lock-safety"] {
        assert_eq!(judge(["33", "5", "34"], model), Validity::Valid);
        assert_eq!(judge(["33", "5", "32"], model), Validity::Invalid);
    }
}

#[test]
fn a_reentrant_lock_is_released_as_often_as_it_was_taken() {
    let taken = |releases: usize| {
        let mut recording = Recording::default();
        for f in ["acquire", "acquire"]
            .into_iter()
            .chain(vec!["release"; releases])
        {
            recording.call(0, f, Value::Nil);
        }
        recording.call(1, "acquire", Value::Nil);
        ["reentrant-mutex", "owner-mutex"].map(|model| recording.check(model).validity)
    };
    assert_eq!(taken(2), [Validity::Valid, Validity::Invalid]);
    assert_eq!(taken(1), [Validity::Invalid; 2]);
}

#[test]
fn function_aliases_work_with_an_explicit_model() {
    for (model, write, read) in [
        ("register", "set", "get"),
        ("cas-register", "put", "get"),
        ("kv", "write", "read"),
        ("counter-bounds", "credit", "balance"),
        ("queue", "put", "take"),
    ] {
        let events: &[Event] = &[
            (0, "invoke", write, "3"),
            (0, "ok", write, "3"),
            (1, "invoke", read, "nil"),
            (1, "ok", read, "3"),
        ];
        let report = judged(&edn(events), model, None, &Params::default());
        assert_eq!(report.validity, Validity::Valid, "{model}");
    }
}

/// If a model's values can only be numbers, then a pair can only mean `[key number]`.
#[test]
fn numeric_models_treat_pairs_as_keyed_values() {
    let events: &[Event] = &[
        (0, "invoke", "acquire", "[3 1]"),
        (0, "ok", "acquire", "[3 1]"),
        (1, "invoke", "acquire", "[4 1]"),
        (1, "ok", "acquire", "[4 1]"),
    ];
    let report = judged(&edn(events), "semaphore", None, &Params::default());
    assert_eq!(report.validity, Validity::Valid);
}

#[test]
fn a_deleted_key_holds_nothing() {
    let found = |value: &str| {
        let events: &[Event] = &[
            (0, "invoke", "write", "[1 3]"),
            (0, "ok", "write", "[1 3]"),
            (0, "invoke", "delete", "[1 nil]"),
            (0, "ok", "delete", "[1 nil]"),
            (1, "invoke", "read", "[1 nil]"),
            (1, "ok", "read", value),
        ];
        judge(events, None)
    };
    assert_eq!(
        [found("[1 nil]"), found("[1 3]")],
        [Validity::Valid, Validity::Invalid]
    );
}

#[test]
fn a_transfer_may_open_an_account() {
    let read = |after: &str| {
        let events: &[Event] = &[
            (0, "invoke", "read", "nil"),
            (0, "ok", "read", "{0 10, 1 10}"),
            (1, "invoke", "transfer", "{:from 0, :to 2, :amount 3}"),
            (1, "ok", "transfer", "{:from 0, :to 2, :amount 3}"),
            (0, "invoke", "read", "nil"),
            (0, "ok", "read", after),
        ];
        judge(events, None)
    };
    assert_eq!(read("{0 7, 1 10, 2 3}"), Validity::Valid);
    assert_eq!(read("[7 10 3]"), Validity::Valid);
    assert_eq!(read("{0 7, 1 10, 2 4}"), Validity::Invalid);
    assert_eq!(read("{0 7, 1 10, 3 3}"), Validity::Invalid);
}

#[test]
fn a_bank_may_be_checked_by_its_order() {
    let judge = |after: &str, claim: Model| {
        let events: &[Event] = &[
            (0, "invoke", "read", "nil"),
            (0, "ok", "read", "{0 10, 1 10}"),
            (0, "invoke", "transfer", "{:from 0, :to 1, :amount 4}"),
            (0, "ok", "transfer", "nil"),
            (1, "invoke", "read", "nil"),
            (1, "ok", "read", after),
        ];
        let params = Params {
            consistency: vec![claim],
            ..Params::default()
        };
        judged(&edn(events), "", None, &params).validity
    };
    let [before, after] = ["{0 10, 1 10}", "{0 6, 1 14}"];
    assert_eq!(judge(after, Model::Linearizable), Validity::Valid);
    assert_eq!(judge(before, Model::Linearizable), Validity::Invalid);
    assert_eq!(judge(before, Model::Serializable), Validity::Valid);
    assert_eq!(judge("{0 6, 1 10}", Model::Serializable), Validity::Invalid);
}

/// Each consistency model claimed for a bank history gets its own verdict.
#[test]
fn each_bank_claim_gets_a_verdict() {
    let events: &[Event] = &[
        (0, "invoke", "read", "nil"),
        (0, "ok", "read", "{0 10, 1 10}"),
        (0, "invoke", "transfer", "{:from 0, :to 1, :amount 4}"),
        (0, "ok", "transfer", "nil"),
        (1, "invoke", "read", "nil"),
        (1, "ok", "read", "{0 10, 1 10}"),
    ];
    let params = Params {
        consistency: vec![Model::StrictSerializable, Model::Serializable],
        ..Params::default()
    };
    let claims = judged(&edn(events), "", None, &params).claims;
    let answers: Vec<Validity> = claims.iter().map(|claim| claim.validity).collect();
    assert_eq!(answers, [Validity::Invalid, Validity::Valid]);
}

#[test]
fn checking_bank_order_requires_an_initial_read() {
    let mut recording = Recording::default();
    recording.call(0, "transfer", transfer());
    let balances = [(0, 10), (1, 10)].map(|(account, held)| (account.into(), held.into()));
    recording.call(0, "read", Value::Map(balances.to_vec()));
    let params = Params {
        consistency: vec![Model::Serializable],
        ..Params::default()
    };
    let report = recording.try_check("bank", &params).expect("a history");
    assert!(
        report
            .unknown
            .is_some_and(|why| why.contains("before the first transfer"))
    );
}

fn transfer() -> Value {
    let entries = [("from", 0), ("to", 1), ("amount", 4)];
    Value::Map(
        entries
            .map(|(name, value)| (Value::keyword(name), value.into()))
            .to_vec(),
    )
}

/// Two reads must agree on the order of two increments.
#[test]
fn counters_read_together_are_transactions() {
    let judge = |second: &str| {
        let events: &[Event] = &[
            (0, "invoke", "inc", "1"),
            (1, "invoke", "inc", "2"),
            (2, "invoke", "read", "{1 nil, 2 nil}"),
            (3, "invoke", "read", "{1 nil, 2 nil}"),
            (2, "ok", "read", "{1 -1, 2 0}"),
            (3, "ok", "read", second),
            (0, "ok", "inc", "{1 0}"),
            (1, "ok", "inc", "{2 0}"),
        ];
        judge(events, None)
    };
    assert_eq!(judge("{1 0, 2 0}"), Validity::Valid);
    assert_eq!(judge("{1 0, 2 -1}"), Validity::Invalid);
}
