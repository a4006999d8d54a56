//! Checks that `docs/examples/findings.md` matches the measurements in `docs/examples/findings.json`.

use std::fs;

use faultbench::gate::findings;
use faultbench::gate::findings::measured::Measurements;
use faultbench::report::findings::page;

use super::{none, root};

#[test]
fn findings_page_matches_its_data() {
    let data = root().join("docs/examples/findings.json");
    let mut measurements = Measurements::read(&data).expect("docs/examples/findings.json");
    let cases = findings::all();
    let saved = fs::read_to_string(root().join("docs/examples/findings.md"))
        .expect("docs/examples/findings.md");
    let hint = "run `faultbench findings --list --page docs/examples/findings.md`";
    assert!(
        page(&measurements, &cases) == saved,
        "docs/examples/findings.md is not up to date: {hint}"
    );
    let count = measurements.0.len();
    measurements.renew(Vec::new(), &cases);
    assert_eq!(
        count,
        measurements.0.len(),
        "docs/examples/findings.json has cases that are not in src/series/gate/findings.toml"
    );
    let is_measured = |name: &String| measurements.0.iter().any(|measured| measured.case == *name);
    let names = cases.into_iter().map(|case| case.name);
    none(
        "not measured",
        names.filter(|name| !is_measured(name)).collect(),
    );
}
