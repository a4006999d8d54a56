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
            (&READ, "not JSON", "fail"),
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
        (&READ, "ERR timeout", "fail"),
        (&get, &Payload(7).text(), "7"),
        (&get, "ERR timeout", "fail"),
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
