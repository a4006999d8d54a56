//! Tests of the report page, the run index and the server, some in a real browser.

use std::io::{BufRead, BufReader, Read, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::time::{Duration, Instant};

use faultbench::report::html::PAGE_BYTES_MAX;
use tempfile::TempDir;

use crate::lab::PATIENCE;
use crate::trials::{Outcome, Skipped, Test, tests};

pub const TESTS: &[Test] = tests![
    pages_are_self_contained,
    the_operations_of_a_finding_are_listed_and_drawn,
    a_finding_is_drawn_with_its_fault,
    every_wrong_read_of_a_bank_is_marked,
    the_summary_says_latest_only_if_that_names_the_run,
    one_page_is_for_one_history,
    a_store_is_served_and_nothing_else,
    [slow]
    a_browser_draws_the_page_and_runs_nothing_of_the_history,
    a_reader_finds_errors_faults_and_calls,
    a_link_of_the_list_leads_to_the_page_of_its_run,
];

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

fn check(args: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_faultbench"))
        .arg("check")
        .args(args)
        .current_dir(root())
        .output()
        .expect("faultbench runs")
}

/// Runs `check --html` and returns the page's path and contents.
fn page_of(history: &str, dir: &TempDir) -> (PathBuf, String) {
    let path = dir.path().join("page.html");
    let output = check(&[history, "--html", path.to_str().expect("a UTF-8 path")]);
    let code = output.status.code();
    assert!(matches!(code, Some(0..=4)), "{code:?}: {output:?}");
    let page = std::fs::read_to_string(&path).expect("a page was written");
    (path, page)
}

fn pages_are_self_contained() -> Outcome {
    let dir = TempDir::new().expect("a directory");
    for history in [
        "bank-torn-transfer.edn",
        "cas-lost.edn",
        "register-linearizable.edn",
        "register-stale-read.jsonl",
        "set-lost.edn",
    ] {
        let history = format!("fixtures/histories/{history}");
        let (_, page) = page_of(&history, &dir);
        assert!(page.starts_with("<!DOCTYPE html>"));
        assert!(page.len() < PAGE_BYTES_MAX);
        for foreign in [
            "http:", "https:", "//cdn", "src=", "@import", "url(", "fetch(",
        ] {
            assert!(
                !page.contains(foreign),
                "{history}: `{foreign}` in the page"
            );
        }
        assert!(page.contains("default-src 'none'"));
        let (head, rest) = page
            .split_once("<section id=\"picture\"")
            .expect("a picture");
        assert!(head.contains(&format!("{history}: ")), "a headline");
        assert_eq!(
            head.contains("VIOLATION"),
            head.contains("class=\"findings\"")
        );
        assert!(rest.contains("<h2>Statistics</h2>"));
    }
    Ok(())
}

fn the_operations_of_a_finding_are_listed_and_drawn() -> Outcome {
    let dir = TempDir::new().expect("a directory");
    let (_, page) = page_of("fixtures/histories/register-stale-read.jsonl", &dir);
    assert!(page.contains("Indices in the history: 1 3 5<"));
    assert!(page.contains("though 2 had replaced that value"));
    let mut rows = page.split_inclusive("</tr>");
    let wrong = rows.find(|row| row.starts_with("<tr class=\"wrong\""));
    assert!(wrong.unwrap().ends_with("<td>1</td></tr>"), "{wrong:?}");
    assert!(page.contains("<code>nonlinearizable</code>: A single copy"));
    assert!(page.contains(r#""ops":[0,1,2],"about":2,"#));
    Ok(())
}

fn between<'a>(text: &'a str, begin: &str, end: &str) -> &'a str {
    let (_, rest) = text.split_once(begin).expect(begin);
    rest.split_once(end).expect(end).0
}

fn a_finding_is_drawn_with_its_fault() -> Outcome {
    let dir = TempDir::new().expect("a directory");
    let history = dir.path().join("paused.jsonl");
    std::fs::write(&history, paused()).expect("a file");
    let (_, page) = page_of(history.to_str().expect("a UTF-8 path"), &dir);
    let figure = between(&page, "<figure", "</figure>");
    for label in ["pause n1, 1.00–1.90 s", "write 4 to key", "on n1"] {
        assert!(figure.contains(label), "no {label:?} in {figure}");
    }
    assert!(between(figure, "<g class=\"wrong\">", "</g>").contains("→ 4"));
    assert!(!between(&page, "<header>", "</header>").contains('`'));
    Ok(())
}

/// The history has no times. One read has the right total, but a negative balance.
fn every_wrong_read_of_a_bank_is_marked() -> Outcome {
    let dir = TempDir::new().expect("a directory");
    let mut text = String::new();
    let reads = [(5, 5), (4, 5), (4, 7), (-1, 11), (3, 5), (4, 6)];
    let reads = reads.map(|(a, b)| ("read", format!("{{0 {a} 1 {b}}}")));
    let transfer = ("transfer", "{:from 0 :to 1 :amount 1}".to_owned());
    for (f, value) in reads.into_iter().chain([transfer]) {
        let asked = if f == "read" { "nil" } else { &value };
        text += &format!("{{:process 0 :type :invoke :f :{f} :value {asked}}}\n");
        text += &format!("{{:process 0 :type :ok :f :{f} :value {value}}}\n");
    }
    let history = dir.path().join("bank.edn");
    std::fs::write(&history, text).expect("a file");
    let (_, page) = page_of(history.to_str().expect("a UTF-8 path"), &dir);
    let marks = |class| {
        between(&page, &format!("class=\"{class}\" d="), ">")
            .matches('M')
            .count()
    };
    assert_eq!((marks("dots"), marks("crosses")), (2, 4));
    assert!(page.contains("expected 10") && page.contains("4 of 6 reads"));
    assert!(page.contains(r#""alike":[2,4]"#));
    assert!(between(&page, "<figure", "</figure>").contains(">op 3<"));
    Ok(())
}

fn the_summary_says_latest_only_if_that_names_the_run() -> Outcome {
    let dir = TempDir::new().expect("a directory");
    for (results, name) in [("store", "latest "), ("other", "other/raft-bank/")] {
        let output = Command::new(env!("CARGO_BIN_EXE_faultbench"))
            .args("sim --bug split-transfer --nodes 1 --time-limit 2s --seed 1".split(' '))
            .args(["--results-dir", results])
            .env_remove("FAULTBENCH_STORE")
            .current_dir(&dir)
            .output();
        let told = String::from_utf8(output.expect("faultbench runs").stdout).expect("text");
        assert!(
            told.contains(&format!("faultbench shrink {name}")),
            "{told}"
        );
        let page = dir.path().join(between(&told, "\n  page ", "\n").trim());
        let page = std::fs::read_to_string(page).expect("a page");
        assert!(page.contains(&format!("faultbench shrink {results}/raft-bank/")));
        assert!(page.contains("Red crosses"));
    }
    Ok(())
}

fn one_page_is_for_one_history() -> Outcome {
    let dir = TempDir::new().expect("a directory");
    let path = dir.path().join("page.html");
    let path = path.to_str().expect("a UTF-8 path");
    let history = "fixtures/histories/cas-lost.edn";
    let output = check(&[history, history, "--html", path]);
    assert_eq!(output.status.code(), Some(254));
    let nowhere = dir.path().join("no/such/page.html");
    let output = check(&[history, "--html", nowhere.to_str().expect("a UTF-8 path")]);
    assert_eq!(
        output.status.code(),
        Some(1),
        "the violation outranks the page"
    );
    let told = String::from_utf8_lossy(&output.stderr);
    assert!(told.contains("cannot write the page"), "{told}");
    Ok(())
}

/// The DOM after the page's script and `acts` have run. Skips the test if there is no browser.
pub fn drawn(page: &Path, acts: &str) -> Result<String, Skipped> {
    let profile = TempDir::new().expect("a directory");
    let dom = profile.path().join("dom.html");
    // Use the same directory so that relative links still work.
    let acted = page.with_extension("acted.html");
    let script = format!("<script type=\"module\" nonce=\"faultbench\">{acts}</script></body>");
    let text = std::fs::read_to_string(page).expect("a page");
    std::fs::write(&acted, text.replace("</body>", &script)).expect("a file");
    let mut browser = Command::new("chromium")
        .args([
            "--headless",
            "--no-sandbox",
            "--disable-gpu",
            "--disable-quic",
        ])
        .args([
            "--no-first-run",
            "--disable-background-networking",
            "--disable-sync",
        ])
        .args([
            "--disable-component-update",
            "--virtual-time-budget=2000",
            "--dump-dom",
        ])
        .arg(format!("--user-data-dir={}", profile.path().display()))
        .arg(format!("file://{}", acted.display()))
        .stdout(std::fs::File::create(&dom).expect("a file"))
        .stderr(std::process::Stdio::null())
        .spawn()
        .map_err(|error| Skipped(format!("cannot start chromium: {error}")))?;
    let start = Instant::now();
    while browser.try_wait().expect("a child").is_none() {
        if start.elapsed() > PATIENCE {
            browser.kill().expect("it was running");
            browser.wait().expect("a child");
            panic!("the browser did not draw the page in {PATIENCE:?}");
        }
        std::thread::sleep(Duration::from_millis(50));
    }
    Ok(std::fs::read_to_string(dom).expect("a document"))
}

/// The history's keys and values contain markup. When the page loads, it selects the failing call,
/// so the test also covers the card that shows a call's details.
fn a_browser_draws_the_page_and_runs_nothing_of_the_history() -> Outcome {
    let dir = TempDir::new().expect("a directory");
    let evil =
        r#"</script><img src=x onerror=\"document.title='run'\"><script>document.title='run'"#;
    let lines = [
        format!(r#"{{"type":"invoke","process":0,"f":"write","value":"{evil}","key":"{evil}"}}"#),
        format!(r#"{{"type":"ok","process":0,"f":"write","value":"{evil}","key":"{evil}"}}"#),
        format!(r#"{{"type":"invoke","process":1,"f":"read","value":null,"key":"{evil}"}}"#),
        format!(r#"{{"type":"ok","process":1,"f":"read","value":"{evil}2","key":"{evil}"}}"#),
    ];
    let history = dir.path().join("hostile.jsonl");
    std::fs::write(&history, lines.join("\n") + "\n").expect("a file");
    let (path, page) = page_of(history.to_str().expect("a UTF-8 path"), &dir);
    assert!(!page.contains("<img"));
    let dom = drawn(&path, "")?;
    assert!(
        dom.contains("<output id=\"which\">1 of 1</output>"),
        "the script ran"
    );
    assert!(
        dom.contains("finding 1: cannot be explained"),
        "the card is filled"
    );
    assert!(!dom.contains("<title>run"), "a value was executed");
    assert!(!dom.contains("<img"), "a value became markup");
    Ok(())
}

/// A history of two registers with a node pause, ending in a stale read.
fn paused() -> String {
    let mut lines = Vec::new();
    let mut at = |ms: u64, line: &str| {
        let ns = ms * 1_000_000;
        lines.push(format!(
            "{{\"index\":{},\"time\":{ns},{line}}}",
            lines.len()
        ));
    };
    let call = |kind: &str, f: &str, key: &str, value: &str| {
        format!(
            r#""type":"{kind}","process":0,"f":"{f}","key":"{key}","value":{value},"node":"n1""#
        )
    };
    let pause = |event: &str| {
        let value = format!(r#"{{"fault":1,"event":"{event}","what":"pause n1"}}"#);
        format!(r#""type":"info","process":"nemesis","f":"pause","value":{value}"#)
    };
    for n in 0..200 {
        if n == 100 {
            at(n * 10, &pause("begin"));
        }
        let key = ["x", "y"][n as usize % 2];
        at(n * 10 + 1, &call("invoke", "write", key, &n.to_string()));
        at(
            n * 10 + if n == 100 { 900 } else { 2 },
            &call("ok", "write", key, &n.to_string()),
        );
        if n == 100 {
            at(1901, &pause("end"));
            break;
        }
    }
    at(1910, &call("invoke", "read", "x", "null"));
    at(1911, &call("ok", "read", "x", "4"));
    lines.join("\n") + "\n"
}

/// Simulates mouse and keyboard input, and records each step's result in the DOM.
fn a_reader_finds_errors_faults_and_calls() -> Outcome {
    let dir = TempDir::new().expect("a directory");
    let history = dir.path().join("paused.jsonl");
    std::fs::write(&history, paused()).expect("a file");
    let (path, _) = page_of(history.to_str().expect("a UTF-8 path"), &dir);
    let acts = r#"
        const byId = (id) => document.getElementById(id);
        const steps = [];
        const look = (name) => steps.push(`${name}: ${byId("card").textContent}`);
        const press = (key) =>
            byId("lanes").dispatchEvent(new KeyboardEvent("keydown", { key, bubbles: true }));
        byId("first").click();
        look("error");
        press("f");
        look("fault");
        press("Escape");
        press("Home");
        byId("f").value = [...byId("f").options].find((f) => f.text === "read").value;
        byId("f").dispatchEvent(new Event("change"));
        press("n");
        look("filtered");
        press("Escape");
        byId("all").click();
        setTimeout(() => {
            const whole = byId("range").textContent;
            byId("in").click();
            setTimeout(() => {
                steps.push(`zoomed: ${whole !== byId("range").textContent}`);
                const box = byId("lanes").getBoundingClientRect();
                const at = { clientX: box.left + box.width * 0.7, clientY: box.top + 80 };
                const move = { ...at, pointerId: 1, pointerType: "mouse" };
                byId("lanes").dispatchEvent(new PointerEvent("pointermove", move));
                look("pointed");
                document.body.dataset.steps = steps.join("; ");
            }, 500);
        }, 500);
    "#;
    let dom = drawn(&path, acts)?;
    let (_, steps) = dom
        .split_once("data-steps=\"")
        .expect("all steps were made");
    for told in [
        "error: &quot;x&quot;: read 4",
        "finding 1: cannot be explained",
        "fault: fault 1: pause n1",
        "longest outage899 ms",
        "filtered: &quot;x&quot;: read 4",
        "zoomed: true",
        "operations per second",
    ] {
        assert!(steps.contains(told), "no {told:?} in {steps:.2000}");
    }
    Ok(())
}

/// A store directory with one aborted run and one campaign, each with a report page.
fn store_of_one(dir: &TempDir) -> PathBuf {
    let store = dir.path().join("store");
    let run = store.join("raft-register/20260101T000000Z-7");
    std::fs::create_dir_all(&run).expect("a directory");
    let plan = Command::new(env!("CARGO_BIN_EXE_faultbench"))
        .args(["plan", "--workload", "register", "--seed", "7"])
        .args(["--time-limit", "100ms"])
        .output()
        .expect("faultbench runs");
    std::fs::write(run.join("plan.json"), plan.stdout).expect("a file");
    let (page, _) = page_of("fixtures/histories/register-stale-read.jsonl", dir);
    std::fs::rename(page, run.join("report.html")).expect("the page moves");
    let campaign = store.join("gate/campaign-retry");
    std::fs::create_dir_all(&campaign).expect("a directory");
    let report = root().join("fixtures/released/76957e23/store/gate/campaign-retry/report.json");
    std::fs::copy(report, campaign.join("report.json")).expect("a copy");
    for page in ["report.html", "other.html"] {
        std::fs::write(campaign.join(page), "<p>").expect("a file");
    }
    store
}

fn a_link_of_the_list_leads_to_the_page_of_its_run() -> Outcome {
    let dir = TempDir::new().expect("a directory");
    let store = store_of_one(&dir);
    let list = dir.path().join("runs.html");
    let index = Command::new(env!("CARGO_BIN_EXE_faultbench"))
        .arg("index")
        .arg("--store")
        .arg(&store)
        .arg("--html")
        .arg(&list)
        .status();
    assert!(index.expect("faultbench runs").success());
    let text = std::fs::read_to_string(&list).expect("a page");
    assert!(text.contains("aborted"), "{text}");
    assert!(text.contains("href=\"store/gate/campaign-retry/report.html\""));
    let acts = r##"
        const find = document.getElementById("find");
        find.value = "raft seed-that-is-not-there";
        find.dispatchEvent(new Event("input"));
        const left = document.querySelectorAll("#list tbody tr:not([hidden])").length;
        if (left === 0) document.querySelector("#list th a").click();
    "##;
    let dom = drawn(&list, acts)?;
    assert!(dom.contains("Jump to first finding"), "{dom:.3000}");
    Ok(())
}

/// Sends a GET request with the given `Host` header and returns the response.
fn answer(server: &str, host: &str, path: &str) -> Vec<u8> {
    let mut stream = std::net::TcpStream::connect(server).expect("it listens");
    let asked = format!("GET {path} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n");
    stream.write_all(asked.as_bytes()).expect("it reads");
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer).expect("it answers");
    answer
}

fn a_store_is_served_and_nothing_else() -> Outcome {
    let dir = TempDir::new().expect("a directory");
    let store = store_of_one(&dir);
    let mut serve = Command::new(env!("CARGO_BIN_EXE_faultbench"))
        .args(["serve", "--listen", "127.0.0.1:0", "--store"])
        .arg(&store)
        .stdout(std::process::Stdio::piped())
        .spawn()
        .expect("faultbench runs");
    let mut told = String::new();
    BufReader::new(serve.stdout.as_mut().expect("a pipe"))
        .read_line(&mut told)
        .expect("a line");
    let server = told.split('/').nth(2).expect("an address").to_owned();
    let run = "/raft-register/20260101T000000Z-7";
    let text =
        |host: &str, path: &str| String::from_utf8_lossy(&answer(&server, host, path)).into_owned();
    let answers = [
        (text(&server, "/"), "1 campaign and 1 run"),
        (
            text(&server, "/"),
            "href=\"gate/campaign-retry/report.html\"",
        ),
        (
            text(&server, "/gate/campaign-retry/report.html"),
            "text/html",
        ),
        (text(&server, "/gate/campaign-retry/other.html"), "sandbox"),
        (text(&server, &format!("{run}/report.html")), "<canvas"),
        (text(&server, &format!("{run}/plan.json")), "sandbox"),
        (text(&server, "/../../etc/passwd"), "404"),
        (text("evil.example", "/"), "403"),
    ];
    let archive = answer(&server, &server, &format!("{run}.tar.gz"));
    serve.kill().expect("it was running");
    serve.wait().expect("a child");
    for (answer, expected) in answers {
        assert!(
            answer.contains(expected),
            "no {expected:?} in {answer:.500}"
        );
    }
    assert!(
        archive.windows(2).any(|magic| magic == [0x1f, 0x8b]),
        "no gzip"
    );
    Ok(())
}
