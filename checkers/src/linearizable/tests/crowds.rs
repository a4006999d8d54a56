//! Histories with too many concurrent or indefinite operations for the exhaustive search.

use super::*;
use crate::check::report::Report;
use crate::testing::recording::NoShrinking;

fn crowded_register() -> Recording {
    let load = RegisterLoad {
        processes: 100,
        calls: 3000,
        keys: 1,
        values: Some(5),
        failed_permille: 0,
        indefinite_permille: 0,
        seed: 3,
    };
    Recording {
        ops: load.history(),
    }
}

/// Checks a history with a step limit that is far too low for the exhaustive search.
fn check_briefly(recording: &Recording, model: &str) -> Report {
    let budget = Budget {
        steps: 10_000,
        workers: &NoShrinking,
        ..Budget::unlimited()
    };
    let report = recording.check_within(model, &Params::default(), &budget);
    report.expect("a readable history")
}

#[test]
fn a_register_with_100_clients_and_5_values_is_decided() {
    let mut recording = crowded_register();
    assert_eq!(
        check_briefly(&recording, "cas-register").validity,
        Validity::Valid
    );
    append(&mut recording, "write", 1);
    append(&mut recording, "read", 2);
    let report = check_briefly(&recording, "cas-register");
    assert_eq!(
        report.findings[0].title(),
        Some("Stale read"),
        "{:?}",
        report.unknown
    );
}

/// Thirty adds of different amounts time out, and one add of 1000 succeeds.
fn counter_with_timeouts() -> Recording {
    let mut recording = Recording::default();
    for process in 1..=30 {
        recording.invoke(process, "add", process);
        recording.info(process, "add", process);
    }
    recording.call(0, "add", 1000);
    recording
}

#[test]
fn a_counter_with_timeouts_is_refuted_by_its_bounds() {
    for (reads, reason) in [
        (&[999][..], "the other updates leave at least 1000"),
        (&[1466], "the other updates leave at most 1465"),
        (
            &[1200, 1199],
            "the counter never goes down, and had reached 1200 by the read",
        ),
    ] {
        let mut recording = counter_with_timeouts();
        reads
            .iter()
            .for_each(|read| recording.call(0, "read", *read));
        let report = check_briefly(&recording, "counter");
        assert_eq!(report.validity, Validity::Invalid, "{reads:?}");
        assert!(
            report.findings[0].summary.contains(reason),
            "{:?}",
            report.findings
        );
    }
}
