//! A key decides no verdict by the records that have it, or by the other keys beside it.

use serde_json::{Value, json};

use super::{calls, check, events, expect};

#[derive(Debug, Clone, Copy, PartialEq)]
enum Object {
    Register,
    /// A register with a field `key`.
    Keyed,
    Pair,
    Counter,
    Transaction,
}

const OBJECTS: [Object; 5] = [
    Object::Register,
    Object::Keyed,
    Object::Pair,
    Object::Counter,
    Object::Transaction,
];

/// The function and the values of both events of a call. A read finds the updates in `seen`.
fn call(object: Object, update: Option<usize>, seen: &[usize]) -> (&'static str, [Value; 2]) {
    let last = json!(seen.last());
    match (object, update) {
        (Object::Register | Object::Keyed, Some(new)) => ("write", [json!(new), json!(new)]),
        (Object::Register | Object::Keyed, None) => ("read", [Value::Null, last]),
        (Object::Pair, Some(new)) => ("write", [json!([7, new]), json!([7, new])]),
        (Object::Pair, None) => ("read", [json!([7, null]), json!([7, last])]),
        (Object::Counter, Some(new)) => ("add", [json!(new), json!(new)]),
        (Object::Counter, None) => ("read", [Value::Null, json!(seen.iter().sum::<usize>())]),
        (Object::Transaction, Some(new)) => ("txn", [(); 2].map(|()| json!([["append", 7, new]]))),
        (Object::Transaction, None) => ("txn", [json!([["r", 7, null]]), json!([["r", 7, seen]])]),
    }
}

/// Three rounds update and then read two objects, which a field tells apart, as Jepsen's events.
fn history(object: Object, (name, values): &(&str, [Value; 2]), are_apart: bool) -> Vec<Value> {
    let (mut events, mut updates) = (Vec::new(), [Vec::new(), Vec::new()]);
    for number in 0..12 {
        let update = (number % 4 < 2).then_some(number + 1);
        let seen = &mut updates[if are_apart { number % 2 } else { 0 }];
        let (f, data) = call(object, update, seen);
        seen.extend(update);
        for (kind, value) in ["invoke", "ok"].into_iter().zip(data) {
            let mut event = json!({"type": kind, "process": number % 3, "f": f, "value": value});
            if !values[number % 2].is_null() {
                event[name] = values[number % 2].clone();
            }
            if object == Object::Keyed {
                event["key"] = json!(7);
            }
            events.push(event);
        }
    }
    events
}

/// The events as a file, in which only the successes have the field unless it `is_asked`.
fn text(mut events: Vec<Value>, name: &str, is_asked: bool) -> String {
    for event in (events.iter_mut()).filter(|event| !is_asked && event["type"] != "ok") {
        event.as_object_mut().unwrap().remove(name);
    }
    events.iter().map(|event| format!("{event}\n")).collect()
}

fn option(object: Object, name: &str) -> String {
    let own = if object == Object::Keyed { "key=key," } else { "" };
    format!("{own}key={name}")
}

#[test]
fn a_key_may_be_in_completions_alone_and_beside_any_other() {
    for field in [
        ("slot", [json!("k1"), json!("k2")]),
        ("realm", [json!("acme"), json!("globex")]),
        ("tenant", [json!(1), json!(2)]),
        ("org", [json!("t1"), json!("t2")]),
        ("tenant", [json!("acme"), Value::Null]),
        ("realm", [json!("acme"), Value::Null]),
    ] {
        for (object, is_asked) in OBJECTS
            .into_iter()
            .flat_map(|own| [(own, false), (own, true)])
        {
            for (are_apart, exit) in [(true, 0), (false, 1)] {
                let text = text(history(object, &field, are_apart), field.0, is_asked);
                let option = option(object, field.0);
                let (found, says) = check(&["-"], &text);
                assert!(found == 2 && says.contains(&option), "{says}\n{text}");
                expect(&["--map", &option], &text, exit, "");
            }
        }
    }
}

#[test]
fn numbers_in_completions_accuse_nobody() {
    let field = ("slot", [json!(1), json!(2)]);
    for object in OBJECTS {
        let file = |are_apart| text(history(object, &field, are_apart), "slot", false);
        expect(&[], &file(true), 2, &option(object, "slot"));
        // The store has one object here, and the numbers are as harmless as the IDs of its nodes.
        expect(&[], &file(false), 0, "valid");
    }
}

#[test]
fn a_harmless_field_does_not_hide_a_key() {
    for harmless in ["", r#","zq":1"#, r#","srv":"n2""#, r#","revision":7"#] {
        let [written, read] = [r#"[1,1],"tenant":"glob""#, r#"[1,null],"tenant":"acme""#];
        let [written, read] = [written, read].map(|fields| format!("{fields}{harmless}"));
        let other = format!(
            r#"[2,null],"tenant":"glob"{}"#,
            harmless.replace(['1', '2', '7'], "3")
        );
        let text = events(&[
            (0, "write", "[1,1]", &written),
            (1, "read", "[1,null]", &read),
            (1, "read", "[2,null]", &other),
            (0, "read", "[1,null]", &read),
        ]);
        expect(&[], &text, 2, "key=tenant");
    }
}

#[test]
fn a_result_may_repeat_the_pair_of_its_read() {
    for (first, last, exit) in [("null", "1", 0), ("null", "null", 1), ("1", "1", 1)] {
        let text = calls(&[
            r#""op":"write","value":[2,1]"#,
            &format!(r#""op":"read","value":[3,null],"result":[3,{first}]"#),
            r#""op":"read","value":[4,null],"result":[4,null]"#,
            &format!(r#""op":"read","value":[2,null],"result":[2,{last}]"#),
        ]);
        expect(&[], &text, exit, "linearizable register");
    }
    for (added, model) in [(3, "register"), (2, "set")] {
        let text = calls(&[
            &format!(r#""op":"write","value":[2,{added}]"#),
            r#""op":"write","value":[2,1]"#,
            r#""op":"read","value":[2,null],"result":[2,1]"#,
        ]);
        expect(&[], &text, 0, model);
    }
}

#[test]
fn a_value_that_begins_with_its_key_stays_whole() {
    for (write, read) in [
        (r#""key":1,"value":[1,5]"#, r#""key":1"#),
        (r#""value":[1,[1,5]]"#, r#""value":[1,null]"#),
    ] {
        let text = calls(&[
            &format!(r#""op":"put",{write}"#),
            &format!(r#""op":"get",{read},"result":[1,5]"#),
        ]);
        expect(&[], &text, 0, "linearizable");
    }
}

#[test]
fn a_pair_without_a_value_is_no_set() {
    let text = calls(&[
        r#""op":"write","value":[1,1]"#,
        r#""op":"read","value":[1,null],"result":[1,null]"#,
    ]);
    // The result could also be a value beside an error that is nil.
    expect(&[], &text, 2, "Stale read");
}

#[test]
fn a_value_that_equals_its_key_may_stand_beside_a_revision() {
    for beside in ["11", "null"] {
        let text = calls(&[
            r#""op":"write","value":[1,1]"#,
            &format!(r#""op":"read","value":[1,null],"result":[1,{beside}]"#),
        ]);
        expect(&[], &text, 2, "valid with --map 'result=result.0'");
    }
}

#[test]
fn a_number_beside_the_only_result_accuses_nobody() {
    let text = calls(&[
        r#""op":"put","key":1,"value":5"#,
        r#""op":"get","key":1,"result":[5,11]"#,
    ]);
    expect(&[], &text, 2, "valid with --map 'result=result.0'");
}

#[test]
fn an_empty_read_without_a_key_may_have_lost_everything() {
    for (own, empty) in [("1", "0"), ("[1]", "[]")] {
        let text = calls(&[
            r#""op":"add","key":"a","value":1"#,
            &format!(r#""op":"read","key":"a","result":{own}"#),
            &format!(r#""op":"read","result":{empty}"#),
        ]);
        expect(&[], &text, 2, "a read of all keys");
    }
}

#[test]
fn a_tenant_need_not_repeat_in_a_short_history() {
    let text = events(&[
        (0, "write", r#"1,"bucket":"red""#, "1"),
        (0, "write", "2", "2"),
        (1, "read", r#"null,"bucket":"blue""#, "2"),
    ]);
    expect(&[], &text, 2, "a violation with --map 'key=bucket'");
    let text = events(&[
        (0, "write", "1", r#"1,"bucket":"red""#),
        (0, "write", "2", "2"),
        (0, "write", "3", r#"3,"bucket":"blue""#),
        (1, "read", "null", "2"),
    ]);
    expect(&[], &text, 2, "--map 'key=bucket'");
    let text = events(&[
        (0, "write", r#"[1,5],"slot":"k2""#, "[1,5]"),
        (1, "read", r#"[1,null],"slot":"k1""#, "[1,5]"),
    ]);
    expect(&[], &text, 2, "a violation with --map 'key=slot'");
}

#[test]
fn a_counter_may_answer_pairs() {
    for (total, exit) in [(4, 0), (3, 1)] {
        let text = calls(&[
            r#""op":"incr","value":[2,2]"#,
            r#""op":"incr","value":[2,2]"#,
            &format!(r#""op":"read","value":[2,null],"result":[2,{total}]"#),
        ]);
        expect(&[], &text, exit, "counter");
    }
}

#[test]
fn a_tenant_that_is_like_a_path_is_no_route() {
    for (found, verdict) in [("[2,null]", "valid"), ("[2,1]", "a violation")] {
        let text = events(&[
            (0, "write", r#"[2,1],"ns":"/b""#, "[2,1]"),
            (1, "read", r#"[2,null],"ns":"/a""#, found),
            (0, "write", r#"[1,3],"ns":"/b""#, "[1,3]"),
            (1, "read", r#"[2,null],"ns":"/a""#, found),
            (1, "read", r#"[1,null],"ns":"/b""#, "[1,3]"),
        ]);
        expect(&[], &text, 2, &format!("{verdict} with --map 'key=ns'"));
    }
    let text = events(&[
        (0, "write", r#"[2,1],"ns":"/b""#, "[2,1]"),
        (1, "read", r#"[2,null],"ns":"/a""#, "[2,null]"),
    ]);
    expect(&[], &text, 2, "valid with --map 'key=ns'");
}

#[test]
fn an_id_that_only_requests_have_pairs_no_events() {
    for (found, exit) in [(1, 0), (2, 1)] {
        let text = [
            json!({"event": "call", "client": 0, "op": "put", "value": 1, "request_id": "5e16"}),
            json!({"event": "return", "client": 0}),
            json!({"event": "call", "client": 1, "op": "get", "request_id": "23ed"}),
            json!({"event": "return", "client": 1, "output": found}),
        ];
        let text = text.map(|event| format!("{event}\n")).concat();
        expect(&[], &text, exit, "linearizable");
    }
}

#[test]
fn only_the_writes_of_pairs_may_have_a_tenant() {
    let text = events(&[
        (0, "write", r#"[2,1],"bucket":"red""#, "[2,1]"),
        (0, "write", r#"[1,2],"bucket":"red""#, "[1,2]"),
        (1, "read", "[2,null]", "[2,null]"),
    ]);
    expect(&[], &text, 2, "valid with --map 'key=bucket'");
}

#[test]
fn a_register_of_the_default_tenant_has_no_key() {
    let text = calls(&[
        r#""op":"put","value":1,"tenant":"a""#,
        r#""op":"put","value":2"#,
        r#""op":"get","result":1"#,
    ]);
    let (exit, says) = check(&["--map", "key=tenant", "-"], &text);
    assert!(exit == 1 && !says.contains(r#"key """#), "{says}");
}

#[test]
fn a_read_without_a_key_may_be_of_all_objects() {
    for name in ["tenant", "key"] {
        for [own, all, too_few] in [["1", "3", "2"], ["[1]", "[1,2]", "[2]"]] {
            let with = |value: &str, key: &str| format!(r#"{value},"{name}":"{key}""#);
            let [one, two, asked, own] = [("1", "a"), ("2", "b"), ("null", "a"), (own, "a")]
                .map(|(value, key)| with(value, key));
            let adds = [(0, "add", &*one, &*one), (0, "add", &*two, &*two)];
            let file = |reads: &[_]| events(&[&adds, reads].concat());
            let (key, ignore) = (format!("key={name}"), format!("ignore={name}"));
            let mixed = file(&[(1, "read", &asked, &own), (1, "read", "null", all)]);
            expect(&[], &mixed, 2, name);
            expect(&["--map", &key], &mixed, 2, "a read of all keys");
            for (result, exit) in [(all, 0), (too_few, 1)] {
                let text = file(&[(1, "read", "null", result)]);
                expect(&["--map", &key], &text, 2, &ignore);
                expect(&["--map", &ignore], &text, exit, "");
            }
        }
    }
}

#[test]
fn a_zero_that_was_written_is_data() {
    let text = events(&[
        (0, "write", "0", r#"0,"slot":1"#),
        (0, "write", "2", r#"2,"slot":2"#),
        (1, "read", "null", r#"0,"slot":1"#),
    ]);
    expect(&[], &text, 2, "valid with --map 'key=slot'");
}

#[test]
fn an_update_without_an_outcome_or_a_key_may_have_changed_any_object() {
    let field = ("slot", [json!("k1"), json!("k2")]);
    for object in OBJECTS {
        let mut events = history(object, &field, true);
        // The last reads show this update.
        events[17]["type"] = json!("info");
        events[17]["error"] = json!("timeout");
        for event in &mut events[16..18] {
            event["process"] = json!(9);
        }
        let (option, text) = (option(object, "slot"), text(events, "slot", false));
        expect(&[], &text, 2, &format!("undecided with --map '{option}'"));
        expect(&["--map", &option], &text, 2, "may have changed any key");
        let failed = format!("{option},error:timeout=fail");
        expect(&["--map", &failed], &text, 1, "VIOLATION");
    }
}

#[test]
fn an_id_that_clients_share_in_their_requests_may_be_a_tenant() {
    let ids = [1, 2].map(|number| json!(format!("{number}f2b8c1e-9a4d-4e7b-8c21-0d5e6f7a8b9c")));
    for object in OBJECTS {
        let events = history(object, &("realm_id", ids.clone()), false);
        expect(
            &[],
            &text(events, "realm_id", true),
            2,
            &option(object, "realm_id"),
        );
    }
}

#[test]
fn a_timeout_need_not_be_of_the_default_tenant() {
    let text = calls(&[
        r#""op":"add","value":5,"status":"ok""#,
        r#""op":"add","value":3,"status":"timeout""#,
        r#""op":"add","value":1,"status":"ok","tenant":"acme""#,
        r#""op":"read","result":4,"status":"ok","tenant":"acme""#,
        r#""op":"read","result":5,"status":"ok""#,
    ]);
    expect(&[], &text, 2, "key=tenant");
    expect(
        &["--map", "key=tenant"],
        &text,
        2,
        "may have changed any key",
    );
    let text = calls(&[
        r#""op":"put","key":"a","value":1,"status":"ok""#,
        r#""op":"put","key":"a","value":2,"status":"timeout""#,
        r#""op":"get","key":"a","result":2,"status":"ok","tenant":"acme""#,
    ]);
    let option = ["--map", "key=key,key=tenant"];
    expect(&option, &text, 2, "may have changed any key");
}

#[test]
fn a_guarantee_stands_only_if_it_does_for_every_tenant() {
    let field = ("tenant", [json!("acme"), json!("globex")]);
    for last in [21, 23] {
        let mut events = history(Object::Transaction, &field, true);
        events[last]["value"][0][2].as_array_mut().unwrap().pop();
        let (exit, says) = check(&["--map", "key=tenant", "-"], &text(events, "tenant", true));
        assert_eq!(exit, 1, "{says}");
        assert!(
            says.contains("hold: `--consistency strong-session-serial"),
            "{says}"
        );
    }
}

#[test]
fn a_word_for_transactions_that_only_read_is_no_tenant() {
    let mut events = history(
        Object::Transaction,
        &("mode", [Value::Null, Value::Null]),
        false,
    );
    for event in &mut events {
        event["mode"] = json!(if event["value"][0][0] == "r" { "ro" } else { "rw" });
    }
    expect(&[], &text(events, "mode", true), 0, "valid");
}

#[test]
fn a_version_or_a_measurement_in_completions_excuses_no_stale_read() {
    for name in ["revision", "commit_index", "zq", "peer"] {
        let mut events = Vec::new();
        for number in 0..40 {
            let (update, is_stale) = (number % 2 == 0, number == 39);
            let data = number / 2 + 1 - usize::from(is_stale);
            let (f, values) = call(Object::Register, update.then_some(data), &[data]);
            let end = if number == 20 { "info" } else { "ok" };
            for (kind, value) in ["invoke", end].into_iter().zip(values) {
                let field = match name {
                    "zq" => json!(number % 3),
                    "peer" => json!(format!("/10.0.0.{}:9042", number % 3)),
                    _ => json!(data),
                };
                events.push(
                    json!({"type": kind, "process": number, "f": f, "value": value, name: field}),
                );
            }
        }
        expect(&[], &text(events, name, false), 1, "Stale read");
    }
}
