//! Nothing that a file says is dropped on the way to its verdict.

use super::{events, expect};

const OWN_WRITES: [&str; 2] = ["--consistency", "read-your-writes"];

/// A table of calls, one after the other, whose rows lack only their times.
fn table(header: &str, rows: &[&str]) -> String {
    let row = |(n, row): (usize, &&str)| format!("{row},{},{}\n", 2 * n + 1, 2 * n + 2);
    format!("{header},start,end\n") + &String::from_iter(rows.iter().enumerate().map(row))
}

#[test]
fn a_session_goes_on_after_a_timeout() {
    let history = |between: &[&str]| {
        let rows = [&["1,put,u,ok", "1,put,v,ok"], between, &["1,get,u,ok"]].concat();
        table("client,op,value,status", &rows)
    };
    for between in [&["1,get,,timeout"][..], &["1,put,w,timeout", "2,get,w,ok"]] {
        expect(
            &OWN_WRITES,
            &history(between),
            1,
            "Own write not read: process 1",
        );
    }
    let late = ["1,put,u,ok", "1,put,v,timeout", "1,get,u,ok", "1,get,v,ok"];
    expect(
        &OWN_WRITES,
        &table("client,op,value,status", &late),
        0,
        "valid",
    );
}

#[test]
fn two_clients_keep_their_orders_within_one_tick() {
    let header = "client,op,value,start,end\n";
    let registers = format!("{header}1,write,7,5,5\n1,write,8,5,5\n2,read,8,5,5\n2,read,7,5,5\n");
    expect(&[], &registers, 1, "process 2 read 7");
    expect(
        &["--consistency", "monotonic-reads"],
        &registers,
        1,
        "process 2",
    );
    expect(&["--map", "ties=overlap"], &registers, 0, "valid");
    let sets = format!(
        "{header}1,add,7,1,5\n1,read,[7],5,6\n2,add,8,1,5\n2,read,[7],5,6\n3,read,[7 8],8,9\n"
    );
    expect(&[], &sets, 2, "a violation with --map 'ties=ordered'");
    expect(&OWN_WRITES, &sets, 1, "process 2");
}

#[test]
fn an_error_that_may_be_an_answer_is_not_guessed() {
    let history = |errors: &[String]| {
        let reads = Vec::from_iter(errors.iter().map(|error| format!("get,,{error}")));
        let rows = ["put,u,", "get,u,"]
            .into_iter()
            .chain(reads.iter().map(String::as_str));
        table("op,value,err", &Vec::from_iter(rows))
    };
    let one = history(&["cache miss".into()]);
    expect(
        &[],
        &one,
        2,
        "a violation with --map 'error:cache miss=absent'",
    );
    expect(&["--map", "err:cache miss=info"], &one, 0, "valid");
    expect(&[], &history(&["leader not found".into()]), 0, "valid");
    let many = history(&Vec::from_iter(
        (0..9).map(|n| format!("request {n}: NotFound")),
    ));
    expect(&[], &many, 2, "--map 'error:*not found*=absent'");
    expect(
        &["--map", "error:*not found*=absent"],
        &many,
        1,
        "Stale read",
    );
    expect(&["--map", "error:*not found*=info"], &many, 0, "valid");
}

#[test]
fn a_failure_may_be_a_lost_answer() {
    let history = |why| {
        table(
            "op,value,status,message",
            &[&format!("put,u,failed,{why}"), "get,u,ok,"],
        )
    };
    expect(&[], &history("EOF"), 2, "valid with --map 'error:EOF=info'");
    expect(
        &["--map", "error:EOF=fail"],
        &history("EOF"),
        1,
        "Dirty read",
    );
    expect(&[], &history("over quota"), 1, "Dirty read");
}

#[test]
fn what_a_write_answers_is_judged() {
    let writes = |first, last| {
        events(&[
            (0, "write", "7", first),
            (0, "write", "8", "7"),
            (0, "write", "9", last),
        ])
    };
    expect(&[], &writes("null", "8"), 0, "answer the previous value");
    expect(&[], &writes("null", "7"), 1, "Lost update");
    expect(&OWN_WRITES, &writes("null", "7"), 1, "Own write not read");
    expect(&["--map", "void=write"], &writes("null", "7"), 0, "valid");
    expect(&[], &writes("6", "8"), 2, "--map 'f:write=get-and-set'");
    let appends = |answers: [&str; 2]| {
        let rows = [
            format!("append,b,{}", answers[0]),
            format!("append,c,{}", answers[1]),
        ];
        table("op,input,output", &["put,a,", &rows[0], &rows[1]])
    };
    expect(&[], &appends(["a", "ab"]), 0, "the previous value");
    expect(&[], &appends(["a", "a"]), 1, "VIOLATION");
    expect(&[], &appends(["ab", "abc"]), 0, "the new value");
    expect(&[], &appends(["ab", "ac"]), 1, "VIOLATION");
    expect(&[], &appends(["2", "3"]), 0, "responses are ignored");
}

#[test]
fn a_mark_or_a_key_counts_on_either_event() {
    let sets = |asked, answer| {
        events(&[
            (0, "add", "3", "3"),
            (1, "read", "null", "[]"),
            (1, "read", asked, answer),
        ])
    };
    expect(&[], &sets("null", "[3]"), 1, "Stale read");
    expect(&[], &sets("null", r#"[3],"final?":true"#), 0, "valid");
    expect(&[], &sets(r#"null,"final":true"#, "[3]"), 0, "valid");
    let keyed = events(&[
        (0, "write", "3", r#"3,"key":1"#),
        (1, "read", "null", r#"3,"key":2"#),
    ]);
    expect(&[], &keyed, 1, "Value never written");
}

#[test]
fn a_whole_number_may_have_a_point_unless_that_tells_values_apart() {
    expect(
        &[],
        &table("op,arg,output", &["write,2,", "read,,2.0"]),
        0,
        "valid",
    );
    let both = table("op,value", &["write,2", "write,2.0", "read,2"]);
    expect(&[], &both, 1, "Stale read");
}

#[test]
fn the_first_value_may_be_a_placeholder_or_zero() {
    let blank = table("op,value", &["get,N/A", "put,u", "get,u"]);
    expect(&[], &blank, 2, "valid with --map 'result:N/A=absent'");
    let zero = table(
        "op,value,status",
        &["write,0,fail", "read,0,ok", "write,1,ok"],
    );
    expect(&[], &zero, 2, "valid with --init 0");
    expect(&["--init", "unknown"], &zero, 0, "valid");
    let twice = "op,value,start,end\nput,u,1,9\nget,u,2,3\nput,v,4,5\nget,u,10,11\n";
    expect(&[], twice, 1, "VIOLATION");
    expect(&["--init", "unknown"], twice, 0, "valid");
}

#[test]
fn no_object_is_read_before_it_is_written() {
    let sequential = ["--consistency", "sequential"];
    for rows in [
        ["1,add,2", "2,read,5", "1,add,3"],
        ["1,put,a", "2,get,ab", "1,append,b"],
        ["1,push,1", "2,pop,2", "1,push,2"],
    ] {
        expect(
            &sequential,
            &table("client,op,value", &rows),
            1,
            "Read from the future",
        );
    }
    let again = ["1,put,a", "1,append,b", "2,get,ab", "1,put,ab"];
    expect(&sequential, &table("client,op,value", &again), 0, "valid");
}

#[test]
fn enums_and_times_are_read_as_serde_writes_them() {
    let call = |n: u8, request: &str, answer: &str| {
        let times = format!(r#""start":{{"secs":{n},"nanos":1}},"end":{{"secs":{n},"nanos":9}}"#);
        format!(r#"{{"request":{request},"response":{answer},{times}}}"#) + "\n"
    };
    let history =
        |answer| call(1, r#"{"Write":6}"#, r#"{"Ok":null}"#) + &call(2, r#""Read""#, answer);
    expect(&[], &history(r#"{"Ok":6}"#), 0, "valid");
    expect(&[], &history(r#"{"Ok":7}"#), 1, "Value never written");
    let puts = call(1, r#"{"Put":["a",6]}"#, r#""Ok""#) + &call(2, r#"{"Put":["b",7]}"#, r#""Ok""#);
    let get = call(3, r#"{"Get":{"key":"a"}}"#, r#"{"Value":6}"#);
    expect(&[], &(puts + &get), 0, "valid");
}

#[test]
fn a_lock_may_be_held_for_less_than_a_tick() {
    let history = "client,op,start,end\n1,acquire,1,2\n1,release,2,2\n2,acquire,2,2\n2,release,2,3\n\
                   3,acquire,4,5\n";
    expect(&["--model", "owner-mutex"], history, 0, "valid");
    expect(&["--model", "lock-safety"], history, 0, "valid");
}

#[test]
fn porcupines_events_are_paired_by_their_ids() {
    let history = r#"{"Kind":false,"Id":7,"Value":{"op":"write","value":3}}
        {"Kind":false,"Id":8,"Value":{"op":"read"}}
        {"Kind":true,"Id":8,"Value":READ}
        {"Kind":true,"Id":7,"Value":null}"#;
    expect(&[], &history.replace("READ", "3"), 0, "valid");
    expect(&[], &history.replace("READ", "4"), 1, "Value never written");
}

#[test]
fn notes_and_long_errors_are_no_calls() {
    let history = "0\t:invoke\t:write\t1\n0\t:info\t:reconnect\tnil\n\
                   0\t:info\t:write\t1\tno answer:\n{:tries 3,\n :type :info\n3 more\n\
                   1\t:invoke\t:read\tnil\n1\t:ok\t:read\t1\n";
    expect(&[], history, 0, "no client invoked (reconnect)");
    expect(&[], &history.replace("1\t:invoke", "1\t:invke"), 254, ":7:");
}

#[test]
fn a_timestamp_of_chronos_may_be_in_quotes() {
    let history = r#"[{"sid":0,"sts":"1","cts":"2","ops":[{"t":"w","k":1,"v":3}]},
        {"sid":0,"sts":{"p":"2","l":"0"},"cts":"4","ops":[{"t":"r","k":1}]}]"#;
    expect(&[], history, 1, "Own write not read");
}

#[test]
fn a_crowd_within_one_tick_is_checked_one_client_at_a_time() {
    let crowd = (10..26).map(|n| format!("{n},write,{n},5,5\n{n},write,{n}0,5,5\n"));
    let history = |rest| {
        format!(
            "client,op,value,start,end\n{}{rest}",
            String::from_iter(crowd.clone())
        )
    };
    expect(
        &[],
        &history("1,read,100,6,6\n2,read,100,6,6\n"),
        0,
        "valid",
    );
    expect(&[], &history("1,read,20,6,6\n"), 1, "process 1 read 20");
    let slow = "3,read,251,5,5\n3,write,7,5,5\n25,write,251,5,5\n1,read,100,6,6\n";
    expect(&[], &history(slow), 0, "one client at a time");
}
