//! Tests the SQL clients on PostgreSQL, and the example in `docs/reference/target-files.md`.

use std::fs;

use crate::lab::{Ended, Lab};
use crate::real::lab;
use crate::trials::{Outcome, Test, skip, tests};

pub const TESTS: &[Test] = tests![
    [slow]
    documented_postgres_target_works,
    postgres_has_phantoms_unless_it_is_serializable,
];

/// Debian installs this program with the PostgreSQL server, but not with the client alone.
const INSTALLED: &[&str] = &["pg_createcluster"];

/// The limit on the example's length. A longer example would put off new users.
const LINES_MAX: usize = 12;

/// The indented code blocks in the page's section on SQL databases.
fn shown() -> Vec<String> {
    let page = include_str!("../../docs/reference/target-files.md");
    let (_, part) = page.split_once("## An SQL database\n").unwrap();
    let (part, _) = part.split_once("\n## ").unwrap();
    let mut shown = vec![String::new()];
    for line in part.lines() {
        let last = shown.last_mut().expect("it begins with one");
        match line.strip_prefix("    ") {
            Some(code) => *last += &format!("{code}\n"),
            // A blank line does not end a code block.
            None if line.is_empty() => *last += "\n",
            None => shown.push(String::new()),
        }
    }
    shown.retain(|text| !text.trim().is_empty());
    shown
}

/// Runs transactions against the target in `file` while killing its nodes.
fn run(lab: &Lab, file: &str) -> Ended {
    let path = lab.path("mydb.toml");
    fs::write(&path, file.trim()).unwrap();
    lab.run(&[
        "--target",
        path.to_str().unwrap(),
        "--workload",
        "list-append",
        "--nemesis",
        "kill",
        "--time-limit",
        "10s",
        "--rate=400",
        "--seed",
        "1",
    ])
}

fn documented_postgres_target_works() -> Outcome {
    if !cfg!(feature = "databases") {
        return skip("its client needs --features databases");
    }
    let lab = lab(INSTALLED)?;
    let shown = shown();
    let [file, client] = &shown[..] else {
        panic!("the page should show a file and another client: {shown:?}")
    };
    assert!(file.trim().lines().count() <= LINES_MAX, "{file}");
    let read_committed = run(&lab, file);
    assert_eq!(read_committed.code, Some(1), "{read_committed}");
    let own = file.lines().find(|line| line.starts_with("client = "));
    let serializable = run(&lab, &file.replace(own.unwrap(), client.trim()));
    assert_eq!(serializable.code, Some(0), "{serializable}");
    Ok(())
}

fn postgres_has_phantoms_unless_it_is_serializable() -> Outcome {
    if !cfg!(feature = "databases") {
        return skip("its client needs --features databases");
    }
    let lab = lab(INSTALLED)?;
    let run = |isolation: &str| {
        // At this rate, clients are never idle, so their transactions overlap.
        let load = [
            "--target=postgres",
            "--workload=rw-range",
            "--rate=3000",
            "--time-limit=2s",
        ];
        lab.run(&[&load[..], &["--seed=1", "--with", isolation]].concat())
    };
    let read_committed = run("isolation=read-committed");
    assert_eq!(read_committed.code, Some(1), "{read_committed}");
    let results = read_committed.results();
    let mut findings = results["report"]["findings"].as_array().unwrap().iter();
    assert!(
        findings.any(|finding| finding["details"]["title"] == "Phantom"),
        "{read_committed}"
    );
    let serializable = run("isolation=serializable");
    assert_eq!(serializable.code, Some(0), "{serializable}");
    Ok(())
}
