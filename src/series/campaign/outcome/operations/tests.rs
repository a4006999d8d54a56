//! One cause is one finding, and two causes are two.

use proptest::prelude::*;
use proptest::sample::subsequence;

use super::*;

/// The ways in which each bug shows: a subject, and the operations that it is shrunk to. Only
/// `INFO` comes after the fault.
const BUGS: [&[(&str, &str)]; 6] = [
    &[
        ("GET", "PUT TAG"),
        ("LIST", "PUT TAG"),
        ("GET", "ADD TAG"),
        ("TAG", "ADD TAG"),
    ],
    &[("GET", "PUT LOCK")],
    &[("GET @ size", "ADD CUT TAG")],
    &[
        ("GET @ meta/readers", "OPEN READ"),
        ("INFO @ readers", "OPEN CLAIM INFO"),
    ],
    &[("GET @ meta/readers", "OPEN PUT ACK")],
    &[
        ("GET @ meta/lag", "OPEN ADD READ"),
        ("GET @ meta/count", "OPEN ADD READ"),
    ],
];

fn shrunk(subject: &str, operations: &str) -> Failed {
    let symptom = Symptom::anomaly("changed-dump", Some(subject));
    let requests = Requests {
        operations: operations.split(' ').map(str::to_owned).collect(),
        ..Requests::default()
    };
    Failed {
        harm: symptom.harm_with(&["meta".to_owned(), "INFO".to_owned()]),
        symptom,
        position: 0,
        needs_timing: false,
        is_general_loss: false,
        dir: None,
        shrunk: Some(Summary {
            decisive: requests
                .operations
                .iter()
                .rfind(|it| *it != "INFO")
                .cloned(),
            requests: requests.clone(),
            faults: 1,
            is_least: true,
            ..Summary::default()
        }),
        requests,
        first: Vec::new(),
    }
}

fn unshrunk(subject: &str, operations: &str) -> Failed {
    Failed {
        shrunk: None,
        ..shrunk(subject, operations)
    }
}

/// Whether the first has the cause of each other one.
fn joined(all: &[Failed]) -> Vec<bool> {
    let causes = causes(&Vec::from_iter(all));
    causes[1..].iter().map(|it| *it == causes[0]).collect()
}

fn shown() -> impl Strategy<Value = Vec<(usize, Failed)>> {
    let mut all = Vec::new();
    for (bug, ways) in BUGS.iter().enumerate() {
        for (subject, operations) in *ways {
            let longer = unshrunk(subject, &format!("PING {operations}"));
            all.push([(bug, shrunk(subject, operations)), (bug, longer)]);
        }
    }
    let ways = subsequence(all.clone(), 1..=all.len());
    ways.prop_map(|it| it.concat()).prop_shuffle()
}

proptest! {
    #[test]
    fn failures_are_one_finding_exactly_if_they_have_one_cause(all in shown()) {
        let causes = causes(&Vec::from_iter(all.iter().map(|it| &it.1)));
        for ((bug, own), cause) in all.iter().zip(&causes) {
            for ((other_bug, other), other_cause) in all.iter().zip(&causes) {
                // A bare response is known only by its last operation, which two bugs share.
                let is_clear = !own.is_bare_response() && !other.is_bare_response();
                prop_assert!(!is_clear || (bug == other_bug) == (cause == other_cause), "{own:?}\n{other:?}");
            }
        }
    }
}

#[test]
fn only_a_failure_that_has_the_same_operations_needs_no_shrinking() {
    let known = shrunk("GET", "PUT TAG");
    assert!(unshrunk("GET", "PUT LOCK TAG").is_explained_by(&known));
    assert!(!unshrunk("GET", "PUT LOCK").is_explained_by(&known));
}

#[test]
fn without_shrinking_the_field_decides_and_common_operations_do_not() {
    let others = ["GET", "LIST @ size"].map(|it| unshrunk(it, "COPY"));
    let all = [
        [unshrunk("LIST", "COPY MOVE"), shrunk("HEAD", "COPY")],
        others,
    ];
    assert_eq!(joined(&all.concat()), [false, true, false]);
}

#[test]
fn shrinking_that_was_cut_short_makes_no_new_finding() {
    let mut partly = shrunk("GET", "PUT TAG PING");
    partly.shrunk.as_mut().unwrap().is_least = false;
    assert_eq!(joined(&[shrunk("GET", "PUT TAG"), partly]), [true]);
}

#[test]
fn a_general_loss_is_shrunk_once_and_hides_no_other_bug() {
    let [one, other] = [shrunk("GET", "PUT"), shrunk("LIST", "TAG")].map(|it| Failed {
        is_general_loss: true,
        ..it
    });
    let own = shrunk("GET", "PUT");
    assert!(other.is_explained_by(&one) && !own.is_explained_by(&one));
    assert_eq!(one.decisive(), None);
    assert_eq!(joined(&[one, own, other]), [false, true]);
}

#[test]
fn the_losses_that_need_a_power_cut_are_one_bug() {
    let mut all = [("GET", "PUT"), ("GET", "PUT"), ("LIST", "TAG")]
        .map(|(read, needed)| shrunk(read, needed));
    for at in [0, 2] {
        all[at].shrunk.as_mut().unwrap().lacks_sync = true;
    }
    assert_eq!(joined(&all), [false, true]);
}

#[test]
fn a_loss_of_any_write_is_one_bug() {
    let all = ["A", "B", "C", "A E", "D"].map(|it| shrunk("GET", it));
    assert_eq!(joined(&all[..4]), [false; 3]);
    assert_eq!(joined(&all), [true, true, false, true]);
}
