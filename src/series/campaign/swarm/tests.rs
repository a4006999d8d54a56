//! Draws sequences without running them, and tests what they cover.

use super::*;
use crate::plan::Plan;
use crate::series::campaign::Tolerance;
use crate::series::campaign::classes::Cluster;

pub fn lessons(space: &Space) -> Lessons {
    let campaign = Campaign {
        tolerance: Tolerance::of(&space.classes),
        ..Campaign::default()
    };
    campaign.lessons(space)
}

fn drafts(space: &Space, lessons: &Lessons, count: u64) -> Vec<Draft> {
    let mut swarm = Swarm::default();
    (0..count)
        .map(|seed| swarm.draw(space, lessons, seed).unwrap())
        .collect()
}

fn with_upgrades() -> Space {
    let newer = std::env::current_exe().unwrap();
    Space::of_options(
        &[
            "--target=etcd",
            &format!("--upgrade-to=etcd={}", newer.display()),
        ],
        &["upgrade"],
    )
}

/// The faults of a draft with their classes, without the cost of a whole plan.
fn faults(space: &Space, draft: &Draft, seed: u64) -> Vec<(ClassId, std::ops::Range<u64>)> {
    let topology = &space.target.topology(draft.nodes);
    let members = crate::faults::in_place::Members {
        nodes: topology,
        leaderless: false,
    };
    let load = std::time::Duration::from_millis(draft.length_ms);
    let cluster = Cluster {
        topology,
        options: &BTreeMap::new(),
    };
    let planned = draft.schedule.faults(members, load, Seed(seed)).unwrap();
    let classified = planned.iter().filter(|it| it.when.is_none()).map(|it| {
        (
            space.classes.of_fault(it, None, &cluster).unwrap(),
            it.start_ms..it.end_ms,
        )
    });
    classified.collect()
}

#[test]
fn every_class_has_a_first_case_without_other_unpromised_faults() {
    let space = with_upgrades();
    let classes = &space.classes;
    assert_eq!(
        Vec::from_iter(classes.iter().filter_map(|it| it.obstacle.as_ref())),
        [""; 0]
    );
    for id in classes.ids().filter(|it| classes[*it].is_drawn()) {
        let draft = first_case(&space, &lessons(&space), id, 0, 1).unwrap();
        draft.outline(&space, 1);
        let drawn = Vec::from_iter(
            faults(&space, &draft, 1)
                .into_iter()
                .map(|(class, _)| class),
        );
        assert!(
            drawn.contains(&id),
            "{}: {}",
            classes[id].name,
            draft.schedule
        );
        assert!(
            drawn.iter().all(|it| *it == id || classes[*it].is_promised),
            "{}",
            draft.schedule
        );
    }
}

#[test]
fn every_pair_of_classes_that_can_overlap_does() {
    let space = with_upgrades();
    let classes = &space.classes;
    let mut lessons = lessons(&space);
    // The shares decide only how soon a pair comes.
    lessons.appeal.fill(1.0);
    let mut missing = BTreeSet::new();
    for a in classes.ids() {
        let others = classes
            .ids()
            .filter(|b| a < *b && classes[a].can_overlap(&classes[*b]));
        missing.extend(others.map(|b| (a, b)));
    }
    assert!(missing.len() > 130, "{}", missing.len());
    let mut swarm = Swarm::default();
    for seed in 0..3000 {
        let draft = swarm.draw(&space, &lessons, seed).unwrap();
        let faults = faults(&space, &draft, seed);
        for (a, first) in &faults {
            for (b, _) in faults.iter().filter(|(_, it)| first.contains(&it.start)) {
                missing.remove(&(*a.min(b), *a.max(b)));
            }
        }
        let wounding = faults
            .iter()
            .filter(|(it, _)| classes[*it].nature.trace == Trace::Wound);
        let wounding = Vec::from_iter(wounding.map(|(it, _)| classes[*it].name));
        assert!(
            wounding.len() <= 1 || wounding.iter().all(|it| *it == known::UPGRADE),
            "{wounding:?}"
        );
        if missing.is_empty() {
            return;
        }
    }
    let names = missing
        .iter()
        .map(|(a, b)| [classes[*a].name, classes[*b].name]);
    panic!("{:?}", Vec::from_iter(names));
}

#[test]
fn every_draft_is_a_plan_and_together_they_vary() {
    for target in ["etcd", "raft"] {
        let space = Space::of_built_in(target);
        let mut seen = BTreeSet::new();
        for (seed, draft) in (0..).zip(drafts(&space, &lessons(&space), 80)) {
            let faults = draft.outline(&space, seed).faults;
            seen.extend(faults.iter().map(|it| it.fault.family().to_owned()));
            seen.extend([
                draft.nodes.to_string(),
                format!("{:?}", draft.load),
                draft.fault,
            ]);
            seen.extend(draft.settings.iter().map(OptionValue::to_string));
        }
        for expected in "1,3,5,Light,Saturating,no fault,kill,restart,power".split(',') {
            assert!(
                seen.contains(expected),
                "{target} lacks {expected}: {seen:?}"
            );
        }
        assert!(!seen.contains("upgrade") && !seen.contains("reads=serializable"));
    }
}

#[test]
fn the_kind_of_run_that_reached_a_rare_assertion_is_preferred() {
    let sequences = |is_rewarded: bool| {
        let mut space = Space::of_built_in("raft");
        let mut swarm = Swarm::default();
        space.matrix.workloads = vec!["bank".to_owned()];
        let mut campaign = Campaign::default();
        for at in 0..30 {
            swarm.prefer(&campaign);
            let draft = swarm.draw(&space, &lessons(&space), at as u64).unwrap();
            campaign.combinations.push(space.combination(&draft, at, 1));
            // The first run has faults.
            let rare = super::super::assertions::tests::sometimes("m", is_rewarded && at == 0);
            campaign.assertions.add(at, vec![rare]);
        }
        swarm.drawn[&(Focus::Faults(None), "bank".to_owned())]
    };
    assert!(sequences(true) > sequences(false));
}

#[test]
fn faults_are_drawn_within_the_users_time_limit() {
    let space = Space::of_options(&["--target=etcd", "--time-limit=5s"], &[]);
    for (seed, draft) in (0..).zip(drafts(&space, &lessons(&space), 40)) {
        let plan = draft.outline(&space, seed);
        assert_eq!(plan.setting.time_limit_ms, 5_000);
        assert!(
            !plan.faults.is_empty() || draft.load == Load::Saturating,
            "{seed}"
        );
    }
}

#[test]
fn sequences_reach_every_role() {
    let space = Space::of_built_in("seaweedfs");
    let drafts = (0..).zip(drafts(&space, &lessons(&space), 40));
    let plans = Vec::from_iter(drafts.map(|(seed, it)| it.outline(&space, seed)));
    let faults = plans.iter().flat_map(|it: &Plan| &it.faults);
    let kills = faults.filter(|it| it.fault.family() == "kill");
    let roles = BTreeSet::from_iter(kills.filter_map(|it| it.fault.on.within()));
    assert_eq!(roles, ["filer", "master", "volume"].into());
}

#[test]
fn only_the_first_run_has_the_machine_to_itself() {
    let space = Space::of_built_in("raft");
    let drafts = drafts(&space, &lessons(&space), 20);
    assert!(drafts[0].is_exclusive && drafts[1..].iter().all(|it| !it.is_exclusive));
}

#[test]
fn excluded_faults_and_sizes_are_never_drawn() {
    let mut space = Space::of_built_in("etcd");
    space.excluded = vec!["power", "partition"];
    space.find_obstacles();
    let lessons = Lessons {
        sizes: [1].into(),
        ..lessons(&space)
    };
    for draft in drafts(&space, &lessons, 60) {
        let mut families = draft.schedule.entries.iter().map(|it| it.request.family());
        assert!(
            draft.nodes > 1 && families.all(|it| space.allows(it)),
            "{draft:?}"
        );
    }
}
