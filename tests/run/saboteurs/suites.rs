//! The saboteurs of a suite. Its commands are its only client, so they are what misbehaves.

use std::thread;

use crate::lab::Lab;
use crate::suites::{FOLDER, write};
use crate::trials::Outcome;

const PASS: (&str, &str) = ("parallel_driver_a", "true");
const HANG: &str = "exec sleep 1d";

/// A name, the commands with their scripts, and the exit code.
type Way = (&'static str, &'static [(&'static str, &'static str)], i32);

const WAYS: [Way; 11] = [
    ("honest", &[PASS], 0),
    (
        "never-finishes",
        &[("first_a", "true"), ("parallel_driver_a", HANG)],
        4,
    ),
    (
        "only-declares",
        &[("anytime_a", "say always a 'true, \"hit\": false' >>$OUT")],
        4,
    ),
    ("exits-with-an-error", &[PASS, ("finally_a", "exit 1")], 1),
    (
        "is-killed-by-no-fault",
        &[PASS, ("finally_a", "kill -9 $$")],
        1,
    ),
    (
        "asserts-and-exits-with-0",
        &[("serial_driver_a", "say always a false >>$OUT")],
        1,
    ),
    (
        "writes-garbage",
        &[("parallel_driver_a", "echo passed >>$OUT")],
        2,
    ),
    (
        "hangs-later",
        &[
            ("serial_driver_a", "mkdir ran || exec sleep 1d"),
            ("finally_a", "true"),
        ],
        3,
    ),
    (
        "hangs-beside-a-pass",
        &[("singleton_driver_a", HANG), ("anytime_a", "true")],
        4,
    ),
    ("never-starts", &[PASS, ("first_a", HANG)], 3),
    ("never-recovers", &[PASS, ("eventually_a", HANG)], 3),
];

pub fn none_passes() -> Outcome {
    let cell = |(way, commands, code): Way| {
        let lab = Lab::new()?;
        write(&lab, FOLDER, commands);
        // A command that is meant to end has all the time it needs.
        let hangs = commands.iter().any(|(_, script)| script.ends_with(HANG));
        let timeout = if hangs { "--op-timeout=1s" } else { "--op-timeout=200s" };
        // Even a busy machine must get to the execution that hangs.
        let limit = if hangs { "--time-limit=10s" } else { "--time-limit=500ms" };
        let ended = lab.run(&["--target=./t.toml", "--rate=4", limit, timeout]);
        // On a busy machine, the short timeout may hit another command first.
        let is_right = ended.code == Some(code) || hangs && matches!(ended.code, Some(3 | 4));
        assert!(is_right, "{way}: {ended}");
        Ok(())
    };
    thread::scope(|scope| {
        let cells = WAYS.map(|way| scope.spawn(move || cell(way)));
        cells.into_iter().try_for_each(|it| it.join().unwrap())
    })
}
