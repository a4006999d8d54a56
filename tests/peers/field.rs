//! Runs `faultbench check` with default options on other projects' histories. Verdicts must match
//! the authors' own, except as explained in `docs/reference/other-checkers.md`.

use std::path::Path;
use std::process::Command;

use crate::folder;
use crate::trials::{Outcome, Test, tests};

pub const TESTS: &[Test] = tests![verdicts_match_without_options,];

/// The exit code and JSON output of `faultbench check`.
fn check(history: &Path) -> (Option<i32>, serde_json::Value) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_faultbench"));
    let output = command.args(["check", "--json"]).arg(history).output();
    let output = output.expect("faultbench runs");
    let document = serde_json::from_slice(&output.stdout).unwrap_or_default();
    (output.status.code(), document)
}

/// Whether our verdict may differ from the authors' verdict. A difference is allowed if no
/// operation, no update or no final read succeeded, if the verdict depends on the initial value, or
/// if the authors distinguished `"1"` from `1` or ignored reads that found no key.
fn may_differ(history: &Path, code: Option<i32>, document: &serde_json::Value) -> bool {
    let notes = document["notes"].as_array().into_iter().flatten();
    let mut notes = notes.filter_map(|note| note.as_str());
    let doubt = document["report"]["unknown"].as_str().unwrap_or_default();
    code == Some(4) && !has_success(history)
        || code == Some(2) && doubt.contains("--init 0")
        || code == Some(2) && doubt.contains("no update succeeded")
        || code == Some(2) && doubt.contains("only be late") && all_final_reads_failed(history)
        || notes.any(|note| {
            note.contains("--numbers-in-text") || code == Some(1) && note.contains("=absent")
        })
}

/// Searches the text, so that a mistake in faultbench's readers cannot hide a success.
fn has_success(history: &Path) -> bool {
    let text = std::fs::read_to_string(history).expect("a history in text form");
    text.contains(":type :ok") || text.contains("\"ok\"")
}

fn all_final_reads_failed(history: &Path) -> bool {
    let text = std::fs::read_to_string(history).expect("a history in text form");
    let finals = || text.lines().filter(|line| line.contains(":final? true"));
    finals().next().is_some() && !finals().any(|line| line.contains(":type :ok"))
}

fn verdicts_match_without_options() -> Outcome {
    let folder = folder("wild")?;
    let table = std::fs::read_to_string(folder.join("expected.tsv")).expect("a table of verdicts");
    let mut wrong = Vec::new();
    for row in table.lines().skip(1) {
        let mut cells = row.split('\t');
        let (name, authors) = (cells.next().unwrap_or_default(), cells.nth(1));
        let history = folder.join(name);
        let (code, document) = check(&history);
        let agrees = match (authors, code) {
            (_, None | Some(5..)) => false,
            (Some("True"), code) => code == Some(0) || may_differ(&history, code, &document),
            (Some("False"), code) => code == Some(1) || may_differ(&history, code, &document),
            _ => true,
        };
        if !agrees {
            wrong.push(format!("{name}: {authors:?}, but exit {code:?}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    Ok(())
}
