//! `why`, and `replay --at`.

use std::fs;
use std::io::Write;
use std::process::Stdio;

use super::{expect, run_redis, with_kernel};
use crate::lab::Lab;
use crate::trials::Outcome;

/// The bug is planted by the second of three faults, and shows only after the load.
const PLANTED: &str = "fault.mark = { begin = ['sh', '-c', 'echo marking; touch mark'], evidence = ['ls'], duration = '10ms' }
    check = [{ name = 'unmarked', command = ['test', '!', '-e', 'mark'] }]";
const SCHEDULE: &str =
    "--schedule=pause at 100ms for 100ms; mark at 437ms; pause at 600ms for 50ms";

/// Returns the time of the planted bug.
fn failed_run(lab: &Lab, more_faults: &str) -> f64 {
    let run = run_redis(lab, PLANTED, &format!("{SCHEDULE}{more_faults}"));
    expect(&run, 1, "failed-check");
    run.results()["faults"][1]["begin_ns"].as_f64().unwrap()
}

pub fn why_finds_the_moment_of_a_planted_bug() -> Outcome {
    let lab = with_kernel(&["redis-server"])?;
    let planted_ns = failed_run(&lab, "");
    let found = lab.faultbench(&["why", "--json"]);
    expect(&found, 0, "inevitable_ns");
    let why = found.json();
    let [from, to] = ["avoidable_ns", "inevitable_ns"].map(|name| why[name].as_f64().unwrap());
    assert!(
        from < planted_ns && planted_ns < to + 20e6 && to - from <= 100e6,
        "{why}"
    );
    assert!(why["runs"].as_u64() <= Some(50), "{why}");
    let faults = why["faults"].as_array().unwrap();
    assert!(faults.len() == 1 && faults[0]["family"] == "mark", "{why}");
    let events = why["events"].as_array().unwrap();
    assert!(events.iter().any(|it| it["text"] == "create mark"), "{why}");
    let page = fs::read_to_string(lab.latest().join("report.html")).unwrap();
    assert!(page.contains("became inevitable between") && page.contains("<polyline"));
    assert!(!lab.latest().join("shrinking").exists());
    expect(
        &lab.faultbench(&["why", "--runs=2"]),
        2,
        "The search ended early",
    );

    // The same file, but another run.
    let target = fs::read_to_string(lab.path("one.toml")).unwrap();
    let slower = target.replace("echo marking", "sleep 0.01");
    fs::write(lab.path("one.toml"), slower).unwrap();
    expect(&lab.faultbench(&["why"]), 254, "does not repeat");
    let look = ["replay", "latest", "--at=0.9s", "--core=n1"];
    expect(&lab.faultbench(&look), 254, "does not repeat");
    expect(&run_redis(&lab, "", "--quiet"), 0, "valid");
    expect(&lab.faultbench(&["why"]), 254, "no failure to explain");
    lab.wait_until_no_process_is_left();
    Ok(())
}

pub fn a_replay_stops_at_any_moment_for_a_look() -> Outcome {
    let lab = with_kernel(&["redis-server"])?;
    let planted_s = failed_run(&lab, "; kill at 800ms for 50ms") / 1e9;
    let history = fs::read(lab.latest().join("history.jsonl")).unwrap();
    let at = |later_s: f64| format!("--at={:.0}ms", (planted_s + later_s) * 1e3);
    let look = |later_s, look: &str| lab.faultbench(&["replay", "latest", &at(later_s), look]);
    // The plan has stopped, so the mark does not come while the command waits.
    let exec = "--exec=n1: sleep 1; test -e mark || exit 7; echo {node} is marked";
    expect(&look(-0.05, exec), 7, "");
    expect(&look(0.05, exec), 0, "n1 is marked");
    expect(&look(0.05, "--signal=n1:term"), 0, "Received SIGTERM");
    expect(&look(0.39, "--signal=n1:TERM"), 254, "n1 is down");
    expect(&look(60.0, "--core=n1"), 254, "the run ends before");
    // The command's parent is the controller in the guest.
    let cut_short = look(0.05, "--exec=n1: kill -9 $PPID; sleep 5");
    expect(&cut_short, 255, "ended without a result");

    // A paused process is dumped too.
    let core = look(0.19, "--core=n1");
    expect(&core, 0, "redis-server");
    let core = fs::read(lab.path(core.stdout.trim())).unwrap();
    assert!(
        core.starts_with(b"\x7fELF") && core[16] == 4,
        "not a core file"
    );

    let mut shell = lab.command(&["replay", "latest", &at(0.05), "--shell=n1"]);
    let mut shell = shell
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let typed = b"name=$(ls mark)\necho \"found $name\"; exit 3\n";
    shell.stdin.take().unwrap().write_all(typed).unwrap();
    let shell = shell.wait_with_output().unwrap();
    let said = String::from_utf8_lossy(&shell.stdout);
    assert!(
        shell.status.code() == Some(3) && said.contains("found mark"),
        "{said}"
    );
    assert!(history == fs::read(lab.latest().join("history.jsonl")).unwrap());
    lab.wait_until_no_process_is_left();
    Ok(())
}
