//! Logs on the history's clock, from a node's output to the terminal and the page.

use std::fs;

use serde_json::Value as Json;

use crate::html::drawn;
use crate::lab::{Ended, Lab, ended, signal, wait};
use crate::trials::{Outcome, Test, tests};

pub const TESTS: &[Test] = tests![
    [slow]
    a_finding_leads_to_the_lines_that_explain_it,
    a_killed_run_keeps_the_times_of_its_lines,
];

/// Logs each request with its operation number. After a restart, it complains and answers nonsense.
const SERVER: &str = r#"
import http.server, os, socketserver, sys
ip, is_restart, values = sys.argv[1], os.path.exists("started"), {}
open("started", "w").close()
def log(text): os.write(2, text.encode() + b"\n")
log(f"listening on {ip}:80")
if is_restart:
    log(f"WARN journal of {ip} is truncated <img src=x onerror=\"document.title='run'\">\x1b[2J")
    log("INFO cache is cold")
class Handler(http.server.BaseHTTPRequestHandler):
    def log_message(self, *_): pass
    def answer(self, status, body=b""):
        log(f"request {self.headers['X-Faultbench-Op']} from {self.client_address[0]}")
        self.send_response(status)
        self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body)
    def do_GET(self):
        value = b"987654321" if is_restart else values.get(self.path)
        self.answer(200, value) if value else self.answer(404)
    def do_PUT(self):
        values[self.path] = self.rfile.read(int(self.headers["Content-Length"]))
        self.answer(200)
socketserver.TCPServer.allow_reuse_address = True
socketserver.TCPServer.handle_error = lambda *_: None
socketserver.TCPServer((ip, 80), Handler).serve_forever()
"#;

const TARGET: &str = r#"
nodes = 1
port = 80
workloads = ["register"]
client.http = "http://{ip}:80/{key}"
[[process]]
command = ["python3", "{dir}/server.py", "{ip}"]
ready.tcp = "{ip}:80"
"#;

fn rows(logs: &Ended) -> Vec<Json> {
    assert_eq!(logs.code, Some(0), "{logs}");
    let rows = logs.stdout.lines();
    rows.map(|row| row.parse().unwrap()).collect()
}

fn a_finding_leads_to_the_lines_that_explain_it() -> Outcome {
    let lab = crate::real::lab(&["python3"])?;
    fs::write(lab.path("server.py"), SERVER).unwrap();
    fs::write(lab.path("web.toml"), TARGET).unwrap();
    let kill = "--schedule=kill:n1 at 1s for 100ms";
    let run = lab.run(&["-t=web.toml", "--time-limit=2s", kill, "--pcap=load"]);
    assert_eq!(run.code, Some(1), "{run}");
    assert!(run.stdout.contains("n1  WARN journal of n1 is"), "{run}");
    assert!(!run.stdout.contains('\x1b'), "{run}");
    let results = run.results();
    let unusual = results["explanations"][0]["unusual_lines"].as_array();
    // The first start has printed the line about listening too.
    assert!(
        unusual
            .unwrap()
            .iter()
            .all(|it| it["text"] != "listening on n1:80")
    );
    let log = fs::read_to_string(lab.latest().join("nodes/n1/stderr.log")).unwrap();
    let address = results["addresses"]["n1"].as_str().unwrap();
    assert!(log.starts_with(&format!("listening on {address}:80\n")));
    assert!(results["time_zero"].as_str() >= results["started"].as_str().map(|it| &it[..23]));

    let all = rows(&lab.faultbench(&["logs", "--calls=all", "--json"]));
    assert!(all.is_sorted_by_key(|row| row["time_ns"].as_i64().unwrap()));
    let lines = all.iter().filter(|row| row["kind"] == "log");
    assert_eq!(lines.count(), log.lines().count());
    let (mut invoked, mut requests) = (Vec::new(), 0);
    for row in &all {
        if row["kind"] == "call" {
            invoked.push(format!("request {} from clients", row["op"]));
        } else if let Some(text) = row["text"].as_str().filter(|it| it.starts_with("request")) {
            assert!(invoked.iter().any(|it| it == text), "{text} has no call");
            requests += 1;
        }
    }
    assert!(requests > 0);
    let args = ["logs", "--finding=1", "--node=N1", "--grep=JOURNAL*trunc"];
    let found = lab.faultbench(&args);
    let (before, _) = found
        .stdout
        .split_once("! WARN journal")
        .expect("a rare line");
    assert!(before.contains("= begins: kill n1"), "{found}");
    assert!(!found.stdout.contains("request"), "{found}");
    for (option, problem) in [
        ("--finding=999", "there is no finding 999"),
        ("--node=n2", "there is no node \"n2\""),
    ] {
        let refused = lab.faultbench(&["logs", option]);
        assert!(refused.stderr.contains(problem), "{refused}");
        assert_eq!(refused.code, Some(254));
    }
    the_pane_follows_the_timeline(&lab)
}

fn the_pane_follows_the_timeline(lab: &Lab) -> Outcome {
    let acts = r##"
        const byId = (id) => document.getElementById(id);
        const steps = [];
        const texts = (rows) => [...document.querySelectorAll(`#log-rows ${rows} samp`)]
            .map((it) => it.textContent.slice(0, 18)).join("|");
        const set = (id, fields) =>
            Object.assign(byId(id), fields).dispatchEvent(new Event("input", { bubbles: true }));
        const press = (key) =>
            byId("lanes").dispatchEvent(new KeyboardEvent("keydown", { key, bubbles: true }));
        set("log-search", { value: "CACHE" });
        steps.push(`found: ${texts("div")}.`);
        set("log-search", { value: "" });
        set("log-rare", { checked: true });
        steps.push(`rare: ${texts(".rare")}`);
        const before = byId("range").textContent;
        [...document.querySelectorAll(".unusual tr")]
            .find((row) => row.textContent.includes("WARN")).querySelector("button").click();
        steps.push(`chosen: ${texts(".chosen")}.`, `moved: ${before !== byId("range").textContent}`);
        const first = () => document.querySelector("#log-rows div:not(.outside) button");
        press("+");
        for (let n = 0; n < 2000; n++) press("ArrowLeft");
        steps.push(`left: ${first().title}.`);
        for (let n = 0; n < 2000; n++) press("ArrowRight");
        steps.push(`right: ${first().dataset.line > 0}`);
        document.body.dataset.steps = steps.join("; ");
    "##;
    let dom = drawn(&lab.latest().join("report.html"), acts)?;
    let (_, steps) = dom.split_once("data-steps=\"").expect("all steps ran");
    for told in [
        "found: INFO cache is cold|INFO cache is cold.",
        "WARN journal of n1|INFO cache is cold",
        "chosen: WARN journal of n1.",
        "moved: true",
        "left: n1/stderr.log, line 1.",
        "right: true",
    ] {
        assert!(steps.contains(told), "no {told:?} in {steps:.600}");
    }
    assert!(!dom.contains("<title>run") && !dom.contains("<img"));
    for file in ["nodes/n1/stderr.log", "packets.pcapng"] {
        assert!(dom.contains(&format!("href=\"{file}\"")), "{file}");
    }
    Ok(())
}

fn a_killed_run_keeps_the_times_of_its_lines() -> Outcome {
    let lab = Lab::new()?;
    let target = "nodes = 1\nport = 1\nworkloads = ['set']\nclient = 'resp'\n[[process]]
command = ['sh', '-c', 'printf \"I am {ip} \\\\377\"; exec sleep 1000']\nready.tcp = '{ip}:1'";
    fs::write(lab.path("idle.toml"), target).unwrap();
    let mut run = lab.start(&["-t=idle.toml", "--recovery-deadline=1h"]);
    let stamps = lab.latest().join("nodes/n1/times/stdout.tsv");
    wait("a stamp", || stamps.metadata().is_ok_and(|it| it.len() > 0));
    signal(&run, nix::sys::signal::Signal::SIGKILL);
    ended(&mut run);
    let timed = rows(&lab.faultbench(&["logs", "--json"]));
    assert_eq!(timed[0]["text"], "I am n1 \u{fffd}");
    assert!(timed[0]["time_ns"].is_i64());

    // Earlier versions wrote no stamps.
    fs::remove_file(stamps).unwrap();
    let untimed = lab.faultbench(&["logs"]);
    assert!(untimed.stdout.trim().starts_with("?  n1"), "{untimed}");
    assert!(untimed.stderr.contains("have no time"), "{untimed}");
    Ok(())
}
