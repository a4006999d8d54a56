//! The key of a call may be anywhere in its URL, and so may things that are no keys.

use super::requests::history;
use super::{calls, check, expect};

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
fn routes_that_spell_a_key_in_two_ways_get_no_verdict() {
    let made = on_two_keys(["http://n1/kv/K.json", "http://n1/kv/K"], "correct");
    for text in in_both_forms(&made) {
        expect(&[], &text, 2, "log the key in a field of its own");
        expect(&["--map", "key=url"], &text, 254, "which of their parts");
    }
    let made = on_two_keys(["/kv?cmd=put+K", "/kv?cmd=get+K"], "correct");
    for text in in_both_forms(&made[..4]) {
        expect(&[], &text, 2, "which of their parts");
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
fn options_in_routes_change_no_verdict_on_one_register() {
    for options in [
        ["", "?quorum=true"],
        ["", "?quorum=F"],
        ["?sync=F", "?quorum=F"],
        ["", "?mode=K"],
        ["?w=all", "?r=N"],
        ["?ack=N", "?mode=K"],
    ] {
        let routes = options.map(|option| format!("http://nN/register{option}"));
        for (store, exit) in [("ignores keys", 0), ("correct", 1)] {
            let mut made = on_two_keys([&routes[0], &routes[1]], store);
            for (number, (_, url, _)) in made.iter_mut().enumerate() {
                *url = url.replace('F', &(number % 3 == 0).to_string());
            }
            for text in in_both_forms(&made) {
                expect(&[], &text, exit, "");
            }
        }
    }
}

#[test]
fn keys_that_each_function_encodes_in_its_own_way_accuse_nobody() {
    let mut made = on_two_keys(["/kv?name=K", "/kv?id=K"], "correct");
    for (_, url, _) in &mut made {
        *url = url.replace("id=x", "id=eA").replace("id=y", "id=eQ");
    }
    for text in in_both_forms(&made) {
        expect(&[], &text, 2, "log the key in a field of its own");
    }
}

#[test]
fn the_order_of_segments_tells_keys_apart() {
    for (store, exit) in [("correct", 0), ("ignores keys", 1)] {
        let mut made = on_two_keys(["http://store/kv/K"; 2], store);
        for (_, url, _) in &mut made {
            *url = url.replace("/x", "/a/1").replace("/y", "/1/a");
        }
        for text in in_both_forms(&made) {
            expect(&["--map", "key=url"], &text, exit, "");
        }
    }
}

#[test]
fn jepsens_events_are_streamed_unless_their_routes_need_the_whole_file() {
    for (route, key, map, is_streamed) in [
        ("http://nN/register", "", "ignore=other", true),
        (
            "http://nN/kv/rK?zq=U&quorum=true",
            "K",
            "ignore=other",
            true,
        ),
        ("http://nN/kv/K", "", "ignore=url", true),
        ("http://nN/kv/K", "", "ignore=other", false),
        ("http://nN/K/a", "a", "ignore=other", false),
    ] {
        let [_, text] = in_both_forms(&on_two_keys([route; 2], "ignores keys"));
        let with_key = |line: &str| {
            let own = key.replace('K', if line.contains("/rx") { "x" } else { "y" });
            let field = if key.is_empty() { String::new() } else { format!(r#""key":"{own}","#) };
            format!("{{{field}{}\n", &line[1..])
        };
        let (_, says) = check(
            &["--map", map, "-"],
            &String::from_iter(text.lines().map(with_key)),
        );
        assert!(says.contains("all 12 operations"), "{route}: {says}");
        assert_eq!(!says.contains("layout "), is_streamed, "{route}: {says}");
    }
}

#[test]
fn a_key_under_a_harmless_name_in_jepsens_events_accuses_nobody() {
    for (route, option) in [
        ("http://store/array?index=K", "key=url.index"),
        ("http://K.store.example/a", "key=url.host"),
    ] {
        // Each client must switch between the keys often.
        let made = [
            on_two_keys([route; 2], "correct"),
            on_two_keys([route; 2], "correct"),
        ];
        let [_, events] = in_both_forms(&made.concat());
        expect(&[], &events, 2, option);
    }
}

#[test]
fn a_route_may_be_relative_or_only_a_query() {
    for routes in [
        ["kv/K?zq=U"; 2],
        ["kv/K?value=V", "kv/K"],
        ["put?key=K&value=V", "get?key=K"],
        ["key=K&value=V", "key=K"],
        ["kv.example/K?value=V", "kv.example/K"],
        ["/kv/userK"; 2],
    ] {
        for (store, exit) in [("correct", 0), ("ignores keys", 1)] {
            let mut made = on_two_keys(routes, store);
            for (_, url, _) in &mut made {
                *url = url.replace("userx", "user1").replace("usery", "user2");
            }
            for text in in_both_forms(&made) {
                expect(&[], &text, 2, "key=url");
                expect(&["--map", "key=url"], &text, exit, "");
            }
        }
    }
}

#[test]
fn a_client_may_add_the_route_to_its_completions() {
    // The invocations of all functions lack it, or those of reads.
    for (store, f) in [
        ("correct", ""),
        ("ignores keys", ""),
        ("ignores keys", "get"),
    ] {
        let [_, text] = in_both_forms(&on_two_keys(["/kv/K"; 2], store));
        let without = |key| format!(r#""url":"/kv/{key}","#);
        let lines = text.lines().map(|line| {
            if line.contains("invoke") && line.contains(f) {
                line.replace(&without("x"), "").replace(&without("y"), "")
            } else {
                line.to_owned()
            }
        });
        expect(&[], &Vec::from_iter(lines).join("\n"), 2, "key=url");
    }
}

#[test]
fn a_tenant_joins_the_keys_of_jepsens_pairs() {
    for (field, tenant, option) in [
        ("tenant", "K", "key=tenant"),
        ("url", "http://nN/kv/7?tenant=K", "key=url.tenant"),
        ("url", "/K/kv/7", "key=url.0"),
    ] {
        for (store, exit) in [("correct", 0), ("ignores keys", 1)] {
            let mut text = String::new();
            for key in [7, 8] {
                for (f, own, value) in
                    on_two_keys([&tenant.replace('7', &key.to_string()); 2], store)
                {
                    let argument = if f == "put" { value.to_string() } else { "nil".to_owned() };
                    let f = if f == "put" { "write" } else { "read" };
                    let fields = format!(r#":process 0, :f :{f}, :{field} "{own}", :value [{key}"#);
                    text += &format!("{{:type :invoke, {fields} {argument}]}}\n");
                    text += &format!("{{:type :ok, {fields} {value}]}}\n");
                }
            }
            // A read of a key that was never written shows that the pair is taken apart.
            let own = tenant.replace('K', "x").replace('7', "9");
            for kind in ["invoke", "ok"] {
                text += &format!(
                    "{{:type :{kind}, :process 0, :f :read, :{field} \"{own}\", :value [9 nil]}}\n"
                );
            }
            expect(&[], &text, 2, option);
            expect(&["--map", option], &text, exit, "");
            if field == "tenant" {
                expect(&[], &text.replace(":tenant", ":key"), exit, "");
            }
        }
    }
}

#[test]
fn a_tenant_in_a_path_counts_although_no_call_repeats() {
    let mut text = String::new();
    for (f, key, tenant, value) in [
        ("write", 1, "acme", "1"),
        ("write", 2, "globex", "2"),
        ("read", 2, "globex", "2"),
        ("read", 1, "globex", "nil"),
    ] {
        let fields = format!(r#":process 0, :f :{f}, :url "/{tenant}/{key}", :value [{key}"#);
        let argument = if f == "write" { value } else { "nil" };
        text += &format!("{{:type :invoke, {fields} {argument}]}}\n");
        text += &format!("{{:type :ok, {fields} {value}]}}\n");
    }
    expect(&[], &text, 2, "key=url");
}

#[test]
fn keys_that_never_repeat_accuse_nobody() {
    let text = calls(&[
        r#""op":"put","url":"/kv/a","value":1"#,
        r#""op":"get","url":"/kv/b","value":null"#,
        r#""op":"put","url":"/kv/c","value":2"#,
        r#""op":"get","url":"/kv/d","value":null"#,
        r#""op":"get","url":"/kv/e","value":null"#,
    ]);
    expect(&[], &text, 2, "key=url.1");
}
