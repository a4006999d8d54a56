//! Tests how the findings of a run become its verdict.

use faultbench_checkers::check::report::Claim;
use faultbench_checkers::consistency::Model;

use super::*;
use crate::plan::tests::setting;
use crate::runner::faults::FaultRecord;
use crate::runner::{RefusedUpdate, Unserved};
use crate::topology::node::NodeId;

fn report(validity: Validity) -> Report {
    let mut report = Report::new("bank", "");
    report.validity = validity;
    report
}

fn good_facts() -> RunFacts {
    RunFacts {
        recovery: vec![(NodeId(0), Ok(Duration::from_millis(3)))],
        faults: vec![fault(Evidence::Installed {
            observed: "3 packets".into(),
        })],
        ..RunFacts::default()
    }
}

/// A fault observed from `begin` to `end`, in nanoseconds.
pub fn fault_between(begin: i64, end: i64) -> FaultRecord {
    FaultRecord {
        begin_ns: Some(begin),
        end_ns: Some(end),
        ..fault(Evidence::Installed {
            observed: "3 packets".into(),
        })
    }
}

fn fault(evidence: Evidence) -> FaultRecord {
    FaultRecord {
        id: 1,
        family: "partition",
        kind: "partition".into(),
        plan: "partition n1 | the rest".into(),
        what: String::new(),
        begin_ns: None,
        end_ns: None,
        minority_side: Vec::new(),
        stopped: Vec::new(),
        when: None,
        discarded: Vec::new(),
        lost_nothing: false,
        maintenance: false,
        nodes: Vec::new(),
        evidence,
    }
}

fn exit_of(validity: Validity, ok_ops: u64, facts: &RunFacts, harness: &[String]) -> Exit {
    let report = report(validity);
    judge(&VerdictInputs {
        report: Some(&report),
        ok_ops,
        facts: Some(facts),
        harness,
        ..VerdictInputs::default()
    })
    .exit()
}

#[test]
fn all_four_parts_must_pass() {
    let good = good_facts();
    assert_eq!(exit_of(Validity::Valid, 1, &good, &[]), Exit::Valid);
    assert_eq!(exit_of(Validity::Invalid, 1, &good, &[]), Exit::Safety);
    assert_eq!(exit_of(Validity::Unknown, 1, &good, &[]), Exit::Unknown);
    assert_eq!(exit_of(Validity::Valid, 0, &good, &[]), Exit::Coverage);
    let broken = ["disk full".to_owned()];
    assert_eq!(exit_of(Validity::Valid, 1, &good, &broken), Exit::Harness);
}

#[test]
fn only_promised_models_affect_safety() {
    let mut report = report(Validity::Invalid);
    report.claims = vec![
        Claim::new(Model::Linearizable, Validity::Invalid),
        Claim::new(Model::Causal, Validity::Valid),
    ];
    let of = |promised: &[&str]| {
        let setting = Setting {
            promised: Some(promised.iter().map(ToString::to_string).collect()),
            ..setting()
        };
        safety(&report, Some(&setting))
    };
    assert_eq!(of(&["causal"]), Validity::Valid);
    assert_eq!(of(&["causal", "linearizable"]), Validity::Invalid);
    assert_eq!(of(&[]), Validity::Valid);
    assert_eq!(safety(&report, None), Validity::Invalid);
}

#[test]
fn a_run_that_was_interrupted_at_once_says_so() {
    let facts = RunFacts {
        interrupted: true,
        ..RunFacts::default()
    };
    let verdict = judge(&VerdictInputs {
        facts: Some(&facts),
        ..VerdictInputs::default()
    });
    assert_eq!(verdict.exit(), Exit::Coverage);
    assert!(verdict.coverage.problems[0].contains("interrupted"));
}

#[test]
fn a_node_that_stays_silent_fails_liveness() {
    let mut facts = good_facts();
    facts.recovery.push(silent());
    assert_eq!(exit_of(Validity::Valid, 1, &facts, &[]), Exit::Liveness);
    assert_eq!(recovery_time(&facts), None);
}

#[test]
fn a_refused_update_fails_liveness_unless_the_machine_was_overloaded() {
    let mut facts = good_facts();
    facts.updates_refused.push(RefusedUpdate {
        node: NodeId(0),
        f: "write",
        why: Unserved::Unavailable("read-only".into()),
        may_be_right: false,
    });
    assert_eq!(exit_of(Validity::Valid, 1, &facts, &[]), Exit::Liveness);
    facts.overload = Some("n1 waited".into());
    assert_eq!(exit_of(Validity::Valid, 1, &facts, &[]), Exit::Unknown);
    assert_eq!(exit_of(Validity::Invalid, 1, &facts, &[]), Exit::Safety);
}

#[test]
fn a_starved_store_misses_no_deadline_whatever_its_history() {
    for validity in [Validity::Valid, Validity::Unknown, Validity::Invalid] {
        for is_starved in [false, true] {
            let mut facts = good_facts();
            facts.recovery.push(silent());
            facts.overload = is_starved.then(|| "n1 waited".into());
            let verdict = judge(&VerdictInputs {
                report: Some(&report(validity)),
                facts: Some(&facts),
                ..VerdictInputs::default()
            });
            assert_eq!(verdict.liveness.ok(), is_starved);
            assert_eq!(verdict.is_overloaded(), is_starved);
            assert_eq!(
                verdict.exit() == Exit::Safety,
                validity == Validity::Invalid
            );
        }
    }
}

#[test]
fn overload_is_read_from_its_type_and_only_in_old_files_from_words() {
    let mut facts = good_facts();
    facts.recovery.push(silent());
    facts.overload = Some("n1 waited".into());
    let verdict = judge(&VerdictInputs {
        facts: Some(&facts),
        ..VerdictInputs::default()
    });
    let reworded = Verdict {
        overload: Some("busy".into()),
        ..verdict.clone()
    };
    assert!(reworded.is_overloaded());
    for (doubt, expected) in [(None, true), (Some(Doubt::VirtualDisk), false)] {
        assert_eq!(
            Verdict {
                doubt,
                ..verdict.clone()
            }
            .is_overloaded(),
            expected
        );
    }
}

#[test]
fn a_function_that_is_declined_at_other_times_says_nothing_about_a_fault() {
    use crate::runner::Lapse;
    let mut facts = RunFacts {
        faults: vec![fault_between(100, 200)],
        ..RunFacts::default()
    };
    facts.injections.push(95..100);
    let lapse = Lapse {
        successes_at_first: 20,
        first_declined_ns: 210,
        between_ns: 90..210,
        declines: 30,
    };
    assert!(asked::is_due_to_a_fault(&lapse, &facts));
    for other in [
        Lapse {
            first_declined_ns: 50,
            ..lapse.clone()
        },
        Lapse {
            successes_at_first: 2,
            ..lapse.clone()
        },
        Lapse {
            declines: 2,
            ..lapse.clone()
        },
        Lapse {
            between_ns: 205..210,
            ..lapse
        },
    ] {
        assert!(!asked::is_due_to_a_fault(&other, &facts), "{other:?}");
    }
}

fn silent() -> (NodeId, Result<Duration, Unserved>) {
    let why = "the client ended without an answer".to_owned();
    (NodeId(1), Err(Unserved::ClientEnded(why)))
}

#[test]
fn client_exit_without_faults_is_a_harness_failure() {
    let mut facts = good_facts();
    facts.recovery.push(silent());
    facts.faults.clear();
    assert_eq!(exit_of(Validity::Valid, 1, &facts, &[]), Exit::Harness);
}

#[test]
fn a_kind_of_fault_never_observed_is_not_covered() {
    for evidence in [
        Evidence::Skipped {
            reason: "nobody leads".into(),
        },
        Evidence::Indeterminate {
            reason: "no packet".into(),
        },
    ] {
        let mut facts = good_facts();
        facts.faults.push(fault(evidence));
        assert_eq!(exit_of(Validity::Valid, 1, &facts, &[]), Exit::Valid);
        facts.faults[1].kind = "partition:leader".into();
        assert_eq!(exit_of(Validity::Valid, 1, &facts, &[]), Exit::Coverage);
    }
}

#[test]
fn the_sentence_names_only_the_faults_that_it_counts() {
    let mut facts = good_facts();
    facts.faults.push(FaultRecord {
        kind: "kill".into(),
        ..fault(Evidence::Skipped {
            reason: "its event did not come".into(),
        })
    });
    let setting = Setting {
        nemesis: vec!["partition".parse().unwrap(), "kill".parse().unwrap()],
        ..setting()
    };
    assert_eq!(
        sentence::faults_phrase(&setting, &facts, Exit::Valid),
        "under 1 observed fault (partition)"
    );
}

#[test]
fn one_observed_fault_covers_a_random_mix() {
    let report = report(Validity::Valid);
    let covered = |faults: Vec<FaultRecord>| {
        let facts = RunFacts {
            faults,
            ..good_facts()
        };
        let verdict = judge(&VerdictInputs {
            report: Some(&report),
            ok_ops: 1,
            facts: Some(&facts),
            setting: Some(&Setting {
                mixed: true,
                nemesis: Vec::new(),
                ..setting()
            }),
            ..VerdictInputs::default()
        });
        verdict.coverage.ok()
    };
    let in_vain = || FaultRecord {
        kind: "power".into(),
        ..fault(Evidence::Indeterminate {
            reason: "all was synced".into(),
        })
    };
    assert!(covered(vec![fault_between(1, 2), in_vain()]));
    assert!(!covered(vec![in_vain()]));
    let compaction = || FaultRecord {
        maintenance: true,
        ..fault_between(1, 2)
    };
    assert!(covered(vec![compaction()]));
    assert!(!covered(vec![compaction(), in_vain()]));
}

#[test]
fn unfinished_maintenance_counts_only_if_a_crash_met_it_at_a_file() {
    let node = crate::topology::node::NodeId(0);
    let unfinished = FaultRecord {
        kind: "compact".into(),
        maintenance: true,
        nodes: vec![node],
        evidence: Evidence::indeterminate("n1 went down before it finished"),
        ..fault_between(10, 20)
    };
    for (when, at, expected) in [
        (Some("when after sync:db"), 15, Exit::Valid),
        (Some("when after sync:db"), 25, Exit::Coverage),
        (Some("when leader"), 15, Exit::Coverage),
        (None, 15, Exit::Coverage),
    ] {
        let mut facts = good_facts();
        facts.faults.push(unfinished.clone());
        facts.faults.push(FaultRecord {
            when: when.map(String::from),
            stopped: vec![node],
            ..fault_between(at, 30)
        });
        assert_eq!(exit_of(Validity::Valid, 1, &facts, &[]), expected);
    }
}

#[test]
fn a_violation_outranks_everything() {
    let mut facts = good_facts();
    facts.recovery.push(silent());
    let broken = ["disk full".to_owned()];
    assert_eq!(exit_of(Validity::Invalid, 0, &facts, &broken), Exit::Safety);
}
