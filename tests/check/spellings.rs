//! How an answer is spelled neither accuses a correct store nor excuses a broken one.

use faultbench_checkers::check::report::Validity;
use faultbench_checkers::formats::{Map, open_mapped};
use serde_json::{Value, json};

use super::layouts::analysed;
use super::structs::{get, put, with_all_fields};
use super::{events, expect};

/// The history gets the right verdict, or none but this option, which then leads to it.
#[track_caller]
fn assert_leads_to(history: &str, option: &str, right: Validity) {
    let verdict = |map: &str| analysed(history, None, map).map(|found| found.report.validity);
    match verdict("") {
        Ok(found) => assert_eq!(found, right, "{history}"),
        Err(reason) => assert!(
            reason.contains(&format!("--map '{option}'")),
            "{reason}\n{history}"
        ),
    }
    assert_eq!(verdict(option), Ok(right), "{history}");
}

/// The results for yes and for no that `flag=` reads.
fn counts() -> [[Value; 2]; 4] {
    [
        [json!(1), json!(0)],
        [json!("True"), json!("False")],
        [json!("DELETE 1"), json!("DELETE 0")],
        [json!(":1"), json!(":0")],
    ]
}

/// A correct history, in which the update changes something only the first time, and a broken one.
fn twice(update: &Value, field: &str, [yes, no]: &[Value; 2]) -> [(String, Validity); 2] {
    [
        ([yes, no, no], Validity::Valid),
        ([no, yes, no], Validity::Invalid),
    ]
    .map(|(answers, right)| {
        let mut calls = Vec::from(answers.map(|answer| {
            let mut call = update.clone();
            call[field] = answer.clone();
            call
        }));
        if update["op"] == "delete" {
            calls.splice(0..0, [put("a"), get("a")]);
        } else {
            calls.push(json!({ "op": "contains", "value": 7, "result": true }));
        }
        (with_all_fields(json!({}), &calls), right)
    })
}

#[test]
fn a_count_is_judged_in_any_spelling() {
    for (update, option) in [
        (json!({ "op": "delete" }), "flag=delete"),
        (json!({ "op": "add", "value": 7 }), "flag=add"),
    ] {
        for (history, right) in counts()
            .iter()
            .flat_map(|words| twice(&update, "result", words))
        {
            assert_leads_to(&history, option, right);
        }
    }
}

#[test]
fn either_of_two_words_may_say_that_nothing_has_changed() {
    let (delete, add) = (
        json!({ "op": "delete" }),
        json!({ "op": "add", "value": 7 }),
    );
    for (update, field, words, option) in [
        (
            &delete,
            "result",
            [json!("gone"), json!("noop")],
            "result:noop=absent,result:gone=ok",
        ),
        (
            &add,
            "result",
            [json!("added"), json!("exists")],
            "result:added=created,result:exists=ok",
        ),
        (
            &add,
            "status",
            [json!(201), json!(200)],
            "status:201=created",
        ),
        (
            &delete,
            "missing",
            [json!(false), json!(true)],
            "status=missing,missing:true=absent,missing:=ok,missing:*=ok",
        ),
    ] {
        for (history, right) in twice(update, field, &words) {
            assert_leads_to(&history, option, right);
        }
    }
}

#[test]
fn the_values_that_removals_have_found_are_no_such_words() {
    let delete = |value| json!({ "op": "delete", "result": value });
    let calls = [put("a"), get("a"), delete("a"), put("b"), delete("b")];
    expect(&[], &with_all_fields(json!({}), &calls), 0, "valid");
}

#[test]
fn an_unknown_status_of_a_removal_may_say_that_it_found_nothing() {
    let delete = |status| json!({ "op": "delete", "status": status });
    let calls = [put("a"), delete("ok"), put("b"), delete("noop")];
    let history = with_all_fields(json!({ "status": "ok" }), &calls);
    assert_leads_to(&history, "status:noop=absent", Validity::Invalid);
}

#[test]
fn a_lock_may_answer_1_and_0() {
    let history = |results: [u8; 2]| {
        let calls = results.map(|result| json!({ "op": "acquire", "result": result }));
        with_all_fields(json!({}), &calls)
    };
    for model in [&[][..], &["--model", "mutex"]] {
        expect(
            model,
            &history([1, 0]),
            2,
            "valid with --map 'flag=acquire'",
        );
    }
    expect(
        &["--model", "fenced-lock"],
        &history([1, 0]),
        1,
        "VIOLATION",
    );
    expect(&[], &history([1, 1]), 1, "VIOLATION");
}

#[test]
fn a_lookup_may_answer_1_and_0() {
    let history = |result: u8| {
        let contains = json!({ "op": "contains", "value": 7, "result": result });
        with_all_fields(json!({}), &[json!({ "op": "add", "value": 7 }), contains])
    };
    expect(&[], &history(1), 0, "valid");
    expect(&[], &history(0), 1, "VIOLATION");
}

#[test]
fn a_cas_without_its_usual_answer_may_have_been_refused() {
    let cas = |old, result: Value| json!({ "op": "cas", "old": old, "new": "b", "result": result });
    let mut refused = cas("z", Value::Null);
    let calls = [refused.clone(), put("a"), cas("a", json!("a")), get("b")];
    let said = "valid with --map 'cas:=no'";
    expect(
        &["--map", "current=cas"],
        &with_all_fields(json!({}), &calls),
        2,
        said,
    );

    refused.as_object_mut().unwrap().remove("result");
    let calls = [put("a"), refused, cas("a", json!(1)), get("b")];
    expect(&[], &with_all_fields(json!({}), &calls), 2, said);
}

#[test]
fn a_field_that_only_a_cas_fills_may_be_its_argument() {
    let calls = [
        json!({ "op": "put", "arg": 1 }),
        json!({ "op": "cas", "expect": 1, "update": 2, "result": true }),
        json!({ "op": "get", "result": 2 }),
    ];
    let history = with_all_fields(json!({ "arg": 0, "expect": 0, "update": 0 }), &calls);
    assert_leads_to(&history, "new=update", Validity::Valid);
}

#[test]
fn a_read_may_be_printed_as_java_or_python_does() {
    for ([nothing, a, b], option) in [
        (
            [
                json!("Optional.empty"),
                json!("Optional[a]"),
                json!("Optional[b]"),
            ],
            "result=result.Optional",
        ),
        (
            [Value::Null, json!("b'a'"), json!("b'b'")],
            "result=result.bytes",
        ),
    ] {
        for (last, right) in [(b, Validity::Valid), (a, Validity::Invalid)] {
            let read = |result| json!({ "op": "get", "result": result });
            let calls = [read(&nothing), put("a"), put("b"), read(&last)];
            assert_leads_to(&with_all_fields(json!({}), &calls), option, right);
        }
    }
}

#[test]
fn a_wrapper_that_is_always_empty_is_no_value() {
    let read = json!({ "op": "get", "result": { "value": null } });
    let calls = [read, put("a"), json!({ "op": "delete", "result": true })];
    expect(&[], &with_all_fields(json!({}), &calls), 0, "valid");
}

#[test]
fn push_and_pop_may_be_those_of_a_queue() {
    let push = |value: u8| json!({ "op": "push", "value": value });
    for (result, exit, said) in [
        (2, 0, "stack"),
        (1, 2, "valid with --model queue"),
        (3, 1, "stack"),
    ] {
        let calls = [push(1), push(2), json!({ "op": "pop", "result": result })];
        expect(&[], &with_all_fields(json!({}), &calls), exit, said);
    }
}

#[test]
fn a_word_beside_one_for_absence_may_say_that_the_key_existed() {
    for (f, first) in [
        ("delete", put("7")),
        ("remove", json!({ "op": "add", "value": "7" })),
    ] {
        for (second, right) in [
            ("NOT_FOUND", Validity::Valid),
            ("DELETED", Validity::Invalid),
        ] {
            let removal = |result| match f {
                "remove" => json!({ "op": f, "value": "7", "result": result }),
                _ => json!({ "op": f, "result": result }),
            };
            let calls = [
                first.clone(),
                removal("DELETED"),
                removal(second),
                removal("NOT_FOUND"),
            ];
            let history = with_all_fields(json!({}), &calls);
            assert_leads_to(&history, &format!("result:DELETED=ok,flag={f}"), right);
            expect(&["--map", "void=delete,void=remove"], &history, 0, "valid");
        }
    }
}

#[test]
fn the_words_of_a_write_are_judged_or_withhold_valid() {
    let history = |words: [&str; 2]| {
        let write = |word| json!({ "op": "put", "value": "a", "result": word });
        with_all_fields(json!({}), &[write(words[0]), write(words[1]), get("a")])
    };
    let map = ["--map", "result:created=created,result:updated=ok"];
    expect(
        &[],
        &history(["created", "updated"]),
        254,
        "result:created=created",
    );
    expect(
        &map,
        &history(["created", "updated"]),
        0,
        "result:created=created",
    );
    for wrong in [["created", "created"], ["updated", "updated"]] {
        expect(&map, &history(wrong), 1, "VIOLATION");
    }
    let writes = [
        (0, "write", "1", r#""updated""#),
        (0, "write", "2", r#""created""#),
    ];
    let history = events(&[&writes[..], &[(1, "read", "null", "2")]].concat());
    expect(&[], &history, 2, "no checker knows these words");
    expect(&["--map", "void=write"], &history, 0, "valid");
}

#[test]
fn a_key_in_the_value_changes_no_answer() {
    let created = ["--map", "status=new,new:true=created,new:=ok,new:*=ok"];
    let calls = [
        (0, "put", r#"["x",1]"#, r#"["x",1],"new":true"#),
        (0, "delete", r#"["y",null]"#, r#"["y",null]"#),
        (0, "put", r#"["x",2]"#, r#"["x",2],"new":false"#),
    ];
    expect(&created, &events(&calls), 0, "valid");

    let delete = (0, "delete", r#"["x",null]"#, r#"["x",true]"#);
    let calls = [(0, "put", r#"["x",1]"#, r#"["x",true]"#), delete, delete];
    expect(&[], &events(&calls), 0, "valid");

    let calls = [
        (0, "add", r#"["s",1]"#, r#"["s",1],"changed":true"#),
        (0, "contains", r#"["s",1]"#, r#"["s",true]"#),
    ];
    expect(&[], &events(&calls), 2, "valid with --independent true");
}

#[test]
fn the_unused_value_of_a_delete_is_no_written_one() {
    let delete = json!({ "op": "delete", "value": "", "found": true });
    let missed = json!({ "op": "get", "result": "", "found": false });
    let calls = [put("a"), delete.clone(), delete, missed];
    expect(&[], &with_all_fields(json!({}), &calls), 1, "VIOLATION");
}

#[test]
fn an_update_that_answers_false_was_refused() {
    for (f, value, [right, wrong]) in [
        ("incr", json!(1), [json!(1), json!(2)]),
        ("withdraw", json!(1), [json!(-1), json!(-2)]),
        ("append", json!("a"), [json!("a"), json!("aa")]),
    ] {
        for field in ["result", "applied"] {
            let history = |read: &Value| {
                let update = |is_applied| json!({ "op": f, "value": value, field: is_applied });
                let read = json!({ "op": "get", "result": read });
                with_all_fields(json!({}), &[update(true), update(false), read])
            };
            expect(&[], &history(&right), 0, "valid");
            assert_leads_to(
                &history(&wrong),
                &format!("{f}:false=fail"),
                Validity::Invalid,
            );
        }
    }
}

#[test]
fn the_counts_of_a_set_are_no_totals() {
    let update = |f, result| json!({ "op": f, "value": 7, "result": result });
    for (second, exit) in [(0, 0), (1, 1)] {
        let calls = [
            update("add", 1),
            update("add", second),
            update("remove", 1),
            json!({ "op": "read", "result": [] }),
        ];
        let history = with_all_fields(json!({}), &calls);
        expect(&["--map", "flag=add,flag=remove"], &history, exit, "");
    }
}

#[test]
fn a_previous_value_may_be_left_out_if_there_is_none() {
    for (previous, exit) in [("b", 0), ("a", 1)] {
        let last = format!(r#""c","result":"{previous}""#);
        let history = events(&[
            (0, "put", r#""a""#, r#""a""#),
            (0, "put", r#""b""#, r#""b","result":"a""#),
            (0, "put", r#""c""#, &last),
            (1, "get", "null", r#""c""#),
        ]);
        expect(&[], &history, exit, "");
    }
}

#[test]
fn the_value_of_a_lock_may_name_its_owner() {
    let acquire = |process, value| (process, "acquire", value, value);
    let (ann, bob) = (r#""ann""#, r#""bob""#);
    let round = [acquire(0, ann), (0, "release", ann, ann)];
    let private = [vec![acquire(1, bob)], round.repeat(4)].concat();
    expect(
        &[],
        &events(&private),
        2,
        "a violation with --independent false",
    );
    let shared = [private, vec![acquire(1, ann)]].concat();
    expect(&[], &events(&shared), 0, "valid");
    let pairs = [acquire(0, r#"["a","ann"]"#), acquire(1, r#"["b","bob"]"#)];
    expect(&[], &events(&pairs), 2, "valid with --independent true");
}

#[test]
fn found_beside_a_total_is_no_answer() {
    for (second, exit) in [(2, 0), (1, 1)] {
        let call = |f, value| json!({ "op": f, "result": { "found": true, "value": value } });
        let calls = [call("incr", 1), call("incr", second), call("get", 2)];
        expect(&[], &with_all_fields(json!({}), &calls), exit, "");
    }
}

#[test]
fn a_result_may_stand_beside_a_pair_of_key_and_value() {
    for (result, exit) in [(1, 0), (2, 1)] {
        let answer = format!(r#"["x",null],"result":{result}"#);
        let write = (0, "write", r#"["x",1]"#, r#"["x",1]"#);
        let history = events(&[write, (1, "read", r#"["x",null]"#, &answer)]);
        expect(&[], &history, exit, "");
        let input = Box::new(std::io::Cursor::new(history));
        let reader = open_mapped(input, "pairs", Default::default(), &Map::whole()).unwrap();
        let read = reader.last().unwrap().unwrap();
        assert_eq!(read.value.to_string(), format!(r#"["x" {result}]"#));
    }
    let answer = r#"["x",null],"result":{"status":200,"body":1}"#;
    let write = (0, "write", r#"["x",1]"#, r#"["x",1]"#);
    let history = events(&[write, (1, "read", r#"["x",null]"#, answer)]);
    assert_leads_to(&history, "result=result.body", Validity::Valid);
}

#[test]
fn the_words_of_a_removal_are_judged_beside_writes_that_answer_true() {
    let delete = |result| json!({ "op": "delete", "result": result });
    let put = json!({ "op": "put", "value": "a", "result": true });
    for (calls, exit, says) in [
        ([delete("DELETED"), delete("NOT_FOUND")], 0, "valid"),
        ([delete("NOT_FOUND"), delete("DELETED")], 1, "VIOLATION"),
    ] {
        let calls = [std::slice::from_ref(&put), &calls].concat();
        expect(&[], &with_all_fields(json!({}), &calls), exit, says);
    }
    let twice = [
        put,
        delete("DELETED"),
        delete("DELETED"),
        delete("NOT_FOUND"),
    ];
    let advice = "a violation with --map 'result:DELETED=ok,flag=delete'";
    expect(&[], &with_all_fields(json!({}), &twice), 2, advice);
}

#[test]
fn a_transaction_of_two_steps_is_no_pair_of_key_and_value() {
    let txn =
        |steps: &str, result: &str| format!(r#""op":"txn","value":{steps},"result":{result}"#);
    let writes = r#"[["w",1,5],["w",2,6]]"#;
    let reads = txn(r#"[["r",1,null],["r",2,null]]"#, r#"[["r",1,5],["r",2,6]]"#);
    expect(
        &[],
        &super::calls(&[&txn(writes, writes), &reads]),
        0,
        "valid",
    );
}

#[test]
fn the_first_append_has_no_previous_value() {
    for (previous, exit) in [("a1b2", 0), ("a1", 1)] {
        let append = |value, result| json!({ "op": "append", "value": value, "result": result });
        let calls = [
            append("a1", Value::Null),
            append("b2", json!("a1")),
            append("c3", json!(previous)),
        ];
        expect(&[], &with_all_fields(json!({}), &calls), exit, "");
    }
}

#[test]
fn a_set_is_judged_alike_under_each_name_of_its_read() {
    for read in ["read", "members", "get"] {
        for (is_new, exit) in [(true, 0), (false, 1)] {
            let history = [
                ("add", json!(1), json!(true)),
                ("add", json!(2), json!(is_new)),
                (read, Value::Null, json!([1, 2])),
            ];
            super::expect(&[], &super::voids::forms(&history)[2], exit, "");
        }
    }
}

#[test]
fn a_request_id_is_no_result_of_reads_that_find_nothing() {
    let history = super::calls(&[
        r#""op":"put","key":"x","value":"v0","result":"OK","rid":"c2-0""#,
        r#""op":"get","key":"y","result":null,"rid":"c1-1""#,
    ]);
    super::expect(&[], &history, 0, "valid");
}

#[test]
fn an_error_about_a_wrapped_total_offers_the_map() {
    let history = super::events(&[(0, "add", "2", "2"), (0, "read", "null", r#"{"value":2}"#)]);
    super::expect(
        &["--model", "counter"],
        &history,
        254,
        "fit with --map 'value=value.value'",
    );
}
