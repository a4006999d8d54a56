//! Draws sequences without running them, and tests what they cover.

use std::collections::BTreeMap;

use super::*;
use crate::plan::Plan;
use crate::series::campaign::cases::classes::Cluster;
use crate::series::campaign::cases::lessons::Absence;
use crate::series::campaign::ledger::Ledger;

fn lessons(space: &Space) -> Lessons {
    let classes = &space.classes;
    Lessons {
        closed: BTreeSet::from_iter(classes.ids().filter(|it| classes[*it].obstacle.is_some())),
        absence: Some(Absence { calls: 400 }),
        ..Lessons::default()
    }
}

/// The runs that the ledger picks if all take equally long. Their seeds count from 0.
fn picked<'a>(space: &'a Space, lessons: &'a Lessons) -> impl Iterator<Item = Draft> {
    let mut ledger = Ledger::default();
    (0..).map(move |at| {
        let seed = at as u64;
        let sequences = Sequences {
            space,
            lessons,
            seed,
        };
        let draft = sequences.next(&ledger.choice()).unwrap();
        ledger.begin(at, &draft.path);
        ledger.end(at, 1.0, false);
        draft
    })
}

pub fn drafts(space: &Space, count: usize) -> Vec<Draft> {
    picked(space, &lessons(space)).take(count).collect()
}

#[test]
fn no_sequence_restarts_a_node_without_a_disk() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("t.toml");
    let text = "nodes = 3
        in-memory = true
        workloads = ['register']
        client.command = ['client']
        process = [{ command = ['store'] }]";
    std::fs::write(&file, text).unwrap();
    let space = Space::of_options(&["--target", file.to_str().unwrap()], &[]);
    let entries = drafts(&space, 200)
        .into_iter()
        .flat_map(|draft| draft.schedule.entries);
    let effects = Vec::from_iter(entries.map(|entry| entry.request.effects()));
    assert!(effects.len() > 200 && effects.iter().any(|effects| effects.is_partition()));
    assert!(
        effects
            .iter()
            .all(|effects| !effects.restarts() && !effects.needs_disk())
    );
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
fn clock_faults_get_a_workload_that_overwrites_if_there_is_one() {
    let workloads = |target| {
        let space = Space::of_built_in(target);
        let clock = space.classes.named(known::CLOCK);
        assert_eq!(space.classes[clock].obstacle, None);
        let sequences = Sequences {
            space: &space,
            lessons: &lessons(&space),
            seed: 1,
        };
        let first = sequences.first_case(clock, &Ledger::default().choice());
        let later = drafts(&space, 100)
            .into_iter()
            .filter(|it| it.path[0] == space.classes[clock].title);
        BTreeSet::from_iter(later.chain(first).map(|it| it.workload))
    };
    let of_etcd = workloads("etcd");
    assert!(of_etcd.contains("register") && !of_etcd.contains("set"));
    assert_eq!(workloads("rabbitmq"), ["queue".to_owned()].into());
}

const TWO_WEAK_OPTIONS: &str = "
nodes = 1
port = 7000
client = { command = ['true'] }
workloads = ['bank', 'list-append']
process = [{ command = ['true', '{isolation}', '{reads}'] }]

[options.isolation]
default = 'full'
weak = ['snapshot']
promises.snapshot = ['snapshot-isolation']

[options.reads]
default = 'locked'
weak = ['latest']
promises.latest = ['read-committed']
";

/// The workloads and the weak values of all single faults and many sequences, with their models.
fn demands(pinned: &[&str]) -> Vec<String> {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("store.toml");
    std::fs::write(&file, TWO_WEAK_OPTIONS).unwrap();
    let space = Space::of_options(
        &[&["--target", file.to_str().unwrap()], pinned].concat(),
        &[],
    );
    let mut all = space.singles(&[1]);
    all.retain(|it| it.strategy != Strategy::Control);
    all.extend(
        drafts(&space, 200)
            .iter()
            .map(|it| space.combination(it, 1, 1)),
    );
    let demands = all.iter().map(|it| {
        let spec = &it.case.spec;
        let values = Vec::from_iter(spec.options.values().cloned()).join("+");
        format!("{} {values}: {}", it.workload, spec.consistency.concat())
    });
    Vec::from_iter(BTreeSet::from_iter(demands))
}

#[test]
fn no_run_asks_more_of_a_weak_value_than_it_promises() {
    let latest = "list-append latest: read-committed";
    let snapshot = "list-append snapshot: snapshot-isolation";
    let of_bank = "bank snapshot: snapshot-isolation";
    assert_eq!(
        demands(&[]),
        ["bank : ", of_bank, "list-append : ", latest, snapshot]
    );
    assert_eq!(demands(&["--with=reads=latest"]), [latest]);
    assert_eq!(demands(&["--with=isolation=snapshot"]), [of_bank, snapshot]);
}

#[test]
fn a_class_without_an_answer_is_tried_on_the_leader_too() {
    let space = with_upgrades();
    let sequences = Sequences {
        space: &space,
        lessons: &lessons(&space),
        seed: 1,
    };
    let mut of_followers = 0;
    for id in space
        .classes
        .ids()
        .filter(|it| space.classes[*it].is_drawn())
    {
        let mut ledger = Ledger::default();
        let first = sequences.first_case(id, &ledger.choice()).unwrap();
        of_followers += usize::from(first.path[0] == "follower");
        ledger.begin(0, &first.path);
        let second = sequences.first_case(id, &ledger.choice()).unwrap();
        assert_eq!(second.path[0], "leader", "{}", second.schedule);
        assert!(faults(&space, &second, 1).iter().any(|it| it.0 == id));
        let is_of_cpu = space.classes[id].name == known::CPU;
        assert_eq!(second.load != first.load, is_of_cpu);
    }
    assert!(of_followers > 0);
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
        let sequences = Sequences {
            space: &space,
            lessons: &lessons(&space),
            seed: 1,
        };
        let draft = sequences
            .first_case(id, &Ledger::default().choice())
            .unwrap();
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
#[ignore = "slow: run with `-- --ignored`"]
fn every_pair_of_classes_that_can_overlap_does() {
    let space = with_upgrades();
    let classes = &space.classes;
    let lessons = lessons(&space);
    let mut missing = BTreeSet::new();
    for a in classes.ids() {
        let others = classes
            .ids()
            .filter(|b| a < *b && classes[a].can_overlap(&classes[*b]));
        missing.extend(others.map(|b| (a, b)));
    }
    assert!(missing.len() > 130, "{}", missing.len());
    let mut ledger = Ledger::default();
    for (seed, class) in (0..6000).zip(classes.ids().filter(|it| classes[*it].is_drawn()).cycle()) {
        let sequences = Sequences {
            space: &space,
            lessons: &lessons,
            seed,
        };
        let draft = sequences.of_faults(class, ledger.choice()).unwrap();
        ledger = if seed % 50 == 0 { Ledger::default() } else { ledger };
        ledger.begin(0, &draft.path);
        let faults = faults(&space, &draft, seed);
        for (a, first) in &faults {
            for (b, _) in faults.iter().filter(|(_, it)| first.contains(&it.start)) {
                missing.remove(&(*a.min(b), *a.max(b)));
            }
        }
        let wounding = faults
            .iter()
            .filter(|(it, _)| classes[*it].effects.can_destroy_node());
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
        for (seed, draft) in (0..).zip(drafts(&space, 80)) {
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
fn each_class_hits_each_victim_before_any_twice() {
    for (target, kill) in [("etcd", 3), ("seaweedfs", 5)] {
        let space = Space::of_built_in(target);
        let mut victims = BTreeMap::<String, Vec<String>>::new();
        for draft in drafts(&space, 120).iter().filter(|it| it.path.len() > 2) {
            let own = victims.entry(draft.path[0].clone()).or_default();
            own.push(draft.path[1].clone());
        }
        let distinct = |all: &[String]| BTreeSet::from_iter(all).len();
        for all in victims.values() {
            assert_eq!(distinct(&all[..distinct(all)]), distinct(all), "{all:?}");
        }
        let killed = &victims["kills, pauses and restarts"];
        assert!(distinct(killed) >= kill.min(killed.len()), "{killed:?}");
    }
}

#[test]
fn a_class_that_keeps_failing_stays_out_of_the_runs_of_others() {
    let space = Space::of_built_in("etcd");
    let kill = space.classes.named(known::KILL);
    let lessons = Lessons {
        broken: [kill].into(),
        avoided: [kill].into(),
        ..lessons(&space)
    };
    let others = picked(&space, &lessons).take(80);
    for draft in others.filter(|it| it.path[0] != space.classes[kill].title) {
        let mut families = draft.schedule.entries.iter().map(|it| it.request.family());
        let is_free = families.all(|it| it != "pause" && it != "restart");
        assert!(is_free && !draft.has_sequel, "{draft:?}");
    }
}

#[test]
fn faults_are_drawn_within_the_users_time_limit() {
    let space = Space::of_options(&["--target=etcd", "--time-limit=5s"], &[]);
    for (seed, draft) in (0..).zip(drafts(&space, 40)) {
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
    let drafts = (0..).zip(drafts(&space, 40));
    let plans = Vec::from_iter(drafts.map(|(seed, it)| it.outline(&space, seed)));
    let faults = plans.iter().flat_map(|it: &Plan| &it.faults);
    let kills = faults.filter(|it| it.fault.family() == "kill");
    let roles = BTreeSet::from_iter(kills.filter_map(|it| it.fault.on.within()));
    assert_eq!(roles, ["filer", "master", "volume"].into());
}

#[test]
fn excluded_faults_are_never_drawn() {
    let mut space = Space::of_built_in("etcd");
    space.excluded = vec!["power", "partition"];
    space.find_obstacles();
    for draft in drafts(&space, 60) {
        let mut families = draft.schedule.entries.iter().map(|it| it.request.family());
        assert!(families.all(|it| space.allows(it)), "{draft:?}");
    }
}
