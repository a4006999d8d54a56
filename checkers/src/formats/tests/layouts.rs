//! Tables, wrapped histories, maps, and what the reader refuses.

use super::*;
use crate::formats::open_mapped;

/// Each event as `process type f key value`.
fn events(text: &str, map: &str) -> Result<Vec<String>, String> {
    let input = Box::new(Cursor::new(text.as_bytes().to_vec()));
    let reader = open_mapped(input, "history", ReadOptions::default(), &map.parse()?);
    let ops: Result<Vec<Op>, _> = reader.and_then(Iterator::collect);
    let line = |op: &Op| {
        let key = op.key.clone().unwrap_or_default();
        format!(
            "{} {} {} {key} {}",
            op.process,
            op.kind.name(),
            op.f,
            op.value
        )
    };
    Ok(ops
        .map_err(|error| error.to_string())?
        .iter()
        .map(line)
        .collect())
}

#[test]
fn a_table_may_come_from_a_spreadsheet_or_a_database() {
    let expected = events(CSV_SAMPLE, "");
    assert_eq!(expected, events(CALLS_SAMPLE, ""));
    for text in [
        CSV_SAMPLE.replace(',', "\t"),
        CSV_SAMPLE.replace(",", "\",\"").replace('\n', "\"\r\n\"").trim_end_matches('"').replacen("client", "\"client", 1),
        "\u{feff}Run of May, first half;;\n\nClient;OP;Key;Value;Output;Start;End\n;;;;;;\n0;PUT;x;a;NULL;0,3;0,5\n1;GET;x;;a;0,4;0,9".to_owned(),
        " client | op | key | value | output | start | end\n---+---\n 0 | put | x | a | | 3 | 5\n 1 | get | x | | a | 4 | 9\n(2 rows)\n".to_owned(),
        CSV_SAMPLE.replace("1,get", "client,op,key,value,output,start,end\n1,get"),
    ] {
        assert_eq!(events(&text, ""), expected, "{text}");
    }
}

#[test]
fn a_damaged_row_is_an_error_or_skipped() {
    for row in ["2,get,x", "2,get,x,,a,soon,9"] {
        let text = format!("{CSV_SAMPLE}\n{row}\n");
        assert_eq!(read(text.as_str()).unwrap_err().position(), (5, 1), "{row}");
        let options = ReadOptions {
            skip_bad_lines: true,
            ..ReadOptions::default()
        };
        let mut reader = reader(text, options).unwrap();
        assert_eq!(reader.by_ref().map(Result::unwrap).count(), 4);
        assert_eq!(reader.skipped().count, 1);
    }
}

#[test]
fn a_history_may_lie_inside_an_object() {
    let expected = events(CALLS_SAMPLE, "");
    let padding = " ".repeat(100_000);
    let wrapped =
        format!(r#"{{"run": {{"calls": {CALLS_SAMPLE}}},{padding} "nodes": [{{"id": 1}}]}}"#);
    assert_eq!(events(&wrapped, ""), expected);
    let twice = format!(r#"{{"before": {CALLS_SAMPLE}, "after": {CALLS_SAMPLE}}}"#);
    assert!(
        events(&twice, "")
            .unwrap_err()
            .contains("--map 'records=after'")
    );
    assert_eq!(events(&twice, "records=after"), expected);
}

#[test]
fn what_is_left_over_is_refused_until_a_map_settles_it() {
    let put = r#"{"op":"put","key":"x","value":1,"start":1,"end":2,"host":"a","build":7"#;
    let get = r#"{"op":"get","key":"x","output":1,"start":3,"end":4,"host":"b","build":7"#;
    for (more, named, entry) in [
        (r#","shelf":2"#, "the field `shelf`", "ignore=shelf"),
        (r#","status":"fine""#, "the status `fine`", "status:fine=ok"),
        (r#","output":9"#, "a `put` that returned 9", "void=put"),
        (
            r#","expected":9"#,
            "`expected` in an operation of `put`",
            "ignore=expected",
        ),
        (r#","ok":false"#, "`ok` is false", "applied=ok"),
    ] {
        let text = format!("{put}{more}}}\n{get}}}\n");
        let refusal = events(&text, "").unwrap_err();
        assert!(
            refusal.starts_with("history:1:1: ") && refusal.contains(named),
            "{refusal}"
        );
        assert!(refusal.contains(&format!("--map '{entry}'")), "{refusal}");
        assert_eq!(
            events(&text, entry),
            events(&format!("{put}}}\n{get}}}\n"), "")
        );
    }
}

#[test]
fn times_keep_their_order_to_the_last_digit() {
    let text = r#"{"op":"get","value":1,"start":1750000000.000000003,"end":1750000001}
{"op":"put","value":1,"start":1750000000,"end":1750000000.000000002}"#;
    assert_eq!(events(text, "").unwrap()[1], "0 ok put nil 1");
}

#[test]
fn arguments_may_be_given_by_position_and_events_paired_by_id() {
    let text = r#"{"id":"a","event":"call","op":"put","args":["x",1]}
{"id":"b","event":"call","op":"get","args":["x"]}
{"id":"b","event":"return","result":1}
{"id":"a","event":"return"}"#;
    assert!(
        events(text, "")
            .unwrap_err()
            .contains("'key=args.0,value=args.1'")
    );
    let expected = [
        r#"0 invoke put "x" 1"#,
        r#"1 invoke get "x" nil"#,
        r#"1 ok get "x" 1"#,
        r#"0 ok put "x" 1"#,
    ];
    assert_eq!(events(text, "key=args.0,value=args.1").unwrap(), expected);
}

#[test]
fn no_line_of_a_history_txt_is_lost() {
    let named = "alice\t:invoke\t:read\tnil\nalice\t:ok\t:read\t1\n";
    assert_eq!(
        read(format!("0\t:invoke\t:read\tnil\n{named}"))
            .unwrap()
            .len(),
        3
    );
    assert_eq!(
        read(format!("{named}bob read 2\n")).unwrap_err().position(),
        (3, 1)
    );
}
