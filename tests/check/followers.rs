//! A follower refuses calls in its store's own words. Such a call must have had no effect, has
//! compared no value, and has not found its key missing.

use super::{calls, expect};

fn put(value: &str, ending: &str) -> String {
    format!(r#""op":"put","key":"k","value":"{value}",{ending}"#)
}

fn get(value: &str, ending: &str) -> String {
    format!(r#""op":"get","key":"k","result":{value},{ending}"#)
}

fn history(fields: &[String]) -> String {
    calls(&Vec::from_iter(fields.iter().map(String::as_str)))
}

#[test]
fn valid_does_not_rest_on_a_refused_write() {
    let (no_error, ok, code) = (r#""error":null"#, r#""status":"ok""#, r#""status":200"#);
    for (success, refusal, entry) in [
        (no_error, r#""error":"not leader""#, "error:not leader"),
        (
            no_error,
            r#""error":"lost, not leader""#,
            "error:lost\\, not leader",
        ),
        (no_error, r#""error":1003"#, "error:1003"),
        (no_error, r#""error":{"Forward":2}"#, "error:*forward 2*"),
        (ok, r#""status":"NOT_LEADER""#, "status:NOT_LEADER"),
        (code, r#""status":503,"error":"no leader""#, "status:503"),
        (code, r#""status":503,"result":"not leader""#, "status:503"),
    ] {
        let reading = |value| history(&[put("a", success), put("b", refusal), get(value, success)]);
        let [info, fail] = ["info", "fail"].map(|outcome| format!("{entry}={outcome}"));
        expect(&[], &reading(r#""a""#), 0, "valid");
        let applied = reading(r#""b""#);
        expect(&[], &applied, 2, &fail);
        expect(&["--map", &info], &applied, 0, "valid");
        expect(&["--map", &fail], &applied, 1, "VIOLATION");
    }
}

#[test]
fn a_write_without_a_response_may_take_effect() {
    for ending in [
        r#""error":"timed out, perhaps the leader failed""#,
        r#""error":"leadership lost""#,
        r#""error":"connection refused""#,
        r#""error":"rpc error: Unavailable""#,
        r#""error":"error""#,
        r#""status":500,"error":"internal""#,
    ] {
        let success = r#""status":200"#;
        let ending =
            if ending.contains("status") { ending } else { &format!("{success},{ending}") };
        let applied = [put("a", success), put("b", ending), get(r#""b""#, success)];
        expect(&[], &history(&applied), 0, "valid");
    }
}

#[test]
fn a_swap_that_a_follower_refuses_has_compared_nothing() {
    let ok = r#""status":"ok""#;
    for (status, of_put, exit) in [("redirect", "e3", 0), ("e3", "e3", 0), ("e2", "e3", 1)] {
        let fields = [
            put("a", ok),
            put("c", &format!(r#""status":"{of_put}""#)),
            format!(r#""op":"cas","key":"k","old":"a","value":"b","status":"{status}""#),
            get(r#""a""#, ok),
        ];
        let map = "status:redirect=fail,status:e2=fail,status:e3=fail";
        let options = ["--map", map, "--failed-cas-informs"];
        expect(&options, &history(&fields), exit, "");
    }
}

#[test]
fn a_member_that_is_null_in_every_success_excuses_nothing() {
    let (done, broken) = (
        r#""reply":{"problem":null}"#,
        r#""reply":{"problem":"broken pipe"}"#,
    );
    for third in [done, broken] {
        let stale = [
            put("a", done),
            put("b", done),
            put("c", third),
            get(r#""a""#, done),
        ];
        expect(&[], &history(&stale), 1, "VIOLATION");
    }
}

#[test]
fn a_false_flag_may_mean_a_missing_key_beside_other_flags() {
    let reply = |is_ok: bool, is_follower: bool| {
        format!(r#""ok":{is_ok},"wrong_leader":{is_follower},"timed_out":false"#)
    };
    let ending_with = |is_follower| {
        history(&[
            put("a", &reply(true, false)),
            get(r#""a""#, &reply(true, false)),
            get("null", &reply(false, is_follower)),
        ])
    };
    let (lost, refused) = (ending_with(false), ending_with(true));
    expect(&[], &lost, 2, "get:false=absent");
    expect(&["--map", "get:false=absent"], &refused, 2, "wrong_leader");
    let map = "get:false=absent,status=wrong_leader,wrong_leader:true=fail,wrong_leader:false=ok";
    expect(&["--map", map], &lost, 1, "VIOLATION");
    expect(&["--map", map], &refused, 0, "valid");
}
