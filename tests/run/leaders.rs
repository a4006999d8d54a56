//! Stores in which only the leader serves clients. Each target file knows only the two requests,
//! and `probe --update` adds the rest.

use std::fs;

use crate::blame::expect;
use crate::lab::{Ended, Lab, until_covered};
use crate::real;
use crate::trials::{Outcome, Skipped, Test, tests};

pub const TESTS: &[Test] = tests![
    [slow]
    text_lines => is_judged("lines", LINES),
    a_follower_that_drops_writes_is_not_excused,
    without_a_rule_a_run_says_what_to_do,
    [nightly]
    sequence_numbers => is_judged("sessions", SESSIONS),
    the_redis_protocol => is_judged("resp", "client = 'resp'\nunsupported = 'cas'"),
    a_command_line_program => is_judged("lines", COMMAND),
    a_client_program => is_judged("lines", PROGRAM),
];

const LINES: &str = "client.text.ops = { read = 'GET {key}', write = 'SET {key} {value}' }";
const SESSIONS: &str = r#"
client.text.ops.read = '{"client": {client}, "seq": {seq}, "key": "{key}"}'
client.text.ops.write = '{"client": {client}, "seq": {seq}, "key": "{key}", "value": "{value}"}'"#;
const COMMAND: &str = "
client.text.command = ['python3', '{dir}/store.py', 'cli', '{port}']
client.text.ops = { read = 'GET {key}', write = 'SET {key} {value}' }";
const PROGRAM: &str = "
client.command = ['python3', '{dir}/store.py', 'program', '{port}']
unsupported = 'cas'";

fn store(protocol: &str, client: &str) -> Result<Lab, Skipped> {
    let lab = real::lab(&["python3"])?;
    fs::write(
        lab.path("raft.py"),
        include_str!("../../fixtures/raft/raft.py"),
    )
    .unwrap();
    fs::write(lab.path("store.py"), include_str!("leaders/store.py")).unwrap();
    let file = format!(
        "# My store.\ncommands = ['python3 store.py {protocol} {{bug}} {{n}}']\nnodes = 3\n\
         ports = [8001, 8002, 8003]\nworkloads = ['register']\nop-timeout = '3s'\n\
         options.bug.default = 'none'\n{client}\n"
    );
    fs::write(lab.path("store.toml"), file).unwrap();
    Ok(lab)
}

fn cut_off_leader(lab: &Lab, bug: &str) -> Ended {
    until_covered(|factor| {
        let schedule = format!("--schedule=partition:leader at 1s for {}s", 4 * factor);
        let (limit, bug) = (
            format!("--time-limit={}s", 6 * factor),
            format!("--with=bug={bug}"),
        );
        lab.faultbench(&[
            "run",
            "store.toml",
            "--seed=1",
            "--rate=30",
            &schedule,
            &limit,
            &bug,
        ])
    })
}

fn is_judged(protocol: &str, client: &str) -> Outcome {
    let lab = store(protocol, client)?;
    expect(
        &lab.faultbench(&["probe", "store.toml", "--update"]),
        0,
        "leads",
    );
    let updated = fs::read_to_string(lab.path("store.toml")).unwrap();
    assert!(updated.starts_with("# My store.\n"), "{updated}");
    expect(&cut_off_leader(&lab, "none"), 0, "valid");
    expect(&cut_off_leader(&lab, "deposed"), 1, "Stale read");
    Ok(())
}

fn a_follower_that_drops_writes_is_not_excused() -> Outcome {
    let lab = store("lines", LINES)?;
    let probed = lab.faultbench(&["probe", "store.toml", "--update", "--with=bug=drops"]);
    assert!(
        probed.to_string().contains("acknowledged a write"),
        "{probed}"
    );
    expect(&cut_off_leader(&lab, "drops"), 1, "VIOLATION");
    Ok(())
}

fn without_a_rule_a_run_says_what_to_do() -> Outcome {
    let lab = store("resp", "client = 'resp'\nunsupported = 'cas'")?;
    let before = fs::read(lab.path("store.toml")).unwrap();
    let line = r#"responses.not-leader = { text = "NOTLEADER" }"#;
    expect(&lab.faultbench(&["probe", "store.toml"]), 4, line);
    assert_eq!(fs::read(lab.path("store.toml")).unwrap(), before);
    let limits = ["--time-limit=2s", "--recovery-deadline=5s", "--rate=30"];
    let run = lab.faultbench(&[&["run", "store.toml", "--seed=1"], &limits[..]].concat());
    assert!(
        run.code != Some(0) && run.to_string().contains("--update"),
        "{run}"
    );
    Ok(())
}
