//! Tests session guarantees on registers against naive definitions and simulated stores.

mod agreement;
mod drawn;
mod minimal;
mod together;

use proptest::prelude::*;

use super::simulated::{self, Object, Shows, Store, recorded};
use super::*;
use crate::check::report::NOTHING_TESTED;
use crate::check::report::Validity;
use crate::history::each_call;
use crate::sessions::causal::history::{INIT, UnitId};
use crate::sessions::causal::oracle::{self, Relation};
use crate::sessions::causal::tests::{history, holds, shapes};
use crate::testing::recording::{Recording, anomalies};

/// Computes the writes that each unit must see, by iterating over all unit pairs to a fixpoint.
struct Naive<'a> {
    history: &'a History,
    causality: Relation,
    /// For each session, the causal order computed from only that session's reads.
    own: Vec<Relation>,
    /// The same for each key, from only the reads of that key.
    of_key: Vec<Vec<Relation>>,
}

impl Naive<'_> {
    fn new(history: &History) -> Naive<'_> {
        let sessions = 0..history.sessions() as u32;
        Naive {
            history,
            causality: oracle::causality(history),
            own: (sessions.clone())
                .map(|session| oracle::order(history, |reader, _| reader == session))
                .collect(),
            of_key: sessions
                .map(|session| {
                    let of = |key| oracle::order(history, |it, read| (it, read) == (session, key));
                    (0..history.keys() as u32).map(of).collect()
                })
                .collect(),
        }
    }

    /// Whether `writer` precedes `unit` in the same session.
    fn wrote(&self, unit: UnitId, writer: UnitId) -> bool {
        self.history.session_of(unit) == self.history.session_of(writer) && writer < unit
    }

    /// Whether an earlier unit in the same session as `unit` read from `writer`.
    fn had_read(&self, unit: UnitId, writer: UnitId) -> bool {
        let mut earlier = self.history.session(self.history.session_of(unit));
        earlier.any(|earlier| earlier < unit && self.reads_from(earlier, writer))
    }

    fn reads_from(&self, reader: UnitId, writer: UnitId) -> bool {
        let mut reads = self.history.reads(reader).iter();
        reads.any(|read| read.source == writer && read.source != INIT)
    }

    fn knows(&self, guarantee: Model, unit: UnitId, writer: UnitId) -> bool {
        let all = 0..self.history.units() as UnitId;
        let seen = |other| self.wrote(unit, other) || self.had_read(unit, other);
        match guarantee {
            ReadYourWrites => self.wrote(unit, writer),
            MonotonicReads => self.had_read(unit, writer),
            MonotonicWrites => {
                seen(writer)
                    || all.clone().any(|later| {
                        let is_seen = seen(later) || self.reads_from(unit, later);
                        is_seen && self.wrote(later, writer)
                    })
            }
            _ => {
                !seen(writer)
                    && all.clone().any(|reader| {
                        self.reads_from(reader, writer)
                            && self.causality[reader as usize][unit as usize]
                    })
            }
        }
    }

    fn is_fresh(&self, guarantee: Model, unit: UnitId) -> bool {
        let older = |key: u32| match guarantee {
            WritesFollowReads => &self.causality,
            _ => &self.of_key[self.history.session_of(unit) as usize][key as usize],
        };
        oracle::is_fresh(self.history, unit, older, |writer| {
            self.knows(guarantee, unit, writer)
        })
    }

    /// Whether the session's reads are monotonic in some write order that fits the session's view.
    fn goes_on(&self, session: u32) -> bool {
        (0..self.history.keys() as u32).all(|key| {
            let own = &self.of_key[session as usize][key as usize];
            let reads = self.history.session(session).flat_map(|unit| {
                let reads = self.history.reads(unit).iter();
                reads.filter(|read| read.key == key).map(|read| read.source)
            });
            let reads: Vec<UnitId> = reads.collect();
            oracle::any_order(self.history.writers(key), own, &mut |order| {
                let place = |unit: &UnitId| order.iter().position(|other| other == unit);
                reads.is_sorted_by_key(place)
            })
        })
    }

    /// Whether the session satisfies read-your-writes and monotonic reads.
    fn is_steady(&self, session: u32) -> bool {
        let mut units = self.history.session(session);
        self.goes_on(session) && units.all(|unit| self.is_fresh(ReadYourWrites, unit))
    }

    fn holds(&self, guarantee: Model) -> bool {
        (0..self.history.sessions() as u32).all(|session| match guarantee {
            MonotonicReads => self.goes_on(session),
            ReadYourWrites => {
                let mut units = self.history.session(session);
                units.all(|unit| self.is_fresh(guarantee, unit))
            }
            _ => {
                let mut units = self.history.session(session);
                !self.is_steady(session) || units.all(|unit| self.is_fresh(guarantee, unit))
            }
        })
    }
}

proptest! {
    #[test]
    fn guarantees_are_decided_as_defined(shapes in shapes(9, 1)) {
        let history = history(&shapes);
        let naive = Naive::new(&history);
        if oracle::is_cyclic(&naive.causality) {
            return Ok(());
        }
        for guarantee in [ReadYourWrites, MonotonicReads, MonotonicWrites, WritesFollowReads] {
            prop_assert_eq!(
                holds(&history, guarantee),
                naive.holds(guarantee),
                "{}",
                guarantee.name()
            );
        }
    }
}

fn check(recording: &Recording, guarantee: Model) -> Report {
    within(recording, guarantee, &Budget::unlimited())
}

fn within(recording: &Recording, guarantee: Model, budget: &Budget) -> Report {
    judged(recording, guarantee, &Params::default(), budget)
}

fn given(recording: &Recording, guarantee: Model, params: &Params) -> Report {
    judged(recording, guarantee, params, &Budget::unlimited())
}

fn judged(recording: &Recording, guarantee: Model, params: &Params, budget: &Budget) -> Report {
    let mut checker: Box<dyn check::Checker> = Box::new(Checker::new(vec![guarantee], params));
    each_call(&recording.ops, |call, op| checker.take(call, op)).expect("a readable history");
    checker.finish(budget)
}

/// Builds a sequential history from `(process, function, key, value)` tuples.
fn calls(calls: &[(i64, &'static str, i64, Option<i64>)]) -> Recording {
    let mut recording = Recording::default();
    for (process, f, key, value) in calls {
        recording.call(
            *process,
            f,
            value.map_or(crate::Value::Nil, crate::Value::Int),
        );
        for op in recording.ops.iter_mut().rev().take(2) {
            op.key = Some(crate::Value::Int(*key));
        }
    }
    recording
}

fn broken(recording: &Recording) -> Vec<&'static str> {
    GUARANTEES
        .iter()
        .filter(|guarantee| **guarantee != Prefix)
        .map(|guarantee| (check(recording, *guarantee).validity, guarantee.name()))
        .filter(|(validity, _)| *validity == Validity::Invalid)
        .map(|(_, name)| name)
        .collect()
}

#[test]
fn an_own_write_that_is_not_seen_is_reported() {
    let recording = calls(&[
        (1, "write", 7, Some(1)),
        (2, "read", 7, Some(1)),
        (2, "write", 7, Some(2)),
        (2, "read", 7, Some(1)),
    ]);
    let report = check(&recording, ReadYourWrites);
    assert_eq!(anomalies(&report), ["unseen-own-write"]);
    assert_eq!(
        report.findings[0].summary,
        "process 2 read 1 from key 7, though it had already replaced that value with 2 itself"
    );
    assert_eq!(report.findings[0].ops, [1, 5, 3, 7]);
    let all = [
        "read-your-writes",
        "monotonic-reads",
        "pram",
        "causal",
        "causal-convergence",
        "causal-memory",
    ];
    let without_reads: Vec<&str> = all
        .into_iter()
        .filter(|n| *n != "monotonic-reads")
        .collect();
    assert_eq!(broken(&recording), without_reads);
}

#[test]
fn each_textbook_violation_breaks_its_guarantee() {
    let older_read = calls(&[
        (1, "write", 1, Some(1)),
        (1, "write", 1, Some(2)),
        (2, "read", 1, Some(2)),
        (2, "read", 1, Some(1)),
    ]);
    let causal = ["causal", "causal-convergence", "causal-memory"];
    let with = |first: &[&'static str]| [first, &causal].concat();
    assert_eq!(broken(&older_read), with(&["monotonic-reads", "pram"]));
    let skipped_write = calls(&[
        (1, "write", 1, Some(1)),
        (1, "write", 2, Some(2)),
        (2, "read", 2, Some(2)),
        (2, "read", 1, None),
    ]);
    assert_eq!(broken(&skipped_write), with(&["monotonic-writes", "pram"]));
    let answer_before_question = calls(&[
        (1, "write", 1, Some(1)),
        (2, "read", 1, Some(1)),
        (2, "write", 2, Some(2)),
        (3, "read", 2, Some(2)),
        (3, "read", 1, None),
    ]);
    assert_eq!(
        broken(&answer_before_question),
        with(&["writes-follow-reads"])
    );
    let no_agreement = calls(&[
        (1, "write", 1, Some(1)),
        (2, "write", 1, Some(2)),
        (1, "read", 1, Some(2)),
        (2, "read", 1, Some(1)),
    ]);
    assert_eq!(broken(&no_agreement), ["causal-convergence"]);
    let flips = calls(&[
        (1, "write", 1, Some(1)),
        (2, "write", 1, Some(2)),
        (3, "read", 1, Some(1)),
        (3, "read", 1, Some(2)),
        (3, "read", 1, Some(1)),
    ]);
    assert_eq!(
        broken(&flips),
        [
            "monotonic-reads",
            "pram",
            "causal-convergence",
            "causal-memory"
        ]
    );
    let fine = calls(&[
        (1, "write", 1, Some(1)),
        (2, "read", 1, None),
        (2, "read", 1, Some(1)),
        (2, "read", 1, Some(1)),
    ]);
    assert!(broken(&fine).is_empty());
}

#[test]
fn undecidable_histories_are_unknown() {
    let twice = calls(&[
        (1, "write", 1, Some(1)),
        (2, "write", 1, Some(1)),
        (2, "read", 1, Some(1)),
    ]);
    assert_eq!(check(&twice, Causal).validity, Validity::Unknown);
    assert_eq!(
        check(&calls(&[]), Causal).unknown.as_deref(),
        Some(NOTHING_TESTED)
    );
    let fine = calls(&[(1, "write", 1, Some(1))]);
    assert_eq!(check(&fine, Prefix).validity, Validity::Unknown);
    let thin_air = calls(&[(1, "read", 1, Some(1))]);
    assert_eq!(
        anomalies(&check(&thin_air, ReadYourWrites)),
        ["thin-air-read"]
    );
}

#[test]
fn an_exhausted_budget_is_reported() {
    let recording = calls(&[(1, "write", 1, Some(1)), (2, "read", 1, Some(1))]);
    let budget = Budget {
        steps: 1,
        ..Budget::unlimited()
    };
    let report = within(&recording, Causal, &budget);
    assert_eq!(report.validity, Validity::Unknown);
    assert!(report.unknown.is_some_and(|why| why.contains("steps")));
}

fn registers(calls: &[simulated::Call]) -> Recording {
    let value = |write: usize| crate::Value::Int(write as i64);
    let last = |shown: &[usize]| shown.last().map_or(crate::Value::Nil, |w| value(*w));
    recorded(calls, "write", value, last)
}

const REGISTERS: Object = Object {
    shows: Shows::Last,
    judge: &|calls, guarantee| check(&registers(calls), guarantee).validity,
};

#[test]
fn correct_registers_are_never_flagged() {
    REGISTERS.is_flagged_only_for(Store::Beginnings, &[]);
    REGISTERS.is_flagged_only_for(Store::Convergent, &[Pram, CausalMemory]);
    let diverged = REGISTERS.is_flagged_only_for(Store::Memory, &[CausalConvergence]);
    assert!(diverged > 0, "memories diverge");
    let beyond = [Causal, CausalConvergence, CausalMemory, WritesFollowReads];
    assert!(REGISTERS.is_flagged_only_for(Store::Pram, &beyond) > 0);
}

#[test]
#[ignore = "slow: run with `-- --ignored`"]
fn each_violation_of_registers_is_caught_at_its_guarantee() {
    let four = [
        ReadYourWrites,
        MonotonicReads,
        MonotonicWrites,
        WritesFollowReads,
    ];
    REGISTERS.is_caught_at_each_of(&four);
}

/// Clients return nil for a missing key, whatever the configured initial value.
#[test]
fn nil_is_the_initial_value_where_registers_begin_at_zero() {
    let nil_first = calls(&[(1, "read", 1, None), (2, "write", 1, Some(1))]);
    let zero = Params {
        init: Some(crate::Value::Int(0)),
        ..Params::default()
    };
    let sessions_only = Params {
        sessions_only: true,
        ..Params::default()
    };
    for params in [zero, sessions_only] {
        let validity = |recording| given(recording, Causal, &params).validity;
        assert_eq!(validity(&nil_first), Validity::Valid);
        let nil_afterwards = calls(&[(1, "write", 1, Some(1)), (1, "read", 1, None)]);
        assert_eq!(validity(&nil_afterwards), Validity::Invalid);
        let nil_written = calls(&[
            (1, "write", 1, None),
            (1, "write", 1, Some(1)),
            (2, "read", 1, Some(1)),
            (2, "read", 1, None),
        ]);
        let report = given(&nil_written, MonotonicReads, &params);
        assert_eq!(anomalies(&report), ["non-monotonic-read"]);
        assert!(!report.findings[0].summary.contains("initial"));
    }
}
