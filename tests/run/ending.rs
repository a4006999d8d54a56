//! The ending of a run finds what the load has not shown, and accuses no store that is correct.

use std::fs;

use crate::blame::expect;
use crate::lab::{Ended, Lab, until_covered};
use crate::real::lab;
use crate::trials::{Outcome, Skipped, Test, tests};

pub const TESTS: &[Test] = tests![
    [slow]
    each_node_of_a_correct_store_is_needed_and_restarted,
    a_follower_that_stays_behind_is_named => stays_behind(""),
    stale_reads_do_not_hide_such_a_follower => stays_behind("stale-reads = true"),
    a_leader_that_still_reads_hides_no_missed_failover,
    a_loss_that_the_first_reads_show_is_not_blamed_on_the_restart,
    a_node_that_a_fresh_cluster_never_needs_is_not_blamed,
    roles_are_restarted_a_second_time,
    a_store_that_may_lose_writes_must_keep_what_all_nodes_have_shown,
];

const COMMON: &str = r#"
port = 8000
workloads = ["register"]
client.http = "http://{ip}:{port}/kv/{key}"
options.flaw.default = "none"
"#;

const CLUSTER: &str = r#"
nodes = 3
[[process]]
command = ["python3", "-S", "{dir}/store.py", "{ip}", "{first}", "{others}", "{flaw}"]
ready.tcp = "{ip}:{port}"
"#;

const ROLES: &str = r#"
serves = "app"
role.db = { port = 8000, command = ["python3", "-S", "{dir}/store.py", "{ip}", "{ip}", "", "{flaw}"] }
role.app = { after = "db", command = ["python3", "-S", "{dir}/store.py", "{ip}", "{db}", "", "none"] }
"#;

fn lab_with(target: &str) -> Result<Lab, Skipped> {
    let lab = lab(&["python3"])?;
    fs::write(lab.path("store.py"), include_str!("ending/store.py")).unwrap();
    fs::write(lab.path("t.toml"), format!("{COMMON}{target}")).unwrap();
    Ok(lab)
}

/// A run in which this node is killed once.
fn run(lab: &Lab, flaw: &str, node: &str, deadline: &str) -> Ended {
    until_covered(|factor| {
        lab.run(&[
            "--target=t.toml",
            "--rate=30",
            &format!("--with=flaw={flaw}"),
            &format!("--time-limit={}s", 2 * factor),
            &format!("--schedule=kill:{node} at {factor}s for 100ms"),
            &format!("--recovery-deadline={deadline}"),
        ])
    })
}

fn state_of(run: &Ended, kind: &str) -> String {
    let results = run.results();
    let mut steps = results["steps"].as_array().unwrap().iter();
    let step = steps.find(|it| it["step"]["kind"] == kind).unwrap();
    step["outcome"]["state"].as_str().unwrap().to_owned()
}

fn each_node_of_a_correct_store_is_needed_and_restarted() -> Outcome {
    let lab = lab_with(CLUSTER)?;
    let run = run(&lab, "none", "n3", "60s");
    expect(&run, 0, "valid");
    assert_eq!(state_of(&run, "catch-up"), "done", "{run}");
    assert_eq!(state_of(&run, "final-restart"), "done", "{run}");
    Ok(())
}

fn a_leader_that_still_reads_hides_no_missed_failover() -> Outcome {
    let lab = lab_with(&format!("failover-time = '500ms'{CLUSTER}"))?;
    let run = lab.run(&[
        "--target=t.toml",
        "--rate=30",
        "--time-limit=8s",
        "--schedule=partition:n1 at 1s for 6s",
    ]);
    assert!(matches!(run.code, Some(2 | 3)), "{run}");
    assert!(run.stdout.contains("failover-time"), "{run}");
    Ok(())
}

fn a_loss_that_the_first_reads_show_is_not_blamed_on_the_restart() -> Outcome {
    let lab = lab_with(&format!("stale-reads = true{CLUSTER}"))?;
    let run = run(&lab, "forgets", "n1", "8s");
    assert!(matches!(run.code, Some(1 | 2)), "{run}");
    let results = run.results();
    let shown_ns = results["shown"][0]["by_ns"].as_i64();
    assert!(shown_ns < results["restarted_ns"].as_i64(), "{run}");
    Ok(())
}

fn stays_behind(promise: &str) -> Outcome {
    let lab = lab_with(&format!("{promise}{CLUSTER}"))?;
    let run = run(&lab, "stays-behind", "n3", "8s");
    // A busy machine makes it `unknown`, with the same words.
    assert!(matches!(run.code, Some(2 | 3)), "{run}");
    assert!(run.to_string().contains("n3 did not catch up"), "{run}");
    Ok(())
}

fn a_node_that_a_fresh_cluster_never_needs_is_not_blamed() -> Outcome {
    let asked = lab_with(CLUSTER)?.run(&[
        "--target=t.toml",
        "--rate=30",
        "--with=flaw=needs-n2",
        "--time-limit=3s",
        "--recovery-deadline=8s",
    ]);
    expect(&asked, 4, "name `partition` in a caveat");
    let caveat = "caveat = [{ faults = ['partition'], text = 'It needs n2.' }]";
    let lab = lab_with(&format!("{caveat}{CLUSTER}"))?;
    expect(&run(&lab, "needs-n2", "n3", "8s"), 0, "valid");
    Ok(())
}

fn roles_are_restarted_a_second_time() -> Outcome {
    let lab = lab_with(ROLES)?;
    expect(&run(&lab, "none", "app", "60s"), 0, "valid");
    // The first restart of `db` is the ending's.
    expect(&run(&lab, "forgets", "app", "60s"), 1, "VIOLATION");
    Ok(())
}

fn a_store_that_may_lose_writes_must_keep_what_all_nodes_have_shown() -> Outcome {
    let caveat = "caveat = [{ recovers = true, text = 'A crash loses writes.' }]";
    let lab = lab_with(&format!("{caveat}{CLUSTER}"))?;
    let run = run(&lab, "forgets", "n3", "60s");
    let symptoms = run.results()["symptoms"].to_string();
    assert!(symptoms.contains("lost-replicated-write"), "{run}");
    Ok(())
}
