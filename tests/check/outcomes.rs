//! Outcomes, arguments and answers in the forms that other writers give them.

use super::{calls, events, expect};

const PUT: &str = r#""op":"put","value":"a""#;

fn get(result: &str) -> String {
    format!(r#""op":"get","result":{result}"#)
}

#[test]
fn a_refusal_is_judged_beside_deletes_if_the_store_has_compared() {
    let history = |ending: &str| {
        let ok = |fields: &str| format!(r#"{fields},"status":"ok""#);
        let cas = format!(r#""op":"cas","old":"a","new":"b",{ending}"#);
        calls(&[&ok(r#""op":"delete""#), &ok(PUT), &cas, &ok(&get("\"a\""))])
    };
    let informs = ["--failed-cas-informs"];
    expect(&informs, &history(r#""status":412"#), 1, "failed cas");
    expect(&informs, &history(r#""status":"fail""#), 1, "failed cas");
    expect(&[], &history(r#""status":"fail""#), 0, "valid");
    for error in ["not leader", "term mismatch"] {
        let ending = format!(r#""status":"fail","error":"{error}""#);
        expect(&informs, &history(&ending), 0, "valid");
    }
}

#[test]
fn a_refused_cas_may_answer_an_object() {
    let history = |answer: &str| {
        let cas = format!(r#""op":"cas","old":"x","new":"b","result":{answer}"#);
        calls(&[r#""op":"put","value":"c""#, PUT, &cas, &get("\"a\"")])
    };
    let current = ["--map", "current=cas"];
    for answer in [
        r#"{"mismatch":"V"}"#,
        r#"{"expected":"x","actual":"V"}"#,
        r#"{"conflict":{"was":"V"}}"#,
    ] {
        expect(&current, &history(&answer.replace('V', "a")), 0, "valid");
        expect(
            &current,
            &history(&answer.replace('V', "c")),
            1,
            "Stale read",
        );
    }
    expect(&current, &history(r#"{"mismatch":null}"#), 1, "VIOLATION");
    let unnamed = history(r#"{"was":"a"}"#);
    expect(&[], &unnamed, 254, r#"result:{"was" "a"}=fail"#);
    expect(
        &["--map", r#"result:{"was" "a"}=fail"#],
        &unnamed,
        0,
        "valid",
    );
    let (two, advice) = (
        history(r#"{"was":"a","by":"n1"}"#),
        "result=result.was,current=cas",
    );
    expect(&current, &two, 254, advice);
    expect(&["--map", advice], &two, 0, "valid");
}

#[test]
fn the_arguments_of_a_cas_may_be_an_object() {
    let history = |arguments, found| {
        let cas = (0, "cas", arguments, arguments);
        events(&[(0, "write", "1", "1"), cas, (1, "read", "null", found)])
    };
    for arguments in [
        r#"{"old":1,"new":2}"#,
        r#"{"to":2,"from":1}"#,
        r#"{"expected":1,"value":2}"#,
    ] {
        expect(&[], &history(arguments, "2"), 0, "valid");
        expect(&[], &history(arguments, "1"), 1, "Stale read");
    }
    let keyed = r#"[7,{"old":1,"new":2}]"#;
    let keyed = [
        (0, "write", "[7,1]", "[7,1]"),
        (0, "cas", keyed, keyed),
        (1, "read", "[7,null]", "[7,2]"),
    ];
    expect(&[], &events(&keyed), 0, "valid");
    let (unnamed, advice) = (
        history(r#"{"if":1,"then":2}"#, "2"),
        "old=value.if,new=value.then",
    );
    expect(&[], &unnamed, 254, advice);
    expect(&["--map", advice], &unnamed, 0, "valid");
}

#[test]
fn a_field_of_outcomes_is_no_function() {
    for (field, [yes, no]) in [("type", ["ok", "fail"]), ("kind", ["committed", "aborted"])] {
        let history = |outcome| {
            calls(&[
                &format!(r#""{field}":"{outcome}","value":[["append","k",1]]"#),
                &format!(r#""{field}":"{yes}","value":[["r","k",[1]]]"#),
            ])
        };
        expect(&[], &history(yes), 0, "valid");
        expect(&[], &history(no), 1, "Dirty read");
    }
}

#[test]
fn an_update_may_answer_its_amount_with_the_total() {
    for ([first, second, wrong], asked) in [
        (["[5,5]", "[2,3]", "[2,4]"], ["5", "2"]),
        (["[5,5]", "[3,2]", "[4,2]"], ["5", "2"]),
        (["[5,5]", "[2,3]", "[2,4]"], ["[5,null]", "[2,null]"]),
    ] {
        let history = |answer| {
            let add = (0, "incr-and-get", asked[0], first);
            events(&[
                add,
                (1, "decr-and-get", asked[1], answer),
                (0, "read", "null", "3"),
            ])
        };
        expect(&[], &history(second), 0, "valid");
        expect(&[], &history(wrong), 1, "VIOLATION");
    }
}

#[test]
fn strings_and_counters_may_share_a_history() {
    let history = |total, found: &str| {
        calls(&[
            &format!(r#""key":"s",{PUT}"#),
            r#""key":"n","op":"put","value":"7""#,
            r#""key":"n","op":"incr","result":8"#,
            &format!(r#""key":"n","op":"decrby","value":3,"result":{total}"#),
            &format!(r#""key":"n",{}"#, get(found)),
        ])
    };
    for options in [&[][..], &["--consistency", "sequential"]] {
        expect(options, &history(5, "\"5\""), 0, "valid");
        expect(options, &history(5, "\"6\""), 1, "VIOLATION");
        expect(options, &history(6, "\"5\""), 1, "VIOLATION");
    }
    expect(&["--map", "void=decrby"], &history(6, "\"5\""), 0, "valid");
}

#[test]
fn a_dirty_read_does_not_show_that_its_writer_committed() {
    let (twice, between) = (r#"[["append",1,5],["append",1,7]]"#, r#"[["append",1,6]]"#);
    let read = (2, "txn", r#"[["r",1,null]]"#, r#"[["r",1,[5,6,7]]]"#);
    let committed = events(&[(0, "txn", twice, twice), (1, "txn", between, between), read]);
    let open = committed.replace(r#""ok","process":0"#, r#""info","process":0"#);
    let weakest = ["--consistency", "read-uncommitted"];
    expect(&weakest, &committed, 1, "G0");
    expect(&weakest, &open, 0, "valid");
    expect(&["--consistency", "read-committed"], &open, 1, "G0");
}

#[test]
fn writes_follow_reads_does_not_ask_for_a_sessions_own_writes() {
    let history = |last: &[(i64, &str, &str, &str)]| {
        let first = [
            (0, "write", "[1,10]", "[1,10]"),
            (1, "read", "[1,null]", "[1,10]"),
            (1, "write", "[2,20]", "[2,20]"),
            (2, "read", "[2,null]", "[2,20]"),
        ];
        events(&[&first, last].concat())
    };
    let overlooked = history(&[
        (2, "write", "[1,30]", "[1,30]"),
        (2, "read", "[1,null]", "[1,10]"),
    ]);
    let options = |claims| ["--assume", "one-order", "--consistency", claims];
    expect(
        &options("writes-follow-reads"),
        &overlooked,
        2,
        "cannot be checked",
    );
    expect(
        &options("writes-follow-reads,monotonic-reads"),
        &overlooked,
        2,
        "cannot be checked",
    );
    expect(
        &options("writes-follow-reads,read-your-writes"),
        &overlooked,
        1,
        "no-common-order",
    );
    let missed = history(&[(2, "read", "[1,null]", "[1,null]")]);
    expect(
        &options("writes-follow-reads"),
        &missed,
        1,
        "write-without-its-reads",
    );
}

#[test]
fn a_damaged_time_is_named_where_it_stands() {
    let event = |time: &str, kind: &str| {
        format!(
            "{{\n  \"time\": {time},\n  \"type\": \"{kind}\",\n  \"process\": 0,\n  \"f\": \"read\"\n}}"
        )
    };
    let [first, second] = [event("\"soon\"", "invoke"), event("2", "ok")];
    expect(&[], &format!("[\n{first},\n{second}\n]\n"), 254, ":3:11: ");
    for [start, end] in [
        ["\"1,000,250\"", "\"1,000,300\""],
        ["900", "1 250"],
        ["1.000.250", "1.000.300"],
    ] {
        let table = format!("op,value,start,end\nwrite,1,{start},{end}\n");
        expect(&[], &table, 254, "without thousands separators");
    }
}
