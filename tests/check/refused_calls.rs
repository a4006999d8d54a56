//! A store may refuse a call inside an answer that the history records as a success. Whatever the
//! function and the form of that answer, this accuses no correct store, and excuses no broken one.

use faultbench_checkers::check::report::Validity;
use serde_json::{Value, json};

use super::expect;
use super::layouts::analysed;
use super::voids::{Call, forms};

/// The answers of a success and of a refusal, given the number of the call.
type Answers = fn(i64) -> [Value; 2];

const ANSWERS: [Answers; 18] = [
    |_| [false, true].map(|flag| json!({ "redirect": flag })),
    |_| [true, false].map(|flag| json!({ "accepted": flag })),
    |_| [true, false].map(|flag| json!({ "applied": flag })),
    |_| [1, 0].map(|bit| json!({ "stored": bit })),
    |_| [0, 7].map(|code| json!({ "rv": code })),
    |_| ["done", "later"].map(|word| json!({ "r": word })),
    |_| [json!({}), json!({ "redirect": true })],
    |call| {
        [
            json!({}),
            json!({ "why": format!("no lease in round {call}") }),
        ]
    },
    |call| [json!({ "index": 900 + call }), json!({})],
    |call| [json!({ "index": 900 + call }), json!({ "leader": "n2" })],
    |call| [json!({ "index": 900 + call }), Value::Null],
    |call| [900 + call, -1].map(|number| json!({ "seq": number, "term": 2 })),
    |call| [json!(900 + call), Value::Null],
    |call| [json!(900 + call), json!(0)],
    |call| [json!(900 + call), json!(-1)],
    |_| [json!(true), Value::Null],
    |_| [json!("OK"), Value::Null],
    |_| [json!(1), json!(-1)],
];

#[derive(Debug, Clone, Copy, PartialEq)]
enum Subject {
    Put,
    Delete,
    Swap,
    Append,
    Add,
    Remove,
}

const SUBJECTS: [Subject; 6] = [
    Subject::Put,
    Subject::Delete,
    Subject::Swap,
    Subject::Append,
    Subject::Add,
    Subject::Remove,
];

#[derive(Debug, Clone, Copy, PartialEq)]
enum Fate {
    Done,
    Refused,
    Lost,
}

/// One call of the function for each fate, and a read after each.
fn history(subject: Subject, answers: Answers, fates: &[Fate]) -> Vec<Call> {
    let mut history = Vec::new();
    let (read, mut state) = match subject {
        Subject::Add | Subject::Remove => ("read", json!([])),
        _ => ("get", json!("")),
    };
    let with = |set: &Value, element: i64| {
        let elements = set.as_array().unwrap().iter().cloned();
        Value::from_iter(elements.chain([json!(element)]))
    };
    for (number, fate) in (10..).zip(fates) {
        if matches!(subject, Subject::Delete | Subject::Swap) {
            state = json!(number);
            history.push(("put", json!(number), json!(number)));
        }
        let (f, argument, after) = match subject {
            Subject::Put => ("put", json!(number), json!(number)),
            Subject::Delete => ("delete", Value::Null, Value::Null),
            Subject::Swap => ("cas", json!([number, 100 + number]), json!(100 + number)),
            Subject::Append => {
                let part = format!("x{number};");
                let text = format!("{}{part}", state.as_str().unwrap());
                ("append", json!(part), json!(text))
            }
            Subject::Add => ("add", json!(number), with(&state, number)),
            Subject::Remove => {
                history.push(("add", json!(number), json!(number)));
                let before = std::mem::take(&mut state);
                state = with(&before, number);
                ("remove", json!(number), before)
            }
        };
        let [success, refusal] = answers(number);
        history.push((
            f,
            argument,
            if *fate == Fate::Refused { refusal } else { success },
        ));
        if *fate == Fate::Done {
            state = after;
        }
        history.push((read, Value::Null, state.clone()));
    }
    history
}

/// The calls as events with the answer in a field of its own.
fn with_results(history: &[Call]) -> String {
    let mut text = String::new();
    for (f, argument, answer) in history {
        let mut event = json!({ "type": "invoke", "process": 0, "f": f, "value": argument });
        text += &format!("{event}\n");
        event["type"] = json!("ok");
        event[if ["get", "read"].contains(f) { "value" } else { "result" }] = answer.clone();
        text += &format!("{event}\n");
    }
    text
}

/// The verdict in each form of the history, if there is one. `void=` must make no difference.
fn verdicts(subject: Subject, history: &[Call]) -> Vec<(Option<Validity>, String)> {
    let [plain, keyed, whole] = forms(history);
    let mut texts = vec![plain, whole, with_results(history)];
    texts.extend((!matches!(subject, Subject::Add | Subject::Remove)).then_some(keyed));
    let void = format!("void={}", history[history.len() - 2].0);
    let mut verdicts = Vec::new();
    for text in texts {
        for map in ["", &void] {
            let verdict = analysed(&text, None, map).map(|found| found.report.validity);
            verdicts.push((verdict.ok(), format!("{map}\n{text}")));
        }
    }
    verdicts
}

/// The verdict for a user who always takes the first map that a reason offers.
fn advised(text: &str, map: &str) -> Option<Validity> {
    match analysed(text, None, map) {
        Ok(found) => Some(found.report.validity),
        Err(reason) => {
            let next = reason
                .split("valid with --map '")
                .nth(1)?
                .split('\'')
                .next()?;
            (!map.contains(next)).then(|| advised(text, &format!("{map},{next}")))?
        }
    }
}

#[test]
fn a_refusal_is_no_lost_update() {
    for subject in SUBJECTS {
        for answers in ANSWERS {
            let correct = history(subject, answers, &[Fate::Done, Fate::Refused]);
            for (verdict, text) in verdicts(subject, &correct) {
                assert_ne!(verdict, Some(Validity::Invalid), "{text}");
            }
            let [text, ..] = forms(&correct);
            assert_eq!(advised(&text, ""), Some(Validity::Valid), "{text}");
        }
    }
}

#[test]
fn a_refusal_excuses_no_lost_update() {
    let fates = [Fate::Refused, Fate::Done, Fate::Lost, Fate::Done];
    for subject in SUBJECTS {
        for answers in ANSWERS {
            let found = verdicts(subject, &history(subject, answers, &fates));
            for (verdict, text) in &found {
                assert_ne!(*verdict, Some(Validity::Valid), "{text}");
            }
            assert_eq!(found[0].0, Some(Validity::Invalid), "{}", found[0].1);
        }
    }
}

#[test]
fn a_flag_beside_visible_updates_excuses_no_lost_one() {
    let answers: Answers = |call| [0; 2].map(|_| json!({ "batched": call % 2 == 0 }));
    let fates = [&[Fate::Done; 8][..], &[Fate::Lost]].concat();
    for subject in SUBJECTS {
        let (verdict, text) = &verdicts(subject, &history(subject, answers, &fates))[0];
        assert_eq!(*verdict, Some(Validity::Invalid), "{text}");
    }
}

#[test]
fn an_entry_for_one_function_leaves_the_others_alone() {
    for (answers, map) in [
        (
            [json!({ "index": 3 }), json!({})],
            "status=F.index,F.index:*=ok,F.index:=ok,put/F.index:=fail",
        ),
        ([json!(71), json!(0)], "void=put,put:0=fail"),
    ] {
        for (read, exit) in [(4, 0), (5, 1), (0, 1)] {
            let puts = [4, 5].into_iter().zip(answers.clone());
            let puts = puts.map(|(value, answer)| ("put", json!(value), answer));
            let history = Vec::from_iter(puts.chain([("get", Value::Null, json!(read))]));
            let [plain, _, whole] = forms(&history);
            for (text, field) in [(plain, "value"), (whole, "result")] {
                let map = map.replace('F', field);
                expect(&["--map", &map], &text, exit, "");
            }
        }
    }
}

#[test]
fn a_read_without_data_may_have_been_refused() {
    for answers in &ANSWERS[..12] {
        let [mut success, refusal] = answers(1);
        let history = |success: &Value| {
            let get = |answer: &Value| ("get", Value::Null, answer.clone());
            let put = |value: i64| ("put", json!(value), json!(value));
            [put(4), put(5), get(success), get(&refusal), get(success)]
        };
        for (read, is_stale) in [(5, false), (4, true)] {
            success["value"] = json!(read);
            let [plain, _, whole] = forms(&history(&success));
            for text in [plain, whole] {
                let verdict = analysed(&text, None, "").map(|found| found.report.validity);
                assert_eq!(
                    verdict.ok(),
                    is_stale.then_some(Validity::Invalid),
                    "{text}"
                );
            }
        }
    }
}

#[test]
fn a_read_may_be_refused_with_a_message_or_as_writes_are() {
    for [success, refusal] in [
        [json!("OK"), json!("MOVED 0 10.0.0.1:6379")],
        [json!("OK"), json!("CLUSTERDOWN")],
        [json!(true), json!(false)],
        [json!(71), json!(-1)],
        [json!(71), json!(0)],
    ] {
        let map = if success.is_boolean() { "" } else { "void=put" };
        for (read, is_broken) in [("b", false), ("a", true)] {
            let history = [
                ("put", json!("a"), success.clone()),
                ("put", json!("b"), success.clone()),
                ("put", json!("c"), refusal.clone()),
                ("get", Value::Null, refusal.clone()),
                ("get", Value::Null, json!(read)),
            ];
            for text in forms(&history) {
                let verdict = analysed(&text, None, map).map(|found| found.report.validity);
                assert_eq!(verdict == Ok(Validity::Invalid), is_broken, "{text}");
            }
        }
    }
}

#[test]
fn a_flag_that_stands_beside_data_is_no_refusal() {
    let put = |value: i64| ("put", json!(value), json!({ "wrong_leader": false }));
    let get = |value: i64| {
        (
            "get",
            Value::Null,
            json!({ "wrong_leader": false, "value": value }),
        )
    };
    let refused = ("put", json!(6), json!({ "wrong_leader": true }));
    let [.., text] = forms(&[put(4), put(5), refused, get(4)]);
    expect(&[], &text, 1, "Stale read");
}

#[test]
fn a_redirected_swap_has_compared_nothing() {
    for (code, exit) in [(307, 0), (412, 1)] {
        let history = [
            ("put", json!(4), json!({ "status": 200 })),
            ("cas", json!([4, 5]), json!({ "status": code })),
            ("get", Value::Null, json!({ "status": 200, "value": 4 })),
        ];
        let options = ["--map", "result.status:307=fail", "--failed-cas-informs"];
        expect(&options, &forms(&history)[2], exit, "");
    }
}

#[test]
fn a_read_that_finds_nothing_may_be_wrapped() {
    let history = [
        ("put", json!(4), json!({ "Ok": null })),
        ("delete", Value::Null, json!({ "Ok": true })),
        ("get", Value::Null, json!({ "Ok": null })),
    ];
    let [text, ..] = forms(&history);
    assert_eq!(advised(&text, ""), Some(Validity::Valid));
}

#[test]
fn the_advice_on_a_correct_store_leads_to_valid() {
    let put = |value: i64, answer: Value| ("put", json!(value), answer);
    let get = |answer: Value| ("get", Value::Null, answer);
    let incr = |answer: Value| ("incr", json!(2), answer);
    let cas = |new: i64, word: &str| ("cas", json!([4, new]), json!(word));
    let said = |f, argument: Value, word: &str| (f, argument, json!({ "r": word }));
    let coded = |code: i64| json!({ "status": code });
    for history in [
        vec![
            put(4, coded(200)),
            get(coded(307)),
            get(json!({ "status": 200, "body": 4 })),
        ],
        vec![
            put(4, coded(200)),
            put(5, coded(307)),
            ("cas", json!([9, 6]), coded(409)),
            get(json!(4)),
        ],
        vec![
            said("put", json!(4), "done"),
            said("put", json!(5), "later"),
            said("cas", json!([9, 6]), "mismatch"),
            get(json!(4)),
        ],
        vec![incr(json!(2)), get(json!(-1)), get(json!(2))],
        vec![put(4, json!([true, null])), get(json!([true, 4]))],
        vec![put(4, json!("ok")), get(json!([4, true]))],
        vec![put(4, json!(4)), put(5, Value::Null), get(json!(4))],
        vec![incr(json!(2)), incr(json!(-1)), get(json!(2))],
        vec![
            incr(json!(2)),
            incr(Value::Null),
            get(Value::Null),
            get(json!(2)),
        ],
        vec![
            put(4, json!(4)),
            cas(5, "STORED"),
            cas(6, "EXISTS"),
            get(json!(5)),
        ],
    ] {
        let [text, ..] = forms(&history);
        assert_eq!(advised(&text, ""), Some(Validity::Valid), "{text}");
    }
}

#[test]
fn a_store_that_refuses_every_read_is_not_accused() {
    let history = super::calls(&[
        r#""op":"put","value":4,"wrong_leader":false"#,
        r#""op":"get","result":null,"wrong_leader":true"#,
    ]);
    expect(&[], &history, 2, "not covered with");
    let history = [
        ("put", json!("a"), json!("OK")),
        ("get", Value::Null, json!("BUSY")),
    ];
    for text in forms(&history) {
        expect(&[], &text, 2, "not covered with");
    }
}

#[test]
fn a_request_id_hides_no_missing_answer() {
    let answer = |value: Value, id: &str| json!({ "value": value, "request_id": id });
    let history = [
        ("put", json!(4), answer(json!(4), "r1")),
        ("put", json!(5), answer(Value::Null, "r2")),
        ("get", Value::Null, answer(json!(4), "r3")),
    ];
    expect(&[], &forms(&history)[2], 2, "valid with --map 'put:=info'");
}

#[test]
fn false_may_say_that_a_key_is_absent_unless_a_message_disagrees() {
    let put = ("put", json!(4), json!({ "success": true }));
    let get = |answer: Value| ("get", Value::Null, answer);
    let found = get(json!({ "success": true, "value": 4 }));
    let stale = [put.clone(), found.clone(), get(json!({ "success": false }))];
    expect(&[], &forms(&stale)[2], 2, "'get:false=absent'");
    for (message, exit) in [(json!("not the leader"), 0), (Value::Null, 1)] {
        let answer = json!({ "success": false, "message": message });
        let history = [put.clone(), ("delete", Value::Null, answer), found.clone()];
        expect(
            &["--map", "delete:false=absent"],
            &forms(&history)[2],
            exit,
            "",
        );
    }
}

#[test]
fn null_from_a_counter_or_a_set_may_be_a_refusal() {
    for (f, answer, state) in [
        ("incr", json!(2), json!(2)),
        ("add", json!("ok"), json!([2])),
    ] {
        let read = |answer: Value| ("read", Value::Null, answer);
        let history = [(f, json!(2), answer), read(Value::Null), read(state)];
        expect(&[], &forms(&history)[2], 2, "valid with --map 'read:=info'");
    }
}

#[test]
fn null_from_a_delete_is_judged_if_writes_fill_that_member() {
    let update = |f, value: Value, before: Value| (f, value, json!({ "prev": before }));
    for (before, exit) in [(json!("v5"), 0), (Value::Null, 2)] {
        let history = [
            update("put", json!("v4"), Value::Null),
            update("put", json!("v5"), json!("v4")),
            ("get", Value::Null, json!({ "value": "v5" })),
            update("delete", Value::Null, before),
        ];
        expect(&[], &forms(&history)[2], exit, "");
    }
}

#[test]
fn null_from_a_delete_is_judged_if_writes_answer_the_previous_value() {
    let history = [
        ("put", json!("v4"), Value::Null),
        ("put", json!("v5"), json!("v4")),
        ("delete", Value::Null, Value::Null),
    ];
    for text in forms(&history) {
        expect(
            &[],
            &text,
            2,
            "a violation with --map 'f:delete=get-and-set'",
        );
    }
}

#[test]
fn a_flag_of_reads_that_is_always_false_may_say_that_they_found_nothing() {
    let text = r#"{"stage":"invoke","client":0,"op":"put","value":1}
{"stage":"ok","client":0,"op":"put","response":{"result":null}}
{"stage":"invoke","client":0,"op":"put","value":2}
{"stage":"ok","client":0,"op":"put","response":{"result":null}}
{"stage":"invoke","client":0,"op":"get"}
{"stage":"fail","client":0,"op":"get","response":{"hit":false,"result":null}}
{"stage":"invoke","client":0,"op":"get"}
{"stage":"ok","client":0,"op":"get","response":{"hit":false,"result":null}}
"#;
    expect(&[], text, 2, "found=response.hit");
    expect(&["--map", "found=response.hit"], text, 1, "");
}
