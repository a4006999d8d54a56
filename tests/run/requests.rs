//! Faults on one request, between real processes.

use std::fs;

use crate::assertions::expect;
use crate::lab::{Ended, Lab, until_covered};
use crate::real::lab;
use crate::trials::{Outcome, Test, tests};

pub const TESTS: &[Test] = tests![
    impossible_request_faults_are_refused,
    an_own_fault_may_have_a_later_built_in_name,
    only_a_request_that_was_applied_is_duplicated,
    [slow]
    one_grpc_call_to_etcd_fails,
    too_many_connections_are_named,
    a_relayed_link_looks_the_same_and_tls_is_named,
    an_abandoned_handshake_gives_the_callee_no_connection,
    a_late_request_repeats_in_virtual_time,
    [nightly]
    a_lost_answer_shrinks_to_one_call,
];

const TARGET: &str = concat!(
    "--target=",
    env!("CARGO_MANIFEST_DIR"),
    "/fixtures/requests/retry.toml"
);

/// Each of the `faults` is a mode and a side.
fn run(lab: &Lab, faults: &[&str], more: &[&str]) -> Ended {
    let entries = faults.iter().enumerate().map(|(n, fault)| {
        let fault = fault.replace(' ', " on writer>ledger when ");
        format!("request:{fault} POST:* #{} for 100ms", 3 * n + 1)
    });
    let schedule = format!("--schedule={}", Vec::from_iter(entries).join(";"));
    until_covered(|stretch| {
        let limit = format!("--time-limit={}s", 2 * stretch);
        lab.run(
            &[
                &[
                    TARGET,
                    "--seed=1",
                    "--rate=100",
                    "--op-timeout=20s",
                    &limit,
                    &schedule,
                ],
                more,
            ]
            .concat(),
        )
    })
}

fn impossible_request_faults_are_refused() -> Outcome {
    for (schedule, problem) in [
        ("request:cut on n1>n2 when GET:*", "write `when after`"),
        (
            "request:error on n1>n2 when message",
            "needs an HTTP request",
        ),
        ("request:error=200 on n1>n2", "from 400 to 599"),
        (
            "request:reset on n1>n2 when sync:*",
            "must wait for a request",
        ),
        ("request:reset on leader", "by name"),
        ("kill when message:http", "not a port"),
    ] {
        expect(
            &Lab::anywhere().faultbench(&["plan", "-w", "set", "--schedule", schedule]),
            254,
            problem,
        );
    }
    Ok(())
}

fn an_own_fault_may_have_a_later_built_in_name() -> Outcome {
    ["request", "crash-states"]
        .into_iter()
        .try_for_each(own_fault_runs_and_replays)
}

fn own_fault_runs_and_replays(name: &str) -> Outcome {
    let lab = Lab::new()?;
    let target = format!(
        "role.app.command = ['sleep', '1000']\n\
         fault.{name} = {{ begin = ['touch', 'hit'], evidence = ['ls'] }}"
    );
    fs::write(lab.path("t.toml"), target).unwrap();
    let ran = lab.run(&[
        "--target=t.toml",
        &format!("--schedule={name} for 100ms"),
        "--time-limit=500ms",
    ]);
    for ran in [
        ran,
        lab.faultbench(&["replay", lab.latest().to_str().unwrap()]),
    ] {
        assert_eq!(
            ran.results()["faults"][0]["evidence"]["state"],
            "installed",
            "{ran}"
        );
    }
    Ok(())
}

fn only_a_request_that_was_applied_is_duplicated() -> Outcome {
    let lab = lab(&["python3"])?;
    let harmless = [
        "error before",
        "reset before",
        "drop before",
        "late before",
        "late after",
    ];
    expect(&run(&lab, &harmless, &[]), 0, "5 observed faults");
    let harmful = [
        "error after",
        "reset after",
        "drop after",
        "cut after",
        "orphan before",
    ];
    let ran = run(&lab, &harmful, &[]);
    expect(&ran, 1, "more than once");
    let results = ran.results();
    let duplicated = results["report"]["findings"][0]["details"]["elements"]
        .as_array()
        .unwrap();
    for fault in results["faults"]
        .as_array()
        .unwrap()
        .iter()
        .filter(|it| !it["begin_ns"].is_null())
    {
        let is_named = |it| {
            fault["what"]
                .as_str()
                .unwrap()
                .contains(&format!("POST /entries/{it} "))
        };
        assert!(duplicated.iter().any(is_named), "{fault}: {ran}");
    }
    assert!(!results.to_string().contains("hunter2"));
    Ok(())
}

/// Go's gRPC is at both ends. The value is larger than the first window of a connection.
const ETCD_CALLS: &str = r#"eval "$FAULTBENCH_ADDRESSES"
ctl() { etcdctl --endpoints "$n1:$FAULTBENCH_PORT" --dial-timeout 60s --command-timeout 60s "$@"; }
for fault in error:before error:after reset:before cut:after orphan:before; do
    faultbench fault start "request:${fault%:*} on clients>n1 when ${fault#*:} request:KV/Put"
    seq 50000 | ctl put "$fault" 2>&1 | sed -n 's/^Error.*code = \([A-Za-z]*\).*/\1/p' >> seen
    ctl get --keys-only "$fault" >> seen
    faultbench fault end
done
test "$(ctl get --print-value-only orphan:before)" = "$(seq 50000)""#;

fn one_grpc_call_to_etcd_fails() -> Outcome {
    let lab = lab(&["etcd", "etcdctl"])?;
    let run = [
        "run",
        "etcd",
        "--nodes=1",
        "--seed=1",
        "--without=disk,clock",
    ];
    let ran = lab.faultbench(&[&run[..], &["--", "sh", "-ec", ETCD_CALLS]].concat());
    expect(&ran, 0, "5 observed faults");
    let seen = fs::read_to_string(lab.path("seen")).unwrap();
    assert_eq!(
        Vec::from_iter(seen.split_whitespace()).join(" "),
        "Unavailable Unavailable error:after Internal Internal cut:after Unavailable"
    );
    Ok(())
}

const ENDS: &str = r#"import errno, os, socket, ssl, sys, time
if len(sys.argv) == 1:
    listener = socket.create_server(("", 443))
    while True:
        caller, address = listener.accept()
        with caller, caller.makefile("rb") as stream:
            if sent := stream.read(): caller.sendall(repr(address).encode() + sent)
assert socket.socket().connect_ex((sys.argv[1], 444)) == errno.ECONNREFUSED
hello = ssl.MemoryBIO()
try: ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).wrap_bio(ssl.MemoryBIO(), hello, False, "a").do_handshake()
except ssl.SSLWantReadError: pass
sent = hello.read() + os.urandom(1 << 20)
callee = socket.create_connection((sys.argv[1], 443))
callee.sendall(sent)
callee.shutdown(socket.SHUT_WR)
assert callee.makefile("rb").read() == repr(callee.getsockname()).encode() + sent
print("intact", flush=True)
time.sleep(1000)"#;

fn a_relayed_link_looks_the_same_and_tls_is_named() -> Outcome {
    let lab = lab(&["python3"])?;
    let target = "recovery-deadline = '2m'\nrole.b = { port = 443, command = ['python3', '{dir}/e.py'] }\n\
        role.a = { after = 'b', command = ['python3', '{dir}/e.py', '{b}'], ready.log = 'intact' }";
    fs::write(lab.path("t.toml"), target).unwrap();
    fs::write(lab.path("e.py"), ENDS).unwrap();
    let args = [
        "--target=t.toml",
        "--seed=1",
        "--time-limit=300ms",
        "--schedule=request:error on a/b",
    ];
    let ran = lab.run(&[&args[..], &["--network=corrupt=1%,duplicate=1%"]].concat());
    expect(&ran, 4, "the link carries TLS");
    Ok(())
}

/// The server speaks first, and tells each caller how many connections it has accepted.
const HANDSHAKES: &str = r#"import itertools, os, socket, subprocess, sys
if sys.argv[1] == "listen":
    listener = socket.create_server(("", 8000))
    print("ready", flush=True)
    for count in itertools.count(1):
        with listener.accept()[0] as caller: caller.sendall(b"%d" % count)
server = (os.environ["FAULTBENCH_ADDRESSES"].removeprefix("n1="), 8000)
def accepted():
    with socket.create_connection(server) as callee: return int(callee.recv(9))
for fault in ["loss=100%:n1>clients", "delay=500ms:n1>clients"]:
    before = accepted()
    subprocess.run(["faultbench", "fault", "start", fault], check=True)
    with socket.socket() as abandoned:
        abandoned.settimeout(0.1)
        completed = abandoned.connect_ex(server) == 0
    if fault.startswith("delay"):
        accepted()
        completed += 1
    subprocess.run(["faultbench", "fault", "end"], check=True)
    assert accepted() == before + completed + 1, fault"#;

fn an_abandoned_handshake_gives_the_callee_no_connection() -> Outcome {
    let lab = lab(&["python3"])?;
    let target = "nodes = 1\nport = 8000\n[[process]]\n\
        command = ['python3', '{dir}/h.py', 'listen']\nready.log = 'ready'";
    fs::write(lab.path("t.toml"), target).unwrap();
    fs::write(lab.path("h.py"), HANDSHAKES).unwrap();
    let run = "run t.toml --seed=1 --without=disk,clock -- python3 h.py call";
    let ran = lab.faultbench(&Vec::from_iter(run.split(' ')));
    expect(&ran, 0, "2 observed faults");
    Ok(())
}

fn a_late_request_repeats_in_virtual_time() -> Outcome {
    let lab = crate::virtual_time::with_kernel(&["python3"])?;
    expect(
        &run(&lab, &["orphan before"], &["--virtual", "--twice"]),
        1,
        "more than once",
    );
    Ok(())
}

fn a_lost_answer_shrinks_to_one_call() -> Outcome {
    let lab = lab(&["python3"])?;
    expect(
        &run(&lab, &["error after", "late after"], &["--shrink"]),
        1,
        "more than once",
    );
    let plan = faultbench::plan::Plan::load(&lab.latest().join("smallest.json")).unwrap();
    assert_eq!([plan.ops.len(), plan.faults.len()], [1, 1]);
    Ok(())
}

/// Holds more connections than the relay takes, and only then says that it is ready.
const CROWD: &str = "
import resource, socket, sys, time
resource.setrlimit(resource.RLIMIT_NOFILE, (2048, 2048))
if sys.argv[1] == 'listen':
    server = socket.create_server(('', 8000), backlog=2048)
    print('ready', flush=True)
    held = [server.accept() for _ in range(2000)]
held = [socket.create_connection((sys.argv[1], 8000)) for _ in range(1030)]
print('ready', flush=True)
time.sleep(1000)
";

fn too_many_connections_are_named() -> Outcome {
    let lab = lab(&["python3"])?;
    let target = "[role.db]\ncommand = ['python3', '{dir}/crowd.py', 'listen']\nready.log = 'ready'\n\
                  [role.app]\ncommand = ['python3', '{dir}/crowd.py', '{db}']\nready.log = 'ready'\n\
                  after = 'db'";
    fs::write(lab.path("crowd.py"), CROWD).unwrap();
    fs::write(lab.path("t.toml"), target).unwrap();
    let schedule = "--schedule=request:reset on app>db when message for 100ms";
    let ran = lab.run(&["--target=t.toml", schedule, "--time-limit=500ms"]);
    expect(&ran, 4, "over 1024 connections");
    Ok(())
}
