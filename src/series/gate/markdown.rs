//! Renders a gate as Markdown, for a CI job summary.

use std::fmt::Write;

use super::class::classes;
use super::summary::{CaseOutcome, RunOutcome, Summary};
use crate::verdict::Exit;

pub fn document(summary: &Summary) -> String {
    let mut out = format!("## {}\n\n", summary.headline());
    out.push_str("| | case | expected | runs | time |\n|---|---|---|---|---|\n");
    for case in &summary.cases {
        let mark = match case.surprises().next() {
            None => "✅",
            Some(_) => "❌",
        };
        let _ = writeln!(
            out,
            "| {mark} | {} | {} | {} | {:.0} s |",
            cell(&case.name),
            cell(&case.expected),
            Exit::tally(&case.exits()),
            case.seconds()
        );
    }
    for case in &summary.cases {
        surprises(&mut out, case);
    }
    out
}

fn surprises(out: &mut String, case: &CaseOutcome) {
    if case.surprises().next().is_none() {
        return;
    }
    let _ = writeln!(out, "\n### {}\n", cell(&case.name));
    for class in classes(&case.runs) {
        let RunOutcome { record, surprise } = class.first;
        let problem = surprise.as_ref().map(|surprise| &*surprise.problem);
        let _ = writeln!(
            out,
            "- seed {}: {}",
            record.seed,
            cell(problem.unwrap_or_default())
        );
        let _ = writeln!(out, "  - `{}`", record.command());
        if let Some(dir) = &record.dir {
            let _ = writeln!(out, "  - kept in `{dir}`");
        }
        if let Some(replay) = class.first.replay() {
            let _ = writeln!(out, "  - the smallest plan: `{replay}`");
        }
        if let Some(others) = class.others() {
            let _ = writeln!(out, "  - also {}", cell(&others));
        }
    }
    if let Some(missing) = &case.missing {
        let _ = writeln!(out, "- {}", cell(&missing.problem));
        let valid = |run: &&RunOutcome| run.record.exit() == Exit::Valid;
        for run in case.runs.iter().filter(valid) {
            let _ = writeln!(
                out,
                "  - did not reproduce with: `{}`",
                run.record.command()
            );
        }
    }
}

/// Escapes text for a Markdown table cell.
pub fn cell(text: &str) -> String {
    text.replace('|', "\\|")
        .replace('<', "&lt;")
        .replace(['\n', '\r'], " ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::series::gate::summary::tests::summary;

    #[test]
    fn unexpected_results_include_their_commands() {
        let text = document(&summary());
        let expected = "\
## gate: 3 runs, 2 unexpected results

| | case | expected | runs | time |
|---|---|---|---|---|
| ❌ | raft &lt;set> | valid | 2 runs: 1 valid, 1 VIOLATION | 3 s |
| ❌ | raft bank | wrong-total | 1 run: 1 valid | 2 s |

### raft &lt;set>

- seed 2: 2 of 9 elements were lost
  - `faultbench run --workload=bank '--nemesis=partition:n1>n2' --seed 2`
  - kept in `store/raft-bank/run`

### raft bank

- expected wrong-total in at least 1 of 1 runs, but found it in 0
  - did not reproduce with: `faultbench run --workload=bank '--nemesis=partition:n1>n2' --seed 1`
";
        assert_eq!(text, expected);
    }
}
