//! Labels, flags and wrappers that a client logs beside its calls.

use serde_json::{Value, json};

use super::impossible::in_turn;
use super::{events, expect};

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
fn a_flag_excuses_no_violation_if_its_transactions_take_effect() {
    let history = with_aborts(&[false, true].map(|flag| json!({ "zq": flag })), true);
    let misordered = history.replacen("[1,2,3,4,5]", "[1,2,3,5,4]", 1);
    expect(&[], &misordered, 1, "Diverging reads");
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

/// Each transaction reads a list and appends to it. One in three is aborted, and gets `marks[1]`.
fn with_aborts(marks: &[Value; 2], aborts_show: bool) -> String {
    let mut list = Vec::new();
    let call = |number: usize| {
        let is_aborted = number.is_multiple_of(3);
        let mut call = marks[usize::from(is_aborted)].clone();
        call["ops"] = json!([["r", 1, list], ["append", 1, number]]);
        list.extend((!is_aborted || aborts_show).then_some(number));
        call
    };
    in_turn(&Vec::from_iter((1..60).map(call)))
}

#[test]
fn an_abort_in_any_spelling_decides_no_verdict() {
    let exception = json!({ "class": "Serialization", "text": "could not serialize access" });
    for marks in [
        [json!({ "zq": false }), json!({ "zq": true })],
        [json!({ "zq": 1 }), json!({ "zq": 0 })],
        [json!({ "zq": "commit" }), json!({ "zq": "rollback" })],
        [json!({ "zq": "00000" }), json!({ "zq": "40P01" })],
        [
            json!({ "commit_ts": 881_393 }),
            json!({ "commit_ts": null }),
        ],
        [json!({}), json!({ "zq": exception })],
    ] {
        expect(&[], &with_aborts(&marks, false), 2, "valid with");
        expect(&[], &with_aborts(&marks, true), 2, "violation with");
    }
}

#[test]
fn a_latency_of_0_is_no_abort() {
    let marks = [3, 0].map(|latency| json!({ "commit_latency_ms": latency }));
    expect(&[], &with_aborts(&marks, true), 0, "valid");
}

#[test]
fn a_tenant_a_prefix_or_a_flag_may_be_a_part_of_the_key() {
    // Two objects get a write each, and are then read in a changing order.
    let history = |name: &str, parts: &[Value; 2], leaks: bool| {
        let call = |number: usize| {
            let part = (number + number / 4) % 2;
            let last = number / 4 * 4 + 1;
            let (f, field, value) = match number % 4 {
                0 | 1 => ("put", "value", number),
                _ => ("get", "result", if leaks { last } else { number - 2 }),
            };
            json!({ "op": f, "key": "a", field: value + 1, name: parts[part] })
        };
        in_turn(&Vec::from_iter((0..40).map(call)))
    };
    for (name, parts) in [
        ("tenant", ["t1", "t2"]),
        ("db_name", ["db1", "db2"]),
        ("index", ["users", "orders"]),
        ("zq", ["/cfg/a", "/cfg/b"]),
    ] {
        let (parts, option) = (parts.map(Value::from), format!("key=key,key={name}"));
        for leaks in [false, true] {
            expect(&[], &history(name, &parts, leaks), 2, &option);
        }
    }
    let flags = [false, true].map(Value::from);
    for name in ["zq", "is_meta"] {
        let option = format!("key=key,key={name}");
        for leaks in [false, true] {
            let whole = history(name, &flags, leaks);
            expect(&[], &whole, 2, &option);
            let short = String::from_iter(whole.split_inclusive('\n').take(4));
            expect(&[], &short, 2, &option);
        }
    }
}

#[test]
fn a_part_of_the_key_may_be_left_out_if_it_is_the_default() {
    // Two objects get a write each, and are then read in a changing order.
    let history = |name: &str, parts: &[Value; 2], leaks: bool| {
        let call = |number: usize| {
            let (part, last) = (&parts[(number + number / 4) % 2], number / 4 * 4 + 1);
            let (f, value) = match number % 4 {
                0 | 1 => ("write", number),
                _ => ("read", if leaks { last } else { number - 2 }),
            };
            let part = if part.is_null() { String::new() } else { format!(r#","{name}":{part}"#) };
            let [asked, answered] = [(f == "write").then_some(value), Some(value)]
                .map(|value| format!(r#"{},"key":"a"{part}"#, json!(value)));
            (number as i64 / 3 % 2, f, asked, answered)
        };
        let calls = Vec::from_iter((0..40).map(call));
        let calls = calls
            .iter()
            .map(|(client, f, asked, answered)| (*client, *f, &**asked, &**answered));
        events(&Vec::from_iter(calls))
    };
    for (name, parts) in [
        ("is_meta", [Value::Null, json!(true)]),
        ("is_meta", [json!(0), json!(1)]),
        ("zq", [Value::Null, json!("acme")]),
        ("zq", [json!(""), json!("acme")]),
    ] {
        for leaks in [false, true] {
            let option = format!("key=key,key={name}");
            expect(&[], &history(name, &parts, leaks), 2, &option);
        }
    }
}

#[test]
fn a_flag_about_the_circumstances_of_a_call_is_no_key() {
    type Flag = fn(usize) -> Option<bool>;
    let flags: [(&str, Flag); 6] = [
        ("redirected", |number| Some(number % 3 == 0)),
        ("is_leader", |number| Some(number % 3 == 0)),
        ("cached", |number| Some(number % 3 == 0)),
        // These are for reads only, and for a phase.
        ("zq", |number| Some(number % 6 == 1)),
        ("zq", |number| (number % 2 == 1).then_some(number % 3 == 0)),
        ("zq", |number| Some(number < 31)),
    ];
    for (name, flag) in flags {
        let call = |number: usize| {
            let (f, field) = [("put", "value"), ("get", "result")][number % 2];
            json!({ "op": f, "key": "k", field: number / 2 + 1, name: flag(number) })
        };
        expect(
            &[],
            &in_turn(&Vec::from_iter((0..60).map(call))),
            0,
            "valid",
        );
    }
}

#[test]
fn a_call_may_have_only_its_end_and_its_duration() {
    let history = "op,client,value,ts_ms,elapsed_ms\nput,0,1,10,5\nput,0,2,30,15\nget,1,1,40,20\n";
    let map = "end=ts_ms,duration=elapsed_ms";
    expect(&["--format", "csv"], history, 254, map);
    expect(&["--format", "csv", "--map", map], history, 0, "valid");
    let named = history.replace("ts_ms", "end_ms");
    expect(
        &["--format", "csv"],
        &named,
        254,
        "end=end_ms,duration=elapsed_ms",
    );
    expect(
        &["--format", "csv", "--map", "duration=elapsed_ms"],
        &named,
        0,
        "valid",
    );
    let later = history.replace("40,20", "40,5");
    expect(&["--format", "csv", "--map", map], &later, 1, "Stale read");
}

/// A write of `a`, and then these calls on the same key.
fn after_write(write: Value, calls: &[Value]) -> String {
    let mut all = [&[write], calls].concat();
    (all[0]["op"], all[0]["value"]) = (json!("put"), json!("a"));
    all.iter_mut().for_each(|call| call["key"] = json!("x"));
    in_turn(&all)
}

#[test]
fn a_read_of_another_tenant_than_the_default_decides_no_verdict() {
    let own = json!({ "op": "get", "result": "a" });
    for result in [Value::Null, json!("a")] {
        let other = json!({ "op": "get", "result": result, "tenant_id": 1 });
        let history = after_write(json!({}), &[own.clone(), other, own.clone(), own.clone()]);
        expect(&[], &history, 2, "key=key,key=tenant_id");
    }
    let other = json!({ "op": "get", "result": "a", "zq": "email" });
    expect(
        &[],
        &after_write(json!({}), &[own, other]),
        254,
        "key=key,key=zq",
    );
}

#[test]
fn the_count_of_a_delete_is_judged_if_it_is_never_1() {
    let delete = |count: u8| json!({ "op": "delete", "result": count });
    let option = "violation with --map 'flag=delete'";
    for deletes in [[delete(0), delete(0)], [delete(2), delete(0)]] {
        expect(&[], &after_write(json!({}), &deletes), 2, option);
    }
    let history = after_write(json!({ "result": 0 }), &[delete(0)]);
    expect(&[], &history, 2, option);
}

#[test]
fn a_lifetime_that_can_run_out_is_refused() {
    let history = |ttl_ms: u32| {
        after_write(
            json!({ "ttl_ms": ttl_ms }),
            &[json!({ "op": "get", "result": null })],
        )
    };
    let in_ms = ["--map", "unit=ms"];
    expect(&in_ms, &history(4), 254, "a lifetime in `ttl_ms`");
    expect(&["--map", "ignore=ttl_ms"], &history(4), 1, "VIOLATION");
    for ttl_ms in [0, 60_000] {
        expect(&in_ms, &history(ttl_ms), 1, "VIOLATION");
    }
    let calls = [
        (0, "write", r#"1,"ttl_ms":1"#, "1"),
        (0, "read", "null", "null"),
    ];
    expect(&[], &events(&calls), 254, "a lifetime in `ttl_ms`");
}

#[test]
fn a_flag_may_say_that_a_read_has_found_nothing() {
    let (found, delete) = (
        json!({ "op": "get", "result": "a" }),
        json!({ "op": "delete" }),
    );
    for (read, exit, said) in [
        (json!({ "op": "get", "not_found": true }), 0, "valid"),
        (
            json!({ "op": "get", "result": "a", "deleted": true }),
            2,
            "deleted:true=absent",
        ),
    ] {
        let history = after_write(json!({}), &[found.clone(), delete.clone(), read]);
        expect(&[], &history, exit, said);
    }
}
