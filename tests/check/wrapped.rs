//! The answer of an update is judged in any form, and a wrapper around a result accuses no store.

use super::{calls, events, expect};

/// A put, and then two deletes with these answers.
fn deleted(answers: [&str; 2]) -> String {
    let [first, second] = answers.map(|answer| format!(r#""op":"del","key":"k",{answer}"#));
    let put = r#""op":"put","key":"k","value":"v","out":{"success":true}"#;
    calls(&[
        put,
        r#""op":"get","key":"k","out":{"value":"v"}"#,
        &first,
        &second,
    ])
}

#[test]
fn the_answer_of_a_delete_is_judged_in_any_form() {
    for (yes, no, option) in [
        (
            r#""out":{"success":true}"#,
            r#""out":{"success":false}"#,
            "del:false=absent",
        ),
        (
            r#""out":{"was_there":true}"#,
            r#""out":{"was_there":false}"#,
            "applied=out.was_there",
        ),
        (
            r#""out":{"rows":1}"#,
            r#""out":{"rows":0}"#,
            "applied=out.rows",
        ),
        (r#""result":1"#, r#""result":0"#, "flag=del"),
        (r#""result":"1""#, r#""result":"0""#, "flag=del"),
        (
            r#""out":{"rows":"1"}"#,
            r#""out":{"rows":"0"}"#,
            "applied=out.rows",
        ),
    ] {
        expect(&[], &deleted([yes, no]), 0, "valid");
        let wrong = deleted([no, yes]);
        expect(&[], &wrong, 2, &format!("violation with --map '{option}'"));
        expect(&["--map", option], &wrong, 1, "VIOLATION");
    }
    let never = r#""out":{"deleted":false}"#;
    expect(&[], &deleted([never, never]), 1, "VIOLATION");
    let twice = [
        (0, "put", "5", "5"),
        (0, "delete", "null", "1"),
        (1, "delete", "null", "1"),
        (0, "get", "null", "null"),
    ];
    expect(
        &[],
        &events(&twice),
        2,
        "violation with --map 'flag=delete'",
    );
    expect(&["--map", "void=delete"], &events(&twice), 0, "valid");
}

#[test]
fn a_delete_that_can_say_not_found_has_found_its_key() {
    let history = |second: &str| {
        let statuses = ["ok", second, "not_found"]
            .map(|status| format!(r#""op":"delete","status":"{status}""#));
        let put = r#""op":"put","value":2,"status":"ok""#;
        calls(&[
            put,
            &statuses[0],
            &statuses[1],
            &statuses[2],
            r#""op":"get","status":"not_found""#,
        ])
    };
    expect(&[], &history("not_found"), 0, "valid");
    expect(&[], &history("ok"), 1, "VIOLATION");
}

#[test]
fn a_swap_that_found_another_value_is_a_violation() {
    let history = |previous: i64| {
        let swap =
            format!(r#""op":"cas","old":4,"new":5,"out":{{"swapped":true,"before":{previous}}}"#);
        calls(&[
            r#""op":"write","value":4"#,
            &swap,
            r#""op":"read","out":{"value":5}"#,
        ])
    };
    let known = ["--map", "result=out.before,current=cas"];
    expect(&[], &history(4), 0, "valid");
    expect(&known, &history(4), 0, "valid");
    expect(
        &[],
        &history(9),
        2,
        "--map 'result=out.before' --map 'current=cas'",
    );
    expect(&known, &history(9), 1, "although it found 9");
}

#[test]
fn an_object_around_a_result_accuses_no_store() {
    let history = |found: &str| {
        events(&[
            (0, "enq", "4", "4"),
            (0, "enq", "5", "5"),
            (1, "deq", "null", found),
        ])
    };
    expect(
        &[],
        &history(r#"{"head":4}"#),
        2,
        "valid with --map 'value=value.head'",
    );
    expect(
        &["--map", "value=value.head"],
        &history(r#"{"head":4}"#),
        0,
        "valid",
    );
    expect(&[], &history(r#"{"head":5}"#), 1, "VIOLATION");
}

#[test]
fn null_in_place_of_the_usual_answer_accuses_no_store() {
    let history = |[usual, last]: [&str; 2]| {
        let write = |value, answer| format!(r#""op":"write","value":{value},"result":{answer}"#);
        calls(&[
            &write(4, usual),
            &write(6, last),
            r#""op":"read","result":4"#,
        ])
    };
    for usual in ["4", r#""OK""#, "{}"] {
        expect(
            &[],
            &history([usual, "null"]),
            2,
            "valid with --map 'write:=info'",
        );
        expect(
            &["--map", "write:=ok"],
            &history([usual, "null"]),
            1,
            "Stale read",
        );
    }
    expect(&[], &history(["null", "null"]), 1, "Stale read");
    let read = |answers: [&str; 2]| {
        let [first, last] = answers.map(|answer| format!(r#""op":"read","out":{answer}"#));
        calls(&[
            &first,
            r#""op":"write","value":4"#,
            r#""op":"read","out":{"value":4}"#,
            &last,
        ])
    };
    expect(
        &[],
        &read([r#"{"found":false}"#, "null"]),
        2,
        "valid with --map 'read:=info'",
    );
    expect(&[], &read(["null", "null"]), 1, "VIOLATION");
}

/// Each wraps the text of a result, and comes with the path that unwraps it.
const WRAPPERS: [(&str, &str); 6] = [
    (r#"{"zq":@}"#, "result.zq"),
    (r#"{"meta":"a","inner":{"zq":@}}"#, "result.inner.zq"),
    ("[@]", "result.0"),
    (r#"["ok",@]"#, "result.1"),
    (r#""{\"zq\":@}""#, "result.zq"),
    (r#""Some(@)""#, "result.Some"),
];

#[test]
fn no_wrapper_hides_the_answer_of_an_update() {
    for (wrapper, path) in WRAPPERS {
        for (f, first, [right, wrong], last, role) in [
            (r#""delete""#, "put", ["0", "1"], "null", "applied"),
            (r#""incr","value":1"#, "incr", ["2", "1"], "2", "result"),
        ] {
            let history = |second: &str| {
                let update =
                    |result| format!(r#""op":{f},"result":{}"#, wrapper.replace('@', result));
                let (put, get) = (r#""op":"put","value":7"#, r#""op":"get","result":7"#);
                let before = if first == "put" { vec![put, get] } else { Vec::new() };
                let read = format!(r#""op":"get","result":{last}"#);
                calls(&[&before[..], &[&update("1"), &update(second), &read]].concat())
            };
            expect(&[], &history(right), 0, "valid");
            let option = format!("violation with --map '{role}={path}");
            expect(&[], &history(wrong), 2, &option);
        }
    }
}

#[test]
fn no_wrapper_around_a_read_accuses_a_store_or_excuses_one() {
    // A deeper object is refused, with the same option.
    for (wrapper, path) in WRAPPERS.into_iter().skip(2) {
        let history = |found| {
            let read = format!(r#""op":"get","result":{}"#, wrapper.replace('@', found));
            calls(&[r#""op":"put","value":3"#, r#""op":"put","value":4"#, &read])
        };
        expect(
            &[],
            &history("4"),
            2,
            &format!("valid with --map 'result={path}"),
        );
        expect(&[], &history("3"), 1, "VIOLATION");
    }
}

#[test]
fn a_count_that_no_state_explains_is_a_violation() {
    let counts = deleted([r#""result":1"#, r#""result":0"#]);
    expect(&["--map", "flag=del"], &counts, 0, "valid");
    let twice = deleted([r#""result":2"#, r#""result":0"#]);
    expect(&["--map", "flag=del"], &twice, 1, "can never return 2");
}
