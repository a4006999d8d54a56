//! Labels, flags and wrappers that a client logs beside its calls.

use serde_json::{Value, json};

use super::expect;
use super::impossible::in_turn;

#[test]
fn the_phases_of_a_test_and_the_settings_of_functions_are_no_keys() {
    let calls = |word: fn(usize) -> &'static str| {
        let call = |number: usize| {
            let (f, field) = [("put", "value"), ("get", "result")][number % 2];
            json!({ "op": f, "key": "k", field: number / 2 + 1, "zq": word(number) })
        };
        in_turn(&Vec::from_iter((0..60).map(call)))
    };
    let phase = |number| if number < 31 { "warmup" } else { "steady" };
    expect(&[], &calls(phase), 0, "valid");
    expect(&[], &calls(|number| ["all", "one"][number % 2]), 0, "valid");
    let tenant = |number| ["acme", "globex"][number / 7 % 2];
    expect(&[], &calls(tenant), 2, "key=key,key=zq");
}

#[test]
fn a_flag_is_no_outcome_if_its_transactions_take_effect() {
    // Each transaction reads a list and appends to it. One in three has the flag.
    let history = |flag_aborts: bool, is_misordered: bool| {
        let mut list = Vec::new();
        let call = |number: usize| {
            let (has_flag, mut read) = (number.is_multiple_of(3), list.clone());
            if is_misordered && number == 30 {
                read.reverse();
            }
            list.extend((!has_flag || !flag_aborts).then_some(number));
            json!({ "op": "txn", "value": [["r", 1, read], ["append", 1, number]], "status": "ok", "zq": has_flag })
        };
        in_turn(&Vec::from_iter((1..60).map(call)))
    };
    expect(&[], &history(false, false), 0, "valid");
    expect(&[], &history(false, true), 1, "VIOLATION");
    expect(&[], &history(true, false), 2, "error=zq");
}

#[test]
fn no_option_makes_an_object_the_result_of_a_register() {
    let history = in_turn(&[
        json!({ "op": "put", "key": "a", "value": "x" }),
        json!({ "op": "get", "key": "a", "response": { "kvs": [{ "key": "a", "value": "x" }] } }),
    ]);
    let options =
        "right:\n    --map 'result=response.kvs.0.value'\n    --map 'ignore=response.kvs'\n";
    expect(&[], &history, 254, options);
    expect(
        &["--map", "result=response.kvs.0.value"],
        &history,
        0,
        "valid",
    );
}

#[test]
fn a_step_may_repeat_its_outcome() {
    type Shape = fn(&str, Value) -> Value;
    let shapes: [Shape; 3] = [
        |f, value| json!({ "value": [{ "op": f, "key": 1, "value": value, "found": (f == "r").then_some(true) }] }),
        |f, value| {
            let (value, result) =
                if f == "r" { (Value::Null, value) } else { (value, json!("ok")) };
            json!({ "value": [{ "op": f, "key": 1, "value": value, "result": result }] })
        },
        |f, value| json!({ "op": { "Txn": [{ f: { "key": 1, "value": value } }] } }),
    ];
    for shape in shapes {
        for (read, exit, said) in [([5, 6], 0, "valid"), ([6, 5], 1, "VIOLATION")] {
            let steps = [
                ("append", json!(5)),
                ("append", json!(6)),
                ("r", json!(read)),
            ];
            let history = in_turn(&steps.map(|(f, value)| shape(f, value)));
            expect(
                &[
                    "--model",
                    "list-append",
                    "--consistency",
                    "strict-serializable",
                ],
                &history,
                exit,
                said,
            );
        }
    }
}

#[test]
fn a_call_needs_no_key_if_it_has_shown_nothing() {
    let call = |f: &str, status: &str| {
        let response = (status == "ok").then(|| json!({ "key": "a", "value": "x" }));
        json!({ "op": f, "value": (f == "put").then_some("x"), "status": status, "response": response })
    };
    for (last, exit, said) in [
        (call("get", "timeout"), 0, "valid"),
        (call("put", "timeout"), 254, "a key in every request"),
    ] {
        let history = in_turn(&[call("put", "ok"), call("get", "ok"), last]);
        expect(&[], &history, exit, said);
    }
}
