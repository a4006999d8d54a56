//! `--keep-running` and `faultbench exec`.

use std::fs::{self, File};
use std::io::{Read, Write};
use std::process::Child;

use nix::sys::signal::Signal;

use crate::lab::{Lab, ended, signal, wait};
use crate::trials::{Outcome, Test, tests};

pub const TESTS: &[Test] = tests![
    [slow]
    commands_run_in_a_kept_node => commands_run_inside(&Lab::new()?),
    a_plain_user_keeps_a_cluster_to_themselves,
    a_shell_gets_a_terminal_and_dies_with_the_controller,
    a_run_that_passes_keeps_nothing,
];

/// Starts two nodes that never become ready, and waits until their cluster is kept.
fn kept(lab: &Lab) -> Child {
    let target = "nodes = 2\nport = 7000\nworkloads = ['set']\nclient = 'resp'\n[[process]]
init = ['sh', '-c', 'echo {node} > name']
command = ['tail', '-f', '{data}/name']\nready.tcp = '{ip}:{port}'";
    fs::write(lab.path("idle.toml"), target).unwrap();
    let run = lab.start(&["-t=idle.toml", "--recovery-deadline=10ms", "--keep-running"]);
    wait("the socket", || lab.latest().join("exec.sock").exists());
    run
}

fn commands_run_inside(lab: &Lab) -> Outcome {
    let mut run = kept(lab);
    let address = lab.latest_results()["addresses"]["n2"].clone();
    let address = address.as_str().unwrap();
    let script = "cat name /proc/{pid}/comm; echo {ip} $FAULTBENCH_PORT >&2
        test $(readlink /proc/self/ns/net) = $(readlink /proc/{pid}/ns/net) && exit 42";
    let inside = lab.faultbench(&["exec", "n2", "--", "sh", "-c", script]);
    assert_eq!(inside.code, Some(42), "{inside}");
    assert_eq!(inside.stdout, "n2\ntail\n");
    assert_eq!(inside.stderr, format!("{address} 7000\n"));
    for (args, code, problem) in [
        (["n3", "--", "true"], 254, "there is no node \"n3\""),
        (["n1", "--", "no-such-program"], 127, "no-such-program"),
    ] {
        let refused = lab.faultbench(&[&["exec"], &args[..]].concat());
        assert!(refused.stderr.contains(problem), "{refused}");
        assert_eq!(refused.code, Some(code));
    }
    // The logs are still stamped.
    lab.faultbench(&[
        "exec",
        "n1",
        "--",
        "sh",
        "-c",
        "echo later >> ../stdout.log",
    ]);
    signal(&run, Signal::SIGINT);
    assert_eq!(ended(&mut run).code(), Some(3));
    let logs = lab.faultbench(&["logs", "--from=0"]);
    assert!(logs.stdout.contains("later"), "{logs}");
    assert!(!lab.latest().join("exec.sock").exists());
    lab.wait_until_no_process_is_left();
    Ok(())
}

fn a_plain_user_keeps_a_cluster_to_themselves() -> Outcome {
    let lab = Lab::new()?.into_nobodys()?;
    let mut run = kept(&lab);
    let as_root = lab.wrapped("", &["exec", "n1", "--", "true"]);
    assert!(as_root.stderr.contains("only the user who"), "{as_root}");
    signal(&run, Signal::SIGINT);
    ended(&mut run);
    commands_run_inside(&lab)
}

fn a_shell_gets_a_terminal_and_dies_with_the_controller() -> Outcome {
    let lab = Lab::new()?.with_own_cache();
    let mut run = kept(&lab);
    let pair = nix::pty::openpty(None, None).unwrap();
    let end = || pair.slave.try_clone().unwrap();
    let mut command = lab.command(&["exec", "n1"]);
    let mut shell = command
        .stdin(end())
        .stdout(end())
        .stderr(end())
        .spawn()
        .unwrap();
    let mut terminal = File::from(pair.master);
    // Only a controlling terminal can be opened as /dev/tty.
    let typed = b"echo $((6 * 7))$FAULTBENCH_NODE > /dev/tty; tail -f $PWD/name\n";
    terminal.write_all(typed).unwrap();
    let (sender, shown) = std::sync::mpsc::channel();
    std::thread::spawn(move || {
        let (mut all, mut byte) = (Vec::new(), [0]);
        while terminal.read_exact(&mut byte).is_ok() {
            all.push(byte[0]);
            let _ = all.ends_with(b"42n1").then(|| sender.send(()));
        }
    });
    shown.recv_timeout(crate::lab::PATIENCE).unwrap();
    signal(&run, Signal::SIGKILL);
    ended(&mut run);
    assert_eq!(ended(&mut shell).code(), Some(255));
    lab.wait_until_no_process_is_left();
    let late = lab.faultbench(&["exec", "n1", "--", "true"]);
    assert!(late.stderr.contains("no cluster is being kept"), "{late}");
    let socket = fs::canonicalize(lab.latest()).unwrap().join("exec.sock");
    assert!(socket.exists());
    // The killed controller keeps its claim until the kernel has closed its files.
    wait("a later run to remove the socket", || {
        lab.run(&["-t=idle.toml", "--recovery-deadline=10ms"]);
        !socket.exists()
    });
    Ok(())
}

fn a_run_that_passes_keeps_nothing() -> Outcome {
    let lab = Lab::new()?;
    let target = "[role.idle]\ncommand = ['sleep', '1000']";
    fs::write(lab.path("idle.toml"), target).unwrap();
    let mut run = lab.start(&["-t=idle.toml", "--time-limit=500ms", "--keep-running"]);
    let is_kept = || lab.latest().join("exec.sock").exists();
    wait("the verdict", || {
        is_kept() || run.try_wait().unwrap().is_some()
    });
    // A busy machine may get through too few calls for the run to pass.
    let was_kept = is_kept();
    if was_kept {
        signal(&run, Signal::SIGINT);
    }
    assert_eq!(ended(&mut run).code(), Some(if was_kept { 4 } else { 0 }));
    lab.wait_until_no_process_is_left();
    Ok(())
}
