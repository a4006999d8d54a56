//! Tests how the findings of a run become its verdict.

use faultbench_checkers::check::report::Claim;
use faultbench_checkers::consistency::Model;

use super::*;
use crate::faults::evidence::Evidence;
use crate::plan::tests::setting;
use crate::runner::Unserved;
use crate::runner::faults::FaultRecord;
use crate::runner::steps::{RunStep, StepOutcome, Steps};
use crate::runner::stop::stop_pair;
use crate::topology::node::NodeId;

fn report(validity: Validity) -> Report {
    let mut report = Report::new("bank", "");
    report.validity = validity;
    report
}

pub fn good_facts() -> RunFacts {
    let mut steps = Steps::default();
    for step in RunStep::OF_EVERY_RUN {
        steps.record(step, StepOutcome::Done, &stop_pair().1);
    }
    RunFacts {
        steps,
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
        before: Default::default(),
        brief: false,
        missed_the_load: false,
        silence: None,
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
    let mut facts = RunFacts::default();
    facts
        .steps
        .record(RunStep::Start, StepOutcome::Interrupted, &stop_pair().1);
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
    silence_a_node(&mut facts);
    assert_eq!(exit_of(Validity::Valid, 1, &facts, &[]), Exit::Liveness);
    assert_eq!(recovery_time(&facts), None);
}

#[test]
fn a_refused_update_fails_liveness_unless_the_machine_was_overloaded() {
    let mut facts = good_facts();
    let refused = StepOutcome::failed(ProblemKind::Unserved, "read-only".into());
    facts
        .steps
        .record(RunStep::FinalUpdates, refused, &stop_pair().1);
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
            silence_a_node(&mut facts);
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
    silence_a_node(&mut facts);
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

fn silence_a_node(facts: &mut RunFacts) {
    let why = "the client ended without an answer".to_owned();
    let outcome = StepOutcome::failed(ProblemKind::ClientEnded, why.clone());
    facts
        .steps
        .record(RunStep::Recovery, outcome, &stop_pair().1);
    facts
        .recovery
        .push((NodeId(1), Err(Unserved::ClientEnded(why))));
}

#[test]
fn a_failure_of_the_host_takes_the_blame_for_any_other() {
    let mut facts = good_facts();
    facts.host_failure = Some("the disk is full".into());
    assert_eq!(exit_of(Validity::Valid, 1, &facts, &[]), Exit::Valid);
    assert_eq!(exit_of(Validity::Invalid, 1, &facts, &[]), Exit::Harness);
    silence_a_node(&mut facts);
    assert_eq!(exit_of(Validity::Valid, 1, &facts, &[]), Exit::Harness);
}

#[test]
fn client_exit_without_faults_is_a_harness_failure() {
    let mut facts = good_facts();
    silence_a_node(&mut facts);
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
    silence_a_node(&mut facts);
    let broken = ["disk full".to_owned()];
    assert_eq!(exit_of(Validity::Invalid, 0, &facts, &broken), Exit::Safety);
}

#[test]
fn a_valid_history_passes_only_with_every_step_that_its_plan_implies() {
    use crate::runner::steps::ProblemKind::*;
    let args = [
        "--nodes=1",
        "--workload=set",
        "--schedule=kill:all at 1s for 1s; crash-states",
    ];
    let spec = crate::series::spec::RunSpec::parse(&args.map(String::from)).unwrap();
    let (plan, stop) = (spec.outline(1).unwrap(), stop_pair().1);
    let mut all = Vec::from_iter(plan.faults.iter().map(RunStep::of_fault));
    all.extend(
        RunStep::OF_EVERY_RUN
            .into_iter()
            .filter(|it| *it != RunStep::Teardown),
    );
    all.push(RunStep::PostRecoveryCheck);
    assert!(all.contains(&RunStep::CrashStates));
    let passes = |step: &RunStep, outcome: Option<StepOutcome>| {
        let mut facts = RunFacts::default();
        for other in all.iter().filter(|it| *it != step) {
            facts.steps.record(other.clone(), StepOutcome::Done, &stop);
        }
        if let Some(outcome) = outcome {
            facts.steps.record(step.clone(), outcome, &stop);
            // A later success takes nothing back.
            facts.steps.record(step.clone(), StepOutcome::Done, &stop);
        }
        facts.steps.close(&plan, &stop);
        exit_of(Validity::Valid, 1, &facts, &[]) == Exit::Valid
    };
    for step in all.iter().chain([&RunStep::Wait { number: 1 }]) {
        assert!(passes(step, Some(StepOutcome::Done)), "{step}");
        assert_eq!(passes(step, None), !all.contains(step), "{step}");
        assert!(!passes(step, Some(StepOutcome::Interrupted)), "{step}");
        for kind in [
            NotStarted,
            Unserved,
            ClientEnded,
            Unsettled,
            CheckBroken,
            NotHealed,
            CommandFailed,
            Harness,
        ] {
            assert!(
                !passes(step, Some(StepOutcome::failed(kind, String::new()))),
                "{step} {kind:?}"
            );
        }
    }
}
