//! Renders the results of `faultbench findings` for the terminal and as a Markdown page.

use std::fmt::Write;

use super::gate;
use crate::common::shell::command;
use crate::series::gate::file::Case;
use crate::series::gate::findings::measured::{Measured, Measurements};
use crate::series::gate::markdown::cell;
use crate::series::gate::summary::Summary;
use crate::targets::version::number;

const INTRO: &str = "\
# Findings in real databases

`faultbench findings --page docs/results/findings.md` runs each command below with seeds 1, 2, … and
generates this page. Runs without a violation were valid unless noted. *Lost* is the median share of
acknowledged elements that were lost. The JSON file next to this page also has the largest loss and
the median time until the first finding. OpenSearch was measured with `--fabric loopback`.

| command | version | violations | explanation |
|---|---|---|---|
";

/// Renders one table row per measured case and version.
pub fn page(measurements: &Measurements, cases: &[Case]) -> String {
    let mut out = INTRO.to_owned();
    for measured in &measurements.0 {
        if let Some(case) = cases.iter().find(|case| case.name == measured.case) {
            let cells = row(measured, case).map(|text| cell(&text));
            let _ = writeln!(out, "| {} |", cells.join(" | "));
        }
    }
    out
}

fn row(measured: &Measured, case: &Case) -> [String; 4] {
    let mut args = case.args.clone();
    args.extend(measured.binary.iter().map(|it| format!("--binary={it}")));
    let mut result = format!("{} of {}", measured.violations, measured.runs());
    if !measured.anomalies.is_empty() {
        result += &format!(": `{}`", measured.anomalies.join("`, `"));
    }
    if let (Some(percent), Some(1..)) = (measured.lost_percent, measured.lost_max) {
        result += &format!("; {percent:.1}% lost");
    }
    for (verdict, runs) in &measured.others {
        result += &format!("; {runs} {verdict}");
    }
    let explanation = match (case.expectation.anomalies.is_empty(), measured.violations) {
        (false, 0) if case.expectation.is_fixed(measured.version.as_deref()) => {
            "Held: this version has the fix.".to_owned()
        }
        (false, _) => case.about.clone(),
        (true, 0) => format!("Held: {}.", case.about),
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
    use crate::series::gate::record::tests::record;
    use crate::series::gate::record::{Elements, Record};
    use crate::series::gate::records::Records;
    use crate::series::gate::seeds::Seeds;
    use crate::series::gate::summary::CaseOutcome;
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
        let new = "| `faultbench run --target=etcd --workload=set --nemesis=partition,kill,pause \
                   --binary=etcd=./new` | 3.5.1 | 2 of 3: `lost`; 1.0% lost | \
                   **Broken**: no acknowledged element is lost. |";
        assert_eq!(lines[0], new);
        assert!(lines[1].contains("; 1 not live | Held: "), "{}", lines[1]);
    }
}
