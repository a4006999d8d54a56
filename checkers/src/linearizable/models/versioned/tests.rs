//! Tests versioned registers on examples, and against an oracle that tries every order and every
//! assignment of versions.

use crate::check::Params;
use crate::check::report::{Report, Validity};
use crate::testing::recording::{Recording, planted_seeds};
use crate::testing::synthetic::Random;
use crate::{OpType, Value};

const INCREASING: &str = "versioned-register";
const COUNTING: &str = "counting-register";

fn pair(first: Option<i64>, second: Value) -> Value {
    Value::List(vec![first.map_or(Value::Nil, Value::Int), second])
}

#[derive(Debug, Clone, Copy, Default)]
struct Call {
    /// The value that a read returned, or that a compare-and-set needs. 0 stands for nil.
    found: Option<i64>,
    written: Option<i64>,
    expected: Option<i64>,
    version: Option<i64>,
    start: usize,
    /// `None` if the outcome is unknown.
    finish: Option<usize>,
    is_declined: bool,
}

impl Call {
    fn record(&self, recording: &mut Recording, process: usize, kind: OpType) {
        let value = |value: i64| if value == 0 { Value::Nil } else { Value::Int(value) };
        let (f, value) = match (self.found, self.written) {
            (Some(old), Some(new)) => ("cas", Value::List(vec![value(old), value(new)])),
            (None, Some(new)) => ("write", value(new)),
            (found, None) => ("read", value(found.unwrap_or(0))),
        };
        let version = if kind == OpType::Ok { self.version } else { self.expected };
        let process = crate::Process::Client(process as i64);
        let op = recording.event(process, kind, f, pair(version, value));
        op.error = (self.is_declined && self.expected.is_some()).then(|| Value::str("ErrVersion"));
    }
}

/// The shape of a generated history.
struct Load {
    processes: usize,
    calls: usize,
    /// The greatest step from one version to the next.
    gap: u64,
    /// One in this many answers is wrong, and one in `vague` has no version or no outcome.
    wrong: u64,
    vague: u64,
}

/// A register with its value and version.
struct Store<'l>(&'l Load, i64, i64);

impl Store<'_> {
    fn invoke(&self, random: &mut Random) -> Call {
        let kind = random.below(6);
        Call {
            written: (kind > 1).then(|| 1 + random.below(3) as i64),
            found: (kind == 2).then(|| random.below(4) as i64),
            expected: (kind == 3).then_some(self.2),
            ..Call::default()
        }
    }

    fn apply(&mut self, call: &mut Call, random: &mut Random) {
        let is_wrong = random.below(self.0.wrong) == 0;
        let fits = call.found.is_none_or(|old| old == self.1)
            && call.expected.is_none_or(|expected| expected == self.2);
        match call.written {
            None if is_wrong && random.below(2) == 0 => call.found = Some(random.below(4) as i64),
            None => call.found = Some(self.1),
            Some(_) if fits == (is_wrong && random.below(2) == 0) => call.is_declined = true,
            Some(new) => (self.1, self.2) = (new, self.2 + 1 + random.below(self.0.gap) as i64),
        }
        let version = if is_wrong { (self.2 + random.below(3) as i64 - 1).max(1) } else { self.2 };
        let is_told = random.below(self.0.vague) > 0 && Some(version) != call.expected;
        call.version = (is_told && call.found.or(call.written).is_some()).then_some(version);
        if call.written.is_none() && call.found == Some(0) {
            call.version = None;
        }
    }
}

fn generate(load: &Load, seed: u64) -> (Recording, Vec<Call>) {
    let (mut random, mut store) = (Random(seed), Store(load, 0, 0));
    let (mut recording, mut calls) = (Recording::default(), Vec::<Call>::new());
    // The pending calls, and whether each has been applied. Every call has its own process.
    let mut open: Vec<(usize, bool)> = Vec::new();
    while calls.len() < load.calls || !open.is_empty() {
        let at = random.below(load.processes as u64) as usize;
        match open.get(at).copied() {
            None if calls.len() == load.calls => {}
            None => {
                let mut call = store.invoke(&mut random);
                call.start = recording.ops.len();
                call.record(&mut recording, calls.len(), OpType::Invoke);
                open.push((calls.len(), false));
                calls.push(call);
            }
            Some((number, false)) if random.below(2 * load.vague) > 0 => {
                store.apply(&mut calls[number], &mut random);
                open[at].1 = true;
            }
            Some((number, is_applied)) => {
                open.swap_remove(at);
                let call = &mut calls[number];
                if is_applied && random.below(2 * load.vague) > 0 {
                    call.finish = Some(recording.ops.len());
                    let kind = if call.is_declined { OpType::Fail } else { OpType::Ok };
                    call.record(&mut recording, number, kind);
                } else {
                    (call.version, call.is_declined) = (None, false);
                }
            }
        }
    }
    (recording, calls)
}

/// Whether the calls that are `left` can follow a state, in some order and with some versions.
fn can_follow(left: &[Call], value: i64, version: i64, counts: bool) -> bool {
    let Some(deadline) = left.iter().filter_map(|call| call.finish).min() else {
        return true;
    };
    let highest = left
        .iter()
        .filter_map(|call| call.version.max(call.expected))
        .max();
    let highest = if counts { version + 1 } else { highest.unwrap_or(0).max(version + 1) };
    let may_be_next = |(_, call): &(usize, &Call)| call.start < deadline;
    left.iter()
        .enumerate()
        .filter(may_be_next)
        .any(|(at, call)| {
            let rest = [&left[..at], &left[at + 1..]].concat();
            let is = |known: Option<i64>, actual: i64| known.is_none_or(|known| known == actual);
            if call.is_declined {
                let informs = counts && call.expected.is_some();
                return !(informs && is(call.expected, version))
                    && can_follow(&rest, value, version, counts);
            }
            is(call.found, value)
                && is(call.expected, version)
                && match call.written {
                    None => is(call.version, version) && can_follow(&rest, value, version, counts),
                    Some(new) => (version + 1..=highest)
                        .any(|next| is(call.version, next) && can_follow(&rest, new, next, counts)),
                }
        })
}

#[test]
fn small_histories_agree_with_all_orders_and_versions() {
    let seeds = planted_seeds(400);
    for (model, gap) in [(INCREASING, 3), (COUNTING, 1)] {
        let mut invalid = 0;
        for seed in 0..seeds {
            let load = Load {
                processes: 1 + seed as usize % 4,
                calls: 4 + seed as usize % 5,
                gap,
                wrong: 6,
                vague: 2 + seed % 7,
            };
            let (recording, calls) = generate(&load, seed);
            let is_valid = can_follow(&calls, 0, 0, model == COUNTING);
            let report = recording.check(model);
            let is_refuted = report.validity == Validity::Invalid;
            assert_eq!(is_refuted, !is_valid, "{model}, seed {seed}: {recording}");
            assert!(
                report.validity != Validity::Unknown || report.shows_nothing,
                "{recording}"
            );
            invalid += u64::from(!is_valid);
        }
        assert!(
            invalid > seeds / 8 && invalid < seeds * 7 / 8,
            "{model}: {invalid} invalid"
        );
    }
}

#[test]
fn many_concurrent_clients_need_little_search() {
    for (model, gap) in [(INCREASING, 3), (COUNTING, 1)] {
        let mut load = Load {
            processes: 40,
            calls: 1500,
            gap,
            wrong: u64::MAX,
            vague: 100,
        };
        let budget = crate::check::budget::Budget {
            steps: 50_000,
            workers: &crate::testing::recording::NoShrinking,
            ..crate::check::budget::Budget::unlimited()
        };
        for (wrong, validity) in [(u64::MAX, Validity::Valid), (100, Validity::Invalid)] {
            load.wrong = wrong;
            let report = generate(&load, 1)
                .0
                .check_within(model, &Params::default(), &budget);
            assert_eq!(report.unwrap().validity, validity, "{model}");
        }
    }
}

/// Checks calls that run one after another, each as `(function, invoked, returned)`.
fn check(model: &str, calls: &[(&'static str, Value, Value)]) -> Report {
    let mut recording = Recording::default();
    for (process, (f, invoked, returned)) in (0..).zip(calls) {
        recording.invoke(process, f, invoked.clone());
        recording.ok(process, f, returned.clone());
    }
    recording.check(model)
}

fn write(expected: Option<i64>, value: i64, version: i64) -> (&'static str, Value, Value) {
    (
        "write",
        pair(expected, value.into()),
        pair(Some(version), value.into()),
    )
}

fn read(value: i64, version: i64) -> (&'static str, Value, Value) {
    ("read", Value::Nil, pair(Some(version), value.into()))
}

#[test]
fn a_stale_version_is_found_although_its_value_is_current() {
    let report = check(
        INCREASING,
        &[write(None, 7, 3), write(None, 7, 9), read(7, 3)],
    );
    assert_eq!(report.findings[0].title(), Some("Stale read"));
    assert_eq!(
        report.findings[0].summary,
        "process 2 read 7 at version 3, though a later version had replaced it 1 ms before the \
         read began"
    );
}

#[test]
fn only_one_conditional_write_replaces_a_version() {
    let calls = [write(Some(0), 1, 0), write(Some(0), 2, 0), read(2, 2)];
    for model in [INCREASING, COUNTING] {
        assert_eq!(
            check(model, &calls).findings[0].title(),
            Some("Lost update")
        );
    }
}

#[test]
fn gaps_and_a_first_version_of_zero_are_wrong_only_if_versions_count_writes() {
    for calls in [
        [write(None, 7, 0), read(7, 0)],
        [write(None, 7, 2), read(7, 2)],
    ] {
        assert_eq!(check(INCREASING, &calls).validity, Validity::Valid);
        assert_eq!(check(COUNTING, &calls).validity, Validity::Invalid);
    }
}

#[test]
fn a_version_may_come_in_a_map() {
    let map = |entries: &[(&str, i64)]| {
        let entry = |(name, number): &(&str, i64)| (Value::str(name), Value::Int(*number));
        Value::Map(entries.iter().map(entry).collect())
    };
    for (seen, validity) in [(4, Validity::Valid), (3, Validity::Invalid)] {
        let write = ("write", 7.into(), map(&[("_seq_no", 4)]));
        let read = ("read", Value::Nil, map(&[("value", 7), ("_seq_no", seen)]));
        assert_eq!(check(INCREASING, &[write, read]).validity, validity);
    }
}

#[test]
fn an_acknowledgment_of_another_value_is_refused() {
    let mut recording = Recording::default();
    recording.invoke(0, "write", pair(None, 7.into()));
    recording.ok(0, "write", pair(Some(1), 8.into()));
    let error = recording
        .try_check(INCREASING, &Params::default())
        .unwrap_err();
    assert!(
        error.to_string().contains("the value of the invocation"),
        "{error}"
    );
}
