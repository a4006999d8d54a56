//! Tests that each node's last final read must be complete.

use crate::check::report::Validity;
use crate::testing::recording::{Recording, anomalies, ints};
use crate::{OpType, Process, Value};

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

/// A read after the broadcasts of 1 and 2. It gets no answer if it has no elements.
#[derive(Debug, Clone, Copy)]
struct LateRead {
    node: &'static str,
    is_final: bool,
    elements: Option<&'static [i64]>,
}

/// `is_acknowledged` applies to the broadcast of 2. `end` is how the reads without an answer end.
fn judged(is_acknowledged: bool, reads: &[LateRead], end: Option<OpType>) -> Validity {
    let mut recording = Recording::default();
    recording.call(0, "broadcast", 1);
    recording.invoke(0, "broadcast", 2);
    if is_acknowledged {
        recording.ok(0, "broadcast", 2);
    }
    for (process, read) in (1..).zip(reads) {
        let op = recording.invoke(process, "read", Value::Nil);
        (op.node, op.is_final) = (Some(read.node.into()), read.is_final);
        if let Some(elements) = read.elements {
            recording.ok(process, "read", ints(elements));
        } else if let Some(end) = end {
            recording.event(Process::Client(process), end, "read", Value::Nil);
        }
    }
    recording.check("set").validity
}

#[test]
fn a_read_without_an_answer_leaves_a_loss_undecided_only_if_its_answer_matters() {
    let (full, short) = (Some(&[1, 2][..]), Some(&[1][..]));
    let verdict = |reads: &[(&'static str, bool, Option<&'static [i64]>)]| {
        let read = |&(node, is_final, elements)| LateRead {
            node,
            is_final,
            elements,
        };
        let reads = Vec::from_iter(reads.iter().map(read));
        [Some(OpType::Fail), Some(OpType::Info), None].map(|end| judged(true, &reads, end))
    };
    for (reads, right) in [
        (&[("n1", false, short)][..], Validity::Invalid),
        (
            &[("n2", false, None), ("n1", false, short)],
            Validity::Invalid,
        ),
        (
            &[("n1", false, short), ("n2", false, None)],
            Validity::Unknown,
        ),
        (
            &[("n1", false, short), ("n1", true, None)],
            Validity::Unknown,
        ),
        (
            &[("n1", true, short), ("n2", true, None)],
            Validity::Invalid,
        ),
        (
            &[("n1", true, short), ("n2", true, full), ("n1", true, None)],
            Validity::Unknown,
        ),
        (
            &[("n1", true, short), ("n2", true, full), ("n2", true, None)],
            Validity::Invalid,
        ),
        (&[("n1", true, full), ("n2", true, None)], Validity::Valid),
    ] {
        assert_eq!(verdict(reads), [right; 3], "{reads:?}");
    }
    // Only a read that is still under way can end after the one that repeated it.
    let repeated = verdict(&[("n1", true, None), ("n1", true, short), ("n2", true, full)]);
    assert_eq!(
        repeated,
        [Validity::Invalid, Validity::Invalid, Validity::Unknown]
    );
}

/// Tries every history of up to four reads on two nodes.
#[test]
fn losing_the_answer_of_a_read_creates_no_violation() {
    let answers = [None, Some(&[1][..]), Some(&[1, 2][..])];
    let reads_of = |count: u32, finals_from: u32, number: usize| {
        let read = |at: u32| {
            let digit = number / 6usize.pow(at) % 6;
            LateRead {
                node: ["n1", "n2"][digit % 2],
                is_final: at >= finals_from,
                elements: answers[digit / 2],
            }
        };
        Vec::from_iter((0..count).map(read))
    };
    let shapes = (1..=4).flat_map(|count| (0..=count).map(move |from| (count, from)));
    for (count, finals_from) in shapes {
        for number in 0..6usize.pow(count) {
            let reads = reads_of(count, finals_from, number);
            for is_acknowledged in [true, false] {
                if judged(is_acknowledged, &reads, Some(OpType::Info)) != Validity::Valid {
                    continue;
                }
                for at in 0..reads.len() {
                    let mut less = reads.clone();
                    less[at].elements = None;
                    let verdict = judged(is_acknowledged, &less, Some(OpType::Info));
                    assert_ne!(
                        verdict,
                        Validity::Invalid,
                        "{is_acknowledged} {reads:?} {at}"
                    );
                }
            }
        }
    }
}
