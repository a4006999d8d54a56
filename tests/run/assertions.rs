//! Assertions in a node's own code: from the real SDKs, and from scripts that write the lines.

use std::fs;
use std::process::Command;

use antithesis_sdk::{assert_always, assert_reachable, lifecycle, random};
use serde_json::{Value, json};

use crate::containers::image;
use crate::lab::{Ended, Lab};
use crate::trials::{Outcome, Test, skip, tests};

pub const TESTS: &[Test] = tests![
    a_script_s_assertions_survive_truncation,
    an_assertion_counts_although_the_node_never_starts,
    [slow]
    a_bad_line_keeps_a_run_from_passing => bad_line("--fabric=user"),
    a_bad_line_is_found_without_namespaces => bad_line("--fabric=loopback"),
    a_flood_loses_nothing_that_came_before => flood("--fabric=user"),
    the_rust_sdk_gets_seeded_numbers_on_the_host_and_in_a_container,
    the_python_sdk_reports_its_catalog,
    [nightly]
    a_flood_loses_nothing_without_namespaces => flood("--fabric=loopback"),
];

pub const RUST_SDK: &str = "--use-the-rust-sdk";

/// The shell function `say TYPE MESSAGE CONDITION`, which prints an assertion.
pub const SAY: &str = r#"say() {
    echo '{"antithesis_assert": {"assert_type": "'$1'", "message": "'"$2"'", "condition": '$3',' \
        '"location": {"file": "node.sh", "begin_line": 4}, "details": {"key": 7}}}'
}
"#;

/// A node that runs `script`, and is then ready.
fn run(lab: &Lab, script: &str, args: &[&str]) -> Ended {
    let script = format!("{SAY}{script}\necho started; exec sleep 1d");
    fs::write(lab.path("node.sh"), script).unwrap();
    let target = "[role.app]\ncommand = ['sh', '{dir}/node.sh']\nready.log = 'started'";
    fs::write(lab.path("t.toml"), target).unwrap();
    let usual = ["--target=./t.toml", "--rate=2", "--time-limit=500ms"];
    lab.run(&[&usual, args].concat())
}

/// Each assertion of the latest run, as `MESSAGE: STATUS`.
pub fn statuses(lab: &Lab) -> Vec<String> {
    let results = lab.latest_results();
    let all = results["report"]["figures"]["assertions"].as_array();
    let status = |it: &Value| format!("{}: {}", it["message"], it["status"]).replace('"', "");
    all.into_iter().flatten().map(status).collect()
}

#[track_caller]
pub fn expect(ended: &Ended, code: i32, text: &str) {
    let has_text = ended.to_string().contains(text);
    assert!(ended.code == Some(code) && has_text, "{text}? {ended}");
}

/// Like Go programs, two writers open the local output without appending, and truncate it.
fn a_script_s_assertions_survive_truncation() -> Outcome {
    let lab = Lab::new()?;
    crate::faults::needs(&lab, "fuse-device")?;
    let script = r#"exec 3>"$ANTITHESIS_SDK_LOCAL_OUTPUT" 4>"$ANTITHESIS_SDK_LOCAL_OUTPUT"
[ ! -e restarted ] || say always '<b>new</b>' false >&3
say sometimes second true >&4
say sometimes third false >"$ANTITHESIS_SDK_LOCAL_OUTPUT"
say always fourth true >>"$ANTITHESIS_OUTPUT_DIR/sdk.jsonl"
touch restarted"#;
    let ended = run(&lab, script, &["--schedule=kill:app at 0s for 100ms"]);
    let finding = r#"Failed assertion on app: the assertion "<b>new</b>" (always) was false at node.sh:4, with {"key":7}."#;
    expect(&ended, 1, finding);
    let text = ended.results()["explanations"][0]["text"].to_string();
    assert!(text.contains("kill"), "{text}");
    let expected = [
        "<b>new</b>: failed",
        "fourth: passed",
        "second: passed",
        "third: never-true",
    ];
    assert_eq!(statuses(&lab), expected);
    let page = fs::read_to_string(lab.latest().join("report.html")).unwrap();
    assert!(page.contains("&lt;b&gt;new") && !page.contains("<b>new"));
    expect(&lab.faultbench(&["check", "store/latest"]), 1, finding);
    let logs = lab.faultbench(&["logs", "store/latest"]);
    expect(&logs, 0, r#"app: sometimes "second" is true"#);
    Ok(())
}

fn bad_line(fabric: &str) -> Outcome {
    let lab = Lab::new()?;
    let script = r#"{
    say always before true; echo '{"antithesis_assert": tru'; say always after true
} >>"$ANTITHESIS_OUTPUT_DIR/sdk.jsonl""#;
    let ended = run(&lab, script, &[fabric]);
    expect(
        &ended,
        2,
        "app wrote the line `{\"antithesis_assert\": tru`",
    );
    assert_eq!(statuses(&lab), ["after: passed", "before: passed"]);
    Ok(())
}

/// A huge line, and then lines until the run ends.
fn flood(fabric: &str) -> Outcome {
    let lab = Lab::new()?;
    let script = r#"exec 3>>"$ANTITHESIS_OUTPUT_DIR/sdk.jsonl"
{ say always before false; head -c 5000000 /dev/zero; echo; say always after true; } >&3
yes "$(say sometimes endless true)" >&3 &"#;
    let ended = run(&lab, script, &[fabric]);
    expect(&ended, 1, "app wrote a line of over 4 MiB");
    assert_eq!(statuses(&lab)[..2], ["after: passed", "before: failed"]);
    assert!(lab.latest_history().len() < 100);
    Ok(())
}

fn an_assertion_counts_although_the_node_never_starts() -> Outcome {
    let lab = Lab::new()?;
    let script = |holds| {
        format!(r#"say always intact {holds} >>"$ANTITHESIS_OUTPUT_DIR/sdk.jsonl"; exit 2"#)
    };
    let failed = r#"the assertion "intact" (always) was false"#;
    expect(&run(&lab, &script(false), &[]), 1, failed);
    expect(&run(&lab, &script(true), &[]), 3, "did not start");
    Ok(())
}

pub fn use_the_rust_sdk() -> ! {
    antithesis_sdk::antithesis_init();
    let numbers = [random::get_random(), random::get_random()];
    lifecycle::send_event("drew", &json!({ "numbers": numbers }));
    assert_always!(numbers[0] == numbers[1], "both are equal", &json!({}));
    if numbers[0] == numbers[1] {
        assert_reachable!("a repeat", &json!({}));
    }
    std::process::exit(0)
}

fn the_rust_sdk_gets_seeded_numbers_on_the_host_and_in_a_container() -> Outcome {
    let lab = Lab::new()?.with_own_cache();
    let program = std::env::current_exe().unwrap().display().to_string();
    let drawn = |ended: Ended| {
        expect(&ended, 1, "was false at tests/run/assertions.rs:");
        assert_eq!(
            statuses(&lab),
            ["a repeat: never-reached", "both are equal: failed"]
        );
        let events = lab.latest_history().into_iter();
        let drawn = events.filter(|it| it["value"]["name"] == "drew");
        Vec::from_iter(drawn.map(|it| it["value"]["details"].clone()))
    };
    let twice = format!("{program} {RUST_SDK}; {program} {RUST_SDK}");
    let first = drawn(run(&lab, &twice, &[]));
    assert_ne!(first[0], first[1]);

    image::save(&lab, "box", &json!({}), &[&program])?;
    let target = format!(
        "[role.app]\nimage = 'box'\nvolumes = ['{program}:{program}:ro']\nready.log = 'started'
command = ['env', '-i', 'sh', '-c', '{twice}; echo started; exec sleep 1d']"
    );
    fs::write(lab.path("t.toml"), target).unwrap();
    let args = [
        "--target=./t.toml",
        "--image=box=box.tar",
        "--rate=2",
        "--time-limit=500ms",
    ];
    assert_eq!(drawn(lab.run(&args)), first);
    assert_ne!(drawn(lab.run(&[&args[..], &["--seed=2"]].concat())), first);
    Ok(())
}

fn the_python_sdk_reports_its_catalog() -> Outcome {
    let found = Command::new("python3")
        .args(["-c", "import antithesis.catalog"])
        .output();
    if !found.is_ok_and(|it| it.status.success()) {
        return skip("the Python package `antithesis` is not installed");
    }
    let lab = Lab::new()?;
    let program = "from antithesis.assertions import always, sometimes, unreachable
always(True, 'holds', {})
unreachable('the end', {'big': 2 ** 64 - 1})
if False:
    sometimes(True, 'rare', {})
";
    fs::write(lab.path("app.py"), program).unwrap();
    let app = lab.path("app.py").display().to_string();
    let script = format!(
        "python3 -m antithesis.catalog {app} -o all.json
ANTITHESIS_ASSERTION_CATALOG=all.json python3 {app}"
    );
    let ended = run(&lab, &script, &["--recovery-deadline=200s"]);
    expect(&ended, 1, r#"app.py:3, with {"big":18446744073709551615}"#);
    assert_eq!(
        statuses(&lab),
        ["holds: passed", "rare: never-reached", "the end: failed"]
    );
    Ok(())
}
