//! A verdict that rests on a guess is withheld, and an answer that is not judged is named.

use super::{events, expect};

#[test]
fn a_removed_value_may_be_read_as_zero() {
    let deleted = |written, found| {
        events(&[
            (0, "put", written, written),
            (0, "get", "null", written),
            (0, "put", "3", "3"),
            (0, "delete", "null", "null"),
            (1, "get", "null", found),
        ])
    };
    expect(&[], &deleted("-1", "-1"), 1, "VIOLATION");
    expect(&["--map", "nil=-1"], &deleted("-1", "-1"), 0, "valid");
    for written in ["0", "2"] {
        expect(&[], &deleted(written, "0"), 2, "valid with --map 'nil=0'");
        expect(&["--map", "nil=0"], &deleted(written, "0"), 0, "valid");
        expect(&["--map", "result:0=value"], &deleted(written, "0"), 1, "");
        expect(&[], &deleted(written, "3"), 1, "VIOLATION");
    }
    let queue = |first| {
        events(&[
            (1, "dequeue", "null", first),
            (0, "enqueue", "4", "4"),
            (1, "dequeue", "null", "4"),
            (1, "dequeue", "null", "0"),
        ])
    };
    expect(&[], &queue("0"), 2, "valid with --map 'result:0=absent'");
    expect(&[], &queue("null"), 1, "VIOLATION");
    let missed = events(&[(1, "read", "null", "false"), (0, "write", "4", "4")]);
    expect(&[], &missed, 2, "result:false=absent");
}

#[test]
fn transactions_may_read_an_absent_value_in_disguise() {
    for [read, write] in [["r", "w"], ["read", "write"]] {
        let history = |written: &str, found: &str| {
            let put = format!(r#"[["{write}","y",{written}]]"#);
            let get = |found| format!(r#"[["{read}","x",{found}],["{read}","y",{written}]]"#);
            let asked = format!(r#"[["{read}","x",null],["{read}","y",null]]"#);
            events(&[(0, "txn", &put, &put), (1, "txn", &asked, &get(found))])
        };
        expect(&[], &history("0", "0"), 2, "with --init 0");
        expect(&[], &history("4", "0"), 0, "start at 0");
        expect(&[], &history("4", "-1"), 2, "valid with --map 'nil=-1'");
        expect(&[], &history("4", "\"\""), 2, "valid with --map 'nil=\"\"'");
        expect(&[], &history("4", "7"), 1, "VIOLATION");
    }
}

#[test]
fn a_store_that_answers_nil_may_mean_something_else_by_another_blank() {
    for [read, write] in [["read", "write"], ["get", "put"]] {
        let history = |first, second| {
            events(&[
                (0, read, "null", first),
                (0, read, "null", second),
                (1, write, "\"q\"", "\"q\""),
            ])
        };
        for blank in ["\"\"", "\"none\""] {
            expect(&[], &history(blank, blank), 0, "valid");
            expect(
                &[],
                &history("null", blank),
                2,
                "as nil does in other reads",
            );
        }
        let exit = if read == "read" { 2 } else { 1 };
        expect(&[], &history("null", "0"), exit, "");
        expect(&["--map", "result:=value"], &history("null", "\"\""), 1, "");
    }
}

#[test]
fn a_refused_cas_may_show_the_value_that_it_found() {
    let table = |flag: &str, [yes, no]: [&str; 2], found: &str| {
        format!(
            "op,old,value,result,{flag},start,end\nwrite,,3,,{yes},1,2\nwrite,,4,,{yes},3,4\n\
             cas,5,6,{found},{no},5,6\nread,,,4,{yes},7,8\n"
        )
    };
    let jepsens = |kind: &str, answer: &str| {
        let calls = [
            (0, "write", "3", "3"),
            (0, "write", "4", "4"),
            (1, "cas", "[5,6]", answer),
        ];
        events(&calls).replace(r#""ok","process":1"#, &format!(r#""{kind}","process":1"#))
    };
    let forms = |found: &str| {
        [
            table("swapped", ["", "false"], found),
            table("status", ["ok", "mismatch"], found),
            jepsens("fail", found),
            jepsens("fail", &format!("[{found},6]")),
            jepsens("fail", &format!("[5,6],\"actual\":{found}")),
        ]
    };
    for (right, stale) in forms("4").iter().zip(forms("3")) {
        expect(&[], right, 0, "responses are ignored");
        expect(&[], &stale, 2, "a violation with --map 'current=cas'");
        expect(&["--map", "current=cas"], &stale, 1, "Stale read");
        expect(&["--map", "void=cas"], &stale, 0, "valid");
    }
    expect(
        &[],
        &jepsens("ok", "4"),
        2,
        "valid with --map 'current=cas'",
    );
    let other_pair = jepsens("ok", "[4,9]").replace("[5,6]", "[4,6]");
    expect(&[], &other_pair, 2, "answered [4 9]");
    let swapped = |found| table("swapped", ["", "true"], found).replace("cas,5,6", "cas,4,4");
    expect(&[], &swapped("4"), 0, "valid");
    expect(
        &[],
        &swapped("3"),
        2,
        "a violation with --map 'current=cas'",
    );
}

#[test]
fn an_update_that_stops_repeating_its_argument_is_not_valid() {
    let numbers: Vec<String> = (2..600).map(|n| n.to_string()).collect();
    for f in ["write", "put", "enqueue", "push", "add"] {
        for before in [1, numbers.len()] {
            let echoes = numbers[..before].iter().map(|n| (0, f, &**n, &**n));
            let calls = Vec::from_iter(echoes.chain([(0, f, "700", "800")]));
            let read = [(1, "read", "null", "null")]
                .into_iter()
                .filter(|_| f == "add");
            let history = events(&Vec::from_iter(read.chain(calls)));
            let all = format!("[{},700]", numbers[..before].join(","));
            let last = events(&[(1, "read", "null", &all)]).replace("\"time\":", "\"time\":9999");
            let history = if f == "add" { history + &last } else { history };
            expect(&[], &history, 2, "answered 800");
            expect(&["--map", &format!("void={f}")], &history, 0, "valid");
        }
    }
}

#[test]
fn answers_that_no_checker_judges_are_named() {
    let lengths = events(&[
        (0, "enqueue", "1", "1"),
        (0, "enqueue", "7", "2"),
        (1, "dequeue", "null", "1"),
    ]);
    expect(
        &[],
        &lengths,
        0,
        "`enqueue` operations whose responses are ignored",
    );
    let table = "op,value,result,found,start,end\nget,,8,false,1,2\nput,3,,,3,4\nget,,3,true,5,6\n";
    expect(&[], table, 0, "their `result` is ignored");
    let calls = events(&[(0, "write", "1", "1"), (1, "read", "null", "1")]);
    let audit = r#"{"type":"ok","process":"auditor","f":"read","value":2}"#;
    expect(&[], &format!("{calls}{audit}\n"), 0, "`read` of auditor");
    let array = calls.trim_end().replace('\n', ",");
    let object = format!(r#"{{"ops":[{array}],"watches":[{{"saw":2}}]}}"#);
    expect(&[], &object, 0, "ignored (watches)");
}

#[test]
fn weak_models_notice_an_element_that_is_listed_twice() {
    for [model, f] in [["set", "add"], ["log", "append"]] {
        for claim in ["causal", "monotonic-reads", "prefix"] {
            let options = ["--model", model, "--consistency", claim];
            let read = |found| events(&[(0, f, "1", "1"), (1, "read", "null", found)]);
            expect(&options, &read("[1]"), 0, "valid");
            expect(&options, &read("[1,1]"), 1, "Duplicate element");
        }
    }
}

#[test]
fn weak_models_name_the_offsets_that_they_do_not_judge() {
    let history = events(&[(0, "append", "7", "[7,0]"), (1, "read", "null", "[7]")]);
    let options = ["--model", "log", "--consistency", "causal"];
    expect(&options, &history, 0, "offsets");
}

#[test]
fn a_set_must_answer_about_the_element_that_it_was_asked_for() {
    let asked = |answer| events(&[(0, "add", "1", "1"), (0, "contains", "[1,null]", answer)]);
    expect(&[], &asked("[1,true]"), 0, "valid");
    expect(&[], &asked("[2,false]"), 254, "the element of its");
}

#[test]
fn a_list_of_balances_may_not_be_numbered_from_zero() {
    let moved = |transfer, after| {
        events(&[
            (1, "read", "null", "[5,5]"),
            (0, "transfer", transfer, transfer),
            (1, "read", "null", after),
        ])
    };
    let options = ["--consistency", "serializable"];
    expect(&options, &moved("[0,1,3]", "[2,8]"), 0, "valid");
    expect(&options, &moved("[0,1,3]", "[8,2]"), 1, "VIOLATION");
    expect(&options, &moved("[1,2,3]", "[2,8]"), 2, "counted from 0");
}

#[test]
fn a_stale_read_is_no_proof_if_the_final_reads_may_have_timed_out() {
    let history = "0\t:invoke\t:add\t4\n0\t:ok\t:add\t4\n\
                   1\t:invoke\t:read\tnil\n1\t:ok\t:read\t0\n\
                   1\t:invoke\t:read\tnil\n1\t:info\t:read\tnil\n";
    expect(&[], history, 2, "finals=last");
    expect(&["--map", "finals=none"], history, 1, "Stale read");
}

#[test]
fn a_written_minus_one_is_a_value_like_any_other() {
    for value in ["7", "-1"] {
        let early = events(&[(1, "read", "null", value), (0, "write", value, value)]);
        expect(&[], &early, 1, "VIOLATION");
    }
}

#[test]
fn a_drain_names_its_model_and_the_stricter_one() {
    let drained = events(&[
        (0, "enqueue", "4", "4"),
        (0, "enqueue", "5", "5"),
        (1, "drain", "null", "[4,5]"),
    ]);
    expect(&[], &drained, 0, "because it has a drain");
    let timed_out = drained.replace(r#""ok","process":1"#, r#""info","process":1"#);
    expect(&[], &timed_out.replace("[4,5]", "[4,6]"), 1, "element 6");
    let late = timed_out.replace("[4,5]", "null") + &events(&[(2, "dequeue", "null", "5")]);
    let options = ["--map", "order=file"];
    expect(&options, &late, 2, "--model queue may decide");
}

#[test]
fn a_value_inside_an_error_is_named() {
    let calls = events(&[
        (0, "write", "3", "3"),
        (0, "read", "null", "3"),
        (1, "cas", "[5,6]", "[5,6]"),
    ]);
    for (error, is_named) in [
        (r#"["mismatch",9]"#, true),
        (r#"{"current":9}"#, true),
        (r#""expected 5, but had 9""#, true),
        (r#""no leader on n2""#, false),
    ] {
        let failed = format!(r#""fail","error":{error},"process":1"#);
        let (exit, text) = super::check(&["-"], &calls.replace(r#""ok","process":1"#, &failed));
        assert_eq!(
            (exit, text.contains("errors whose values")),
            (0, is_named),
            "{text}"
        );
    }
}

#[test]
fn a_whole_call_may_list_what_a_drain_got_before_it_timed_out() {
    let calls = |element: i64| {
        format!(
            "client,op,arg,output,status,start_ns,end_ns\n0,enqueue,4,,ok,1000,2000\n\
             1,drain,,[{element}],timeout,3000,4000\n2,drain,,[],ok,5000,6000\n"
        )
    };
    expect(&[], &calls(4), 0, "valid");
    expect(&[], &calls(77), 1, "element 77");
}

#[test]
fn a_bank_says_that_its_transfers_are_not_judged() {
    let transfer = r#"{"from":0,"to":1,"amount":3}"#;
    let ignored = events(&[
        (0, "read", "null", "[5,5]"),
        (0, "transfer", transfer, transfer),
        (0, "read", "null", "[5,5]"),
    ]);
    expect(&[], &ignored, 0, "--consistency strict-serializable");
    let (exit, text) = super::check(&["--consistency", "strict-serializable", "-"], &ignored);
    assert!(exit == 1 && !text.contains("not judged"), "{text}");
}

#[test]
fn an_allowed_duplicate_is_not_shown_as_the_reason_of_a_violation() {
    let early = events(&[
        (1, "drain", "null", "[4]"),
        (0, "enqueue", "4", "4"),
        (1, "drain", "null", "[4]"),
    ]);
    expect(&[], &early, 1, "Read from the future: process 1");
}
