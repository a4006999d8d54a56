//! Checks that `docs/results/findings.md` matches the measurements in `docs/results/findings.json`.

use std::fs;

use faultbench::gate::findings;
use faultbench::gate::findings::measured::Measurements;
use faultbench::report::findings::page;

use super::{none, root};

#[test]
fn findings_page_matches_its_data() {
    let data = root().join("docs/results/findings.json");
    let mut measurements = Measurements::read(&data).expect("docs/results/findings.json");
    let cases = findings::all();
    let saved = fs::read_to_string(root().join("docs/results/findings.md"))
        .expect("docs/results/findings.md");
    let hint = "run `faultbench findings --list --page docs/results/findings.md`";
    assert!(
        page(&measurements, &cases) == saved,
        "docs/results/findings.md is not up to date: {hint}"
    );
    let count = measurements.0.len();
    measurements.renew(Vec::new(), &cases);
    assert_eq!(
        count,
        measurements.0.len(),
        "docs/results/findings.json has cases that are not in src/series/gate/findings.toml"
    );
    let is_measured = |name: &String| measurements.0.iter().any(|measured| measured.case == *name);
    let names = cases.into_iter().map(|case| case.name);
    none(
        "not measured",
        names.filter(|name| !is_measured(name)).collect(),
    );
}
