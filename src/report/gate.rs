//! The terminal output of a gate: one line per run, then the unexpected results.

use std::fmt::Write;

use super::layout::{field, fields};
use super::style::{BAD, DIM, GOOD};
use super::text::word;
use crate::series::gate::class::classes;
use crate::series::gate::summary::GateEvent;
use crate::series::gate::summary::{CaseOutcome, Summary};
use crate::series::service::Service;
use crate::text::clip::escaped;
use crate::verdict::Exit;

pub fn ended(ended: &GateEvent<'_>) -> Option<String> {
    let GateEvent::Run { run, again } = ended else {
        return None;
    };
    let record = &run.record;
    let (style, judged) = match run.surprise {
        None if run.is_known => (DIM, "known"),
        None => (GOOD, "as expected"),
        Some(_) => (BAD, "UNEXPECTED"),
    };
    let from = if *again { " (reused result)" } else { "" };
    let mut shown = format!(
        "{style}{judged}{style:#} {}, seed {}{from}: {}: {}",
        escaped(&record.case),
        record.seed,
        word(run.verdict()),
        escaped_lines(match &run.surprise {
            None => &record.sentence,
            Some(surprise) => &surprise.problem,
        })
    );
    let service = record.service.iter().map(Service::text);
    let warnings = record
        .warnings
        .iter()
        .map(|warning| format!("warning: {warning}"));
    for more in service.chain(warnings) {
        let _ = write!(shown, "\n  {DIM}{more}{DIM:#}");
    }
    Some(shown)
}

pub fn summary(summary: &Summary) -> String {
    let mut out = String::new();
    let exit = summary.exit();
    let _ = writeln!(out, "{}: {}\n", word(exit), summary.headline());
    for case in &summary.cases {
        let style = if case.surprises().next().is_none() { GOOD } else { BAD };
        let _ = writeln!(
            out,
            "  {style}{}{style:#}  {DIM}expected {}{DIM:#}  {}",
            escaped(&case.name),
            case.expected,
            Exit::tally(&case.exits())
        );
        surprises(&mut out, case);
        fields(
            &mut out,
            "note",
            case.remarks().iter().map(|it| escaped(it)),
        );
    }
    fields(&mut out, "known", summary.known.iter().map(|it| it.text()));
    out
}

/// Prints each kind of unexpected result once, with a command that reruns its lowest seed.
pub(super) fn surprises(out: &mut String, case: &CaseOutcome) {
    for class in classes(&case.runs) {
        let record = &class.first.record;
        let seed = format!("seed {}", record.seed);
        let problem = class
            .first
            .surprise
            .as_ref()
            .map_or(&record.sentence, |it| &it.problem);
        field(out, &seed, &escaped_lines(problem));
        field(out, "again", &escaped(&record.command()));
        let more = [
            ("run", record.dir.clone()),
            ("smallest", class.first.replay()),
            ("also", class.others()),
        ];
        for (name, text) in more {
            if let Some(text) = text {
                field(out, name, &escaped(&text));
            }
        }
    }
    if let Some(missing) = &case.missing {
        field(out, "missing", &missing.problem);
    }
}

fn escaped_lines(text: &str) -> String {
    Vec::from_iter(text.lines().map(escaped)).join("\n")
}

#[cfg(test)]
mod tests {
    use crate::series::gate::summary::tests::summary;

    #[test]
    fn a_name_cannot_control_the_terminal() {
        let mut gate = summary();
        gate.cases[0].name = "\u{1b}[2Jx".to_owned();
        assert!(super::summary(&gate).contains("\\u{1b}[2Jx"));
    }
}
