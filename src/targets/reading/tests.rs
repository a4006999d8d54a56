//! The short forms of the rules have their tests beside the HTTP and gRPC clients.

use faultbench_workloads::Failure;
use faultbench_workloads::key_value::{KeyValueCall, Payload};
use proptest::prelude::*;

use super::*;

const READ: Call = Call::Read { key: 3 };
const WRITE: Call = Call::Write { key: 3, value: 7 };

fn http(status: u16) -> Ending {
    Ending::Http(hyper::StatusCode::from_u16(status).unwrap())
}

fn outcome(rules: &str, call: &Call, ending: Ending, text: &str) -> Outcome {
    let rules = Rules {
        given: toml::from_str(rules).unwrap(),
        ..Rules::default()
    };
    rules.outcome(call, &Response::new(ending, text))
}

fn word(outcome: Outcome) -> String {
    match outcome {
        Outcome::Ok(None) => "ok".to_owned(),
        Outcome::Ok(Some(value)) => crate::targets::json::of(&value).to_string(),
        Outcome::Fail(Failure::Declined(_)) => "declined".to_owned(),
        Outcome::Fail(why) if why.reason().starts_with(UNEXPLAINED) => "unexplained".to_owned(),
        Outcome::Fail(why) if why.reason().starts_with(CONFLICT) => "conflict".to_owned(),
        Outcome::Fail(_) => "fail".to_owned(),
        Outcome::Info(_) => "info".to_owned(),
        _ => "malformed".to_owned(),
    }
}

#[test]
fn the_same_rules_read_every_protocol() {
    let rules = "not-leader = { field = '/err', is = 'WrongLeader' }\nvalue = '/{key}'\n\
                 missing.json = '{\"err\": \"NoKey\", \"node\": \"*\"}'\n\
                 ok = { field = '/err', is = false }\ndeclined = { field = '/err', text = '^Old' }";
    for ending in [http(200), Ending::Grpc(None), Ending::Line, Ending::Exit(0)] {
        for (call, text, expected) in [
            (&READ, r#"{"3": "7"}"#, "7"),
            (&READ, r#"{"err": "NoKey", "node": 2}"#, "null"),
            (&READ, r#"{"err": "NoKey", "node": 2, "more": 1}"#, "fail"),
            (&READ, r#"{"err": "WrongLeader", "3": "7"}"#, "fail"),
            (&READ, "not JSON", "unexplained"),
            (&WRITE, r#"{"err": ""}"#, "ok"),
            (&WRITE, r#"{"err": "WrongLeader"}"#, "info"),
            (&WRITE, r#"{"err": "OldValue"}"#, "declined"),
            (&WRITE, r#"{"err": "Timeout"}"#, "info"),
        ] {
            let found = word(outcome(rules, call, ending, text));
            assert_eq!(found, expected, "{ending:?} {text}");
        }
    }
}

#[test]
fn text_without_rules_is_a_success_only_if_it_looks_like_one() {
    let key = "kv-a".to_owned();
    let get = KeyValueCall::Read { key }.into();
    for (call, text, expected) in [
        (&WRITE, "+OK", "ok"),
        (&WRITE, "OK, but no quorum", "info"),
        (&READ, "7", "7"),
        (&READ, "ERR timeout", "unexplained"),
        (&READ, "503 no quorum", "unexplained"),
        (&READ, "7x", "malformed"),
        (&READ, "%7", "malformed"),
        (&get, "7:x", r#""3 damaged bytes: 7:x""#),
        (&get, &Payload(7).text(), "7"),
        (&get, "ERR timeout", "unexplained"),
    ] {
        assert_eq!(
            word(outcome("", call, Ending::Line, text)),
            expected,
            "{text}"
        );
    }
    let damaged = outcome("value.text = '^V (.*)'", &get, Ending::Line, "V 7:x");
    assert!(word(damaged).contains("damaged"));
}

fn get(key: &str) -> Call {
    KeyValueCall::Read { key: key.into() }.into()
}

#[test]
fn a_rule_or_an_odd_key_explains_an_error() {
    for (rules, call, ending, expected) in [
        ("error.text = '^ERR'", READ, Ending::Line, "fail"),
        (
            "value.text = '^V (.*)'",
            READ,
            Ending::Exit(0),
            "unexplained",
        ),
        ("", READ, Ending::Exit(1), "fail"),
        ("", get("kv-%61"), Ending::Line, "fail"),
        ("", READ, http(409), "conflict"),
        ("error.status = 409", READ, http(409), "fail"),
    ] {
        let found = word(outcome(rules, &call, ending, "ERR no"));
        assert_eq!(found, expected, "{rules} {ending:?}");
    }
}

#[test]
fn only_a_rule_with_its_status_makes_202_a_success() {
    for (rules, expected) in [
        ("", "info"),
        ("ok.field = '/ok'", "info"),
        ("ok.status = 202", "ok"),
    ] {
        let found = outcome(rules, &WRITE, http(202), r#"{"ok": true}"#);
        assert_eq!(word(found), expected, "{rules}");
    }
}

#[test]
fn a_redirect_is_no_success_whatever_its_status() {
    let rules = Rules {
        given: toml::from_str("ok.status = 303").unwrap(),
        ..Rules::default()
    };
    for (redirect, expected) in [(None, "ok"), (Some("http://n1:1/3".to_owned()), "info")] {
        let response = Response {
            redirect,
            ..Response::new(http(303), "")
        };
        assert_eq!(word(rules.outcome(&WRITE, &response)), expected);
    }
}

#[test]
fn a_value_keeps_the_white_space_of_the_first() {
    for (selector, form) in [("", "$"), ("", "\"$\""), ("value.text = '^V (.*)'", "V $")] {
        for (first, later) in [("", ""), ("\n", "\n"), ("", "\n"), ("\n", "\n\n")] {
            let rules = Rules {
                given: toml::from_str(selector).unwrap(),
                ..Rules::default()
            };
            let read = |end: &str| {
                let text = form.replace('$', &Payload(7).text()) + end;
                word(rules.outcome(&get("kv-a"), &Response::new(http(200), &text)))
            };
            assert_eq!(read(first), "7");
            assert_eq!(read(later) == "7", first == later, "{form} {later:?}");
        }
    }
    let field = serde_json::json!({ "v": format!("\"{}\"\n", Payload(7).text()) });
    let found = outcome("value = '/v'", &get("kv-a"), http(200), &field.to_string());
    assert!(word(found).contains("damaged"));
}

#[test]
fn the_text_client_takes_back_what_it_sends_for_the_empty_value() {
    for (form, empty) in [("$", "\"\""), ("$", ""), ("\"$\"", r#"\"\""#)] {
        let client = toml::from_str("text.ops.write = 'SET {key} {value}'").unwrap();
        let rules = Rules::of_client(&client);
        for (text, expected) in [(&*Payload(7).text(), "7"), (empty, "0")] {
            let response = Response::new(Ending::Line, &form.replace('$', text));
            assert_eq!(word(rules.outcome(&get("kv-a"), &response)), expected);
        }
    }
}

#[test]
fn a_rule_for_missing_keys_takes_no_error_and_no_finished_delete() {
    let rules = "missing.text = '^$'";
    let delete = KeyValueCall::Delete { key: "kv-a".into() }.into();
    assert_eq!(word(outcome(rules, &READ, http(200), "")), "null");
    assert_eq!(word(outcome(rules, &READ, http(500), "")), "fail");
    assert_eq!(word(outcome(rules, &delete, http(200), "")), "ok");
    assert_eq!(word(outcome(rules, &delete, http(404), "")), "declined");
}

#[test]
fn a_client_error_is_a_definite_failure_unless_a_rule_doubts_it() {
    for (rules, expected) in [
        ("", "fail"),
        ("unavailable = []", "info"),
        ("error.status = 400", "info"),
    ] {
        assert_eq!(
            word(outcome(rules, &WRITE, http(400), "")),
            expected,
            "{rules}"
        );
    }
}

#[test]
fn an_error_quotes_the_response() {
    let found = outcome("", &WRITE, http(422), "value must be a string");
    assert!(matches!(found, Outcome::Fail(why) if why.reason().contains("must be a string")));
}

proptest! {
    #[test]
    fn a_refused_write_has_an_unknown_outcome_unless_the_user_says_otherwise(status in 200..600_u16) {
        let rule = format!("not-leader.status = {status}");
        prop_assert_eq!(word(outcome(&rule, &WRITE, http(status), "")), "info");
        prop_assert_eq!(word(outcome(&rule, &READ, http(status), "7")), "fail");
        let definite = format!("{rule}\nunavailable.status = {status}");
        prop_assert_eq!(word(outcome(&definite, &WRITE, http(status), "")), "fail");
    }
}
