//! Holds the checker against a search that gives each call every possible instant.

use std::cell::Cell;

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::TestRunner;

use super::*;

const MISMATCHED: &str = r#"fail :error [:declined "the comparison was false"]"#;
const CALLS_MAX: usize = 6;
/// After every event and every lifetime. Times are in seconds.
const END: i64 = 20;

#[derive(Debug, Clone, Copy)]
struct Call {
    f: &'static str,
    outcome: &'static str,
    begin: i64,
    end: i64,
    /// What it reads or expects. 0 stands for an absent key.
    old: i64,
    new: i64,
    ttl: i64,
}

#[derive(Debug)]
struct Case {
    calls: Vec<Call>,
    early: i64,
    late: i64,
}

/// A value, and the first and the last instant at which it can expire.
type Held = (i64, i64, i64);

fn lasting(value: i64) -> Held {
    (value, i64::MAX, i64::MAX)
}

impl Call {
    fn writes(&self) -> bool {
        !["read", "scan", "delete"].contains(&self.f) && ["ok", "info"].contains(&self.outcome)
    }

    fn must_happen(&self) -> bool {
        ["ok", MISMATCHED].contains(&self.outcome)
            || matches!((self.f, self.outcome), (PUT_IF_ABSENT | "delete", DECLINED))
    }
}

impl Case {
    fn any() -> impl Strategy<Value = Case> {
        let f = prop_oneof![2 => Just("read"), 1 => Just(PUT_WITH_TTL), 4 => select(FUNCTIONS)];
        let outcome =
            prop_oneof![5 => Just("ok"), 2 => select(&["info", "info", "fail", DECLINED])];
        let call = (f, outcome, [0..4i64, 1..4, 0..5, 0..9]);
        (vec(call, 2..=CALLS_MAX), 0..2i64, 0..2i64).prop_map(|(drawn, early, late)| {
            let (mut calls, mut events) = (Vec::<Call>::new(), Vec::new());
            for (at, (f, outcome, [back, new, ttl, lasts])) in drawn.into_iter().enumerate() {
                // Most calls find the last value or none, so that many histories are nearly right.
                let last = calls.iter().rfind(|it| it.writes()).map_or(0, |it| it.new);
                let old = [0, last, last, new][back as usize].max((f == "cas").into());
                let f = if at == 0 && back > 0 { PUT_WITH_TTL } else { f };
                calls.push(Call {
                    f,
                    outcome,
                    begin: 0,
                    end: 0,
                    old,
                    new,
                    ttl,
                });
                events.extend([(3 * at as i64, at), (3 * at as i64 + lasts, at)]);
            }
            events.sort_unstable();
            for (time, (_, at)) in (1..).zip(events) {
                (calls[at].begin, calls[at].end) = (calls[at].end, time);
            }
            for at in 0..calls.len() {
                let own = calls[at];
                let updates = calls
                    .iter()
                    .filter(|call| !["read", "scan"].contains(&call.f));
                let overlaps = updates.filter(|call| call.begin < own.end && own.begin < call.end);
                if own.f == "cas" && own.outcome == "fail" && overlaps.count() == 1 {
                    calls[at].outcome = MISMATCHED;
                }
            }
            Case { calls, early, late }
        })
    }

    fn history(&self) -> History {
        let start = History::tolerating(1000 * self.early, 1000 * self.late, "on-time");
        self.calls.iter().fold(start, |history, call| {
            let Call {
                f, old, new, ttl, ..
            } = *call;
            let value = match (f, old) {
                ("delete", _) | ("read", 0) => "nil".to_owned(),
                ("read", _) => old.to_string(),
                ("scan", 0) => "[]".to_owned(),
                ("scan", _) => format!(r#"[["a" {old}]]"#),
                ("cas", _) => format!("[{old} {new}]"),
                (PUT_WITH_TTL, _) => format!("[{new} {ttl}]"),
                _ => new.to_string(),
            };
            history.call(
                (1000 * call.begin, 1000 * call.end),
                call.outcome,
                f,
                &value,
            )
        })
    }

    /// When a client first knew that a write had taken effect.
    fn known_at(&self, write: &Call) -> i64 {
        let alike = self
            .calls
            .iter()
            .filter(|it| it.writes() && it.new == write.new);
        let sees = |it: &&Call| {
            ["read", "scan", "cas"].contains(&it.f) && it.outcome == "ok" && it.old == write.new
        };
        match (write.outcome, alike.count()) {
            ("ok", _) => write.end,
            (_, 1) => self
                .calls
                .iter()
                .filter(sees)
                .map(|it| it.end)
                .min()
                .unwrap_or(END),
            _ => END,
        }
    }

    fn after(&self, call: &Call, held: Held) -> Option<Held> {
        match (call.f, call.outcome) {
            (PUT_IF_ABSENT, DECLINED) => (held.0 != 0).then_some(held),
            ("delete", DECLINED) => (held.0 == 0).then_some(held),
            (_, MISMATCHED) => (held.0 != call.old).then_some(held),
            (_, DECLINED | "fail") => None,
            ("read" | "scan", _) => (held.0 == call.old).then_some(held),
            ("delete", _) => Some(lasting(0)),
            ("cas", _) => (held.0 == call.old).then_some(lasting(call.new)),
            (PUT_IF_ABSENT, _) => (held.0 == 0).then_some(lasting(call.new)),
            (PUT_WITH_TTL, _) => {
                let last = self.known_at(call) + call.ttl + self.late;
                Some((call.new, call.begin + call.ttl - self.early, last))
            }
            _ => Some(lasting(call.new)),
        }
    }

    /// At each instant, a call takes effect, or the key expires, or a second passes.
    fn is_possible(&self) -> bool {
        let (mut open, mut seen) = (vec![(0, 0u32, lasting(0))], FxHashSet::default());
        while let Some(state @ (now, done, held)) = open.pop() {
            let left = || {
                (0..)
                    .zip(&self.calls)
                    .filter(|(at, _)| done & (1 << at) == 0)
            };
            let Some(due) = left()
                .filter(|it| it.1.must_happen())
                .map(|it| it.1.end)
                .min()
            else {
                return true;
            };
            if now > due || now > held.2 || !seen.insert(state) {
                continue;
            }
            open.push((now + 1, done, held));
            open.extend((now >= held.1).then_some((now, done, lasting(0))));
            for (at, call) in left().filter(|it| it.1.begin <= now) {
                open.extend(self.after(call, held).map(|it| (now, done | (1 << at), it)));
            }
        }
        false
    }
}

#[test]
fn the_checker_agrees_with_brute_force() {
    let usual = ProptestConfig::default();
    let cases = 8 * usual.cases;
    let mut runner = TestRunner::new(ProptestConfig {
        cases,
        failure_persistence: None,
        ..usual
    });
    let possible = Cell::new(0);
    let result = runner.run(&Case::any(), |case| {
        let is_possible = case.is_possible();
        possible.set(possible.get() + u32::from(is_possible));
        prop_assert_eq!(case.history().report().findings.is_empty(), is_possible);
        Ok(())
    });
    result.unwrap();
    assert!(
        (cases / 10..cases * 9 / 10).contains(&possible.get()),
        "{possible:?} of {cases}"
    );
}
