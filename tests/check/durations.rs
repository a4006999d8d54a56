//! Calls with one moment and a duration.

use proptest::prelude::*;
use serde_json::{Value, json};

use super::{check, expect};

fn date(microseconds: u64) -> String {
    let (seconds, fraction) = (microseconds / 1_000_000, microseconds % 1_000_000);
    format!("2024-05-01T10:00:{seconds:02}.{fraction:06}Z")
}

/// Two writes and a read of this value, ten milliseconds apart.
fn three_calls(read: &str, times: impl Fn(u64) -> [Value; 2]) -> String {
    let calls = [("put", "a"), ("put", "b"), ("get", read)];
    let line = |(number, (f, value)): (u64, (&str, &str))| {
        let [start, duration] = times(10_000 * number);
        let call =
            json!({ "client": number, "op": f, "value": value, "start": start, "took": duration });
        format!("{call}\n")
    };
    (0..).zip(calls).map(line).collect()
}

#[test]
fn a_unit_in_which_all_calls_overlap_is_refused() {
    let history = three_calls("a", |start| [json!(date(start)), json!(2_164_000)]);
    expect(&["--map", "duration=took"], &history, 254, "unit=ns");
    expect(
        &["--map", "duration=took,unit=ns"],
        &history,
        1,
        "Stale read",
    );
    let in_seconds = three_calls("a", |start| [json!(date(start)), json!(0.002)]);
    expect(&["--map", "duration=took"], &in_seconds, 1, "Stale read");
    let since_1970 = |start| {
        [
            json!(1_714_557_600.0 + start as f64 / 1e6),
            json!(2_164_000),
        ]
    };
    expect(
        &["--map", "duration=took"],
        &three_calls("a", since_1970),
        254,
        "duration_ns",
    );
}

#[test]
fn a_violation_does_not_rest_on_a_unit_that_may_be_too_short() {
    let history = three_calls("a", |start| [json!(1000 * start + 1), json!(12)]);
    let history = history.replace("start", "start_ns");
    expect(
        &["--map", "duration=took"],
        &history,
        2,
        "valid with --map 'unit=ms'",
    );
}

/// The calls of three clients to a correct register. Each has its pause, and the times before and
/// after its effect, in microseconds. `tick` is the precision of the moments.
fn rounded_down(calls: &[[u64; 3]], moment: &str, tick: u64) -> String {
    let (mut clocks, mut timed) = ([0; 3], Vec::new());
    for (number, [pause, before, after]) in calls.iter().enumerate() {
        let start = clocks[number % 3] + pause;
        clocks[number % 3] = start + before + after;
        timed.push((start + before, number, start, before + after));
    }
    timed.sort_unstable();
    let (mut value, mut lines) = (Value::Null, Vec::new());
    for (_, number, start, length) in timed {
        let f = if number % 2 == 0 { "put" } else { "get" };
        value = if f == "put" { json!(number + 1) } else { value };
        let time = if moment == "start" { start } else { start + length };
        lines.push(json!({
            "client": number % 3, "op": f, "value": value,
            moment: date(time / tick * tick), "duration_ms": length / 1000,
        }));
    }
    lines.iter().map(|line| format!("{line}\n")).collect()
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 24,
        rng_seed: proptest::test_runner::RngSeed::Fixed(1),
        ..ProptestConfig::default()
    })]

    #[test]
    fn times_that_were_rounded_down_never_give_a_violation(
        calls in prop::collection::vec([1..900_u64, 1..900_u64, 1..900_u64], 40),
        moment in prop::sample::select(&["start", "end"][..]),
        tick in prop::sample::select(&[1, 1000, 1_000_000][..]),
    ) {
        let history = rounded_down(&calls, moment, tick);
        let (exit, said) = check(&["--map", "duration=duration_ms", "-"], &history);
        prop_assert!(exit == 0 || exit == 2, "{}", said);
        expect(&["--map", "duration=duration_ms,duration:=rounded"], &history, 0, "valid");
    }
}

#[test]
fn a_rounded_call_still_precedes_the_next_of_its_client() {
    let history = three_calls("a", |start| [json!(date(start / 50)), json!(0)]);
    let in_turn = history.replace(r#""client":1"#, r#""client":0"#);
    let in_turn = in_turn.replace(r#""client":2"#, r#""client":0"#);
    let map = ["--map", "duration=took,unit=ms"];
    expect(&map, &history, 2, "valid with --map 'duration:=rounded'");
    expect(&map, &in_turn, 1, "VIOLATION");
}

#[test]
fn a_result_is_no_end_if_it_lies_before_every_start() {
    let history = r#"{"op":"put","value":7,"start_ms":100,"duration_ms":2}
                     {"op":"get","ret":7,"start_ms":110,"duration_ms":2}"#;
    expect(&[], history, 254, "duration=duration_ms");
}
