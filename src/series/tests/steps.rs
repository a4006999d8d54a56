//! The law of complete runs: whichever step is interrupted, dropped or broken, the run is not
//! valid, and neither is a gate that resumes or merges it. All but the node is the real code.

pub(super) mod node;

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::Arc;

use proptest::prelude::*;
use proptest::sample::Index;
use proptest::test_runner::{TestCaseResult, TestRunner};

use crate::backend::drive::drive;
use crate::backend::lifecycle::{Judged, Recorded, Running};
use crate::backend::{Options, RunError};
use crate::runner::steps::{RunStep, StepOutcome};
use crate::runner::stop::stop_pair;
use crate::series::Job;
use crate::series::gate::conduct::GateRun;
use crate::series::gate::file::{self, Case};
use crate::series::gate::journal::{Folder, Reader};
use crate::series::gate::merge::{Part, merge};
use crate::series::gate::summary::Summary;
use crate::series::run::carry_out;
use crate::series::run::tests::series;
use crate::series::source::Keep;
use crate::verdict::{Cause, Exit};
use node::{Disturbance, Node, Request};

const REFUSE_FOR_GOOD: Disturbance = Disturbance::Refuse(usize::MAX);

fn case(seed: u64) -> Case {
    let text = format!(
        "[[case]]\nnodes = 1\nworkload = 'set'\nrate = 30\ntime-limit = '1s'\nrecovery-deadline = '1s'\n\
         schedule = 'kill:all at 500ms for 100ms'\nseeds = {seed}"
    );
    let mut case = file::parse(&text).unwrap().cases.remove(0);
    case.spec.simulated = true;
    case
}

fn run(seed: u64, disturbance: Option<(usize, Disturbance)>) -> (Judged, Vec<Request>) {
    let mut plan = case(seed).spec.plan(seed).unwrap();
    plan.setting.sequel = true;
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let runtime = runtime.enable_time().start_paused(true).build().unwrap();
    let ((user, stop), options) = (stop_pair(), Options::default());
    let node = Node::new(disturbance, user);
    let (run, history) = drive(
        &runtime,
        Arc::new(node.clone()),
        plan.clone(),
        None,
        &options,
        &stop,
    )
    .unwrap();
    let judged = Running::new(plan, None, &options, &stop).judge(Recorded {
        history,
        ..run.into()
    });
    (judged.unwrap(), node.requests())
}

/// Hands the run to a gate's journal. Returns the exits of a merge and of a resume. No further run
/// can be made, so a pass can only come from the journal.
fn merged_and_resumed(judged: Judged) -> [Exit; 2] {
    let seed = judged.plan.setting.seed;
    let cases = [case(seed)];
    let [store, other] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let folder = Folder::of(store.path(), "test");
    let open = |resumes| {
        folder.prepare(&cases, None, resumes).unwrap();
        let (mut series, _) = series(store.path(), 1);
        series.journal(folder.journal(None).unwrap(), Reader::all(&folder).unwrap());
        series
    };
    let no_run = |case: &Case, seed| {
        Job::drawn(case.run_id(seed), |_| {
            Err(RunError::Harness("no run".to_owned()))
        })
    };
    let judged = std::cell::Cell::new(Some(judged));
    let ran = carry_out(cases[0].job(seed), store.path(), &|_| {
        Ok(judged.take().unwrap())
    });
    let mut job = no_run(&cases[0], seed);
    job.follow_up = Some(Box::new(|_, _| ran));
    open(false)
        .each([job].into_iter(), Keep::Failures(0), |_| {
            Ok(ControlFlow::Continue(()))
        })
        .unwrap();
    let merged = merge(&[Part::find(store.path()).unwrap()], other.path()).unwrap();
    let gate = GateRun {
        job: &no_run,
        shrink: &mut |_, _| {},
        watch: &mut |_| {},
        records: Reader::all(&folder).unwrap(),
        until: None,
        keep: false,
        until_fails: false,
    };
    [
        Summary::of(&cases, &Reader::all(&merged).unwrap()).exit(),
        gate.carry_out(&mut open(true), &cases).unwrap().exit(),
    ]
}

fn steps_where(judged: &Judged, is_it: impl Fn(&StepOutcome) -> bool) -> BTreeSet<RunStep> {
    let steps = judged.results.steps.as_ref().unwrap().iter();
    steps
        .filter(|(_, it)| is_it(it))
        .map(|(step, _)| step.clone())
        .collect()
}

/// One request of each series of equal ones. In the load, reads and updates count as equal.
fn moments(requests: &[Request], index: Index) -> Vec<usize> {
    let healed = requests.iter().position(|it| *it == Request::Heal).unwrap();
    let kind = |at: usize| match requests[at] {
        Request::Update if at < healed => Request::Read,
        other => other,
    };
    let all = Vec::from_iter(0..requests.len());
    all.chunk_by(|a, b| kind(*a) == kind(*b))
        .map(|it| *index.get(it))
        .collect()
}

fn holds_at_each_step(seed: u64, index: Index) -> TestCaseResult {
    let (whole, requests) = run(seed, None);
    prop_assert_eq!(
        whole.results.verdict.exit(),
        Exit::Valid,
        "{}",
        whole.results.sentence
    );
    let mut unbroken = steps_where(&whole, |it| *it == StepOutcome::Done);
    prop_assert_eq!(merged_and_resumed(whole), [Exit::Valid; 2]);
    for at in moments(&requests, index) {
        for how in [
            Disturbance::Interrupt,
            Disturbance::Abandon,
            REFUSE_FOR_GOOD,
        ] {
            if (requests[at], how) == (Request::Finish, Disturbance::Abandon) {
                continue;
            }
            let (judged, _) = run(seed, Some((at, how)));
            let results = &judged.results;
            let told = format!("{how:?} at {:?} {at}: {}", requests[at], results.sentence);
            match how {
                Disturbance::Refuse(_) => prop_assert!(results.verdict.exit_code > 1, "{told}"),
                _ => prop_assert_eq!(results.verdict.exit(), Exit::Coverage, "{}", told),
            }
            prop_assert_eq!(
                results.interrupted,
                how == Disturbance::Interrupt,
                "{}",
                told
            );
            unbroken = &unbroken - &steps_where(&judged, |it| !it.problems().is_empty());
            prop_assert!(!merged_and_resumed(judged).contains(&Exit::Valid), "{told}");
        }
    }
    // A store may refuse operations during the load and the check. The steps after these judge that.
    unbroken.remove(&RunStep::PostRecoveryCheck);
    prop_assert_eq!(unbroken, [RunStep::Load].into());
    Ok(())
}

#[test]
fn no_run_passes_with_a_step_that_is_interrupted_dropped_or_broken() {
    // A case takes seconds. The macro `proptest!` would replace this number by `PROPTEST_CASES`.
    let cases = ProptestConfig::default().cases.div_ceil(128);
    let mut runner = TestRunner::new(ProptestConfig {
        failure_persistence: None,
        ..ProptestConfig::with_cases(cases)
    });
    let drawn = (1..1000u64, any::<Index>());
    let outcome = runner.run(&drawn, |(seed, index)| holds_at_each_step(seed, index));
    outcome.unwrap();
}

#[test]
fn a_recovered_store_is_blamed_only_for_work_that_it_can_do_and_keeps_refusing() {
    let (_, requests) = run(1, None);
    let healed = requests.iter().position(|it| *it == Request::Heal).unwrap();
    for (request, how, expected) in [
        (Request::Maintain, Disturbance::Refuse(3), None),
        (
            Request::Maintain,
            Disturbance::RefuseUntilRestart,
            Some(Cause::NotRecovered),
        ),
        (
            Request::Maintain,
            REFUSE_FOR_GOOD,
            Some(Cause::FaultNotObserved),
        ),
        (Request::Update, Disturbance::Refuse(10), None),
        (
            Request::Update,
            Disturbance::RefuseUntilRestart,
            Some(Cause::NotRecovered),
        ),
    ] {
        let at = (healed..).find(|it| requests[*it] == request).unwrap();
        let results = run(1, Some((at, how))).0.results;
        assert_eq!(
            results.verdict.cause(),
            expected,
            "{request:?} {how:?}: {}",
            results.sentence
        );
        assert_eq!(results.verdict.exit() == Exit::Valid, expected.is_none());
    }
}
