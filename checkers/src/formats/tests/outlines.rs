//! The fast path that predicts map keys must agree with the full parser. CRLF line endings disable
//! the fast path, so the test compares LF input with CRLF input.

use proptest::prelude::*;
use proptest::sample::select;

use super::reader;
use crate::formats::{Format, ReadOptions};
use crate::history::Op;

const MEMBERS: [(&str, &[&str]); 12] = [
    (
        "type",
        &[
            r#""invoke""#,
            r#""ok""#,
            r#""fail""#,
            r#""info""#,
            r#""okay""#,
            "3",
        ],
    ),
    (
        "process",
        &[
            "0",
            "7",
            "12",
            "-1",
            "1.5",
            "01",
            "null",
            r#""nemesis""#,
            r#""p4""#,
        ],
    ),
    (
        "f",
        &[
            r#""read""#,
            r#""write""#,
            r#""r\u0065ad""#,
            r#""own-function-of-many""#,
            "1",
        ],
    ),
    (
        "value",
        &[
            "null",
            "3",
            "-3",
            "[1,2]",
            "1.5",
            "nullx",
            "9007199254740993",
            "1e3",
            "[1,\n2]",
            "\"\"",
        ],
    ),
    (
        "value",
        &[
            r#"[["r",1,null]]"#,
            r#"[["append",1,2]]"#,
            r#"[["r",1,[1,2]]]"#,
            "3",
        ],
    ),
    (
        "key",
        &["4", "null", r#""x""#, "123456789012345678901", "0", "00"],
    ),
    (
        "time",
        &[
            "123",
            "123456789",
            "1234567890123456",
            "null",
            "-4",
            "0.5",
            r#""1""#,
        ],
    ),
    ("index", &["0", "1", "12345678", "-1", "null"]),
    ("node", &[r#""n1""#, "null", "4"]),
    ("error", &[r#""timeout""#, "null", "4"]),
    ("clientid", &["3", r#""c5""#]),
    ("final?", &["true", "false", "1"]),
];

#[derive(Debug, Clone, Copy)]
struct Notation {
    format: &'static str,
    member: fn(&str, &str) -> String,
    separators: [&'static str; 3],
}

const NOTATIONS: [Notation; 2] = [
    Notation {
        format: "json-lines",
        member: |name, value| format!("\"{name}\":{value}"),
        separators: [",", ", ", ",,"],
    },
    Notation {
        format: "edn",
        member: |name, value| {
            let value = value.replace("null", "nil").replace(',', " ");
            let value = value
                .replace("\"r\"", ":r")
                .replace("\"append\"", ":append");
            match value.strip_prefix('"').and_then(|v| v.strip_suffix('"')) {
                Some(text) => format!(":{name} :{text}"),
                None => format!(":{name} {value}"),
            }
        },
        separators: [", ", " ", " #_ 3 "],
    },
];

/// Generates lines with a fixed key order and occasional deviations.
fn lines(notation: Notation) -> impl Strategy<Value = String> {
    let order = prop::sample::subsequence(MEMBERS.to_vec(), 3..9).prop_shuffle();
    order.prop_flat_map(move |members| {
        let member = |(name, values): &(&'static str, &'static [&'static str])| {
            let name = *name;
            let usual = select(&values[..values.len().min(2)]);
            let value = prop_oneof![8 => usual, 1 => select(*values)];
            let written = value.prop_map(move |value| (notation.member)(name, value));
            prop_oneof![20 => written, 1 => Just(String::new())]
        };
        let members: Vec<_> = members.iter().map(member).collect();
        let [usual, other, odd] = notation.separators;
        let between = prop_oneof![20 => Just(usual), 1 => Just(other), 1 => Just(odd)];
        let end = prop_oneof![20 => Just("}"), 1 => Just("} "), 1 => Just("}x"), 1 => Just("")];
        let line = (members, between, end).prop_map(|(members, between, end)| {
            let members: Vec<String> = members.into_iter().filter(|m| !m.is_empty()).collect();
            format!("{{{}{end}\n", members.join(between))
        });
        prop::collection::vec(line, 1..12).prop_map(|lines| lines.concat())
    })
}

fn read(text: &str, format: &str, packs: bool) -> (Vec<Result<Op, String>>, u64) {
    let options = ReadOptions {
        format: Format::from_name(format),
        skip_bad_lines: true,
        lenient: true,
        ..ReadOptions::default()
    };
    let mut reader = reader(text, options).expect("an explicit format needs no detection");
    if packs {
        reader.pack_transactions();
    }
    let ops = reader
        .by_ref()
        .map(|op| op.map_err(|refusal| refusal.to_string()))
        .collect();
    (ops, reader.skipped().count)
}

proptest! {
    #[test]
    fn fast_path_agrees_with_the_parser(
        (notation, text) in select(&NOTATIONS[..]).prop_flat_map(|n| (Just(n), lines(n))),
        packs: bool,
    ) {
        let parsed = read(&text.replace('\n', "\r\n"), notation.format, packs);
        prop_assert_eq!(read(&text, notation.format, packs), parsed);
    }
}
