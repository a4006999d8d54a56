//! Every command must still read the files that released versions wrote.
//!
//! `fixtures/released` has one directory per version, written by that version's binary.

use std::collections::BTreeSet;
use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde_json::Value;

use crate::lab::{Ended, Lab};
use crate::trials::{Outcome, Test, tests};

pub const TESTS: &[Test] = tests![
    plans_of_released_versions_are_run,
    runs_of_released_versions_are_shrunk,
    gates_of_released_versions_are_resumed,
    runs_of_released_versions_are_read,
    stores_of_released_versions_are_served,
];

/// Runs `test` on a copy of each version's files.
fn with_each(lab: &Lab, test: impl Fn(&Lab, &Path)) {
    let released = Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures/released");
    let mut versions = 0;
    for entry in fs::read_dir(released).unwrap() {
        let from = entry.unwrap().path();
        if from.is_dir() {
            let to = lab.path(from.file_name().unwrap().to_str().unwrap());
            copy(&from, &to);
            test(lab, &to);
            versions += 1;
        }
    }
    assert!(versions >= 2);
}

fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let (from, to) = (entry.path(), to.join(entry.file_name()));
        if from.is_dir() {
            copy(&from, &to)
        } else {
            fs::write(&to, fs::read(&from).unwrap()).unwrap()
        }
    }
}

/// The saved run: a bank with non-atomic transfers.
fn kept(version: &Path) -> PathBuf {
    let mut runs = fs::read_dir(version.join("store/raft-bank")).unwrap();
    runs.next().unwrap().unwrap().path()
}

fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

fn assert_code(ended: &Ended, code: i32) {
    assert_eq!(ended.code, Some(code), "{ended}");
}

/// Collects field paths recursively, except inside objects whose fields vary between runs.
fn fields(value: &Value, place: &str, found: &mut BTreeSet<String>) {
    const OPEN_ENDED: [&str; 4] = ["details", "figures", "observed", "reason"];
    match value {
        Value::Object(fields_here) => {
            for (name, value) in fields_here {
                let place = format!("{place}.{name}");
                if !OPEN_ENDED.contains(&name.as_str()) {
                    fields(value, &place, found);
                }
                found.insert(place);
            }
        }
        Value::Array(items) => items.iter().for_each(|item| fields(item, place, found)),
        _ => {}
    }
}

fn plans_of_released_versions_are_run() -> Outcome {
    let lab = Lab::new()?;
    with_each(&lab, |lab, version| {
        let plan = format!("--plan={}", text(&version.join("with-faults.json")));
        let ran = lab.run(&[&plan, "--seed=3", "--quiet"]);
        // On a busy machine, the run may complete too few calls for a verdict.
        assert!(matches!(ran.code, Some(0 | 4)), "{ran}");
        assert_eq!(ran.results()["faults"][1]["family"], "partition", "{ran}");

        let replayed = lab.faultbench(&["replay", text(&kept(version)), "--quiet"]);
        assert_code(&replayed, 1);
        let results = replayed.results();
        assert_eq!(results["report"]["findings"][0]["anomaly"], "wrong-total");

        let (mut then, mut now) = (BTreeSet::new(), BTreeSet::new());
        let before = fs::read(kept(version).join("results.json")).unwrap();
        fields(&serde_json::from_slice(&before).unwrap(), "", &mut then);
        fields(&results, "", &mut now);
        let gone: Vec<&String> = then.difference(&now).collect();
        assert!(gone.is_empty(), "missing result fields: {gone:?}");
    });
    Ok(())
}

fn runs_of_released_versions_are_shrunk() -> Outcome {
    let lab = Lab::new()?;
    with_each(&lab, |lab, version| {
        let shrunk = lab.faultbench(&["shrink", text(&kept(version)), "--within=4s", "--json"]);
        // On a busy machine, time may run out before the reproduction rate is known.
        assert!(matches!(shrunk.code, Some(0 | 2)), "{shrunk}");
    });
    Ok(())
}

fn gates_of_released_versions_are_resumed() -> Outcome {
    let lab = Lab::new()?;
    with_each(&lab, |lab, version| {
        let (gate, store) = (version.join("gate.toml"), version.join("store"));
        let args = ["gate", text(&gate), "--resume", "--store", text(&store)];
        let resumed = lab.faultbench(&args);
        assert_code(&resumed, 0);
        let again = resumed.stderr.matches("reused result").count();
        assert_eq!(again, 3, "{resumed}");
    });
    Ok(())
}

fn runs_of_released_versions_are_read() -> Outcome {
    let lab = Lab::anywhere();
    with_each(&lab, |lab, version| {
        let (store, run) = (version.join("store"), kept(version));
        let checked = lab.faultbench(&["check", text(&run), "--json"]);
        assert_code(&checked, 1);
        assert_eq!(
            checked.json()["report"]["findings"][0]["anomaly"],
            "wrong-total"
        );

        let into = version.join("histories");
        let args = ["fixture", "add", text(&run), "--into", text(&into)];
        assert_code(&lab.faultbench(&args), 0);
        let args = ["convert", text(&run), "--to", "edn"];
        assert!(lab.faultbench(&args).stdout.starts_with("{:"));

        let page = version.join("index.html");
        let args = ["index", "--store", text(&store), "--html", text(&page)];
        assert_code(&lab.faultbench(&args), 0);
        let page = fs::read_to_string(page).unwrap();
        assert!(page.contains("broke its promise of a bank"), "{page}");

        let gate = version.join("plan.toml");
        let plan = version.join("with-faults.json");
        fs::write(&gate, format!("[[case]]\nplan = '{}'\n", text(&plan))).unwrap();
        assert_code(&lab.faultbench(&["gate", text(&gate), "--list"]), 0);
    });
    Ok(())
}

/// URLs that existing links and scripts depend on.
const ROUTES: [&str; 6] = [
    "/",
    "/raft-bank/",
    "/raft-bank/RUN/",
    "/raft-bank/RUN/plan.json",
    "/raft-bank/RUN/report.html",
    "/raft-bank/RUN.tar.gz",
];

fn stores_of_released_versions_are_served() -> Outcome {
    let lab = Lab::anywhere();
    with_each(&lab, |_, version| {
        let run = kept(version);
        fs::write(run.join("report.html"), "<!doctype html>").unwrap();
        let run = run.file_name().unwrap().to_str().unwrap();
        let mut server = Command::new(env!("CARGO_BIN_EXE_faultbench"))
            .args(["serve", "--listen=127.0.0.1:0", "--store"])
            .arg(version.join("store"))
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut told = String::new();
        let mut output = BufReader::new(server.stdout.take().unwrap());
        output.read_line(&mut told).unwrap();
        let address = told.trim_start_matches("http://");
        let (address, _) = address.split_once('/').unwrap();
        for route in ROUTES {
            let answer = get(address, &route.replace("RUN", run));
            assert!(answer.starts_with("HTTP/1.1 200"), "{route}: {answer}");
        }
        let list = get(address, "/");
        assert!(list.contains("broke its promise of a bank"), "{list}");
        server.kill().unwrap();
        server.wait().unwrap();
    });
    Ok(())
}

fn get(address: &str, path: &str) -> String {
    let mut server = TcpStream::connect(address).unwrap();
    let host = "Host: localhost\r\nConnection: close";
    write!(server, "GET {path} HTTP/1.1\r\n{host}\r\n\r\n").unwrap();
    let mut answer = Vec::new();
    server.read_to_end(&mut answer).unwrap();
    String::from_utf8_lossy(&answer).into_owned()
}
