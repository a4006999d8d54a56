//! A caveat excuses lost writes, so they must not hide what else a store does wrong.

use std::fs;

use nix::sys::signal::Signal;

use crate::blame::expect;
use crate::lab::{Lab, ended, signal, wait};
use crate::real::lab;
use crate::trials::{Outcome, Skipped, Test, tests};

pub const TESTS: &[Test] = tests![
    [slow]
    a_store_that_only_loses_writes_has_recovered,
    a_replica_may_lag_for_most_of_the_deadline,
    an_interrupt_neither_accuses_nor_clears_the_store,
    an_invented_value_is_a_symptom_of_its_own,
    a_healed_store_must_keep_new_sums => has_not_recovered("drops", "counter"),
    a_healed_store_must_keep_all_new_writes => has_not_recovered("drops-some", "register"),
    a_healed_store_must_keep_all_new_elements => has_not_recovered("drops-some", "set"),
    a_healed_node_must_show_new_writes => has_not_recovered("freezes", "register"),
    a_healed_store_must_answer_reads_of_new_writes => has_not_recovered("tires", "register"),
    healed_nodes_must_agree_on_old_writes => has_not_recovered("diverges", "set"),
    healed_nodes_must_agree_on_the_first_key => has_not_recovered("forgets", "register"),
    [nightly]
    a_loss_does_not_make_a_starved_store_late,
    a_healed_store_must_keep_new_writes => has_not_recovered("drops", "register"),
];

const TARGET: &str = r#"
nodes = 2
workloads = ["register", "set", "counter"]
unsupported = ["cas"]
recovery-deadline = "5s"
client.command = ["python3", "-S", "{dir}/store.py", "{node}", "{workload}", "{flaw}"]
options.flaw.default = "none"
caveat = [{ recovers = true, text = "A crash loses writes." }]
[[process]]
command = ["sh", "-c", "[ -e started ] && echo restart >>{dir}/log; touch started; exec sleep 600"]
"#;

const THIN_AIR: &str = "thin-air-read";
const NO_RECOVERY: &str = "no-recovery";

const KILL: &[&str] = &[
    "--target=t.toml",
    "--schedule=kill:n2 at 2s for 300ms",
    "--time-limit=4s",
    "--op-timeout=20s",
    "--concurrency=2",
];

fn lab_with_store() -> Result<Lab, Skipped> {
    let lab = lab(&["python3"])?;
    let store = include_str!("caveats/store.py");
    for (file, text) in [("t.toml", TARGET), ("store.py", store), ("log", "")] {
        fs::write(lab.path(file), text).unwrap();
    }
    Ok(lab)
}

/// The symptoms of a run with one kill, as JSON.
fn symptoms(flaw: &str, workload: &str) -> Result<String, Skipped> {
    let lab = lab_with_store()?;
    // The load moves on from its first keys only after 1,200 calls.
    let rate = if flaw == "forgets" { "--rate=400" } else { "--rate=60" };
    let flaw = format!("--with=flaw={flaw}");
    let run = lab.run(&[KILL, &["--workload", workload, &flaw, rate]].concat());
    let results = run.results();
    assert!(results["times_ms"]["recovery"].is_number(), "{run}");
    Ok(results["symptoms"].to_string())
}

fn a_store_that_only_loses_writes_has_recovered() -> Outcome {
    for workload in ["register", "set", "counter"] {
        let found = symptoms("none", workload)?;
        let is_excused = !found.contains(THIN_AIR) && !found.contains(NO_RECOVERY);
        assert!(is_excused, "{workload}: {found}");
        assert!(workload != "set" || found.contains("lost"), "{found}");
    }
    Ok(())
}

fn a_replica_may_lag_for_most_of_the_deadline() -> Outcome {
    let found = symptoms("lags", "set")?;
    assert!(!found.contains(NO_RECOVERY), "{found}");
    Ok(())
}

fn an_interrupt_neither_accuses_nor_clears_the_store() -> Outcome {
    let lab = lab_with_store()?;
    let more = [
        "--workload=register",
        "--with=flaw=freezes",
        "--recovery-deadline=10m",
    ];
    let mut run = lab.start(&[KILL, &more].concat());
    let log = || fs::read_to_string(lab.path("log")).unwrap();
    wait("a final update", || log().contains("\"key\": 10000"));
    signal(&run, Signal::SIGINT);
    // The frozen store's history may have a violation, which an interrupt does not hide.
    let code = ended(&mut run).code();
    assert!(matches!(code, Some(1 | 4)), "{code:?}");
    let results = lab.latest_results();
    assert_eq!(results["interrupted"], true);
    assert!(!results["symptoms"].to_string().contains(NO_RECOVERY));
    Ok(())
}

fn an_invented_value_is_a_symptom_of_its_own() -> Outcome {
    for workload in ["register", "counter"] {
        let found = symptoms("invents", workload)?;
        assert!(found.contains(THIN_AIR), "{workload}: {found}");
    }
    Ok(())
}

/// Eight loops that share one core starve each other, however idle the machine is.
fn a_loss_does_not_make_a_starved_store_late() -> Outcome {
    let lab = lab_with_store()?;
    let spin = "core=$(awk '/^Cpus_allowed_list/ { print $2 + 0 }' /proc/self/status)
        for _ in 1 2 3 4 5 6 7 8; do taskset -c $core sh -c 'while :; do :; done' & done; wait";
    fs::write(lab.path("spin.sh"), spin).unwrap();
    let target = TARGET.replace("{dir}/log;", "{dir}/log && sh {dir}/spin.sh;");
    fs::write(lab.path("t.toml"), target).unwrap();
    let run = lab.run(&[KILL, &["--workload=set", "--with=flaw=drops", "--rate=60"]].concat());
    expect(&run, 1, "Whether it recovers is unknown");
    let found = run.results()["symptoms"].to_string();
    assert!(
        found.contains("lost") && !found.contains(NO_RECOVERY),
        "{run}"
    );
    Ok(())
}

fn has_not_recovered(flaw: &str, workload: &str) -> Outcome {
    let found = symptoms(flaw, workload)?;
    assert!(found.contains(NO_RECOVERY), "{found}");
    Ok(())
}
