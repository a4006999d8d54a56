//! An answer that never varies may be wrong, or may be a field that its function does not use.

use faultbench_checkers::check::report::Validity;
use serde_json::{Value, json};

use super::layouts::analysed;
use super::structs::{get, put, with_all_fields};
use super::{events, expect};

/// The calls, of which those of these functions have one more field.
fn with_field(calls: &[Value], functions: &[&str], (name, value): (&str, &Value)) -> String {
    let mut calls = calls.to_vec();
    for call in &mut calls {
        if functions.iter().any(|f| call["op"] == *f) && call.get(name).is_none() {
            call[name] = value.clone();
        }
    }
    with_all_fields(json!({}), &calls)
}

/// The entries of all `--map` options in a text.
fn entries(text: &str) -> String {
    let options = text.split("--map '").skip(1);
    Vec::from_iter(options.filter_map(|rest| rest.split('\'').next())).join(",")
}

/// The history is undecided, and names an option for each verdict.
#[track_caller]
fn assert_is_undecided(history: &str) {
    let verdict = |map: &str| analysed(history, None, map).map(|found| found.report.validity);
    let reason = verdict("").expect_err(history);
    let (_, options) = reason.split_once(". It is ").expect(&reason);
    let (first, second) = options.split_once(", and ").expect(&reason);
    for part in [first, second] {
        let right = if part.starts_with("valid") { Validity::Valid } else { Validity::Invalid };
        assert_eq!(verdict(&entries(part)), Ok(right), "{reason}\n{history}");
    }
}

#[test]
fn no_field_hides_that_a_removal_always_finds_nothing() {
    let calls = [put("a"), get("a"), json!({ "op": "delete" })];
    assert_is_undecided(&with_field(&calls, &["delete"], ("missing", &json!(true))));
    let holders: [&[&str]; 3] = [&["delete"], &["put", "delete"], &["put", "get", "delete"]];
    for functions in holders {
        for name in ["result", "deleted", "changed", "num_removed", "count", "zq"] {
            for value in [json!(false), json!(0)] {
                let history = with_field(&calls, functions, (name, &value));
                let is_own_flag = functions == ["delete"] && ["deleted", "changed"].contains(&name);
                if is_own_flag || name == "result" && value == false {
                    expect(&[], &history, 1, "VIOLATION");
                } else {
                    assert_is_undecided(&history);
                }
            }
        }
        let mut calls = calls.clone();
        calls[1]["found"] = json!(true);
        assert_is_undecided(&with_field(&calls, functions, ("found", &json!(false))));
    }
}

#[test]
fn no_field_hides_that_a_set_always_has_the_new_element() {
    let calls = [
        json!({ "op": "add", "value": 7 }),
        json!({ "op": "contains", "value": 7, "result": true }),
    ];
    for name in ["result", "added", "changed", "zq"] {
        for value in [json!(false), json!(0)] {
            assert_is_undecided(&with_field(&calls, &["add"], (name, &value)));
        }
    }
    assert_is_undecided(&with_field(&calls, &["add"], ("was_there", &json!(true))));
}

#[test]
fn a_field_that_only_writes_have_is_tried_as_their_answer() {
    let calls = [put("a"), get("a"), put("b"), get("b")];
    let flags = ["found", "exists", "existed", "created", "zq"].into_iter();
    let flags = flags.flat_map(|name| [false, true].map(|value| (name, json!(value))));
    let values = ["prev", "old_value", "replaced", "zq"].map(|name| (name, Value::Null));
    for (name, value) in flags.chain(values).chain([("applied", json!(false))]) {
        assert_is_undecided(&with_field(&calls, &["put"], (name, &value)));
    }
}

#[test]
fn a_write_has_no_result_in_a_field_that_serves_reads() {
    let found = |value| json!({ "op": "get", "result": value, "found": true });
    let calls = [put("a"), found("a"), put("b"), found("b")];
    for (blank, option) in [
        (json!({ "result": null }), "f:put=get-and-set"),
        (json!({ "found": false }), "found:false=created"),
    ] {
        let history = with_all_fields(blank, &calls);
        expect(&[], &history, 0, "valid");
        expect(&["--map", option], &history, 1, "VIOLATION");
    }
}

#[test]
fn a_constant_with_another_meaning_changes_no_verdict() {
    let calls = [put("a"), get("a"), put("b"), json!({ "op": "delete" })];
    let everywhere: &[&str] = &["put", "get", "delete"];
    for (functions, name, value) in [
        (everywhere, "retries", json!(0)),
        (everywhere, "latency_ms", json!(0)),
        (everywhere, "ttl", json!(0)),
        (everywhere, "swapped", json!(false)),
        (everywhere, "request", json!({ "sync": false })),
        (everywhere, "zq", json!(null)),
        (everywhere, "zq", json!("")),
        (&["put"], "ttl", json!(null)),
        (&["put"], "error", json!(null)),
        (&["put"], "request", json!({ "lease": null })),
    ] {
        let history = with_field(&calls, functions, (name, &value));
        expect(&[], &history, 0, "valid");
    }
}

#[test]
fn a_removal_that_tells_absence_by_its_status_needs_no_count() {
    let delete = |status| json!({ "op": "delete", "status": status });
    for (second, exit) in [(404, 0), (200, 1)] {
        let calls = [put("a"), get("a"), delete(200), delete(second), delete(404)];
        let history = with_all_fields(json!({ "status": 200, "result": 0 }), &calls);
        expect(&[], &history, exit, "");
    }
}

#[test]
fn the_first_write_may_find_the_initial_value() {
    let history = with_all_fields(json!({ "status": 200 }), &[put("b"), get("b")]);
    let created = ["--map", "status:201=created"];
    expect(&created, &history, 1, "VIOLATION");
    expect(
        &[&created[..], &["--init", "a"]].concat(),
        &history,
        0,
        "valid",
    );
}

#[test]
fn a_flag_that_is_always_true_may_only_acknowledge() {
    for field in ["result", "deleted"] {
        let history = |count: usize| {
            let deletes = vec![json!({ "op": "delete", field: true }); count];
            with_all_fields(json!({}), &[vec![put("a"), get("a")], deletes].concat())
        };
        expect(&[], &history(2), 1, "VIOLATION");
        expect(&[], &history(5), 2, "valid with --map 'void=delete'");
        assert_is_undecided(&history(5));
    }
    let delete = (1, "delete", r#"["x",null]"#, r#"["x",true]"#);
    let put = (0, "put", r#"["x",1]"#, r#"["x",1]"#);
    let history = events(&[[put].as_slice(), &[delete; 5]].concat());
    expect(&[], &history, 2, "valid with --map 'void=delete'");
    assert_is_undecided(&history);
}

#[test]
fn the_acknowledgments_of_all_updates_count_together() {
    let update = |f, value| json!({ "op": f, "value": value, "result": true });
    let mut calls = vec![update("add", 7); 4];
    calls.extend([update("remove", 9), json!({ "op": "read", "result": [7] })]);
    assert_is_undecided(&with_all_fields(json!({}), &calls));
}

#[test]
fn a_result_that_is_always_false_may_serve_another_function() {
    let call = |f, result| json!({ "op": f, "value": 7, "result": result });
    let (add, contains) = (call("add", false), call("contains", true));
    let lock = |f, result| json!({ "op": f, "result": result });
    let (acquire, release) = (lock("acquire", true), lock("release", false));
    for calls in [vec![add, contains], vec![acquire.clone(), release, acquire]] {
        let history = with_all_fields(json!({}), &calls);
        expect(&[], &history, 2, "valid with --map 'void=");
        assert_is_undecided(&history);
    }
}

#[test]
fn a_flag_that_varies_is_judged_beside_void_results() {
    let add = |applied| json!({ "op": "add", "value": 1, "applied": applied, "result": 9 });
    let calls = [add(true), add(false), json!({ "op": "get", "result": 1 })];
    expect(
        &["--map", "void=add"],
        &with_all_fields(json!({}), &calls),
        0,
        "valid",
    );
}

#[test]
fn a_previous_value_that_is_always_empty_is_tried() {
    let calls = [put("a"), get("a"), put("b"), json!({ "op": "delete" })];
    assert_is_undecided(&with_field(
        &calls,
        &["delete"],
        ("old_value", &Value::Null),
    ));
    let reply = json!({ "prev": "" });
    assert_is_undecided(&with_field(
        &calls,
        &["put", "get", "delete"],
        ("reply", &reply),
    ));

    let history = |previous: &str| {
        let second = format!(r#"2,"prev":{previous}"#);
        let write = (0, "write", "1", r#"1,"prev":null"#);
        events(&[write, (0, "write", "2", &second), (1, "read", "null", "2")])
    };
    let unused = |value| (0, "write", value, value);
    let calls = [
        unused(r#"1,"old":null"#),
        unused(r#"2,"old":null"#),
        (1, "read", "null", "2"),
    ];
    expect(&[], &events(&calls), 0, "valid");
    let judged = ["--map", "result=prev,f:write=get-and-set"];
    expect(&judged, &history("1"), 0, "valid");
    for wrong in ["null", "3"] {
        assert_is_undecided(&history(wrong));
    }
}

#[test]
fn a_set_without_lookups_may_always_have_the_new_element() {
    let calls = [
        json!({ "op": "add", "value": 7 }),
        json!({ "op": "read", "result": [7] }),
    ];
    assert_is_undecided(&with_all_fields(json!({ "added": false }), &calls));
}

#[test]
fn a_flag_that_is_always_false_is_tried_inside_a_result_too() {
    let calls = [
        json!({ "op": "add", "value": 7, "result": { "Ok": { "added": false } } }),
        json!({ "op": "read", "result": { "Ok": [7] } }),
    ];
    assert_is_undecided(&with_all_fields(json!({}), &calls));
}
