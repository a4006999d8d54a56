//! Tests of `faultbench check` that need more than a golden file.

mod advice;
mod answered_errors;
mod constants;
mod documents;
mod durations;
mod error_codes;
mod evidence;
mod followers;
mod forms;
mod guesses;
mod impossible;
mod joins;
mod keys;
mod labels;
mod layouts;
mod members;
mod outcomes;
mod own_runs;
mod readings;
mod refusals;
mod refused_calls;
mod requests;
mod routes;
mod spellings;
mod structs;
mod unused;
mod voids;
mod wrapped;

use std::io::Write;
use std::process::{Command, Stdio};

/// Runs `faultbench check` with `input` on its standard input. Returns its exit code and output.
fn check(args: &[&str], input: &str) -> (i32, String) {
    let mut child = Command::new(env!("CARGO_BIN_EXE_faultbench"))
        .arg("check")
        .args(args)
        .env("NO_COLOR", "1")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    // The program may stop reading at an error.
    let _ = child.stdin.take().unwrap().write_all(input.as_bytes());
    let output = child.wait_with_output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    (output.status.code().unwrap(), text)
}

#[track_caller]
fn expect(args: &[&str], history: &str, exit: i32, says: &str) {
    let (found, text) = check(&[args, &["-"]].concat(), history);
    assert!(found == exit && text.contains(says), "{found}: {text}");
}

/// Formats calls `(process, f, argument, result)` as events, one call after the other.
fn events(calls: &[(i64, &str, &str, &str)]) -> String {
    let mut text = String::new();
    for (n, (process, f, argument, result)) in calls.iter().enumerate() {
        for (at, kind, value) in [(2 * n, "invoke", argument), (2 * n + 1, "ok", result)] {
            let time = (at + 1) * 1_000_000;
            text += &format!(
                r#"{{"time":{time},"type":"{kind}","process":{process},"f":"{f}","value":{value}}}"#
            );
            text.push('\n');
        }
    }
    text
}

/// Formats the fields of whole calls as records, each of its own client and after the one before.
fn calls(fields: &[&str]) -> String {
    let record = |(n, fields): (usize, &&str)| {
        let [start, end] = [10 * n + 1, 10 * n + 5];
        format!("{{\"client\":{n},{fields},\"start\":{start},\"end\":{end}}}\n")
    };
    fields.iter().enumerate().map(record).collect()
}

#[test]
fn an_unoptimized_build_warns_once_of_a_large_history() {
    let value = format!("{:?}", "x".repeat(10_000));
    for (rounds, warnings) in [(1, 0), (200, usize::from(cfg!(unoptimized)))] {
        let calls = [(0, "write", &*value, &*value), (0, "read", "null", &*value)];
        let (code, output) = check(&["-"], &events(&calls.repeat(rounds)));
        assert_eq!(code, 0, "{output}");
        assert_eq!(
            output.matches("not optimized").count(),
            warnings,
            "{output}"
        );
    }
}
