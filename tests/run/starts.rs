//! A startup failure must be reported promptly, exactly once, and with its reason.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use nix::sys::signal::Signal;
use serde_json::json;

use crate::lab::{Ended, Lab, ended, signal, wait};
use crate::trials::{Outcome, Test, tests};

pub const TESTS: &[Test] = tests![
    startup_crash_is_reported_promptly_and_once,
    a_setup_that_lacks_its_program_is_not_tried_again,
    [slow]
    a_store_that_is_too_slow_is_reported_with_the_deadline_and_its_option,
    nodes_that_start_in_order_each_have_the_whole_deadline,
    an_interrupt_does_not_wait_for_a_store_to_serve,
    a_campaign_keeps_no_data_of_an_interrupted_run,
    a_store_that_never_answers_is_reported_with_the_deadline,
    recovery_deadline_applies_to_restarted_nodes,
];

/// Writes a two-node target that runs `script`. `more` is appended to the target file.
fn write(lab: &Lab, script: &str, more: &str) -> String {
    fs::write(lab.path("store.sh"), script).unwrap();
    let file = lab.path("store.toml");
    let text = format!(
        "nodes = {{ default = 2, min = 2, max = 7 }}\nport = 7000\nworkloads = [\"set\"]\nclient = \"resp\"\n\
         [[process]]\ncommand = [\"sh\", \"{{dir}}/store.sh\"]\n{more}\n"
    );
    fs::write(&file, text).unwrap();
    file.display().to_string()
}

fn start(lab: &Lab, script: &str, more: &str, args: &[&str]) -> Ended {
    let target = write(lab, script, more);
    lab.run(&[&["--target", &target, "--workload", "set"], args].concat())
}

/// Counts occurrences of `text` in stdout and stderr.
fn occurrences(run: &Ended, text: &str) -> usize {
    (run.stdout.clone() + &run.stderr).matches(text).count()
}

/// A run that waited for this deadline would outlast the test's patience.
const NO_DEADLINE: &str = "--recovery-deadline=1h";

const READY: &str = "ready = { tcp = \"{ip}:{port}\" }";

fn a_store_that_is_too_slow_is_reported_with_the_deadline_and_its_option() -> Outcome {
    let lab = Lab::new()?;
    let slow = "echo '[ERROR] PT1S is out of range'; seq 50; exec sleep 1000";
    let run = start(&lab, slow, READY, &["--recovery-deadline", "1s"]);
    assert_eq!(run.code, Some(3), "{run}");
    assert!(
        run.stdout
            .contains("n1 did not become ready within 1.0s (--recovery-deadline)"),
        "{run}"
    );
    assert_eq!(occurrences(&run, "PT1S is out of range"), 1, "{run}");
    assert_eq!(occurrences(&run, "did not become ready within"), 1, "{run}");
    Ok(())
}

fn nodes_that_start_in_order_each_have_the_whole_deadline() -> Outcome {
    let lab = Lab::new()?;
    let script = "case $PWD in */n7/*) echo the last has its turn; exit 3; esac
        sleep 1; touch up; exec sleep 1000";
    let more = r#"start = "in-order"
        ready = { command = ["test", "-e", "{data}/up"] }"#;
    let run = start(&lab, script, more, &["--nodes=7", "--recovery-deadline=5s"]);
    assert_eq!(occurrences(&run, "the last has its turn"), 1, "{run}");
    Ok(())
}

fn startup_crash_is_reported_promptly_and_once() -> Outcome {
    let lab = Lab::new()?;
    let run = start(
        &lab,
        "echo the disk is full >&2; exit 3",
        READY,
        &[NO_DEADLINE],
    );
    assert_eq!(run.code, Some(3), "{run}");
    assert_eq!(occurrences(&run, "the disk is full"), 1, "{run}");
    assert_eq!(occurrences(&run, "exited unexpectedly"), 1, "{run}");
    Ok(())
}

fn an_interrupt_does_not_wait_for_a_store_to_serve() -> Outcome {
    let lab = Lab::new()?;
    let target = write(&lab, "touch up; exec sleep 1000", READY);
    let mut run = lab.start(&["--target", &target, "--workload", "set", NO_DEADLINE]);
    let is_up = || lab.latest().join("nodes/n1/data/up").exists();
    wait("the start of a node", is_up);
    signal(&run, Signal::SIGINT);
    let code = ended(&mut run).code();
    let results = lab.latest_results();
    assert_eq!(results["interrupted"], true, "{results}");
    // An interrupted startup must not be blamed on the store.
    assert_eq!(results["verdict"]["liveness"]["problems"], json!([]));
    assert_eq!(code, Some(4), "{results}");
    lab.wait_until_no_process_is_left();
    Ok(())
}

fn a_campaign_keeps_no_data_of_an_interrupted_run() -> Outcome {
    let lab = Lab::new()?;
    let script = r#"touch up; echo "$PWD/up" >>"$(dirname "$0")/files"; exec sleep 1000"#;
    let target = write(&lab, script, READY);
    let args = [
        "campaign",
        &target,
        "--nemesis=kill",
        "--jobs=1",
        "--",
        NO_DEADLINE,
    ];
    let mut campaign = lab.in_background(&args);
    let files = || fs::read_to_string(lab.path("files")).unwrap_or_default();
    wait("the start of both nodes", || files().lines().count() == 2);
    signal(&campaign, Signal::SIGINT);
    ended(&mut campaign);
    for file in files().lines().map(Path::new) {
        assert!(file.ancestors().nth(2).unwrap().is_dir(), "{file:?}");
        assert!(!file.exists(), "{file:?}");
    }
    Ok(())
}

fn a_setup_that_lacks_its_program_is_not_tried_again() -> Outcome {
    let lab = Lab::new()?;
    let setup = "[[process.setup]]\ncommand = [\"sh\", \"-c\", \"./no-such-tool --now\"]";
    let run = start(&lab, "exec sleep 1000", setup, &[NO_DEADLINE]);
    assert_eq!(run.code, Some(3), "{run}");
    assert_eq!(occurrences(&run, "no-such-tool: not found"), 1, "{run}");
    Ok(())
}

/// Makes the test binary act as the fake server below.
pub const SERVE_IN_SILENCE: &str = "--serve-in-silence";

/// A fake NATS server that passes health checks and greets clients, but answers no requests.
pub fn serve_in_silence() {
    let greet = |port: u16, greeting: &[u8]| {
        let mut open = Vec::new();
        for client in TcpListener::bind(("0.0.0.0", port)).unwrap().incoming() {
            let mut client = client.unwrap();
            let _ = client.read(&mut [0; 1024]);
            let _ = client.write_all(greeting);
            open.push(client);
        }
    };
    std::thread::spawn(move || greet(8222, b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"));
    greet(4222, b"INFO {}\r\nPONG\r\n");
}

fn a_store_that_never_answers_is_reported_with_the_deadline() -> Outcome {
    let lab = Lab::new()?;
    let server = lab.path("nats-server");
    let tests = std::env::current_exe().unwrap();
    let script = format!(
        "#!/bin/sh\n[ $1 = --version ] || exec {} {SERVE_IN_SILENCE}\n",
        tests.display()
    );
    fs::write(&server, script).unwrap();
    fs::set_permissions(&server, fs::Permissions::from_mode(0o755)).unwrap();
    let run = lab.run(&[
        "--target",
        "nats",
        "--workload",
        "set",
        "--nodes",
        "1",
        "--recovery-deadline",
        "1s",
    ]);
    assert_eq!(run.code, Some(3), "{run}");
    assert_eq!(occurrences(&run, "no response within 5s"), 1, "{run}");
    Ok(())
}

fn recovery_deadline_applies_to_restarted_nodes() -> Outcome {
    let lab = crate::real::lab(&["redis-server"])?;
    // After a restart, the node takes longer to start than any deadline allows.
    let slow = "[ -e up ] && sleep 30; touch up; exec redis-server --port 7000 --protected-mode no";
    let restart = [
        "--schedule",
        "rolling-restart on n1 at 1s",
        "--time-limit",
        "3s",
    ];
    let run = start(
        &lab,
        slow,
        READY,
        &[&restart[..], &["--recovery-deadline", "2s"]].concat(),
    );
    let evidence = &run.results()["faults"][0]["evidence"];
    let told = "n1 did not become ready within 2.0s (--recovery-deadline)";
    assert!(evidence["reason"].as_str().unwrap().contains(told), "{run}");
    Ok(())
}
