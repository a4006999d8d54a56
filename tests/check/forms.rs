//! Comments, dates, enums and banks are read in each of their usual forms.

use super::{events, expect};

/// A write of 1 and a read of `found`, in each format with one record per line.
fn histories(found: i64) -> [String; 7] {
    let json = events(&[
        (0, "write", "1", "1"),
        (1, "read", "null", &found.to_string()),
    ]);
    let objects: Vec<&str> = json.lines().collect();
    let fields = [
        "0 :invoke :write 1".to_owned(),
        "0 :ok :write 1".to_owned(),
        "1 :invoke :read nil".to_owned(),
        format!("1 :ok :read {found}"),
    ];
    let edn = fields.iter().map(|line| {
        let named = [":process", ":type", ":f", ":value"]
            .iter()
            .zip(line.split(' '));
        let members: Vec<String> = named.map(|(name, it)| format!("{name} {it}")).collect();
        format!("{{{}}}\n", members.join(", "))
    });
    [
        format!("[\n{}\n]\n", objects.join(",\n")),
        edn.collect(),
        fields.join("\n").replace(' ', "\t") + "\n",
        format!("client,op,value,start,end\n0,write,1,1,2\n1,read,{found},3,4\n"),
        format!(
            "{{\"op\":\"write\",\"value\":1,\"start\":1,\"end\":2}}\n\
             {{\"op\":\"read\",\"value\":{found},\"start\":3,\"end\":4}}\n"
        ),
        format!("w(1,1,0,1)\nr(1,{found},1,2)\n"),
        json,
    ]
}

#[test]
fn a_comment_may_precede_or_follow_any_record() {
    let comments = [
        "# run 7", "#run", "// a, b", "-- x", "; x", "% x", "/* x */",
    ];
    for (found, exit) in [(1, 0), (2, 1)] {
        for (n, history) in histories(found).iter().enumerate() {
            let lines = ["\n"].into_iter().chain(history.split_inclusive('\n'));
            let comments = comments.iter().cycle().skip(n + exit as usize);
            let commented = lines
                .zip(comments)
                .map(|(line, it)| format!("{line}{it}\n"));
            expect(&[], &commented.collect::<String>(), exit, "");
        }
    }
    let [.., json] = histories(2);
    expect(&[], &json.replace('\n', " // x\n"), 1, "never written");
    expect(&[], &format!("/* a\n b */\n{json}"), 1, "never written");
    expect(&[], &format!("{json}/* a\n"), 254, ":5:1");
    expect(&[], &format!("# a\n{json}oops\n"), 254, ":6:1");
}

#[test]
fn what_only_looks_like_a_comment_is_read() {
    let table = "# client,op,value,start,end\n#1,write,1,1,2\n#2,read,2,3,4\n";
    expect(&[], table, 1, "never written");
    let table = "value,op,start,end\n# a,write,1,2\n# b,read,3,4\n";
    expect(&[], table, 1, "never written");
    let [.., json] = histories(2);
    expect(&[], &json.replace('\n', ";"), 254, "the end of the line");
    let [_, edn, ..] = histories(1);
    expect(
        &[],
        &format!("{edn}#jepsen.history.Op{{:type}}\n"),
        254,
        ":5:",
    );
}

/// A write on one day, and a read that misses it on another.
fn dated(written: &str, read: &str) -> String {
    format!(
        "op;value;start;end\nwrite;1;{written} 09:00:01;{written} 09:00:02\n\
         read;;{read} 09:00:03;{read} 09:00:04\n"
    )
}

#[test]
fn all_dates_together_tell_the_day_from_the_month() {
    for (earlier, later) in [
        ("02.03.2031", "01.04.2031"),
        ("02/03/2031", "13/03/2031"),
        ("03/13/2031", "04/01/2031"),
        ("28-02-2031", "01-03-2031"),
        ("2 Mar 2031", "1 April 2031"),
    ] {
        expect(&[], &dated(earlier, later), 1, "Stale read");
        expect(&[], &dated(later, earlier), 0, "valid");
    }
    for day in ["02/03/2031", "2/3/31"] {
        expect(&[], &dated(day, day), 1, "Stale read");
    }
    expect(
        &[],
        &dated("3rd Mar", "4th Mar"),
        254,
        "expected a number, a time of day",
    );
    let open = dated("02/03/2031", "01/04/2031");
    expect(&[], &open, 254, "--map 'dates=month-first'");
    expect(&["--map", "dates=day-first"], &open, 1, "dates=day-first");
    expect(&["--map", "dates=month-first"], &open, 0, "valid");
    expect(&[], &dated("30.06.31", "01.07.31"), 254, "dates=day-first");
    expect(&[], &dated("13/03/2031", "03/14/2031"), 254, "other order");
}

#[test]
fn answers_may_be_named_after_their_calls() {
    let history = |put: &str, got: &str| {
        let variants = [
            r#"{"Begin":{"Write":4}}"#.to_owned(),
            format!(r#"{{"End":{put}}}"#),
            r#"{"Begin":"Read"}"#.to_owned(),
            format!(r#"{{"End":{got}}}"#),
        ];
        variants
            .map(|it| format!("{{\"thread\":1,\"kind\":{it}}}\n"))
            .concat()
    };
    for (put, got, exit) in [
        (r#""WriteOk""#, r#"{"ReadOk":4}"#, 0),
        (r#""WriteOk""#, r#"{"ReadOk":5}"#, 1),
        (r#""WriteOk""#, r#"{"ReadOk":null}"#, 1),
        (r#""WriteOk""#, r#""ReadNotFound""#, 1),
        (r#""WriteOk""#, r#"{"ReadOk":{"value":4}}"#, 0),
        (r#""WriteOk""#, r#"{"WriteOk":4}"#, 254),
        (r#"{"WriteErr":"lost"}"#, r#"{"ReadOk":4}"#, 0),
        (r#"{"Ok":"Write"}"#, r#"{"Ok":{"Read":4}}"#, 0),
        (r#"{"Ok":null}"#, r#"{"Ok":5}"#, 1),
        (r#"{"Err":"Timeout"}"#, r#"{"Ok":4}"#, 0),
        (r#"{"Err":"Rejected"}"#, r#"{"Ok":4}"#, 1),
    ] {
        expect(&[], &history(put, got), exit, "");
    }
    let calls = |found| {
        format!(
            "{{\"op\":{{\"Put\":4}},\"ret\":\"PutOk\",\"start\":1,\"end\":2}}\n\
             {{\"op\":\"Get\",\"ret\":{{\"GetOk\":{found}}},\"start\":3,\"end\":4}}\n"
        )
    };
    expect(&[], &calls(4), 0, "valid");
    expect(&[], &calls(5), 1, "VIOLATION");
    let bare = calls(4).replace("PutOk", "Ok").replace("GetOk", "Get");
    expect(&[], &bare, 0, "valid");
    let queue = history(r#""Enqueued""#, r#"{"Dequeued":4}"#).replace("kind", "op");
    let queue = queue.replace("Write", "Enqueue").replace("Read", "Dequeue");
    expect(&[], &queue, 0, "queue");
    let keyed =
        history(r#""PutOk""#, r#"{"GetOk":null}"#).replace(r#""Write":4"#, r#""Put":["a",4]"#);
    expect(
        &[],
        &keyed.replace(r#""Read""#, r#"{"Get":"a"}"#),
        1,
        "Stale",
    );
    expect(
        &[],
        &keyed.replace(r#""Read""#, r#"{"Get":"b"}"#),
        0,
        "valid",
    );
}

#[test]
fn a_bank_may_name_its_accounts_and_return_rows() {
    let reads = [
        r#"{"ann":$a,"bob":$b}"#,
        r#"{"ann":{"balance":$a},"bob":{"balance":$b}}"#,
        r#"{"balances":{"ann":$a,"bob":$b}}"#,
        r#"[["ann",$a],["bob",$b]]"#,
        r#"[{"ann":$a},{"bob":$b}]"#,
        r#"[{"id":"ann","balance":$a},{"id":"bob","balance":$b}]"#,
        r#"[{"BAL":"$a.00","who":"ann"},{"BAL":"$b.00","who":"bob"}]"#,
    ];
    let transfers = [
        r#"{"src":"ann","dst":"bob","amount":3}"#,
        r#"["ann","bob",3]"#,
    ];
    for (read, transfer) in reads.iter().zip(transfers.iter().cycle()) {
        let filled = |ann: &str, bob: &str| read.replace("$a", ann).replace("$b", bob);
        let history = |ann, bob| {
            events(&[
                (0, "read", "null", &filled("5", "5")),
                (0, "transfer", transfer, transfer),
                (0, "read", "null", &filled(ann, bob)),
            ])
        };
        let ordered = ["--consistency", "linearizable"];
        expect(&ordered, &history("2", "8"), 0, "total of 10");
        expect(&ordered, &history("8", "2"), 1, "ann");
        expect(&[], &history("2", "7"), 1, "9 instead of 10");
    }
}

#[test]
fn the_members_of_a_banks_result_are_accounts() {
    let history = |last| {
        format!(
            "{{\"op\":\"read\",\"result\":{{\"k\":5,\"v\":5}},\"start\":1,\"end\":2}}\n\
             {{\"op\":\"transfer\",\"from\":\"k\",\"to\":\"v\",\"amount\":1,\
             \"start\":3,\"end\":4}}\n\
             {{\"op\":\"read\",\"result\":{last},\"start\":5,\"end\":6}}\n"
        )
    };
    expect(&[], &history(r#"{"k":4,"v":6}"#), 0, "total of 10");
    expect(&[], &history(r#"{"k":10}"#), 1, "did not see account \"v\"");
    let renamed = history(r#"{"k":4,"v":6}"#).replace("result", "balances");
    let renamed = renamed.replace("from", "payer").replace("\"to", "\"payee");
    expect(&[], &renamed, 0, "total of 10");
    let rows = r#"[{"id":"k","balance":4,"tx":7},{"id":"v","balance":6,"tx":7}]"#;
    expect(&[], &history(rows), 0, "not checked: \"tx\"");
}

/// Whole calls, each as its `op` and its `result`.
fn calls(calls: &[[&str; 2]]) -> String {
    let line = |(at, [op, result]): (usize, &[&str; 2])| {
        format!("{{\"op\":{op},\"result\":{result},\"start\":{at}1,\"end\":{at}2}}\n")
    };
    (1..).zip(calls).map(line).collect()
}

#[test]
fn an_error_that_is_named_after_its_call_is_no_value() {
    let history = |put: &str, got: &str| {
        calls(&[
            [r#"{"Put":3}"#, r#""PutOk""#],
            [r#"{"Put":4}"#, put],
            [r#""Get""#, r#"{"GetErr":"lost"}"#],
            [r#""Get""#, &format!(r#"{{"GetOk":{got}}}"#)],
        ])
    };
    // A read of a value that may have been refused leaves the verdict open.
    for (reason, if_read) in [
        (r#""lost""#, 0),
        (r#""rejected""#, 2),
        ("409", 2),
        ("null", 2),
        (r#"{"code":1}"#, 2),
    ] {
        let put = format!(r#"{{"PutErr":{reason}}}"#);
        for (got, exit) in [("3", 0), ("4", if_read), ("5", 1)] {
            expect(&[], &history(&put, got), exit, "");
        }
    }
    expect(
        &[],
        &history(r#"{"PutFailed":"full"}"#, "4"),
        1,
        "VIOLATION",
    );
    let set = calls(&[
        [r#"{"Add":1}"#, r#""AddOk""#],
        [r#"{"Add":2}"#, r#"{"AddErr":"missing"}"#],
        [r#""Read""#, r#"{"ReadOk":[1,2]}"#],
    ]);
    expect(
        &[],
        &set,
        2,
        "valid with --map 'error:*add err missing*=info'",
    );
    let full = history(r#"{"PutErr":"full"}"#, "4");
    for map in [
        "error:PutErr=fail",
        r#"result=result,result:{"PutErr" "full"}=fail"#,
    ] {
        expect(&["--map", map], &full, 1, "VIOLATION");
    }
}

#[test]
fn a_result_may_be_a_flag_in_a_variant_or_a_participle() {
    let swapped = |answer: &str, got: &str| {
        calls(&[
            [r#"{"Write":3}"#, r#"{"Ok":null}"#],
            [r#"{"Cas":[3,4]}"#, &format!(r#"{{"Ok":{answer}}}"#)],
            [r#""Read""#, &format!(r#"{{"Ok":{got}}}"#)],
        ])
    };
    for (answer, got, exit) in [
        ("true", "4", 0),
        ("true", "3", 1),
        ("false", "3", 2),
        ("false", "4", 1),
    ] {
        expect(&[], &swapped(answer, got), exit, "");
    }
    for (got, exit) in [(r#"{"Dequeued":4}"#, 0), (r#"{"Dequeued":null}"#, 1)] {
        let queue = calls(&[[r#"{"Enqueue":4}"#, r#""Enqueued""#], [r#""Dequeue""#, got]]);
        expect(&[], &queue, exit, "queue");
    }
}

#[test]
fn a_banks_result_may_also_say_that_it_is_ok() {
    for [mark, moved] in [
        [r#""ok":true,"#, r#"{"ok":true}"#],
        ["", r#"{"ok":true}"#],
        ["", r#""ok""#],
    ] {
        let read = |ann, bob| format!(r#"{{{mark}"ann":{ann},"bob":{bob}}}"#);
        let history = |bob| {
            calls(&[
                [r#""read""#, &read(5, 5)],
                [r#""transfer","from":"ann","to":"bob","amount":1"#, moved],
                [r#""read""#, &read(4, bob)],
            ])
        };
        expect(&[], &history(6), 0, "total of 10");
        expect(&[], &history(5), 1, "9 instead of 10");
    }
    let marked = events(&[(0, "read", "null", r#"{"ok":true,"ann":5,"bob":5}"#)]);
    expect(&[], &marked, 0, "total of 10");
}

#[test]
fn an_account_that_a_read_lists_twice_is_a_violation() {
    let history = events(&[
        (0, "read", "null", "[[0,5],[1,5]]"),
        (0, "transfer", "[0,1,1]", "[0,1,1]"),
        (0, "read", "null", "[[0,4],[1,6],[1,5]]"),
    ]);
    for options in [&[][..], &["--consistency", "serializable"]] {
        expect(options, &history, 1, "account 1 more than once");
    }
}

#[test]
fn a_json_record_may_have_comments_inside() {
    let [array, _, _, _, whole, _, lines] = histories(2);
    for history in [array, whole, lines] {
        for comment in [" // a \"b\", c\n", "/* a\n} */", "\n  # a\n"] {
            let commented = history
                .replace(",\"", &format!(",{comment}\""))
                .replace('{', &format!("{{{comment}"));
            expect(&[], &commented, 1, "never written");
        }
    }
}

#[test]
fn lines_of_bare_words_are_refused_with_a_way_to_read_them() {
    let lines = "5 Call Write 39\n5 Return Write\n6 Call Read\n6 Return Read 40\n";
    expect(&[], lines, 254, "process,type,f,value");
    let table =
        "process,type,f,value\n5,Call,Write,39\n5,Return,Write,\n6,Call,Read,\n6,Return,Read,40\n";
    expect(&[], table, 1, "never written");
}
