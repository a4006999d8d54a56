//! How a campaign on the model store divides its time, and which phases it finds.

use std::collections::{BTreeMap, BTreeSet};

use super::night::{Night, Process};
use super::{expect, loss};
use crate::series::campaign::{Campaign, Combination, Status, Strategy};
use crate::series::record::Record;
use crate::series::spec::RunSpec;
use crate::series::tests::model::{Store, known};
use crate::verdict::Exit;

fn for_seconds(time_limit_s: u64) -> Process {
    Process {
        time_limit_s,
        ..Process::default()
    }
}

fn correct() -> Store {
    Store::new(Vec::new(), 0.0, 1)
}

/// The seconds of each alternative at one depth of the paths that begin with `above`.
fn seconds(campaign: &Campaign, above: &[&str]) -> BTreeMap<String, f64> {
    let mut all = BTreeMap::new();
    for it in &campaign.combinations {
        if it.picked.len() > above.len() && it.picked[..above.len()] == *above {
            let own = it.runs.iter().map(|run| run.seconds).sum::<f64>();
            *all.entry(it.picked[above.len()].clone()).or_default() += own;
        }
    }
    all
}

#[test]
fn endless_strategies_share_the_time_and_say_why() {
    let campaign = Night::new(1, &["power"]).search(&correct(), for_seconds(400));
    let spent = seconds(&campaign, &[]);
    assert!(
        (spent["swarm"] - spent["crash-states"]).abs() < 20.0,
        "{spent:?}"
    );
    assert!(spent["single"] < spent["swarm"], "{spent:?}");
    let last = campaign
        .combinations
        .iter()
        .rfind(|it| it.picked.first().is_some_and(|first| first == "swarm"));
    let line = crate::report::campaign::ended(&campaign, &last.unwrap().runs[0]);
    assert!(line.contains("\n  picked: swarm (1 of 6, had "), "{line}");
}

#[test]
#[ignore = "slow: run with `-- --ignored`"]
fn a_known_finding_takes_time_from_its_class() {
    let clock = |bugs: Vec<_>| {
        let mut night = Night::new(1, &[]);
        night.selection.strategies = vec![Strategy::Swarm];
        night.selection.known = known(&bugs);
        let campaign = night.search(&Store::new(bugs, 0.0, 1), for_seconds(1000));
        assert_eq!(campaign.exit(), Exit::Valid);
        seconds(&campaign, &["swarm"])["clock faults"]
    };
    let (known, correct) = (clock(vec![loss(&["clock"])]), clock(Vec::new()));
    assert!(3.0 * known < correct, "{known} s against {correct} s");
}

#[test]
fn a_resumed_campaign_and_the_next_one_go_on_to_other_cases() {
    let paths = |campaign: &Campaign| {
        Vec::from_iter(
            campaign
                .combinations
                .iter()
                .filter(|it| it.is_drawn())
                .map(|it| it.picked.clone()),
        )
    };
    let mut night = Night::new(3, &[]);
    night.selection.strategies = vec![Strategy::Swarm];
    let first = paths(&night.search(&correct(), for_seconds(60)));
    let both = paths(&night.search(&correct(), for_seconds(60)));
    let is_repeat = |it: &Vec<String>| it.len() > 3 && first.contains(it);
    assert!(
        both.len() > first.len() && !both[first.len()..].iter().any(is_repeat),
        "{both:?}"
    );
    night.begin_next();
    let next = paths(&night.search(&correct(), for_seconds(60)));
    assert_ne!(next, first);
}

#[test]
fn the_absence_grows_until_a_node_gets_a_snapshot() {
    for (log_calls, absences, line) in [
        (500, 2, "catch-up by snapshot (about 1600 writes behind)"),
        (
            99_000,
            4,
            "catch-up by log (no file operation was seen), catch-up by snapshot (no sign",
        ),
    ] {
        let mut store = correct();
        store.log_calls = log_calls;
        let mut night = Night::new(3, &[]);
        night.selection.strategies = vec![Strategy::CrashPoints];
        let campaign = night.search(&store, for_seconds(9_000));
        expect(&campaign, Exit::Valid, &[line]);
        let recordings = campaign
            .combinations
            .iter()
            .filter(|it| it.fault.ends_with("absence"));
        assert_eq!(recordings.count(), absences);
        let mut points = campaign.crash_points.all.iter();
        let is_hit = points.any(|it| it.during == "hold" && it.crashes > 0);
        assert_eq!(is_hit, log_calls == 500);
    }
}

#[test]
fn a_campaign_without_time_for_the_states_of_a_cluster_is_not_done() {
    let mut night = Night::new(3, &[]);
    night.selection.strategies = vec![Strategy::CrashStates];
    night.selection.seeds = vec![1];
    let file = night.selection.given.target();
    night.selection.given = RunSpec::parse(&["-t", file, "--rate=1", "--nodes=3"]).unwrap();
    let short = night.search(&correct(), for_seconds(35));
    expect(&short, Exit::Coverage, &["Continue with --resume."]);
    let again = night.search(&correct(), for_seconds(35));
    expect(&again, Exit::Coverage, &["and a longer limit"]);
    let long = night.search(&correct(), for_seconds(9_000));
    expect(&long, Exit::Valid, &["all that was asked for is done"]);
}

#[test]
fn a_few_crash_states_pass_only_if_their_search_was_whole() {
    for (tried, ran_out_of_time, exit, words) in [
        (1, true, Exit::Coverage, "enough crash states (only 1)"),
        (23, true, Exit::Coverage, "enough crash states (only 23)"),
        (24, true, Exit::Valid, "24 crash states"),
        (1, false, Exit::Valid, "1 crash state"),
    ] {
        let mut night = Night::new(1, &[]);
        night.selection.strategies = vec![Strategy::CrashStates];
        let mut store = correct();
        store.crash_states.tried = tried;
        store.crash_states.ran_out_of_time = ran_out_of_time;
        let one_run = Process {
            jobs: 1,
            ..for_seconds(3)
        };
        expect(&night.search(&store, one_run), exit, &[words]);
        expect(&night.merge(), exit, &[words]);
        expect(&night.search(&correct(), one_run), Exit::Valid, &[]);
    }
}

const WORKLOADS: [&str; 4] = ["api", "list-append", "register", "set"];

fn with_grammar(nodes: usize) -> Night {
    let night = Night::new(nodes, &[]);
    night
        .add_to_target("workload.api.grammar = { ops = ['INCR {group}'], dump = ['GET {group}'] }");
    let file = night.selection.given.target();
    let text = std::fs::read_to_string(file).unwrap();
    std::fs::write(
        file,
        text.replace("['set']", &format!("{:?}", &WORKLOADS[1..])),
    )
    .unwrap();
    night
}

proptest::proptest! {
    #![proptest_config(crate::series::tests::model::config(3))]

    #[test]
    fn workloads_share_the_time_and_keep_the_laws(
        nodes in proptest::sample::select(vec![1, 3]),
        jobs in 1..4_usize,
        campaigns in 0..99_u32,
    ) {
        let mut night = with_grammar(nodes);
        night.selection.memory.campaigns = campaigns;
        let campaign = night.search(&correct(), Process { jobs, ..for_seconds(400 / jobs as u64) });
        let all = campaign.combinations.iter();
        let mut runs = Vec::from_iter(all.flat_map(|it| it.runs.iter().map(move |run| (run, it))));
        runs.sort_by_key(|it| &it.0.started);
        let is_first_try = |own: &Combination| {
            own.picked.last().is_some_and(|last| last == "first case") || own.picked[0].starts_with("bursts")
        };
        let first = runs.iter().map(|it| it.1).take_while(|own| is_first_try(own));
        let first = BTreeSet::from_iter(first.map(|own| &*own.workload));
        assert_eq!(first, WORKLOADS.into());
        // The first run may have both faults.
        for (at, fault) in campaign.required.iter().enumerate() {
            let so_far = Vec::from_iter(runs[..=at].iter().flat_map(|it| &it.0.faults));
            assert!(so_far.iter().any(|it| it.starts_with(fault)), "{so_far:?}");
        }
        let later = runs[WORKLOADS.len()..].iter().map(|it| it.1);
        let of_api = Vec::from_iter(later.filter(|it| it.workload == "api" && it.is_drawn()));
        assert!(!of_api.is_empty() && of_api.iter().all(|it| it.picked.get(1).is_none_or(|class| class != "clock faults")));
        let seconds = |is_api: bool| {
            let own = runs.iter().filter(|it| (it.1.workload == "api") == is_api);
            own.map(|it| it.0.seconds).sum::<f64>()
        };
        let share = seconds(true) / (seconds(true) + seconds(false));
        assert!((0.35..0.65).contains(&share), "{share}");
    }
}

proptest::proptest! {
    #![proptest_config(crate::series::tests::model::config(4))]

    /// The store fails under a fault that it need not survive, which must not draw the search.
    #[test]
    fn breadth_comes_first_and_each_run_ends_with_a_restart(
        nodes in proptest::sample::select(vec![1, 3]),
        jobs in 1..4_usize,
        campaigns in 0..99_u32,
    ) {
        let mut night = Night::new(nodes, &[]);
        night.selection.memory.campaigns = campaigns;
        let store = Store::new(vec![loss(&["power"])], 0.0, 1);
        let campaign = night.search(&store, Process { jobs, ..for_seconds(500 / jobs as u64) });
        let drawn = Vec::from_iter(campaign.combinations.iter().filter(|own| own.is_drawn()));
        let is_at_points = |own: &&Combination| own.picked.get(1).is_some_and(|it| it == "points");
        let unpromised = drawn.iter().position(|own| !own.is_promised).unwrap();
        let mut tried = BTreeSet::new();
        for own in drawn[..unpromised].iter().copied().filter(is_at_points) {
            let faults = own.case.outline().unwrap().faults;
            let aimed = faults.iter().filter_map(|fault| Some((fault.fault.family(), fault.when.as_ref()?)));
            for (family, trigger) in aimed {
                let point = format!("{family} {} {:?}", trigger.event, own.during);
                assert!(tried.insert(point), "repeated too early: {}", own.case.name);
            }
        }
        let points = campaign.crash_points.all.iter();
        let promised = points.clone().filter(|point| campaign.tolerance.0[point.class.0].is_promised);
        assert_eq!(tried.len(), promised.count());
        assert!(points.clone().all(|point| point.failures <= 1 || jobs > 1));
        let failed = campaign.runs().filter(|run| run.is_finding()).count();
        assert!(5 * failed < campaign.runs().count(), "{failed} runs have failed");
        for own in campaign.tests().filter(|own| own.strategy != Strategy::CrashStates) {
            let restarts = |run: &Record| run.args.iter().any(|word| word == "--final-restart");
            assert!(own.strategy == Strategy::Contrast || own.runs.iter().all(restarts), "{}", own.case.name);
        }
    }
}

#[test]
fn replays_leave_most_of_the_time_to_the_search() {
    let faults = ["kill", "pause", "partition", "clock"];
    let mut night = Night::new(3, &[]);
    night.search(
        &Store::new(faults.map(|fault| loss(&[fault])).into(), 0.0, 1),
        for_seconds(200),
    );
    assert!(night.saved.findings.len() >= 3);
    let saved = night.saved.clone();
    let replays_s = |campaign: &Campaign| {
        let replays = campaign.tests().filter(|own| own.replays.is_some());
        replays
            .flat_map(|own| &own.runs)
            .map(|run| run.seconds)
            .sum::<f64>()
    };
    night.begin_next();
    let failing = night.search(&Store::new(vec![loss(&["kill"])], 0.0, 1), for_seconds(100));
    let all_s: f64 = failing.runs().map(|run| run.seconds).sum();
    assert!(replays_s(&failing) > 0.0 && replays_s(&failing) < all_s / 3.0);
    night.saved = saved;
    night.begin_next();
    let mended = night.search(&correct(), for_seconds(200));
    assert_eq!(mended.exit(), Exit::Valid);
    assert!(
        mended
            .earlier
            .iter()
            .all(|earlier| earlier.status == Status::Gone)
    );
}

#[test]
fn the_first_line_names_a_workload_that_was_not_tested() {
    for bugs in [vec![], vec![loss(&[])]] {
        let mut night = with_grammar(1);
        night.search(&Store::new(bugs, 0.0, 1), super::runs(1));
        let report = crate::report::campaign::text(&night.merge_as_ended(), "".as_ref());
        let line = report.lines().next().unwrap();
        assert!(
            line.contains("3 workloads (api, list-append, register)"),
            "{line}"
        );
    }
}

#[test]
fn an_expected_loss_is_one_finding_in_however_many_reads_it_shows() {
    let bugs = ["GET", "HGETALL", "LRANGE"].map(|read| crate::series::tests::model::Bug {
        symptom: crate::verdict::Symptom::anomaly("changed-dump", Some(read)),
        odds: 0.7,
        ..loss(&["power"])
    });
    let campaign = super::search(&mut Night::new(1, &[]), &bugs);
    expect(
        &campaign,
        Exit::Valid,
        &["after a power cut", "also as changed-dump: "],
    );
    assert_eq!(campaign.findings.groups().len(), 1);
}

#[test]
fn a_rare_expected_failure_gets_few_reruns_once_another_failure_counts() {
    let share_of_reruns = |others: &[_]| {
        let mut rare = loss(&["power"]);
        rare.odds = 0.15;
        let store = Store::new([&[rare], others].concat(), 0.0, 1);
        let mut night = Night::new(1, &[]);
        night.selection.strategies = vec![Strategy::Swarm];
        let campaign = night.search(&store, for_seconds(400));
        let searched = campaign.accounts.iter().filter(|own| own.after_s < 350.0);
        let runs = Vec::from_iter(searched.map(|account| &account.record));
        let reruns = runs.iter().filter(|run| run.contrast.is_some());
        reruns.map(|run| run.seconds).sum::<f64>() / runs.iter().map(|run| run.seconds).sum::<f64>()
    };
    let mut crash = loss(&["clock"]);
    crash.symptom = crate::verdict::Symptom::Crash { reason: None };
    let (alone, beside) = (share_of_reruns(&[]), share_of_reruns(&[crash]));
    assert!(beside < 0.15 && 0.2 < alone, "{beside} against {alone}");
}

#[test]
fn an_absence_that_was_not_measured_fits_the_pace_of_the_store() {
    let mut night = Night::new(3, &[]);
    night.search(&correct(), super::runs(1));
    let calls_at = |per_s: u64| {
        let run = Record {
            ok_ops: 10 * per_s,
            seconds: 10.0,
            ..night.journal[0].clone()
        };
        let phases = crate::series::campaign::cases::crash_points::CrashPoints::default().phases;
        phases.absence(false, [&run].into_iter()).unwrap().calls
    };
    assert_eq!([0, 50, 5_000].map(calls_at), [400, 750, 12_800]);
}
