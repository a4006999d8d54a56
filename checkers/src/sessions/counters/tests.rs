//! Session guarantees for counters.

use proptest::prelude::*;

use super::*;
use crate::check::Checker;
use crate::check::report::Validity;
use crate::history::each_call;
use crate::sessions::GUARANTEES;
use crate::sessions::simulated::{self, Object, Shows, Store};
use crate::testing::recording::{Recording, anomalies};
use Model::*;

fn judged(recording: &Recording, guarantee: Model) -> Report {
    let mut checker = Box::new(Counters::new(vec![guarantee], &Params::default()));
    each_call(&recording.ops, |call, op| checker.take(call, op)).expect("a readable history");
    checker.finish(&Budget::unlimited())
}

fn broken(recording: &Recording) -> Vec<&'static str> {
    let is_broken = |claim: &Model| judged(recording, *claim).validity == Validity::Invalid;
    let broken = GUARANTEES.into_iter().filter(is_broken);
    broken.map(Model::name).collect()
}

const WITH_CAUSAL: [&str; 4] = ["pram", "causal", "causal-convergence", "causal-memory"];

#[test]
fn each_bound_breaks_its_guarantee() {
    let mut own = Recording::default();
    own.call(0, "add", 5);
    own.call(1, "add", 3);
    own.call(0, "read", 3);
    assert_eq!(
        broken(&own),
        [&["read-your-writes"][..], &WITH_CAUSAL].concat()
    );
    let mut back = Recording::default();
    back.call(0, "add", 5);
    back.call(1, "read", 5);
    back.call(1, "read", 0);
    assert_eq!(
        broken(&back),
        [&["monotonic-reads"][..], &WITH_CAUSAL].concat()
    );
    // Read-your-writes and monotonic reads each hold separately: the last read may include the
    // session's own `add`, and the sum does not decrease.
    let mut swapped = Recording::default();
    swapped.call(0, "add", 5);
    swapped.call(1, "read", 5);
    swapped.call(1, "add", 5);
    swapped.call(1, "read", 5);
    assert_eq!(broken(&swapped), WITH_CAUSAL);
    let mut thin_air = Recording::default();
    thin_air.call(0, "add", 5);
    thin_air.call(1, "read", 7);
    assert_eq!(broken(&thin_air).len(), GUARANTEES.len());
}

#[test]
fn a_read_of_nil_is_a_read_of_the_initial_value() {
    let mut recording = Recording::default();
    recording.call(0, "read", Value::Nil);
    recording.call(0, "add", 5);
    assert_eq!(judged(&recording, ReadYourWrites).validity, Validity::Valid);
    recording.call(0, "read", Value::Nil);
    assert_eq!(
        judged(&recording, ReadYourWrites).validity,
        Validity::Invalid
    );
    let params = Params {
        init: Some(Value::Int(7)),
        ..Params::default()
    };
    let mut checker = Box::new(Counters::new(vec![ReadYourWrites], &params));
    each_call(&recording.ops[..4], |call, op| checker.take(call, op)).expect("a readable history");
    assert_eq!(
        checker.finish(&Budget::unlimited()).validity,
        Validity::Valid
    );
}

#[test]
fn a_later_add_does_not_imply_an_add_with_unknown_outcome() {
    let mut recording = Recording::default();
    recording.invoke(0, "add", 2);
    recording.info(0, "add", 2);
    recording.call(0, "add", 5);
    recording.call(1, "read", 5);
    assert_eq!(broken(&recording), [""; 0]);
}

#[test]
fn reads_within_bounds_are_valid_or_unknown() {
    let mut recording = Recording::default();
    recording.call(0, "increment", Value::Nil);
    recording.invoke(1, "decrement", Value::Nil);
    recording.call(0, "read", 0);
    recording.call(0, "read", 1);
    recording.info(1, "decrement", Value::Nil);
    for guarantee in [ReadYourWrites, MonotonicReads] {
        let report = judged(&recording, guarantee);
        assert_eq!(report.validity, Validity::Valid, "{:?}", report.findings);
    }
    // The first read returns 0 after the session's own increment, so it saw the decrement. The
    // second read returns 1, so it missed that decrement.
    for guarantee in [Pram, Causal] {
        assert_eq!(judged(&recording, guarantee).validity, Validity::Invalid);
    }
    for guarantee in [MonotonicWrites, WritesFollowReads] {
        assert_eq!(
            judged(&recording, guarantee).unknown.as_deref(),
            Some(UNDECIDED)
        );
    }
    let empty = Recording::default();
    assert_eq!(
        judged(&empty, Pram).unknown.as_deref(),
        Some(NOTHING_TESTED)
    );
}

#[test]
fn a_lost_own_add_is_reported() {
    let mut recording = Recording::default();
    recording.call(0, "add", 5);
    recording.call(0, "read", 0);
    let report = judged(&recording, ReadYourWrites);
    assert_eq!(anomalies(&report), ["unseen-own-write"]);
    assert_eq!(
        report.findings[0].summary,
        "process 0 read the counter as 0 after it had added 5 itself. The value had to be at \
         least 5"
    );
}

/// Generates sequential adds and reads. One call in eight has an unknown outcome.
fn calls() -> impl Strategy<Value = Recording> {
    let call = (0..3i64, prop::option::of(-2..4i64), -3..8i64, 0..8u8);
    prop::collection::vec(call, 1..=9).prop_map(|calls| {
        let mut recording = Recording::default();
        for (at, (process, added, read, luck)) in (0..).zip(calls) {
            // A call with an unknown outcome ends its process, so give it a process of its own.
            let (f, value) = added.map_or(("read", read), |added| ("add", added));
            if luck > 0 {
                recording.call(process, f, value);
            } else {
                recording.invoke(10 + at, f, value);
                recording.info(10 + at, f, value);
            }
        }
        recording
    })
}

proptest! {
    /// The minimized history must reproduce the wrong read. Minimization must not tighten the bound
    /// or introduce a violation. Every remaining operation must be necessary.
    #[test]
    fn the_minimized_history_breaks_the_same_bound(recording in calls()) {
        for guarantee in GUARANTEES {
            let mut whole = judged(&recording, guarantee);
            // Keep only the findings about bounds.
            whole.findings.retain(|finding| finding.details["least"].is_string());
            let about = |finding: &Finding| *finding.ops.last().expect("a read");
            let reads: Vec<u64> = whole.findings.iter().map(about).collect();
            for finding in whole.findings.iter().take(FINDINGS_SHRUNK_MAX) {
                let bound = |finding: &Finding, name: &str| {
                    let printed = finding.details[name].as_str().expect("a bound");
                    printed.parse::<i64>().expect("a number")
                };
                let value = finding.details["value"].as_i64().expect("a sum");
                let shows = |ops: &[u64]| {
                    let mut part = recording.clone();
                    part.ops.retain(|op| ops.contains(&op.index));
                    let mut found = judged(&part, guarantee).findings;
                    found.retain(|finding| finding.details["least"].is_string());
                    let is_as_wide = |found: &Finding| {
                        let (least, most) = (bound(found, "least"), bound(found, "most"));
                        value < least && least <= bound(finding, "least")
                            || value > most && most >= bound(finding, "most")
                    };
                    found.iter().all(|found| reads.contains(&about(found)))
                        && found.iter().any(|f| about(f) == about(finding) && is_as_wide(f))
                };
                let (ops, is_least) = crate::testing::recording::minimal(finding).expect("a part");
                prop_assert!(is_least && shows(&ops), "{ops:?} {finding:#?}");
                for call in ops.chunks(2) {
                    let fewer: Vec<u64> =
                        ops.iter().copied().filter(|op| !call.contains(op)).collect();
                    prop_assert!(!shows(&fewer), "{call:?} of {ops:?} {finding:#?}");
                }
            }
        }
    }
}

/// Counters on simulated stores. `amount` gives each write's increment.
fn counters(amount: fn(usize) -> i64, test: impl Fn(&Object)) {
    test(&Object {
        shows: Shows::All,
        judge: &|calls, guarantee| {
            let adds = |write: usize| Value::Int(amount(write));
            let sum = |shown: &[usize]| Value::Int(shown.iter().map(|w| amount(*w)).sum());
            judged(&simulated::recorded(calls, "add", adds, sum), guarantee).validity
        },
    });
}

#[test]
#[ignore = "slow: run with `-- --ignored`"]
fn correct_counters_are_never_flagged() {
    let amounts: [fn(usize) -> i64; 3] = [|_| 1, |w| 1 + w as i64 % 5, |w| w as i64 % 7 - 3];
    for amount in amounts {
        counters(amount, |counters| {
            for store in [
                Store::Beginnings,
                Store::Convergent,
                Store::Memory,
                Store::Pram,
            ] {
                counters.is_flagged_only_for(store, &[]);
            }
        });
    }
}

/// A counter's value does not show which `add` operations it includes, so this test cannot cover
/// monotonic writes or writes-follow-reads.
#[test]
fn read_your_writes_and_monotonic_reads_violations_are_caught() {
    counters(
        |_| 1,
        |counters| counters.is_caught_at_each_of(&[ReadYourWrites, MonotonicReads]),
    );
}

/// Whether some combination of adds explains every read, by brute force.
fn has_choice(recording: &Recording, claims: &[Model]) -> bool {
    let has = |guarantee: Model| {
        claims
            .iter()
            .any(|c| weaker_or_equal(*c).contains(guarantee))
    };
    let calls: Vec<(&crate::Op, &crate::Op)> =
        recording.ops.chunks(2).map(|c| (&c[0], &c[1])).collect();
    let amount = |call: &(&crate::Op, &crate::Op)| call.0.value.as_int().unwrap_or(0);
    let adds: Vec<&(&crate::Op, &crate::Op)> = calls.iter().filter(|c| c.0.f == "add").collect();
    let processes: std::collections::BTreeSet<_> =
        calls.iter().map(|call| call.0.process.clone()).collect();
    processes.iter().all(|process| {
        let mut possible = vec![0u32];
        calls
            .iter()
            .filter(|call| call.0.f == "read" && call.0.process == *process)
            .filter(|read| read.1.kind == crate::OpType::Ok)
            .all(|read| {
                let sums = |choice: u32| {
                    let has_add = |at: usize| choice >> at & 1 == 1;
                    let is_closed = (0..adds.len()).all(|at| {
                        let add = adds[at];
                        let is_own = add.0.process == *process && add.1.kind == crate::OpType::Ok;
                        let must = has(ReadYourWrites) && is_own && add.1.index < read.1.index;
                        let is_before = has(MonotonicWrites)
                            && (at + 1..adds.len()).any(|later| {
                                has_add(later) && adds[later].0.process == add.0.process
                            });
                        let is_begun = add.0.index < read.1.index;
                        has_add(at) && is_begun || !has_add(at) && !must && !is_before
                    });
                    let sum: i64 = (0..adds.len())
                        .filter(|at| has_add(*at))
                        .map(|at| amount(adds[at]))
                        .sum();
                    is_closed && Some(sum) == read.1.value.as_int()
                };
                let goes_on = |choice: &u32| {
                    !has(MonotonicReads) || possible.iter().any(|before| before & !choice == 0)
                };
                let next =
                    (0..1u32 << adds.len()).filter(|choice| sums(*choice) && goes_on(choice));
                possible = next.collect();
                !possible.is_empty()
            })
    })
}

proptest! {
    #[test]
    fn verdicts_match_brute_force(recording in calls()) {
        let all = [vec![ReadYourWrites], vec![MonotonicReads], vec![Pram], vec![ReadYourWrites, MonotonicReads]];
        for claims in all {
            let mut checker = Box::new(Counters::new(claims.clone(), &Params::default()));
            each_call(&recording.ops, |call, op| checker.take(call, op)).expect("a readable history");
            let report = checker.finish(&Budget::unlimited());
            if report.figures.get("reads") == Some(&0.into()) {
                continue;
            }
            let expected = has_choice(&recording, &claims);
            let holds = report.validity == Validity::Valid;
            prop_assert_eq!(holds, expected, "{:?} {:#?} {:#?}", claims, report, recording.ops);
        }
    }

    #[test]
    fn single_sums_of_many_adds_are_decided(
        amounts in prop::collection::vec(2..9i64, 13..20),
        read in 0..60i64,
    ) {
        let mut recording = Recording::default();
        for amount in &amounts {
            recording.call(0, "add", *amount);
        }
        recording.call(1, "read", read);
        let mut sums = std::collections::BTreeSet::from([0]);
        for amount in amounts {
            sums = sums.iter().flat_map(|sum| [*sum, sum + amount]).collect();
        }
        let holds = judged(&recording, ReadYourWrites).validity == Validity::Valid;
        prop_assert_eq!(holds, sums.contains(&read));
    }
}
