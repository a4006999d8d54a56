//! A client may log its requests and responses as they were sent, with the key in a route, the
//! arguments by position, and the result inside a status.

use super::{calls, check, expect};

fn history(fields: impl IntoIterator<Item = String>) -> String {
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

/// Twelve calls on two keys. The last read of a broken store is stale, and one that ignores keys
/// answers the last write of any key.
fn on_two_keys([put, get]: [&str; 2], store: &str) -> Vec<(&'static str, String, usize)> {
    let mut made = Vec::new();
    for round in 0..3 {
        for (step, key) in ["x", "y", "x", "y"].into_iter().enumerate() {
            let (f, route) = if step < 2 { ("put", put) } else { ("get", get) };
            let value = match store {
                "stale" if (round, step) == (2, 3) => 1,
                "ignores keys" if step == 2 => 2 * round + 1,
                _ => 2 * round + step % 2,
            };
            let url = route.replace('K', key).replace('V', &value.to_string());
            let url = url.replace('N', &(made.len() % 3).to_string());
            made.push((f, url.replace('U', &format!("r{}", made.len())), value));
        }
    }
    made
}

/// The same calls as whole records, and as Jepsen's events.
fn in_both_forms(made: &[(&str, String, usize)]) -> [String; 2] {
    let record = |(f, url, value): &(&str, String, usize)| {
        format!(r#""op":"{f}","url":"{url}","value":{value}"#)
    };
    let pair = |(f, url, value): &(&str, String, usize)| {
        let argument = if *f == "put" { value.to_string() } else { "null".to_owned() };
        let fields = format!(r#""process":0,"f":"{f}","url":"{url}","value""#);
        format!(
            "{{\"type\":\"invoke\",{fields}:{argument}}}\n{{\"type\":\"ok\",{fields}:{value}}}\n"
        )
    };
    [
        history(made.iter().map(record)),
        made.iter().map(pair).collect(),
    ]
}

#[test]
fn no_verdict_depends_on_where_a_route_has_its_key() {
    for (routes, map) in [
        (["http://n1/kv?client=N&name=K"; 2], "key=url"),
        (["http://n1/kv?zq=N&name=K"; 2], "key=url.name"),
        (["http://n1/kv?name=K", "http://n1/kv?q=K"], "key=url"),
        (
            ["/kv?zq=N&name=K", "/kv?zq=N&q=K"],
            "key=url.name,key=url.q",
        ),
        (["http://n1/kv?K"; 2], "key=url"),
        (["http://n1/put/K/V", "http://n1/get/K"], "key=url.1"),
        (["/kv/K/V", "/kv/K"], "key=url.1"),
        (["/kv/K/change", "/api/kv/K"], "key=url"),
        (["n1:80/kv?name=K&v=V", "n1:80/kv/K"], "key=url"),
        (["/cN/kv/K"; 2], "key=url.2"),
        (["/kv/K/U"; 2], "key=url.1"),
    ] {
        for (store, exit) in [("correct", 0), ("stale", 1), ("ignores keys", 1)] {
            for text in in_both_forms(&on_two_keys(routes, store)) {
                let (found, says) = check(&["-"], &text);
                let is_asked = [2, 254].contains(&found) && says.contains("key=url");
                assert!(found == exit || is_asked, "{routes:?} {store}: {says}");
                expect(
                    &["--map", &format!("{map},ignore=url.zq,ignore=url.0")],
                    &text,
                    exit,
                    "",
                );
            }
        }
    }
}

#[test]
fn routes_that_spell_a_key_in_two_ways_are_refused() {
    let made = on_two_keys(["http://n1/kv/K.json", "http://n1/kv/K"], "correct");
    for text in in_both_forms(&made) {
        expect(&[], &text, 254, "log the key in a field of its own");
        expect(&["--map", "key=url"], &text, 254, "which of their parts");
    }
    let made = on_two_keys(["/kv?cmd=put+K", "/kv?cmd=get+K"], "correct");
    for text in in_both_forms(&made[..4]) {
        expect(&[], &text, 254, "which of their parts");
    }
}

#[test]
fn a_harmless_part_of_a_route_changes_no_verdict() {
    for part in [
        "?client=N",
        "?zq=U",
        "?zq=cN-U",
        "/U",
        "?via=nN&attempt=N",
        "/nN",
        "?zq=nN",
    ] {
        let route = format!("http://n1/kv{part}");
        for (store, exit) in [("ignores keys", 0), ("correct", 1)] {
            for text in in_both_forms(&on_two_keys([&route; 2], store)) {
                expect(&[], &text, exit, "");
            }
        }
    }
}

#[test]
fn a_parameter_may_be_a_further_part_of_the_key() {
    let made = on_two_keys(["http://n1/kv/a?tenant=K"; 2], "correct").into_iter();
    let record = |(f, url, value)| format!(r#""op":"{f}","key":"a","url":"{url}","value":{value}"#);
    let text = history(made.map(record));
    expect(&[], &text, 2, "key=key,key=url");
    expect(&["--map", "key=key,key=url.tenant"], &text, 0, "valid");
}

#[test]
fn every_function_needs_a_part_with_its_key() {
    let made = on_two_keys(["http://n1/kv?name=K", "http://n1/kv?q=K"], "correct");
    for text in in_both_forms(&made) {
        expect(
            &["--map", "key=url.name"],
            &text,
            254,
            "key=url.q,key=url.name",
        );
    }
}

#[test]
fn a_path_is_a_route_if_only_some_calls_have_a_query() {
    let mut made = on_two_keys(["/kv/K"; 2], "correct");
    made[2].1 += "?consistent";
    for text in in_both_forms(&made) {
        expect(&["--map", "key=url"], &text, 0, "valid");
    }
}

#[test]
fn a_key_in_a_route_may_have_spaces() {
    for text in in_both_forms(&on_two_keys(["/kv/a%20K"; 2], "ignores keys")) {
        expect(&[], &text, 2, "key=url");
    }
}

#[test]
fn a_call_that_was_never_sent_needs_no_route() {
    let made = on_two_keys(["http://nN/kv/K"; 2], "correct").into_iter();
    let sent = made.map(|(f, url, value)| format!(r#""op":"{f}","url":"{url}","value":{value}"#));
    let unsent = ["put", "get"].map(|f| format!(r#""op":"{f}","error":"timeout","value":9"#));
    let text = history(sent.chain(unsent));
    expect(&[], &text, 2, "key=url");
    expect(&["--map", "key=url"], &text, 0, "valid");
}

#[test]
fn a_key_in_a_route_may_be_named_like_a_node() {
    let mut made = on_two_keys(["http://store/kv/K/state"; 2], "correct");
    for (_, url, _) in &mut made {
        *url = url.replace("/x/", "/n1/").replace("/y/", "/n2/");
    }
    for text in in_both_forms(&made) {
        expect(&[], &text, 2, "key=url");
        expect(&["--map", "key=url"], &text, 0, "valid");
    }
}

#[test]
fn a_function_may_keep_to_its_own_directory() {
    let text = calls(&[
        r#""op":"put","path":"/a/x","value":1"#,
        r#""op":"put","path":"/a/y","value":2"#,
        r#""op":"delete","path":"/b/x""#,
        r#""op":"delete","path":"/b/y""#,
        r#""op":"get","path":"/a/x","value":1"#,
        r#""op":"get","path":"/a/y","value":2"#,
    ]);
    expect(&["--map", "key=path"], &text, 0, "valid");
}

#[test]
fn a_bucket_may_be_in_the_host() {
    for (store, exit) in [("correct", 0), ("ignores keys", 1)] {
        let made = on_two_keys(["http://K.store.example/a"; 2], store);
        for text in in_both_forms(&made) {
            expect(&["--map", "key=url,key=url.host"], &text, exit, "");
        }
    }
}

#[test]
fn a_segment_beside_the_key_may_be_a_numbered_tenant() {
    let mut made = on_two_keys(["/tenants/K/keys/a"; 2], "ignores keys");
    for (_, url, _) in &mut made {
        *url = url.replace("/x/", "/1/").replace("/y/", "/2/");
    }
    for text in in_both_forms(&made) {
        expect(&["--map", "key=url.3"], &text, 2, "key=url.3,key=url.1");
    }
}

#[test]
fn a_request_line_has_the_function_and_a_key_with_escapes() {
    for (last, exit) in [(2, 0), (1, 1)] {
        let made = [
            ("PUT /kv/a:b", 1),
            ("PUT /kv/a%3Ab", 2),
            ("GET /kv/a:b", last),
        ];
        let record = |(line, value)| format!(r#""line":"{line} HTTP/1.1","value":{value}"#);
        expect(&[], &history(made.map(record)), 254, "f=line.method");
        expect(
            &["--map", "f=line.method,key=line"],
            &history(made.map(record)),
            exit,
            "",
        );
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
