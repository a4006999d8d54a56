//! Runs in virtual time. These tests are ignored if there is no kernel; see `kernel/build.sh`.

mod causes;
mod edits;

use std::fs;

use crate::lab::{Ended, Lab};
use crate::real::lab;
use crate::trials::{Outcome, Skipped, Test, skip, tests};

pub const TESTS: &[Test] = tests![
    [slow]
    a_violation_of_etcd_repeats_exactly,
    redis_runs_with_a_fake_clock_and_any_path,
    impossible_requests_are_refused,
    a_campaign_forks_runs_that_repeat_from_a_boot,
    [nightly]
    a_custom_fault_is_shrunk_with_one_run_per_candidate,
    edits_keep_the_history_before_them => edits::edits_keep_the_history_before_them(),
    why_finds_the_moment_of_a_planted_bug => causes::why_finds_the_moment_of_a_planted_bug(),
    a_replay_stops_at_any_moment_for_a_look => causes::a_replay_stops_at_any_moment_for_a_look(),
    an_endless_loop_is_interrupted_and_reported,
];

pub fn with_kernel(programs: &[&str]) -> Result<Lab, Skipped> {
    faultbench::execute::virtual_time::kernel().or_else(skip)?;
    lab(programs)
}

#[track_caller]
fn expect(ended: &Ended, code: i32, text: &str) {
    assert!(
        ended.code == Some(code) && ended.to_string().contains(text),
        "expected {text}: {ended}"
    );
}

/// Redis has no signal stack, unlike programs in Go and Rust.
fn redis_runs_with_a_fake_clock_and_any_path() -> Outcome {
    let lab = with_kernel(&["redis-server"])?;
    let target = "nodes = 1\nport = 6379\nworkloads = ['register']\nclient = 'resp'\n[[process]]
command = ['sh', '-c', 'exec redis-server --protected-mode no']\nready.tcp = '{ip}:{port}'";
    fs::write(lab.path("redis.toml"), target).unwrap();
    let run = "run --virtual -t redis.toml -w register --nemesis clock --time-limit 3s --seed 1";
    let history = |before: &str| {
        let path = format!("{before}{}", std::env::var("PATH").unwrap());
        let ended = lab.with_path(&path, &Vec::from_iter(run.split(' ')));
        expect(&ended, 0, "observed fault");
        ended.results()["virtual_time"]["history"].clone()
    };
    assert_eq!(history(""), history("/usr/local/bin:/no/such/directory:"));
    Ok(())
}

fn a_violation_of_etcd_repeats_exactly() -> Outcome {
    let lab = with_kernel(&["etcd"])?;
    let history = |store: &str| fs::read(lab.path(store).join("latest/history.jsonl")).unwrap();
    let options = "--virtual -t etcd -w register --reads serializable --rate 30 -c 12 --time-limit 6s --seed 1 --twice";
    let schedule = "--schedule=partition:n1 at 1s for 5s; clock:jump=5s:n2 at 2s for 1s";
    let run = lab.run(&Vec::from_iter(options.split(' ').chain([schedule])));
    expect(&run, 1, "in a run with 2 faults");
    assert_eq!(run.results()["virtual_time"]["fork_repeats"], true);
    let schema =
        serde_json::from_str(include_str!("../../docs/reference/results.schema.json")).unwrap();
    crate::schema::compare("results", &run.results(), &schema, &schema).unwrap();
    let page = fs::read_to_string(lab.latest().join("report.html")).unwrap();
    assert!(page.contains("virtual time, kernel seed 1"));
    assert!(
        fs::metadata(lab.latest().join("nodes/n1/stderr.log"))
            .unwrap()
            .len()
            > 0
    );

    lab.faultbench(&[
        "replay",
        "store/latest",
        "--store=reseeded",
        "--kernel-seed=2",
    ]);
    assert!(history("reseeded") != history("store"));
    Ok(())
}

fn a_custom_fault_is_shrunk_with_one_run_per_candidate() -> Outcome {
    let lab = with_kernel(&["redis-server"])?;
    let custom = "fault.mark = { begin = ['touch', 'mark'], evidence = ['ls'], duration = '10ms' }
        check = [{ name = 'unmarked', command = ['test', '!', '-e', 'mark'] }]";
    expect(
        &run_redis(
            &lab,
            custom,
            "--schedule=pause at 100ms for 100ms; mark at 500ms",
        ),
        1,
        "Failed check",
    );
    let shrunk = lab.faultbench(&["shrink", "latest", "--json"]).json();
    assert!(
        shrunk["faults"] == 1 && shrunk["calls"].as_u64() <= Some(1),
        "{shrunk}"
    );
    assert!(shrunk["runs"].as_u64() < Some(20), "{shrunk}");
    Ok(())
}

fn an_endless_loop_is_interrupted_and_reported() -> Outcome {
    let lab = with_kernel(&["redis-server"])?;
    // The loop makes no system calls, and only another process can end it.
    let spin =
        "wipe = ['sh', '-c', '(while :; do :; done) & sleep 0.02; kill $!; touch {dir}/escaped']";
    let run = run_redis(&lab, spin, "--twice");
    expect(&run, 0, "sh computed for a second without a system call");
    assert_eq!(run.results()["virtual_time"]["repeatable"], true);
    assert!(
        !lab.path("escaped").exists(),
        "the guest wrote to the host's disk"
    );
    Ok(())
}

fn a_campaign_forks_runs_that_repeat_from_a_boot() -> Outcome {
    let lab = with_kernel(&["redis-server"])?;
    expect(
        &run_redis(&lab, "", "--verbose"),
        0,
        "\"redis-server\" used",
    );
    let campaign = "campaign one.toml --virtual --twice --nemesis pause --seeds 1 --rate 20 \
                    --store=with,comma";
    expect(
        &lab.faultbench(&Vec::from_iter(campaign.split_whitespace())),
        0,
        "1 run",
    );
    let runs = fs::read_dir(lab.path("with,comma/one-register")).unwrap();
    for run in runs.map(|run| run.unwrap().path().join("results.json")) {
        let results: serde_json::Value = serde_json::from_slice(&fs::read(run).unwrap()).unwrap();
        let ran = &results["virtual_time"];
        assert!(
            ran["forked"] == true && ran["fork_repeats"] == true,
            "{ran}"
        );
    }
    lab.wait_until_no_process_is_left();
    Ok(())
}

fn run_redis(lab: &Lab, more: &str, option: &str) -> Ended {
    let file = "nodes = 1\nport = 6379\nworkloads = ['register']\nclient = 'resp'
        process = [{ command = ['redis-server', '--protected-mode', 'no'], ready.tcp = '{ip}:{port}' }]";
    fs::write(lab.path("one.toml"), format!("{file}\n{more}")).unwrap();
    lab.run(&[
        "--virtual",
        "--target=one.toml",
        "--workload=register",
        "--time-limit=1s",
        "--seed=1",
        option,
    ])
}

fn impossible_requests_are_refused() -> Outcome {
    let lab = Lab::anywhere();
    expect(
        &lab.run(&["--virtual", "--nemesis=cpu"]),
        254,
        "computing takes no virtual time",
    );
    fs::write(lab.path("old-kernel"), "").unwrap();
    let old = lab.wrapped("env FAULTBENCH_KERNEL=old-kernel", &["run", "--virtual"]);
    expect(&old, 254, "is not a kernel for this version");
    expect(&lab.run(&["--twice"]), 254, "--twice needs --virtual");
    expect(
        &lab.faultbench(&["sim", "--virtual"]),
        254,
        "already deterministic",
    );
    Ok(())
}
