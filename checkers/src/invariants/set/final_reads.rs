//! Tests that each node's last final read must be complete.

use crate::check::report::Validity;
use crate::testing::recording::{Recording, anomalies, ints};

/// Broadcasts 1 and 2, and then makes these final reads, as `(node, elements)`.
fn ended_with(reads: &[(&'static str, &[i64])]) -> Recording {
    let mut recording = Recording::default();
    recording.call(0, "broadcast", 1);
    recording.call(0, "broadcast", 2);
    recording.phase("final-reads");
    for (process, (node, elements)) in (1..).zip(reads) {
        recording.invoke(process, "read", ints(&[])).node = Some((*node).into());
        recording.ok(process, "read", ints(elements));
    }
    recording
}

#[test]
fn a_replica_without_an_element_has_lost_it() {
    let (full, short) = (("n1", &[1, 2][..]), ("n2", &[1][..]));
    for reads in [[short, full], [full, short]] {
        let report = ended_with(&reads).check("set");
        assert_eq!(report.validity, Validity::Invalid);
        assert_eq!(anomalies(&report), ["lost"]);
        assert!(report.findings[0].summary.contains("another replica"));
    }
}

#[test]
fn the_replica_is_also_blamed_for_an_element_that_was_only_read() {
    let mut recording = Recording::default();
    recording.call(0, "broadcast", 1);
    recording.invoke(0, "broadcast", 2);
    recording.phase("final-reads");
    for (process, node, elements) in [(1, "n1", &[1, 2][..]), (2, "n2", &[])] {
        recording.invoke(process, "read", ints(&[])).node = Some(node.into());
        recording.ok(process, "read", ints(elements));
    }
    let report = recording.check("set");
    assert_eq!(anomalies(&report), ["lost"]);
    let summary = &report.findings[0].summary;
    assert!(summary.contains("acknowledged element 1, and another replica has it"));
    assert!(summary.ends_with("2 elements were lost"), "{summary}");
}

#[test]
fn a_replica_may_catch_up_during_the_final_reads() {
    let recording = ended_with(&[("n2", &[1]), ("n1", &[1, 2]), ("n2", &[1, 2])]);
    assert_eq!(recording.check("set").validity, Validity::Valid);
}
