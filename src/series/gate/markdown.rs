//! Renders a gate as Markdown, for a CI job summary.

use std::fmt::Write;

use super::class::classes;
use super::summary::{CaseOutcome, RunOutcome, Summary};
use crate::text::clip::escaped;
use crate::verdict::Exit;

pub fn document(summary: &Summary) -> String {
    let mut out = format!("## {}\n\n", summary.headline());
    out.push_str("| | case | expected | runs | time |\n|---|---|---|---|---|\n");
    for case in &summary.cases {
        let mark = match case.surprises().next() {
            None if case.shortfall().is_some() => "⏳",
            None => "✅",
            Some(_) => "❌",
        };
        let _ = writeln!(
            out,
            "| {mark} | {} | {} | {} | {:.0} s |",
            text(&case.name),
            text(&case.expected),
            Exit::tally(&case.exits()),
            case.seconds()
        );
    }
    for case in &summary.cases {
        surprises(&mut out, case);
    }
    section(
        &mut out,
        "Known findings",
        summary.known.iter().map(|it| it.text()),
    );
    let remarks = summary.cases.iter().flat_map(|case| {
        case.remarks()
            .into_iter()
            .map(|it| format!("{}: {it}", case.name))
    });
    section(&mut out, "Notes", remarks);
    out
}

/// Adds a list of texts under a heading, unless it is empty.
pub fn section(out: &mut String, heading: &str, items: impl IntoIterator<Item = String>) {
    let items = Vec::from_iter(items.into_iter().map(|it| text(&it)));
    if !items.is_empty() {
        let _ = writeln!(out, "\n### {heading}\n\n- {}", items.join("\n- "));
    }
}

fn surprises(out: &mut String, case: &CaseOutcome) {
    if case.surprises().next().is_none() {
        return;
    }
    let _ = writeln!(out, "\n### {}\n", text(&case.name));
    for class in classes(&case.runs) {
        let RunOutcome {
            record, surprise, ..
        } = class.first;
        let problem = surprise.as_ref().map(|surprise| &*surprise.problem);
        let _ = writeln!(
            out,
            "- seed {}: {}",
            record.seed,
            text(problem.unwrap_or_default())
        );
        let _ = writeln!(out, "  - {}", code(&record.command()));
        if let Some(dir) = &record.dir {
            let _ = writeln!(out, "  - kept in {}", code(dir));
        }
        if let Some(replay) = class.first.replay() {
            let _ = writeln!(out, "  - the smallest plan: {}", code(&replay));
        }
        if let Some(others) = class.others() {
            let _ = writeln!(out, "  - also {}", text(&others));
        }
    }
    if let Some(missing) = &case.missing {
        let _ = writeln!(out, "- {}", text(&missing.problem));
        let valid = |run: &&RunOutcome| run.record.exit() == Exit::Valid;
        for run in case.runs.iter().filter(valid) {
            let _ = writeln!(
                out,
                "  - did not reproduce with: {}",
                code(&run.record.command())
            );
        }
    }
}

/// Fits Markdown into a table cell.
pub fn cell(markdown: &str) -> String {
    markdown
        .replace('|', "\\|")
        .replace('<', "&lt;")
        .replace(['\n', '\r'], " ")
}

/// Escapes a user's text, in a table cell or elsewhere.
pub fn text(text: &str) -> String {
    let mut out = String::new();
    for c in escaped(&text.replace(['\n', '\r'], " ")).chars() {
        out.extend("\\`*_[]~&#$".contains(c).then_some('\\'));
        out.push(c);
    }
    cell(&out)
}

/// A code span whose fence is longer than any run of backticks in the text.
pub fn code(text: &str) -> String {
    let longest = text.split(|c| c != '`').map(str::len).max().unwrap_or(0);
    let (fence, gap) = ("`".repeat(longest + 1), if longest > 0 { " " } else { "" });
    format!("{fence}{gap}{}{gap}{fence}", escaped(text))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::series::gate::summary::tests::summary;

    #[test]
    fn text_stays_text() {
        assert_eq!(text("![a](b) `c`\u{1b}"), r"!\[a\](b) \`c\`\\u{1b}");
        assert_eq!(code("a `b`\n"), r"`` a `b`\u{a} ``");
    }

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
