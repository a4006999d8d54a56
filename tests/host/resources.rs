//! Tests CPU time accounting and memory limits.

use std::fs;
use std::time::Duration;

use faultbench::host::process::{Process, Spawn};

use crate::harness::{self, As, Scenario};
use crate::leftovers::eventually;
use crate::trials::{Test, tests};

pub const TESTS: &[Test] = tests![
    cpu_time_includes_descendants => harness::succeeds("cpu-time", As::Oneself),
    memory_limit_applies_until_it_is_removed =>
        harness::succeeds("memory", As::Oneself),
];

pub const SCENARIOS: &[Scenario] = &[("cpu-time", cpu_time), ("memory", memory)];

fn shell(script: &str) -> Process {
    let shell = Spawn {
        args: vec!["-c".into(), script.into()],
        ..Spawn::new("/bin/sh")
    };
    shell.start().unwrap()
}

fn cpu_time() -> i32 {
    harness::enter();
    let busy = shell("while :; do :; done & while :; do :; done");
    eventually("the busy loops have used CPU time", || {
        busy.cpu_time().unwrap() >= Duration::from_millis(30)
    });
    let idle = shell("sleep 60");
    std::thread::sleep(Duration::from_millis(50));
    assert!(idle.cpu_time().unwrap() < Duration::from_millis(30));
    0
}

fn memory() -> i32 {
    harness::enter();
    let succeeds = |refuse: &[bool]| {
        // Once `go` exists, the shell doubles a string until it reaches 64 MiB or allocation fails.
        let dir = tempfile::tempdir().unwrap();
        let mut process = shell(&format!(
            "cd {}; a=0123456789abcdef; : >up; while [ ! -e go ]; do :; done; \
             while [ ${{#a}} -lt 67108864 ]; do a=$a$a; done",
            dir.path().display()
        ));
        eventually("the shell is up", || dir.path().join("up").exists());
        for &refuse in refuse {
            assert!(process.refuse_memory(refuse).unwrap() > 0);
        }
        fs::write(dir.path().join("go"), "").unwrap();
        let mut status = None;
        eventually("the shell ends", || {
            status = process.try_exit_status().unwrap();
            status.is_some()
        });
        status.unwrap().success()
    };
    assert!(!succeeds(&[true]));
    assert!(succeeds(&[true, false]));
    0
}
