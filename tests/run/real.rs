//! Tests real databases, and custom stores described by target files.
//!
//! A test whose database is not installed is ignored.

pub mod api;

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use nix::sys::signal::Signal;

use crate::lab::{Lab, signal, until_covered};
use crate::trials::{Outcome, Skipped, Test, skip, tests};

pub const TESTS: &[Test] = tests![
    a_missing_program_is_reported_with_its_package,
    a_node_that_does_not_come_up_shows_its_log,
    [slow]
    etcd_has_no_phantoms,
    a_power_cut_reaches_the_files_below_any_name,
    a_replay_opens_a_kept_state_in_its_own_directory,
    zookeeper_clients_reconnect,
    a_holder_keeps_its_lock_after_its_last_call,
    no_database_process_outlives_a_killed_run,
    a_daemon_is_paused_with_its_node,
    a_node_that_answers_while_it_is_stopped_is_not_covered,
    http_and_resp_targets_use_built_in_clients,
    [nightly]
    lock_holder_detects_lease_expiry,
    every_node_of_a_redis_cluster_serves_every_workload,
    etcd_keeps_its_promise_of_transactions => etcd_keeps_its_promise("list-append"),
    no_term_of_etcd_has_two_leaders,
    a_serializable_read_of_etcd_is_caught_being_stale,
    etcd_keeps_its_promise_of_a_register => etcd_keeps_its_promise("register"),
    the_store_directory_may_have_any_name,
    redis_loses_what_a_deposed_primary_acknowledged,
    custom_target_is_checked,
];

/// Short faults and gaps, to fit more faults into a short run.
const QUICK: &[&str] = &["--fault-duration", "2500ms", "--fault-gap", "700ms"];

const MYSTORE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/mystore/mystore.toml");

/// Creates a `Lab`, or skips the test if one of `programs` is missing.
pub fn lab(programs: &[&str]) -> Result<Lab, Skipped> {
    let path = std::env::var("PATH").unwrap_or_default() + ":/usr/sbin";
    let there = |program: &str| {
        path.split(':')
            .any(|dir| Path::new(dir).join(program).exists())
    };
    if let Some(missing) = programs.iter().find(|program| !there(program)) {
        return skip(format!("{missing} is not installed"));
    }
    Lab::new()
}

fn args<'a>(target: &'a str, workload: &'a str, more: &[&'a str]) -> Vec<&'a str> {
    let named = ["--target", target, "--workload", workload];
    [&named, QUICK, more].concat()
}

fn etcd_keeps_its_promise(workload: &str) -> Outcome {
    let lab = lab(&["etcd"])?;
    // Use the target's default fault duration, which is long enough for an election.
    let run = lab.run(&[
        "--target",
        "etcd",
        "--workload",
        workload,
        "--nemesis",
        "partition,kill:one",
        "--time-limit",
        "18s",
        "--seed",
        "3",
    ]);
    let results = run.results();
    assert_eq!(run.code, Some(0), "{workload}: {run}");
    let version = results["target_version"].as_str().unwrap();
    assert!(version.starts_with("etcd Version"), "{version}");
    Ok(())
}

fn etcd_has_no_phantoms() -> Outcome {
    let lab = lab(&["etcd"])?;
    let run = lab.run(&args("etcd", "rw-range", &["--time-limit", "3s"]));
    assert_eq!(run.code, Some(0), "{run}");
    Ok(())
}

fn no_term_of_etcd_has_two_leaders() -> Outcome {
    let lab = lab(&["etcd"])?;
    let faults = ["--nemesis", "kill:leader", "--time-limit", "15s"];
    let run = lab.run(&args("etcd", "leader-election", &faults));
    assert_eq!(run.code, Some(0), "{run}");
    Ok(())
}

fn zookeeper_clients_reconnect() -> Outcome {
    let lab = lab(&["java"])?;
    if !Path::new("/usr/share/java/zookeeper.jar").exists() {
        return skip("zookeeper is not installed");
    }
    // If n2 happens to lead, the others need more than this second to take over.
    let kill = [
        "--schedule=kill:n2 at 2s for 1s",
        "--time-limit=25s",
        "--allow-skips",
    ];
    let run = lab.run(&args("zookeeper", "list-append", &kill));
    assert_eq!(run.code, Some(0), "{run}");
    assert!(!run.stdout.contains("a new client succeeded"), "{run}");
    let history = fs::read_to_string(lab.latest().join("history.jsonl")).unwrap();
    let ops = history
        .lines()
        .map(|line| serde_json::from_str(line).unwrap());
    let ops: Vec<serde_json::Value> = ops.collect();
    let is_end = |op: &&serde_json::Value| op["value"]["phase"] == "heal";
    let end = ops.iter().find(is_end).unwrap()["time"].as_i64().unwrap();
    let last_seconds = (end - 3_000_000_000)..end;
    let own = ops.iter().filter(|op| op["node"] == "n2");
    let last = own.filter(|op| last_seconds.contains(&op["time"].as_i64().unwrap()));
    let refused = last.filter(|op| op["error"][0] == "unavailable");
    assert_eq!(refused.count(), 0, "{run}");
    Ok(())
}

fn a_serializable_read_of_etcd_is_caught_being_stale() -> Outcome {
    let lab = lab(&["etcd"])?;
    let faults = [
        "--nemesis",
        "partition:one",
        "--time-limit",
        "10s",
        "--seed",
        "1",
    ];
    let more = [&faults[..], &["--reads", "serializable", "--rate=400"]].concat();
    let run = lab.run(&args("etcd", "register", &more));
    assert_eq!(run.code, Some(1), "{run}");
    Ok(())
}

const ODD_STORE: &str = r#"--store=José's "runs" #1, $a:\b"#;

fn the_store_directory_may_have_any_name() -> Outcome {
    let lab = lab(&["redis-server", "redis-sentinel", "redis-cli"])?;
    for target in ["redis", "redis-sentinel", "redis-cluster"] {
        let run = until_covered(|seconds| {
            let limit = format!("--time-limit={seconds}s");
            lab.run(&[target, "--workload=set", ODD_STORE, &limit])
        });
        assert_eq!(run.code, Some(0), "{target}: {run}");
    }
    Ok(())
}

fn a_power_cut_reaches_the_files_below_any_name() -> Outcome {
    let lab = lab(&["redis-server"])?;
    crate::faults::needs(&lab, "fuse-device")?;
    for (sync, codes) in [("always", &[0][..]), ("no", &[1, 3])] {
        let run = until_covered(|factor| {
            let limit = format!("--time-limit={}s", 2 * factor);
            let sync = format!("--with=appendfsync={sync}");
            let cut = "--schedule=power:clean at 1s for 100ms";
            lab.run(&["redis", "--workload=set", ODD_STORE, &sync, cut, &limit])
        });
        assert!(codes.contains(&run.code.unwrap()), "{sync}: {run}");
    }
    Ok(())
}

/// Redis finds its files by a path in its settings, which are among the kept files.
fn a_replay_opens_a_kept_state_in_its_own_directory() -> Outcome {
    let lab = lab(&["redis-server"])?;
    crate::faults::needs(&lab, "fuse-device")?;
    let run = until_covered(|seconds| {
        let limit = format!("--time-limit={seconds}s");
        let states = "--schedule=crash-states=4";
        lab.run(&[
            "redis",
            "--workload=set",
            "--with=appendfsync=no",
            states,
            &limit,
        ])
    });
    assert!(matches!(run.code, Some(1 | 3)), "{run}");
    let dir = lab.latest().canonicalize().unwrap();
    std::fs::rename(dir, lab.path("moved")).unwrap();
    let replayed = lab.faultbench(&["replay", "moved", ODD_STORE]);
    crate::blame::expect(&replayed, run.code.unwrap(), "the earlier run has kept");
    Ok(())
}

fn lock_holder_detects_lease_expiry() -> Outcome {
    let lab = lab(&["etcd", "redis-server", "redis-sentinel", "redis-cli"])?;
    for target in ["etcd", "redis-sentinel"] {
        // With some seeds, no client holds the lock when the pause starts.
        let mut runs = ["1", "2", "3", "4"].into_iter();
        assert!(runs.any(|seed| lets_go(&lab, target, seed)), "{target}");
    }
    Ok(())
}

/// Whether a client gives up a lock while all nodes are paused.
fn lets_go(lab: &Lab, target: &str, seed: &str) -> bool {
    let pause = [
        "--schedule",
        "pause:all at 4s for 6s",
        "--time-limit",
        "12s",
        "--rate=24",
        "--seed",
        seed,
    ];
    let run = lab.run(&args(target, "lock", &pause));
    let fault = &run.results()["faults"][0];
    let [begin, end] = ["begin_ns", "end_ns"].map(|name| fault[name].as_i64().unwrap());
    let history = fs::read_to_string(lab.latest().join("history.jsonl")).unwrap();
    let mut ops = history
        .lines()
        .map(|line| serde_json::from_str(line).unwrap());
    // Paused nodes cannot respond, so a release during the pause was reported by the client itself.
    ops.any(|op: serde_json::Value| {
        let time = op["time"].as_i64().unwrap();
        op["f"] == "release" && op["type"] == "ok" && begin + 500_000_000 < time && time < end
    })
}

fn redis_loses_what_a_deposed_primary_acknowledged() -> Outcome {
    let lab = lab(&["redis-server", "redis-sentinel", "redis-cli"])?;
    for target in ["redis-sentinel", "redis-cluster"] {
        // Each fault must outlast a failover, which is slow on a busy machine.
        let run = lab.run(&[
            &format!("--target={target}"),
            "--workload=set",
            "--nemesis=partition:leader",
            "--fault-duration=6s",
            "--fault-gap=700ms",
            "--time-limit=15s",
            "--seed=1",
        ]);
        assert_eq!(run.code, Some(1), "{target}: {run}");
        let results = run.results();
        let finding = &results["report"]["findings"][0];
        assert_eq!(finding["anomaly"], "lost", "{target}: {run}");
        let history = fs::read_to_string(lab.latest().join("history.jsonl")).unwrap();
        let first_nodes = |kind: &str| -> BTreeSet<String> {
            let events = history
                .lines()
                .map(|line| line.parse::<serde_json::Value>().unwrap());
            let adds = events.filter(|event| event["f"] == "add" && event["type"] == kind);
            adds.take(50)
                .map(|event| event["node"].to_string())
                .collect()
        };
        assert!(
            first_nodes("invoke").len() > 1,
            "clients run on several nodes"
        );
        assert_eq!(first_nodes("ok").len(), 1, "only the primary answers");
        let by_fault = finding["details"]["by_fault"].as_array().unwrap();
        assert!(
            by_fault.iter().any(|loss| loss["fault"].is_u64()),
            "{by_fault:?}"
        );
    }
    Ok(())
}

fn every_node_of_a_redis_cluster_serves_every_workload() -> Outcome {
    let lab = lab(&["redis-server", "redis-cli"])?;
    for workload in WORKLOADS {
        let run = lab.run(&args("redis-cluster", workload, &["--time-limit", "2s"]));
        assert_eq!(run.code, Some(0), "{workload}: {run}");
    }
    Ok(())
}

fn no_database_process_outlives_a_killed_run() -> Outcome {
    let lab = lab(&["redis-server", "redis-sentinel", "redis-cli"])?;
    for sent in [Signal::SIGKILL, Signal::SIGINT] {
        let more = ["--time-limit", "60s"];
        let mut run = lab.start(&args("redis-sentinel", "set", &more));
        lab.wait_for_history();
        signal(&run, sent);
        run.wait().unwrap();
        lab.wait_until_no_process_is_left();
    }
    Ok(())
}

fn custom_target_is_checked() -> Outcome {
    let lab = lab(&["python3"])?;
    let faults = [
        "--nemesis",
        "partition,kill:one",
        "--time-limit",
        "8s",
        "--seed",
        "2",
    ];
    let run = lab.run(&args(MYSTORE, "register", &faults));
    assert_eq!(run.code, Some(0), "{run}");
    let planted = [&faults[..], &["--with", "reads=cached"]].concat();
    let run = lab.run(&args(MYSTORE, "register", &planted));
    assert_eq!(run.code, Some(1), "{run}");
    Ok(())
}

/// A single-node, in-memory HTTP document store.
const DOCUMENTS: &str = "
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
documents = {}
class Requests(BaseHTTPRequestHandler):
    protocol_version = 'HTTP/1.1'
    def do_GET(self):
        self.answer(200 if self.path in documents else 404, documents.get(self.path, b''))
    def do_PUT(self):
        documents[self.path] = self.rfile.read(int(self.headers['Content-Length']))
        self.answer(204, b'')
    def answer(self, status, body):
        self.send_response(status)
        self.send_header('Content-Length', str(len(body)))
        self.end_headers()
        self.wfile.write(body)
ThreadingHTTPServer((sys.argv[1], 7000), Requests).serve_forever()
";

/// Writes the document store and its target file. `start` prefixes the server command.
fn documents(lab: &Lab, start: &str) -> String {
    let dir = lab.latest().parent().unwrap().to_owned();
    fs::create_dir_all(&dir).unwrap();
    fs::write(dir.join("documents.py"), DOCUMENTS).unwrap();
    let command = format!("sh\", \"-c\", \"{start} python3 {{dir}}/documents.py {{ip}} & wait");
    let target = target(&command, "ready = { tcp = \"{ip}:{port}\" }")
        .replace("\"resp\"", "{ http = \"http://{ip}:{port}/kv/\" }");
    let file = dir.join("documents.toml");
    fs::write(&file, target).unwrap();
    file.display().to_string()
}

fn a_daemon_is_paused_with_its_node() -> Outcome {
    let lab = lab(&["python3", "setsid"])?;
    let file = documents(&lab, "setsid");
    let pause = ["--nemesis", "pause", "--time-limit", "8s", "--seed", "1"];
    let run = lab.run(&args(&file, "register", &pause));
    assert_eq!(run.code, Some(0), "{run}");
    let observed = &run.results()["faults"][0]["evidence"]["observed"];
    assert!(observed.as_str().unwrap().contains("processes: 2"), "{run}");
    Ok(())
}

/// A process in its own UTS namespace, as in a container, is not recognized as part of the node.
fn a_node_that_answers_while_it_is_stopped_is_not_covered() -> Outcome {
    let lab = lab(&["python3", "unshare"])?;
    let file = documents(&lab, "unshare --uts");
    let pause = ["--nemesis", "pause", "--time-limit", "8s", "--seed", "1"];
    let run = lab.run(&args(&file, "register", &pause));
    assert_eq!(run.code, Some(4), "{run}");
    let told = "clients of n1 got responses while the node was stopped";
    assert!(run.stdout.contains(told), "{run}");
    Ok(())
}

fn http_and_resp_targets_use_built_in_clients() -> Outcome {
    let lab = lab(&["python3", "redis-server"])?;
    let documents = documents(&lab, "exec");
    let redis = documents.replace("documents.toml", "redis.toml");
    let listen = "redis-server\", \"--port\", \"7000\", \"--protected-mode\", \"no";
    let ready = "ready = { tcp = \"{ip}:{port}\" }";
    fs::write(&redis, target(listen, ready)).unwrap();
    for (file, workloads) in [(documents, &WORKLOADS[..1]), (redis, WORKLOADS)] {
        for workload in workloads {
            let run = lab.run(&args(&file, workload, &["--time-limit", "2s"]));
            assert_eq!(run.code, Some(0), "{file}, {workload}: {run}");
        }
    }
    Ok(())
}

/// The workloads of the Redis client. The HTTP client supports only the first.
const WORKLOADS: &[&str] = &["register", "set", "counter", "queue", "list-append"];

fn a_missing_program_is_reported_with_its_package() -> Outcome {
    let lab = lab(&[])?;
    let more = ["--binary", "etcd=/no/such/etcd"];
    let run = lab.run(&args("etcd", "register", &more));
    assert_eq!(run.code, Some(254), "{run}");
    assert_eq!(run.stderr.lines().count(), 1, "{run}");
    let file = lab.latest().with_file_name("missing.toml");
    fs::create_dir_all(file.parent().unwrap()).unwrap();
    fs::write(&file, target("no-such-server", "package = \"the-package\"")).unwrap();
    let run = lab.run(&args(file.to_str().unwrap(), "register", &[]));
    assert_eq!(run.code, Some(254), "{run}");
    assert!(run.stderr.contains("apt-get install the-package"), "{run}");
    Ok(())
}

fn a_node_that_does_not_come_up_shows_its_log() -> Outcome {
    let lab = lab(&["sh"])?;
    let file = lab.latest().with_file_name("broken.toml");
    fs::create_dir_all(file.parent().unwrap()).unwrap();
    let ready = "ready = { tcp = \"{ip}:{port}\" }";
    let broken = target("sh\", \"-c\", \"echo the disk is full >&2; exit 3", ready);
    fs::write(&file, broken).unwrap();
    let run = lab.run(&args(file.to_str().unwrap(), "register", &[]));
    assert_eq!(run.code, Some(3), "{run}");
    assert!(run.stdout.contains("| the disk is full"), "{run}");
    Ok(())
}

fn target(command: &str, more: &str) -> String {
    format!(
        "nodes = 1\nport = 7000\nworkloads = {WORKLOADS:?}\nclient = \"resp\"\n\
         [[process]]\ncommand = [\"{command}\"]\n{more}\n"
    )
}

/// In a shrunk plan, a client can run out of calls long before the run ends.
fn a_holder_keeps_its_lock_after_its_last_call() -> Outcome {
    let lab = lab(&["etcd"])?;
    let mut plan = lab
        .faultbench(&[
            "plan",
            "-t=etcd",
            "-w=lock",
            "-n=1",
            "--with=lease=4",
            "--time-limit=9s",
            "--seed=1",
        ])
        .json();
    let acquire = |client: u64| {
        let by = serde_json::json!({ "client": client, "node": "n1" });
        serde_json::json!({ "at_us": client * 6_000_000, "by": by, "f": "acquire", "lock": 1 })
    };
    plan["ops"] = vec![acquire(0), acquire(1)].into();
    plan["setting"]["origin"] = serde_json::json!({ "calls": 2 });
    fs::write(lab.path("plan.json"), plan.to_string()).unwrap();
    let run = lab.faultbench(&["replay", "plan.json"]);
    assert!(run.stdout.starts_with("valid"), "{run}");
    Ok(())
}
