//! Tests that shrinking keeps exactly the parts of a plan that cause the failure.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use faultbench_workloads::{Call, Step};
use proptest::prelude::*;

use super::*;
use crate::plan::Setting;
use crate::plan::tests::{draw, setting};

/// The elements that a plan adds to a set.
fn added(plan: &Plan) -> BTreeSet<i64> {
    let element = |call: &Call| match call {
        Call::Add { element } => Some(*element),
        _ => None,
    };
    plan.ops.iter().filter_map(|op| element(&op.call)).collect()
}

fn generated(seed: u64, workload: &str) -> Plan {
    let setting = Setting {
        seed,
        workload: workload.into(),
        rate_per_s: 8,
        ..setting()
    };
    draw(setting).unwrap()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(256))]

    /// In this test, a plan counts as failing if it contains all the chosen elements and faults.
    #[test]
    #[ignore = "slow: run with `-- --ignored`"]
    fn keeps_only_required_calls_and_faults(
        elements in prop::sample::subsequence((0..160).collect::<Vec<usize>>(), 1..6),
        faults in prop::sample::subsequence((0..3).collect::<Vec<usize>>(), 0..3),
    ) {
        static WHOLE: LazyLock<Plan> = LazyLock::new(|| generated(7, "set"));
        let whole = &*WHOLE;
        let all: Vec<i64> = added(whole).into_iter().collect();
        let needed: BTreeSet<i64> = elements.iter().map(|n| all[n % all.len()]).collect();
        let ids: BTreeSet<u32> = faults.iter().map(|n| whole.faults[*n].id).collect();
        let mut tries = 0;
        let mut fails = |plan: &Plan| {
            tries += 1;
            let happened: BTreeSet<u32> = plan.faults.iter().map(|fault| fault.id).collect();
            Some(added(plan).is_superset(&needed) && happened.is_superset(&ids))
        };
        let found = smallest(std::slice::from_ref(whole), &mut fails);
        let Smallest { plan, is_least } = found.unwrap();
        prop_assert!(is_least);
        prop_assert_eq!(plan.ops.len(), needed.len());
        prop_assert_eq!(added(&plan), needed);
        let left: BTreeSet<u32> = plan.faults.iter().map(|fault| fault.id).collect();
        prop_assert_eq!(left, ids);
        prop_assert!(plan.setting.time_limit_ms < whole.setting.time_limit_ms / 2);
        let mut bytes = Vec::new();
        plan.write(&mut bytes).unwrap();
        prop_assert_eq!(Plan::read(&bytes[..]).unwrap(), plan);
        prop_assert!(tries < 150, "{tries} tries");
    }
}

#[test]
fn a_correct_guess_shortens_the_search() {
    let whole = generated(1, "set");
    let needed = BTreeSet::from([added(&whole).into_iter().nth(80).unwrap()]);
    let is_needed = |op: &&crate::plan::PlannedOp| match op.call {
        Call::Add { element } => needed.contains(&element),
        _ => false,
    };
    let ops: Vec<_> = whole.ops.iter().filter(is_needed).cloned().collect();
    let guess = edit::with_ops(&edit::with_faults(&whole, &[]), &ops);
    let tries = |starts: &[Plan]| {
        let mut tries = 0;
        let found = smallest(starts, &mut |plan: &Plan| {
            tries += 1;
            Some(added(plan).is_superset(&needed))
        });
        assert_eq!(added(&found.unwrap().plan), needed);
        tries
    };
    let wrong = edit::with_ops(&whole, &[]);
    let with = tries(&[wrong, guess, whole.clone()]);
    let without = tries(std::slice::from_ref(&whole));
    assert!(
        with < 10 && with * 2 < without,
        "{with} and {without} tries"
    );
}

#[test]
fn irrelevant_steps_and_nodes_are_removed() {
    let whole = generated(3, "list-append");
    let appended = |plan: &Plan| -> Vec<i64> {
        let steps = plan.ops.iter().flat_map(|op| match &op.call {
            Call::Txn { ops } => ops.clone(),
            _ => Vec::new(),
        });
        let element = |step: Step| match step {
            Step::Append { element, .. } => Some(element),
            _ => None,
        };
        steps.filter_map(element).collect()
    };
    let needed = appended(&whole)[30];
    let found = smallest(&[whole], &mut |plan: &Plan| {
        Some(plan.setting.nodes >= 3 && appended(plan).contains(&needed))
    });
    let found = found.unwrap();
    assert_eq!(appended(&found.plan), [needed]);
    assert!(matches!(&found.plan.ops[0].call, Call::Txn { ops } if ops.len() == 1));
    assert_eq!((found.plan.ops.len(), found.plan.setting.nodes), (1, 3));
}

#[test]
fn faults_get_shorter_and_milder_as_long_as_they_suffice() {
    let setting = Setting {
        nemesis: vec!["clock:jump=40s".parse().unwrap()],
        rate_per_s: 1,
        ..setting()
    };
    let found = smallest(&[draw(setting).unwrap()], &mut |plan: &Plan| {
        let is_enough = |fault: &crate::plan::schedule::PlannedFault| {
            let text = fault.fault.action.to_string();
            let is_strong = ["40s", "20s", "10s"].iter().any(|s| text.ends_with(s));
            is_strong && fault.end_ms - fault.start_ms >= 300
        };
        Some(plan.faults.iter().any(is_enough))
    });
    let faults = found.unwrap().plan.faults;
    let [fault] = &faults[..] else {
        panic!("{faults:?}");
    };
    assert_eq!(fault.fault.action.to_string(), "clock:jump=+10s");
    assert!((300..600).contains(&(fault.end_ms - fault.start_ms)));
}

#[test]
fn stopping_early_keeps_the_best_plan() {
    let whole = generated(1, "set");
    let needed = added(&whole).into_iter().nth(20).unwrap();
    let mut left = 12;
    let mut failed = whole.clone();
    let found = smallest(std::slice::from_ref(&whole), &mut |plan: &Plan| {
        left -= 1;
        let fails = added(plan).contains(&needed);
        if fails && left >= 0 {
            failed = plan.clone();
        }
        (left >= 0).then_some(fails)
    });
    let found = found.unwrap();
    assert!(!found.is_least && found.plan.ops.len() < whole.ops.len());
    assert_eq!(found.plan, failed);
}

#[test]
fn returns_none_if_no_plan_fails() {
    let whole = generated(1, "set");
    assert_eq!(smallest(&[whole], &mut |_: &Plan| Some(false)), None);
}

/// Returns the call times and the faults' start and end times. All times are in microseconds.
fn times(plan: &Plan) -> (Vec<u64>, Vec<u64>) {
    let faults = plan.faults.iter();
    let faults = faults.flat_map(|fault| [fault.start_ms * 1000, fault.end_ms * 1000]);
    (
        plan.ops.iter().map(|op| op.at_us).collect(),
        faults.collect(),
    )
}

#[test]
fn removing_idle_time_preserves_order() {
    let whole = generated(7, "set");
    let few: Vec<_> = whole.ops.iter().step_by(37).cloned().collect();
    let few = edit::with_ops(&whole, &few);
    let short = edit::without_idling(&few, 200);
    let all = |plan: &Plan| {
        let (calls, faults) = times(plan);
        [calls, faults].concat()
    };
    let order = |times: &[u64]| {
        let mut order: Vec<usize> = (0..times.len()).collect();
        order.sort_by_key(|n| times[*n]);
        order
    };
    let mut times = all(&short);
    assert_eq!(order(&times), order(&all(&few)));
    times.sort_unstable();
    assert!(times[0] < 1000, "{times:?}");
    let gaps = times.windows(2).map(|pair| pair[1] - pair[0]);
    assert!(gaps.max().unwrap() <= 201_000, "{times:?}");
    assert_eq!(
        edit::without_idling(&few, u64::MAX).ops.len(),
        few.ops.len()
    );
}

#[test]
fn calls_get_room_between_faults() {
    let whole = generated(7, "set");
    let roomy = edit::with_room(&whole);
    let (calls, faults) = times(&roomy);
    assert!(calls.is_sorted() && faults.is_sorted());
    for fault in &faults {
        let nearest = calls.iter().map(|call| call.abs_diff(*fault)).min();
        assert!(nearest.unwrap() >= 99_000, "{nearest:?}");
    }
    assert!(roomy.setting.time_limit_ms >= calls.last().unwrap() / 1000);
    assert_eq!(edit::with_room(&roomy), roomy);
}

#[test]
fn a_trigger_gets_an_earlier_event_and_a_shorter_hold() {
    let mut whole = generated(7, "set");
    let when = r#"{"event": "sync:*", "nth": 32, "hold_ms": 40, "for_ms": 100}"#;
    whole.faults[0].when = serde_json::from_str(when).unwrap();
    let trigger = |plan: &Plan| plan.faults.iter().find_map(|fault| fault.when.clone());
    let mut fails =
        |plan: &Plan| Some(trigger(plan).is_some_and(|it| it.nth > 2 && it.hold_ms > 7));
    let found = trigger(&smallest(&[whole], &mut fails).unwrap().plan).unwrap();
    assert_eq!((found.nth, found.hold_ms), (4, 10));
}
