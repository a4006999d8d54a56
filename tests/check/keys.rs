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
        ("org", [json!("acme"), json!("globex")]),
        ("tenant", [json!(1), json!(2)]),
        ("tenant", [json!("acme"), Value::Null]),
        ("org", [json!("acme"), Value::Null]),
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
fn numbers_in_completions_accuse_nobody_and_withhold_no_valid() {
    let field = ("slot", [json!(1), json!(2)]);
    for object in OBJECTS {
        let file = |are_apart| text(history(object, &field, are_apart), "slot", false);
        expect(&[], &file(true), 2, &option(object, "slot"));
        expect(&[], &file(false), 0, "valid");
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
        let events = history(object, &("org_id", ids.clone()), false);
        expect(
            &[],
            &text(events, "org_id", true),
            2,
            &option(object, "org_id"),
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
