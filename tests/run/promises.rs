//! Stores that promise less than linearizability or durability.

use std::fs;

use crate::blame::expect;
use crate::faults::needs;
use crate::lab::{Ended, Lab, until_covered};
use crate::real::lab;
use crate::trials::{Outcome, Skipped, Test, tests};

pub const TESTS: &[Test] = tests![
    a_file_without_a_bank_gets_its_first_workload,
    a_store_in_memory_has_no_disk_faults_and_loses_one_node_at_a_time,
    [slow]
    lagging_registers_are_valid => is_valid("register"),
    a_lost_write_shows_despite_later_writes => is_caught("drops", "lost-write"),
    an_invented_value_shows => is_caught("invents", "garbage-read"),
    replicas_must_converge => is_caught("freezes", "nodes-disagree"),
    replicas_must_still_follow_at_the_end => is_caught("stalls", "nodes-disagree"),
    a_node_that_stays_down_is_no_proof_of_a_loss,
    a_stale_read_without_a_fault_names_the_line_that_allows_it,
    the_writes_after_a_torn_record_are_read_back => is_read_back(""),
    [nightly]
    lagging_strings_are_valid => is_valid("key-value"),
    lagging_reads_hide_no_torn_record => is_read_back(STALE_READS),
    a_store_in_memory_survives_a_replica_but_not_all_nodes,
    a_campaign_goes_on_under_a_weaker_promise,
];

const TARGET: &str = r#"
nodes = { default = 3, min = 1, max = 3 }
port = 8080
workloads = ["register", "key-value"]
client.http = "http://{ip}:{port}/kv/{key}"
op-timeout = "10s"
options.flaw.default = "none"

[[process]]
command = ["python3", "{dir}/store.py", "{flaw}", "{ip}", "{port}", "{first}", "{data}"]
ready.tcp = "{ip}:{port}"
"#;

const STALE_READS: &str = "stale-reads = true";
const IN_MEMORY: &str = "stale-reads = true\nin-memory = true";

fn lab_with(promise: &str) -> Result<Lab, Skipped> {
    let lab = lab(&["python3"])?;
    fs::write(lab.path("store.py"), include_str!("promises/store.py")).unwrap();
    fs::write(lab.path("t.toml"), format!("{promise}\n{TARGET}")).unwrap();
    Ok(lab)
}

fn run(lab: &Lab, args: &[&str]) -> Ended {
    until_covered(|factor| {
        let limit = format!("--time-limit={}s", 2 * factor);
        lab.run(&[&["--target=t.toml", "--rate=60", &limit], args].concat())
    })
}

fn a_file_without_a_bank_gets_its_first_workload() -> Outcome {
    let plan = lab_with("")?.faultbench(&["plan", "t.toml", "--time-limit=1s"]);
    assert_eq!(plan.json()["setting"]["workload"], "register");
    Ok(())
}

fn a_store_in_memory_has_no_disk_faults_and_loses_one_node_at_a_time() -> Outcome {
    let lab = lab_with(IN_MEMORY)?;
    let plan = |nemesis| {
        lab.faultbench(&[
            "plan",
            "t.toml",
            "--rate=1",
            "--seed=1",
            "--nemesis",
            nemesis,
        ])
    };
    for fault in ["power", "lose-disk", "disk:full", "crash-states"] {
        expect(&plan(fault), 254, "in-memory = true");
    }
    expect(&plan("kill"), 0, "kill:one");
    Ok(())
}

fn is_valid(workload: &str) -> Outcome {
    let lab = lab_with(STALE_READS)?;
    let kill = "--schedule=kill on all at 1s for 200ms";
    let ended = run(&lab, &["--workload", workload, kill]);
    expect(&ended, 0, "eventual consistency");
    let saved = lab.latest().display().to_string();
    expect(
        &lab.faultbench(&["check", &saved]),
        0,
        "eventual consistency",
    );
    Ok(())
}

fn is_caught(flaw: &str, anomaly: &str) -> Outcome {
    let lab = lab_with(STALE_READS)?;
    let flaw = format!("--with=flaw={flaw}");
    expect(&run(&lab, &[&flaw, "--recovery-deadline=5s"]), 1, anomaly);
    let saved = lab.latest().display().to_string();
    expect(&lab.faultbench(&["check", &saved]), 1, anomaly);
    Ok(())
}

/// The replicas lack the primary's last writes, and cannot get them.
fn a_node_that_stays_down_is_no_proof_of_a_loss() -> Outcome {
    let faults = "--schedule=partition:n1 at 500ms for 1s; kill on n1 at 1200ms for 500ms";
    let args = [
        "--with=flaw=hangs",
        "--recovery-deadline=5s",
        "--op-timeout=500ms",
        faults,
    ];
    let ended = run(&lab_with(STALE_READS)?, &args);
    assert!(matches!(ended.code, Some(2 | 3)), "{ended}");
    Ok(())
}

fn a_stale_read_without_a_fault_names_the_line_that_allows_it() -> Outcome {
    expect(&run(&lab_with("")?, &[]), 1, "add `stale-reads = true`");
    Ok(())
}

fn is_read_back(promise: &str) -> Outcome {
    let lab = lab_with(promise)?;
    needs(&lab, "fuse-device")?;
    let states = [
        "--nodes=1",
        "--schedule=crash-states=30",
        "--recovery-deadline=5s",
    ];
    let ended = run(&lab, &[&["--with=flaw=torn"], &states[..]].concat());
    let restart = "It showed after one more restart";
    expect(&ended, 1, restart);
    let issue = fs::read_to_string(lab.latest().join("issue.md")).unwrap();
    assert!(
        issue.contains(restart) && issue.contains("then restart"),
        "{issue}"
    );
    Ok(())
}

fn a_store_in_memory_survives_a_replica_but_not_all_nodes() -> Outcome {
    let lab = lab_with(IN_MEMORY)?;
    let kill = |nodes: &str| {
        let schedule = format!("--schedule=kill on {nodes} at 1s for 200ms");
        run(
            &lab,
            &["--with=flaw=forgets", "--recovery-deadline=8s", &schedule],
        )
    };
    let limit = "only if a minority of its nodes restart";
    expect(&kill("n2"), 0, limit);
    expect(&kill("all"), 1, limit);
    // The primary has the only complete copy, and does not get it back from the replicas.
    let primary = kill("n1");
    assert!(
        primary.code == Some(1) && !primary.to_string().contains(limit),
        "{primary}"
    );
    Ok(())
}

fn a_campaign_goes_on_under_a_weaker_promise() -> Outcome {
    let lab = lab_with("")?;
    let args = "campaign t.toml --workload=register --nemesis=pause:n2 --nemesis=kill:n2 \
                --nemesis=kill:all --seeds=1 --jobs=1 --no-shrink --json";
    let ended = lab.faultbench(&Vec::from_iter(args.split_whitespace()));
    expect(&ended, 1, STALE_READS);
    let report = ended.json();
    assert_eq!(report["findings"].as_array().unwrap().len(), 1, "{ended}");
    let combinations = report["combinations"].as_array().unwrap().iter();
    let mut runs = combinations.filter(|combination| combination["fault"] == "kill:all");
    let last = &runs.next().unwrap()["runs"][0];
    assert!(
        last["args"].to_string().contains("eventual-register"),
        "{last}"
    );
    assert_eq!(
        last["anomalies"].as_array().map_or(0, Vec::len),
        0,
        "{last}"
    );
    Ok(())
}
