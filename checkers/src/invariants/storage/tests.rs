//! Compares the checker with a search through all subsets of the batches.

use proptest::collection::vec;
use proptest::prelude::*;

use crate::check::report::Validity;
use crate::testing::recording::Recording;
use crate::{OpType, Process, Value};

type Rows = [(i64, Option<i64>)];

fn list(rows: &Rows) -> Value {
    let row = |(key, value): &(i64, Option<i64>)| {
        Value::List(vec![Value::Int(*key), value.map_or(Value::Nil, Value::Int)])
    };
    Value::List(rows.iter().map(row).collect())
}

fn batch(recording: &mut Recording, process: i64, outcome: OpType, rows: &Rows) {
    recording.invoke(process, "batch", list(rows));
    recording.ok(process, "batch", list(rows)).kind = outcome;
}

fn scan(recording: &mut Recording, rows: &Rows) {
    recording.invoke(99, "scan", Value::List(vec![Value::Int(0), Value::Int(3)]));
    recording.ok(99, "scan", list(rows));
}

#[test]
fn each_way_to_be_wrong_has_its_name() {
    for (read, expected) in [
        (&[(0, Some(1))][..], None),
        (&[(0, Some(2)), (1, Some(3))], None),
        (&[], Some("lost-write")),
        (&[(0, Some(2))], Some("fractured-reads")),
        (&[(0, Some(1)), (1, Some(3))], Some("fractured-reads")),
        (&[(0, Some(4))], Some("aborted-read")),
        (&[(0, Some(3))], Some("garbage-read")),
        (&[(0, Some(1)), (0, Some(1))], Some("garbage-read")),
    ] {
        let recording = &mut Recording::default();
        batch(recording, 0, OpType::Ok, &[(0, Some(1))]);
        batch(recording, 1, OpType::Info, &[(0, Some(2)), (1, Some(3))]);
        batch(recording, 2, OpType::Fail, &[(0, Some(4))]);
        scan(recording, read);
        let found = recording
            .check("storage")
            .findings
            .first()
            .map(|it| it.anomaly);
        assert_eq!(found, expected, "{read:?}");
    }
}

#[test]
fn a_key_that_comes_twice_differs_from_one_outside_the_range() {
    let (inside, outside) = ((0, Some(1)), (7, Some(2)));
    for (second, expected) in [
        (inside, "key 0 twice"),
        (outside, "key 7, which is outside its range"),
    ] {
        let recording = &mut Recording::default();
        batch(recording, 0, OpType::Ok, &[inside, outside]);
        scan(recording, &[inside, second]);
        assert_eq!(
            recording.check("storage").findings[0].summary,
            format!("a scan returned {expected}")
        );
    }
}

#[test]
fn a_flush_covers_what_has_survived_an_earlier_crash() {
    for (f, expected) in [("flush", Validity::Invalid), ("maintain", Validity::Valid)] {
        let recording = &mut Recording::default();
        batch(recording, 0, OpType::Ok, &[(0, Some(1))]);
        batch(recording, 0, OpType::Fail, &[]);
        scan(recording, &[(0, Some(1))]);
        recording.call(0, f, Value::Nil);
        batch(recording, 0, OpType::Fail, &[]);
        scan(recording, &[]);
        assert_eq!(recording.check("buffered-storage").validity, expected);
    }
}

#[test]
fn a_declined_call_is_no_crash() {
    for (error, expected) in [
        ("declined", Validity::Invalid),
        ("unavailable", Validity::Valid),
    ] {
        let recording = &mut Recording::default();
        batch(recording, 0, OpType::Ok, &[(0, Some(1))]);
        recording.invoke(0, "maintain", Value::Nil);
        recording.fail(0, "maintain", Value::Nil).error = Some(Value::str(error));
        scan(recording, &[]);
        assert_eq!(recording.check("buffered-storage").validity, expected);
    }
}

#[test]
fn an_unknown_batch_is_late_only_as_a_whole_and_if_a_fault_can_hold_it_back() {
    for (fault, read, expected) in [
        (
            "request",
            &[(0, Some(1)), (1, Some(2))][..],
            Validity::Valid,
        ),
        ("request", &[(0, Some(1))], Validity::Invalid),
        ("power", &[(0, Some(1)), (1, Some(2))], Validity::Invalid),
    ] {
        let recording = &mut Recording::default();
        recording.event(Process::NEMESIS, OpType::Info, fault, Value::Nil);
        batch(recording, 0, OpType::Info, &[(0, Some(1)), (1, Some(2))]);
        batch(recording, 1, OpType::Ok, &[(0, Some(3))]);
        scan(recording, read);
        assert_eq!(
            recording.check("storage").validity,
            expected,
            "{fault} {read:?}"
        );
    }
}

#[test]
fn batches_that_overlap_have_no_verdict() {
    let recording = &mut Recording::default();
    recording.invoke(1, "batch", list(&[(0, Some(1))]));
    batch(recording, 0, OpType::Ok, &[(0, Some(2))]);
    scan(recording, &[(0, Some(1))]);
    assert_eq!(recording.check("storage").validity, Validity::Unknown);
}

#[derive(Debug)]
struct Drawn {
    rows: Vec<(i64, Option<i64>)>,
    outcome: OpType,
    is_flushed: bool,
}

fn drawn() -> impl Strategy<Value = Drawn> {
    use OpType::{Fail, Info, Ok};
    let rows = vec((0..3i64, proptest::option::weighted(0.7, 0..6i64)), 1..3);
    let outcome = proptest::sample::select(vec![Ok, Ok, Ok, Info, Info, Fail]);
    (rows, outcome, proptest::bool::weighted(0.2)).prop_map(|(rows, outcome, is_flushed)| Drawn {
        rows,
        outcome,
        is_flushed,
    })
}

fn state(batches: &[Drawn], subset: u8) -> [Option<i64>; 3] {
    let mut state = [None; 3];
    for (_, batch) in batches
        .iter()
        .enumerate()
        .filter(|(n, _)| subset >> n & 1 == 1)
    {
        batch
            .rows
            .iter()
            .for_each(|(key, value)| state[*key as usize] = *value);
    }
    state
}

fn is_allowed(batches: &[Drawn], subset: u8, is_buffered: bool) -> bool {
    let mut needs_crash = false;
    for (n, batch) in batches.iter().enumerate() {
        match (batch.outcome, subset >> n & 1 == 1) {
            (OpType::Ok, true) if needs_crash => return false,
            (OpType::Ok, is_in) => needs_crash = !is_in,
            (OpType::Fail, true) => return false,
            _ => needs_crash = false,
        }
        if needs_crash && (batch.is_flushed || !is_buffered) {
            return false;
        }
    }
    !needs_crash
}

proptest! {
    #[test]
    fn batches_that_come_late_are_never_blamed(batches in vec((drawn(), 0..7usize), 1..7)) {
        let recording = &mut Recording::default();
        let mut applied = Vec::new();
        for (n, (it, delay)) in batches.into_iter().enumerate() {
            batch(recording, n as i64, it.outcome, &it.rows);
            match it.outcome {
                OpType::Ok => applied.push((2 * n, it)),
                OpType::Info if delay < 6 => applied.push((2 * (n + delay) + 1, it)),
                _ => {}
            }
        }
        applied.sort_by_key(|it| it.0);
        let applied = Vec::from_iter(applied.into_iter().map(|it| it.1));
        scan(recording, &Vec::from_iter((0..).zip(state(&applied, u8::MAX))));
        prop_assert_ne!(recording.check("storage").validity, Validity::Invalid);
    }

    #[test]
    fn a_read_is_valid_if_some_subset_explains_it(batches in vec(drawn(), 1..6), other: u8, is_buffered: bool) {
        let subsets = 0..1u8 << batches.len();
        let allowed = subsets.clone().filter(|it| is_allowed(&batches, *it, is_buffered));
        let allowed = Vec::from_iter(allowed.map(|it| state(&batches, it)));
        for subset in subsets {
            let recording = &mut Recording::default();
            recording.event(Process::NEMESIS, OpType::Info, "power", Value::Nil);
            for (process, it) in (0..).zip(&batches) {
                batch(recording, process, it.outcome, &it.rows);
                recording.call(99, if it.is_flushed { "flush" } else { "maintain" }, Value::Nil);
            }
            let mut read = state(&batches, subset);
            if other > 127 {
                read[0] = state(&batches, other)[0];
            }
            scan(recording, &Vec::from_iter((0..).zip(read)));
            let report = recording.check(if is_buffered { "buffered-storage" } else { "storage" });
            prop_assert_eq!(report.validity == Validity::Valid, allowed.contains(&read), "{:?}", read);
        }
    }
}
