//! A member of an update's answer is judged whatever its name: it may say whether the key existed,
//! be the previous value, or mark a refusal.

use faultbench_checkers::check::report::Validity;
use proptest::prelude::*;
use serde_json::{Value, json};

use super::layouts::analysed;
use super::voids::{Call, forms};
use super::{calls, events, expect};

/// What a write answers, given the previous value.
type Answer = fn(Option<i64>) -> Value;

const ANSWERS: [Answer; 8] = [
    |before| json!({ "existed": before.is_some() }),
    |before| json!({ "ok": true, "fresh": before.is_none(), "node": "n1" }),
    |before| json!({ "replaced": i64::from(before.is_some()) }),
    |before| json!({ "did": if before.is_some() { "updated" } else { "created" } }),
    |before| {
        before.map_or(
            json!({ "term": 2, "fresh": true }),
            |_| json!({ "term": 2 }),
        )
    },
    |before| json!({ "was": before }),
    |before| json!({ "ok": true, "before": before }),
    |before| {
        before.map_or(
            json!({ "term": 2 }),
            |old| json!({ "term": 2, "kv": { "v": old } }),
        )
    },
];

/// Writes and deletes of one key, each followed by a read. The write `wrong` misjudges the key.
fn history(answer: Answer, are_deletes: &[bool], wrong: Option<usize>) -> Vec<Call> {
    let (mut history, mut stored) = (Vec::new(), None);
    for (number, is_delete) in are_deletes.iter().enumerate() {
        let value = 10 + number as i64;
        if *is_delete && wrong != Some(number) {
            history.push(("delete", Value::Null, Value::Null));
            stored = None;
        } else {
            let said = if wrong == Some(number) { stored.xor(Some(10)) } else { stored };
            history.push(("put", json!(value), answer(said)));
            stored = Some(value);
        }
        history.push(("get", Value::Null, json!(stored)));
    }
    history
}

/// The verdict, and if there is none the verdicts with the two maps that the reason offers.
fn verdicts(text: &str) -> Vec<Validity> {
    let verdict = |map: &str| analysed(text, None, map).map(|found| found.report.validity);
    let reason = match verdict("order=time") {
        Ok(verdict) => return vec![verdict],
        Err(reason) => reason,
    };
    let maps = reason.split("--map '").skip(1);
    let maps = maps.filter_map(|rest| rest.split('\'').next());
    Vec::from_iter(maps.map(|map| verdict(map).unwrap_or_else(|why| panic!("{why}\n{text}"))))
}

fn as_events(history: &[Call]) -> [String; 2] {
    let [plain, keyed, _] = forms(history);
    [plain, keyed]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn what_a_write_says_about_its_key_is_judged(
        answer in prop::sample::select(&ANSWERS),
        later in prop::collection::vec(prop::bool::weighted(0.3), 1..8),
        wrong in any::<prop::sample::Index>(),
    ) {
        let are_deletes = [vec![false, false, false, true, false], later].concat();
        for text in as_events(&history(answer, &are_deletes, None)) {
            // The names `fresh` and `replaced` do not tell which value stands for a new key.
            let is_open = ["fresh", "replaced"].iter().any(|name| text.contains(name));
            let right = &[Validity::Valid, Validity::Invalid][..1 + usize::from(is_open)];
            prop_assert_eq!(verdicts(&text), right, "{}", text);
        }
        let wrong = Some(wrong.index(are_deletes.len()));
        for text in as_events(&history(answer, &are_deletes, wrong)) {
            prop_assert_eq!(verdicts(&text), [Validity::Valid, Validity::Invalid], "{}", text);
        }
    }
}

#[test]
fn a_store_that_always_misjudges_its_key_is_not_valid() {
    let backwards: [Answer; 5] = [
        |before| json!({ "created": before.is_some() }),
        |before| json!({ "existed": before.is_none() }),
        |before| json!({ "fresh": before.is_some() }),
        |before| json!({ "did": if before.is_some() { "created" } else { "updated" } }),
        |before| json!({ "did": if before.is_some() { "fresh" } else { "again" } }),
    ];
    for answer in backwards {
        for text in as_events(&history(answer, &[false, false, true, false], None)) {
            let right = [Validity::Valid, Validity::Invalid];
            assert_eq!(verdicts(&text), right, "{text}");
        }
    }
}

#[test]
fn a_refusal_in_a_member_is_no_lost_write() {
    for [success, refusal] in [
        [
            json!({ "wrong_leader": false }),
            json!({ "wrong_leader": true }),
        ],
        [json!({ "accepted": true }), json!({ "accepted": false })],
        [json!({ "stored": 1 }), json!({ "stored": 0 })],
        [json!({ "node": "n1" }), json!({ "leader": "n2" })],
        [json!({ "r": "done" }), json!({ "r": "later" })],
    ] {
        let history = |read: i64| {
            let put = |value: i64, answer: &Value| ("put", json!(value), answer.clone());
            let get = ("get", Value::Null, json!(read));
            [put(5, &success), put(6, &success), put(7, &refusal), get]
        };
        for text in as_events(&history(6)) {
            assert_eq!(
                verdicts(&text),
                [Validity::Valid, Validity::Invalid],
                "{text}"
            );
        }
        for text in as_events(&history(9)) {
            assert_eq!(verdicts(&text), [Validity::Invalid], "{text}");
        }
    }
}

#[test]
fn a_member_that_stands_beside_visible_writes_excuses_no_lost_one() {
    for answer in ANSWERS {
        let mut history = history(answer, &[false; 6], None);
        history.last_mut().unwrap().2 = json!(14);
        for text in as_events(&history) {
            assert_eq!(verdicts(&text), [Validity::Invalid], "{text}");
        }
    }
}

#[test]
fn harmless_members_change_no_verdict() {
    let answer = |number: i64| {
        let node = format!("n{}", 1 + number % 2);
        let request = format!("r-{number}");
        json!({
            "leader": node,
            "leader_id": number % 2,
            "request": request,
            "took_ms": number % 2,
            "retried": number > 5,
        })
    };
    for (read, right) in [(6, Validity::Valid), (5, Validity::Invalid)] {
        let puts = [4, 5, 6].map(|value| ("put", json!(value), answer(value)));
        let history = [&puts[..], &[("get", Value::Null, json!(read))]].concat();
        for text in as_events(&history) {
            assert_eq!(verdicts(&text), [right], "{text}");
        }
    }
}

#[test]
fn a_member_that_never_varies_may_be_an_answer() {
    for (f, answer, read) in [
        ("put", json!({ "created": true }), json!(6)),
        ("put", json!({ "found": false }), json!(6)),
        ("put", json!({ "existed": 0 }), json!(6)),
        ("put", json!({ "result": "created" }), json!(6)),
        ("put", json!({ "previous": null }), json!(6)),
        ("add", json!({ "added": false }), json!([5, 6])),
    ] {
        let update = |value: i64| (f, json!(value), answer.clone());
        for text in as_events(&[update(5), update(6), ("read", Value::Null, read)]) {
            assert_eq!(
                verdicts(&text),
                [Validity::Valid, Validity::Invalid],
                "{text}"
            );
        }
    }
}

#[test]
fn a_delete_may_answer_the_previous_value() {
    for (last, right) in [
        (2, &[Validity::Valid][..]),
        (1, &[Validity::Valid, Validity::Invalid]),
    ] {
        let put = |value: i64| ("put", json!(value), json!(value));
        let delete = |before: Option<i64>| ("delete", Value::Null, json!({ "was": before }));
        let get = ("get", Value::Null, Value::Null);
        let history = [
            put(1),
            delete(Some(1)),
            delete(None),
            put(2),
            delete(Some(last)),
            get,
        ];
        for text in forms(&history) {
            assert_eq!(verdicts(&text), right, "{text}");
        }
    }
}

#[test]
fn a_code_for_a_new_key_is_judged_inside_a_result() {
    let put = |code| format!(r#""op":"put","key":"k","value":1,"result":{{"status":{code}}}"#);
    for (third, exit, says) in [(200, 0, "valid"), (201, 2, "'result.status:201=created'")] {
        let text = calls(&[&put(201), &put(200), &put(third)]);
        expect(&[], &text, exit, says);
    }
}

/// Each function says with a word what it has found. The call `wrong` says the opposite.
fn worded(words: [[&str; 2]; 3], wrong: Option<usize>) -> Vec<Call> {
    let [put, cas, delete] = words;
    let calls = [
        ("put", json!(1), put, false),
        ("put", json!(2), put, true),
        ("cas", json!([2, 3]), cas, true),
        ("cas", json!([7, 4]), cas, false),
        ("cas", json!([3, 5]), cas, true),
        ("delete", Value::Null, delete, true),
        ("delete", Value::Null, delete, false),
        ("put", json!(6), put, false),
        ("delete", Value::Null, delete, true),
        ("delete", Value::Null, delete, false),
        ("cas", json!([6, 8]), cas, false),
    ];
    let answered =
        calls
            .into_iter()
            .enumerate()
            .map(|(number, (f, argument, words, has_found))| {
                let word = words[usize::from(has_found != (wrong == Some(number)))];
                (f, argument, json!({ "did": word }))
            });
    Vec::from_iter(answered.chain([("get", Value::Null, Value::Null)]))
}

#[test]
fn the_words_of_all_functions_are_judged_together() {
    for words in [
        [
            ["created", "updated"],
            ["mismatch", "swapped"],
            ["not_found", "deleted"],
        ],
        [["fresh", "again"], ["stale", "won"], ["gone", "dropped"]],
    ] {
        let [text, _] = as_events(&worded(words, None));
        let reason = analysed(&text, None, "order=time").err().unwrap();
        let map = reason.split('\'').nth(1).unwrap();
        for wrong in [None].into_iter().chain((0..11).map(Some)) {
            let [text, _] = as_events(&worded(words, wrong));
            let options = ["--map", map, "--failed-cas-informs"];
            expect(&options, &text, i32::from(wrong.is_some()), "");
        }
    }
}

#[test]
fn writes_and_deletes_may_share_a_flag() {
    let existed = |f, value, did| (f, value, json!({ "existed": did }));
    for (answers, right) in [
        ([true, false], &[Validity::Valid][..]),
        ([true, true], &[Validity::Valid, Validity::Invalid]),
    ] {
        let puts = [
            existed("put", json!(4), false),
            existed("put", json!(5), true),
        ];
        let deletes = answers.map(|did| existed("delete", Value::Null, did));
        let get = [("get", Value::Null, Value::Null)];
        for text in as_events(&[&puts[..], &deletes, &get].concat()) {
            assert_eq!(verdicts(&text), right, "{text}");
        }
    }
    let history = [
        existed("put", json!(4), false),
        existed("delete", Value::Null, false),
    ];
    let map = "status=result.existed,result.existed:false=created";
    expect(
        &["--map", map],
        &forms(&history)[2],
        2,
        "--map 'flag=delete'",
    );
}

#[test]
fn a_map_for_one_member_leaves_the_others_in_question() {
    let previous = ["--map", "result=value.prev,f:put=get-and-set"];
    let refused = events(&[
        (0, "put", "1", r#"{"prev":null}"#),
        (0, "put", "2", r#"{"error":"not leader"}"#),
        (1, "put", "3", r#"{"prev":1}"#),
    ]);
    expect(
        &previous,
        &refused,
        2,
        "valid with --map 'error=value.error'",
    );
    let deleted = events(&[
        (0, "put", "4", r#"{"prev":null}"#),
        (0, "delete", "null", r#"{"prev":4}"#),
        (0, "delete", "null", r#"{"prev":null}"#),
        (0, "get", "null", "null"),
    ]);
    expect(&previous, &deleted, 0, "");
    for (name, [success, refusal]) in [("accepted", ["true", "false"]), ("go", ["null", r#""n2""#])]
    {
        let [success, refusal] = [success, refusal].map(|word| format!(r#"{{"{name}":{word}}}"#));
        let history = events(&[
            (0, "put", "1", &success),
            (0, "put", "2", &refusal),
            (1, "get", "null", "1"),
        ]);
        expect(
            &["--map", &format!("status=value.{name}")],
            &history,
            2,
            "was refused",
        );
    }
}

#[test]
fn of_two_flags_the_rarer_answers_a_swap() {
    let history = calls(&[
        r#""op":"put","value":1"#,
        r#""op":"cas","value":[1,2],"result":{"accepted":true,"swapped":true}"#,
        r#""op":"cas","value":[7,3],"result":{"accepted":true,"swapped":false}"#,
        r#""op":"get","result":2"#,
    ]);
    expect(&["--map", "applied=result.accepted"], &history, 0, "");
}

#[test]
fn a_flag_that_is_left_out_may_stand_for_a_new_key() {
    let map = [
        "--map",
        "status=result.replaced,result.replaced:true=ok,result.replaced:=created",
    ];
    for (third, exit) in [(r#","replaced":true"#, 0), ("", 1)] {
        let put = |flag| format!(r#""op":"put","value":1,"result":{{"ok":true{flag}}}"#);
        let history = calls(&[&put(""), &put(r#","replaced":true"#), &put(third)]);
        expect(&map, &history, exit, "");
    }
}

#[test]
fn a_latency_or_a_request_number_is_no_count_and_no_result() {
    for name in ["latency_ms", "req"] {
        let numbered = |f, argument, number: i64| (f, argument, json!({ name: number }));
        let delete = |number| numbered("delete", Value::Null, number);
        let get = ("get", Value::Null, Value::Null);
        let history = [
            ("put", json!(9), json!(9)),
            delete(0),
            delete(2),
            delete(3),
            get,
        ];
        for text in forms(&history) {
            assert_eq!(verdicts(&text), [Validity::Valid], "{text}");
        }
    }
    let put = r#""op":"put","value":1,"result":{"status":200,"node":"n3"}"#;
    expect(&[], &calls(&[put, r#""op":"get","result":1"#]), 0, "");
}

#[test]
fn a_declined_swap_does_not_create_its_key() {
    let history = events(&[
        (0, "cas", "[4,2]", "false"),
        (0, "put", "1", r#"{"found":true}"#),
        (0, "delete", "null", "null"),
        (0, "put", "2", r#"{"found":false}"#),
    ]);
    expect(&["--map", "found=value.found"], &history, 1, "");
}

#[test]
fn one_of_two_overlapping_writes_must_have_created_the_key() {
    for (first, exit) in [(false, 0), (true, 1)] {
        let put = |client, found| {
            let span = r#""start":20,"end":30"#;
            format!(r#"{{"client":{client},"op":"put","value":{client},"found":{found},{span}}}"#)
        };
        let before = calls(&[r#""op":"put","value":9,"found":false"#, r#""op":"delete""#]);
        let history = format!("{before}{}\n{}\n", put(4, first), put(5, true));
        expect(&[], &history, exit, "");
    }
}

#[test]
fn a_swap_that_a_status_declines_still_shows_what_it_found() {
    for (found, exit) in [(1, 0), (9, 1)] {
        let answer = format!(r#"{{"success":false,"current":{found}}}"#);
        let history = events(&[
            (0, "write", "1", "1"),
            (0, "cas", "[7,3]", &answer),
            (0, "cas", "[1,2]", r#"{"success":true,"current":1}"#),
        ]);
        expect(
            &["--map", "status=value.success,current=cas"],
            &history,
            exit,
            "",
        );
    }
}

#[test]
fn a_request_id_beside_a_status_leaves_a_delete_judged() {
    for (codes, exit) in [([204, 404, 404], 0), ([204, 404, 204], 1)] {
        let answer = |code| json!({ "status": code, "request_id": "a3fc" });
        let deletes = codes.map(|code| ("delete", Value::Null, answer(code)));
        let history = [&[("put", json!(4), answer(200))][..], &deletes].concat();
        let fields = ["value", "value.1", "result"];
        for (text, field) in forms(&history).iter().zip(fields) {
            let map = format!("status={field}.status");
            let map = if field == "value.1" { map + ",key=value.0,value=value.1" } else { map };
            expect(&["--map", &map], text, exit, "");
        }
    }
}

#[test]
fn a_previous_value_is_judged_beside_wrapped_reads() {
    for (last, exit) in [(5, 0), (4, 2)] {
        let put =
            |value: i64, before: Option<i64>| ("put", json!(value), json!({ "prev": before }));
        let get = ("get", Value::Null, json!({ "value": 6 }));
        let [text, _] = as_events(&[put(4, None), put(5, Some(4)), put(6, Some(last)), get]);
        expect(&["--map", "value=value.value"], &text, exit, "");
    }
}

#[test]
fn a_stored_word_in_the_answer_of_a_swap_is_no_status() {
    for (found, exit) in [("a", 0), ("y", 1)] {
        let history = [
            ("put", json!("y"), json!("OK")),
            ("put", json!("a"), json!("OK")),
            (
                "cas",
                json!(["a", "b"]),
                json!({ "swapped": true, "prev": found }),
            ),
            (
                "cas",
                json!(["z", "c"]),
                json!({ "swapped": false, "prev": "b" }),
            ),
        ];
        expect(&["--map", "current=cas"], &forms(&history)[2], exit, "");
    }
}
