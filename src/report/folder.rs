//! The terminal output for checking a directory of histories.

use std::fmt::Write;

use faultbench_checkers::history::sorting::sort_few;

use super::style::DIM;
use super::text::word;
use crate::verdict::Exit;
use crate::verdict::analysis::{Analysis, AnalysisError};
use crate::verdict::sentence;

pub struct Row {
    pub source: String,
    pub exit: Exit,
    /// Empty if the history could not be checked.
    model: &'static str,
    ok_ops: u64,
    sentence: String,
}

impl Row {
    pub fn new(source: String, judged: Result<Analysis, AnalysisError>) -> Row {
        match judged {
            Ok(analysis) => Row {
                exit: analysis.verdict().exit(),
                model: analysis.model.name,
                ok_ops: analysis.ok_ops,
                sentence: format!(
                    "{source}: {}",
                    sentence::of_history(&analysis.report)
                        + &sentence::first_finding(&analysis.report, &[])
                ),
                source,
            },
            Err(error) => Row {
                source,
                exit: Exit::Usage,
                model: "",
                ok_ops: 0,
                sentence: error.to_string(),
            },
        }
    }
}

pub fn line(row: &Row) -> String {
    format!("{}: {}", word(row.exit), row.sentence)
}

/// Lists the results, worst first, and counts each verdict.
pub fn table(rows: &[Row]) -> String {
    let mut sorted: Vec<&Row> = rows.iter().collect();
    sort_few(&mut sorted, |row| (row.exit.rank(), &row.source));
    let widest = sorted
        .iter()
        .map(|row| row.model.len())
        .max()
        .unwrap_or(0)
        .max("model".len());
    let mut out = String::new();
    let _ = writeln!(
        out,
        "\n{DIM}{:<11} {:<widest$} {:>9} history{DIM:#}",
        "verdict", "model", "succeeded"
    );
    for row in sorted {
        let verdict = row.exit.word();
        let (model, ok, source) = (row.model, row.ok_ops, &row.source);
        let _ = writeln!(out, "{verdict:<11} {model:<widest$} {ok:>9} {source}");
    }
    let exits: Vec<Exit> = rows.iter().map(|row| row.exit).collect();
    let _ = writeln!(out, "\n{}", Exit::tally(&exits));
    out
}
