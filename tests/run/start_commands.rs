//! Stores that start with the commands of their authors.

use std::fs;
use std::path::Path;

use serde_json::json;

use crate::faults::needs;
use crate::lab::{Ended, Lab, until_covered};
use crate::trials::{Outcome, Skipped, Test, tests};

pub const TESTS: &[Test] = tests![
    a_network_mode_that_cannot_share_localhost_refuses,
    [slow]
    drafted_commands_survive_partitions_and_kills => survives(&Lab::new()?),
    a_plain_user_can_run_them => survives(&Lab::new()?.into_nobodys()?),
    a_partition_of_localhost_shows_a_stale_read,
    fixed_paths_lead_to_a_disk_that_loses_power,
    nodes_find_each_other_by_name_and_join_again_without_a_disk,
    a_wrong_address_fails_the_start_with_the_line_to_add,
    files_outside_the_disk_get_the_line_to_add,
    datagrams_reach_another_nodes_localhost,
    the_short_client_reads_and_writes,
    clients_beside_a_node_reach_its_localhost,
];

/// The directories below `/` and `/var/lib` must not exist on the host, before or after a run.
const README: &str = "python3 store.py --port 7001 /faultbench-test/kv &
python3 store.py --port 7002 --join localhost:7001 /var/lib/faultbench-test &
python3 store.py --port 7003 --join localhost:7001 ./data &";

/// A run that waited for this deadline would outlast the test's patience.
const NO_DEADLINE: &str = "--recovery-deadline=1h";

/// Writes the store, and returns the target file that `new target` drafts from these commands.
fn drafted(lab: &Lab, commands: &str) -> String {
    fs::write(
        lab.path("store.py"),
        include_str!("start_commands/store.py"),
    )
    .unwrap();
    fs::write(lab.path("Procfile"), commands).unwrap();
    let draft = lab.faultbench(&["new", "target", "-"]);
    assert_eq!(draft.code, Some(0), "{draft}");
    format!("failover-time = '100ms'\n{}", draft.stdout)
}

fn with_python() -> Result<Lab, Skipped> {
    crate::real::lab(&["python3"])
}

fn run(lab: &Lab, file: &str, args: &[&str]) -> Ended {
    fs::write(lab.path("kv.toml"), file).unwrap();
    lab.run(
        &[
            &["--target=kv.toml", "--workload=register", "--rate=40"],
            args,
        ]
        .concat(),
    )
}

fn run_with_faults(lab: &Lab, file: &str, schedule: &str) -> Ended {
    // The store does not fail over, so it must promise a longer time than n1 is down for.
    let file = &file.replacen("failover-time = '100ms'", "failover-time = '2s'", 1);
    until_covered(|times| {
        let limit = format!("--time-limit={}s", 6 * times);
        run(lab, file, &[&limit, "--schedule", schedule])
    })
}

fn log(lab: &Lab, node: &str) -> String {
    fs::read_to_string(lab.latest().join(format!("nodes/{node}/stdout.log"))).unwrap()
}

fn advice(lab: &Lab) -> serde_json::Value {
    let text = fs::read_to_string(lab.latest().join("advice.json")).unwrap();
    let all: Vec<serde_json::Value> = serde_json::from_str(&text).unwrap();
    all.iter()
        .map(|one| json!([one["key"], one["value"]]))
        .collect()
}

fn survives(lab: &Lab) -> Outcome {
    with_python()?;
    let schedule = "partition on n2 at 500ms for 2s; kill on n1 at 3s for 1s; \
                    kill on n3 at 4500ms for 200ms";
    let run = run_with_faults(lab, &drafted(lab, README), schedule);
    // The store exits if it gets `--join` twice, and loses writes if its path is not on its disk.
    assert_eq!(run.code, Some(0), "{run}");
    let (cut_off, connected) = (log(lab, "n2"), log(lab, "n3"));
    assert!(cut_off.contains("TimeoutError"), "{cut_off}");
    assert!(connected.contains("ConnectionRefusedError"), "{connected}");
    assert_eq!(connected.matches("starts with").count(), 3, "{connected}");
    assert!(!lab.latest().join("advice.json").exists(), "{run}");
    for path in ["/faultbench-test", "/var/lib/faultbench-test"] {
        assert!(!Path::new(path).exists(), "{path}");
    }
    Ok(())
}

fn a_partition_of_localhost_shows_a_stale_read() -> Outcome {
    let lab = with_python()?;
    let file = drafted(&lab, &README.replace("--port", "--bug --port"));
    let run = run_with_faults(&lab, &file, "partition on n2 at 1s for 5s");
    assert_eq!(run.code, Some(1), "{run}");
    Ok(())
}

fn fixed_paths_lead_to_a_disk_that_loses_power() -> Outcome {
    let lab = with_python()?;
    needs(&lab, "fuse-device")?;
    let (file, schedule) = (drafted(&lab, README), "power on n1 at 2s for 200ms");
    let synced = run_with_faults(&lab, &file, schedule);
    assert_eq!(synced.code, Some(0), "{synced}");
    let store = include_str!("start_commands/store.py").replace("os.fsync", "print");
    fs::write(lab.path("store.py"), store).unwrap();
    let unsynced = run_with_faults(&lab, &file, "power:torn=0 on n1 at 2s for 200ms");
    assert_eq!(unsynced.code, Some(1), "{unsynced}");
    Ok(())
}

fn nodes_find_each_other_by_name_and_join_again_without_a_disk() -> Outcome {
    let lab = with_python()?;
    let commands = "python3 store.py --bind kv1 --port 7000 /var/lib/faultbench-test
        python3 store.py --bind kv2 --port 7000 --join kv1:7000 /var/lib/faultbench-test";
    let file = format!("host-names = ['kv1', 'kv2']\n{}", drafted(&lab, commands));
    let run = run_with_faults(&lab, &file, "lose-disk on n2 at 1s for 200ms");
    assert_eq!(run.code, Some(0), "{run}");
    let log = log(&lab, "n2");
    let is_join = |line: &&str| line.starts_with("kv2 starts") && line.contains("--join");
    assert_eq!(log.lines().filter(is_join).count(), 2, "{log}");
    Ok(())
}

fn a_wrong_address_fails_the_start_with_the_line_to_add() -> Outcome {
    let lab = with_python()?;
    let right = drafted(&lab, README);
    let ports = "ports = [7001, 7002, 7003]";
    for (wrong, line, value) in [
        ("", ports, json!(["ports", [7001, 7002, 7003]])),
        ("port = 7001", ports, json!(["ports", [7001, 7002, 7003]])),
        (
            "port = 7001\nlocalhost = false",
            "localhost = true",
            json!(["localhost", true]),
        ),
    ] {
        let run = run(&lab, &right.replace(ports, wrong), &[NO_DEADLINE]);
        assert_eq!(run.code, Some(3), "{run}");
        assert!(run.stdout.contains(&format!("put `{line}`")), "{run}");
        assert_eq!(advice(&lab), json!([value]));
    }
    Ok(())
}

fn files_outside_the_disk_get_the_line_to_add() -> Outcome {
    let lab = with_python()?;
    let outside = tempfile::tempdir().unwrap();
    let path = outside.path().to_str().unwrap();
    let file = drafted(&lab, &format!("python3 store.py --port 7001 {path}"));
    fs::write(lab.path("kv.toml"), &file).unwrap();
    assert_eq!(lab.faultbench(&["probe", "kv.toml"]).code, Some(0));
    assert_eq!(fs::read_dir(path).unwrap().count(), 0);
    let run = run(&lab, &file.replace("data-paths", "#"), &["--time-limit=1s"]);
    assert!(run.stderr.contains("which is not on its own disk"), "{run}");
    assert_eq!(advice(&lab), json!([["data-paths", [path]]]));
    Ok(())
}

fn datagrams_reach_another_nodes_localhost() -> Outcome {
    let lab = with_python()?;
    let echo = "import socket, sys, time
own, other = (('127.0.0.1', int(port)) for port in sys.argv[1:])
udp = socket.socket(type=socket.SOCK_DGRAM)
udp.bind(own)
udp.settimeout(0.1)
while True:
    udp.sendto(b'ping', other)
    try:
        print(udp.recvfrom(9), flush=True)
    except OSError:
        pass
    time.sleep(0.1)";
    fs::write(lab.path("echo.py"), echo).unwrap();
    let commands = "python3 store.py --port 7001 . & python3 echo.py 9001 9002
        python3 store.py --port 7002 --join localhost:7001 . & python3 echo.py 9002 9001";
    let file = drafted(&lab, commands);
    let file = format!("{file}[[process]]\nready.log = \"(b'ping', ('127.0.0.1', 900\"");
    let file = file
        .replace("first-start", "#")
        .replace("--join localhost:7001", "");
    let run = run(&lab, &file, &["--time-limit=100ms"]);
    assert!(log(&lab, "n1").contains("('127.0.0.1', 9002)"), "{run}");
    assert!(log(&lab, "n2").contains("('127.0.0.1', 9001)"), "{run}");
    Ok(())
}

fn the_short_client_reads_and_writes() -> Outcome {
    let lab = with_python()?;
    assert_eq!(lab.faultbench(&["new", "client"]).code, Some(0));
    let program = "client.command = ['python3', '{dir}/client.py', 'localhost:{port}']\n#";
    let file = drafted(&lab, README).replace("client.http", program);
    let run = run_with_faults(&lab, &file, "kill on n1 at 2s for 200ms");
    assert_eq!(run.code, Some(0), "{run}");
    Ok(())
}

fn clients_beside_a_node_reach_its_localhost() -> Outcome {
    let lab = with_python()?;
    let file = format!("clients = 'beside'\n{}", drafted(&lab, README));
    let run = run_with_faults(&lab, &file, "delay on n2 at 1s for 1s");
    assert_eq!(run.code, Some(0), "{run}");
    Ok(())
}

fn a_network_mode_that_cannot_share_localhost_refuses() -> Outcome {
    let lab = Lab::anywhere();
    let file = "commands = ['sleep 1000']\nport = 1\nworkloads = 'register'\nclient = 'resp'";
    let run = run(&lab, file, &["--network-mode=loopback"]);
    assert_eq!(run.code, Some(254), "{run}");
    assert!(run.stderr.contains("the target needs `localhost`"), "{run}");
    Ok(())
}
