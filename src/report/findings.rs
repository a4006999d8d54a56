//! Renders the results of `faultbench findings` for the terminal and as a Markdown page.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

use super::gate;
use crate::series::gate::file::Case;
use crate::series::gate::findings::measured::{Measured, Measurements};
use crate::series::gate::markdown::cell;
use crate::series::gate::summary::Summary;
use crate::targets::version::number;
use crate::text::shell::command;

const INTRO: &str = "\
# Findings in real databases

`faultbench findings --page FILE` runs each command below with seeds 1, 2, … and generates this
page. Runs without a violation were valid unless noted, which proves nothing about other runs. A
percentage is the median share of acknowledged elements that were lost. The JSON file next to this
page also has the largest loss and the median time until the first finding. OpenSearch was measured
with `--network-mode loopback`. Several runs shared two cores.
";

/// A case, measured with one version of its database.
type Test<'a> = (&'a Measured, &'a Case);

/// Renders a summary, and one table per system with a row for each measured case and version.
pub fn page(measurements: &Measurements, cases: &[Case]) -> String {
    let mut systems: BTreeMap<&str, Vec<Test<'_>>> = BTreeMap::new();
    for measured in &measurements.0 {
        if let Some(case) = cases.iter().find(|case| case.name == measured.case) {
            let system = case.spec.target();
            systems.entry(system).or_default().push((measured, case));
        }
    }
    let violated = |tests: &[Test<'_>]| tests.iter().filter(|test| test.0.violations > 0).count();
    let all: Vec<Test<'_>> = systems.values().flatten().copied().collect();
    let mut out = format!(
        "{INTRO}\n## Summary\n\nA test is one command with one version of a system. {} of {} tests showed a violation.\n\n\
         | system | tests | with a violation | runs | anomalies |\n|---|---|---|---|---|\n",
        violated(&all),
        all.len()
    );
    for (system, tests) in &systems {
        let runs: usize = tests.iter().map(|test| test.0.runs()).sum();
        let anomalies = BTreeSet::from_iter(tests.iter().flat_map(|test| &test.0.anomalies));
        let (count, violated, anomalies) = (tests.len(), violated(tests), code(anomalies));
        let _ = writeln!(
            out,
            "| [{system}](#{system}) | {count} | {violated} | {runs} | {anomalies} |"
        );
    }
    for (system, tests) in &systems {
        let head = "| command | version | violations | explanation |\n|---|---|---|---|";
        let _ = writeln!(out, "\n## {system}\n\n{head}");
        for (measured, case) in tests {
            let cells = row(measured, case).map(|text| cell(&text));
            let _ = writeln!(out, "| {} |", cells.join(" | "));
        }
    }
    out
}

fn code<'a>(names: impl IntoIterator<Item = &'a String>) -> String {
    Vec::from_iter(names.into_iter().map(|name| format!("`{name}`"))).join(", ")
}

fn row(measured: &Measured, case: &Case) -> [String; 4] {
    let mut args = case.args.clone();
    args.extend(measured.binary.iter().map(|it| format!("--binary={it}")));
    let mut result = format!("{} of {}", measured.violations, measured.runs());
    if !measured.anomalies.is_empty() {
        result += &format!(": {}", code(&measured.anomalies));
    }
    match (measured.lost_percent, measured.lost_max) {
        (Some(percent @ 0.05..), _) => result += &format!("; {percent:.1}% lost"),
        // The median rounds to zero.
        (_, Some(most @ 1..)) => result += &format!("; up to {most} lost in a run"),
        _ => {}
    }
    for (verdict, runs) in &measured.others {
        result += &format!("; {runs} {verdict}");
    }
    let explanation = match (case.expectation.anomalies.is_empty(), measured.violations) {
        (false, 0) if case.expectation.is_fixed(measured.version.as_deref()) => {
            "This version has the fix.".to_owned()
        }
        (false, _) => case.about.clone(),
        (true, 0) => format!("Tested: {}.", case.about),
        (true, _) => format!("**Broken**: {}.", case.about),
    };
    let command = format!("`{}`", command(&args));
    [command, version(measured), result, explanation]
}

fn version(measured: &Measured) -> String {
    let version = measured.version.as_deref();
    version.map_or("unknown", number).to_owned()
}

/// The gate's summary, plus a line for each case whose result differs between database versions.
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
    use crate::series::gate::findings::{self, Versions};
    use crate::series::gate::records::Records;
    use crate::series::gate::seeds::Seeds;
    use crate::series::gate::summary::CaseOutcome;
    use crate::series::record::tests::record;
    use crate::series::record::{Elements, Record};
    use crate::verdict::Exit;

    /// The outcome of a case with one run per entry of `exits`.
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
    fn versions_with_different_results_are_reported_separately() {
        let mut cases = findings::all();
        cases.retain(|case| case.name == "etcd set partition,kill,pause");
        let versions: Versions = "etcd=./old,./new".parse().unwrap();
        let with = versions.of(&cases);
        let exits = [Exit::Safety, Exit::Safety, Exit::Valid];
        let gate = Summary {
            known: Vec::new(),
            cases: vec![
                ran(&with[0], "3.4.1", &[Exit::Valid, Exit::Liveness]),
                ran(&with[1], "3.5.1", &exits),
            ],
            planned: 5,
        };
        let line = "etcd set partition,kill,pause: kept with 3.4.1, broken: lost with 3.5.1";
        assert!(summary(&gate).contains(line), "{}", summary(&gate));

        let mut measurements = Measurements::default();
        let measured = gate.cases.iter().filter_map(Measured::of);
        measurements.renew(measured.collect(), &cases);
        let page = page(&measurements, &cases);
        let lines: Vec<&str> = page.lines().rev().take(2).collect();
        assert!(
            page.contains("| [etcd](#etcd) | 2 | 1 | 5 | `lost` |"),
            "{page}"
        );
        let new = "| `faultbench run --target=etcd --workload=set --nemesis=partition,kill,pause \
                   --binary=etcd=./new` | 3.5.1 | 2 of 3: `lost`; 1.0% lost | \
                   **Broken**: no acknowledged element is lost. |";
        assert_eq!(lines[0], new);
        assert!(lines[1].contains("; 1 not live | Tested: "), "{}", lines[1]);
    }
}
