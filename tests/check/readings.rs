//! The model and the reading follow from the whole history, and every answer in it is judged.

use super::{events, expect};

type Calls<'a> = &'a [(i64, &'a str, &'a str, &'a str)];

/// Enough calls of `f` to fill the part of a history that is read first, and then `last`.
fn long(f: &str, last: Calls) -> String {
    let numbers: Vec<String> = (1..=600).map(|n| n.to_string()).collect();
    let calls: Vec<_> = numbers.iter().map(|n| (0, f, &**n, &**n)).collect();
    events(&[&calls, last].concat())
}

#[test]
fn the_end_of_a_piped_history_can_change_its_reading() {
    let all: Vec<i32> = (1..=600).collect();
    let drained = long("enqueue", &[(1, "drain", "null", &format!("{all:?}"))]);
    expect(&[], &drained, 0, "a queue without lost");
    expect(
        &[],
        &long("write", &[(1, "read", "null", "\"600\"")]),
        0,
        "numeric strings",
    );
    expect(
        &[],
        &long("insert", &[(1, "read", "null", "[1]")]),
        1,
        "Lost write",
    );
    let late_field = long("write", &[(1, "read", "null", r#"null,"output":7"#)]);
    expect(&[], &late_field, 1, "result=output");
}

#[test]
fn jepsens_extra_fields_need_no_option_unless_one_could_be_the_key() {
    let history = |read| {
        events(&[
            (0, "write", r#"1,"shelf":1"#, "1"),
            (1, "read", r#"null,"shelf":2"#, read),
        ])
    };
    expect(&[], &history("1"), 0, "ignored (shelf)");
    expect(&[], &history("null"), 2, "valid with --map 'key=shelf'");
    expect(&["--map", "key=shelf"], &history("null"), 0, "key=shelf");
    expect(
        &["--map", "ignore=shelf"],
        &history("null"),
        1,
        "Stale read",
    );
    expect(&[], &history("9"), 1, "Value never written");
}

#[test]
fn results_that_say_what_happened_are_judged() {
    let set = |second| {
        events(&[
            (0, "add", "1", "true"),
            (0, "remove", "1", "true"),
            (1, "remove", "1", second),
        ])
    };
    expect(&[], &set("true"), 1, "remove that found 1");
    expect(&[], &set("false"), 0, "linearizable set");
    let deletes = |found| {
        events(&[
            (0, "put", "1", "1"),
            (0, "delete", "null", found),
            (0, "get", "null", "null"),
        ])
    };
    expect(&[], &deletes("true"), 0, "valid");
    expect(&[], &deletes("false"), 1, "VIOLATION");
    let locks = |got| events(&[(0, "acquire", "null", "true"), (1, "acquire", "null", got)]);
    expect(&[], &locks("false"), 0, "valid");
    expect(&[], &locks("true"), 1, "Second lock holder");
}

#[test]
fn errors_and_words_may_be_answers() {
    let history = events(&[
        (0, "write", "1", "1"),
        (1, "read", "null", "1"),
        (1, "read", "null", "0"),
    ]);
    let history = history.replace(
        r#""ok","process":1,"f":"read","value":0"#,
        r#""fail","process":1,"f":"read","error":"not-found""#,
    );
    expect(&[], &history, 1, "Stale read");
    expect(&["--map", "error:not-found=fail"], &history, 0, "valid");
    let queue = |nothing| {
        events(&[
            (1, "dequeue", "null", nothing),
            (0, "enqueue", "1", "1"),
            (1, "dequeue", "null", "1"),
        ])
    };
    expect(&[], &queue("\"empty\""), 0, "result:empty=absent");
    expect(&[], &queue("-1"), 2, "valid with --map 'result:-1=absent'");
    expect(&["--map", "result:-1=absent"], &queue("-1"), 0, "valid");
    expect(&["--map", "result:-1=value"], &queue("-1"), 1, "VIOLATION");
    expect(
        &[],
        &events(&[(0, "read", "null", "0"), (0, "write", "1", "1")]),
        0,
        "start at 0",
    );
}

#[test]
fn a_transaction_is_answered_step_by_step_or_only_acknowledged() {
    let (append, read) = (r#"[["append",1,5]]"#, r#"[["r",1,null]]"#);
    let history = |first, second| events(&[(0, "txn", append, first), (1, "txn", read, second)]);
    expect(&[], &history("null", r#"[["r",1,[5]]]"#), 0, "valid");
    expect(
        &[],
        &history(append, r#"[["r",1,["5"]]]"#),
        0,
        "numeric strings",
    );
    expect(
        &[],
        &history(append, r#"[["r",2,[]]]"#),
        4,
        "lacks the requested step",
    );
    expect(
        &[],
        &history("[]", r#"[["r",1,[]]]"#),
        2,
        "may leave out such steps",
    );
}

#[test]
fn a_response_must_have_the_steps_that_other_responses_have() {
    let (first, read) = (r#"[["append",1,5]]"#, r#"[["r",1,null]]"#);
    for (request, response, exit) in [
        (
            r#"[["append",1,6],["append",2,7]]"#,
            r#"[["append",1,6]]"#,
            1,
        ),
        (r#"[["append",1,6]]"#, r#"[["append",1,7]]"#, 1),
        (read, r#"[["r",2,[]]]"#, 1),
        // No response shows how this client logs a read that finds nothing.
        (r#"[["append",1,6],["r",2,null]]"#, r#"[["append",1,6]]"#, 2),
    ] {
        let history = events(&[
            (0, "txn", first, first),
            (1, "txn", read, r#"[["r",1,[5]]]"#),
            (0, "txn", request, response),
        ]);
        expect(&[], &history, exit, "lacks the requested step");
    }
}

#[test]
fn logs_that_follow_one_another_are_merged_by_time() {
    let history = events(&[(0, "write", "1", "1"), (1, "read", "null", "null")]);
    let lines: Vec<&str> = history.split_inclusive('\n').collect();
    let joined = [&lines[2..], &lines[..2]].concat().concat();
    expect(&[], &joined, 1, "merged by their times");
    expect(&["--map", "order=file"], &joined, 0, "valid");
}

#[test]
fn weak_models_forbid_foresight_and_skip_no_session() {
    let foresight = events(&[(1, "read", "null", "4"), (0, "write", "4", "4")]);
    for model in ["read-your-writes", "sequential"] {
        expect(
            &["--consistency", model],
            &foresight,
            1,
            "Read from the future",
        );
    }
    let steps = [r#"[["r",1,null]]"#, r#"[["r",1,4]]"#, r#"[["w",1,4]]"#];
    let foresight = events(&[
        (1, "txn", steps[0], steps[1]),
        (0, "txn", steps[2], steps[2]),
    ]);
    expect(
        &["--consistency", "serializable"],
        &foresight,
        1,
        "Read from the future",
    );
    let reversed = |reader| {
        let reads = [(reader, "read", "null", "2"), (reader, "read", "null", "1")];
        events(&[[(0, "write", "1", "1"), (0, "write", "2", "2")], reads].concat())
    };
    let asked = ["--consistency", "monotonic-writes"];
    expect(&asked, &reversed(0), 1, "non-monotonic-write");
    expect(&asked, &reversed(1), 2, "cannot be checked for it");
}

#[test]
fn a_write_may_name_its_value_only_when_it_ends() {
    let history = |written| events(&[(0, "write", "null", written), (1, "read", "null", "2")]);
    expect(&[], &history("2"), 0, "valid");
    expect(&[], &history("null"), 254, "a write without a value");
}

#[test]
fn an_add_that_says_twice_that_its_element_is_new_is_wrong() {
    let history = |second| {
        events(&[
            (0, "add", "1", "true"),
            (1, "add", second, "true"),
            (0, "read", "null", &format!("[{second}]")),
        ])
    };
    expect(&[], &history("1"), 1, "a linearizable set");
    expect(&[], &history("2"), 1, "Lost write");
}

#[test]
fn two_rows_are_no_version_with_its_value() {
    let writes = [(0, "write", "1", "1"), (0, "write", "2", "2")];
    let history = events(&[writes[0], writes[1], (0, "read", "null", "[1,2]")]);
    expect(&[], &history, 0, "grow-only set");
}

#[test]
fn an_increment_may_return_its_amount_or_the_total() {
    let table = "op,value,output,start,end\nadd,1,1,1,4\nadd,1,1,2,3\n";
    expect(&[], table, 2, "a violation with --map 'f:add=add-and-get'");
    expect(&["--map", "f:add=add-and-get"], table, 1, "VIOLATION");
    expect(&["--map", "void=add"], table, 0, "valid");
}

#[test]
fn a_map_may_come_from_a_file() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("log.map");
    std::fs::write(&path, "# Our log.\nvalue=sent\nresult=got\n").unwrap();
    let table = "op,sent,got,start,end\nput,a,,1,2\nget,,b,3,4\n";
    expect(&[], table, 254, "pass --map 'value=sent'");
    expect(
        &["--map-file", path.to_str().unwrap()],
        table,
        1,
        "result=got",
    );
    expect(&["--map", "who=op"], table, 254, "in the entry `who=op`");
}

#[test]
fn an_address_may_be_the_key() {
    let table = "op,addr,value,start,end\nwrite,1,5,1,2\nwrite,2,6,3,4\nread,1,5,5,6\n";
    expect(&[], table, 2, "whether `addr` is the key");
    expect(&["--map", "key=addr"], table, 0, "valid");
}

#[test]
fn a_map_names_fields_in_any_letter_case() {
    let table = "OP,VALUE,STATUS,START,END\nwrite,5,stored,1,2\nread,5,ok,3,4\n";
    expect(&["--map", "status:stored=ok"], table, 0, "valid");
}

#[test]
fn a_preview_shows_the_operations_and_what_would_stop_the_check() {
    let history = |f| events(&[(0, f, "1", "1"), (0, "read", "null", "1")]);
    expect(&["--preview"], &history("write"), 0, "register");
    expect(&["--preview"], &history("frob"), 254, "frob 1");
    expect(&["--preview"], &history("frob"), 254, "no model supports");
}
