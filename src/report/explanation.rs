//! Formats a finding for the terminal: an explanation, followed by a table of the operations.

use std::fmt::Write;

use faultbench_checkers::check::times::{digits_for, with_digits};

use super::layout::Text;
use super::style::{BAD, DIM};
use crate::verdict::explanation::Explanation;
use crate::verdict::explanation::operations::Operation;

/// Marks an operation with a wrong answer.
pub const WRONG: &str = "✗";
const HEADINGS: [&str; 7] = [
    "",
    "time",
    "process",
    "node",
    "operation",
    "response",
    "note",
];

pub fn write(out: &mut String, explanation: &Explanation) {
    let _ = writeln!(
        out,
        "{BAD}{}{BAD:#}: {}\n",
        explanation.title, explanation.text
    );
    if explanation.requests.is_none() {
        write_table(out, &explanation.operations);
    }
}

/// The requests of a grammar take the place of the table.
pub(crate) fn write_with_requests(out: &mut Text, explanation: &Explanation) {
    write(out, explanation);
    if let Some(requests) = &explanation.requests {
        super::requests::write(out, requests);
    }
}

pub fn write_table(out: &mut String, operations: &[Operation]) {
    let rows = table(operations);
    let width = |column: usize| rows.iter().map(|row| row[column].chars().count()).max();
    for (n, row) in rows.iter().enumerate() {
        let mut line = String::from("  ");
        for (column, cell) in row.iter().enumerate() {
            let _ = write!(line, "{cell:0$}  ", width(column).unwrap_or(0));
        }
        let style = match n {
            0 => DIM,
            _ if row[0].starts_with(WRONG) => BAD,
            _ => anstyle::Style::new(),
        };
        let _ = writeln!(out, "{style}{}{style:#}", line.trim_end());
    }
    if !rows.is_empty() {
        out.push('\n');
    }
}

/// Builds a table with a header row and one row per step. Empty columns are omitted.
pub fn table(operations: &[Operation]) -> Vec<Vec<String>> {
    if operations.is_empty() {
        return Vec::new();
    }
    let mut rows = vec![HEADINGS.map(str::to_owned).to_vec()];
    let times = operations.iter().flat_map(|it| [it.begin_ns, it.end_ns]);
    let digits = digits_for(times.flatten());
    for op in operations {
        let mark = if op.wrong { WRONG } else { " " };
        let label = format!("{mark} {}", op.label.as_deref().unwrap_or_default());
        let node = op.node.clone().unwrap_or_default();
        let mut head = [
            label.trim_end().to_owned(),
            time(op, digits),
            op.process.clone(),
            node,
        ];
        for (call, answer) in op.steps.iter().cloned() {
            let note = op.notes.iter().find(|note| note.0 == call);
            let note = note.map(|note| note.1.clone()).unwrap_or_default();
            rows.push(
                std::mem::take(&mut head)
                    .into_iter()
                    .chain([call, answer, note])
                    .collect(),
            );
        }
    }
    for column in (0..HEADINGS.len()).rev() {
        if rows[1..].iter().all(|row| row[column].is_empty()) {
            rows.iter_mut().for_each(|row| drop(row.remove(column)));
        }
    }
    rows
}

fn time(op: &Operation, digits: usize) -> String {
    let seconds = |ns| with_digits(ns, digits);
    match (op.begin_ns, op.end_ns, op.indices) {
        (Some(begin), Some(end), _) if begin < end => {
            format!("{}–{} s", seconds(begin), seconds(end))
        }
        (Some(begin), ..) => format!("{} s", seconds(begin)),
        (None, _, [first, last]) if first < last => format!("op {first}–{last}"),
        (None, _, [only, _]) => format!("op {only}"),
    }
}
