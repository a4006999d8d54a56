//! Custom faults, checks, workloads and models on real stores, run through [`faultbench::Run`].

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::time::Duration;

use faultbench::verdict::Exit;
use faultbench::{Operation, Run, RunResult, Specification, Validity};
use serde_json::Value as Json;

use crate::lab::Lab;
use crate::real::lab;
use crate::trials::{Outcome, Test, skip, tests};

pub const TESTS: &[Test] = tests![
    [slow]
    postgres_survives_vacuum_full,
    a_check_finds_a_diverged_replica,
    mistakes_in_faults_and_checks_do_not_blame_the_store,
    inventory => shop("inventory"),
    a_broken_model_is_an_error,
    a_function_that_never_succeeds_is_not_covered,
    [nightly]
    the_http_client_speaks_to_etcd,
    etcd_shrinks_and_grows => membership(&lab(&["etcd"])?, "etcd"),
    bank_that_opens_accounts => shop("accounts"),
    etcd_survives_its_administration,
    raft_shrinks_and_grows => membership(&Lab::new()?, "raft"),
    reentrant_lock => shop("reentrant-lock"),
];

fn example(name: &str) -> String {
    format!("{}/fixtures/extending/{name}", env!("CARGO_MANIFEST_DIR"))
}

fn run(lab: &Lab, target: &str, workload: &str, seconds: u64) -> Run {
    Run::of(target)
        .program(env!("CARGO_BIN_EXE_faultbench"))
        .workload(workload)
        .time_limit(Duration::from_secs(seconds))
        .args(["--store", &lab.store(), "--rate=50"])
}

#[track_caller]
fn expect(run: Run, exit: Exit, text: &str) -> RunResult {
    let result = run.results().unwrap().remove(0);
    assert!(
        result.exit == exit && result.to_string().contains(text),
        "expected {text}:\n{result}"
    );
    result
}

fn membership(lab: &Lab, target: &str) -> Outcome {
    let schedule = "--schedule=grow at 1s for 2s; shrink:leader at 6s for 6s";
    let run =
        run(lab, target, "register", 15).args(["--nodes=4", "--recovery-deadline=60s", schedule]);
    expect(run, Exit::Valid, "2 observed faults");
    Ok(())
}

fn etcd_survives_its_administration() -> Outcome {
    let lab = lab(&["etcd", "etcdctl"])?;
    run(&lab, &example("etcd.toml"), "register", 9)
        .nemesis("move-leader,defragment")
        .check();
    assert_eq!(
        lab.latest_results()["report"]["figures"]["checks_passed"][0],
        "same data"
    );
    Ok(())
}

fn postgres_survives_vacuum_full() -> Outcome {
    if !cfg!(feature = "databases") {
        return skip("needs --features databases");
    }
    let lab = lab(&["pg_createcluster"])?;
    run(&lab, &example("postgres.toml"), "bank", 6)
        .nemesis("vacuum-full")
        .check();
    assert_eq!(
        lab.latest_results()["report"]["figures"]["checks_passed"],
        serde_json::json!(["amcheck", "total"])
    );
    Ok(())
}

fn a_check_finds_a_diverged_replica() -> Outcome {
    let lab = lab(&["redis-server", "redis-cli"])?;
    let run = run(&lab, &example("redis.toml"), "register", 4);
    run.clone().nemesis("detach").check();
    let stray = run.nemesis("stray-write").args(["--recovery-deadline=8s"]);
    let panic = std::panic::catch_unwind(|| stray.check()).unwrap_err();
    let message = panic.downcast_ref::<String>().unwrap();
    for part in [
        "Nodes disagree",
        "on n1 n2",
        "on n3",
        "stray-write n3",
        "again: faultbench run",
        "report.html",
    ] {
        assert!(message.contains(part), "{part}: {message}");
    }
    assert_eq!(lab.faultbench(&["check", "store/latest"]).code, Some(1));
    Ok(())
}

fn mistakes_in_faults_and_checks_do_not_blame_the_store() -> Outcome {
    let lab = lab(&["redis-server"])?;
    let file = "nodes = 1\nport = 6379\nworkloads = ['register']\nclient = 'resp'\nrecovery-deadline = '4s'
        process = [{ command = ['redis-server', '--protected-mode', 'no'], ready.tcp = '{ip}:{port}' }]
        fault.mark = { begin = ['touch', 'mark'], end = ['true'], evidence = ['ls'], evidence-stays = true }
        check = [{ name = 'mine', command = ['sh', '-c', 'test ! -e mark || exit 0'] }]";
    let path = lab.path("mine.toml");
    for (text, by, exit, message) in [
        ("exit 0", "exit 1", Exit::Safety, "Failed check on n1"),
        ("exit 0", "exit 2", Exit::Unknown, "exited with 2"),
        ("exit 0", "exit 3", Exit::Harness, "is broken"),
        (
            "test ! -e mark",
            "exit 1",
            Exit::Harness,
            "must pass before the load",
        ),
        ("'touch'", "'echo'", Exit::Coverage, "both before and after"),
        (
            "'ls'",
            "'date', '+%N'",
            Exit::Coverage,
            "even without the fault",
        ),
        ("'true'", "'false'", Exit::Harness, "did not heal"),
    ] {
        fs::write(&path, file.replace(text, by)).unwrap();
        expect(
            run(&lab, path.to_str().unwrap(), "register", 3).args(["--schedule=mark at 1s for 1s"]),
            exit,
            message,
        );
    }
    Ok(())
}

/// Redis loses all data when it is killed, unless persistence is enabled.
fn shop(workload: &str) -> Outcome {
    let lab = lab(&["redis-server", "python3"])?;
    let run =
        |seconds, schedule| run(&lab, &example("shop.toml"), workload, seconds).args([schedule]);
    run(8, "--schedule=kill at 4s for 200ms").check();
    // Refuting a history takes longer with each call, and much longer with each unknown outcome. So
    // this run is short, and no calls are made while Redis restarts.
    expect(
        run(2, "--schedule=kill at 1990ms for 10ms").args(["--with=durable=no"]),
        Exit::Safety,
        "the model could only have had",
    );
    Ok(())
}

fn a_broken_model_is_an_error() -> Outcome {
    let lab = Lab::anywhere();
    fs::write(
        lab.path("h.edn"),
        "{:process 0 :type :invoke :f :go}\n{:process 0 :type :ok :f :go}\n",
    )
    .unwrap();
    for (script, code, message) in [
        ("exit 1", 254, "exited without answering"),
        ("echo yes", 254, "with `yes`; expected"),
        (r#"echo '{"refuse": true}'"#, 1, "completed its go"),
        (r#"echo '{"state": 1}'"#, 0, "a linearizable model"),
    ] {
        fs::write(
            lab.path("model.sh"),
            format!("#!/bin/sh\nwhile read -r line; do {script}; done"),
        )
        .unwrap();
        fs::set_permissions(lab.path("model.sh"), fs::Permissions::from_mode(0o755)).unwrap();
        let check = lab.faultbench(&["check", "--model=./model.sh", "h.edn"]);
        assert!(
            check.code == Some(code) && check.to_string().contains(message),
            "{check}"
        );
    }
    Ok(())
}

struct Register;

impl Specification for Register {
    fn step(&mut self, state: &Json, op: &Operation) -> Result<Vec<Json>, String> {
        let next = match op.f.as_str() {
            "write" => Some(&op.value),
            "cas" => (op.value[0] == *state).then(|| &op.value[1]),
            _ => op.result.as_ref().filter(|read| *read == state),
        };
        Ok(next.cloned().into_iter().collect())
    }
}

fn the_http_client_speaks_to_etcd() -> Outcome {
    let lab = lab(&["etcd"])?;
    let help = std::process::Command::new("etcd")
        .arg("--help")
        .output()
        .unwrap();
    if !String::from_utf8_lossy(&[help.stdout, help.stderr].concat()).contains("--enable-v2") {
        return skip("this etcd has no version 2 API");
    }
    let run = run(&lab, &example("etcd-http.toml"), "register", 6);
    let valid = run.check().remove(0);
    assert_eq!(
        valid.check_model(Register).unwrap().validity,
        Validity::Valid
    );
    let stale = run.args(["--with=quorum-reads=false", "--network=delay=60ms", "-c=18"]);
    let stale = expect(stale, Exit::Safety, "Stale read");
    assert_eq!(
        stale.check_model(Register).unwrap().validity,
        Validity::Invalid
    );
    Ok(())
}

fn a_function_that_never_succeeds_is_not_covered() -> Outcome {
    let lab = lab(&["redis-server", "python3"])?;
    assert_eq!(
        lab.faultbench(&["new", "client", "--lang=python", "--full"])
            .code,
        Some(0)
    );
    let file = "nodes = 1\nport = 6379
        client.command = ['python3', '{dir}/client.py', '{ip}', '{port}']
        process = [{ command = ['redis-server', '--protected-mode', 'no'], ready.tcp = '{ip}:{port}' }]
        [workload.mine]
        model = 'cas-register'
        final-reads = [{ f = 'read', key = 1 }]
        ops = [
            { f = 'read', key = 1, weight = 2 },
            { f = 'write', key = 1, value.unique = true },
            { f = 'cas', key = 1, value = [0, 0] },
        ]";
    let path = lab.path("mine.toml");
    fs::write(&path, file).unwrap();
    expect(
        run(&lab, path.to_str().unwrap(), "mine", 5),
        Exit::Coverage,
        "`cas` operations succeeded",
    );
    Ok(())
}
