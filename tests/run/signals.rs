//! Stops every command that runs plans at several moments, by each signal. The exit code must not be
//! 0, every run must have its results, and no process may be left.
//!
//! Each pair of a command and a moment gets one signal. Set `FAULTBENCH_FULL_MATRIX=1` to send all.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Child;

use faultbench::host::sandbox::is_ignored;
use faultbench::results::Results;
use nix::sys::signal::Signal;

use crate::lab::{self, Lab};
use crate::maelstrom;
use crate::trials::{Outcome, Test, tests};

pub const TESTS: &[Test] = tests![
    [slow]
    run => stops("run -t ./s.toml -w unique-ids --runs 2 {load}", ON_A_CLUSTER),
    replay => stops("replay plan.json --runs 2", ON_A_CLUSTER),
    gate => stops("gate gate.toml", ON_A_CLUSTER),
    campaign => stops("campaign ./s.toml -w unique-ids --nemesis kill:n1 -- --op-timeout 1h", &[Start, End]),
    compare => stops("compare ./s.toml ./t.toml -w unique-ids {time} --op-timeout 1h", &[Start, Load, End]),
    probe => stops("probe ./s.toml --op-timeout 1h", &[Start, End]),
    maelstrom => stops("maelstrom -w echo --node-count 1 --runs 2 {time} --real-time --bin {node}", &[Load]),
    sim => stops("sim --runs 100000 --rate 20 --nodes 1 --time-limit 5s", &[Listening]),
    [nightly]
    run_in_parallel => stops("run -t ./s.toml -w unique-ids --runs 3 --jobs 2 {load}", ON_A_CLUSTER),
    // Its runs are short, so the signal can come just after one has ended.
    selftest => stops("selftest --keep", &[Load]),
];

const SIGNALS: [Signal; 4] = [
    Signal::SIGINT,
    Signal::SIGTERM,
    Signal::SIGHUP,
    Signal::SIGQUIT,
];

#[derive(Debug, Clone, Copy, PartialEq)]
enum Moment {
    /// A node's `init` command is running.
    Start,
    Load,
    Fault,
    /// The first run is making its final reads, and another run is due.
    End,
    /// The process has started to listen for signals.
    Listening,
}
use Moment::{End, Fault, Listening, Load, Start};

const ON_A_CLUSTER: &[Moment] = &[Start, Load, Fault, End];

/// The store waits at the moment under test, so the signal cannot come too late.
const TARGET: &str = "nodes = 1
workloads = ['unique-ids', 'leader-election']
recovery-deadline = '1h'
client = { command = ['sh', '{dir}/client.sh', '{dir}'] }
[[process]]
init = ['sh', '-c', 'if [ -e {dir}/Start ]; then touch {dir}/waiting; sleep 86400; fi']
command = ['sleep', '86400']
";

const CLIENT: &str = r#"while read -r request; do
    id=${request#*'"id":'} id=${id%%[!0-9 ]*}
    while [ -e "$1/End" ] && grep -qs final-reads "$1"/store/*-*/*/history.jsonl; do
        touch "$1/waiting"
        sleep 0.1
    done
    echo "{\"id\": $id, \"type\": \"ok\", \"value\": \"$$-$id\"}"
done
"#;

fn stops(command: &str, moments: &[Moment]) -> Outcome {
    let is_full = std::env::var_os("FAULTBENCH_FULL_MATRIX").is_some();
    let mut heeded = SIGNALS.to_vec();
    if is_ignored(Signal::SIGHUP) {
        eprintln!("skipped: SIGHUP was inherited as ignored, probably from nohup");
        heeded.retain(|it| *it != Signal::SIGHUP);
    }
    for (at, moment) in moments.iter().enumerate() {
        let signals = heeded.iter().cycle().skip(command.len() + at);
        for signal in signals.take(if is_full { heeded.len() } else { 1 }) {
            stop(&Lab::new()?, command, *moment, *signal);
        }
    }
    Ok(())
}

/// Writes the files that the commands name, and returns the command's arguments.
fn prepare(lab: &Lab, command: &str, moment: Moment) -> Vec<String> {
    let (time, schedule) = match moment {
        End => ("2s", "kill:n1 at 500ms for 500ms"),
        Fault => ("1h", "kill:n1 at 100ms for 50m"),
        _ => ("1h", "kill:n1 at 30m for 1s"),
    };
    let time = format!("--time-limit={time}|--rate=30");
    let load = format!("{time}|--schedule={schedule}|--op-timeout=1h|--seed=1");
    let node = std::env::current_exe().unwrap();
    let node = format!("{}|--|{}|echo", node.display(), maelstrom::node::FLAG);
    let words = |command: &str| {
        let command = command.replace(' ', "|").replace("{load}", &load);
        let command = command.replace("{time}", &time).replace("{node}", &node);
        Vec::from_iter(command.split('|').map(str::to_owned))
    };
    for (file, text) in [
        ("s.toml", TARGET),
        ("t.toml", TARGET),
        ("client.sh", CLIENT),
        ("gate.toml", "[[case]]\nplan = 'plan.json'\nseeds = '1-2'"),
        (&format!("{moment:?}"), ""),
    ] {
        fs::write(lab.path(file), text).unwrap();
    }
    if command.starts_with("replay") || command.starts_with("gate") {
        let plan = words("plan -t ./s.toml -w unique-ids {load}");
        let plan = lab.faultbench(&Vec::from_iter(plan.iter().map(String::as_str)));
        fs::write(lab.path("plan.json"), plan.stdout).unwrap();
    }
    words(command)
}

fn runs(lab: &Lab) -> Vec<PathBuf> {
    let entries = |dir: &Path| Vec::from_iter(fs::read_dir(dir).into_iter().flatten().flatten());
    let families = entries(&lab.path("store"));
    let runs = families.iter().flat_map(|family| entries(&family.path()));
    let runs = runs.filter(|run| run.file_type().is_ok_and(|kind| kind.is_dir()));
    let runs = runs.map(|run| run.path());
    runs.filter(|run| run.join("plan.json").exists()).collect()
}

fn has_come(lab: &Lab, child: &Child, moment: Moment) -> bool {
    let recorded = |text: &str| {
        let histories = runs(lab).into_iter().map(|run| run.join("history.jsonl"));
        histories
            .flat_map(fs::read_to_string)
            .any(|it| it.contains(text))
    };
    match moment {
        Start | End => lab.path("waiting").exists(),
        Load => recorded("\"load\""),
        Fault => recorded("\"begin\""),
        // The thread that listens comes before the first thread that simulates.
        Listening => {
            fs::read_dir(format!("/proc/{}/task", child.id()))
                .unwrap()
                .count()
                > 2
        }
    }
}

fn stop(lab: &Lab, command: &str, moment: Moment, signal: Signal) {
    let args = prepare(lab, command, moment);
    let mut child = lab.in_background(&Vec::from_iter(args.iter().map(String::as_str)));
    let cell = format!("{signal} to `{command}` at {moment:?}");
    lab::wait(&cell, || {
        assert_eq!(child.try_wait().unwrap(), None, "it ended before {cell}");
        has_come(lab, &child, moment)
    });
    lab::signal(&child, signal);
    // The run can end only after this, and a second run takes longer to start than a signal.
    fs::remove_file(lab.path(&format!("{moment:?}"))).unwrap();
    assert_eq!(lab::ended(&mut child).code(), Some(4), "{cell}");
    let runs = runs(lab);
    assert!(
        !runs.is_empty() || matches!(moment, Listening | End),
        "{cell}"
    );
    for run in runs {
        let results = Results::read(&run.join("results.json"));
        results.unwrap_or_else(|error| panic!("{cell}: {error}"));
    }
    lab.wait_until_no_process_is_left();
}
