//! Tests the search on failures whose odds are known.

use std::collections::VecDeque;

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::*;
use crate::series::spec::RunSpec;
use crate::topology::node::NodeId;

fn plan(schedule: &str) -> Plan {
    let options = [
        "-t",
        "etcd",
        "-w",
        "set",
        "--rate=2",
        "--time-limit=5s",
        "--burst=3@1200ms",
    ];
    let spec = RunSpec::parse(&[&options[..], &["--schedule", schedule]].concat());
    let mut plan = spec.unwrap().plan(1).unwrap();
    for fault in &mut plan.faults {
        fault.before.leader = Some(NodeId(0));
    }
    plan
}

/// With four runs at once.
fn search(mut all: Candidates, seed: u64, odds: fn(&Plan) -> f64) -> Candidates {
    let (mut rng, mut running) = (ChaCha8Rng::seed_from_u64(seed), VecDeque::new());
    loop {
        let room = 4 - running.len();
        running.extend(std::iter::from_fn(|| all.start()).take(room));
        match running.pop_front() {
            Some(at) if !all.note(at, rng.random_bool(odds(&all.all[at].plan))) => {}
            _ => return all,
        }
    }
}

#[test]
fn a_rare_failure_becomes_frequent() {
    fn if_only(holds: bool) -> f64 {
        if holds { 0.97 } else { 0.1 }
    }
    let bugs: [fn(&Plan) -> f64; 6] = [
        |it| 1.0 - 0.75_f64.powi(it.faults.len() as i32),
        |it| if_only(it.setting.rate_per_s > 4),
        |it| if_only(it.faults[0].lasts_ms() > 900),
        |it| if_only(it.faults[0].lasts_ms() < 50),
        |it| if_only(it.faults[0].start_ms == 1700),
        |it| if_only(it.faults[0].before.leader == Some(NodeId(1))),
    ];
    let whole = plan("kill:n2 at 1s for 500ms");
    for (bug, odds) in bugs.into_iter().enumerate() {
        let found = (0..10).map(|seed| {
            let all = search(Candidates::new(Vec::new(), whole.clone()), seed, odds);
            odds(&all.all[all.best().unwrap()].plan)
        });
        let mean = found.sum::<f64>() / 10.0;
        assert!(mean > 0.65, "bug {bug}: {mean}");
    }
}

#[test]
fn a_reliable_plan_is_not_varied_and_a_search_in_vain_ends() {
    let [guess, whole] = ["kill:n2 at 1s for 1s", "kill:n2 for 1s every 2s"].map(plan);
    let candidates = || Candidates::new(vec![guess.clone()], whole.clone());
    let always = search(candidates(), 1, |_| 1.0);
    assert_eq!((always.best(), always.all.len()), (Some(0), 2));
    let never = search(candidates(), 1, |_| 0.0);
    assert_eq!((never.best(), never.all[0].rate.runs), (None, 1));
    assert_eq!(
        never.all.iter().map(|it| it.rate.runs).sum::<usize>(),
        RUNS_IN_VAIN_MAX
    );
}

#[test]
fn variations_are_valid_and_ask_no_more_of_the_store() {
    let most_at_once = |plan: &Plan| {
        let hit = |ms| {
            let active = plan
                .faults
                .iter()
                .filter(|it| (it.start_ms..it.end_ms).contains(&ms));
            BTreeSet::from_iter(active.flat_map(|it| it.nodes())).len()
        };
        plan.faults.iter().map(|it| hit(it.start_ms)).max()
    };
    let lost_disks = |plan: &Plan| {
        plan.faults
            .iter()
            .filter(|it| it.fault.effects().restarts_empty())
            .count()
    };
    for schedule in [
        "power:torn:n1 at 1s for 1s; pause:n2 at 2s for 1s; kill:n3 at 4s for 500ms",
        "lose-disk:n2 at 1s for 1s; partition:n3 at 3s for 1s",
        "kill on n2 at 1s when sync:*.wal #2 for 1s",
        "crash-states=8 on n3 at 0s for 1ms; replace:n3 at 1s for 2s",
    ] {
        let whole = plan(schedule);
        let once = variations(&whole);
        let twice = once.iter().flat_map(|it| variations(&it.1));
        for (how, varied) in twice.chain(once.clone()) {
            let mut text = Vec::new();
            varied.write(&mut text).unwrap();
            assert_eq!(
                Plan::read(&text[..]).unwrap(),
                varied,
                "{how:?} of {schedule}"
            );
            let ids = BTreeSet::from_iter(varied.faults.iter().map(|it| it.id));
            assert_eq!(ids.len(), varied.faults.len(), "{how:?} of {schedule}");
            assert!(
                most_at_once(&varied) <= most_at_once(&whole),
                "{how:?} of {schedule}"
            );
            assert!(
                lost_disks(&varied) <= lost_disks(&whole),
                "{how:?} of {schedule}"
            );
        }
    }
}
