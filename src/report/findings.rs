//! What real databases were seen to do: on the terminal, and as a page in Markdown.

use std::fmt::Write;

use super::gate;
use crate::gate::file::Case;
use crate::gate::findings::measured::{Measured, Measurements};
use crate::gate::markdown::cell;
use crate::gate::summary::Summary;
use crate::shell::command;
use crate::targets::version::number;

/// What the page says before its table.
const HEAD: &str = "\
# Findings

Real databases under faults, as `faultbench findings` measured them: it carries out every command
below with seeds 1, 2, … and writes this page. Runs have 30 seconds of load where the command does
not say else.
A run is *valid* if every part of its verdict is good, *not covered* if a kind of fault was never
observed, *not live* if the cluster did not serve when it had to.
*Shows at* is the median of when the first finding shows, since the start of the run. *Lost* is the
median share of acknowledged elements that were lost, and the most that any run lost.
";

const COLUMNS: [&str; 11] = [
    "system",
    "version",
    "workload",
    "nemesis",
    "violations",
    "valid",
    "anomalies",
    "shows at",
    "lost",
    "why",
    "command",
];

/// The page: a line for each case and version that was measured.
pub fn page(measurements: &Measurements, cases: &[Case]) -> String {
    let rule = "|---".repeat(COLUMNS.len());
    let mut out = format!("{HEAD}\n| {} |\n{rule}|\n", COLUMNS.join(" | "));
    for measured in &measurements.0 {
        if let Some(case) = cases.iter().find(|case| case.name == measured.case) {
            let cells = line(measured, case).map(|text| cell(&text));
            let _ = writeln!(out, "| {} |", cells.join(" | "));
        }
    }
    out
}

fn line(measured: &Measured, case: &Case) -> [String; COLUMNS.len()] {
    let told = |option: &str| case.option(option).unwrap_or("–").to_owned();
    let seconds = |seconds: f64| format!("{seconds:.0} s");
    let binary = measured.binary.iter();
    let binary = binary.map(|binary| format!("--binary={binary}"));
    let args: Vec<String> = case.args.iter().cloned().chain(binary).collect();
    [
        told("target"),
        version(measured),
        told("workload"),
        nemesis(case),
        format!("{} of {}", measured.violations, measured.runs()),
        valid(measured),
        match measured.anomalies.is_empty() {
            true => "none".to_owned(),
            false => measured.anomalies.join(", "),
        },
        measured.shows_at_s.map_or("–".to_owned(), seconds),
        match (measured.lost_percent, measured.lost_max) {
            (Some(percent), Some(most)) => format!("{percent:.1} %, at most {most}"),
            _ => "–".to_owned(),
        },
        why(measured, case),
        format!("`{}`", command(&args)),
    ]
}

fn version(measured: &Measured) -> String {
    let version = measured.version.as_deref();
    version.map_or("unknown", number).to_owned()
}

/// The faults that were asked for, or those of a schedule.
fn nemesis(case: &Case) -> String {
    let families = |schedule: &str| {
        let faults = schedule
            .split(';')
            .filter_map(|fault| fault.split_whitespace().next());
        faults.collect::<Vec<_>>().join(", ")
    };
    let scheduled = case.option("schedule").map(families);
    let asked = case.option("nemesis").map(str::to_owned);
    asked.or(scheduled).unwrap_or_else(|| "none".to_owned())
}

fn valid(measured: &Measured) -> String {
    let others = measured.others.iter();
    let others = others.map(|(ended, runs)| format!(", {runs} {ended}"));
    format!("{}{}", measured.valid, others.collect::<String>())
}

/// Why a case shows what it shows, or what became of the promise.
fn why(measured: &Measured, case: &Case) -> String {
    match (case.expectation.anomalies.is_empty(), measured.violations) {
        (false, _) => case.about.clone(),
        (true, 0) => format!("Kept: {}.", case.about),
        (true, _) => format!("**Broken**: {}.", case.about),
    }
}

/// How the runs ended, and which version of a database changed an answer.
pub fn summary(summary: &Summary) -> String {
    let measured: Vec<Measured> = summary.cases.iter().filter_map(Measured::of).collect();
    let mut out = gate::summary(summary);
    for pair in measured.windows(2) {
        let [older, newer] = pair else { continue };
        let is_same_case = older.case == newer.case;
        if is_same_case && (older.violations == 0) != (newer.violations == 0) {
            let answer = |one: &Measured| format!("{} with {}", one.answer(), version(one));
            let _ = writeln!(
                out,
                "  {}: {}, {}",
                older.case,
                answer(older),
                answer(newer)
            );
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::gate::findings::{self, Versions};
    use crate::gate::record::tests::record;
    use crate::gate::record::{Elements, Record};
    use crate::gate::records::Records;
    use crate::gate::seeds::Seeds;
    use crate::gate::summary::CaseOutcome;
    use crate::verdict::Exit;

    /// Runs of one case that ended so, by a program of this version.
    fn ran(case: &Case, version: &str, exits: &[Exit]) -> CaseOutcome {
        let mut records = Records::default();
        for (exit, seed) in exits.iter().zip(1..) {
            let anomalies: &[&str] = match exit {
                Exit::Safety => &["lost"],
                _ => &[],
            };
            records.add(Record {
                case: case.name.clone(),
                seed,
                args: case.args.clone(),
                version: Some(format!("etcd Version: {version}")),
                elements: Some(Elements {
                    acknowledged: 200,
                    lost: seed,
                }),
                ..record(*exit, anomalies)
            });
        }
        let seeds = Seeds::These((1..=exits.len() as u64).collect());
        let case = Case {
            seeds,
            ..case.clone()
        };
        CaseOutcome::of(&case, &records)
    }

    #[test]
    fn a_version_that_changes_an_answer_is_told_and_has_a_line_of_its_own() {
        let mut cases = findings::all();
        cases.retain(|case| case.name == "etcd set partition,kill,pause");
        let versions: Versions = "etcd=./old,./new".parse().unwrap();
        let with = versions.of(&cases);
        let exits = [Exit::Safety, Exit::Safety, Exit::Valid];
        let gate = Summary {
            cases: vec![
                ran(&with[0], "3.4.1", &[Exit::Valid, Exit::Liveness]),
                ran(&with[1], "3.5.1", &exits),
            ],
            planned: 5,
        };
        let told = "etcd set partition,kill,pause: kept with 3.4.1, broken: lost with 3.5.1";
        assert!(summary(&gate).contains(told), "{}", summary(&gate));

        let mut measurements = Measurements::default();
        let measured = gate.cases.iter().filter_map(Measured::of);
        measurements.renew(measured.collect(), &cases);
        let page = page(&measurements, &cases);
        let lines: Vec<&str> = page.lines().rev().take(2).collect();
        let new = "| etcd | 3.5.1 | set | partition,kill,pause | 2 of 3 | 1 | lost | – | \
                   1.0 %, at most 3 | **Broken**: no acknowledged element is lost. | \
                   `faultbench run --target=etcd --workload=set --nemesis=partition,kill,pause \
                   --binary=etcd=./new` |";
        assert_eq!(lines[0], new);
        assert!(
            lines[1].contains("| 0 of 2 | 1, 1 not live | none |"),
            "{}",
            lines[1]
        );
    }
}
