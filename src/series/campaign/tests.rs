//! Tests of a campaign's exit code, and of what it passes on.

use super::*;
use crate::series::known::tests::{LOSS, under};
use crate::series::record::tests::record;

/// A campaign in which each of the first combinations has runs with these verdicts.
fn campaign(exits: &[&[Exit]]) -> Campaign {
    let mut combinations = Space::of_built_in("raft").singles(&[1]);
    for (combination, exits) in combinations.iter_mut().zip(exits) {
        combination.runs = exits.iter().map(|exit| record(*exit, &[])).collect();
    }
    Campaign {
        combinations,
        ..Campaign::default()
    }
}

#[test]
fn a_fault_that_was_named_must_be_run() {
    let mut campaign = campaign(&[&[Exit::Valid]]);
    campaign.asked.push("partition:leader".to_owned());
    assert_eq!(campaign.exit(), Exit::Valid);
    campaign.asked.push("kill:all".to_owned());
    assert_eq!(campaign.exit(), Exit::Coverage);
}

#[test]
fn an_assertion_must_hold_in_some_run() {
    let mut campaign = campaign(&[&[Exit::Valid]]);
    for (has_held, expected) in [(false, Exit::Coverage), (true, Exit::Valid)] {
        let listed = vec![assertions::tests::sometimes("m", has_held)];
        campaign.assertions.add(0, listed);
        assert_eq!(campaign.exit(), expected);
    }
}

#[test]
fn runs_without_faults_are_not_enough() {
    let mut campaign = campaign(&[&[Exit::Valid]]);
    campaign.combinations[0].runs[0].faults_observed = 0;
    assert_eq!(campaign.exit(), Exit::Coverage);
}

#[test]
fn a_strategy_that_was_named_must_be_run() {
    let mut campaign = campaign(&[&[Exit::Valid]]);
    for (strategy, expected) in [
        (Strategy::Single, Exit::Valid),
        (Strategy::Swarm, Exit::Coverage),
        (Strategy::CrashPoints, Exit::Coverage),
    ] {
        campaign.only = vec![strategy];
        assert_eq!(campaign.exit(), expected, "{strategy:?}");
    }
}

#[test]
fn a_cluster_that_twice_fails_to_start_spoils_a_pass() {
    use Exit::*;
    let mut campaign = campaign(&[&[Valid], &[Valid], &[Valid], &[Unknown, Unknown]]);
    assert_eq!(campaign.exit(), Valid);
    for run in &mut campaign.combinations[3].runs {
        run.ok_ops = 0;
    }
    assert_eq!(campaign.exit(), Unknown);
    // A store may be unable to serve with some number of nodes.
    campaign.combinations[3].case.spec.nodes = Some(1);
    assert_eq!(campaign.exit(), Valid);
}

#[test]
fn most_attempts_need_a_verdict() {
    use Exit::*;
    for (exits, expected) in [
        (&[][..], Coverage),
        (&[&[Coverage, Valid][..]], Valid),
        (&[&[Valid], &[Valid], &[Unknown]], Valid),
        (&[&[Valid], &[Unknown]], Unknown),
        (&[&[Valid], &[Valid], &[Harness]], Harness),
        (&[&[Valid], &[Valid], &[Liveness]], Liveness),
    ] {
        assert_eq!(campaign(exits).exit(), expected, "{exits:?}");
    }
}

#[test]
fn a_control_neither_accuses_nor_clears_the_target() {
    let mut campaign = campaign(&[&[Exit::Safety], &[Exit::Valid]]);
    campaign.combinations[0].strategy = Strategy::Control;
    assert_eq!(campaign.exit(), Exit::Valid);
    campaign.combinations[1].strategy = Strategy::Control;
    assert_eq!(campaign.exit(), Exit::Coverage);
}

#[test]
fn only_promised_faults_set_the_exit_code() {
    let mut campaign = campaign(&[&[Exit::Safety], &[Exit::Valid]]);
    assert_eq!(campaign.exit(), Exit::Safety);
    campaign.combinations[0].is_promised = false;
    assert_eq!(
        (campaign.exit(), campaign.excused().count()),
        (Exit::Valid, 1)
    );
}

#[test]
fn an_interrupt_spoils_a_pass_but_not_a_violation() {
    let interrupted = |first: Exit| Campaign {
        is_interrupted: true,
        ..campaign(&[&[first]])
    };
    assert_eq!(interrupted(Exit::Valid).exit(), Exit::Coverage);
    assert_eq!(interrupted(Exit::Safety).exit(), Exit::Safety);
}

#[test]
fn neither_a_crash_nor_an_unread_assertion_is_outvoted() {
    use Exit::*;
    let mut campaign = campaign(&[&[Valid], &[Valid], &[Unknown, Valid]]);
    campaign.combinations[2].runs[0].suspect = true;
    assert_eq!(campaign.exit(), Unknown);
    campaign.combinations[2].runs[0] = Record {
        cause: Some(crate::verdict::Cause::Crashed),
        ok_ops: 0,
        faults_observed: 0,
        ..record(Liveness, &[])
    };
    assert_eq!(campaign.exit(), Liveness);
}

/// A campaign with one valid run, and these runs of single faults or of replays.
fn night(memory: Memory, runs: &[Record], replays: Option<usize>) -> Campaign {
    let mut campaign = Campaign {
        memory,
        known: Known::parse(LOSS).unwrap(),
        tolerance: Tolerance::of(&Space::of_built_in("raft").classes),
        ..campaign(&[&[Exit::Valid]])
    };
    for (combination, run) in campaign.combinations[1..].iter_mut().zip(runs) {
        combination.replays = replays;
        combination.runs.push(run.clone());
        campaign
            .findings
            .add(combination, (run, None), 0.0, &campaign.known);
    }
    campaign.answer();
    campaign
}

#[test]
fn a_known_loss_does_not_hide_a_new_one() {
    let runs = [
        under("power:clean", &["lost"]),
        under("partition", &["lost"]),
    ];
    assert_eq!(
        night(Memory::default(), &runs[..1], None).exit(),
        Exit::Valid
    );
    let both = night(Memory::default(), &runs, None);
    assert_eq!(both.exit(), Exit::Safety);
    assert_eq!(
        Vec::from_iter(both.findings.0.iter().map(Finding::counts)),
        [true, false]
    );
}

#[test]
fn a_finding_is_remembered_until_it_has_long_been_gone() {
    let lost = [under("kill", &["lost"])];
    let first = night(Memory::default(), &lost, None);
    assert_eq!(first.findings.0[0].status, Some(Status::New));
    let second = night(first.passed_on(), &lost, Some(0));
    assert_eq!(second.findings.0[0].status, Some(Status::StillThere));
    let passes = vec![under("kill", &[]); 3];
    let hurried = night(second.passed_on(), &passes[..2], Some(0));
    assert_eq!(hurried.exit(), Exit::Coverage);
    let mut memory = hurried.passed_on();
    for replays in [3, 1, 1] {
        let fixed = night(memory, &passes[..replays], Some(0));
        assert_eq!(
            (fixed.exit(), fixed.earlier[0].status),
            (Exit::Valid, Status::Gone)
        );
        memory = fixed.passed_on();
    }
    assert_eq!((memory.campaigns, memory.findings.len()), (6, 0));
}
