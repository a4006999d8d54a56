//! External client programs. Their failures must never be blamed on the store.

use std::fs;

use crate::assertions::{SAY, expect};
use crate::lab::{Ended, Lab};
use crate::trials::{Outcome, Test, tests};

pub const TESTS: &[Test] = tests![
    a_client_that_cannot_work_fails_the_harness_at_once,
    invalid_response_aborts_the_run,
    [slow]
    a_client_that_is_merely_late_is_not_broken,
    a_client_may_take_longer_to_start_than_a_call,
    a_client_may_end_with_its_node,
    a_client_that_never_connects_again_is_replaced_and_reported,
    slow_client_gets_no_flush_error,
    slow_drain_does_not_lose_elements,
    a_missed_rate_is_reported,
    a_probe_shows_each_kind_of_call_with_its_answer,
    a_probe_of_a_correct_store_passes_every_workload,
    lock_holder_never_acquires_a_second_lock,
    a_finding_names_the_node_that_the_client_reports,
    a_client_s_own_assertion_is_a_finding,
    a_lack_of_local_ports_is_not_blamed_on_the_store,
    [nightly]
    a_client_that_never_answers_one_kind_of_call_is_reported,
];

/// A run with a broken client must be aborted, instead of lasting for its time limit of 60 s.
#[track_caller]
fn assert_aborted(lab: &Lab, run: &Ended) {
    assert_eq!(run.code, Some(255), "{run}");
    let is_at_the_end = |op: &serde_json::Value| op["time"].as_i64() > Some(55_000_000_000);
    assert!(!lab.latest_history().iter().any(is_at_the_end), "{run}");
}

/// Writes a target with idle nodes and the given shell script as its client.
fn target(lab: &Lab, workload: &str, client: &str) -> String {
    let script = lab.path("client.sh");
    fs::write(&script, client).unwrap();
    let file = lab.path("store.toml");
    let text = "client = { command = [\"sh\", \"{dir}/client.sh\", \"{dir}\", \"{node}\", \
                \"{workload}\"] }\n\
                [[process]]\n\
                command = [\"sh\", \"-c\", \"echo $$ >{dir}/{node}; exec sleep 1000\"]\n";
    let text = format!("nodes = 2\nworkloads = [\"{workload}\"]\n{text}");
    fs::write(&file, text).unwrap();
    file.display().to_string()
}

fn run(lab: &Lab, client: &str, more: &[&str]) -> Ended {
    run_workload(lab, "set", client, more)
}

fn run_workload(lab: &Lab, workload: &str, client: &str, more: &[&str]) -> Ended {
    let target = target(lab, workload, client);
    let args = ["--target", &target, "--workload", workload, "--rate", "50"];
    lab.run(&[&args, more].concat())
}

/// A correct client that stores a set in a file, and exits when its node is down.
const HONEST: &str = r#"
[ "$3" = set ] || exit 1
n=0
while read -r call; do
    kill -0 "$(cat "$1/$2")" 2>/dev/null || exit 1
    case $call in
    *'"add"'*)
        value=${call##*:}
        echo "${value%\}}" >>"$1/set"
        echo "{\"id\":$n,\"type\":\"ok\"}" ;;
    *)
        touch "$1/set"
        echo "{\"id\":$n,\"type\":\"ok\",\"value\":[$(paste -sd, "$1/set")]}" ;;
    esac
    n=$((n + 1))
done
"#;

fn a_client_s_own_assertion_is_a_finding() -> Outcome {
    let lab = Lab::new()?;
    let asserts = r#"say always 'one session' false >>"$ANTITHESIS_OUTPUT_DIR/sdk.jsonl""#;
    let client = [SAY, asserts, HONEST].concat();
    let run = run(&lab, &client, &["--time-limit", "200ms"]);
    expect(&run, 1, r#"on clients: the assertion "one session""#);
    Ok(())
}

fn a_finding_names_the_node_that_the_client_reports() -> Outcome {
    let lab = Lab::new()?;
    // The client of n1 claims that its reads are served by n2. Every read lacks the first element.
    let client = HONEST.replace(
        "paste -sd, \"$1/set\")]",
        r#"sed 1d "$1/set" | paste -sd,)],\"node\":\"n2\""#,
    );
    let run = run(&lab, &client, &["--concurrency", "1", "--time-limit", "2s"]);
    let results = run.results();
    let calls = &results["explanations"][0]["operations"];
    assert_eq!(
        [&calls[0]["node"], &calls[1]["node"]],
        ["n1", "n2"],
        "{run}"
    );
    assert!(calls[1].to_string().contains("lacks 0"), "{run}");
    Ok(())
}

fn a_client_that_cannot_work_fails_the_harness_at_once() -> Outcome {
    let lab = Lab::new()?;
    for (client, told) in [
        ("echo no module named x >&2; exit 1", "no module named x"),
        (
            "while read -r call; do echo hello; done",
            "with hello: a valid response looks like",
        ),
        (
            r#"while read -r call; do echo '{"id":0,"type":"ok"}'; done"#,
            "its value must be a list of whole numbers",
        ),
        (
            r#"cat >/dev/null; echo '{"id":0,"type":"ok","value":[]}'"#,
            "it must flush its output",
        ),
    ] {
        let run = run(&lab, client, &["--time-limit", "60s"]);
        assert_aborted(&lab, &run);
        assert!(run.stdout.contains(told), "{client}: {run}");
        let verdict = &run.results()["verdict"];
        assert_eq!(
            verdict["liveness"]["problems"],
            serde_json::json!([]),
            "{run}"
        );
        assert_eq!(verdict["safety"], "unknown", "{run}");
    }
    Ok(())
}

fn a_client_that_is_merely_late_is_not_broken() -> Outcome {
    let lab = Lab::new()?;
    // Each client answers its first call, times out on the second, and is then replaced.
    let late = HONEST.replace("do\n", "do sleep 0.6\n");
    let run = run(
        &lab,
        &late,
        &["--op-timeout", "500ms", "--time-limit", "4s"],
    );
    assert_eq!(run.code, Some(0), "{run}");
    let history = fs::read_to_string(lab.latest().join("history.jsonl")).unwrap();
    assert!(history.contains("no answer within 500ms"), "{run}");
    Ok(())
}

fn a_client_may_take_longer_to_start_than_a_call() -> Outcome {
    let lab = Lab::new()?;
    let slow = HONEST.replace("n=0", "n=0; sleep 0.8");
    let times = ["--op-timeout", "500ms", "--time-limit", "3s"];
    let run = run(&lab, &slow, &times);
    assert_eq!(run.code, Some(0), "{run}");
    Ok(())
}

fn invalid_response_aborts_the_run() -> Outcome {
    let lab = Lab::new()?;
    // Answer `oops` to an add of 30 to 39. Every seed adds at least one of these numbers.
    let later = HONEST.replace(
        "*'\"add\"'*)",
        "*'\"value\":3'[0-9]'}')\n echo oops ;;\n *'\"add\"'*)",
    );
    let run = run(
        &lab,
        &later,
        &["--time-limit", "60s", "--nemesis", "pause:one"],
    );
    assert_aborted(&lab, &run);
    assert!(
        run.stdout
            .contains("with oops: a valid response looks like"),
        "{run}"
    );
    Ok(())
}

fn a_client_that_never_answers_one_kind_of_call_is_reported() -> Outcome {
    let lab = Lab::new()?;
    let crashes = HONEST.replace("*'\"add\"'*)", "*'\"add\"'*)\n echo KeyError >&2; exit 1");
    let run = run(&lab, &crashes, &["--time-limit", "2s"]);
    assert_eq!(run.code, Some(255), "{run}");
    assert!(run.stdout.contains("`add` never got a response"), "{run}");
    assert!(run.stdout.contains("| KeyError"), "{run}");
    Ok(())
}

fn a_client_may_end_with_its_node() -> Outcome {
    let lab = Lab::new()?;
    let faults = [
        "--nemesis",
        "kill:all",
        "--fault-duration",
        "1s",
        "--fault-gap",
        "1s",
    ];
    let run = run(
        &lab,
        HONEST,
        &[&faults[..], &["--time-limit", "5s"]].concat(),
    );
    assert_eq!(run.code, Some(0), "{run}");
    let history = fs::read_to_string(lab.latest().join("history.jsonl")).unwrap();
    assert!(
        history.contains("the client ended without an answer"),
        "{run}"
    );
    Ok(())
}

fn a_client_that_never_connects_again_is_replaced_and_reported() -> Outcome {
    let lab = Lab::new()?;
    // After its node has been down once, this client fails forever.
    let dead = HONEST.replace(
        r#"kill -0 "$(cat "$1/$2")" 2>/dev/null || exit 1"#,
        r#"kill -0 "$(cat "$1/$2")" 2>/dev/null || dead=yes
    if [ "$dead" ]; then
        echo "{\"id\":$n,\"type\":\"fail\",\"error\":\"$REASON\"}"
        n=$((n + 1))
        continue
    fi"#,
    );
    for reason in ["unavailable: broken pipe", "broken pipe"] {
        let client = dead.replace("$REASON", reason);
        let _ = fs::remove_file(lab.path("set"));
        let kill = ["--schedule", "kill:all at 1s for 1s", "--time-limit", "8s"];
        let run = run(&lab, &client, &kill);
        let warnings = run.results()["warnings"].to_string();
        assert!(warnings.contains("a new client succeeded"), "{run}");
        assert_eq!(run.code, Some(0), "{run}");
        // The replaced clients work again while the load is still running.
        let history = lab.latest_history();
        let is_answer = |op: &&serde_json::Value| op["f"] == "add" && op["type"] != "invoke";
        let mut last = history.iter().rev().filter(is_answer).take(30);
        assert!(last.all(|op| op["type"] != "fail"), "{run}");
    }
    Ok(())
}

fn slow_client_gets_no_flush_error() -> Outcome {
    let lab = Lab::new()?;
    // Clients vary in speed, so some responses arrive just after the input is closed.
    let slow = HONEST.replace("n=0", "n=0; pace=$(($$ % 3 + 1))");
    let slow = slow.replace("do\n", "do sleep 0.${pace}5\n");
    let times = ["--op-timeout", "200ms", "--time-limit", "1s"];
    let run = run(&lab, &slow, &times);
    assert!(!run.stdout.contains("must flush"), "{run}");
    assert_ne!(run.code, Some(255), "{run}");
    Ok(())
}

/// A client that stores a queue as files and takes over a second to drain it.
const QUEUE: &str = r#"
n=0
mkdir -p "$1/queue"
while read -r call; do
    answer='"ok"'
    case $call in
    *'"enqueue"'*)
        value=${call##*:}
        touch "$1/queue/${value%\}}" ;;
    *'"drain"'*)
        all=
        for file in "$1"/queue/*; do
            [ -e "$file" ] && rm "$file" && all=$all,${file##*/}
        done
        sleep 1.5
        answer="\"ok\",\"value\":[${all#,}]" ;;
    *)
        answer='"ok","value":null' ;;
    esac
    echo "{\"id\":$n,\"type\":$answer}"
    n=$((n + 1))
done
"#;

fn slow_drain_does_not_lose_elements() -> Outcome {
    let lab = Lab::new()?;
    let times = ["--op-timeout", "1s", "--time-limit", "2s"];
    let run = run_workload(&lab, "queue", QUEUE, &times);
    assert_eq!(run.code, Some(0), "{run}");
    Ok(())
}

fn a_missed_rate_is_reported() -> Outcome {
    let lab = Lab::new()?;
    let slow = HONEST.replace("n=$((n + 1))", "n=$((n + 1)); sleep 0.2");
    let run = run(&lab, &slow, &["--time-limit", "3s", "--concurrency", "2"]);
    assert_eq!(run.code, Some(0), "{run}");
    let warnings = run.results()["warnings"].to_string();
    assert!(warnings.contains("instead of the requested 50"), "{run}");
    assert!(run.stdout.contains("instead of the requested 50"), "{run}");
    Ok(())
}

fn a_probe_of_a_correct_store_passes_every_workload() -> Outcome {
    let probe = Lab::new()?.faultbench(&["probe", "raft", "--nodes=1", "--op-timeout=30s"]);
    expect(&probe, 0, "monotonic");
    Ok(())
}

fn a_probe_shows_each_kind_of_call_with_its_answer() -> Outcome {
    let lab = Lab::new()?;
    let probe = lab.faultbench(&["probe", &target(&lab, "set", HONEST)]);
    assert_eq!(probe.code, Some(0), "{probe}");
    let answered = |call: &str, answer: &str| {
        let mut lines = probe.stdout.lines();
        assert!(
            lines.any(|line| line.contains(call) && line.ends_with(answer)),
            "{call}: {probe}"
        );
    };
    answered(r#"{"f":"add","value":1}"#, r#"{"type":"ok"}"#);
    answered(
        r#"{"f":"read","value":null}"#,
        r#"{"type":"ok","value":[1]}"#,
    );
    // This client acknowledges unknown calls without executing them.
    let ignorant = HONEST.replace(r#"[ "$3" = set ] || exit 1"#, "");
    let ignorant = ignorant.replace("touch", r#"case $call in *broadcast*) echo "{\"id\":$n,\"type\":\"ok\"}"; n=$((n + 1)); continue ;; esac; touch"#);
    let probe = lab.faultbench(&["probe", &target(&lab, "broadcast", &ignorant)]);
    assert_eq!(probe.code, Some(1), "{probe}");
    assert!(!probe.stdout.contains("VIOLATION"), "{probe}");
    assert!(probe.stdout.contains("the client first"), "{probe}");
    let broken = target(&lab, "set", "echo no module named x >&2; exit 1");
    let probe = lab.faultbench(&["probe", &broken, "--json"]);
    assert_eq!(probe.code, Some(255), "{probe}");
    assert_eq!(probe.json()[0]["exit_code"], 255, "{probe}");
    let problem = probe.json()[0]["problems"][0].to_string();
    assert!(problem.contains("no module named x"), "{probe}");
    Ok(())
}

/// A client that stores locks as symlinks. It prints an invalid response if it is asked to acquire
/// a second lock.
const LOCKS: &str = r#"
n=0
held=
while read -r call; do
    key=${call##*\"key\":}
    lock=$1/lock${key%%[,\}]*}
    answer='"fail","error":"not held by this"'
    case $call in
    *'"acquire"'*)
        answer='"fail","error":"held by another"'
        [ -z "$held" ] || echo "asked for $lock with $held"
        ln -s $$ "$lock" 2>/dev/null && held=$lock && answer='"ok"' ;;
    *)
        [ "$held" = "$lock" ] && rm "$lock" && held= && answer='"ok"' ;;
    esac
    echo "{\"id\":$n,\"type\":$answer}"
    n=$((n + 1))
done
"#;

fn lock_holder_never_acquires_a_second_lock() -> Outcome {
    let lab = Lab::new()?;
    // Use more clients than locks, to cause contention.
    let args = ["--time-limit", "3s", "--concurrency", "8"];
    let run = run_workload(&lab, "lock", LOCKS, &args);
    assert_eq!(run.code, Some(0), "{run}");
    let history = fs::read_to_string(lab.latest().join("history.jsonl")).unwrap();
    assert!(history.contains("held by another"), "{run}");
    Ok(())
}

/// After the first write, its clients have only the ports of its argument. Each request takes one.
const FEW_PORTS: &str = r#"
import socketserver, sys
data = {}
class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        for line in self.rfile:
            key, *value = line.split()
            if value and not data:
                with open("/proc/sys/net/ipv4/ip_local_port_range", "w") as ports:
                    ports.write(sys.argv[1])
            if value:
                data[key] = value[0]
            self.wfile.write(b"OK\n" if value else data.get(key, b"NONE") + b"\n")
socketserver.ThreadingTCPServer.request_queue_size = 128
socketserver.ThreadingTCPServer(("", 7000), Handler).serve_forever()
"#;

fn a_lack_of_local_ports_is_not_blamed_on_the_store() -> Outcome {
    let lab = crate::real::lab(&["python3"])?;
    crate::faults::needs(&lab, "network-namespaces")?;
    fs::write(lab.path("store.py"), FEW_PORTS).unwrap();
    let run_with = |ports: &str, more: &[&str]| {
        let file = lab.path("ports.toml");
        let target = format!(
            r#"
            nodes = 1
            port = 7000
            workloads = ["register"]
            clients = "beside"
            client.text.ops = {{ read = "{{key}}", write = "{{key}} {{value}}" }}
            responses.missing = {{ text = "^NONE$" }}
            [[process]]
            command = ["python3", "{{dir}}/store.py", "{ports}"]
            ready.tcp = "{{ip}}:{{port}}"
            "#
        );
        fs::write(&file, target).unwrap();
        let args = ["run", file.to_str().unwrap(), "--seed=1", "--rate=100"];
        lab.faultbench(&[&args, more].concat())
    };
    let reusing = run_with("40000 40599", &["--time-limit=8s"]);
    assert_eq!(reusing.code, Some(0), "{reusing}");
    // The server has the only port.
    let starved = run_with("7000 7000", &["--time-limit=1s", "--recovery-deadline=5s"]);
    expect(&starved, 255, "all local ports are in use");
    Ok(())
}
