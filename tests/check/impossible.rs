//! A result that the model cannot give is a violation, unless it may be an error.

use serde_json::{Value, json};

use super::{events, expect};

/// A function with its argument, and its result.
type Call<'a> = (&'a str, &'a str, &'a str);

/// An update and the read that sees it, for several models.
const PAIRS: [[Call; 2]; 4] = [
    [("incr", "1", "1"), ("read", "null", "1")],
    [("add", "1", "1"), ("read", "null", "[1]")],
    [("write", "1", "1"), ("read", "null", "1")],
    [("enqueue", "1", "1"), ("dequeue", "null", "1")],
];

/// The histories in which another read, before or after the right one, has this result.
fn histories([update, read]: [Call; 2], result: &str) -> [String; 2] {
    let wrong = (read.0, read.1, result);
    [[update, wrong, read], [update, read, wrong]]
        .map(|calls| events(&calls.map(|(f, argument, result)| (0, f, argument, result))))
}

#[test]
fn a_number_that_no_state_explains_is_a_violation_wherever_it_comes() {
    let append = r#"[["append",1,1]]"#;
    let lists = [
        ("txn", append, append),
        ("txn", r#"[["r",1,null]]"#, r#"[["r",1,[1]]]"#),
    ];
    let results = ["1.5", "true", "1180591620717411303424", "[7,8,9]"];
    let cases = results.map(|result| (PAIRS[0], result));
    for (pair, result) in cases.into_iter().chain([(lists, r#"[["r",1,5]]"#)]) {
        for history in histories(pair, result) {
            expect(&[], &history, 1, "can never return");
        }
    }
}

#[test]
fn words_in_place_of_numbers_accuse_no_store_until_the_user_says_so() {
    for pair in PAIRS {
        for word in ["NOTLEADER", "ETIMEDOUT", "MOVED 3999 n2", "503 try again"] {
            for history in histories(pair, &format!("{word:?}")) {
                let [error, value] = ["info", "value"].map(|to| format!("result:{word}={to}"));
                expect(
                    &[],
                    &history,
                    2,
                    &format!("valid with --map 'result:{word}="),
                );
                expect(&["--map", &error], &history, 0, "valid");
                expect(&["--map", &value], &history, 1, "VIOLATION");
            }
        }
    }
}

#[test]
fn a_list_or_an_object_may_be_an_error_too() {
    for (result, entry) in [
        (r#"["error","moved",2]"#, r#"result:["error" "moved" 2]"#),
        (r#"{"leader":2}"#, r#"result:{"leader" 2}"#),
    ] {
        for history in histories(PAIRS[0], result) {
            expect(
                &[],
                &history,
                2,
                &format!("valid with --map '{entry}=info'"),
            );
            expect(
                &["--map", &format!("{entry}=value")],
                &history,
                1,
                "can never return",
            );
        }
    }
}

#[test]
fn an_error_in_place_of_a_number_hides_no_other_violation() {
    let reads =
        [r#""NOTLEADER""#, "1", r#""MOVED n2""#, "0"].map(|result| (0, "read", "null", result));
    let history = events(&[&[(0, "incr", "1", "1")], &reads[..]].concat());
    expect(&[], &history, 1, "VIOLATION");
}

#[test]
fn a_model_that_fits_few_results_accuses_no_store() {
    let reads = ["[1]", "[1]", "1"].map(|result| (0, "read", "null", result));
    let history = events(&[&[(0, "add", "1", "1")], &reads[..]].concat());
    expect(
        &["--model", "counter"],
        &history,
        254,
        "expected a whole number",
    );
}

#[test]
fn a_response_for_another_key_is_a_violation() {
    let history = |keys: [&str; 3]| {
        let call = |(at, key): (usize, &str)| {
            let call: Value = json!({
                "client": 0, "op": "get", "key": "a", "response": {"key": key, "value": 1},
                "start": 2 * at + 2, "end": 2 * at + 3,
            });
            format!("{call}\n")
        };
        let put = r#"{"client":0,"op":"put","key":"a","value":1,"start":0,"end":1}"#;
        format!(
            "{put}\n{}",
            String::from_iter(keys.into_iter().enumerate().map(call))
        )
    };
    expect(&[], &history(["a", "a", "a"]), 0, "valid");
    expect(
        &[],
        &history(["a", "b", "a"]),
        1,
        r#"can never return {"key" "b"}"#,
    );
    expect(&[], &history(["YQ=="; 3]), 0, "valid");
}

/// The calls follow one another.
pub fn in_turn(calls: &[serde_json::Value]) -> String {
    let line = |(number, call): (usize, &serde_json::Value)| {
        let mut call = call.clone();
        call["client"] = json!(number % 2);
        (call["start"], call["end"]) = (json!(10 * number), json!(10 * number + 5));
        format!("{call}\n")
    };
    calls.iter().enumerate().map(line).collect()
}

#[test]
fn a_key_cannot_be_found_without_a_value_unless_none_was_written() {
    let put = |value: Option<u8>| json!({ "op": "put", "key": "a", "value": value });
    let get = |key: &str, result: Option<u8>, found: bool| json!({ "op": "get", "key": key, "result": result, "found": found });
    let mut calls = vec![
        put(Some(1)),
        get("a", Some(1), true),
        put(None),
        get("a", None, true),
    ];
    expect(&[], &in_turn(&calls), 0, "valid");
    calls.push(get("b", None, true));
    expect(&[], &in_turn(&calls), 2, "valid with --map 'ignore=found'");
    expect(&["--map", "ignore=found"], &in_turn(&calls), 0, "valid");
    expect(
        &["--map", "found=found"],
        &in_turn(&calls),
        1,
        "Impossible result",
    );
    calls.push(get("c", None, false));
    expect(&[], &in_turn(&calls), 1, "Impossible result");
}

#[test]
fn a_write_that_does_not_repeat_its_argument_is_judged_in_each_reading() {
    let put = |value: u8, result: i8| json!({ "op": "put", "value": value, "result": result });
    let history = |last: i8, read: u8| {
        in_turn(&[
            put(5, 5),
            put(6, 6),
            put(7, last),
            json!({ "op": "get", "result": read }),
        ])
    };
    expect(&[], &history(7, 7), 0, "valid");
    expect(&[], &history(77, 7), 2, "valid with --map 'void=put'");
    expect(
        &["--map", "result=result"],
        &history(77, 7),
        1,
        "can never return 77",
    );
    expect(&[], &history(-1, 6), 2, "result:-1=info");
    expect(&[], &history(77, 5), 1, "VIOLATION");
}

#[test]
fn a_flag_within_ok_is_the_result() {
    for (is_there, exit, said) in [(true, 0, "valid"), (false, 1, "Stale read")] {
        let calls = [
            json!({ "op": "add", "value": 1, "result": { "Ok": null } }),
            json!({ "op": "contains", "value": 1, "result": { "Ok": is_there } }),
        ];
        expect(&[], &in_turn(&calls), exit, said);
    }
}

#[test]
fn a_delete_is_judged_although_writes_only_acknowledge() {
    let delete = |result: &Value| json!({ "op": "delete", "key": "a", "result": result });
    for [yes, no] in [[json!(1), json!(0)], [json!(true), json!(false)]] {
        let mut calls = vec![
            json!({ "op": "set", "key": "a", "value": "x", "result": true }),
            json!({ "op": "get", "key": "a", "result": "x" }),
            delete(&yes),
            delete(&no),
        ];
        expect(&[], &in_turn(&calls), 0, "valid");
        calls.push(delete(&yes));
        expect(
            &[],
            &in_turn(&calls),
            2,
            "violation with --map 'flag=delete'",
        );
        expect(&["--map", "flag=delete"], &in_turn(&calls), 1, "VIOLATION");
    }
}

#[test]
fn a_write_must_be_right_about_whether_its_key_existed() {
    let put =
        |value: u8, found: bool| json!({ "op": "put", "key": "a", "value": value, "found": found });
    let get = json!({ "op": "get", "key": "a", "result": 3, "found": true });
    for (found, exit, said) in [(true, 0, "valid"), (false, 1, "VIOLATION")] {
        let history = in_turn(&[put(1, false), put(2, true), put(3, found), get.clone()]);
        expect(&[], &history, exit, said);
        expect(&["--map", "void=put"], &history, 0, "valid");
    }
    let delete = json!({ "op": "delete", "key": "a", "found": true });
    let history = in_turn(&[put(1, false), delete, put(3, true), get]);
    expect(&[], &history, 2, "valid with --map 'void=put'");
    expect(&["--map", "found=found"], &history, 1, "Impossible result");
}

#[test]
fn a_path_is_the_key_if_only_some_responses_repeat_that() {
    let found = |key: &str| json!({ "key": key, "value": "x" });
    let call = |method: &str, path: &str, status: u16, response: Value| {
        let value = (method == "PUT").then_some("x");
        json!({ "method": method, "path": path, "value": value, "status": status, "response": response })
    };
    for (last, exit, said) in [
        (call("GET", "/kv/b", 404, Value::Null), 0, "key=path"),
        (call("GET", "/kv/a", 404, Value::Null), 1, "VIOLATION"),
        (
            call("GET", "/kv/a", 200, found("b")),
            1,
            "Impossible result",
        ),
    ] {
        let first = ["PUT", "GET"].map(|method| call(method, "/kv/a", 200, found("a")));
        let history = in_turn(&[&first[..], &[last]].concat());
        expect(&[], &history, exit, said);
        expect(&["--map", "key=path"], &history, exit, said);
    }
}
