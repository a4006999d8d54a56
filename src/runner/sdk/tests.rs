//! Tests of the way from an SDK's bytes to the history.

use std::sync::Arc;

use serde_json::Value as Json;

use super::*;
use crate::runner::recorder::Recorder;

pub(crate) fn line(message: &str, condition: bool) -> String {
    let assertion = json!({
        "assert_type": "always", "message": message, "condition": condition, "hit": true,
        "must_hit": true, "location": { "file": "a.py", "begin_line": 3 },
        "details": { "random": u64::MAX },
    });
    format!("{}\n", json!({ "antithesis_assert": assertion }))
}

/// The values of the events that `write` causes.
pub(crate) fn recorded(write: impl FnOnce(Stream)) -> Vec<Json> {
    let (recorder, inbox) = (Recorder::in_memory(), Arc::new(Inbox::default()));
    inbox.open(recorder.events());
    write(Stream::new(&inbox, "n1"));
    let history = String::from_utf8(recorder.take()).unwrap();
    let value = |line: &str| line.parse::<Json>().unwrap()["value"].take();
    history.lines().map(value).collect()
}

#[test]
fn lines_may_come_in_any_pieces() {
    let text = format!(
        "\u{feff}{}\r\n\n{}",
        line("a", true).trim(),
        line("b", false).trim()
    );
    for size in [1, 7, text.len()] {
        let events = recorded(|mut stream| {
            for piece in text.as_bytes().chunks(size) {
                stream.push(piece);
                stream.flush();
            }
        });
        let failed = json!({
            "kind": "always", "message": "b", "condition": false, "node": "n1",
            "location": "a.py:3", "details": r#"{"random":18446744073709551615}"#,
        });
        assert_eq!((events.len(), &events[1]), (2, &failed));
    }
}

#[test]
fn an_odd_location_does_not_lose_the_assertion() {
    for (line_number, location) in [("\"3\"", "a.py:3"), ("3.0", "a.py:3"), ("[]", "a.py")] {
        let text = line("m", false).replace(":3,", &format!(":{line_number},"));
        let events = recorded(|mut stream| stream.push(text.as_bytes()));
        assert_eq!(events[0]["location"], location);
    }
}

#[test]
fn details_that_are_not_quite_json_do_not_lose_the_assertion() {
    let text = line("NaN \\\" nan", false);
    let (before, after) = text.trim().split_once(&u64::MAX.to_string()).unwrap();
    for (written, read) in [
        (
            &b"[NaN, -nan, -Infinity, 1e999, 1.5]"[..],
            json!(["NaN", "-nan", "-Infinity", "1e999", 1.5]),
        ),
        (b"\"a\xff\t\"", json!("a\u{fffd}\t")),
        (
            br#""\udc80 \ud83d\ude00 \x""#,
            json!("\\udc80 \u{1f600} \\x"),
        ),
    ] {
        let events = recorded(|mut stream| {
            stream.push(&[before.as_bytes(), written, after.as_bytes()].concat());
            stream.flush();
        });
        assert_eq!(events[0]["message"], "NaN \\\" nan");
        assert_eq!(events[0]["details"], json!({ "random": read }).to_string());
    }
}

#[test]
fn a_bad_line_is_reported_and_costs_no_other() {
    let lacking = r#"{"antithesis_assert": {"assert_type": "always", "message": "m"}}"#;
    let misspelt = line("m", false).replace("antithesis_assert", "antithesis_asert");
    for (bad, expected) in [
        ("{\"antithesis_assert\": \u{1b}", "expected value"),
        ("[1]", "expected a map"),
        (lacking, "missing field `condition`"),
        (misspelt.trim(), "belongs under `antithesis_assert`"),
        (r#"{"faultbench_quiet": "-1"}"#, "number of seconds"),
        (&"[".repeat(1000), "expected"),
        (&"x".repeat(LINE_BYTES_MAX + 1), "over 4 MiB"),
    ] {
        let text = format!("{}{bad}\n{bad}\n{}", line("a", false), line("b", false));
        let events = recorded(|mut stream| stream.push(text.as_bytes()));
        let [before, notice, after] = &events[..] else {
            panic!("{events:?}");
        };
        assert_eq!([&before["message"], &after["message"]], ["a", "b"]);
        let text = notice["text"].as_str().unwrap();
        assert!(
            text.contains(expected) && !text.contains('\u{1b}'),
            "{text}"
        );
        assert_eq!(notice["is_loss"], true);
    }
}

#[test]
fn an_endless_stream_gives_a_bounded_history() {
    let repeated = [line("a", true), line("a", false)].concat().repeat(50);
    let events = recorded(|mut stream| stream.push(repeated.as_bytes()));
    assert_eq!(events.len(), 1 + FAILURES_MAX as usize);

    let events = recorded(|mut stream| {
        for n in 0..ASSERTIONS_MAX + 5 {
            stream.push(line(&n.to_string(), true).as_bytes());
            stream.push(b"{\"tick\": {}}\n");
        }
        stream.push(line("0", false).as_bytes());
    });
    let [.., assertions, others, failure] = &events[..] else {
        panic!("{events:?}");
    };
    assert_eq!(events.len(), ASSERTIONS_MAX + EVENTS_MAX + 3);
    assert_eq!([&assertions["is_loss"], &others["is_loss"]], [true, false]);
    assert_eq!(failure["condition"], false);
}

#[tokio::test(start_paused = true)]
async fn a_quiet_period_lasts_until_its_latest_end() {
    let (inbox, start) = (Inbox::default(), Instant::now());
    for seconds in ["5", "0.5"] {
        inbox.take("n1", json!({ QUIET: seconds }).to_string().as_bytes());
    }
    inbox.until_quiet().await;
    assert_eq!(inbox.quiet_until(), Some(start + Duration::from_secs(5)));
    tokio::time::advance(Duration::from_secs(5)).await;
    assert_eq!(inbox.quiet_until(), None);
}
