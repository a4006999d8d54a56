//! Compares linearizability verdicts with Porcupine, Knossos, elle-cli and Jepsen.

use std::fs;
use std::path::Path;

use faultbench_checkers::Value;
use faultbench_checkers::check::Params;
use faultbench_checkers::check::report::{Report, Validity};

use crate::folder;
use crate::trials::{Outcome, Test, tests};

pub const TESTS: &[Test] = tests![
    porcupine_etcd_logs,
    porcupine_key_values,
    knossos_data,
    knossos_unit_tests,
    elle_cli_registers_and_mutexes,
    jepsen_queues,
];

/// The rows of a table of verdicts, without the header.
fn rows(table: &Path) -> Vec<Vec<String>> {
    let text = fs::read_to_string(table).expect("a table of verdicts");
    let rows = text.lines().skip(1).filter(|line| !line.is_empty());
    rows.map(|line| line.split('\t').map(str::to_owned).collect())
        .collect()
}

fn check(path: &Path, model: &str, params: &Params) -> Report {
    let name = path.display();
    let report = crate::check(path, model, params).unwrap_or_else(|error| panic!("{error}"));
    for finding in &report.findings {
        assert!(
            !finding.summary.is_empty() && !finding.ops.is_empty(),
            "{name}"
        );
    }
    if params.witness && report.validity == Validity::Valid {
        let keys = report.figures["keys"].as_u64();
        assert_eq!(Some(report.witness.len() as u64), keys, "{name}: witnesses");
    }
    report
}

/// Asserts that all verdicts match, and lists any that do not.
fn all_agree(judged: Vec<(String, Validity, Validity)>) {
    let wrong: Vec<_> = judged
        .iter()
        .filter(|(_, ours, peer)| ours != peer)
        .collect();
    assert!(wrong.is_empty(), "(history, ours, theirs): {wrong:#?}");
    assert!(!judged.is_empty(), "an empty table");
}

fn validity(name: &str) -> Validity {
    match name {
        "linearizable" | "valid" | "true" => Validity::Valid,
        "not-linearizable" | "invalid" | "false" => Validity::Invalid,
        _ => Validity::Unknown,
    }
}

fn porcupine_etcd_logs() -> Outcome {
    let folder = folder("porcupine-jepsen")?;
    let params = Params {
        failed_cas_informs: true,
        witness: true,
        ..Params::default()
    };
    let judge = |row: &Vec<String>| {
        let report = check(&folder.join(&row[0]), "cas-register", &params);
        (row[0].clone(), report.validity, validity(&row[1]))
    };
    all_agree(
        rows(&folder.join("expected.tsv"))
            .iter()
            .map(judge)
            .collect(),
    );
    Ok(())
}

fn porcupine_key_values() -> Outcome {
    let folder = folder("porcupine-kv")?;
    let params = Params {
        witness: true,
        ..Params::default()
    };
    let judge = |row: &Vec<String>| {
        let report = check(&folder.join(&row[0]), "kv", &params);
        (row[0].clone(), report.validity, validity(&row[1]))
    };
    all_agree(
        rows(&folder.join("expected.tsv"))
            .iter()
            .map(judge)
            .collect(),
    );
    Ok(())
}

/// Parses Knossos' initial state: `0`, `nil`, `{:x 0 :y 0}` or nothing.
fn init(text: &str) -> Option<Value> {
    if text.starts_with('{') {
        let zero = |name| (Value::keyword(name), Value::Int(0));
        return Some(Value::Map(vec![zero("x"), zero("y")]));
    }
    text.parse().ok().map(Value::Int)
}

/// In Knossos a read of nil matches every value.
fn knossos(initial: &str) -> Params {
    Params {
        init: init(initial),
        nil_read_is_unknown: true,
        lenient: true,
        witness: true,
        ..Params::default()
    }
}

/// The peer's verdict, or `unknown` if the history tests nothing. Peers call such histories valid.
fn unless_untested(report: &Report, verdict: &str) -> Validity {
    if report.shows_nothing { Validity::Unknown } else { validity(verdict) }
}

/// Checks each row of `expected.tsv`. The array gives the column indices.
fn judge_knossos(folder: &Path, [file, model, initial, verdict]: [usize; 4]) {
    let is_there = |row: &&Vec<String>| {
        let path = folder.join(&row[file]);
        if !path.is_file() {
            eprintln!("skipped: {} is not there", path.display());
        }
        path.is_file()
    };
    let judge = |row: &Vec<String>| {
        let report = check(
            &folder.join(&row[file]),
            &row[model],
            &knossos(&row[initial]),
        );
        let theirs = unless_untested(&report, &row[verdict]);
        (row[file].clone(), report.validity, theirs)
    };
    let rows = rows(&folder.join("expected.tsv"));
    all_agree(rows.iter().filter(is_there).map(judge).collect());
}

fn knossos_data() -> Outcome {
    judge_knossos(&folder("knossos")?, [0, 2, 3, 4]);
    Ok(())
}

fn knossos_unit_tests() -> Outcome {
    judge_knossos(&folder("peer-tests/knossos")?, [0, 1, 2, 4]);
    Ok(())
}

fn elle_cli_registers_and_mutexes() -> Outcome {
    let folder = folder("elle-cli")?;
    let is_ours = |row: &&Vec<String>| row[1] == "knossos" && folder.join(&row[0]).is_file();
    let judge = |row: &Vec<String>| {
        let report = check(&folder.join(&row[0]), &row[2], &knossos("nil"));
        (row[0].clone(), report.validity, validity(&row[3]))
    };
    let rows = rows(&folder.join("expected.tsv"));
    all_agree(rows.iter().filter(is_ours).map(judge).collect());
    Ok(())
}

fn jepsen_queues() -> Outcome {
    let folder = folder("peer-tests/jepsen-checkers")?;
    let judge = |row: &Vec<String>| {
        let report = check(&folder.join(&row[0]), "unordered-queue", &Params::default());
        let theirs = unless_untested(&report, &row[3]);
        (row[0].clone(), report.validity, theirs)
    };
    let rows = rows(&folder.join("expected.tsv"));
    // Histories without invocations are rejected, because they do not show concurrency.
    let is_paired = |row: &&Vec<String>| row[7] != "completions-only";
    let queues = rows.iter().filter(|row| row[1] == "queue");
    all_agree(queues.filter(is_paired).map(judge).collect());
    Ok(())
}
