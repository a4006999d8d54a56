//! The workload `key-value` with each kind of client.

use std::fs;

use crate::lab::{Ended, Lab, until_covered};
use crate::real::lab;
use crate::trials::{Outcome, Test, tests};

pub const TESTS: &[Test] = tests![
    [slow]
    redis_expires_keys_on_time => keeps_its_promise("redis", "redis-server"),
    a_client_with_only_reads_and_writes_names_the_rest,
    a_stored_history_has_the_tolerance_of_its_run,
    [nightly]
    etcd_expires_keys_on_time => keeps_its_promise("etcd", "etcd"),
    the_skeleton_has_every_function,
];

fn valid_run(lab: &Lab, target: &str) -> Ended {
    let run = until_covered(|factor| {
        let limit = format!("--time-limit={}s", 2 * factor);
        lab.run(&["--target", target, "--workload=key-value", &limit])
    });
    assert_eq!(run.code, Some(0), "{run}");
    run
}

fn assert_tests_all(run: &Ended) {
    assert!(!run.stdout.contains("not tested"), "{run}");
    for figure in [
        "reads_after_delete",
        "reads_before_expiry",
        "reads_after_expiry",
    ] {
        assert!(
            run.results()["report"]["figures"][figure].as_u64() > Some(0),
            "{figure}: {run}"
        );
    }
}

fn keeps_its_promise(target: &str, program: &str) -> Outcome {
    assert_tests_all(&valid_run(&lab(&[program])?, target));
    Ok(())
}

fn the_skeleton_has_every_function() -> Outcome {
    let lab = lab(&["redis-server", "python3"])?;
    assert_eq!(lab.faultbench(&["new", "client", "--full"]).code, Some(0));
    let file = "nodes = 1\nport = 6379\nworkloads = ['key-value']
        client.command = ['python3', '{dir}/client.py', '{ip}', '{port}']
        [[process]]
        command = ['redis-server', '--protected-mode', 'no']
        ready.tcp = '{ip}:{port}'";
    fs::write(lab.path("mine.toml"), file).unwrap();
    assert_tests_all(&valid_run(&lab, "mine.toml"));
    Ok(())
}

fn a_client_with_only_reads_and_writes_names_the_rest() -> Outcome {
    let lab = lab(&["python3"])?;
    let file = include_str!("../../fixtures/kv/kv.toml").replace("register", "key-value");
    fs::write(lab.path("kv.toml"), file).unwrap();
    fs::write(
        lab.path("server.py"),
        include_str!("../../fixtures/kv/server.py"),
    )
    .unwrap();
    let results = valid_run(&lab, "kv.toml").results().to_string();
    for f in ["cas", "delete", "put-if-absent", "put-with-ttl", "scan"] {
        assert!(results.contains(&format!("`{f}` was not tested")), "{f}");
    }
    Ok(())
}

/// The default tolerance would excuse these keys.
fn a_stored_history_has_the_tolerance_of_its_run() -> Outcome {
    let lab = Lab::anywhere();
    let args = "sim|--seed=1|--workload=key-value|--nodes=1|--bug=restart-renews-ttl|\
                --time-limit=4s|--schedule=kill at 1s for 100ms";
    let run = lab.faultbench(&Vec::from_iter(args.split('|')));
    let findings = &lab.latest_results()["report"]["findings"];
    assert_eq!(findings[0]["anomaly"], "late-expiry", "{run}");
    fs::copy(lab.latest().join("history.jsonl"), lab.path("alone.jsonl")).unwrap();
    let checked = lab.faultbench(&["check", "alone.jsonl", "--json"]);
    assert_eq!(&checked.json()["report"]["findings"], findings, "{checked}");
    Ok(())
}
