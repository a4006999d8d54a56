//! If two readings of a file disagree, the verdict is `unknown`, and each option that it names gives
//! the verdict that it says.

use super::{calls, check, events, expect};

/// The arguments in a text such as `--init 0 --map 'a=b'`.
fn arguments(options: &str) -> Vec<&str> {
    let parts = options.split('\'').enumerate();
    let words = parts.flat_map(|(at, part)| match at % 2 {
        0 => Vec::from_iter(part.split_whitespace()),
        _ => vec![part],
    });
    words.collect()
}

/// Follows both pieces of advice. `passing` and `failing` are the options that they should name.
#[track_caller]
fn settles(history: &str, [passing, failing]: [&str; 2]) {
    let (exit, text) = check(&["--json", "-"], history);
    let document: serde_json::Value = serde_json::from_str(&text).expect(&text);
    let reason = document["report"]["unknown"].as_str().unwrap_or_default();
    let advice = format!("It is valid with {passing}, and a violation with {failing};");
    assert!(exit == 2 && reason.contains(&advice), "{exit}: {reason}");
    for (options, expected) in [(passing, 0), (failing, 1)] {
        let (exit, text) = check(&[arguments(options), vec!["-"]].concat(), history);
        assert_eq!(exit, expected, "{options}: {text}");
    }
}

const PUT: &str = r#""op":"put","value":"a""#;
const GET_A: &str = r#""op":"get","result":"a""#;
const GET_B: &str = r#""op":"get","result":"b""#;
const CAS: &str = r#""op":"cas","old":"a","new":"b""#;

#[test]
fn a_refusal_of_a_matching_cas_is_not_valid() {
    let options = ["--failed-cas-informs=false", "--failed-cas-informs"];
    for refusal in [
        r#""swapped":false"#,
        r#""succeeded":false"#,
        r#""result":false"#,
        r#""result":"mismatch""#,
        r#""result":{"mismatch":"a"}"#,
        r#""status":"fail","error":"compare failed""#,
    ] {
        let status = if refusal.contains("status") { r#","status":"ok""# } else { "" };
        let history = |old: &str| {
            let cas = format!(r#""op":"cas","old":"{old}","new":"b",{refusal}"#);
            calls(&[&format!("{PUT}{status}"), &cas, &format!("{GET_A}{status}")])
        };
        settles(&history("a"), options);
        assert_eq!(check(&["-"], &history("z")).0, 0, "{refusal}");
    }
    let jepsens = [(0, "write", "1", "1"), (1, "cas", "[1,2]", "false")];
    settles(&events(&jepsens), options);
}

#[test]
fn a_call_without_its_flag_may_have_answered_false() {
    let swapped = r#""op":"cas","old":"a","new":"a""#;
    for (flag, silent) in [("success", "info"), ("result", "ok")] {
        let history = calls(&[PUT, &format!(r#"{swapped},"{flag}":true"#), CAS, GET_B]);
        settles(
            &history,
            [&format!("--map 'cas:={silent}'"), "--map 'cas:=no'"],
        );
    }
    let jepsens = events(&[
        (0, "write", "1", "1"),
        (0, "cas", "[1,2]", "true"),
        (0, "cas", "[2,3]", "null"),
        (0, "read", "null", "3"),
    ]);
    settles(&jepsens, ["--map 'cas:=ok'", "--map 'cas:=no'"]);
    let never_swapped = [
        PUT,
        r#""op":"cas","old":"z","new":"b""#,
        &format!(r#"{GET_A},"found":true"#),
    ];
    settles(
        &calls(&never_swapped),
        ["--map 'cas:=no'", "--map 'cas:=ok'"],
    );
    let unfound = [
        r#""op":"get""#,
        PUT,
        CAS,
        &format!(r#"{GET_B},"found":true"#),
    ];
    settles(&calls(&unfound), ["--map 'cas:=ok'", "--map 'cas:=no'"]);
    assert_eq!(check(&["-"], &calls(&unfound[1..])).0, 0);
    let lost = [PUT, &format!(r#"{GET_A},"ok":true"#), r#""op":"get""#];
    settles(&calls(&lost), ["--map 'get:=info'", "--map 'get:=absent'"]);
    let aborted = [
        r#""value":[["append","k",1]],"error":"conflict""#,
        r#""value":[["append","k",2]],"committed":true"#,
        r#""value":[["r","k",[1,2]]],"committed":true"#,
    ];
    settles(&calls(&aborted), ["--map 'txn:=info'", "--map 'txn:=fail'"]);
}

#[test]
fn a_cas_may_have_been_refused_in_a_file_without_any_flag() {
    let history = calls(&[PUT, r#""op":"cas","old":"z","new":"b""#, GET_A]);
    settles(&history, ["--map 'cas:=no'", "--map 'cas:=ok'"]);
    let with_status = history.replace(r#""start""#, r#""status":"ok","start""#);
    expect(&[], &with_status, 1, "VIOLATION");
}

#[test]
fn a_flag_that_is_false_may_be_a_failure_or_an_absent_key() {
    let ok = |fields: &str| format!(r#"{fields},"ok":true"#);
    let denied = r#""op":"put","value":"b","ok":false"#;
    let history = |put: &str, last| calls(&[&ok(PUT), put, &ok(last)]);
    let of_put = ["--map 'put:false=info'", "--map 'put:false=fail'"];
    settles(&history(denied, GET_B), of_put);
    expect(&[], &history(denied, GET_A), 0, "valid");
    let timed_out = history(&format!(r#"{denied},"error":"timeout""#), GET_B);
    expect(&["--map", "put:false=fail"], &timed_out, 0, "valid");
    let answered = [(0, "put", "1", "false"), (1, "get", "null", "1")];
    settles(&events(&answered), of_put);

    let [unfound, empty] = [r#""op":"get","ok":false"#, r#""op":"get","ok":true"#];
    let of_get = ["--map 'get:false=fail'", "--map 'get:false=absent'"];
    settles(&calls(&[&ok(PUT), &ok(GET_A), unfound]), of_get);
    expect(&[], &calls(&[unfound, &ok(PUT), &ok(GET_A)]), 0, "valid");
    expect(
        &[],
        &calls(&[empty, &ok(PUT), &ok(GET_A), unfound]),
        0,
        "valid",
    );
}

#[test]
fn an_update_may_answer_the_previous_total() {
    let history = |[add, subtract]: [&str; 2], last| {
        calls(&[
            r#""op":"get","result":0"#,
            &format!(r#""op":"{add}","value":5,"result":0"#),
            &format!(r#""op":"{add}","value":3,"result":5"#),
            &format!(r#""op":"{subtract}","value":2,"result":{last}"#),
            r#""op":"get","result":6"#,
        ])
    };
    for [add, subtract] in [["incr", "decr"], ["add", "sub"]] {
        let [previous, new] = [
            format!("--map 'f:{add}=get-and-add' --map 'f:{subtract}=get-and-subtract'"),
            format!("--map 'f:{add}=add-and-get' --map 'f:{subtract}=subtract-and-get'"),
        ];
        settles(&history([add, subtract], 8), [&previous, &new]);
        expect(&[], &history([add, subtract], 7), 1, "VIOLATION");
    }
    expect(&[], &history(["fetch_add", "fetch_sub"], 8), 0, "valid");
    expect(&[], &history(["fetch_add", "fetch_sub"], 6), 1, "VIOLATION");
    let among_strings = |total| {
        let add = format!(r#""key":"n","op":"faa","value":3,"result":{total}"#);
        calls(&[&format!(r#""key":"s",{PUT}"#), &add])
    };
    expect(&[], &among_strings(0), 0, "valid");
    expect(&[], &among_strings(3), 1, "VIOLATION");
}

#[test]
fn an_empty_string_may_differ_from_an_absent_key() {
    let history = |last| {
        let found = format!(r#"{GET_A},"found":true"#);
        calls(&[PUT, &found, r#""op":"put","value":"""#, last])
    };
    settles(
        &history(r#""op":"get","found":false"#),
        ["--model kv", "--model cas-register"],
    );
    let kept = history(r#""op":"get","result":"","found":true"#);
    expect(&[], &kept, 0, "valid");

    let deleted = |last| {
        let found = format!(r#"{GET_A},"found":true"#);
        calls(&[PUT, &found, r#""op":"delete""#, last])
    };
    let came_back = deleted(r#""op":"get","found":true"#);
    settles(&came_back, ["--model kv", "--model expiring-kv"]);
    let [empty, found] = [r#""op":"put","value":"""#, r#""op":"delete","found":true"#];
    let options = ["--model expiring-kv", "--model kv"];
    settles(&calls(&[PUT, GET_A, empty, found]), options);
    let found_a = format!(r#"{GET_A},"found":true"#);
    let left_out = calls(&[PUT, &found_a, r#""op":"put""#, found]);
    expect(&[], &left_out, 2, "'value:=zero' --model expiring-kv");
    let gone = deleted(r#""op":"get","result":"","found":false"#);
    expect(&[], &gone, 0, "valid");
}

#[test]
fn a_total_that_is_left_out_may_be_zero() {
    let history = |f: &str, answers: [&str; 3], last: i32| {
        let update = |(amount, answer)| format!(r#""op":"{f}","value":{amount}{answer}"#);
        let [a, b, c] = [(2, answers[0]), (3, answers[1]), (last, answers[2])].map(update);
        calls(&[&a, &b, &c, &format!(r#""op":"get","result":{}"#, 5 + last)])
    };
    let new = [r#","result":2"#, r#","result":5"#, ""];
    let previous = ["", r#","result":2"#, r#","result":5"#];
    for f in ["incr", "add"] {
        expect(&[], &history(f, new, -5), 0, "valid");
        let void = format!("--map 'void={f}'");
        settles(&history(f, new, -4), [&void, "--map 'result:=zero'"]);
        let map = format!("--map=f:{f}=get-and-add");
        expect(&[], &history(f, previous, 1), 2, "=get-and-add");
        expect(&[&map], &history(f, previous, 1), 0, "valid");
    }
    expect(&[], &history("faa", previous, 1), 0, "valid");
}

#[test]
fn a_result_that_is_always_zero_may_be_a_total() {
    let [one, two] = [r#""op":"incr","result":1"#, r#""op":"incr","result":2"#];
    let history = calls(&[one, two, r#""op":"decr","result":0"#]);
    let options = ["--map 'void=decr'", "--map 'f:decr=subtract-and-get'"];
    settles(&history, options);
}

#[test]
fn a_flag_that_no_record_has_can_be_named() {
    let ok = |fields: &str| format!(r#"{fields},"ok":true"#);
    let history = |last| {
        calls(&[
            &ok(PUT),
            &ok(r#""op":"cas","old":"z","new":"b""#),
            &ok(last),
        ])
    };
    expect(&["--map=applied=swapped"], &history(GET_A), 0, "valid");
    expect(&["--map=applied=swapped"], &history(GET_B), 1, "VIOLATION");
}

#[test]
fn a_refusal_that_shows_the_expected_value_is_not_valid() {
    let history = |held: &str| {
        let put = format!(r#""op":"put","value":"{held}""#);
        calls(&[
            PUT,
            GET_A,
            &put,
            &format!(r#"{CAS},"result":{{"mismatch":"a"}}"#),
        ])
    };
    let exits = |held| {
        [
            &[][..],
            &["--failed-cas-informs=false"],
            &["--failed-cas-informs"],
        ]
        .map(|it| check(&[it, &["--map=current=cas", "-"]].concat(), &history(held)).0)
    };
    assert_eq!(exits("a"), [2, 0, 1]);
    assert_eq!(exits("c"), [1, 1, 2]);
}

#[test]
fn completions_may_be_whole_calls() {
    let stale = calls(&[
        r#""type":"ok","f":"write","value":1"#,
        r#""type":"ok","f":"read","value":null"#,
    ]);
    let stale = stale
        .replace("client", "process")
        .replace("start", "sent_at");
    settles(
        &stale.replace("\"end", "\"t2"),
        [
            "--map 'ignore=sent_at,ignore=t2'",
            "--map 'start=sent_at,end=t2'",
        ],
    );
    settles(
        &stale.replace("\"end", "\"time"),
        ["--map 'ignore=sent_at'", "--map 'start=sent_at,end=time'"],
    );
}

#[test]
fn guesses_about_values_are_settled() {
    let doubled = [(0, "add-and-get", "3", "6"), (1, "read", "null", "6")];
    settles(&events(&doubled), ["--init 3", "--init 0"]);
    let retried = [(0, "get-and-add", "3", "6"), (1, "read", "null", "9")];
    settles(&events(&retried), ["--init 6", "--init 0"]);
    let opened = [(0, "add-and-get", "3", "103"), (1, "read", "null", "103")];
    expect(&[], &events(&opened), 0, "starts at 100");
    let queue = [(1, "dequeue", "null", "-1"), (0, "enqueue", "1", "1")];
    settles(
        &events(&queue),
        ["--map 'result:-1=absent'", "--map 'result:-1=value'"],
    );
    let shelves = [
        (0, "write", r#"1,"shelf":1"#, "1"),
        (1, "read", r#"null,"shelf":2"#, "null"),
    ];
    settles(
        &events(&shelves),
        ["--map 'key=shelf'", "--map 'ignore=shelf'"],
    );
    let adds = [r#""op":"add","value":1,"result":1"#; 2];
    settles(
        &calls(&adds),
        ["--map 'void=add'", "--map 'f:add=add-and-get'"],
    );
}

#[test]
fn two_guesses_may_decide_a_verdict_only_together() {
    // One reading is offered only by the other.
    let swapped = r#""op":"cas","old":"a","new":"a","success":true"#;
    settles(
        &calls(&[PUT, swapped, CAS, GET_A]),
        [
            "--map 'cas:=info' --failed-cas-informs=false",
            "--map 'cas:=no' --failed-cas-informs",
        ],
    );
    // Each explains one of two wrong reads.
    let history = calls(&[
        r#""op":"read","result":-1,"status":"ok""#,
        r#""op":"write","value":4,"status":"fail","error":"broken pipe""#,
        r#""op":"read","result":4,"status":"ok""#,
        r#""op":"write","value":5,"status":"ok""#,
    ]);
    settles(
        &history,
        [
            "--map 'result:-1=absent' --map 'error:broken pipe=info'",
            "--map 'result:-1=value' --map 'error:broken pipe=fail'",
        ],
    );
}

#[test]
fn increments_that_always_answer_their_amount_may_only_repeat_it() {
    let incr = |amount| format!(r#""op":"incr","value":{amount},"result":{amount}"#);
    let history = calls(&[&incr(2), &incr(5), &incr(1), r#""op":"get","result":8"#]);
    settles(
        &history,
        ["--map 'void=incr'", "--map 'f:incr=add-and-get'"],
    );
}

/// A transaction that commits, one with this ending, and a read of what the second wrote.
fn read_after(ending: &str) -> String {
    calls(&[
        r#""value":[["w","k",1]],"committed":true"#,
        &format!(r#""value":[["w","k",2]],{ending}"#),
        r#""value":[["r","k",2]],"committed":true"#,
    ])
}

#[test]
fn the_entry_for_a_missing_flag_spares_an_error_that_is_no_refusal() {
    let history = read_after(r#""error":"link was lost""#);
    expect(&[], &history, 0, "valid");
    expect(&["--map", "txn:=fail"], &history, 0, "valid");
    expect(
        &["--map", "error:link was lost=fail"],
        &history,
        1,
        "Dirty read",
    );
}

#[test]
fn a_failure_is_definite_only_if_its_error_is_a_refusal() {
    for (error, name) in [
        (r#""link is down""#, "link is down"),
        (r#"{"id":7,"text":"new leader"}"#, "*new leader*"),
    ] {
        let [info, fail] = ["info", "fail"].map(|it| format!("--map 'error:{name}={it}'"));
        let history = read_after(&format!(r#""committed":false,"err":{error}"#));
        settles(&history, [&info, &fail]);
    }
    for definite in [
        r#""committed":false"#,
        r#""committed":false,"error":"deadlock detected""#,
        r#""committed":false,"aborted":true,"error":"link is down""#,
    ] {
        expect(&[], &read_after(definite), 1, "Dirty read");
    }
    let jepsens = events(&[(0, "write", "1", "1"), (1, "read", "null", "1")]);
    let failed = r#""fail","error":"link is down","process":0"#;
    expect(
        &[],
        &jepsens.replace(r#""ok","process":0"#, failed),
        1,
        "Dirty read",
    );
}

#[test]
fn an_error_that_reads_like_a_refusal_is_checked_both_ways() {
    let history = |ending: &str, last| calls(&[PUT, &format!("{CAS},{ending}"), last]);
    for (ending, entry) in [
        (r#""error":"conflict""#, "error:conflict"),
        (
            r#""error":{"code":409,"message":"Conflict"}"#,
            "error:*conflict*",
        ),
        (r#""result":{"Ok":{"Err":"a"}}"#, "result.Ok.Err:*"),
    ] {
        let [info, fail] = ["info", "fail"].map(|it| format!("--map '{entry}={it}'"));
        settles(&history(ending, GET_B), [&info, &fail]);
        expect(&[], &history(ending, GET_A), 0, "valid");
    }
    for unknown in [
        r#""error":"connection aborted""#,
        r#""error":"conflict","unknown":true"#,
    ] {
        expect(&[], &history(unknown, GET_B), 0, "valid");
    }
    let variant = history(r#""error":{"Mismatch":{"current":"a"}}"#, GET_B);
    expect(&[], &variant, 1, "Dirty read");
    expect(&["--map", "error:*Mismatch*=info"], &variant, 0, "valid");
}

#[test]
fn a_value_that_is_left_out_may_be_zero() {
    let [one, found_one] = [
        r#""op":"put","value":1"#,
        r#""op":"get","result":1,"found":true"#,
    ];
    let [bare, found, absent] = [
        r#""op":"put""#,
        r#""op":"get","found":true"#,
        r#""op":"get""#,
    ];
    let zero = r#""op":"put","value":0"#;
    expect(
        &[],
        &calls(&[zero, found, one, found_one]),
        0,
        "leaves out the value 0",
    );
    expect(&[], &calls(&[one, found_one, bare, found]), 0, "valid");
    expect(
        &[],
        &calls(&[one, found_one, bare, found, absent]),
        1,
        "VIOLATION",
    );
    let [as_nil, as_zero] = ["--map 'value:=nil'", "--map 'value:=zero'"];
    settles(&calls(&[one, found_one, bare, absent]), [as_nil, as_zero]);
    let counter = |total| {
        let get = format!(r#""op":"get","result":{total}"#);
        calls(&[r#""op":"incr","value":2"#, r#""op":"incr""#, &get])
    };
    settles(&counter(2), [as_zero, as_nil]);
    expect(&[], &counter(3), 0, "valid");
    let like_echoes = [
        r#""op":"incr","value":2,"result":2"#,
        r#""op":"incr","value":-2"#,
        r#""op":"incr","value":1,"result":1"#,
        r#""op":"incr","result":1"#,
    ];
    settles(&calls(&like_echoes), [as_zero, as_nil]);
    let create = r#""op":"cas","value":1"#;
    let swap = r#""op":"cas","old":1,"value":2"#;
    expect(
        &[],
        &calls(&[create, swap, r#""op":"get","result":2"#]),
        0,
        "valid",
    );
    let twice = [create, swap, r#""op":"get","result":2"#, create];
    expect(&[], &calls(&twice), 1, "VIOLATION");
    settles(
        &calls(&[
            absent,
            zero,
            r#""op":"cas","new":2"#,
            r#""op":"get","result":2"#,
        ]),
        ["--map 'old:=zero'", "--map 'old:=nil'"],
    );
    let only_creates = calls(&[create, found_one]);
    expect(&[], &only_creates, 254, "--map 'old:=nil'");
    expect(&["--map", "old:=nil,cas:=ok"], &only_creates, 0, "valid");
    settles(
        &calls(&[absent, zero, create, swap, r#""op":"get","result":2"#]),
        ["--map 'old:=zero'", "--map 'old:=nil'"],
    );
}
