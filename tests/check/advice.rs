//! If two readings of a file disagree, the verdict is `unknown`, and each option that it names gives
//! the verdict that it says.

use super::{calls, check, events};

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
