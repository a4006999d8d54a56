//! Test commands, from a folder and from containers.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use serde_json::{Value, json};

use crate::assertions::{SAY, expect, statuses};
use crate::containers::image;
use crate::lab::Lab;
use crate::trials::{Outcome, Skipped, Test, skip, tests};

pub const TESTS: &[Test] = tests![
    [slow]
    commands_keep_to_their_prefixes,
    a_quiet_period_ends_a_fault_and_holds_back_the_next,
    a_compose_file_with_commands_needs_no_option => compose_passes(&with_compose(PASSES)?),
    a_plain_user_runs_commands_in_containers => compose_passes(&with_compose(PASSES)?.into_nobodys()?),
    a_test_program_runs_beside_a_compose_file,
    a_command_that_a_fault_kills_is_no_violation,
    a_command_that_no_fault_kills_is_a_violation,
    a_fault_after_the_last_command_is_not_covered,
    commands_wait_for_the_set_up,
    a_gate_expects_failed_assertions_and_commands,
    a_campaign_lists_every_assertion,
    [nightly]
    a_failed_assertion_is_shrunk_and_repeats_in_virtual_time,
];

pub const FOLDER: &str = "nodes = 1\nport = 80\ntests = 'tests'
[[process]]\ncommand = ['sleep', '1d']\nready = 'none'";

/// Writes `t.toml`, and the commands into `tests`.
pub fn write(lab: &Lab, target: &str, commands: &[(&str, &str)]) {
    fs::write(lab.path("t.toml"), target).unwrap();
    fs::create_dir(lab.path("tests")).unwrap();
    for (name, script) in commands {
        let file = lab.path("tests").join(name);
        let text = format!("#!/bin/sh\nOUT=$ANTITHESIS_OUTPUT_DIR/sdk.jsonl\n{SAY}{script}\n");
        // If this process wrote it, another test's fork could keep it open, and so unrunnable.
        let mut writer = std::process::Command::new("sh");
        writer.args(["-c", r#"printf %s "$1" >"$2""#, "sh", &text]);
        assert!(writer.arg(&file).status().unwrap().success());
        fs::set_permissions(file, fs::Permissions::from_mode(0o755)).unwrap();
    }
}

fn f(event: &Value) -> &str {
    event["f"].as_str().unwrap()
}

fn commands_keep_to_their_prefixes() -> Outcome {
    let lab = Lab::new()?;
    let names = "first_a first_b parallel_driver_a serial_driver_a anytime_a finally_a helper_a";
    let script = r#"sleep 0.1; [ "$FAULTBENCH_PEERS" = "$FAULTBENCH_IP:80" ]"#;
    write(
        &lab,
        FOLDER,
        &Vec::from_iter(names.split(' ').map(|it| (it, script))),
    );
    let ended = lab.run(&["--target=./t.toml", "--rate=30", "--time-limit=1s"]);
    expect(&ended, 0, "passed its tests");
    let (mut running, mut begun) = (Vec::<&str>::new(), Vec::new());
    let history = lab.latest_history();
    for event in history.iter().filter(|it| f(it).contains('_')) {
        if event["type"] != "invoke" {
            running.remove(running.iter().position(|it| *it == f(event)).unwrap());
            continue;
        }
        running.push(f(event));
        begun.push(f(event));
        let count = |part| running.iter().filter(|it| it.contains(part)).count();
        assert!(count("first_") + count("finally_") == 0 || running.len() == 1);
        assert!(
            count("serial_") == 0 || count("_driver_") == 1,
            "{running:?}"
        );
    }
    let [first, between @ .., last] = &begun[..] else {
        panic!("{begun:?}");
    };
    assert!(
        first.starts_with("first_") && *last == "finally_a",
        "{begun:?}"
    );
    let is_of_load = |it: &&str| it.contains("_driver_") || *it == "anytime_a";
    assert!(
        !between.is_empty() && between.iter().all(is_of_load),
        "{begun:?}"
    );

    fs::copy(lab.latest().join("history.jsonl"), lab.path("copy.jsonl")).unwrap();
    expect(
        &lab.faultbench(&["check", "copy.jsonl"]),
        0,
        "passing its tests",
    );
    Ok(())
}

/// The first fault would outlast the test, and the second fault's time is within the quiet period.
fn a_quiet_period_ends_a_fault_and_holds_back_the_next() -> Outcome {
    let lab = Lab::new()?;
    let script = r#"until grep -q '"begin"' "$RUN/history.jsonl"; do sleep 0.05; done
"$ANTITHESIS_STOP_FAULTS" 1000"#;
    let target = format!("env.RUN = '{{dir}}/store/latest'\n{FOLDER}");
    write(&lab, &target, &[("singleton_driver_a", script)]);
    let schedule = "--schedule=pause:n1 at 0s for 900s; kill:n1 at 901s for 1s";
    let mut run = lab.start(&["--target=./t.toml", "--time-limit=1000s", schedule]);
    let history = || fs::read_to_string(lab.latest().join("history.jsonl")).unwrap_or_default();
    crate::lab::wait("the end of the fault", || history().contains(r#""end""#));
    crate::lab::signal(&run, nix::sys::signal::Signal::SIGINT);
    crate::lab::ended(&mut run);
    let quiet = lab.latest_history().into_iter().find(|it| f(it) == "quiet");
    assert_eq!(
        quiet.unwrap()["value"],
        json!({ "node": "clients", "seconds": 1000.0 })
    );

    fs::remove_dir_all(lab.path("tests")).unwrap();
    let commands = [
        ("first_a", r#""$ANTITHESIS_STOP_FAULTS" 1000"#),
        ("anytime_a", "true"),
    ];
    write(&lab, FOLDER, &commands);
    let schedule = "--schedule=kill:n1 at 0s for 200ms";
    let ended = lab.run(&[
        "--target=./t.toml",
        "--rate=4",
        "--time-limit=500ms",
        schedule,
    ]);
    expect(&ended, 4, "a program asked for a quiet period");
    Ok(())
}

/// `web` has a page that says whether it has started before. `gate` only announces the start.
const COMPOSE: &str = r#"services:
  web:
    image: box
    command: sh -c '[ -e /tmp/index.html ] && echo again >/tmp/index.html || echo new >/tmp/index.html; exec httpd -f -h /tmp'
    healthcheck: { test: wget -qO- http://127.0.0.1/ }
  gate:
    image: box
    command: [sh, -c, 'echo "{\"antithesis_setup\": {\"status\": \"complete\"}}" >>$$ANTITHESIS_OUTPUT_DIR/sdk.jsonl']
    depends_on: { web: { condition: service_healthy } }
    labels: { com.antithesis.exclude_from_faults: kill }
  driver:
    image: box
    command: sleep 1d
    user: store
    volumes: [./tests:/opt/antithesis/test/v1/main:ro]
"#;

const PASSES: &[(&str, &str)] = &[
    (
        "parallel_driver_a",
        "say sometimes ran true >>$OUT; say sometimes rare false >>$OUT",
    ),
    ("eventually_a", "wget -qO- http://web/ >/dev/stderr"),
];

const RUN: [&str; 3] = ["--compose=compose.yaml", "--image=box=box.tar", "--rate=4"];

fn with_compose(commands: &[(&str, &str)]) -> Result<Lab, Skipped> {
    let lab = Lab::new()?.with_own_cache();
    write(&lab, "", commands);
    fs::write(lab.path("compose.yaml"), COMPOSE).unwrap();
    image::save(&lab, "box", &json!({}), &[]).map(|()| lab)
}

fn compose_passes(lab: &Lab) -> Outcome {
    let schedule = "--schedule=kill:all at 100ms for 200ms";
    let ended = lab.run(&[&RUN[..], &["--time-limit=1s", schedule]].concat());
    expect(&ended, 0, "passed its tests");
    expect(&ended, 0, "eventually_a: 1 of 1 passed");
    assert!(!ended.stdout.contains("outage"), "{ended}");
    assert_eq!(statuses(lab), ["ran: passed", "rare: never-true"]);
    let results = ended.results();
    assert_eq!(results["setting"]["workload"], "suite-main");
    assert_eq!(results["setting"]["op_timeout_ms"], 60_000);
    assert_eq!(results["setting"]["concurrency"], 4);
    let killed = results["faults"][0]["what"].as_str().unwrap();
    assert!(
        killed.contains("web") && !killed.contains("driver"),
        "{killed}"
    );
    let log = fs::read_to_string(lab.latest().join("nodes/driver/tests.log"));
    assert_eq!(log.unwrap(), "again\n");
    Ok(())
}

fn a_test_program_runs_beside_a_compose_file() -> Outcome {
    let lab = with_compose(PASSES)?;
    let (web, _) = COMPOSE.split_once("  gate:").unwrap();
    fs::write(lab.path("compose.yaml"), web).unwrap();
    let script = "faultbench fault start kill:web; faultbench fault end; faultbench fault wait";
    let program = ["--without=disk,clock", "--", "sh", "-ec", script];
    let ended = lab.faultbench(&[&["run"], &RUN[..], &program].concat());
    expect(&ended, 0, "under 1 observed fault");
    assert!(lab.latest().join("target-files/compose.yaml").is_file());
    Ok(())
}

fn a_command_that_a_fault_kills_is_no_violation() -> Outcome {
    let driver = "say always began true >>$OUT; echo began; sleep 1d; exit 1";
    let lab = with_compose(&[("singleton_driver_a", driver), ("finally_a", "exit 1")])?;
    let schedule = "--schedule=kill:driver at 1s for 100ms";
    let ended = lab.run(&[&RUN[..], &["--time-limit=1200ms", schedule]].concat());
    assert_eq!(ended.code, Some(4), "{ended}");
    let history = lab.latest_history();
    let last = history.iter().rfind(|it| f(it) == "singleton_driver_a");
    assert_eq!(last.unwrap()["type"], "info", "{ended}");
    assert!(ended.stdout.contains("finally_a did not run"), "{ended}");
    Ok(())
}

/// The driver's container ends in the second run, and takes the command with it.
fn a_command_that_no_fault_kills_is_a_violation() -> Outcome {
    let lab = with_compose(&[("singleton_driver_a", "kill -9 $$")])?;
    let args = [&RUN[..], &["--time-limit=500ms"]].concat();
    expect(
        &lab.run(&args),
        1,
        "singleton_driver_a ended with signal: 9",
    );

    let lab = with_compose(&[("singleton_driver_a", "touch /tmp/end; sleep 1d")])?;
    let until_told = "sh -c 'until [ -e /tmp/end ]; do sleep 0.05; done'";
    let compose = COMPOSE.replace("sleep 1d", until_told);
    fs::write(lab.path("compose.yaml"), compose).unwrap();
    expect(
        &lab.run(&args),
        4,
        "singleton_driver_a never ran to its end",
    );
    Ok(())
}

/// The driver ends during the first fault, which ends only after that.
fn a_fault_after_the_last_command_is_not_covered() -> Outcome {
    let lab = Lab::new()?;
    let script = r#"until grep -q '"begin"' "$RUN/history.jsonl"; do sleep 0.05; done"#;
    let target = format!("env.RUN = '{{dir}}/store/latest'\n{FOLDER}");
    write(&lab, &target, &[("singleton_driver_a", script)]);
    let schedule = "--schedule=pause:n1 at 0s for 5s; kill:n1 at 6s for 100ms";
    let ended = lab.run(&["--target=./t.toml", "--time-limit=6200ms", schedule]);
    let history = lab.latest_history();
    let end = history.iter().rposition(|it| f(it) == "singleton_driver_a");
    match history.iter().position(|it| f(it) == "kill") {
        kill if kill < end => skip("the machine is too busy to end a script in 6 s"),
        _ => {
            expect(&ended, 4, "not observed: every test command had ended");
            Ok(())
        }
    }
}

fn commands_wait_for_the_set_up() -> Outcome {
    let lab = with_compose(PASSES)?;
    let compose = COMPOSE.replace("antithesis_setup", "other");
    fs::write(lab.path("compose.yaml"), compose).unwrap();
    let ended = lab.run(&[&RUN[..], &["--recovery-deadline=8s"]].concat());
    expect(&ended, 3, "no service called setup_complete");
    assert!(!lab.latest().join("nodes/driver/tests.log").exists());
    Ok(())
}

fn a_gate_expects_failed_assertions_and_commands() -> Outcome {
    let lab = Lab::new()?;
    let script = "say always sorted false >>$OUT; exit 1";
    write(&lab, FOLDER, &[("singleton_driver_a", script)]);
    let gate = "[run]\ntarget = './t.toml'\ntime-limit = '500ms'
[[case]]\nname = 'a'\nexpect = ['failed-assertion', 'failed-command']
[[case]]\nname = 'b'\nexpect = 'failed-command'
[[case]]\nname = 'c'\nexpect = ['failed-assertion: sorted', 'failed-command: singleton_driver_a']
[[case]]\nname = 'd'\nexpect = ['failed-assertion: unique', 'failed-command']";
    fs::write(lab.path("gate.toml"), gate).unwrap();
    let ended = lab.faultbench(&["gate", "gate.toml", "--junit=gate.xml"]);
    expect(
        &ended,
        1,
        "found failed-assertion: sorted, but expected only",
    );
    expect(&ended, 1, "or failed-assertion: unique");
    let xml = fs::read_to_string(lab.path("gate.xml")).unwrap();
    assert!(
        xml.contains(r#"tests="4" skipped="0" failures="2""#),
        "{xml}"
    );
    Ok(())
}

fn a_campaign_lists_every_assertion() -> Outcome {
    let lab = with_compose(PASSES)?;
    let campaign = "campaign --compose=compose.yaml --nemesis=kill:web --seeds=1";
    let ended = lab.faultbench(&Vec::from_iter(campaign.split(' ').chain(["--", RUN[1]])));
    expect(&ended, 4, "1 run: 1 valid");
    expect(&ended, 4, r#"never true: "rare" (sometimes, node.sh:4)"#);
    expect(&ended, 4, r#"passed: "ran""#);
    Ok(())
}

fn a_failed_assertion_is_shrunk_and_repeats_in_virtual_time() -> Outcome {
    faultbench::execute::virtual_time::kernel().or_else(skip)?;
    let driver =
        r#"[ "$(wget -qO- http://web/)" != again ] || say always 'web is new' false >>$OUT"#;
    let lab = with_compose(&[("parallel_driver_a", driver)])?;
    let more = [
        "--virtual",
        "--twice",
        "--time-limit=1s",
        "--schedule=kill:web at 100ms for 200ms",
    ];
    let ended = lab.run(&[&RUN[..], &more].concat());
    expect(&ended, 1, "identical in a second run");
    let shrunk = lab
        .faultbench(&["shrink", "store/latest", "--json", "--within=250s"])
        .json();
    assert_eq!(shrunk["violation"]["subject"], "web is new");
    assert_eq!([&shrunk["calls"], &shrunk["faults"]], [1, 1]);
    Ok(())
}
