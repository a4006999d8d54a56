//! Records that have the fields of all functions, and answers in unusual places.

use serde_json::{Value, json};

use super::impossible::in_turn;
use super::{events, expect};

/// Calls on one key. Each has the fields of `blank` that it does not set itself.
pub fn with_all_fields(blank: Value, calls: &[Value]) -> String {
    let filled = |call: &Value| {
        let mut all = blank.as_object().unwrap().clone();
        all.extend(call.as_object().unwrap().clone());
        all.insert("key".to_owned(), json!("x"));
        Value::Object(all)
    };
    in_turn(&Vec::from_iter(calls.iter().map(filled)))
}

pub fn put(value: &str) -> Value {
    json!({ "op": "put", "value": value })
}

pub fn get(result: &str) -> Value {
    json!({ "op": "get", "result": result })
}

#[test]
fn each_function_is_answered_by_the_flag_that_it_sets() {
    let history = |old: &str, flag: &str| {
        let cas = json!({ "op": "cas", "old": old, "new": "b", flag: true });
        let delete = json!({ "op": "delete", "deleted": true });
        let blank = json!({ "deleted": false, flag: false });
        with_all_fields(blank, &[put("a"), cas, get("b"), delete])
    };
    // The fields of a record are in alphabetical order.
    for flag in ["applied", "swapped"] {
        expect(&[], &history("a", flag), 0, "valid");
        expect(&[], &history("z", flag), 1, "VIOLATION");
    }
}

#[test]
fn a_flag_that_only_other_functions_set_may_be_unused() {
    let cas = json!({ "op": "cas", "old": "a", "new": "b" });
    let history = |flag: &str| {
        let delete = json!({ "op": "delete", flag: true });
        with_all_fields(
            json!({ flag: false }),
            &[put("a"), cas.clone(), get("b"), delete],
        )
    };
    expect(&[], &history("deleted"), 0, "valid");
    expect(&[], &history("found"), 0, "valid");
    expect(&[], &history("changed"), 2, "valid with --map 'void=cas'");
}

#[test]
fn a_delete_that_always_answers_false_is_judged() {
    let found = json!({ "op": "get", "result": "a", "found": true });
    let calls = [put("a"), found, json!({ "op": "delete" })];
    for blank in [
        json!({ "found": false }),
        json!({ "found": false, "deleted": false }),
        json!({ "found": false, "deleted_count": 0 }),
    ] {
        let history = with_all_fields(blank, &calls);
        expect(&[], &history, 2, "violation with --map 'flag=delete'");
        expect(&["--map", "void=delete"], &history, 0, "valid");
    }
}

#[test]
fn a_cas_that_always_answers_0_may_always_have_been_refused() {
    let cas = json!({ "op": "cas", "old": "z", "new": "b", "result": 0 });
    let history = with_all_fields(json!({ "status": "ok" }), &[put("a"), cas, get("a")]);
    expect(&[], &history, 2, "valid with --map 'flag=cas'");
}

#[test]
fn an_unused_result_does_not_say_that_a_failed_cas_met_another_value() {
    let cas = json!({ "op": "cas", "old": "a", "new": "b", "status": "rejected" });
    let blank = json!({ "status": "ok", "result": 0 });
    let history = with_all_fields(blank, &[put("a"), cas, get("a")]);
    expect(&[], &history, 0, "valid");
}

#[test]
fn a_writer_that_leaves_out_results_may_leave_out_the_flag_of_a_cas() {
    let cas = json!({ "op": "cas", "old": "z", "new": "b" });
    let calls = [json!({ "op": "get" }), put("a"), cas, get("a")];
    let history = with_all_fields(json!({ "status": "ok" }), &calls);
    expect(&[], &history, 2, "valid with --map 'cas:=no'");
}

#[test]
fn a_flag_that_is_false_in_all_successful_writes_is_no_status() {
    let calls = [
        put("a"),
        get("a"),
        json!({ "op": "delete", "success": true }),
    ];
    let history = with_all_fields(json!({ "outcome": "ok", "success": false }), &calls);
    expect(&[], &history, 254, "applied=success");
    expect(&["--map", "applied=success"], &history, 0, "valid");
}

#[test]
fn a_flag_that_is_false_beside_the_results_of_reads_is_no_status() {
    let add = json!({ "op": "add", "success": true });
    let contains = json!({ "op": "contains", "result": true });
    let blank = json!({ "success": false, "result": false });
    let history = with_all_fields(blank, &[add, contains]);
    expect(&[], &history, 254, "applied=success");
    expect(&["--map", "applied=success"], &history, 0, "valid");
}

#[test]
fn a_result_under_an_unknown_name_is_not_replaced_by_an_unused_argument() {
    for (answer, option) in [
        (json!({ "got": "a" }), "result=got"),
        (json!({ "response": { "got": "a" } }), "result=response.got"),
    ] {
        let blank = answer.to_string().replace(r#""a""#, r#""""#);
        let mut read = answer;
        (read["op"], read["value"]) = (json!("get"), json!(""));
        let history = with_all_fields(serde_json::from_str(&blank).unwrap(), &[put("a"), read]);
        expect(&[], &history, 254, option);
        expect(&["--map", option], &history, 0, "valid");
    }
}

#[test]
fn a_counter_that_is_always_0_may_have_its_total_in_another_field() {
    let calls = [
        json!({ "op": "add", "delta": 2, "got": 0 }),
        json!({ "op": "get", "delta": 0, "got": 2 }),
    ];
    let history = with_all_fields(json!({}), &calls);
    expect(&[], &history, 2, "valid with --map 'result=got'");
}

#[test]
fn an_update_may_leave_the_result_of_a_lookup_at_false() {
    let calls = [
        json!({ "op": "add" }),
        json!({ "op": "contains", "result": true }),
    ];
    let history = with_all_fields(json!({ "ok": true, "result": false }), &calls);
    expect(&[], &history, 2, "valid with --map 'void=add'");
}

#[test]
fn a_flag_may_be_left_out_beside_one_that_every_call_has() {
    let swapped = json!({ "op": "cas", "old": "a", "new": "b", "succeeded": true });
    let refused = json!({ "op": "cas", "old": "a", "new": "c" });
    let calls = [put("a"), swapped, refused, get("b")];
    expect(
        &[],
        &with_all_fields(json!({ "ok": true }), &calls),
        0,
        "valid",
    );
}

#[test]
fn the_error_of_a_delete_may_say_that_it_has_found_nothing() {
    let missed = json!({ "op": "delete", "error": "KeyError" });
    let history = with_all_fields(json!({}), &[put("a"), missed, get("a")]);
    expect(
        &[],
        &history,
        2,
        "violation with --map 'error:KeyError=absent'",
    );
}

#[test]
fn a_previous_entry_is_no_part_of_the_key() {
    let delete = json!({ "op": "delete", "prev_kv": { "key": "x", "value": "a" } });
    let read = json!({ "op": "get", "result": null });
    expect(
        &[],
        &with_all_fields(json!({}), &[put("a"), delete, read]),
        0,
        "valid",
    );
}

#[test]
fn a_write_may_say_that_it_has_created_its_key() {
    for (field, [new, old], option) in [
        ("status", [json!(201), json!(200)], "status:201=created"),
        ("fresh", [json!(true), json!(false)], "fresh:true=created"),
    ] {
        let history = |answers: [&Value; 3]| {
            let write = |answer: &Value| json!({ "op": "put", "value": "a", field: answer });
            with_all_fields(
                json!({}),
                &[answers.map(write).to_vec(), vec![get("a")]].concat(),
            )
        };
        let statuses = format!("status={field},{field}:=ok,{field}:*=ok,{option}");
        let mapped = ["--map", &statuses];
        expect(&mapped, &history([&new, &old, &old]), 0, "valid");
        expect(&mapped, &history([&new, &old, &new]), 1, "VIOLATION");
        let open = ["--map", "status:=ok"];
        expect(&open, &history([&new, &old, &new]), 2, option);
    }
}

#[test]
fn a_line_of_source_and_the_role_of_a_node_change_no_verdict() {
    for (field, values) in [
        ("caller", ["kv/client.go:41", "kv/client.go:57"]),
        ("role", ["leader", "follower"]),
    ] {
        for (read, exit) in [("b", 0), ("a", 1)] {
            let mut calls = [put("a"), get("a"), put("b"), get("b"), get(read)];
            for (number, call) in calls.iter_mut().enumerate() {
                call[field] = json!(values[number / 3]);
            }
            let history = with_all_fields(json!({}), &calls);
            expect(&["--consistency", "sequential"], &history, exit, "");
        }
    }
}

#[test]
fn the_only_item_of_a_list_of_arguments_is_the_argument() {
    let history = |update: &str, argument: Value, result: Value| {
        let update = json!({ "op": update, "args": [argument] });
        let read = json!({ "op": "read", "args": [], "result": result });
        with_all_fields(json!({}), &[update, read])
    };
    for (update, argument, right, wrong) in [
        ("write", json!(4), json!(4), json!(5)),
        ("write", json!(4), json!([4]), json!([5])),
        ("write", json!([4, 5]), json!([4, 5]), json!([5, 4])),
        ("add", json!(4), json!([4]), json!([5])),
        ("incr", json!(4), json!(4), json!(5)),
    ] {
        expect(&[], &history(update, argument.clone(), right), 0, "valid");
        expect(&[], &history(update, argument, wrong), 1, "VIOLATION");
    }
}

#[test]
fn a_completion_may_repeat_an_empty_list_of_arguments() {
    let event =
        |kind| json!({ "process": 0, "type": kind, "f": "read", "args": [], "result": null });
    let history = format!("{}\n{}\n", event("invoke"), event("ok"));
    expect(&["--preview"], &history, 0, "nil");
}

#[test]
fn a_cas_may_answer_a_count_that_equals_its_new_value() {
    for (old, new) in [(2, 1), (2, 0), (2, 3), (4, 0), (4, 1)] {
        let swapped = i64::from(old == 2);
        let calls = [
            (0, "write", "2", "2"),
            (0, "cas", "[5,6]", "0"),
            (0, "cas", &format!("[{old},{new}]"), &swapped.to_string()),
        ];
        expect(&[], &events(&calls), 2, "valid with --map 'flag=cas'");
    }
}
