//! The terminal output of `faultbench compare`.

pub mod page;

use std::fmt::Write;

use faultbench_checkers::statistics::FunctionStatistics;

use super::layout::{counted, field};
use super::style::{BAD, DIM, DOUBT, GOOD};
use crate::series::compare::{Row, Situation};

/// Width of one function's availability and latency columns.
const FUNCTION_WIDTH: usize = 34;

/// Formats the results of all stores, in command-line order.
pub fn table(rows: &[Row]) -> String {
    let mut out = String::new();
    let calls = rows.iter().flat_map(|row| &row.calls);
    let all = calls.flat_map(|calls| &calls.functions);
    let mut functions: Vec<&str> = all.map(|function| function.f.as_str()).collect();
    functions.sort_unstable();
    functions.dedup();
    for row in rows {
        let (style, kept) = match row.kept.as_slice() {
            [] if !row.is_covered => (DOUBT, "unknown: too little coverage".to_owned()),
            [] if !row.undecided.is_empty() => (DOUBT, "no model confirmed".to_owned()),
            [] => (BAD, "kept none of the checked models".to_owned()),
            kept => (GOOD, format!("kept {}", kept.join(", "))),
        };
        let _ = writeln!(
            out,
            "{}  {DIM}{}{DIM:#}  {style}{kept}{style:#} in this run",
            row.target,
            counted(row.nodes, "node")
        );
        if !row.undecided.is_empty() {
            let advice = format!(
                "{}; `check RUN --consistency MODEL` says why",
                row.undecided.join(", ")
            );
            field(&mut out, "undecided", &advice);
        }
        if let Some(stale) = &row.stale {
            field(&mut out, "staleness", &stale.text());
        }
        let heads = functions.iter().map(|f| {
            format!(
                "{:<FUNCTION_WIDTH$}",
                format!("{f}: served (nines), p50, p99")
            )
        });
        field(&mut out, "", heads.collect::<String>().trim_end());
        for calls in row.calls.iter().filter(|calls| !calls.functions.is_empty()) {
            let cells = functions.iter().map(|f| {
                let found = calls.functions.iter().find(|function| function.f == *f);
                format!("{:<FUNCTION_WIDTH$}", found.map_or_else(String::new, cell))
            });
            let cells = cells.collect::<String>();
            field(&mut out, name(calls.situation), cells.trim_end());
        }
        for problem in &row.problems {
            field(&mut out, "problem", problem);
        }
        field(&mut out, "run", &row.dir);
        out.push('\n');
    }
    out
}

fn name(situation: Situation) -> &'static str {
    match situation {
        Situation::Calm => "no fault",
        Situation::Majority => "under faults",
        Situation::Minority => "in minority",
    }
}

/// Shown for a function that the store does not support.
const DECLINED: &str = "always declined";

fn is_declined(function: &FunctionStatistics) -> bool {
    function.ok == 0 && function.availability.served == function.availability.invoked
}

/// Formats availability, nines, p50 and p99, as in `99.8 % (2.7) 1.2 ms 8.0 ms`.
fn cell(function: &FunctionStatistics) -> String {
    let available = &function.availability;
    if is_declined(function) {
        return DECLINED.to_owned();
    }
    let percent = 100.0 * available.share();
    let bound = if available.is_lower_bound { ">" } else { "" };
    let nines = available.nines.unwrap_or_default();
    let ms = |ns: u64| ns as f64 / 1e6;
    let latency = function
        .latency
        .map(|latency| format!("  {:.1} ms  {:.1} ms", ms(latency.p50), ms(latency.p99)));
    format!(
        "{percent:.1} % ({bound}{nines:.1}){}",
        latency.unwrap_or_default()
    )
}
