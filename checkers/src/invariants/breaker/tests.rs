//! Tests the checker against a brute-force oracle, using correct and faulty simulated breakers.

use proptest::prelude::*;

use super::*;
use crate::check::report::Validity;
use crate::testing::recording::{Recording, anomalies};
use crate::{Process, Value};

const MS: i64 = 1_000_000;
const REST_MS: i64 = 1000;
const FAILURES_MAX: u32 = 3;
/// How long a call waits for an unreachable database.
const TIMEOUT_MS: i64 = 700;

/// A bug planted in a simulated breaker.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Fault {
    None,
    /// Once open, the breaker never tries another call.
    StaysOpen,
    /// The breaker changes state but lets every call through.
    NeverRefuses,
    /// After the cool-down, the breaker closes without a trial call.
    SkipsTrial,
}

/// A textbook breaker with an optional bug.
struct Machine {
    fault: Fault,
    stages: Vec<(State, i64)>,
    failures: u32,
}

impl Machine {
    fn enter(&mut self, state: State, now: i64) {
        self.failures = 0;
        // Add an offset so that no two states begin at the same time.
        self.stages
            .push((state, now * 100 + self.stages.len() as i64));
    }

    fn state(&self) -> (State, i64) {
        self.stages[self.stages.len() - 1]
    }

    /// Returns the breaker's state if it admits the call, or `None` if it rejects the call.
    fn admit(&mut self, now: i64) -> Option<(State, i64)> {
        let (state, since) = self.state();
        let has_rested = now - since / 100 >= REST_MS && self.fault != Fault::StaysOpen;
        match state {
            State::Open if has_rested && self.fault == Fault::SkipsTrial => {
                self.enter(State::Closed, now);
            }
            State::Open if has_rested => self.enter(State::HalfOpen, now),
            State::Closed => {}
            _ if self.fault == Fault::NeverRefuses => {}
            _ => return None,
        }
        Some(self.state())
    }

    fn settle(&mut self, of: (State, i64), is_served: bool, now: i64) {
        if of != self.state() {
            return;
        }
        match (of.0, is_served) {
            (State::HalfOpen, true) => self.enter(State::Closed, now),
            (State::HalfOpen, false) => self.enter(State::Open, now),
            (_, true) => self.failures = 0,
            (_, false) => self.failures += 1,
        }
        if of.0 == State::Closed && self.failures == FAILURES_MAX {
            self.enter(State::Open, now);
        }
    }

    fn reported(&self) -> Value {
        let stage = |(state, since): &(State, i64)| {
            Value::List(vec![Value::keyword(state.name()), Value::Int(*since)])
        };
        let last = self.stages.iter().rev().take(4).rev();
        Value::Map(vec![
            (Value::keyword("rest_ms"), Value::Int(REST_MS)),
            (
                Value::keyword("states"),
                Value::List(last.map(stage).collect()),
            ),
        ])
    }
}

/// A generated call: its delay after the previous call, whether it is a write, and its latency in
/// each direction.
type Drawn = (i64, bool, i64, i64);

#[derive(Debug, Clone)]
struct Completed {
    begin: i64,
    end: i64,
    kind: OpType,
    /// The result of a `breaker` query.
    reported: Option<Value>,
}

/// Runs the calls against a database that is unreachable at times.
fn simulate(fault: Fault, drawn: &[Drawn], away: i64, back: i64) -> Vec<Completed> {
    let is_away = |now: i64| now % (away + back) < away;
    let mut machine = Machine {
        fault,
        stages: vec![(State::Closed, 0)],
        failures: 0,
    };
    let mut arrivals = Vec::new();
    let mut now = 0;
    for (n, (gap, is_write, there, home)) in drawn.iter().enumerate() {
        now += gap;
        arrivals.push((now + there, n, *is_write, now, *home));
    }
    arrivals.sort_unstable();
    let mut went = vec![None; drawn.len()];
    let mut settling: Vec<(i64, (State, i64), bool)> = Vec::new();
    for (at, n, is_write, begin, home) in arrivals {
        settling.sort_by_key(|(end, ..)| *end);
        while settling.first().is_some_and(|(end, ..)| *end <= at) {
            let (end, of, is_served) = settling.remove(0);
            machine.settle(of, is_served, end);
        }
        let (ended, kind, reported) = if is_write {
            match machine.admit(at) {
                None => (at, OpType::Fail, None),
                Some(of) => {
                    let is_served = !is_away(at);
                    let end = at + if is_served { 1 } else { TIMEOUT_MS };
                    settling.push((end, of, is_served));
                    let kind = if is_served { OpType::Ok } else { OpType::Info };
                    (end, kind, None)
                }
            }
        } else {
            (at, OpType::Ok, Some(machine.reported()))
        };
        went[n] = Some(Completed {
            begin,
            end: ended + home,
            kind,
            reported,
        });
    }
    went.into_iter().flatten().collect()
}

/// Records each call under its own process, with distinct event times.
fn recorded(went: &[Completed]) -> Recording {
    let mut events = Vec::new();
    for (n, call) in went.iter().enumerate() {
        events.push((call.begin, n, OpType::Invoke));
        events.push((call.end, n, call.kind));
    }
    events.sort_by_key(|(at, n, kind)| (*at, *n, kind.is_completion()));
    let mut recording = Recording::default();
    for (at, n, kind) in events {
        let reported = went[n].reported.clone();
        let f = if reported.is_some() { "breaker" } else { "write" };
        let value = reported.filter(|_| kind == OpType::Ok).unwrap_or_default();
        let op = recording.event(Process::Client(n as i64), kind, f, value);
        op.time = Some(at * MS);
        op.node = Some("n4".into());
    }
    recording
}

struct Call<'a> {
    begin: &'a Op,
    end: &'a Op,
}

/// Finds every anomaly by brute force.
fn by_definition(recording: &Recording) -> Vec<&'static str> {
    let ends = recording.ops.iter().filter(|op| op.kind.is_completion());
    let calls: Vec<Call<'_>> = ends
        .map(|end| {
            let mut ops = recording.ops.iter();
            let begin = ops.find(|op| op.process == end.process).unwrap();
            Call { begin, end }
        })
        .collect();
    let (writes, answers): (Vec<_>, Vec<_>) = calls.iter().partition(|c| c.end.f == "write");
    let ms = |from: &Op, to: &Op| (to.time.unwrap() - from.time.unwrap()) / MS;
    let mut found = Vec::new();
    for answer in &answers {
        let stages = Answer::read(answer.end).unwrap().stages;
        let mut pairs = stages.windows(2);
        let skips = pairs.any(|pair| !pair[0].state.may_become(pair[1].state));
        found.extend(skips.then_some(SKIPPED_STATE));
    }
    // Ignore a delayed answer if a newer answer has already arrived.
    let present = |answer: &Call<'_>| Answer::read(answer.end).unwrap().present;
    let is_overtaken = |answer: &Call<'_>| {
        answers.iter().any(|other| {
            other.end.index < answer.end.index && present(other).since > present(answer).since
        })
    };
    let in_time: Vec<_> = answers.iter().filter(|a| !is_overtaken(a)).collect();
    let pairs = in_time
        .iter()
        .flat_map(|first| in_time.iter().map(move |last| (first, last)));
    for (first, last) in pairs {
        let state = present(first).state;
        if present(first) != present(last) || state == State::Closed {
            continue;
        }
        // A write that is overdue by the last answer counts, whenever it ends.
        let hangs = writes.iter().any(|write| {
            first.end.index < write.begin.index
                && last.end.index < write.end.index
                && answers.iter().any(|other| {
                    other.begin.index > write.begin.index
                        && ms(other.end, last.begin) > AT_ONCE_NS / MS
                })
        });
        found.extend((state == State::Open && hangs).then_some(HELD_UP));
        let between = writes.iter().filter(|write| {
            first.end.index < write.begin.index && write.end.index < last.begin.index
        });
        for write in between {
            let is_open = state == State::Open;
            let is_held_up = answers.iter().any(|other| {
                other.begin.index > write.begin.index
                    && other.end.index < write.end.index
                    && ms(other.end, write.end) > AT_ONCE_NS / MS
            });
            let is_late = ms(first.end, write.begin) > REST_MS + MARGIN_NS / MS;
            found.extend((is_open && write.end.kind == OpType::Ok).then_some(SERVED));
            found.extend((is_open && is_held_up).then_some(HELD_UP));
            found.extend((is_late && write.end.kind == OpType::Fail).then_some(STUCK));
        }
    }
    found.sort_unstable();
    found.dedup();
    found
}

fn found(recording: &Recording) -> Vec<&'static str> {
    let mut found = anomalies(&recording.check("breaker"));
    found.sort_unstable();
    found.dedup();
    found
}

fn calls() -> impl Strategy<Value = Vec<Drawn>> {
    let call = (0..150_i64, any::<bool>(), 1..20_i64, 1..20_i64);
    prop::collection::vec(call, 1..150)
}

proptest! {
    #[test]
    fn findings_match_the_definition(
        drawn in calls(),
        fault in prop::sample::select(vec![
            Fault::None,
            Fault::StaysOpen,
            Fault::NeverRefuses,
            Fault::SkipsTrial,
        ]),
        away in 500..3000_i64,
        back in 500..3000_i64,
    ) {
        let recording = recorded(&simulate(fault, &drawn, away, back));
        let expected = by_definition(&recording);
        prop_assert_eq!(found(&recording), expected.clone(), "{}", recording);
        prop_assert!(fault != Fault::None || expected.is_empty(), "{:?}", expected);
    }
}

/// Generates calls at a steady rate. Every fourth call queries the breaker's state.
fn steady(fault: Fault) -> Recording {
    let drawn: Vec<Drawn> = (0..400).map(|n| (25, n % 4 > 0, 1, 1)).collect();
    recorded(&simulate(fault, &drawn, 3000, 3000))
}

#[test]
fn each_fault_shows_under_a_steady_load() {
    let report = steady(Fault::None).check("breaker");
    assert_eq!(report.validity, Validity::Valid, "{:?}", report.findings);
    assert!(report.figures["opened"].as_u64() > Some(1));
    assert_eq!(found(&steady(Fault::StaysOpen)), [STUCK]);
    assert_eq!(found(&steady(Fault::SkipsTrial)), [SKIPPED_STATE]);
    let lets_through = found(&steady(Fault::NeverRefuses));
    assert!(lets_through.contains(&HELD_UP), "{lets_through:?}");
}

#[test]
fn a_stuck_breaker_is_reported_with_its_times() {
    let report = steady(Fault::StaysOpen).check("breaker");
    assert_eq!(
        report.findings[0].summary,
        "a write was still rejected while the circuit breaker of n4 was open. The breaker should \
         have let a call through after 1.0 s"
    );
}

#[test]
fn a_breaker_that_never_opened_causes_a_warning() {
    let drawn: Vec<Drawn> = (0..40).map(|n| (25, n % 4 > 0, 1, 1)).collect();
    let report = recorded(&simulate(Fault::None, &drawn, 0, 3000)).check("breaker");
    assert_eq!(report.validity, Validity::Valid);
    assert_eq!(report.warnings.len(), 1);
}

#[test]
fn a_malformed_answer_is_rejected() {
    let mut recording = Recording::default();
    recording.call(0, "breaker", Value::Int(1));
    let refused = recording.try_check("breaker", &crate::check::Params::default());
    assert!(refused.unwrap_err().to_string().contains("half-open"));
}

#[test]
fn a_hung_write_is_judged_while_it_is_pending() {
    let open = serde_json::json!({"rest_ms": REST_MS, "states": [["open", 1]]});
    let open = crate::history::json::value(&open).unwrap();
    let mut recording = Recording::default();
    for (ms, then_write) in [(10, true), (30, false), (900, false)] {
        recording.invoke(0, "breaker", Value::Nil).time = Some(ms * MS);
        recording.ok(0, "breaker", open.clone()).time = Some(ms * MS);
        if then_write {
            recording.invoke(1, "write", 1).time = Some(ms * MS);
        }
    }
    assert_eq!(anomalies(&recording.check("breaker")), [HELD_UP]);
}
