//! The built-in gate of `selftest`. Every planted bug must be caught, and correct stores must pass.

use std::time::Duration;

use faultbench_stores::STORES;

use super::expect::Minimum;
use super::file::{self, Case};
use crate::series::spec::RunSpec;
use crate::targets;

/// A gate file with the cases that expose each bug.
const BUGS: &str = include_str!("bugs.toml");

/// The faults for bug-free stores. Each kind occurs once and lasts just long enough for a failover.
/// The faults do not select the leader, because there may be no leader after the previous fault.
const FAULTS: [&str; 3] = ["partition:halves", "kill:minority", "pause:majority"];

/// The minimum activity required in a run of a correct store.
const MINIMUM: Minimum = Minimum {
    ok: 50,
    faults: 3,
    failovers: 0,
    served_under_faults: 0,
};

/// At least one case for every planted bug.
pub fn bugs() -> Vec<Case> {
    let gate = file::parse(BUGS);
    gate.expect("the built-in gate file is valid").cases
}

/// The first case that tests a bug, or `None` if the bug is unknown.
pub fn bug(target: &str, bug: &str) -> Option<Case> {
    bugs().into_iter().find(|case| is_of(case, target, bug))
}

fn is_of(case: &Case, target: &str, bug: &str) -> bool {
    case.spec.target() == target && case.spec.bug.as_deref() == Some(bug)
}

/// Creates bug-free cases, skipping workloads for which a store promises no consistency.
pub fn right() -> Vec<Case> {
    let cases = STORES.iter().flat_map(|store| {
        let description = targets::describe(store.name).expect("embedded stores are built in");
        let is_promised = |workload: &&String| description.promised(workload) != Some(&[]);
        let served = description.workloads.iter().filter(is_promised);
        let cases = served.map(|workload| case(store.name, workload));
        cases.collect::<Vec<Case>>()
    });
    cases.collect()
}

fn case(target: &str, workload: &str) -> Case {
    let spec = RunSpec {
        target: Some(target.to_owned()),
        workload: Some(workload.to_owned()),
        nemesis: FAULTS.map(str::to_owned).into(),
        fault_duration: Some(Duration::from_secs(2)),
        fault_gap: Some(Duration::from_millis(200)),
        time_limit: Some(Duration::from_secs(8)),
        ..RunSpec::default()
    };
    let mut case = Case::new(format!("{target} {workload}"), spec, &[1]);
    case.expectation.shown_min = 1;
    case.expectation.minimum = MINIMUM;
    case
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_bug_has_a_case_and_every_case_a_bug() {
        let mut cases = bugs();
        for store in STORES {
            for bug in store.bugs {
                let before = cases.len();
                cases.retain(|case| !is_of(case, store.name, bug.name));
                let has_one = cases.len() < before;
                assert!(
                    has_one,
                    "bugs.toml has no case of {} with {}",
                    store.name, bug.name
                );
            }
        }
        assert_eq!(cases, [], "cases for unknown bugs");
        assert!(
            bugs()
                .iter()
                .all(|case| !case.expectation.anomalies.is_empty())
        );
    }

    #[test]
    fn workloads_without_a_guarantee_are_skipped() {
        let names: Vec<String> = right().into_iter().map(|case| case.name).collect();
        assert!(names.contains(&"quorum broadcast".to_owned()), "{names:?}");
        assert!(!names.contains(&"quorum register".to_owned()), "{names:?}");
    }
}
