//! The laws of learning, on a model of a store in many wordings.

use std::collections::BTreeMap;

use faultbench_workloads::{Call, Failure};

use super::*;
use crate::runner::client::spare_keys::SpareKeys;
use crate::targets::survey::{Effect, Try};
use crate::topology::node::NodeId;

/// A value, a missing key, a finished write, a refusal, and an error that no survey sees. Each
/// begins with an HTTP status, or with `-` for text over TCP.
const WORDINGS: [[&str; 5]; 28] = [
    ["200 $V", "404 ", "303 see $K", "503 ", "500 "],
    [
        r#"200 {"value":$V}"#,
        "404 ",
        r#"200 {"result":1}"#,
        r#"200 {"result":0}"#,
        "500 ",
    ],
    [
        "200 $V",
        "422 no such key",
        "200 ",
        "422 not the leader",
        "422 lost while committing",
    ],
    ["- V $V", "- -1", "- 1", "- 0", "- ERR"],
    [r#"200 [{"v":"$B"}]"#, "404 ", "200 true", "500 ", "502 "],
    [r#"200 {"v":$V}"#, "404 ", "200 true", "503 ", "200 false"],
    [
        r#"200 {"value":"$V","error":""}"#,
        r#"200 {"value":"","error":""}"#,
        r#"200 {"error":""}"#,
        "503 ",
        r#"200 {"value":"","error":"timeout"}"#,
    ],
    [
        "- 200 $V",
        "- 404 missing",
        "- 200 stored",
        "- 301 $L",
        "- 500 17",
    ],
    [
        "- $V",
        "- none",
        "- Write succeeded",
        "- Write failed: follower",
        "- Write failed: timeout",
    ],
    [
        "- $V",
        "- none",
        "- SET $K $V OK",
        "- SET $K FAILED",
        "- SET $K TIMEOUT",
    ],
    [
        "- Hello\n> $V",
        "- Hello\n> nil",
        "- Hello\n> OK",
        "- Hello\n> not leader",
        "- Hello\n> busy",
    ],
    [
        r#"200 {"value":"$V"}"#,
        r#"500 {"error":"key $K not found at $L"}"#,
        "200 ",
        r#"500 {"error":"not leader"}"#,
        r#"500 {"error":"read index timed out"}"#,
    ],
    ["200 $V", "404 ", "204 ", "503 try $L", "500 "],
    [
        "200 $V",
        "404 no such key",
        "200 ",
        "404 ask the leader",
        "500 ",
    ],
    ["200 $V", "404 ", "200 ", "400 follower", "504 "],
    [
        "200 $V",
        "200 ",
        "200 OK",
        "200 NOT_LEADER $L",
        "200 TIMEOUT",
    ],
    ["200 $V", "200 -1", "200 done", "200 elsewhere", "200 oops"],
    [
        r#"200 {"$K":"$V"}"#,
        r#"200 {"$K":""}"#,
        "200 ",
        "500 ",
        "502 ",
    ],
    [
        r#"200 {"v":"$B"}"#,
        r#"500 {"message":"key $K not found"}"#,
        "201 {}",
        "421 ",
        "500 {}",
    ],
    [
        r#"200 {"Ok":"$V"}"#,
        r#"200 {"Ok":""}"#,
        r#"200 {"Ok":{"log_id":{"index":$K}}}"#,
        r#"200 {"Err":{"ForwardToLeader":{"addr":"$L"}}}"#,
        r#"200 {"Err":{"QuorumNotEnough":{"got":[1]}}}"#,
    ],
    [
        r#"200 {"success":true,"value":$V}"#,
        r#"200 {"success":false}"#,
        r#"200 {"success":true}"#,
        r#"200 {"success":false,"leader":"$L"}"#,
        r#"200 {"success":false,"error":"timeout"}"#,
    ],
    [
        r#"200 {"value":1$V}"#,
        r#"200 {"value":0}"#,
        "200 {}",
        r#"200 {"value":0,"wrongLeader":true}"#,
        r#"200 {"value":0,"error":"busy"}"#,
    ],
    [
        r#"200 {"code":0,"data":{"value":"$V","version":$K}}"#,
        r#"200 {"code":1004,"data":null}"#,
        r#"200 {"code":0,"data":null}"#,
        r#"200 {"code":1001,"data":null}"#,
        r#"200 {"code":1002,"data":null}"#,
    ],
    [
        r#"200 {"status":"ok","result":"$K=$V","node":"$L"}"#,
        r#"200 {"status":"ok","result":null,"node":"$L"}"#,
        r#"200 {"status":"ok","node":"$L"}"#,
        r#"200 {"status":"elsewhere","node":"$L"}"#,
        r#"200 {"status":"busy","result":null,"node":"$L"}"#,
    ],
    ["- $V", "- (nil)", "- OK", "- MOVED $L", "- ERR busy"],
    ["- VALUE $K $V", "- END", "- STORED", "- TRY $L", "- ERROR"],
    [
        "- $K:$V",
        "- $K not found",
        "- set $K",
        "- I am not the leader",
        "- failed",
    ],
    [
        "- +$V",
        "- +",
        "- +OK 12",
        "- -ERR leader is n1",
        "- -ERR no quorum",
    ],
];
const CAS: Call = Call::Cas {
    key: 900_000_000,
    old: 1,
    new: 73_400_099,
};
const VALUE: usize = 0;
const MISSING: usize = 1;
const WRITTEN: usize = 2;
const REFUSAL: usize = 3;
const ERROR: usize = 4;

/// What a follower does with a write, and with a read.
type Follower = (usize, usize);

fn response(wording: &str, key: usize, value: i64, leader: &str) -> Response {
    use base64::Engine;
    let (status, text) = wording.split_once(' ').unwrap();
    let ending = status.parse().map_or(Ending::Line, Ending::Http);
    let key = SpareKeys::Numbers
        .read(key)
        .key()
        .unwrap()
        .as_int()
        .unwrap();
    let encoded = base64::prelude::BASE64_STANDARD.encode(value.to_string());
    let text = text.replace("$K", &key.to_string()).replace("$L", leader);
    Response::new(
        ending,
        &text
            .replace("$V", &value.to_string())
            .replace("$B", &encoded),
    )
}

fn target(lines: &[Line]) -> Description {
    let lines = lines
        .iter()
        .map(|line| format!("{} = {}\n", line.key, line.value));
    let text = format!(
        "nodes = 2\nport = 1\nworkloads = 'register'\nclient.http = 'http://{{ip}}:1'\n\
         process = [{{ command = ['a'] }}]\n{}",
        String::from_iter(lines)
    );
    Description::parse(&text, "store", "/".into()).unwrap()
}

/// A survey in which n1 leads.
fn learned(wording: [&str; 5], follower: Follower, file: &Description) -> Learned {
    learned_with(wording, follower, file, &[])
}

/// `swaps` has responses to `cas`, each with whether its condition was false.
fn learned_with(
    wording: [&str; 5],
    follower: Follower,
    file: &Description,
    swaps: &[(&str, bool)],
) -> Learned {
    let (rules, mut samples, mut stored) = (Rules::of(file), Vec::new(), BTreeMap::new());
    let mut note = |node, call: Call, response: Response| {
        samples.push(Sample {
            node: NodeId(node),
            outcome: rules.outcome(&call, &response),
            response: Some(response),
            is_after_election: true,
            call,
        });
    };
    for pass in 0..2 {
        for (key, node) in [0, 0, 1, 1].into_iter().enumerate() {
            let value = 73_400_000 + 10 * pass + key as i64;
            let said = wording[if node == 0 { WRITTEN } else { follower.0 }];
            if node == 0 {
                stored.insert(key, value);
            }
            let response = response(said, key, value, "10.0.0.1:80");
            note(node, SpareKeys::Numbers.write(key, value), response);
        }
        for (node, key) in (0..2).flat_map(|node| [0, 1, 2, 3, 9, 0].map(|key| (node, key))) {
            let said = match (node, follower.1) {
                (0, _) | (_, VALUE) if stored.contains_key(&key) => VALUE,
                (0, _) | (_, VALUE) => MISSING,
                (_, said) => said,
            };
            let value = stored.get(&key).copied().unwrap_or_default();
            let response = response(wording[said], key, value, "10.0.0.1:80");
            note(node, SpareKeys::Numbers.read(key), response);
        }
    }
    let tried = |(said, must_fail): &(&str, bool)| {
        let (call, response) = (CAS, response(said, 0, 0, ""));
        let sample = Sample {
            outcome: rules.outcome(&call, &response),
            response: Some(response),
            call,
            ..samples[0].clone()
        };
        let effect = if *must_fail { Effect::Impossible } else { Effect::Shown };
        Try { sample, effect }
    };
    let tries = swaps.iter().map(tried).collect();
    let surveyed = Samples {
        samples,
        tries,
        empty: None,
    };
    learn(file, &Topology::of(2), &surveyed)
}

/// The outcome under the learned rules, with another key, value and leader than in the survey.
fn later(lines: &[Line], wording: &str, call: &Call) -> (Outcome, bool) {
    let (rules, response) = (
        Rules::of(&target(lines)),
        response(wording, 77, 5, "10.0.0.23:81"),
    );
    (
        rules.outcome(call, &response),
        rules.says_not_leader(call, &response),
    )
}

fn calls() -> [Call; 2] {
    [SpareKeys::Numbers.read(77), SpareKeys::Numbers.write(77, 5)]
}

#[test]
fn the_learned_rules_read_every_response_and_are_then_complete() {
    let [read, write] = calls();
    for (wording, follower) in WORDINGS
        .iter()
        .flat_map(|&all| [VALUE, REFUSAL].map(|reads| (all, (REFUSAL, reads))))
    {
        // Unknown words for a write alone could just as well acknowledge it.
        if wording[REFUSAL].contains("elsewhere") && follower.1 == VALUE {
            continue;
        }
        let lines = learned(wording, follower, &target(&[])).lines;
        let context = format!("{wording:?} {follower:?} {lines:#?}");
        let later = |said: usize, call| later(&lines, wording[said], call);
        assert_eq!(
            later(VALUE, &read),
            (Outcome::Ok(Some(5.into())), false),
            "{context}"
        );
        assert_eq!(
            later(MISSING, &read),
            (Outcome::Ok(Some(Value::Nil)), false),
            "{context}"
        );
        assert_eq!(
            later(WRITTEN, &write),
            (Outcome::Ok(None), false),
            "{context}"
        );
        assert!(
            matches!(later(REFUSAL, &write), (Outcome::Info(_), true)),
            "{context}"
        );
        assert_eq!(later(REFUSAL, &read).1, follower.1 == REFUSAL, "{context}");
        assert!(
            matches!(later(ERROR, &write).0, Outcome::Info(_)),
            "{context}"
        );
        let failed = later(ERROR, &read).0;
        assert!(
            matches!(failed, Outcome::Fail(Failure::Unavailable(_))),
            "{failed:?} {context}"
        );
        let again = learned(wording, follower, &target(&lines));
        assert!(
            again.lines.is_empty() && again.notes.is_empty() && !again.is_incomplete,
            "{again:?} {context}"
        );
    }
}

#[test]
fn no_learned_rule_excuses_a_lost_write() {
    let [read, write] = calls();
    let losses = [
        (WRITTEN, VALUE),
        (WRITTEN, MISSING),
        (WRITTEN, REFUSAL),
        (REFUSAL, MISSING),
    ];
    for (wording, follower) in WORDINGS
        .iter()
        .flat_map(|&all| losses.map(|loss| (all, loss)))
    {
        let Learned { lines, notes, .. } = learned(wording, follower, &target(&[]));
        let context = format!("{wording:?} {follower:?} {lines:#?}");
        assert_eq!(
            later(&lines, wording[WRITTEN], &write).0,
            Outcome::Ok(None),
            "{context}"
        );
        let nothing = Outcome::Ok(Some(Value::Nil));
        assert_eq!(
            later(&lines, wording[MISSING], &read).0,
            nothing,
            "{context}"
        );
        assert!(!notes.is_empty(), "{context}");
    }
}

#[test]
fn a_follower_that_acknowledges_in_other_words_has_still_acknowledged() {
    let [_, write] = calls();
    for (own, forwarded) in [
        (r#"200 {"ok":true}"#, r#"200 {"ok":true,"leader":"$L"}"#),
        (r#"200 {"role":"leader"}"#, r#"200 {"role":"follower"}"#),
        (
            r#"200 {"status":"ok"}"#,
            r#"200 {"status":"forwarded","leader":"$L"}"#,
        ),
        (
            r#"200 {"status":"ok"}"#,
            r#"200 {"status":"later","leader":"$L"}"#,
        ),
        ("200 stored", "201 queued"),
        ("200 OK", "200 OK (forwarded to the leader)"),
    ] {
        let wording = ["200 $V", "404 ", own, forwarded, ""];
        let lines = learned(wording, (REFUSAL, VALUE), &target(&[])).lines;
        assert_eq!(
            later(&lines, forwarded, &write).0,
            Outcome::Ok(None),
            "{lines:?}"
        );
    }
}

#[test]
fn a_false_condition_is_no_success_and_no_refusal_and_is_declined_only_if_it_says_so() {
    for (written, refusal, failed, is_declined) in [
        ("- 200 stored", "- 301 $L", "- 412 mismatch", true),
        ("200 ", "400 not the leader", "400 compare failed", true),
        (
            r#"200 {"ok":true}"#,
            "503 ",
            r#"200 {"ok":false,"error":"ErrVersion"}"#,
            true,
        ),
        (r#"200 {"ok":true}"#, "503 ", r#"200 {"ok":false}"#, false),
    ] {
        let [value, missing] =
            if written.starts_with('-') { ["- $V", "- nil"] } else { ["200 $V", "404 "] };
        let (wording, swaps) = (
            [value, missing, written, refusal, ""],
            [(failed, true), (written, false)],
        );
        let lines = learned_with(wording, (REFUSAL, REFUSAL), &target(&[]), &swaps).lines;
        assert_eq!(
            later(&lines, written, &CAS),
            (Outcome::Ok(None), false),
            "{lines:?}"
        );
        assert!(
            matches!(later(&lines, refusal, &CAS), (Outcome::Info(_), true)),
            "{lines:?}"
        );
        match later(&lines, failed, &CAS) {
            (Outcome::Fail(Failure::Declined(_)), false) if is_declined => {}
            (Outcome::Info(_), false) if !is_declined => {}
            other => panic!("{other:?} {lines:?}"),
        }
    }
}

#[test]
fn no_rule_takes_the_value_zero_for_something_else() {
    let [value, zero, one] = ["$V", "0", "1"].map(|n| format!(r#"200 {{"result":{n}}}"#));
    let found = learned(
        [&value, &zero, "200 ", "503 ", ""],
        (REFUSAL, REFUSAL),
        &target(&[]),
    );
    assert!(found.is_unfit, "{found:?}");
    let found = learned(
        [&value, "404 ", &one, &zero, "503 "],
        (REFUSAL, ERROR),
        &target(&[]),
    );
    let read = later(&found.lines, &zero, &calls()[0]);
    assert_eq!(read, (Outcome::Ok(Some(0.into())), false));
}

#[test]
fn a_write_that_is_only_accepted_is_the_users_to_declare() {
    let wording = ["200 $V", "404 ", r#"202 {"ok":true}"#, "503 ", ""];
    let Learned { lines, notes, .. } = learned(wording, (REFUSAL, REFUSAL), &target(&[]));
    let (outcome, _) = later(&lines, wording[WRITTEN], &calls()[1]);
    assert!(matches!(outcome, Outcome::Info(_)), "{lines:?}");
    assert!(notes[0].contains("status = 202"), "{notes:?}");
}

#[test]
fn whatever_follows_the_word_before_values_is_judged() {
    let wording = ["- VALUE $V", "- END", "- OK", "- TRY $L", ""];
    let lines = learned(wording, (REFUSAL, REFUSAL), &target(&[])).lines;
    let (outcome, _) = later(&lines, "- VALUE some rubbish", &calls()[0]);
    assert!(matches!(outcome, Outcome::Malformed(_)), "{lines:?}");
}
