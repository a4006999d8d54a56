//! Compares verdicts on one register and a coarse clock with a search of all orders.

use faultbench::verdict::analysis::{Examples, Request, analyse_source};
use faultbench_checkers::check::report::Validity;
use faultbench_checkers::consistency::Model;
use rand::{RngExt, SeedableRng};
use serde_json::json;

use super::history::Random;
use super::{request, seeds, source};

#[derive(Debug, Clone, Copy)]
struct Call {
    client: usize,
    /// Each value is written once.
    written: Option<usize>,
    /// What a read returned, or what a write replaced.
    found: Option<usize>,
    has_timed_out: bool,
    start: usize,
    end: usize,
}

/// Calls in the order in which they took effect, but for a few stale answers.
fn draw(seed: u64) -> Vec<Call> {
    let mut random = Random::seed_from_u64(seed);
    let per_tick = random.random_range(3..12);
    let mut values = vec![None];
    let calls = (0..8).map(|n| {
        let writes = n == 0 || n < 7 && random.random_bool(0.4);
        let oldest = if random.random_bool(0.3) { 0 } else { values.len() - 1 };
        let found = values[random.random_range(oldest..values.len())];
        let written = writes.then_some(n + 2);
        values.extend(writes.then_some(written));
        Call {
            client: random.random_range(0..3),
            written,
            found,
            has_timed_out: (1..7).contains(&n) && random.random_bool(0.15),
            start: 2 * n / per_tick,
            end: (2 * n + 1) / per_tick,
        }
    });
    calls.collect()
}

#[derive(Clone, Copy, PartialEq)]
enum Form {
    Plain,
    /// Writes answer the previous value.
    Answering,
    Transactions,
}

fn has_order(calls: &[Call], value: Option<usize>, form: Form) -> bool {
    let may_be_next = |(at, call): (usize, &Call)| {
        let precedes = |(other, it): (usize, &Call)| {
            !it.has_timed_out && (it.end < call.start || it.client == call.client && other < at)
        };
        let answers = !call.has_timed_out && (call.written.is_none() || form == Form::Answering);
        let rest = [&calls[..at], &calls[at + 1..]].concat();
        !calls.iter().enumerate().any(precedes)
            && (!answers || call.found == value)
            && has_order(&rest, call.written.or(value), form)
    };
    calls.iter().all(|call| call.has_timed_out) || calls.iter().enumerate().any(may_be_next)
}

fn written(calls: &[Call], form: Form) -> String {
    let line = |call: &Call| {
        let f = if call.written.is_some() { "write" } else { "read" };
        let found = call.found.filter(|_| !call.has_timed_out);
        let value = call.written.or(found);
        let mut record = match form {
            Form::Plain => json!({"op": f, "value": value}),
            Form::Answering => json!({"op": f, "input": call.written, "output": found}),
            Form::Transactions => json!({"steps": [{"op": f, "key": "x", "value": value}]}),
        };
        record["client"] = json!(call.client);
        record["status"] = json!(if call.has_timed_out { "timeout" } else { "ok" });
        record["start"] = json!(call.start);
        record["end"] = json!(call.end);
        format!("{record}\n")
    };
    calls.iter().map(line).collect()
}

/// Asserts that the verdict is a violation if no order exists, and otherwise not.
fn agrees(form: Form, mut request: Request, is_valid: impl Fn(&[Call]) -> bool) {
    request.budget.examples = Examples::Kept;
    let mut counts = [0; 2];
    for seed in seeds(2) {
        let calls = draw(seed);
        let text = written(&calls, form);
        let report = analyse_source(&source("drawn", &text), &request)
            .unwrap()
            .report;
        let right = if is_valid(&calls) { Validity::Valid } else { Validity::Invalid };
        let is_untested = report
            .unknown
            .is_some_and(|why| why.ends_with("nothing was tested"));
        let found = if is_untested { Validity::Valid } else { report.validity };
        assert_eq!(found, right, "seed {seed}\n{text}");
        counts[usize::from(right == Validity::Valid)] += 1;
    }
    assert!(counts.iter().all(|count| *count > 0), "{counts:?}");
}

#[test]
fn real_time_and_each_clients_order_both_count() {
    for form in [Form::Plain, Form::Answering, Form::Transactions] {
        let map = if form == Form::Answering { "f:write=get-and-set" } else { "" };
        agrees(form, request(None, map).unwrap(), |calls| {
            has_order(calls, None, form)
        });
    }
}

#[test]
fn sequential_consistency_needs_only_each_clients_order() {
    let mut request = request(None, "").unwrap();
    request.params.consistency = vec![Model::Sequential];
    agrees(Form::Plain, request, |calls| {
        let timeless = calls.iter().map(|call| Call { start: 0, ..*call });
        has_order(&Vec::from_iter(timeless), None, Form::Plain)
    });
}

#[test]
fn an_unknown_start_accepts_what_some_start_accepts() {
    let mut request = request(None, "").unwrap();
    request.is_init_unknown = true;
    agrees(Form::Plain, request, |calls| {
        calls
            .iter()
            .any(|call| has_order(calls, call.found, Form::Plain))
    });
}
