//! An update may answer a refusal in place of its result. However the two are spelled, a correct
//! store is not accused, and the advised options lead to the right verdict.

use faultbench_checkers::check::report::Validity;
use serde_json::{Value, json};

use super::layouts::analysed;
use super::voids::{Call, forms};
use super::{calls, events, expect};

/// An update that succeeds and one that is refused. A broken store then loses the first.
fn history(f: &'static str, [success, refusal]: [Value; 2], is_broken: bool) -> Vec<Call> {
    let found = |kept: Value, lost: Value| if is_broken { lost } else { kept };
    let read = |f, kept, lost| (f, Value::Null, found(kept, lost));
    match f {
        "cas" => vec![
            ("write", json!(2), json!(2)),
            (f, json!([2, 4]), success),
            (f, json!([2, 6]), refusal),
            read("read", json!(4), json!(2)),
        ],
        "acquire" => vec![
            (f, Value::Null, success.clone()),
            (f, Value::Null, refusal.clone()),
            read(f, refusal, success),
        ],
        "put" => vec![
            (f, json!(4), success),
            (f, json!(6), refusal),
            read("get", json!(4), Value::Null),
        ],
        _ => vec![
            (f, json!(4), success),
            (f, json!(6), refusal),
            read("read", json!(4), json!(0)),
        ],
    }
}

/// The verdict after a user who knows the store has passed each of `truths` that is advised.
pub fn verdict_as_advised(text: &str, first: &str, truths: &[String]) -> Result<Validity, String> {
    let mut entries = vec![first];
    loop {
        let reason = match analysed(text, None, &entries.join(",")) {
            Ok(found) => return Ok(found.report.validity),
            Err(reason) => reason,
        };
        let is_advised = |truth: &&String| reason.contains(*truth) && !entries.contains(&&***truth);
        entries.push(truths.iter().find(is_advised).ok_or(reason.clone())?);
    }
}

#[test]
fn no_spelling_of_a_refusal_decides_the_verdict() {
    let spellings = [
        [json!("9f2c"), json!("NOT_LEADER")],
        [json!("9f2c"), json!("no quorum")],
        [json!("OK"), json!("FULL")],
        [json!("OK"), json!("FAIL")],
        [json!(true), json!("timeout")],
        [json!({ "success": true }), json!({ "success": false })],
        [json!({ "term": 3 }), json!({ "error": "not leader" })],
    ];
    for f in ["put", "cas", "add", "acquire"] {
        for answers in &spellings {
            let word = answers[1].as_str().unwrap_or_default();
            let mut truths = vec![format!("result:{word}=info"), format!("void={f}")];
            for field in ["value", "value.1"] {
                truths.extend([
                    format!("status={field}.success"),
                    format!("error={field}.error"),
                ]);
            }
            for (is_broken, right) in [(false, Validity::Valid), (true, Validity::Invalid)] {
                for text in forms(&history(f, answers.clone(), is_broken)) {
                    for first in ["order=time", "layout=whole", &format!("void={f}")] {
                        let verdict = verdict_as_advised(&text, first, &truths);
                        assert_eq!(verdict, Ok(right), "{first}\n{text}");
                    }
                }
            }
        }
    }
}

#[test]
fn errors_are_found_after_the_first_events_too() {
    let mut history = vec![(0, "incr", "null", "null"); 600];
    let errors = [r#""FULL""#, r#""not the leader""#];
    history.extend(errors.map(|error| (0, "incr", "null", error)));
    history.push((1, "read", "null", "600"));
    let advice = "valid with --map 'result:not the leader=info' --map 'result:FULL=info'";
    expect(&[], &events(&history), 2, advice);
}

#[test]
fn a_word_that_every_call_answers_or_that_was_written_is_no_error() {
    for [first, second] in [[r#""stored""#; 2], [r#""lost""#, r#""busy""#]] {
        let history = events(&[
            (0, "put", r#""lost""#, first),
            (0, "put", r#""busy""#, second),
            (1, "get", "null", r#""lost""#),
        ]);
        expect(&[], &history, 1, "VIOLATION");
    }
    let [old, new] = [r#""parcel 1 was lost""#, r#""parcel 2 was lost""#];
    let history = events(&[
        (0, "put", old, old),
        (0, "put", new, new),
        (1, "get", "null", old),
    ]);
    expect(&[], &history, 1, "VIOLATION");
}

#[test]
fn the_flag_of_an_object_is_judged_beside_a_key_too() {
    let delete = ("delete", Value::Null, json!({ "deleted": true }));
    let [_, keyed, _] = forms(&[("put", json!(4), json!(4)), delete.clone(), delete]);
    expect(&[], &keyed, 2, "--map 'applied=value.1.deleted'");
    expect(
        &["--map", "applied=value.1.deleted"],
        &keyed,
        1,
        "VIOLATION",
    );
    expect(&["--map", "void=delete"], &keyed, 0, "valid");
}

#[test]
fn an_entry_for_null_leaves_the_other_answers_alone() {
    for (is_broken, exit) in [(false, 0), (true, 1)] {
        for success in [json!(71), json!(4)] {
            for text in forms(&history("put", [success, Value::Null], is_broken)) {
                expect(&["--map", "void=put,put:=fail,get:=ok"], &text, exit, "");
                // A read that answers null may have been refused, as such a put was.
                expect(&["--map", "void=put,put:=fail"], &text, 2 * exit, "");
            }
        }
    }
}

#[test]
fn null_among_numbers_that_are_no_values_may_be_a_missing_answer() {
    let history = calls(&[
        r#""op":"append","key":"k","value":"a1","result":71"#,
        r#""op":"append","key":"k","value":"b2","result":null"#,
        r#""op":"get","key":"k","result":"a1""#,
    ]);
    expect(&[], &history, 2, "valid with --map 'append:=info'");
}

#[test]
fn a_lock_may_refuse_with_0() {
    let call = |f, result| (0, f, "null", result);
    let tokens = events(&[call("acquire", "11"), call("acquire", "0")]);
    expect(&[], &tokens, 2, "valid with --map 'result:0=info'");
    for (last, exit, says) in [
        ("0", 2, "valid with --map 'flag=release'"),
        ("1", 1, "VIOLATION"),
    ] {
        let releases = [
            call("acquire", "true"),
            call("release", "1"),
            call("release", last),
        ];
        expect(&[], &events(&releases), exit, says);
    }
}

#[test]
fn one_entry_names_all_errors_that_differ_in_a_number() {
    let errors = Vec::from_iter((0..100).map(|term| format!(r#""no quorum in term {term}""#)));
    let mut history = vec![(0, "put", "4", "71")];
    history.extend(errors.iter().map(|error| (0, "put", "6", &**error)));
    history.push((1, "get", "null", "4"));
    let advice = "valid with --map 'result:*no quorum in term*=info'";
    expect(&[], &events(&history), 2, advice);
    expect(
        &["--map", "result:*no quorum*=fail"],
        &events(&history),
        0,
        "valid",
    );
}

#[test]
fn an_unknown_word_may_be_an_error_among_written_words_too() {
    let history = events(&[
        (0, "put", r#""apple""#, "71"),
        (0, "put", r#""pear""#, r#""FULL""#),
        (1, "get", "null", r#""apple""#),
    ]);
    expect(&[], &history, 2, "valid with --map 'result:FULL=info'");
}

#[test]
fn a_word_among_objects_may_be_an_error() {
    for (f, object) in [
        ("get", json!({ "found": true, "value": 4 })),
        ("delete", json!({ "deleted": true })),
    ] {
        let [.., history] = forms(&[
            ("put", json!(4), Value::Null),
            (f, Value::Null, json!("NOT_LEADER")),
            (f, Value::Null, object),
        ]);
        expect(
            &[],
            &history,
            2,
            "valid with --map 'result:NOT_LEADER=info'",
        );
    }
}

#[test]
fn a_swap_that_met_no_leader_has_compared_nothing() {
    for (refusal, exit) in [("NOT_LEADER", 0), ("NOPE", 1)] {
        let history = [
            ("write", json!(2), json!(2)),
            ("cas", json!([2, 4]), json!(refusal)),
            ("read", Value::Null, json!(2)),
        ];
        let map = format!("result:{refusal}=fail");
        for text in forms(&history) {
            expect(&["--map", &map, "--failed-cas-informs"], &text, exit, "");
        }
    }
}

#[test]
fn a_read_may_answer_an_error_too() {
    let mut truths = Vec::from(["result:NOT_LEADER=info", "error:moved=info"].map(String::from));
    for field in ["value", "value.1"] {
        truths.extend([
            format!("error={field}.error"),
            format!("value={field}.value"),
        ]);
    }
    for error in [
        json!("NOT_LEADER"),
        json!({ "error": "moved", "leader": "n2" }),
    ] {
        for (last, right) in [("pear", Validity::Valid), ("apple", Validity::Invalid)] {
            let put = |value| ("put", json!(value), json!(value));
            let get = |result| ("get", Value::Null, result);
            let found = get(json!({ "value": last }));
            for text in forms(&[put("apple"), put("pear"), get(error.clone()), found]) {
                let verdict = verdict_as_advised(&text, "order=time", &truths);
                assert_eq!(verdict, Ok(right), "{text}");
            }
        }
    }
}

#[test]
fn a_remark_in_the_answer_of_a_write_changes_no_verdict() {
    for remark in [
        json!({ "ok": true, "retried": false }),
        json!({ "via": "leader" }),
        json!(""),
    ] {
        for (is_broken, exit) in [(false, 0), (true, 1)] {
            let write = |value| ("write", json!(value), remark.clone());
            let read = ("read", Value::Null, json!(if is_broken { 2 } else { 4 }));
            let [plain, keyed, _] = forms(&[write(2), write(4), read]);
            expect(&[], &plain, exit, "");
            expect(&[], &keyed, exit, "");
        }
    }
}

#[test]
fn zero_may_be_a_code_for_success() {
    let call = |f| (0, f, "null", "0");
    let lock = events(&[call("acquire"), call("release"), call("acquire")]);
    expect(&[], &lock, 2, "valid with --model mutex");
    let counter = events(&[
        (0, "add", "2", "0"),
        (0, "add", "3", "0"),
        (1, "read", "null", "5"),
    ]);
    expect(&[], &counter, 2, "valid with --map 'void=add'");
}
