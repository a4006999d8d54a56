//! End-to-end tests of `faultbench maelstrom`, with correct and faulty nodes.

pub mod node;

use std::fs;
use std::sync::OnceLock;

use crate::lab::{Ended, Lab};
use crate::schema;
use crate::trials::{Outcome, Skipped, Test, skip, tests};

pub const TESTS: &[Test] = tests![
    protocol_errors_are_named,
    bad_options_are_usage_errors,
    [slow]
    lost_broadcast_is_drawn_and_shrunk,
    correct_nodes_pass_every_workload,
    faulty_nodes_fail_every_workload,
    only_a_durable_node_survives_every_fault,
    timers_agree_with_the_network,
    log_lines_are_on_the_fast_forwarded_clock,
    limits_fail_the_run,
    nodes_start_at_different_times,
    committed_offsets_are_checked,
    maelstroms_command_line_works,
    real_time_is_used_where_needed,
];

fn test(lab: &Lab, mode: &str, options: &str, code: i32) -> Ended {
    let bin = std::env::current_exe().unwrap();
    let mut args = vec![
        "maelstrom",
        "test",
        "--seed=1",
        "--bin",
        bin.to_str().unwrap(),
    ];
    args.extend(options.split(' ').chain(["--", node::FLAG, mode]));
    let run = lab.faultbench(&args);
    assert_eq!(run.code, Some(code), "{mode} {options}: {run}");
    run
}

/// Skips the test if the host forbids fast-forwarding, because the runs would take minutes.
pub fn lab() -> Result<Lab, Skipped> {
    static IS_ABLE: OnceLock<bool> = OnceLock::new();
    let is_able = || {
        let args = [
            "maelstrom",
            "-w",
            "echo",
            "--bin=/bin/true",
            "--node-count=1",
        ];
        let run = Lab::anywhere().faultbench(&args);
        cfg!(has_virtual_time) && !run.stdout.contains("PTRACE_SEIZE")
    };
    if !IS_ABLE.get_or_init(is_able) {
        return skip("this host does not support fast-forwarding");
    }
    Ok(Lab::anywhere())
}

fn assert_says(run: &Ended, parts: &[&str]) {
    for part in parts {
        assert!(run.to_string().contains(part), "missing {part:?}: {run}");
    }
}

const SMALL: &str = "--node-count=3 --rate=30 --time-limit=4";

fn correct_nodes_pass_every_workload() -> Outcome {
    let lab = lab()?;
    let schema =
        serde_json::from_str(include_str!("../../docs/reference/results.schema.json")).unwrap();
    for (workload, mode) in [
        ("echo", ""),
        ("unique-ids", ""),
        ("broadcast", ""),
        ("g-set", ""),
        ("g-counter", "counter"),
        ("pn-counter", "counter"),
        ("lin-kv", "lin-kv"),
        ("txn-list-append", ""),
        ("txn-rw-register", ""),
        ("kafka", ""),
    ] {
        let results = test(
            &lab,
            mode,
            &format!("-w {workload} {SMALL} --nemesis=partition"),
            0,
        )
        .results();
        assert_eq!(results["messages"]["virtual_time"], true, "{results}");
        assert_eq!(schema::compare("", &results, &schema, &schema), Ok(()));
    }
    Ok(())
}

fn nodes_start_at_different_times() -> Outcome {
    test(
        &lab()?,
        "clock",
        "-w unique-ids --node-count=5 --rate=100 --time-limit=500ms",
        0,
    );
    Ok(())
}

fn committed_offsets_are_checked() -> Outcome {
    let run = test(&lab()?, "wrong-commits", &format!("-w kafka {SMALL}"), 3);
    assert_says(&run, &["offsets that clients committed"]);
    Ok(())
}

/// The workload is optional, and the node's arguments need no `--`.
fn maelstroms_command_line_works() -> Outcome {
    let (lab, node) = (lab()?, std::env::current_exe().unwrap());
    let script = format!("exec {} {} $1", node.display(), node::FLAG);
    fs::write(lab.path("node.sh"), script).unwrap();
    let script = lab.path("node.sh").display().to_string();
    let args = [
        "maelstrom",
        "test",
        "--seed=1",
        "--bin",
        "/bin/sh",
        &script,
        "lin-kv",
    ];
    let run = lab.faultbench(&Vec::from_iter(args.into_iter().chain(SMALL.split(' '))));
    assert_says(&run, &["exit Some(0)", "a linearizable register"]);
    Ok(())
}

fn faulty_nodes_fail_every_workload() -> Outcome {
    let lab = lab()?;
    for (workload, mode, finding) in [
        ("echo", "constant", "Wrong echo"),
        ("unique-ids", "constant", "duplicate"),
        ("broadcast", "skip-n0", "Lost write on n0"),
        ("g-set", "skip-n0", "Lost write on n0"),
        ("g-counter", "constant", "Counter too high"),
        ("pn-counter", "constant", "Counter too high"),
        ("lin-kv", "seq-kv", "lineariz"),
        ("lin-kv", "lww-kv", "lineariz"),
        ("txn-list-append", "no-cas", "serializab"),
        ("txn-rw-register", "no-cas", "serializab"),
        ("kafka", "no-cas", "inconsistent-offsets"),
    ] {
        assert_says(
            &test(&lab, mode, &format!("-w {workload} {SMALL}"), 1),
            &[finding],
        );
    }
    Ok(())
}

fn only_a_durable_node_survives_every_fault() -> Outcome {
    let lab = lab()?;
    let faults = "--nemesis=kill:all,pause:n0,partition,loss=50%,duplicate=50%,reorder=50%,delay";
    let options = format!(
        "-w broadcast --node-count=3 --rate=10 --time-limit=40 --nemesis-interval=3 {faults}"
    );
    test(&lab, "durable", &options, 0);
    let listed = faultbench::store::listing::runs(&lab.path("store")).unwrap();
    assert!(listed.iter().any(|run| run.nemesis.contains("pause")));
    let journal = fs::read_to_string(lab.latest().join("messages.jsonl")).unwrap();
    assert!(journal.contains(r#""reason":"loss""#) && journal.contains(r#""reason":"partition""#));
    assert!(
        journal.matches(r#""node_id":"n0""#).count() > 1,
        "n0 was not restarted"
    );
    assert_says(&test(&lab, "", &options, 1), &["Lost write"]);
    Ok(())
}

/// With fast-forwarding, these times do not depend on the host's speed.
fn timers_agree_with_the_network() -> Outcome {
    let lab = lab()?;
    for (mode, options, expected) in [
        ("waits", "-w echo", 600..620),
        ("", "-w unique-ids --latency=150", 300..305),
    ] {
        let run = test(
            &lab,
            mode,
            &format!("{options} --node-count=2 --rate=1 --time-limit=35"),
            0,
        );
        let median = run.results()["messages"]["latency_median_ms"].as_u64();
        assert!(expected.contains(&median.unwrap()), "{run}");
    }
    Ok(())
}

fn log_lines_are_on_the_fast_forwarded_clock() -> Outcome {
    let lab = lab()?;
    test(
        &lab,
        "logs",
        "-w echo --node-count=1 --rate=1 --time-limit=35",
        0,
    );
    let logs = lab.faultbench(&["logs", "--calls=all", "--grep=echo", "--json"]);
    let times = |kind: &str| {
        let rows = logs
            .stdout
            .lines()
            .map(|row| row.parse::<serde_json::Value>().unwrap());
        let rows = rows.filter(|row| row["kind"] == kind);
        Vec::from_iter(rows.map(|row| row["time_ns"].as_i64().unwrap()))
    };
    let (calls, lines) = (times("call"), times("log"));
    assert!(lines.len() >= 35, "{logs}");
    assert!(
        lines.iter().zip(&calls).all(|(line, call)| line >= call),
        "{logs}"
    );
    Ok(())
}

fn limits_fail_the_run() -> Outcome {
    let lab = lab()?;
    let run = |limits: &str, code| {
        test(
            &lab,
            "no-retry",
            &format!("-w broadcast {SMALL} --latency=300 {limits}"),
            code,
        )
    };
    run(
        "--max-msgs-per-op=2 --max-latency-ms=600 --availability=total",
        0,
    );
    let exceeded = run(
        "--max-msgs-per-op=0.5 --max-latency-ms=100 --max-median-latency-ms=50",
        3,
    );
    assert_says(
        &exceeded,
        &[
            "--max-msgs-per-op 0.5",
            "--max-latency-ms 100",
            "--max-median-latency-ms 50",
        ],
    );
    let killed = test(
        &lab,
        "",
        &format!("-w echo {SMALL} --nemesis=kill --availability=total"),
        3,
    );
    assert_says(&killed, &["required availability"]);
    Ok(())
}

fn real_time_is_used_where_needed() -> Outcome {
    let lab = lab()?;
    let options = "-w echo --node-count=1 --concurrency=60 --rate=20 --time-limit=3";
    let run = test(&lab, "alarm", options, 0);
    assert_says(&run, &["used real time", "alarm(2)"]);
    assert!(
        run.results()["messages"]["real_time_ms"].as_u64() > Some(2500),
        "{run}"
    );
    assert_says(
        &test(&lab, "spin", options, 0),
        &["kept computing or polling"],
    );
    Ok(())
}

fn lost_broadcast_is_drawn_and_shrunk() -> Outcome {
    let lab = lab()?;
    let options =
        "-w broadcast --node-count=2 --rate=5 --time-limit=4 --nemesis=partition --shrink";
    let run = test(&lab, "no-retry", options, 1);
    assert_says(
        &run,
        &[
            "to 1 operation and 1 fault",
            "dropped: partition",
            "all messages except the setup",
        ],
    );
    let page = fs::read_to_string(lab.latest().join("report.html")).unwrap();
    assert_eq!(page.matches("aria-label=\"Lamport diagram\"").count(), 2);
    let (_, around) = page
        .split_once("the operations of the first finding")
        .unwrap();
    assert!(around.contains("dropped: partition"));
    let again = lab.faultbench(&["replay", "store/latest/smallest.json"]);
    assert_eq!(again.code, Some(1), "{again}");
    fs::remove_file(lab.latest().join("report.html")).unwrap();
    let without_page = lab.faultbench(&["shrink"]);
    assert_eq!(without_page.code, Some(0), "{without_page}");
    Ok(())
}

fn protocol_errors_are_named() -> Outcome {
    let lab = lab()?;
    let says = |body: &str| format!(r#"echo '{{"src":"n0","dest":"c0","body":{body}}}'"#);
    for (script, problem) in [
        ("true", "n0 did not answer `init` with `init_ok`"),
        ("printf {}", "lacks a final newline"),
        ("echo hello", "not a JSON object: `hello`"),
        ("echo {}", "without a valid `body`"),
        (
            &says(r#"{"type":"init_ok"}"#),
            "without a numeric `in_reply_to`",
        ),
        (
            &says(r#"{"type":"<b>","in_reply_to":1}"#),
            "Expected the type `init_ok`",
        ),
        ("echo oops >&2; exit 7", "| oops"),
        ("exit", "exited before the test ended"),
    ] {
        let script = format!("{script}; sleep 1000");
        let run = lab.faultbench(&[
            "maelstrom",
            "-w",
            "echo",
            "--node-count=1",
            "--seed=1",
            "--bin=/bin/sh",
            "--",
            "-c",
            &script,
        ]);
        assert_eq!(run.code, Some(3), "{run}");
        assert_says(&run, &[problem]);
        assert!(
            !fs::read_to_string(lab.latest().join("report.html"))
                .unwrap()
                .contains("<b>")
        );
    }
    let options = format!("-w echo {SMALL}");
    assert_says(
        &test(&lab, "panic", &options, 3),
        &["crashed (exit status: 101)", "| <no echo today>"],
    );
    assert_says(
        &test(&lab, "malformed", &options, 3),
        &["no `echo` succeeded", "Its `echo` must be"],
    );
    Ok(())
}

fn bad_options_are_usage_errors() -> Outcome {
    let lab = Lab::anywhere();
    for (option, problem) in [
        ("--nemesis=power", "choose from partition"),
        ("--node-count=0", "--node-count is 0"),
        ("--concurrency=n2", "a number per node"),
        ("--network=mtu=576", "does not apply to messages"),
        (
            "--consistency-models=serializable",
            "takes no consistency model",
        ),
    ] {
        assert_says(
            &test(&lab, "", &format!("-w echo {option}"), 254),
            &[problem],
        );
    }
    Ok(())
}
