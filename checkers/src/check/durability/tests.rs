//! Lost updates are found, and a store that loses none is not accused.

use proptest::collection::vec;
use proptest::prelude::*;

use super::{COPIES, LOST_REPLICATED_WRITE, RECOVERED, WRITES_ARE_ORDERED};
use crate::check::Params;
use crate::check::budget::Budget;
use crate::check::report::{Report, Validity};
use crate::consistency::Model;
use crate::registry::model_named;
use crate::testing::recording::Recording;
use crate::{OpType, Process, Value};

fn restart(recording: &mut Recording) {
    recording.event(Process::NEMESIS, OpType::Info, "power", Value::Nil);
    let now = recording.ops.last().unwrap().time.unwrap();
    recording.event(
        Process::Named("harness".into()),
        OpType::Info,
        RECOVERED,
        now,
    );
}

fn declare(recording: &mut Recording, event: &'static str, value: Value) {
    recording.event(Process::Named("harness".into()), OpType::Info, event, value);
}

fn report(recording: &Recording, model: &str) -> Report {
    let is_transactional = ["list-append", "rw-register", "rw-range"].contains(&model);
    let consistency = if is_transactional { vec![Model::ReadCommitted] } else { Vec::new() };
    let mut check = model_named(model).unwrap().checker(&Params {
        consistency,
        ..Params::default()
    });
    check.require_durability(model);
    for op in &recording.ops {
        check.push(op).unwrap();
    }
    check.finish(&Budget::unlimited())
}

fn is_lost(recording: &Recording, model: &str) -> bool {
    let report = report(recording, model);
    assert!(
        report.findings.iter().all(|it| it.anomaly == "lost-write"),
        "{report:?}"
    );
    report.validity == Validity::Invalid
}

fn txn(f: &str, value: Value) -> Value {
    Value::List(vec![Value::List(vec![
        Value::keyword(f),
        Value::Int(0),
        value,
    ])])
}

fn read(recording: &mut Recording, value: Value) {
    recording.invoke(9, "txn", txn("r", Value::Nil));
    recording.ok(9, "txn", txn("r", value));
}

fn list(elements: &[i64]) -> Value {
    Value::List(elements.iter().copied().map(Value::Int).collect())
}

#[test]
fn a_list_owes_its_acknowledged_appends_after_a_restart() {
    for (is_restarted, overlaps, found, expected) in [
        (true, false, &[1, 2][..], false),
        (true, false, &[1, 2, 3], false),
        (true, false, &[1], true),
        (true, true, &[], true),
        (true, true, &[1], false),
        (false, false, &[], false),
    ] {
        let recording = &mut Recording::default();
        recording.invoke(0, "txn", txn("append", 1.into()));
        recording.ok(0, "txn", txn("append", 1.into()));
        recording.call(1, "txn", txn("append", 2.into()));
        if overlaps {
            recording.ops.swap(1, 2);
            recording.ops[1].index = 1;
            recording.ops[2].index = 2;
        }
        recording.invoke(2, "txn", txn("append", 3.into()));
        recording.info(2, "txn", txn("append", 3.into()));
        if is_restarted {
            restart(recording);
        }
        recording.call(3, "txn", txn("append", 4.into()));
        read(recording, list(found));
        assert_eq!(is_lost(recording, "list-append"), expected, "{found:?}");
    }
}

#[test]
fn a_register_does_not_go_back_to_a_value_that_was_certainly_replaced() {
    for (are_ordered, writer, is_seen, found, expected) in [
        (None, 1, true, Value::Int(2), false),
        (None, 1, true, Value::Int(1), true),
        (None, 1, false, Value::Int(1), false),
        (None, 1, false, Value::Nil, true),
        (Some(false), 1, true, Value::Int(1), false),
        (Some(false), 0, false, Value::Int(1), true),
        (Some(true), 1, false, Value::Int(1), true),
    ] {
        let recording = &mut Recording::default();
        if let Some(are_ordered) = are_ordered {
            declare(recording, WRITES_ARE_ORDERED, Value::Bool(are_ordered));
        }
        recording.call(0, "txn", txn("w", 1.into()));
        recording.call(writer, "txn", txn("w", 2.into()));
        if is_seen {
            read(recording, 2.into());
        }
        restart(recording);
        read(recording, found.clone());
        assert_eq!(is_lost(recording, "rw-register"), expected, "{found}");
    }
}

fn fields(all: &[(&str, i64)]) -> Value {
    Value::Map(
        all.iter()
            .map(|(name, value)| (Value::keyword(name), Value::Int(*value)))
            .collect(),
    )
}

fn bank(transfers: &[(i64, i64, OpType)], balances: [i64; 3]) -> Recording {
    let mut recording = Recording::default();
    recording.call(0, "open", fields(&[("accounts", 3), ("balance", 20)]));
    for (process, (from, amount, outcome)) in (10..).zip(transfers) {
        let value = fields(&[("from", *from), ("to", (from + 1) % 3), ("amount", *amount)]);
        recording.invoke(process, "transfer", value.clone());
        recording.ok(process, "transfer", value).kind = *outcome;
    }
    restart(&mut recording);
    recording.invoke(9, "read", Value::Nil);
    recording.ok(9, "read", list(&balances));
    recording
}

#[test]
fn a_loss_shows_beside_many_unknown_transfers_that_cannot_explain_it() {
    let mut transfers = vec![(0, 3, OpType::Ok)];
    transfers.extend((0..60).map(|it| (it % 3, 2, OpType::Info)));
    assert!(is_lost(&bank(&transfers, [20; 3]), "bank"));
    assert!(!is_lost(&bank(&transfers, [1, 29, 30]), "bank"));
}

proptest! {
    #[test]
    fn a_bank_passes_if_some_of_the_unknown_transfers_explain_it(
        transfers in vec((0..3i64, 1..4i64, proptest::sample::select(&[OpType::Ok, OpType::Info, OpType::Fail])), 0..5),
    ) {
        let transfers = [&[(0, 1, OpType::Ok)], &transfers[..]].concat();
        let balances = |subset: u8| {
            let mut balances = [20; 3];
            for (_, (from, amount, _)) in (0..).zip(&transfers).filter(|(n, _)| subset >> n & 1 == 1) {
                balances[*from as usize] -= amount;
                balances[(*from as usize + 1) % 3] += amount;
            }
            balances
        };
        let is_allowed = |subset: &u8| {
            (0..).zip(&transfers).all(|(n, it)| it.2 != if subset >> n & 1 == 1 { OpType::Fail } else { OpType::Ok })
        };
        let subsets = 0..1u8 << transfers.len();
        let allowed = Vec::from_iter(subsets.clone().filter(is_allowed).map(balances));
        for found in subsets.map(balances) {
            prop_assert_eq!(is_lost(&bank(&transfers, found), "bank"), !allowed.contains(&found));
        }
    }
}

#[test]
fn a_register_owes_each_acknowledged_increment() {
    for (found, expected) in [(1, true), (2, false), (3, false)] {
        let recording = &mut Recording::default();
        (0..3).for_each(|process| _ = recording.invoke(process, "inc", Value::Nil));
        (0..2).for_each(|process| _ = recording.ok(process, "inc", Value::Nil));
        restart(recording);
        recording.invoke(9, "read", Value::Nil);
        recording.ok(9, "read", found);
        assert_eq!(is_lost(recording, "monotonic"), expected, "{found}");
    }
}

#[test]
fn a_scan_owes_the_rows_in_its_range_that_nobody_has_deleted() {
    for (from, is_deleted, is_found, expected) in [
        (0, false, true, false),
        (0, false, false, true),
        (0, true, false, false),
        (1, false, false, false),
    ] {
        let scan = |rows| {
            Value::List(vec![Value::List(vec![
                Value::keyword("scan"),
                list(&[from, 4]),
                rows,
            ])])
        };
        let recording = &mut Recording::default();
        recording.call(0, "txn", txn("w", 1.into()));
        if is_deleted {
            recording.invoke(1, "txn", txn("delete", Value::Nil));
        }
        restart(recording);
        recording.invoke(9, "txn", scan(Value::Nil));
        recording.ok(
            9,
            "txn",
            scan(Value::List(Vec::from_iter(is_found.then(|| list(&[0, 1]))))),
        );
        assert_eq!(is_lost(recording, "rw-range"), expected);
    }
}

#[test]
fn only_a_write_that_all_nodes_have_shown_and_then_lacked_is_beyond_excuse() {
    for (model, f, shown, lacking) in [
        ("register", "write", Value::Int(5), Value::Nil),
        ("set", "add", list(&[5]), list(&[])),
        ("counter-bounds", "add", Value::Int(5), Value::Int(0)),
    ] {
        // A capital letter is a node that shows the write, and a small one is a node that lacks it.
        for (reads, expected) in [
            ("ABab", true),
            ("Aab", false),
            ("ABa", false),
            ("ABaAb", false),
            ("ABabA", false),
        ] {
            let recording = &mut Recording::default();
            declare(recording, COPIES, 2.into());
            recording.call(0, f, 5);
            for node in reads.chars() {
                let found = if node.is_uppercase() { &shown } else { &lacking };
                recording.invoke(1, "read", Value::Nil);
                recording.ok(1, "read", found.clone()).node =
                    Some(node.to_lowercase().to_string().into());
            }
            let findings = report(recording, model).findings;
            let is_found = findings
                .iter()
                .any(|it| it.anomaly == LOST_REPLICATED_WRITE);
            assert_eq!(is_found, expected, "{model}, {reads}");
        }
    }
}
