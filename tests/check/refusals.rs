//! A refusal accuses no store, wherever the record has it, and an answer is judged under any name.

use super::{calls, expect};

const PUT: &str = r#""op":"put","value":1"#;

#[test]
fn a_refusal_in_a_field_of_its_own_accuses_no_store() {
    for (name, served, refused) in [
        ("wrong_leader", "false", "true"),
        ("is_leader", "true", "false"),
        ("leader_hint", "null", r#""n2""#),
        ("redirect", r#""""#, r#""10.0.0.2:7000""#),
    ] {
        let history = |read: i64| {
            calls(&[
                &format!(r#"{PUT},"{name}":{served}"#),
                &format!(r#""op":"put","value":2,"{name}":{refused}"#),
                &format!(r#""op":"get","result":{read},"{name}":{served}"#),
            ])
        };
        expect(
            &[],
            &history(1),
            2,
            &format!("a violation with --map 'ignore={name}'"),
        );
        expect(&[], &history(2), 0, "valid");
        expect(&[], &history(7), 1, "VIOLATION");
    }
}

#[test]
fn a_refusal_in_the_answer_of_any_function_accuses_no_store() {
    let (get, incr) = (
        r#""op":"get","result":1"#,
        r#""op":"incr","value":1,"result":1"#,
    );
    let append = r#""op":"txn","value":[["append","x",1]],"result":[["append","x",1]]"#;
    let read = r#""op":"txn","value":[["r","x",null]],"result":[["r","x",[1]]]"#;
    let cas = r#""op":"cas","expected":5,"value":2,"conflict":true"#;
    for (history, option) in [
        ([PUT, cas, get], "error=conflict"),
        (
            [PUT, r#""op":"get","result":{"NotLeader":2}"#, get],
            r#"result:{"NotLeader" 2}=info"#,
        ),
        (
            [incr, r#""op":"incr","value":1,"result":null"#, get],
            "incr:=info",
        ),
        ([incr, r#""op":"incr","value":1"#, get], "incr:=info"),
        (
            [
                append,
                r#""op":"txn","value":[["append","x",2]],"result":null"#,
                read,
            ],
            "txn:=info",
        ),
        (
            [
                append,
                r#""op":"txn","value":[["r","x",null]],"result":"MOVED""#,
                read,
            ],
            "result:MOVED=info",
        ),
        (
            [
                r#""op":"add","value":1"#,
                r#""op":"read","result":[1]"#,
                r#""op":"read","result":-1"#,
            ],
            "result:-1=info",
        ),
    ] {
        let history = calls(&history);
        expect(&["--map", option], &history, 0, "valid");
        expect(&[], &history, 2, "valid with --map");
    }
}

#[test]
fn the_node_that_a_call_went_to_is_no_new_value() {
    let history = calls(&[
        r#""op":"put","value":1,"to":"n1""#,
        r#""op":"cas","expected":1,"value":2,"result":true,"to":"n2""#,
        r#""op":"get","result":2,"to":"n1""#,
    ]);
    expect(&[], &history, 0, "valid");
    let lettered = history.replace("n1", "a").replace("n2", "b");
    expect(&[], &lettered, 2, "whether `to` is");
}

#[test]
fn a_wrong_answer_never_passes() {
    let twice = |call| [call, call, r#""op":"get","result":2"#];
    let delete = r#""op":"delete","success":true"#;
    let get = r#""op":"get","result":1"#;
    for (history, exit, said) in [
        (
            &twice(r#""op":"incr","value":1,"new_value":1"#)[..],
            1,
            "VIOLATION",
        ),
        (
            &twice(r#""op":"incr","value":1,"total":1"#),
            2,
            "violation with --map 'result=total'",
        ),
        (
            &[PUT, get, delete, delete],
            2,
            "violation with --map 'applied=success'",
        ),
        (
            &[
                PUT,
                get,
                r#""op":"cas","expected":1,"value":2,"error":"key not found""#,
            ],
            2,
            "violation with --map 'current=cas'",
        ),
        (
            &[
                r#""op":"add","value":1,"changed":true"#,
                r#""op":"remove","value":1,"changed":false"#,
                r#""op":"contains","value":1,"result":false"#,
            ],
            1,
            "VIOLATION",
        ),
        (
            &[
                r#""op":"txn","value":[["append","x",1]],"result":[["append","x",1]]"#,
                r#""op":"txn","value":[["r","x",null]],"result":[["r","x",[1]]]"#,
                r#""op":"txn","value":[["r","x",null]],"result":[["r","y",[1]]]"#,
            ],
            1,
            "lacks the requested step",
        ),
    ] {
        expect(&[], &calls(history), exit, said);
    }
}
