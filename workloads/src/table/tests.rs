//! Properties that every workload must have.

use std::collections::BTreeSet;

use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::TestRunner;

use super::*;
use crate::call::{Call, Step};
use crate::workload::Workload;

fn generate(workload: &dyn Workload, n: u64, runner: &mut TestRunner) -> Call {
    workload
        .call(n)
        .new_tree(runner)
        .expect("generators never reject")
        .current()
}

fn first_calls(workload: &dyn Workload, count: u64) -> Vec<Call> {
    let mut runner = TestRunner::deterministic();
    (0..count)
        .map(|n| generate(workload, n, &mut runner))
        .collect()
}

#[test]
fn names_are_unique_and_found() {
    let names: BTreeSet<_> = WORKLOADS.iter().map(|kind| kind.name).collect();
    assert_eq!(names.len(), WORKLOADS.len());
    assert!(
        WORKLOADS
            .iter()
            .all(|kind| workload_named(kind.name).unwrap().name == kind.name)
    );
    assert!(workload_named("no-such").is_none());
}

#[test]
fn every_workload_has_several_functions() {
    for kind in WORKLOADS {
        let workload = (kind.build)();
        let calls = first_calls(&*workload, 2000);
        let all = calls.iter().cloned().chain(workload.final_reads(2000));
        let fs: BTreeSet<_> = all.map(|call| call.f()).collect();
        // Each of these functions can reveal a violation by itself.
        let is_enough = ["txn", "generate", "inspect"]
            .iter()
            .any(|f| fs.contains(f));
        assert!(is_enough || fs.len() > 1, "{}: only {fs:?}", kind.name);
    }
}

#[test]
fn examples_have_every_kind_of_call() {
    for kind in WORKLOADS {
        let workload = (kind.build)();
        let examples = workload.examples();
        let made = workload.setup().into_iter();
        let shown: Vec<_> = examples.iter().cloned().chain(made).collect();
        let last = workload
            .final_reads(1)
            .into_iter()
            .chain([workload.probe()]);
        for call in first_calls(&*workload, 500).into_iter().chain(last) {
            let kind_of = std::mem::discriminant::<Call>;
            assert!(
                shown
                    .iter()
                    .any(|example| kind_of(example) == kind_of(&call)),
                "{}: no example of {call:?}",
                kind.name
            );
        }
    }
}

#[test]
fn transfers_join_two_different_existing_accounts() {
    let bank = bank::Bank::default();
    for call in first_calls(&bank, 2000) {
        if let Call::Transfer { from, to, amount } = call {
            assert_ne!(from, to);
            assert!((0..bank.accounts).contains(&from) && (0..bank.accounts).contains(&to));
            assert!((1..=bank.transfer_max).contains(&amount));
        }
    }
}

/// The `(key, value)` pairs that a call writes. Empty for calls whose values may repeat.
fn written(call: &Call) -> Vec<(i64, i64)> {
    match call {
        Call::Write { key, value } | Call::Pay { key, amount: value } => vec![(*key, *value)],
        Call::Cas { key, new, .. } => vec![(*key, *new)],
        Call::Add { element } | Call::Broadcast { element } | Call::Enqueue { element } => {
            vec![(0, *element)]
        }
        Call::Txn { ops } => {
            let append = |step: &Step| match *step {
                Step::Append { key, element } => Some((key, element)),
                Step::Write { key, value } => Some((key, value)),
                _ => None,
            };
            ops.iter().filter_map(append).collect()
        }
        _ => Vec::new(),
    }
}

#[test]
fn written_values_are_unique_per_key() {
    for kind in WORKLOADS {
        let mut seen = BTreeSet::new();
        let calls = first_calls(&*(kind.build)(), 5000);
        for written in calls.iter().flat_map(written) {
            assert!(
                seen.insert(written),
                "{}: {written:?} written twice",
                kind.name
            );
        }
    }
}

#[test]
fn calls_survive_a_plan_file() {
    for kind in WORKLOADS {
        let workload = (kind.build)();
        let calls = workload
            .setup()
            .into_iter()
            .chain(first_calls(&*workload, 200));
        for call in calls {
            let text = serde_json::to_string(&call).unwrap();
            assert_eq!(serde_json::from_str::<Call>(&text).unwrap(), call, "{text}");
        }
    }
}

#[test]
fn a_definition_takes_precedence_over_a_name() {
    use crate::Driver;
    let table = r#"{"ops": [{"f": "health"}], "final-reads": [{"f": "health"}]}"#;
    let table: CustomWorkload = serde_json::from_str(table).unwrap();
    let defined = build_workload("health", Some(&table), None)
        .unwrap()
        .unwrap();
    let named = build_workload("health", None, None).unwrap().unwrap();
    assert_eq!(defined.driver(), Driver::Client);
    assert_eq!(named.driver(), Driver::HealthCheck);
    // Stored plans of `health` have the calls of this table.
    assert_eq!(first_calls(&*named, 3), first_calls(&*defined, 3));
    assert_eq!(named.final_reads(3), defined.final_reads(3));
    assert_eq!(named.final_updates(3), defined.final_updates(3));
}
