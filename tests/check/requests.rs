//! A client may log its requests and responses as they were sent, with the key in a route, the
//! arguments by position, and the result inside a status.

use super::{calls, expect};

pub fn history(fields: impl IntoIterator<Item = String>) -> String {
    let fields = Vec::from_iter(fields);
    calls(&Vec::from_iter(fields.iter().map(String::as_str)))
}

#[test]
fn a_route_may_hold_the_key() {
    for route in [
        "http://127.0.0.1:800N/kv/K",
        "http://nN/F/K?timeout=N",
        "http://nN/F?key=K",
        "http://nN/kv/F?id=K",
        "http://nN/kv?try=N&name=K",
        "http://nN/kv/K/do-F",
        "/F/K",
        "/kv?op=F&key=K",
    ] {
        for (last, exit) in [("b", 0), ("a", 1)] {
            let made = [
                ("put", "x", "a"),
                ("put", "y", "b"),
                ("get", "x", "a"),
                ("get", "y", last),
            ];
            let text = history((1..).zip(made).map(|(node, (f, key, value))| {
                let url = route.replace('N', &node.to_string());
                let url = url.replace('K', key).replace('F', f);
                format!(r#""op":"{f}","url":"{url}","value":"{value}""#)
            }));
            expect(&[], &text, 2 - exit, if exit == 0 { "key=url" } else { "" });
            expect(&["--map", "key=url"], &text, exit, "");
        }
    }
}

#[test]
fn a_url_beside_the_key_or_without_one_is_harmless() {
    let made = [("put", "x"), ("put", "y"), ("get", "x"), ("get", "y")].repeat(4);
    for fields in [
        r#""url":"http://n1/kv/F","value":1"#,
        r#""url":"http://n1/kv/G","value":1"#,
        r#""url":"http://n1/kv?timeout=5","value":1"#,
        r#""url":"http://n1/kv/F","key":"K","value":"K""#,
        r#""url":"http://n1/F/K","key":"K","value":"K""#,
    ] {
        let text = history(made.iter().map(|(f, key)| {
            format!(
                r#""op":"{f}",{}"#,
                fields
                    .replace('G', if *f == "put" { "write" } else { "read" })
                    .replace('F', f)
                    .replace('K', key)
            )
        }));
        expect(&[], &text, 0, "valid");
    }
}

#[test]
fn a_numbered_key_is_not_the_rounded_length_of_equally_long_calls() {
    let made = [(1, "put", 5), (2, "put", 6), (1, "get", 5), (2, "get", 6)];
    let text = String::from_iter((1..).zip(made).map(|(start, (slot, f, value))| {
        let fields = format!(r#""client":0,"slot":{slot},"op":"{f}","value":{value}"#);
        format!("{{{fields},\"start\":{start}0,\"end\":{start}1.5}}\n")
    }));
    expect(&[], &text, 2, "key=slot");
}

#[test]
fn a_key_may_be_a_url() {
    let made = [("put", "a", 1), ("put", "b", 2), ("get", "a", 1)];
    let text = history(made.map(|(f, host, value)| {
        format!(r#""op":"{f}","key":"http://{host}.example/page","value":{value}"#)
    }));
    expect(&[], &text, 0, "valid");
}

#[test]
fn a_response_may_repeat_the_key_as_a_path() {
    let text = calls(&[
        r#""op":"put","key":"k","value":"a","body":{"node":{"key":"/k","value":"a"}}"#,
        r#""op":"put","key":"k","value":"b","error":"timeout""#,
        r#""op":"get","key":"k","body":{"node":{"key":"/k","value":"b"}}"#,
    ]);
    expect(&[], &text, 0, "valid");
}

#[test]
fn the_first_argument_of_a_swap_is_the_old_value() {
    for (old, exit) in [("a", 0), ("c", 1)] {
        let text = calls(&[
            r#""op":"put","args":["k","a"],"result":"OK""#,
            &format!(r#""op":"cas","args":["k","{old}","b"],"result":true"#),
            r#""op":"get","args":["k"],"result":"b""#,
        ]);
        let map = "key=args.0,value=args.1,new=args.2";
        expect(&["--map", map], &text, exit, "");
    }
}

#[test]
fn a_delete_that_finds_no_key_has_replaced_nothing() {
    for (first, exit) in [("delete", 0), ("put", 1)] {
        let argument =
            if first == "put" { r#""value":"v0","status":200"# } else { r#""status":404"# };
        let text = calls(&[
            &format!(r#""op":"{first}",{argument}"#),
            r#""op":"delete","status":404"#,
            r#""op":"put","value":"v1","status":200"#,
            r#""op":"put","value":"v2","status":200,"result":"v1""#,
            r#""op":"delete","status":200,"result":"v2""#,
        ]);
        expect(&[], &text, exit, "");
    }
}

#[test]
fn a_status_may_wrap_the_result() {
    for (found, exit) in [(2, 0), (1, 1)] {
        let made = [
            (r#""op":"put","value":1"#, "Ok(())".to_owned()),
            (r#""op":"cas","old":1,"value":2"#, "Ok(true)".to_owned()),
            (r#""op":"put","value":3"#, "Err(Timeout)".to_owned()),
            (r#""op":"get""#, format!("Ok(Some({found}))")),
        ];
        let text = history(made.map(|(call, outcome)| format!(r#"{call},"outcome":"{outcome}""#)));
        let map = "result=outcome.Ok.Some,applied=outcome.Ok";
        expect(&[], &text, 254, map);
        expect(&["--map", map], &text, exit, "");
    }
}

#[test]
fn a_value_may_be_named_by_its_key() {
    for (last, exit) in [("v", 0), ("", 1)] {
        let text = calls(&[
            r#""op":"get","key":"a","response":{"a":""}"#,
            r#""op":"put","key":"a","body":{"a":"v"}"#,
            &format!(r#""op":"get","key":"a","response":{{"a":"{last}"}}"#),
        ]);
        expect(
            &["--map", r#"value=body,result=response,nil="""#],
            &text,
            exit,
            "",
        );
    }
}
