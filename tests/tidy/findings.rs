//! Checks that the pages on findings match the measurements in `src/series/gate/findings.json`.

use std::fs;

use faultbench::gate::findings;
use faultbench::gate::findings::measured::Measurements;
use faultbench::report::findings::page;

use super::{none, root};

const DATA: &str = "src/series/gate/findings.json";
const PAGE: &str = "src/series/gate/findings.md";

fn read(path: &str) -> String {
    fs::read_to_string(root().join(path)).expect(path)
}

#[test]
fn the_manual_has_the_summary_of_the_findings() {
    let tables = read(PAGE);
    let summary = tables.split("\n## ").nth(1).expect("a summary");
    let summary = summary.replace("](#", &format!("](../../{PAGE}#"));
    assert!(
        read("docs/examples/findings.md").contains(&summary),
        "docs/examples/findings.md must have this section:\n## {summary}"
    );
}

#[test]
fn findings_page_matches_its_data() {
    let mut measurements = Measurements::read(&root().join(DATA)).expect(DATA);
    let cases = findings::all();
    assert!(
        page(&measurements, &cases) == read(PAGE),
        "{PAGE} is not up to date: run `faultbench findings --list --page {PAGE}`"
    );
    let count = measurements.0.len();
    measurements.renew(Vec::new(), &cases);
    assert_eq!(
        count,
        measurements.0.len(),
        "{DATA} has cases that are not in src/series/gate/findings.toml"
    );
    let is_measured = |name: &String| measurements.0.iter().any(|measured| measured.case == *name);
    let names = cases.into_iter().map(|case| case.name);
    none(
        "not measured",
        names.filter(|name| !is_measured(name)).collect(),
    );
}
