//! Lost updates are found, and a store that loses none is not accused.

use proptest::collection::vec;
use proptest::prelude::*;

use super::RECOVERED;
use crate::check::Params;
use crate::check::budget::Budget;
use crate::check::report::Validity;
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

fn is_lost(recording: &Recording, model: &str) -> bool {
    let consistency =
        Vec::from_iter((!["bank", "monotonic"].contains(&model)).then_some(Model::ReadCommitted));
    let mut check = model_named(model).unwrap().checker(&Params {
        consistency,
        ..Params::default()
    });
    check.require_durability(model);
    for op in &recording.ops {
        check.push(op).unwrap();
    }
    let report = check.finish(&Budget::unlimited());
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
fn a_register_does_not_go_back_behind_a_value_that_was_read() {
    for (is_seen, found, expected) in [
        (true, Value::Int(2), false),
        (true, Value::Int(1), true),
        (false, Value::Int(1), false),
        (false, Value::Nil, true),
    ] {
        let recording = &mut Recording::default();
        recording.call(0, "txn", txn("w", 1.into()));
        recording.call(1, "txn", txn("w", 2.into()));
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
fn a_transfer_without_cover_may_have_been_skipped() {
    assert!(!is_lost(&bank(&[(0, 21, OpType::Ok)], [20; 3]), "bank"));
    assert!(is_lost(&bank(&[(0, 20, OpType::Ok)], [20; 3]), "bank"));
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

proptest! {
    /// Each increment reads, writes and is acknowledged in three turns, so it may overwrite others.
    #[test]
    fn a_register_owes_what_its_increments_have_certainly_added(clients in 1..4usize, turns in vec(0..6usize, 0..60)) {
        let is_lost_with = |found: &dyn Fn(i64) -> i64| {
            let recording = &mut Recording::default();
            recording.call(0, "inc", Value::Nil);
            let (mut register, mut seen, mut stage) = (1, [0; 3], [0; 3]);
            for client in turns.iter().map(|it| it % clients) {
                match stage[client] % 3 {
                    0 => {
                        recording.invoke(client as i64, "inc", Value::Nil);
                        seen[client] = register;
                    }
                    1 => register = seen[client] + 1,
                    _ => _ = recording.ok(client as i64, "inc", Value::Nil),
                }
                stage[client] += 1;
            }
            restart(recording);
            recording.invoke(9, "read", Value::Nil);
            recording.ok(9, "read", found(register));
            is_lost(recording, "monotonic")
        };
        prop_assert!(!is_lost_with(&|kept| kept));
        prop_assert!(is_lost_with(&|_| 0));
        prop_assert!(clients > 1 || is_lost_with(&|_| turns.len() as i64 / 3));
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
