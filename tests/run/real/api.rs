//! Tests the built-in grammars on the stores that they are for.

use std::fs;
use std::process::Command;

use super::lab;
use crate::lab::{Ended, Lab, until_covered};
use crate::trials::{Outcome, Test, skip, tests};

pub const TESTS: &[Test] = tests![
    the_python_driver_keeps_its_dumps,
    [slow]
    a_redis_without_files_loses_its_dumps,
    [nightly]
    etcd_keeps_its_dumps => keeps_its_dumps(&lab(&["etcd"])?, "etcd"),
    postgres_keeps_its_dumps => sql_keeps_its_dumps("pg_ctlcluster", "postgres"),
    postgres_rewrites_tables_that_come_and_go,
    a_known_bug_of_nats_is_named,
    mariadb_keeps_its_dumps => sql_keeps_its_dumps("mariadbd", "mariadb"),
];

const FORGETFUL: &str = r#"
nodes = 1
port = 6379
client = "resp"
workload.api.grammar.include = "redis"

[[process]]
command = ["sh", "-c", "rm -f dump.rdb; exec redis-server --bind {ip} --protected-mode no"]
ready = { tcp = "{ip}:{port}" }
"#;

fn killed(lab: &Lab, target: &str) -> Ended {
    until_covered(|factor| {
        let kill = format!("--schedule=kill:n1 at {factor}s for 100ms");
        let limit = format!("--time-limit={}s", 2 * factor);
        lab.run(&[target, "--workload=api", "--rate=100", &kill, &limit])
    })
}

fn keeps_its_dumps(lab: &Lab, target: &str) -> Outcome {
    let run = killed(lab, target);
    assert_eq!(run.code, Some(0), "{run}");
    Ok(())
}

fn sql_keeps_its_dumps(program: &str, target: &str) -> Outcome {
    if !cfg!(feature = "databases") {
        return skip("needs --features databases");
    }
    keeps_its_dumps(&lab(&[program])?, target)
}

fn the_python_driver_keeps_its_dumps() -> Outcome {
    let lab = lab(&["python3"])?;
    assert_eq!(lab.faultbench(&["new", "driver"]).code, Some(0));
    keeps_its_dumps(&lab, "engine.toml")
}

fn a_redis_without_files_loses_its_dumps() -> Outcome {
    let lab = lab(&["redis-server"])?;
    fs::write(lab.path("forgetful.toml"), FORGETFUL).unwrap();
    let run = killed(&lab, "forgetful.toml");
    assert_eq!(run.code, Some(1), "{run}");
    Ok(())
}

fn postgres_rewrites_tables_that_come_and_go() -> Outcome {
    if !cfg!(feature = "databases") {
        return skip("needs --features databases");
    }
    let lab = lab(&["pg_ctlcluster"])?;
    let schedule = "--schedule=vacuum-full every 1s";
    let run = lab.run(&["postgres", "--workload=api", "--time-limit=6s", schedule]);
    assert!(matches!(run.code, Some(0 | 4)), "{run}");
    let faults = run.results()["faults"].to_string();
    assert!(faults.contains("vacuum-full"), "{run}");
    assert!(!faults.contains("does not exist"), "{faults}");
    Ok(())
}

fn a_known_bug_of_nats_is_named() -> Outcome {
    let lab = lab(&["nats-server"])?;
    let version = Command::new("nats-server").arg("--version").output();
    if !String::from_utf8_lossy(&version.unwrap().stdout).contains("v2.9.") {
        return skip("needs NATS 2.9");
    }
    let run = lab.run(&["nats", "--workload=api", "--rate=300", "--time-limit=5s"]);
    assert_ne!(run.code, Some(0), "{run}");
    assert!(run.stdout.contains("known bug of version 2.9."), "{run}");
    Ok(())
}
