//! A store has its own codes for a missing key and for a refusal. Whatever the code and the form of
//! the history, `valid` does not rest on ignoring it.

use faultbench_checkers::check::report::Validity;
use serde_json::{Value, json};

use super::layouts::analysed;
use super::voids::forms;
use super::{calls, expect};

/// A function, its argument, and its result, unless it ends with the error.
type Call = (&'static str, Value, Option<Value>);

/// Each error, with its name in a map.
fn errors() -> [(Value, &'static str); 4] {
    [
        (json!(100), "100"),
        (json!("ENOKEY"), "ENOKEY"),
        (json!("kein Eintrag"), "kein Eintrag"),
        (json!({ "code": 20 }), "*code 20*"),
    ]
}

fn put(value: &str) -> Call {
    ("put", json!(value), Some(Value::Null))
}

fn get(value: impl Into<Value>) -> Call {
    ("get", Value::Null, Some(value.into()))
}

fn delete() -> Call {
    ("delete", Value::Null, Some(Value::Null))
}

fn failing(f: &'static str) -> Call {
    (f, Value::Null, None)
}

fn as_records(history: &[Call], field: &str, error: &Value) -> String {
    let fields = Vec::from_iter(history.iter().map(|(f, argument, result)| {
        let answer = match result {
            Some(result) => format!(r#""result":{result}"#),
            None => format!(r#""{field}":{error}"#),
        };
        format!(r#""op":"{f}","key":"k","value":{argument},{answer}"#)
    }));
    calls(&Vec::from_iter(fields.iter().map(String::as_str)))
}

/// `kind` is the type of the completions that have the error.
fn as_events(history: &[Call], kind: &str, error: &Value) -> String {
    let mut text = String::new();
    for (process, (f, argument, result)) in history.iter().enumerate() {
        let mut event = json!({ "type": "invoke", "process": process, "f": f, "value": argument });
        text += &format!("{event}\n");
        event["type"] = json!(if result.is_some() { "ok" } else { kind });
        match result {
            Some(result) if *f == "get" => event["value"] = result.clone(),
            Some(_) => {}
            None => event["error"] = error.clone(),
        }
        text += &format!("{event}\n");
    }
    text
}

fn texts(history: &[Call], error: &Value) -> [String; 4] {
    [
        as_records(history, "error", error),
        as_records(history, "errorCode", error),
        as_events(history, "fail", error),
        as_events(history, "info", error),
    ]
}

fn verdict(text: &str, map: &str) -> Result<Validity, String> {
    analysed(text, None, map).map(|found| found.report.validity)
}

#[track_caller]
fn assert_open(text: &str, name: &str, stricter: &str) {
    let [this, other] = ["info", stricter].map(|meaning| format!("error:{name}={meaning}"));
    let reason = verdict(text, "").expect_err(text);
    assert!(reason.contains(&other), "{reason}\n{text}");
    assert_eq!(verdict(text, &this), Ok(Validity::Valid), "{text}");
    assert_eq!(verdict(text, &other), Ok(Validity::Invalid), "{text}");
}

#[test]
fn an_error_that_no_write_gets_may_say_that_the_key_is_absent() {
    for (error, name) in errors() {
        for f in ["get", "delete"] {
            let correct = [put("a1"), get("a1"), delete(), failing(f), put("a2")];
            for text in texts(&correct, &error) {
                assert_eq!(verdict(&text, ""), Ok(Validity::Valid), "{text}");
            }
            for text in texts(&[put("a1"), failing(f), get("a1")], &error) {
                assert_open(&text, name, "absent");
            }
        }
    }
}

#[test]
fn an_unknown_error_may_refuse_a_swap() {
    let history = [put("a1"), ("cas", json!(["a1", "a2"]), None), get("a2")];
    for (error, name) in errors()
        .into_iter()
        .chain([(json!("KeyError"), "KeyError")])
    {
        assert_open(&as_records(&history, "errorCode", &error), name, "fail");
        let stated = as_events(&history, "info", &error);
        assert_eq!(verdict(&stated, ""), Ok(Validity::Valid), "{stated}");
    }
}

#[test]
fn other_errors_raise_no_question() {
    let troubled = [put("a1"), failing("get"), failing("delete"), get("a1")];
    let shared = [&troubled[..], &[("put", json!("a2"), None)]].concat();
    let with_nil = [get(Value::Null), put("a1"), failing("get"), get("a1")];
    let unknown = (errors().into_iter())
        .flat_map(|(error, _)| [texts(&shared, &error), texts(&with_nil, &error)]);
    let known = [json!("no leader"), json!("EOF"), json!("busy"), json!(503)];
    let known = known.map(|error| texts(&troubled, &error));
    for text in unknown.chain(known).flatten() {
        assert_eq!(verdict(&text, ""), Ok(Validity::Valid), "{text}");
    }
}

#[test]
fn in_edn_only_the_errors_of_whole_calls_raise_a_question() {
    let history = r#"{:type :invoke, :process 0, :f :write, :value 1}
        {:type :ok, :process 0, :f :write, :value 1}
        {:type :invoke, :process 0, :f :read, :value nil}
        {:type :fail, :process 0, :f :read, :value nil, :error "shard 3 is warming up"}
        {:type :invoke, :process 0, :f :read, :value nil}
        {:type :ok, :process 0, :f :read, :value 1}"#;
    expect(&[], history, 0, "valid");
    let records = r#"{:client 0, :op :put, :value 1, :start 1, :end 2}
        {:client 0, :op :delete, :errno "KeyError", :start 3, :end 4}"#;
    let read = "{:client 0, :op :get, :result 1, :start 5, :end 6}";
    expect(
        &[],
        &format!("{records}\n{read}"),
        2,
        "error:KeyError=absent",
    );
}

#[test]
fn a_read_with_an_error_and_no_data_may_have_failed() {
    let history = [put("a1"), failing("get"), get("a1")];
    for (error, name) in errors() {
        let text = as_events(&history, "ok", &error);
        let entry = format!("error:{name}=info");
        assert!(verdict(&text, "").expect_err(&text).contains(&entry));
        assert_eq!(verdict(&text, &entry), Ok(Validity::Valid), "{text}");
    }
    let missing = as_events(&history, "ok", &json!("key not found"));
    assert_eq!(verdict(&missing, ""), Ok(Validity::Invalid));
}

#[test]
fn a_store_may_refuse_every_update_with_null() {
    let read = |answer: &Value| ("read", Value::Null, answer.clone());
    for (f, empty, one) in [("add", json!([]), json!([2])), ("incr", json!(0), json!(2))] {
        let update = |amount: i64| (f, json!(amount), Value::Null);
        for (found, is_broken) in [(&Value::Null, false), (&empty, false), (&one, true)] {
            let history = [update(2), read(&Value::Null), update(4), read(found)];
            let [events, _, records] = forms(&history);
            for text in [events, records] {
                let is_accused = verdict(&text, "") == Ok(Validity::Invalid);
                assert_eq!(is_accused, is_broken, "{text}");
            }
        }
        // Nothing suggests here that null is a refusal.
        let [events, _, records] = forms(&[update(2), read(&empty)]);
        for text in [events, records] {
            assert_eq!(verdict(&text, ""), Ok(Validity::Invalid), "{text}");
        }
    }
}

#[test]
fn an_entry_for_null_leaves_a_read_of_zero_alone() {
    let read = |answer: Value| ("read", Value::Null, answer);
    let history = [
        ("incr", json!(2), json!(2)),
        read(json!(2)),
        read(Value::Null),
        read(json!(0)),
    ];
    for text in forms(&history) {
        assert_eq!(
            verdict(&text, "read:=info"),
            Ok(Validity::Invalid),
            "{text}"
        );
    }
}

#[test]
fn an_update_that_answers_null_beside_successes_may_have_had_to_fail() {
    for success in [json!("OK"), json!(true), json!(1)] {
        let history = [
            ("add", json!(4), success.clone()),
            ("add", json!(5), success.clone()),
            ("remove", json!(5), success),
            ("remove", json!(4), Value::Null),
            ("read", Value::Null, json!([])),
        ];
        let [events, _, records] = forms(&history);
        for text in [events, records] {
            assert!(verdict(&text, "").expect_err(&text).contains("remove:="));
            assert_eq!(
                verdict(&text, "remove:=fail"),
                Ok(Validity::Invalid),
                "{text}"
            );
        }
    }
}
