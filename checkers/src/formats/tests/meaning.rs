//! How well-formed input is parsed in each format.

use std::io::Write;

use ruzstd::encoding::{CompressionLevel, compress_to_vec};

use super::*;
use crate::formats::{FORMATS, Format, MISSING_PROCESS};
use crate::history::Value;
use crate::history::{OpType, Process};

fn edn_value(text: &str) -> Value {
    read_one(format!(
        "{{:type :ok, :process 0, :f :read, :value {text}}}"
    ))
    .value
}

#[test]
fn edn_values() {
    let int = Value::Int;
    let keyword = Value::keyword;
    let cases = [
        ("nil", Value::Nil),
        ("true", Value::Bool(true)),
        ("-12", int(-12)),
        ("+3", int(3)),
        ("3N", int(3)),
        ("0x1F", int(31)),
        ("9223372036854775807", int(i64::MAX)),
        ("-9223372036854775808", int(i64::MIN)),
        (
            "9223372036854775808",
            Value::BigNumber("9223372036854775808".into()),
        ),
        (
            "12345678901234567890N",
            Value::BigNumber("12345678901234567890".into()),
        ),
        ("-1/3", Value::BigNumber("-1/3".into())),
        ("1.5", Value::Float(1.5)),
        ("1.5M", Value::Float(1.5)),
        (
            "0.12345678901234567M",
            Value::BigNumber("0.12345678901234567".into()),
        ),
        ("-2e-3", Value::Float(-0.002)),
        ("##-Inf", Value::Float(f64::NEG_INFINITY)),
        (
            r#""a\tb\\\"\u00e9\ud83d\ude00\101""#,
            Value::str("a\tb\\\"é😀A"),
        ),
        (r"\a", Value::str("a")),
        (r"\newline", Value::str("\n")),
        (r"\u0041", Value::str("A")),
        (
            r"[\( \)]",
            Value::List(vec![Value::str("("), Value::str(")")]),
        ),
        (":can't/join-it", keyword("can't/join-it")),
        ("foo.bar/baz", Value::Symbol("foo.bar/baz".into())),
        ("-", Value::Symbol("-".into())),
        (
            "(1 [2])",
            Value::List(vec![int(1), Value::List(vec![int(2)])]),
        ),
        ("#{1 :a}", Value::Set(vec![int(1), keyword("a")])),
        (
            "{:a 1, \"b\" 2}",
            Value::Map(vec![(keyword("a"), int(1)), (Value::str("b"), int(2))]),
        ),
        (
            "#:n{:a 1 :_/b 2}",
            Value::Map(vec![(keyword("n/a"), int(1)), (keyword("b"), int(2))]),
        ),
        (
            "#inst \"x\"",
            Value::Tagged("inst".into(), Box::new(Value::str("x"))),
        ),
        ("^{:m 1} ^:k [1]", Value::List(vec![int(1)])),
        (
            "[1 #_ 2 #_ #_ 3 4 ; five\n 6]",
            Value::List(vec![int(1), int(6)]),
        ),
    ];
    for (text, value) in cases {
        assert_eq!(edn_value(text), value, "{text}");
    }
    assert!(matches!(edn_value("##NaN"), Value::Float(x) if x.is_nan()));
}

#[test]
fn edn_operations_in_every_wrapping() {
    let one = "{:type :invoke, :process 3, :f :read}";
    let op = read_one(one);
    let record = format!("#jepsen.history.Op {one}");
    for text in [
        record.clone(),
        format!("[{one}]"),
        format!("({one},)"),
        format!("^{{:a 1}} {one}"),
        format!("; c\n#_ {{:type 1}} [{one} #_ {{}}] ; end"),
        format!("[\n{record}\n]\n"),
        format!("\u{feff}\r\n{one}\r\n"),
        one.replace(
            ":f :read",
            ":f \"read\" :unknown {:deep [1]} 7 8 :error nil :time nil",
        ),
    ] {
        assert_eq!(read_one(text.as_str()), op, "{text}");
    }
    for empty in ["", " \n", "[]", "()", "; nothing", "[ #_ 1 ]"] {
        assert_eq!(read(empty).unwrap(), [], "{empty}");
    }
}

#[test]
fn edn_keys_of_independent_tuples() {
    let op =
        read_one("{:type :ok :process 0 :f :cas :value #jepsen.independent.Tuple [\"k\" [1 2]]}");
    assert_eq!(op.key, Some(Value::str("k")));
    assert_eq!(op.value, Value::List(vec![Value::Int(1), Value::Int(2)]));
    let plain = read_one("{:type :ok :process 0 :f :cas :value [1 2]}");
    assert_eq!(plain.key, None);
}

#[test]
fn edn_operation_fields() {
    let ops = read(EDN_SAMPLE).unwrap();
    assert_eq!(ops.iter().map(|op| op.index).collect::<Vec<_>>(), [0, 1, 2]);
    assert_eq!(ops[1].process, Process::NEMESIS);
    assert_eq!((ops[2].kind, ops[2].time), (OpType::Ok, Some(9)));
    assert!(matches!(ops[2].error, Some(Value::Tagged(..))));
    let op = read_one("{:type :fail :process -1 :f :w :node \"n1\" :exception \"boom\"}");
    assert_eq!(op.error, Some(Value::str("boom")));
    assert_eq!(op.node.as_deref(), Some("n1"));
    let both = read_one("{:type :fail :process 1 :f :w :exception \"boom\" :error :gone}");
    assert_eq!(both.error, Some(Value::keyword("gone")));
}

#[test]
fn micro_operations_without_a_function_imply_txn() {
    assert_eq!(
        read_one("{:type :ok :process 0 :value [[:r 1 nil]]}").f,
        "txn"
    );
    assert_eq!(
        read_one(r#"[{"type":"ok","process":0,"value":[["append",1,2]]}]"#).f,
        "txn"
    );
    assert!(read("{:type :ok :process 0 :value [1 2]}").is_err());
}

#[test]
fn lenient_mode_accepts_a_missing_process() {
    let text = "{:type :ok :f :read}";
    let options = ReadOptions {
        lenient: true,
        ..ReadOptions::default()
    };
    assert_eq!(
        read_with(text, options).unwrap()[0].process,
        MISSING_PROCESS
    );
    let error = read(text).unwrap_err().to_string();
    assert!(error.contains("--lenient"), "{error}");
}

#[test]
fn json_lines_and_arrays() {
    let ops = read(JSON_SAMPLE).unwrap();
    assert_eq!(ops.len(), 3);
    assert_eq!(ops[1].value.get("what"), Some(&Value::str("éé\n")));
    assert_eq!(ops[2].key, Some(Value::str("x")));
    let members = [Value::Bool(true), Value::Nil, Value::Int(-1500)];
    assert_eq!(ops[2].value.as_items(), Some(&members[..]));
    let lines: Vec<&str> = JSON_SAMPLE.lines().collect();
    for array in [
        format!("[{}]", lines.join(",")),
        format!("[ {}\n]\n", lines.join("\n,\n")),
    ] {
        assert_eq!(read(array.as_str()).unwrap(), ops, "{array}");
    }
    let numbered = read(
        "{\"type\":\"ok\",\"process\":0,\"f\":\"r\"}\n\n{\"process\":1,\"type\":\"ok\",\"f\":\"r\"}",
    );
    assert_eq!(numbered.unwrap()[1].index, 1);
    let big = read_one(r#"{"type":"ok","process":0,"f":"r","value":-9223372036854775809,"x":{}}"#);
    assert_eq!(big.value, Value::BigNumber("-9223372036854775809".into()));
}

#[test]
fn jepsen_log_values_and_errors() {
    let ops = read(LOG_SAMPLE).unwrap();
    assert_eq!(ops.len(), 4);
    assert_eq!(
        ops[1].value,
        Value::List(vec![Value::Int(1), Value::Int(2)])
    );
    assert_eq!(
        (&ops[2].value, &ops[2].error),
        (&Value::Nil, &Some(Value::keyword("timed-out")))
    );
    assert_eq!(
        (ops[3].process.client(), &ops[3].value),
        (Some(0), &Value::Int(3))
    );
    let newer = "INFO [2020-01-01 10:00:00,123] jepsen worker 0 - jepsen.util 0\t:fail\t:cas\t[1 2]\t:gone\n";
    assert_eq!(read_one(newer).error, Some(Value::keyword("gone")));
}

/// Real Jepsen logs have multi-line entries and unquoted errors.
#[test]
fn jepsen_logs_hold_more_than_operations() {
    let log = "\
2026-04-17 22:49:30,288{GMT}\tINFO\t[jepsen test runner] jepsen.core: Running test:
{:args []
 :name \"append\"}
2026-04-17 22:49:31,599{GMT}\tINFO\t[jepsen worker 0] jepsen.util: 0\t:invoke\t:txn\t[[:r 1 nil]]
2026-04-17 22:49:31,600{GMT}\tWARN\t[jepsen worker 0] jepsen.util: Process 0 crashed
java.net.SocketTimeoutException: Read timed out
\tat java.base/sun.nio.ch.NioSocketImpl.timedRead
2026-04-17 22:49:31,603{GMT}\tINFO\t[jepsen worker 0] jepsen.util: [ 71 ] 0\t:info\t:txn\t[[:r 1 nil]]\tindeterminate: Read timed out
2026-04-17 22:49:31,604{GMT}\tINFO\t[jepsen nemesis] jepsen.util: :nemesis\t:info\t:start\tnil
";
    let ops = read(log).unwrap();
    assert_eq!(ops.len(), 3);
    let error = Value::str("indeterminate: Read timed out");
    assert_eq!(ops[1].error, Some(error));
    assert_eq!(ops[2].process, Process::Named("nemesis".into()));
}

#[test]
fn history_txt_has_the_fields_of_the_log() {
    let text = "1\t:invoke\t:txn\t[[:append 10 1]]\n1\t:fail\t:txn\t[[:append 10 1]]\t:moved\n\n";
    let ops = read(text).unwrap();
    assert_eq!(ops.len(), 2);
    assert_eq!(
        (ops[1].kind, &ops[1].error),
        (OpType::Fail, &Some(Value::keyword("moved")))
    );
}

#[test]
fn errors_may_span_several_lines() {
    let text = "1\t:invoke\t:read\tnil\n1\t:info\t:read\tnil\tjava.io.IOException: no\n\tat x.y(Z)\n\
                Caused by: nothing\n2\t:invoke\t:read\tnil\n";
    assert_eq!(read(text).unwrap().len(), 3);
    let log = format!("SLF4J: Class path contains nothing\n{LOG_SAMPLE}");
    assert_eq!(read(log).unwrap(), read(LOG_SAMPLE).unwrap());
}

#[test]
fn porcupine_kv_keys() {
    let ops = read(KV_SAMPLE).unwrap();
    assert_eq!(ops[0].key, Some(Value::str("1")));
    assert_eq!((ops[1].index, &ops[1].value), (1, &Value::str("x 0 0 y")));
}

/// Each event as `process type f key value`.
fn summaries(text: &str) -> Vec<String> {
    let key = |op: &Op| op.key.as_ref().map(Value::to_string).unwrap_or_default();
    let summarize = |op: &Op| {
        let (process, kind) = (&op.process, op.kind.name());
        format!("{process} {kind} {} {} {}", op.f, key(op), op.value)
    };
    read(text)
        .expect("a history")
        .iter()
        .map(summarize)
        .collect()
}

#[test]
fn calls_become_events_in_order_of_time() {
    let events = [
        "0 invoke put \"x\" \"a\"",
        "1 invoke get \"x\" nil",
        "0 ok put \"x\" \"a\"",
        "1 ok get \"x\" \"a\"",
    ];
    assert_eq!(summaries(CALLS_SAMPLE), events);
    let plain = r#"{"client":"c1","op":"CAS","old":1,"new":2,"start":1,"end":2,"ok":false}
{"client":"c1","op":"read","start":3,"end":null}
{"client":"c2","op":"write","value":7,"start":4,"end":6,"err":"timeout"}"#;
    let events = summaries(plain);
    assert_eq!(events[1].split(' ').nth(1), Some("fail"));
    assert!(events[0].ends_with("invoke cas  [1 2]"), "{events:?}");
    assert!(events[4].contains(" info write"), "{events:?}");
    assert_eq!(events.len(), 5);
}

#[test]
fn etcd_reports_have_requests_and_watches() {
    let events = [
        "1 invoke etcd/txn  [[[\"a\" 0 nil]] [[:put \"a\" \"1\" 0]] []]",
        "1 ok etcd/txn  [2 false [0]]",
        "2 invoke etcd/range  [[:range \"a\" \"b\" 0] 0]",
        "2 ok etcd/range  [2 false [[1 [\"a\" \"1\" 2]]]]",
    ];
    let (watch, calls): (Vec<_>, Vec<_>) = summaries(ETCD_SAMPLE)
        .into_iter()
        .partition(|it| it.starts_with("watch"));
    assert_eq!(calls, events);
    let watch_events = watch.len();
    assert!(
        watch[1].contains(":events [[2 [:put \"a\" \"1\"] "),
        "{watch:?}"
    );
    // Repeat the watch, as if from a second client, after padding that spans several chunks.
    let watch = ETCD_SAMPLE.lines().last().unwrap_or_default();
    let twice = format!("{ETCD_SAMPLE}{}{watch}\n", " ".repeat(100_000));
    assert_eq!(summaries(&twice).len(), events.len() + 2 * watch_events);
}

/// Newer versions of etcd pretty-print their reports and have keys-only ranges.
#[test]
fn newer_etcd_reports() {
    let newer = ETCD_SAMPLE.replace("\"Limit\":0,", "\"Limit\":0,\"KeysOnly\":true,");
    let lines = newer.replace(",\"", ",\n  \"").replace(":{\"", ": {\n  \"");
    let [newer, lines] = [newer, lines].map(|text| summaries(&text));
    assert_eq!(newer, lines);
    let range = "2 invoke etcd/range  [[:range \"a\" \"b\" 0 :keys-only] 0]";
    assert!(newer.iter().any(|it| it == range), "{newer:?}");
    assert_eq!(newer.len(), summaries(ETCD_SAMPLE).len());
}

#[test]
fn transactions_of_chronos_begin_and_commit_by_their_timestamps() {
    let events = [
        "0 invoke txn  [[:w 1 5]]",
        "0 ok txn  [[:w 1 5]]",
        "1 invoke txn  [[:r 1 nil] [:r 2 nil]]",
        "1 ok txn  [[:r 1 5] [:r 2 nil]]",
    ];
    assert_eq!(summaries(CHRONOS_SAMPLE), events);
}

#[test]
fn field_aliases() {
    let ours = r#"{"type":"invoke","process":3,"f":"write","value":7,"key":"x","time":5}"#;
    for theirs in [
        r#"{"client":3,"type":"INVOKE","op":"write","value":7,"key":"x","timestamp":5}"#,
        r#"{"p":"client-3","event":"call","f":"write","v":7,"k":"x","t":5}"#,
        r#"{"client":3,"event":"invoke","op":{"type":"write","key":"x","value":7},"ts":5}"#,
        r#"{"ClientId":3,"process":3,"Type":"Invoke","Op":"write","Value":7,"Key":"x","time":5}"#,
    ] {
        assert_eq!(read_one(theirs), read_one(ours), "{theirs}");
    }
}

#[test]
fn final_operations_are_marked() {
    assert!(read_one("{:type :ok, :process 0, :f :read, :value 1, :final? true}").is_final);
    assert!(!read_one("{:type :ok, :process 0, :f :read, :value 1}").is_final);
}

#[test]
fn every_format_is_recognised() {
    let array = format!("[{}]", JSON_SAMPLE.lines().next().unwrap_or_default());
    for (text, name) in [
        (EDN_SAMPLE, "edn"),
        (JSON_SAMPLE, "json-lines"),
        (array.as_str(), "json-array"),
        (LOG_SAMPLE, "jepsen-log"),
        ("3\t:invoke\t:write\t[\"n1\" 0]\n", "history-txt"),
        (KV_SAMPLE, "porcupine-kv"),
        (PLUME_SAMPLE, "plume"),
        (AWDIT_SAMPLE, "awdit"),
        (DBCOP_SAMPLE, "dbcop"),
        (DBCOP_YAML_SAMPLE, "dbcop-yaml"),
        (COBRA_SAMPLE, "cobra"),
        (CALLS_SAMPLE, "calls"),
        (CSV_SAMPLE, "csv"),
        (CHRONOS_SAMPLE, "chronos"),
        (ETCD_SAMPLE, "etcd-report"),
        ("[[{\"events\":[],\"committed\":true}]]", "dbcop"),
    ] {
        let format = reader(text, ReadOptions::default()).unwrap().format();
        assert_eq!(format.name, name);
        assert_eq!(Format::from_name(name).map(|f| f.about), Some(format.about));
    }
    assert_eq!(FORMATS.len(), 15);
}

/// Encoding, line endings and line numbers must not affect the result.
#[test]
fn the_same_text_is_the_same_history() {
    let utf16 =
        |text: &str| -> Vec<u8> { text.encode_utf16().flat_map(u16::to_le_bytes).collect() };
    let array = format!("[{}]", JSON_SAMPLE.trim_end().replace('\n', ",\n"));
    for sample in [
        EDN_SAMPLE,
        JSON_SAMPLE,
        &array,
        LOG_SAMPLE,
        PLUME_SAMPLE,
        AWDIT_SAMPLE,
        CALLS_SAMPLE,
    ] {
        let expected = format!("{:?}", read(sample).unwrap());
        let numbered = sample
            .lines()
            .enumerate()
            .map(|(n, line)| format!("{:6}\t{line}\n", n + 1));
        for (how, bytes) in [
            ("UTF-16", utf16(sample)),
            (
                "UTF-16 with a mark",
                utf16(&format!("\u{feff}{}", sample.replace('\n', "\r\n"))),
            ),
            (
                "UTF-8 with a mark",
                format!("\u{feff}{sample}").into_bytes(),
            ),
            ("carriage returns", sample.replace('\n', "\r").into_bytes()),
            ("no last line end", sample.trim_end().as_bytes().to_vec()),
            (
                "numbers of lines",
                numbered.collect::<String>().into_bytes(),
            ),
        ] {
            let read = read(bytes).map(|ops| format!("{ops:?}"));
            assert_eq!(read.unwrap(), expected, "{how}: {sample}");
        }
    }
}

/// `jq` spreads an operation over several lines, and some tools join operations on one line.
#[test]
fn operations_may_take_several_lines_or_share_one() {
    let whole = read(JSON_SAMPLE).unwrap();
    let long = JSON_SAMPLE
        .replace(",\"", ",\n  \"")
        .replace("{\"index", "{\n  \"index");
    for text in [
        long.clone(),
        JSON_SAMPLE.replace('\n', ""),
        JSON_SAMPLE.replace('\n', ",\n"),
        long.replace("}\n{", "} {"),
    ] {
        assert_eq!(read(text.as_str()).unwrap(), whole, "{text}");
    }
    // The error has the exact position, and only the bad operation is skipped.
    let wrong = long.replacen("\"cas\"", "[7]", 1);
    let error = read(wrong.as_str()).unwrap_err();
    assert_eq!(error.position(), (6, 7), "{error}");
    let forgiving = ReadOptions {
        skip_bad_lines: true,
        ..ReadOptions::default()
    };
    let mut reader = reader(wrong, forgiving).unwrap();
    assert_eq!(
        reader.by_ref().filter(Result::is_ok).count(),
        whole.len() - 1
    );
    assert_eq!(reader.skipped().count, 1);
}

#[test]
fn completions_may_omit_the_function() {
    let named = r#"{"type":"invoke","process":0,"f":"write","value":4,"key":"x"}
{"type":"invoke","process":1,"f":"read","key":"x"}
{"type":"ok","process":1,"f":"read","value":4,"key":"x"}
{"type":"info","process":0,"f":"write","value":4,"key":"x","error":"late"}"#;
    let bare = r#"{"action":"call","proc":0,"data":{"Op":true,"Value":4,"Key":"x"}}
{"action":"call","proc":1,"data":{"Op":false,"Key":"x"}}
{"action":"return","proc":1,"data":{"Value":4,"Error":""}}
{"action":"return","proc":0,"data":{"Error":"late"}}"#;
    assert_eq!(read(bare).unwrap(), read(named).unwrap());
    let error = read("{\"type\":\"ok\",\"process\":0}")
        .unwrap_err()
        .to_string();
    assert!(error.contains("an operation without `f`"), "{error}");
}

#[test]
fn compressed_inputs_are_unpacked() {
    let plain = read(EDN_SAMPLE).unwrap();
    let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    gzip.write_all(EDN_SAMPLE.as_bytes()).unwrap();
    let gzip = gzip.finish().unwrap();
    let zstd = compress_to_vec(EDN_SAMPLE.as_bytes(), CompressionLevel::Fastest);
    for packed in [gzip, zstd] {
        assert_eq!(read(packed.as_slice()).unwrap(), plain);
        let cut = read(&packed[..packed.len() - 9]).unwrap_err();
        assert!(matches!(cut, ReadError::Io { .. }), "{cut}");
    }
}
